//! Tells the replication slots whether the nodes of their owners are there.

use base::{NodeId, ProcessId};

use super::Peers;

impl publisher::Peers for Peers {
    fn reachable(&self) -> Vec<NodeId> {
        self.live()
    }

    fn has_ended(&self, node: NodeId, process: ProcessId) -> bool {
        self.is_gone(node, process)
    }
}
