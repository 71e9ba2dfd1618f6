//! Merges on three nodes (docs/internals/merges.md): with every fault at every step, with replicas that are left behind, and with
//! planted bugs.

use std::time::Duration;

use base::{GroupId, Key, NodeId, Timestamp};
use proto::{KvError, Merge, MergeRequest, RangeDescriptor, Request, Response};
use storage::keys::{self, RangeState};
use storage::{Engine as _, Space, WriteBatch};

use super::split::{Cluster, NODES, split};
use crate::planted::{Bug, Bugs};
use crate::testing::{R1, commit, get};

const R2: GroupId = GroupId(2);
const R3: GroupId = GroupId(3);

/// What a test has found to be wrong.
type Checked = Result<(), String>;

fn step(step: MergeRequest) -> Request {
    Request::Merge(step)
}

impl Cluster {
    /// Two ranges, with the rows `a` and `x`, and their leader.
    async fn with_two_ranges(bugs: Bugs, log_bytes: (u64, u64)) -> (Cluster, NodeId, Box<Merge>) {
        let cluster = Cluster::start_with(bugs, log_bytes).await;
        cluster.send(R1, commit(&["a"])).await;
        let (leader, _) = cluster.send(R1, split("m", R2)).await;
        cluster.send(R2, step(MergeRequest::Allow(Key::from(&b"m"[..]), true))).await;
        cluster.send(R2, commit(&["x"])).await;
        let [left, right] = cluster.store(leader).descriptors().unwrap().try_into().unwrap();
        (cluster, leader, Box::new(Merge { left, right, begun: Timestamp::new(1, 0), is_join: false }))
    }

    pub(super) async fn all_ready(&self, merge: &Merge, frozen: bool) -> bool {
        let stores = self.network.all();
        let answers = stores.iter().map(|(_, store)| store.is_ready_to_merge(merge, frozen));
        futures::future::join_all(answers).await == [true; 3]
    }

    /// Cuts the power of these nodes, and starts them again.
    pub(super) async fn crash(&mut self, nodes: &[NodeId]) {
        let stores: Vec<_> = nodes.iter().map(|node| self.store(*node)).collect();
        nodes.iter().for_each(|node| self.network.forget(*node));
        // First, so that they confirm nothing that the disks below lack.
        futures::future::join_all(stores.iter().map(|store| store.shutdown())).await;
        for node in nodes {
            let disks = &mut self.disks[node.0 as usize - 1];
            *disks = disks.crashed(false);
        }
        for node in nodes {
            self.open(*node).await;
        }
        for (_, store) in self.network.all() {
            nodes.iter().for_each(|node| store.lost(*node));
        }
    }

    /// What the background tasks of all nodes do: they end interrupted merges, and delete replicas of merged ranges.
    async fn clean_up(&self) {
        let stores = self.network.all();
        let known: Vec<RangeDescriptor> =
            stores.iter().flat_map(|(_, store)| store.descriptors().unwrap()).collect();
        for (_, store) in &stores {
            for merge in store.frozen().into_iter().map(Box::new) {
                if let (_, Response::Merged(false)) =
                    self.send(R1, step(MergeRequest::Abort(merge.clone()))).await
                {
                    drop(store.send(R2, step(MergeRequest::Unfreeze(merge))).await);
                }
            }
            store.remove_if_merged(R2, &known, true).await.unwrap();
        }
    }

    /// Waits until all nodes have the same ranges and rows, and serve them. Returns the number of ranges.
    async fn settle(&self) -> Result<usize, String> {
        for _ in 0..100 {
            tokio::time::sleep(Duration::from_millis(200)).await;
            self.clean_up().await;
            let stores = self.network.all();
            if let Some((node, _)) = stores.iter().find(|(_, store)| !store.quarantined().is_empty()) {
                return Err(format!("{node} could not apply the merge"));
            }
            let all: Vec<_> = stores.iter().map(|(_, store)| store.descriptors().unwrap()).collect();
            let is_served = |range: &RangeDescriptor| stores.iter().all(|(_, store)| store.is_led(range.id));
            if all.iter().any(|ranges| *ranges != all[0]) || !all[0].iter().all(is_served) {
                continue;
            }
            let rows: Vec<_> = self.disks.iter().map(|disks| disks.data.dump(Space::Mvcc)).collect();
            if rows.iter().any(|there| *there != rows[0]) {
                continue;
            }
            for key in ["a", "x"] {
                let range = all[0].iter().find(|range| range.has_key(&Key::from(key.as_bytes()))).unwrap().id;
                if !matches!(self.send(range, get(key)).await, (_, Response::Get(found)) if found[0].is_some())
                {
                    return Err(format!("the row {key} is lost"));
                }
                self.send(range, commit(&[key])).await;
            }
            return Ok(all[0].len());
        }
        Err("the nodes do not agree".to_owned())
    }
}

pub(super) const LONG_LOGS: (u64, u64) = (1 << 20, 1 << 24);
pub(super) const SHORT_LOGS: (u64, u64) = (1 << 10, 1 << 11);

pub(super) fn other_than(node: NodeId) -> NodeId {
    NODES[node.0 as usize % 3]
}

#[tokio::test(start_paused = true)]
async fn two_ranges_become_one_and_the_right_one_leaves_nothing_behind() {
    let (mut cluster, leader, merge) = Cluster::with_two_ranges(Bugs::default(), LONG_LOGS).await;
    let begun = tokio::time::Instant::now();
    let (store, ready) =
        (cluster.store(leader), async |merge, frozen| cluster.all_ready(&merge, frozen).await);
    store.merge(merge.left.clone(), merge.right.clone(), ready).await.unwrap();
    store.send(R1, commit(&["b", "y"])).await.unwrap();
    assert!(begun.elapsed() < Duration::from_millis(50), "{:?}", begun.elapsed());
    assert_eq!(store.descriptors().unwrap(), [merge.merged()]);
    assert_eq!(cluster.settle().await, Ok(1));
    for disks in &cluster.disks {
        let within = |(start, end): (Vec<u8>, Vec<u8>)| move |key: &[u8]| *start <= *key && *key < *end;
        let (state, entries) = (within(keys::range_span(R2)), within(keys::entry_span(R2, 0, u64::MAX)));
        assert!(!disks.data.dump(Space::Local).iter().any(|(key, _)| state(key)));
        assert!(!disks.log.dump(Space::Log).iter().any(|(key, _)| entries(key)));
    }
    cluster.crash(&NODES).await;
    assert_eq!(cluster.settle().await, Ok(1));
    cluster.network.shutdown().await;
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    LeaderCrashes,
    FollowerCrashes,
    AllCrash,
    LeaderIsCutOff,
    FollowerIsCutOff,
    LeftLeaderChanges,
    RightLeaderChanges,
    LeftSplits,
    Abort,
}

const FAULTS: [Fault; 9] = [
    Fault::LeaderCrashes,
    Fault::FollowerCrashes,
    Fault::AllCrash,
    Fault::LeaderIsCutOff,
    Fault::FollowerIsCutOff,
    Fault::LeftLeaderChanges,
    Fault::RightLeaderChanges,
    Fault::LeftSplits,
    Fault::Abort,
];

/// Runs a merge. The fault happens after so many milliseconds; each message takes one. Returns whether the ranges were
/// merged.
async fn merge_with(bugs: Bugs, is_join: bool, fault: Fault, after: u64) -> Result<bool, String> {
    let (mut cluster, leader, merge) = Cluster::with_two_ranges(bugs, LONG_LOGS).await;
    let (store, network) = (cluster.store(leader), cluster.network.clone());
    let Merge { left, right, .. } = Merge::clone(&merge);
    let merging = tokio::spawn(async move {
        let ready = async |merge: Merge, frozen| {
            let stores = network.all();
            let answers = stores.iter().map(|(_, store)| store.is_ready_to_merge(&merge, frozen));
            let ready = futures::future::join_all(answers).await == [true; 3];
            // The way back.
            tokio::time::sleep(Duration::from_millis(2)).await;
            ready
        };
        store.unite((left, right), is_join, ready).await
    });
    tokio::time::sleep(Duration::from_millis(after)).await;
    let (store, follower) = (cluster.store(leader), other_than(leader));
    let mut ranges = 2;
    match fault {
        Fault::LeaderCrashes => cluster.crash(&[leader]).await,
        Fault::FollowerCrashes => cluster.crash(&[follower]).await,
        Fault::AllCrash => cluster.crash(&NODES).await,
        Fault::LeaderIsCutOff | Fault::FollowerIsCutOff => {
            cluster.network.cut(if let Fault::LeaderIsCutOff = fault { leader } else { follower });
            for _ in 0..15 {
                tokio::time::sleep(Duration::from_millis(200)).await;
                cluster.clean_up().await;
            }
            cluster.network.heal();
        }
        Fault::LeftLeaderChanges => store.transfer_leadership(R1, follower).await,
        Fault::RightLeaderChanges => store.transfer_leadership(R2, follower).await,
        Fault::LeftSplits => {
            cluster.send(R1, split("f", R3)).await;
            ranges += 1;
        }
        Fault::Abort => cluster.clean_up().await,
    }
    let acknowledged = merging.await.unwrap().is_ok();
    let settled = cluster.settle().await;
    cluster.network.shutdown().await;
    let merged = settled? < ranges;
    if acknowledged && !merged { Err("an acknowledged merge is lost".to_owned()) } else { Ok(merged) }
}

/// A merge without faults has reached all replicas by then.
const STEPS: u64 = 16;

async fn with_every_fault(bugs: &Bugs, is_join: bool, faults: &[Fault]) -> Checked {
    for fault in faults {
        let mut outcomes = Vec::new();
        for after in 0..=STEPS {
            let merged = merge_with(bugs.clone(), is_join, *fault, after).await;
            outcomes.push(merged.map_err(|why| format!("{fault:?} after {after} ms: {why}"))?);
        }
        assert!(outcomes[STEPS as usize], "{fault:?}: the merge takes longer");
        assert!(
            outcomes.contains(&false) || matches!(fault, Fault::FollowerCrashes),
            "{fault:?} has no effect"
        );
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_fault_at_any_step_leaves_one_range_or_two_with_all_rows() {
    assert_eq!(with_every_fault(&Bugs::default(), false, &FAULTS).await, Ok(()));
}

/// RG2.
#[tokio::test(start_paused = true)]
async fn a_fault_at_any_step_of_a_join_leaves_one_raft_group_or_two_with_all_rows() {
    assert_eq!(with_every_fault(&Bugs::default(), true, &FAULTS).await, Ok(()));
    let found = with_every_fault(&Bugs::planted(Bug::MergeBeforeDurable), true, &[Fault::AllCrash]).await;
    assert!(found.unwrap_err().contains("could not apply"));
}

/// M2.
#[tokio::test(start_paused = true)]
async fn a_freeze_that_is_not_durable_is_found() {
    let found = with_every_fault(&Bugs::planted(Bug::MergeBeforeDurable), false, &[Fault::AllCrash]).await;
    assert!(found.unwrap_err().contains("could not apply"));
}

/// M3.
#[tokio::test(start_paused = true)]
async fn an_aborted_merge_cannot_be_committed() {
    async fn is_committed_after_abort() -> bool {
        let (cluster, _, merge) = Cluster::with_two_ranges(Bugs::default(), LONG_LOGS).await;
        cluster.send(R2, step(MergeRequest::Freeze(merge.clone()))).await;
        assert!(cluster.all_ready(&merge, true).await);
        let (_, aborted) = cluster.send(R1, step(MergeRequest::Abort(merge.clone()))).await;
        assert!(matches!(aborted, Response::Merged(false)));
        let (_, committed) = cluster.send(R1, step(MergeRequest::Commit(merge, Timestamp::ZERO))).await;
        cluster.network.shutdown().await;
        matches!(committed, Response::Merged(true))
    }
    assert!(!is_committed_after_abort().await);
    let _planted = range::planted::plant(range::planted::Bug::MergeAfterAbort);
    assert!(is_committed_after_abort().await);
}

/// M1.
#[tokio::test(start_paused = true)]
async fn a_frozen_range_serves_nothing_under_any_leader_and_keeps_its_replicas() {
    let (cluster, leader, merge) = Cluster::with_two_ranges(Bugs::default(), LONG_LOGS).await;
    cluster.send(R2, step(MergeRequest::Freeze(merge.clone()))).await;
    let next = other_than(leader);
    for node in [leader, next] {
        let store = cluster.store(node);
        for request in [get("x"), commit(&["x"]), split("p", R3)] {
            let refused = store.send(R2, request).await;
            assert!(
                matches!(&refused, Err(KvError::Unavailable { why, .. }) if why.contains("merged")),
                "{refused:?}"
            );
        }
        assert!(store.change_voters(R2, &[node].into()).await.is_err());
        let closed = store.replica(R2).unwrap().closed_ts();
        tokio::time::sleep(Duration::from_secs(3)).await;
        assert_eq!(store.replica(R2).unwrap().closed_ts(), closed);
        store.transfer_leadership(R2, other_than(node)).await;
    }
    let planted = range::planted::plant(range::planted::Bug::ServeWhileFrozen);
    assert!(matches!(cluster.send(R2, commit(&["x"])).await, (_, Response::Committed(_))));
    drop(planted);
    assert_eq!(cluster.settle().await, Ok(2));
    cluster.network.shutdown().await;
}

/// Commits a merge that the returned follower does not learn yet.
async fn merge_behind_follower(bugs: Bugs, log_bytes: (u64, u64)) -> (Cluster, NodeId) {
    let (cluster, leader, merge) = Cluster::with_two_ranges(bugs, log_bytes).await;
    let (_, Response::Frozen(mark)) = cluster.send(R2, step(MergeRequest::Freeze(merge.clone()))).await
    else {
        panic!("not frozen");
    };
    assert!(cluster.all_ready(&merge, true).await);
    cluster.network.block_range(other_than(leader), R1);
    cluster.send(R1, step(MergeRequest::Commit(merge, mark))).await;
    (cluster, other_than(leader))
}

/// M5.
#[tokio::test(start_paused = true)]
async fn a_frozen_replica_stays_until_its_neighbour_absorbs_it() {
    async fn run(bugs: Bugs) -> Result<usize, String> {
        let (cluster, _) = merge_behind_follower(bugs, LONG_LOGS).await;
        cluster.clean_up().await;
        cluster.network.heal();
        let settled = cluster.settle().await;
        cluster.network.shutdown().await;
        settled
    }
    assert_eq!(run(Bugs::default()).await, Ok(1));
    assert!(run(Bugs::planted(Bug::DeleteBeforeAbsorbed)).await.is_err());
}

/// M6. The range is split again at the key, before it, behind it, or not at all.
#[tokio::test(start_paused = true)]
async fn a_snapshot_can_skip_a_merge() {
    async fn run(bugs: Bugs, split_at: Option<&str>) -> Checked {
        let (cluster, follower) = merge_behind_follower(bugs, SHORT_LOGS).await;
        if let Some(at) = split_at {
            cluster.send(R1, split(at, R3)).await;
        }
        for n in 0..200 {
            cluster.send(R1, commit(&[&format!("b{n}")])).await;
        }
        // The leader gives up the log for a follower that does not answer.
        tokio::time::sleep(Duration::from_secs(120)).await;
        cluster.network.heal();
        let store = cluster.store(follower);
        while store.applied(R1) < Some(200) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert!(cluster.network.snapshots() > 0);
        let ranges = store.descriptors().unwrap();
        let overlap = ranges.windows(2).any(|pair| pair[0].span.overlaps(&pair[1].span));
        let settled = if overlap { Err(format!("{ranges:?} overlap")) } else { cluster.settle().await };
        cluster.network.shutdown().await;
        assert_eq!(settled?, 1 + usize::from(split_at.is_some()));
        Ok(())
    }
    for split_at in [None, Some("f"), Some("m"), Some("p")] {
        assert_eq!(run(Bugs::default(), split_at).await, Ok(()), "{split_at:?}");
    }
    assert!(run(Bugs::planted(Bug::SnapshotOverNeighbours), None).await.unwrap_err().contains("overlap"));
}

/// M2: for example, an older copy of the disk was restored.
#[tokio::test(start_paused = true)]
async fn a_replica_without_the_frozen_data_does_not_apply_the_merge() {
    async fn is_quarantined(bugs: Bugs) -> bool {
        let (mut cluster, follower) = merge_behind_follower(bugs, LONG_LOGS).await;
        let mut batch = WriteBatch::new();
        batch.delete(Space::Local, &keys::range_state_key(R2, RangeState::Frozen));
        cluster.disks[follower.0 as usize - 1].data.write_synced(&batch).unwrap();
        cluster.network.heal();
        cluster.send(R1, commit(&["b"])).await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(*cluster.store(follower).failure().borrow(), None);
        let before = cluster.store(follower).quarantined();
        cluster.crash(&[follower]).await;
        assert_eq!(cluster.store(follower).quarantined(), before);
        cluster.network.shutdown().await;
        before == [R1]
    }
    assert!(is_quarantined(Bugs::default()).await);
    assert!(!is_quarantined(Bugs::planted(Bug::AbsorbWithoutCheck)).await);
}

/// M4.
#[tokio::test(start_paused = true)]
async fn the_merged_range_knows_the_reads_and_the_thresholds_of_the_right_range() {
    /// Whether a write stays above an earlier read, and whether a read below the GC threshold is refused.
    async fn run() -> (bool, bool) {
        let (cluster, leader, merge) = Cluster::with_two_ranges(Bugs::default(), LONG_LOGS).await;
        let (store, mut old_read) = (cluster.store(leader), get("x"));
        let threshold = crate::testing::now().sub(Duration::from_secs(7200));
        let collect =
            proto::ClearSpanRequest { span: base::Span::point(Key::from(&b"z"[..])), read_below: threshold };
        cluster.send(R2, Request::ClearSpan(collect)).await;
        let write = commit(&["y"]);
        tokio::time::sleep(Duration::from_millis(500)).await;
        let read_ts = crate::testing::now();
        cluster.send(R2, get("y")).await;
        let ready = async |merge, frozen| cluster.all_ready(&merge, frozen).await;
        store.merge(merge.left, merge.right, ready).await.unwrap();
        let above = matches!(store.send(R1, write).await, Ok(Response::Committed(at)) if at > read_ts);
        if let Request::Get(request) = &mut old_read {
            (request.read.read_ts, request.read.uncertainty_limit) = (threshold.prev(), threshold.prev());
        }
        let refused = matches!(store.send(R1, old_read).await, Err(KvError::BelowGcThreshold { .. }));
        cluster.network.shutdown().await;
        (above, refused)
    }
    assert_eq!(run().await, (true, true));
    for (bug, found) in [
        (range::planted::Bug::MergeForgetsReads, (false, true)),
        (range::planted::Bug::MergeForgetsThresholds, (true, false)),
    ] {
        let _planted = range::planted::plant(bug);
        assert_eq!(run().await, found, "{bug:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_range_that_was_split_off_on_request_or_has_row_locks_is_not_frozen() {
    let (cluster, leader, merge) = Cluster::with_two_ranges(Bugs::default(), LONG_LOGS).await;
    let store = cluster.store(leader);
    let refusal =
        async || store.send(R2, step(MergeRequest::Freeze(merge.clone()))).await.unwrap_err().to_string();
    let Request::Commit(proto::CommitRequest { txn, .. }) = commit(&[]) else { panic!("not a commit") };
    let lock = proto::LockOptions::new(proto::LockStrength::Update, proto::LockWait::SkipLocked);
    cluster.send(R2, Request::Lock(proto::LockRequest { txn, keys: vec![Key::from(&b"x"[..])], lock })).await;
    assert!(refusal().await.contains("row locks"));
    cluster.send(R2, step(MergeRequest::Allow(Key::from(&b"m"[..]), false))).await;
    assert!(refusal().await.contains("on request"));
    cluster.send(R2, get("x")).await;
    cluster.network.shutdown().await;
}

/// Removes all other replicas of the two ranges, and merges those of this store.
async fn merge_alone(store: &crate::Store) {
    for range in [R1, R2] {
        store.change_voters(range, &[store.node()].into()).await.unwrap();
    }
    let [left, right] = store.descriptors().unwrap().try_into().unwrap();
    store
        .merge(left, right, async |merge, frozen| store.is_ready_to_merge(&merge, frozen).await)
        .await
        .unwrap();
}

/// M2: two replicas that were removed before a merge are added again, and continue with the log.
#[tokio::test(start_paused = true)]
async fn replicas_that_cannot_apply_a_merge_do_not_become_voters() {
    let (cluster, leader, _) = Cluster::with_two_ranges(Bugs::default(), LONG_LOGS).await;
    let store = cluster.store(leader);
    merge_alone(&store).await;
    // They acknowledge the log before they find that out: the merge waits while their right replicas are checked.
    for (_, other) in cluster.network.all().into_iter().filter(|(node, _)| *node != leader) {
        let slow = futures::FutureExt::map(tokio::time::sleep(Duration::from_secs(1)), |()| false);
        tokio::spawn(async move { other.remove(R2, slow).await });
    }
    let all = NODES.into();
    drop(tokio::time::timeout(Duration::from_secs(5), store.change_voters(R1, &all)).await);
    assert_eq!(store.descriptors().unwrap()[0].voters().collect::<Vec<_>>(), [leader]);
    assert_eq!(cluster.store(other_than(leader)).quarantined(), [R1]);
    assert!(!cluster.store(other_than(leader)).has_quarantined_voter());
    store.send(R1, commit(&["x"])).await.unwrap();
    cluster.network.shutdown().await;
}

/// The removal and the merge reach such a replica together.
#[tokio::test(start_paused = true)]
async fn a_replica_that_has_missed_its_removal_and_a_merge_is_no_quarantined_voter() {
    let (cluster, leader, _) = Cluster::with_two_ranges(Bugs::default(), LONG_LOGS).await;
    let (store, away) = (cluster.store(leader), other_than(leader));
    cluster.network.cut(away);
    merge_alone(&store).await;
    cluster.network.heal();
    let both = [leader, away].into();
    drop(tokio::time::timeout(Duration::from_secs(5), store.change_voters(R1, &both)).await);
    assert_eq!(cluster.store(away).quarantined(), [R1]);
    assert!(!cluster.store(away).has_quarantined_voter());
    cluster.network.shutdown().await;
}
