//! Clients increment counters. All acknowledged increments must count, failed ones must not, and no two clients may get
//! the same value.

use std::cell::RefCell;
use std::collections::BTreeSet;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::Workload;
use super::count::Count;
use crate::session::{Failure, Outcome, Rows, Session};

const COUNTERS: usize = 4;

#[derive(Default)]
struct CounterState {
    updates: Count,
    returned: RefCell<BTreeSet<String>>,
}

/// The workload that increments counters, and checks that no increment is lost or repeated.
#[derive(Default)]
pub struct Counter([CounterState; COUNTERS]);

impl Workload for Counter {
    fn tables(&self) -> Vec<String> {
        let rows: Vec<String> = (0..COUNTERS).map(|k| format!("({k}, 0)")).collect();
        vec![
            "CREATE TABLE IF NOT EXISTS counters (k int PRIMARY KEY, n int NOT NULL)".to_owned(),
            format!("INSERT INTO counters VALUES {} ON CONFLICT DO NOTHING", rows.join(", ")),
            "ALTER TABLE counters SPLIT AT VALUES (2)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let k = session.rng.below(COUNTERS as u64) as usize;
            // One row, or all rows, which are in several ranges.
            let (which, filter) = match session.rng.below(5) {
                0 => (0..COUNTERS, String::new()),
                _ => (k..k + 1, format!(" WHERE k = {k}")),
            };
            let counts = || self.0[which.clone()].iter().map(|counter| &counter.updates);
            counts().for_each(|count| count.begin(1));
            let done = session.ask(&format!("UPDATE counters SET n = n + 1{filter} RETURNING k, n")).await;
            counts().for_each(|count| count.end(1, Outcome::of(&done)));
            for row in done? {
                let k: usize = row[0].parse().unwrap_or_default();
                if !self.0[k].returned.borrow_mut().insert(row[1].clone()) {
                    return Err(Failure::Wrong(format!("counter {k} returned {} twice", row[1])));
                }
            }
            Ok(())
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE counters SPLIT AT VALUES ({})", rng.below(COUNTERS as u64))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE counters SET n = n".to_owned(), "SELECT n FROM counters ORDER BY k".to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        for (k, (row, known)) in answers[1].iter().zip(&self.0).enumerate() {
            let n: u64 = row[0].parse().map_err(|_| format!("counter {k} is {row:?}"))?;
            known.updates.check(&format!("updates of counter {k}"), known.updates.least(), n)?;
        }
        Ok(())
    }
}
