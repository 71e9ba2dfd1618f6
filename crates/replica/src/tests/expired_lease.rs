//! Changes of a quiescent range, whose leader has let its lease expire.

use std::time::Duration;

use base::NodeId;

use super::removal::until;
use super::split::{Cluster, NODES};
use crate::Config;
use crate::planted::Bugs;
use crate::testing::{R1, commit, now};

/// Waits until the range is quiescent, and the lease of its leader has expired.
async fn until_lease_expired(cluster: &Cluster, leader: NodeId) {
    let replica = cluster.store(leader).replica(R1).expect("a replica");
    until("the range is quiescent", || replica.is_quiescent()).await;
    let incarnation = replica.incarnation().expect("it leads");
    let has_lease = || range::Proposer::lease_covers(&**incarnation.proposer(), now());
    until("a heartbeat renews the lease", has_lease).await;
    until("the lease expires", || !has_lease()).await;
    // That of openraft is a tenth longer.
    tokio::time::sleep(Config::default().lease / 8).await;
}

/// A damaged replica loses its vote this way, and is added again.
#[tokio::test(start_paused = true)]
async fn the_voters_of_a_quiescent_range_change_at_the_first_attempt() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let other = NODES.into_iter().find(|node| *node != leader).expect("a follower");
    until_lease_expired(&cluster, leader).await;
    assert_eq!(cluster.store(leader).change_voters(R1, &[leader, other].into()).await, Ok(()));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_quiescent_range_gets_a_leader_soon_if_its_successor_does_not_take_over() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let successor = NODES.into_iter().find(|node| *node != leader).expect("a follower");
    until_lease_expired(&cluster, leader).await;
    cluster.network.cut(successor);
    let store = cluster.store(leader);
    let transferring = store.transfer_leadership(R1, successor);
    assert!(tokio::time::timeout(Duration::from_secs(10), transferring).await.is_ok());
    cluster.network.shutdown().await;
}
