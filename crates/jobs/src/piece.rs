//! [`PieceRun`]: a piece of a job in the hands of its worker.

use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use base::metrics::FloatGauge;
use bytes::Bytes;
use proto::BoxFuture;
use tokio_util::sync::CancellationToken;
use txn::{LoadGuard, Transaction};

use crate::claims::held_piece;
use crate::control::{self, Action};
use crate::error::{Error, Result, without_panic};
use crate::planted::{self, Bug};
use crate::records::{self, Claim, Holder, Job, JobId, Phase, Piece, PieceState, encode};
use crate::worker::Worker;
use crate::{Jobs, keys};

const PAUSE_AGAIN: Duration = Duration::from_millis(250);

/// One attempt to run a piece.
pub struct PieceRun {
    jobs: Arc<Jobs>,
    holder: Holder,
    piece: (JobId, u32),
    /// When its job was created.
    created: Timestamp,
    is_routine: bool,
    stage: u8,
    details: Bytes,
    job_checkpoint: Option<Bytes>,
    input: Bytes,
    checkpoint: Option<Bytes>,
    /// Heartbeats report it.
    fraction: FloatGauge,
}

impl PieceRun {
    /// Claims a piece, if it is still as `seen`.
    pub(crate) async fn claim(
        jobs: &Arc<Jobs>,
        seen: &Piece,
        holder: Holder,
        fraction: FloatGauge,
    ) -> txn::Result<Option<PieceRun>> {
        let context = (jobs, seen, holder, fraction);
        jobs.transact(&context, |txn, &(jobs, seen, holder, ref fraction)| {
            Box::pin(async move {
                let (id, number) = (seen.job, seen.number);
                let job: Option<Job> = records::get(txn, keys::job(id)).await?;
                let Some(job) = job.filter(|job| job.phase == Phase::Running) else { return Ok(None) };
                let found: Option<Piece> = records::get(txn, keys::piece(id, number)).await?;
                let Some(mut piece) = found.filter(|piece| piece == seen) else { return Ok(None) };
                if piece.claim.holder.is_some() {
                    base::sometimes!("a piece of a job was taken over");
                }
                if planted::on(Bug::ResumeSkipsPiece) && piece.claim != Claim::default() {
                    piece.state = PieceState::Done;
                    txn.put(keys::piece(id, number), encode(&piece))?;
                    return Ok(None);
                }
                piece.claim.take(holder);
                txn.put(keys::piece(id, number), encode(&piece))?;
                let wanted = [
                    keys::checkpoint(id),
                    keys::details(id),
                    keys::input(id, number),
                    keys::output(id, number),
                ];
                let mut values = txn.get(&wanted, None).await?.into_iter();
                let mut next = || values.next().flatten();
                Ok(Some(PieceRun {
                    jobs: jobs.clone(),
                    holder,
                    piece: (id, number),
                    created: job.created,
                    is_routine: job.is_routine,
                    stage: job.stage.map_or(0, |stage| stage.number),
                    job_checkpoint: next(),
                    details: next().unwrap_or_default(),
                    input: next().unwrap_or_default(),
                    checkpoint: next(),
                    fraction: fraction.clone(),
                }))
            })
        })
        .await
    }

    /// The id of its job.
    pub fn job(&self) -> JobId {
        self.piece.0
    }

    /// The number of its stage.
    pub fn stage(&self) -> u8 {
        self.stage
    }

    /// Its place among the pieces of the stage, from 0.
    pub fn number(&self) -> u32 {
        self.piece.1
    }

    /// A number that no other attempt has.
    pub fn attempt(&self) -> u64 {
        self.holder.attempt
    }

    /// The [`crate::NewJob::details`] of its job.
    pub fn details(&self) -> &Bytes {
        &self.details
    }

    /// What its job has saved last.
    pub fn job_checkpoint(&self) -> Option<&Bytes> {
        self.job_checkpoint.as_ref()
    }

    /// Its [`crate::NewPiece::input`].
    pub fn input(&self) -> &Bytes {
        &self.input
    }

    /// What earlier attempts have saved last.
    pub fn checkpoint(&self) -> Option<&Bytes> {
        self.checkpoint.as_ref()
    }

    /// Says how far the piece is, from 0 to 1. It costs no message.
    pub fn report(&self, fraction: f64) {
        self.fraction.set(fraction.clamp(0.0, 1.0));
    }

    /// Stops a loader once this attempt has lost the claim. All attempts of the piece must load the same keys (IN3).
    pub fn load_guard(&self) -> Arc<dyn LoadGuard> {
        Arc::new(ClaimGuard { jobs: self.jobs.clone(), holder: self.holder, piece: self.piece })
    }

    /// The error of the piece after a write or a load has failed. A full disk pauses the job.
    pub async fn write_failed(&self, error: txn::Error) -> Error {
        match error {
            txn::Error::DiskFull => self.pause_job().await,
            error => error.into(),
        }
    }

    /// Otherwise the job would fill the disk again as soon as somebody frees space. The pause is a write too, and waits
    /// for that.
    async fn pause_job(&self) -> Error {
        loop {
            let pausing = self.jobs.transact(self, |txn, run| {
                Box::pin(async move {
                    held_piece(txn, run.piece, run.holder).await?;
                    let why = Some("a disk of the cluster was full");
                    control::change(txn, run.piece.0, Action::Pause, why, run.jobs.now().await?).await
                })
            });
            match pausing.await.map_err(Error::from) {
                Err(Error::Interrupted(_)) => tokio::time::sleep(PAUSE_AGAIN).await,
                paused => return paused.err().unwrap_or(Error::Replaced),
            }
        }
    }

    /// Saves a checkpoint, from which a later attempt goes on.
    ///
    /// # Errors
    /// If the claim is gone, or the cluster does not answer.
    pub async fn save(&self, checkpoint: Bytes) -> Result<()> {
        let context = (self, checkpoint);
        let saving = self.jobs.transact(&context, |txn, (run, checkpoint)| {
            Box::pin(async move {
                let mut piece = held_piece(txn, run.piece, run.holder).await?;
                // Only then, because it makes the piece's other transactions begin again.
                if piece.claim.failures > 0 {
                    piece.claim.forget_failures();
                    txn.put(keys::piece(piece.job, piece.number), encode(&piece))?;
                }
                txn.put(keys::output(piece.job, piece.number), checkpoint.clone())
            })
        });
        Ok(saving.await?)
    }

    /// Runs the piece, and stores how that has ended.
    pub(crate) async fn run(&self, worker: &dyn Worker, lost: &CancellationToken) -> txn::Result<()> {
        let Some(result) = lost.run_until_cancelled(without_panic(worker.run_piece(self))).await else {
            return Ok(());
        };
        let context = (self, result);
        if let Err(error) = &context.1 {
            tracing::debug!(
                job = self.piece.0.0,
                piece = self.piece.1,
                ?error,
                "a piece of a job has stopped"
            );
        }
        let has_ended =
            self.jobs.transact(&context, |txn, (run, result)| Box::pin(run.end(txn, result))).await?;
        if has_ended {
            self.jobs.wake_all().await;
        }
        Ok(())
    }

    /// Returns whether the piece has ended for good.
    async fn end(
        &self,
        txn: &mut Transaction,
        result: &std::result::Result<Bytes, Error>,
    ) -> txn::Result<bool> {
        let mut piece = held_piece(txn, self.piece, self.holder).await?;
        match result {
            Ok(output) => {
                txn.put(keys::output(piece.job, piece.number), output.clone())?;
                (piece.state, piece.claim) = (PieceState::Done, Claim::default());
            }
            Err(error) => {
                let now = self.jobs.now().await?;
                if let Some(cause) = piece.claim.release(error, self.created, self.is_routine, now) {
                    piece.state = PieceState::Failed(cause.into());
                }
            }
        }
        txn.put(keys::piece(piece.job, piece.number), encode(&piece))?;
        Ok(piece.state != PieceState::Open)
    }
}

/// The claim of one attempt, for the tasks of a loader.
struct ClaimGuard {
    jobs: Arc<Jobs>,
    holder: Holder,
    piece: (JobId, u32),
}

impl LoadGuard for ClaimGuard {
    fn check(&self) -> BoxFuture<'_, txn::Result<Timestamp>> {
        Box::pin(self.jobs.transact(self, |txn, guard| {
            Box::pin(async move {
                held_piece(txn, guard.piece, guard.holder).await?;
                Ok(txn.read_ts().expect("the transaction has read"))
            })
        }))
    }
}
