//! Checksums at the marker of a check.

use std::time::Duration;

use base::{GroupId, NodeId};

use super::split::{Cluster, NODES, split};
use crate::planted::Bugs;
use crate::testing::{R1, commit};
use crate::{CheckError, CheckId, Position};

const CHECK: CheckId = CheckId::MAX;

#[tokio::test(start_paused = true)]
async fn a_follower_that_applies_the_marker_among_other_entries_has_the_same_checksum() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a", "x"])).await;
    let late = NODES.into_iter().find(|node| *node != leader).expect("a follower");
    let stores = NODES.map(|node| cluster.store(node));
    let checksum =
        async |node: NodeId| stores[node.0 as usize - 1].checksum(CHECK, Position::default(), false).await;
    cluster.network.cut(late);
    cluster.send(R1, commit(&["b"])).await;
    cluster.store(leader).begin_check(R1, CHECK).await.expect("a quorum");
    let expected = checksum(leader).await.expect("a checksum");
    cluster.send(R1, commit(&["c"])).await;
    cluster.send(R1, split("m", GroupId(2))).await;
    assert!(matches!(checksum(late).await, Err(CheckError::Unknown(_))));
    cluster.network.heal();
    for node in NODES {
        assert_eq!(checksum(node).await.as_ref(), Ok(&expected), "{node}");
    }
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_quiescent_range_is_checked_and_stays_quiescent() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let replica = cluster.store(leader).replica(R1).expect("a replica");
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert!(replica.is_quiescent());
    cluster.store(leader).begin_check(R1, CHECK).await.expect("a quorum");
    for node in NODES {
        assert!(cluster.store(node).checksum(CHECK, Position::default(), false).await.is_ok());
    }
    assert!(replica.is_quiescent());
    cluster.network.shutdown().await;
}
