//! A node that returns catches up by log or by snapshot (CU4, CU5).

use std::time::Duration;

use base::NodeId;
use storage::{Engine, Space, WriteBatch, keys};

use super::three::TestNetwork;
use crate::testing::{Disks, count};

/// The snapshots that a follower needs after it has missed 200 commits.
async fn snapshots(range_bytes: usize, is_awaited: bool, budget: u64) -> u64 {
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
    for (_, store) in network.all() {
        store.keep_logs_for(is_awaited.then_some(away).into_iter().collect());
    }
    for _ in 0..200 {
        last = network.increment().await.1;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    for (_, store) in network.all() {
        store.keep_log_budget(budget).await;
    }
    network.heal();
    for _ in 0..10 {
        network.increment().await;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(disks.iter().all(|disks| count(&disks.data) >= last));
    network.shutdown().await;
    network.snapshots()
}

#[tokio::test(start_paused = true)]
async fn the_log_is_kept_while_it_is_smaller_than_the_range_and_the_budget() {
    assert_eq!(snapshots(1 << 20, true, u64::MAX).await, 0);
    assert!(snapshots(0, true, u64::MAX).await > 0, "the range is smaller");
    assert!(snapshots(1 << 20, true, 2_000).await > 0, "the budget is smaller");
    assert!(snapshots(1 << 20, false, u64::MAX).await > 0, "the node is taken for lost");
}
