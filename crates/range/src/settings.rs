//! [`Settings`] of the evaluation, each with its reason.

use std::sync::Arc;
use std::time::Duration;

use admission::Admission;
use base::memory::Account;
use base::metrics::Counter;
use base::version::{ClusterVersion, Version};
use base::{Key, NodeId, ProcessId, Timestamp};
use proto::{BoxFuture, TxnRef};

use crate::{Exports, GrantSchedule, Roster, ScanHelpers, SweepOffers};

/// What the coordinator of a transaction says about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// It is over. The message that releases its locks was lost, or arrived before the last lock was taken.
    Over,
    /// It may continue. This is the time since its client's last request; `MAX` if the coordinator does not answer.
    Silent(Duration),
}

/// The transaction coordinators of all nodes. Ranges ask them about the holders of row locks and read leases.
///
/// The default methods are those of a node that is alone and has never restarted.
pub trait Coordinators: Send + Sync + 'static {
    /// Whether a run of a node's process is known to have ended. Its locks are void.
    fn is_gone(&self, _node: NodeId, _process: ProcessId) -> bool {
        false
    }

    /// Asks the coordinator of a transaction that holds locks for its state.
    fn owner(&self, _txn: TxnRef) -> BoxFuture<'_, Owner> {
        Box::pin(async { Owner::Silent(Duration::ZERO) })
    }

    /// Asks the coordinator of an open commit for the promise that it is undecided, and commits only above `above`.
    fn promise(&self, _txn: TxnRef, _above: Timestamp) -> BoxFuture<'_, bool> {
        Box::pin(async { false })
    }

    /// Asks a run of a node's process to return its read lease on a key. The result is the timestamp up to which it has
    /// relied on the lease, or may still do so; `None` if it does not answer or does not know.
    fn return_lease(
        &self,
        _node: NodeId,
        _process: ProcessId,
        _key: Key,
    ) -> BoxFuture<'_, Option<Timestamp>> {
        Box::pin(async { None })
    }
}

/// The only node of a cluster.
struct SingleNode;

impl Coordinators for SingleNode {}

/// Limits of the evaluation.
#[derive(Clone)]
pub struct Settings {
    /// The largest difference between two clocks.
    pub max_offset: Duration,
    /// The longest deadline of a commit command. T5a and T9 keep records and versions for longer than that.
    pub commit_deadline_max: Duration,
    /// Entries of the timestamp cache for single keys. When there are more, the older half is dropped and the
    /// low-water mark rises.
    pub ts_cache_points_max: usize,
    /// Entries of the timestamp cache for spans.
    pub ts_cache_spans_max: usize,
    /// An answer is cut at about this many bytes, whatever limit the request has: it protects the memory of the node.
    pub answer_bytes_max: u64,
    /// Keys that a scan looks at before other tasks may run. A large value counts as several keys.
    pub scan_rows_per_turn: u64,
    /// Rows that a scan reads before it asks for helpers. They take some milliseconds, so the cost of dividing the rest
    /// is small beside them.
    pub scan_rows_alone: u64,
    /// Rows from which on a scan uses the cache of columns.
    pub stripe_scan_rows: u64,
    /// The most rows of a stripe of that cache.
    pub stripe_rows: u64,
    /// Counts the rows that scans read from it.
    pub cached_rows: Counter,
    /// Counts the keys that scans and validations of spans look at, also the deleted ones.
    pub scanned_keys: Counter,
    /// Counts the old versions and tombstones that scans pass.
    pub dead_entries: Counter,
    /// Gets the spans in which they have passed many.
    pub sweep_offers: Arc<SweepOffers>,
    /// The threads that help with long scans.
    pub scan_helpers: Option<ScanHelpers>,
    /// The memory for changed keys, and the metrics of exports.
    pub exports: Exports,
    /// Tells exports which ranges of the node are idle.
    pub roster: Arc<Roster>,
    /// The largest effect of a command: it is one log entry. Only a command with a very wide row comes near it.
    pub command_bytes_max: u64,
    /// The size of the lock table of an incarnation, without packed locks. From a quarter of it on, all but small
    /// transactions pack their locks. From half of it on, new keys are not claimed.
    pub locks_max: usize,
    /// A transaction with so many locks in a range packs its further ones. That saves memory, and changes no answer.
    pub queued_locks_max: usize,
    /// The memory for the packed locks of all ranges of the node.
    pub lock_memory: Account,
    /// Decided transactions that are remembered, so that readers do not wait until their intents are resolved.
    pub decided_max: usize,
    /// Intents that one answer contains, and that one command resolves.
    pub intents_max: usize,
    /// How long a commit waits for locks of other transactions on the keys that it writes.
    pub lock_wait_max: Duration,
    /// How often a command is evaluated before it fails, if the chain breaks each time.
    pub attempts_max: u32,
    /// Paces the bulk work of the node, and has the limits of its steps.
    pub admission: Admission,
    /// The transaction coordinators of all nodes.
    pub coordinators: Arc<dyn Coordinators>,
    /// The duration of a read lease. A writer of the key waits for so long if the holder does not answer. Zero: no read
    /// leases are granted.
    pub read_lease: Duration,
    /// When the ranges of the node grant replica leases.
    pub grants: Arc<GrantSchedule>,
    /// The cluster version, as this node knows it.
    pub version: ClusterVersion,
}

base::threshold! {
    /// The keys whose last read a range remembers exactly.
    pub(crate) TS_CACHE_POINTS_MAX: usize = 16_384, Count "contention.timestamp_cache_keys", drawn 8..=256;
    /// The spans whose last read a range remembers exactly.
    pub(crate) TS_CACHE_SPANS_MAX: usize = 1_024, Count "contention.timestamp_cache_spans", drawn 8..=64;
    /// The size at which a range ends a page, whatever limit the request has.
    ANSWER_BYTES_MAX: u64 = 4 << 20, Bytes "range.answer_bytes", drawn 256..=(16 << 10);
    /// The keys that a scan looks at before other tasks may run.
    SCAN_ROWS_PER_TURN: u64 = 1_024, Count "range.scan_turn_keys", drawn 2..=64;
    /// The rows that a scan reads before it asks other threads for help. It does so after an eighth of them if as many
    /// are known to follow.
    SCAN_ROWS_ALONE: u64 = 32_768, Count "range.parallel_scan_rows", drawn 2..=256;
    /// A scan of this many rows is noted by the cache of columns, so that the next one fills it.
    STRIPE_SCAN_ROWS: u64 = 512, Count "cache.stripe_scan_rows", drawn 1..=4;
    /// The most rows of a stripe in the cache of columns.
    STRIPE_ROWS: u64 = 256, Count "cache.stripe_rows", drawn 2..=8;
    /// The unpacked row locks of a range. From a quarter of them on, locks are packed early. From half of them on,
    /// new keys are not claimed.
    LOCKS_MAX: usize = 200_000, Count "contention.lock_table_size", drawn 16..=256;
    /// A transaction with this many row locks in a range packs its further ones.
    QUEUED_LOCKS_MAX: usize = 1_024, Count "locks.packed_after", drawn 1..=16;
    /// The outcomes of transactions that a node remembers for readers of their intents.
    DECIDED_MAX: usize = 16_384, Count "cache.decided_transactions", drawn 2..=64;
    /// The most intents that a range reports to a request that they block.
    INTENTS_MAX: usize = 4_096, Count "range.reported_intents", drawn 4..=64;
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            max_offset: Duration::from_millis(250),
            commit_deadline_max: Duration::from_secs(600),
            ts_cache_points_max: TS_CACHE_POINTS_MAX.get(),
            ts_cache_spans_max: TS_CACHE_SPANS_MAX.get(),
            answer_bytes_max: ANSWER_BYTES_MAX.get(),
            scan_rows_per_turn: SCAN_ROWS_PER_TURN.get(),
            scan_rows_alone: SCAN_ROWS_ALONE.get(),
            stripe_scan_rows: STRIPE_SCAN_ROWS.get(),
            stripe_rows: STRIPE_ROWS.get(),
            cached_rows: Counter::default(),
            scanned_keys: Counter::default(),
            dead_entries: Counter::default(),
            sweep_offers: Arc::default(),
            scan_helpers: None,
            exports: Exports::default(),
            roster: Arc::default(),
            command_bytes_max: 128 << 20,
            locks_max: LOCKS_MAX.get(),
            queued_locks_max: QUEUED_LOCKS_MAX.get(),
            lock_memory: Account::root("row locks", 256 << 20),
            decided_max: DECIDED_MAX.get(),
            intents_max: INTENTS_MAX.get(),
            lock_wait_max: Duration::from_secs(10),
            attempts_max: 8,
            admission: Admission::default(),
            coordinators: Arc::new(SingleNode),
            read_lease: Duration::ZERO,
            grants: Arc::default(),
            version: ClusterVersion::new(Version::NEWEST),
        }
    }
}

impl Settings {
    /// The age at which a version or a decided record may be removed (T5a, T9).
    pub fn retention(&self) -> Duration {
        self.commit_deadline_max + 2 * self.max_offset
    }
}
