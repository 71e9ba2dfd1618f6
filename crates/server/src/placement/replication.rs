//! Keeps as many replicas on live nodes as their zones ask for, for every range that this node leads.
//!
//! [`plan`] decides on the next change and does no I/O; [`run`] carries it out. This works without the planner, which
//! later moves replicas to better places ([`crate::placement`]).

mod oversize;
pub(crate) mod plan;
mod setback;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::NodeId;
use catalog::zone::ZoneMap;
use placement_planner::{Locality, fit};
use proto::{KvError, RangeDescriptor, RangeEvent};
use replica::{Members, RangeSelection, Store};
use rpc::Network;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::overview::Overview;
use super::range_log::Action;
use super::residency;
use oversize::OversizeGroups;
use plan::{NodeCondition, members, plan};
use setback::Setback;

/// Interval between two passes. A pass is cheap: it asks no other node.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Idle ranges are checked in every so many passes, if the nodes are as before and no range had to change.
const IDLE_EVERY: u32 = 5;
/// A new replica is not awaited if its node has been silent for longer.
const GONE_AFTER: Duration = Duration::from_secs(5);
/// How long to wait for a new replica. After that it continues to catch up while other ranges get their replicas.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// A pass begins to change non-voters only for so long. Then it looks again for ranges that lack voters.
const NON_VOTERS_FOR: Duration = Duration::from_secs(5);

/// Tells the store whenever another node stops answering or answers again, until `stop`.
pub async fn mind_losses(store: Store, network: Network, stop: CancellationToken) {
    let minding = async {
        let mut links = network.watch_links();
        let mut lost = BTreeSet::new();
        loop {
            let mut is_any_lost = false;
            for node in network.nodes().into_iter().map(|entry| entry.node) {
                if !network.is_live(node) {
                    is_any_lost = true;
                    lost.insert(node);
                    store.lost(node);
                } else if lost.remove(&node) {
                    store.found(node).await;
                }
            }
            tokio::select! {
                biased;
                // `network` owns the sender, so this never fails.
                _ = links.changed() => {}
                // Heartbeats come over the other node's own connection. A last one may make a range quiescent again.
                () = tokio::time::sleep(LOOK_EVERY), if is_any_lost => {}
            }
        }
    };
    stop.run_until_cancelled(minding).await;
}

/// Runs until `stop`. A node that has been silent for [`Overview::dead_after`] is given up.
pub async fn run(store: Store, network: Network, overview: Overview, stop: CancellationToken) {
    let looking = async {
        let mut unfit = BTreeMap::new();
        let mut oversize = OversizeGroups::default();
        // The nodes as they were when no range had to change.
        let mut settled = None;
        for number in 0..u64::MAX {
            tokio::time::sleep(LOOK_EVERY).await;
            let nodes = Some(look(&network, &overview, &unfit));
            let also_idle = number.is_multiple_of((IDLE_EVERY * store.idle_factor()).into());
            let among =
                if !also_idle && settled == nodes { RangeSelection::Active } else { RangeSelection::All };
            let passed = pass(&store, &network, &overview, among, &mut unfit, &mut oversize).await;
            if let Err(error) = &passed {
                tracing::debug!(%error, "cannot check the replicas of ranges now");
            }
            settled = nodes.filter(|_| matches!(passed, Ok(true)));
            if settled.is_some() {
                oversize = OversizeGroups::default();
            }
        }
    };
    stop.run_until_cancelled(looking).await;
}

/// The state of all nodes.
pub(crate) fn look(
    network: &Network,
    overview: &Overview,
    unfit: &BTreeMap<NodeId, Setback>,
) -> Vec<NodeCondition> {
    let (nodes, summary) = (network.nodes(), overview.summary());
    let seen = |entry: &rpc::NodeEntry| {
        let known = summary.node(entry.node);
        let leaving = known.is_some_and(|known| known.leaving);
        // A node that leaves and does not respond will not come back.
        let dead_after = if leaving { GONE_AFTER } else { overview.dead_after() };
        let is_sick = network.is_sick(entry.node);
        NodeCondition {
            node: entry.node,
            live: network.is_live(entry.node),
            lost: network.silent_for(entry.node).is_some_and(|silent| silent > dead_after)
                || nodes.iter().any(|other| other.addr == entry.addr && other.node > entry.node),
            unfit: is_sick || unfit.get(&entry.node).is_some_and(Setback::is_unfit),
            paused: is_sick || unfit.get(&entry.node).is_some_and(Setback::is_paused),
            leaving,
            locality: Locality::greeted(network.topology(), entry.node)
                .or_else(|| known.map(|known| known.locality.clone()))
                .unwrap_or_default(),
            bytes: known.map_or(0, |known| known.bytes),
        }
    };
    // A range may have got a replica on a node just before that was removed.
    let unlisted = summary.gone().filter(|node| nodes.iter().all(|entry| entry.node != *node));
    nodes
        .iter()
        .map(seen)
        .chain(unlisted.map(|node| NodeCondition { node, lost: true, ..NodeCondition::default() }))
        .collect()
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
        _ if !broken.is_empty() => "a replica is damaged or has lost a part of its log",
        Ordering::Greater => "the range has too few replicas",
        Ordering::Less => "the range has too many replicas",
        Ordering::Equal if before == after => "the range needs other non-voters",
        Ordering::Equal => "a node is lost",
    }
}

/// The members that a range should have instead, if a change is needed and possible. Voters change first, and alone.
pub(crate) fn next_members(
    store: &Store,
    range: &RangeDescriptor,
    zones: Option<&ZoneMap>,
    nodes: &[NodeCondition],
) -> Option<Members> {
    // A range that lies in two zones is about to be split.
    let zone = zones.and_then(|zones| super::zones::only_zone(zones, range));
    let broken = store.lost_log(range.id);
    let planned = plan(range, store.node(), zone, nodes, &broken);
    let has_roles = match zone {
        Some(zone) => fit::has_roles(zone),
        None => zones.is_none_or(|zones| zones.zones().any(fit::has_roles)),
    };
    if !has_roles {
        return planned.map(|voters| Members { voters, non_voters: BTreeSet::new() });
    }
    let had = Members::of(range);
    let non_voters = |voters: &BTreeSet<NodeId>| match zone {
        Some(zone) => members::non_voters(range, voters, zone, nodes),
        None => &had.non_voters - voters,
    };
    if store.is_changing(range) || planned.as_ref().is_some_and(|voters| *voters != had.voters) {
        let voters = planned?;
        return Some(Members { non_voters: &(&non_voters(&voters) & &had.all()) - &broken, voters });
    }
    Some(Members { non_voters: non_voters(&had.voters), voters: had.voters.clone() })
        .filter(|next| *next != had)
}

/// The present voters, and whether `next` are fewer. The leader votes, even if a joint configuration shows it as a learner.
fn compare_voters(shown: &Members, leader: NodeId, next: &BTreeSet<NodeId>) -> (BTreeSet<NodeId>, bool) {
    let before = &shown.voters | &BTreeSet::from([leader]);
    let shrinks = next.len() < before.len();
    (before, shrinks)
}

/// Checks each range once. `unfit` records the nodes on which a new replica did not catch up, and when.
/// Returns whether all ranges had the right voters.
async fn pass(
    store: &Store,
    network: &Network,
    overview: &Overview,
    among: RangeSelection,
    unfit: &mut BTreeMap<NodeId, Setback>,
    oversize: &mut OversizeGroups,
) -> Result<bool, KvError> {
    let mut is_settled = true;
    let (mut nodes, zones) = (look(network, overview, unfit), overview.zones());
    let begun = Instant::now();
    for range in store.led_ranges_among(among)? {
        let Some(next) = next_members(store, &range, zones.as_deref(), &nodes) else { continue };
        is_settled = false;
        if range.is_grouped() && range.replicas.len() == 1 && oversize.waits(range.id, store.size(range.id)?)
        {
            continue;
        }
        let (broken, shown, voters) = (store.lost_log(range.id), Members::of(&range), next.voters.clone());
        let (before, shrinks) = compare_voters(&shown, store.node(), &voters);
        let only_non_voters = voters == before && !next.non_voters.is_empty();
        if only_non_voters && begun.elapsed() > NON_VOTERS_FOR {
            continue;
        }
        // A move in progress adds a replica that is no voter yet.
        let Some(_claim) = overview.claim(range.id) else { continue };
        // The change of another range may have taken long. With fewer voters, commits depend on each one more.
        if store.led_range(range.id)?.as_ref() != Some(&range)
            || (shrinks && broken.is_empty() && !store.unconfirmed(range.id).is_disjoint(&voters))
        {
            continue;
        }
        let term = match residency::permit(store, network, overview, &range, &next).await {
            Ok(term) => term,
            Err(why) => {
                tracing::debug!(range = %range.id, why, "the replicas of a range stay as they are");
                continue;
            }
        };
        tracing::info!(range = %range.id, ?voters, "changing the voters of a range");
        // A replica that is broken or not needed is removed even if its node is live.
        let usable: BTreeSet<NodeId> =
            before.iter().copied().filter(|node| voters.contains(node) || !broken.contains(node)).collect();
        let had = if shrinks { &voters } else { &usable };
        let awaited = &voters | &(&next.non_voters - &shown.all());
        let obsolete = obsolete(network, had, &awaited);
        let changed = tokio::select! {
            biased;
            changed = store.change_members(range.id, term, &next) => Some(changed),
            () = obsolete => None,
            () = tokio::time::sleep(WAIT_MAX) => None,
        };
        if let Some(changed) = &changed {
            let list = |nodes: &BTreeSet<NodeId>| {
                nodes.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join(", ")
            };
            overview.log().add(
                Action::Replicate,
                RangeEvent {
                    at: store.wall_time(),
                    node: store.node(),
                    range: range.id.home_range(),
                    change: match only_non_voters {
                        true => format!("keep non-voters on nodes {}", list(&next.non_voters)),
                        false => {
                            format!("move replicas from nodes {} to nodes {}", list(&before), list(&voters))
                        }
                    },
                    key: None,
                    reason: reason(&before, &voters, &broken).to_owned(),
                    error: changed.as_ref().err().map(ToString::to_string),
                },
            );
        }
        match changed {
            Some(Ok(())) => tracing::info!(range = %range.id, ?voters, "changed the voters of a range"),
            Some(Err(error)) => {
                tracing::info!(range = %range.id, %error, "cannot change the voters of a range yet");
                for node in awaited.difference(had) {
                    let setback = Setback::after(unfit.get(node).copied());
                    unfit.insert(*node, setback);
                }
            }
            None => {
                tracing::info!(range = %range.id, "a new replica is still catching up, or no longer needed")
            }
        }
        // The change may have taken long, so look at the nodes again.
        nodes = look(network, overview, unfit);
    }
    Ok(is_settled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_is_shown_as_a_learner_counts_when_a_range_shrinks() {
        let nodes = |ids: &[u64]| -> BTreeSet<NodeId> { ids.iter().copied().map(NodeId).collect() };
        let shown = Members { voters: nodes(&[2, 3, 4]), non_voters: nodes(&[1, 5]) };
        let next = nodes(&[1, 2, 3]);
        assert_eq!(compare_voters(&shown, NodeId(1), &next), (nodes(&[1, 2, 3, 4]), true));
        assert_eq!(compare_voters(&shown, NodeId(2), &next), (nodes(&[2, 3, 4]), false));
    }
}
