//! [`History`]: the records of one node.
//!
//! All work on the disk holds the lock of the folder, so a disk that hangs blocks one thread. Whoever waits for the lock
//! or for the work gives up after [`DISK_WAIT_MAX`]. A record leaves its buffer under the same lock, so a read finds it
//! exactly once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::Env;
use base::metrics::Registry;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{Instant, timeout_at};

use crate::block::Period;
use crate::buffer::Buffers;
use crate::folder::{Config, Folder, LastStop};
use crate::query::Query;
use crate::record::Record;
use crate::selection::{Excerpt, Selection};

/// No call waits longer for the disk.
const DISK_WAIT_MAX: Duration = Duration::from_secs(2);

/// The records of one node.
pub struct History {
    env: Env,
    buffers: Arc<Buffers>,
    folder: Option<Arc<Mutex<Folder>>>,
    /// Reads take turns before they wait for the folder, so that a flush waits for one of them at most.
    turn: Mutex<()>,
    /// The last wait was in vain, so nobody waits until the folder is free again.
    is_stuck: AtomicBool,
}

impl History {
    /// The history in a folder. This call does not touch the disk. `has_room` is asked before each write, and may block.
    pub fn new(
        env: Env,
        metrics: &Registry,
        config: Config,
        has_room: impl Fn() -> bool + Send + Sync + 'static,
    ) -> History {
        let folder = Folder::new(config, Box::new(has_room), metrics);
        History { folder: Some(Arc::new(Mutex::new(folder))), ..History::in_memory(env, metrics) }
    }

    /// A history that has only its buffers.
    pub fn in_memory(env: Env, metrics: &Registry) -> History {
        let buffers = Arc::new(Buffers::new(metrics));
        History { env, buffers, folder: None, turn: Mutex::new(()), is_stuck: AtomicBool::new(false) }
    }

    /// Keeps a record. It never waits for the disk: a full buffer drops its oldest records.
    pub fn record(&self, record: Record) {
        self.buffers.push(&record);
    }

    /// The records that match. If the disk does not answer in time, they are those found so far.
    pub async fn read(&self, query: Query) -> Excerpt {
        let (kind, deadline) = (query.kind, Instant::now() + DISK_WAIT_MAX);
        let turn = timeout_at(deadline, self.turn.lock()).await.ok();
        let folder = if turn.is_some() { self.lock(deadline).await } else { None };
        let mut selection = Selection::new(query);
        for entry in self.buffers.entries(kind).iter().rev() {
            if selection.wants(Period::at(entry.at))
                && let Ok(record) = postcard::from_bytes::<Record>(&entry.encoded)
            {
                selection.offer(record, entry.encoded.len());
            }
        }
        let Some(folder) = folder else { return selection.finish(self.folder.is_none()) };
        let selection = Arc::new(parking_lot::Mutex::new(selection));
        // The thread stops when this call has returned, or was cancelled.
        let shared = Arc::downgrade(&selection);
        let has_read = self.run(folder, deadline, move |folder| folder.read(kind, &shared).is_ok()).await;
        selection.lock().finish(has_read == Some(true))
    }

    /// Whether the next [`History::flush`] should not wait for the end of the interval.
    pub fn needs_flush(&self) -> bool {
        self.buffers.is_urgent()
    }

    /// Writes the buffers. What cannot be written now stays in them.
    pub async fn flush(&self) {
        let buffers = self.buffers.clone();
        self.with_folder(move |folder| folder.flush(&buffers)).await;
    }

    /// The last [`History::flush`] of a run. The next run learns whether it has ended cleanly.
    pub async fn close(&self, is_clean: bool) {
        let buffers = self.buffers.clone();
        let closing = self.with_folder(move |folder| {
            folder.flush(&buffers);
            if is_clean {
                folder.mark_stopped();
            }
        });
        closing.await;
    }

    /// How the previous run has ended.
    pub async fn last_stop(&self) -> LastStop {
        self.with_folder(Folder::last_stop).await.unwrap_or(LastStop::Unknown)
    }

    /// Runs other work that needs the same disk, under the same limits of threads and time.
    pub async fn ask_disk<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        self.with_folder(move |_| work()).await
    }

    async fn with_folder<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Folder) -> T + Send + 'static,
    ) -> Option<T> {
        let deadline = Instant::now() + DISK_WAIT_MAX;
        let folder = self.lock(deadline).await?;
        let done = self.run(folder, deadline, work).await;
        self.is_stuck.store(done.is_none(), Ordering::Relaxed);
        done
    }

    async fn lock(&self, deadline: Instant) -> Option<OwnedMutexGuard<Folder>> {
        let folder = self.folder.clone()?;
        let locked = match self.is_stuck.load(Ordering::Relaxed) {
            true => folder.try_lock_owned().ok(),
            false => timeout_at(deadline, folder.lock_owned()).await.ok(),
        };
        self.is_stuck.store(locked.is_none(), Ordering::Relaxed);
        locked
    }

    /// After the deadline the work goes on, and keeps the lock.
    async fn run<T: Send + 'static>(
        &self,
        mut folder: OwnedMutexGuard<Folder>,
        deadline: Instant,
        work: impl FnOnce(&mut Folder) -> T + Send + 'static,
    ) -> Option<T> {
        timeout_at(deadline, self.env.run_blocking(move || work(&mut folder))).await.ok()
    }
}
