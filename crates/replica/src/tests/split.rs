//! New ranges after splits: they are served at once where their parent was led, recovered after a restart, and equal
//! on every replica.

use std::time::Duration;

use base::env::Blocking;
use base::{GroupId, Key, NodeId, ProcessId, Timestamp, TxnId};
use futures::future::join_all;
use proto::{
    KvError, LockOptions, LockRequest, LockStrength, LockWait, Request, Response, SplitRequest, TxnRef,
};
use storage::Space;

use super::removal::until;
use super::three::TestNetwork;
use crate::Store;
use crate::config::Config;
use crate::pending_splits::PERSIST_AFTER;
use crate::planted::{Bug, Bugs};
use crate::replica::Status;
use crate::testing::{self, Disks, MAX_OFFSET, R1, Setup, commit, get};

const R2: GroupId = GroupId(2);

pub(super) fn split(at: &str, child: GroupId) -> Request {
    Request::Split(SplitRequest { at: Key::from(at.as_bytes()), child })
}

fn is_there(answer: Result<Response, KvError>) -> bool {
    match answer {
        Ok(Response::Get(values)) => values[0].is_some(),
        other => panic!("{other:?}"),
    }
}

// -- one voter -----------------------------------------------------------------------------------------------

async fn the_child_serves_its_keys(blocking: Blocking) {
    let disks = Disks::default();
    let setup = Setup { real: true, blocking, ..Setup::default() };
    let store = setup.open(&disks).await;
    store.send(R1, commit(&["a", "x"])).await.unwrap();
    store.send(R1, split("m", R2)).await.unwrap();
    let gone = store.send(R1, get("x")).await;
    let Err(KvError::RangeChanged { newer }) = gone else { panic!("{gone:?}") };
    assert_eq!(newer, store.descriptors().unwrap(), "the parent returns both descriptors");
    assert!(is_there(store.send(R2, get("x")).await));
    assert!(is_there(store.send(R1, get("a")).await));
    store.send(R2, commit(&["y"])).await.unwrap();
    store.shutdown().await;
    for survives in [true, false] {
        let disks = disks.crashed(survives);
        let store = setup.open(&disks).await;
        assert_eq!(store.descriptors().unwrap().len(), 2);
        assert!(is_there(store.send(R2, get("y")).await));
        store.send(R2, commit(&["z"])).await.unwrap();
        store.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_child_serves_its_keys_in_one_thread() {
    the_child_serves_its_keys(Blocking::Inline).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_child_serves_its_keys_in_many_threads() {
    the_child_serves_its_keys(Blocking::Pool).await;
}

/// T7: the child uses the mark of the parent's leaseholder, so it need not wait for the clock.
#[tokio::test(start_paused = true)]
async fn writes_continue_at_once_after_a_split() {
    let store = Setup { real: true, ..Setup::default() }.open(&Disks::default()).await;
    store.send(R1, commit(&["x"])).await.unwrap();
    let begun = tokio::time::Instant::now();
    store.send(R1, split("m", R2)).await.unwrap();
    store.send(R2, commit(&["x"])).await.unwrap();
    assert!(begun.elapsed() < MAX_OFFSET / 10, "{:?}", begun.elapsed());
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn many_ranges_are_recovered_after_a_crash() {
    let disks = Disks::default();
    let setup = Setup { real: true, ..Setup::default() };
    let store = setup.open(&disks).await;
    store.send(R1, commit(&["k"])).await.unwrap();
    let key = |n: u64| format!("k/{n:03}");
    for n in (1..=60).rev() {
        store.send(R1, split(&key(n), GroupId(n + 1))).await.unwrap();
    }
    let at = |n: u64| (GroupId(n + 1), key(n));
    let writing = (1..=60).map(at).map(|(range, key)| {
        let store = store.clone();
        async move { store.send(range, commit(&[&key])).await }
    });
    assert!(join_all(writing).await.iter().all(Result::is_ok));
    store.shutdown().await;
    let store = setup.open(&disks.crashed(false)).await;
    assert_eq!(store.descriptors().unwrap().len(), 61);
    for (range, key) in (1..=60).map(at) {
        assert!(is_there(store.send(range, get(&key)).await), "{key}");
    }
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn new_ranges_are_durable_soon_after_their_split() {
    let disks = Disks::default();
    let store = Setup { real: true, ..Setup::default() }.open(&disks).await;
    let durable = || crate::descriptors(&disks.crashed(false).data).unwrap().len();
    for (n, at) in (2..).zip(["x", "p", "g"]) {
        store.send(R1, split(at, GroupId(n))).await.unwrap();
        tokio::time::sleep(PERSIST_AFTER / 4).await;
    }
    assert_eq!(durable(), 1, "a flush for each split would cost too much");
    tokio::time::sleep(PERSIST_AFTER).await;
    assert_eq!(durable(), 4);
    store.shutdown().await;
}

// -- three voters --------------------------------------------------------------------------------------------

pub(super) struct Cluster {
    pub(super) network: TestNetwork,
    pub(super) disks: Vec<Disks>,
    /// `log_bytes_max` and `log_bytes_flush`.
    log_bytes: (u64, u64),
    bugs: Bugs,
    /// In bytes per second, for the nodes that are opened from now on.
    pub(super) snapshot_rate: u64,
    /// The same for [`Config::log_bytes_kept`].
    pub(super) log_bytes_kept: u64,
}

pub(super) const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

impl Cluster {
    pub(super) async fn start(bugs: Bugs) -> Cluster {
        let Config { log_bytes_max, log_bytes_flush, .. } = Config::default();
        Cluster::start_with(bugs, (log_bytes_max, log_bytes_flush)).await
    }

    pub(super) async fn start_with(bugs: Bugs, log_bytes: (u64, u64)) -> Cluster {
        let disks = NODES.map(|_| Disks::default()).to_vec();
        let (network, log_bytes_kept) = (TestNetwork::default(), Config::default().log_bytes_kept);
        let cluster = Cluster { network, disks, log_bytes, bugs, snapshot_rate: 0, log_bytes_kept };
        for node in NODES {
            cluster.open(node).await;
        }
        cluster
    }

    pub(super) async fn open(&self, node: NodeId) -> Store {
        let mut setup = Setup { real: true, bugs: self.bugs.clone(), ..self.network.setup(node) };
        setup.config.snapshot_bytes_per_second = self.snapshot_rate;
        (setup.config.log_bytes_max, setup.config.log_bytes_flush) = self.log_bytes;
        setup.config.log_bytes_kept = self.log_bytes_kept;
        self.network.open_as(setup, &self.disks[node.0 as usize - 1]).await
    }

    /// Sends a request to the leader of a range. Retries until there is one.
    pub(super) async fn send(&self, group: GroupId, request: Request) -> (NodeId, Response) {
        for _ in 0..400 {
            for (node, store) in self.network.all() {
                match store.send(group, request.clone()).await {
                    Ok(answer) => return (node, answer),
                    Err(
                        KvError::NotLeader { .. }
                        | KvError::Unavailable { .. }
                        | KvError::Unknown(_)
                        | KvError::RangeChanged { .. },
                    ) => {}
                    Err(e) => panic!("{e}"),
                }
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        panic!("{group} has no leader");
    }

    pub(super) fn store(&self, node: NodeId) -> Store {
        self.network.all().into_iter().find(|(id, _)| *id == node).expect("the node is connected").1
    }

    /// Waits until all nodes have the same versions.
    pub(super) async fn converge(&self) {
        for _ in 0..400 {
            let all: Vec<_> = self.disks.iter().map(|disks| disks.data.dump(Space::Mvcc)).collect();
            if all.windows(2).all(|pair| pair[0] == pair[1]) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(25)).await;
        }
        panic!("the replicas differ");
    }
}

#[tokio::test(start_paused = true)]
async fn three_replicas_apply_the_same_split_and_the_parents_leader_leads_the_child() {
    let cluster = Cluster::start(Bugs::default()).await;
    cluster.send(R1, commit(&["a", "x"])).await;
    let (leader, _) = cluster.send(R1, split("m", R2)).await;
    let begun = tokio::time::Instant::now();
    let (first, _) = cluster.send(R2, commit(&["y"])).await;
    assert_eq!(first, leader);
    assert!(begun.elapsed() < MAX_OFFSET, "{:?}", begun.elapsed());
    cluster.send(R1, commit(&["b"])).await;
    cluster.converge().await;
    for (node, store) in cluster.network.all() {
        assert_eq!(store.descriptors().unwrap().len(), 2, "{node}");
    }
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn all_killed_at_once_around_a_split_lose_nothing_acknowledged() {
    let mut cluster = Cluster::start(Bugs::default()).await;
    cluster.send(R1, commit(&["a", "x"])).await;
    cluster.send(R1, split("m", R2)).await;
    cluster.send(R2, commit(&["y"])).await;
    let after: Vec<Disks> = cluster.disks.iter().map(|disks| disks.crashed(false)).collect();
    cluster.network.shutdown().await;
    cluster.disks = after;
    for node in NODES {
        cluster.open(node).await;
    }
    assert!(is_there(Ok(cluster.send(R2, get("y")).await.1)));
    cluster.send(R2, commit(&["z"])).await;
    cluster.converge().await;
    cluster.network.shutdown().await;
}

/// A replica that was away during the split catches up when it is back: from the log, or, for the child alone, from a
/// snapshot.
#[tokio::test(start_paused = true)]
async fn a_replica_that_was_away_catches_up_with_both() {
    for purge_child in [false, true] {
        let mut cluster = Cluster::start(Bugs::default()).await;
        let (leader, _) = cluster.send(R1, commit(&["a", "x"])).await;
        let away = NODES.into_iter().find(|node| *node != leader).unwrap();
        let at = away.0 as usize - 1;
        cluster.store(away).shutdown().await;
        cluster.network.forget(away);
        cluster.disks[at] = cluster.disks[at].crashed(false);
        cluster.send(R1, split("m", R2)).await;
        for n in 0..5 {
            cluster.send(R2, commit(&[&format!("y/{n}")])).await;
        }
        if purge_child {
            for (_, store) in cluster.network.all() {
                let group = store.replica(R2).unwrap().group().clone();
                let applied = group.last_applied().unwrap();
                assert_eq!(group.purge(applied.index).await, Ok(Some(applied)));
            }
        }
        cluster.open(away).await;
        cluster.send(R2, commit(&["z"])).await;
        cluster.converge().await;
        assert_eq!(cluster.store(away).descriptors().unwrap().len(), 2);
        cluster.network.shutdown().await;
    }
}

const SPLITS: u64 = 40;

/// A transaction keeps its row locks when the leadership of the range is transferred.
#[tokio::test(start_paused = true)]
async fn row_locks_survive_a_leadership_transfer() {
    let cluster = Cluster::start(Bugs::default()).await;
    let lock = |id| {
        let (coordinator, process) = (NodeId(1), ProcessId(1));
        let txn = TxnRef { id: TxnId(id), age: Timestamp::ZERO, coordinator, process };
        let lock = LockOptions::new(LockStrength::Update, LockWait::NoWait);
        Request::Lock(LockRequest { txn, keys: vec![Key::from(&b"a"[..])], lock })
    };
    let (leader, _) = cluster.send(R1, lock(1)).await;
    let target = NODES.into_iter().find(|node| *node != leader).unwrap();
    cluster.store(leader).transfer_leaderships(|_| Some(target)).await;
    assert_eq!(cluster.send(R1, get("a")).await.0, target);
    let refused = cluster.store(target).send(R1, lock(2)).await;
    assert!(matches!(refused, Err(KvError::LockNotAvailable { holder: TxnId(1), .. })), "{refused:?}");
    cluster.store(target).send(R1, lock(1)).await.unwrap();
    cluster.network.shutdown().await;
}

/// When a node loses power.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PowerLoss {
    BeforeTheSplits,
    AfterTheSplits,
}

/// Each range is split off from the previous one, and one node comes back long afterwards.
async fn is_soon_back(power_loss: PowerLoss) {
    let mut cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a"])).await;
    let away = NODES.into_iter().find(|node| *node != leader).unwrap();
    for now in [PowerLoss::BeforeTheSplits, PowerLoss::AfterTheSplits] {
        if now == PowerLoss::AfterTheSplits {
            for n in 1..=SPLITS {
                cluster.send(GroupId(n), split(&format!("k/{n:03}"), GroupId(n + 1))).await;
            }
            tokio::time::sleep(Duration::from_secs(30)).await;
        }
        if now == power_loss {
            let at = away.0 as usize - 1;
            cluster.store(away).shutdown().await;
            cluster.network.forget(away);
            cluster.disks[at] = cluster.disks[at].crashed(false);
        }
    }
    cluster.open(away).await;
    for (_, store) in cluster.network.all() {
        store.found(away).await;
    }
    let begun = tokio::time::Instant::now();
    while cluster.store(away).descriptors().unwrap().len() as u64 <= SPLITS {
        let there = cluster.store(away).descriptors().unwrap().len();
        assert!(begun.elapsed() < Duration::from_secs(3), "{there} ranges");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    cluster.network.shutdown().await;
}

/// The leaders now retry only seldom to reach the node.
#[tokio::test(start_paused = true)]
async fn a_replica_that_was_away_for_many_splits_is_soon_back() {
    is_soon_back(PowerLoss::BeforeTheSplits).await;
}

/// Its log is complete and has to be applied again. Idle ranges do not tell the commit index.
#[tokio::test(start_paused = true)]
async fn many_splits_are_soon_applied_again() {
    is_soon_back(PowerLoss::AfterTheSplits).await;
}

/// The split is in a part of the log that was purged: the parent gets a snapshot, and the child is missing.
#[tokio::test(start_paused = true)]
async fn a_replica_whose_snapshot_skipped_a_split_gets_the_child_as_well() {
    let mut cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a", "x"])).await;
    let away = NODES.into_iter().find(|node| *node != leader).unwrap();
    let at = away.0 as usize - 1;
    cluster.store(away).shutdown().await;
    cluster.network.forget(away);
    cluster.disks[at] = cluster.disks[at].crashed(true);
    cluster.send(R1, split("m", R2)).await;
    cluster.send(R1, split("f", GroupId(3))).await;
    for (range, key) in [(R1, "a"), (GroupId(3), "g"), (R2, "y")] {
        cluster.send(range, commit(&[key])).await;
    }
    for (_, store) in cluster.network.all() {
        let group = store.replica(R1).unwrap().group().clone();
        let applied = group.last_applied().unwrap();
        assert_eq!(group.purge(applied.index).await, Ok(Some(applied)));
    }
    cluster.open(away).await;
    cluster.converge().await;
    let ranges = cluster.store(leader).descriptors().unwrap();
    for _ in 0..100 {
        if cluster.store(away).descriptors().unwrap() == ranges {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(cluster.store(away).descriptors().unwrap(), ranges);
    for (range, key) in [(R1, "b"), (GroupId(3), "h"), (R2, "z")] {
        cluster.send(range, commit(&[key])).await;
    }
    cluster.converge().await;
    cluster.network.shutdown().await;
}

/// One node skips a split, and gets no message of the child until the leader of the child is lost. Returns that node and
/// the remaining one.
async fn with_skipped_child() -> (Cluster, Store, Store) {
    let cluster = Cluster::start(Bugs::default()).await;
    let (leader, _) = cluster.send(R1, commit(&["a", "x"])).await;
    let away = NODES.into_iter().find(|node| *node != leader).unwrap();
    cluster.store(away).shutdown().await;
    cluster.network.forget(away);
    cluster.send(R1, split("m", R2)).await;
    cluster.send(R1, commit(&["b"])).await;
    let (leader, _) = cluster.send(R2, commit(&["y"])).await;
    for (_, store) in cluster.network.all() {
        let group = store.replica(R1).unwrap().group().clone();
        let applied = group.last_applied().unwrap();
        assert_eq!(group.purge(applied.index).await, Ok(Some(applied)));
    }
    cluster.network.block_range(away, R2);
    let store = cluster.open(away).await;
    until("the split is skipped", || store.descriptors().unwrap()[0].span.end.as_bytes() == b"m").await;
    cluster.network.cut(leader);
    let third = cluster.store(NODES.into_iter().find(|node| ![leader, away].contains(node)).unwrap());
    (cluster, store, third)
}

#[tokio::test(start_paused = true)]
async fn a_node_that_skipped_a_split_helps_to_elect_a_leader_of_the_child() {
    let (cluster, _, _) = with_skipped_child().await;
    cluster.network.unblock_range();
    assert!(is_there(Ok(cluster.send(R2, get("y")).await.1)));
    cluster.send(R2, commit(&["z"])).await;
    cluster.network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_skipped_a_split_still_votes_after_the_parent_has_moved() {
    let (cluster, skipped, _) = with_skipped_child().await;
    assert_eq!(skipped.remove(R1, async { true }).await, Ok(true));
    cluster.network.unblock_range();
    assert!(is_there(Ok(cluster.send(R2, get("y")).await.1)));
    cluster.network.shutdown().await;
}

/// After the copy was made, the node may have acknowledged entries of the child.
#[tokio::test(start_paused = true)]
async fn an_old_disk_that_skipped_a_split_does_not_vote_in_the_child() {
    let (cluster, skipped, third) = with_skipped_child().await;
    assert_eq!(skipped.quarantine_all().await, Ok(()));
    cluster.network.unblock_range();
    tokio::time::sleep(Config::default().lease * 10).await;
    assert!(skipped.replica(R2).is_none() && !third.is_leading(R2));
    cluster.network.shutdown().await;
}

/// Whether a later leader of a child writes only above the timestamps that the first leader may have read. The later
/// leader led the parent at the split, and still has the handoff state for the child.
async fn a_later_leader_remembers_the_first(bugs: Bugs) -> bool {
    let cluster = Cluster::start(bugs).await;
    let (parent, _) = cluster.send(R1, commit(&["a", "x"])).await;
    // The parent's leader cannot win the first election of the child.
    cluster.network.block_range(parent, R2);
    assert_eq!(cluster.send(R1, split("m", R2)).await.0, parent);
    let (first, _) = cluster.send(R2, commit(&["y"])).await;
    assert_ne!(first, parent);
    let read_ts = testing::now();
    cluster.network.heal();
    let lease = Config::default().lease;
    for _ in 0..40 {
        let (leader, _) = cluster.send(R2, commit(&["z"])).await;
        if leader == parent {
            let status = cluster.store(parent).replica(R2).unwrap().status();
            let mark = match &*status.borrow() {
                Status::Leading(incarnation) => incarnation.low_water_mark(),
                _ => panic!("it leads"),
            };
            cluster.network.shutdown().await;
            return mark >= read_ts;
        }
        cluster.network.cut(leader);
        tokio::time::sleep(lease * 2).await;
        cluster.send(R2, commit(&["z"])).await;
        cluster.network.heal();
        tokio::time::sleep(lease).await;
    }
    panic!("{parent} never leads the child");
}

#[tokio::test(start_paused = true)]
async fn t7_only_the_first_leader_of_a_child_uses_the_handoff_state() {
    assert!(a_later_leader_remembers_the_first(Bugs::default()).await);
}

#[tokio::test(start_paused = true)]
async fn planted_late_use_of_the_handoff_state_is_found() {
    assert!(!a_later_leader_remembers_the_first(Bugs::planted(Bug::InheritAfterOthers)).await);
}
