//! [`Topology`]: the regions of the nodes, and how far the other regions are from this node.
//!
//! Greetings and pings between nodes fill it. For a node without a region no other node is far, and all round trips
//! are zero. So a time limit that adds round trips stays as it is in a cluster without regions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;

use crate::NodeId;

/// The key of the tier that names the region of a node.
pub const REGION_TIER: &str = "region";
/// Time limits follow round trips up to this length. A longer one is more likely a fault than a distance.
pub const ROUND_TRIP_MAX: Duration = Duration::from_millis(300);
/// From this round trip on, it pays to do work before a client waits for it.
pub const DISTANT_FROM: Duration = Duration::from_millis(5);

/// The locality of a node: `region=eu,zone=a` as pairs.
pub type Tiers = [(String, String)];

/// Where this node and the others are. Cheap to clone; all clones share their state.
#[derive(Clone, Default)]
pub struct Topology(Arc<Inner>);

#[derive(Default)]
struct Inner {
    here: Vec<(String, String)>,
    nodes: RwLock<BTreeMap<NodeId, Peer>>,
    has_far_nodes: AtomicBool,
}

#[derive(Default)]
struct Peer {
    locality: Vec<(String, String)>,
    is_far: bool,
    round_trip: Duration,
}

/// The region of a locality.
pub fn region_in(locality: &Tiers) -> Option<&str> {
    locality.iter().find(|(key, _)| key == REGION_TIER).map(|(_, value)| value.as_str())
}

impl Topology {
    /// For a node with this locality.
    pub fn new(here: Vec<(String, String)>) -> Topology {
        Topology(Arc::new(Inner { here, ..Inner::default() }))
    }

    /// The locality of this node.
    pub fn locality(&self) -> &Tiers {
        &self.0.here
    }

    /// The region of this node.
    pub fn region(&self) -> Option<&str> {
        region_in(&self.0.here)
    }

    /// The locality of a node, if it is known. It stays known while the node is down.
    pub fn locality_of(&self, node: NodeId) -> Option<Vec<(String, String)>> {
        self.0.nodes.read().get(&node).map(|peer| peer.locality.clone())
    }

    /// The region of a node, which may be this one.
    pub fn region_of(&self, node: NodeId) -> Option<String> {
        self.0.nodes.read().get(&node).and_then(|peer| region_in(&peer.locality).map(str::to_owned))
    }

    /// Whether a node is known to be in another region than this one.
    pub fn is_far(&self, node: NodeId) -> bool {
        self.region().is_some() && self.0.nodes.read().get(&node).is_some_and(|peer| peer.is_far)
    }

    /// Whether any node is, however short the round trip.
    pub fn has_far_nodes(&self) -> bool {
        self.0.has_far_nodes.load(Ordering::Relaxed)
    }

    /// Whether a node is known to be in the region of this one.
    pub fn is_near(&self, node: NodeId) -> bool {
        let is_near = |peer: &Peer| region_in(&peer.locality) == self.region();
        self.region().is_some() && self.0.nodes.read().get(&node).is_some_and(is_near)
    }

    /// The last measured round trip to a node in another region, up to [`ROUND_TRIP_MAX`]. Zero for all other nodes.
    pub fn round_trip(&self, node: NodeId) -> Duration {
        self.0.nodes.read().get(&node).map_or(Duration::ZERO, |peer| peer.round_trip)
    }

    /// The longest [`Topology::round_trip`].
    pub fn farthest(&self) -> Duration {
        if !self.has_far_nodes() {
            return Duration::ZERO;
        }
        self.0.nodes.read().values().map(|peer| peer.round_trip).max().unwrap_or_default()
    }

    /// Whether a client would notice a wait for some other region.
    pub fn is_distant(&self) -> bool {
        self.farthest() >= DISTANT_FROM
    }

    /// Whether a leader needs a voter in another region than its own for a quorum.
    pub fn has_far_quorum(&self, leader: NodeId, voters: &[NodeId]) -> bool {
        let nodes = self.0.nodes.read();
        let region = |node: NodeId| nodes.get(&node).and_then(|peer| region_in(&peer.locality));
        let near = voters.iter().filter(|voter| region(**voter) == region(leader)).count();
        !voters.is_empty() && near * 2 <= voters.len()
    }

    /// Notes the locality of a node.
    pub fn set_locality(&self, node: NodeId, locality: &Tiers) {
        let mut nodes = self.0.nodes.write();
        let peer = nodes.entry(node).or_default();
        if peer.locality != locality {
            let is_far = self.region().zip(region_in(locality)).is_some_and(|(here, there)| here != there);
            self.0.has_far_nodes.fetch_or(is_far, Ordering::Relaxed);
            *peer = Peer { locality: locality.to_vec(), is_far, round_trip: Duration::ZERO };
        }
    }

    /// Notes the round trip to a node.
    pub fn set_round_trip(&self, node: NodeId, round_trip: Duration) {
        if let Some(peer) = self.0.nodes.write().get_mut(&node).filter(|peer| peer.is_far) {
            peer.round_trip = round_trip.min(ROUND_TRIP_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen_from(key: &str) -> Topology {
        let topology = Topology::new(vec![(key.to_owned(), "eu".to_owned())]);
        for (node, region, ms) in [(1, "eu", 0), (2, "eu", 40), (3, "us", 80), (4, "asia", 900)] {
            topology.set_locality(NodeId(node), &[(key.to_owned(), region.to_owned())]);
            topology.set_round_trip(NodeId(node), Duration::from_millis(ms));
        }
        topology
    }

    #[test]
    fn only_other_regions_are_far() {
        let topology = seen_from("region");
        assert_eq!([2, 3, 4, 5].map(|node| topology.round_trip(NodeId(node)).as_millis()), [0, 80, 300, 0]);
        assert!(!topology.has_far_quorum(NodeId(1), &[1, 2, 3].map(NodeId)));
        assert!(topology.has_far_quorum(NodeId(3), &[1, 2, 3].map(NodeId)));
        assert!(topology.is_distant() && !seen_from("zone").is_distant());
    }

    #[test]
    fn a_node_without_a_region_is_known_but_neither_near_nor_far() {
        let (topology, node) = (seen_from("region"), NodeId(3));
        let zone = vec![("zone".to_owned(), "a".to_owned())];
        topology.set_locality(node, &zone);
        assert_eq!(topology.locality_of(node), Some(zone));
        assert!(!topology.is_near(node) && !topology.is_far(node) && topology.is_near(NodeId(2)));
    }
}
