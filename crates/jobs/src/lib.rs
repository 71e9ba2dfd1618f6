//! Durable jobs and schedules: long work that belongs to the cluster, and goes on at another node after a crash.
//! docs/internals/jobs.md has the invariants J1 to J8.
//!
//! ```text
//!   Jobs::submit, a schedule ──► job record ──► a node claims it ──► Worker::run
//!                                                                       │ Run::begin_stage
//!                                piece records ──► all nodes claim them ──► Worker::run_piece
//! ```
//! All state is in the database. Messages between nodes only say "look now", and may be lost.
//! This crate does not know what a job does: each kind of job brings a [`Worker`], and a [`Planner`] if it has schedules.

mod calendar;
mod claims;
mod continuous;
mod control;
mod definition;
mod ending;
mod error;
mod in_transaction;
mod keys;
mod owned;
mod partner;
mod piece;
pub mod planted;
mod protection;
mod records;
mod recurrence;
mod run;
mod runner;
mod schedules;
mod status;
mod timetable;
mod users;
mod worker;

use std::sync::{Arc, OnceLock};

use base::env::Env;
use base::metrics::{Counter, Registry};
use base::{NodeId, Timestamp};
use proto::BoxFuture;
use tokio::sync::watch;
use txn::{Coordinator, FailureKind, RetryPolicy, Transaction, TxnOptions};

pub use continuous::Progress;
pub use control::{Action, Submission};
pub use definition::Definition;
pub use error::{Error, Problem, Result};
pub use owned::OwnedSchedule;
pub use partner::Standing;
pub use piece::PieceRun;
pub use protection::Protection;
pub use records::{JobId, Schedule, ScheduleId, decode, encode};
pub use recurrence::Recurrence;
pub use run::{NewPiece, Run, Saver, Stage};
pub use runner::Kinds;
pub use schedules::{NewSchedule, ScheduleRef};
pub use status::{JobStatus, ScheduleStatus, State};
pub use timetable::Timetable;
pub use worker::{Event, NewJob, Outcome, Planner, Worker};

/// The other nodes of the cluster.
pub trait Peers: Send + Sync + 'static {
    /// Whether the cluster has no other node.
    fn is_alone(&self) -> bool;

    /// Whether a node can be reached now.
    fn is_live(&self, node: NodeId) -> bool;

    /// Calls [`Jobs::wake`] at all other nodes that can be reached.
    fn wake(&self) -> BoxFuture<'_, ()>;
}

/// The jobs and schedules of the cluster, as one node reaches them.
pub struct Jobs {
    coordinator: Arc<Coordinator>,
    env: Env,
    metrics: Registry,
    peers: OnceLock<Arc<dyn Peers>>,
    /// Tells the tasks of this node that records have changed.
    changed: watch::Sender<()>,
    /// The schedules as the runner has last read them.
    known_schedules: watch::Sender<Vec<Schedule>>,
    /// The same for the jobs that have not ended.
    known_jobs: watch::Sender<Vec<JobStatus>>,
}

impl Jobs {
    /// Access to the jobs. The node takes part in their work only during [`Jobs::work`].
    pub fn new(coordinator: Arc<Coordinator>, env: Env, metrics: &Registry) -> Arc<Jobs> {
        Arc::new(Jobs {
            coordinator,
            env,
            metrics: metrics.clone(),
            peers: OnceLock::new(),
            changed: watch::Sender::new(()),
            known_schedules: watch::Sender::new(Vec::new()),
            known_jobs: watch::Sender::new(Vec::new()),
        })
    }

    /// Connects it to the other nodes. Only the first call counts.
    pub fn set_peers(&self, peers: Arc<dyn Peers>) {
        self.peers.get_or_init(|| peers);
    }

    /// Makes this node read the records again.
    pub fn wake(&self) {
        self.changed.send_replace(());
    }

    /// Makes all nodes read the records again.
    async fn wake_all(&self) {
        self.wake();
        if let Some(peers) = self.peers.get() {
            peers.wake().await;
        }
    }

    fn ended(&self, kind: &str, state: State) -> Counter {
        let labels = [("kind", kind), ("state", state.name())];
        self.metrics.counter("jobs_ended_total", &labels, "Jobs that have ended at this node.")
    }

    async fn now(&self) -> txn::Result<Timestamp> {
        Ok(self.coordinator.clock().wait_now().await?)
    }

    /// Runs `body` in a transaction, again after conflicts. `context` lends it the caller's values.
    ///
    /// # Errors
    /// That of `body` or of the commit.
    pub async fn transact<C: Sync, T>(
        &self,
        context: &C,
        body: impl for<'t> Fn(&'t mut Transaction, &'t C) -> BoxFuture<'t, txn::Result<T>>,
    ) -> txn::Result<T> {
        // The transaction reads the present. So its snapshot is too old only after a long wait, for example for a quorum.
        let policy = RetryPolicy { also_after: &[FailureKind::SnapshotTooOld], ..RetryPolicy::DEFAULT };
        self.coordinator.run_with(policy, TxnOptions::default(), context, body).await
    }
}
