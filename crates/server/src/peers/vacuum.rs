//! VACUUM: lets each live node sweep its replicas of some spans.
//!
//! A node sweeps for a moment, and answers with what is left. So the work ends soon after the statement is cancelled.

use std::time::Duration;

use base::{NodeId, Span};
use futures::future::{join, join_all};

use super::Peers;
use super::calls::Call;
use crate::sweeper::Sweeper;

/// The spans of one call. A table in shards has one in each shard.
const SPANS_MAX: usize = 256;
/// A node that takes longer for a call is left out.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

/// See [`proto::RangeAdmin::sweep`].
pub(crate) async fn run(peers: &Peers, sweeper: &Sweeper, spans: &[Span]) {
    if !sweeper.is_enabled() {
        return;
    }
    let here = async {
        let mut rest = spans.to_vec();
        while !rest.is_empty() {
            rest = sweeper.vacuum(rest).await;
        }
    };
    let mut others = Vec::new();
    for node in peers.live() {
        others.push(run_at(peers, node, spans));
    }
    join(here, join_all(others)).await;
}

/// A node that does not answer keeps its dead entries until scans find them.
async fn run_at(peers: &Peers, node: NodeId, spans: &[Span]) {
    for part in spans.chunks(SPANS_MAX) {
        let mut rest = part.to_vec();
        while !rest.is_empty() {
            let call = Call::vacuum(rest);
            let Ok(Ok(left)) = tokio::time::timeout(ANSWER_WITHIN, peers.call(node, &call)).await else {
                tracing::info!(%node, "VACUUM leaves out a node that does not answer");
                return;
            };
            rest = left;
        }
    }
}
