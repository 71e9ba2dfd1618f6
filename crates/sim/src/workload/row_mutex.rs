//! A row lock as a mutex for work outside of the database. The holders write nothing. While one that commits holds the
//! lock, no other client gets it (K3a).

use std::cell::{Cell, RefCell};
use std::ops::Range;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, linger};
use crate::session::{Failure, Outcome, Rows, Session};
use crate::thresholds::scaled;

/// The last row is the mutex. A holder of all rows has so many locks that the last ones are packed.
const ROWS: u64 = 1_200;
/// Long enough for another node to take over a range.
const LONG_HOLD_MILLIS: u64 = 12_000;

/// The workload that uses SELECT … FOR UPDATE as a mutex.
#[derive(Default)]
pub struct RowMutex {
    /// Orders what the clients have seen.
    events: Cell<u64>,
    /// From each successful request for the lock until its answer.
    requests: RefCell<Vec<Range<u64>>>,
    /// From the answer until COMMIT was sent, for the holders that have committed.
    holds: RefCell<Vec<(&'static str, Range<u64>)>>,
}

impl RowMutex {
    fn event(&self) -> u64 {
        self.events.replace(self.events.get() + 1)
    }

    async fn hold(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let work = async || {
            session.ask("SET LOCAL lock_timeout = '1s'").await?;
            let first = if rng.below(8) == 0 { 1 } else { scaled(ROWS) };
            let asked = self.event();
            session.ask(&format!("SELECT FROM row_mutex WHERE k >= {first} FOR UPDATE")).await?;
            let granted = self.event();
            self.requests.borrow_mut().push(asked..granted);
            linger(rng, if rng.below(4) == 0 { LONG_HOLD_MILLIS } else { 80 }).await;
            Ok(granted..self.event())
        };
        let (outcome, held) = session.transact(work).await;
        let held = held?;
        if outcome == Outcome::Done {
            self.holds.borrow_mut().push((session.client, held));
        }
        Ok(())
    }
}

impl Workload for RowMutex {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS row_mutex (k int PRIMARY KEY)".to_owned(),
            format!(
                "INSERT INTO row_mutex SELECT generate_series(1, {}) EXCEPT SELECT k FROM row_mutex",
                scaled(ROWS)
            ),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.hold(session))
    }

    fn split(&self, rng: &Rng) -> String {
        format!(
            "ALTER TABLE row_mutex SPLIT AT VALUES ({})",
            rng.below(4) * 30 + rng.below(2) * (scaled(ROWS) - 100)
        )
    }

    fn final_statements(&self) -> Vec<String> {
        // No lock may stay.
        vec!["SELECT count(*) FROM (SELECT k FROM row_mutex FOR UPDATE) locked".to_owned()]
    }

    fn check(&self, _: &[Rows]) -> Result<(), String> {
        let requests = self.requests.borrow();
        for (client, held) in self.holds.borrow().iter() {
            if requests.iter().any(|request| held.start < request.start && request.end < held.end) {
                return Err(format!(
                    "{client} held a row lock and committed, and another client got it meanwhile"
                ));
            }
        }
        Ok(())
    }
}
