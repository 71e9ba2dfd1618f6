//! What a kind of job brings: a [`Worker`], and a [`Planner`] for its schedules.

use base::Timestamp;
use bytes::Bytes;
use proto::BoxFuture;

use crate::error::Result;
use crate::piece::PieceRun;
use crate::records::Schedule;
use crate::run::Run;
use crate::status::JobStatus;

/// Does the work of one kind of job.
///
/// Each method may be stopped at any point, and called again at any node. The stopped call may still be running then.
/// So a write to the database must check the claim in its transaction, and any other effect must be harmless (J1).
pub trait Worker: Send + Sync + 'static {
    /// Runs a job from its checkpoint to its end.
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>>;

    /// Runs a piece from its checkpoint to its end. Returns its output.
    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>>;

    /// Whether another attempt can do again what a stopped one has begun. If not, a routine job is not taken over
    /// merely because a connection to its node is lost.
    fn is_repeatable(&self) -> bool {
        true
    }

    /// Removes what a failed or cancelled job has written. Not called for a job that has committed.
    fn revert<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<()>>;
}

/// The result of a job that has succeeded.
#[derive(Default)]
pub struct Outcome {
    /// For [`JobStatus::result`].
    pub result: Bytes,
    /// What its user should know.
    pub warnings: Vec<datum::Error>,
}

/// A job to be created.
#[derive(Clone)]
pub struct NewJob {
    /// The name of its worker.
    pub kind: &'static str,
    /// For people. It must have no secret.
    pub description: String,
    /// For its worker. No statement shows them, and they are deleted when the job ends.
    pub details: Bytes,
    /// Garbage collection keeps what is needed to read at this timestamp (J4).
    pub protected: Option<Timestamp>,
    /// Its schedule starts many like it, and keeps the records of the last few only.
    pub is_routine: bool,
}

/// Decides which jobs a schedule starts. It runs inside of a transaction, perhaps several times, and does no I/O (J3).
pub trait Planner: Send + Sync + 'static {
    /// Changes the schedule, and returns the jobs to start now.
    ///
    /// # Errors
    /// If a record cannot be decoded.
    fn advance(
        &self,
        schedule: &mut Schedule,
        event: Event<'_>,
        now: Timestamp,
    ) -> datum::Result<Vec<NewJob>>;
}

/// What has happened to a schedule.
pub enum Event<'a> {
    /// It is due.
    Due,
    /// One of its jobs has ended.
    Ended {
        /// How it has ended.
        job: &'a JobStatus,
        /// Its [`NewJob::details`].
        details: &'a [u8],
    },
}
