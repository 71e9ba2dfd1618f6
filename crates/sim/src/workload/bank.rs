//! Clients transfer money between accounts in several ranges. Every snapshot must have the same sum, also in the past.
//! A snapshot must return the same rows whenever and at whichever node it is read.

use std::cell::RefCell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::session::{Failure, Rows, Session};

const ACCOUNTS: u64 = 10;
const SUM: i64 = 1000;

/// The workload that moves money between accounts, and checks that their sum stays the same.
#[derive(Default)]
pub struct Bank {
    /// Snapshots that were read, each with its timestamp.
    seen: RefCell<Vec<(String, Rows)>>,
}

impl Bank {
    async fn transfer(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let (from, amount) = (rng.below(ACCOUNTS), 1 + rng.below(9));
        let to = (from + 1 + rng.below(ACCOUNTS - 1)) % ACCOUNTS;
        let work = async || {
            let lock = if rng.below(3) == 0 { " FOR UPDATE" } else { "" };
            let balance = |id| format!("SELECT balance FROM accounts WHERE id = {id}{lock}");
            let (there, here): (i64, i64) =
                (number(&session.ask(&balance(to)).await?)?, number(&session.ask(&balance(from)).await?)?);
            let set = |id, to| format!("UPDATE accounts SET balance = {to} WHERE id = {id}");
            session.ask(&set(from, here - amount as i64)).await?;
            session.ask(&set(to, there + amount as i64)).await?;
            Ok(())
        };
        session.transact(work).await.1
    }

    async fn read(&self, session: &Session) -> Result<(), Failure> {
        let rows =
            session.ask("SELECT cluster_logical_timestamp(), id, balance FROM accounts ORDER BY id").await?;
        let at = rows.first().and_then(|row| row.first()).cloned().unwrap_or_default();
        let rows: Rows = rows.into_iter().map(|row| row[1..].to_vec()).collect();
        check_sum(&rows)?;
        self.seen.borrow_mut().push((at, rows));
        Ok(())
    }

    async fn read_again(&self, session: &Session) -> Result<(), Failure> {
        let seen = self.seen.borrow().len() as u64;
        if seen == 0 {
            return Ok(());
        }
        // Prefers recent snapshots, because a bug would change those first.
        let back = session.rng.below(seen).min(session.rng.below(seen));
        let (at, before) = self.seen.borrow()[(seen - 1 - back) as usize].clone();
        let sql = format!("SELECT id, balance FROM accounts AS OF SYSTEM TIME {at} ORDER BY id");
        let now = session.ask(&sql).await?;
        if now != before {
            return Err(Failure::Wrong(format!("the snapshot at {at} was {before:?}, but is now {now:?}")));
        }
        Ok(())
    }
}

fn check_sum(rows: &Rows) -> Result<(), Failure> {
    let sum: i64 = rows.iter().filter_map(|row| row[1].parse::<i64>().ok()).sum();
    if sum != SUM || rows.len() as u64 != ACCOUNTS {
        return Err(Failure::Wrong(format!("the sum of a snapshot is {sum}, not {SUM}: {rows:?}")));
    }
    Ok(())
}

impl Workload for Bank {
    fn tables(&self) -> Vec<String> {
        let rows: Vec<String> =
            (0..ACCOUNTS).map(|id| format!("({id}, {})", SUM / ACCOUNTS as i64)).collect();
        vec![
            "CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance int NOT NULL)".to_owned(),
            format!("INSERT INTO accounts VALUES {} ON CONFLICT DO NOTHING", rows.join(", ")),
            "ALTER TABLE accounts SPLIT AT VALUES (5)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(10) {
                0..6 => self.transfer(session).await,
                6..8 => self.read(session).await,
                8 => self.read_again(session).await,
                _ => {
                    let ago = session.rng.below(6000);
                    let sql =
                        format!("SELECT id, balance FROM accounts AS OF SYSTEM TIME '-{ago}ms' ORDER BY id");
                    match session.ask(&sql).await? {
                        // Before the accounts were created.
                        rows if rows.is_empty() => Ok(()),
                        rows => check_sum(&rows),
                    }
                }
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE accounts SPLIT AT VALUES ({})", rng.below(ACCOUNTS))
    }

    fn final_statements(&self) -> Vec<String> {
        let read = "SELECT id, balance FROM accounts ORDER BY id";
        vec!["UPDATE accounts SET balance = balance".to_owned(), read.to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_sum(&answers[1]).map_err(|wrong| format!("{wrong:?}"))
    }
}
