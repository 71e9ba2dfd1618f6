//! Logs and records when another node or a quorum is lost, and when it is back: once, however long it lasts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::{GroupId, NodeId};
use replica::Store;
use tokio_util::sync::CancellationToken;

use super::Peers;
use crate::placement::overview::Overview;

/// A connection that is back within this time is not worth a warning.
pub const LOST_AFTER: Duration = Duration::from_secs(2);
/// Interval between two looks while a node cannot be reached.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Runs until `stop`.
pub async fn run(
    peers: Peers,
    store: Store,
    overview: Overview,
    sql: Arc<exec::Node>,
    stop: CancellationToken,
) {
    let logging = async {
        let network = peers.network();
        let (mut links, mut nodes) = (network.watch_links(), network.watch_nodes());
        let (mut lost, mut has_quorum) = (BTreeSet::<NodeId>::new(), true);
        loop {
            let members = peers.members();
            let expected = expected_nodes(&members, &overview);
            let now = lost_nodes(&peers, &expected, &lost);
            for node in lost.difference(&expected).filter(|node| !now.contains(*node)) {
                sql.record_event("node removed", format!("node {} is no longer a member", node.0), None);
            }
            for entry in network.nodes() {
                let (node, addr) = (entry.node, entry.addr);
                if now.contains(&node) && !lost.contains(&node) && !network.has_withdrawn(node) {
                    tracing::warn!(%node, addr, "lost a peer: the node cannot be reached");
                    sql.record_event(
                        "node lost",
                        format!("node {} at {addr} cannot be reached", node.0),
                        None,
                    );
                } else if lost.contains(&node) && !now.contains(&node) && expected.contains(&node) {
                    tracing::info!(%node, addr, "the peer is back: the node can be reached again");
                    sql.record_event(
                        "node back",
                        format!("node {} at {addr} can be reached again", node.0),
                        None,
                    );
                }
            }
            // There may be thousands of ranges, so they are visited only if the answer may have changed.
            if now != lost || !has_quorum {
                let ranges = without_quorum(&store, &now);
                match (has_quorum, ranges.first()) {
                    (true, Some(first)) => tracing::warn!(
                        ranges = ranges.len(),
                        %first,
                        nodes = ?now,
                        "lost the quorum: most replicas of some ranges are on nodes that cannot be reached. \
                         Statements that need these ranges fail with 57P03"
                    ),
                    (false, None) => tracing::info!("the quorum is back for all ranges of this node"),
                    _ => {}
                }
                if has_quorum != ranges.is_empty() {
                    let kind = if has_quorum { "quorum lost" } else { "quorum back" };
                    sql.record_event(
                        kind,
                        format!("ranges of this node without a quorum: {}", ranges.len()),
                        None,
                    );
                }
                has_quorum = ranges.is_empty();
            }
            lost = now;
            let is_whole = lost.is_empty() && members.iter().all(|node| network.is_live(*node));
            tokio::select! {
                biased;
                // `peers` owns the senders, so these never fail.
                _ = links.changed(), if is_whole => {}
                _ = nodes.changed(), if is_whole => {}
                () = tokio::time::sleep(LOOK_EVERY), if !is_whole => {}
            }
        }
    };
    stop.run_until_cancelled(logging).await;
}

/// The members that should answer. A decommissioned node is expected to stop.
fn expected_nodes(members: &BTreeSet<NodeId>, overview: &Overview) -> BTreeSet<NodeId> {
    let summary = overview.summary();
    let has_left = |node: NodeId| {
        summary.left.contains(&node)
            || summary.node(node).is_some_and(|known| known.leaving && known.replicas == 0)
    };
    members.iter().copied().filter(|node| !has_left(*node)).collect()
}

/// The nodes that have been silent for too long. One that was `lost` stays so until it answers.
fn lost_nodes(peers: &Peers, expected: &BTreeSet<NodeId>, lost: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    if peers.network().condition().is_withdrawn {
        // This node is the cause of any new silence, and has logged that.
        return lost.clone();
    }
    // A node that has just joined has no link yet, which counts as silent for ever.
    let too_long = LOST_AFTER..Duration::MAX;
    let is_lost = |node: &NodeId| {
        peers.network().silent_for(*node).is_some_and(|time| too_long.contains(&time) || lost.contains(node))
    };
    expected.iter().copied().filter(is_lost).collect()
}

/// The ranges with a replica here that have no quorum without the lost nodes.
fn without_quorum(store: &Store, lost: &BTreeSet<NodeId>) -> Vec<GroupId> {
    let all = store.all_voters().into_iter();
    all.filter(|(_, voters)| !voters.has_quorum(|node| !lost.contains(&node)))
        .map(|(range, _)| range)
        .collect()
}
