//! The metrics of replication.

use base::metrics::{Counter, Gauge, Histogram, Registry};

/// Handles of all metrics of this crate. Cheap to clone; clones count together.
#[derive(Clone, Default)]
pub(crate) struct Metrics {
    pub(crate) log_syncs: Counter,
    pub(crate) log_batch_bytes: Counter,
    pub(crate) entries_proposed: Counter,
    pub(crate) commands_proposed: Counter,
    pub(crate) commands_applied: Counter,
    pub(crate) commands_not_applied: Counter,
    pub(crate) blocks_ingested: Counter,
    pub(crate) ingested_bytes: Counter,
    pub(crate) propose_seconds: Histogram,
    pub(crate) incarnations: Counter,
    pub(crate) replicas: Gauge,
    pub(crate) leaders: Gauge,
    pub(crate) hibernating: Gauge,
    pub(crate) log_retained_bytes: Gauge,
    pub(crate) truncations: Counter,
    pub(crate) forced_flushes: Counter,
    pub(crate) closed_reads: Counter,
    pub(crate) log_sync_seconds: Histogram,
    pub(crate) reads: Counter,
    pub(crate) writes: Counter,
    pub(crate) leased_reads: Counter,
    pub(crate) declined_reads: Counter,
    pub(crate) marked_reads: Counter,
    pub(crate) declined_marked_reads: Counter,
    pub(crate) snapshots_installed: Counter,
    pub(crate) snapshot_sent_bytes: Counter,
}

impl Metrics {
    /// Registers the metrics.
    pub(crate) fn register(registry: &Registry) -> Metrics {
        let counter = |name, help| registry.counter(name, &[], help);
        let requests = |kind| {
            registry.counter(
                "range_requests_total",
                &[("kind", kind)],
                "Requests to ranges that this node leads.",
            )
        };
        let leased = |result| {
            let help = "Reads of the present at followers with a replica lease.";
            registry.counter("range_leased_reads_total", &[("result", result)], help)
        };
        let marked = |result| {
            let help = "Reads of long queries at the followers on this node.";
            registry.counter("range_marked_reads_total", &[("result", result)], help)
        };
        Metrics {
            reads: requests("read"),
            writes: requests("write"),
            leased_reads: leased("served"),
            declined_reads: leased("declined"),
            marked_reads: marked("served"),
            declined_marked_reads: marked("declined"),
            log_sync_seconds: registry.histogram(
                "raft_log_sync_duration_seconds",
                &[],
                "Time to write a batch of the log and to sync it.",
            ),
            snapshots_installed: counter(
                "raft_snapshots_installed_total",
                "Snapshots that replicas of this node installed.",
            ),
            snapshot_sent_bytes: counter(
                "raft_snapshot_sent_bytes_total",
                "Bytes of snapshots sent to other nodes.",
            ),
            log_syncs: counter("raft_log_sync_total", "Synced batches of the node's log writer."),
            log_batch_bytes: counter("raft_log_bytes_total", "Bytes written in synced batches of the log."),
            entries_proposed: counter("raft_entry_total", "Entries proposed; each carries several commands."),
            commands_proposed: counter("raft_command_total", "Commands proposed."),
            commands_applied: counter(
                "raft_command_applied_total",
                "Commands applied by replicas of this node.",
            ),
            commands_not_applied: counter(
                "raft_command_not_applied_total",
                "Commands that were committed but did nothing, since their chain was broken (T6).",
            ),
            blocks_ingested: counter(
                "load_blocks_total",
                "Blocks of sorted keys that replicas of this node ingested.",
            ),
            ingested_bytes: counter("load_bytes_total", "Bytes of these blocks before compression."),
            propose_seconds: registry.histogram(
                "raft_propose_seconds",
                &[],
                "From the proposal of an entry until it is applied.",
            ),
            incarnations: counter("range_incarnation_total", "Incarnations begun by replicas of this node."),
            replicas: registry.gauge("range_replicas", &[], "Replicas on this node."),
            leaders: registry.gauge("range_leaseholders", &[], "Ranges whose leaseholder is this node."),
            hibernating: registry.gauge(
                "range_replicas_hibernating",
                &[],
                "Idle replicas on this node that have released the memory of their Raft instance.",
            ),
            log_retained_bytes: registry.gauge(
                "raft_log_retained_bytes",
                &[],
                "Applied log entries that this node keeps.",
            ),
            truncations: counter("raft_log_truncation_total", "Truncations of a range's log."),
            forced_flushes: counter(
                "raft_log_forced_flush_total",
                "Flushes of the data engine because a log had grown too long.",
            ),
            closed_reads: counter(
                "range_closed_read_total",
                "Reads at closed timestamps, served by replicas of this node without a lease.",
            ),
        }
    }
}
