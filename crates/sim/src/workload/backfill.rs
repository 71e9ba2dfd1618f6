//! Statements that scan a whole table and write, and index builds, run beside clients that increment single rows. They
//! must finish, no increment may be lost or repeated, and the index must agree with its table.

use std::cell::Cell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::count::Count;
use super::{Workload, number};
use crate::session::{Failure, Rows, Session};
use crate::thresholds::scaled;

/// Enough for a scan to lock the table after its first conflict.
const ROWS: u64 = 1_000;
/// Each statement that scans changes one of so many rows. More would only make the run slower.
const STRIDE: u64 = 100;
const SERIALIZATION_FAILURE: &str = "40001";

/// The sum by the index, if there is one, and by the table: the index does not contain `zero`.
const SUMS: &str =
    "SELECT (SELECT coalesce(sum(n), 0) FROM filled WHERE n > 0), (SELECT sum(n + zero) FROM filled)";

/// The workload that changes a table with long statements while clients write it.
#[derive(Default)]
pub struct Backfill {
    increments: Count,
    /// The long statements that have finished, and those that were told to try again.
    finished: Cell<u64>,
    defeated: Cell<u64>,
}

fn check_index(rows: &Rows) -> Result<(), Failure> {
    match rows.iter().find(|row| row[0] != row[1]) {
        Some(row) => {
            Err(Failure::Wrong(format!("the index has the sum {}, but its table {}", row[0], row[1])))
        }
        None => Ok(()),
    }
}

impl Backfill {
    async fn long_statement(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let stride = scaled(STRIDE);
        let update = format!("UPDATE filled SET n = n + 1 WHERE k % {stride} = {}", rng.below(stride));
        let (sql, increments) = match rng.below(8) {
            0 => ("CREATE INDEX IF NOT EXISTS by_n ON filled (n)".to_owned(), 0),
            1 => ("DROP INDEX IF EXISTS by_n".to_owned(), 0),
            2 => ("INSERT INTO filled_sums SELECT sum(n + zero) FROM filled".to_owned(), 0),
            3 => (format!("DO $$ BEGIN {update}; END $$"), ROWS / STRIDE),
            4 => (format!("BEGIN; {update}; COMMIT"), ROWS / STRIDE),
            _ => (update, ROWS / STRIDE),
        };
        let answer = self.increments.add_by(increments, session, &sql).await;
        match &answer {
            Ok(()) => self.finished.update(|count| count + 1),
            Err(Failure::Code(code)) if code == SERIALIZATION_FAILURE => {
                self.defeated.update(|count| count + 1)
            }
            Err(_) => {}
        }
        answer
    }
}

impl Workload for Backfill {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS filled (k int PRIMARY KEY, n int NOT NULL, zero int NOT NULL)"
                .to_owned(),
            "CREATE TABLE IF NOT EXISTS filled_sums (n bigint)".to_owned(),
            format!(
                "INSERT INTO filled SELECT k, 0, 0 FROM generate_series(1, {}) k WHERE NOT EXISTS (SELECT FROM filled)",
                scaled(ROWS)
            ),
            format!("ALTER TABLE filled SPLIT AT VALUES ({})", scaled(ROWS) / 2),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let increment =
                format!("UPDATE filled SET n = n + 1 WHERE k = {}", 1 + session.rng.below(scaled(ROWS)));
            match session.rng.below(100) {
                0..3 => self.long_statement(session).await,
                3 => check_index(&session.ask(SUMS).await?),
                4..30 => {
                    session.ask("BEGIN").await?;
                    session.ask(&increment).await?;
                    self.increments.add_by(1, session, "COMMIT").await
                }
                _ => self.increments.add_by(1, session, &increment).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE filled SPLIT AT VALUES ({})", rng.below(scaled(ROWS)))
    }

    fn final_statements(&self) -> Vec<String> {
        // The first one waits for ever if a lock is left.
        let write = format!("UPDATE filled SET n = n WHERE k % {} = 0", scaled(ROWS) / 2);
        [write.as_str(), SUMS, "SELECT coalesce(max(n), 0) FROM filled_sums"].map(str::to_owned).to_vec()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let text = |wrong: Failure| format!("{wrong:?}");
        check_index(&answers[1]).map_err(text)?;
        let (sum, copied): (u64, u64) =
            (number(&answers[1]).map_err(text)?, number(&answers[2]).map_err(text)?);
        self.increments.check("increments", self.increments.least(), sum)?;
        if copied > sum {
            return Err(format!("the sum is {sum}, and was {copied} before"));
        }
        // A fault can use up the time for retries of each client once.
        let (finished, defeated) = (self.finished.get(), self.defeated.get());
        if defeated > 5 + finished / 4 {
            return Err(format!("{defeated} long statements got 40001, and {finished} finished"));
        }
        Ok(())
    }
}
