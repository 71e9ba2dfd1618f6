//! [`OwnedJobs`]: the jobs that a transaction has started. They outlast its attempts, so that a replay builds nothing twice.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ::jobs::{JobId, Jobs};
use base::env::Env;
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::records::Details;

/// How often a session tells its job that it is alive.
const ATTEND_EVERY: Duration = Duration::from_secs(1);
/// How long a client waits until the jobs of its transaction show that they have ended.
const END_WAIT_MAX: Duration = Duration::from_secs(2);

/// A job of which this session is the partner.
pub struct OwnedJob {
    pub id: JobId,
    pub details: Arc<Details>,
    /// The job has opened this session, because the first one is gone.
    pub is_inherited: bool,
    pub began: Instant,
    /// Whether the job is cancelled when this is dropped, unless it is decided.
    ends_with_session: watch::Sender<bool>,
    attending: Mutex<Option<JoinHandle<()>>>,
}

impl OwnedJob {
    pub fn new(
        env: &Env,
        jobs: &Arc<Jobs>,
        id: JobId,
        details: Arc<Details>,
        is_inherited: bool,
    ) -> Arc<OwnedJob> {
        let (ends_with_session, receiver) = watch::channel(!details.origin.is_alone);
        let attending = env.spawn("build partner", attend(jobs.clone(), id, receiver));
        let (began, attending) = (Instant::now(), Mutex::new(Some(attending)));
        Arc::new(OwnedJob { id, details, is_inherited, began, ends_with_session, attending })
    }

    /// No other session shall finish it.
    pub fn end_with_session(&self) {
        self.ends_with_session.send_replace(!self.is_inherited);
    }
}

async fn attend(jobs: Arc<Jobs>, id: JobId, mut ends_with_session: watch::Receiver<bool>) {
    let attending = async {
        if let Err(error) = jobs.attend(id).await {
            tracing::debug!(job = id.0, %error, "cannot tell a job that its session is alive");
        }
    };
    // Without this first sign the job would not know that its session has learnt of it.
    attending.await;
    let repeating = async {
        loop {
            sleep(ATTEND_EVERY).await;
            drop(jobs.attend(id).await);
        }
    };
    tokio::select! {
        biased;
        () = async { while ends_with_session.changed().await.is_ok() {} } => {}
        () = repeating => {}
    }
    if !*ends_with_session.borrow() {
        return jobs.announce().await;
    }
    while let Err(error) = jobs.abandon(id, None).await {
        tracing::debug!(job = id.0, %error, "cannot end the job of a schema change now");
        sleep(ATTEND_EVERY).await;
    }
    drop(timeout(END_WAIT_MAX, jobs.wait(id)).await);
}

/// The jobs of a session's transaction.
#[derive(Default)]
pub struct OwnedJobs {
    /// `false` if both lists are empty. Most statements look at nothing else.
    is_used: AtomicBool,
    jobs: Mutex<Vec<Arc<OwnedJob>>>,
    ending: Mutex<Vec<JoinHandle<()>>>,
}

impl OwnedJobs {
    #[inline]
    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Relaxed)
    }

    pub fn all(&self) -> Vec<Arc<OwnedJob>> {
        if self.is_used() { self.jobs.lock().clone() } else { Vec::new() }
    }

    pub fn add(&self, job: Arc<OwnedJob>) {
        self.is_used.store(true, Ordering::Relaxed);
        self.jobs.lock().push(job);
    }

    pub fn remove(&self, job: &OwnedJob) {
        self.jobs.lock().retain(|other| other.id != job.id);
        self.ending.lock().extend(job.attending.lock().take());
    }

    #[inline]
    pub fn end_transaction(&self, committed: bool) {
        for job in self.all() {
            if committed {
                job.end_with_session();
            }
            self.remove(&job);
        }
    }

    /// Waits until the jobs that were removed have ended. The wait is limited.
    pub async fn ended(&self) {
        let tasks = std::mem::take(&mut *self.ending.lock());
        self.is_used.store(!self.jobs.lock().is_empty(), Ordering::Relaxed);
        // The tasks go on afterwards.
        drop(timeout(END_WAIT_MAX, join_all(tasks)).await);
    }
}
