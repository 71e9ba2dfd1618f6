//! [`RaftGroup`]: several ranges with one log, one lease and one leaseholder (docs/internals/raft-groups.md).
//!
//! A [`RangeDescriptor`] describes one range, and its `id`, replicas and generation are those of the range's Raft group.
//! So the descriptors of a group differ only in their `span`. Each of them lists all ranges of the group. Replicas store
//! that of the *home range*, whose id has the number of the group. The other ranges are *guests*.

use std::sync::Arc;

use base::{GroupId, Key, RangeId, Span};
use serde::{Deserialize, Serialize};

use crate::records::RangeDescriptor;
use crate::span_set::SpanSet;

/// One range of a [`RaftGroup`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupedRange {
    /// The id that it had when it joined.
    pub id: RangeId,
    /// Its keys.
    pub span: Span,
}

/// The ranges of a Raft group that has several.
#[derive(Debug, PartialEq, Eq)]
pub struct RaftGroup {
    /// In key order.
    ranges: Vec<GroupedRange>,
    keys: SpanSet,
}

impl RaftGroup {
    fn new(mut ranges: Vec<GroupedRange>) -> Arc<RaftGroup> {
        ranges.sort_by(|a, b| a.span.start.cmp(&b.span.start));
        let keys = ranges.iter().map(|range| range.span.clone()).collect();
        Arc::new(RaftGroup { ranges, keys })
    }

    /// The group of a decoded descriptor with this span.
    pub(crate) fn decoded(ranges: Vec<GroupedRange>, span: &Span) -> Result<Arc<RaftGroup>, &'static str> {
        let are_ordered = ranges.windows(2).all(|pair| pair[0].span.end <= pair[1].span.start);
        if !are_ordered || ranges.iter().any(|range| range.span.is_empty()) {
            return Err("the ranges of its Raft group are not in order");
        }
        if ranges.iter().all(|range| range.span != *span) {
            return Err("it is not one of the ranges of its Raft group");
        }
        Ok(RaftGroup::new(ranges))
    }

    /// Its ranges, in key order.
    pub fn ranges(&self) -> &[GroupedRange] {
        &self.ranges
    }

    /// The first range for which `is_passed` is false.
    fn first(&self, is_passed: impl Fn(&Span) -> bool) -> Option<&GroupedRange> {
        self.ranges.get(self.ranges.partition_point(|range| is_passed(&range.span)))
    }
}

/// The ranges of the group.
impl RangeDescriptor {
    /// Whether other ranges share the Raft group.
    pub fn is_grouped(&self) -> bool {
        self.raft_group.is_some()
    }

    /// The id of this range, as users see it.
    pub fn range_id(&self) -> RangeId {
        let own = self.raft_group.as_ref().and_then(|group| group.first(|span| span.end <= self.span.start));
        own.map_or(self.id.home_range(), |range| range.id)
    }

    /// Whether this range is no guest.
    pub fn is_home(&self) -> bool {
        self.range_id() == self.id.home_range()
    }

    /// The keys of the home range.
    pub fn home(&self) -> &Span {
        let home = self.id.home_range();
        self.listed().iter().find(|range| range.id == home).map_or(&self.span, |range| &range.span)
    }

    /// The keys of each guest, in key order.
    pub fn guests(&self) -> impl Iterator<Item = &Span> {
        self.listed().iter().filter(|range| range.id != self.id.home_range()).map(|range| &range.span)
    }

    /// The descriptor of each range, in key order.
    pub fn each_range(&self) -> impl Iterator<Item = RangeDescriptor> {
        let alone = (!self.is_grouped()).then_some(&self.span);
        self.listed().iter().map(|range| &range.span).chain(alone).map(|span| self.of(span))
    }

    /// That of the range with this key.
    pub fn range_at(&self, key: &Key) -> Option<RangeDescriptor> {
        self.first(|span| span.end <= *key).filter(|span| span.start <= *key).map(|span| self.of(span))
    }

    /// That of the range with the keys just below this one.
    pub fn range_before(&self, key: &Key) -> Option<RangeDescriptor> {
        self.first(|span| span.end < *key).filter(|span| span.start < *key).map(|span| self.of(span))
    }

    /// This descriptor without the list of the other ranges. For people, and for lists of all ranges.
    pub fn excerpt(&self) -> RangeDescriptor {
        let own = || RaftGroup::new(vec![GroupedRange { id: self.range_id(), span: self.span.clone() }]);
        RangeDescriptor { raft_group: self.is_grouped().then(own), ..self.clone() }
    }

    fn listed(&self) -> &[GroupedRange] {
        self.raft_group.as_ref().map_or(&[], |group| &group.ranges)
    }

    fn first(&self, is_passed: impl Fn(&Span) -> bool) -> Option<&Span> {
        match &self.raft_group {
            Some(group) => group.first(is_passed).map(|range| &range.span),
            None => Some(&self.span).filter(|span| !is_passed(span)),
        }
    }

    fn of(&self, span: &Span) -> RangeDescriptor {
        let RangeDescriptor { id, replicas, generation, raft_group, .. } = self;
        let (span, replicas, raft_group) = (span.clone(), replicas.clone(), raft_group.clone());
        RangeDescriptor { id: *id, span, replicas, generation: *generation, raft_group }
    }
}

/// The keys of the whole group.
impl RangeDescriptor {
    /// All of them, in key order. Neighbouring ranges have one span.
    pub fn spans(&self) -> &[Span] {
        self.raft_group.as_ref().map_or(std::slice::from_ref(&self.span), |group| group.keys.spans())
    }

    /// The same as a set.
    pub fn key_set(&self) -> SpanSet {
        SpanSet::new(self.spans().to_vec())
    }

    /// From the first key to the last. Other groups may have keys in between.
    pub fn hull(&self) -> Span {
        match self.spans() {
            [first, .., last] => Span::new(first.start.clone(), last.end.clone()),
            spans => spans.first().unwrap_or(&self.span).clone(),
        }
    }

    /// The index in [`RangeDescriptor::spans`] of the one with this key.
    #[inline]
    pub fn position(&self, key: &Key) -> Option<usize> {
        match &self.raft_group {
            Some(group) => group.keys.position(key.as_bytes()),
            None => self.span.contains(key.as_bytes()).then_some(0),
        }
    }

    /// Whether the group has this key.
    #[inline]
    pub fn has_key(&self, key: &Key) -> bool {
        self.position(key).is_some()
    }

    /// Whether it has all keys of a span that is not empty.
    #[inline]
    pub fn has_span(&self, span: &Span) -> bool {
        match &self.raft_group {
            Some(group) => group.keys.covers(span),
            None => self.span.contains_span(span),
        }
    }

    /// Whether it has some key of a span.
    pub fn overlaps(&self, span: &Span) -> bool {
        match &self.raft_group {
            Some(group) => !group.keys.overlapping(span).is_empty(),
            None => self.span.overlaps(span),
        }
    }

    /// Whether it has some key of another group.
    pub fn shares_keys(&self, other: &RangeDescriptor) -> bool {
        other.spans().iter().any(|span| self.overlaps(span))
    }
}

/// Changes of the group. Each returns the descriptor of the home range, with the same generation.
impl RangeDescriptor {
    /// With the ranges of another group.
    pub fn joined(&self, other: &RangeDescriptor) -> RangeDescriptor {
        let mut ranges = self.to_list();
        ranges.extend(other.to_list());
        self.with_ranges(ranges)
    }

    /// Whether the group has all these keys, and keeps its first one without them (RG1).
    pub fn can_lose(&self, keys: &SpanSet) -> bool {
        !keys.contains(self.home().start.as_bytes()) && keys.spans().iter().all(|span| self.has_span(span))
    }

    /// The rest of the group, and the new group `child` with these keys. The further ranges that the cuts make get the ids
    /// after `child`. `None` unless the group [can lose](Self::can_lose) these keys.
    pub fn divided(&self, keys: &SpanSet, child: GroupId) -> Option<(RangeDescriptor, RangeDescriptor)> {
        let first = &keys.spans().first()?.start;
        if !self.can_lose(keys) {
            return None;
        }
        let (mut sides, mut last_id) = ([Vec::new(), Vec::new()], child.home_range());
        for range in self.to_list() {
            let own = SpanSet::from(range.span.clone());
            for (side, parts) in sides.iter_mut().zip([own.without(keys), own.shared_with(keys)]) {
                for span in parts.into_spans() {
                    let id = if span.start == *first {
                        child.home_range()
                    } else if span.start == range.span.start {
                        range.id
                    } else {
                        last_id.0 += 1;
                        last_id
                    };
                    side.push(GroupedRange { id, span });
                }
            }
        }
        let [staying, leaving] = sides;
        Some((self.with_ranges(staying), RangeDescriptor { id: child, ..self.clone() }.with_ranges(leaving)))
    }

    /// With the ranges that begin in `keys`, each as far as these reach. `None` if the home range is not among them.
    pub fn within(&self, keys: &SpanSet) -> Option<RangeDescriptor> {
        let mut ranges = self.to_list();
        ranges.retain_mut(|range| {
            let Some(at) = keys.position(range.span.start.as_bytes()) else { return false };
            range.span.end = range.span.end.clone().min(keys.spans()[at].end.clone());
            true
        });
        ranges.iter().any(|range| range.id == self.id.home_range()).then(|| self.with_ranges(ranges))
    }

    fn to_list(&self) -> Vec<GroupedRange> {
        match &self.raft_group {
            Some(group) => group.ranges.clone(),
            None => vec![GroupedRange { id: self.id.home_range(), span: self.span.clone() }],
        }
    }

    fn with_ranges(&self, ranges: Vec<GroupedRange>) -> RangeDescriptor {
        let home_id = self.id.home_range();
        let home = ranges.iter().find(|range| range.id == home_id).map_or(&self.span, |range| &range.span);
        let alone = self.of(home);
        RangeDescriptor { raft_group: (ranges.len() > 1).then(|| RaftGroup::new(ranges)), ..alone }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Durable as _;
    use crate::wire::message::{decode, encode};

    fn key(letter: u8) -> Key {
        Key::from(vec![letter])
    }

    fn span(letters: &[u8; 2]) -> Span {
        Span::new(key(letters[0]), key(letters[1]))
    }

    fn range(id: u64, letters: &[u8; 2]) -> RangeDescriptor {
        let (id, span) = (GroupId(id), span(letters));
        RangeDescriptor { id, span, replicas: Vec::new(), generation: 3, raft_group: None }
    }

    /// The home range is in the middle, and touches the last one.
    fn group() -> RangeDescriptor {
        range(5, b"mp").joined(&range(6, b"ps").joined(&range(7, b"ac")))
    }

    #[test]
    fn a_group_has_the_keys_of_its_ranges_and_none_between() {
        let group = group();
        assert_eq!((group.spans(), group.hull()), (&[span(b"ac"), span(b"ms")][..], span(b"as")));
        assert!(group.has_span(&span(b"nr")) && !group.has_span(&span(b"bn")) && !group.has_key(&key(b'c')));
        assert!(group.shares_keys(&range(9, b"bd")) && !group.shares_keys(&range(9, b"cm")));
        let ids: Vec<_> = group.each_range().map(|range| (range.id.0, range.range_id().0)).collect();
        assert_eq!(ids, [(5, 7), (5, 5), (5, 6)]);
        let guest = group.range_at(&key(b'p')).unwrap();
        assert_eq!(
            (&guest.span, guest.home(), guest.excerpt().range_id().0),
            (&span(b"ps"), &span(b"mp"), 6)
        );
        assert_eq!(group.range_before(&key(b'p')).unwrap().span, span(b"mp"));
        assert_eq!((group.range_at(&key(b'c')), group.range_before(&key(b'm'))), (None, None));
    }

    #[test]
    fn the_home_range_never_leaves() {
        let group = group();
        let rest = |spans: &[&[u8; 2]]| {
            group.divided(&spans.iter().copied().map(span).collect(), GroupId(20)).map(|(rest, _)| rest)
        };
        assert_eq!([rest(&[b"mn"]), rest(&[b"bd"]), rest(&[])], [None, None, None]);
        assert_eq!(rest(&[b"np"]).unwrap().span, span(b"mn"));
        assert_eq!(rest(&[b"ac", b"ps"]), Some(range(5, b"mp")));
        assert_eq!(group.within(&SpanSet::new(vec![span(b"bo")])), Some(range(5, b"mo")));
        assert_eq!(group.within(&SpanSet::new(vec![span(b"am")])), None);
    }

    #[test]
    fn a_leave_cuts_ranges_and_gives_each_part_its_own_id() {
        let keys = [b"bc", b"no", b"pq"].into_iter().map(span).collect();
        let (rest, child) = group().divided(&keys, GroupId(20)).unwrap();
        let listed = |group: &RangeDescriptor| -> Vec<(u64, Span)> {
            group.each_range().map(|range| (range.range_id().0, range.span)).collect()
        };
        assert_eq!(listed(&rest), [(7, span(b"ab")), (5, span(b"mn")), (21, span(b"op")), (23, span(b"qs"))]);
        assert_eq!(listed(&child), [(20, span(b"bc")), (22, span(b"no")), (6, span(b"pq"))]);
        assert_eq!((&rest.span, &child.span), (&span(b"mn"), &span(b"bc")));
    }

    /// M5: a range that has left lies in no later range with the home key of its parent.
    #[test]
    fn only_the_home_key_shows_that_a_group_has_ended() {
        let later = |range| RangeDescriptor { generation: 4, ..range };
        assert!(!later(range(9, b"ac")).supersedes(&group().range_at(&key(b'a')).unwrap()));
        assert!(later(range(9, b"xz").joined(&group())).supersedes(&group()));
    }

    #[test]
    fn a_group_keeps_its_bytes() {
        let group = range(5, b"mp").joined(&range(7, b"ac"));
        let stored = b"\x01\x08\x05\x12\x06\x0a\x01m\x12\x01p\x20\x03\
            \x2a\x0a\x08\x07\x12\x06\x0a\x01a\x12\x01c\x2a\x0a\x08\x05\x12\x06\x0a\x01m\x12\x01p";
        assert_eq!(group.encode(), stored);
        assert_eq!(RangeDescriptor::decode(stored), Ok(group.clone()));
        let sent =
            b"\x05\x01m\x01p\x00\x83\x80\x80\x80\x80\x80\x80\x80\x80\x01\x02\x07\x01a\x01c\x05\x01m\x01p";
        assert_eq!(encode(&group), sent);
        assert_eq!(decode(sent), Ok(group.clone()));
        assert_eq!(encode(&range(5, b"mp")), b"\x05\x01m\x01p\x00\x03");
        let both = vec![range(5, b"mp"), group, range(1, b"xz")];
        assert_eq!(decode(&encode(&both)), Ok(both));
    }

    #[test]
    fn ranges_that_overlap_are_refused() {
        assert!(RangeDescriptor::decode(&range(5, b"mp").joined(&range(7, b"an")).encode()).is_err());
    }
}
