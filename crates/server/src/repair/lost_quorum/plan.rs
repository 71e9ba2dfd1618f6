//! Decides from the replicas on the surviving nodes how each range continues. No I/O.
//!
//! - A range that can still elect a leader is not touched.
//! - Otherwise the replica with the newest log becomes the only voter, and the other replicas are rebuilt from it.
//! - A replica may be from before a split. It gives up the keys of ranges that exist on other survivors.
//! - A replica whose first key belongs to a newer range is left over, and is ignored.
//! - Keys without any replica get a new, empty range, unless the cluster cannot do without them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key, NodeId, Span};
use proto::{RangeDescriptor, ReplicaDescriptor, SpanSet};
use replica::lost_quorum::{Orders, Survivor, ended_groups, sort_out};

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
    next_range: GroupId,
}

/// A range that continues on one survivor.
#[derive(Debug)]
pub struct KeptRange {
    /// The node.
    pub node: NodeId,
    /// Its replica.
    pub replica: Survivor,
    /// Its Raft group with the keys that it keeps.
    pub range: RangeDescriptor,
    /// The other surviving replicas.
    pub others: Vec<(NodeId, Survivor)>,
}

/// A new range for keys that have no survivor.
#[derive(Debug)]
pub struct Empty {
    /// Its id.
    pub range: GroupId,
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
    // Guests have their ids from the same counter as Raft groups.
    let ids = all().flat_map(RangeDescriptor::each_range).map(|range| range.range_id().0);
    let mut plan = Plan {
        kept: Vec::new(),
        empty: Vec::new(),
        untouched: 0,
        generation: all().map(|range| range.generation).max().unwrap_or(0) + 1,
        next_range: GroupId(ids.max().unwrap_or(0) + RANGE_IDS_SKIPPED),
    };
    let (ranges, ended) = choose(survivors);
    let parts = sort_out(ranges.iter().map(|range| range.descriptor).chain(ended.iter().copied())).0;
    let parts: Vec<_> =
        parts.into_iter().filter(|part| ended.iter().all(|range| range.id != part.id)).collect();
    if parts.first().is_none_or(|first| first.span.start > Key::MIN) {
        return Err(NO_SYSTEM_KEYS.to_owned());
    }
    // A range keeps its first key as long as it exists, so each of these keys is still a boundary.
    let ends = parts.iter().skip(1).map(|next| next.span.start.clone()).chain([Key::MAX]);
    let mut keys: BTreeMap<GroupId, Vec<Span>> = BTreeMap::new();
    for (part, next) in parts.iter().zip(ends) {
        let end = part.span.end.clone().min(next.clone());
        keys.entry(part.id).or_default().push(Span::new(part.span.start.clone(), end.clone()));
        if end < next {
            let span = Span::new(end, next);
            if !placement_planner::system_keys::may_be_lost(&span) {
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
    for range in &ranges {
        let Some((node, replica)) = range.chosen else {
            plan.untouched += 1;
            continue;
        };
        let others = range.replicas.iter().filter(|(other, _)| *other != node);
        let others = others.map(|(other, replica)| (*other, (*replica).clone())).collect();
        let keys = SpanSet::new(keys.remove(&range.descriptor.id).unwrap_or_default());
        let kept = range.descriptor.within(&keys);
        plan.kept.extend(kept.map(|range| KeptRange { node, replica: replica.clone(), range, others }));
    }
    Ok(plan)
}

/// The Raft groups with survivors, in key order, and those that have ended.
fn choose(survivors: &Survivors) -> (Vec<SurvivingRange<'_>>, Vec<&RangeDescriptor>) {
    let mut by_range: BTreeMap<GroupId, Replicas<'_>> = BTreeMap::new();
    for (node, replicas) in survivors {
        for replica in replicas {
            by_range.entry(replica.applied.id).or_default().push((*node, replica));
        }
    }
    // A split that is only in a log counts if the plan applies this log. Each round finds the children of the last one.
    let (mut kept_at, mut rounds) = (BTreeMap::new(), 0);
    loop {
        let all: Vec<_> =
            by_range.values().filter_map(|replicas| surviving(replicas.clone(), &kept_at)).collect();
        let ended = ended_groups(all.iter().map(|range| range.descriptor));
        let (ended, mut ranges): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|it| ended.contains(&it.descriptor.id));
        let now = ranges.iter().filter_map(|range| Some((range.descriptor.id, range.chosen?.0))).collect();
        if now == kept_at || rounds > by_range.len() {
            ranges.sort_by_key(|range| &range.descriptor.span.start);
            return (ranges, ended.iter().map(|range| range.descriptor).collect());
        }
        (kept_at, rounds) = (now, rounds + 1);
    }
}

/// How a Raft group continues, if the others are kept on these nodes.
fn surviving<'a>(
    mut replicas: Replicas<'a>,
    kept_at: &BTreeMap<GroupId, NodeId>,
) -> Option<SurvivingRange<'a>> {
    replicas.retain(|(node, replica)| replica.parent.is_none_or(|parent| kept_at.get(&parent) == Some(node)));
    let rank = |(node, replica): &(NodeId, &Survivor)| {
        (!replica.quarantined, replica.last, replica.applied_index, Reverse(*node))
    };
    let newest = replicas.iter().map(|(_, replica)| &replica.applied).max_by_key(|range| range.generation)?;
    let chosen = replicas.iter().copied().max_by_key(rank).filter(|_| !can_elect(&replicas));
    let descriptor = chosen.map_or(newest, |(_, replica)| &replica.descriptor);
    Some(SurvivingRange { descriptor, replicas, chosen })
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
    let is_kept = |node: NodeId, id: GroupId| {
        ranges.iter().any(|range| range.descriptor.id == id && range.chosen.is_some_and(|(at, _)| at == node))
    };
    let is_free = |node: NodeId, replicas: &[Survivor]| {
        let overlapping = replicas.iter().filter(|replica| replica.applied.overlaps(span));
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
                plan.kept.iter().map(|kept| (Some(kept.replica.applied.id), kept.node, kept.range.key_set()));
            kept.chain(
                plan.empty.iter().map(|empty| (None, empty.node, SpanSet::new(vec![empty.span.clone()]))),
            )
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
            raft_group: None,
        };
        let mut keep: Vec<&KeptRange> = self.kept.iter().filter(|kept| kept.node == node).collect();
        keep.sort_by_key(|kept| kept.replica.parent.map(|_| kept.replica.applied.generation));
        let with_guests = |KeptRange { range, .. }: &KeptRange| RangeDescriptor {
            raft_group: range.raft_group.clone(),
            ..alone(range.id, &range.span)
        };
        let create = self.empty.iter().filter(|empty| empty.node == node);
        let discard = self.kept.iter().filter(|kept| kept.others.iter().any(|(other, _)| *other == node));
        let orders = Orders {
            keep: keep.into_iter().map(with_guests).collect(),
            create: create.map(|empty| alone(empty.range, &empty.span)).collect(),
            discard: discard.map(|kept| kept.replica.applied.id).collect(),
        };
        let id_counter = exec::next_id_key();
        let has_id_counter = self.kept.iter().any(|kept| kept.range.has_key(&id_counter));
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
