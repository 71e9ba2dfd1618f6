//! [`Jobs`]: the long work of a node, for the view holdfast_jobs and the console.
//!
//! A [`Job`] is only listed: it is not stored, and cannot be paused or resumed. The list of the cluster also has the
//! stored jobs of the crate `jobs`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ::jobs::{JobStatus, ScheduleStatus, State};
use base::NodeId;
use base::env::Env;
use catalog::DescriptorId;
use parking_lot::Mutex;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::error::from_txn;
use crate::gateways::Gathered;
use crate::node::Node;
use crate::observer::{hide_schedule_values, hide_values, sees_work_of};
use crate::state::StatementSession;
use crate::time::to_postgres;
use crate::{dropped_data, job_rows};

/// How many jobs that have ended a node remembers.
const ENDED_MAX: usize = 100;
/// Shorter jobs are not remembered. In microseconds.
const REMEMBERED_FROM: i64 = 1_000_000;
/// How long the lists of dropped data, stored jobs and schedules may take. They need a quorum.
const STORED_WITHIN: Duration = Duration::from_secs(2);
const DROPPED_DATA: &str = "dropped data";

/// The state of a job, in the order of a list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum JobState {
    /// It runs now.
    #[default]
    Running,
    /// It waits for a time or for a node.
    Waiting,
    /// Its state cannot be read.
    Unknown,
    /// It has succeeded.
    Done,
    /// It has failed, or was stopped.
    Failed,
}

impl JobState {
    /// The name in SQL.
    pub fn name(self) -> &'static str {
        match self {
            JobState::Running => "running",
            JobState::Waiting => "waiting",
            JobState::Unknown => "unknown",
            JobState::Done => "done",
            JobState::Failed => "failed",
        }
    }
}

/// A piece of long work. Times are microseconds since 2000-01-01 UTC.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Job {
    /// Such as `schema change`.
    pub kind: String,
    /// What it works on. It has no values of rows.
    pub description: String,
    /// Its state.
    pub state: JobState,
    /// How far it is, for people.
    pub progress: Option<String>,
    /// The node that does the work; `None` for work of the whole cluster.
    pub node: Option<NodeId>,
    /// The process id and the role of its session, if it is a statement.
    pub session: Option<(i32, String)>,
    /// When it began, if that is known.
    pub started: Option<i64>,
    /// When it ended.
    pub ended: Option<i64>,
}

impl Job {
    /// A running job.
    pub fn new(kind: &str, description: String) -> Job {
        Job { kind: kind.to_owned(), description, ..Job::default() }
    }

    /// The same as the place of a list that needs a quorum.
    fn unreadable(self) -> Job {
        Job { state: JobState::Unknown, progress: Some("their list cannot be read now".to_owned()), ..self }
    }
}

/// A row of holdfast_jobs. [`Job`] is a released message, so what a stored job has beyond it is kept beside it.
pub struct ListedJob {
    /// What all long work has.
    pub job: Job,
    /// Its record, if it is a stored job.
    pub stored: Option<JobStatus>,
}

impl ListedJob {
    /// The role that has started it. `None` for the cluster's own work.
    pub fn role(&self) -> Option<&str> {
        let of_session = self.job.session.as_ref().map(|(_, role)| role.as_str());
        self.stored.as_ref().map(|stored| stored.user.as_str()).or(of_session)
    }

    /// Why a stored job has failed.
    pub fn error(&self) -> Option<String> {
        self.stored.as_ref()?.error.as_ref().map(job_rows::problem)
    }

    /// Lets `hide` take values out of the record of a stored job. Its progress follows.
    pub fn hide_with(&mut self, hide: impl FnOnce(&mut JobStatus)) {
        if let Some(stored) = &mut self.stored {
            hide(stored);
            self.job.progress = stored.running_status();
        }
    }

    fn of_stored(stored: JobStatus) -> ListedJob {
        let state = match stored.state {
            State::Running | State::Reverting => JobState::Running,
            State::Paused => JobState::Waiting,
            State::Succeeded => JobState::Done,
            State::Failed | State::Canceled => JobState::Failed,
        };
        let job = Job {
            state,
            progress: stored.running_status(),
            node: stored.node,
            started: Some(to_postgres(stored.created.wall)),
            ended: stored.ended.map(|ended| to_postgres(ended.wall)),
            ..Job::new(&stored.kind.to_ascii_lowercase(), stored.description.clone())
        };
        ListedJob { job, stored: Some(stored) }
    }
}

impl From<Job> for ListedJob {
    fn from(job: Job) -> ListedJob {
        ListedJob { job, stored: None }
    }
}

/// The list of the long work of a node.
#[derive(Default)]
pub(crate) struct Jobs {
    next: u64,
    /// Each with the role of its session, whose name may change.
    running: BTreeMap<u64, (Job, Option<DescriptorId>)>,
    ended: VecDeque<(Job, Option<DescriptorId>)>,
}

/// Lists a job as running. If it is dropped before [`RunningJob::end`], the job has failed.
pub struct RunningJob {
    jobs: Arc<Mutex<Jobs>>,
    env: Env,
    id: u64,
    succeeded: bool,
}

impl RunningJob {
    /// Says how far the job is.
    pub fn progress(&self, progress: String) {
        if let Some((job, _)) = self.jobs.lock().running.get_mut(&self.id) {
            job.progress = Some(progress);
        }
    }

    /// The job has ended.
    pub fn end(mut self, succeeded: bool) {
        self.succeeded = succeeded;
    }
}

impl Drop for RunningJob {
    fn drop(&mut self) {
        let now = to_postgres(self.env.clock().wall());
        let mut jobs = self.jobs.lock();
        let is_long = |job: &Job| job.started.is_some_and(|started| now - started >= REMEMBERED_FROM);
        if let Some((job, role)) = jobs.running.remove(&self.id).filter(|(job, _)| is_long(job)) {
            let state = if self.succeeded { JobState::Done } else { JobState::Failed };
            jobs.ended.truncate(ENDED_MAX - 1);
            jobs.ended.push_front((Job { state, ended: Some(now), ..job }, role));
        }
    }
}

impl Node {
    /// Lists a job that begins now at this node.
    pub fn begin_job(&self, job: Job) -> RunningJob {
        let job = Job { node: Some(self.coordinator.node()), started: Some(self.now()), ..job };
        let role =
            job.session.as_ref().and_then(|(_, name)| self.catalog.latest().role(name).map(|role| role.id));
        let mut jobs = self.jobs.lock();
        jobs.next += 1;
        let id = jobs.next;
        jobs.running.insert(id, (job, role));
        RunningJob { jobs: self.jobs.clone(), env: self.env.clone(), id, succeeded: false }
    }

    /// The jobs that [`Node::begin_job`] has listed.
    pub fn jobs_here(&self) -> Vec<Job> {
        let catalog = self.catalog.latest();
        let shown = |(mut job, role): (Job, Option<DescriptorId>)| {
            if let (Some((_, name)), Some(role)) = (&mut job.session, role) {
                *name = catalog.present_role_name(role, name);
            }
            job
        };
        let jobs = self.jobs.lock();
        jobs.running.values().chain(&jobs.ended).cloned().map(shown).collect()
    }

    /// The jobs of all nodes that answer: the running ones first, then those that have ended last.
    pub fn jobs(&self) -> BoxFuture<'_, Gathered<Vec<ListedJob>>> {
        Box::pin(async move {
            let others = async {
                match self.gateways.get() {
                    Some(gateways) => gateways.jobs().await,
                    None => Gathered::default(),
                }
            };
            let (others, dropped, mut all) =
                tokio::join!(others, self.dropped_data_job(), self.stored_jobs());
            others.map(|others| {
                all.extend(others.into_iter().chain(self.jobs_here()).chain(dropped).map(ListedJob::from));
                all.sort_by_key(|ListedJob { job, .. }| {
                    (job.ended.map(std::cmp::Reverse), job.state, job.started)
                });
                all
            })
        })
    }

    /// All schedules; `None` if they cannot be read soon.
    pub fn schedules_soon(&self) -> BoxFuture<'_, Option<Vec<ScheduleStatus>>> {
        Box::pin(async move {
            tokio::time::timeout(STORED_WITHIN, self.durable_jobs.schedules()).await.ok()?.ok()
        })
    }

    async fn stored_jobs(&self) -> Vec<ListedJob> {
        match tokio::time::timeout(STORED_WITHIN, self.durable_jobs.list()).await {
            Ok(Ok(stored)) => stored.into_iter().map(ListedJob::of_stored).collect(),
            _ => vec![Job::new("stored jobs", "backups and restores".to_owned()).unreadable().into()],
        }
    }

    /// One job for all dropped tables and indexes whose rows are still stored.
    async fn dropped_data_job(&self) -> Option<Job> {
        let job =
            Job::new(DROPPED_DATA, "remove the rows of dropped and truncated tables and indexes".to_owned());
        let Ok(Ok(waiting)) = tokio::time::timeout(STORED_WITHIN, dropped_data::waiting(self)).await else {
            return Some(job.unreadable());
        };
        let dropped_data::Backlog { count, oldest, due } = waiting?;
        let minutes = due.saturating_sub(self.env.clock().wall()).div_ceil(60_000_000_000);
        let progress = Some(format!("{count} left; the first is due in {minutes} min"));
        Some(Job { state: JobState::Waiting, progress, started: Some(to_postgres(oldest)), ..job })
    }
}

impl StatementSession {
    /// Whether the current user sees the jobs and schedules of a role.
    pub fn sees_work_of(&self, role: &str) -> bool {
        sees_work_of(&self.rights, &self.catalog.snapshot, role)
    }

    /// Takes out of a job what the current user may not see.
    pub fn hide_values(&self, job: &mut JobStatus) {
        hide_values(job, &self.rights, &self.catalog.snapshot);
    }

    /// The schedules that the current user sees.
    pub async fn schedules(&self) -> datum::Result<Vec<ScheduleStatus>> {
        let mut all = self.node.durable_jobs.schedules().await.map_err(|error| from_txn(&error))?;
        all.retain(|schedule| self.sees_work_of(&schedule.user));
        for schedule in &mut all {
            hide_schedule_values(schedule, &self.rights, &self.catalog.snapshot);
        }
        Ok(all)
    }
}
