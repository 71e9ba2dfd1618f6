//! One node: starts the SQL layer and the KV layer, connects them, and stops them.
//!
//! ```text
//!   Node::start: ports, clock ► cluster ► store (replicas) ► router ► txn::Coordinator ► exec::Node ► SQL port
//!   Node::drain: not ready ► no new sessions ► transactions end ► leaderships move ► store closes ► engines synced
//! ```
//!
//! How data is read and written is decided in the other crates.

mod audit_file;
mod clock;
mod config;
pub mod debug_bundle;
pub mod descriptors;
mod external_io;
mod gc;
mod http;
mod listen;
pub mod membership;
mod memory_guard;
mod metrics;
mod node;
pub mod pages;
pub mod peers;
pub mod placement;
pub mod planted;
mod ranges;
mod reclaim;
mod recorder;
mod recovery;
mod reload;
pub mod repair;
mod settings;
mod sickness;
mod start_error;
mod sweeper;
pub mod telemetry;
pub mod worse_plans;

pub use backup::Limits as BackupLimits;
pub use catalog::Compatibility;
pub use clock::{ClockConfig, ClockReading, stored_bound};
pub use config::Config;
pub use exec::counters::note_blocks_read;
pub use history::Config as HistoryConfig;
pub use membership::{Identify, Identity};
pub use node::{Listening, Node};
pub use rpc::{Condition, Trouble};
pub use start_error::StartError;
pub use sweeper::Sweeper;
