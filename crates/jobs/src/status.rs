//! Jobs and schedules as users see them.

use std::time::Duration;

use base::{NodeId, Timestamp};
use bytes::Bytes;
use datum::error::sqlstate;
use proto::BoxFuture;

use crate::error::refused;
use crate::records::{self, Job, JobId, LiveRecords, Phase, PieceState, Schedule, ScheduleId};
use crate::{Jobs, keys};

/// How often [`Jobs::wait`] looks, in case a message was lost.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The state of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It runs, or waits for a node to claim it.
    Running,
    /// It waits for RESUME JOB.
    Paused,
    /// It has failed or was cancelled, and removes what it has written.
    Reverting,
    /// It has ended well.
    Succeeded,
    /// It has ended with an error.
    Failed,
    /// It has ended after CANCEL JOB.
    Canceled,
}

impl State {
    /// The name in SQL.
    pub fn name(self) -> &'static str {
        match self {
            State::Running => "running",
            State::Paused => "paused",
            State::Reverting => "reverting",
            State::Succeeded => "succeeded",
            State::Failed => "failed",
            State::Canceled => "canceled",
        }
    }

    /// Whether it never changes again.
    pub fn has_ended(self) -> bool {
        matches!(self, State::Succeeded | State::Failed | State::Canceled)
    }
}

/// A job.
#[derive(Clone, Debug)]
pub struct JobStatus {
    /// Its id.
    pub id: JobId,
    /// Such as `BACKUP`.
    pub kind: String,
    /// Its statement, without secrets.
    pub description: String,
    /// The role that has started it or its schedule.
    pub user: String,
    /// Its state.
    pub state: State,
    /// What it does now. This has no values of rows.
    pub activity: Option<String>,
    /// The error after which it tries again, or why it is paused. This may quote rows.
    pub obstacle: Option<String>,
    /// How far it is, from 0 to 1.
    pub fraction: f64,
    /// When it was created.
    pub created: Timestamp,
    /// When it has ended.
    pub ended: Option<Timestamp>,
    /// Why it has failed.
    pub error: Option<datum::Error>,
    /// What its user should know.
    pub warnings: Vec<datum::Error>,
    /// The node that has claimed it. Other nodes may run its pieces.
    pub node: Option<NodeId>,
    /// The schedule that has started it.
    pub schedule: Option<ScheduleId>,
    /// What it keeps from garbage collection, until that is overdue (J6).
    pub protected: Option<Timestamp>,
    /// [`crate::Outcome::result`], if it has succeeded; or the last [`crate::Progress::result`].
    pub result: Bytes,
}

impl JobStatus {
    /// Whether it tries again after an error.
    pub fn is_retrying(&self) -> bool {
        self.obstacle.is_some() && self.state != State::Paused
    }

    /// What it does now, or why it waits.
    pub fn running_status(&self) -> Option<String> {
        match &self.obstacle {
            Some(error) if self.is_retrying() => Some(format!("trying again after: {error}")),
            Some(why) => Some(why.clone()),
            None => self.activity.clone(),
        }
    }
}

/// A schedule.
#[derive(Clone, Debug)]
pub struct ScheduleStatus {
    /// Its id.
    pub id: ScheduleId,
    /// Its name.
    pub name: String,
    /// Its statement, without secrets.
    pub description: String,
    /// The role that has created it.
    pub user: String,
    /// When it is due.
    pub recurrence: String,
    /// Whether it is paused.
    pub is_paused: bool,
    /// `None` while it is paused.
    pub next_run: Option<Timestamp>,
    /// When it was created.
    pub created: Timestamp,
    /// Its jobs that have not ended.
    pub running: Vec<JobId>,
    /// The time up to which its work is done.
    pub done_until: Option<Timestamp>,
    /// What has gone wrong.
    pub last_error: Option<String>,
}

impl Jobs {
    /// All jobs: first those that have not ended, and of each group the newest first.
    pub fn list(&self) -> BoxFuture<'_, txn::Result<Vec<JobStatus>>> {
        Box::pin(self.transact(&(), |txn, ()| {
            Box::pin(async move {
                let live = LiveRecords::read(txn).await?;
                let ended: Vec<Job> = records::scan(txn, keys::all_ended()).await?;
                Ok(live.jobs.values().rev().chain(ended.iter().rev()).map(|job| job.status(&live)).collect())
            })
        }))
    }

    /// One job. 42704 if there is none.
    pub fn status(&self, id: JobId) -> BoxFuture<'_, txn::Result<JobStatus>> {
        Box::pin(async move {
            self.transact(&id, |txn, &id| {
                Box::pin(async move {
                    let live = LiveRecords::read(txn).await?;
                    if let Some(job) = live.jobs.get(&id) {
                        return Ok(job.status(&live));
                    }
                    let ended: Option<Job> = records::get(txn, keys::ended(id)).await?;
                    Ok(ended.ok_or_else(|| no_job(id))?.status(&live))
                })
            })
            .await
        })
    }

    /// Waits until a job has ended or is paused, also through times in which the cluster does not answer.
    pub fn wait(&self, id: JobId) -> BoxFuture<'_, txn::Result<JobStatus>> {
        Box::pin(async move {
            let mut changed = self.changed.subscribe();
            loop {
                match self.status(id).await {
                    Ok(job) if job.state.has_ended() || job.state == State::Paused => return Ok(job),
                    Err(error @ (txn::Error::User(_) | txn::Error::Corrupt(_))) => return Err(error),
                    _ => drop(tokio::time::timeout(LOOK_EVERY, changed.changed()).await),
                }
            }
        })
    }

    /// All schedules, the oldest first.
    pub fn schedules(&self) -> BoxFuture<'_, txn::Result<Vec<ScheduleStatus>>> {
        Box::pin(async move { Ok(self.read_schedules().await?.iter().map(Schedule::status).collect()) })
    }

    /// The records of all schedules, for their planners.
    pub fn read_schedules(&self) -> BoxFuture<'_, txn::Result<Vec<Schedule>>> {
        Box::pin(self.transact(&(), |txn, ()| Box::pin(records::scan(txn, keys::all_schedules()))))
    }

    /// The same as this node has last seen them. It needs no quorum.
    pub fn known_schedules(&self) -> Vec<Schedule> {
        self.known_schedules.borrow().clone()
    }

    /// Tells of each change of [`Jobs::known_schedules`].
    pub fn watch_schedules(&self) -> tokio::sync::watch::Receiver<Vec<Schedule>> {
        self.known_schedules.subscribe()
    }

    /// The details of the jobs of one kind that have not ended.
    pub fn details_of<'a>(&'a self, kind: &'a str) -> BoxFuture<'a, txn::Result<Vec<Bytes>>> {
        Box::pin(async move {
            self.transact(&kind, |txn, kind| {
                Box::pin(async move {
                    let jobs: Vec<Job> = records::scan(txn, keys::all_jobs()).await?;
                    let of_kind = jobs.iter().filter(|job| job.kind == *kind);
                    let wanted: Vec<_> = of_kind.map(|job| keys::details(job.id)).collect();
                    Ok(txn.get(&wanted, None).await?.into_iter().flatten().collect())
                })
            })
            .await
        })
    }
}

pub(crate) fn no_job(id: JobId) -> txn::Error {
    refused(sqlstate::UNDEFINED_OBJECT, format!("job {} does not exist", id.0))
}

impl Job {
    pub(crate) fn state(&self) -> State {
        match self.phase {
            Phase::Running => State::Running,
            Phase::Paused => State::Paused,
            Phase::Reverting(_) => State::Reverting,
            Phase::Succeeded => State::Succeeded,
            Phase::Failed(_) => State::Failed,
            Phase::Canceled => State::Canceled,
        }
    }

    pub(crate) fn status(&self, live: &LiveRecords) -> JobStatus {
        let (state, pieces) = (self.state(), live.pieces_of(self.id));
        let (mut done, mut total) = (0.0, 0.0);
        for piece in pieces {
            let beat = piece.claim.holder.and_then(|holder| live.beats.get(&holder.attempt));
            let part = if piece.state == PieceState::Done { 1.0 } else { beat.map_or(0.0, |beat| beat.1) };
            done += part * piece.weight as f64;
            total += piece.weight as f64;
        }
        let fraction = match (&self.stage, state) {
            (_, State::Succeeded) => 1.0,
            (Some(stage), _) => {
                let part = if total > 0.0 { done / total } else { 0.0 };
                (f64::from(stage.percent.start) + part * stage.percent.len() as f64) / 100.0
            }
            (None, _) => 0.0,
        };
        let mut claims = std::iter::once(&self.claim).chain(pieces.iter().map(|piece| &piece.claim));
        let obstacle = claims.find_map(|claim| claim.last_error.clone()).filter(|_| !state.has_ended());
        let stage = self.stage.as_ref().filter(|_| state == State::Running && obstacle.is_none());
        JobStatus {
            id: self.id,
            kind: self.kind.clone(),
            description: self.description.clone(),
            user: self.user.clone(),
            state,
            activity: stage.map(|stage| stage.activity.clone()),
            obstacle,
            fraction,
            created: self.created,
            ended: self.ended,
            error: match &self.phase {
                Phase::Failed(problem) | Phase::Reverting(Some(problem)) => Some(problem.into()),
                _ => None,
            },
            warnings: self.warnings.iter().map(Into::into).collect(),
            node: self.claim.holder.map(|holder| holder.node),
            schedule: self.schedule,
            protected: self.protected,
            result: self.result.clone(),
        }
    }
}

impl Schedule {
    pub(crate) fn status(&self) -> ScheduleStatus {
        ScheduleStatus {
            id: self.id,
            name: self.name.clone(),
            description: self.description.clone(),
            user: self.user.clone(),
            recurrence: self.recurrence.to_string(),
            is_paused: self.is_paused,
            next_run: Some(self.next_run).filter(|next| !self.is_paused && *next != Timestamp::MAX),
            created: self.created,
            running: self.running.clone(),
            done_until: self.done_until,
            last_error: self.last_error.clone(),
        }
    }
}
