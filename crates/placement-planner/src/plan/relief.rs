//! [`propose`]: the placement that takes most work off the full nodes (PL1 and PL2 in docs/internals/placement.md).
//!
//! It compares forecasts: with transfers of leaderships only, with moves of replicas too, and with ever finer splits.
//! In each, one range after the other makes the move that most lessens the sum of the squared utilizations.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, NodeId};
use proto::SpanSet;

use super::draft::Draft;
use super::leaders::is_planner;
use super::{RangeView, Reason, Target, View};
use crate::cost::{self, Cost};
use crate::slices::{Slice, Slicer};

base::threshold! {
    /// A full node sheds work only if it is then expected to serve so many percent more.
    GAIN_PERCENT: u32 = 10, Count "placement.gain_percent";
    /// Writes are expected to cost so many percent more after a split if each node has all parts, because fewer of them
    /// share a log entry.
    SPLIT_COST_PERCENT: u32 = 25, Count "placement.split_cost_percent";
}

/// Work is expected to cost so many times as much if its commits are divided among Raft groups.
const DIVIDED_COST: f64 = 2.0;
/// Only so many ranges move in one trial, the costliest.
const RANGES_MAX: usize = 256;
/// Only so many of them are split …
const SPLITS_MAX: usize = 16;
/// … each into at most so many parts.
const PARTS_MAX: usize = 16;
/// The finest splits aim at so many parts for each node.
const PARTS_PER_NODE_MAX: u32 = 3;
/// A node gets at most so many replicas in one trial, so that the trial is judged soon.
const ARRIVALS_MAX: usize = 8;
/// How often each range looks for a better place.
const SWEEPS: usize = 6;
/// A move needs this difference of utilization between its nodes, beyond what it moves.
const SLACK: f64 = 0.003;
/// A forecast with more changes is chosen only if it frees so much more of each full node.
const SIMPLER_WITHIN: f64 = 0.05;
/// The cheapest ranges, with together this share of the cost, are not worth their moves.
const TAIL: f64 = 0.05;
/// Nodes whose commits are within this factor of the average have equal sessions.
const EQUAL_SESSIONS_WITHIN: f64 = 1.5;

/// Whether a node is full while the cluster is not.
pub fn is_needed(view: &View) -> bool {
    let worthwhile = mean_utilization(view) * ratio(GAIN_PERCENT.get());
    view.usages().any(|(_, usage)| usage.is_full() && usage.utilization >= worthwhile)
}

/// The ranges that [`propose`] may split, if it gets their slicers.
pub fn split_candidates(view: &View, barred: &BTreeSet<GroupId>) -> Vec<GroupId> {
    let finest = lead_per_node(view) / f64::from(PARTS_PER_NODE_MAX);
    let mut all = candidates(view, barred);
    all.retain(|(_, range)| {
        view.usage(range.leader).is_full() && range.cost().is_hot && part_count(range, finest) > 1
    });
    all.into_iter().take(SPLITS_MAX).map(|(id, _)| id).collect()
}

/// The ranges that should change; none if that would gain too little. `barred` ones stay as they are.
pub fn propose(view: &View, slicers: &BTreeMap<GroupId, Slicer>, barred: &BTreeSet<GroupId>) -> Vec<Target> {
    let rules = Draft::new(view);
    let mut ranges = candidates(view, barred);
    ranges.retain(|(_, range)| range.voters.iter().all(|node| rules.rank(range, *node) != usize::MAX));
    let total: f64 = ranges.iter().map(|(_, range)| range.cost().lead).sum();
    let nodes = view.usages().count();
    let full = view.usages().filter(|(_, usage)| usage.is_full()).count();
    let (mut best, mut to_beat) = (Vec::new(), 0.0);
    let with_splits = (1..=PARTS_PER_NODE_MAX).map(|parts_per_node| (ARRIVALS_MAX, parts_per_node));
    for (arrivals_max, parts_per_node) in [(0, 0), (ARRIVALS_MAX, 0)].into_iter().chain(with_splits) {
        let part_cost = lead_per_node(view) / f64::from(parts_per_node.max(1));
        let mut pieces: Vec<(GroupId, RangeView)> = Vec::new();
        let (mut split_writes, mut divided) = (0.0, 0.0);
        for &(id, range) in &ranges {
            let slicer = slicers.get(&id).filter(|_| parts_per_node > 0);
            let (parts, divides_commits) = split(range, slicer, part_count(range, part_cost));
            if divides_commits {
                divided += range.cost().lead;
            } else if parts.len() > 1 {
                // The more nodes there are, the smaller the share of the additional entries that each has.
                split_writes += range.cost().writes * range.voters.len() as f64 / nodes as f64;
            }
            pieces.extend(parts.into_iter().map(|part| (id, part)));
        }
        let has_splits = pieces.len() > ranges.len();
        if parts_per_node > 0 && !has_splits {
            continue;
        }
        let mut forecast = Forecast::new(view, &rules, arrivals_max, has_splits);
        let before = forecast.nodes.clone();
        pieces.sort_by(|a, b| b.1.cost().lead.total_cmp(&a.1.cost().lead));
        if has_splits {
            forecast.deal_out(&mut pieces);
        }
        forecast.even_out(&mut pieces, true);
        let more = (ratio(SPLIT_COST_PERCENT.get()) - 1.0) * split_writes + (DIVIDED_COST - 1.0) * divided;
        let dearer = 1.0 + more / total.max(f64::MIN_POSITIVE);
        let relief = forecast.relief(view, &before, dearer);
        tracing::debug!(target: crate::LOG_TARGET, arrivals_max, pieces = pieces.len(), dearer, relief, "a forecast for the full nodes");
        if relief > to_beat {
            (best, to_beat) = (targets(view, pieces), relief + SIMPLER_WITHIN * full as f64);
        }
    }
    best
}

fn ratio(percent_more: u32) -> f64 {
    1.0 + f64::from(percent_more) / 100.0
}

fn mean_utilization(view: &View) -> f64 {
    let taken: f64 = view.usages().map(|(_, usage)| usage.utilization * usage.cores).sum();
    taken / view.usages().map(|(_, usage)| usage.cores).sum::<f64>().max(f64::MIN_POSITIVE)
}

fn lead_per_node(view: &View) -> f64 {
    view.ranges.values().map(|range| range.cost().lead).sum::<f64>() / view.usages().count().max(1) as f64
}

fn part_count(range: &RangeView, part_cost: f64) -> usize {
    // Rather one part too many than a node without one.
    ((range.cost().lead / part_cost + 0.7) as usize).min(PARTS_MAX)
}

/// The costliest ranges of the nodes that are busier than the average.
fn candidates<'v>(view: &'v View, barred: &BTreeSet<GroupId>) -> Vec<(GroupId, &'v RangeView)> {
    let mean = mean_utilization(view);
    let mut all: Vec<_> = view.ranges.iter().map(|(id, range)| (*id, range)).collect();
    all.retain(|(id, range)| {
        let burdens = |node: &NodeId| range.cost_at(*node) > 0.0 && view.usage(*node).utilization > mean;
        // In the middle of a change, the descriptor names only some of the voters.
        let is_joint = range.changing && range.voters.len() < range.zone.voters();
        !is_joint && !barred.contains(id) && range.voters.iter().any(burdens)
    });
    all.sort_by(|a, b| b.1.cost().lead.total_cmp(&a.1.cost().lead));
    all.truncate(RANGES_MAX);
    let total: f64 = all.iter().map(|(_, range)| range.cost().lead).sum();
    let mut rest = total;
    all.retain(|(_, range)| {
        let matters = rest > TAIL * total;
        rest -= range.cost().lead;
        matters
    });
    all
}

/// The range in about `count` parts, and whether they divide its commits. Only a Raft group is divided at that price.
fn split(range: &RangeView, slicer: Option<&Slicer>, count: usize) -> (Vec<RangeView>, bool) {
    let Some(slicer) = slicer.filter(|_| count > 1) else { return (vec![range.clone()], false) };
    let whole = slicer.slices(count);
    let divides_commits = whole.is_empty();
    let slices = if divides_commits { slicer.slices_by_range(count) } else { whole };
    if slices.len() < 2 {
        return (vec![range.clone()], false);
    }
    let piece =
        |Slice { keys, share }| RangeView { cost: Some(range.cost().times(share)), ..with_keys(range, keys) };
    (slices.into_iter().map(piece).collect(), divides_commits)
}

/// `keys` are not empty.
fn with_keys(range: &RangeView, keys: SpanSet) -> RangeView {
    let mut guests = keys.into_spans();
    RangeView { span: guests.remove(0), guests, ..range.clone() }
}

/// PL2: neighbouring parts of a range that would lie on the same nodes are not split from each other.
fn targets(view: &View, mut pieces: Vec<(GroupId, RangeView)>) -> Vec<Target> {
    pieces.sort_by(|a, b| a.1.span.start.cmp(&b.1.span.start));
    pieces.dedup_by(|(id, piece), (left_id, left)| {
        let may_share = piece.guests.is_empty() || view.may_share(left);
        let joins = id == left_id && piece.leader == left.leader && piece.voters == left.voters && may_share;
        if joins {
            *left = with_keys(left, left.spans().chain(piece.spans()).cloned().collect());
        }
        joins
    });
    let changed = |(id, piece): &(GroupId, RangeView)| {
        let (now, mut target) =
            (Target::of(view.ranges.get(id)?, Reason::Full), Target::of(piece, Reason::Full));
        target.is_shared |= now.is_shared;
        (target != now).then_some(target)
    };
    pieces.iter().filter_map(changed).collect()
}

/// How busy the nodes would be at today's rate of requests.
struct Forecast<'d> {
    rules: &'d Draft<'d>,
    nodes: BTreeMap<NodeId, NodeForecast>,
}

#[derive(Clone, Copy)]
struct NodeForecast {
    cores: f64,
    utilization: f64,
    /// How many more replicas it may get.
    room: usize,
}

/// Work that goes to the node `to`: a replica, the leadership, or both.
#[derive(Clone, Copy)]
struct Shift {
    to: NodeId,
    replica_from: Option<NodeId>,
    leads: bool,
}

impl<'d> Forecast<'d> {
    /// Work that belongs to no range is expected where the sessions are. What a node has beyond that, such as a job, may
    /// end soon, and does not grow with the rate. So it counts half. It does not count for splits: it would outweigh
    /// several of the small parts, and leave nodes without one.
    fn new(view: &View, rules: &'d Draft<'d>, room: usize, has_splits: bool) -> Forecast<'d> {
        let costs = cost::by_node(view);
        let other = |id: NodeId| view.usage(id).used - costs.get(&id).copied().unwrap_or(0.0);
        let count = view.usages().count().max(1) as f64;
        let mean_other = view.usages().map(|(id, _)| other(id)).sum::<f64>() / count;
        let mean_commits = view.usages().map(|(_, usage)| usage.commits).sum::<f64>() / count;
        let ignored = if has_splits { 1.0 } else { 0.5 };
        let mut nodes = BTreeMap::new();
        for (id, usage) in view.usages() {
            let is_usual =
                usage.commits.max(mean_commits) <= usage.commits.min(mean_commits) * EQUAL_SESSIONS_WITHIN;
            // Unusual sessions explain a difference, but never more than was measured.
            let by_commits = if is_usual { mean_other } else { mean_other * usage.commits / mean_commits };
            let expected = by_commits.max(mean_other.min(other(id))).min(mean_other.max(other(id)));
            let utilization = usage.utilization - ignored * (other(id) - expected) / usage.cores;
            nodes.insert(id, NodeForecast { cores: usage.cores, utilization, room });
        }
        Forecast { rules, nodes }
    }

    /// Spreads the leaderships as if followers cost nothing, and then the followers. All parts of a range begin on the
    /// same nodes. With both at once, those would end with followers only, and others with two leaderships.
    fn deal_out(&mut self, pieces: &mut [(GroupId, RangeView)]) {
        let costs: Vec<Cost> = pieces.iter().map(|(_, piece)| piece.cost()).collect();
        for ((_, piece), cost) in pieces.iter_mut().zip(&costs) {
            self.set_cost(piece, Cost { writes: 0.0, ..*cost });
        }
        self.even_out(pieces, true);
        for ((_, piece), cost) in pieces.iter_mut().zip(costs) {
            self.set_cost(piece, cost);
        }
        self.even_out(pieces, false);
    }

    /// Changes what the followers of a range cost.
    fn set_cost(&mut self, range: &mut RangeView, cost: Cost) {
        let more = cost.follow() - range.cost().follow();
        for id in range.voters.iter().filter(|id| **id != range.leader) {
            self.nodes.entry(*id).and_modify(|node| node.utilization += more / node.cores);
        }
        range.cost = Some(cost);
    }

    fn even_out(&mut self, pieces: &mut [(GroupId, RangeView)], moves_leaders: bool) {
        for _ in 0..SWEEPS {
            let mut has_moved = false;
            for (_, piece) in pieces.iter_mut() {
                if let Some(shift) = self.best_shift(piece, moves_leaders) {
                    self.apply(piece, shift);
                    has_moved = true;
                }
            }
            if !has_moved {
                return;
            }
        }
    }

    fn best_shift(&self, range: &RangeView, moves_leaders: bool) -> Option<Shift> {
        let (mut best, mut most) = (None, 0.0);
        let mut consider = |shift: Shift| {
            let gain = self.gain(range, shift);
            if gain > most && (moves_leaders || !shift.leads) && self.is_allowed(range, shift) {
                (best, most) = (Some(shift), gain);
            }
        };
        for &to in range.voters.iter().filter(|node| **node != range.leader) {
            consider(Shift { to, replica_from: None, leads: true });
        }
        for (&to, _) in self.nodes.iter().filter(|(id, node)| node.room > 0 && !range.voters.contains(*id)) {
            for &from in range.voters.iter().filter(|node| **node != range.leader) {
                consider(Shift { to, replica_from: Some(from), leads: true });
                consider(Shift { to, replica_from: Some(from), leads: false });
            }
            consider(Shift { to, replica_from: Some(range.leader), leads: true });
        }
        best
    }

    fn is_allowed(&self, range: &RangeView, Shift { to, replica_from, leads }: Shift) -> bool {
        let moved = replica_from.map(|from| (from, to));
        let suits = match leads {
            true => !is_planner(range) && self.rules.may_lead(range, to),
            false => self.rules.rank(range, to) >= self.rules.rank(range, range.leader),
        };
        suits && self.rules.misfit(range, moved) <= self.rules.misfit(range, None)
    }

    /// The cores that a shift adds to its target, to the leaseholder, and to a follower.
    fn changes(range: &RangeView, shift: Shift) -> [(NodeId, f64); 3] {
        let cost = range.cost();
        let leadership = if shift.leads { cost.lead - cost.follow() } else { 0.0 };
        let (from, replica) = shift.replica_from.map_or((range.leader, 0.0), |from| (from, cost.follow()));
        let both = leadership + replica;
        match from == range.leader {
            true => [(shift.to, both), (from, -both), (from, 0.0)],
            false => [(shift.to, both), (range.leader, -leadership), (from, -replica)],
        }
    }

    /// By how much the sum of the squares falls, less a price for the move.
    fn gain(&self, range: &RangeView, shift: Shift) -> f64 {
        let mut gain = 0.0;
        for (id, cores) in Self::changes(range, shift) {
            let Some(node) = self.nodes.get(&id) else { return 0.0 };
            gain -= cores * (2.0 * node.utilization + cores / node.cores) + SLACK * cores.abs();
        }
        gain
    }

    fn apply(&mut self, range: &mut RangeView, shift: Shift) {
        for (id, cores) in Self::changes(range, shift) {
            self.nodes.entry(id).and_modify(|node| node.utilization += cores / node.cores);
        }
        if let Some(from) = shift.replica_from {
            range.voters.remove(&from);
            range.voters.insert(shift.to);
            self.nodes.entry(shift.to).and_modify(|node| node.room -= 1);
        }
        if shift.leads {
            range.leader = shift.to;
        }
    }

    /// The utilization that the full nodes lose, if all work is so many times `dearer`. A node gains only down to the
    /// busiest of those that take work.
    fn relief(&self, view: &View, before: &BTreeMap<NodeId, NodeForecast>, dearer: f64) -> f64 {
        let both = || self.nodes.iter().zip(before.values());
        let takers = both().filter(|((_, node), was)| node.utilization > was.utilization);
        let floor = takers.map(|((_, node), _)| node.utilization).fold(0.0, f64::max);
        let mut relief = 0.0;
        for ((id, node), was) in both() {
            let usage = view.usage(*id);
            let now = usage.utilization.min(was.utilization);
            let then = node.utilization.max(floor) * dearer;
            if usage.is_full() && now >= then * ratio(GAIN_PERCENT.get()) {
                relief += now - then;
            }
        }
        relief
    }
}
