//! Commits that are dated back, beside clients that ask for the present position. A COMMIT that is sent after a client
//! has got a position lies above it (T1a).

use std::cell::Cell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, linger, moment_of, number};
use crate::session::{Failure, Outcome, Rows, Session};

/// The workload whose reads change between the last statement and COMMIT.
#[derive(Default)]
pub struct Backdating {
    /// The greatest position that a client has got, in nanoseconds.
    position: Cell<u64>,
}

impl Backdating {
    async fn order(&self, session: &Session) -> Result<(), Failure> {
        let work = async || {
            session.ask("INSERT INTO dated_order SELECT n FROM dated_price").await?;
            linger(&session.rng, 1_000).await;
            Ok(self.position.get())
        };
        let (outcome, position) = session.transact(work).await;
        let position = position?;
        if outcome == Outcome::Done {
            let shown: String = number(&session.ask("SHOW last_commit_timestamp").await?)?;
            if moment_of(&shown)?.wall < position {
                return Err(Failure::Wrong(format!(
                    "a COMMIT after position {position} has the timestamp {shown}"
                )));
            }
        }
        Ok(())
    }

    async fn take_position(&self, session: &Session) -> Result<(), Failure> {
        let position: u64 = number(&session.ask("SELECT pg_current_wal_lsn() - '0/0'::pg_lsn").await?)?;
        self.position.set(position.max(self.position.get()));
        Ok(())
    }
}

impl Workload for Backdating {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS dated_price (k int PRIMARY KEY, n int)".to_owned(),
            "CREATE TABLE IF NOT EXISTS dated_order (n int)".to_owned(),
            "INSERT INTO dated_price VALUES (0, 0) ON CONFLICT DO NOTHING".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(6) {
                0 => self.take_position(session).await,
                1 | 2 => session.ask("UPDATE dated_price SET n = n + 1 WHERE k = 0").await.map(drop),
                _ => self.order(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE dated_price SPLIT AT VALUES ({})", rng.below(2))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["SELECT count(*) FROM dated_order WHERE n > (SELECT n FROM dated_price)".to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        match answers.first().map(number::<u64>) {
            Some(Ok(0)) => Ok(()),
            _ => Err(format!("orders have a price that was never committed: {answers:?}")),
        }
    }
}
