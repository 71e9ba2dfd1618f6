//! A node that was replaced in a range while it was away.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::{GroupId, NodeId};
use proto::{KvError, Response};
use storage::{Space, keys};

use super::split::{Cluster, NODES, split};
use crate::Store;
use crate::planted::Bugs;
use crate::raft::Leadership;
use crate::replica::Replica;
use crate::testing::{Disks, R1, commit, get};

const R2: GroupId = GroupId(2);
const R3: GroupId = GroupId(3);
pub(super) const NEW: NodeId = NodeId(4);

/// A cluster of three nodes, and a fourth one without ranges.
pub(super) async fn four() -> Cluster {
    with_new(Cluster::start(Bugs::default()).await).await
}

async fn with_new(mut cluster: Cluster) -> Cluster {
    cluster.disks.push(Disks::default());
    cluster.open(NEW).await;
    cluster
}

/// Makes these nodes the voters of a range. Returns the store of the leader that did it.
pub(super) async fn set_voters(cluster: &Cluster, group: GroupId, voters: &[NodeId]) -> Store {
    let voters: BTreeSet<NodeId> = voters.iter().copied().collect();
    for _ in 0..100 {
        for (_, store) in cluster.network.all() {
            if store.change_voters(group, &voters).await.is_ok() {
                return store;
            }
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the voters of {group} do not change");
}

/// Isolates a follower of the range and replaces it by the new node. Then reconnects the follower, and waits until it
/// notices that it has no leader.
async fn replace(cluster: &Cluster, group: GroupId) -> (NodeId, Vec<NodeId>, Store) {
    let (leader, _) = cluster.send(group, commit(&["z"])).await;
    let away = NODES.into_iter().find(|node| *node != leader).unwrap();
    let rest: Vec<NodeId> = NODES.into_iter().filter(|node| *node != away).chain([NEW]).collect();
    cluster.network.cut(away);
    let leader = set_voters(cluster, group, &rest).await;
    cluster.network.heal();
    let store = cluster.store(away);
    until("the replaced node has no leader", || store.leaderless().contains(&group)).await;
    (away, rest, leader)
}

/// Waits until a condition holds.
pub(super) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    for _ in 0..800 {
        if holds() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(25)).await;
    }
    panic!("{what}: never");
}

async fn remove(store: &Store, group: GroupId, leader: &Store) -> bool {
    let node = store.node();
    store.remove(group, async { leader.without(node, &[group]).await == [group] }).await.unwrap()
}

/// The number of log entries on a disk, and whether it has a vote.
fn log_of(disks: &Disks, group: GroupId) -> (usize, bool) {
    let (start, end) = keys::log_span(group);
    let all =
        disks.log.dump(Space::Log).into_iter().filter(|(key, _)| key[..] >= start[..] && key[..] < end[..]);
    let (entries, state): (Vec<_>, Vec<_>) = all.partition(|(key, _)| keys::decode_entry_key(key).is_ok());
    (
        entries.len(),
        state.iter().any(|(key, _)| key[..] == keys::raft_state_key(group, keys::RaftState::Vote)[..]),
    )
}

#[tokio::test(start_paused = true)]
async fn a_replaced_replica_is_deleted_and_can_be_added_again() {
    let mut cluster = four().await;
    let (away, rest, leader) = replace(&cluster, R1).await;
    let at = away.0 as usize - 1;
    for (node, store) in cluster.network.all() {
        let confirmed = store.without(away, &[R1]).await;
        assert_eq!(!confirmed.is_empty(), node == leader.node(), "only the leaseholder knows: {node}");
        assert!(rest.iter().all(|member| *member != node) || store.without(node, &[R1]).await.is_empty());
    }
    assert!(log_of(&cluster.disks[at], R1).0 > 0);
    assert!(remove(&cluster.store(away), R1, &leader).await);
    assert_eq!(cluster.store(away).descriptors(), Ok(vec![]));
    assert!(cluster.disks[at].data.dump(Space::Mvcc).is_empty());
    assert_eq!(log_of(&cluster.disks[at], R1), (0, true), "the vote stays");

    // It stays deleted after a crash, and the node can get the range again.
    cluster.store(away).shutdown().await;
    cluster.network.forget(away);
    cluster.disks[at] = cluster.disks[at].crashed(false);
    cluster.open(away).await;
    assert_eq!(cluster.store(away).descriptors(), Ok(vec![]));
    set_voters(&cluster, R1, &NODES).await;
    cluster.send(R1, commit(&["b"])).await;
    let versions = |node: NodeId| cluster.disks[node.0 as usize - 1].data.dump(Space::Mvcc);
    let leader = leader.node();
    until("the new replica has all data", || {
        !versions(away).is_empty() && versions(away) == versions(leader)
    })
    .await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_added_again_during_its_removal_keeps_its_data() {
    let cluster = four().await;
    let (away, _, _) = replace(&cluster, R1).await;
    let store = cluster.store(away);
    let before = cluster.disks[away.0 as usize - 1].data.dump(Space::Mvcc);
    let taken_back = async {
        let taking = tokio::time::timeout(Duration::from_secs(2), set_voters(&cluster, R1, &NODES));
        assert!(taking.await.is_err(), "a closed replica acknowledges nothing");
        false
    };
    assert_eq!(store.remove(R1, taken_back).await, Ok(false));
    assert_eq!(cluster.disks[away.0 as usize - 1].data.dump(Space::Mvcc), before);
    set_voters(&cluster, R1, &NODES).await;
    assert!(!store.leaderless().contains(&R1));
    cluster.network.shutdown().await;
}

/// A member with an old membership may ask a replica for its vote that was deleted and added again, and has no log.
/// Without a log the replica would not refuse a candidate with an old log.
#[tokio::test(start_paused = true)]
async fn a_replica_without_its_log_does_not_vote() {
    let cluster = four().await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let others: Vec<NodeId> = NODES.into_iter().filter(|node| *node != leader).collect();
    let [behind, away] = others[..] else { panic!("three nodes") };
    cluster.network.cut(behind);
    let store = set_voters(&cluster, R1, &[leader, behind, NEW]).await;
    cluster.send(R1, commit(&["w"])).await;
    let replaced = cluster.store(away);
    until("the replaced node has no leader", || replaced.leaderless().contains(&R1)).await;
    assert!(remove(&replaced, R1, &store).await);
    cluster.network.lose_snapshots(true);
    let coming_back = [leader, away, NEW];
    let coming_back = tokio::time::timeout(Duration::from_secs(2), set_voters(&cluster, R1, &coming_back));
    assert!(coming_back.await.is_err() && replaced.replica(R1).is_some(), "the new replica has no data yet");

    cluster.network.heal();
    cluster.network.cut(leader);
    cluster.network.cut(NEW);
    cluster.network.lose_snapshots(false);
    let stale = cluster.store(behind);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(!stale.replica(R1).unwrap().is_leading(), "it lacks an acknowledged write");
    cluster.network.heal();
    let (_, found) = cluster.send(R1, get("w")).await;
    assert!(matches!(found, Response::Get(values) if values[0].is_some()));
    cluster.network.shutdown().await;
}

/// The node lacks a range, so it accepts ranges from other nodes. But a crash has also lost a split that its log will
/// apply again. It must not create the range of that split as a new one.
#[tokio::test(start_paused = true)]
async fn a_range_of_a_split_that_is_applied_again_is_not_created_anew() {
    let mut cluster = four().await;
    cluster.send(R1, commit(&["a", "g", "x"])).await;
    cluster.send(R1, split("m", R2)).await;
    let (away, _, leader) = replace(&cluster, R2).await;
    let at = away.0 as usize - 1;
    assert!(remove(&cluster.store(away), R2, &leader).await);
    cluster.send(R1, split("f", R3)).await;
    for key in ["g", "h", "i"] {
        cluster.send(R3, commit(&[key])).await;
    }
    until("the new range has log entries on this node", || log_of(&cluster.disks[at], R3).0 >= 4).await;
    cluster.store(away).shutdown().await;
    cluster.network.forget(away);
    cluster.disks[at] = cluster.disks[at].crashed(false);
    cluster.network.block_range(away, R1);
    let store = cluster.open(away).await;
    cluster.send(R3, commit(&["j"])).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(*store.failure().borrow(), None);
    cluster.network.heal();
    let ranges = || store.descriptors().unwrap().iter().map(|range| range.id).collect::<Vec<_>>();
    until("both ranges have a leader", || ranges() == [R1, R3] && store.is_led(R1) && store.is_led(R3)).await;
    assert_eq!(*store.failure().borrow(), None);
    cluster.network.shutdown().await;
}

/// If the log were truncated meanwhile, the receiver of the snapshot would have to start again, and again.
#[tokio::test(start_paused = true)]
async fn the_receiver_of_a_snapshot_catches_up_under_load() {
    let cluster = with_new(Cluster::start_with(Bugs::default(), (64 << 10, 128 << 10)).await).await;
    let big = "z".repeat(60 << 10);
    for n in 0..60 {
        cluster.send(R1, commit(&[&format!("{big}{n}")])).await;
    }
    let rest = [NodeId(1), NodeId(2), NodeId(3), NEW];
    cluster.network.delay(Duration::from_millis(60));
    let joining = set_voters(&cluster, R1, &rest);
    let writing = async {
        for n in 0..u64::MAX {
            cluster.send(R1, commit(&[&format!("{big}/{n}")])).await;
        }
    };
    tokio::select! {
        biased;
        _ = joining => {}
        () = writing => {}
        () = tokio::time::sleep(Duration::from_secs(60)) => panic!("the new node never catches up"),
    }
    assert_eq!(cluster.network.snapshots(), 1);
    cluster.network.shutdown().await;
}

/// A crash has lost a new range but not its log, and the parent's log no longer contains the split.
#[tokio::test(start_paused = true)]
async fn a_log_without_its_range_is_replaced_by_a_snapshot() {
    let mut cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a", "x"])).await;
    let away = NODES.into_iter().find(|node| *node != leader).unwrap();
    let at = away.0 as usize - 1;
    cluster.send(R1, split("m", R2)).await;
    for key in ["x", "y", "z"] {
        cluster.send(R2, commit(&[key])).await;
    }
    until("the new range has log entries on this node", || log_of(&cluster.disks[at], R2).0 >= 4).await;
    cluster.store(away).shutdown().await;
    cluster.network.forget(away);
    cluster.disks[at] = cluster.disks[at].crashed(false);
    assert_eq!(crate::descriptors(&cluster.disks[at].data).unwrap().len(), 1, "the split is lost");
    for key in ["b", "c"] {
        cluster.send(R1, commit(&[key])).await;
    }
    for (_, store) in cluster.network.all() {
        let group = store.replica(R1).unwrap().group().clone();
        let applied = group.last_applied().unwrap();
        assert_eq!(group.purge(applied.index).await, Ok(Some(applied)));
    }
    let store = cluster.open(away).await;
    let has_all = || store.descriptors().unwrap().len() == 2;
    until("both ranges are here", has_all).await;
    cluster.send(R2, commit(&["w"])).await;
    cluster.converge().await;
    assert_eq!(*store.failure().borrow(), None);
    cluster.network.shutdown().await;
}

/// Otherwise two leaders of different terms could each commit a change of members, by quorums without a common voter.
#[tokio::test(start_paused = true)]
async fn no_member_is_added_before_the_first_entry_of_a_term_is_applied() {
    let cluster = four().await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let rest: Vec<NodeId> = NODES.into_iter().filter(|node| *node != leader).collect();
    for node in &rest {
        let data = &cluster.disks[node.0 as usize - 1].data;
        data.set_capacity(Some(0));
        data.set_reserve(Some(0));
    }
    cluster.network.cut(leader);
    let replicas: Vec<_> = rest.iter().map(|node| cluster.store(*node).replica(R1).unwrap()).collect();
    let leads = |replica: &&Arc<Replica>| matches!(replica.group().leadership(), Leadership::Here(_));
    until("Raft has another leader", || replicas.iter().any(|replica| leads(&replica))).await;
    let next = replicas.iter().find(leads).unwrap();
    assert!(next.incarnation().is_none());
    let voters = [rest[0], rest[1], NEW].into();
    let changing = next.change_voters(&voters);
    let changed = tokio::time::timeout(Duration::from_secs(1), changing).await;
    assert!(matches!(changed, Ok(Err(KvError::Unavailable { .. }))), "{changed:?}");
    assert!(!next.group().members().contains(&NEW));
    cluster.network.shutdown().await;
}

/// The new node is a learner, but is no longer needed as a voter.
#[tokio::test(start_paused = true)]
async fn a_learner_that_is_not_needed_is_removed() {
    let cluster = four().await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    cluster.network.lose_snapshots(true);
    let all = [&NODES[..], &[NEW]].concat();
    let joining = tokio::time::timeout(Duration::from_secs(1), set_voters(&cluster, R1, &all));
    assert!(joining.await.is_err());
    let members = || cluster.store(leader).replica(R1).unwrap().descriptor().unwrap().replicas.len();
    assert_eq!(members(), 4);
    set_voters(&cluster, R1, &NODES).await;
    until("the learner is removed", || members() == 3).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_learns_whether_a_follower_has_applied_a_split() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["z"])).await;
    let late = NODES.into_iter().find(|node| *node != leader).unwrap();
    cluster.network.block_range(late, R1);
    cluster.send(R1, split("m", R2)).await;
    let (store, within) = (cluster.store(leader), Duration::from_millis(300));
    let range = store.descriptor(R1).unwrap();
    assert!(store.wait_until_applied_at(late, &range, within).await.is_err());
    cluster.network.heal();
    store.wait_until_applied_at(late, &range, within * 10).await.unwrap();
    assert!(cluster.store(late).descriptor(R2).is_some());
    cluster.network.shutdown().await;
}

/// The node may have had a replica before its disk was replaced by an older copy.
#[tokio::test(start_paused = true)]
async fn a_replica_that_waits_for_its_first_snapshot_does_not_vote() {
    let cluster = four().await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let new = cluster.store(NEW);
    cluster.network.lose_snapshots(true);
    let voters: Vec<NodeId> = NODES.into_iter().chain([NEW]).collect();
    tokio::select! {
        biased;
        _ = set_voters(&cluster, R1, &voters) => panic!("it got no snapshot"),
        () = until("it has an empty replica", || new.replica(R1).is_some()) => {}
    }
    let term = cluster.store(leader).replica(R1).unwrap().incarnation().unwrap().term();
    let asked = crate::raft::testing::vote_in_transfer(leader, term + 1);
    assert!(!crate::raft::testing::granted(new.receive(R1, asked).await.unwrap()));
    cluster.network.shutdown().await;
}

/// Waits until the range is quiescent, and its followers know it. Returns the leader, a follower, and the other members.
pub(super) async fn quiescent(cluster: &Cluster, group: GroupId) -> (Store, Store, Vec<NodeId>) {
    let (leader, _) = cluster.send(group, commit(&["z"])).await;
    let replica = cluster.store(leader).replica(group).unwrap();
    until("the range is quiescent", || replica.is_quiescent()).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let follower = NODES.into_iter().find(|node| *node != leader).unwrap();
    let rest = NODES.into_iter().filter(|node| *node != follower).collect();
    (cluster.store(leader), cluster.store(follower), rest)
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_removed_from_a_quiescent_range_notices_it() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (_, removed, rest) = quiescent(&cluster, R1).await;
    set_voters(&cluster, R1, &rest).await;
    until("the removed replica has no leader", || removed.leaderless() == [R1]).await;
    // No request waits for one there.
    let begun = tokio::time::Instant::now();
    let answer = removed.send(R1, get("z")).await;
    assert!(matches!(answer, Err(KvError::NotLeader { .. })) && begun.elapsed().is_zero(), "{answer:?}");
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn only_a_removed_replica_stays_without_a_leader_after_a_doubt() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, follower, rest) = quiescent(&cluster, R1).await;
    follower.doubt_leader(R1);
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(follower.is_led(R1) && leader.is_leading(R1));
    cluster.network.block_range(follower.node(), R1);
    set_voters(&cluster, R1, &rest).await;
    cluster.network.heal();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(follower.is_led(R1), "it has missed all messages");
    follower.doubt_leader(R1);
    assert!(!follower.is_led(R1));
    assert_eq!(follower.leaderless(), [R1]);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_removed_replica_that_has_the_keys_of_a_new_one_notices_its_removal() {
    let cluster = Cluster::start(Bugs::default()).await;
    cluster.send(R1, split("m", R2)).await;
    let (_, away, rest) = quiescent(&cluster, R2).await;
    cluster.network.block_range(away.node(), R2);
    set_voters(&cluster, R2, &rest).await;
    // Like most nodes of a larger cluster, it lacks some keys.
    set_voters(&cluster, R1, &rest).await;
    assert_eq!(away.remove(R1, async { true }).await, Ok(true));
    cluster.send(R2, split("t", R3)).await;
    cluster.network.heal();
    assert_eq!(away.leaderless(), []);
    tokio::select! {
        _ = set_voters(&cluster, R3, &NODES) => panic!("the keys are not free"),
        () = until("the old replica has no leader", || away.leaderless() == [R2]) => {}
    }
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_followers_are_gone_is_possibly_outdated() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, ..) = quiescent(&cluster, R1).await;
    leader.doubt_leader(R1);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(leader.possibly_outdated(), []);
    cluster.network.block_range(leader.node(), R1);
    leader.doubt_leader(R1);
    let noticed = until("the leader notices it", || leader.possibly_outdated() == [R1]);
    assert!(tokio::time::timeout(Duration::from_secs(2), noticed).await.is_ok());
    cluster.network.shutdown().await;
}
