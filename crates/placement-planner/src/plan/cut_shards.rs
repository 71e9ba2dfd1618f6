//! The ranges of a shard that was cut. A tenant's transactions use all of them, so they should stay on the same nodes.

use std::collections::BTreeMap;

use base::{GroupId, Span};
use catalog::Place;

use super::RangeView;
use super::draft::{Draft, weight};
use crate::shards::CUT_ABOVE;

/// The shard that has all keys of a range.
fn shard_of(range: &RangeView) -> Option<Span> {
    Place::shard_around(&range.span.start).filter(|shard| shard.contains_span(&range.span))
}

/// Whether two ranges are parts of one shard, and together at most half as large as a range that is cut.
pub(super) fn fit_in_one_range(left: &RangeView, right: &RangeView) -> bool {
    left.bytes + right.bytes < left.zone.range_max_bytes.saturating_mul(CUT_ABOVE) / 2
        && shard_of(left).is_some_and(|shard| shard.contains_span(&right.span))
}

impl Draft<'_> {
    /// Keeps the later goals from moving single parts of a shard, unless the nodes differ by more than twice its size.
    /// A shard that is larger than the share of a node is spread too.
    pub(super) fn hold_cut_shards(&mut self) {
        let mut shards: BTreeMap<Span, Vec<GroupId>> = BTreeMap::new();
        for (id, range) in &self.ranges {
            if let Some(shard) = shard_of(range) {
                shards.entry(shard).or_default().push(*id);
            }
        }
        let stored: Vec<u64> = self.staying().map(|node| self.stored(node)).collect();
        let Some(least) = stored.iter().copied().min() else { return };
        let average = stored.iter().sum::<u64>() / stored.len() as u64;
        for ids in shards.into_values().filter(|ids| ids.len() > 1) {
            let voters = &self.ranges[&ids[0]].voters;
            let size: u64 = ids.iter().map(|id| weight(&self.ranges[id])).sum();
            let is_together = ids.iter().all(|id| self.ranges[id].voters == *voters);
            if is_together
                && size <= average
                && voters.iter().all(|node| self.stored(*node) <= least + 2 * size)
            {
                for id in &ids {
                    self.free.remove(id);
                }
            }
        }
    }
}
