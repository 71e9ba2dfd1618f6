//! Moves of leaderships that bring the ranges of a cohort to one node. See GR1 to GR8 in docs/internals/placement.md.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use base::{GroupId, NodeId};

use super::draft::Draft;
use super::leaders::{is_planner, load, must_stay};
use super::{Change, RangeView, Reason, View};

impl Draft<'_> {
    /// GR3: each cohort goes to the node that can lead most of it. What is left of it does the same.
    pub(super) fn gather_cohorts(&mut self) {
        for mut rest in self.cohorts_by(|_| None) {
            while rest.len() > 1 && self.can_transfer() {
                let Some((to, arriving)) = self.best_home(&rest) else { break };
                for id in arriving {
                    self.add(id, Change::Leader { to }, Reason::Together);
                }
                rest.retain(|id| self.ranges.get(id).is_some_and(|range| range.leader != to));
            }
        }
    }

    /// The node that can lead most of these ranges, if that is more than one, and those that it does not lead yet.
    /// Among equals it is the one that needs the fewest moves, so nothing moves without a gain.
    fn best_home(&self, ids: &[GroupId]) -> Option<(NodeId, Vec<GroupId>)> {
        let ranges: Vec<(GroupId, &RangeView)> =
            ids.iter().filter_map(|id| Some((*id, self.ranges.get(id)?))).collect();
        if ranges.windows(2).all(|pair| pair[0].1.leader == pair[1].1.leader) {
            return None;
        }
        let homes = self.led(load).into_iter().map(|(node, has)| {
            let led = ranges.iter().filter(|(_, range)| range.leader == node).count();
            let (mut arriving, mut more) = (Vec::new(), 0.0);
            for (id, range) in &ranges {
                let can_move = range.leader != node && !must_stay(range) && !is_planner(range);
                if can_move && range.voters.contains(&node) && self.may_lead(range, node) {
                    arriving.push(*id);
                    more += load(range);
                }
            }
            let fits = self.fits_leader(node, arriving.iter().filter_map(|id| self.ranges.get(id)));
            if !fits || (more > 0.0 && has + more > self.capacity.gather) {
                arriving.clear();
            }
            ((led + arriving.len(), led, Reverse((has * 1e3) as u64)), node, arriving)
        });
        let ((count, _, _), node, arriving) = homes.max_by_key(|(merit, _, _)| *merit)?;
        (count > 1).then_some((node, arriving))
    }

    /// GR8: pursues some goals without the parts of recent splits, unless their node is overloaded. By GR4 their parties
    /// stay too.
    pub(super) fn holding_split_parts(&mut self, view: &View, goals: impl FnOnce(&mut Self)) {
        let led = self.led(load);
        let has_room =
            |range: &RangeView| led.get(&range.leader).is_some_and(|has| *has <= self.capacity.overload);
        let mut held = &view.just_split & &self.free;
        held.retain(|id| self.ranges.get(id).is_some_and(has_room));
        self.free.retain(|id| !held.contains(id));
        goals(self);
        self.free.extend(held);
    }

    /// GR4: the ranges of one cohort that one node leads. Later goals move such a party only as a whole.
    pub(super) fn parties(&self) -> Vec<Vec<GroupId>> {
        self.cohorts_by(|range| Some(range.leader))
    }

    /// The cohorts, divided by `key`. Without those parts of which a range is not free to move.
    fn cohorts_by(&self, key: impl Fn(&RangeView) -> Option<NodeId>) -> Vec<Vec<GroupId>> {
        let mut parts: BTreeMap<(GroupId, Option<NodeId>), Vec<GroupId>> = BTreeMap::new();
        for (id, range) in &self.ranges {
            if let Some(cohort) = range.cohort {
                parts.entry((cohort, key(range))).or_default().push(*id);
            }
        }
        parts.into_values().filter(|ids| ids.iter().all(|id| self.free.contains(id))).collect()
    }
}
