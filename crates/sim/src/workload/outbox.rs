//! Writers at all levels store the ids of their transactions, and pollers read the rows below the xmin of their snapshots
//! (XS1 to XS3). No row may appear below an xmin after it was polled.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;
use tokio::time::sleep;

use super::Workload;
use super::levels::any_level;
use crate::session::{Failure, Rows, Session};

const POLL: &str = "SELECT txid_snapshot_xmin(txid_current_snapshot()), count(*) FROM outbox_events \
    WHERE writer < txid_snapshot_xmin(txid_current_snapshot())";

/// The workload of an outbox.
#[derive(Default)]
pub struct Outbox {
    last_id: Cell<u64>,
    /// The xmin of each poll, and the number of rows that it found below.
    polls: RefCell<Vec<(u64, u64)>>,
}

fn parsed(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("`{text}` is no number"))
}

impl Outbox {
    async fn write(&self, session: &Session) -> Result<(), Failure> {
        let id = self.last_id.replace(self.last_id.get() + 1);
        let insert = format!("INSERT INTO outbox_events VALUES ({id}, txid_current())");
        if session.rng.below(4) == 0 {
            return session.ask(&insert).await.map(drop);
        }
        let work = async || {
            any_level(session).await?;
            session.ask(&insert).await?;
            sleep(Duration::from_millis(session.rng.below(400))).await;
            // It stays open while its node is struck off the roll, and commits when the node is back.
            for _ in (0..10).take_while(|_| session.is_cut_off()) {
                sleep(Duration::from_secs(1)).await;
            }
            Ok(())
        };
        session.transact(work).await.1
    }

    async fn poll(&self, session: &Session) -> Result<(), Failure> {
        let work = async || {
            any_level(session).await?;
            let rows = session.ask(POLL).await?;
            let xmin = parsed(&rows[0][0]).map_err(Failure::Wrong)?;
            let count = parsed(&rows[0][1]).map_err(Failure::Wrong)?;
            self.polls.borrow_mut().push((xmin, count));
            Ok(())
        };
        session.transact(work).await.1
    }
}

impl Workload for Outbox {
    fn tables(&self) -> Vec<String> {
        vec!["CREATE TABLE IF NOT EXISTS outbox_events (id int PRIMARY KEY, writer bigint)".to_owned()]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if session.rng.below(2) == 0 { self.write(session).await } else { self.poll(session).await }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE outbox_events SPLIT AT VALUES ({})", rng.below(self.last_id.get() + 1))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["SELECT writer FROM outbox_events ORDER BY writer".to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let writers = answers[0].iter().map(|row| parsed(&row[0])).collect::<Result<Vec<u64>, String>>()?;
        for (xmin, found) in self.polls.borrow().iter() {
            let stored = writers.partition_point(|writer| writer < xmin) as u64;
            if stored != *found {
                return Err(format!("a poll found {found} rows below xmin {xmin}, and there are {stored}"));
            }
        }
        Ok(())
    }
}
