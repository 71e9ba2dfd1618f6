//! Moves of replicas: off nodes that leave, to the places that their zone asks for, and to nodes with less data.

use std::cmp::Reverse;

use base::{GroupId, NodeId};

use super::draft::{Draft, REPLICA_COST, weight};
use super::{Change, RangeView, Reason};
use crate::fit::Misfit;

/// Two nodes that differ by less than this share of the average are even.
const EVEN: f64 = 0.02;

impl Draft<'_> {
    /// The best place for a replica that leaves `from`, and how the range fits then. The place may have no room now: a
    /// worse one would cost a second move.
    fn best_target(&self, range: &RangeView, from: NodeId) -> Option<(Misfit, NodeId)> {
        let free = self.staying().filter(|to| !range.voters.contains(to) && self.admits(range, *to));
        let rated = free.map(|to| (self.misfit(range, Some((from, to))), to));
        rated.min_by_key(|(misfit, to)| (*misfit, self.stored(*to)))
    }

    pub(super) fn empty_leaving_nodes(&mut self) {
        for id in self.free.clone() {
            let Some(range) = self.ranges.get(&id) else { continue };
            let leaving = range.voters.iter().copied().filter(|node| self.is_leaving(*node));
            let Some(from) = leaving.min_by_key(|node| *node == range.leader) else { continue };
            match self.best_target(range, from) {
                Some((_, to)) if self.has_room(to) => {
                    self.add(id, Change::Replica { from, to }, Reason::Leaving)
                }
                // No later goal moves it meanwhile. Its leadership can move.
                Some(_) if !self.is_leaving(range.leader) => drop(self.free.remove(&id)),
                _ => {}
            }
        }
    }

    pub(super) fn fit_zones(&mut self) {
        for id in self.free.clone() {
            let Some(range) = self.ranges.get(&id) else { continue };
            let now = self.misfit(range, None);
            if now == Misfit::default() {
                continue;
            }
            let better = range.voters.iter().filter_map(|from| {
                let (after, to) = self.best_target(range, *from)?;
                // Among equals, the leaseholder stays.
                (after < now).then_some((
                    after,
                    *from == range.leader,
                    Reverse(self.stored(*from)),
                    *from,
                    to,
                ))
            });
            let Some((after, _, _, from, to)) = better.min() else { continue };
            let reason = match after {
                _ if after.demands() < now.demands() => Reason::Constraints,
                _ if after.crowding < now.crowding => Reason::Locality,
                _ => Reason::Preference,
            };
            if self.has_room(to) {
                self.add(id, Change::Replica { from, to }, reason);
            } else {
                self.free.remove(&id);
            }
        }
    }

    pub(super) fn even_out_sizes(&mut self) {
        while let Some((id, from, to)) = self.next_for_size() {
            self.add(id, Change::Replica { from, to }, Reason::Size);
        }
    }

    /// The move that brings the two most different nodes closest together.
    fn next_for_size(&self) -> Option<(GroupId, NodeId, NodeId)> {
        let staying: Vec<NodeId> = self.staying().collect();
        let average =
            staying.iter().map(|node| self.stored(*node)).sum::<u64>() / staying.len().max(1) as u64;
        let slack = (average as f64 * EVEN) as u64;
        let mut pairs: Vec<(u64, NodeId, NodeId)> = Vec::new();
        for from in &staying {
            for to in staying.iter().filter(|to| self.has_room(**to)) {
                let more = self.stored(*from).saturating_sub(self.stored(*to));
                if more > REPLICA_COST + slack {
                    pairs.push((more, *from, *to));
                }
            }
        }
        pairs.sort_by_key(|(more, from, to)| (Reverse(*more), *from, *to));
        pairs.into_iter().find_map(|(more, from, to)| {
            let fits = |(id, range): &(GroupId, &RangeView)| {
                // Beside other moves, only those that no later one will have to correct.
                let half = weight(range) / 2;
                let is_clear = self.stored(from) >= average + half && self.stored(to) + half <= average;
                weight(range) + slack < more
                    && !self.joining.contains(id)
                    && (is_clear || !self.is_moving())
                    && !((range.is_busy() || range.cohort.is_some()) && range.leader == from)
                    && (self.can_move(range, from, to) || self.can_move_non_voter(range, from, to))
                    && self.fits(to, range.cost().follow())
                    && !self.strains_leader(range)
            };
            // The best one has half of the difference.
            let distance = |range: &RangeView| (weight(range) * 2).abs_diff(more);
            let best = self.free_ranges().filter(fits);
            let best = best.min_by_key(|(_, range)| (range.leader == from, distance(range)));
            best.map(|(id, _)| (id, from, to))
        })
    }
}
