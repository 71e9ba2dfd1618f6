//! Decides where ranges begin and end, which of them share a Raft group, and which nodes have them.
//!
//! ```text
//!   usage, ties ──► cost ──► cohorts, raft_groups, trials ──► plan ──► queue
//!                                                 │           └──► fit: do these places suit the zone?
//!                                                 └──► slices, cuts, shards, system_keys: where may a range be cut?
//! ```
//! It does no I/O. `server::placement` gathers the reports of the nodes into a [`plan::View`], and carries out the moves.
//! docs/internals/placement.md has the rules.

pub mod alignment;
pub mod cohorts;
pub mod cost;
pub mod cuts;
pub mod fit;
pub mod forced_regrouping;
pub mod large_values;
mod locality;
pub mod plan;
pub mod planted;
pub mod queue;
pub mod raft_groups;
pub mod settings;
pub mod shards;
pub mod slices;
mod splits;
pub mod system_keys;
pub mod ties;
pub mod trials;
mod unions;
pub mod usage;

pub use locality::Locality;

/// The filter `HOLDFAST_LOG=server::placement=debug` shows the log lines of this crate too.
const LOG_TARGET: &str = "server::placement";
