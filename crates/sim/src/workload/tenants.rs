//! Tenants place orders and hand them over, while their tables are distributed, regrouped and undistributed. At each
//! snapshot a tenant's total equals its orders, and no order is lost or doubled.
//!
//! It does the same to the tables of the workloads `backup`, `stream`, `subscription` and `changefeed`, if those run beside
//! it. Their checks then cover tables in shards, and the moment of the change.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};
use crate::time;

const TENANTS: u64 = 8;
const OWN_TABLES: [&str; 2] = ["tenant_totals", "tenant_orders"];
/// The tables of other workloads. Each has the primary key `k`.
const OTHER_TABLES: &str = "SELECT schemaname || '.' || tablename FROM pg_tables WHERE tablename LIKE 'kept%' \
    OR schemaname IN ('streamed', 'subscribed', 'watched') AND tablename IN ('accounts', 'items') ORDER BY 1";
/// The tenants whose totals differ from their orders.
const MISMATCHES: &str = "SELECT k, total, found FROM tenant_totals \
    FULL JOIN (SELECT k, sum(id) AS found FROM tenant_orders GROUP BY k) o USING (k) \
    WHERE total IS DISTINCT FROM coalesce(found, 0)";

/// The workload that changes the distribution of tables beside their writers.
#[derive(Default)]
pub struct Tenants {
    last_order: Cell<u64>,
    acknowledged: RefCell<Vec<u64>>,
    change_due: Cell<Duration>,
    /// The result of [`OTHER_TABLES`].
    others: RefCell<Vec<String>>,
}

impl Tenants {
    async fn order(&self, session: &Session) -> Result<(), Failure> {
        let (tenant, id) = (session.rng.below(TENANTS), self.last_order.get() + 1);
        self.last_order.set(id);
        let sql = format!("INSERT INTO tenant_orders VALUES ({tenant}, {id}); {}", book(tenant, '+', id));
        ask(session, &sql, &[]).await?;
        self.acknowledged.borrow_mut().push(id);
        Ok(())
    }

    /// Finds an order through the index outside of the shards, and gives it to another tenant.
    async fn hand_over(&self, session: &Session) -> Result<(), Failure> {
        let (rng, count) = (&session.rng, self.acknowledged.borrow().len() as u64);
        let Some(id) = self.acknowledged.borrow().get(rng.below(count.max(1)) as usize).copied() else {
            return Ok(());
        };
        let tenant = rng.below(TENANTS);
        let debit = book(format!("(SELECT k FROM tenant_orders WHERE id = {id})"), '-', id);
        let sql = format!(
            "{debit}; UPDATE tenant_orders SET k = {tenant} WHERE id = {id}; {}",
            book(tenant, '+', id)
        );
        ask(session, &sql, &[]).await.map(drop)
    }

    /// Gives rows that a stream follows other keys.
    async fn move_items(&self, session: &Session) -> Result<(), Failure> {
        let tables: Vec<String> =
            self.others.borrow().iter().filter(|name| name.ends_with(".items")).cloned().collect();
        for table in tables {
            let update = || {
                format!(
                    "UPDATE {table} SET k = {} WHERE k = {}",
                    session.rng.below(30),
                    session.rng.below(12)
                )
            };
            let sql = format!("{}; {}", update(), update());
            ask(session, &sql, &["23505"]).await?;
        }
        Ok(())
    }

    async fn change(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let mut tables: Vec<String> = ask(session, OTHER_TABLES, &[]).await?.concat();
        self.others.replace(tables.clone());
        tables.extend(OWN_TABLES.map(str::to_owned));
        let table = &tables[rng.below(tables.len() as u64) as usize];
        let action = match rng.below(5) {
            0 => "RESET (distribution_column)",
            1 => "SET (distribution_column = 'k', shard_count = 7)",
            _ => "SET (distribution_column = 'k', shard_count = 4)",
        };
        let online = if rng.below(2) == 0 { "SET LOCAL schema_change_online_rows = 0; " } else { "" };
        // The workload `backup` drops its tables.
        ask(session, &format!("{online}ALTER TABLE {table} {action}"), &["42P01"]).await?;
        base::sometimes!("a table was distributed beside its writers");
        Ok(())
    }
}

fn book(tenant: impl std::fmt::Display, sign: char, amount: u64) -> String {
    format!("UPDATE tenant_totals SET total = total {sign} {amount} WHERE k = {tenant}")
}

fn check_totals(mismatches: &Rows) -> Result<(), String> {
    match mismatches.first() {
        Some(row) => Err(format!("a tenant, its total and the sum of its orders are {row:?}")),
        None => Ok(()),
    }
}

impl Workload for Tenants {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS tenant_totals (k bigint PRIMARY KEY, total bigint NOT NULL)"
                .to_owned(),
            "CREATE TABLE IF NOT EXISTS tenant_orders (k int, id int UNIQUE, PRIMARY KEY (k, id))".to_owned(),
            format!(
                "INSERT INTO tenant_totals SELECT generate_series(0, {TENANTS} - 1), 0 ON CONFLICT DO NOTHING"
            ),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            if self.change_due.get() <= time::now() {
                self.change_due.set(Duration::MAX);
                let changed = self.change(session).await;
                self.change_due.set(time::now() + Duration::from_millis(rng.below(1_500)));
                return changed;
            }
            // Each change copies all orders, so many of them would only make a run slow.
            linger(rng, 200).await;
            match rng.below(8) {
                0..3 => self.order(session).await,
                3..5 => self.hand_over(session).await,
                5 => self.move_items(session).await,
                _ => check_totals(&ask(session, MISMATCHES, &[]).await?).map_err(Failure::Wrong),
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        // With a second value it cuts a shard.
        let id = if rng.below(3) == 0 { format!(", {}", self.last_order.get()) } else { String::new() };
        format!("ALTER TABLE tenant_orders SPLIT AT VALUES ({}{id})", rng.below(TENANTS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![book(0, '+', 0), MISMATCHES.to_owned(), "SELECT id FROM tenant_orders ORDER BY k, id".to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_totals(&answers[1])?;
        let stored: Vec<u64> = answers[2].iter().filter_map(|row| row[0].parse().ok()).collect();
        for id in self.acknowledged.borrow().iter() {
            let count = stored.iter().filter(|other| *other == id).count();
            if count != 1 {
                return Err(format!("the acknowledged order {id} is stored {count} times"));
            }
        }
        Ok(())
    }
}
