//! [`Count`]: what the clients know of a counter that they increment.

use std::cell::Cell;

use crate::session::{Failure, Outcome, Session};

/// The limits of a counter in the database.
#[derive(Default)]
pub struct Count {
    acknowledged: Cell<u64>,
    /// With increments in flight, and those whose outcome is unknown.
    possible: Cell<u64>,
}

impl Count {
    /// The sum of the acknowledged increments.
    pub fn least(&self) -> u64 {
        self.acknowledged.get()
    }

    /// Runs a transaction that adds `more`.
    pub async fn add<T>(&self, more: u64, transaction: impl Future<Output = (Outcome, T)>) -> T {
        self.begin(more);
        let (outcome, result) = transaction.await;
        self.end(more, outcome);
        result
    }

    /// A transaction that adds `more` is about to be sent.
    pub fn begin(&self, more: u64) {
        self.possible.update(|count| count + more);
    }

    /// That transaction has ended.
    pub fn end(&self, more: u64, outcome: Outcome) {
        match outcome {
            Outcome::Done => self.acknowledged.update(|count| count + more),
            Outcome::Refused => self.possible.update(|count| count - more),
            Outcome::Unknown => {}
        }
    }

    /// [`Count::add`] for a query that ends its transaction.
    pub async fn add_by(&self, more: u64, session: &Session, sql: &str) -> Result<(), Failure> {
        let transaction = async {
            let end = session.ask(sql).await;
            (Outcome::of(&end), end.map(drop))
        };
        self.add(more, transaction).await
    }

    /// Checks a value that was read by a statement that began when `least` were acknowledged.
    pub fn check(&self, what: &str, least: u64, found: u64) -> Result<(), String> {
        let most = self.possible.get();
        if (least..=most).contains(&found) {
            return Ok(());
        }
        Err(format!("there are {found} {what}, and there must be {least} to {most}"))
    }
}
