//! One of three replicas survives, and becomes the only voter.

use std::sync::Arc;

use base::env::Blocking;
use base::{GroupId, Key, NodeId, Span, Timestamp};
use proto::wire::Durable as _;
use proto::{Merge, MergeRequest, RangeDescriptor, ReplicaDescriptor, Request, Response};
use storage::keys::{self, RaftState};
use storage::{Engine as _, Engines, Space, WriteBatch};

use super::removal::until;
use super::split::{Cluster, NODES, split};
use crate::Store;
use crate::lost_quorum::{Orders, carry_out};
use crate::planted::Bugs;
use crate::testing::{self, R1, commit, get};

const R2: GroupId = GroupId(2);

fn alone(node: NodeId, id: GroupId, start: Key, end: Key) -> RangeDescriptor {
    let replicas = vec![ReplicaDescriptor { node, voter: true }];
    RangeDescriptor { id, span: Span::new(start, end), replicas, generation: 9, raft_group: None }
}

fn key(text: &str) -> Key {
    Key::from(text.as_bytes())
}

/// Restarts the survivor with these orders. They are carried out twice, as after a crash.
async fn recover(cluster: &mut Cluster, node: NodeId, orders: &Orders) -> Store {
    cluster.network.shutdown().await;
    cluster.network.forget(node);
    let disks = &mut cluster.disks[node.0 as usize - 1];
    for _ in 0..2 {
        let engines = Engines { data: Arc::new(disks.data.clone()), log: Arc::new(disks.log.clone()) };
        carry_out(&testing::env(Blocking::Inline), &engines, node, orders).await.expect("carried out");
        *disks = disks.crashed(false);
    }
    cluster.open(node).await
}

async fn has(store: &Store, group: GroupId, key: &str) -> bool {
    matches!(store.send(group, get(key)).await.expect("it is served"), Response::Get(values) if values[0].is_some())
}

/// The leader has acknowledged the entries to clients, but the survivor does not know that they are committed.
#[tokio::test(start_paused = true)]
async fn entries_that_are_only_in_the_log_are_kept_with_their_splits() {
    let (mut cluster, node) = (Cluster::start(Bugs::default()).await, NODES[0]);
    cluster.send(R1, commit(&["a", "x"])).await;
    cluster.send(R1, split("m", R2)).await;
    cluster.send(R2, commit(&["y"])).await;
    cluster.converge().await;
    let disks = cluster.disks[0].crashed(false);
    let mut batch = WriteBatch::new();
    for range in [R1, R2] {
        batch.delete(Space::Log, &keys::raft_state_key(range, RaftState::Committed));
    }
    disks.log.write_synced(&batch).expect("written");
    cluster.network.shutdown().await;
    cluster.network.forget(node);
    cluster.disks[0] = disks;

    let survivors = cluster.open(node).await.survivors().await.expect("read");
    let found: Vec<_> =
        survivors.iter().map(|s| (s.descriptor.id, s.parent, s.descriptor.span.end.clone())).collect();
    assert_eq!(found, [(R1, None, key("m")), (R2, Some(R1), Key::MAX)]);
    assert!(cluster.disks[0].data.dump(Space::Mvcc).is_empty(), "the survey writes nothing");

    let keep = vec![alone(node, R1, Key::MIN, key("m")), alone(node, R2, key("m"), Key::MAX)];
    let store = recover(&mut cluster, node, &Orders { keep, ..Orders::default() }).await;
    assert!(has(&store, R1, "a").await && has(&store, R2, "x").await && has(&store, R2, "y").await);
    cluster.send(R2, commit(&["z"])).await;
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn keys_are_given_up_and_empty_ranges_are_created() {
    let (mut cluster, node) = (Cluster::start(Bugs::default()).await, NODES[0]);
    cluster.send(R1, commit(&["a", "n", "x"])).await;
    cluster.converge().await;
    let (keep, create) =
        (vec![alone(node, R1, Key::MIN, key("m"))], vec![alone(node, R2, key("p"), Key::MAX)]);
    let store = recover(&mut cluster, node, &Orders { keep, create, discard: vec![GroupId(3)] }).await;
    until("both ranges are led", || store.led_ids() == [R1, R2]).await;
    assert!(has(&store, R1, "a").await && !has(&store, R2, "x").await);
    assert_eq!(cluster.disks[0].data.dump(Space::Mvcc).len(), 1);
    assert_eq!(store.quarantined(), [GroupId(3)]);
    cluster.send(R2, commit(&["x"])).await;
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_whose_keys_a_newer_range_has_taken_over_ends_and_leaves_its_data() {
    let (mut cluster, node) = (Cluster::start(Bugs::default()).await, NODES[0]);
    cluster.send(R1, split("m", R2)).await;
    cluster.send(R2, commit(&["x"])).await;
    cluster.converge().await;
    let whole = alone(node, R1, Key::MIN, Key::MAX);
    let mut batch = WriteBatch::new();
    batch.put(Space::Local, &keys::range_state_key(R1, keys::RangeState::Descriptor), &whole.encode());
    cluster.disks[0].data.write(&batch).expect("written");
    let store = recover(&mut cluster, node, &Orders { keep: vec![whole.clone()], ..Orders::default() }).await;
    assert_eq!(store.descriptors(), Ok(vec![whole]));
    assert!(has(&store, R1, "x").await);
    store.shutdown().await;
}

/// A survivor whose log has the commit of a merge, which it has not applied. `damage` changes its data.
async fn before_a_merge(damage: &WriteBatch) -> (Cluster, Vec<(GroupId, Key)>) {
    let (mut cluster, node) = (Cluster::start(Bugs::default()).await, NODES[0]);
    let (leader, _) = cluster.send(R1, split("m", R2)).await;
    cluster.send(R2, Request::Merge(MergeRequest::Allow(key("m"), true))).await;
    cluster.send(R2, commit(&["x"])).await;
    let [left, right] = cluster.store(leader).descriptors().expect("read").try_into().expect("two ranges");
    let merge = Box::new(Merge { left, right, begun: Timestamp::new(1, 0), is_join: false });
    let (_, frozen) = cluster.send(R2, Request::Merge(MergeRequest::Freeze(merge.clone()))).await;
    let Response::Frozen(mark) = frozen else { panic!("{frozen:?}") };
    cluster.converge().await;
    assert!(cluster.store(node).is_ready_to_merge(&merge, true).await);
    let before = cluster.disks[0].crashed(false);
    cluster.send(R1, Request::Merge(MergeRequest::Commit(merge, mark))).await;
    cluster.send(R1, commit(&["y"])).await;
    until("the survivor has the merge", || cluster.store(node).descriptors().is_ok_and(|all| all.len() == 1))
        .await;
    cluster.converge().await;
    // The data from before the commit, and the log of the left range from after it.
    let (start, end) = keys::log_span(R1);
    let mut log = WriteBatch::new();
    for (key, value) in cluster.disks[0].log.dump(Space::Log) {
        if (&start[..]..&end[..]).contains(&&key[..]) {
            log.put(Space::Log, &key, &value);
        }
    }
    before.log.write_synced(&log).expect("written");
    before.data.write_synced(damage).expect("written");
    cluster.network.shutdown().await;
    cluster.network.forget(node);
    cluster.disks[0] = before;
    let survivors = cluster.open(node).await.survivors().await.expect("read");
    let mut ends: Vec<_> = survivors.into_iter().map(|s| (s.descriptor.id, s.descriptor.span.end)).collect();
    ends.sort();
    (cluster, ends)
}

#[tokio::test(start_paused = true)]
async fn a_merge_that_is_only_in_the_log_is_completed() {
    let (mut cluster, ends) = before_a_merge(&WriteBatch::new()).await;
    assert_eq!(ends, [(R1, Key::MAX), (R2, Key::MAX)]);
    let keep = vec![alone(NODES[0], R1, Key::MIN, Key::MAX)];
    let store = recover(&mut cluster, NODES[0], &Orders { keep: keep.clone(), ..Orders::default() }).await;
    assert_eq!(store.descriptors(), Ok(keep));
    assert!(has(&store, R1, "x").await && has(&store, R1, "y").await);
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_merge_with_a_replica_in_quarantine_is_left_out() {
    let mut damage = WriteBatch::new();
    damage.put(Space::Local, &keys::range_state_key(R2, keys::RangeState::Quarantined), &[1]);
    let (mut cluster, ends) = before_a_merge(&damage).await;
    assert_eq!(ends, [(R1, key("m")), (R2, Key::MAX)]);
    let keep = vec![alone(NODES[0], R1, Key::MIN, key("m")), alone(NODES[0], R2, key("m"), Key::MAX)];
    let store = recover(&mut cluster, NODES[0], &Orders { keep, ..Orders::default() }).await;
    assert!(has(&store, R2, "x").await, "the right range is not frozen any more");
    store.shutdown().await;
}
