//! A voter of a new range has not applied the split, so it has no replica of that range.

use base::GroupId;
use proto::Response;

use super::removal::{set_voters, until};
use super::split::{Cluster, NODES, split};
use crate::planted::Bugs;
use crate::testing::{R1, commit, get};
use crate::{Config, Store};

const R2: GroupId = GroupId(2);

/// Returns the leader of both ranges, a follower that gets no messages of the parent, and the other follower.
async fn split_without_one(cluster: &Cluster) -> [Store; 3] {
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let mut nodes = NODES;
    nodes.sort_by_key(|node| *node != leader);
    cluster.network.block_range(nodes[1], R1);
    cluster.send(R1, split("m", R2)).await;
    assert_eq!(cluster.send(R2, commit(&["y"])).await.0, leader);
    nodes.map(|node| cluster.store(node))
}

/// The same, and then the parent removes that follower, and the leader is lost. Returns the followers.
async fn removed_before_the_split(cluster: &Cluster) -> (Store, Store) {
    let [leader, late, third] = split_without_one(cluster).await;
    set_voters(cluster, R1, &[leader.node(), third.node()]).await;
    cluster.network.cut(leader.node());
    (late, third)
}

async fn assert_child_serves(cluster: &Cluster) {
    let (_, found) = cluster.send(R2, get("y")).await;
    assert!(matches!(found, Response::Get(values) if values[0].is_some()));
    cluster.send(R2, commit(&["z"])).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_parent_was_removed_votes_in_the_child() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (late, _) = removed_before_the_split(&cluster).await;
    assert_eq!(late.remove(R1, async { true }).await, Ok(true));
    assert_child_serves(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_parent_was_damaged_votes_in_the_child() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (late, third) = removed_before_the_split(&cluster).await;
    assert_eq!(late.quarantine_differing(R1, third.node()).await, Ok(()));
    assert_eq!(late.delete_quarantined(R1).await, Ok(true));
    assert_child_serves(&cluster).await;
}

/// After the copy was made, the node may have applied the split, and acknowledged entries of the child.
#[tokio::test(start_paused = true)]
async fn an_old_disk_whose_parent_was_removed_does_not_vote_in_the_child() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (late, third) = removed_before_the_split(&cluster).await;
    assert_eq!(late.quarantine_all().await, Ok(()));
    assert_eq!(late.delete_quarantined(R1).await, Ok(true));
    tokio::time::sleep(Config::default().lease * 10).await;
    assert!(late.replica(R2).is_none() && !third.is_leading(R2));
    cluster.network.shutdown().await;
}

/// The candidate has missed the split and both removals.
#[tokio::test(start_paused = true)]
async fn a_candidate_does_not_bring_back_a_deleted_replica() {
    let cluster = Cluster::start(Bugs::default()).await;
    let [leader, candidate, deleted] = split_without_one(&cluster).await;
    set_voters(&cluster, R1, &[leader.node()]).await;
    assert_eq!(deleted.remove(R1, async { true }).await, Ok(true));
    cluster.network.cut(leader.node());
    cluster.network.unblock_range();
    until("the candidate has no leader", || candidate.leaderless().contains(&R1)).await;
    tokio::time::sleep(Config::default().lease * 10).await;
    assert!(deleted.replica(R1).is_none() && !candidate.is_leading(R1));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_drain_prefers_a_follower_that_has_the_log() {
    let cluster = Cluster::start(Bugs::default()).await;
    let [leader, late, third] = split_without_one(&cluster).await;
    let begun = tokio::time::Instant::now();
    let followers = [late.node(), third.node()];
    leader
        .transfer_leaderships(|range| {
            followers.into_iter().find(|node| range.id == R2 && range.has_voter(*node))
        })
        .await;
    assert_eq!(cluster.send(R2, commit(&["z"])).await.0, third.node());
    assert!(begun.elapsed() < Config::default().lease / 2, "{:?}", begun.elapsed());
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_is_unconfirmed_until_it_has_the_child() {
    let cluster = Cluster::start(Bugs::default()).await;
    let [leader, late, _] = split_without_one(&cluster).await;
    assert_eq!((leader.behind(R2), leader.unconfirmed(R2)), ([].into(), [late.node()].into()));
    let confirmed =
        || tokio::time::timeout(Config::default().lease * 10, leader.wait_until_confirmed(R2, late.node()));
    assert!(confirmed().await.is_err());
    cluster.network.heal();
    assert!(confirmed().await.is_ok() && late.descriptor(R2).is_some());
    cluster.network.shutdown().await;
}
