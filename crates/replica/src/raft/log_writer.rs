//! The single writer of the node's log engine.
//!
//! ```text
//!   group 1 ─ append ─┐                        ┌ flushed
//!   group 2 ─ vote  ──┼─► batch ──► write+sync ┼ durable
//!   group 3 ─ append ─┘    ▲                   └ flushed
//!                          └ meanwhile the next batch fills
//! ```
//!
//! While one batch is being synced, the writes of all groups gather in the next one. So a busy node needs one sync for
//! many writes (group commit). The writes of a group keep their order.
//!
//! A commit over several ranges proposes to all of them at once, but their entries arrive here one by one. The writer
//! knows the number of announced entries ([`LogWriter::announce`]) and waits a moment for them, so that they need no
//! sync of their own.
//!
//! *Failure*: a write that arrives here was accepted ([`crate::disk_admission`]) and may use the reserve of a full
//! disk. If the reserve is used up too, the writer waits for free space, since the write did not happen. Any other
//! error is final: all pending and all later writes fail, and the node must stop.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::env::{Blocking, Env};
use parking_lot::{Condvar, Mutex, MutexGuard};
use storage::{Engine, Error, WriteBatch};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::disk_admission::{DISK_FULL_RETRY, Writers};
use crate::metrics::Metrics;
use crate::pending_writes::PendingWrites;

/// Receives the result of a batch. Runs on the writer, so it must be quick and must not block.
pub(crate) type Done = Box<dyn FnOnce(&Result<(), String>) + Send>;

/// Writes the logs and votes of all ranges of a node, with one sync for each batch.
pub(crate) struct LogWriter {
    shared: Arc<Shared>,
    task: Mutex<Option<JoinHandle<()>>>,
}

struct Shared {
    engine: Arc<dyn Engine>,
    queue: Mutex<Queue>,
    /// Wakes a writer that is a thread.
    filled: Condvar,
    /// Wakes a writer that is a task.
    notify: Notify,
    /// The number of proposals handed to Raft, and of those that a sync need not wait for any more.
    announced: AtomicU64,
    arrived: AtomicU64,
    /// How long a sync waits for announced entries at most.
    sync_wait_max: Duration,
    waiting_for_room: Writers,
    pending: PendingWrites,
    metrics: Metrics,
    /// Called with the error after which nothing can be written any more.
    on_failure: Box<dyn Fn(&str) + Send + Sync>,
}

#[derive(Default)]
struct Queue {
    batch: WriteBatch,
    done: Vec<Done>,
    sync: bool,
    closed: bool,
    failed: Option<String>,
}

struct Work {
    batch: WriteBatch,
    done: Vec<Done>,
    sync: bool,
}

impl LogWriter {
    /// Starts the writer: a thread of its own in production, a task in simulation, which has one thread.
    pub(crate) fn start(
        env: &Env,
        engine: Arc<dyn Engine>,
        sync_wait_max: Duration,
        pending: PendingWrites,
        metrics: Metrics,
        on_failure: impl Fn(&str) + Send + Sync + 'static,
    ) -> Arc<LogWriter> {
        let shared = Arc::new(Shared {
            engine,
            queue: Mutex::default(),
            filled: Condvar::new(),
            notify: Notify::new(),
            announced: AtomicU64::new(0),
            arrived: AtomicU64::new(0),
            sync_wait_max,
            waiting_for_room: Writers::default(),
            pending,
            metrics,
            on_failure: Box::new(on_failure),
        });
        let work = shared.clone();
        let task = match env.blocking() {
            Blocking::Pool => {
                let inner = env.clone();
                env.spawn("log-writer", async move { inner.run_blocking(move || work.run_thread()).await })
            }
            Blocking::Inline => {
                let inner = env.clone();
                env.spawn("log-writer", async move { work.run_task(&inner).await })
            }
        };
        Arc::new(LogWriter { shared, task: Mutex::new(Some(task)) })
    }

    /// Adds writes to the next batch. `done` is called when they are written, and durable if `sync` is set.
    pub(crate) fn enqueue(&self, sync: bool, fill: impl FnOnce(&mut WriteBatch), done: Option<Done>) {
        let mut queue = self.shared.queue.lock();
        let refused = match &queue.failed {
            Some(why) => Some(why.clone()),
            None if queue.closed => Some("the log is closed".to_owned()),
            None => None,
        };
        if let Some(why) = refused {
            drop(queue);
            if let Some(done) = done {
                done(&Err(why));
            }
            return;
        }
        fill(&mut queue.batch);
        queue.sync |= sync;
        queue.done.extend(done);
        drop(queue);
        self.shared.filled.notify_one();
        self.shared.notify.notify_one();
    }

    /// An entry that needs a sync will arrive soon. The caller must report it with [`LogWriter::arrived`].
    pub(crate) fn announce(&self) {
        self.shared.announced.fetch_add(1, Ordering::Relaxed);
    }

    /// This many announced entries are in the queue now, or will never arrive.
    pub(crate) fn arrived(&self, count: u64) {
        self.shared.arrived.fetch_add(count, Ordering::Relaxed);
    }

    /// The writers of this node that wait for free space on a full disk.
    pub(crate) fn waiting_for_room(&self) -> &Writers {
        &self.shared.waiting_for_room
    }

    fn close(&self) {
        self.shared.waiting_for_room.close();
        self.shared.queue.lock().closed = true;
        self.shared.filled.notify_one();
        self.shared.notify.notify_one();
    }

    /// Writes what is pending, then stops.
    pub(crate) async fn shutdown(&self) {
        self.close();
        let task = self.task.lock().take();
        if let Some(task) = task {
            // The task has ended, or was cancelled with its runtime. Either way it writes nothing more.
            drop(task.await);
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        // Without a shutdown the thread must end too.
        self.close();
    }
}

impl Shared {
    fn run_thread(&self) {
        loop {
            let work = {
                let mut queue = self.queue.lock();
                while queue.is_idle() && !queue.closed {
                    self.filled.wait(&mut queue);
                }
                if queue.sync {
                    self.wait_for_announced(&mut queue);
                }
                match queue.take() {
                    Some(work) => work,
                    None => return,
                }
            };
            let (write, mut waiting) = (self.pending.begin(), None);
            let mut result = self.write(&work);
            while self.waiting_for_room.must_wait(&result, &mut waiting) {
                self.filled.wait_for(&mut self.queue.lock(), DISK_FULL_RETRY);
                result = self.write(&work);
            }
            write.end(result.is_ok());
            self.finish(work, result);
        }
    }

    /// Waits for entries that are announced already. Entries that are announced meanwhile go with the next sync.
    fn wait_for_announced(&self, queue: &mut MutexGuard<'_, Queue>) {
        let announced = self.announced.load(Ordering::Relaxed);
        let deadline = (Instant::now() + self.sync_wait_max).into_std();
        while self.arrived.load(Ordering::Relaxed) < announced && !queue.closed {
            if self.filled.wait_until(queue, deadline).timed_out() {
                return;
            }
        }
    }

    async fn run_task(&self, env: &Env) {
        loop {
            let (work, closed) = {
                let mut queue = self.queue.lock();
                (queue.take(), queue.closed)
            };
            let Some(work) = work else {
                if closed {
                    return;
                }
                self.notify.notified().await;
                continue;
            };
            let (write, mut waiting) = (self.pending.begin(), None);
            let mut result = self.write(&work);
            while self.waiting_for_room.must_wait(&result, &mut waiting) {
                tokio::time::sleep(DISK_FULL_RETRY).await;
                result = self.write(&work);
            }
            env.catch_up().await;
            write.end(result.is_ok());
            self.finish(work, result);
            // Let the callers run first: their next writes fill the next batch.
            tokio::task::yield_now().await;
        }
    }

    fn write(&self, work: &Work) -> Result<(), Error> {
        if !work.sync {
            return self.engine.write_reserved(&work.batch, false);
        }
        self.metrics.log_batch_bytes.add(work.batch.byte_len() as u64);
        self.metrics.log_syncs.inc();
        let begun = tokio::time::Instant::now();
        let written = self.engine.write_reserved(&work.batch, true);
        self.metrics.log_sync_seconds.observe(begun.elapsed());
        written
    }

    fn finish(&self, work: Work, result: Result<(), Error>) {
        let result = result.map_err(|e| e.to_string());
        if let Err(why) = &result {
            let pending = {
                let mut queue = self.queue.lock();
                queue.failed = Some(why.clone());
                queue.take()
            };
            (self.on_failure)(why);
            for done in work.done.into_iter().chain(pending.into_iter().flat_map(|w| w.done)) {
                done(&result);
            }
            return;
        }
        for done in work.done {
            done(&result);
        }
    }
}

impl Queue {
    fn is_idle(&self) -> bool {
        self.batch.is_empty() && self.done.is_empty()
    }

    fn take(&mut self) -> Option<Work> {
        if self.is_idle() {
            return None;
        }
        Some(Work {
            batch: std::mem::take(&mut self.batch),
            done: std::mem::take(&mut self.done),
            sync: std::mem::take(&mut self.sync),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use storage::{MemEngine, Space};
    use tokio::sync::oneshot;

    use super::*;
    use crate::testing;

    const SYNC_WAIT_MAX: Duration = Duration::from_micros(100);

    fn start(blocking: Blocking, engine: MemEngine) -> (Arc<LogWriter>, Arc<AtomicU64>) {
        start_with(blocking, engine, SYNC_WAIT_MAX)
    }

    fn start_with(
        blocking: Blocking,
        engine: MemEngine,
        sync_wait_max: Duration,
    ) -> (Arc<LogWriter>, Arc<AtomicU64>) {
        let failures = Arc::new(AtomicU64::new(0));
        let seen = failures.clone();
        let env = testing::env(blocking);
        let writer = LogWriter::start(
            &env,
            Arc::new(engine),
            sync_wait_max,
            PendingWrites::default(),
            Metrics::default(),
            move |_| {
                seen.fetch_add(1, Ordering::SeqCst);
            },
        );
        (writer, failures)
    }

    fn put(writer: &LogWriter, key: &[u8], sync: bool) -> oneshot::Receiver<Result<(), String>> {
        let (tx, rx) = oneshot::channel();
        let done: Done = Box::new(move |result| drop(tx.send(result.clone())));
        writer.enqueue(sync, |batch| batch.put(Space::Log, key, b"v"), Some(done));
        rx
    }

    async fn is_durable_when_reported(blocking: Blocking) {
        let engine = MemEngine::new();
        let (writer, _) = start(blocking, engine.clone());
        let waiting: Vec<_> = (0..100u8).map(|i| (i, put(&writer, &[i], true))).collect();
        for (i, told) in waiting {
            assert_eq!(told.await, Ok(Ok(())));
            assert!(engine.get_durable(Space::Log, &[i]).unwrap().is_some());
        }
        assert!(engine.stats().syncs < 100, "a hundred writers share syncs: {:?}", engine.stats());
        writer.shutdown().await;
        assert_eq!(put(&writer, b"late", true).await, Ok(Err("the log is closed".into())));
    }

    #[tokio::test]
    async fn a_writer_thread_syncs_before_it_reports() {
        is_durable_when_reported(Blocking::Pool).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_writer_task_syncs_before_it_reports() {
        is_durable_when_reported(Blocking::Inline).await;
    }

    #[tokio::test]
    async fn a_sync_waits_for_announced_entries() {
        let engine = MemEngine::new();
        let (writer, _) = start_with(Blocking::Pool, engine.clone(), Duration::from_secs(3600));
        writer.announce();
        writer.announce();
        let mut told = put(&writer, b"first", true);
        writer.arrived(1);
        assert!(
            tokio::time::timeout(Duration::from_millis(20), &mut told).await.is_err(),
            "another entry is announced"
        );
        writer.arrived(1);
        assert_eq!(put(&writer, b"second", true).await, Ok(Ok(())));
        assert_eq!(told.await, Ok(Ok(())));
        assert_eq!(engine.stats().syncs, 1);
        writer.shutdown().await;
    }

    #[tokio::test]
    async fn an_announced_entry_that_never_arrives_delays_a_sync_only_briefly() {
        let (writer, _) = start(Blocking::Pool, MemEngine::new());
        writer.announce();
        assert_eq!(put(&writer, b"k", true).await, Ok(Ok(())));
        writer.shutdown().await;
    }

    #[tokio::test]
    async fn a_write_waits_until_a_full_disk_has_space() {
        let engine = MemEngine::new();
        engine.set_capacity(Some(0));
        engine.set_reserve(Some(0));
        let (writer, failures) = start(Blocking::Pool, engine.clone());
        let mut told = put(&writer, b"k", true);
        assert!(tokio::time::timeout(DISK_FULL_RETRY * 2, &mut told).await.is_err());
        engine.set_capacity(None);
        assert_eq!(told.await, Ok(Ok(())));
        assert_eq!(failures.load(Ordering::SeqCst), 0);
        writer.shutdown().await;
    }

    #[tokio::test]
    async fn a_failure_is_final() {
        let engine = MemEngine::new();
        let (writer, failures) = start(Blocking::Pool, engine.clone());
        engine.poison("no more");
        assert!(put(&writer, b"k", true).await.unwrap().is_err());
        assert!(put(&writer, b"l", false).await.unwrap().is_err());
        assert_eq!(failures.load(Ordering::SeqCst), 1);
        writer.shutdown().await;
    }
}
