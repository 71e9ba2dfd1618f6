//! What a *partner* does with a job: a session that waits for it, takes over its last steps, and decides it in its own
//! transaction.
//!
//! A partner has no claim. Each of its transactions reads the record of the job and the checkpoint, so it commits only
//! while the job runs, and only one of two partners advances a checkpoint (J7).

use std::ops::Range;

use base::Timestamp;
use bytes::Bytes;
use proto::BoxFuture;
use tokio::sync::watch;
use txn::Transaction;

use crate::error::Problem;
use crate::records::{self, Claim, Job, JobId, Phase, encode};
use crate::run::Stage;
use crate::{Jobs, keys};

/// How a job stands, for its partner.
#[derive(Clone, Debug, PartialEq)]
pub enum Standing {
    /// It runs, and has this checkpoint.
    Running(Option<Bytes>),
    /// It waits for RESUME JOB, perhaps with a reason.
    Paused(Option<String>),
    /// Its effect is decided.
    Committed,
    /// It has failed with this error, or was cancelled.
    Stopped(Option<datum::Error>),
}

impl Jobs {
    /// How a job stands. The transaction commits only while that is so.
    pub fn standing_in(txn: &mut Transaction, id: JobId) -> BoxFuture<'_, txn::Result<Standing>> {
        Box::pin(async move { Ok(look(txn, id).await?.1) })
    }

    /// Replaces the checkpoint that [`Jobs::standing_in`] has returned in this transaction.
    ///
    /// # Errors
    /// As [`Transaction::put`].
    pub fn save_in(txn: &mut Transaction, id: JobId, checkpoint: Bytes) -> txn::Result<()> {
        txn.put(keys::checkpoint(id), checkpoint)
    }

    /// Decides a job that runs or is paused. Returns how it stood before.
    pub fn commit_in(txn: &mut Transaction, id: JobId) -> BoxFuture<'_, txn::Result<Standing>> {
        Box::pin(async move {
            let (job, standing) = look(txn, id).await?;
            if let (Some(job), Standing::Running(_) | Standing::Paused(_)) = (job, &standing) {
                txn.put(keys::job(id), encode(&Job { is_committed: true, phase: Phase::Running, ..job }))?;
            }
            Ok(standing)
        })
    }

    /// [`Jobs::standing_in`] in a transaction of its own.
    pub fn standing(&self, id: JobId) -> BoxFuture<'_, txn::Result<Standing>> {
        Box::pin(async move { self.transact(&id, |txn, &id| Jobs::standing_in(txn, id)).await })
    }

    /// Reverts a job unless it is decided: as failed with this error, or as cancelled. Returns how it stands then.
    pub fn abandon<'a>(
        &'a self,
        id: JobId,
        error: Option<&'a datum::Error>,
    ) -> BoxFuture<'a, txn::Result<Standing>> {
        Box::pin(async move {
            let context = (id, error);
            let ending = self.transact(&context, |txn, &(id, error)| {
                Box::pin(async move {
                    let (job, standing) = look(txn, id).await?;
                    let (Some(job), Standing::Running(_) | Standing::Paused(_)) = (job, &standing) else {
                        return Ok(standing);
                    };
                    records::delete_pieces(txn, id).await?;
                    let phase = Phase::Reverting(error.map(Problem::from));
                    let job = Job { phase, claim: Claim::default(), protected: None, ..job };
                    txn.put(keys::job(id), encode(&job))?;
                    Ok(Standing::Stopped(error.cloned()))
                })
            });
            let ended = ending.await;
            self.wake_all().await;
            ended
        })
    }

    /// Says what the partner does now. That counts as progress (J6).
    pub fn describe<'a>(
        &'a self,
        id: JobId,
        activity: &'a str,
        percent: Range<u8>,
    ) -> BoxFuture<'a, txn::Result<()>> {
        Box::pin(async move {
            let context = (id, activity, percent, self.now().await?);
            self.transact(&context, |txn, (id, activity, percent, now)| {
                Box::pin(async move {
                    let Some(job) = records::get::<Job>(txn, keys::job(*id)).await? else { return Ok(()) };
                    let (number, activity) =
                        (job.stage.as_ref().map_or(0, |it| it.number), (*activity).to_owned());
                    let stage = Some(Stage { number, activity, percent: percent.clone() });
                    txn.put(keys::job(*id), encode(&Job { stage, progress_at: *now, ..job }))
                })
            })
            .await
        })
    }

    /// Notes that the partner of a job is alive.
    pub fn attend(&self, id: JobId) -> BoxFuture<'_, txn::Result<()>> {
        Box::pin(async move {
            let context = (id, self.now().await?);
            self.transact(&context, |txn, &(id, now)| {
                Box::pin(async move {
                    let job: Option<Job> = records::get(txn, keys::job(id)).await?;
                    job.map_or(Ok(()), |_| txn.put(keys::attendance(id), encode(&now)))
                })
            })
            .await
        })
    }

    /// When [`Jobs::attend`] was called last.
    pub fn attended(&self, id: JobId) -> BoxFuture<'_, txn::Result<Option<Timestamp>>> {
        Box::pin(async move {
            self.transact(&id, |txn, &id| Box::pin(records::get(txn, keys::attendance(id)))).await
        })
    }

    /// Changes when a node says that records have changed. That message may be lost.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }
}

/// The record of a job that has not ended, and how the job stands.
async fn look(txn: &mut Transaction, id: JobId) -> txn::Result<(Option<Job>, Standing)> {
    let mut values = txn.get(&[keys::job(id), keys::checkpoint(id)], None).await?.into_iter();
    let (live, checkpoint) = (values.next().flatten(), values.next().flatten());
    let job: Option<Job> = match &live {
        Some(bytes) => Some(records::decode(bytes).map_err(txn::Error::User)?),
        None => records::get(txn, keys::ended(id)).await?,
    };
    let Some(job) = job else { return Ok((None, Standing::Stopped(None))) };
    let standing = match &job.phase {
        _ if job.is_committed => Standing::Committed,
        Phase::Running => Standing::Running(checkpoint),
        Phase::Paused => Standing::Paused(job.claim.last_error.clone()),
        Phase::Reverting(Some(problem)) | Phase::Failed(problem) => Standing::Stopped(Some(problem.into())),
        Phase::Reverting(None) | Phase::Canceled | Phase::Succeeded => Standing::Stopped(None),
    };
    Ok((live.map(|_| job), standing))
}
