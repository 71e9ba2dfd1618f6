//! [`SpareThreads`]: keeps a node answering when the system refuses further threads, as at `pids.max` or `ulimit -u`.
//!
//! tokio does not report a refusal. It queues the work, and that includes the place of a worker which a
//! [long computation](base::long_polls) has just left. So some threads of its pool sleep until that happens:
//!
//! ```text
//!   enough threads ── a probe waits in the queue, and no thread starts ──► short of threads
//!   the spares sleep ◄── the pool has threads for the spares and a probe ── the spares work; no poll leaves its worker
//! ```

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, TryRecvError};
use std::time::Duration;

use base::long_polls;
use tokio::runtime::Handle;

/// The spares for syncs and other blocking work. There is also one for the place of each worker.
const FOR_BLOCKING_WORK: usize = 4;
/// How long an attempt to get the spares back may hold up the blocking work.
const TRIAL: Duration = Duration::from_millis(10);

/// Threads of a runtime's pool that sleep until the system refuses new ones. They end with this value.
pub struct SpareThreads {
    runtime: Handle,
    count: usize,
    stack_bytes: usize,
    /// A thread sleeps until its sender is dropped. Empty while the process is short of threads.
    sleeping: Vec<Sender<()>>,
    /// This one always sleeps: tokio panics at a refusal if it has no thread besides its workers.
    _anchor: Sender<()>,
    /// The last probe. It is disconnected once it has run.
    probe: Receiver<()>,
}

impl SpareThreads {
    /// The threads that it takes from the pool of a runtime with so many workers.
    pub fn needed_for(workers: usize) -> usize {
        workers + FOR_BLOCKING_WORK + 1
    }

    pub fn new(runtime: Handle, workers: usize, stack_bytes: usize) -> SpareThreads {
        let count = workers + FOR_BLOCKING_WORK;
        let _anchor = put_to_sleep(&runtime);
        let sleeping = (0..count).map(|_| put_to_sleep(&runtime)).collect();
        let probe = send_probe(&runtime);
        SpareThreads { runtime, count, stack_bytes, sleeping, _anchor, probe }
    }

    /// Call it from a thread outside of the runtime, more often than idle threads end.
    pub fn check(&mut self) {
        let is_queued = self.probe.try_recv() == Err(TryRecvError::Empty);
        if self.sleeping.is_empty() {
            if !is_queued {
                self.take_back();
            }
        } else if is_queued && !self.can_start_thread() {
            long_polls::set_short_of_threads(true);
            self.sleeping.clear();
            tracing::warn!(
                "the system refuses further threads, so statements that compute for long fail with 53000; \
                 raise pids.max, TasksMax or `ulimit -u`"
            );
        } else {
            self.probe = send_probe(&self.runtime);
        }
    }

    /// An attempt that fails has used the idle threads, so they do not end either.
    fn take_back(&mut self) {
        let sleeping: Vec<_> = (0..self.count).map(|_| put_to_sleep(&self.runtime)).collect();
        // The pool takes its work in order, so all of these have a thread when the probe runs.
        self.probe = send_probe(&self.runtime);
        if self.probe.recv_timeout(TRIAL) == Err(RecvTimeoutError::Disconnected) {
            self.sleeping = sleeping;
            long_polls::set_short_of_threads(false);
        }
    }

    /// A probe also waits on a busy machine. This tells the two apart.
    fn can_start_thread(&self) -> bool {
        std::thread::Builder::new().stack_size(self.stack_bytes).spawn(|| {}).is_ok()
    }
}

fn put_to_sleep(runtime: &Handle) -> Sender<()> {
    let (wake, woken) = mpsc::channel::<()>();
    drop(runtime.spawn_blocking(move || woken.recv().is_ok()));
    wake
}

fn send_probe(runtime: &Handle) -> Receiver<()> {
    let (ran, has_run) = mpsc::channel::<()>();
    drop(runtime.spawn_blocking(move || drop(ran)));
    has_run
}
