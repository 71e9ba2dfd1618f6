//! Clients append numbers to lists, in transactions over several ranges, and record the lists that they read.

use std::cell::{Cell, RefCell};

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::Workload;
use super::history::{self, Txn};
use crate::session::{Failure, Outcome, Rows, Session};
use crate::time;

const LISTS: usize = 9;

/// The workload that appends numbers to lists, and checks the history of its transactions.
pub struct Append {
    table: &'static str,
    /// The caller has set `commit_wait`.
    waits: bool,
    history: RefCell<Vec<Txn>>,
    numbers: Cell<u32>,
}

/// Parses `,3,17` as `[3, 17]`.
fn numbers(list: &str) -> Vec<u32> {
    list.split(',').filter_map(|number| number.parse().ok()).collect()
}

impl Append {
    pub fn new(table: &'static str, waits: bool) -> Append {
        Append { table, waits, history: RefCell::default(), numbers: Cell::default() }
    }

    fn number(&self) -> u32 {
        self.numbers.set(self.numbers.get() + 1);
        self.numbers.get()
    }

    async fn statement(&self, session: &Session, txn: &RefCell<Txn>) -> Result<(), Failure> {
        let (table, list) = (self.table, session.rng.below(LISTS as u64) as usize);
        match session.rng.below(10) {
            kind @ 0..5 => {
                let number = self.number();
                txn.borrow_mut().appends.push((list, number));
                let returning = if kind == 0 { " RETURNING l" } else { "" };
                let sql = format!("UPDATE {table} SET l = l || ',{number}' WHERE k = {list}{returning}");
                let seen = session.ask(&sql).await?;
                txn.borrow_mut().reads.extend(seen.iter().map(|row| (list, numbers(&row[0]))));
            }
            5 => {
                let seen = session.ask(&format!("SELECT l FROM {table} ORDER BY k")).await?;
                txn.borrow_mut().reads.extend(seen.iter().map(|row| numbers(&row[0])).enumerate());
            }
            kind => {
                let lock = if kind == 6 { " FOR UPDATE" } else { "" };
                let seen = session.ask(&format!("SELECT l FROM {table} WHERE k = {list}{lock}")).await?;
                txn.borrow_mut().reads.extend(seen.iter().map(|row| (list, numbers(&row[0]))));
            }
        }
        Ok(())
    }
}

impl Workload for Append {
    fn tables(&self) -> Vec<String> {
        let rows: Vec<String> = (0..LISTS).map(|k| format!("({k}, '')")).collect();
        let table = self.table;
        vec![
            format!("CREATE TABLE IF NOT EXISTS {table} (k int PRIMARY KEY, l text NOT NULL)"),
            format!("INSERT INTO {table} VALUES {} ON CONFLICT DO NOTHING", rows.join(", ")),
            format!("ALTER TABLE {table} SPLIT AT VALUES (3), (6)"),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let txn = RefCell::new(Txn::new(session.client, session.node(), self.waits, time::now()));
            let count = session.rng.below(4);
            let (outcome, done) = if count == 0 {
                let done = self.statement(session, &txn).await;
                (Outcome::of(&done), done)
            } else {
                let work = async || {
                    for _ in 0..count {
                        self.statement(session, &txn).await?;
                    }
                    Ok(())
                };
                session.transact(work).await
            };
            let txn = Txn { ended: time::now(), outcome, ..txn.into_inner() };
            self.history.borrow_mut().push(txn);
            done
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE {} SPLIT AT VALUES ({})", self.table, rng.below(LISTS as u64))
    }

    fn final_statements(&self) -> Vec<String> {
        let table = self.table;
        vec![format!("UPDATE {table} SET l = l"), format!("SELECT l FROM {table} ORDER BY k")]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let lists: Vec<Vec<u32>> = answers[1].iter().map(|row| numbers(&row[0])).collect();
        history::check(&self.history.borrow(), &lists)
    }
}
