//! [`Readiness`]: whether clients should be sent to a node that serves SQL.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use base::NodeId;
use replica::Store;
use rpc::Network;

use crate::ranges::FIRST_RANGE;

/// See the module.
pub struct Readiness {
    network: Network,
    store: Store,
    /// Most other nodes have reached this run of the process. Later, a quorum is enough: the failure of one link must not
    /// take the nodes at both of its ends out of service.
    was_reached: AtomicBool,
}

impl Readiness {
    /// For the node with these connections and replicas.
    pub fn new(network: Network, store: Store) -> Readiness {
        Readiness { network, store, was_reached: AtomicBool::new(false) }
    }

    /// Says why the node is not ready.
    pub fn check(&self) -> Result<(), String> {
        let network = &self.network;
        if network.is_clock_wrong() {
            let off_ms = network.clock_ahead().unsigned_abs() / 1_000_000;
            return Err(format!("the clock differs by {off_ms} ms from the clocks of the other nodes"));
        }
        if !self.store.quarantined().is_empty() {
            return Err("replicas that have lost acknowledged log are being rebuilt".to_owned());
        }
        if let Some(away) = self.without_majority(&self.voters()) {
            return Err(format!("no quorum: {away} cannot be reached"));
        }
        if !self.was_reached.load(Ordering::Relaxed) {
            if let Some(away) = self.without_majority(&network.running()) {
                return Err(format!("{away} cannot reach this node yet"));
            }
            self.was_reached.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// The nodes of which a majority is needed for any statement: the voters of the first range, which has the catalog.
    /// A node without a replica of it counts all nodes. Of two with one address, the later has replaced the earlier.
    fn voters(&self) -> BTreeSet<NodeId> {
        if let Some(first) = self.store.descriptor(FIRST_RANGE) {
            return first.voters().collect();
        }
        let nodes = self.network.nodes().into_iter().map(|entry| (entry.addr, entry.node));
        nodes.collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Those of these nodes that lack a connection in either direction, if they are at least half of them.
    fn without_majority(&self, nodes: &BTreeSet<NodeId>) -> Option<String> {
        let away = nodes.iter().filter(|node| !self.network.is_mutual(**node));
        let away: Vec<String> = away.map(|node| format!("node {}", node.0)).collect();
        (!away.is_empty() && away.len() * 2 >= nodes.len()).then(|| away.join(", "))
    }
}
