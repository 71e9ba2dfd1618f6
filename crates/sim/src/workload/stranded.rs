//! The workload `set` with bursts: many sessions of one node insert rows without a pause, and the fault `ambush` cuts
//! that node off in the middle. That leaves commits over several ranges in each of their stages, and the other nodes
//! recover them. The sessions wait until their node gives up, and what it tells them must agree with what recovery has
//! decided (T3, T5, T11).

use std::cell::Cell;
use std::time::Duration;

use base::env::Rng;
use futures::future::{LocalBoxFuture, join, join_all};

use super::set::Set;
use super::{Workload, linger};
use crate::net::Host;
use crate::session::{Failure, Rows, Session};
use crate::time;

const SESSIONS: usize = 12;
/// Longer than the deadline of a commit.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(12);
/// A burst lasts for at least this long before its node is cut off.
const BURST_MIN: Duration = Duration::from_millis(150);
/// The time for the cluster to become whole between two bursts.
const PAUSE: Duration = Duration::from_secs(2);

/// The workload whose coordinators are cut off in the middle of their commits.
pub struct Stranded {
    set: Set,
    /// [`Duration::MAX`] during a burst.
    next_burst: Cell<Duration>,
    target: Cell<Option<Host>>,
}

impl Default for Stranded {
    fn default() -> Stranded {
        Stranded { set: Set::new("stranded"), next_burst: Cell::new(PAUSE), target: Cell::new(None) }
    }
}

impl Stranded {
    async fn burst(&self, session: &Session) -> Result<(), Failure> {
        self.next_burst.set(Duration::MAX);
        let opened = join_all((0..SESSIONS).map(|_| session.open_database("holdfast"))).await;
        let inserting = join_all(opened.into_iter().flatten().map(|writer| self.insert_until_cut(writer)));
        let cutting = async {
            tokio::time::sleep(BURST_MIN).await;
            linger(&session.rng, 100).await;
            self.target.set(Some(session.node()));
        };
        let (ends, ()) = join(inserting, cutting).await;
        self.target.set(None);
        self.next_burst.set(time::now() + PAUSE);
        ends.into_iter().find(|end| matches!(end, Err(Failure::Wrong(_)))).unwrap_or(Ok(()))
    }

    async fn insert_until_cut(&self, session: Session) -> Result<(), Failure> {
        let session = session.patient(ANSWER_TIMEOUT);
        while self.target.get().is_none() {
            self.set.insert(&session, 2).await?;
        }
        Ok(())
    }
}

impl Workload for Stranded {
    fn tables(&self) -> Vec<String> {
        self.set.tables()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if time::now() >= self.next_burst.get() {
                return self.burst(session).await;
            }
            linger(&session.rng, 300).await;
            self.set.step(session).await
        })
    }

    fn split(&self, rng: &Rng) -> String {
        self.set.split(rng)
    }

    fn target(&self) -> Option<Host> {
        self.target.get()
    }

    fn final_statements(&self) -> Vec<String> {
        self.set.final_statements()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        self.set.check(answers)
    }
}
