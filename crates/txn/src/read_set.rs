//! [`ReadSet`]: the spans that a transaction has read.
//!
//! They are disjoint intervals in key order; overlapping and adjacent ones are joined. The set never shrinks, not
//! even at ROLLBACK TO SAVEPOINT, since the client has seen these reads. Beyond a limit, neighbouring spans are
//! joined together with the gap between them. That can cause additional conflicts, but never hide one.

use std::collections::BTreeMap;

use base::key::{BACKGROUND_PREFIX, BARRIER_PREFIX, common_length};
use base::{Key, Span};

/// Gaps that have keys with these prefixes stay open, and do not count for the limit. They would conflict in each retry:
/// between the record and the checkpoint of a job lies its own heartbeat, and between two guards another table's barrier.
const KEPT_OPEN: [&[u8]; 3] = [BACKGROUND_PREFIX, BARRIER_PREFIX, CATALOG_PREFIX];
/// The catalog has the barriers, and a version that each barrier and each DDL statement raises.
const CATALOG_PREFIX: &[u8] = BARRIER_PREFIX.split_at(2).0;
/// The gaps of a prefix are joined like all others if more than these would be open.
const OPEN_GAPS_MAX: usize = 1_000;

/// The spans that were read.
#[derive(Clone, Debug)]
pub struct ReadSet {
    spans: BTreeMap<Key, Key>,
    spans_max: usize,
    /// The gaps that stayed open when spans were last joined.
    open_gaps: usize,
}

impl ReadSet {
    /// An empty set. It keeps at most about `spans_max` separate spans.
    pub fn new(spans_max: usize) -> ReadSet {
        ReadSet { spans: BTreeMap::new(), spans_max: spans_max.max(2), open_gaps: 0 }
    }

    /// Whether nothing was read.
    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// The number of disjoint spans.
    pub fn len(&self) -> usize {
        self.spans.len()
    }

    /// Adds a span.
    pub fn add(&mut self, span: Span) {
        if span.is_empty() {
            return;
        }
        let Span { mut start, mut end } = span;
        // Loads and scans go in key order, so most spans lie behind all existing ones.
        if self.spans.last_key_value().is_none_or(|(_, last_end)| *last_end < start) {
            self.spans.insert(start, end);
            return self.limit();
        }
        // Remove the intervals that it touches, from the last one.
        while let Some((last, last_end)) = self.last_up_to(&end).filter(|(_, last_end)| **last_end >= start) {
            if *last <= start && *last_end >= end {
                return;
            }
            let last = last.clone();
            end = end.max(last_end.clone());
            self.spans.remove(&last);
            if last <= start {
                start = last;
                break;
            }
        }
        self.spans.insert(start, end);
        self.limit();
    }

    /// Adds many spans. If they ascend, and lie in one gap of the set, that needs no search for each.
    pub fn add_all(&mut self, spans: Vec<Span>) {
        let (Some(first), Some(last)) = (spans.first(), spans.last()) else { return };
        // Joining two maps copies both.
        let is_bulk = spans.len() >= self.spans.len() / 4
            && spans.iter().all(|span| !span.is_empty())
            && spans.is_sorted_by(|a, b| a.end < b.start)
            && self.last_up_to(&last.end).is_none_or(|(_, end)| *end < first.start);
        if !is_bulk {
            return spans.into_iter().for_each(|span| self.add(span));
        }
        self.spans.append(&mut spans.into_iter().map(|span| (span.start, span.end)).collect());
        self.limit();
    }

    /// The last interval that starts at or before a key.
    fn last_up_to(&self, key: &Key) -> Option<(&Key, &Key)> {
        self.spans.range::<Key, _>(..=key).next_back()
    }

    fn limit(&mut self) {
        if self.spans.len() > self.spans_max.saturating_add(self.open_gaps) {
            self.coarsen();
        }
    }

    /// The spans, in key order.
    pub fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        self.spans.iter().map(|(start, end)| Span::new(start.clone(), end.clone()))
    }

    /// Whether the key was read.
    pub fn contains(&self, key: &Key) -> bool {
        self.last_up_to(key).is_some_and(|(_, end)| key < end)
    }

    /// Whether a key of the span was read.
    pub fn overlaps(&self, span: &Span) -> bool {
        self.spans.range(..span.end.clone()).next_back().is_some_and(|(_, end)| span.start < *end)
    }

    /// Whether all keys of the span were read.
    pub fn covers(&self, span: &Span) -> bool {
        self.spans.range(..=span.start.clone()).next_back().is_some_and(|(_, end)| span.end <= *end)
    }

    /// Joins neighbours until about half of the limit is left. Keys with the longest common prefix are joined first,
    /// so that a large read of one table does not come to cover another table or the catalog.
    fn coarsen(&mut self) {
        let old: Vec<(Key, Key)> = std::mem::take(&mut self.spans).into_iter().collect();
        let mut gaps: Vec<(usize, usize)> = (1..old.len())
            .map(|i| (common_length(old[i - 1].0.as_bytes(), old[i].0.as_bytes()), i))
            .collect();
        self.open_gaps = 0;
        for prefix in KEPT_OPEN {
            let keys = Span::prefix(Key::from(prefix));
            let stays_open = |i: usize| old[i - 1].1 < keys.end && keys.start < old[i].0;
            let open_gaps = self.open_gaps + gaps.iter().filter(|(_, i)| stays_open(*i)).count();
            if open_gaps <= OPEN_GAPS_MAX {
                gaps.retain(|(_, i)| !stays_open(*i));
                self.open_gaps = open_gaps;
            }
        }
        let surplus = old.len().saturating_sub(self.spans_max / 2 + self.open_gaps);
        // The longest common prefixes first, then the lower keys.
        gaps.sort_unstable_by(|a, b| b.0.cmp(&a.0).then(a.1.cmp(&b.1)));
        gaps.truncate(surplus);
        let mut join = vec![false; old.len()];
        gaps.iter().for_each(|(_, i)| join[*i] = true);
        let mut last: Option<(Key, Key)> = None;
        for ((start, end), join) in old.into_iter().zip(join) {
            match &mut last {
                Some((_, last_end)) if join => *last_end = end,
                _ => self.spans.extend(last.replace((start, end))),
            }
        }
        self.spans.extend(last);
    }
}

/// Whether `next` is `key` plus one, as a number of the same length. Then each key between them begins with `key`. In
/// an index no key begins with another, so a span over both causes no more conflicts than the two keys.
pub(crate) fn is_successor(key: &Key, next: &Key) -> bool {
    let same = common_length(key.as_bytes(), next.as_bytes());
    match (&key.as_bytes()[same..], &next.as_bytes()[same..]) {
        ([low, carried @ ..], [high, zeros @ ..]) => {
            low.checked_add(1) == Some(*high)
                && carried.len() == zeros.len()
                && carried.iter().zip(zeros).all(|pair| pair == (&0xff, &0))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn key(n: u8) -> Key {
        Key::from(vec![n])
    }

    #[test]
    fn successors_are_consecutive_numbers_of_one_length() {
        let number = |n: u32| Key::from(n.to_be_bytes().to_vec());
        for n in [0_u32, 1, 254, 255, 256, 0xfffe, 0xffff, 0x01ff_ffff] {
            for other in n.max(2) - 2..n + 600 {
                assert_eq!(is_successor(&number(n), &number(other)), other == n + 1, "{n} {other}");
            }
        }
        assert!(!is_successor(&key(1), &Key::from(vec![2, 0])));
        assert!(!is_successor(&key(1), &Key::from(vec![1, 0])));
        assert!(!is_successor(&key(255), &key(0)));
    }

    #[test]
    fn joined_spans_cover_no_key_that_changes_in_the_background() {
        let mut set = ReadSet::new(4);
        let read = ["\x02ajlj1", "\x02ajx1c", "\x02cv"].map(|key| Key::from(key.as_bytes()));
        for key in read.iter().cloned().chain((0..50_u8).map(|table| Key::from(vec![3, table]))) {
            set.add(Span::point(key));
            // The gap after each of the three stays open.
            assert!(set.len() <= 4 + read.len());
        }
        assert!(read.iter().all(|key| set.contains(key)));
        for unread in ["\x02ajx1a", "\x02aq1"] {
            assert!(!set.contains(&Key::from(unread.as_bytes())), "{unread:?}");
        }
        for number in 0..3 * OPEN_GAPS_MAX {
            set.add(Span::point(Key::from([BACKGROUND_PREFIX, &number.to_be_bytes()[..]].concat())));
            assert!(set.len() <= 4 + OPEN_GAPS_MAX);
        }
    }

    #[test]
    fn joined_spans_cover_no_barrier_of_another_table() {
        let barrier = |table: u8| Key::from([BARRIER_PREFIX, &[0, 0, 0, table]].concat());
        let mut set = ReadSet::new(4);
        let around = ["\x02ca1", "\x02cv"].map(|key| Key::from(key.as_bytes()));
        let rows = (0..50_u8).map(|table| Key::from(vec![3, table]));
        around.into_iter().chain([2, 4].map(barrier)).chain(rows).for_each(|key| set.add(Span::point(key)));
        assert_eq!(
            [1, 2, 3, 4, 5].map(|table| set.contains(&barrier(table))),
            [false, true, false, true, false]
        );
    }

    #[test]
    fn joined_spans_do_not_cover_the_version_of_the_catalog() {
        let mut set = ReadSet::new(2);
        for key in ["\x02cd1", "\x02cm1", "\x03a", "\x03b", "\x03c"] {
            set.add(Span::point(Key::from(key.as_bytes())));
        }
        for unread in ["\x02cl1", "\x02cv"] {
            assert!(!set.contains(&Key::from(unread.as_bytes())), "{unread:?}");
        }
    }

    proptest! {
        #[test]
        fn covers_exactly_what_was_added(spans in prop::collection::vec((0u8..40, 0u8..40), 0..30)) {
            let mut set = ReadSet::new(1000);
            for &(a, b) in &spans {
                set.add(Span::new(key(a), key(b)));
            }
            for n in 0..40u8 {
                let expected = spans.iter().any(|&(a, b)| a <= n && n < b);
                prop_assert_eq!(set.contains(&key(n)), expected, "key {}", n);
            }
            let kept: Vec<Span> = set.spans().collect();
            for pair in kept.windows(2) {
                prop_assert!(pair[0].end < pair[1].start, "disjoint and not touching: {:?}", pair);
            }
        }

        #[test]
        fn many_spans_are_added_like_single_ones(
            earlier in prop::collection::vec((0u8..60, 1u8..4), 0..4),
            starts in prop::collection::btree_set(0u8..30, 0..8),
            length in 0u8..3,
        ) {
            let mut one_by_one = ReadSet::new(1000);
            earlier.iter().for_each(|&(start, length)| one_by_one.add(Span::new(key(start), key(start + length))));
            let mut at_once = one_by_one.clone();
            let spans: Vec<Span> = starts.iter().map(|n| Span::new(key(2 * n), key(2 * n + length))).collect();
            spans.iter().for_each(|span| one_by_one.add(span.clone()));
            at_once.add_all(spans);
            prop_assert_eq!(at_once.spans, one_by_one.spans);
        }

        #[test]
        fn coarsening_joins_keys_with_a_common_prefix(points in prop::collection::vec(0u16.., 20..200)) {
            // Three keys of the catalog, and many keys of one table.
            let mut set = ReadSet::new(8);
            for n in 0..3u8 {
                set.add(Span::point(Key::from(vec![2, b'c', n])));
            }
            for n in points {
                set.add(Span::point(Key::from([&[3, 9][..], &n.to_be_bytes()[..]].concat())));
            }
            prop_assert!(!set.contains(&Key::from(vec![3, 8, 1])), "another table is not covered");
            prop_assert!(!set.contains(&Key::from(vec![2, b'd'])), "nor the rest of the catalog");
        }

        #[test]
        fn coarsening_never_loses_a_key(points in prop::collection::vec(0u8..=255, 1..200)) {
            // Rows, between which no gap stays open.
            let key = |n: u8| Key::from(vec![3, n]);
            let mut set = ReadSet::new(8);
            for &n in &points {
                set.add(Span::point(key(n)));
                prop_assert!(set.len() <= 8);
            }
            for &n in &points {
                prop_assert!(set.contains(&key(n)));
            }
        }
    }
}
