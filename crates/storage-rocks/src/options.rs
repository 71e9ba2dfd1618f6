//! The options of the RocksDB instances, and the reasons for them.

use std::sync::Arc;

use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamilyDescriptor, DBCompressionType, DBRecoveryMode, LogLevel,
    SliceTransform,
};
use storage::Space;
use storage::keys::{self, SUFFIX_LEN};

use crate::disk_space::{FreeBytes, free_bytes};
use crate::encryption::StoreKeys;
use crate::encryption::file_system::encrypt;
use crate::encryption::keyring::Keyring;
use crate::engine::Durability;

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
    /// The number of threads that flush and compact.
    pub background_jobs: i32,
    /// Compress the last level with zstd. The files are about a third smaller than with lz4, and several times slower
    /// to read.
    pub bottommost_zstd: bool,
    /// With less free space than this on the device, writes are refused, and reads continue. It must be enough to
    /// flush the memtables of both instances and to run one compaction.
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
            background_jobs: 2,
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
        Cache::new_lru_cache(self.cache_bytes)
    }

    /// The options of a whole instance.
    pub(crate) fn instance(
        &self,
        durability: Durability,
        create: bool,
        keyring: Option<&Arc<Keyring>>,
    ) -> Result<rocksdb::Options, rocksdb::Error> {
        // This option has no setter. RocksDB must not flush by itself when it closes: a clean stop syncs explicitly,
        // and any other stop counts as a crash.
        let mut base = rocksdb::Options::default();
        let mut options = base.get_options_from_string("avoid_flush_during_shutdown=true")?;
        if let Some(keyring) = keyring {
            // Nothing else makes RocksDB replace the manifest of an open instance, which a rotation of keys needs.
            let renewal = "max_manifest_file_size=1;max_manifest_space_amp_pct=50";
            options = options.get_options_from_string(renewal)?;
            encrypt(&mut options, keyring);
        } else {
            options.set_env(&crate::disk_reads::env());
        }
        options.create_if_missing(create);
        options.create_missing_column_families(create);
        options.set_paranoid_checks(true);
        options.set_max_background_jobs(self.background_jobs);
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

        let mut options = rocksdb::Options::default();
        if space != Space::Mvcc {
            // Each log entry is written next to the last one of its range, and so is its applied state. The memtable
            // remembers that place for each range and kind of key, and needs no search. This option has no setter.
            options =
                options.get_options_from_string("memtable_insert_with_hint_prefix_extractor=capped:10")?;
        }
        options.set_compression_type(DBCompressionType::Lz4);
        options.set_level_compaction_dynamic_level_bytes(true);
        options.set_max_write_buffer_number(3);
        options.set_disable_auto_compactions(self.damage.is_some() && space != Space::Log);
        match space {
            Space::Mvcc => {
                table.set_bloom_filter(10.0, false);
                // Point reads seek to a user key without knowing the version.
                table.set_whole_key_filtering(false);
                options.set_prefix_extractor(prefix_extractor());
                options.set_memtable_prefix_bloom_ratio(0.05);
                options.set_write_buffer_size(self.data_memtable_bytes);
                options.set_max_bytes_for_level_base(4 * self.data_memtable_bytes as u64);
                options.set_target_file_size_base(self.data_memtable_bytes as u64);
                // A small file with scattered updates overlaps all of the next level. With the default of 25 files, the
                // deletion of one replica in such a file rewrites the data of many others.
                options.set_max_compaction_bytes(4 * self.data_memtable_bytes as u64);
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
            // The log is read at a start and for replicas that lag, and is deleted in order. It needs no filters.
            Space::Log => {
                options.set_write_buffer_size(self.log_memtable_bytes);
                // Each new file has entries of many ranges, so its compaction rewrites the logs that all others keep.
                // That happens less often than by default, and most new entries are purged by then.
                options.set_level_zero_file_num_compaction_trigger(12);
                options.set_level_zero_slowdown_writes_trigger(28);
                options.set_level_zero_stop_writes_trigger(44);
            }
        }
        options.set_block_based_table_factory(&table);
        Ok(options)
    }
}

fn prefix_extractor() -> SliceTransform {
    SliceTransform::create("holdfast.user_key.1", keys::user_key_prefix, Some(|key| key.len() >= SUFFIX_LEN))
}
