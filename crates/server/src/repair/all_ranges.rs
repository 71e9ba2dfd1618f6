//! The check of all ranges for an operator: it has each Raft group compared once, and reports its ranges in key order.
//!
//! A leaseholder compares a whole group (`replicas`). The results for the group's other ranges wait in
//! [`CheckProgress`] until their turn. Only a group whose result is incomplete is compared again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{GroupId, Key, NodeId, RangeId, Span};
use proto::{RangeDescriptor, RangeMode, RangeStatus, SpanSet};
use tokio::time::Instant;

use super::replicas::{ATTEMPT_PAUSE, ATTEMPTS};
use super::report::{RangeReport, ReplicaReport, Verdict};
use super::{Pace, Repair, RepairCall};

/// [`super::RepairQuestion::CheckRanges`] begins no further check after this time.
const ANSWER_EVERY: Duration = Duration::from_secs(2);
/// A range is looked up again before its check if the list of ranges is older.
const LIST_AGE_MAX: Duration = Duration::from_secs(2);

/// The result for one range. The span of the report is that of the range.
#[derive(Clone, Debug)]
pub struct CheckedRange {
    /// The range. Zero if no live node has these keys.
    pub id: RangeId,
    /// The comparison of its Raft group.
    pub report: RangeReport,
}

/// How far a check of all ranges has come. It holds nothing of the node, so it may outlast that.
#[derive(Default)]
pub struct CheckProgress {
    /// The first key that is not reported yet.
    from: Key,
    /// The ranges from some earlier key on, and when they were listed.
    ranges: Vec<RangeStatus>,
    listed_at: Option<Instant>,
    /// The positions of each group's ranges in that list.
    positions: BTreeMap<GroupId, Vec<usize>>,
    /// The results that are not reported yet, by their first key.
    waiting: BTreeMap<Key, CheckedRange>,
    /// The nodes that have failed each attempt at some group. No check is repeated for them until they have answered one.
    silent: BTreeSet<NodeId>,
}

impl CheckProgress {
    /// A check of the ranges from this key on.
    pub fn new(from: Key) -> CheckProgress {
        CheckProgress { from, ..CheckProgress::default() }
    }

    fn set_ranges(&mut self, ranges: Vec<RangeStatus>) {
        self.positions.clear();
        for (at, range) in ranges.iter().enumerate() {
            self.positions.entry(range.descriptor.id).or_default().push(at);
        }
        self.ranges = ranges;
        self.listed_at = Some(Instant::now());
    }

    /// Renews the listed status of a range. Returns false if the list has no such range at that generation of its group.
    fn renew(&mut self, status: RangeStatus) -> bool {
        let new = &status.descriptor;
        let at = self.ranges.partition_point(|range| range.descriptor.span.start < new.span.start);
        let is_same = |listed: &&mut RangeStatus| {
            let old = &listed.descriptor;
            (old.id, old.generation, &old.span) == (new.id, new.generation, &new.span)
        };
        let Some(listed) = self.ranges.get_mut(at).filter(is_same) else { return false };
        *listed = status;
        true
    }

    /// The listed ranges of a group.
    fn ranges_of(&self, group: GroupId) -> impl Iterator<Item = &RangeDescriptor> {
        self.positions.get(&group).into_iter().flatten().map(|at| &self.ranges[*at].descriptor)
    }

    /// Takes the result for the next key, if there is one.
    fn take(&mut self) -> Option<CheckedRange> {
        loop {
            let mut checked = self.waiting.first_entry().filter(|first| *first.key() <= self.from)?.remove();
            // A range that was merged since then has been reported with its neighbour.
            if checked.report.span.end > self.from {
                checked.report.span.start =
                    std::mem::replace(&mut self.from, checked.report.span.end.clone());
                return Some(checked);
            }
        }
    }

    /// The range with the next key, or else the keys from there on that no listed range has.
    fn next_range(&self) -> Result<&RangeStatus, Span> {
        let begun = self.ranges.partition_point(|range| range.descriptor.span.start <= self.from);
        let (before, after) = self.ranges.split_at(begun);
        before.last().filter(|range| range.descriptor.span.contains(self.from.as_bytes())).ok_or_else(|| {
            let end = after.first().map_or(Key::MAX, |next| next.descriptor.span.start.clone());
            Span::new(self.from.clone(), end)
        })
    }

    /// The ids and the unreported keys of the ranges in the group of this one.
    fn group_of(&self, status: &RangeStatus) -> Vec<(RangeId, Span)> {
        let rest = Span::new(self.from.clone(), Key::MAX);
        self.ranges_of(status.descriptor.id)
            .filter(|range| range.generation == status.descriptor.generation)
            .filter_map(|range| Some((range.range_id(), range.span.intersect(&rest)?)))
            .collect()
    }

    /// The keys that a group has now, if it has changed at most once since it had this generation. Those that it had then
    /// too were its own all the time between. After two changes they may have left and come back.
    fn keys_since(&self, group: GroupId, generation: u64) -> SpanSet {
        self.ranges_of(group)
            .filter(|range| (generation..=generation + 1).contains(&range.generation))
            .map(|range| range.span.clone())
            .collect()
    }
}

impl Repair {
    /// The result for the next range, wherever that is led. `None` after the last one.
    ///
    /// # Errors
    /// If the ranges cannot be listed.
    pub async fn check_next_range(
        &self,
        progress: &mut CheckProgress,
    ) -> Result<Option<CheckedRange>, String> {
        let mut attempt = 0;
        while progress.from < Key::MAX {
            if let Some(checked) = progress.take() {
                return Ok(Some(checked));
            }
            if attempt > 0 {
                tokio::time::sleep(ATTEMPT_PAUSE).await;
            }
            if attempt > 0 || progress.listed_at.is_none_or(|at| at.elapsed() > LIST_AGE_MAX) {
                self.list_ranges(progress).await?;
            }
            attempt += 1;
            let missing = progress.next_range().ok().and_then(|status| self.missing_quorum(status));
            let is_last = attempt >= ATTEMPTS || missing.is_some();
            for checked in self.check_next_group(progress, missing).await {
                if is_last || !self.may_improve(&checked.report, &progress.silent) {
                    for replica in &checked.report.replicas {
                        if replica.checksum.is_ok() {
                            progress.silent.remove(&replica.node);
                        } else if is_last {
                            progress.silent.insert(replica.node);
                        }
                    }
                    keep(&mut progress.waiting, checked);
                }
            }
        }
        Ok(None)
    }

    /// Checks some ranges from this key on. It returns after a few seconds, but only when no result is left waiting.
    pub(super) async fn check_ranges(&self, from: Key) -> Result<Vec<RangeReport>, String> {
        let begun = Instant::now();
        let mut progress = CheckProgress::new(from);
        let mut reports = Vec::new();
        while let Some(checked) = self.check_next_range(&mut progress).await? {
            reports.push(checked.report);
            if progress.waiting.is_empty() && begun.elapsed() >= ANSWER_EVERY {
                break;
            }
        }
        Ok(reports)
    }

    /// Brings the list up to date for the next key. It lists all ranges again only if the group of that key has changed.
    async fn list_ranges(&self, progress: &mut CheckProgress) -> Result<(), String> {
        let next = Span::point(progress.from.clone());
        let found = self.ranges.without_loads(&next).await.map_err(|error| error.to_string())?;
        if !<[RangeStatus; 1]>::try_from(found).is_ok_and(|[status]| progress.renew(status)) {
            let rest = Span::new(progress.from.clone(), Key::MAX);
            progress.set_ranges(self.ranges.without_loads(&rest).await.map_err(|error| error.to_string())?);
        }
        Ok(())
    }

    /// Why a group cannot be checked, if neither its replicas nor this node reach a majority of its voters.
    fn missing_quorum(&self, status: &RangeStatus) -> Option<String> {
        let network = self.ranges.peers.network();
        let missing = status.descriptor.voters().filter(|node| !network.is_live(*node));
        let missing: Vec<String> = missing.map(|node| node.0.to_string()).collect();
        let has_quorum = missing.len() * 2 < status.descriptor.voters().count();
        (status.mode == RangeMode::Floor && !has_quorum)
            .then(|| format!("it has no quorum without node {}", missing.join(" and ")))
    }

    /// Whether another attempt may give a complete result, for example because the lease has moved.
    fn may_improve(&self, report: &RangeReport, silent: &BTreeSet<NodeId>) -> bool {
        let network = self.ranges.peers.network();
        let may_answer = |replica: &ReplicaReport| {
            replica.checksum.is_err() && network.is_live(replica.node) && !silent.contains(&replica.node)
        };
        report.verdict() == Verdict::Incomplete
            && (report.index.is_err() || report.replicas.iter().any(may_answer))
    }

    /// Has the group with the next key compared, unless there is a `refusal`. Returns a result for each of its ranges, and
    /// one of them begins at that key.
    async fn check_next_group(
        &self,
        progress: &mut CheckProgress,
        refusal: Option<String>,
    ) -> Vec<CheckedRange> {
        let status = match progress.next_range() {
            Ok(status) => status.clone(),
            Err(span) => {
                let report = failed(GroupId(0), span, "no live node has these keys");
                return vec![CheckedRange { id: RangeId(0), report }];
            }
        };
        let group = status.descriptor.id;
        let ranges = progress.group_of(&status);
        let compared = match refusal {
            Some(why) => Err(why),
            None => self.check_at_leaseholder(&status).await,
        };
        // A report names only the keys of the home range, so a new list must show that the guests were there.
        let is_grouped = status.descriptor.is_grouped();
        let mut kept = SpanSet::default();
        if is_grouped && compared.is_ok() && self.list_ranges(progress).await.is_ok() {
            kept = progress.keys_since(group, status.descriptor.generation);
        }
        let result = |(id, span): (RangeId, Span)| {
            let report = match &compared {
                Err(why) => failed(group, span, why),
                Ok(report) if is_grouped => of_grouped_range(report, span, &kept),
                Ok(report) => of_single_range(report, span),
            };
            CheckedRange { id, report }
        };
        ranges.into_iter().map(result).collect()
    }

    async fn check_at_leaseholder(&self, status: &RangeStatus) -> Result<RangeReport, String> {
        let group = status.descriptor.id;
        match status.leaseholder {
            None => Err("it has no leaseholder".to_owned()),
            Some(node) if node == self.ranges.store.node() => self.check_range(group, Pace::Requested).await,
            Some(node) => {
                let answer = self.ranges.peers.call_around(node, &RepairCall::check(group)).await;
                answer.unwrap_or_else(|_| Err(format!("its leaseholder, node {}, gave no answer", node.0)))
            }
        }
    }
}

/// Lets a result wait for its turn. An earlier one for the range stays, unless this one has found a difference.
fn keep(waiting: &mut BTreeMap<Key, CheckedRange>, checked: CheckedRange) {
    let start = checked.report.span.start.clone();
    if checked.report.verdict() == Verdict::Inconsistent || !waiting.contains_key(&start) {
        waiting.insert(start, checked);
    }
}

fn failed(range: GroupId, span: Span, why: &str) -> RangeReport {
    RangeReport { range, span, index: Err(why.to_owned()), replicas: Vec::new() }
}

/// What the report of a group says about the keys of one of its ranges, as far as the group has `kept` them.
fn of_grouped_range(report: &RangeReport, span: Span, kept: &SpanSet) -> RangeReport {
    let kept = kept.position(span.start.as_bytes()).and_then(|at| kept.spans()[at].intersect(&span));
    match kept {
        _ if report.verdict() == Verdict::Inconsistent => RangeReport { span, ..report.clone() },
        Some(span) => RangeReport { span, ..report.clone() },
        None => failed(report.range, span, "its Raft group has changed"),
    }
}

/// What the report of a range without guests says about the keys from the start of `span` on.
fn of_single_range(report: &RangeReport, span: Span) -> RangeReport {
    if !report.span.contains(span.start.as_bytes()) && report.verdict() != Verdict::Inconsistent {
        return failed(report.range, span, "it was split");
    }
    let end = report.span.end.clone().max(span.start.next());
    RangeReport { span: Span::new(span.start, end), ..report.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(letters: &[u8; 2]) -> Span {
        Span::new(Key::from(vec![letters[0]]), Key::from(vec![letters[1]]))
    }

    fn consistent(span: Span) -> RangeReport {
        RangeReport { range: GroupId(1), span, index: Ok(7), replicas: Vec::new() }
    }

    fn status(generation: u64, keys: &[u8; 2]) -> RangeStatus {
        let descriptor = RangeDescriptor {
            id: GroupId(1),
            span: span(keys),
            replicas: Vec::new(),
            generation,
            raft_group: None,
        };
        RangeStatus {
            descriptor,
            leaseholder: None,
            mode: RangeMode::Target,
            bytes: 0,
            load: None,
            localities: Vec::new(),
        }
    }

    /// The part of the range `m..s` that a check of its group has covered, which began at generation 3.
    fn covered(generation: u64, keys: &[u8; 2]) -> Option<Span> {
        let mut progress = CheckProgress::default();
        progress.set_ranges(vec![status(generation, keys)]);
        let report =
            of_grouped_range(&consistent(span(b"ac")), span(b"ms"), &progress.keys_since(GroupId(1), 3));
        (report.verdict() == Verdict::Consistent).then_some(report.span)
    }

    #[test]
    fn after_a_change_of_a_group_only_the_keys_that_it_may_have_lacked_are_unchecked() {
        assert_eq!(covered(3, b"ms"), Some(span(b"ms")));
        assert_eq!(covered(4, b"az"), Some(span(b"ms")));
        assert_eq!(covered(4, b"mp"), Some(span(b"mp")));
        assert_eq!([covered(4, b"ac"), covered(5, b"ms"), covered(2, b"ms")], [None, None, None]);
    }

    #[test]
    fn the_list_of_ranges_holds_while_the_next_group_is_unchanged() {
        let mut progress = CheckProgress::new(span(b"ms").start);
        assert!(!progress.renew(status(3, b"ms")));
        progress.set_ranges(vec![status(3, b"ac"), status(3, b"ms")]);
        assert!(progress.renew(RangeStatus { leaseholder: Some(NodeId(2)), ..status(3, b"ms") }));
        assert_eq!(progress.next_range().unwrap().leaseholder, Some(NodeId(2)));
        assert!(!progress.renew(status(4, b"ms")) && !progress.renew(status(3, b"mp")));
    }

    #[test]
    fn results_are_reported_in_key_order_without_a_gap_or_an_overlap() {
        let mut progress = CheckProgress::new(span(b"ab").start);
        for keys in [b"xz", b"ce", b"af", b"eh"] {
            keep(&mut progress.waiting, CheckedRange { id: RangeId(1), report: consistent(span(keys)) });
        }
        let spans: Vec<Span> = std::iter::from_fn(|| progress.take()).map(|it| it.report.span).collect();
        assert_eq!(spans, [span(b"af"), span(b"fh")]);
        assert_eq!(progress.waiting.len(), 1);
    }
}
