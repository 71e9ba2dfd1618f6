//! The steps by which the voters of a range change.
//!
//! openraft would skip the joint configuration where it can, and add a third set of voters to an unfinished one. Here
//! each change has a joint configuration of two sets: it tells a voter that it leaves, and a change that is taken back
//! does not depend on the first set any more.

use std::collections::BTreeSet;

use super::types::RaftMembership;

/// The next membership on the way to these voters. Voters that lose their vote are removed unless they are `kept`.
/// Learners stay.
pub(super) fn towards(
    from: &RaftMembership,
    voters: &BTreeSet<u64>,
    kept: &BTreeSet<u64>,
) -> Result<RaftMembership, String> {
    let mut configs = vec![voters.clone()];
    let before = from.get_joint_config();
    if let Some(newest) = before.last().filter(|_| !before.contains(voters)) {
        configs.insert(0, newest.clone());
    }
    let votes = |configs: &[BTreeSet<u64>], node: &u64| configs.iter().any(|config| config.contains(node));
    let nodes = from.nodes().map(|(node, _)| *node);
    let nodes: BTreeSet<u64> =
        nodes.filter(|node| votes(&configs, node) || !votes(before, node) || kept.contains(node)).collect();
    RaftMembership::new(configs, nodes).map_err(|e| e.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(configs: &[&[u64]], nodes: &[u64]) -> RaftMembership {
        let set = |nodes: &[u64]| nodes.iter().copied().collect::<BTreeSet<u64>>();
        RaftMembership::new(configs.iter().map(|config| set(config)).collect(), set(nodes)).unwrap()
    }

    #[test]
    fn each_change_has_a_joint_configuration_of_two_sets() {
        let joint =
            towards(&members(&[&[1, 2, 3]], &[1, 2, 3, 4]), &[1, 2].into(), &BTreeSet::new()).unwrap();
        assert_eq!(joint, members(&[&[1, 2, 3], &[1, 2]], &[1, 2, 3, 4]));
        assert_eq!(towards(&joint, &[1, 2].into(), &BTreeSet::new()), Ok(members(&[&[1, 2]], &[1, 2, 4])));
        assert_eq!(
            towards(&joint, &[1, 2, 3].into(), &BTreeSet::new()),
            Ok(members(&[&[1, 2, 3]], &[1, 2, 3, 4]))
        );
        assert_eq!(
            towards(&joint, &[1, 4].into(), &BTreeSet::new()),
            Ok(members(&[&[1, 2], &[1, 4]], &[1, 2, 4]))
        );
        assert!(towards(&joint, &[1, 5].into(), &BTreeSet::new()).is_err(), "5 is no learner");
        assert_eq!(
            towards(&joint, &[1, 2].into(), &BTreeSet::from([3])),
            Ok(members(&[&[1, 2]], &[1, 2, 3, 4]))
        );
    }
}
