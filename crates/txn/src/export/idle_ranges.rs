//! [`IdleRanges`]: a gateway's copies of the rosters of all nodes, and the idle reports that they confirm (NW3, NW4).
//!
//! It does no I/O. Its work follows the entries that change, except when a node stops answering or answers again.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key, NodeId, Span, Timestamp};
use proto::{IdleReport, RosterCursor, RosterEntry, RosterPage, SpanSet};

use crate::planted::{self, Bug};

/// What the last roll call has proved.
#[derive(Default)]
pub(super) struct IdleRanges {
    cursors: BTreeMap<NodeId, RosterCursor>,
    entries: BTreeMap<(GroupId, NodeId), RosterEntry>,
    /// The nodes whose whole roster the last roll call has brought.
    present: BTreeSet<NodeId>,
    /// The `since` of each confirmed report.
    confirmed: BTreeMap<GroupId, Timestamp>,
    spans_by_since: BTreeMap<(Timestamp, GroupId), Span>,
    /// How many confirmed spans begin at a key, less those that end there. Neighbours cancel out, so only the edges of
    /// gaps are left: for [a, b), [b, c) and [d, e) that is a: 1, c: -1, d: 1, e: -1.
    edges: BTreeMap<Key, i64>,
}

impl IdleRanges {
    /// How far the roster of a node is known.
    pub(super) fn cursor(&self, node: NodeId) -> RosterCursor {
        self.cursors.get(&node).copied().unwrap_or_default()
    }

    /// Takes all answers to one roll call.
    pub(super) fn learn(&mut self, answers: Vec<(NodeId, Vec<RosterPage>)>) {
        let mut touched = BTreeSet::new();
        let mut present = BTreeSet::new();
        for (node, pages) in answers {
            if pages.last().is_some_and(|page| page.is_last) {
                present.insert(node);
            }
            for page in pages {
                self.copy(node, page, &mut touched);
            }
        }
        if present != self.present {
            let has_changed = |node: &NodeId| present.contains(node) != self.present.contains(node);
            touched
                .extend(self.entries.keys().filter(|(_, node)| has_changed(node)).map(|(range, _)| *range));
            self.present = present;
        }
        for range in touched {
            self.judge(range);
        }
    }

    /// The parts of a span that may have versions above `after`, in key order.
    pub(super) fn changed_parts(&self, span: &Span, after: Timestamp) -> Vec<Span> {
        let recent = self.spans_by_since.range((after.next(), GroupId(0))..);
        let mut parts: Vec<Span> = recent.filter_map(|(_, written)| written.intersect(span)).collect();
        let mut gap_start = Key::MIN;
        let mut depth = 0_i64;
        for (key, step) in &self.edges {
            if depth == 0 {
                parts.extend(Span::new(gap_start, key.clone()).intersect(span));
            }
            depth += *step;
            gap_start = key.clone();
        }
        parts.extend(Span::new(gap_start, Key::MAX).intersect(span));
        // The nodes answer at different moments, so reports from before and after a split can overlap.
        SpanSet::new(parts).into_spans()
    }

    fn copy(&mut self, node: NodeId, page: RosterPage, touched: &mut BTreeSet<GroupId>) {
        if self.cursors.insert(node, page.cursor).is_some_and(|known| known.run != page.cursor.run) {
            touched.extend(self.entries.keys().filter(|(_, of)| *of == node).map(|(range, _)| *range));
            self.entries.retain(|(_, of), _| *of != node);
        }
        for (range, entry) in page.entries {
            touched.insert(range);
            if entry == RosterEntry::default() {
                self.entries.remove(&(range, node));
            } else {
                self.entries.insert((range, node), entry);
            }
        }
    }

    /// Decides anew whether a range has a confirmed report.
    fn judge(&mut self, group: GroupId) {
        if let Some(since) = self.confirmed.remove(&group)
            && let Some(span) = self.spans_by_since.remove(&(since, group))
        {
            self.add_edges(&span, -1);
        }
        let found = self.confirmed_report(group).map(|report| (report.since, report.span.clone()));
        if let Some((since, span)) = found {
            self.add_edges(&span, 1);
            self.confirmed.insert(group, since);
            self.spans_by_since.insert((since, group), span);
        }
    }

    /// NW3: the leader and a majority of its voters have answered with its term.
    fn confirmed_report(&self, group: GroupId) -> Option<&IdleReport> {
        for ((_, leader), entry) in self.entries.range((group, NodeId(0))..=(group, NodeId(u64::MAX))) {
            let Some(report) = entry.idle.as_deref() else { continue };
            let agrees = |node: NodeId| {
                self.present.contains(&node)
                    && self.entries.get(&(group, node)).is_some_and(|entry| entry.term == Some(report.term))
            };
            let agreeing = report.voters.iter().filter(|node| agrees(**node)).count();
            if agrees(*leader) && (2 * agreeing > report.voters.len() || planted::on(Bug::IdleWithoutQuorum))
            {
                return Some(report);
            }
        }
        None
    }

    fn add_edges(&mut self, span: &Span, count: i64) {
        for (key, step) in [(&span.start, count), (&span.end, -count)] {
            let sum = self.edges.remove(key).unwrap_or(0) + step;
            if sum != 0 {
                self.edges.insert(key.clone(), sum);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RANGES: u64 = 20_000;

    fn span(first: u64, end: u64) -> Span {
        Span::new(Key::from(first.to_be_bytes().to_vec()), Key::from(end.to_be_bytes().to_vec()))
    }

    fn follower(range: u64, term: u64) -> (GroupId, RosterEntry) {
        (GroupId(range), RosterEntry { term: Some(term), idle: None })
    }

    fn leader(range: u64, since: u64) -> (GroupId, RosterEntry) {
        let voters = vec![NodeId(1), NodeId(2), NodeId(3)];
        let report =
            IdleReport { term: 1, voters, span: span(range, range + 1), since: Timestamp::new(since, 0) };
        (GroupId(range), RosterEntry { term: Some(1), idle: Some(Box::new(report)) })
    }

    fn answer(node: u64, entries: Vec<(GroupId, RosterEntry)>) -> (NodeId, Vec<RosterPage>) {
        (NodeId(node), vec![RosterPage { cursor: RosterCursor::default(), entries, is_last: true }])
    }

    /// Node 1 leads all ranges, node 2 follows, and node 3 is away.
    fn all_idle() -> IdleRanges {
        let mut idle = IdleRanges::default();
        idle.learn(vec![
            answer(1, (0..RANGES).map(|range| leader(range, 10)).collect()),
            answer(2, (0..RANGES).map(|range| follower(range, 1)).collect()),
        ]);
        idle
    }

    fn asked(idle: &IdleRanges) -> Vec<Span> {
        idle.changed_parts(&span(0, RANGES), Timestamp::new(10, 0))
    }

    #[test]
    fn nw4_only_busy_written_and_disputed_ranges_are_asked() {
        let mut idle = all_idle();
        assert!(asked(&idle).is_empty());
        assert_eq!(idle.edges.len(), 2);
        idle.learn(vec![answer(1, vec![follower(5, 1), leader(6, 11)]), answer(2, vec![follower(90, 2)])]);
        assert_eq!(asked(&idle), [span(5, 7), span(90, 91)]);
    }

    #[test]
    fn nw3_an_earlier_or_partial_answer_confirms_nothing() {
        let mut idle = all_idle();
        let mut partial = answer(2, Vec::new());
        partial.1[0].is_last = false;
        idle.learn(vec![answer(1, Vec::new()), partial]);
        assert_eq!(asked(&idle), [span(0, RANGES)]);
        let mut restarted = answer(2, vec![follower(0, 1)]);
        restarted.1[0].cursor.run = Timestamp::new(20, 0);
        idle.learn(vec![answer(1, Vec::new()), restarted]);
        assert_eq!(asked(&idle), [span(1, RANGES)]);
    }
}
