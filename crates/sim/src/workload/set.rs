//! Clients insert a few rows at a time. Acknowledged rows must exist from then on, rows of a failed INSERT must never
//! exist, and an INSERT adds all of its rows or none.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::session::{Failure, Outcome, Rows, Session};

/// Consecutive numbers are distributed over this many keys.
const KEYS: u64 = 1009;

/// The workload that inserts rows, and checks that each INSERT is atomic and durable.
#[derive(Default)]
pub struct Set {
    table: &'static str,
    next: Cell<u64>,
    inserted: RefCell<Vec<(Outcome, Vec<u64>)>>,
    /// The number of acknowledged rows.
    done: Cell<usize>,
    /// The number of rows sent, except for failed ones.
    possible: Cell<usize>,
}

impl Set {
    /// The workload on a table of this name.
    pub fn new(table: &'static str) -> Set {
        Set { table, ..Set::default() }
    }

    /// Inserts this many new rows in one statement.
    pub async fn insert(&self, session: &Session, count: usize) -> Result<(), Failure> {
        let first = self.next.replace(self.next.get() + count as u64);
        // Consecutive numbers get distant keys.
        let keys: Vec<u64> = (first..).take(count).map(|n| n * 379 % KEYS + n / KEYS * KEYS).collect();
        let rows: Vec<String> = keys.iter().map(|key| format!("({key})")).collect();
        self.possible.set(self.possible.get() + count);
        let done = session.ask(&format!("INSERT INTO {} VALUES {}", self.table, rows.join(", "))).await;
        let outcome = Outcome::of(&done);
        match outcome {
            Outcome::Done => self.done.set(self.done.get() + count),
            Outcome::Refused => self.possible.set(self.possible.get() - count),
            Outcome::Unknown => {}
        }
        self.inserted.borrow_mut().push((outcome, keys));
        if done == Err(Failure::Code("23505".to_owned())) {
            return Err(Failure::Wrong("a row existed before it was inserted".to_owned()));
        }
        done.map(|_| ())
    }
}

impl Workload for Set {
    fn tables(&self) -> Vec<String> {
        vec![
            format!("CREATE TABLE IF NOT EXISTS {} (k int PRIMARY KEY)", self.table),
            format!("ALTER TABLE {} SPLIT AT VALUES (300), (600)", self.table),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if session.rng.below(4) > 0 {
                return self.insert(session, 1 + session.rng.below(3) as usize).await;
            }
            let least = self.done.get();
            let found: usize = number(&session.ask(&format!("SELECT count(*) FROM {}", self.table)).await?)?;
            if found < least {
                return Err(Failure::Wrong(format!(
                    "the table has {found} rows, but {least} were acknowledged before"
                )));
            }
            Ok(())
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE {} SPLIT AT VALUES ({})", self.table, rng.below(KEYS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec![
            format!("DELETE FROM {} WHERE k < 0", self.table),
            format!("SELECT k FROM {} ORDER BY k", self.table),
        ]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let there: BTreeSet<u64> = answers[1].iter().filter_map(|row| row[0].parse().ok()).collect();
        for (outcome, keys) in &*self.inserted.borrow() {
            let found = keys.iter().filter(|key| there.contains(key)).count();
            let right = match outcome {
                Outcome::Done => found == keys.len(),
                Outcome::Refused => found == 0,
                Outcome::Unknown => [0, keys.len()].contains(&found),
            };
            if !right {
                return Err(format!(
                    "{found} of the rows {keys:?} exist; they were inserted together with the outcome {outcome:?}"
                ));
            }
        }
        Ok(())
    }
}
