//! Transactions: read timestamp, read set, write buffer, validation, commit, and recovery of transactions whose
//! coordinator is gone. For the invariants T1 to T13 see docs/internals/transactions.md.
//!
//! ```text
//!   exec ── begin ──► Transaction ── get, scan, lock ──► KvSender (splits reads by range, finds leaseholders)
//!                        │  reads see the write buffer, then the snapshot at read_ts, or the memory of it
//!                        │  uncertainty, newer locked rows: refresh, else Conflict
//!                        ▼
//!                     commit: runs in a separate task, so that it ends even if the client is gone
//!                        │  commit::Machine (without I/O): one range, one range + reads elsewhere, staged, open
//!                        ▼
//!                     intent_resolver: resolves intents in the background
//! ```
//!
//! A transaction knows keys and opaque pieces of the keyspace. It knows nothing of ranges, nodes and leases, and of SQL
//! only the SQLSTATEs of its errors.

mod ahead;
mod as_of;
mod backdating;
pub mod buffer;
mod claim;
mod claim_ahead;
mod clock_wait;
pub mod commit;
mod coordinator;
mod deferred;
mod diverted_writes;
mod error;
mod export;
mod footprint;
mod guards;
mod history;
mod holds;
mod intent_resolver;
mod intent_waits;
mod isolation;
mod key_checks;
mod known;
mod large_values;
mod leased;
mod loader;
mod lock_batch;
mod lock_numbers;
mod locks_ahead;
mod long_query;
mod memory;
mod metrics;
pub mod planted;
mod present;
mod push;
mod read;
mod read_committed;
mod read_set;
mod recovery;
mod registry;
mod retry;
mod scan;
mod settings;
mod settle;
mod shard_reads;
mod shared_snapshot;
mod skip_locked;
mod snapshot_isolation;
mod sort;
mod span_list;
pub mod sql_error;
mod temp_room;
mod transaction;
mod unlisted_claims;
mod unrecorded;
mod update;
mod view;
mod wide_rows;

pub use ahead::DryRunKind;
pub use buffer::{OwnWrites, Savepoint, WriteBuffer};
pub use claim::{ClaimMark, RowOf};
pub use clock_wait::KnownRuns;
pub use coordinator::{Coordinator, Parts};
pub use diverted_writes::LivenessToken;
pub use error::Error;
pub use export::{ExportOptions, ExportStream};
pub use footprint::FootprintSample;
pub use guards::GuardMark;
pub use intent_waits::IntentWait;
pub use isolation::{Isolation, Read, Rules, SnapshotRule};
pub use key_checks::{CheckKind, KeyCheck};
pub use large_values::WantedValues;
pub use leased::LeasedKey;
pub use loader::{LOAD_DEADLINE, LoadError, LoadGuard, LoadOptions, LoadSplits, Loader};
pub use lock_batch::{WantedLocks, WantedRows};
pub use lock_numbers::WaitRefusal;
pub use locks_ahead::may_lock_ahead;
pub use proto::error::Class;
pub use proto::{ExistingKeys, ExportedVersion};
pub use push::{Liveness, Peers};
pub use read::GetOptions;
pub use read_committed::{RestartPoint, StatementMark};
pub use read_set::ReadSet;
pub use registry::Registry;
pub use retry::{Attempts, FailureKind, RetryPause, RetryPolicy};
pub use scan::{Page, ScanOptions, ScanStream, stored_rows};
pub use settings::Settings;
pub use settle::{CommitStatus, SentCommit};
pub use shard_reads::JOIN_BYTES_MAX;
pub use shared_snapshot::SharedChecks;
pub use skip_locked::SKIPPED_MAX;
pub use sort::{Entries, Sorted, SortedReader, Sorter};
pub use temp_room::{TempFile, TempRoom};
pub use transaction::{Committed, FirstAttempt, Transaction, TxnOptions};
pub use unrecorded::UnrecordedRead;
pub use update::UpdateOptions;
pub use view::{Pin, SharedView};
pub use wide_rows::{LeastMemory, PartSize, WideReadRefusal};

/// The result of an operation of a transaction.
pub type Result<T> = std::result::Result<T, Error>;
