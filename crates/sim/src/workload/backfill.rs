//! Statements that scan a whole table and write, and index builds, run beside clients that increment single rows. They
//! must finish, no increment may be lost or repeated, and the index must agree with its table.

use std::cell::Cell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::session::{Failure, Outcome, Rows, Session};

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
    /// The increments that were acknowledged, and those whose outcome is unknown.
    done: Cell<u64>,
    unknown: Cell<u64>,
    /// The long statements that have finished, and those that were told to try again.
    finished: Cell<u64>,
    defeated: Cell<u64>,
}

fn add(cell: &Cell<u64>, more: u64) {
    cell.set(cell.get() + more);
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
    fn count(&self, answer: &Result<Rows, Failure>, increments: u64) {
        match Outcome::of(answer) {
            Outcome::Done => add(&self.done, increments),
            Outcome::Unknown => add(&self.unknown, increments),
            Outcome::Refused => {}
        }
    }

    async fn long_statement(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let update = format!("UPDATE filled SET n = n + 1 WHERE k % {STRIDE} = {}", rng.below(STRIDE));
        let (sql, increments) = match rng.below(8) {
            0 => ("CREATE INDEX IF NOT EXISTS by_n ON filled (n)".to_owned(), 0),
            1 => ("DROP INDEX IF EXISTS by_n".to_owned(), 0),
            2 => ("INSERT INTO filled_sums SELECT sum(n + zero) FROM filled".to_owned(), 0),
            3 => (format!("DO $$ BEGIN {update}; END $$"), ROWS / STRIDE),
            4 => (format!("BEGIN; {update}; COMMIT"), ROWS / STRIDE),
            _ => (update, ROWS / STRIDE),
        };
        let answer = session.ask(&sql).await;
        self.count(&answer, increments);
        match &answer {
            Ok(_) => add(&self.finished, 1),
            Err(Failure::Code(code)) if code == SERIALIZATION_FAILURE => add(&self.defeated, 1),
            Err(_) => {}
        }
        answer.map(drop)
    }
}

impl Workload for Backfill {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS filled (k int PRIMARY KEY, n int NOT NULL, zero int NOT NULL)"
                .to_owned(),
            "CREATE TABLE IF NOT EXISTS filled_sums (n bigint)".to_owned(),
            format!(
                "INSERT INTO filled SELECT k, 0, 0 FROM generate_series(1, {ROWS}) k WHERE NOT EXISTS (SELECT FROM filled)"
            ),
            format!("ALTER TABLE filled SPLIT AT VALUES ({})", ROWS / 2),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let increment = format!("UPDATE filled SET n = n + 1 WHERE k = {}", 1 + session.rng.below(ROWS));
            let answer = match session.rng.below(100) {
                0..3 => return self.long_statement(session).await,
                3 => return check_index(&session.ask(SUMS).await?),
                4..30 => {
                    session.ask("BEGIN").await?;
                    session.ask(&increment).await?;
                    session.ask("COMMIT").await
                }
                _ => session.ask(&increment).await,
            };
            self.count(&answer, 1);
            answer.map(drop)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE filled SPLIT AT VALUES ({})", rng.below(ROWS))
    }

    fn final_statements(&self) -> Vec<String> {
        // The first one waits for ever if a lock is left.
        let write = "UPDATE filled SET n = n WHERE k % 500 = 0";
        [write, SUMS, "SELECT coalesce(max(n), 0) FROM filled_sums"].map(str::to_owned).to_vec()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let text = |wrong: Failure| format!("{wrong:?}");
        check_index(&answers[1]).map_err(text)?;
        let (sum, copied): (u64, u64) =
            (number(&answers[1]).map_err(text)?, number(&answers[2]).map_err(text)?);
        let (done, unknown) = (self.done.get(), self.unknown.get());
        if !(done..=done + unknown).contains(&sum) || copied > sum {
            return Err(format!(
                "the sum is {sum}, and was {copied}, after {done} acknowledged and {unknown} unknown increments"
            ));
        }
        // A fault can use up the time for retries of each client once.
        let (finished, defeated) = (self.finished.get(), self.defeated.get());
        if defeated > 5 + finished / 4 {
            return Err(format!("{defeated} long statements got 40001, and {finished} finished"));
        }
        Ok(())
    }
}
