//! Keeps three replicas on live nodes of every range that this node leads, if there are three nodes.
//!
//! [`plan`] decides on the next change and does no I/O; [`run`] carries it out. This works without the planner, which
//! later moves replicas to better places ([`crate::placement`]).

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::NodeId;
use proto::{KvError, RangeDescriptor, RangeEvent};
use replica::Store;
use rpc::Network;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::placement::Locality;
use crate::placement::overview::{NodeSummary, Overview, Summary};

/// The number of voters of a range.
const REPLICATION_FACTOR: usize = 3;

/// The number of voters that a range should have if this many nodes are live. Two voters are worse than one, because
/// the range needs both.
pub fn wanted(nodes: usize) -> usize {
    if nodes < REPLICATION_FACTOR { 1 } else { REPLICATION_FACTOR }
}
/// Interval between two passes. A pass is cheap: it asks no other node.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A new replica is not awaited if its node has been silent for longer.
const GONE_AFTER: Duration = Duration::from_secs(5);
/// How long to wait for a new replica. After that it continues to catch up while other ranges get their replicas.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// How long other nodes are preferred after a new replica on a node did not catch up.
const UNFIT_FOR: Duration = Duration::from_secs(600);

/// The state of a node, as this one sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seen {
    /// The node.
    pub node: NodeId,
    /// It answers.
    pub live: bool,
    /// It is given up: it has been silent for very long, or another node has its address.
    pub lost: bool,
    /// A new replica on it did not catch up recently.
    pub unfit: bool,
    /// It leaves the cluster, and is not the leaseholder.
    pub leaving: bool,
}

/// The voters that a range should have instead, if a change is needed and possible. `broken` are the nodes whose
/// replicas have lost acknowledged log.
pub fn plan(range: &RangeDescriptor, nodes: &[Seen], broken: &BTreeSet<NodeId>) -> Option<BTreeSet<NodeId>> {
    let voters: BTreeSet<NodeId> = range.voters().collect();
    if !voters.is_disjoint(broken) {
        // Such a replica does not vote, and it can be rebuilt only when it is no voter. One at a time, as below.
        let one = voters.intersection(broken).next();
        return Some(voters.iter().copied().filter(|node| Some(node) != one).collect());
    }
    let is_learner = |node: NodeId| range.replicas.iter().any(|replica| replica.node == node);
    let is_free = |seen: &&Seen| seen.live && !seen.lost && !seen.leaving && !voters.contains(&seen.node);
    // In the order of preference: nodes in other areas, with little data.
    let mut free: Vec<&Seen> = nodes.iter().filter(is_free).collect();
    // Learners first: they have a part of the data.
    free.sort_by_key(|seen| (seen.unfit, !is_learner(seen.node)));
    let mut free = free.into_iter();
    let lost = |node: &NodeId| nodes.iter().any(|seen| seen.node == *node && seen.lost);
    let mut wanted = voters.clone();
    if let Some(gone) = voters.iter().copied().find(lost) {
        // One at a time, so that a quorum of live voters takes part in every step.
        let replacement = free.next()?;
        wanted.remove(&gone);
        wanted.insert(replacement.node);
        return Some(wanted);
    }
    let staying = nodes.iter().filter(|seen| !seen.lost && !seen.leaving).count();
    let leaving = |node: &NodeId| nodes.iter().any(|seen| seen.node == *node && seen.leaving);
    if voters.len() == 2
        && self::wanted(staying) == 1
        && let Some(left) = voters.iter().copied().find(leaving)
    {
        // The planner has moved a range with one replica: it has the new one and the old one.
        wanted.remove(&left);
        return Some(wanted);
    }
    if voters.len() >= REPLICATION_FACTOR {
        // An even number of voters tolerates no more failures than one fewer. Happens when one of five is being
        // rebuilt.
        if voters.len().is_multiple_of(2)
            && let Some(next) = free.next().filter(|next| !next.unfit)
        {
            wanted.insert(next.node);
            return Some(wanted);
        }
        // Learners are not needed any more: the same voters without them.
        return range.replicas.iter().any(|replica| !replica.voter).then_some(voters);
    }
    // All missing voters at once: two voters are worse than one, because the range needs both.
    let missing = REPLICATION_FACTOR - voters.len();
    let new: Vec<NodeId> = free.map(|seen| seen.node).take(missing).collect();
    (new.len() == missing).then(|| {
        wanted.extend(new);
        wanted
    })
}

/// Tells the store whenever another node stops answering or answers again, until `stop`.
pub async fn mind_losses(store: Store, network: Network, stop: CancellationToken) {
    let minding = async {
        let mut links = network.watch_links();
        let mut lost = BTreeSet::new();
        loop {
            for node in network.nodes().into_iter().map(|entry| entry.node) {
                if !network.is_live(node) {
                    lost.insert(node);
                    store.lost(node);
                } else if lost.remove(&node) {
                    store.found(node).await;
                }
            }
            // An error means that `network` has been dropped.
            if links.changed().await.is_err() {
                return;
            }
        }
    };
    stop.run_until_cancelled(minding).await;
}

/// Runs until `stop`. A node that has been silent for [`Overview::dead_after`] is given up.
pub async fn run(store: Store, network: Network, overview: Overview, stop: CancellationToken) {
    let looking = async {
        let mut unfit = BTreeMap::new();
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            if let Err(error) = pass(&store, &network, &overview, &mut unfit).await {
                tracing::debug!(%error, "cannot check the replicas of ranges now");
            }
        }
    };
    stop.run_until_cancelled(looking).await;
}

/// The state of all nodes, in the order in which they are preferred for a new replica beside these voters.
fn look(
    network: &Network,
    overview: &Overview,
    unfit: &BTreeMap<NodeId, Instant>,
    voters: &BTreeSet<NodeId>,
) -> Vec<Seen> {
    let (mut nodes, summary) = (network.nodes(), overview.summary());
    let known = |node: NodeId| summary.nodes.iter().find(|known| known.node == node);
    nodes.sort_by_key(|entry| {
        let closeness = |known: &NodeSummary| {
            let others = voters
                .iter()
                .filter(|voter| **voter != entry.node)
                .filter_map(|voter| known_at(&summary, *voter));
            others.map(|other| known.locality.closeness(other)).sum::<u32>()
        };
        known(entry.node).map_or((0, 0), |known| (closeness(known), known.bytes))
    });
    let is_leaving =
        |node: NodeId| node != network.me().node && known(node).is_some_and(|known| known.leaving);
    // A node that leaves and does not respond will not come back.
    let dead_after = |node| if is_leaving(node) { GONE_AFTER } else { overview.dead_after() };
    let seen = |entry: &rpc::NodeEntry| Seen {
        node: entry.node,
        live: network.is_live(entry.node),
        lost: network.silent_for(entry.node).is_some_and(|silent| silent > dead_after(entry.node))
            || nodes.iter().any(|other| other.addr == entry.addr && other.node > entry.node),
        unfit: unfit.get(&entry.node).is_some_and(|since| since.elapsed() < UNFIT_FOR),
        leaving: is_leaving(entry.node),
    };
    nodes.iter().map(seen).collect()
}

fn known_at(summary: &Summary, node: NodeId) -> Option<&Locality> {
    summary.nodes.iter().find(|known| known.node == node).map(|known| &known.locality)
}

/// Returns when a planned change is no longer useful: a voter that was to be replaced is back, or a new one has been
/// silent for too long. Then other ranges get their replicas.
async fn obsolete(network: &Network, had: &BTreeSet<NodeId>, planned: &BTreeSet<NodeId>) {
    let gone = |node: &NodeId| network.silent_for(*node).is_some_and(|silent| silent > GONE_AFTER);
    while !planned.difference(had).any(gone) && !had.difference(planned).any(|node| network.is_live(*node)) {
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Why the voters of a range change, for people.
fn reason(before: &BTreeSet<NodeId>, after: &BTreeSet<NodeId>, broken: &BTreeSet<NodeId>) -> &'static str {
    match after.len().cmp(&before.len()) {
        _ if !before.is_disjoint(broken) => "a replica has lost a part of its log",
        Ordering::Greater => "the range has too few replicas",
        Ordering::Less => "the range has too many replicas",
        Ordering::Equal => "a node is lost",
    }
}

/// Checks each range once. `unfit` records the nodes on which a new replica did not catch up, and when.
async fn pass(
    store: &Store,
    network: &Network,
    overview: &Overview,
    unfit: &mut BTreeMap<NodeId, Instant>,
) -> Result<(), KvError> {
    let mut seen: Option<(BTreeSet<NodeId>, Vec<Seen>)> = None;
    for range in store.led_ranges()? {
        // A move in progress adds a replica that is no voter yet.
        let Some(_claim) = overview.claim(range.id) else { continue };
        let voters: BTreeSet<NodeId> = range.voters().collect();
        // Neighbours often have the same replicas.
        if seen.as_ref().is_none_or(|(of, _)| *of != voters) {
            seen = Some((voters.clone(), look(network, overview, unfit, &voters)));
        }
        let Some((_, nodes)) = &seen else { continue };
        let (broken, before) = (store.lost_log(range.id), voters);
        let Some(voters) = plan(&range, nodes, &broken) else { continue };
        tracing::info!(range = %range.id, ?voters, "changing the voters of a range");
        // A broken replica is replaced even if its node is live.
        let had: BTreeSet<NodeId> = range.voters().filter(|node| !broken.contains(node)).collect();
        let obsolete = obsolete(network, &had, &voters);
        let changed = tokio::select! {
            biased;
            changed = store.change_voters(range.id, &voters) => Some(changed),
            () = obsolete => None,
            () = tokio::time::sleep(WAIT_MAX) => None,
        };
        if let Some(changed) = &changed {
            let list = |nodes: &BTreeSet<NodeId>| {
                nodes.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join(", ")
            };
            overview.log().add(RangeEvent {
                at: store.wall_time(),
                node: store.node(),
                range: range.id,
                change: format!("move replicas from nodes {} to nodes {}", list(&before), list(&voters)),
                key: None,
                reason: reason(&before, &voters, &broken).to_owned(),
                error: changed.as_ref().err().map(ToString::to_string),
            });
        }
        match changed {
            Some(Ok(())) => tracing::info!(range = %range.id, ?voters, "changed the voters of a range"),
            Some(Err(error)) => {
                tracing::info!(range = %range.id, %error, "cannot change the voters of a range yet");
                unfit.extend(voters.difference(&had).map(|node| (*node, Instant::now())));
            }
            None => {
                tracing::info!(range = %range.id, "a new replica is still catching up, or no longer needed")
            }
        }
        // The change may have taken long, so look at the nodes again.
        seen = None;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use base::{RangeId, Span};
    use proto::ReplicaDescriptor;

    use super::*;

    fn range(voters: &[u64]) -> RangeDescriptor {
        let replicas = voters.iter().map(|n| ReplicaDescriptor { node: NodeId(*n), voter: true }).collect();
        RangeDescriptor { id: RangeId(1), span: Span::all(), replicas, generation: 1 }
    }

    /// One node per character: `+` is live, `~` is live but unfit, `>` is live and leaving, `-` is silent, `x` is lost.
    fn nodes(states: &str) -> Vec<Seen> {
        let seen = |(node, state)| {
            let (live, lost, unfit) = (matches!(state, '+' | '~' | '>'), state == 'x', state == '~');
            Seen { node: NodeId(node), live, lost, unfit, leaving: state == '>' }
        };
        (1..).zip(states.chars()).map(seen).collect()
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
        assert_eq!(planned(&[1, 2, 3], "xx+++"), Some(vec![2, 3, 4]), "one at a time");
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
        assert_eq!(without(&[1, 2, 4, 5], &[], "+++++"), Some(vec![1, 2, 3, 4, 5]));
        assert_eq!(without(&[1, 2, 4, 5], &[], "++~++"), None);
    }
}
