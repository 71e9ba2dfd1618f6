//! Where ranges begin and end, and which nodes have them.
//!
//! ```text
//!   every node            zones        reads the zone configurations from the catalog
//!                         tie_recorder samples which ranges its transactions use together
//!                         reporter     tells the planner its usage, and which of its ranges have changed
//!                         replica_gc   deletes its replicas that their ranges no longer use
//!   every leaseholder     splitter     splits its ranges that are large or busy, or lie in two zones
//!                         mover        moves a replica or a leadership, or merges two ranges, as the planner asks
//!                         settle       moves ranges to their regions at once, for a statement that waits
//!                         residency    refuses a replica outside of a restricted home
//!                         frozen       ends merges that were interrupted
//!   the planner           balancer     survey ──► the crate `placement-planner` ──► the leaseholders
//! ```
//! The planner is the leaseholder of the first range. So there is one at a time, and another node takes over when it
//! fails. Each leaseholder keeps the number of its replicas itself, without a planner ([`replication`]).

pub mod balancer;
pub mod departures;
mod failed_move;
pub mod frozen;
pub mod mover;
pub mod overview;
pub mod range_log;
pub mod replica_gc;
pub mod replication;
pub mod reporter;
pub mod residency;
pub mod settle;
pub mod splitter;
pub mod spread;
pub(crate) mod successor;
pub mod survey;
pub mod tie_recorder;
pub mod zones;

use std::time::Duration;

pub use catalog::zone::RANGE_BYTES_MIN;

use crate::settings::{MERGE_AFTER, RANGE_REQUESTS_MAX, SPLITS_BY_LOAD};

/// The usual interval between two plans.
const PLAN_EVERY: Duration = Duration::from_secs(5);

/// When ranges are split and merged.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A range with more bytes on disk is split, unless its zone has another limit.
    pub bytes: u64,
    /// A range with more requests per second is split, if there are several nodes to share them; 0 means never.
    /// Without a value, the planner splits ranges by their CPU time.
    pub requests: Option<u64>,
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
            requests: None,
            merge_after: Duration::from_millis(MERGE_AFTER.entry().default),
            size_check_interval: replica::Config::default().size_check_interval,
        }
    }
}

impl Limits {
    /// These limits, with the cluster settings for requests and merges in place of the flags.
    pub(crate) fn with_settings(self) -> Limits {
        Limits {
            requests: RANGE_REQUESTS_MAX.entry().setting().or(self.requests),
            merge_after: MERGE_AFTER.setting_or(self.merge_after),
            ..self
        }
    }

    /// Whether load is CPU time. Otherwise it is a number of requests, because the operator wants that.
    fn measures_cpu(&self) -> bool {
        self.requests.unwrap_or(0) == 0
    }

    /// Whether the planner may split ranges of this node for their CPU time.
    fn splits_by_cpu(&self) -> bool {
        self.requests.is_none() && SPLITS_BY_LOAD.get()
    }

    /// A range with fewer requests per second may be merged. Two of them are far from a split.
    fn quiet_below(&self) -> f64 {
        self.range_load() / 20.0
    }

    /// The requests per second of a range that is about to be split, also if ranges are never split by load.
    fn range_load(&self) -> f64 {
        let limit = self.requests.filter(|limit| *limit > 0).unwrap_or(RANGE_REQUESTS_MAX.entry().default);
        limit as f64
    }
}
