//! Nodes that leave the cluster: one record in a system key, which transactions change.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::NodeId;
use catalog::zone::{Zone, ZoneMap};
use datum::Error;
use placement_planner::Locality;
use placement_planner::fit;
use serde::{Deserialize, Serialize};
use txn::{Coordinator, TxnOptions};

/// The format of the record: this byte, then the nodes as postcard writes them. A change needs a new number and a decoder
/// for the old one.
const FORMAT: u8 = 1;

/// How far a node has left the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Departure {
    /// Its replicas move to other nodes.
    Leaving,
    /// It has no replicas any more, and can never come back.
    Left,
}

/// The nodes that leave or have left.
pub type Departures = BTreeMap<NodeId, Departure>;

/// Why nodes cannot be decommissioned, or taken back.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DepartureError {
    /// The node with this id is not a member.
    #[error("the cluster has no node {0}")]
    UnknownNode(u64),
    /// The state of the cluster forbids the change.
    #[error("{0}")]
    Impossible(String),
    /// The record cannot be reached now. The change may have been made all the same.
    #[error("{0}")]
    Unavailable(String),
}

fn encode(departures: &Departures) -> Result<Vec<u8>, txn::Error> {
    let stored: Vec<(u64, bool)> =
        departures.iter().map(|(node, departure)| (node.0, *departure == Departure::Left)).collect();
    postcard::to_vec(&(FORMAT, stored)).map_err(|error| corrupt(&error))
}

fn decode(bytes: &[u8]) -> Result<Departures, txn::Error> {
    let Some((&FORMAT, rest)) = bytes.split_first() else { return Err(corrupt(&"unknown format")) };
    let stored: Vec<(u64, bool)> = postcard::from_bytes(rest).map_err(|error| corrupt(&error))?;
    let departure = |left| if left { Departure::Left } else { Departure::Leaving };
    Ok(stored.into_iter().map(|(node, left)| (NodeId(node), departure(left))).collect())
}

fn corrupt(why: &dyn std::fmt::Display) -> txn::Error {
    txn::Error::User(Error::new("XX001", format!("the record of nodes that leave the cluster: {why}")))
}

/// Changes the record in a transaction, and returns it. If `change` fails, nothing changes.
///
/// # Errors
/// If the range of the record is unavailable, or `change` fails.
pub async fn update(
    coordinator: &Arc<Coordinator>,
    change: impl Fn(&mut Departures) -> Result<(), String> + Send + Sync + 'static,
) -> Result<Departures, String> {
    let change = move |all: &mut Departures| change(all).map_err(DepartureError::Impossible);
    try_update(coordinator, change).await.map_err(|error| error.to_string())
}

/// As [`update`], for a caller that needs the kind of the error.
pub(crate) async fn try_update(
    coordinator: &Arc<Coordinator>,
    change: impl Fn(&mut Departures) -> Result<(), DepartureError> + Send + Sync + 'static,
) -> Result<Departures, DepartureError> {
    let change = Arc::new(change);
    let changed = coordinator.run(TxnOptions::default(), move |txn| {
        let change = change.clone();
        Box::pin(async move {
            let key = exec::departures_key();
            let found = txn.get(std::slice::from_ref(&key), None).await?.into_iter().next().flatten();
            let before = found.map_or_else(|| Ok(Departures::new()), |bytes| decode(&bytes))?;
            let mut after = before.clone();
            let done = change(&mut after);
            if done.is_ok() && after != before {
                txn.put(key, encode(&after)?.into())?;
            }
            Ok(done.map(|()| after))
        })
    });
    changed.await.map_err(|error| {
        DepartureError::Unavailable(format!("the list of nodes that leave is unavailable: {error}"))
    })?
}

/// A node of the cluster, for [`set_leaving`].
#[derive(Clone, Debug)]
pub struct Member {
    /// The node.
    pub node: NodeId,
    /// It responds.
    pub live: bool,
    /// Where it is.
    pub locality: Locality,
}

/// Decommissions these nodes, or takes that back.
///
/// # Errors
/// If a node is unknown or has left, or the rest of the cluster cannot hold the replicas.
pub fn set_leaving(
    departures: &mut Departures,
    nodes: &[NodeId],
    leaving: bool,
    members: &[Member],
    zones: &ZoneMap,
) -> Result<(), DepartureError> {
    let before: Vec<&Member> =
        members.iter().filter(|member| !departures.contains_key(&member.node)).collect();
    for node in nodes {
        match (departures.get(node), leaving) {
            (Some(Departure::Left), true) => {}
            (Some(Departure::Left), false) => {
                return Err(DepartureError::Impossible(format!("node {} has left the cluster", node.0)));
            }
            _ if !members.iter().any(|member| member.node == *node) => {
                return Err(DepartureError::UnknownNode(node.0));
            }
            (_, true) => drop(departures.insert(*node, Departure::Leaving)),
            (_, false) => drop(departures.remove(node)),
        }
    }
    let stays = |member: &&Member| member.live && !departures.contains_key(&member.node);
    let after: Vec<&Member> = members.iter().filter(stays).collect();
    if leaving {
        zones.zones().try_for_each(|zone| check(zone, &before, &after)).map_err(DepartureError::Impossible)
    } else {
        Ok(())
    }
}

/// Whether the nodes `after` can hold as many replicas of a zone as the nodes `before`.
fn check(zone: &Zone, before: &[&Member], after: &[&Member]) -> Result<(), String> {
    if zone.home.as_ref().is_some_and(|home| home.regions.is_empty()) {
        // The region was dropped. Its range stays there only while it has nodes.
        return Ok(());
    }
    let has = |nodes: &[&Member], region: &str| nodes.iter().any(|at| at.locality.region() == Some(region));
    if let Some(region) = zone.regions.iter().find(|region| has(before, region) && !has(after, region)) {
        return Err(format!(
            "a database uses region \"{region}\", and no node would be left there. Add nodes first, or drop the region"
        ));
    }
    if zone.home.is_some() && zone.survives_region {
        // One node in each region is enough.
        return Ok(());
    }
    let (needed, left) =
        (fit::wanted(zone.voters().min(zone.num_replicas - zone.spare_replicas), before.len()), after.len());
    if left < needed {
        let or = if needed > Zone::default().num_replicas { ", or lower num_replicas" } else { "" };
        return Err(format!(
            "some ranges need {needed} nodes, and only {left} would be left. Add nodes first{or}"
        ));
    }
    for (filter, count) in zone.constraints.needs(needed).chain(zone.voter_constraints.needs(needed)) {
        let matching =
            |nodes: &[&Member]| nodes.iter().filter(|at| filter.matches(at.locality.tiers())).count();
        let (needed, left) = (count.min(matching(before)), matching(after));
        if left < needed {
            return Err(format!(
                "some ranges need {needed} node(s) with {filter}, and only {left} would be left. Add nodes first, or \
                 change the constraints"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Existing clusters contain these bytes, so all later versions must read them.
    #[test]
    fn format_1_does_not_change() {
        let departures = Departures::from([(NodeId(3), Departure::Leaving), (NodeId(300), Departure::Left)]);
        let bytes = encode(&departures).expect("encoded");
        assert_eq!(bytes, [1, 2, 3, 0, 0xac, 2, 1]);
        assert_eq!(decode(&bytes).expect("decoded"), departures);
        assert!(decode(&[2, 0]).is_err());
        assert!(decode(&[]).is_err());
    }

    /// Decommissions nodes one command after the other, in a cluster with these places and this default zone.
    fn leave(places: &[&str], settings: &[(&str, &str)], commands: &[&[u64]]) -> Result<(), String> {
        let member =
            |(node, at)| Member { node: NodeId(node), live: true, locality: Locality::parse(at).unwrap() };
        let members: Vec<Member> = (1..).zip(places.iter().copied()).map(member).collect();
        let zones = ZoneMap::new(&catalog::Snapshot::default(), &fit::zone(settings), members.len());
        let mut departures = Departures::new();
        commands.iter().try_for_each(|nodes| {
            let nodes: Vec<NodeId> = nodes.iter().copied().map(NodeId).collect();
            set_leaving(&mut departures, &nodes, true, &members, &zones).map_err(|error| error.to_string())
        })
    }

    #[test]
    fn the_rest_of_the_cluster_must_hold_the_replicas() {
        let refusal = |done: Result<(), String>| done.unwrap_err();
        assert_eq!(leave(&[""; 5], &[], &[&[4, 5]]), Ok(()), "the system keys go back to three replicas");
        assert!(refusal(leave(&[""; 5], &[], &[&[4], &[5], &[1]])).contains("need 3 nodes, and only 2"));
        assert!(refusal(leave(&[""; 5], &[("num_replicas", "5")], &[&[5]])).contains("lower num_replicas"));
        assert_eq!(
            leave(&[""; 4], &[("num_replicas", "5")], &[&[4]]),
            Ok(()),
            "they have three replicas now"
        );
        assert_eq!(leave(&[""; 2], &[], &[&[1]]), Ok(()));
        assert!(refusal(leave(&[""], &[], &[&[1]])).contains("need 1 nodes"));
        assert_eq!(refusal(leave(&[""; 4], &[], &[&[9]])), "the cluster has no node 9");
        let (places, one_in_b) =
            (["zone=a", "zone=a", "zone=a", "zone=b"], [("constraints", "{+zone=b: 1}")]);
        assert_eq!(leave(&places, &one_in_b, &[&[1]]), Ok(()));
        assert!(refusal(leave(&places, &one_in_b, &[&[4]])).contains("1 node(s) with +zone=b"));
    }
}
