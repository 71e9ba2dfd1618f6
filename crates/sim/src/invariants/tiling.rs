//! Every key belongs to exactly one range.

use base::{Key, Span};
use proto::RangeDescriptor;

use super::{Disks, newest};

/// Checks the newest descriptors. Only valid after all faults: after a power failure of all nodes, the newest
/// descriptor may be on no disk until the nodes have replayed their logs.
///
/// # Errors
/// The first key that belongs to no range or to two.
pub fn tiling(disks: &Disks<'_>) -> Result<(), String> {
    let mut ranges: Vec<RangeDescriptor> =
        newest(disks)?.values().flat_map(RangeDescriptor::each_range).collect();
    ranges.sort_by(|a, b| a.span.start.cmp(&b.span.start));
    let all = Span::all();
    let mut at: Key = all.start;
    for range in &ranges {
        if range.span.start != at {
            return Err(format!(
                "range {} begins at {:?}, but the range before it ends at {at:?}",
                range.id, range.span.start
            ));
        }
        at = range.span.end.clone();
    }
    if at == all.end { Ok(()) } else { Err(format!("no range contains the keys from {at:?} on")) }
}
