//! Plans for a shard that lies in several ranges.

use catalog::{DescriptorId, Place, ShardGroup};

use super::*;

#[test]
fn the_parts_of_a_shard_keep_their_leader_and_are_merged_when_quiet() {
    let bytes = Zone::default().range_max_bytes / 2;
    let mut view = cluster(&[""; 3], (0..3).map(|_| range(&[1, 2, 3], 1, bytes)).collect());
    assert!(!plan(&view).is_empty(), "other ranges get different leaders");
    let place = Place::Shard(ShardGroup { database: DescriptorId(7), number: 0, shard_count: 8 }, 3);
    for (storage, range) in (0..).zip(view.ranges.values_mut()) {
        range.span = Span::prefix(place.prefix(storage, None));
        range.mergeable = true;
    }
    assert!(plan(&view).is_empty());
    view.ranges.values_mut().for_each(|range| range.quiet = true);
    settle(&mut view);
    assert_eq!(view.ranges.len(), 1);
}
