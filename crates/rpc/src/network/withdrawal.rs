//! What the [`Condition`] of this node does to its connections.
//!
//! A connection is opened either for calls or, while the node has withdrawn, for pings alone. It ends when that
//! changes. So the calls in flight fail on both sides, and no call arrives in a packet whose clock was not taken (T12).

use std::io;

use base::NodeId;

use super::{Network, Shared};
use crate::condition::Condition;

impl Shared {
    pub fn is_withdrawn(&self) -> bool {
        self.condition.borrow().is_withdrawn
    }

    /// Ends a connection that was opened while the node `was_withdrawn`, or was not, when that changes.
    pub async fn withdrawal_changed(&self, was_withdrawn: bool) -> io::Result<()> {
        // `self` owns the sender, so this never fails.
        drop(self.condition.subscribe().wait_for(|now| now.is_withdrawn != was_withdrawn).await);
        Err(io::Error::other(if was_withdrawn { "this node is back" } else { "this node withdraws" }))
    }
}

impl Network {
    /// The condition of this node.
    pub fn condition(&self) -> Condition {
        *self.0.shared.condition.borrow()
    }

    /// Tells the other nodes the condition of this one, and withdraws from the cluster or returns to it. It needs
    /// neither the disk nor a timestamp.
    pub fn set_condition(&self, condition: Condition) {
        self.0.shared.condition.send_if_modified(|now| std::mem::replace(now, condition) != condition);
    }

    /// The condition of a node that answers pings, also if it or this node has withdrawn.
    pub fn condition_of(&self, node: NodeId) -> Option<Condition> {
        if node == self.me().node {
            return Some(self.condition());
        }
        self.0.links.lock().get(&node)?.condition()
    }

    /// Whether that node says that it cannot write.
    pub fn is_sick(&self, node: NodeId) -> bool {
        self.condition_of(node).and_then(Condition::sickness).is_some()
    }

    /// Whether that node says that it has withdrawn.
    pub fn has_withdrawn(&self, node: NodeId) -> bool {
        self.condition_of(node).is_some_and(|condition| condition.is_withdrawn)
    }
}
