//! Creates, pauses, resumes and cancels jobs.

use base::Timestamp;
use bytes::Bytes;
use datum::error::sqlstate;
use proto::BoxFuture;
use txn::Transaction;

use crate::error::refused;
use crate::records::{self, Claim, Job, JobId, Phase, Piece, ScheduleId, encode};
use crate::status::no_job;
use crate::worker::NewJob;
use crate::{Jobs, keys};

/// What a user does to a job or a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// It stops until it is resumed.
    Pause,
    /// It goes on.
    Resume,
    /// A job is reverted. A schedule is dropped, and its running jobs go on.
    Cancel,
}

/// What [`Jobs::submit_if_idle`] has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Submission {
    /// It has created this job.
    Created(JobId),
    /// Nothing, because this job has not ended.
    Behind(JobId),
}

impl Jobs {
    /// Creates a job, which some node then claims.
    pub fn submit(&self, job: NewJob, user: String) -> BoxFuture<'_, txn::Result<JobId>> {
        Box::pin(async move {
            let context = (job, user, self.now().await?);
            let creating =
                self.transact(&context, |txn, (job, user, now)| Box::pin(create(txn, job, user, None, *now)));
            let created = creating.await;
            // Also after an unknown outcome.
            self.wake_all().await;
            created
        })
    }

    /// [`Jobs::submit`], unless this user has a job of its kind that has not ended.
    pub fn submit_if_idle(&self, job: NewJob, user: String) -> BoxFuture<'_, txn::Result<Submission>> {
        Box::pin(async move {
            let context = (job, user, self.now().await?);
            let creating = self.transact(&context, |txn, (job, user, now)| {
                Box::pin(async move {
                    let all: Vec<Job> = records::scan(txn, keys::all_jobs()).await?;
                    if let Some(other) =
                        all.iter().find(|other| other.kind == job.kind && other.user == *user)
                    {
                        return Ok(Submission::Behind(other.id));
                    }
                    create(txn, job, user, None, *now).await.map(Submission::Created)
                })
            });
            let created = creating.await;
            if !matches!(created, Ok(Submission::Behind(_))) {
                self.wake_all().await;
            }
            created
        })
    }

    /// Pauses, resumes or cancels a job. Once a pause or a cancel has returned, no runner commits any of its work.
    pub fn control(&self, id: JobId, action: Action) -> BoxFuture<'_, txn::Result<()>> {
        Box::pin(async move {
            let context = (id, action, self.now().await?);
            let changed = self
                .transact(&context, |txn, &(id, action, now)| Box::pin(change(txn, id, action, None, now)))
                .await;
            self.wake_all().await;
            changed
        })
    }
}

pub(crate) async fn create(
    txn: &mut Transaction,
    new: &NewJob,
    user: &str,
    schedule: Option<ScheduleId>,
    now: Timestamp,
) -> txn::Result<JobId> {
    let id = JobId(records::next_id(txn).await?);
    let job = Job {
        id,
        kind: new.kind.to_owned(),
        description: new.description.clone(),
        user: user.to_owned(),
        schedule,
        is_routine: new.is_routine,
        created: now,
        phase: Phase::Running,
        claim: Claim::default(),
        is_committed: false,
        stage: None,
        protected: new.protected,
        progress_at: now,
        ended: None,
        warnings: Vec::new(),
        result: Bytes::new(),
    };
    txn.put(keys::job(id), encode(&job))?;
    txn.put(keys::details(id), new.details.clone())?;
    Ok(id)
}

/// `why` is shown while the job is paused.
pub(crate) async fn change(
    txn: &mut Transaction,
    id: JobId,
    action: Action,
    why: Option<&str>,
    now: Timestamp,
) -> txn::Result<()> {
    let mut job: Job = match records::get(txn, keys::job(id)).await? {
        Some(job) => job,
        None => records::get(txn, keys::ended(id)).await?.ok_or_else(|| no_job(id))?,
    };
    let refuse = |why: &str| {
        let verb = match action {
            Action::Pause => "pause",
            Action::Resume => "resume",
            Action::Cancel => "cancel",
        };
        refused(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("cannot {verb} job {}: {why}", id.0))
    };
    job.phase = match (action, &job.phase) {
        (Action::Pause, Phase::Paused)
        | (Action::Resume, Phase::Running)
        | (Action::Cancel, Phase::Reverting(_) | Phase::Canceled) => return Ok(()),
        (Action::Pause, Phase::Running) => {
            for piece in records::scan::<Piece>(txn, keys::pieces(id)).await? {
                txn.put(keys::piece(id, piece.number), encode(&Piece { claim: Claim::default(), ..piece }))?;
            }
            Phase::Paused
        }
        (Action::Resume, Phase::Paused) => {
            job.progress_at = now;
            Phase::Running
        }
        (Action::Cancel, Phase::Running | Phase::Paused) if job.is_committed => {
            return Err(refuse("its result is already committed"));
        }
        (Action::Cancel, Phase::Running | Phase::Paused) => {
            records::delete_pieces(txn, id).await?;
            job.protected = None;
            Phase::Reverting(None)
        }
        _ => return Err(refuse(&format!("its status is {}", job.state().name()))),
    };
    job.claim = Claim { last_error: why.map(str::to_owned), ..Claim::default() };
    txn.put(keys::job(id), encode(&job))
}
