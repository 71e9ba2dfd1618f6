//! Where ranges begin and end, and which nodes have them.
//!
//! ```text
//!   every leaseholder     splitter     splits its ranges that are large or busy
//!                         mover        moves a replica or a leadership, as the planner asks
//!   the planner           balancer     asks all nodes for their ranges ──► plan ──► sends moves to the leaseholders
//! ```
//! The planner is the leaseholder of the first range. So there is one at a time, and another node takes over when it
//! fails. Lost replicas are replaced by each leaseholder itself, without a planner (`cluster::replication`).

pub mod balancer;
pub mod departures;
pub mod locality;
pub mod mover;
pub mod overview;
pub mod plan;
pub mod range_log;
pub mod splitter;

pub use locality::Locality;
