//! Where ranges begin and end, and which nodes have them.
//!
//! ```text
//!   every node            zones        reads the zone configurations from the catalog
//!                         ties         samples which ranges its transactions use together
//!   every leaseholder     splitter     splits its ranges that are large or busy, or lie in two zones
//!                         mover        moves a replica or a leadership, or merges two ranges, as the planner asks
//!                         frozen       ends merges that were interrupted
//!   the planner           balancer     survey of all nodes ──► groups ──► plan ──► sends moves to the leaseholders
//! ```
//! The planner is the leaseholder of the first range. So there is one at a time, and another node takes over when it
//! fails. Each leaseholder keeps the number of its replicas itself, without a planner (`cluster::replication`).

pub mod balancer;
pub mod departures;
pub mod fit;
pub mod frozen;
pub mod groups;
pub mod locality;
pub mod mover;
pub mod overview;
pub mod plan;
pub mod range_log;
pub mod splitter;
pub mod survey;
pub mod ties;
pub mod zones;

use std::time::Duration;

pub use catalog::zone::RANGE_BYTES_MIN;
pub use locality::Locality;

use crate::settings::{MERGE_AFTER, RANGE_REQUESTS_MAX};

/// When ranges are split and merged.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A range with more bytes on disk is split, unless its zone has another limit.
    pub bytes: u64,
    /// A range with more requests per second is split, if there are several nodes to share them; 0 means never.
    pub requests: u64,
    /// A range is merged only after it has had few requests for so long.
    pub merge_after: Duration,
    /// How often the size of a range without writes is checked: its data move from memory to files without requests.
    pub size_check_interval: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        let bytes = catalog::zone::Zone::default().range_max_bytes;
        Limits {
            bytes,
            requests: RANGE_REQUESTS_MAX.entry().default,
            merge_after: Duration::from_millis(MERGE_AFTER.entry().default),
            size_check_interval: replica::Config::default().size_check_interval,
        }
    }
}

impl Limits {
    /// A range with fewer requests per second may be merged. Two of them are far from a split.
    fn quiet_below(&self) -> f64 {
        self.range_load() / 20.0
    }

    /// The requests per second of a range that is about to be split, also if ranges are never split by load.
    fn range_load(&self) -> f64 {
        let limit = if self.requests == 0 { Limits::default().requests } else { self.requests };
        limit as f64
    }
}
