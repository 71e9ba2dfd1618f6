//! [`Draft`]: the view after the moves that were begun or planned.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, NodeId};

use super::{Capacity, Change, FITS_UP_TO, Move, NodeView, RangeView, Reason, View};
use crate::fit::{self, Misfit};
use crate::settings::{ARRIVING_MAX, TRANSFERS_MAX};

/// What a replica costs besides its data. With it, nodes also get equal numbers of small replicas.
pub(super) const REPLICA_COST: u64 = 16 << 20;
/// Of ranges with few requests, one in so many may move its leadership, beyond the setting. Each plan reads all ranges.
const RANGES_PER_TRANSFER: usize = 64;
/// Work below this share of a node's cores fits anywhere.
const NEGLIGIBLE: f64 = 1e-4;

/// The placement as it will be after the moves that were begun or planned.
pub(super) struct Draft<'v> {
    pub nodes: &'v BTreeMap<NodeId, NodeView>,
    pub ranges: BTreeMap<GroupId, RangeView>,
    pub capacity: Capacity,
    /// Ranges that have no other move.
    pub free: BTreeSet<GroupId>,
    /// Ranges with a home that have no move, and a voter on a silent node. Only their leadership may move.
    pub degraded: BTreeSet<GroupId>,
    /// Ranges that are to come together for a join. They do not move for sizes, because the join would move them back.
    pub joining: BTreeSet<GroupId>,
    /// The size of all replicas of a node.
    stored: BTreeMap<NodeId, u64>,
    /// The cores that the process of a node uses.
    used: BTreeMap<NodeId, f64>,
    arriving: BTreeMap<NodeId, usize>,
    arriving_max: usize,
    transfers: usize,
    pub merges: usize,
    pub moves: Vec<Move>,
}

/// What one replica of a range counts for the size of its node.
pub(super) fn weight(range: &RangeView) -> u64 {
    range.bytes + REPLICA_COST
}

impl<'v> Draft<'v> {
    pub fn new(view: &'v View) -> Draft<'v> {
        let is_live = |node: &NodeId| view.nodes.get(node).is_some_and(|node| node.live);
        let whole = |range: &RangeView| !range.changing && range.voters.iter().all(is_live);
        let free = view.ranges.iter().filter(|(_, range)| whole(range)).map(|(id, _)| *id).collect();
        let is_degraded = |range: &RangeView| range.zone.home.is_some() && !range.changing && !whole(range);
        let degraded =
            view.ranges.iter().filter(|(_, range)| is_degraded(range)).map(|(id, _)| *id).collect();
        let mut stored: BTreeMap<NodeId, u64> = BTreeMap::new();
        for range in view.ranges.values() {
            for node in range.voters.union(&range.non_voters) {
                *stored.entry(*node).or_default() += weight(range);
            }
        }
        let mut draft = Draft {
            nodes: &view.nodes,
            ranges: view.ranges.clone(),
            capacity: view.capacity(),
            free,
            degraded,
            joining: BTreeSet::new(),
            stored,
            used: view.nodes.iter().map(|(id, node)| (*id, node.usage.used)).collect(),
            arriving: BTreeMap::new(),
            arriving_max: ARRIVING_MAX.get() + view.queued_max,
            transfers: 0,
            merges: 0,
            moves: Vec::new(),
        };
        for begun in &view.moving {
            draft.apply(begun);
        }
        draft
    }

    /// Changes the view as this move will.
    fn apply(&mut self, step: &Move) {
        self.free.remove(&step.range);
        self.degraded.remove(&step.range);
        match step.change {
            Change::Replica { to, .. } => *self.arriving.entry(to).or_default() += 1,
            Change::Leader { .. } => self.transfers += 1,
            Change::Merge { right, .. } | Change::Join { right, .. } => {
                self.merges += 1;
                self.free.remove(&right);
            }
        }
        let Some(range) = self.ranges.get_mut(&step.range) else { return };
        for node in &range.voters {
            *self.used.entry(*node).or_default() -= range.cost_at(*node);
        }
        match step.change {
            Change::Replica { from, to } => {
                let weight = weight(range);
                if range.leader == from {
                    range.leader = step.via.unwrap_or(to);
                }
                let moved =
                    if range.non_voters.contains(&from) { &mut range.non_voters } else { &mut range.voters };
                if moved.remove(&from) {
                    let stored = self.stored.entry(from).or_default();
                    *stored = stored.saturating_sub(weight);
                }
                if moved.insert(to) {
                    *self.stored.entry(to).or_default() += weight;
                }
            }
            Change::Leader { to } => range.leader = to,
            Change::Merge { .. } | Change::Join { .. } => {}
        }
        for node in &range.voters {
            *self.used.entry(*node).or_default() += range.cost_at(*node);
        }
    }

    /// Plans a move.
    pub fn add(&mut self, id: GroupId, change: Change, reason: Reason) {
        let Some(range) = self.ranges.get(&id) else { return };
        let mut via = None;
        if matches!(change, Change::Replica { from, .. } if from == range.leader) {
            // Without another voter, the leaseholder adds the new replica and gives it the leadership.
            let others = range.voters.iter().copied().filter(|node| *node != range.leader);
            via = others.min_by_key(|node| (self.rank(range, *node), self.stored(*node)));
        }
        let step = Move { range: id, generation: range.generation, change, via, reason };
        self.apply(&step);
        self.moves.push(step);
    }

    /// The ranges that have no move yet.
    pub fn free_ranges(&self) -> impl Iterator<Item = (GroupId, &RangeView)> {
        self.free.iter().filter_map(|id| Some((*id, self.ranges.get(id)?)))
    }

    pub fn is_leaving(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_none_or(|node| node.leaving)
    }

    /// The live nodes that do not leave.
    pub fn staying(&self) -> impl Iterator<Item = NodeId> + use<'v> {
        self.nodes.iter().filter(|(_, node)| node.live && !node.leaving).map(|(id, _)| *id)
    }

    /// Whether a node can get another replica now.
    pub fn has_room(&self, node: NodeId) -> bool {
        self.arriving.get(&node).copied().unwrap_or(0) < self.arriving_max
    }

    /// PL6: whether a node can take work of so many cores.
    pub fn fits(&self, node: NodeId, more: f64) -> bool {
        let cores = self.nodes.get(&node).map_or(0.0, |node| node.usage.cores);
        more <= NEGLIGIBLE * cores
            || self.used.get(&node).is_some_and(|used| used + more <= FITS_UP_TO * cores)
    }

    /// The same for the leaderships of these ranges.
    pub fn fits_leader<'r>(&self, node: NodeId, ranges: impl IntoIterator<Item = &'r RangeView>) -> bool {
        self.fits(node, ranges.into_iter().map(|range| range.cost().lead - range.cost_at(node)).sum())
    }

    /// Whether a range is hot on a node that is full of its own work. A copy of all of it would take that node long, and
    /// hold up the trial that moves its parts.
    pub fn strains_leader(&self, range: &RangeView) -> bool {
        let usage = self.nodes.get(&range.leader).map(|node| node.usage).unwrap_or_default();
        range.cost().is_hot && usage.is_full() && usage.used > FITS_UP_TO * usage.cores
    }

    /// Whether any replica moves.
    pub fn is_moving(&self) -> bool {
        !self.arriving.is_empty()
    }

    /// Whether another leadership can move now.
    pub fn can_transfer(&self) -> bool {
        self.transfers < TRANSFERS_MAX.get()
    }

    /// The same for a range with few requests.
    pub fn can_transfer_quiet(&self) -> bool {
        self.transfers < TRANSFERS_MAX.get().max(self.ranges.len() / RANGES_PER_TRANSFER)
    }

    pub fn stored(&self, node: NodeId) -> u64 {
        self.stored.get(&node).copied().unwrap_or(0)
    }

    /// How badly the replicas of a range fit its zone, after a replica has moved from one node to another.
    pub fn misfit(&self, range: &RangeView, moved: Option<(NodeId, NodeId)>) -> Misfit {
        let after = |node: &NodeId| moved.filter(|(from, _)| from == node).map_or(*node, |(_, to)| to);
        let nodes = range.voters.iter().filter_map(|node| self.nodes.get(&after(node)));
        Misfit::of(&range.zone, nodes.map(|node| &node.locality))
    }

    /// Whether a replica can move now, and the range fits its zone no worse afterwards.
    pub fn can_move(&self, range: &RangeView, from: NodeId, to: NodeId) -> bool {
        range.voters.contains(&from)
            && !range.is_on(to)
            && self.admits(range, to)
            && self.has_room(to)
            && self.misfit(range, Some((from, to))) <= self.misfit(range, None)
    }

    /// MR3: whether a node may get a replica of a range.
    pub fn admits(&self, range: &RangeView, node: NodeId) -> bool {
        self.nodes.get(&node).is_none_or(|node| fit::admits(&range.zone, &node.locality))
    }

    /// Whether a non-voter can move to a live node that serves its zone as well.
    pub fn can_move_non_voter(&self, range: &RangeView, from: NodeId, to: NodeId) -> bool {
        let (Some(old), Some(new)) = (self.nodes.get(&from), self.nodes.get(&to)) else { return false };
        let mut filters = range.zone.constraints.needs(1).map(|(filter, _)| filter);
        range.non_voters.contains(&from)
            && !range.is_on(to)
            && old.live
            && new.live
            && (range.zone.regions.is_empty() || old.locality.region() == new.locality.region())
            && filters
                .all(|filter| filter.matches(new.locality.tiers()) || !filter.matches(old.locality.tiers()))
    }

    /// How well a node suits as the leaseholder of a range. Less is better.
    pub fn rank(&self, range: &RangeView, node: NodeId) -> usize {
        let staying = self.nodes.get(&node).filter(|node| node.live && !node.leaving);
        staying.map_or(usize::MAX, |node| range.zone.lease_preferences.rank(node.locality.tiers()))
    }

    /// Whether no voter of a range suits better as its leaseholder than this node.
    pub fn may_lead(&self, range: &RangeView, node: NodeId) -> bool {
        let rank = self.rank(range, node);
        rank != usize::MAX && range.voters.iter().all(|voter| rank <= self.rank(range, *voter))
    }
}
