//! [`Target`]: a span that is to be one range on certain nodes, and the moves that lead there.

use std::collections::BTreeSet;

use base::{Key, NodeId, RangeId, Span};

use super::draft::Draft;
use super::leaders::is_planner;
use super::merges::MERGES_MAX;
use super::{Change, RangeView, Reason, View};
use crate::settings::MERGES;

/// A range as it should be. It names keys, so it outlasts splits and merges.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    /// Its keys.
    pub span: Span,
    /// The nodes of its replicas.
    pub voters: BTreeSet<NodeId>,
    /// Its leaseholder.
    pub leader: NodeId,
    /// Why.
    pub reason: Reason,
}

impl Target {
    /// A range as it is.
    pub fn of(range: &RangeView, reason: Reason) -> Target {
        Target { span: range.span.clone(), voters: range.voters.clone(), leader: range.leader, reason }
    }

    /// How many moves a range needs to come to these nodes.
    fn moves_for(&self, range: &RangeView) -> usize {
        self.voters.difference(&range.voters).count() + usize::from(range.leader != self.leader)
    }

    /// Those of the `ordered` ranges that have keys of this target.
    fn ranges<'o, 'v>(&self, ordered: &'o [(RangeId, &'v RangeView)]) -> &'o [(RangeId, &'v RangeView)] {
        let rest = &ordered[ordered.partition_point(|(_, range)| range.span.end <= self.span.start)..];
        &rest[..rest.partition_point(|(_, range)| range.span.start < self.span.end)]
    }
}

/// Whether two ranges may become one of `bytes`, however busy they are. It would not soon be split for its size.
pub fn can_join(left: &RangeView, right: &RangeView, bytes: u64) -> bool {
    MERGES.get()
        && left.span.end == right.span.start
        && right.mergeable
        && left.zone == right.zone
        && left.zone.merge_below() > 0
        && left.voters.len() == right.voters.len()
        && left.non_voters == right.non_voters
        && bytes < left.zone.range_max_bytes / 10 * 9
}

impl View {
    /// The ranges in the order of their keys.
    pub fn ordered(&self) -> Vec<(RangeId, &RangeView)> {
        let mut all: Vec<_> = self.ranges.iter().map(|(id, range)| (*id, range)).collect();
        all.sort_by(|a, b| a.1.span.start.cmp(&b.1.span.start));
        all
    }

    /// The ranges that have keys of these targets.
    pub fn ranges_of(&self, targets: &[Target]) -> BTreeSet<RangeId> {
        let ordered = self.ordered();
        targets.iter().flat_map(|target| target.ranges(&ordered)).map(|(id, _)| *id).collect()
    }

    /// The ranges in which a target begins, with its first key and its reason.
    pub fn splits(&self) -> Vec<(RangeId, Key, Reason)> {
        if self.targets.is_empty() {
            return Vec::new();
        }
        let ordered = self.ordered();
        let splits = self.targets.iter().filter_map(|target| {
            let (id, range) = target.ranges(&ordered).first()?;
            (range.span.start < target.span.start).then(|| (*id, target.span.start.clone(), target.reason))
        });
        splits.collect()
    }

    /// How many splits, moves and merges lead to these targets.
    pub fn distance(&self, targets: &[Target]) -> usize {
        let ordered = self.ordered();
        let mut steps = 0;
        for target in targets {
            let ranges = target.ranges(&ordered);
            for (_, range) in ranges {
                steps += target.moves_for(range) + usize::from(range.span.start < target.span.start);
            }
            let pairs = ranges.windows(2).map(|pair| (pair[0].1, pair[1].1));
            steps += pairs.filter(|(left, right)| can_join(left, right, left.bytes + right.bytes)).count();
        }
        steps
    }
}

impl Draft<'_> {
    /// Plans the next step of each range with a target. No later goal moves such a range.
    pub(super) fn approach_targets(&mut self, view: &View) {
        if view.targets.is_empty() {
            return;
        }
        let ordered = view.ordered();
        for target in &view.targets {
            let mut arrived: Option<(RangeId, &RangeView)> = None;
            for &(id, range) in target.ranges(&ordered) {
                if !self.free.remove(&id) || !target.span.contains_span(&range.span) {
                    continue;
                }
                if target.moves_for(range) > 0 {
                    if let Some(change) = self.step_towards(range, target) {
                        self.add(id, change, target.reason);
                    }
                } else if let Some((left_id, left)) = arrived.replace((id, range))
                    && can_join(left, range, left.bytes + range.bytes)
                    && self.merges < MERGES_MAX
                {
                    self.add(
                        left_id,
                        Change::Merge { right: id, generation: range.generation },
                        target.reason,
                    );
                    arrived = None;
                }
            }
        }
    }

    /// The leadership moves as early as it can. Then the next leaseholder, and not the full one, sends the data.
    fn step_towards(&self, range: &RangeView, target: &Target) -> Option<Change> {
        let to = target.leader;
        let arrivals: Vec<NodeId> = if range.leader == to {
            self.staying().filter(|node| target.voters.contains(node)).collect()
        } else if is_planner(range) {
            return None;
        } else if range.voters.contains(&to) {
            return (self.can_transfer() && self.may_lead(range, to)).then_some(Change::Leader { to });
        } else {
            self.staying().filter(|node| *node == to).collect()
        };
        let departures = range.voters.difference(&target.voters).copied();
        let moves = departures.flat_map(|from| arrivals.iter().map(move |to| (from, *to)));
        let possible = moves.filter(|(from, to)| self.can_move(range, *from, *to));
        possible.min_by_key(|(from, _)| *from == range.leader).map(|(from, to)| Change::Replica { from, to })
    }
}
