//! Carries the messages about table locks between gateways.

use base::NodeId;
use proto::BoxFuture;
use table_locks::{Answer, Message};

use super::Peers;
use super::calls::Call;
use super::txn_status::LOCKS_OUTLIVE;

impl table_locks::Peers for Peers {
    fn others(&self) -> Vec<NodeId> {
        Peers::others(self)
    }

    fn ask(&self, node: NodeId, message: Message) -> BoxFuture<'_, Option<Answer>> {
        Box::pin(async move { self.call_around(node, &Call::table_locks(message)).await.ok() })
    }

    fn is_silent(&self, node: NodeId) -> bool {
        self.network().silent_for(node).is_some_and(|silent| silent > LOCKS_OUTLIVE)
    }
}
