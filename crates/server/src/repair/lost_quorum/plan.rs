//! Decides from the replicas on the surviving nodes how each range continues. No I/O.
//!
//! - A range that can still elect a leader is not touched.
//! - Otherwise the replica with the newest log becomes the only voter, and the other replicas are rebuilt from it.
//! - A replica may be from before a split. It gives up the keys of ranges that exist on other survivors.
//! - A replica whose first key belongs to a newer range is left over, and is ignored.
//! - Keys without any replica get a new, empty range, unless the cluster cannot do without them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use base::{Key, NodeId, RangeId, Span};
use proto::{RangeDescriptor, ReplicaDescriptor};
use replica::lost_quorum::{Orders, Survivor};

use super::Assignment;

/// New ranges get ids this far above all known ones, because ranges with a quorum continue to split.
const RANGE_IDS_SKIPPED: u64 = 1_000;

const NO_SYSTEM_KEYS: &str = "a range with the catalog or other system keys has no surviving replica: restore a dump into a new cluster";

/// The replicas on each surviving node.
pub type Survivors = BTreeMap<NodeId, Vec<Survivor>>;

/// How the ranges without a quorum continue.
#[derive(Debug)]
pub struct Plan {
    /// The ranges that continue on a survivor, in key order.
    pub kept: Vec<KeptRange>,
    /// The keys without a survivor, in key order.
    pub empty: Vec<Empty>,
    /// The number of ranges that have a quorum.
    pub untouched: usize,
    /// Above all known generations.
    generation: u64,
    /// Above all ids that are in use.
    next_range: RangeId,
}

/// A range that continues on one survivor.
#[derive(Debug)]
pub struct KeptRange {
    /// The node.
    pub node: NodeId,
    /// Its replica.
    pub replica: Survivor,
    /// The keys that it keeps.
    pub span: Span,
    /// The other surviving replicas.
    pub others: Vec<(NodeId, Survivor)>,
}

/// A new range for keys that have no survivor.
#[derive(Debug)]
pub struct Empty {
    /// Its id.
    pub range: RangeId,
    /// Its node.
    pub node: NodeId,
    /// Its keys.
    pub span: Span,
}

type Replicas<'a> = Vec<(NodeId, &'a Survivor)>;

/// A range that has survivors.
struct SurvivingRange<'a> {
    descriptor: &'a RangeDescriptor,
    replicas: Replicas<'a>,
    /// `None` if it has a quorum.
    chosen: Option<(NodeId, &'a Survivor)>,
}

/// Makes the plan.
///
/// # Errors
/// Why the cluster cannot be recovered.
pub fn plan(survivors: &Survivors) -> Result<Plan, String> {
    let all = || survivors.values().flatten().map(|replica| &replica.descriptor);
    let mut plan = Plan {
        kept: Vec::new(),
        empty: Vec::new(),
        untouched: 0,
        generation: all().map(|range| range.generation).max().unwrap_or(0) + 1,
        next_range: RangeId(all().map(|range| range.id.0).max().unwrap_or(0) + RANGE_IDS_SKIPPED),
    };
    let ranges = choose(survivors);
    if ranges.first().is_none_or(|first| first.descriptor.span.start > Key::MIN) {
        return Err(NO_SYSTEM_KEYS.to_owned());
    }
    // A range keeps its first key as long as it exists, so each of these keys is still a boundary.
    let ends = ranges.iter().skip(1).map(|next| next.descriptor.span.start.clone()).chain([Key::MAX]);
    for (range, next) in ranges.iter().zip(ends) {
        let end = range.descriptor.span.end.clone().min(next.clone());
        match range.chosen {
            None => plan.untouched += 1,
            Some((node, replica)) => {
                let others = range.replicas.iter().filter(|(other, _)| *other != node);
                let others = others.map(|(other, replica)| (*other, (*replica).clone())).collect();
                let span = Span::new(range.descriptor.span.start.clone(), end.clone());
                plan.kept.push(KeptRange { node, replica: replica.clone(), span, others });
            }
        }
        if end < next {
            let span = Span::new(end, next);
            if !crate::system_keys::may_be_lost(&span) {
                return Err(NO_SYSTEM_KEYS.to_owned());
            }
            let node = free_node(survivors, &ranges, &span).ok_or_else(|| {
                format!(
                    "all survivors have an old replica with the keys from {}: try again in a minute",
                    span.start
                )
            })?;
            plan.empty.push(Empty { range: plan.next_range, node, span });
            plan.next_range.0 += 1;
        }
    }
    Ok(plan)
}

/// The ranges with survivors, in key order.
fn choose(survivors: &Survivors) -> Vec<SurvivingRange<'_>> {
    let mut by_range: BTreeMap<(&Key, RangeId), Replicas<'_>> = BTreeMap::new();
    for (node, replicas) in survivors {
        for replica in replicas {
            by_range
                .entry((&replica.applied.span.start, replica.applied.id))
                .or_default()
                .push((*node, replica));
        }
    }
    let (mut ranges, mut kept_at) = (Vec::<SurvivingRange<'_>>::new(), BTreeMap::new());
    let mut by_range: Vec<_> = by_range.into_iter().collect();
    by_range.sort_by_key(|((start, _), replicas)| {
        (*start, Reverse(replicas.iter().map(|(_, replica)| replica.applied.generation).max()))
    });
    // The earlier ranges that reach the present key.
    let mut reaching: Vec<&RangeDescriptor> = Vec::new();
    for ((start, id), mut replicas) in by_range {
        // A split that is only in a log counts if the plan applies this log. The parent has come first.
        replicas
            .retain(|(node, replica)| replica.parent.is_none_or(|parent| kept_at.get(&parent) == Some(node)));
        let rank = |(node, replica): &(NodeId, &Survivor)| {
            (!replica.quarantined, replica.last, replica.applied_index, Reverse(*node))
        };
        let newest =
            replicas.iter().map(|(_, replica)| &replica.applied).max_by_key(|range| range.generation);
        let (Some(best), Some(newest)) = (replicas.iter().copied().max_by_key(rank), newest) else {
            continue;
        };
        let chosen = (!can_elect(&replicas)).then_some(best);
        let descriptor = chosen.map_or(newest, |(_, replica)| &replica.descriptor);
        // A parent from before the split is older than its child. A newer range with this key has replaced this one.
        reaching.retain(|earlier| earlier.span.end > *start);
        let has_ended = reaching.iter().any(|earlier| earlier.generation > descriptor.generation);
        reaching.push(descriptor);
        if has_ended {
            continue;
        }
        kept_at.extend(chosen.map(|(node, _)| (id, node)));
        ranges.push(SurvivingRange { descriptor, replicas, chosen });
    }
    ranges
}

/// Whether one of these replicas can get the votes of a majority of each set of voters that it knows.
fn can_elect(replicas: &Replicas<'_>) -> bool {
    let voting = || replicas.iter().filter(|(_, replica)| !replica.quarantined);
    voting().any(|(candidate, own)| {
        let votes: BTreeSet<NodeId> =
            voting().filter(|(_, other)| other.last <= own.last).map(|(node, _)| *node).collect();
        own.voters.iter().any(|voters| voters.contains(candidate))
            && own.voters.iter().all(|voters| voters.intersection(&votes).count() * 2 > voters.len())
    })
}

/// A survivor on which no replica will have any of these keys. The deletion of such a replica would delete them too.
fn free_node(survivors: &Survivors, ranges: &[SurvivingRange<'_>], span: &Span) -> Option<NodeId> {
    let is_kept = |node: NodeId, id: RangeId| {
        ranges.iter().any(|range| range.descriptor.id == id && range.chosen.is_some_and(|(at, _)| at == node))
    };
    let is_free = |node: NodeId, replicas: &[Survivor]| {
        let overlapping = replicas.iter().filter(|replica| replica.applied.span.overlaps(span));
        overlapping.into_iter().all(|replica| is_kept(node, replica.applied.id))
    };
    survivors.iter().find(|(node, replicas)| is_free(**node, replicas)).map(|(node, _)| *node)
}

impl Plan {
    /// Whether all keys have a quorum.
    pub fn is_empty(&self) -> bool {
        self.kept.is_empty() && self.empty.is_empty()
    }

    /// Whether both plans put the same keys on the same nodes.
    pub fn is_like(&self, other: &Plan) -> bool {
        let outline = |plan: &Plan| {
            let kept =
                plan.kept.iter().map(|kept| (Some(kept.replica.applied.id), kept.node, kept.span.clone()));
            kept.chain(plan.empty.iter().map(|empty| (None, empty.node, empty.span.clone())))
                .collect::<Vec<_>>()
        };
        outline(self) == outline(other)
    }

    /// The part of `node`. `cluster` is the new cluster id, and `last_node` the highest id that a node has had.
    pub fn assignment(&self, node: NodeId, cluster: u128, lost: &[NodeId], last_node: NodeId) -> Assignment {
        let alone = |id, span: &Span| RangeDescriptor {
            id,
            span: span.clone(),
            replicas: vec![ReplicaDescriptor { node, voter: true }],
            generation: self.generation,
        };
        let keep = self.kept.iter().filter(|kept| kept.node == node);
        let create = self.empty.iter().filter(|empty| empty.node == node);
        let discard = self.kept.iter().filter(|kept| kept.others.iter().any(|(other, _)| *other == node));
        let orders = Orders {
            keep: keep.map(|kept| alone(kept.replica.applied.id, &kept.span)).collect(),
            create: create.map(|empty| alone(empty.range, &empty.span)).collect(),
            discard: discard.map(|kept| kept.replica.applied.id).collect(),
        };
        let id_counter = exec::next_id_key();
        let has_id_counter = self.kept.iter().any(|kept| kept.span.contains(id_counter.as_bytes()));
        Assignment {
            cluster,
            lost: lost.to_vec(),
            orders,
            next_range: self.next_range,
            last_node,
            has_id_counter,
        }
    }
}

#[cfg(test)]
mod tests;
