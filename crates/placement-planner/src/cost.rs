//! [`Cost`]: the CPU time that a range takes on the nodes of its replicas. No I/O.
//!
//! A leaseholder measures only the evaluation of requests. Messages, logs and the kernel take several times as much, and
//! serve many ranges at once. So the planner finds the factor that best explains why some nodes use more than others.
//! What it does not explain is the work of sessions and jobs, which no move of a range changes.

use std::collections::BTreeMap;

use base::{GroupId, NodeId};
use replica::RangeCpu;

use crate::plan::View;

/// The evaluation of a write counts so many times, because the write is also replicated.
const WRITE_WEIGHT: f64 = 2.0;
/// A follower has this share of the leaseholder's cost of writes.
const FOLLOWER_SHARE: f64 = 0.3;
/// Nodes with equal work say nothing about the factor. Then ranges count for this share of all CPU time …
const ASSUMED_SHARE: f64 = 0.5;
/// … and this assumption weighs as much as such a relative variance of the work.
const ASSUMED_WEIGHT: f64 = 0.05;
/// Ranges count for at least this share of all CPU time …
const SHARE_MIN: f64 = 0.1;
/// … unless they have so little to do that the factor would exceed this.
const FACTOR_MAX: f64 = 64.0;
/// A range that takes this share of its leaseholder's capacity is hot.
const HOT_SHARE: f64 = 0.05;

/// What a range takes, in cores.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Cost {
    /// On the node of its leaseholder.
    pub lead: f64,
    /// The part of `lead` that is for writes.
    pub writes: f64,
    /// The share of its commits that write in other ranges too.
    pub divided: f64,
    /// Whether it takes a noticeable part of its leaseholder's capacity.
    pub is_hot: bool,
}

impl Cost {
    /// On the node of each follower.
    pub fn follow(&self) -> f64 {
        self.writes * FOLLOWER_SHARE
    }

    /// The cost of so many times the requests.
    pub fn times(self, factor: f64) -> Cost {
        Cost { lead: self.lead * factor, writes: self.writes * factor, ..self }
    }
}

/// Gives each range of the view its cost, from what its leaseholder has `measured`.
pub fn assign(view: &mut View, measured: &BTreeMap<GroupId, RangeCpu>) {
    view.is_measured = true;
    for (id, range) in &mut view.ranges {
        let cpu = measured.get(id).copied().unwrap_or_default();
        let writes = cpu.writes * WRITE_WEIGHT;
        range.cost = Some(Cost { lead: cpu.reads + writes, writes, divided: cpu.divided, is_hot: false });
    }
    let points = by_node(view).into_iter().map(|(node, work)| (work, view.usage(node).used));
    let factor = factor(&points.collect::<Vec<_>>());
    for range in view.ranges.values_mut() {
        let cost = range.cost().times(factor);
        let cores = view.nodes.get(&range.leader).map_or(0.0, |node| node.usage.cores);
        range.cost = Some(Cost { is_hot: cost.lead > HOT_SHARE * cores, ..cost });
    }
}

/// What its replicas cost each live node.
pub fn by_node(view: &View) -> BTreeMap<NodeId, f64> {
    let live = view.nodes.iter().filter(|(_, node)| node.live);
    let mut sums: BTreeMap<NodeId, f64> = live.map(|(id, _)| (*id, 0.0)).collect();
    for range in view.ranges.values() {
        for node in &range.voters {
            sums.entry(*node).and_modify(|sum| *sum += range.cost_at(*node));
        }
    }
    sums
}

/// The slope of a line through these pairs of a node's measured work and its CPU time.
fn factor(points: &[(f64, f64)]) -> f64 {
    let mean = |of: &dyn Fn(f64, f64) -> f64| {
        points.iter().map(|(work, used)| of(*work, *used)).sum::<f64>() / points.len().max(1) as f64
    };
    let (mean_work, mean_used) = (mean(&|work, _| work), mean(&|_, used| used));
    if mean_work < 1e-12 {
        return 1.0;
    }
    let variance = mean(&|work, _| (work - mean_work).powi(2));
    let covariance = mean(&|work, used| (work - mean_work) * (used - mean_used));
    let explains_all = mean_used / mean_work;
    let weight = ASSUMED_WEIGHT * mean_work.powi(2);
    let slope = (covariance + weight * ASSUMED_SHARE * explains_all) / (variance + weight);
    slope.max(SHARE_MIN * explains_all).min(explains_all.min(FACTOR_MAX))
}
