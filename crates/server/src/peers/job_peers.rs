//! Tells the other nodes that there is work for jobs.

use base::NodeId;
use futures::future::join_all;
use proto::BoxFuture;

use super::Peers;
use super::calls::Call;

impl jobs::Peers for Peers {
    fn is_alone(&self) -> bool {
        self.members().len() <= 1
    }

    fn is_live(&self, node: NodeId) -> bool {
        self.network().is_live(node)
    }

    fn wake(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let call = Call::wake_jobs();
            join_all(self.live().into_iter().map(|node| self.look_up(node, &call))).await;
        })
    }
}
