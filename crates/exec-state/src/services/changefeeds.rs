//! [`Changefeeds`]: what the statements about changefeeds ask of the crate that runs them, which lies above this one.
//!
//! A session has checked the cluster version, the names, and the privilege that a sink needs. It never repeats a call.

use std::sync::Arc;

use ::jobs::{JobId, JobStatus};
use base::Timestamp;
use catalog::DescriptorId;
use catalog::access::Rights;
use datum::{Batch, Result};
use proto::BoxFuture;

use crate::services::backups::{Caller, Secret};

/// The changefeeds of the cluster. Each future may be dropped at any time.
pub trait Changefeeds: Send + Sync {
    /// Starts the job of a feed with a sink.
    fn create(&self, caller: Caller, request: FeedRequest, sink: Secret) -> BoxFuture<'_, Result<JobId>>;

    /// Changes a paused feed. Returns the new description of its job.
    fn alter(&self, job: JobId, alteration: FeedAlteration) -> BoxFuture<'_, Result<String>>;

    /// Starts a feed to the client.
    fn open(&self, request: FeedRequest) -> BoxFuture<'_, Result<Box<dyn FeedRows>>>;

    /// Those of these jobs that are changefeeds.
    fn describe(&self, jobs: Vec<JobStatus>) -> BoxFuture<'_, Result<Vec<FeedStatus>>>;
}

/// A feed to the client. Dropping it stops it.
pub trait FeedRows: Send + Sync {
    /// Waits for the next rows, at least one: a topic, a key and a value. `None` at the end of the feed.
    fn next(&mut self) -> BoxFuture<'_, Result<Option<Batch>>>;
}

/// CREATE CHANGEFEED, without its sink.
pub struct FeedRequest {
    /// Those of the session.
    pub rights: Arc<Rights>,
    /// That of the session.
    pub database: DescriptorId,
    /// Relations of any kind, as they were listed.
    pub tables: Vec<DescriptorId>,
    /// It is not in the future.
    pub cursor: Option<Timestamp>,
    /// The option `end_time`.
    pub end_time: Option<Timestamp>,
    /// The other options, each once, with their values.
    pub options: Vec<(String, Option<String>)>,
}

/// ALTER CHANGEFEED.
pub struct FeedAlteration {
    /// New tables, and whether each gets an initial scan.
    pub added: Vec<(DescriptorId, bool)>,
    /// Names as they were written, because their tables may no longer exist.
    pub dropped: Vec<Vec<String>>,
    /// Options with their new values.
    pub set: Vec<(String, Option<String>)>,
    /// Options that return to their defaults.
    pub unset: Vec<String>,
    /// The new URL.
    pub sink: Option<Secret>,
}

/// A row of SHOW CHANGEFEED JOBS.
pub struct FeedStatus {
    /// Its job.
    pub job: JobStatus,
    /// The sink has acknowledged all changes up to this.
    pub high_water: Option<Timestamp>,
    /// The URL without secrets. It is not known after the end of the job, and neither are the two lists.
    pub sink: Option<String>,
    /// The full names of its tables when it was created.
    pub tables: Option<Vec<String>>,
    /// Its topics.
    pub topics: Option<Vec<String>>,
}
