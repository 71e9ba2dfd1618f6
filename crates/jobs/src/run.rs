//! [`Run`]: a job in the hands of its worker.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use base::{NodeId, Timestamp};
use bytes::Bytes;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::{ScanOptions, Transaction};

use crate::claims::held_job;
use crate::error::{Error, Result};
use crate::records::{self, Claim, Holder, Job, JobId, Phase, Piece, PieceState, encode};
use crate::{Jobs, keys};

/// How often a job looks at its pieces, in case a message was lost.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How often a job whose pieces advance renews its protection (J6).
const RENEW_EVERY: Duration = Duration::from_secs(600);

/// A step of a job that consists of pieces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stage {
    /// From 1. Later stages have higher numbers.
    pub number: u8,
    /// What it does, for people.
    pub activity: String,
    /// Its part of the job's progress.
    pub percent: Range<u8>,
}

/// A piece to be created.
pub struct NewPiece {
    /// For [`crate::PieceRun::input`].
    pub input: Bytes,
    /// Its size, compared with the other pieces.
    pub weight: u64,
    /// The node that should run it.
    pub near: Option<NodeId>,
}

/// One attempt to run or revert a job.
pub struct Run {
    pub(crate) jobs: Arc<Jobs>,
    pub(crate) holder: Holder,
    /// The record at the time of the claim.
    pub(crate) job: Job,
    details: Bytes,
    checkpoint: Option<Bytes>,
    stage: AtomicU8,
}

impl Run {
    /// Claims a job, if its claim is still `seen`. That also stops commits of earlier attempts that are under way.
    pub(crate) async fn claim(
        jobs: &Arc<Jobs>,
        id: JobId,
        seen: &Claim,
        holder: Holder,
    ) -> txn::Result<Option<Run>> {
        let context = (jobs, id, seen, holder);
        jobs.transact(&context, |txn, &(jobs, id, seen, holder)| {
            Box::pin(async move {
                let found: Option<Job> = records::get(txn, keys::job(id)).await?;
                let Some(mut job) = found.filter(|job| job.claim == *seen && job.phase != Phase::Paused)
                else {
                    return Ok(None);
                };
                job.claim.take(holder);
                txn.put(keys::job(id), encode(&job))?;
                let mut values = txn.get(&[keys::details(id), keys::checkpoint(id)], None).await?.into_iter();
                let (details, checkpoint) =
                    (values.next().flatten().unwrap_or_default(), values.next().flatten());
                let stage = AtomicU8::new(job.stage.as_ref().map_or(0, |stage| stage.number));
                Ok(Some(Run { jobs: jobs.clone(), holder, job, details, checkpoint, stage }))
            })
        })
        .await
    }

    /// The id of the job.
    pub fn id(&self) -> JobId {
        self.job.id
    }

    /// Its [`crate::NewJob::details`].
    pub fn details(&self) -> &Bytes {
        &self.details
    }

    /// What earlier attempts have saved last.
    pub fn checkpoint(&self) -> Option<&Bytes> {
        self.checkpoint.as_ref()
    }

    /// The number of the last stage that was begun, or 0.
    pub fn stage(&self) -> u8 {
        self.stage.load(Ordering::Relaxed)
    }

    /// Makes a transaction commit only while this attempt has its claim.
    pub fn hold_in<'t>(&self, txn: &'t mut Transaction) -> BoxFuture<'t, txn::Result<()>> {
        let (id, holder) = (self.job.id, self.holder);
        Box::pin(async move { held_job(txn, id, holder).await.map(drop) })
    }

    /// Saves checkpoints in the transactions of the caller.
    pub fn saver(&self) -> Saver {
        Saver { jobs: self.jobs.clone(), job: self.job.id, holder: self.holder }
    }

    /// [`Saver::save_in`] in a transaction of its own.
    ///
    /// # Errors
    /// If the claim is gone, or the cluster does not answer.
    pub async fn save(&self, checkpoint: Bytes) -> Result<()> {
        let context = (self.saver(), checkpoint);
        Ok(self.jobs.transact(&context, |txn, (saver, saved)| saver.save_in(txn, saved.clone())).await?)
    }

    /// [`Saver::commit_in`] in a transaction of its own.
    ///
    /// # Errors
    /// As [`Run::save`].
    pub async fn commit(&self, checkpoint: Bytes) -> Result<()> {
        let context = (self.saver(), checkpoint);
        Ok(self.jobs.transact(&context, |txn, (saver, saved)| saver.commit_in(txn, saved.clone())).await?)
    }

    /// Replaces the pieces of the last stage, and their outputs, by new pieces.
    ///
    /// # Errors
    /// As [`Run::save`].
    pub async fn begin_stage(&self, stage: Stage, pieces: Vec<NewPiece>) -> Result<()> {
        let context = (self, stage, pieces);
        let writing = self.jobs.transact(&context, |txn, (run, stage, pieces)| {
            Box::pin(async move {
                let job = Job { stage: Some(stage.clone()), ..run.saver().advanced(txn).await? };
                records::delete_pieces(txn, job.id).await?;
                for (number, NewPiece { input, weight, near }) in (0..).zip(pieces) {
                    let (state, claim) = (PieceState::Open, Claim::default());
                    let piece =
                        Piece { job: job.id, number, weight: (*weight).max(1), near: *near, state, claim };
                    txn.put(keys::piece(job.id, number), encode(&piece))?;
                    txn.put(keys::input(job.id, number), input.clone())?;
                }
                txn.put(keys::job(job.id), encode(&job))
            })
        });
        writing.await?;
        self.stage.store(context.1.number, Ordering::Relaxed);
        match &context.2[..] {
            [NewPiece { near: None, .. }] => self.jobs.wake(),
            _ => self.jobs.wake_all().await,
        }
        Ok(())
    }

    /// Waits for the pieces of the last stage. Their outputs are in their order, and the same for each attempt.
    ///
    /// # Errors
    /// The error of a piece that has failed; otherwise as [`Run::save`].
    pub async fn outputs(&self) -> Result<Vec<Bytes>> {
        let mut changed = self.jobs.changed.subscribe();
        let mut renewed: (Timestamp, usize) = (self.job.progress_at, 0);
        loop {
            let reading = self.jobs.transact(self, |txn, run| {
                Box::pin(async move {
                    held_job(txn, run.job.id, run.holder).await?;
                    let pieces: Vec<Piece> = records::scan(txn, keys::pieces(run.job.id)).await?;
                    if pieces.iter().any(|piece| piece.state != PieceState::Done) {
                        return Ok(Err(pieces));
                    }
                    let outputs = txn.scan_all(keys::outputs(run.job.id), ScanOptions::default()).await?;
                    Ok(Ok(outputs.into_iter().map(|(_, output)| output).collect::<Vec<Bytes>>()))
                })
            });
            let pieces = match reading.await? {
                Ok(outputs) => return Ok(outputs),
                Err(pieces) => pieces,
            };
            for piece in &pieces {
                if let PieceState::Failed(problem) = &piece.state {
                    return Err(Error::Failed(problem.into()));
                }
            }
            let done = pieces.iter().filter(|piece| piece.state == PieceState::Done).count();
            let now = self.jobs.now().await?;
            if done > renewed.1 && now > renewed.0.add(RENEW_EVERY) {
                let renewing = self.jobs.transact(self, |txn, run| {
                    Box::pin(async move {
                        let job = run.saver().advanced(txn).await?;
                        txn.put(keys::job(job.id), encode(&job))
                    })
                });
                renewing.await?;
                renewed = (now, done);
            }
            drop(tokio::time::timeout(LOOK_EVERY, changed.changed()).await);
        }
    }
}

/// Saves the checkpoints of a [`Run`].
#[derive(Clone)]
pub struct Saver {
    jobs: Arc<Jobs>,
    job: JobId,
    holder: Holder,
}

impl Saver {
    /// [`Run::hold_in`] for a transaction of any isolation level. It writes nothing, so many can do this at once.
    pub fn hold_in<'t>(&self, txn: &'t mut Transaction) -> BoxFuture<'t, txn::Result<()>> {
        let (id, holder) = (self.job, self.holder);
        Box::pin(async move {
            txn.add_read(base::Span::point(keys::job(id)));
            held_job(txn, id, holder).await.map(drop)
        })
    }

    /// Saves a checkpoint in a transaction, which then commits only while the attempt has its claim. Otherwise the error
    /// converts to [`Error::Replaced`].
    pub fn save_in<'t>(&self, txn: &'t mut Transaction, checkpoint: Bytes) -> BoxFuture<'t, txn::Result<()>> {
        Box::pin(self.clone().write(txn, checkpoint, false))
    }

    /// The same for the step that decides the job. After it the job is neither cancelled nor reverted.
    pub fn commit_in<'t>(
        &self,
        txn: &'t mut Transaction,
        checkpoint: Bytes,
    ) -> BoxFuture<'t, txn::Result<()>> {
        Box::pin(self.clone().write(txn, checkpoint, true))
    }

    async fn write(self, txn: &mut Transaction, checkpoint: Bytes, commits: bool) -> txn::Result<()> {
        let mut job = self.advanced(txn).await?;
        job.is_committed |= commits;
        txn.put(keys::job(job.id), encode(&job))?;
        txn.put(keys::checkpoint(job.id), checkpoint)
    }

    /// The record of the job, with a note that it has made progress.
    pub(crate) async fn advanced(&self, txn: &mut Transaction) -> txn::Result<Job> {
        let mut job = held_job(txn, self.job, self.holder).await?;
        job.progress_at = self.jobs.now().await?;
        job.claim.forget_failures();
        Ok(job)
    }
}
