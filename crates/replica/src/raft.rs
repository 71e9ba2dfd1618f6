//! The only module that uses openraft.
//!
//! ```text
//!   Proposer ──► Group ──► openraft core ──► LogStore ──► LogWriter ──► log engine (one sync for all groups)
//!                             │                                │
//!                             │  committed                     └─ flushed
//!                             ▼
//!                        StateMachine ──► data engine (not synced), verdict per command
//! ```
//!
//! What this crate relies on, and what it switches off in openraft (docs/internals/transactions.md, T6, T7, T7a, T13):
//!   - `leader_id_std`: a term has one leader at most, so a term identifies a leader;
//!   - `with_leader` on every write: a proposal of an earlier term is refused, not appended;
//!   - its timers are off, and so is leader restore: only this crate starts an election;
//!   - automatic step-down is off: leadership moves only by our own transfer;
//!   - [`Group::truncate`] orders snapshots and purges, not openraft's policy;
//!   - vote, log and applied state are in our own encodings (`proto::wire::replication`).

mod append_order;
mod campaign;
mod codec;
mod commit_notifier;
mod entry_trace;
mod follower_nodes;
mod group;
mod instance;
mod lent_machine;
mod log_retention;
mod log_store;
mod log_writer;
mod membership;
mod message;
mod network;
mod proposal_gate;
mod runtime;
mod snapshot;
pub(crate) mod snapshot_progress;
mod snapshot_rate;
mod state_machine;
mod types;
mod watch;

pub use campaign::SYNC_MAX;
pub(crate) use entry_trace::EntryTrace;
pub(crate) use follower_nodes::FollowerNodes;
pub(crate) use group::{Group, GroupConfig, GroupError, Leadership, Outcome};
pub(crate) use log_store::LogStore;
pub(crate) use log_writer::LogWriter;
pub(crate) use network::NoTransport;
pub use network::{Message, MessageKind, Reply, Transport, TransportError};
pub(crate) use snapshot::{DataSpan, Staging, range_spans, recover_snapshots};
pub use snapshot_rate::SNAPSHOT_RATE;
pub(crate) use snapshot_rate::SnapshotRate;
pub(crate) use state_machine::{Changes, Listeners, LogGrown, Replayed, Replayer, StateMachine, beginning};
#[cfg(test)]
pub(crate) use types::Verdicts;

#[cfg(test)]
mod conformance;
#[cfg(test)]
pub(crate) mod testing;
