//! [`RocksEngine`]: an [`Engine`] on one RocksDB instance.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use rocksdb::{
    Cache, ColumnFamily, DB, ErrorKind, FlushOptions, IngestExternalFileOptions, LiveFile, Range,
    ReadOptions, ReadTier, WriteOptions,
};
use storage::sorted::{Sorted, SortedFile, SortedWriter};
use storage::{Engine, EngineStats, Error, Health, Op, Result, Snapshot, Space, WriteBatch};

use crate::device_syncs::DeviceSyncs;
use crate::disk_space::{DiskSpace, Level};
use crate::error::engine_error;
use crate::newest::Newest;
use crate::reclaim::Garbage;
use crate::small_files::SmallFiles;
use crate::sorted_files::FileWriter;

/// Above all keys of the spaces Local and Log.
const UNUSED_KEY: &[u8] = &[0xff; 8];

/// Ingested files fill no memtable. After this many the instance is flushed, so that their log entries can be purged
/// before the log instance compacts them.
const FLUSH_EVERY_INGESTIONS: u64 = 8;

/// How an instance makes writes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// It flushes the memtables of all column families together. There is no write-ahead log.
    Flush,
    /// It uses the write-ahead log. Each record is synced before the next one is written, so only the last record can
    /// be torn (see `log_tail`).
    Log,
}

/// One RocksDB instance. All clones are the same instance. It is closed when the last clone, snapshot or cursor is
/// dropped.
#[derive(Clone)]
pub struct RocksEngine {
    shared: Arc<Shared>,
    /// Not in `shared`, which a snapshot keeps alive.
    newest: Arc<Newest>,
    /// With its configured size. Only the data engine lends from it.
    block_cache: Option<(Cache, usize)>,
}

pub(crate) struct Shared {
    pub db: DB,
    durability: Durability,
    spaces: Vec<Space>,
    pub disk_space: DiskSpace,
    /// The options of a [`FileWriter`].
    pub sorted_format: rocksdb::Options,
    garbage: Garbage,
    small_files: SmallFiles,
    poisoned: OnceLock<String>,
    /// See [`Engine::damage`].
    damage: OnceLock<String>,
    io_errors: AtomicU64,
    ingestions: AtomicU64,
    writes: AtomicU64,
    syncs: AtomicU64,
    device_syncs: DeviceSyncs,
    /// The calls of [`Shared::stopping_writers`] in progress.
    stopping_writers: AtomicU64,
    /// Released after `db` is closed.
    _lock: Arc<File>,
}

impl Shared {
    pub fn column_family(&self, space: Space) -> Result<&ColumnFamily> {
        self.db
            .cf_handle(space.name())
            .ok_or_else(|| Error::Corrupt(format!("this engine has no space {}", space.name())))
    }

    /// A number that RocksDB reports for a space; 0 if the instance lacks it.
    pub fn property(&self, space: Space, name: &str) -> u64 {
        let family = self.db.cf_handle(space.name());
        family.and_then(|family| self.db.property_int_value_cf(family, name).ok().flatten()).unwrap_or(0)
    }

    pub fn check(&self) -> Result<()> {
        match self.poisoned.get() {
            Some(why) => Err(Error::Poisoned(why.clone())),
            None => Ok(()),
        }
    }

    /// Runs work that syncs while it is first in RocksDB's queue of writers. RocksDB does not count that as a stall,
    /// so it would let a write wait that must not.
    fn stopping_writers<T>(&self, work: impl FnOnce() -> T) -> T {
        self.stopping_writers.fetch_add(1, Ordering::Relaxed);
        let result = work();
        self.stopping_writers.fetch_sub(1, Ordering::Relaxed);
        result
    }

    /// Converts an error, and remembers it if a file is damaged or cannot be read.
    pub fn error(&self, e: &dyn AsRef<str>) -> Error {
        let error = engine_error(e);
        if let Error::Corrupt(why) = &error {
            self.damage.get_or_init(|| why.clone());
        } else if e.as_ref().contains("Input/output error") {
            self.io_errors.fetch_add(1, Ordering::Relaxed);
        }
        error
    }

    /// Converts the error of a failed write or sync, and makes the engine unusable if it must be.
    fn failed(&self, e: &rocksdb::Error) -> Error {
        let error = self.error(e);
        if error.poisons() {
            let why = self.poisoned.get_or_init(|| error.to_string());
            tracing::error!(path = %self.db.path().display(), why, "storage failed: the node must stop");
        } else {
            self.disk_space.update();
        }
        error
    }
}

/// By default RocksDB counts each comparison and each step of this thread. Nothing reads these counters. The library
/// that `cargo xtask` compiles does not have them.
pub(crate) fn stop_counting() {
    rocksdb::perf::set_perf_stats(rocksdb::perf::PerfStatsLevel::Disable);
}

impl RocksEngine {
    pub(crate) fn new(
        (db, device_syncs): (DB, DeviceSyncs),
        durability: Durability,
        spaces: Vec<Space>,
        disk_space: DiskSpace,
        sorted_format: rocksdb::Options,
        small_files: SmallFiles,
        lock: Arc<File>,
    ) -> RocksEngine {
        let engine = RocksEngine {
            shared: Arc::new(Shared {
                db,
                durability,
                spaces,
                disk_space,
                sorted_format,
                garbage: Garbage::default(),
                small_files,
                poisoned: OnceLock::new(),
                damage: OnceLock::new(),
                io_errors: AtomicU64::new(0),
                ingestions: AtomicU64::new(0),
                writes: AtomicU64::new(0),
                syncs: AtomicU64::new(0),
                device_syncs,
                stopping_writers: AtomicU64::new(0),
                _lock: lock,
            }),
            newest: Arc::default(),
            block_cache: None,
        };
        engine.shared.garbage.recall(&engine.shared);
        engine
    }

    /// Enables [`Engine::lend_cache`] for a block cache of this size.
    pub(crate) fn with_block_cache(mut self, cache: Cache, bytes: usize) -> RocksEngine {
        self.block_cache = Some((cache, bytes));
        self
    }

    /// See [`Engine::damage`].
    pub(crate) fn set_damage(&self, why: &str) {
        self.shared.damage.get_or_init(|| why.to_owned());
    }

    /// Compacts a whole space. For tests and measurements.
    pub fn compact(&self, space: Space) -> Result<()> {
        let cf = self.shared.column_family(space)?;
        self.newest.release();
        // Also the files of the last level. Otherwise RocksDB may still rewrite them by itself later.
        let mut options = rocksdb::CompactOptions::default();
        options.set_bottommost_level_compaction(rocksdb::BottommostLevelCompaction::Force);
        self.shared.db.compact_range_cf_opt(cf, None::<&[u8]>, None::<&[u8]>, &options);
        Ok(())
    }

    /// The directory of the instance.
    pub(crate) fn path(&self) -> &Path {
        self.shared.db.path()
    }

    /// The SST files that are in use.
    pub(crate) fn tables(&self) -> Result<Vec<LiveFile>> {
        self.shared.db.live_files().map_err(|e| self.shared.error(&e))
    }

    /// Whether a compaction that RocksDB has not chosen itself may start now.
    pub(crate) fn may_compact(&self) -> bool {
        // A compaction needs room for its output, and must not read a damaged file: its failure would end all writes.
        let has_room = matches!(self.health(), Health::Ok | Health::DiskFull);
        has_room && self.damage().is_none() && !self.stats().is_stalled
    }

    /// Rewrites the files with the keys between two bounds, which are inclusive.
    pub(crate) fn compact_span(
        &self,
        space: Space,
        first: Option<Vec<u8>>,
        last: Option<Vec<u8>>,
    ) -> Result<()> {
        let mut options = rocksdb::CompactOptions::default();
        options.set_exclusive_manual_compaction(false);
        // A file may reach the last level as it is, with its marks and its key.
        options.set_bottommost_level_compaction(rocksdb::BottommostLevelCompaction::ForceOptimized);
        self.shared.db.compact_range_cf_opt(self.shared.column_family(space)?, first, last, &options);
        self.newest.release();
        Ok(())
    }

    /// Replaces the write-ahead log by a new file, which also lengthens the manifest.
    pub(crate) fn begin_new_log(&self) -> Result<()> {
        let shared = &*self.shared;
        let space = if shared.durability == Durability::Log { Space::Log } else { Space::Local };
        // A flush keeps an empty log, as that of the data instance always is. So it gets a record that changes nothing.
        let mut options = WriteOptions::default();
        options.set_sync(true);
        let family = shared.column_family(space)?;
        shared.stopping_writers(|| {
            shared.db.delete_cf_opt(family, UNUSED_KEY, &options).map_err(|e| shared.failed(&e))?;
            self.flush()
        })
    }

    /// Returns whether the batch is written. It always is, if the call `may_wait` for the end of a write stall.
    fn write_unchecked(&self, batch: &WriteBatch, may_wait: bool) -> Result<bool> {
        let shared = &*self.shared;
        stop_counting();
        // RocksDB's encoding of an operation is at most a few bytes longer than that of [`WriteBatch`].
        let mut out = rocksdb::WriteBatch::with_capacity_bytes(batch.byte_len() + 8 * batch.len() + 16);
        let mut families = [None; Space::ALL.len()];
        let mut family = |space: Space| -> Result<&ColumnFamily> {
            match &mut families[space as usize] {
                Some(family) => Ok(*family),
                unknown => Ok(*unknown.insert(shared.column_family(space)?)),
            }
        };
        for op in batch.iter() {
            match op {
                Op::Put { space, key, value } => out.put_cf(family(space)?, key, value),
                Op::Delete { space, key } => out.delete_cf(family(space)?, key),
                Op::DeleteRange { space, start, end } => out.delete_range_cf(family(space)?, start, end),
            }
        }
        let mut options = WriteOptions::default();
        match shared.durability {
            Durability::Flush => options.disable_wal(true),
            Durability::Log => options.set_sync(true),
        }
        options.set_no_slowdown(!may_wait);
        match shared.db.write_opt(out, &options) {
            Err(e) if !may_wait && e.kind() == ErrorKind::Incomplete => return Ok(false),
            written => written.map_err(|e| shared.failed(&e))?,
        }
        self.newest.release();
        shared.garbage.note(shared, batch, shared.durability == Durability::Log);
        shared.writes.fetch_add(1, Ordering::Relaxed);
        if shared.durability == Durability::Log {
            shared.syncs.fetch_add(1, Ordering::Relaxed);
        }
        Ok(true)
    }

    /// Writes the memtables to files. The write-ahead log that they needed is deleted then.
    fn flush(&self) -> Result<()> {
        let shared = &*self.shared;
        let mut options = FlushOptions::default();
        options.set_wait(true);
        let families =
            shared.spaces.iter().map(|space| shared.column_family(*space)).collect::<Result<Vec<_>>>()?;
        shared.db.flush_cfs_opt(&families, &options).map_err(|e| shared.failed(&e))
    }

    /// Returns whether there were files to join.
    fn join_small_files(&self) -> Result<bool> {
        // It frees no space, so it must not use the reserve.
        if self.shared.disk_space.is_full() {
            return Ok(false);
        }
        let Some((first, last)) = self.shared.small_files.next(&self.shared)? else { return Ok(false) };
        self.compact_span(Space::Mvcc, Some(first), Some(last))?;
        Ok(true)
    }

    fn int_property(&self, name: &str) -> u64 {
        self.shared.spaces.iter().map(|space| self.shared.property(*space, name)).sum()
    }
}

impl Engine for RocksEngine {
    fn snapshot(&self) -> Result<Arc<dyn Snapshot>> {
        self.shared.check()?;
        Ok(self.newest.snapshot(&self.shared))
    }

    fn check_readable(&self) -> Result<()> {
        self.shared.check()
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        let shared = &*self.shared;
        shared.check()?;
        let found =
            shared.db.get_pinned_cf(shared.column_family(space)?, key).map_err(|e| shared.error(&e))?;
        Ok(found.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn get_durable(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        let shared = &*self.shared;
        shared.check()?;
        let mut options = ReadOptions::default();
        match shared.durability {
            // Skip the memtables. Flushed files are synced before they are visible.
            Durability::Flush => options.set_read_tier(ReadTier::Persisted),
            // Every write is synced before it is visible.
            Durability::Log => {}
        }
        let cf = shared.column_family(space)?;
        let found = shared.db.get_pinned_cf_opt(cf, key, &options).map_err(|e| shared.error(&e))?;
        Ok(found.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn write(&self, batch: &WriteBatch) -> Result<()> {
        self.shared.check()?;
        self.shared.disk_space.check(batch.byte_len())?;
        self.write_unchecked(batch, true).map(drop)
    }

    fn sync(&self) -> Result<()> {
        let shared = &*self.shared;
        shared.check()?;
        match shared.durability {
            Durability::Log => shared.db.flush_wal(true).map_err(|e| shared.failed(&e))?,
            Durability::Flush => self.flush()?,
        }
        shared.syncs.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn write_synced(&self, batch: &WriteBatch) -> Result<()> {
        self.write(batch)?;
        match self.shared.durability {
            Durability::Flush => self.sync(),
            Durability::Log => Ok(()),
        }
    }

    fn write_reserved(&self, batch: &WriteBatch, sync: bool) -> Result<()> {
        self.shared.check()?;
        self.write_unchecked(batch, true)?;
        match self.shared.durability {
            Durability::Flush if sync => self.sync(),
            _ => Ok(()),
        }
    }

    fn write_unless_stalled(&self, batch: &WriteBatch) -> Result<bool> {
        self.shared.check()?;
        if self.shared.stopping_writers.load(Ordering::Relaxed) > 0 {
            return Ok(false);
        }
        self.write_unchecked(batch, false)
    }

    fn sorted_writer(&self) -> Box<dyn SortedWriter> {
        Box::new(FileWriter::new(self.shared.clone()))
    }

    fn ingest(&self, sorted: &Sorted) -> Result<()> {
        if matches!(sorted, Sorted::Files(_)) {
            // The files are durable at once, and a crash must leave a prefix of all writes.
            self.sync()?;
        }
        self.ingest_ahead(sorted, &base::Span::all())
    }

    /// RocksDB flushes by itself if a memtable has keys between those of the files.
    fn ingest_ahead(&self, sorted: &Sorted, _span: &base::Span) -> Result<()> {
        let files = match sorted {
            Sorted::Batch(batch) => return self.write_reserved(batch, false),
            Sorted::Files(files) => files.iter().map(SortedFile::path).collect(),
        };
        let shared = &*self.shared;
        shared.check()?;
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        let family = shared.column_family(Space::Mvcc)?;
        let ingested =
            shared.stopping_writers(|| shared.db.ingest_external_file_cf_opts(family, &options, files));
        ingested.map_err(|e| shared.failed(&e))?;
        self.newest.release();
        if (shared.ingestions.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(FLUSH_EVERY_INGESTIONS) {
            match self.flush() {
                Err(error) if error.poisons() => return Err(error),
                // The files are ingested, so a full disk must not make the caller repeat that.
                _ => {}
            }
        }
        shared.writes.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Counts only files, not the writes that are not flushed yet.
    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        self.shared.check()?;
        let cf = self.shared.column_family(space)?;
        let range = Range::new(start, end);
        Ok(self.shared.db.get_approximate_sizes_cf(cf, &[range]).iter().sum())
    }

    fn unflushed_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        let shared = &*self.shared;
        shared.check()?;
        stop_counting();
        let mut options = ReadOptions::default();
        options.set_read_tier(ReadTier::Memtable);
        options.set_total_order_seek(true);
        if !end.is_empty() {
            options.set_iterate_upper_bound(end);
        }
        let mut entries = shared.db.raw_iterator_cf_opt(shared.column_family(space)?, options);
        entries.seek(start);
        let mut bytes = 0;
        while let Some((key, value)) = entries.item() {
            bytes += (key.len() + value.len()) as u64;
            entries.next();
        }
        entries.status().map_err(|e| shared.error(&e))?;
        Ok(bytes)
    }

    fn reclaim(&self) -> Result<bool> {
        let shared = &*self.shared;
        if !self.may_compact() {
            return Ok(false);
        }
        let Some(slice) = shared.garbage.next(shared, || self.flush())? else {
            return self.join_small_files();
        };
        let (first, last) = slice.bounds();
        self.compact_span(slice.space, first, last)?;
        Ok(true)
    }

    fn checkpoint(&self, path: &Path) -> Result<()> {
        self.shared.check()?;
        rocksdb::checkpoint::Checkpoint::new(&self.shared.db)
            .and_then(|checkpoint| checkpoint.create_checkpoint(path))
            .map_err(|e| engine_error(&e))
    }

    fn health(&self) -> Health {
        // A node calls this regularly. So files that a compaction has replaced are deleted also without a write.
        self.newest.release();
        match self.shared.poisoned.get() {
            Some(why) => Health::Poisoned(why.clone()),
            None => match self.shared.disk_space.update() {
                Level::Ample => Health::Ok,
                Level::Full => Health::DiskFull,
                Level::Low => Health::ReserveLow,
            },
        }
    }

    fn damage(&self) -> Option<String> {
        self.shared.damage.get().cloned()
    }

    fn io_errors(&self) -> u64 {
        self.shared.io_errors.load(Ordering::Relaxed)
    }

    fn device_syncs(&self) -> u64 {
        self.shared.device_syncs.count()
    }

    fn backlog_percent(&self) -> u8 {
        let spaces = self.shared.spaces.iter();
        // A damaged instance is not compacted, so slower writes would not help.
        let backlog = spaces.map(|space| crate::backlog::percent(&self.shared, *space)).max();
        backlog.filter(|_| self.damage().is_none()).unwrap_or(0)
    }

    fn lend_cache(&self, bytes: usize) {
        if let Some((cache, configured_bytes)) = &self.block_cache {
            cache.clone().set_capacity(configured_bytes - bytes.min(configured_bytes / 2));
        }
    }

    fn sorted_directory(&self) -> Option<PathBuf> {
        Some(self.path().join(crate::sorted_files::DIRECTORY))
    }

    fn stats(&self) -> EngineStats {
        let cache = |property: &str| {
            let cf = self.shared.column_family(self.shared.spaces[0]).ok()?;
            self.shared.db.property_int_value_cf(cf, property).ok().flatten()
        };
        let volume = self.shared.disk_space.volume();
        EngineStats {
            volume_bytes: volume.total_bytes,
            volume_used_bytes: volume.used_bytes,
            volume_free_bytes: volume.available_bytes,
            is_stalled: self.int_property("rocksdb.is-write-stopped") > 0
                || self.int_property("rocksdb.actual-delayed-write-rate") > 0,
            disk_bytes: self.int_property("rocksdb.total-sst-files-size"),
            memtable_bytes: self.int_property("rocksdb.cur-size-all-mem-tables"),
            // All column families share the cache, so each of them reports the usage of all.
            block_cache_bytes: cache("rocksdb.block-cache-usage").unwrap_or(0),
            block_cache_bytes_max: cache("rocksdb.block-cache-capacity").unwrap_or(0),
            keys: self.int_property("rocksdb.estimate-num-keys"),
            pending_compaction_bytes: self.int_property("rocksdb.estimate-pending-compaction-bytes"),
            writes: self.shared.writes.load(Ordering::Relaxed),
            syncs: self.shared.syncs.load(Ordering::Relaxed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sn4_each_sync_of_the_log_counts_and_none_of_the_data() {
        let directory = tempfile::TempDir::new().unwrap();
        let engines = crate::open(directory.path(), &crate::Options::default()).unwrap();
        let syncs_of_write = |engine: &RocksEngine, space| {
            let (mut batch, before) = (WriteBatch::new(), engines.log.device_syncs());
            batch.put(space, b"k", b"v");
            engine.write_synced(&batch).unwrap();
            engines.log.device_syncs() - before
        };
        engines.log.begin_new_log().unwrap();
        assert!(syncs_of_write(&engines.log, Space::Log) > 1, "the file and its directory");
        assert_eq!(syncs_of_write(&engines.log, Space::Log), 1);
        assert_eq!(syncs_of_write(&engines.data, Space::Local), 0);
    }

    #[test]
    fn a_flush_makes_up_for_the_postponed_sync_of_the_directory() {
        let directory = tempfile::TempDir::new().unwrap();
        let engine = crate::open(directory.path(), &crate::Options::default()).unwrap().data;
        let mut batch = WriteBatch::new();
        batch.put(Space::Local, b"k", b"v");
        engine.write_synced(&batch).unwrap();
        let before = engine.device_syncs();
        engine.write_synced(&batch).unwrap();
        assert_eq!(engine.device_syncs() - before, 4, "the directory, the file, the directory, the manifest");
    }

    #[test]
    fn a_write_that_must_not_wait_is_refused_while_a_new_log_begins() {
        let directory = tempfile::TempDir::new().unwrap();
        let engine = crate::open(directory.path(), &crate::Options::default()).unwrap().data;
        let mut batch = WriteBatch::new();
        batch.put(Space::Local, b"k", b"v");
        let is_refused_once = || {
            std::thread::scope(|scope| {
                let renewal = scope.spawn(|| engine.begin_new_log().unwrap());
                let mut writes = std::iter::from_fn(|| (!renewal.is_finished()).then_some(&batch));
                writes.any(|batch| !engine.write_unless_stalled(batch).unwrap())
            })
        };
        assert!((0..10).any(|_| is_refused_once()));
        assert!(engine.write_unless_stalled(&batch).unwrap());
    }

    #[test]
    fn the_backlog_rises_evenly_before_a_stall() {
        let directory = tempfile::TempDir::new().unwrap();
        let engine = crate::open(directory.path(), &crate::Options::default()).unwrap().data;
        let family = engine.shared.column_family(Space::Local).unwrap();
        engine.shared.db.set_options_cf(family, &[("disable_auto_compactions", "true")]).unwrap();
        let mut batch = WriteBatch::new();
        batch.put(Space::Local, b"k", b"v");
        let backlog = [16, 6, 6].map(|files| {
            (0..files).for_each(|_| engine.write_synced(&batch).unwrap());
            engine.backlog_percent()
        });
        assert_eq!(backlog, [0, 25, 50]);
        engine.compact(Space::Local).unwrap();
        assert_eq!(engine.backlog_percent(), 0);
    }

    #[test]
    fn a_write_that_must_not_wait_is_refused_during_a_stall() {
        let directory = tempfile::TempDir::new().unwrap();
        let engine = crate::open(directory.path(), &crate::Options::default()).unwrap().data;
        let put = |value: &[u8]| {
            let mut batch = WriteBatch::new();
            batch.put(Space::Local, b"k", value);
            engine.write_unless_stalled(&batch).unwrap()
        };
        let get = || engine.get(Space::Local, b"k").unwrap().unwrap();
        let stop_at = |files| {
            let family = engine.shared.column_family(Space::Local).unwrap();
            engine.shared.db.set_options_cf(family, &[("level0_stop_writes_trigger", files)]).unwrap();
        };
        assert!(put(b"first"));
        engine.sync().unwrap();

        // One file starts no compaction, so this stall lasts.
        stop_at("1");
        assert!(engine.stats().is_stalled);
        assert!(!put(b"second"));
        assert_eq!((get(), engine.health()), ("first".into(), Health::Ok));

        stop_at("36");
        assert!(put(b"third"));
        assert_eq!(get(), "third");
    }
}
