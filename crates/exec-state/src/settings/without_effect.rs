//! Settings that exist because monitors read them or scripts set them, and that version 0.3.0 does not know.
//! docs/reference/without-effect.md gives the reasons.

use super::units::{BLOCKS, BYTES, MEGABYTES, MEMORY, SECONDS, TIME};
use super::{Definition, Kind, s};

const MAX: i64 = i32::MAX as i64;

const fn ignored(name: &'static str, default: &'static str, kind: Kind) -> Definition {
    s(name, default, kind, "Accepted and ignored.")
}

const fn shown(name: &'static str, value: &'static str) -> Definition {
    s(name, value, Kind::Fixed, "Shown for compatibility.")
}

/// Old dumps and drivers switch these off. As in PostgreSQL, no list of settings has them.
pub(super) static OBSOLETE: &[Definition] = &[
    ignored("default_with_oids", "off", Kind::Special),
    ignored("ssl_renegotiation_limit", "0", Kind::Int(0, 0)),
];

/// Whether it is one of the settings that exist only to be switched off. Version 0.4.0 does not know them.
pub fn is_obsolete(name: &str) -> bool {
    OBSOLETE.iter().any(|d| d.name.eq_ignore_ascii_case(name))
}

#[rustfmt::skip]
pub(super) static DEFINITIONS: &[Definition] = &[
    ignored("commit_siblings", "5", Kind::Int(0, 1000)),
    ignored("compute_query_id", "auto", Kind::Enum(&["auto", "regress", "on", "off"])),
    ignored("debug_parallel_query", "off", Kind::Enum(&["off", "on", "regress"])),
    ignored("debug_print_parse", "off", Kind::Bool),
    ignored("debug_print_plan", "off", Kind::Bool),
    ignored("debug_print_rewritten", "off", Kind::Bool),
    ignored("enable_distinct_reordering", "on", Kind::Bool),
    ignored("enable_group_by_reordering", "on", Kind::Bool),
    ignored("enable_presorted_aggregate", "on", Kind::Bool),
    ignored("enable_self_join_elimination", "on", Kind::Bool),
    ignored("geqo_effort", "5", Kind::Int(1, 10)),
    ignored("geqo_seed", "0", Kind::Real),
    ignored("gin_fuzzy_search_limit", "0", Kind::Int(0, MAX)),
    ignored("hnsw.ef_search", "40", Kind::Int(1, 1000)),
    ignored("hnsw.iterative_scan", "off", Kind::Enum(&["off", "relaxed_order", "strict_order"])),
    ignored("hnsw.max_scan_tuples", "20000", Kind::Int(1, MAX)),
    ignored("hnsw.scan_mem_multiplier", "1", Kind::Real),
    ignored("io_combine_limit", "128kB", Kind::Text).in_unit(&BLOCKS),
    ignored("ivfflat.iterative_scan", "off", Kind::Enum(&["off", "relaxed_order"])),
    ignored("ivfflat.max_probes", "32768", Kind::Int(1, 32768)),
    ignored("ivfflat.probes", "1", Kind::Int(1, 32768)),
    ignored("jit_expressions", "on", Kind::Bool),
    ignored("jit_tuple_deforming", "on", Kind::Bool),
    ignored("log_duration", "off", Kind::Bool),
    ignored("log_error_verbosity", "default", Kind::Enum(&["default", "terse", "verbose"])),
    ignored("log_lock_failures", "off", Kind::Bool),
    ignored("log_min_duration_sample", "-1", Kind::Millis(-1)),
    ignored("log_parameter_max_length", "-1", Kind::Int(-1, MAX)).in_unit(&BYTES),
    ignored("log_parameter_max_length_on_error", "0", Kind::Int(-1, MAX)).in_unit(&BYTES),
    ignored("log_replication_commands", "off", Kind::Bool),
    ignored("log_statement_sample_rate", "1", Kind::Real),
    ignored("log_statement_stats", "off", Kind::Bool),
    ignored("log_temp_files", "-1", Kind::Int(-1, MAX)).in_unit(&MEMORY),
    ignored("log_transaction_sample_rate", "0", Kind::Real),
    ignored("max_stack_depth", "2MB", Kind::Int(100, MAX)).in_unit(&MEMORY),
    ignored("md5_password_warnings", "on", Kind::Bool),
    ignored("recursive_worktable_factor", "10", Kind::Real),
    ignored("stats_fetch_consistency", "none", Kind::Enum(&["none", "cache", "snapshot"])),
    ignored("track_counts", "on", Kind::Bool),
    ignored("track_functions", "none", Kind::Enum(&["none", "pl", "all"])),
    ignored("track_io_timing", "off", Kind::Bool),
    ignored("track_wal_io_timing", "off", Kind::Bool),
    ignored("update_process_title", "on", Kind::Bool),
    ignored("vacuum_buffer_usage_limit", "2MB", Kind::Int(0, MAX)).in_unit(&MEMORY),
    ignored("vacuum_cost_page_dirty", "20", Kind::Int(0, 10000)),
    ignored("vacuum_cost_page_hit", "1", Kind::Int(0, 10000)),
    ignored("vacuum_cost_page_miss", "2", Kind::Int(0, 10000)),
    ignored("vacuum_failsafe_age", "1600000000", Kind::Int(0, MAX)),
    ignored("vacuum_freeze_table_age", "150000000", Kind::Int(0, MAX)),
    ignored("vacuum_multixact_freeze_min_age", "5000000", Kind::Int(0, MAX)),
    ignored("vacuum_multixact_freeze_table_age", "150000000", Kind::Int(0, MAX)),
    ignored("vacuum_truncate", "on", Kind::Bool),
    ignored("wal_compression", "off", Kind::Enum(&["off", "on", "pglz", "lz4", "zstd"])),
    ignored("wal_skip_threshold", "2MB", Kind::Int(0, MAX)).in_unit(&MEMORY),

    shown("archive_command", ""),
    shown("archive_mode", "off"),
    shown("archive_timeout", "0").in_unit(&SECONDS),
    shown("autovacuum_multixact_freeze_max_age", "400000000"),
    shown("autovacuum_vacuum_cost_delay", "2ms").in_unit(&TIME),
    shown("autovacuum_vacuum_cost_limit", "-1"),
    shown("autovacuum_vacuum_insert_scale_factor", "0.2"),
    shown("autovacuum_vacuum_insert_threshold", "1000"),
    shown("autovacuum_work_mem", "-1").in_unit(&MEMORY),
    shown("bgwriter_delay", "200ms").in_unit(&TIME),
    shown("bgwriter_lru_maxpages", "100"),
    shown("checkpoint_completion_target", "0.9"),
    shown("checkpoint_timeout", "5min").in_unit(&SECONDS),
    shown("cluster_name", ""),
    shown("config_file", ""),
    shown("data_directory", ""),
    shown("hba_file", ""),
    shown("hot_standby", "on"),
    shown("hot_standby_feedback", "off"),
    shown("huge_pages", "off"),
    shown("ident_file", ""),
    shown("io_method", "worker"),
    shown("io_workers", "3"),
    shown("log_autovacuum_min_duration", "10min").in_unit(&TIME),
    shown("log_checkpoints", "off"),
    shown("log_connections", "off"),
    shown("log_destination", "stderr"),
    shown("log_directory", ""),
    shown("log_disconnections", "off"),
    shown("log_filename", ""),
    shown("log_line_prefix", ""),
    shown("log_timezone", "UTC"),
    shown("logging_collector", "off"),
    shown("max_active_replication_origins", "10"),
    shown("max_files_per_process", "1000"),
    shown("max_function_args", "100"),
    shown("max_logical_replication_workers", "4"),
    shown("max_parallel_apply_workers_per_subscription", "2"),
    shown("max_pred_locks_per_transaction", "64"),
    shown("max_standby_archive_delay", "30s").in_unit(&TIME),
    shown("max_standby_streaming_delay", "30s").in_unit(&TIME),
    shown("max_sync_workers_per_subscription", "2"),
    shown("max_wal_size", "1GB").in_unit(&MEGABYTES),
    shown("min_wal_size", "80MB").in_unit(&MEGABYTES),
    shown("primary_conninfo", ""),
    shown("reserved_connections", "0"),
    shown("segment_size", "1GB").in_unit(&BLOCKS),
    shown("session_preload_libraries", ""),
    shown("summarize_wal", "off"),
    shown("sync_replication_slots", "off"),
    shown("synchronized_standby_slots", ""),
    shown("synchronous_standby_names", ""),
    shown("track_activity_query_size", "1kB").in_unit(&BYTES),
    shown("unix_socket_directories", ""),
    shown("wal_block_size", "8192"),
    shown("wal_buffers", "4MB").in_unit(&BLOCKS),
    shown("wal_keep_size", "0").in_unit(&MEGABYTES),
    shown("wal_log_hints", "off"),
    shown("wal_receiver_timeout", "1min").in_unit(&TIME),
    shown("wal_writer_delay", "200ms").in_unit(&TIME),

    s("allow_alter_system", "off", Kind::Fixed, "There is no ALTER SYSTEM."),
    s("array_nulls", "on", Kind::Enum(&["on"]), "NULL in the text of an array is a null value."),
    s("data_checksums", "on", Kind::Fixed, "Stored data have checksums."),
    s("scram_iterations", "4096", Kind::Int(4096, 4096), "Shows the number of iterations with which the server hashes a password."),
    s("track_commit_timestamp", "off", Kind::Fixed, "The times of commits are not kept by transaction id."),
];
