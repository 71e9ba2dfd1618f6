//! Fills empty tables with large statements, beside single inserts and readers. In runs with drawn thresholds the commits
//! become private loads.
//!
//! All clients work on the newest table, until a load has filled it. Each snapshot has whole loads only, all acknowledged
//! rows, and the same rows in the index.

use std::cell::Cell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::count::Count;
use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};

const TABLES: usize = 12;
const ROWS: u64 = 40;

/// The workload of private loads.
#[derive(Default)]
pub struct PrivateLoad {
    /// For each table, the rows of loads and those of single inserts.
    loaded: [Count; TABLES],
    singles: [Count; TABLES],
    /// The table that no load has filled yet.
    newest: Cell<usize>,
    running_loads: Cell<u32>,
    last_id: Cell<u64>,
}

fn totals(table: usize) -> String {
    format!(
        "SELECT count(filler), count(*) - count(filler), (SELECT count(*) FROM loaded_{table} WHERE tag = 1) \
         FROM loaded_{table}"
    )
}

impl PrivateLoad {
    fn take_ids(&self, count: u64) -> u64 {
        self.last_id.replace(self.last_id.get() + count)
    }

    async fn load(&self, session: &Session, table: usize) -> Result<(), Failure> {
        let first = self.take_ids(ROWS);
        let last = first + ROWS - 1;
        let sql = format!(
            "INSERT INTO loaded_{table} SELECT i, 1, repeat('x', 400) FROM generate_series({first}, {last}) i"
        );
        self.running_loads.update(|count| count + 1);
        let done = self.loaded[table].add_by(ROWS, session, &sql).await;
        self.running_loads.update(|count| count - 1);
        done?;
        // The tables must last for the whole run.
        linger(&session.rng, 2_000).await;
        self.newest.update(|newest| newest.max(table + 1));
        Ok(())
    }

    async fn insert(&self, session: &Session, table: usize) -> Result<(), Failure> {
        let sql = format!("INSERT INTO loaded_{table} VALUES ({}, 1)", self.take_ids(1));
        self.singles[table].add_by(1, session, &sql).await
    }

    fn least(&self, table: usize) -> [u64; 2] {
        [self.loaded[table].least(), self.singles[table].least()]
    }

    fn check_totals(&self, table: usize, least: [u64; 2], rows: &Rows) -> Result<(), String> {
        let totals: Vec<u64> = rows.iter().flatten().filter_map(|text| text.parse().ok()).collect();
        match totals[..] {
            [loaded, singles, indexed] if loaded.is_multiple_of(ROWS) && indexed == loaded + singles => {
                self.loaded[table].check("loaded rows", least[0], loaded)?;
                self.singles[table].check("single rows", least[1], singles)
            }
            _ => Err(format!("loaded_{table} has these loaded, single and indexed rows: {rows:?}")),
        }
    }
}

impl Workload for PrivateLoad {
    fn tables(&self) -> Vec<String> {
        let create = |table: usize| {
            format!(
                "CREATE TABLE IF NOT EXISTS loaded_{table} (id int PRIMARY KEY, tag int, filler text, UNIQUE (tag, id))"
            )
        };
        (0..TABLES).map(create).collect()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let table = self.newest.get().min(TABLES - 1);
            let is_unfilled = self.loaded[table].least() == 0;
            // Every third table gets single rows during its load, and every fourth one a second load.
            match (self.running_loads.get(), session.rng.below(4)) {
                (0, _) if is_unfilled => self.load(session, table).await,
                (1, 0) if is_unfilled && table % 4 == 3 => self.load(session, table).await,
                (_, 1) if table % 3 == 1 || !is_unfilled => self.insert(session, table).await,
                _ => {
                    let table = table.saturating_sub(session.rng.below(2) as usize);
                    let least = self.least(table);
                    let rows = ask(session, &totals(table), &[]).await?;
                    self.check_totals(table, least, &rows).map_err(Failure::Wrong)
                }
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        // A table with a split is not loaded, so this takes one that is filled.
        let table = self.newest.get().saturating_sub(1);
        format!("ALTER TABLE loaded_{table} SPLIT AT VALUES ({})", rng.below(self.last_id.get() + 1))
    }

    fn final_statements(&self) -> Vec<String> {
        (0..TABLES).map(totals).chain(["UPDATE loaded_0 SET tag = 1".to_owned()]).collect()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        (0..TABLES)
            .zip(answers)
            .try_for_each(|(table, rows)| self.check_totals(table, self.least(table), rows))
    }
}
