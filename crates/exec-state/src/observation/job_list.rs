//! The long work of all nodes, for the view holdfast_jobs and the console. The list also has the stored jobs of the crate
//! `jobs`.

use std::time::Duration;

use ::jobs::{JobStatus, ScheduleStatus, State};
use catalog::DescriptorId;
use proto::BoxFuture;

use crate::basics::time::to_postgres;
use crate::node::jobs::{Job, JobState, RunningJob};
use crate::node::{Gathered, Node, dropped_data};
use crate::services::job_rows;

/// How long the lists of dropped data, stored jobs and schedules may take. They need a quorum.
const STORED_WITHIN: Duration = Duration::from_secs(2);

const DROPPED_DATA: &str = "dropped data";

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

impl Job {
    /// The same as the place of a list that needs a quorum.
    fn unreadable(self) -> Job {
        Job { state: JobState::Unknown, progress: Some("their list cannot be read now".to_owned()), ..self }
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
