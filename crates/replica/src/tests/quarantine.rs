//! A follower that has lost acknowledged log entries: its disk was replaced by an older copy.

use std::time::Duration;

use base::{Key, NodeId, Span};
use proto::{RangeDescriptor, Response};
use storage::keys::{self, NodeState, RangeState};
use storage::{Engine as _, Space};

use super::removal::{NEW, four, quiescent, set_voters, until};
use super::split::{Cluster, NODES, split};
use crate::planted::{Bug, Bugs};
use crate::raft::{Message, Reply};
use crate::testing::{Disks, R1, commit, get};
use crate::{Config, Store};

/// Restarts a node, and replaces its disks meanwhile.
async fn reopen(cluster: &mut Cluster, node: NodeId, replace: impl FnOnce(&mut Disks)) -> Store {
    cluster.store(node).shutdown().await;
    cluster.network.forget(node);
    replace(&mut cluster.disks[node.0 as usize - 1]);
    cluster.open(node).await
}

/// A cluster of three equal replicas, its nodes (the leader, a follower, and the third), and a copy of the follower's
/// disk.
async fn with_copied_disk() -> (Cluster, [NodeId; 3], Disks) {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let followers: Vec<NodeId> = NODES.into_iter().filter(|node| *node != leader).collect();
    let [old, third] = followers[..] else { panic!("three nodes") };
    cluster.converge().await;
    let copy = cluster.disks[old.0 as usize - 1].crashed(false);
    (cluster, [leader, old, third], copy)
}

/// The same cluster after the follower has restarted on the old copy, and the leader has noticed. The stores are those
/// of the leader, the follower and the third node.
async fn with_restored_follower() -> (Cluster, [Store; 3]) {
    let (mut cluster, [leader, old, third], copy) = with_copied_disk().await;
    for key in ["b", "c", "d"] {
        cluster.send(R1, commit(&[key])).await;
    }
    cluster.converge().await;
    let store = reopen(&mut cluster, old, |disks| *disks = copy).await;
    until("the leader notices", || cluster.store(leader).lost_log(R1) == [old].into()).await;
    until("the follower is in quarantine", || store.quarantined() == [R1]).await;
    let stores = [cluster.store(leader), store, cluster.store(third)];
    (cluster, stores)
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_lost_acknowledged_log_is_rebuilt() {
    let (mut cluster, [leader, old, third]) = with_restored_follower().await;
    assert_eq!(leader.behind(R1), [old.node()].into());
    assert_eq!(leader.without_vote_of(old.node(), &[R1]).await, [], "the follower still has a vote");
    // It stays in quarantine after a restart.
    let old = reopen(&mut cluster, old.node(), |disks| *disks = disks.crashed(false)).await;
    assert_eq!(old.quarantined(), [R1]);
    assert!(old.has_quarantined_voter());
    cluster.send(R1, commit(&["e"])).await;

    set_voters(&cluster, R1, &[leader.node(), third.node()]).await;
    let (at, _) = cluster.send(R1, commit(&["f"])).await;
    assert_eq!(cluster.store(at).without_vote_of(old.node(), &[R1]).await, [R1]);
    assert_eq!(old.delete_quarantined(R1).await, Ok(true));
    assert_eq!(old.quarantined(), []);
    set_voters(&cluster, R1, &NODES).await;
    cluster.converge().await;
    until("the new replica keeps up", || cluster.store(at).behind(R1).is_empty()).await;
    let lost = NODES.into_iter().find(|node| *node != at && *node != old.node()).expect("a third");
    cluster.network.cut(lost);
    cluster.send(R1, commit(&["g"])).await;
    assert_eq!(*old.failure().borrow(), None);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_lost_acknowledged_log_gets_no_leadership() {
    let (cluster, [leader, old, third]) = with_restored_follower().await;
    let leadership = || leader.replica(R1).expect("a replica").group().leadership();
    let before = leadership();
    leader.transfer_leadership(R1, old.node()).await;
    assert!(leader.is_leading(R1) && leadership() == before);
    let begun = tokio::time::Instant::now();
    leader
        .transfer_leaderships(|range| {
            [old.node(), third.node()].into_iter().find(|node| range.has_voter(*node))
        })
        .await;
    until("the third node leads", || third.is_leading(R1)).await;
    assert!(begun.elapsed() < Config::default().lease / 2, "{:?}", begun.elapsed());
    cluster.network.shutdown().await;
}

/// The third node lacks the newest entry, which the leader and the restored follower had committed.
#[tokio::test(start_paused = true)]
async fn a_replica_that_lost_acknowledged_log_does_not_vote() {
    let (mut cluster, [leader, old, third], copy) = with_copied_disk().await;
    cluster.network.cut(third);
    cluster.send(R1, commit(&["w"])).await;
    let store = reopen(&mut cluster, old, |disks| *disks = copy).await;
    until("the follower is in quarantine", || store.quarantined() == [R1]).await;
    cluster.network.heal();
    cluster.network.cut(leader);
    tokio::time::sleep(Config::default().lease * 10).await;
    for node in [old, third] {
        let replica = cluster.store(node).replica(R1);
        assert!(replica.is_none_or(|replica| !replica.is_leading()), "{node} lacks an acknowledged write");
    }
    cluster.network.heal();
    let (_, found) = cluster.send(R1, get("w")).await;
    assert!(matches!(found, Response::Get(values) if values[0].is_some()));
    cluster.network.shutdown().await;
}

/// No leader remembers what the follower has acknowledged, but the other nodes know that the node has run since the
/// copy.
#[tokio::test(start_paused = true)]
async fn a_node_on_an_old_disk_quarantines_all_replicas_with_other_voters() {
    let mut cluster = Cluster::start(Bugs::default()).await;
    cluster.send(R1, commit(&["a", "x"])).await;
    cluster.send(R1, split("m", base::GroupId(2))).await;
    cluster.converge().await;
    let (leader, _) = cluster.send(R1, commit(&["b"])).await;
    let old = NODES.into_iter().find(|node| *node != leader).expect("another");
    let store = cluster.store(old);
    assert_eq!(store.quarantine_all().await, Ok(()));
    let both = [R1, base::GroupId(2)];
    assert_eq!(store.quarantined(), both);
    let store = reopen(&mut cluster, old, |disks| *disks = disks.crashed(false)).await;
    assert_eq!(store.quarantined(), both);
    until("the leader learns of the quarantine", || cluster.store(leader).lost_log(R1) == [old].into()).await;
    cluster.network.shutdown().await;
}

/// The copy is older than the replica, so the node has forgotten that it has helped to elect another leader.
#[tokio::test(start_paused = true)]
async fn a_node_on_an_old_disk_gives_a_replaced_leader_no_quorum() {
    let mut cluster = four().await;
    let copy = cluster.disks[3].crashed(false);
    let (first, _) = cluster.send(R1, commit(&["a"])).await;
    let other = NODES.into_iter().find(|node| *node != first).expect("another");
    let replaced = set_voters(&cluster, R1, &[first, other, NEW]).await;
    cluster.send(R1, commit(&["b"])).await;
    cluster.network.cut(first);
    cluster.send(R1, commit(&["w"])).await;
    cluster.network.cut(other);
    let restored = reopen(&mut cluster, NEW, |disks| *disks = copy).await;
    assert_eq!(restored.quarantine_all().await, Ok(()));
    // The node remembers it after a restart.
    let restored = reopen(&mut cluster, NEW, |disks| *disks = disks.crashed(false)).await;
    // The keys of the range become missing while the first message of the leader is handled.
    let span = Span::new(Key::from(&b"m"[..]), Key::from(&b"n"[..]));
    let neighbour =
        RangeDescriptor { id: base::GroupId(9), span, replicas: Vec::new(), generation: 1, raft_group: None };
    let delay = restored.delay_creation(R1, &neighbour).await;
    cluster.network.heal();
    cluster.network.cut(other);
    tokio::time::sleep(Config::default().lease * 2).await;
    drop(delay);
    for _ in 0..20 {
        let read = replaced.send(R1, get("w")).await;
        assert!(read.is_err(), "a replaced leader has answered: {read:?}");
        tokio::time::sleep(Config::default().lease / 2).await;
    }
    assert!(replaced.is_leading(R1) && restored.replica(R1).is_none());

    cluster.network.heal();
    let knows = |node: NodeId| cluster.store(node).lost_log(R1) == [NEW].into();
    until("the replaced leader learns of the later term", || !replaced.is_leading(R1)).await;
    until("the next leader learns of the lost log", || knows(first) || knows(other)).await;
    set_voters(&cluster, R1, &[first, other]).await;
    set_voters(&cluster, R1, &[first, other, NEW]).await;
    cluster.network.cut(other);
    let (_, found) = cluster.send(R1, get("w")).await;
    assert!(matches!(found, Response::Get(values) if values[0].is_some()));
    cluster.network.shutdown().await;
}

/// The copy is older than the replica, and nothing reveals it.
#[tokio::test(start_paused = true)]
async fn an_unnoticed_old_disk_does_not_vote_in_a_range_that_it_got_later() {
    let mut cluster = four().await;
    let copy = cluster.disks[3].crashed(false);
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let late = cluster.store(NODES.into_iter().find(|node| *node != leader).expect("another"));
    set_voters(&cluster, R1, &[leader, late.node(), NEW]).await;
    until("the change is applied", || late.descriptor(R1).is_some_and(|range| range.has_voter(NEW))).await;
    cluster.network.block_range(late.node(), R1);
    cluster.send(R1, commit(&["w"])).await;
    cluster.network.cut(leader);
    reopen(&mut cluster, NEW, |disks| *disks = copy).await;
    cluster.network.unblock_range();
    tokio::time::sleep(Config::default().lease * 10).await;
    assert!(!late.is_leading(R1), "it lacks an acknowledged write");
    cluster.network.shutdown().await;
}

/// After a crash between the two marks, no leader would tell a replica in quarantine of its lost log again.
#[tokio::test(start_paused = true)]
async fn a_lost_log_is_recorded_before_the_quarantine() {
    let (mut cluster, [_, old, _], copy) = with_copied_disk().await;
    cluster.send(R1, commit(&["w"])).await;
    cluster.converge().await;
    *copy.sync_time.lock() = Duration::from_millis(100);
    reopen(&mut cluster, old, |disks| *disks = copy).await;
    let Disks { data, log, .. } = &cluster.disks[old.0 as usize - 1];
    let has_lost_log = || log.get(Space::Log, &keys::node_state_key(NodeState::LostLog)) != Ok(None);
    let is_marked =
        || data.get(Space::Local, &keys::range_state_key(R1, RangeState::Quarantined)) != Ok(None);
    until("the lost log is recorded", has_lost_log).await;
    assert!(!is_marked(), "that record is not synced yet");
    until("the quarantine is recorded", is_marked).await;
    cluster.network.shutdown().await;
}

/// A node on an old disk refuses a range only if this answer lists it as a voter.
#[tokio::test(start_paused = true)]
async fn a_leader_lists_a_new_voter_before_the_change_is_applied() {
    let cluster = four().await;
    let leader = cluster.store(cluster.send(R1, commit(&["a"])).await.0);
    let replica = leader.replica(R1).expect("a replica");
    let has_vote = |range: RangeDescriptor| range.has_voter(NEW);
    cluster.network.delay(Duration::from_millis(50));
    let asking = async {
        until("the new node counts in quorums", || replica.group().all_voters().contains(&NEW)).await;
        assert!(!has_vote(replica.descriptor().unwrap()), "the change is not applied yet");
        leader.receive(R1, Message::which(NEW)).await.and_then(Reply::into_range).expect("an answer")
    };
    let voters = [NODES[0], NODES[1], NODES[2], NEW];
    let (_, answer) = tokio::join!(set_voters(&cluster, R1, &voters), asking);
    assert!(has_vote(answer));
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_only_replica_of_a_range_is_never_quarantined() {
    let disks = Disks::default();
    let store = crate::testing::Setup::default().open(&disks).await;
    assert_eq!(store.quarantine_all().await, Ok(()));
    assert_eq!(store.quarantined(), []);
    crate::testing::increment(&store).await.expect("the range is served");
    let mark = keys::range_state_key(R1, RangeState::Quarantined);
    assert!(disks.data.dump(Space::Local).iter().all(|(key, _)| key[..] != mark[..]));
    store.shutdown().await;
}

/// The follower answers, but its disk is full.
#[tokio::test(start_paused = true)]
async fn a_follower_that_does_not_keep_up_is_reported() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let slow = NODES.into_iter().find(|node| *node != leader).expect("another");
    let disks = &cluster.disks[slow.0 as usize - 1];
    let (leader, beats) = (cluster.store(leader), Config::default().beat * 3);
    tokio::time::sleep(beats).await;
    assert_eq!(leader.behind(R1), [].into());
    for full in [&disks.log, &disks.data] {
        full.set_capacity(Some(0));
        full.set_reserve(Some(0));
        for n in 0..20 {
            leader.send(R1, commit(&[&format!("{n}")])).await.expect("the other nodes have free space");
        }
        tokio::time::sleep(beats).await;
        assert_eq!(leader.behind(R1), [slow].into());
        full.set_capacity(None);
        until("the follower keeps up again", || leader.behind(R1).is_empty()).await;
    }
    cluster.network.shutdown().await;
}

/// Waits until one of the nodes leads [`R1`], for much less time than a quiescent leader may be silent.
async fn gets_a_leader(cluster: &Cluster) -> bool {
    let elected = until("a node leads", || NODES.iter().any(|node| cluster.store(*node).is_leading(R1)));
    tokio::time::timeout(Duration::from_secs(5), elected).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn a_quiescent_leader_in_quarantine_is_replaced() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, ..) = quiescent(&cluster, R1).await;
    assert_eq!(leader.quarantine_all().await, Ok(()));
    assert!(gets_a_leader(&cluster).await);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn one_follower_that_misses_a_quiescent_leader_gets_the_vote_of_the_other() {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, follower, _) = quiescent(&cluster, R1).await;
    // The followers do not learn of the quarantine.
    cluster.network.block_range(leader.node(), R1);
    assert_eq!(leader.quarantine_all().await, Ok(()));
    assert!(!gets_a_leader(&cluster).await);
    follower.doubt_leader(R1);
    assert!(gets_a_leader(&cluster).await);
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn t6_a_replica_that_leaves_out_an_entry_is_quarantined_and_its_node_goes_on() {
    base::invariant::enforce();
    let bugs = Bugs::planted(Bug::SkipEntry);
    let cluster = Cluster::start_with(bugs, (1 << 20, 1 << 24)).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    cluster.send(R1, commit(&["b"])).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    for (node, store) in cluster.network.all() {
        assert_eq!(store.quarantined() == [R1], node != leader, "{node}");
        assert_eq!(*store.failure().borrow(), None);
    }
    cluster.network.shutdown().await;
}
