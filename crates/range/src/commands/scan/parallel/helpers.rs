//! [`ScanHelpers`]: how many threads may help with the long scans of a node.
//!
//! A helper uses only a core that would otherwise be idle: the busy workers and the helpers together are at most as
//! many as the cores. It checks that every few turns, and leaves if it no longer holds.

use std::sync::Arc;

use base::env::Env;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The threads that help with long scans. All ranges of a node share them.
#[derive(Clone)]
pub struct ScanHelpers {
    pub(super) env: Env,
    count: usize,
    idle: Arc<Semaphore>,
    busy_workers: Arc<dyn Fn() -> usize + Send + Sync>,
}

impl ScanHelpers {
    /// At most `count` helpers work at the same time. The node has one core more.
    pub fn new(env: Env, count: usize) -> ScanHelpers {
        ScanHelpers { env, count, idle: Arc::new(Semaphore::new(count)), busy_workers: Arc::new(|| 1) }
    }

    /// Helpers that leave a core to each of so many workers, of which one runs the scan's own request.
    pub fn beside(self, busy_workers: impl Fn() -> usize + Send + Sync + 'static) -> ScanHelpers {
        ScanHelpers { busy_workers: Arc::new(busy_workers), ..self }
    }

    /// The most threads of one scan.
    pub(super) fn threads_max(&self) -> usize {
        self.count + 1
    }

    /// The permits for at most so many helpers, as far as cores are idle.
    pub(super) fn hire(&self, wanted: usize) -> Vec<OwnedSemaphorePermit> {
        if wanted == 0 || self.idle.available_permits() == 0 {
            return Vec::new();
        }
        let count = wanted.min(self.threads_max().saturating_sub(self.cores_in_use()));
        (0..count).map_while(|_| self.idle.clone().try_acquire_owned().ok()).collect()
    }

    /// Whether a helper should leave its core to other work.
    pub(super) fn are_too_many(&self) -> bool {
        self.cores_in_use() > self.threads_max()
    }

    fn cores_in_use(&self) -> usize {
        (self.busy_workers)().saturating_add(self.count - self.idle.available_permits())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use base::env::Blocking;
    use base::env::os::OsClock;

    use super::*;

    #[test]
    fn helpers_take_all_idle_cores_and_no_others() {
        let busy = Arc::new(AtomicUsize::new(1));
        let seen = busy.clone();
        let env = Env::new(Arc::new(OsClock::new()), 0, Blocking::Inline);
        let helpers = ScanHelpers::new(env, 31).beside(move || seen.load(Ordering::Relaxed));
        let mut hired = helpers.hire(usize::MAX);
        assert_eq!((hired.len(), helpers.are_too_many()), (31, false));
        busy.store(3, Ordering::Relaxed);
        hired.truncate(30);
        assert!(helpers.are_too_many() && helpers.hire(1).is_empty());
        hired.truncate(20);
        assert_eq!((helpers.are_too_many(), helpers.hire(usize::MAX).len()), (false, 9));
    }
}
