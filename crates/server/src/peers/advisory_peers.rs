//! Asks other nodes whether they still hold their advisory locks.

use std::time::Duration;

use base::NodeId;
use proto::BoxFuture;

use super::Peers;
use super::calls::Call;

/// Enough for a relayed call between regions.
const ANSWER_WITHIN: Duration = Duration::from_millis(1500);

impl advisory_locks::Peers for Peers {
    fn connected(&self) -> Vec<NodeId> {
        self.live()
    }

    fn has_lease(&self, node: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let call = Call::has_advisory_lease();
            let answer = tokio::time::timeout(ANSWER_WITHIN, self.call_around(node, &call)).await;
            matches!(answer, Ok(Ok(true)))
        })
    }
}
