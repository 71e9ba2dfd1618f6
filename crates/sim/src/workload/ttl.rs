//! Clients insert rows that have expired, and then prolong some of them, while row TTL deletes slowly. A row that was
//! prolonged must stay (L1), and all others must go in the end.
//!
//! The times are `-infinity` and `infinity`, so no clock matters.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::session::{Failure, Rows, Session};

/// The rate limit leaves time between the search and the deletion.
const SET_TTL: &str = "ALTER TABLE logins SET (ttl_expiration_expression = 'expires', ttl_job_cron = '@every 1s', \
                       ttl_delete_batch_size = 3, ttl_delete_rate_limit = 20)";
const PROLONGED: &str = "SELECT id FROM logins WHERE expires = 'infinity' ORDER BY id";
/// Clients prolong one of so many last rows.
const RECENT: u64 = 60;
const ROWS_MAX: u64 = 2_000;

/// The workload that checks that row TTL deletes exactly the expired rows.
#[derive(Default)]
pub struct Ttl {
    next: Cell<u64>,
    prolonged: RefCell<BTreeSet<u64>>,
}

impl Ttl {
    async fn prolong(&self, session: &Session) -> Result<(), Failure> {
        let id = self.next.get().saturating_sub(1 + session.rng.below(RECENT));
        let must_exist = self.prolonged.borrow().contains(&id);
        let update = format!("UPDATE logins SET expires = 'infinity' WHERE id = {id} RETURNING id");
        if !session.ask(&update).await?.is_empty() {
            self.prolonged.borrow_mut().insert(id);
        } else if must_exist {
            return Err(Failure::Wrong(deleted(id)));
        }
        Ok(())
    }

    fn check_prolonged(&self, rows: &Rows) -> Result<(), String> {
        let there: BTreeSet<u64> = rows.iter().filter_map(|row| row[0].parse().ok()).collect();
        self.prolonged.borrow().difference(&there).next().map_or(Ok(()), |id| Err(deleted(*id)))
    }
}

fn deleted(id: u64) -> String {
    format!("row {id} was deleted although it had been prolonged")
}

impl Workload for Ttl {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS logins (id int PRIMARY KEY, expires timestamptz)".to_owned(),
            SET_TTL.to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let statement = match session.rng.below(100) {
                0 => SET_TTL.to_owned(),
                1 => "CREATE INDEX IF NOT EXISTS logins_expires ON logins (expires)".to_owned(),
                2 => "DROP INDEX IF EXISTS logins_expires".to_owned(),
                3..7 if self.next.get() < ROWS_MAX => {
                    let first = self.next.replace(self.next.get() + 5);
                    format!("INSERT INTO logins SELECT generate_series({first}, {}), '-infinity'", first + 4)
                }
                7..20 => return self.prolong(session).await,
                _ => "SELECT count(*) FROM logins".to_owned(),
            };
            session.ask(&statement).await.map(|_| ())
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE logins SPLIT AT VALUES ({})", rng.below(ROWS_MAX))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["DELETE FROM logins WHERE id < 0".to_owned(), PROLONGED.to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        self.check_prolonged(&answers[1])
    }

    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async move {
            let count = "SELECT count(*) FROM logins WHERE expires = '-infinity'";
            let expired: u64 = number(&session.ask(count).await?)?;
            if expired == 0 {
                self.check_prolonged(&session.ask(PROLONGED).await?).map_err(Failure::Wrong)?;
                return Ok(None);
            }
            session.ask(&SET_TTL.replace("limit = 20", "limit = 0")).await?;
            let has_ttl = "SELECT count(*) FROM pg_class WHERE relname = 'logins' AND reloptions IS NOT NULL";
            let has_ttl: u64 = number(&session.ask(has_ttl).await?)?;
            Ok((has_ttl > 0).then(|| format!("the deletion of {expired} expired rows")))
        })
    }
}
