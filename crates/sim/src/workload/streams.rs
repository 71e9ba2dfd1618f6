//! Clients write tables and change their schemas, while a *follower* keeps a copy of them through a change stream. At the
//! positions of the stream the copy must equal a historical read, and after all faults it must get one more change.
//!
//! | file | |
//! |---|---|
//! | `source.rs` | the tables and their writers |
//! | `follower.rs` | what all followers do |
//! | `consumer.rs`, with `connection.rs` and `pgoutput.rs` | the workload `stream` (N1 to N5, P1 to P5) |
//! | `subscription.rs` | the workload `subscription` (U1 to U5) |
//! | `changefeed.rs` | the workload `changefeed` (F1 to F5) |

mod changefeed;
mod connection;
mod consumer;
mod follower;
mod pgoutput;
mod source;
mod subscription;

use std::cell::Cell;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use self::follower::Follower;
use self::source::Source;
use super::Workload;
use crate::client::Shared;
use crate::session::{Failure, Rows, Session};

/// Parts of the errors that say that garbage collection has overtaken a follower.
const HISTORY_LOST: [&str; 2] = ["cannot read from logical replication slot", "no longer stored"];

/// Who follows the tables.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Stream,
    Subscription,
    Changefeed,
}

/// The workloads that follow changes.
pub struct Streams {
    source: Source,
    /// The followers have made their last checks.
    is_done: Cell<bool>,
}

impl Streams {
    pub fn new(kind: Kind) -> Streams {
        Streams { source: Source::new(kind), is_done: Cell::new(false) }
    }

    async fn run_followers(&self, shared: &Shared, rng: Rng) -> Result<(), Failure> {
        let follower = |name: &'static str| Follower::new(name, &self.source, shared, rng.child());
        let end = match self.source.kind {
            Kind::Stream => consumer::follow(follower("s1"), follower("s2")).await,
            Kind::Subscription => subscription::follow(follower("sub")).await,
            Kind::Changefeed => changefeed::follow(follower("feed")).await,
        };
        match end {
            // A node with a full disk ignores protections (J6).
            Err(Failure::Wrong(why))
                if shared.had_full_disk.get() && HISTORY_LOST.iter().any(|part| why.contains(part)) => {}
            end => end?,
        }
        self.is_done.set(true);
        Ok(())
    }
}

impl Workload for Streams {
    fn tables(&self) -> Vec<String> {
        self.source.definitions().into_iter().chain(self.source.first_rows()).collect()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.source.step(session))
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.run_followers(shared, rng))
    }

    fn split(&self, rng: &Rng) -> String {
        self.source.split(rng)
    }

    fn final_statements(&self) -> Vec<String> {
        let schema = self.source.schema;
        vec![
            format!("UPDATE {schema}.accounts SET v = v WHERE k = 0"),
            format!("SELECT 'accounts', * FROM {schema}.accounts ORDER BY k"),
        ]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        source::check_sum(&answers[1])
    }

    fn finish<'a>(&'a self, _: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        self.source.is_quiet.set(true);
        let awaited = (!self.is_done.get()).then(|| "a copy that has the last change".to_owned());
        Box::pin(std::future::ready(Ok(awaited)))
    }
}
