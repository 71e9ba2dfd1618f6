//! VACUUM: lets each live node sweep its replicas of some spans.
//!
//! A node sweeps for a moment, and answers with what is left. So the work ends soon after the statement is cancelled.

use std::time::Duration;

use base::{NodeId, Span};
use futures::future::join_all;

use super::Peers;
use super::calls::Call;
use crate::sweeper::Sweeper;

/// The spans of one call. A table in shards has one in each shard.
const SPANS_MAX: usize = 256;
/// A node that takes longer for a call is left out.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

/// See [`proto::RangeAdmin::sweep`].
pub(crate) async fn run(peers: &Peers, sweeper: &Sweeper, spans: &[Span]) -> Vec<NodeId> {
    if !sweeper.is_enabled() {
        return Vec::new();
    }
    let mut nodes = peers.live();
    nodes.push(peers.me().node);
    nodes.sort_unstable();
    let mut sweeps = Vec::new();
    for node in &nodes {
        sweeps.push(run_at(peers, sweeper, *node, spans));
    }
    let mut finished = join_all(sweeps).await.into_iter();
    nodes.retain(|_| finished.next() == Some(false));
    nodes
}

/// Returns whether the node has swept all spans. If not, it keeps their dead entries until scans find them.
async fn run_at(peers: &Peers, sweeper: &Sweeper, node: NodeId, spans: &[Span]) -> bool {
    for part in spans.chunks(SPANS_MAX) {
        let mut rest = part.to_vec();
        while !rest.is_empty() {
            let left = if node == peers.me().node {
                sweeper.vacuum(rest).await
            } else {
                let call = Call::vacuum(rest);
                let answer = tokio::time::timeout(ANSWER_WITHIN, peers.call(node, &call)).await;
                answer.ok().and_then(Result::ok).flatten()
            };
            let Some(left) = left else { return false };
            rest = left;
        }
    }
    true
}
