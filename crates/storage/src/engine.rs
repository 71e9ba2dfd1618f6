//! The interface to an ordered key-value store: [`Engine`], [`Snapshot`], [`Cursor`].
//!
//! *Operations*: atomic writes, consistent snapshots, ordered cursors over a few spaces.
//! *Guarantees*: a batch is visible completely or not at all, and in every snapshot taken after `write` has returned.
//! After a crash the engine contains a prefix of its writes. That prefix contains everything before the last
//! successful [`Engine::sync`], batches are complete, and all spaces of the engine are at the same point.
//! *Not guaranteed*: that writes after the last `sync` survive a crash, or that they do not.
//! *Failure*: after a write or sync that fails with anything but [`Error::DiskFull`](crate::Error::DiskFull), the
//! state of the disk is unknown. The engine is then poisoned: every later call fails, and the node must exit.
//! *Enforced by* the engines themselves; [`crate::conformance`] runs the same checks on all of them.
//!
//! All calls may block on a disk. None is async.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::Timestamp;
use base::thresholds::Threshold;
use bytes::Bytes;

use crate::batch::WriteBatch;
use crate::error::{Error, Result};
use crate::mvcc::Version;
use crate::sorted::{Sorted, SortedWriter};
use crate::stripes::StripeView;

/// A space of keys within an engine. Each space has its own keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Space {
    /// Versions and intents of user keys. In the data engine.
    Mvcc = 0,
    /// State of ranges, by range id (applied state, descriptor, thresholds), and by user key (transaction records,
    /// the index of intents). In the data engine.
    Local = 1,
    /// Raft logs and votes, and the state of the node. In the log engine.
    Log = 2,
    /// Old versions that a sweep has moved out of [`Space::Mvcc`]. In the data engine. Only
    /// [`SweptEngine`](crate::SweptEngine) uses it, and no batch of a range names it. Since cluster version 9.
    Past = 3,
}

impl Space {
    /// Every space.
    pub const ALL: [Space; 4] = [Space::Mvcc, Space::Local, Space::Log, Space::Past];

    /// The name in files and metrics. It never changes.
    pub fn name(self) -> &'static str {
        match self {
            Space::Mvcc => "mvcc",
            Space::Local => "local",
            Space::Log => "log",
            // RocksDB has this column family in each directory, so no release meets one that it does not know.
            Space::Past => "default",
        }
    }

    /// The space with this number.
    pub fn from_u8(number: u8) -> Option<Space> {
        Space::ALL.get(usize::from(number)).copied()
    }
}

/// The two engines of a node.
#[derive(Clone)]
pub struct Engines {
    /// Spaces [`Space::Mvcc`], [`Space::Local`] and [`Space::Past`]: applied data. It is seldom synced, since the Raft
    /// logs replay what a crash loses (T13).
    pub data: Arc<dyn Engine>,
    /// Space [`Space::Log`]: written by one thread, and synced with every batch.
    pub log: Arc<dyn Engine>,
}

/// An ordered key-value store with atomic write batches and snapshots.
pub trait Engine: Send + Sync + 'static {
    /// The current state. Later writes do not change it.
    fn snapshot(&self) -> Result<Arc<dyn Snapshot>>;

    /// Fails if [`Engine::snapshot`] would fail. An engine may know that at less cost.
    fn check_readable(&self) -> Result<()> {
        self.snapshot().map(drop)
    }

    /// The newest version of a user key, as a snapshot taken during this call would show it. `Some(None)`: the key
    /// has no version. `None`: it has an intent, or only a snapshot can tell.
    fn cached_version(&self, _key: &[u8]) -> Result<Option<Option<Version>>> {
        Ok(None)
    }

    /// The current value of a key.
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>>;

    /// The value that a key would have after a crash at this moment. A range reads its applied state this way, to
    /// learn up to where its log may be purged (T13).
    fn get_durable(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>>;

    /// Applies a batch atomically. Later snapshots see it at once. It is durable only after [`Engine::sync`].
    fn write(&self, batch: &WriteBatch) -> Result<()>;

    /// Makes all writes that have returned durable. In the data engine this is expensive, since it flushes memory to
    /// files. In the log engine it costs about one disk flush.
    fn sync(&self) -> Result<()>;

    /// Like [`Engine::write`], but the batch and all writes before it are durable when this returns.
    fn write_synced(&self, batch: &WriteBatch) -> Result<()> {
        self.write(batch)?;
        self.sync()
    }

    /// [`Engine::write`], or with `sync` [`Engine::write_synced`], that may use the reserve of a full disk. For
    /// writes that must succeed: the bound of the clock, without which the node cannot serve reads (T12), and work
    /// that was accepted while there was space. Callers check [`Engine::health`] before they accept more work.
    fn write_reserved(&self, batch: &WriteBatch, sync: bool) -> Result<()> {
        if sync { self.write_synced(batch) } else { self.write(batch) }
    }

    /// [`Engine::write_reserved`] without a sync, for a thread that must not wait. Writes nothing and returns `false`
    /// if it would wait, as in a write stall: the engine delays writes until flushes or compactions have caught up.
    fn write_unless_stalled(&self, batch: &WriteBatch) -> Result<bool> {
        self.write_reserved(batch, false).map(|()| true)
    }

    /// A writer of entries for [`Engine::ingest`].
    fn sorted_writer(&self) -> Box<dyn SortedWriter> {
        Box::new(WriteBatch::new())
    }

    /// Adds the entries, as one [`Engine::write_reserved`] without a sync does. After a success it must not be repeated.
    fn ingest(&self, sorted: &Sorted) -> Result<()> {
        match sorted {
            Sorted::Batch(batch) => self.write_reserved(batch, false),
            Sorted::Files(_) => Err(Error::Corrupt("this engine cannot adopt files".into())),
        }
    }

    /// [`Engine::ingest`] of entries whose user keys all lie in these spans. So caches can keep the other keys.
    fn ingest_within(&self, sorted: &Sorted, _spans: &[base::Span]) -> Result<()> {
        self.ingest(sorted)
    }

    /// [`Engine::ingest`] that saves a flush: the entries may survive a crash that loses earlier writes. This is the one
    /// exception to the rule that a crash leaves a prefix. Later writes never survive without them.
    /// All their user keys lie in the span.
    fn ingest_ahead(&self, sorted: &Sorted, _span: &base::Span) -> Result<()> {
        self.ingest(sorted)
    }

    /// The approximate size of `[start, end)` in bytes, without reading the data. Writes that were not synced may be
    /// missing. Meant for the data engine.
    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64>;

    /// The size of the keys and values in `[start, end)` that [`Engine::approximate_size`] does not know yet. They are
    /// read from memory.
    fn unflushed_size(&self, _space: Space, _start: &[u8], _end: &[u8]) -> Result<u64> {
        Ok(0)
    }

    /// Does one step towards giving the disk space of deleted entries back, which may take seconds. Returns false if
    /// there is nothing to do now: then call it again after some seconds. Reads see no difference.
    fn reclaim(&self) -> Result<bool> {
        Ok(false)
    }

    /// Writes a consistent copy of the current state into a new directory. This is cheap if the file system can link
    /// files.
    fn checkpoint(&self, path: &Path) -> Result<()>;

    /// Whether the engine accepts writes.
    fn health(&self) -> Health;

    /// The first error that has shown that a file of the engine is damaged, since the engine was opened.
    fn damage(&self) -> Option<String> {
        None
    }

    /// How many calls the device has failed since the engine was opened. A lack of memory or of file descriptors does
    /// not count.
    fn io_errors(&self) -> u64 {
        0
    }

    /// How many syncs of its files and directories the device has completed. One write may wait for several. 0 if the
    /// engine does not count them.
    fn device_syncs(&self) -> u64 {
        0
    }

    /// How far compactions are behind the writes: 0 while they keep up, and 100 where the engine begins to stall.
    fn backlog_percent(&self) -> u8 {
        0
    }

    /// Makes the block cache this much smaller than its configured size, because another cache has that memory.
    fn lend_cache(&self, _bytes: usize) {}

    /// Where [`Engine::sorted_writer`] puts its files, if it writes any.
    fn sorted_directory(&self) -> Option<PathBuf> {
        None
    }

    /// Statistics for metrics.
    fn stats(&self) -> EngineStats;
}

/// Whether an engine accepts writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// Writes are accepted.
    Ok,
    /// Writes are refused until there is free space again. Reads and [`Engine::write_reserved`] still work.
    DiskFull,
    /// Half of the reserve is used up too. The rest is for flushes, and for work that frees space.
    ReserveLow,
    /// The engine accepts no more writes in this process.
    Poisoned(String),
}

/// Statistics of an engine, for metrics. Zero if the engine does not have the value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EngineStats {
    /// Size of the files.
    pub disk_bytes: u64,
    /// Size of unflushed writes in memory.
    pub memtable_bytes: u64,
    /// Size of cached blocks.
    pub block_cache_bytes: u64,
    /// The limit of that size.
    pub block_cache_bytes_max: u64,
    /// The estimated number of keys, old versions included.
    pub keys: u64,
    /// Bytes waiting for compaction.
    pub pending_compaction_bytes: u64,
    /// Calls of `write` and `write_synced`.
    pub writes: u64,
    /// Successful syncs.
    pub syncs: u64,
    /// Whether writes are delayed or stopped, so that flushes and compactions can catch up.
    pub is_stalled: bool,
    /// Size of the file system that has the files.
    pub volume_bytes: u64,
    /// Space of that file system that all its files take.
    pub volume_used_bytes: u64,
    /// Space of that file system that this process can still use.
    pub volume_free_bytes: u64,
}

impl EngineStats {
    /// [`EngineStats::volume_free_bytes`], unless the engine has no file system or could not measure it.
    pub fn measured_free_bytes(&self) -> Option<u64> {
        (self.volume_bytes > 0).then_some(self.volume_free_bytes)
    }
}

/// The size of a store in memory that grows with a block cache of `cache_bytes`: a quarter of that, and at most 1 GiB.
/// It is `own` if a test has changed that threshold, or if there is no block cache (0).
pub fn share_of_block_cache(cache_bytes: u64, own: &Threshold<usize>) -> usize {
    let share = (cache_bytes > 0).then_some((cache_bytes / 4).min(1 << 30) as usize);
    own.changed().or(share).unwrap_or(own.get())
}

/// The state of an engine at one moment.
pub trait Snapshot: Send + Sync + 'static {
    /// The value of a key.
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>>;

    /// A cursor over a space. It has no position before the first seek. It keeps the snapshot alive.
    fn cursor(&self, space: Space, options: CursorOptions) -> Result<Box<dyn Cursor>>;

    /// The cache of columns, if the engine has one. A snapshot that changes what another one shows has none.
    fn stripes(&self) -> Option<StripeView<'_>> {
        None
    }
}

/// The bounds of a cursor, and how it will be used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CursorOptions {
    /// Keys below this are not visible.
    pub lower: Vec<u8>,
    /// Keys at or above this are not visible; empty = no bound.
    pub upper: Vec<u8>,
    /// Each seek is only for entries with the prefix of its key ([`crate::keys::mvcc_prefix`]), so the engine can use
    /// filters. After the last such entry the cursor may be at the end or at any later entry. Only for forward seeks
    /// in [`Space::Mvcc`].
    pub point: bool,
    /// Do not change the cache. For long scans of data that will not be read again soon (GC, export).
    pub bypass_cache: bool,
    /// The user reads only at or above this timestamp. So the cursor may leave out a version that a newer one at or
    /// below it hides, and a tombstone at or below it with all older versions. Only in [`Space::Mvcc`].
    pub since: Option<Timestamp>,
    /// A move may fail with [`Error::Io`] rather than pass more deleted entries than this. 0 is no limit. Only in
    /// [`Space::Local`].
    pub skipped_max: u64,
}

impl CursorOptions {
    /// All keys in `[lower, upper)`.
    pub fn within(lower: Vec<u8>, upper: Vec<u8>) -> CursorOptions {
        CursorOptions { lower, upper, ..CursorOptions::default() }
    }

    /// A cursor for reads of single user keys.
    pub fn point() -> CursorOptions {
        CursorOptions { point: true, ..CursorOptions::default() }
    }
}

/// A position in the ordered entries of one space of one snapshot.
///
/// Each move returns whether the cursor is on an entry. [`Cursor::key`] and [`Cursor::value`] may be called only
/// while [`Cursor::valid`] is true, and do not change until the next move.
pub trait Cursor: Send {
    /// Moves to the first entry at or above `key`.
    fn seek(&mut self, key: &[u8]) -> Result<bool>;
    /// Moves to the last entry below `key`.
    fn seek_before(&mut self, key: &[u8]) -> Result<bool>;
    /// Moves to the first entry.
    fn seek_to_first(&mut self) -> Result<bool>;
    /// Moves to the last entry.
    fn seek_to_last(&mut self) -> Result<bool>;
    /// Moves to the next entry. Only while valid.
    fn next(&mut self) -> Result<bool>;
    /// Moves to the previous entry. Only while valid.
    fn prev(&mut self) -> Result<bool>;
    /// Whether the cursor is on an entry.
    fn valid(&self) -> bool;
    /// The key of the entry.
    fn key(&self) -> &[u8];
    /// The value of the entry.
    fn value(&self) -> &[u8];

    /// [`Cursor::next`], then the key and the value. Scans save two dynamic calls for each entry.
    fn next_entry(&mut self) -> Result<Option<(&[u8], &[u8])>> {
        Ok(if self.next()? { Some((self.key(), self.value())) } else { None })
    }
}
