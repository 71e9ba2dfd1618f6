//! [`Readiness`]: whether clients should be sent to a node that serves SQL.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use base::NodeId;
use replica::Store;

use crate::cluster::peers::Peers;
use crate::ranges::FIRST_RANGE;

/// See the module.
pub struct Readiness {
    peers: Peers,
    store: Store,
    /// Most other nodes have reached this run of the process. Later, a quorum is enough: the failure of one link must not
    /// take the nodes at both of its ends out of service.
    was_reached: AtomicBool,
}

impl Readiness {
    /// For the node with these connections and replicas.
    pub fn new(peers: Peers, store: Store) -> Readiness {
        Readiness { peers, store, was_reached: AtomicBool::new(false) }
    }

    /// Says why the node is not ready.
    pub fn check(&self) -> Result<(), String> {
        let network = self.peers.network();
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
    /// A node without a replica of it counts all nodes.
    fn voters(&self) -> BTreeSet<NodeId> {
        self.store
            .descriptor(FIRST_RANGE)
            .map_or_else(|| self.peers.members(), |first| first.voters().collect())
    }

    /// Those of these nodes that lack a connection in either direction, if they are at least half of them.
    fn without_majority(&self, nodes: &BTreeSet<NodeId>) -> Option<String> {
        let away = nodes.iter().filter(|node| !self.peers.network().is_mutual(**node));
        let away: Vec<String> = away.map(|node| format!("node {}", node.0)).collect();
        (!away.is_empty() && away.len() * 2 >= nodes.len()).then(|| away.join(", "))
    }
}
