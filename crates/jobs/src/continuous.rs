//! For jobs that follow the present and have no end of their own, such as changefeeds.

use base::Timestamp;
use bytes::Bytes;
use proto::BoxFuture;

use crate::claims::held_job;
use crate::control::{self, Action};
use crate::error::Result;
use crate::records::{self, Claim, Job, JobId, Phase, encode};
use crate::run::Run;
use crate::status::JobStatus;
use crate::{Jobs, keys};

/// How far such a job has come.
pub struct Progress {
    /// For [`Run::checkpoint`].
    pub checkpoint: Bytes,
    /// For [`JobStatus::result`], however the job ends. All nodes read it each second, so it is small.
    pub result: Bytes,
    /// What the job needs to go on from the checkpoint (J4).
    pub protected: Timestamp,
}

impl Run {
    /// Saves a checkpoint, and moves the protection with it. Only this counts as progress (J6).
    ///
    /// # Errors
    /// As [`Run::save`].
    pub async fn advance(&self, progress: Progress) -> Result<()> {
        let context = (self, progress);
        let writing = self.jobs.transact(&context, |txn, (run, progress)| {
            Box::pin(async move {
                let mut job = run.saver().advanced(txn).await?;
                (job.protected, job.result) = (Some(progress.protected), progress.result.clone());
                txn.put(keys::job(job.id), encode(&job))?;
                txn.put(keys::checkpoint(job.id), progress.checkpoint.clone())
            })
        });
        Ok(writing.await?)
    }

    /// Shows the error after which the worker itself tries again, until the next progress. `None` withdraws it.
    ///
    /// # Errors
    /// As [`Run::save`].
    pub async fn show_error(&self, error: Option<String>) -> Result<()> {
        let context = (self, error);
        let writing = self.jobs.transact(&context, |txn, (run, error)| {
            Box::pin(async move {
                let mut job = held_job(txn, run.job.id, run.holder).await?;
                job.claim.last_error = error.clone();
                txn.put(keys::job(job.id), encode(&job))
            })
        });
        Ok(writing.await?)
    }

    /// Pauses the job, which ends this attempt. `why` is shown until it is resumed.
    ///
    /// # Errors
    /// As [`Run::save`].
    pub async fn pause(&self, why: String) -> Result<()> {
        let context = (self, why);
        let pausing = self.jobs.transact(&context, |txn, (run, why)| {
            Box::pin(async move {
                held_job(txn, run.job.id, run.holder).await?;
                let now = run.jobs.now().await?;
                control::change(txn, run.job.id, Action::Pause, Some(why.as_str()), now).await
            })
        });
        pausing.await?;
        self.jobs.wake_all().await;
        Ok(())
    }
}

impl Jobs {
    /// Fails a job that runs or is paused, if it still protects exactly this timestamp.
    pub fn expire(
        &self,
        id: JobId,
        protected: Timestamp,
        error: datum::Error,
    ) -> BoxFuture<'_, txn::Result<()>> {
        Box::pin(async move {
            let context = (id, protected, error);
            let failing = self.transact(&context, |txn, (id, protected, error)| {
                Box::pin(async move {
                    let job: Option<Job> = records::get(txn, keys::job(*id)).await?;
                    let Some(mut job) = job.filter(|job| job.protected == Some(*protected)) else {
                        return Ok(());
                    };
                    job.phase = Phase::Reverting(Some(error.into()));
                    (job.protected, job.claim) = (None, Claim::default());
                    txn.put(keys::job(*id), encode(&job))
                })
            });
            let failed = failing.await;
            self.wake_all().await;
            failed
        })
    }

    /// The details of these jobs. One that has ended has none.
    pub fn details<'a>(&'a self, ids: &[JobId]) -> BoxFuture<'a, txn::Result<Vec<Option<Bytes>>>> {
        let wanted: Vec<_> = ids.iter().map(|id| keys::details(*id)).collect();
        Box::pin(async move {
            self.transact(&wanted, |txn, wanted| Box::pin(async move { txn.get(wanted, None).await })).await
        })
    }

    /// The jobs that have not ended, as this node has last seen them. It needs no quorum.
    pub fn watch_jobs(&self) -> tokio::sync::watch::Receiver<Vec<JobStatus>> {
        self.known_jobs.subscribe()
    }
}
