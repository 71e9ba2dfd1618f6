//! The metrics of transactions.

use base::metrics::{Counter, Histogram, Registry};

/// Handles of this crate's metrics.
#[derive(Clone)]
pub(crate) struct Metrics {
    pub read_only: Counter,
    pub one_range: Counter,
    pub several_ranges: Counter,
    pub open: Counter,
    pub conflicts: Counter,
    pub unknown: Counter,
    pub forwarded: Counter,
    pub refreshes: Counter,
    pub refreshes_failed: Counter,
    pub statement_restarts: Counter,
    pub batches: Counter,
    pub large_values_read: Counter,
    pub pushes: Counter,
    pub promises: Counter,
    pub recovered_committed: Counter,
    pub recovered_aborted: Counter,
    pub deferred_updates: Counter,
    pub deferred_locks: Counter,
    pub spills: Counter,
    pub cleanups_dropped: Counter,
    pub waits_by_round: Counter,
    pub waits_by_timer: Counter,
    pub commit_seconds: Histogram,
}

impl Metrics {
    pub fn new(registry: &Registry) -> Metrics {
        let path = |path| registry.counter("txn_commit_total", &[("path", path)], "Committed transactions.");
        let recovered = |outcome| {
            registry.counter(
                "txn_recovery_total",
                &[("outcome", outcome)],
                "Transactions decided by recovery instead of their coordinator.",
            )
        };
        let waits = |end| {
            let help = "Waits until the clocks of all nodes have passed a timestamp.";
            registry.counter("txn_commit_wait_total", &[("ended_by", end)], help)
        };
        Metrics {
            read_only: path("read_only"),
            one_range: path("one_range"),
            several_ranges: path("several_ranges"),
            open: path("open"),
            conflicts: registry.counter(
                "txn_conflict_total",
                &[],
                "Transactions that failed with a conflict.",
            ),
            unknown: registry.counter("txn_unknown_total", &[], "Commits whose outcome is unknown."),
            forwarded: registry.counter(
                "txn_forwarded_commit_total",
                &[],
                "Commits whose validation and writes went to another node in one call.",
            ),
            refreshes: registry.counter("txn_refresh_total", &[], "Read timestamps moved forward."),
            refreshes_failed: registry.counter(
                "txn_refresh_failure_total",
                &[],
                "Read timestamps that could not be moved, because a row in the read set had changed.",
            ),
            statement_restarts: registry.counter(
                "txn_statement_restart_total",
                &[],
                "Statements that ran again at a new snapshot under READ COMMITTED.",
            ),
            batches: registry.counter("txn_read_batch_total", &[], "Batches of reads that were sent ahead."),
            large_values_read: registry.counter(
                "txn_large_values_read_total",
                &[],
                "Large values that were fetched for their rows.",
            ),
            pushes: registry.counter(
                "txn_push_total",
                &[],
                "Intents of other transactions met by reads and writes.",
            ),
            promises: registry.counter(
                "txn_promise_total",
                &[],
                "Reads that have passed the intents of a large commit of this node without waiting.",
            ),
            recovered_committed: recovered("committed"),
            recovered_aborted: recovered("aborted"),
            deferred_updates: registry.counter(
                "txn_deferred_update_total",
                &[],
                "Updates of counters that were left to the commit, without a lock.",
            ),
            deferred_locks: registry.counter(
                "txn_deferred_lock_total",
                &[],
                "Rows with deferred updates that were locked and read after all.",
            ),
            spills: registry.counter("txn_spill_total", &[], "Write buffers written to a temporary file."),
            cleanups_dropped: registry.counter(
                "txn_cleanup_dropped_total",
                &[],
                "Clean-ups dropped because the queue of the intent resolver was full.",
            ),
            waits_by_round: waits("round"),
            waits_by_timer: waits("timer"),
            commit_seconds: registry.histogram("txn_commit_seconds", &[], "Time from COMMIT to its answer."),
        }
    }
}
