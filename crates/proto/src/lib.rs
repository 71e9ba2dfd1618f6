//! The messages and durable records that the SQL layer and the KV layer share, and the traits between them.
//!
//! Within one process, messages are the Rust values of [`kv`]. Durable records are generated from the `.proto` files
//! in the top-level `proto` folder ([`wire`]), and every conversion handles all inputs. This crate has no behaviour.

mod batch;
mod block;
mod closed_report;
mod deferred;
pub mod error;
mod export;
mod forward;
mod guard;
pub mod kv;
mod load;
mod locks;
mod marks;
mod merge;
pub mod planted;
mod raft_group;
pub mod records;
pub mod replica_leases;
mod roster;
mod scan_counter;
mod span_set;
pub mod traits;
pub mod wire;

pub use batch::{BatchAnswer, BatchPage, BatchRequest, BatchResponse, BatchScan, row_keys};
pub use block::{Block, BlockBuilder, Chunk, ChunkEntries};
pub use closed_report::ClosedReport;
pub use deferred::{CommitRecord, DeferredCommitRequest, DeferredUpdate};
pub use error::KvError;
pub use export::{ExportPosition, ExportRequest, ExportResponse, ExportedVersion, ShardFilter};
pub use forward::{ForwardOutcome, ForwardedCommit};
pub use guard::{Guard, GuardKind};
pub use kv::*;
pub use load::{ExistingKeys, Load, LoadRequest};
pub use locks::{
    AnnounceRequest, Grant, LockNumbers, LockOptions, LockPurpose, PassLocksRequest, UnlockNumbersRequest,
};
pub use marks::{Mark, MarkRequest, Marks};
pub use merge::{Merge, MergeRequest};
pub use raft_group::{GroupedRange, RaftGroup};
pub use records::*;
pub use roster::{IdleReport, RollCall, RosterCursor, RosterEntry, RosterPage};
pub use scan_counter::{Counted, ScanCounter};
pub use span_set::SpanSet;
pub use traits::{
    BoxFuture, ClusterView, KvSender, LeaseHolders, LocalRead, Notification, Partition, Piece, Place,
    RangeAdmin, RangeEvent, RangeLoad, RangeMode, RangeSender, RangeStatus, ReaderKind, RowLockStatus,
    SHORT_SCAN_KEYS, SessionSignal, SessionStatus, SpanSizes, WouldWait,
};
