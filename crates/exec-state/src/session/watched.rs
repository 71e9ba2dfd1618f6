//! [`Watched`]: what the node has seen of the waits of one session for locks. [`crate::observation::incidents`] reports them.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use history::Blocker;
use parking_lot::Mutex;

/// The current statement of a session, and its waits.
#[derive(Default)]
pub struct Watched {
    /// Counts its statements. Only the session writes it.
    statement: AtomicU64,
    query_id: AtomicU64,
    pub(crate) is_copying: AtomicBool,
    pub(crate) lock_wait_us: AtomicU64,
    last_wait: Mutex<Option<Box<SeenWait>>>,
}

/// The waits of one statement. The lock and the blocker are the last ones.
#[derive(Clone, Default)]
pub(crate) struct SeenWait {
    statement: u64,
    pub(crate) waited: Duration,
    pub(crate) lock: Option<String>,
    pub(crate) blocker: Option<Blocker>,
}

impl Watched {
    /// A statement begins. Its fingerprint is 0 if it has none yet.
    #[inline]
    pub fn begin(&self, query_id: u64) {
        self.statement.store(self.statement.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
        self.query_id.store(query_id, Ordering::Relaxed);
    }

    /// The fingerprint of the current or last statement.
    pub fn query_id(&self) -> u64 {
        self.query_id.load(Ordering::Relaxed)
    }

    /// Says whether a COPY FROM takes data. Its calls to other nodes are not counted, so it may always wait there.
    pub fn set_copying(&self, is_copying: bool) {
        self.is_copying.store(is_copying, Ordering::Relaxed);
    }

    pub(crate) fn statement(&self) -> u64 {
        self.statement.load(Ordering::Relaxed)
    }

    pub(crate) fn note_wait(&self, statement: u64, change: impl FnOnce(&mut SeenWait)) {
        let mut last = self.last_wait.lock();
        if last.as_ref().is_some_and(|seen| seen.statement != statement) {
            *last = None;
        }
        change(last.get_or_insert_with(|| Box::new(SeenWait { statement, ..SeenWait::default() })));
    }

    pub(crate) fn current_wait(&self) -> SeenWait {
        let last = self.last_wait.lock();
        last.as_deref().filter(|seen| seen.statement == self.statement()).cloned().unwrap_or_default()
    }
}
