//! Moves of leaderships: to the places that zones prefer, to the clients, and to nodes that lead less.

use std::collections::{BTreeMap, VecDeque};

use base::{Key, NodeId, RangeId};

use super::draft::Draft;
use super::{Change, RangeView, Reason};

/// Two nodes whose load differs by less than this share of the average are even. Load changes all the time.
const EVEN_LOAD: f64 = 0.2;
/// Differences below this do not matter, in requests per second.
const LOAD_MIN: f64 = 500.0;
/// Two nodes whose numbers of leaderships differ by less than this share of the average are even.
const EVEN_COUNT: f64 = 0.05;

/// Whether clients of its leaseholder's node use a range.
fn is_near_clients(range: &RangeView) -> bool {
    range.is_busy() && range.load.gateway == Some(range.leader)
}

/// Whether this is the first range. The next planner would not know the moves that have begun.
pub(super) fn is_planner(range: &RangeView) -> bool {
    range.span.start == Key::MIN
}

impl Draft<'_> {
    pub(super) fn lead_where_preferred(&mut self) {
        for id in self.free.clone() {
            let Some(range) = self.ranges.get(&id).filter(|_| self.can_transfer()) else { continue };
            let suitable = || range.voters.iter().copied().filter(|node| self.may_lead(range, *node));
            let near = suitable().find(|node| range.is_busy() && range.load.gateway == Some(*node));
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
    fn led(&self, amount: impl Fn(&RangeView) -> f64) -> BTreeMap<NodeId, f64> {
        let mut led: BTreeMap<NodeId, f64> = self.staying().map(|node| (node, 0.0)).collect();
        for range in self.ranges.values() {
            led.entry(range.leader).and_modify(|sum| *sum += amount(range));
        }
        led
    }

    /// The range and its next leaseholder that bring two nodes closest together. They differ by more than `slack` even
    /// without the range. `can` says which ranges may go to which nodes.
    fn best_transfer(
        &self,
        amount: impl Fn(&RangeView) -> f64,
        slack: impl Fn(f64) -> f64,
        can: impl Fn(&RangeView, NodeId) -> bool,
    ) -> Option<(RangeId, NodeId)> {
        let led = self.led(&amount);
        let slack = slack(led.values().sum::<f64>() / led.len().max(1) as f64);
        let mut best: Option<(f64, RangeId, NodeId)> = None;
        for (id, range) in self.free_ranges() {
            let Some(here) = led.get(&range.leader) else { continue };
            for (to, there) in &led {
                let rest = here - there - amount(range);
                // By this much the sum of the squares falls.
                let gain = amount(range) * rest;
                if rest > slack && gain > best.map_or(0.0, |(most, _, _)| most) && can(range, *to) {
                    best = Some((gain, id, *to));
                }
            }
        }
        best.map(|(_, id, to)| (id, to))
    }

    pub(super) fn even_out_load(&mut self) {
        let load = |range: &RangeView| if range.is_busy() { range.load.requests } else { 0.0 };
        let slack = |average: f64| (average * EVEN_LOAD).max(LOAD_MIN);
        while self.can_transfer() {
            let can = |range: &RangeView, to| !is_near_clients(range) && self.may_lead(range, to);
            let to_voter = |range: &RangeView, to| range.voters.contains(&to) && can(range, to);
            if let Some((id, to)) = self.best_transfer(load, slack, to_voter) {
                self.add(id, Change::Leader { to }, Reason::Load);
                continue;
            }
            // No node with little load has a replica. One gets it now, and the leadership with a later plan.
            let to_other = |range: &RangeView, to| can(range, to) && self.replaceable(range, to).is_some();
            let Some((id, to)) = self.best_transfer(load, slack, to_other) else { return };
            let Some(from) = self.ranges.get(&id).and_then(|range| self.replaceable(range, to)) else {
                return;
            };
            self.add(id, Change::Replica { from, to }, Reason::Load);
            self.ranges.entry(id).and_modify(|range| range.leader = to);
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
        let mut movable: BTreeMap<(NodeId, NodeId), VecDeque<RangeId>> = BTreeMap::new();
        if led.values().any(|count| is_uneven(*count, least)) {
            for (id, range) in self.free_ranges().filter(|(_, range)| !range.is_busy() && !is_planner(range))
            {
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
                Some(id) if self.free.contains(&id) => {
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
