//! The job that merges the small increments of a schedule with the option `standby`, and deletes old small ones.
//!
//! It reads and writes only files, and needs no checkpoint: a listing shows what is left to do.

use std::sync::Arc;
use std::time::Duration;

use backup_files::LayerName;
use base::Timestamp;
use bytes::Bytes;
use jobs::{Error, NewJob, Outcome, PieceRun, Result, Run, Worker, decode, encode};
use proto::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::backing_up::Target;
use crate::error::OrJobError as _;
use crate::{MERGE, Service};

base::threshold! {
    /// Whether a schedule for a standby merges its increments.
    MERGES: bool = true, Switch "backup.merge_increments", pinned false..=true;
    /// The time that one coarse increment covers.
    PERIOD: Duration = Duration::from_secs(300), Time "backup.coarse_increment_time",
        drawn Duration::from_secs(2)..=Duration::from_secs(10);
    /// How long a small increment stays beside the coarse one. A restore at another cluster may be reading it.
    SMALL_KEPT: Duration = Duration::from_secs(6 * 3_600), Time "backup.small_increment_age",
        pinned Duration::ZERO..=Duration::from_secs(6 * 3_600);
}

/// The details of the job.
#[derive(Serialize, Deserialize)]
pub struct Details {
    pub target: Target,
    /// The tip of the chain.
    pub last: LayerName,
    /// The ends of the full backups that are being written. Later ones end after `last`.
    pub running_fulls: Vec<Timestamp>,
}

impl Details {
    pub fn job(&self, description: String) -> NewJob {
        NewJob { kind: MERGE, description, details: encode(self), protected: None, is_routine: true }
    }
}

/// Whether there is something to merge after this increment.
pub fn is_due(increment: &LayerName) -> bool {
    MERGES.get() && increment.ends_period(PERIOD.get())
}

pub struct MergeWorker(pub Arc<Service>);

impl Worker for MergeWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            self.0.merge_increments(decode(job.details())?).await?;
            Ok(Outcome::default())
        })
    }

    fn run_piece<'a>(&'a self, _: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async { Err(Error::Replaced) })
    }

    /// Files without a manifest expire with their chain.
    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

impl Service {
    async fn merge_increments(&self, details: Details) -> Result<()> {
        let Details { target, last, running_fulls } = details;
        let location = self.locate(&target.destination).await?;
        let collection = self.unlock(&location, &target.key).await?;
        let listing = collection.list().await.or_job_error()?;
        for group in listing.groups_to_merge(&last, PERIOD.get(), &running_fulls) {
            collection.merge_increments(group).await.or_job_error()?;
            base::sometimes!("small increments were merged");
        }
        // B8: a restore, or the check of a full backup, may have chosen its path before the coarse increments existed.
        let is_restored = self.restored_backups().await?.iter().any(|full| full.chain == last.chain);
        if !target.has_history && running_fulls.is_empty() && !is_restored {
            // The next increment reads the manifest of `last`.
            let horizon = last.end.sub(SMALL_KEPT.get()).min(last.start.unwrap_or_default());
            collection.delete_replaced(&listing, &last.chain, horizon).await.or_job_error()?;
        }
        Ok(())
    }
}
