//! The regions of the cluster as this node sees them, for metrics and the console.

use std::collections::BTreeMap;
use std::time::Duration;

use base::NodeId;
use rpc::Network;

/// The shortest round trip to each other region that can be reached.
pub type Distances = BTreeMap<String, Duration>;

/// The listed nodes of each region.
pub fn nodes(network: &Network) -> BTreeMap<String, Vec<NodeId>> {
    let mut all: BTreeMap<String, Vec<NodeId>> = BTreeMap::new();
    for entry in network.nodes() {
        if let Some(region) = network.topology().region_of(entry.node) {
            all.entry(region).or_default().push(entry.node);
        }
    }
    all
}

/// Those of this node.
pub fn distances(network: &Network) -> Distances {
    let others =
        nodes(network).into_iter().filter(|(region, _)| Some(region.as_str()) != network.topology().region());
    let measured = others.filter_map(|(region, nodes)| {
        let round_trips = nodes.into_iter().filter_map(|node| network.round_trip(node));
        Some((region, round_trips.filter(|round_trip| !round_trip.is_zero()).min()?))
    });
    measured.collect()
}
