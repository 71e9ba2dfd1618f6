//! [`plan`]: which replicas and leaderships should move. It does no I/O, and depends only on the [`View`].
//!
//! The goals, in this order:
//! 1. Nodes that are leaving have no replicas.
//! 2. The replicas of a range are in different areas ([`Locality`]).
//! 3. All nodes store about the same amount of data.
//! 4. Ranges are led where their requests come from, or else all nodes lead about the same load.
//!
//! Each move makes one of these better, and none of those before it worse. So the moves end: the cluster then is as even
//! as its ranges allow. A range moves only while all of its replicas are on live nodes.

use std::collections::{BTreeMap, BTreeSet};

use base::map::HashMap;
use base::{NodeId, RangeId};
use proto::RangeLoad;
use serde::{Deserialize, Serialize};

use super::locality::Locality;

/// What a replica costs besides its data. With it, nodes also get equal numbers of small replicas.
const REPLICA_COST: u64 = 16 << 20;
/// What a range costs its leaseholder besides its requests, in requests per second.
const LEADER_COST: f64 = 10.0;
/// Two nodes that differ by less than this share of the average are even.
const EVEN: f64 = 0.02;
/// The same for the load of leaseholders, which changes all the time.
const EVEN_LOAD: f64 = 0.2;
/// Differences below this do not matter, in requests per second.
const LOAD_MIN: f64 = 500.0;
/// A range with fewer requests per second does not follow its clients.
const FOLLOWS_MIN: f64 = 100.0;
/// How many replicas move to one node at the same time.
const ARRIVING_MAX: usize = 2;
/// How many leaderships move at the same time.
const TRANSFERS_MAX: usize = 4;

/// The cluster as its planner sees it.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// All nodes.
    pub nodes: BTreeMap<NodeId, NodeView>,
    /// All ranges that have a leaseholder.
    pub ranges: BTreeMap<RangeId, RangeView>,
    /// Moves that have begun.
    pub moving: Vec<Move>,
}

/// A node.
#[derive(Clone, Debug)]
pub struct NodeView {
    /// Where it is.
    pub locality: Locality,
    /// It responds.
    pub live: bool,
    /// It must have no replicas.
    pub leaving: bool,
}

/// A range.
#[derive(Clone, Debug)]
pub struct RangeView {
    /// The version of its descriptor.
    pub generation: u64,
    /// The nodes of its replicas.
    pub voters: BTreeSet<NodeId>,
    /// It has replicas that are not voters yet.
    pub changing: bool,
    /// The leaseholder.
    pub leader: NodeId,
    /// The size of a replica in bytes.
    pub bytes: u64,
    /// Its requests.
    pub load: RangeLoad,
}

/// A change of one range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The range.
    pub range: RangeId,
    /// The version of the descriptor for which this was planned.
    pub generation: u64,
    /// What changes.
    pub change: Change,
    /// Why.
    pub reason: Reason,
}

/// What a [`Move`] changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// A replica moves from one node to another.
    Replica {
        /// From here.
        from: NodeId,
        /// To here.
        to: NodeId,
    },
    /// Another replica becomes leaseholder.
    Leader {
        /// The node of this replica.
        to: NodeId,
    },
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Change::Replica { from, to } => write!(f, "move a replica from node {} to node {}", from.0, to.0),
            Change::Leader { to } => write!(f, "move the leadership to node {}", to.0),
        }
    }
}

/// Why something moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The node is leaving.
    Leaving,
    /// Two replicas are in the same area.
    Locality,
    /// One node stores more than another.
    Size,
    /// Most requests come from the other node.
    Clients,
    /// One node has more load than another.
    Load,
}

impl Reason {
    /// The reason for people.
    pub fn text(self) -> &'static str {
        match self {
            Reason::Leaving => "the node is being decommissioned",
            Reason::Locality => "two replicas are in the same area",
            Reason::Size => "the node stores more data than others",
            Reason::Clients => "most requests come from the other node",
            Reason::Load => "the node has more load than others",
        }
    }
}

/// The next moves. Empty if the cluster is even, or if enough moves have begun.
pub fn plan(view: &View) -> Vec<Move> {
    let mut draft = Draft::new(view);
    draft.empty_leaving_nodes();
    draft.spread_replicas();
    draft.even_out_sizes();
    draft.lead_near_clients();
    draft.even_out_load();
    draft.moves
}

/// The view after the moves that were begun or planned.
struct Draft<'v> {
    nodes: &'v BTreeMap<NodeId, NodeView>,
    /// [`Locality::closeness`] of each two nodes, for those pairs that share an area.
    close: HashMap<(NodeId, NodeId), u32>,
    ranges: BTreeMap<RangeId, RangeView>,
    /// Ranges that have no other move.
    free: BTreeSet<RangeId>,
    /// The size of all replicas of a node.
    stored: BTreeMap<NodeId, u64>,
    arriving: BTreeMap<NodeId, usize>,
    transfers: usize,
    moves: Vec<Move>,
}

fn weight(range: &RangeView) -> u64 {
    range.bytes + REPLICA_COST
}

fn load(range: &RangeView) -> f64 {
    range.load.requests + LEADER_COST
}

impl<'v> Draft<'v> {
    fn new(view: &'v View) -> Draft<'v> {
        let is_live = |node: &NodeId| view.nodes.get(node).is_some_and(|node| node.live);
        let whole = |range: &RangeView| !range.changing && range.voters.iter().all(is_live);
        let free = view.ranges.iter().filter(|(_, range)| whole(range)).map(|(id, _)| *id).collect();
        let mut stored: BTreeMap<NodeId, u64> = view.nodes.keys().map(|node| (*node, 0)).collect();
        for range in view.ranges.values() {
            for node in &range.voters {
                *stored.entry(*node).or_default() += weight(range);
            }
        }
        let mut close = HashMap::default();
        for (a, at) in &view.nodes {
            let others = view.nodes.iter().filter(|(b, _)| *b != a);
            let closeness = others.map(|(b, other)| ((*a, *b), at.locality.closeness(&other.locality)));
            close.extend(closeness.filter(|(_, closeness)| *closeness > 0));
        }
        let mut draft = Draft {
            nodes: &view.nodes,
            close,
            ranges: view.ranges.clone(),
            free,
            stored,
            arriving: BTreeMap::new(),
            transfers: 0,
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
        match step.change {
            Change::Replica { to, .. } => *self.arriving.entry(to).or_default() += 1,
            Change::Leader { .. } => self.transfers += 1,
        }
        let Some(range) = self.ranges.get_mut(&step.range) else { return };
        match step.change {
            Change::Replica { from, to } => {
                let weight = weight(range);
                if range.voters.remove(&from) {
                    let stored = self.stored.entry(from).or_default();
                    *stored = stored.saturating_sub(weight);
                }
                if range.voters.insert(to) {
                    *self.stored.entry(to).or_default() += weight;
                }
            }
            Change::Leader { to } => range.leader = to,
        }
    }

    /// Plans a move. A leaseholder cannot remove its own replica, so the leadership moves first, and the replica with a
    /// later plan. The draft contains both.
    fn add(&mut self, id: RangeId, change: Change, reason: Reason) {
        let Some(range) = self.ranges.get(&id) else { return };
        let mut step = Move { range: id, generation: range.generation, change, reason };
        if let Change::Replica { from, .. } = change
            && from == range.leader
        {
            let others = range.voters.iter().copied().filter(|node| *node != from);
            let next = others.min_by_key(|node| (self.is_leaving(*node), self.stored(*node)));
            // Without another voter, the leaseholder adds the new replica and gives it the leadership.
            if let Some(to) = next {
                self.apply(&step);
                step.change = Change::Leader { to };
            }
        }
        self.apply(&step);
        self.moves.push(step);
    }

    fn is_leaving(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_none_or(|node| node.leaving)
    }

    /// Nodes that can get another replica now.
    fn targets(&self) -> Vec<NodeId> {
        let fits = |node: &NodeId| self.arriving.get(node).copied().unwrap_or(0) < ARRIVING_MAX;
        let live = self.nodes.iter().filter(|(_, node)| node.live && !node.leaving);
        live.map(|(node, _)| *node).filter(fits).collect()
    }

    fn stored(&self, node: NodeId) -> u64 {
        self.stored.get(&node).copied().unwrap_or(0)
    }

    /// How close the replicas of a range are to each other after a move, added up over all pairs.
    fn crowding(&self, range: &RangeView, from: Option<NodeId>, to: Option<NodeId>) -> u32 {
        if self.close.is_empty() {
            return 0;
        }
        let voters = || range.voters.iter().copied().filter(|node| Some(*node) != from).chain(to);
        let pairs = voters().flat_map(|a| voters().map(move |b| (a, b)));
        pairs.filter_map(|pair| self.close.get(&pair)).sum::<u32>() / 2
    }

    /// The best place for a replica that leaves `from`.
    fn best_target(&self, range: &RangeView, from: NodeId) -> Option<NodeId> {
        let free = self.targets().into_iter().filter(|to| !range.voters.contains(to));
        free.min_by_key(|to| (self.crowding(range, Some(from), Some(*to)), self.stored(*to)))
    }

    fn empty_leaving_nodes(&mut self) {
        for id in self.free.clone() {
            let Some(range) = self.ranges.get(&id) else { continue };
            let Some(from) = range.voters.iter().copied().find(|node| self.is_leaving(*node)) else {
                continue;
            };
            if let Some(to) = self.best_target(range, from) {
                self.add(id, Change::Replica { from, to }, Reason::Leaving);
            } else if range.leader == from {
                // At least it need not lead.
                let next = range.voters.iter().copied().find(|node| !self.is_leaving(*node));
                if let Some(to) = next.filter(|_| self.transfers < TRANSFERS_MAX) {
                    self.add(id, Change::Leader { to }, Reason::Leaving);
                }
            }
        }
    }

    fn spread_replicas(&mut self) {
        for id in self.free.clone() {
            let Some(range) = self.ranges.get(&id) else { continue };
            let now = self.crowding(range, None, None);
            if now == 0 {
                continue;
            }
            let better = range.voters.iter().filter_map(|from| {
                let to = self.best_target(range, *from)?;
                let after = self.crowding(range, Some(*from), Some(to));
                // Among equals, the leaseholder stays.
                (after < now).then_some((after, *from == range.leader, *from, to))
            });
            if let Some((_, _, from, to)) = better.min() {
                self.add(id, Change::Replica { from, to }, Reason::Locality);
            }
        }
    }

    fn even_out_sizes(&mut self) {
        while let Some((id, from, to)) = self.next_for_size() {
            self.add(id, Change::Replica { from, to }, Reason::Size);
        }
    }

    /// The move that brings the two most different nodes closest together.
    fn next_for_size(&self) -> Option<(RangeId, NodeId, NodeId)> {
        let staying: Vec<NodeId> =
            self.nodes.iter().filter(|(_, node)| node.live && !node.leaving).map(|(id, _)| *id).collect();
        let average =
            staying.iter().map(|node| self.stored(*node)).sum::<u64>() / staying.len().max(1) as u64;
        let slack = (average as f64 * EVEN) as u64;
        let targets = self.targets();
        let mut pairs: Vec<(u64, NodeId, NodeId)> = Vec::new();
        for from in &staying {
            for to in targets.iter().filter(|to| *to != from) {
                let more = self.stored(*from).saturating_sub(self.stored(*to));
                if more > REPLICA_COST + slack {
                    pairs.push((more, *from, *to));
                }
            }
        }
        pairs.sort_by_key(|(more, from, to)| (std::cmp::Reverse(*more), *from, *to));
        pairs.into_iter().find_map(|(more, from, to)| {
            let fits = |(id, range): &(&RangeId, &RangeView)| {
                self.free.contains(id)
                    && range.voters.contains(&from)
                    && !range.voters.contains(&to)
                    && weight(range) + slack < more
                    && self.crowding(range, Some(from), Some(to)) <= self.crowding(range, None, None)
            };
            // The best one has half of the difference.
            let distance = |range: &RangeView| (weight(range) * 2).abs_diff(more);
            let best = self.ranges.iter().filter(fits);
            let best = best.min_by_key(|(_, range)| (range.leader == from, distance(range)));
            best.map(|(id, _)| (*id, from, to))
        })
    }

    /// Whether a node may become the leaseholder of a range.
    fn can_lead(&self, range: &RangeView, node: NodeId) -> bool {
        range.voters.contains(&node) && self.nodes.get(&node).is_some_and(|node| node.live && !node.leaving)
    }

    fn lead_near_clients(&mut self) {
        for id in self.free.clone() {
            let Some(range) = self.ranges.get(&id) else { continue };
            let near = range.load.gateway.filter(|_| range.load.requests >= FOLLOWS_MIN);
            let near = near.filter(|near| *near != range.leader && self.can_lead(range, *near));
            if let Some(to) = near.filter(|_| self.transfers < TRANSFERS_MAX) {
                self.add(id, Change::Leader { to }, Reason::Clients);
            }
        }
    }

    fn even_out_load(&mut self) {
        while self.transfers < TRANSFERS_MAX
            && let Some((id, to)) = self.next_for_load()
        {
            self.add(id, Change::Leader { to }, Reason::Load);
        }
    }

    /// The leadership whose transfer brings two nodes closest together.
    fn next_for_load(&self) -> Option<(RangeId, NodeId)> {
        let mut led: BTreeMap<NodeId, f64> = self
            .nodes
            .iter()
            .filter(|(_, node)| node.live && !node.leaving)
            .map(|(id, _)| (*id, 0.0))
            .collect();
        for range in self.ranges.values() {
            if let Some(led) = led.get_mut(&range.leader) {
                *led += load(range);
            }
        }
        let slack = (led.values().sum::<f64>() / led.len().max(1) as f64 * EVEN_LOAD).max(LOAD_MIN);
        let mut best: Option<(f64, RangeId, NodeId)> = None;
        for id in &self.free {
            let Some(range) = self.ranges.get(id) else { continue };
            // Clients of this node use the range.
            if range.load.gateway == Some(range.leader) && range.load.requests >= FOLLOWS_MIN {
                continue;
            }
            let Some(here) = led.get(&range.leader) else { continue };
            for to in range.voters.iter().filter(|to| self.can_lead(range, **to)) {
                let more = here - led.get(to).copied().unwrap_or(f64::MAX);
                // By this much the sum of the squares falls.
                let gain = load(range) * (more - load(range));
                if more > slack + load(range) && best.is_none_or(|(most, _, _)| gain > most) {
                    best = Some((gain, *id, *to));
                }
            }
        }
        best.map(|(_, id, to)| (id, to))
    }
}

#[cfg(test)]
mod tests;
