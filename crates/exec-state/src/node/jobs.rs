//! [`Jobs`]: the long work of a node, for the view holdfast_jobs and the console.
//!
//! A [`Job`] is only listed: it is not stored, and cannot be paused or resumed. [`crate::observation::job_list`] has the list of the cluster.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::NodeId;
use base::env::Env;
use catalog::DescriptorId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::basics::time::to_postgres;

/// How many jobs that have ended a node remembers.
const ENDED_MAX: usize = 100;
/// Shorter jobs are not remembered. In microseconds.
const REMEMBERED_FROM: i64 = 1_000_000;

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
}

/// The list of the long work of a node.
#[derive(Default)]
pub(crate) struct Jobs {
    pub(crate) next: u64,
    /// Each with the role of its session, whose name may change.
    pub(crate) running: BTreeMap<u64, (Job, Option<DescriptorId>)>,
    pub(crate) ended: VecDeque<(Job, Option<DescriptorId>)>,
}

/// Lists a job as running. If it is dropped before [`RunningJob::end`], the job has failed.
pub struct RunningJob {
    pub(crate) jobs: Arc<Mutex<Jobs>>,
    pub(crate) env: Env,
    pub(crate) id: u64,
    pub(crate) succeeded: bool,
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
