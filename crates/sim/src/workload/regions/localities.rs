//! Makes the tables of other workloads global, and later changes their localities. So the checks of `register`, `bank`,
//! `append`, `backup`, `stream`, `subscription` and `changefeed` cover replica leases (MR5 to MR8) and rows with a home.

use std::cell::Cell;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::CREATE_REGIONS;
use crate::session::{Failure, Rows, Session};
use crate::time;
use crate::workload::{Workload, ask};

/// The tables of `register` and `append`, which stay global, and that of `bank`.
const GLOBAL_AT_FIRST: [&str; 3] = ["registers", "lists", "accounts"];
const CHANGED_TABLES: &str = "SELECT schemaname || '.' || tablename FROM pg_tables \
    WHERE tablename LIKE 'kept%' OR tablename IN ('accounts', 'items') \
    AND schemaname IN ('public', 'streamed', 'subscribed', 'watched') ORDER BY 1";
const LOCALITIES: [&str; 4] = ["GLOBAL", "GLOBAL", "REGIONAL BY TABLE IN us", "REGIONAL BY ROW"];

/// The workload that changes the localities of other workloads' tables.
#[derive(Default)]
pub struct Localities {
    change_due: Cell<Duration>,
}

async fn change(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let tables: Vec<String> = ask(session, CHANGED_TABLES, &[]).await?.concat();
    let Some(table) = tables.get(rng.below(tables.len().max(1) as u64) as usize) else { return Ok(()) };
    // The last one adds a column, which only `bank` does not notice.
    let choices = LOCALITIES.len() as u64 - u64::from(table != "public.accounts");
    let locality = LOCALITIES[rng.below(choices) as usize];
    let online = if rng.below(2) == 0 { "SET LOCAL schema_change_online_rows = 0; " } else { "" };
    // The workload `backup` drops its tables.
    ask(session, &format!("{online}ALTER TABLE {table} SET LOCALITY {locality}"), &["42P01"]).await.map(drop)
}

impl Workload for Localities {
    fn tables(&self) -> Vec<String> {
        let changes =
            GLOBAL_AT_FIRST.map(|table| format!("ALTER TABLE IF EXISTS {table} SET LOCALITY GLOBAL"));
        CREATE_REGIONS.into_iter().map(str::to_owned).chain(changes).collect()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if time::now() < self.change_due.get() || session.rng.below(10) > 0 {
                return Ok(());
            }
            self.change_due.set(time::now() + Duration::from_secs(8));
            change(session).await
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE registers SPLIT AT VALUES ({})", rng.below(5))
    }

    fn final_statements(&self) -> Vec<String> {
        Vec::new()
    }

    /// The other workloads check their tables.
    fn check(&self, _: &[Rows]) -> Result<(), String> {
        Ok(())
    }
}
