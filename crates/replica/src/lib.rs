//! One node's replicas. Each replica is a member of one Raft group, with all its ranges. Where it leads, it evaluates requests and
//! replicates their effects.
//!
//! ```text
//!   Store ──► Replica ──► Incarnation ──► Evaluator (range::Leaseholder) ──► RaftProposer ──► raft::Group
//!   all of    one copy    one period      evaluates requests                 the command      log, apply
//!   a node    of a group  as leader                                          chain
//!               │
//!               └── Lease: how long it may serve
//! ```
//!
//! Invariants of docs/internals/transactions.md, and where they are kept: T6 [`chain`] and [`proposer`]; T7 [`mod@replica`]; T7a
//! [`lease`] and [`raft`]; T10 [`raft`] (the fate of a command is reported after its effect can be read); T13 [`raft`].
//! Applying a log uses no clock, no random numbers and no configuration.
//!
//! Only [`raft`] uses openraft.

mod chain;
mod check_snapshots;
mod checksum;
mod closed_ts;
mod config;
mod disk_admission;
mod election_timer;
mod evaluator;
mod incoming_snapshots;
mod last_write;
mod lease;
mod load;
mod lock_gate;
mod metrics;
mod missing_spans;
mod node_heartbeat;
mod pending_splits;
mod pending_writes;
mod planted;
mod promise;
mod proposer;
mod quiescence;
mod raft;
#[cfg(debug_assertions)]
mod raft_faults;
mod range_locks;
mod replica;
mod store;
mod write_throttle;

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

pub use check_snapshots::{CheckId, CheckMarker};
pub use checksum::{CheckError, Chunk, Position};
pub use closed_ts::Closed;
pub use config::Config;
pub use evaluator::{Begin, Evaluator, Evaluators, Ranges};
pub use load::{Activity, Indivisible, KeySample, RangeCpu};
pub use node_heartbeat::{NodeHeartbeat, NodeHeartbeatReply};
pub use pending_writes::{PendingWrite, PendingWrites};
pub use planted::Bugs;
#[cfg(any(test, debug_assertions))]
pub use planted::{Bug, plant};
pub use raft::snapshot_progress::SnapshotProgress;
pub use raft::{Message, MessageKind, Reply, SNAPSHOT_RATE, SYNC_MAX, Transport, TransportError};
#[cfg(debug_assertions)]
pub use raft_faults::misbehave;
#[cfg(debug_assertions)]
pub use replica::lease_checker;
pub use store::{
    Disks, Followers, LogSizes, Members, OpenError, Parts, RangeSelection, Store, Voters, bootstrap,
    damaged_engine, descriptors, join, lost_quorum,
};
pub use write_throttle::HIGH_BACKLOG;
