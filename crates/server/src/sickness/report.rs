//! [`Report`]: tells operators of sick nodes, in the log and in metrics.

use std::collections::BTreeMap;

use base::NodeId;
use base::metrics::{Gauge, Registry};
use rpc::{Condition, Trouble};

const RUNBOOK: &str = "docs/operate/runbooks/sick-node.md";

/// Logs each change of a node's sickness once.
pub struct Report {
    me: NodeId,
    /// The nodes that were sick when they last answered.
    sick: BTreeMap<NodeId, Condition>,
    hung: Gauge,
    full: Gauge,
    withdrawn: Gauge,
}

impl Report {
    /// Registers the metrics of the node `me`.
    pub fn new(me: NodeId, metrics: &Registry) -> Report {
        let help = "1 while this node cannot write, by cause.";
        let [hung, full] =
            ["hung_disk", "full_disk"].map(|cause| metrics.gauge("node_sick", &[("cause", cause)], help));
        let help = "1 while this node takes no part in the cluster, because it is sick.";
        Report {
            me,
            sick: BTreeMap::new(),
            hung,
            full,
            withdrawn: metrics.gauge("node_withdrawn", &[], help),
        }
    }

    /// Takes the present condition of this node.
    pub fn set_gauges(&self, condition: Condition) {
        self.hung.set((condition.trouble == Some(Trouble::Hung)).into());
        self.full.set((condition.trouble == Some(Trouble::Full)).into());
        self.withdrawn.set(condition.is_withdrawn.into());
    }

    /// Takes the present condition of any node.
    pub fn log(&mut self, node: NodeId, condition: Condition) {
        let subject = if node == self.me { "this node" } else { "a peer" };
        let Some(why) = condition.description() else {
            if self.sick.remove(&node).is_some() {
                tracing::info!(%node, "{subject} can write again");
            }
            return;
        };
        if self.sick.insert(node, condition) != Some(condition) {
            match node == self.me {
                true => tracing::error!(%node, "{subject} is sick: {why}. See {RUNBOOK}"),
                false => tracing::warn!(%node, "{subject} is sick: {why}"),
            }
        }
    }
}
