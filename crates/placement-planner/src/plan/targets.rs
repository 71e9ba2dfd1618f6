//! [`Target`]: keys that are to be one range or Raft group on certain nodes, and the moves that lead there.

use std::collections::BTreeSet;

use base::{GroupId, Key, NodeId, RangeId, Span};
use proto::SpanSet;

use super::draft::Draft;
use super::leaders::is_planner;
use super::merges::MERGES_MAX;
use super::{Change, RangeView, Reason, View};
use crate::settings::MERGES;

/// A range as it should be. It names keys, so it outlasts splits and merges.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    /// Its keys.
    pub keys: SpanSet,
    /// Whether they may be several ranges in one Raft group.
    pub is_shared: bool,
    /// The nodes of its replicas.
    pub voters: BTreeSet<NodeId>,
    /// Its leaseholder.
    pub leader: NodeId,
    /// Why.
    pub reason: Reason,
}

/// A split or a leave.
#[derive(Clone, Debug, PartialEq)]
pub struct Division {
    /// The guest that leaves, or else the home range of the group that is divided.
    pub range: RangeId,
    /// How.
    pub cut: Cut,
    /// Why, for people.
    pub reason: &'static str,
}

/// Which keys get a Raft group of their own.
#[derive(Clone, Debug, PartialEq)]
pub enum Cut {
    /// Those from here to the end of the range.
    At(Key),
    /// These.
    Leave(SpanSet),
}

/// The keys of a range, with its Raft group.
type Located<'v> = (&'v Span, GroupId, &'v RangeView);

impl Target {
    /// A range as it is.
    pub fn of(range: &RangeView, reason: Reason) -> Target {
        let (keys, is_shared) = (range.keys(), !range.guests.is_empty());
        Target { keys, is_shared, voters: range.voters.clone(), leader: range.leader, reason }
    }

    /// How many moves a range needs to come to these nodes.
    fn moves_for(&self, range: &RangeView) -> usize {
        self.voters.difference(&range.voters).count() + usize::from(range.leader != self.leader)
    }

    /// The Raft groups that have keys of this target, in the order of these keys.
    fn groups<'v>(&self, located: &[Located<'v>]) -> Vec<(GroupId, &'v RangeView)> {
        let within = self.keys.spans().iter().flat_map(|span| {
            let rest = &located[located.partition_point(|(other, ..)| other.end <= span.start)..];
            &rest[..rest.partition_point(|(other, ..)| other.start < span.end)]
        });
        let mut seen = BTreeSet::new();
        within.filter(|(_, id, _)| seen.insert(*id)).map(|(_, id, range)| (*id, *range)).collect()
    }

    /// What takes its keys out of a group that has others too. A group keeps its first key, and other targets take the rest.
    fn cut(&self, range: &RangeView) -> Option<Cut> {
        let first_row = catalog::keys::first_row();
        if self.keys.contains(range.span.start.as_bytes()) {
            None
        } else if !self.is_shared && range.guests.is_empty() {
            Some(Cut::At(self.keys.spans().first()?.start.clone()))
        } else if range.span.start < first_row {
            Some(Cut::At(first_row))
        } else {
            Some(Cut::Leave(self.keys.shared_with(&range.keys())))
        }
    }

    /// What makes one of two groups with its keys, once they are on the same nodes.
    fn union(&self, view: &View, left: &RangeView, (id, right): (GroupId, &RangeView)) -> Option<Change> {
        let generation = right.generation;
        if self.is_shared || !left.guests.is_empty() || !right.guests.is_empty() {
            let fits = view.may_share(left) && view.may_share(right) && left.zone == right.zone;
            return fits.then_some(Change::Join { right: id, generation });
        }
        can_join(left, right, left.bytes + right.bytes).then_some(Change::Merge { right: id, generation })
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
    pub fn ordered(&self) -> Vec<(GroupId, &RangeView)> {
        let mut all: Vec<_> = self.ranges.iter().map(|(id, range)| (*id, range)).collect();
        all.sort_by(|a, b| a.1.span.start.cmp(&b.1.span.start));
        all
    }

    /// The same with the guests of Raft groups.
    fn located(&self) -> Vec<Located<'_>> {
        let all =
            self.ranges.iter().flat_map(|(id, range)| range.spans().map(move |span| (span, *id, range)));
        let mut all: Vec<Located<'_>> = all.collect();
        all.sort_by(|a, b| a.0.start.cmp(&b.0.start));
        all
    }

    /// The ranges that have keys of these targets.
    pub fn ranges_of(&self, targets: &[Target]) -> BTreeSet<GroupId> {
        let located = self.located();
        targets.iter().flat_map(|target| target.groups(&located)).map(|(id, _)| id).collect()
    }

    /// The splits and leaves that the targets need. From the right, so that each new range is final and can move at once.
    pub fn divisions(&self) -> Vec<Division> {
        if self.targets.is_empty() {
            return Vec::new();
        }
        let (located, mut all) = (self.located(), Vec::new());
        for target in self.targets.iter().rev() {
            for (id, group) in target.groups(&located) {
                all.extend(target.cut(group).map(|cut| Division {
                    range: id.home_range(),
                    cut,
                    reason: target.reason.text(),
                }));
            }
        }
        all.dedup();
        all
    }

    /// How many splits, moves and merges lead to these targets.
    pub fn distance(&self, targets: &[Target]) -> usize {
        let located = self.located();
        let mut steps = 0;
        for target in targets {
            let groups = target.groups(&located);
            for (_, range) in &groups {
                steps += target.moves_for(range) + usize::from(target.cut(range).is_some());
            }
            steps +=
                groups.windows(2).filter(|pair| target.union(self, pair[0].1, pair[1]).is_some()).count();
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
        let located = view.located();
        for target in &view.targets {
            let mut arrived: Option<(GroupId, &RangeView)> = None;
            for (id, range) in target.groups(&located) {
                if !self.free.remove(&id) || !range.spans().all(|span| target.keys.covers(span)) {
                    continue;
                }
                if target.moves_for(range) > 0 {
                    if let Some(change) = self.step_towards(range, target) {
                        self.add(id, change, target.reason);
                    }
                } else if let Some((left_id, left)) = arrived.replace((id, range))
                    && let Some(change) = target.union(view, left, (id, range))
                    && self.merges < MERGES_MAX
                {
                    self.add(left_id, change, target.reason);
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
