//! The workload `tpcc`: order processing at a wholesale supplier, derived from the TPC-C specification.
//!
//! docs/operate/workloads.md lists where it departs from the specification. Money is `numeric` in the tables, and a
//! whole number of cents in this program.

mod conditions;
mod inputs;
mod population;
mod schema;
mod transactions;

use std::time::Duration;

use anyhow::Result;
use base::env::Rng;
use futures::future::BoxFuture;

pub use self::schema::WAREHOUSE_COLUMNS;
use self::transactions::Terminal;
use crate::client::{Client, Servers};
use crate::init::stored_size;
use crate::random::between;
use crate::run::{Outcome, Workload};
use crate::statistics::Statistics;

/// The number of districts of a warehouse, and of its terminals.
const DISTRICTS: i32 = 10;

#[derive(Clone, Copy)]
enum Kind {
    NewOrder,
    Payment,
    OrderStatus,
    Delivery,
    StockLevel,
}

struct Profile {
    kind: Kind,
    name: &'static str,
    percent: i32,
    keying_s: u64,
    mean_think_s: f64,
}

const PROFILES: [Profile; 5] = [
    Profile { kind: Kind::NewOrder, name: "new-order", percent: 45, keying_s: 18, mean_think_s: 12.0 },
    Profile { kind: Kind::Payment, name: "payment", percent: 43, keying_s: 3, mean_think_s: 12.0 },
    Profile { kind: Kind::OrderStatus, name: "order-status", percent: 4, keying_s: 2, mean_think_s: 10.0 },
    Profile { kind: Kind::Delivery, name: "delivery", percent: 4, keying_s: 2, mean_think_s: 5.0 },
    Profile { kind: Kind::StockLevel, name: "stock-level", percent: 4, keying_s: 2, mean_think_s: 5.0 },
];

/// The size of the database.
#[derive(Clone, Copy)]
pub struct Scale {
    pub warehouses: i32,
    /// 1 gives the sizes of the specification.
    pub scale_down: i32,
}

impl Scale {
    pub async fn read(servers: &Servers) -> Result<Scale> {
        let mut client = servers.connect(0).await?;
        let warehouses = stored_size(&mut client, "tpcc", "warehouses", 1..=100_000).await?;
        let scale_down = stored_size(&mut client, "tpcc", "scale_down", 1..=100).await?;
        Ok(Scale { warehouses, scale_down })
    }

    fn items(self) -> i32 {
        100_000 / self.scale_down
    }

    /// The customers of one district. Each has one order after the load.
    fn customers(self) -> i32 {
        3_000 / self.scale_down
    }

    /// How many of these orders are loaded as delivered.
    fn delivered(self) -> i32 {
        self.customers() * 7 / 10
    }

    /// The number of different last names.
    fn last_names(self) -> i32 {
        self.customers() / 3
    }
}

pub struct Tpcc {
    pub scale: Scale,
    /// Whether terminals have keying and think times, and a fixed home.
    pub wait: bool,
}

impl Workload for Tpcc {
    fn mix(&self) -> Vec<(&'static str, i32)> {
        PROFILES.iter().map(|profile| (profile.name, profile.percent)).collect()
    }

    fn attempt<'a>(
        &'a self,
        kind: usize,
        terminal: usize,
        rng: &'a Rng,
        client: &'a mut Client,
    ) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let scale = self.scale;
            // Without waits a few connections stand for all terminals, so each transaction draws one.
            let number =
                if self.wait { terminal as i32 } else { between(rng, 0, scale.warehouses * DISTRICTS - 1) };
            let terminal =
                Terminal { scale, warehouse: number / DISTRICTS + 1, district: number % DISTRICTS + 1 };
            let kind = PROFILES[kind].kind;
            let outcome = match kind {
                Kind::NewOrder => terminal.new_order(rng, client).await?,
                Kind::Payment => terminal.payment(rng, client).await?,
                Kind::OrderStatus => terminal.order_status(rng, client).await?,
                Kind::Delivery => terminal.delivery(rng, client).await?,
                Kind::StockLevel => terminal.stock_level(rng, client).await?,
            };
            outcome.apply(client).await
        })
    }

    fn terminals(&self) -> Option<usize> {
        self.wait.then_some((self.scale.warehouses * DISTRICTS) as usize)
    }

    fn pauses(&self, kind: usize, rng: &Rng) -> Option<(Duration, Duration)> {
        self.wait.then(|| {
            let profile = &PROFILES[kind];
            // An exponential distribution, cut off at ten times its mean.
            let factor = rng.next_f64().ln().abs().min(10.0);
            (Duration::from_secs(profile.keying_s), Duration::from_secs_f64(profile.mean_think_s * factor))
        })
    }

    fn conclusion(&self, totals: &[Statistics], period: Duration) -> Option<String> {
        let rate = totals[Kind::NewOrder as usize].completed() as f64 * 60.0 / period.as_secs_f64();
        let each = rate / f64::from(self.scale.warehouses);
        Some(format!(
            "{rate:.1} new orders a minute, {each:.1} for each warehouse (not an audited TPC-C result)"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_limit_a_warehouse_to_about_thirteen_orders_a_minute() {
        let tpcc = Tpcc { scale: Scale { warehouses: 1, scale_down: 1 }, wait: true };
        let rng = Rng::new(1);
        let mut waited = Duration::ZERO;
        for (kind, (_, percent)) in tpcc.mix().into_iter().enumerate() {
            for _ in 0..percent * 200 {
                let (keying, thinking) = tpcc.pauses(kind, &rng).unwrap();
                waited += keying + thinking;
            }
        }
        let rate = tpcc.terminals().unwrap() as f64 * 45.0 * 200.0 * 60.0 / waited.as_secs_f64();
        assert!((12.6..13.1).contains(&rate), "{rate}");
    }
}
