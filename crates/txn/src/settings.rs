//! [`Settings`]: the limits of transactions, each with its reason.

use std::path::PathBuf;
use std::time::Duration;

use admission::Admission;

use crate::{LeastMemory, TempRoom};

/// Limits of transactions.
#[derive(Clone, Debug)]
pub struct Settings {
    /// A write buffer with more bytes than this spills to temporary files. Small enough that ten bulk loads at once
    /// fit into the memory of a small node.
    pub write_buffer_bytes_max: u64,
    /// The directory for temporary files. It is emptied when a coordinator starts. `None`: a full buffer is an error.
    pub spill_dir: Option<PathBuf>,
    /// Paces the bulk work of the node, and has the limits of its steps.
    pub admission: Admission,
    /// Whether there is space for more temporary files. Used for all temporary files on this node.
    pub temp_room: TempRoom,
    /// Commits with more bytes than this are written as intents, in several commands. One command is one log entry,
    /// and entries of this size do not delay heartbeats.
    pub commit_bytes_max: u64,
    /// Bytes of one prepare of a large commit.
    pub prepare_bytes_max: u64,
    /// Bytes of prepares that a commit has in flight at once. A larger commit is open.
    pub prepare_window_bytes_max: u64,
    /// Commits with more prepares than this are open: a record with more evidence costs more than it saves.
    pub evidence_count_max: usize,
    /// How long after its start a normal commit may still be evaluated (T9).
    pub commit_deadline: Duration,
    /// The same for an open commit, from its last progress. T5a and T9 depend on this longest deadline of all.
    pub commit_deadline_open: Duration,
    /// How long a read or a commit waits for a pending transaction that blocks it.
    pub wait_max: Duration,
    /// How long a transaction that holds locks waits for an intent of an older one. Longer than a commit takes.
    pub wait_older_max: Duration,
    /// How long the end of a transaction waits until its locks are released.
    pub unlock_wait_max: Duration,
    /// How long a request is repeated while the cluster is unavailable.
    pub unavailable_max: Duration,
    /// The first pause between tries. It doubles each time, with jitter.
    pub backoff_min: Duration,
    /// The longest pause between tries.
    pub backoff_max: Duration,
    /// If a read set has more spans than this, neighbours are joined, which can only cause conflicts.
    pub read_set_spans_max: usize,
    /// Spans in one validation message.
    pub validate_spans_max: usize,
    /// How often one read moves its snapshot before the transaction fails with a conflict.
    pub refresh_count_max: u32,
    /// Attempts of [`crate::Coordinator::run`].
    pub attempts_max: u32,
    /// Bytes in one page of a scan without a limit of its own.
    pub page_bytes: u64,
    /// How long clean-up after commits is collected, so that one command does it for many transactions.
    pub cleanup_delay: Duration,
    /// Clean-up jobs in the queue of the intent resolver. If it is full, the intents are left to readers.
    pub janitor_queue_max: usize,
    /// Keys that one transaction claims. Beyond them it only waits for the claims of others.
    pub claims_max: usize,
    /// The limit of a row follows it.
    pub least_memory: LeastMemory,
}

base::threshold! {
    /// The writes of a transaction go to temporary files beyond this size.
    WRITE_BUFFER_BYTES_MAX: u64 = 32 << 20, Bytes "spill.write_buffer_bytes", drawn (8 << 10)..=(256 << 10);
    /// A larger commit writes intents even if it lies in one range.
    COMMIT_BYTES_MAX: u64 = 4 << 20, Bytes "commit.one_command_bytes", drawn 64..=(4 << 10);
    /// The size of one prepare of a large commit.
    PREPARE_BYTES_MAX: u64 = 1 << 20, Bytes "commit.prepare_bytes", drawn 256..=(16 << 10);
    /// The size of the prepares that a commit has in flight at once. A larger commit is an open one.
    PREPARE_WINDOW_BYTES_MAX: u64 = 8 << 20, Bytes "commit.window_bytes", drawn 512..=(64 << 10);
    /// A commit with more prepares is an open one.
    EVIDENCE_COUNT_MAX: usize = 64, Count "commit.staged_prepares", drawn 1..=8;
    /// A transaction that has read more spans joins neighbouring ones, which can cause conflicts but cannot hide one.
    READ_SET_SPANS_MAX: usize = 10_000, Count "contention.read_set_spans", drawn 4..=64;
    /// The spans in one message that validates reads.
    VALIDATE_SPANS_MAX: usize = 1_000, Count "commit.validated_spans", drawn 2..=32;
    /// The size of a page of a scan that has no limit of its own.
    PAGE_BYTES: u64 = 1 << 20, Bytes "txn.page_bytes", drawn 256..=(16 << 10);
    /// How long the clean-up after commits is collected, so that one command serves many transactions.
    CLEANUP_DELAY: Duration = Duration::from_millis(50), Time "commit.cleanup_delay",
        drawn Duration::from_millis(1)..=Duration::from_millis(20),
        pinned Duration::from_secs(1)..=Duration::from_secs(60);
    /// The commits that wait for their clean-up. The intents of further ones are resolved by readers and by recovery.
    JANITOR_QUEUE_MAX: usize = 4_096, Count "commit.cleanup_queue", drawn 2..=64;
    /// The new unique keys that one transaction claims. For further ones it only waits for the claims of others.
    CLAIMS_MAX: usize = 1_000_000, Count "contention.claimed_keys", drawn 2..=64;
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            write_buffer_bytes_max: WRITE_BUFFER_BYTES_MAX.get(),
            spill_dir: None,
            admission: Admission::default(),
            temp_room: TempRoom::default(),
            commit_bytes_max: COMMIT_BYTES_MAX.get(),
            prepare_bytes_max: PREPARE_BYTES_MAX.get(),
            prepare_window_bytes_max: PREPARE_WINDOW_BYTES_MAX.get(),
            evidence_count_max: EVIDENCE_COUNT_MAX.get(),
            commit_deadline: Duration::from_secs(10),
            commit_deadline_open: Duration::from_secs(600),
            wait_max: Duration::from_secs(10),
            wait_older_max: Duration::from_millis(500),
            unlock_wait_max: Duration::from_secs(1),
            unavailable_max: Duration::from_secs(3),
            backoff_min: Duration::from_millis(1),
            backoff_max: Duration::from_millis(100),
            read_set_spans_max: READ_SET_SPANS_MAX.get(),
            validate_spans_max: VALIDATE_SPANS_MAX.get(),
            refresh_count_max: 64,
            attempts_max: 16,
            page_bytes: PAGE_BYTES.get(),
            cleanup_delay: CLEANUP_DELAY.get(),
            janitor_queue_max: JANITOR_QUEUE_MAX.get(),
            claims_max: CLAIMS_MAX.get(),
            least_memory: LeastMemory::default(),
        }
    }
}
