//! [`Incidents`]: turns changes of the state of the nodes into events of the history.

use std::collections::BTreeMap;

use base::NodeId;
use base::version::Version;
use rpc::Network;

/// The state at the last look.
pub struct Incidents {
    network: Network,
    is_full: bool,
    version: Version,
    /// The nodes that were sick when they last answered, with the reason.
    sick: BTreeMap<NodeId, String>,
}

impl Incidents {
    /// It takes all nodes for healthy, so the first look records those that are not.
    pub fn new(network: Network) -> Incidents {
        let version = network.version().get();
        Incidents { network, is_full: false, version, sick: BTreeMap::new() }
    }

    /// Records what has changed.
    pub fn look(&mut self, sql: &exec::Node, is_full: bool) {
        let record = |kind: &'static str, detail: String| sql.record_event(kind, detail, None);
        match (std::mem::replace(&mut self.is_full, is_full), is_full) {
            (false, true) => record("disk full", "only the reserve is left: writes are refused".to_owned()),
            (true, false) => record("disk has room", "writes are accepted again".to_owned()),
            _ => {}
        }
        let version = self.network.version().get();
        if version > self.version {
            record("cluster version raised", format!("from {} to {version}", self.version));
            self.version = version;
        }
        // Also of the others: a node whose disk fails may never write its own record.
        for node in self.network.nodes().into_iter().map(|entry| entry.node) {
            let Some(condition) = self.network.condition_of(node) else { continue };
            let why = condition.description();
            if why.as_ref() == self.sick.get(&node) {
                continue;
            }
            match why {
                Some(why) => {
                    record("node sick", format!("node {}: {why}", node.0));
                    self.sick.insert(node, why);
                }
                None => {
                    record("node healthy", format!("node {} can write again", node.0));
                    self.sick.remove(&node);
                }
            }
        }
    }
}
