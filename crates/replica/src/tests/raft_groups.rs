//! Ranges that share a Raft group, on three nodes (docs/internals/raft-groups.md). `merge` has the faults during a join.

use std::time::Duration;

use base::{GroupId, Key, NodeId, Span};
use proto::{
    KvError, LeaveRequest, LockOptions, LockRequest, LockStrength, LockWait, Merge, MergeRequest,
    RangeDescriptor, Request, Response,
};
use storage::{Engine as _, Space};

use super::merge::{LONG_LOGS, SHORT_LOGS, other_than};
use super::removal::{set_voters, until};
use super::split::{Cluster, NODES, split};
use crate::checksum::{self, Position};
use crate::planted::{Bug, Bugs};
use crate::testing::{R1, commit, get, now};

/// The ranges after the first one, by their first keys. Each has the row of that key.
const G: GroupId = GroupId(2);
const M: GroupId = GroupId(3);
const P: GroupId = GroupId(4);
const T: GroupId = GroupId(5);

fn key(text: &str) -> Key {
    Key::from(text.as_bytes())
}

/// Each span has two letters. A dot stands for the end of all keys.
fn leave(spans: &str, child: u64) -> Request {
    let end = |letter: &str| if letter == "." { Key::MAX } else { key(letter) };
    let spans = spans.split(' ').map(|span| Span::new(key(&span[..1]), end(&span[1..]))).collect();
    Request::Leave(LeaveRequest { spans, child: GroupId(child) })
}

impl Cluster {
    /// Five ranges, and their leader.
    async fn with_five_ranges(bugs: Bugs, log_bytes: (u64, u64)) -> (Cluster, NodeId) {
        let cluster = Cluster::start_with(bugs, log_bytes).await;
        let (leader, _) = cluster.send(R1, commit(&["a", "g", "m", "p", "t"])).await;
        for (at, child) in [("t", T), ("p", P), ("m", M), ("g", G)] {
            cluster.send(R1, split(at, child)).await;
            cluster.send(child, commit(&[at])).await;
        }
        (cluster, leader)
    }

    /// The nodes of their voters confirm it.
    async fn join(&self, leader: NodeId, host: GroupId, guest: GroupId) {
        let store = self.store(leader);
        store.wait_until_led(guest).await;
        let sides = (store.descriptor(host).unwrap(), store.descriptor(guest).unwrap());
        let ready = async |merge: Merge, frozen| {
            let stores: Vec<_> = merge.left.voters().map(|node| self.store(node)).collect();
            let answers = stores.iter().map(|store| store.is_ready_to_merge(&merge, frozen));
            !futures::future::join_all(answers).await.contains(&false)
        };
        store.unite(sides, true, ready).await.unwrap();
    }

    /// M joins G. The follower confirms that, and then hears no more of G.
    async fn join_without(&self, leader: NodeId, follower: NodeId) {
        let store = self.store(leader);
        let (left, right) = (store.descriptor(G).unwrap(), store.descriptor(M).unwrap());
        let merge = Box::new(Merge { left, right, begun: now(), is_join: true });
        let frozen = self.send(M, Request::Merge(MergeRequest::Freeze(merge.clone()))).await.1;
        let Response::Frozen(mark) = frozen else { panic!("not frozen") };
        assert!(self.all_ready(&merge, true).await);
        self.network.block_range(follower, G);
        self.send(G, Request::Merge(MergeRequest::Commit(merge, mark))).await;
    }

    /// Writes until the leader has given up the log for a follower that does not answer.
    async fn outrun(&self, group: GroupId, prefix: &str) {
        for n in 0..200 {
            self.send(group, commit(&[&format!("{prefix}{n}")])).await;
        }
        tokio::time::sleep(Duration::from_secs(120)).await;
    }

    /// Whether a node gets the same ranges and rows as another one within a minute.
    async fn catches_up(&self, node: NodeId, with: NodeId) -> bool {
        let state = |node: NodeId| {
            (self.store(node).descriptors().unwrap(), self.disks[node.0 as usize - 1].data.dump(Space::Mvcc))
        };
        for _ in 0..600 {
            if state(node) == state(with) {
                return true;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        false
    }

    /// The id of each range on a node, and that of its group.
    fn ranges_on(&self, node: NodeId) -> Vec<(u64, u64)> {
        let ranges = self.store(node).descriptors_in(&Span::all()).unwrap();
        ranges.iter().map(|range| (range.range_id().0, range.id.0)).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn one_entry_commits_in_ranges_that_are_no_neighbours() {
    let (mut cluster, leader) = Cluster::with_five_ranges(Bugs::default(), LONG_LOGS).await;
    cluster.join(leader, T, G).await;
    let store = cluster.store(leader);
    let before = store.applied(T).unwrap();
    store.send(T, commit(&["h", "u"])).await.unwrap();
    assert_eq!(store.applied(T), Some(before + 1));
    assert!(matches!(store.send(T, commit(&["h", "n", "u"])).await, Err(KvError::RangeChanged { .. })));
    assert_eq!(store.ranges_of_keys(&["a", "h", "n", "u"].map(key)), [R1, T, M, T].map(Some));
    cluster.crash(&NODES).await;
    assert!(matches!(cluster.send(T, get("h")).await.1, Response::Get(found) if found[0].is_some()));
    for node in NODES {
        until("the join is applied", || cluster.ranges_on(node) == [(1, 1), (2, 5), (3, 3), (4, 4), (5, 5)])
            .await;
    }
    cluster.network.shutdown().await;
}

/// RG1, RG5.
#[tokio::test(start_paused = true)]
async fn a_guest_leaves_with_its_locks_and_reads_and_the_home_range_stays() {
    let (cluster, leader) = Cluster::with_five_ranges(Bugs::default(), LONG_LOGS).await;
    let store = cluster.store(leader);
    cluster.send(G, Request::Merge(MergeRequest::Allow(key("g"), true))).await;
    cluster.join(leader, P, G).await;
    cluster.join(leader, P, T).await;
    let lock = |row: &str| {
        let Request::Commit(proto::CommitRequest { txn, .. }) = commit(&[]) else { panic!("not a commit") };
        let lock = LockOptions::new(LockStrength::Update, LockWait::NoWait);
        Request::Lock(LockRequest { txn, keys: vec![key(row)], lock })
    };
    for row in ["g", "t"] {
        store.send(P, lock(row)).await.unwrap();
    }
    let write = commit(&["h"]);
    tokio::time::sleep(Duration::from_millis(500)).await;
    let read_ts = now();
    store.send(P, get("h")).await.unwrap();
    for (spans, child) in [("pt", 6), ("gn", 7), ("gm", 8)] {
        store.send(P, leave(spans, child)).await.unwrap();
    }
    assert!(matches!(cluster.send(GroupId(8), write).await.1, Response::Committed(at) if at > read_ts));
    for (group, row) in [(GroupId(8), "g"), (P, "t")] {
        assert!(matches!(store.send(group, lock(row)).await, Err(KvError::LockNotAvailable { .. })), "{row}");
    }
    // A split takes only the rest of its range.
    cluster.send(P, split("r", GroupId(9))).await;
    assert_eq!(cluster.ranges_on(leader), [(1, 1), (8, 8), (3, 3), (4, 4), (9, 9), (5, 4)]);
    assert_eq!([8, 9].map(|id| store.is_mergeable(GroupId(id)).unwrap()), [true, false]);
    cluster.network.shutdown().await;
}

/// A follower gets the leave by its log, or by the snapshots of both groups (RG8).
#[tokio::test(start_paused = true)]
async fn the_same_part_of_several_ranges_leaves_with_one_entry() {
    for is_outrun in [false, true] {
        let (cluster, leader) = Cluster::with_five_ranges(Bugs::default(), SHORT_LOGS).await;
        let (store, follower, child) = (cluster.store(leader), other_than(leader), GroupId(10));
        cluster.join(leader, G, P).await;
        cluster.send(G, commit(&["h", "j", "q", "s"])).await;
        assert!(cluster.catches_up(follower, leader).await);
        if is_outrun {
            cluster.network.block_range(follower, G);
        }
        let before = store.applied(G).unwrap();
        store.send(G, leave("hi qr", child.0)).await.unwrap();
        assert_eq!(store.applied(G), Some(before + 1));
        cluster.send(child, commit(&["h1", "q1"])).await;
        assert!(matches!(store.send(G, commit(&["g", "q"])).await, Err(KvError::RangeChanged { .. })));
        cluster.outrun(G, "s").await;
        cluster.network.heal();
        cluster.send(G, commit(&["j"])).await;
        cluster.send(child, commit(&["q"])).await;
        assert!(cluster.catches_up(follower, leader).await);
        for node in [leader, follower] {
            let ranges = [(1, 1), (2, 2), (10, 10), (11, 2), (3, 3), (4, 2), (13, 10), (12, 2), (5, 5)];
            assert_eq!(cluster.ranges_on(node), ranges);
            let groups = cluster.store(node).ranges_of_keys(&["h", "j", "q", "s"].map(key));
            assert_eq!(groups, [child, G, child, G].map(Some));
        }
        assert!(store.is_mergeable(child).unwrap());
        cluster.network.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_snapshot_goes_on_after_a_broken_connection() {
    let (mut cluster, leader) = Cluster::with_five_ranges(Bugs::default(), SHORT_LOGS).await;
    cluster.join(leader, G, P).await;
    cluster.snapshot_rate = 100_000;
    cluster.crash(&NODES).await;
    let (leader, _) = cluster.send(G, commit(&["g"])).await;
    let (store, follower) = (cluster.store(leader), other_than(leader));
    cluster.network.block_range(follower, G);
    cluster.outrun(G, &"q".repeat(30_000)).await;
    cluster.network.heal();
    cluster.send(G, commit(&["g"])).await;
    let sent = || store.snapshots_sent().first().map(|progress| (progress.began, progress.bytes));
    let half_sent = async {
        while sent().is_none_or(|(_, bytes)| bytes < 3_000_000) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), half_sent).await.unwrap();
    let (began, _) = sent().unwrap();
    cluster.network.block_range(follower, G);
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(sent().map(|(began, _)| began), Some(began));
    cluster.network.heal();
    assert!(cluster.catches_up(follower, leader).await);
    cluster.network.shutdown().await;
}

/// RG3: a follower has frozen two ranges for a join. It misses the join, and the leave of their home range.
#[tokio::test(start_paused = true)]
async fn a_snapshot_can_skip_a_join_and_a_leave() {
    async fn catches_up(bugs: Bugs) -> bool {
        let (cluster, leader) = Cluster::with_five_ranges(bugs, SHORT_LOGS).await;
        let follower = other_than(leader);
        cluster.join(leader, M, T).await;
        cluster.join_without(leader, follower).await;
        cluster.send(G, leave("mp", 6)).await;
        cluster.outrun(G, "u").await;
        cluster.network.heal();
        cluster.send(G, commit(&["g"])).await;
        cluster.send(GroupId(6), commit(&["m"])).await;
        let has_caught_up = cluster.catches_up(follower, leader).await;
        assert!(!has_caught_up || cluster.ranges_on(follower) == [(1, 1), (2, 2), (6, 6), (4, 4), (5, 2)]);
        cluster.network.shutdown().await;
        has_caught_up
    }
    assert!(catches_up(Bugs::default()).await);
    assert!(!catches_up(Bugs::planted(Bug::SnapshotNeedsHomeKey)).await);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_missed_a_join_and_a_leave_votes_in_the_child() {
    let (cluster, leader) = Cluster::with_five_ranges(Bugs::default(), SHORT_LOGS).await;
    let (follower, child) = (other_than(leader), GroupId(10));
    cluster.join_without(leader, follower).await;
    // The follower has these keys in two replicas.
    cluster.send(G, leave("hi mn", child.0)).await;
    cluster.outrun(G, "j").await;
    cluster.network.cut(leader);
    cluster.network.unblock_range();
    cluster.send(G, commit(&["j"])).await;
    assert!(matches!(cluster.send(child, get("m")).await.1, Response::Get(found) if found[0].is_some()));
    cluster.send(child, commit(&["h", "m"])).await;
    cluster.network.shutdown().await;
}

/// RG5: the nodes still have what is left of the guest's former group, and one has its vote and its log.
#[tokio::test(start_paused = true)]
async fn a_guest_that_leaves_meets_nothing_of_its_former_group() {
    async fn serves() -> bool {
        let (cluster, leader) = Cluster::with_five_ranges(Bugs::default(), LONG_LOGS).await;
        cluster.join_without(leader, other_than(leader)).await;
        let Response::Split(sides) = cluster.send(G, leave("mp", 6)).await.1 else { panic!("no leave") };
        tokio::time::sleep(Duration::from_secs(30)).await;
        let mut serves = false;
        for node in NODES {
            serves |= cluster.store(node).send(sides[1].id, commit(&["n"])).await.is_ok();
        }
        cluster.network.shutdown().await;
        serves
    }
    assert!(serves().await);
    let _planted = range::planted::plant(range::planted::Bug::LeaveKeepsItsId);
    assert!(!serves().await);
}

#[tokio::test(start_paused = true)]
async fn each_guest_adds_to_the_log_that_is_kept() {
    let (mut cluster, leader) = Cluster::with_five_ranges(Bugs::default(), LONG_LOGS).await;
    cluster.join(leader, G, P).await;
    cluster.log_bytes_kept = 100_000;
    cluster.crash(&NODES).await;
    let keeps_more = async |group: GroupId, letter: &str| {
        let (mut leader, mut written) = (leader, 0);
        while written < 100 && cluster.store(leader).replica(group).unwrap().may_keep_log() {
            (leader, _) = cluster.send(group, commit(&[&letter.repeat(5_000)])).await;
            written += 1;
        }
        written
    };
    let (alone, with_guest) = (keeps_more(M, "m").await, keeps_more(G, "g").await);
    assert!(alone > 2 && (2 * alone - 2..=2 * alone + 2).contains(&with_guest), "{alone}, {with_guest}");
    cluster.network.shutdown().await;
}

/// RG4.
#[tokio::test(start_paused = true)]
async fn a_node_returns_to_two_groups_that_have_exchanged_guests() {
    async fn returns(bugs: Bugs) -> bool {
        let (cluster, leader) = Cluster::with_five_ranges(bugs, SHORT_LOGS).await;
        let away = other_than(leader);
        cluster.join(leader, G, P).await;
        cluster.join(leader, M, T).await;
        assert!(cluster.catches_up(away, leader).await);
        cluster.network.cut(away);
        for group in [G, M] {
            set_voters(&cluster, group, &[leader, other_than(away)]).await;
        }
        cluster.send(G, leave("pt", 6)).await;
        cluster.send(M, leave("t.", 7)).await;
        cluster.join(leader, G, GroupId(7)).await;
        cluster.join(leader, M, GroupId(6)).await;
        cluster.outrun(G, "u").await;
        cluster.outrun(M, "q").await;
        cluster.network.heal();
        let adding = futures::future::join(set_voters(&cluster, G, &NODES), set_voters(&cluster, M, &NODES));
        let is_added = tokio::time::timeout(Duration::from_secs(60), adding).await.is_ok();
        let has_returned = is_added && cluster.catches_up(away, leader).await;
        cluster.network.shutdown().await;
        has_returned
    }
    assert!(returns(Bugs::default()).await);
    assert!(!returns(Bugs::planted(Bug::LearnerKeepsOldReplica)).await);
}

#[tokio::test(start_paused = true)]
async fn a_checksum_covers_each_range_of_the_group_and_no_other() {
    let (cluster, leader) = Cluster::with_five_ranges(Bugs::default(), LONG_LOGS).await;
    cluster.join(leader, P, G).await;
    let group: RangeDescriptor = cluster.store(leader).descriptor(P).unwrap();
    let data = cluster.disks[leader.0 as usize - 1].data.snapshot().unwrap();
    let entries = |from: &Position| checksum::chunk(&*data, &group, from, true).unwrap().entries;
    let all = entries(&Position::default());
    let mut rows: Vec<Key> = all.iter().filter_map(|(position, _)| position.describe().1).collect();
    rows.dedup();
    assert_eq!(rows, ["g", "p"].map(key));
    for (at, (position, _)) in all.iter().enumerate() {
        assert_eq!(entries(position), all[at..]);
    }
    cluster.network.shutdown().await;
}
