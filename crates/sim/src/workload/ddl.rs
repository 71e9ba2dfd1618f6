//! Some clients add and drop columns and indexes, while others insert, update and read at other nodes. An index must
//! always agree with its table, and a new column must have its default in every row.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::Workload;
use crate::session::{Failure, Outcome, Rows, Session};

/// The number of different values in the indexed column.
const VALUES: u64 = 8;

/// A restored copy of the table keeps the name of its index, if that is free.
const DROP_OWN_INDEX: &str = "DO $$ BEGIN \
    IF EXISTS (SELECT FROM pg_indexes WHERE tablename = 'changing' AND indexname = 'by_a') THEN \
    DROP INDEX IF EXISTS by_a; END IF; END $$";

/// The workload that changes columns and indexes while rows are written and read.
#[derive(Default)]
pub struct Ddl {
    next: Cell<u64>,
    /// The outcome of each row's INSERT.
    rows: RefCell<BTreeMap<u64, Outcome>>,
}

/// Counts rows with the index on `a`, if there is one, and without it. The second query cannot use the index, because
/// that does not contain `zero`.
fn count(a: u64) -> String {
    format!(
        "SELECT (SELECT count(*) FROM changing WHERE a = {a}), (SELECT count(*) FROM changing WHERE a + zero = {a})"
    )
}

fn check_index(rows: &Rows) -> Result<(), Failure> {
    match rows.iter().find(|row| row[0] != row[1]) {
        Some(row) => {
            Err(Failure::Wrong(format!("the index has {} rows, but its table has {}", row[0], row[1])))
        }
        None => Ok(()),
    }
}

impl Ddl {
    async fn change_table(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let sql = match rng.below(4) {
            0 => "CREATE INDEX IF NOT EXISTS by_a ON changing (a)",
            1 => DROP_OWN_INDEX,
            2 => "ALTER TABLE changing ADD COLUMN IF NOT EXISTS extra int NOT NULL DEFAULT 7",
            _ => "ALTER TABLE changing DROP COLUMN IF EXISTS extra",
        };
        session.ask(sql).await.map(|_| ())
    }

    async fn insert(&self, session: &Session) -> Result<(), Failure> {
        let id = self.next.replace(self.next.get() + 1);
        let a = session.rng.below(VALUES);
        let done = session.ask(&format!("INSERT INTO changing (id, a) VALUES ({id}, {a})")).await;
        self.rows.borrow_mut().insert(id, Outcome::of(&done));
        done.map(|_| ())
    }
}

impl Workload for Ddl {
    fn tables(&self) -> Vec<String> {
        vec!["CREATE TABLE IF NOT EXISTS changing (id int PRIMARY KEY, a int NOT NULL, zero int NOT NULL DEFAULT 0)".to_owned()]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            let a = rng.below(VALUES);
            match rng.below(20) {
                0 => self.change_table(session).await,
                1..9 => self.insert(session).await,
                9..14 => {
                    let id = rng.below(self.next.get() + 1);
                    session.ask(&format!("UPDATE changing SET a = {a} WHERE id = {id}")).await.map(|_| ())
                }
                14 => {
                    let found = session.ask("SELECT * FROM changing").await?;
                    match found.iter().find(|row| row.get(3).is_some_and(|extra| extra != "7")) {
                        Some(row) => Err(Failure::Wrong(format!("a column's default is missing: {row:?}"))),
                        None => Ok(()),
                    }
                }
                _ => check_index(&session.ask(&count(a)).await?),
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE changing SPLIT AT VALUES ({})", rng.below(500))
    }

    fn final_statements(&self) -> Vec<String> {
        let write = "UPDATE changing SET a = a".to_owned();
        let read = "SELECT id FROM changing ORDER BY id".to_owned();
        [write, read].into_iter().chain((0..VALUES).map(count)).collect()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        answers[2..].iter().try_for_each(check_index).map_err(|wrong| format!("{wrong:?}"))?;
        for (id, outcome) in &*self.rows.borrow() {
            let there = answers[1].iter().any(|row| row[0] == id.to_string());
            if there && *outcome == Outcome::Refused || !there && *outcome == Outcome::Done {
                return Err(format!(
                    "row {id}: the outcome of its INSERT was {outcome:?}, but the row exists: {there}"
                ));
            }
        }
        Ok(())
    }
}
