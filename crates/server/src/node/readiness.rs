//! [`Readiness`]: whether clients should be sent to a node that serves SQL.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::NodeId;
use replica::Store;
use rpc::Trouble;
use tokio::sync::watch;

use super::catch_up::Lag;
use crate::peers::Peers;

/// The interval of [`Readiness::await_reached`].
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Decides whether clients should be sent to this node.
pub struct Readiness {
    peers: Peers,
    store: Store,
    lag: watch::Receiver<Lag>,
    /// Most other nodes have reached this run of the process. Later, a quorum is enough: the failure of one link must not
    /// take the nodes at both of its ends out of service.
    was_reached: AtomicBool,
}

impl Readiness {
    /// For the node with these connections and replicas.
    pub fn new(peers: Peers, store: Store, lag: watch::Receiver<Lag>) -> Readiness {
        Readiness { peers, store, lag, was_reached: AtomicBool::new(false) }
    }

    /// Checks until most other nodes have reached this one. Otherwise a node that nobody has asked before a link fails
    /// would take itself for one that was never reached.
    pub async fn await_reached(&self) {
        while self.check().is_err() && !self.was_reached.load(Ordering::Relaxed) {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Says why the node is not ready.
    pub fn check(&self) -> Result<(), String> {
        self.check_among(self.voters())
    }

    /// Whether it would be ready if a majority of its own region were a quorum. In a region that is cut off, such a node
    /// accepts logins and serves the past.
    pub fn is_ready_in_region(&self) -> bool {
        let topology = self.peers.network().topology();
        let near = self.peers.members().into_iter().filter(|node| !topology.is_far(*node));
        topology.has_far_nodes()
            && self.was_reached.load(Ordering::Relaxed)
            && self.check_among(near.collect()).is_ok()
    }

    /// Whether it would be ready if it needed no other node. If it is cut off, such a node accepts logins and serves the past.
    pub fn is_ready_alone(&self) -> bool {
        self.was_reached.load(Ordering::Relaxed) && self.check_among(BTreeSet::new()).is_ok()
    }

    fn check_among(&self, voters: BTreeSet<NodeId>) -> Result<(), String> {
        let network = self.peers.network();
        let condition = network.condition();
        // A full node that has not withdrawn is needed, and serves reads.
        if let Some(why) = condition.sickness()
            && (condition.is_withdrawn || condition.trouble == Some(Trouble::Hung))
        {
            return Err(format!("the node is sick: {why}"));
        }
        let state = State {
            clock_off_ms: network.is_clock_wrong().then(|| network.clock_ahead().unsigned_abs() / 1_000_000),
            is_rebuilding: self.store.has_quarantined_voter(),
            voters,
            running: network.running(),
            is_mutual: &|node| network.is_mutual(node),
        };
        state.check(&self.was_reached)?;
        self.lag.borrow().clone().map_or(Ok(()), Err)
    }

    /// The nodes of which a majority is needed for any statement: the voters of the range that has the catalog.
    /// A node without a replica of it counts all nodes.
    fn voters(&self) -> BTreeSet<NodeId> {
        let here = self.store.descriptor_of_key(&catalog::keys::catalog_version());
        let Some(voters) = here.and_then(|range| self.store.voters(range.id)) else {
            return self.peers.members();
        };
        // While the voters change, either set can lack its majority.
        let lacking = voters.without_majority(|node| self.peers.network().is_mutual(node));
        lacking.or(voters.0.last()).cloned().unwrap_or_default()
    }
}

/// What readiness depends on.
struct State<'a> {
    /// How far the clock is from the others, if that is too far.
    clock_off_ms: Option<u64>,
    is_rebuilding: bool,
    voters: BTreeSet<NodeId>,
    /// The other nodes that run.
    running: BTreeSet<NodeId>,
    /// Whether there are connections to a node and from it.
    is_mutual: &'a dyn Fn(NodeId) -> bool,
}

impl State<'_> {
    fn check(&self, was_reached: &AtomicBool) -> Result<(), String> {
        if let Some(off_ms) = self.clock_off_ms {
            return Err(format!("the clock differs by {off_ms} ms from the clocks of the other nodes"));
        }
        if self.is_rebuilding {
            return Err("replicas that have lost acknowledged log are being rebuilt".to_owned());
        }
        if let Some(away) = self.without_majority(&self.voters) {
            return Err(format!("no quorum: {away} cannot be reached"));
        }
        if !was_reached.load(Ordering::Relaxed) {
            if let Some(away) = self.without_majority(&self.running) {
                return Err(format!("{away} cannot reach this node yet"));
            }
            was_reached.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Those of these nodes that lack a connection in either direction, if they are at least half of them.
    fn without_majority(&self, nodes: &BTreeSet<NodeId>) -> Option<String> {
        let away = nodes.iter().filter(|node| !(self.is_mutual)(**node));
        let away: Vec<String> = away.map(|node| format!("node {}", node.0)).collect();
        (!away.is_empty() && away.len() * 2 >= nodes.len()).then(|| away.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 1 of three.
    fn state(is_mutual: &dyn Fn(NodeId) -> bool) -> State<'_> {
        let (voters, running) = ([1, 2, 3].map(NodeId).into(), [2, 3].map(NodeId).into());
        State { clock_off_ms: None, is_rebuilding: false, voters, running, is_mutual }
    }

    #[test]
    fn a_node_is_not_ready_until_most_others_have_reached_it() {
        let (was_reached, without_3) = (AtomicBool::new(false), |node| node != NodeId(3));
        assert_eq!(state(&without_3).check(&was_reached).unwrap_err(), "node 3 cannot reach this node yet");
        assert_eq!(state(&|_| true).check(&was_reached), Ok(()));
        assert_eq!(state(&without_3).check(&was_reached), Ok(()));
        let alone = state(&|node| node == NodeId(1)).check(&was_reached);
        assert_eq!(alone.unwrap_err(), "no quorum: node 2, node 3 cannot be reached");
    }

    #[test]
    fn a_node_is_not_ready_with_a_wrong_clock_or_without_its_log() {
        let was_reached = AtomicBool::new(true);
        let why = State { clock_off_ms: Some(300), ..state(&|_| true) }.check(&was_reached).unwrap_err();
        assert!(why.starts_with("the clock differs by 300 ms"), "{why}");
        let why = State { is_rebuilding: true, ..state(&|_| true) }.check(&was_reached).unwrap_err();
        assert!(why.ends_with("are being rebuilt"), "{why}");
    }
}
