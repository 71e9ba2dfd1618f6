//! Moves of leaderships: to the places that zones prefer, to the clients, and to nodes that lead less.

use std::collections::{BTreeMap, VecDeque};

use base::{GroupId, Key, NodeId};

use super::draft::Draft;
use super::{Change, RangeView, Reason};

/// Two nodes whose load differs by less than this share of the average are even. Load changes all the time.
const EVEN_LOAD: f64 = 0.2;
/// Two nodes whose numbers of leaderships differ by less than this share of the average are even.
const EVEN_COUNT: f64 = 0.05;

/// Whether clients of its leaseholder's node use a range, or it has only just come there (GR6).
pub(super) fn must_stay(range: &RangeView) -> bool {
    range.is_tried || range.moved_recently || (range.is_busy() && range.load.gateway == Some(range.leader))
}

/// What a range counts for the load of its leaseholder.
pub(crate) fn load(range: &RangeView) -> f64 {
    match range.cost {
        Some(cost) => cost.lead,
        None if range.is_busy() => range.load.requests,
        None => 0.0,
    }
}

/// Whether this is the first range. The next planner would not know the moves that have begun.
pub(super) fn is_planner(range: &RangeView) -> bool {
    range.span.start == Key::MIN
}

impl Draft<'_> {
    pub(super) fn lead_where_preferred(&mut self) {
        for id in &self.free | &self.degraded {
            let Some(range) = self.ranges.get(&id).filter(|_| self.can_transfer()) else { continue };
            let suitable = || range.voters.iter().copied().filter(|node| self.may_lead(range, *node));
            let near = suitable().find(|node| range.is_busy() && range.load.gateway == Some(*node));
            let near = near.filter(|node| self.fits_leader(*node, [range]));
            let reason = match self.may_lead(range, range.leader) {
                false if self.is_leaving(range.leader) => Reason::Leaving,
                false => Reason::Preference,
                true if near.is_some_and(|near| near != range.leader) => Reason::Clients,
                true => continue,
            };
            // The ranges choose different nodes.
            let any = || suitable().nth(id.0 as usize % suitable().count().max(1));
            if let Some(to) = near.or_else(any) {
                self.add(id, Change::Leader { to }, reason);
            }
        }
    }

    /// For each node that stays, the sum of `amount` over the ranges that it leads.
    pub(super) fn led(&self, amount: impl Fn(&RangeView) -> f64) -> BTreeMap<NodeId, f64> {
        let mut led: BTreeMap<NodeId, f64> = self.staying().map(|node| (node, 0.0)).collect();
        for range in self.ranges.values() {
            led.entry(range.leader).and_modify(|sum| *sum += amount(range));
        }
        led
    }

    /// The one of these `sets` of ranges, and its next leaseholder, that bring two nodes closest together. They differ
    /// by more than `slack` even without it. A set has one leaseholder. `can` says which ranges may go to which nodes.
    fn best_transfer(
        &self,
        sets: &[Vec<GroupId>],
        amount: impl Fn(&RangeView) -> f64,
        slack: impl Fn(f64) -> f64,
        can: impl Fn(&RangeView, NodeId) -> bool,
    ) -> Option<(Vec<GroupId>, NodeId)> {
        let led = self.led(&amount);
        let slack = slack(led.values().sum::<f64>() / led.len().max(1) as f64);
        let mut best: Option<(f64, &Vec<GroupId>, NodeId)> = None;
        for ids in sets {
            let ranges: Vec<&RangeView> = ids.iter().filter_map(|id| self.ranges.get(id)).collect();
            let Some(here) = ranges.first().and_then(|range| led.get(&range.leader)) else { continue };
            let moved: f64 = ranges.iter().copied().map(&amount).sum();
            for (to, there) in &led {
                let rest = here - there - moved;
                // By this much the sum of the squares falls.
                let gain = moved * rest;
                let is_better = rest > slack && gain > best.map_or(0.0, |(most, _, _)| most);
                if is_better
                    && ranges.iter().all(|range| can(range, *to))
                    && self.fits_leader(*to, ranges.iter().copied())
                {
                    best = Some((gain, ids, *to));
                }
            }
        }
        best.map(|(_, ids, to)| (ids.clone(), to))
    }

    fn transfer_all(&mut self, ids: Vec<GroupId>, to: NodeId, reason: Reason) {
        for id in ids {
            self.add(id, Change::Leader { to }, reason);
        }
    }

    /// Each free and busy range that is `chosen`, as a set of its own.
    fn busy_ranges(&self, chosen: impl Fn(&RangeView) -> bool) -> Vec<Vec<GroupId>> {
        let busy = self.free_ranges().filter(|(_, range)| range.is_busy() && chosen(range));
        busy.map(|(id, _)| vec![id]).collect()
    }

    pub(super) fn even_out_load(&mut self) {
        let least = self.capacity.slack;
        let slack = |average: f64| (average * EVEN_LOAD).max(least);
        while self.can_transfer() {
            let can = |range: &RangeView, to| !must_stay(range) && self.may_lead(range, to);
            let to_voter = |range: &RangeView, to| range.voters.contains(&to) && can(range, to);
            let mut whole = self.busy_ranges(|range| range.cohort.is_none());
            whole.extend(self.movable_parties());
            // GR5: if nothing else helps, an overloaded node gives away parts of cohorts.
            let led = self.led(load);
            let is_overloaded =
                |node: NodeId| led.get(&node).is_some_and(|has| *has > self.capacity.overload);
            let single = self.busy_ranges(|range| range.cohort.is_none() || is_overloaded(range.leader));
            let best = self.best_transfer(&whole, load, slack, to_voter);
            let best = best.or_else(|| self.best_transfer(&single, load, slack, to_voter));
            if let Some((ids, to)) = best {
                self.transfer_all(ids, to, Reason::Load);
                continue;
            }
            // No node with little load has a replica. One gets it now, and the leadership with a later plan.
            let to_other = |range: &RangeView, to| can(range, to) && self.replaceable(range, to).is_some();
            let Some((ids, to)) = self.best_transfer(&single, load, slack, to_other) else { return };
            let Some(id) = ids.first().copied() else { return };
            let Some(from) = self.ranges.get(&id).and_then(|range| self.replaceable(range, to)) else {
                return;
            };
            self.add(id, Change::Replica { from, to }, Reason::Load);
            self.ranges.entry(id).and_modify(|range| range.leader = to);
        }
    }

    /// The parties without the first range.
    fn movable_parties(&self) -> Vec<Vec<GroupId>> {
        let mut parties = self.parties();
        parties.retain(|ids| !ids.iter().filter_map(|id| self.ranges.get(id)).any(is_planner));
        parties
    }

    /// As [`Draft::even_out_leaders`], for ranges in cohorts.
    pub(super) fn even_out_parties(&mut self) {
        while self.can_transfer_quiet() {
            let can = |range: &RangeView, to| {
                !range.is_busy()
                    && !must_stay(range)
                    && range.voters.contains(&to)
                    && self.may_lead(range, to)
            };
            let best =
                self.best_transfer(&self.movable_parties(), |_| 1.0, |average| average * EVEN_COUNT, can);
            let Some((ids, to)) = best else { return };
            self.transfer_all(ids, to, Reason::Leaders);
        }
    }

    /// The replica that can best move to this node; the leaseholder's only if it is the only one.
    fn replaceable(&self, range: &RangeView, to: NodeId) -> Option<NodeId> {
        let others =
            range.voters.iter().copied().filter(|node| *node != range.leader || range.voters.len() == 1);
        others.filter(|from| self.can_move(range, *from, to)).max_by_key(|from| self.stored(*from))
    }

    pub(super) fn even_out_leaders(&mut self) {
        let mut led = self.led(|_| 1.0);
        let slack = EVEN_COUNT * led.values().sum::<f64>() / led.len().max(1) as f64;
        let is_uneven = |from: f64, to: f64| from - to - 1.0 > slack;
        // The ranges whose leadership can go from one node to another.
        let least = led.values().copied().fold(f64::MAX, f64::min);
        let mut movable: BTreeMap<(NodeId, NodeId), VecDeque<GroupId>> = BTreeMap::new();
        if led.values().any(|count| is_uneven(*count, least)) {
            let can_move = |range: &RangeView| {
                !range.is_busy() && !must_stay(range) && !is_planner(range) && range.cohort.is_none()
            };
            for (id, range) in self.free_ranges().filter(|(_, range)| can_move(range)) {
                for to in range.voters.iter().filter(|to| self.may_lead(range, **to)) {
                    movable.entry((range.leader, *to)).or_default().push_back(id);
                }
            }
        }
        while self.can_transfer_quiet() {
            let counts = |(from, to): (NodeId, NodeId)| Some((*led.get(&from)?, *led.get(&to)?));
            let pairs = movable.keys().filter_map(|pair| Some((*pair, counts(*pair)?)));
            let uneven = pairs.filter(|(_, (from, to))| is_uneven(*from, *to));
            let Some(((from, to), _)) = uneven.min_by_key(|(_, (from, to))| (to - from) as i64) else {
                return;
            };
            match movable.get_mut(&(from, to)).and_then(VecDeque::pop_front) {
                Some(id) if self.free.contains(&id) && self.fits_leader(to, self.ranges.get(&id)) => {
                    self.add(id, Change::Leader { to }, Reason::Leaders);
                    led.entry(from).and_modify(|count| *count -= 1.0);
                    led.entry(to).and_modify(|count| *count += 1.0);
                }
                Some(_) => {}
                None => drop(movable.remove(&(from, to))),
            }
        }
    }
}
