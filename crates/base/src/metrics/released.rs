//! The names that metrics had in the first release, without a prefix. Dashboards and alerts of users depend on them.
//!
//! The list is frozen: a new metric gets no such name.

/// The buckets of a histogram under such a name. The last one ends at 8.4 s.
pub(super) const BUCKETS: usize = 24;

/// Metrics whose name was the same, without the prefix. Sorted.
const SAME: [&str; 41] = [
    "gc_versions_total",
    "memory_reserved_bytes",
    "raft_command_applied_total",
    "raft_command_not_applied_total",
    "raft_command_total",
    "raft_entry_total",
    "raft_log_bytes_total",
    "raft_log_forced_flush_total",
    "raft_log_sync_total",
    "raft_log_truncation_total",
    "raft_propose_seconds",
    "range_closed_read_total",
    "range_incarnation_total",
    "range_leaseholders",
    "range_replicas",
    "ranges",
    "sql_conflict_outcome_total",
    "sql_conflict_total",
    "sql_conflicts_shown_total",
    "sql_connections",
    "sql_errors_total",
    "sql_guard_total",
    "sql_plans_total",
    "sql_retries_total",
    "sql_sessions",
    "sql_statement_seconds",
    "sql_statements_total",
    "storage_block_cache_bytes",
    "storage_disk_bytes",
    "txn_cleanup_dropped_total",
    "txn_commit_seconds",
    "txn_commit_total",
    "txn_conflict_total",
    "txn_push_total",
    "txn_records",
    "txn_recovery_total",
    "txn_refresh_failure_total",
    "txn_refresh_total",
    "txn_spill_total",
    "txn_undecided_intents",
    "txn_unknown_total",
];

/// The name and the type that this metric had in the first release, if it existed.
pub(super) fn name_and_kind(name: &'static str, kind: &'static str) -> Option<(&'static str, &'static str)> {
    match name {
        "storage_syncs_total" => Some(("storage_syncs", "gauge")),
        _ => SAME.contains(&name).then_some((name, kind)),
    }
}
