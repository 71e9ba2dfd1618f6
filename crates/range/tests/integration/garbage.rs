//! Passes of garbage collection: what they count and read, and where they go on after a change of the leaseholder.

use std::sync::Arc;
use std::time::Duration;

use base::{GroupId, Span, Timestamp, TxnId};
use proto::{CommitRequest, GcRequest, LeaveRequest, Merge, MergeRequest, Request, Response};
use range::{Leaseholder, LocalKv, ManualClock, RangeGarbage, Settings};
use storage::fault::{Call, FaultEngine};
use storage::keys::mvcc_span;
use storage::mvcc::write;
use storage::{CursorOptions, MemEngine, Space, WriteBatch};

use crate::support::*;

/// A range with these versions, whose passes check ten entries at a time.
fn filled(versions: impl Iterator<Item = (String, u64)>) -> World {
    let w = world_with(&[], Settings { scan_rows_per_turn: 10, ..settings() });
    let mut batch = WriteBatch::new();
    for (name, at) in versions {
        write::put_version(&mut batch, name.as_bytes(), ts(at), TxnId(1), Some(b"v"));
    }
    w.kv.engine().write(&batch).unwrap();
    w.clock.advance(Duration::from_nanos(2 * DEADLINE));
    w
}

async fn pass(w: &World, threshold: u64) -> Option<u64> {
    match w.send(Request::Gc(GcRequest { span: Span::all(), threshold: ts(threshold) })).await {
        Ok(Response::Collected(versions)) => Some(versions),
        _ => None,
    }
}

fn estimate(w: &World) -> u64 {
    w.kv.range(&key("a")).garbage().estimate.versions
}

fn count_versions(w: &World, name: &str) -> usize {
    let (start, end) = mvcc_span(&span(name));
    let snapshot = w.kv.engine().snapshot().unwrap();
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::within(start, end)).unwrap();
    let (mut count, mut more) = (0, cursor.seek_to_first().unwrap());
    while more {
        (count, more) = (count + 1, cursor.next().unwrap());
    }
    count
}

#[tokio::test]
async fn a_pass_counts_all_young_versions_of_a_hot_row() {
    let w = filled(["a", "b"].into_iter().flat_map(|name| (1..=500).map(move |at| (name.to_owned(), at))));
    assert_eq!((pass(&w, 100).await, estimate(&w)), (Some(2 * 99), 2 * 400));
    assert_eq!((pass(&w, 500).await, estimate(&w)), (Some(2 * 400), 0));
}

#[tokio::test]
async fn a_new_leaseholder_goes_on_where_a_pass_has_stopped() {
    const ROWS: u64 = 2_000;
    // Their removal takes several commands. Each threshold makes one more version of each row removable.
    let name = |row: u64| format!("{row:04}{}", "k".repeat(500));
    let w = filled((0..ROWS).flat_map(|row| (1..=9).map(move |at| (name(row), at))));
    assert_eq!((pass(&w, 1).await, estimate(&w)), (Some(0), 8 * ROWS));
    let last = || count_versions(&w, &name(ROWS - 1));
    let mut thresholds = 2..9;
    while last() == 9 {
        let threshold = thresholds.next().expect("no pass has reached the last row");
        let (any, before) = (key("a"), estimate(&w));
        w.kv.hold(&any);
        let interrupt = async {
            for _ in 0..3 {
                w.kv.until_queued(&any, 1).await;
                w.kv.apply_next(&any);
            }
            w.kv.until_queued(&any, 1).await;
            w.kv.restart(&any);
            w.kv.release(&any);
        };
        assert_eq!(tokio::join!(pass(&w, threshold), interrupt).0, None);
        assert!(estimate(&w) < before, "the estimate lacks what has gone");
        w.clock.advance(Duration::from_nanos(2 * DEADLINE));
    }
    assert!(pass(&w, 9).await.is_some());
    assert_eq!((estimate(&w), last()), (0, 1));
    assert!((0..ROWS).all(|row| count_versions(&w, &name(row)) == 1), "a pass goes all the way round");
}

/// A Raft group of the ranges `..m` and `m..`, whose passes check ten entries at a time.
struct Group {
    w: World,
    engine: FaultEngine,
    last_txn: u64,
}

impl Group {
    /// Two groups that have not joined yet.
    fn apart() -> Group {
        let settings = Settings { scan_rows_per_turn: 10, ..settings() };
        let clock = ManualClock::with_step(NOW, Duration::ZERO);
        let engine = FaultEngine::new(Arc::new(MemEngine::new()));
        let kv =
            LocalKv::over(Arc::new(engine.clone()), clock.hybrid(settings.max_offset), &[key("m")], settings);
        Group { w: World { kv, clock }, engine, last_txn: 0 }
    }

    /// Both ranges have had a pass.
    async fn clean() -> Group {
        let group = Group::apart();
        group.join().await;
        assert_eq!(group.pass(Span::all()).await, 0);
        group
    }

    async fn join(&self) {
        let [left, right] = self.w.kv.descriptors().try_into().unwrap();
        let merge = Box::new(Merge { left, right, begun: self.now(), is_join: true });
        let frozen = self.w.send(Request::Merge(MergeRequest::Freeze(merge.clone()))).await.unwrap();
        let Response::Frozen(mark) = frozen else { panic!("{frozen:?}") };
        let merged = self.w.send(Request::Merge(MergeRequest::Commit(merge, mark))).await.unwrap();
        assert!(matches!(merged, Response::Merged(true)));
    }

    fn home(&self) -> Leaseholder {
        self.w.kv.range(&key("a"))
    }

    fn now(&self) -> Timestamp {
        self.w.clock.advance(Duration::from_nanos(2 * OFFSET));
        self.w.kv.clock().now().unwrap()
    }

    /// An empty value deletes the key.
    async fn put(&mut self, writes: &[(&str, &str)]) {
        self.last_txn += 1;
        let now = self.now();
        let deadline = ts(now.wall + DEADLINE / 2);
        let reads = reads(&[], now.wall);
        let request =
            CommitRequest { start_ts: now, deadline, reads, ..commit(self.last_txn, writes, now.wall) };
        let is_ours = self.home().descriptor().has_key(&key(writes[0].0));
        let leaseholder = if is_ours { self.home() } else { self.w.kv.range(&key(writes[0].0)) };
        leaseholder.execute(Request::Commit(request)).await.unwrap();
    }

    /// Removes all garbage of a span.
    async fn pass(&self, span: Span) -> u64 {
        let threshold = self.now();
        self.w.clock.advance(Duration::from_nanos(2 * DEADLINE));
        match self.home().execute(Request::Gc(GcRequest { span, threshold })).await.unwrap() {
            Response::Collected(versions) => versions,
            other => panic!("{other:?}"),
        }
    }

    fn range(&self, name: &str) -> RangeGarbage {
        self.home().garbage().ranges.into_iter().find(|range| range.span.contains(name.as_bytes())).unwrap()
    }
}

#[tokio::test]
async fn a_pass_over_one_range_of_a_group_reads_and_clears_only_that() {
    let mut group = Group::clean().await;
    let names: Vec<String> = (0..2_000).map(|row| format!("a{row:04}")).collect();
    group.put(&names.iter().map(|name| (name.as_str(), "v")).collect::<Vec<_>>()).await;
    for value in ["1", "2", ""] {
        group.put(&[("b", "v"), ("x", value)]).await;
    }
    assert_eq!([group.range("a").counted.versions, group.range("x").counted.versions], [2, 3]);

    let reads = || group.engine.calls(Call::Read);
    let before = reads();
    assert_eq!(group.pass(span("m..")).await, 3);
    let for_one = reads() - before;
    assert_eq!((group.range("x").estimate().versions, group.range("x").unswept_since), (0, Timestamp::MAX));
    assert_eq!(group.home().garbage().estimate.versions, 2);
    assert_eq!(group.pass(span("..m")).await, 2);
    let for_both = reads() - before;
    assert!(for_one * 10 < for_both, "{for_one} of {for_both} reads");
    assert_eq!(group.home().garbage().unswept_since, Timestamp::MAX);
}

#[tokio::test]
async fn gc2_a_new_leaseholder_suspects_the_range_that_a_pass_has_left_out() {
    let mut group = Group::clean().await;
    group.put(&[("b", "1"), ("x", "1")]).await;
    group.put(&[("x", "2")]).await;
    let written = group.range("x").unswept_since;
    assert_eq!(group.pass(span("..m")).await, 0);
    group.w.kv.restart(&key("a"));
    let status = group.home().garbage();
    assert_eq!(status.ranges[0].span, span("m.."), "the passes go on with the next range");
    assert_eq!((status.ranges[0].unswept_since.wall, status.ranges[0].inherited.versions), (written.wall, 1));
    assert_eq!(status.estimate.versions, 1, "the copies are not added up");
}

#[tokio::test]
async fn gc2_the_garbage_of_a_guest_is_known_after_it_has_joined() {
    let mut group = Group::apart();
    assert_eq!(group.pass(span("..m")).await, 0);
    group.put(&[("x", "1")]).await;
    group.put(&[("x", "")]).await;
    let written = group.now();
    group.join().await;
    assert_eq!((group.range("a").estimate().versions, group.range("a").unswept_since), (0, Timestamp::MAX));
    assert_eq!(group.pass(span("..m")).await, 0);
    assert!(group.range("x").unswept_since <= written);
    assert_eq!(group.range("x").estimate().versions, 2);
    assert_eq!(group.pass(span("m..")).await, 2);
}

#[tokio::test]
async fn gc2_only_a_pass_over_a_whole_range_clears_it_and_a_cut_leaves_both_sides_due() {
    let mut group = Group::clean().await;
    for value in ["1", "2", "3"] {
        group.put(&[("b", value), ("c", value), ("x", value)]).await;
    }
    let written = group.now();
    assert_eq!(group.pass(span("..a")).await, 0);
    let leave = LeaveRequest { spans: vec![span("c..m")], child: GroupId(10) };
    group.home().execute(Request::Leave(leave)).await.unwrap();
    let child = group.w.kv.range(&key("c")).garbage();
    assert_eq!((child.descriptor.id, child.estimate.versions), (GroupId(10), 4));
    assert_eq!([group.range("b").estimate().versions, group.range("x").estimate().versions], [4, 2]);
    assert!(child.unswept_since <= written && group.range("b").unswept_since <= written);
}
