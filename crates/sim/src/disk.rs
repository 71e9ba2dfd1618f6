//! [`Disk`]: the engines of a machine. They can lose unsynced writes, be slow, hang, fail, and be full.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::env::{Lag, Rng};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use storage::fault::{Call, FaultEngine};
use storage::keys::{self, RangeState};
use storage::{Engine, EngineStats, Engines, Error, Health, MemEngine, Op, Snapshot, Space, WriteBatch};
use tokio::sync::watch;

use crate::time;

/// The disk of a machine. It outlives the process of the node.
pub struct Disk {
    /// The data engine. Readable while the node is stopped too.
    pub data: MemEngine,
    /// The log engine.
    pub log: MemEngine,
    data_faults: FaultEngine,
    log_faults: FaultEngine,
    /// The duration of writes and syncs.
    pub pace: Arc<Pace>,
    syncing: Arc<Mutex<Syncing>>,
    /// See [`Disk::tear_snapshot`].
    tear: Arc<Mutex<Option<u64>>>,
}

/// A copy of a disk.
pub struct DiskCopy {
    data: MemEngine,
    log: MemEngine,
}

/// Syncs of the log in progress.
#[derive(Default)]
struct Syncing {
    /// For each sync, the time when it will be complete, and the durable content from then on.
    pending: VecDeque<(Duration, MemEngine)>,
    /// The durable content until then.
    durable: Option<MemEngine>,
}

impl Syncing {
    /// Removes completed syncs and updates the durable content.
    fn update(&mut self) {
        let now = time::now();
        while let Some(done) = self.pending.iter().rposition(|(until, _)| *until <= now) {
            self.durable = self.pending.drain(..=done).next_back().map(|(_, log)| log);
        }
    }
}

impl Disk {
    /// An empty disk.
    pub fn new(rng: Rng) -> Disk {
        let (data, log) = MemEngine::pair();
        let faults = |engine: &MemEngine| FaultEngine::new(Arc::new(engine.clone()));
        let (data_faults, log_faults) = (faults(&data), faults(&log));
        let pace = Arc::new(Pace::new(rng));
        Disk { data, log, data_faults, log_faults, pace, syncing: Arc::default(), tear: Arc::default() }
    }

    /// The engines for a node.
    pub fn engines(&self) -> Engines {
        let engine = |inner: &FaultEngine, is_data: bool| {
            let log = (!is_data).then(|| (self.log.clone(), self.syncing.clone()));
            Arc::new(Slow { inner: inner.clone(), pace: self.pace.clone(), log, tear: self.tear.clone() })
                as Arc<dyn Engine>
        };
        Engines { data: engine(&self.data_faults, true), log: engine(&self.log_faults, false) }
    }

    /// Loses all writes that were not synced.
    pub fn lose_power(&self) {
        self.data.crash();
        self.log.crash();
    }

    /// Whether the node of this disk would notice, also after a crash, that another node has got back this copy of its disk.
    pub fn reveals(&self, copy: &DiskCopy) -> bool {
        let here = self.log.fork_crashed();
        server::membership::old_copy::is_noticed(&here, &copy.log).expect("engines in memory can be read")
    }

    /// A copy of the durable content.
    pub fn copy(&self) -> DiskCopy {
        DiskCopy { data: self.data.fork_crashed(), log: self.log.fork_crashed() }
    }

    /// Replaces the content with that copy. The process must be stopped.
    pub fn set_back(&self, copy: &DiskCopy) {
        self.data.set_back(&copy.data);
        self.log.set_back(&copy.log);
    }

    /// If a sync of the log is in progress, loses its records and returns true. Then the process must be killed.
    pub fn tear_log(&self) -> bool {
        let mut syncing = std::mem::take(&mut *self.syncing.lock());
        syncing.update();
        match syncing.durable {
            Some(durable) if !syncing.pending.is_empty() => {
                self.log.set_back(&durable);
                true
            }
            _ => false,
        }
    }

    /// Makes a later call of this kind fail, in the log engine or the data engine. After a failed write or sync, the
    /// engine refuses all writes.
    pub fn break_soon(&self, log: bool, call: Call, calls: u64) {
        let engine = if log { &self.log_faults } else { &self.data_faults };
        engine.fail_nth(call, calls, Error::Io("the disk is broken".to_owned()));
    }

    /// Lets this many writes succeed after the next mark of a snapshot's installation, and fails the one after them.
    pub fn tear_snapshot(&self, writes: Option<u64>) {
        *self.tear.lock() = writes;
    }

    /// Cancels failures that have not happened yet.
    pub fn cancel_failures(&self) {
        for engine in [&self.data_faults, &self.log_faults] {
            if engine.failure_pending() {
                engine.heal();
            }
        }
    }

    /// Makes failed engines writable again.
    pub fn heal(&self) {
        self.data_faults.heal();
        self.log_faults.heal();
    }

    /// Fills the disk up to the reserve, or frees space again. Both engines are on one device.
    pub fn set_full(&self, full: bool) {
        for engine in [&self.data, &self.log] {
            engine.set_capacity(full.then_some(0));
        }
    }
}

/// The calls of a disk that do not return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hang {
    /// Writes still reach the page cache.
    Syncs,
    /// As on a frozen file system.
    WritesAndSyncs,
}

/// The greatest duration of calls, in milliseconds.
///
/// No call can block the only thread. So it takes effect at once, and its task waits afterwards ([`Lag`]).
pub struct Pace {
    rng: Rng,
    /// Of a write to the data engine.
    pub apply_ms: AtomicU64,
    /// Of a sync of either engine.
    pub sync_ms: AtomicU64,
    /// The duration of calls for which the node has not waited yet.
    owed_us: AtomicU64,
    hang: watch::Sender<Option<Hang>>,
    /// One of these calls hangs.
    owes_hang: AtomicBool,
}

impl Pace {
    fn new(rng: Rng) -> Pace {
        let (apply_ms, sync_ms, owed_us, hang, owes_hang) = Default::default();
        Pace { rng, apply_ms, sync_ms, owed_us, hang, owes_hang }
    }

    /// Makes calls hang. With `None`, those that hang return.
    pub fn set_hang(&self, hang: Option<Hang>) {
        self.hang.send_replace(hang);
    }

    fn hang_if_due(&self, call: Call) {
        if self.hang.borrow().is_some_and(|hang| call == Call::Sync || hang == Hang::WritesAndSyncs) {
            self.owes_hang.store(true, Ordering::Relaxed);
        }
    }

    /// Draws the duration of a call and adds it to `owed_us`.
    fn spend(&self, ms_max: &AtomicU64) -> Duration {
        let us_max = ms_max.load(Ordering::Relaxed) * 1000;
        if us_max == 0 {
            return Duration::ZERO;
        }
        let took_us = self.rng.below(us_max);
        self.owed_us.fetch_add(took_us, Ordering::Relaxed);
        Duration::from_micros(took_us)
    }
}

impl Lag for Pace {
    fn take(&self) -> Duration {
        Duration::from_micros(self.owed_us.swap(0, Ordering::Relaxed))
    }

    fn take_hang(&self) -> Option<BoxFuture<'static, ()>> {
        if !self.owes_hang.swap(false, Ordering::Relaxed) {
            return None;
        }
        let mut hang = self.hang.subscribe();
        // The node's environment owns the sender, so this never fails.
        Some(Box::pin(async move { drop(hang.wait_for(Option::is_none).await) }))
    }
}

/// An engine whose calls take simulated time.
struct Slow {
    inner: FaultEngine,
    pace: Arc<Pace>,
    /// For the log engine only.
    log: Option<(MemEngine, Arc<Mutex<Syncing>>)>,
    tear: Arc<Mutex<Option<u64>>>,
}

/// The data on a disk as its node sees them.
///
/// # Errors
/// If the disk is broken.
pub fn snapshot_with_blocks(data: &MemEngine) -> storage::Result<Arc<dyn Snapshot>> {
    let swept = storage::SweptEngine::open(Arc::new(data.clone()))?;
    storage::IntentBlocks::open(Arc::new(swept), None)?.snapshot()
}

fn begins_installation(op: Op<'_>) -> bool {
    let Op::Put { space: Space::Local, key, .. } = op else { return false };
    keys::decode_range_state_key(key)
        .is_ok_and(|(range, _)| key == keys::range_state_key(range, RangeState::Replication))
}

/// On average, one of this many writes to the data engine flushes its memtable.
const FLUSH_EVERY: u64 = 200;

impl Slow {
    fn before_write(&self) -> storage::Result<()> {
        self.pace.hang_if_due(Call::Write);
        if self.log.is_none() {
            self.pace.spend(&self.pace.apply_ms);
            if self.pace.rng.below(FLUSH_EVERY) == 0 {
                return self.inner.sync();
            }
        }
        Ok(())
    }
}

impl Engine for Slow {
    fn snapshot(&self) -> storage::Result<Arc<dyn Snapshot>> {
        self.inner.snapshot()
    }

    fn get(&self, space: Space, key: &[u8]) -> storage::Result<Option<Bytes>> {
        self.inner.get(space, key)
    }

    fn get_durable(&self, space: Space, key: &[u8]) -> storage::Result<Option<Bytes>> {
        self.inner.get_durable(space, key)
    }

    fn write(&self, batch: &WriteBatch) -> storage::Result<()> {
        self.before_write()?;
        self.inner.write(batch)
    }

    fn write_reserved(&self, batch: &WriteBatch, sync: bool) -> storage::Result<()> {
        self.before_write()?;
        self.inner.write_reserved(batch, false)?;
        if let Some(writes) = self.tear.lock().take_if(|_| batch.iter().any(begins_installation)) {
            self.inner.fail_nth(Call::Write, writes, Error::Io("the disk is broken".to_owned()));
        }
        if sync { self.sync() } else { Ok(()) }
    }

    fn ingest_ahead(&self, sorted: &storage::sorted::Sorted, span: &base::Span) -> storage::Result<()> {
        self.before_write()?;
        self.pace.hang_if_due(Call::Sync);
        self.pace.spend(&self.pace.sync_ms);
        crate::invariants::note_block(sorted);
        self.inner.ingest_ahead(sorted, span)
    }

    fn sync(&self) -> storage::Result<()> {
        self.pace.hang_if_due(Call::Sync);
        let took = self.pace.spend(&self.pace.sync_ms);
        let Some((log, syncing)) = &self.log else { return self.inner.sync() };
        if took.is_zero() {
            self.inner.sync()?;
            // This one has made the records of slower syncs in progress durable too.
            *syncing.lock() = Syncing::default();
            return Ok(());
        }
        let before = log.fork_crashed();
        self.inner.sync()?;
        let mut syncing = syncing.lock();
        syncing.update();
        if syncing.pending.is_empty() {
            syncing.durable = Some(before);
        }
        syncing.pending.push_back((time::now() + took, log.fork_crashed()));
        Ok(())
    }

    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> storage::Result<u64> {
        self.inner.approximate_size(space, start, end)
    }

    fn checkpoint(&self, path: &Path) -> storage::Result<()> {
        self.inner.checkpoint(path)
    }

    fn health(&self) -> Health {
        self.inner.health()
    }

    fn io_errors(&self) -> u64 {
        self.inner.io_errors()
    }

    fn backlog_percent(&self) -> u8 {
        if self.pace.apply_ms.load(Ordering::Relaxed) > 0 { 60 } else { 0 }
    }

    fn stats(&self) -> EngineStats {
        // Admission control takes a slow data engine for one that falls behind.
        EngineStats { is_stalled: self.pace.apply_ms.load(Ordering::Relaxed) > 0, ..self.inner.stats() }
    }
}
