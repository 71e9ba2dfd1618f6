//! Elections while each sync of the log takes long. A vote needs a sync, and a pre-vote does not.

use std::time::Duration;

use base::{NodeId, RangeId};
use tokio::time::sleep;

use super::split::{Cluster, NODES, split};
use crate::Config;
use crate::planted::Bugs;
use crate::raft::Leadership;
use crate::testing::{R1, commit};

const SYNC_MS: [u64; 5] = [10, 30, 60, 100, 150];

/// A cluster and its leader, which has led for longer than an election timeout.
async fn start(sync: Duration) -> (Cluster, NodeId) {
    let cluster = Cluster::start(Bugs::default()).await;
    cluster.send(R1, commit(&["a"])).await;
    sleep(Config::default().lease * 2).await;
    cluster.disks.iter().for_each(|disks| *disks.sync_time.lock() = sync);
    let (leader, _) = cluster.send(R1, commit(&["b"])).await;
    (cluster, leader)
}

/// The node that accepts a write, and its term.
async fn write(cluster: &Cluster, range: RangeId) -> (NodeId, u64) {
    let (node, _) = cluster.send(range, commit(&["x"])).await;
    match cluster.store(node).replica(range).expect("a replica").group().leadership() {
        Leadership::Here(term) => (node, term),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_transfer_needs_one_election() {
    for sync in SYNC_MS.map(Duration::from_millis) {
        let (cluster, leader) = start(sync).await;
        let (_, term) = write(&cluster, R1).await;
        let target = NODES.into_iter().find(|node| *node != leader).expect("a follower");
        cluster.store(leader).transfer_leadership(R1, target).await;
        assert_eq!(write(&cluster, R1).await, (target, term + 1), "{sync:?}");
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_child_of_a_split_needs_one_election() {
    for sync in SYNC_MS.map(Duration::from_millis) {
        let (cluster, leader) = start(sync).await;
        cluster.send(R1, split("m", RangeId(2))).await;
        assert_eq!(write(&cluster, RangeId(2)).await, (leader, 1), "{sync:?}");
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_loss_of_a_leader_needs_one_election() {
    for sync in SYNC_MS.map(Duration::from_millis) {
        let (cluster, leader) = start(sync).await;
        let (_, term) = write(&cluster, R1).await;
        cluster.network.cut(leader);
        assert_eq!(write(&cluster, R1).await.1, term + 1, "{sync:?}");
        cluster.network.shutdown().await;
    }
}
