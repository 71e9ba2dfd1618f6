//! Where a range with shards is split. A tenant's transactions commit with one log entry only while its shard is whole.

use base::{Key, Span};
use catalog::Place;

/// A range inside of one shard may grow to so many times its zone's maximum.
pub const CUT_ABOVE: u64 = 4;

/// Moves a split key to an end of its shard. It stays inside only if the range has no keys outside of that shard.
pub fn align(at: Key, rows: &Span) -> Key {
    match Place::shard_around(&at) {
        Some(shard) if shard.start > rows.start => shard.start,
        Some(shard) if shard.end < rows.end => shard.end,
        _ => at,
    }
}

/// The same for a range that is too large. `None` if it should grow further, because a split would cut a shard.
pub fn split_by_size(at: Key, rows: &Span, size: u64, bytes_max: u64) -> Option<Key> {
    Some(align(at, rows)).filter(|at| !is_cut(at) || size > bytes_max.saturating_mul(CUT_ABOVE))
}

/// Whether a range with this first key begins inside of a shard.
pub fn is_cut(start: &Key) -> bool {
    Place::shard_around(start).is_some_and(|shard| shard.start != *start)
}

#[cfg(test)]
mod tests {
    use catalog::{DescriptorId, ShardGroup};

    use super::*;

    #[test]
    fn a_shard_gets_a_range_of_its_own_before_it_is_cut() {
        let place = Place::Shard(ShardGroup { database: DescriptorId(7), number: 0, shard_count: 8 }, 3);
        let (shard, row) = (place.span(), place.prefix(100, Some(1)));
        let split = |rows: &Span, size: u64| split_by_size(row.clone(), rows, size, 10);
        assert_eq!(split(&Span::all(), 11), Some(shard.start.clone()));
        assert_eq!(split(&Span::new(shard.start.clone(), Key::MAX), 99), Some(shard.end.clone()));
        assert_eq!(split(&shard, 40), None);
        assert_eq!(split(&shard, 41), Some(row.clone()));
        let outside = Place::Unsharded.prefix(100, Some(1));
        assert_eq!(split_by_size(outside.clone(), &Span::all(), 11, 10), Some(outside));
    }
}
