//! [`plan`]: which voters a range should have. It does no I/O.

pub mod members;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use base::NodeId;
use catalog::zone::Zone;
use placement_planner::Locality;
use placement_planner::fit::{self, Misfit};
use proto::RangeDescriptor;

/// The state of a node, as this one sees it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeCondition {
    /// The node.
    pub node: NodeId,
    /// It answers.
    pub live: bool,
    /// It is given up: it has been silent for very long, or another node has its address.
    pub lost: bool,
    /// A new replica on it did not catch up recently.
    pub unfit: bool,
    /// That was so recent that it gets only replicas that are urgent.
    pub paused: bool,
    /// It leaves the cluster.
    pub leaving: bool,
    /// Where it is.
    pub locality: Locality,
    /// The size of its replicas.
    pub bytes: u64,
}

impl NodeCondition {
    /// Where it is; `None` if it has had no chance to say that.
    fn place(&self) -> Option<&Locality> {
        (self.live || !self.locality.tiers().is_empty()).then_some(&self.locality)
    }
}

/// The voters that a range should have instead, if a change is needed and possible. `broken` are the Raft voters
/// that have lost acknowledged log. While its zone is not known, a range keeps its number of voters, or gets three.
pub fn plan(
    range: &RangeDescriptor,
    leader: NodeId,
    zone: Option<&Zone>,
    nodes: &[NodeCondition],
    broken: &BTreeSet<NodeId>,
) -> Option<BTreeSet<NodeId>> {
    let mut voters = next_voters(range, leader, zone, nodes, broken)?;
    // A joint configuration can elect a node that the descriptor shows as a learner. A leader cannot remove itself.
    voters.insert(leader);
    Some(voters)
}

/// [`plan`] for the voters that the descriptor shows.
fn next_voters(
    range: &RangeDescriptor,
    leader: NodeId,
    zone: Option<&Zone>,
    nodes: &[NodeCondition],
    broken: &BTreeSet<NodeId>,
) -> Option<BTreeSet<NodeId>> {
    let voters: BTreeSet<NodeId> = range.voters().collect();
    if !broken.is_empty() {
        // Such a replica does not vote, and it can be rebuilt only when it is no voter. One at a time, as below.
        // After an interrupted change it may be a voter of only one half of a joint configuration, which the descriptor
        // shows as a learner. Then the same voters end that configuration.
        let one = voters.intersection(broken).next();
        return Some(voters.iter().copied().filter(|node| Some(node) != one).collect());
    }
    let usual = Zone::default();
    let unknown = Zone { num_replicas: usual.num_replicas.max(voters.len()), ..Zone::default() };
    let choice = Choice { range, zone: zone.unwrap_or(&unknown), nodes };
    let wanted = choice.wanted();
    // The planner moves a range with one replica by adding the second one.
    let has_moved = voters.len() == 2 && choice.among(&voters).any(|seen| seen.leaving);
    let kept = if has_moved { wanted } else { choice.kept(&voters) };
    // A leader stays a voter, so one outside of a restricted home would remove those at home.
    if voters.len() > kept
        && choice.among(&voters).all(|seen| seen.node != leader || choice.admits(seen))
        && let Some(fewer) = choice.reduce(voters.clone(), kept, leader)
    {
        return Some(fewer);
    }
    if let Some(gone) = choice.among(&voters).find(|seen| seen.lost) {
        // One at a time, so that a quorum of live voters takes part in every step.
        let mut others = voters.clone();
        others.remove(&gone.node);
        return choice.extend(others, voters.len(), true);
    }
    if voters.len() < wanted {
        // All missing voters at once: two voters are worse than one, because the range needs both.
        let is_urgent = voters.len() < usual.num_replicas;
        let possible = choice.possible(&voters, is_urgent);
        if possible > voters.len() || is_urgent {
            return choice
                .extend(voters.clone(), possible, is_urgent)
                .filter(|more| more.len() > voters.len());
        }
    }
    // Learners are not needed any more: the same voters without them.
    range.replicas.iter().any(|replica| !replica.voter).then_some(voters)
}

/// Chooses nodes for the replicas of a range.
struct Choice<'a> {
    range: &'a RangeDescriptor,
    zone: &'a Zone,
    nodes: &'a [NodeCondition],
}

impl Choice<'_> {
    /// The number of voters, if all nodes that are silent return.
    fn wanted(&self) -> usize {
        let staying = self.nodes.iter().filter(|seen| !seen.lost && !seen.leaving);
        fit::voter_count(self.zone, &staying.map(NodeCondition::place).collect::<Vec<_>>())
    }

    /// The same with these voters and the nodes that answer.
    fn possible(&self, voters: &BTreeSet<NodeId>, also_paused: bool) -> usize {
        let place = |node: &NodeId| self.nodes.iter().find(|seen| seen.node == *node)?.place();
        let places = voters.iter().map(place).chain(self.free(voters, also_paused).map(NodeCondition::place));
        fit::voter_count(self.zone, &places.collect::<Vec<_>>()).min(self.wanted())
    }

    /// So many voters are not too many. Lost nodes do not bring a range below three: they may have the only other copies.
    fn kept(&self, voters: &BTreeSet<NodeId>) -> usize {
        let admitted = voters.len() - self.among(voters).filter(|seen| !self.admits(seen)).count();
        self.wanted().max(self.zone.voters().min(Zone::default().num_replicas).min(admitted))
    }

    fn admits(&self, seen: &NodeCondition) -> bool {
        seen.place().is_none_or(|at| fit::admits(self.zone, at))
    }

    fn among(&self, voters: &BTreeSet<NodeId>) -> impl Iterator<Item = &NodeCondition> + Clone {
        self.nodes.iter().filter(|seen| voters.contains(&seen.node))
    }

    /// The nodes that can get a replica.
    fn free(&self, voters: &BTreeSet<NodeId>, also_paused: bool) -> impl Iterator<Item = &NodeCondition> {
        let usable = self.nodes.iter().filter(|seen| seen.live && !seen.lost && !seen.leaving);
        usable.filter(move |seen| {
            self.admits(seen) && !voters.contains(&seen.node) && (also_paused || !seen.paused)
        })
    }

    fn misfit<'s>(&self, replicas: impl Iterator<Item = &'s NodeCondition> + Clone) -> Misfit {
        Misfit::of(self.zone, replicas.map(|seen| &seen.locality))
    }

    /// Adds the best nodes until there are `count` voters; `None` if there are too few.
    fn extend(
        &self,
        mut voters: BTreeSet<NodeId>,
        count: usize,
        also_paused: bool,
    ) -> Option<BTreeSet<NodeId>> {
        // Learners have a part of the data.
        let is_learner = |node: NodeId| self.range.replicas.iter().any(|replica| replica.node == node);
        while voters.len() < count {
            let best = self.free(&voters, also_paused).min_by_key(|seen| {
                let misfit = self.misfit(self.among(&voters).chain([*seen]));
                // A non-voter is a learner too, but it may be far away.
                let demands = fit::has_roles(self.zone).then(|| misfit.demands());
                (seen.unfit, demands, !is_learner(seen.node), misfit, seen.bytes)
            });
            voters.insert(best?.node);
        }
        Some(voters)
    }

    /// Removes the worst voters until there are `count`; `None` if one of the rest does not answer.
    fn reduce(&self, mut voters: BTreeSet<NodeId>, count: usize, leader: NodeId) -> Option<BTreeSet<NodeId>> {
        while voters.len() > count {
            let worst = self.among(&voters).filter(|seen| seen.node != leader).min_by_key(|seen| {
                let misfit = self.misfit(self.among(&voters).filter(|other| other.node != seen.node));
                (self.admits(seen), !seen.lost, seen.live, !seen.leaving, misfit, Reverse(seen.bytes))
            });
            let worst = worst?.node;
            voters.remove(&worst);
        }
        (self.among(&voters).filter(|seen| seen.live && !seen.lost).count() == count).then_some(voters)
    }
}

#[cfg(test)]
mod tests {
    use base::{GroupId, Span};
    use proto::ReplicaDescriptor;

    use super::*;

    fn range(voters: &[u64]) -> RangeDescriptor {
        let replicas = voters.iter().map(|n| ReplicaDescriptor { node: NodeId(*n), voter: true }).collect();
        RangeDescriptor { id: GroupId(1), span: Span::all(), replicas, generation: 1, raft_group: None }
    }

    /// One node per character: `+` is live, `~` is live but unfit, `>` is live and leaving, `-` is silent, `x` is lost.
    fn nodes(states: &str) -> Vec<NodeCondition> {
        let seen = |(node, state)| {
            let (live, lost, unfit) = (matches!(state, '+' | '~' | '>'), state == 'x', state == '~');
            NodeCondition {
                node: NodeId(node),
                live,
                lost,
                unfit,
                paused: unfit,
                leaving: state == '>',
                ..NodeCondition::default()
            }
        };
        (1..).zip(states.chars()).map(seen).collect()
    }

    /// The first voter leads, and the zone is not known.
    fn plan(
        range: &RangeDescriptor,
        nodes: &[NodeCondition],
        broken: &BTreeSet<NodeId>,
    ) -> Option<BTreeSet<NodeId>> {
        super::plan(range, range.replicas[0].node, None, nodes, broken)
    }

    fn planned_for(zone: &[(&str, &str)], voters: &[u64], nodes: &[NodeCondition]) -> Option<Vec<u64>> {
        let planned =
            super::plan(&range(voters), NodeId(voters[0]), Some(&fit::zone(zone)), nodes, &BTreeSet::new());
        planned.map(|voters| voters.into_iter().map(|node| node.0).collect())
    }

    #[test]
    fn a_leader_in_one_half_of_a_joint_configuration_keeps_its_vote() {
        let mut joint = range(&[1, 2, 3, 4]);
        joint.replicas[0].voter = false;
        for (states, broken) in [("++++", vec![]), ("++++", vec![NodeId(3)]), ("++x++", vec![])] {
            let planned = plan(&joint, &nodes(states), &broken.into_iter().collect());
            assert!(planned.is_some_and(|voters| voters.contains(&NodeId(1))), "{states}");
        }
    }

    #[test]
    fn the_zone_and_the_nodes_may_change_in_any_order() {
        let with =
            |count, voters: &[u64], states| planned_for(&[("num_replicas", count)], voters, &nodes(states));
        assert_eq!(with("5", &[1, 2, 3], "++++"), None, "four voters are no better than three");
        assert_eq!(with("5", &[1, 2, 3], "+++++"), Some(vec![1, 2, 3, 4, 5]));
        assert_eq!(with("5", &[1], "++++"), Some(vec![1, 2, 3]));
        assert_eq!(with("5", &[1, 2, 3, 4, 5], "+--++"), None, "they may return");
        assert_eq!(with("5", &[1, 2, 3, 4, 5], "+xx++"), Some(vec![1, 4, 5]));
        assert_eq!(with("5", &[1, 2, 3, 4, 5], "+>+>+"), Some(vec![1, 3, 5]));
        assert_eq!(with("5", &[1, 2, 3], "++x"), None, "never fewer than three for lack of nodes");
        assert_eq!(with("3", &[5, 1, 2, 3, 4], "+-+->"), Some(vec![1, 3, 5]), "the leaseholder stays");
        assert_eq!(with("1", &[2, 1, 3], "+++"), Some(vec![2]));
        assert_eq!(planned(&[1, 2, 3, 4, 5], "+++++"), None, "none is removed before the zone is known");
    }

    #[test]
    fn replicas_are_added_and_removed_so_that_they_fit_the_zone() {
        let mut nodes = nodes("+++++");
        for (node, zone) in nodes.iter_mut().zip(["zone=a", "zone=a", "zone=b", "zone=b", "zone=c"]) {
            node.locality = Locality::parse(zone).unwrap();
        }
        assert_eq!(planned_for(&[], &[1], &nodes), Some(vec![1, 3, 5]));
        assert_eq!(planned_for(&[], &[2, 1, 3, 4, 5], &nodes), Some(vec![2, 4, 5]));
        assert_eq!(planned_for(&[("constraints", "[-zone=c]")], &[1], &nodes), Some(vec![1, 2, 3]));
        nodes[2].lost = true;
        assert_eq!(planned_for(&[], &[1, 3, 5], &nodes), Some(vec![1, 4, 5]));
    }

    fn planned(voters: &[u64], states: &str) -> Option<Vec<u64>> {
        plan(&range(voters), &nodes(states), &BTreeSet::new())
            .map(|voters| voters.into_iter().map(|node| node.0).collect())
    }

    #[test]
    fn three_nodes_get_three_replicas() {
        assert_eq!(planned(&[1], "+"), None);
        assert_eq!(planned(&[1], "++"), None);
        assert_eq!(planned(&[1], "++-"), None);
        assert_eq!(planned(&[1], "+++"), Some(vec![1, 2, 3]));
        assert_eq!(planned(&[2], "+-++"), Some(vec![1, 2, 3]));
        assert_eq!(planned(&[1, 2, 3], "+++++"), None, "three voters are enough");
    }

    #[test]
    fn learners_that_are_not_needed_are_removed() {
        let mut range = range(&[1, 2, 3]);
        range.replicas.push(ReplicaDescriptor { node: NodeId(4), voter: false });
        assert_eq!(plan(&range, &nodes("++++"), &BTreeSet::new()), Some([1, 2, 3].map(NodeId).into()));
        assert_eq!(plan(&range, &nodes("+-++"), &BTreeSet::new()), Some([1, 2, 3].map(NodeId).into()));
        assert_eq!(plan(&range, &nodes("+x++"), &BTreeSet::new()), Some([1, 3, 4].map(NodeId).into()));
    }

    #[test]
    fn a_learner_is_preferred_unless_it_does_not_catch_up() {
        let mut range = range(&[1, 2, 3]);
        range.replicas.push(ReplicaDescriptor { node: NodeId(5), voter: false });
        assert_eq!(plan(&range, &nodes("+x+++"), &BTreeSet::new()), Some([1, 3, 5].map(NodeId).into()));
        assert_eq!(plan(&range, &nodes("+x++~"), &BTreeSet::new()), Some([1, 3, 4].map(NodeId).into()));
        assert_eq!(
            plan(&range, &nodes("+x+-~"), &BTreeSet::new()),
            Some([1, 3, 5].map(NodeId).into()),
            "an unfit node is better than none"
        );
    }

    #[test]
    fn a_lost_voter_is_replaced_and_a_silent_one_awaited() {
        assert_eq!(planned(&[1, 2, 3], "+-++"), None);
        assert_eq!(planned(&[1, 2, 3], "+x++"), Some(vec![1, 3, 4]));
        assert_eq!(planned(&[1, 2, 3], "+x+-"), None);
        assert_eq!(planned(&[1, 2, 3], "+xx++"), Some(vec![1, 3, 4]), "one at a time");
    }

    #[test]
    fn a_leaving_node_gets_no_replica() {
        assert_eq!(planned(&[1], "+>++"), Some(vec![1, 3, 4]));
        assert_eq!(planned(&[1, 2, 3], "+x+>"), None);
        assert_eq!(planned(&[1, 2, 3], "++>+"), None, "the planner moves it");
        assert_eq!(planned(&[1, 2], "+>"), Some(vec![1]), "the last node keeps the range");
    }

    #[test]
    fn a_voter_that_has_lost_log_is_removed_and_added_again() {
        let without = |voters: &[u64], broken: &[u64], states: &str| {
            let broken = broken.iter().copied().map(NodeId).collect();
            let planned = plan(&range(voters), &nodes(states), &broken);
            planned.map(|voters| voters.into_iter().map(|node| node.0).collect::<Vec<_>>())
        };
        assert_eq!(without(&[1, 2, 3], &[2], "+++"), Some(vec![1, 3]));
        assert_eq!(
            without(&[1, 2, 3], &[2], "++++"),
            Some(vec![1, 3]),
            "removed before a replacement is added"
        );
        assert_eq!(without(&[1, 2, 3], &[2, 3], "+++"), Some(vec![1, 3]), "one at a time");
        assert_eq!(without(&[1, 3], &[], "+++"), Some(vec![1, 2, 3]));
        let of_five = |states| planned_for(&[("num_replicas", "5")], &[1, 2, 4, 5], &nodes(states));
        assert_eq!(of_five("+++++"), Some(vec![1, 2, 3, 4, 5]));
        assert_eq!(of_five("++~++"), None);
    }

    #[test]
    fn an_interrupted_removal_of_a_broken_replica_is_finished_before_it_is_added_again() {
        let replicas = (1..=3).map(|n| proto::ReplicaDescriptor { node: NodeId(n), voter: n != 1 }).collect();
        let range = RangeDescriptor {
            id: base::GroupId(1),
            span: base::Span::all(),
            replicas,
            generation: 1,
            raft_group: None,
        };
        let nodes =
            [1, 2, 3].map(|n| NodeCondition { node: NodeId(n), live: true, ..NodeCondition::default() });
        let planned = super::plan(&range, NodeId(2), None, &nodes, &[NodeId(1)].into());
        assert_eq!(planned, Some([NodeId(2), NodeId(3)].into()));
    }

    #[test]
    fn a_range_grows_onto_an_unfit_node_after_its_pause() {
        let (range, zone) = (range(&[1, 2, 3]), Zone { num_replicas: 5, ..Zone::default() });
        let mut nodes = nodes("++++~");
        assert_eq!(super::plan(&range, NodeId(1), Some(&zone), &nodes, &BTreeSet::new()), None);
        nodes[4].paused = false;
        let planned = super::plan(&range, NodeId(1), Some(&zone), &nodes, &BTreeSet::new());
        assert_eq!(planned, Some([1, 2, 3, 4, 5].map(NodeId).into()));
    }
}
