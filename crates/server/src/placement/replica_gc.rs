//! Deletes replicas that their range no longer uses: the replica has moved to another node, or has lost acknowledged log
//! and will be rebuilt, or its range was merged away.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{GroupId, Key, NodeId};
use futures::future::join_all;
use proto::RangeDescriptor;
use replica::Store;
use router::{DescriptorCache, Seek};
use tokio_util::sync::CancellationToken;

use crate::peers::Peers;
use crate::peers::calls::Call;
use crate::peers::range_lookup::Lookup;

/// Interval between two passes. Other nodes are asked only if a range has no leader or no quorum, or a replica is in quarantine.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Runs until `stop`.
pub async fn run(store: Store, peers: Peers, stop: CancellationToken) {
    let clearing = async {
        loop {
            tokio::time::sleep(LOOK_EVERY * store.idle_factor()).await;
            delete_quarantined(&store, &peers).await;
            let outdated = store.possibly_outdated();
            delete_merged(&store, &peers, &outdated).await;
            if outdated.is_empty() {
                continue;
            }
            let nodes = peers.live();
            let asking =
                nodes.clone().into_iter().map(|node| led_without(&peers, &store, node, outdated.clone()));
            let answers = join_all(asking).await;
            for (node, replaced) in nodes.into_iter().zip(answers) {
                for range in replaced {
                    let again =
                        async { led_without(&peers, &store, node, vec![range]).await.contains(&range) };
                    match store.remove(range, again).await {
                        Ok(true) => tracing::info!(%range, "deleted a replica that was replaced"),
                        Ok(false) => {}
                        Err(error) => {
                            tracing::error!(%range, %error, "cannot delete a replica that was replaced")
                        }
                    }
                }
            }
        }
    };
    stop.run_until_cancelled(clearing).await;
}

/// A voter in quarantine keeps this node from being ready. That is worth calls which a third node must relay.
fn nodes_to_ask(store: &Store, peers: &Peers) -> Vec<NodeId> {
    if store.quarantined().is_empty() { peers.live() } else { peers.others() }
}

/// Deletes replicas of ranges that were merged while this node was away or behind (M5).
async fn delete_merged(store: &Store, peers: &Peers, outdated: &[GroupId]) {
    let frozen = store.frozen().into_iter().map(|merge| merge.right.id);
    let suspects: BTreeSet<GroupId> =
        frozen.chain(outdated.iter().copied()).chain(store.quarantined()).collect();
    if suspects.is_empty() {
        return;
    }
    let here = store.descriptors_of(&suspects).unwrap_or_default().into_iter();
    let starts: BTreeMap<GroupId, Key> = here.map(|range| (range.id, range.span.start)).collect();
    let question = Lookup::Listed(suspects.clone(), starts.values().cloned().collect());
    let asked = join_all(nodes_to_ask(store, peers).into_iter().map(|node| question.ask(peers, node))).await;
    let (newest, mut by_id, mut answers) = (DescriptorCache::default(), BTreeMap::new(), 1);
    for there in asked.into_iter().flatten() {
        for range in there.ranges {
            newest.insert(range.clone());
            by_id.insert(range.id, range);
        }
        answers += 1;
    }
    let is_all = answers >= peers.network().nodes().len();
    for range in suspects {
        let at_start = starts.get(&range).and_then(|start| newest.get(&Seek::At(start.clone())));
        let known: Vec<RangeDescriptor> = at_start.into_iter().chain(by_id.remove(&range)).collect();
        match store.remove_if_merged(range, &known, is_all).await {
            Ok(true) => tracing::info!(%range, "deleted the replica of a range that was merged"),
            Ok(false) => {}
            Err(error) => {
                tracing::error!(%range, %error, "cannot delete the replica of a range that was merged")
            }
        }
    }
}

/// Deletes replicas in quarantine that are no longer voters.
async fn delete_quarantined(store: &Store, peers: &Peers) {
    for node in nodes_to_ask(store, peers) {
        let quarantined = store.quarantined();
        if quarantined.is_empty() {
            return;
        }
        let call = Call::without_vote_of(store.node(), quarantined);
        for range in peers.look_up(node, &call).await.unwrap_or_default() {
            match store.delete_quarantined(range).await {
                Ok(true) => {
                    tracing::info!(%range, "deleted a replica in quarantine; it will be rebuilt")
                }
                Ok(false) => {}
                Err(error) => {
                    tracing::error!(%range, %error, "cannot delete a replica in quarantine")
                }
            }
        }
    }
}

/// Those of these ranges that `leader` leads and in which this node has no replica any more.
async fn led_without(peers: &Peers, store: &Store, leader: NodeId, ranges: Vec<GroupId>) -> Vec<GroupId> {
    peers.look_up(leader, &Call::without(store.node(), ranges)).await.unwrap_or_default()
}
