//! Reports on sessions and nodes: locks, counters, jobs, incidents, the audit log, and what the console shows.
//!
//! These modules read the node and its sessions, ask other nodes, and add up the answers. They know no SQL transaction.
//! The views that show their results are filled in [`crate::transaction::statement`].

pub mod audit;
pub mod copy_progress;
pub mod counters;
pub mod incidents;
mod index_builds;
pub mod job_list;
mod limit_usage;
pub mod locks;
pub(crate) mod observer;
pub mod past_visibility;
mod session_metrics;
pub mod session_samples;
mod statement_reports;
pub mod table_reports;
pub mod unasked_conflicts;

pub use self::observer::{KeyNames, Observer, Roles};
