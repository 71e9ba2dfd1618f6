//! Runs or reverts a claimed job, and stores how that has ended.

use std::time::Duration;

use base::Timestamp;
use bytes::Bytes;
use datum::error::sqlstate;
use tokio_util::sync::CancellationToken;
use txn::{ScanOptions, Transaction};

use crate::claims::held_job;
use crate::error::{Problem, Result, without_panic};
use crate::keys;
use crate::records::{self, Claim, Job, LiveRecords, Phase, decode, encode};
use crate::run::Run;
use crate::runner::Kinds;
use crate::schedules::{self, ScheduleReads};
use crate::worker::{Event, Outcome, Worker};

/// How long the record of a job is kept after its end.
const KEPT_FOR: Duration = Duration::from_secs(14 * 86_400);
/// The end of a job removes up to so many older records.
const REMOVED_MAX: u64 = 16;
/// How many records of routine jobs a schedule keeps.
const ROUTINE_KEPT: usize = 10;

impl Run {
    pub(crate) async fn run(
        &self,
        worker: &dyn Worker,
        kinds: &Kinds,
        lost: &CancellationToken,
    ) -> txn::Result<()> {
        let working = async {
            match self.job.phase {
                Phase::Reverting(_) => worker.revert(self).await.map(|()| Outcome::default()),
                _ => worker.run(self).await,
            }
        };
        let Some(result) = lost.run_until_cancelled(without_panic(working)).await else { return Ok(()) };
        if let Err(error) = &result {
            tracing::debug!(job = self.job.id.0, ?error, "a job has stopped");
        }
        let context = (self, result, kinds, ScheduleReads::default());
        let storing = self.jobs.transact(&context, |txn, (run, result, kinds, reads)| {
            Box::pin(run.store(txn, result, kinds, reads))
        });
        let job = storing.await?;
        if job.state().has_ended() {
            self.report(&job);
            self.jobs.wake_all().await;
        }
        Ok(())
    }

    async fn store(
        &self,
        txn: &mut Transaction,
        result: &Result<Outcome>,
        kinds: &Kinds,
        reads: &ScheduleReads,
    ) -> txn::Result<Job> {
        let (mut job, now) = (held_job(txn, self.job.id, self.holder).await?, self.jobs.now().await?);
        let failure =
            result.as_ref().err().map(|error| job.claim.release(error, job.created, job.is_routine, now));
        job.phase = match (job.phase.clone(), failure) {
            // It is tried again.
            (phase, Some(None)) => phase,
            (Phase::Reverting(cause), failure) => {
                let left = |error: &datum::Error| {
                    let message =
                        format!("could not remove what the job had written: {}", error.fields().message);
                    Problem::from(&datum::Error::new(sqlstate::WARNING, message))
                };
                job.warnings.extend(failure.flatten().map(left));
                cause.map_or(Phase::Canceled, Phase::Failed)
            }
            (_, Some(Some(cause))) if job.is_committed => Phase::Failed(cause.into()),
            (_, Some(Some(cause))) => {
                records::delete_pieces(txn, job.id).await?;
                job.protected = None;
                Phase::Reverting(Some(cause.into()))
            }
            (_, None) => Phase::Succeeded,
        };
        if !job.state().has_ended() {
            txn.put(keys::job(job.id), encode(&job))?;
            return Ok(job);
        }
        if let Ok(outcome) = result {
            if !outcome.result.is_empty() {
                job.result = outcome.result.clone();
            }
            job.warnings.extend(outcome.warnings.iter().map(Problem::from));
        }
        (job.ended, job.claim) = (Some(now), Claim::default());
        records::delete_pieces(txn, job.id).await?;
        for key in
            [keys::job(job.id), keys::details(job.id), keys::checkpoint(job.id), keys::attendance(job.id)]
        {
            txn.delete(key)?;
        }
        txn.put(keys::ended(job.id), encode(&job))?;
        if !job.is_routine {
            remove_old_records(txn, now).await?;
        }
        tell_schedule(txn, &job, self.details(), kinds, reads, now).await?;
        Ok(job)
    }

    fn report(&self, job: &Job) {
        let (id, kind, state) = (job.id.0, job.kind.as_str(), job.state().name());
        self.jobs.ended(kind, job.state()).inc();
        match &job.phase {
            Phase::Failed(problem) => {
                tracing::warn!(job = id, kind, error = %datum::Error::from(problem), "a job has failed");
            }
            _ if job.is_routine => {}
            _ => tracing::info!(job = id, kind, state, "a job has ended"),
        }
    }
}

/// J3: the schedule learns of the end in the transaction that stores it.
async fn tell_schedule(
    txn: &mut Transaction,
    job: &Job,
    details: &Bytes,
    kinds: &Kinds,
    reads: &ScheduleReads,
    now: Timestamp,
) -> txn::Result<()> {
    let Some(id) = job.schedule else { return Ok(()) };
    let Some(mut schedule) = reads.read(txn, id).await? else {
        // No schedule will remove the record of this job.
        return remove_old_records(txn, now).await;
    };
    let Some(planner) = kinds.planner(&schedule.kind) else { return Ok(()) };
    schedule.running.retain(|running| *running != job.id);
    if job.is_routine {
        schedule.history.push(job.id);
        let excess = schedule.history.len().saturating_sub(ROUTINE_KEPT);
        schedule.history.drain(..excess).try_for_each(|old| txn.delete(keys::ended(old)))?;
    }
    let status = job.status(&LiveRecords::default());
    schedules::advance(txn, schedule, planner, Event::Ended { job: &status, details }, now).await
}

async fn remove_old_records(txn: &mut Transaction, now: Timestamp) -> txn::Result<()> {
    // The time of an end never changes, and other jobs that end must not conflict with this one.
    let options = ScanOptions { row_limit: REMOVED_MAX, untracked: true, ..ScanOptions::default() };
    for (key, value) in txn.scan_all(keys::all_ended(), options).await? {
        let job: Job = decode(&value).map_err(txn::Error::User)?;
        if job.ended.is_some_and(|ended| ended.add(KEPT_FOR) < now) {
            txn.delete(key)?;
        }
    }
    Ok(())
}
