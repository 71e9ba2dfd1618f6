//! Merges of small and quiet neighbours. First both ranges get their replicas and their leaseholder on the same nodes.

use std::collections::BTreeSet;

use base::GroupId;

use super::draft::Draft;
use super::leaders::is_planner;
use super::{Change, RangeView, Reason, cut_shards};

/// How many merges run at the same time. Each makes its nodes flush their data.
pub(super) const MERGES_MAX: usize = 2;
/// How many pairs are prepared at the same time.
const PAIRS_MAX: usize = 8;

/// A split leaves a third of the maximum in each part, and a merge at most half of it. So neither is soon undone.
fn should_merge(left: &RangeView, right: &RangeView) -> bool {
    let are_small = left.bytes.min(right.bytes) < left.zone.merge_below()
        && left.bytes + right.bytes < left.zone.range_max_bytes / 2;
    left.span.end == right.span.start
        && right.mergeable
        && left.quiet
        && right.quiet
        && !left.is_busy()
        && !right.is_busy()
        && left.zone == right.zone
        && left.voters.len() == right.voters.len()
        && (are_small || cut_shards::fit_in_one_range(left, right))
}

impl Draft<'_> {
    /// A pair whose merge has `failed` stays where it is, and waits for its next attempt.
    pub(super) fn merge_small_ranges(&mut self, failed: &BTreeSet<GroupId>) {
        let mut all: Vec<(&GroupId, &RangeView)> = self.ranges.iter().collect();
        all.sort_by_key(|(_, range)| &range.span.start);
        // Also ranges that have a move, so that the pairs stay the same from plan to plan.
        let (mut pairs, mut rest) = (Vec::new(), all.as_slice());
        while let [(left_id, left), (right_id, right), after @ ..] = rest {
            if should_merge(left, right) {
                pairs.push((**left_id, **right_id));
                rest = after;
            } else {
                rest = &rest[1..];
            }
        }
        let mut prepared = 0;
        for (left, right) in pairs {
            let Some((id, change)) = self.next_step(left, right) else { continue };
            let can_begin = match change {
                _ if failed.contains(&right) => false,
                Change::Replica { to, .. } => self.has_room(to),
                Change::Leader { .. } => self.can_transfer(),
                Change::Merge { .. } | Change::Join { .. } => self.merges < MERGES_MAX,
            };
            if can_begin && prepared < PAIRS_MAX && self.free.contains(&left) && self.free.contains(&right) {
                prepared += 1;
                self.add(id, change, Reason::Small);
            }
            // Later goals would take them apart again.
            self.free.remove(&left);
            self.free.remove(&right);
        }
    }

    /// What must change next for a merge; `None` if the ranges cannot come together.
    fn next_step(&self, left_id: GroupId, right_id: GroupId) -> Option<(GroupId, Change)> {
        let (left, right) = (self.ranges.get(&left_id)?, self.ranges.get(&right_id)?);
        // The smaller range moves, but never the first one: the next planner would not know why, and move it back.
        let left_moves = left.bytes < right.bytes && !is_planner(left);
        let (id, range, other) = if left_moves { (left_id, left, right) } else { (right_id, right, left) };
        if range.cohort.is_some() && (range.leader != other.leader || range.voters != other.voters) {
            // GR4: it would leave its cohort, and be brought back.
            return None;
        }
        if !range.non_voters.iter().all(|node| self.nodes.get(node).is_some_and(|node| node.live)) {
            // M2: each replica must confirm a merge.
            return None;
        }
        if range.voters == other.voters && range.non_voters != other.non_voters {
            let from = *range.non_voters.difference(&other.non_voters).next()?;
            let to = other.non_voters.iter().copied().find(|to| self.can_move_non_voter(range, from, *to))?;
            return Some((id, Change::Replica { from, to }));
        }
        if range.voters == other.voters {
            return Some(match range.leader == other.leader {
                true => (left_id, Change::Merge { right: right_id, generation: right.generation }),
                false => (id, Change::Leader { to: other.leader }),
            });
        }
        Some((id, self.replica_towards(range, other)?))
    }

    /// The move of a voter after which a range shares more nodes with another one.
    pub(super) fn replica_towards(&self, range: &RangeView, other: &RangeView) -> Option<Change> {
        let targets = || other.voters.difference(&range.voters).filter(|to| !self.is_leaving(**to));
        let moves = range.voters.difference(&other.voters).flat_map(|from| targets().map(|to| (*from, *to)));
        let harmless = moves.filter(|moved| self.misfit(range, Some(*moved)) <= self.misfit(range, None));
        let (from, to) = harmless.min_by_key(|(from, _)| *from == range.leader)?;
        Some(Change::Replica { from, to })
    }
}
