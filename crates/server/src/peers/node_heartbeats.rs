//! Sends the heartbeats of all ranges between two nodes in one call.

use base::NodeId;
use proto::BoxFuture;
use replica::{NodeHeartbeat, NodeHeartbeatReply};

use super::Peers;
use super::calls::Call;

/// See [`replica::Transport::node_heartbeat`]. The call is never relayed: the follower itself must check the clock of the
/// leader (T12), and must be able to refuse a leader that it cannot reach (RE1).
pub(super) fn send(
    peers: &Peers,
    to: NodeId,
    heartbeat: NodeHeartbeat,
) -> Option<BoxFuture<'static, Option<NodeHeartbeatReply>>> {
    let call = Call::node_heartbeat(heartbeat);
    if !peers.network().understands(to, call.since()) {
        return None;
    }
    let peers = peers.clone();
    Some(Box::pin(async move { peers.call(to, &call).await.ok() }))
}
