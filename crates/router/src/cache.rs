//! [`DescriptorCache`]: the known range descriptors, ordered by end key.
//!
//! The cache may be wrong; the ranges themselves decide. It has one rule: where two descriptors overlap, the one with
//! the higher generation stays.

use std::collections::BTreeMap;

use base::map::HashMap;
use base::shards::ReadMostly;
use base::{GroupId, Key, NodeId};
use proto::RangeDescriptor;

use crate::source::Seek;

/// [`DescriptorCache::count`] looks at no more ranges than this.
const COUNTED_MAX: usize = 64;

/// Descriptors by end key, and the last known leaseholders.
#[derive(Default)]
pub struct DescriptorCache {
    inner: ReadMostly<Inner>,
}

#[derive(Default)]
struct Inner {
    by_end: BTreeMap<Key, RangeDescriptor>,
    leaseholders: HashMap<GroupId, NodeId>,
}

impl Inner {
    fn insert(&mut self, range: RangeDescriptor) -> bool {
        if range.span.is_empty() {
            return false;
        }
        let overlapping: Vec<(Key, u64)> = self
            .by_end
            .range((std::ops::Bound::Excluded(range.span.start.clone()), std::ops::Bound::Unbounded))
            .take_while(|(_, other)| other.span.start < range.span.end)
            .map(|(end, other)| (end.clone(), other.generation))
            .collect();
        if overlapping.iter().any(|(_, generation)| *generation > range.generation) {
            return false;
        }
        for (end, _) in overlapping {
            if let Some(old) = self.by_end.remove(&end).filter(|old| old.generation < range.generation) {
                self.remove_group(&old);
            }
        }
        self.by_end.insert(range.span.end.clone(), range);
        true
    }

    /// Removes the other ranges of an outdated Raft group. No newer descriptor overlaps those that have left it.
    fn remove_group(&mut self, old: &RangeDescriptor) {
        for range in old.raft_group.iter().flat_map(|group| group.ranges()) {
            let is_old = |known: &RangeDescriptor| (known.id, known.generation) == (old.id, old.generation);
            if self.by_end.get(&range.span.end).is_some_and(is_old) {
                self.by_end.remove(&range.span.end);
            }
        }
    }
}

impl DescriptorCache {
    /// The range at a position, if it is known.
    pub fn get(&self, seek: &Seek) -> Option<RangeDescriptor> {
        let inner = self.inner.read();
        let found = match seek {
            // The first end above the key. If there is a gap, that range may start above the key too.
            Seek::At(key) => inner
                .by_end
                .range((std::ops::Bound::Excluded(key.clone()), std::ops::Bound::Unbounded))
                .next()
                .filter(|(_, range)| range.span.start <= *key),
            Seek::Before(key) => {
                inner.by_end.range(key.clone()..).next().filter(|(_, range)| range.span.start < *key)
            }
        };
        found.map(|(_, range)| range.clone())
    }

    /// The last known range that ends at or below a key.
    pub(crate) fn below(&self, key: &Key) -> Option<RangeDescriptor> {
        self.inner.read().by_end.range(..=key.clone()).next_back().map(|(_, range)| range.clone())
    }

    /// Adds a descriptor, unless a newer one is known for some of its keys. Returns whether it was added. The same is done
    /// for the other ranges of its Raft group.
    pub fn insert(&self, range: RangeDescriptor) -> bool {
        let mut inner = self.inner.write();
        let is_same = |known: &RangeDescriptor| (known.id, known.generation) == (range.id, range.generation);
        if range.is_grouped() && inner.by_end.get(&range.span.end).is_some_and(is_same) {
            return true;
        }
        for other in range.each_range().filter(|other| other.span != range.span) {
            inner.insert(other);
        }
        inner.insert(range)
    }

    /// Removes this descriptor, if it is still the known one.
    pub fn remove(&self, range: &RangeDescriptor) {
        let mut inner = self.inner.write();
        if inner.by_end.get(&range.span.end).is_some_and(|known| known == range) {
            inner.by_end.remove(&range.span.end);
            inner.remove_group(range);
        }
        inner.leaseholders.remove(&range.id);
    }

    /// The node that is believed to be the leaseholder.
    pub fn leaseholder(&self, group: GroupId) -> Option<NodeId> {
        self.inner.read().leaseholders.get(&group).copied()
    }

    /// Notes the leaseholder of a range, or that it is not known.
    pub fn set_leaseholder(&self, group: GroupId, node: Option<NodeId>) {
        // Nearly always this node is known already, and no write lock is needed.
        if self.leaseholder(group) == node {
            return;
        }
        let mut inner = self.inner.write();
        match node {
            Some(node) => inner.leaseholders.insert(group, node),
            None => inner.leaseholders.remove(&group),
        };
    }

    /// How many known ranges pass a test, which also gets the leaseholder: that of `first`, and the next ones below `end`.
    pub fn count(
        &self,
        first: &Key,
        end: &Key,
        test: impl Fn(&RangeDescriptor, Option<NodeId>) -> bool,
    ) -> usize {
        let inner = self.inner.read();
        let after = (std::ops::Bound::Excluded(first), std::ops::Bound::Unbounded);
        let ranges = inner.by_end.range::<Key, _>(after).map(|(_, range)| range).take(COUNTED_MAX);
        ranges
            .take_while(|range| range.span.start <= *first || range.span.start < *end)
            .filter(|range| test(range, inner.leaseholders.get(&range.id).copied()))
            .count()
    }

    /// All known descriptors, in key order.
    pub fn all(&self) -> Vec<RangeDescriptor> {
        self.inner.read().by_end.values().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use base::Span;

    use super::*;

    #[test]
    fn a_range_that_has_left_its_raft_group_is_forgotten() {
        let key = |n: u8| Key::from(vec![n]);
        let range = |n: u8, generation| RangeDescriptor {
            id: GroupId(n.into()),
            span: Span::new(key(n), key(n + 1)),
            replicas: Vec::new(),
            generation,
            raft_group: None,
        };
        let cache = DescriptorCache::default();
        let groups = || [1, 3, 5].map(|n| cache.get(&Seek::At(key(n))).map(|range| range.id.0));
        cache.insert(range(1, 1).joined(&range(3, 1)).joined(&range(5, 1)));
        assert_eq!(groups(), [Some(1); 3]);
        cache.insert(range(1, 2).joined(&range(5, 2)));
        assert_eq!(groups(), [Some(1), None, Some(1)]);
        cache.remove(&range(1, 2).joined(&range(5, 2)));
        assert_eq!(groups(), [None; 3]);
    }
}
