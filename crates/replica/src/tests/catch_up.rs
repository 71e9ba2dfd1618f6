//! A node that returns catches up by log or by snapshot (CU4, CU5).

use std::time::Duration;

use base::{GroupId, NodeId};
use storage::{Engine, Space, WriteBatch, keys};

use super::three::TestNetwork;
use crate::testing::{Disks, count};

/// How the node of a follower that does not answer looks to the others.
#[derive(Clone, Copy, PartialEq)]
enum Seen {
    Absent,
    Connected,
    Lost,
}

/// The snapshots that a follower needs after it has missed 200 commits.
async fn snapshots(range_bytes: usize, seen: Seen, budget: u64) -> u64 {
    let network = TestNetwork::default();
    let disks: Vec<Disks> = (0..3).map(|_| Disks::default()).collect();
    let mut row = WriteBatch::new();
    row.put(Space::Mvcc, &keys::intent_key(b"row"), &vec![7; range_bytes]);
    for (node, disks) in (1..).zip(&disks) {
        let mut setup = network.setup(NodeId(node));
        (setup.config.log_bytes_max, setup.config.log_bytes_flush) = (2_000, 4_000);
        network.open_as(setup, disks).await;
        disks.data.write(&row).unwrap();
    }
    let (leader, mut last) = network.increment().await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let away = NodeId(leader.0 % 3 + 1);
    network.cut(away);
    let nodes = |kind| (seen == kind).then_some(away).into_iter().collect();
    for (_, store) in network.all() {
        store.keep_logs_for(nodes(Seen::Absent), nodes(Seen::Connected));
    }
    for _ in 0..200 {
        last = network.increment().await.1;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    for (_, store) in network.all() {
        store.keep_log_budget(budget).await;
    }
    let catching_up = || network.all().into_iter().find_map(|(_, store)| store.catching_up(GroupId(1)));
    let was_catching_up = catching_up() == Some(away);
    network.heal();
    for _ in 0..10 {
        network.increment().await;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(disks.iter().all(|disks| count(&disks.data) >= last));
    assert_eq!((was_catching_up, catching_up()), (network.snapshots() == 0, None));
    network.shutdown().await;
    network.snapshots()
}

#[tokio::test(start_paused = true)]
async fn the_log_is_kept_while_it_is_smaller_than_the_range_and_the_budget() {
    assert_eq!(snapshots(1 << 20, Seen::Absent, u64::MAX).await, 0);
    assert!(snapshots(0, Seen::Absent, u64::MAX).await > 0, "the range is smaller");
    assert!(snapshots(1 << 20, Seen::Absent, 2_000).await > 0, "the budget is smaller");
    assert!(snapshots(1 << 20, Seen::Lost, u64::MAX).await > 0, "the node is taken for lost");
}

/// Its disk is slow, for example.
#[tokio::test(start_paused = true)]
async fn the_leader_keeps_the_log_for_a_silent_replica_on_a_connected_node() {
    assert_eq!(snapshots(1 << 20, Seen::Connected, u64::MAX).await, 0);
    assert!(snapshots(0, Seen::Connected, u64::MAX).await > 0, "the range is smaller");
    assert!(snapshots(1 << 20, Seen::Connected, 2_000).await > 0, "the budget is smaller");
}
