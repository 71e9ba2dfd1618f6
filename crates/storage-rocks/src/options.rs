//! The options of the RocksDB instances, and the reasons for them.

use std::sync::Arc;

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ColumnFamilyDescriptor, DBCompressionType, DBRecoveryMode,
    LogLevel, SliceTransform,
};
use storage::Space;
use storage::keys::{self, SUFFIX_LEN};

use crate::backlog;
use crate::device_syncs::DeviceSyncs;
use crate::directory_syncs::holdfast_postponing_env;
use crate::disk_space::{FreeBytes, free_bytes};
use crate::encryption::StoreKeys;
use crate::encryption::file_system::encrypt;
use crate::encryption::keyring::Keyring;
use crate::engine::Durability;

/// No table file is larger. A deleted range or an old key rewrites whole files.
const FILE_BYTES_MAX: u64 = 128 << 20;
/// A shard of the cache must hold several of the log's largest blocks. Otherwise a start reads them for each range.
const CACHE_SHARD_BYTES: usize = 32 << 20;
/// The filter of a memtable is allocated at once, also on an idle node.
const MEMTABLE_FILTER_BYTES_MAX: f64 = 4e6;

/// Options of the storage engines. The defaults are for a node with a few gigabytes of memory.
#[derive(Clone)]
pub struct Options {
    /// Create the engines if they do not exist. Without this, a directory without the engines' files is refused.
    pub create: bool,
    /// Size of the block cache, which both instances share. It holds data blocks, indexes and filters. Memory is
    /// allocated as blocks are read.
    pub cache_bytes: usize,
    /// Size of the data instance's unflushed writes at which they are flushed. A larger value gives fewer and larger
    /// files, and more log to replay after a crash.
    pub data_memtable_bytes: usize,
    /// The same for the log instance.
    pub log_memtable_bytes: usize,
    /// The maximum number of open files of the data instance.
    pub max_open_files: i32,
    /// How many compactions of the data instance run at once. The log instance has one more thread.
    pub compaction_threads: u16,
    /// Compress the last level with zstd. The files are about a third smaller than with lz4, and several times slower
    /// to read.
    pub bottommost_zstd: bool,
    /// With less free space than this on the device, writes are refused, and reads continue. More is kept free
    /// if the compactions are larger or more than by default.
    pub free_bytes_min: u64,
    /// The function that returns the free space.
    pub free_bytes: FreeBytes,
    /// What is known to be damaged in the data instance. Then it is not compacted: a compaction that reads the damaged
    /// file would fail, and end all writes.
    pub damage: Option<String>,
    /// The keys of an encrypted directory. With them, a new directory is encrypted.
    pub keys: Option<StoreKeys>,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            create: true,
            cache_bytes: 256 << 20,
            data_memtable_bytes: 32 << 20,
            log_memtable_bytes: 16 << 20,
            max_open_files: 1000,
            compaction_threads: 2,
            bottommost_zstd: false,
            free_bytes_min: 256 << 20,
            free_bytes: free_bytes(),
            damage: None,
            keys: None,
        }
    }
}

impl Options {
    pub(crate) fn cache(&self) -> Cache {
        let mut options = crate::block_memory::cache_options();
        options.set_capacity(self.cache_bytes);
        options.set_num_shard_bits((self.cache_bytes / CACHE_SHARD_BYTES).clamp(1, 64).ilog2() as i32);
        Cache::new_lru_cache_opts(&options)
    }

    /// The free space below which writes are refused, on a device of this size. It is room for all compactions at
    /// once. But a small device has too little data for so many, and keeps at most 2 % for them.
    pub(crate) fn reserve_bytes(&self, volume_bytes: u64) -> u64 {
        let compactions = u64::from(self.compaction_threads) * self.compaction_bytes();
        self.free_bytes_min.max(compactions.min(volume_bytes / 50))
    }

    /// The size of the files that compactions write.
    pub(crate) fn file_bytes(&self) -> u64 {
        FILE_BYTES_MAX.min(self.data_memtable_bytes as u64)
    }

    fn compaction_bytes(&self) -> u64 {
        4 * self.file_bytes()
    }

    /// How many flushes and compactions of an instance run at once.
    fn jobs(&self, durability: Durability) -> (u16, u16) {
        match durability {
            Durability::Flush => (if self.compaction_threads >= 4 { 2 } else { 1 }, self.compaction_threads),
            Durability::Log => (1, 1),
        }
    }

    /// Sizes the pools of the process for the jobs of both instances, so that the log never waits for a thread.
    pub(crate) fn start_threads(&self) {
        let [data, log] = [Durability::Flush, Durability::Log].map(|durability| self.jobs(durability));
        let mut env = crate::disk_reads::env();
        env.set_high_priority_background_threads(i32::from(data.0 + log.0));
        env.set_background_threads(i32::from(data.1 + log.1));
    }

    /// The options of a whole instance.
    pub(crate) fn instance(
        &self,
        durability: Durability,
        create: bool,
        keyring: Option<&Arc<Keyring>>,
        syncs: &DeviceSyncs,
    ) -> Result<rocksdb::Options, rocksdb::Error> {
        // This option has no setter. RocksDB must not flush by itself when it closes: a clean stop syncs explicitly,
        // and any other stop counts as a crash.
        let mut base = rocksdb::Options::default();
        let mut options = base.get_options_from_string("avoid_flush_during_shutdown=true")?;
        let (flushes, compactions) = self.jobs(durability);
        let jobs = format!("max_background_flushes={flushes};max_background_compactions={compactions}");
        options = options.get_options_from_string(jobs)?;
        if keyring.is_some() {
            // Nothing else makes RocksDB replace the manifest of an open instance, which a rotation of keys needs.
            let renewal = "max_manifest_file_size=1;max_manifest_space_amp_pct=50";
            options = options.get_options_from_string(renewal)?;
        }
        // SAFETY: each environment is new, and goes to one owner.
        unsafe {
            let env = match durability {
                Durability::Flush => holdfast_postponing_env(syncs.raw_env()),
                Durability::Log => syncs.raw_env(),
            };
            match keyring {
                Some(keyring) => encrypt(&mut options, keyring, env),
                None => options.set_env(&rocksdb::Env::from_raw(env)),
            }
        }
        options.create_if_missing(create);
        options.create_missing_column_families(create);
        options.set_paranoid_checks(true);
        // Threads must not share a compaction. RocksDB would divide it at a shortened key of an index, which may lie
        // between two versions of a user key and lack their prefix. Within a range deletion that key becomes the bound
        // of a file, and a point cursor then misses the versions behind it.
        options.set_max_subcompactions(1);
        options.set_max_open_files(match durability {
            Durability::Flush => self.max_open_files,
            Durability::Log => 64,
        });
        // No periodic work may run while the node is idle.
        options.set_stats_dump_period_sec(0);
        options.set_stats_persist_period_sec(0);
        options.set_log_level(LogLevel::Warn);
        options.set_keep_log_file_num(4);
        options.set_max_log_file_size(4 << 20);
        // Write large files back continuously. A single burst would delay a sync of the log.
        options.set_bytes_per_sync(1 << 20);
        match durability {
            Durability::Flush => options.set_atomic_flush(true),
            // Only the last record may be torn, and `log_tail` has already cut it off. Any other damage concerns
            // acknowledged writes.
            Durability::Log => {
                options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
                options.set_track_and_verify_wals_in_manifest(true);
                options.set_wal_bytes_per_sync(0);
            }
        }
        Ok(options)
    }

    /// The column family of a space.
    pub(crate) fn column_family(
        &self,
        space: Space,
        cache: &Cache,
    ) -> Result<ColumnFamilyDescriptor, rocksdb::Error> {
        Ok(ColumnFamilyDescriptor::new(space.name(), self.family(space, cache)?))
    }

    /// The options of the column family of a space.
    pub(crate) fn family(&self, space: Space, cache: &Cache) -> Result<rocksdb::Options, rocksdb::Error> {
        let mut table = BlockBasedOptions::default();
        table.set_block_cache(cache);
        table.set_format_version(6);
        table.set_block_size(16 << 10);
        table.set_cache_index_and_filter_blocks(true);
        table.set_cache_index_and_filter_blocks_with_high_priority(true);
        table.set_pin_l0_filter_and_index_blocks_in_cache(true);
        table.set_optimize_filters_for_memory(true);

        // The blocks of a file leave the cache when a compaction replaces it. Otherwise steady writes fill a cache of
        // any size with blocks that cannot be read again. This option has no setter.
        let mut options =
            rocksdb::Options::default().get_options_from_string("uncache_aggressiveness=1000")?;
        if matches!(space, Space::Local | Space::Log) {
            // Each log entry is written next to the last one of its range, and so is its applied state. The memtable
            // remembers that place for each range and kind of key, and needs no search. This option has no setter.
            options =
                options.get_options_from_string("memtable_insert_with_hint_prefix_extractor=capped:10")?;
        }
        if space != Space::Log {
            // After each deletion of a span, the next read sorts all such deletions in the memtable again. They are too
            // small to fill it, and each dropped table and each block of intents makes one.
            options = options.get_options_from_string("memtable_max_range_deletions=1000")?;
        }
        options.set_compression_type(DBCompressionType::Lz4);
        options.set_level_compaction_dynamic_level_bytes(true);
        options.set_max_write_buffer_number(3);
        options.set_disable_auto_compactions(self.damage.is_some() && space != Space::Log);
        options.set_level_zero_slowdown_writes_trigger(backlog::STALL_FILES as i32);
        options.set_level_zero_stop_writes_trigger(backlog::STALL_FILES as i32 + 16);
        options.set_soft_pending_compaction_bytes_limit(backlog::STALL_DEBT_BYTES as usize);
        match space {
            Space::Mvcc | Space::Past => {
                // A miss then reads 4 KiB of a filter or an index, and not those of a whole file.
                table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
                table.set_partition_filters(true);
                table.set_pin_top_level_index_and_filter(true);
                table.set_bloom_filter(10.0, false);
                // Point reads seek to a user key without knowing the version.
                table.set_whole_key_filtering(false);
                options.set_prefix_extractor(prefix_extractor());
                // The past gets fewer writes, and these have many versions of each user key.
                let (memtable_bytes, filter_ratio) = match space {
                    Space::Past => (self.data_memtable_bytes / 2, 0.01),
                    _ => (self.data_memtable_bytes, 0.05),
                };
                options.set_memtable_prefix_bloom_ratio(
                    (MEMTABLE_FILTER_BYTES_MAX / memtable_bytes as f64).min(filter_ratio),
                );
                options.set_write_buffer_size(memtable_bytes);
                options.set_max_bytes_for_level_base(4 * self.data_memtable_bytes as u64);
                options.set_target_file_size_base(self.file_bytes());
                // A small file with scattered updates overlaps all of the next level. With the default of 25 files, the
                // deletion of one replica in such a file rewrites the data of many others.
                options.set_max_compaction_bytes(self.compaction_bytes());
                if self.bottommost_zstd {
                    options.set_bottommost_compression_type(DBCompressionType::Zstd);
                }
            }
            Space::Local => {
                table.set_bloom_filter(10.0, false);
                options.set_write_buffer_size((self.data_memtable_bytes / 4).max(1 << 20));
                options.set_memtable_whole_key_filtering(true);
                options.set_memtable_prefix_bloom_ratio(0.02);
            }
            // The log is read at a start and for replicas that lag, and is deleted in order.
            Space::Log => {
                // Without a filter, the lookup of a vote reads an entry from each file, which may have megabytes.
                table.set_bloom_filter(10.0, false);
                options.set_write_buffer_size(self.log_memtable_bytes);
                // Each new file has entries of many ranges, so its compaction rewrites the logs that all others keep.
                // That happens less often than by default, and most new entries are purged by then.
                options.set_level_zero_file_num_compaction_trigger(12);
            }
        }
        options.set_block_based_table_factory(&table);
        Ok(options)
    }
}

fn prefix_extractor() -> SliceTransform {
    SliceTransform::create("holdfast.user_key.1", keys::user_key_prefix, Some(|key| key.len() >= SUFFIX_LEN))
}
