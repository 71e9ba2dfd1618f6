//! What a range does with a request, without Raft.
//!
//! ```text
//!   Request ──► Leaseholder::execute
//!                 │ reads:  bump ts_cache → wait for in_flight → snapshot → lease, descriptor, thresholds → read
//!                 │ writes: lock_table → latch → register in in_flight → evaluate (snapshot + overlay)
//!                 │                                                        │
//!                 │                     chain (one order, T6) ◄────────────┘
//!                 │                       │ Proposer::propose
//!                 ◄── Response ── applied ┘
//! ```
//!
//! One [`Leaseholder`] is one incarnation of a Raft group's leader, for all its ranges. It keeps in memory what ends with it: timestamp cache,
//! latches, locks, commands in flight. What must survive becomes an [`Effect`] and goes to a [`Proposer`]. Crate
//! `replica` implements that with Raft, and [`LocalKv`] without.
//!
//! Numbers such as T6 refer to the invariants in docs/internals/transactions.md.

mod applied_state;
mod chain;
mod changed_keys;
mod closed_ts;
mod commands;
mod garbage;
mod in_flight;
mod latch;
mod lease_handoff;
mod leaseholder;
mod local;
mod lock_table;
mod observed_ts;
pub mod planted;
mod promises;
mod proposer;
mod pushdown;
mod read;
mod read_leases;
mod replica_leases;
mod rmw_queue;
mod roster;
mod served_span;
pub mod serving_checker;
mod settings;
mod state;
mod survey;
mod sweep_offers;
mod ts_cache;
mod wait_graph;
mod watches;

pub use applied_state::AppliedState;
pub use changed_keys::Exports;
pub use closed_ts::{read_closed, try_read_closed};
pub use commands::scan::parallel::ScanHelpers;
pub use garbage::{GarbageStatus, RangeGarbage};
pub use lease_handoff::{HandoffState, HandoffStates};
pub use leaseholder::{Leaseholder, Parts};
pub use local::{LocalKv, ManualClock};
pub use proposer::{Done, Effect, Fate, Proposer};
pub use replica_leases::{
    DueGroups, GrantSchedule, LeaseHolding, LeasedRead, NEAR_LEASE, NotedRead, ReadState, read_leased,
};
pub use roster::Roster;
pub use settings::{Coordinators, Owner, Settings};
pub use state::{decode_threshold, encode_threshold, frozen_for, is_mergeable, put_split};
pub use sweep_offers::SweepOffers;
pub use wait_graph::{WaitGraph, Waits};
