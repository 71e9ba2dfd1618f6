//! The voters and non-voters of a range whose zone has regions or `num_voters`. It does no I/O.

use std::collections::BTreeSet;

use base::NodeId;
use catalog::zone::Zone;
use placement_planner::fit::{self, Misfit};
use proto::RangeDescriptor;
use replica::Members;

use super::{Choice, NodeCondition};

/// The non-voters that a range should have beside these voters. Replicas that it has are preferred.
pub fn non_voters(
    range: &RangeDescriptor,
    voters: &BTreeSet<NodeId>,
    zone: &Zone,
    nodes: &[NodeCondition],
) -> BTreeSet<NodeId> {
    if !fit::has_roles(zone) || zone.is_restricted() {
        return BTreeSet::new();
    }
    let choice = Choice { range, zone, nodes };
    let had = Members::of(range).all();
    let is_new = |seen: &NodeCondition| !had.contains(&seen.node);
    let mut able: Vec<&NodeCondition> = nodes.iter().filter(|seen| !seen.lost && !seen.leaving).collect();
    able.retain(|seen| !voters.contains(&seen.node) && (seen.live || !is_new(seen)));
    // A silent node may be in the right place.
    let mut chosen: BTreeSet<NodeId> =
        able.iter().filter(|seen| seen.place().is_none()).map(|seen| seen.node).collect();
    able.retain(|seen| zone.constraints.allow(seen.locality.tiers()));
    for region in fit::regions_without(zone, choice.among(voters).map(|seen| &seen.locality)) {
        let there = able.iter().filter(|seen| seen.locality.region() == Some(region));
        chosen.extend(there.min_by_key(|seen| (seen.unfit, is_new(seen), seen.bytes)).map(|seen| seen.node));
    }
    while chosen.len() < fit::counted_non_voters(zone) {
        let all = voters | &chosen;
        let best = able.iter().copied().filter(|seen| !all.contains(&seen.node)).min_by_key(|seen| {
            let with = choice.among(&all).chain([*seen]);
            let violations = zone.constraints.violations(with.clone().map(|seen| seen.locality.tiers()));
            (violations, seen.unfit, is_new(seen), choice.misfit(with).crowding, seen.bytes)
        });
        let Some(best) = best else { break };
        chosen.insert(best.node);
    }
    chosen
}

/// The voters at which all moves for the zone would end, and how they fit. The leader may not be among them.
pub fn best_voters(
    range: &RangeDescriptor,
    leader: NodeId,
    zone: &Zone,
    nodes: &[NodeCondition],
) -> (BTreeSet<NodeId>, Misfit) {
    let choice = Choice { range, zone, nodes };
    let misfit = |voters: &BTreeSet<NodeId>| choice.misfit(choice.among(voters));
    let had: BTreeSet<NodeId> = range.voters().collect();
    let count = choice.possible(&had, true).max(had.len().min(choice.kept(&had)));
    // Among equals, live nodes are better than silent ones, and fewer changes than more.
    let merit = |voters: &BTreeSet<NodeId>| {
        let weak = voters.len() - choice.among(voters).filter(|seen| seen.live && !seen.leaving).count();
        (misfit(voters), weak, voters.difference(&had).count(), !voters.contains(&leader))
    };
    let without_one = |voters: &BTreeSet<NodeId>| -> Vec<BTreeSet<NodeId>> {
        voters.iter().map(|node| voters - &BTreeSet::from([*node])).collect()
    };
    let mut voters = choice.extend(had.clone(), count, true).unwrap_or_else(|| had.clone());
    while voters.len() > count {
        voters = without_one(&voters).into_iter().min_by_key(merit).unwrap_or_default();
    }
    loop {
        let mut swaps = Vec::new();
        for rest in without_one(&voters) {
            swaps.extend(choice.free(&voters, true).map(|seen| &rest | &BTreeSet::from([seen.node])));
        }
        let now = misfit(&voters);
        match swaps.into_iter().min_by_key(merit) {
            Some(better) if misfit(&better) < now => voters = better,
            _ => return (voters, now),
        }
    }
}

#[cfg(test)]
mod tests {
    use base::{GroupId, Span};
    use placement_planner::Locality;
    use proto::ReplicaDescriptor;

    use super::*;
    use crate::placement::replication::plan::plan;

    /// One node for each letter, which names its region. A capital letter is a lost node.
    fn nodes(regions: &str) -> Vec<NodeCondition> {
        let node = |(id, region): (u64, char)| NodeCondition {
            node: NodeId(id),
            live: region.is_ascii_lowercase(),
            lost: region.is_ascii_uppercase(),
            locality: Locality::parse(&format!("region={},zone={id}", region.to_ascii_lowercase())).unwrap(),
            ..NodeCondition::default()
        };
        (0..).zip(regions.chars()).map(node).collect()
    }

    fn range(voters: impl IntoIterator<Item = NodeId>) -> RangeDescriptor {
        let replicas = voters.into_iter().map(|node| ReplicaDescriptor { node, voter: true }).collect();
        RangeDescriptor { id: GroupId(1), span: Span::all(), replicas, generation: 1, raft_group: None }
    }

    /// The regions of the voters and of the non-voters of a range that began on the first three nodes.
    fn placed(settings: &[(&str, &str)], regions: &str) -> String {
        let (zone, nodes) = (fit::zone(settings), nodes(regions));
        let (voters, _) = best_voters(&range((0..3).map(NodeId)), NodeId(0), &zone, &nodes);
        let (settled, leader) = (range(voters.clone()), *voters.first().unwrap());
        assert_eq!(plan(&settled, leader, Some(&zone), &nodes, &BTreeSet::new()), None, "repairs agree");
        let letters = |ids: &BTreeSet<NodeId>| -> String {
            ids.iter().map(|id| char::from(regions.as_bytes()[id.0 as usize])).collect()
        };
        format!("{} {}", letters(&voters), letters(&non_voters(&settled, &voters, &zone, &nodes)))
    }

    #[test]
    fn di1_no_region_has_a_quorum() {
        let home = [("home", "region,c,a,b,c")];
        assert_eq!(placed(&home, "aaabbbcccd"), "aabcc ");
        for regions in ["abc", "abcc", "abccc", "aaabc"] {
            assert_eq!(placed(&home, regions), "abc ", "{regions}");
        }
    }

    #[test]
    fn other_regions_get_non_voters() {
        assert_eq!(placed(&[("home", "zone,c,a,b,c")], "aaabbbcccd"), "ccc ab");
        let by_hand = [
            ("num_replicas", "4"),
            ("num_voters", "3"),
            ("voter_constraints", "[+region=b]"),
            ("constraints", "{+region=c: 1}"),
        ];
        assert_eq!(placed(&by_hand, "aaabbbccc"), "bbb c");
    }

    #[test]
    fn mr3_a_restricted_range_has_too_few_replicas_rather_than_one_elsewhere() {
        let home = [("home", "restricted,c,a,b,c")];
        let all = ["aabccc", "abcc", "abc", "ccCab"].map(|regions| placed(&home, regions));
        assert_eq!(all, ["ccc ", "cc ", "c ", "ccC "]);
    }
}
