//! Invariants over the disks of all nodes.

mod leftovers;
mod purged;
mod replicated;
mod resident;
mod same_data;
mod tiling;
mod upgraded;

use std::collections::BTreeMap;
use std::time::Duration;

use base::GroupId;
use proto::RangeDescriptor;
use storage::MemEngine;

pub use leftovers::Leftovers;
pub use purged::purged;
pub use replicated::{replicated, stored_as_listed, stored_thrice};
pub use resident::resident;
pub use same_data::{note_block, same_data, same_data_with_blocks};
pub use tiling::tiling;
pub use upgraded::upgraded;

/// Interval between two checks during a run.
pub const LOOK_EVERY: Duration = Duration::from_millis(500);

/// How long after the last fault a range may lack a replica.
pub const WHOLE_WITHIN: Duration = Duration::from_secs(60);

/// The data engine of each node, whether it is running or not.
type Disks<'a> = [(&'static str, &'a MemEngine)];

/// The newest descriptor of each range on any disk, without ranges that were merged away.
fn newest(disks: &Disks<'_>) -> Result<BTreeMap<GroupId, RangeDescriptor>, String> {
    let mut newest: BTreeMap<GroupId, RangeDescriptor> = BTreeMap::new();
    for (node, data) in disks {
        for range in replica::descriptors(*data).map_err(|error| format!("{node}: {error}"))? {
            let known = newest.entry(range.id).or_insert_with(|| range.clone());
            if known.generation < range.generation {
                *known = range;
            }
        }
    }
    let all: Vec<RangeDescriptor> = newest.values().cloned().collect();
    newest.retain(|_, range| !all.iter().any(|other| other.supersedes(range)));
    Ok(newest)
}
