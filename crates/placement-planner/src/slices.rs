//! [`Slicer`]: how a range, or a whole Raft group, can be divided into groups of equal cost (PL2). No I/O.
//!
//! ```text
//!                 customer     orders       index
//!   by key        [ 1111 1111 ][ 2222 2222 ][ 3333 3333 ]    if transactions use keys near each other
//!   by value      [ 111222333 ][ 111222333 ][ 111222333 ]    if the keys of a transaction begin with the same value
//!   by range      the ranges of a group, in key order        otherwise; it divides commits
//! ```

use std::collections::BTreeSet;

use base::key::common_length;
use base::{Key, Span};
use proto::SpanSet;
use replica::KeySample;

use crate::alignment::{AlignedIndexes, index_prefix};
use crate::cuts::{Part, Profile};
use crate::plan::RangeView;
use crate::raft_groups::RANGES_MAX;

/// The keys of a new Raft group.
#[derive(Clone, Debug, PartialEq)]
pub struct Slice {
    /// They are not empty.
    pub keys: SpanSet,
    /// Their share of the cost.
    pub share: f64,
}

/// The ways to divide one range or Raft group.
pub struct Slicer {
    keys: SpanSet,
    home: Key,
    by_key: Profile,
    aligned: AlignedIndexes,
    /// Its keys are what follows the prefix of an aligned index. `None` without a value to cut at.
    by_value: Option<Profile>,
    /// Its ranges in key order, with their shares of the cost.
    ranges: Vec<(Span, f64)>,
}

impl Slicer {
    /// `profile` makes that by key, for the span from the first key of the group to its last one.
    pub fn new(
        group: &RangeView,
        samples: &[KeySample],
        aligned: AlignedIndexes,
        profile: impl Fn(&Span, &[KeySample]) -> Profile,
    ) -> Slicer {
        // Without samples all ranges count the same.
        let mut ranges: Vec<(Span, f64)> = group.spans().map(|span| (span.clone(), 1.0)).collect();
        ranges.sort_by(|a, b| a.0.cmp(&b.0));
        for (key, sample) in
            samples.iter().flat_map(|sample| [(&sample.first, sample), (&sample.last, sample)])
        {
            let at = ranges.partition_point(|(span, _)| span.start <= *key).saturating_sub(1);
            ranges[at].1 += sample.cpu_ns as f64;
        }
        let total: f64 = ranges.iter().map(|(_, cost)| cost).sum();
        ranges.iter_mut().for_each(|(_, cost)| *cost /= total);
        let hull = Span::new(ranges[0].0.start.clone(), ranges[ranges.len() - 1].0.end.clone());
        // Ranges in a group are not merged, so trials that are undone must not cut it again and again.
        let cuts = match ranges.len() > RANGES_MAX / 2 {
            true => ranges.iter().filter_map(|(span, _)| aligned.value(&span.start)).map(Key::from).collect(),
            false => cuts(samples, &aligned),
        };
        let by_value = (!cuts.is_empty()).then(|| by_value(samples, &aligned, &Vec::from_iter(cuts)));
        let (keys, home) = (group.keys(), group.span.start.clone());
        Slicer { keys, home, by_key: profile(&hull, samples), by_value, aligned, ranges }
    }

    /// About `count` slices that divide few commits; none if that is not possible.
    pub fn slices(&self, count: usize) -> Vec<Slice> {
        let between =
            |from: &Key, to: Option<&Key>| Span::new(from.clone(), to.cloned().unwrap_or(Key::MAX)).into();
        let by_key = self.cut(self.by_key.parts(count).unwrap_or_default(), between);
        let mut by_value = self.slices_by_value(count);
        if by_value.len() <= by_key.len() {
            return by_key;
        }
        // System keys share no Raft group.
        let system = self.keys.shared_with(&Span::new(Key::MIN, catalog::keys::first_row()).into());
        if !system.is_empty() {
            by_value[0].keys = by_value[0].keys.without(&system);
            by_value.insert(0, Slice { keys: system, share: 0.0 });
        }
        by_value
    }

    /// At most `count` slices of whole ranges, whatever that means for commits.
    pub fn slices_by_range(&self, count: usize) -> Vec<Slice> {
        let (mut slices, mut below) = (vec![(Vec::new(), 0.0); count.max(1)], 0.0);
        for (span, share) in &self.ranges {
            let at = (((below + share / 2.0) * count as f64) as usize).min(slices.len() - 1);
            slices[at].0.push(span.clone());
            slices[at].1 += share;
            below += share;
        }
        slices.retain(|(spans, _)| !spans.is_empty());
        slices.into_iter().map(|(spans, share)| Slice { keys: SpanSet::new(spans), share }).collect()
    }

    /// The keys that leave a group which is too large or too busy: a half by value, or half of its guests.
    pub fn half(&self, may_cut: bool) -> SpanSet {
        let by_value = if may_cut { self.slices_by_value(2) } else { Vec::new() };
        if let Some(slice) = by_value.into_iter().rfind(|slice| !slice.keys.contains(self.home.as_bytes())) {
            return slice.keys;
        }
        let guests = self.ranges.iter().rev().map(|(span, _)| span).filter(|span| span.start != self.home);
        guests.take(self.ranges.len() / 2).cloned().collect()
    }

    fn slices_by_value(&self, count: usize) -> Vec<Slice> {
        let parts = self.by_value.as_ref().and_then(|profile| profile.parts(count).ok());
        self.cut(parts.unwrap_or_default(), |from, to| self.aligned.spans(from, to).collect())
    }

    /// `between` gives the keys from the start of a part to that of the next. The first part gets all other keys.
    fn cut(&self, parts: Vec<Part>, between: impl Fn(&Key, Option<&Key>) -> SpanSet) -> Vec<Slice> {
        let (mut slices, mut rest, mut next) = (Vec::new(), self.keys.clone(), None);
        for (at, part) in parts.iter().enumerate().rev() {
            let keys = if at == 0 { rest.clone() } else { rest.shared_with(&between(&part.start, next)) };
            (rest, next) = (rest.without(&keys), Some(&part.start));
            slices.push(Slice { keys, share: part.share });
        }
        slices.retain(|slice| !slice.keys.is_empty());
        slices.reverse();
        if slices.len() > 1 { slices } else { Vec::new() }
    }
}

/// Where the values begin with which the keys of aligned indexes begin.
fn cuts(samples: &[KeySample], aligned: &AlignedIndexes) -> BTreeSet<Key> {
    // A request in two indexes shows where its value ends at the latest.
    let common = samples
        .iter()
        .filter(|sample| index_prefix(&sample.first) != index_prefix(&sample.last))
        .filter_map(|sample| {
            let (first, last) = (aligned.value(&sample.first)?, aligned.value(&sample.last)?);
            Some(&first[..common_length(first, last)])
        });
    let values: Vec<&[u8]> = common.collect::<BTreeSet<_>>().into_iter().collect();
    // A cut has only the bytes that tell a value from the one before. So it lies before all keys with that value.
    let cut = |pair: &[&[u8]]| {
        let length = common_length(pair[0], pair[1]);
        (length < pair[0].len()).then(|| Key::from(&pair[1][..=length]))
    };
    values.windows(2).filter_map(cut).collect()
}

/// The samples over these `cuts`, which are in order. The keys of other indexes lie below all of them.
fn by_value(samples: &[KeySample], aligned: &AlignedIndexes, cuts: &[Key]) -> Profile {
    let slot = |key: &Key| {
        let below = aligned.value(key).map_or(0, |value| cuts.partition_point(|cut| cut.as_bytes() <= value));
        cuts[..below].last().cloned().unwrap_or(Key::MIN)
    };
    let fold = |sample: &KeySample| {
        let (a, b) = (slot(&sample.first), slot(&sample.last));
        let (first, last) = if a <= b { (a, b) } else { (b, a) };
        KeySample { first, last, ..*sample }
    };
    Profile::new(&Key::MIN, &samples.iter().map(fold).collect::<Vec<_>>(), |key| Some(key.clone()))
}
