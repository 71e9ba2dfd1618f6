//! Elections while each sync of the log takes long. A vote needs a sync, and a pre-vote does not.

use std::time::Duration;

use base::{GroupId, NodeId};
use tokio::time::{sleep, timeout};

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
    slow_down(&cluster, &NODES, sync);
    let (leader, _) = cluster.send(R1, commit(&["b"])).await;
    (cluster, leader)
}

/// The node that accepts a write, and its term.
async fn write(cluster: &Cluster, group: GroupId) -> (NodeId, u64) {
    let (node, _) = cluster.send(group, commit(&["x"])).await;
    match cluster.store(node).replica(group).expect("a replica").group().leadership() {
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
        cluster.send(R1, split("m", GroupId(2))).await;
        assert_eq!(write(&cluster, GroupId(2)).await, (leader, 1), "{sync:?}");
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

/// Syncs that take longer than a follower waits for its leader.
const CRAWLING_MS: [u64; 4] = [700, 1000, 2000, 4000];

/// Waits until one of `nodes` leads `group`. Returns it and its term.
async fn elected(cluster: &Cluster, group: GroupId, nodes: &[NodeId], sync: Duration) -> (NodeId, u64) {
    let term = |node| Some(cluster.store(node).replica(group)?.incarnation()?.term());
    let waiting = async {
        loop {
            if let Some(leader) = nodes.iter().find_map(|node| Some((*node, term(*node)?))) {
                return leader;
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    // An election takes about five syncs, and candidates that compete need some more.
    let within = Config::default().lease * 2 + sync * 15;
    timeout(within, waiting).await.unwrap_or_else(|_| panic!("no leader with syncs of {sync:?}"))
}

fn slow_down(cluster: &Cluster, nodes: &[NodeId], sync: Duration) {
    nodes.iter().for_each(|node| *cluster.disks[node.0 as usize - 1].sync_time.lock() = sync);
}

/// A cluster, its leader with its term, and its followers. The second one lacks an entry, so only the first one can win.
async fn with_lagging_follower() -> (Cluster, (NodeId, u64), Vec<NodeId>) {
    let (cluster, leader) = start(Duration::ZERO).await;
    let followers: Vec<NodeId> = NODES.into_iter().filter(|node| *node != leader).collect();
    cluster.network.block_range(followers[1], R1);
    let led = write(&cluster, R1).await;
    (cluster, led, followers)
}

/// The disk of the only follower that can win crawls, or that of its voter, or both.
#[tokio::test(start_paused = true)]
async fn the_loss_of_a_leader_needs_one_election_if_the_quorum_crawls() {
    for (sync, slow) in CRAWLING_MS.into_iter().flat_map(|ms| [0..1, 1..2, 0..2].map(|slow| (ms, slow))) {
        let sync = Duration::from_millis(sync);
        let (cluster, (leader, term), followers) = with_lagging_follower().await;
        slow_down(&cluster, &followers[slow.clone()], sync);
        cluster.network.heal();
        cluster.network.cut(leader);
        let expected = (followers[0], term + 1);
        assert_eq!(elected(&cluster, R1, &followers, sync).await, expected, "{sync:?} at {slow:?}");
        assert_eq!(write(&cluster, R1).await, expected, "{sync:?} at {slow:?}");
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_slow_vote_does_not_delay_the_next_election() {
    let (cluster, (old, _), followers) = with_lagging_follower().await;
    let (sync, voter) = (Duration::from_secs(4), &followers[1..]);
    slow_down(&cluster, voter, sync);
    cluster.network.heal();
    cluster.network.cut(old);
    sleep(sync).await;
    slow_down(&cluster, voter, Duration::ZERO);
    let (leader, _) = write(&cluster, R1).await;
    cluster.network.heal();
    sleep(Config::default().lease * 4).await;
    write(&cluster, R1).await;
    cluster.network.cut(leader);
    elected(&cluster, R1, &[old, voter[0]], Duration::ZERO).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_transfer_ends_with_a_leader_if_all_disks_crawl() {
    for sync in CRAWLING_MS.map(Duration::from_millis) {
        let (cluster, leader) = start(Duration::ZERO).await;
        let target = NODES.into_iter().find(|node| *node != leader).expect("a follower");
        slow_down(&cluster, &NODES, sync);
        cluster.store(leader).transfer_leadership(R1, target).await;
        let elected = elected(&cluster, R1, &NODES, sync).await;
        assert_eq!(write(&cluster, R1).await, elected, "{sync:?}");
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_child_of_a_split_gets_a_leader_if_all_disks_crawl() {
    for sync in CRAWLING_MS.map(Duration::from_millis) {
        let (cluster, _) = start(Duration::ZERO).await;
        slow_down(&cluster, &NODES, sync);
        cluster.send(R1, split("m", GroupId(2))).await;
        let elected = elected(&cluster, GroupId(2), &NODES, sync).await;
        assert_eq!(write(&cluster, GroupId(2)).await, elected, "{sync:?}");
        cluster.network.shutdown().await;
    }
}
