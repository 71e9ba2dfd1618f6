//! Reads across the shards of two colocated tables: joins in the shards (RA6), merges, and scans that lock.
//!
//! Amounts move between tenants and between the tables, and always add up to 0. One row of each table may have a flag.
//! A transaction clears a flag only if a join has found both, so write skew would leave none.

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::session::{Failure, Rows, Session};

const TABLES: [&str; 2] = ["assets", "debts"];
const TENANTS: u64 = 6;
const ROWS: u64 = 2 * TENANTS;
/// No index has the column `pair`, so this is a hash join.
const TOTALS: &str = "SELECT sum(a.flag + d.flag), sum(a.amount + d.amount), count(*) \
                      FROM assets a JOIN debts d USING (tenant, pair)";

/// The workload that reads all shards of a group.
pub struct ShardReads;

/// Checks the answer to [`TOTALS`], and returns the number of flags.
fn flags(rows: &Rows) -> Result<u64, Failure> {
    let flags: u64 = number(rows)?;
    if flags == 0 || rows[0][1] != "0" || rows[0][2] != ROWS.to_string() {
        return Err(Failure::Wrong(format!("a join has found these flags, amount and rows: {rows:?}")));
    }
    Ok(flags)
}

async fn check_order(session: &Session, table: &str) -> Result<(), Failure> {
    let limit = 1 + session.rng.below(ROWS);
    let (direction, ids): (&str, Vec<u64>) = match session.rng.below(2) {
        0 => ("ASC", (0..limit).collect()),
        _ => ("DESC", (ROWS - limit..ROWS).rev().collect()),
    };
    let query = format!("SELECT id FROM {table} ORDER BY tenant {direction}, id {direction} LIMIT {limit}");
    let rows = session.ask(&query).await?;
    match rows.iter().map(|row| row[0].clone()).eq(ids.iter().map(u64::to_string)) {
        true => Ok(()),
        false => Err(Failure::Wrong(format!("{query} has returned {rows:?}"))),
    }
}

impl Workload for ShardReads {
    fn tables(&self) -> Vec<String> {
        let mut statements = Vec::new();
        for table in TABLES {
            statements.push(format!(
                "CREATE TABLE IF NOT EXISTS {table} (tenant int, id int, pair int, amount int, flag int, \
                 PRIMARY KEY (tenant, id)) WITH (distribution_column = 'tenant', shard_count = 4)"
            ));
            statements.push(format!(
                "INSERT INTO {table} SELECT n / 2, n, n, 0, (n = 0)::int FROM generate_series(0, {ROWS} - 1) n \
                 ON CONFLICT DO NOTHING"
            ));
        }
        statements.push("ALTER TABLE assets SPLIT AT VALUES (1), (2)".to_owned());
        statements
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            let table = TABLES[rng.below(2) as usize];
            let set = |flag: u8| format!("UPDATE {table} SET flag = {flag} WHERE tenant = 0 AND id = 0");
            match rng.below(10) {
                0 => check_order(session, table).await,
                1..3 => {
                    let (from, to) = (rng.below(ROWS), rng.below(ROWS));
                    let work = async || {
                        session
                            .ask(&format!("UPDATE assets SET amount = amount - 1 WHERE pair = {from}"))
                            .await?;
                        session
                            .ask(&format!("UPDATE {table} SET amount = amount + 1 WHERE pair = {to}"))
                            .await?;
                        flags(&session.ask(TOTALS).await?).map(|_| ())
                    };
                    session.transact(work).await.1
                }
                3..6 => session.ask(&set(1)).await.map(|_| ()),
                _ => {
                    let work = async || {
                        if flags(&session.ask(TOTALS).await?)? == 2 {
                            session.ask(&set(0)).await?;
                        }
                        Ok(())
                    };
                    session.transact(work).await.1
                }
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        // With an id, it cuts a shard in two.
        let id = if rng.below(4) == 0 { ", 0" } else { "" };
        format!("ALTER TABLE debts SPLIT AT VALUES ({}{id})", rng.below(TENANTS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE debts SET amount = amount".to_owned(), TOTALS.to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        flags(&answers[1]).map(|_| ()).map_err(|wrong| format!("{wrong:?}"))
    }
}
