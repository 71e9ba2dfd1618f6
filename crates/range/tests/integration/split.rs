//! Splits of a range that is read and written at the same time: what is served during the split, and what the new
//! range knows.

use std::time::Duration;

use base::{GroupId, Key};
use proto::{
    Decision, GcRequest, KvError, LockRequest, LockStrength, LockWait, RangeAdmin as _, Request, Response,
    SplitRequest, UnlockRequest,
};
use range::planted::{Bug, plant};

use crate::support::*;

/// As in `planted_bugs`: `violated` is true only while the rule is off.
async fn seen_only_with<F: Future<Output = bool>>(bug: Bug, violated: impl Fn() -> F) {
    assert!(!violated().await, "without {bug:?}");
    let planted = plant(bug);
    assert!(violated().await, "with {bug:?}");
    drop(planted);
    assert!(!violated().await, "after {bug:?}");
}

async fn split(w: &World, at: &str) {
    w.kv.split_at(key(at)).await.unwrap();
}

fn lock(id: u64, name: &str, wait: LockWait) -> Request {
    let lock = proto::LockOptions::new(LockStrength::Update, wait);
    Request::Lock(LockRequest { txn: txn(id), keys: vec![key(name)], lock })
}

/// Retries as a router does: after `RangeChanged` nothing was done, and the key must be looked up again.
async fn put(w: &World, id: u64, name: &str, min_ts: u64) -> base::Timestamp {
    loop {
        match w.put(id, name, "v", min_ts).await {
            Ok(at) => return at,
            Err(KvError::RangeChanged { .. }) => tokio::task::yield_now().await,
            Err(error) => panic!("{error}"),
        }
    }
}

fn spans(w: &World) -> Vec<(Key, Key)> {
    w.kv.descriptors().into_iter().map(|range| (range.span.start, range.span.end)).collect()
}

#[tokio::test]
async fn a_range_becomes_two() {
    let w = world();
    w.put(1, "a", "1", 900).await.unwrap();
    w.put(2, "x", "2", 900).await.unwrap();
    split(&w, "m").await;
    assert_eq!(spans(&w), [(Key::MIN, key("m")), (key("m"), Key::MAX)]);
    let generations: Vec<u64> = w.kv.descriptors().iter().map(|range| range.generation).collect();
    assert_eq!(generations, [2, 2]);
    assert_eq!(w.get("a", 1000).await, Ok(Some("1".into())));
    assert_eq!(w.get("x", 1000).await, Ok(Some("2".into())));
    w.put(3, "x", "3", 1001).await.unwrap();
    assert_eq!(w.get("x", 1002).await, Ok(Some("3".into())));
    // A second request for the same split does nothing.
    split(&w, "m").await;
    assert_eq!(w.kv.descriptors().len(), 2);
    // The id of a range is never reused.
    let request = SplitRequest { at: key("d"), child: GroupId(2) };
    let answer = w.send(Request::Split(request)).await;
    assert!(matches!(answer, Err(KvError::Corrupt(_))), "{answer:?}");
    assert_eq!(w.get("e", 1000).await, Ok(None));
}

#[tokio::test]
async fn intents_and_records_are_found_on_the_side_of_their_keys() {
    let w = world();
    w.prepare(prepare(1, 1, &[("c", "1")], 900)).await.unwrap();
    let mut anchored = prepare(1, 2, &[("x", "1")], 900);
    anchored.stage = stage(1, &[("c", 1), ("x", 2)]);
    w.prepare(anchored).await.unwrap();
    split(&w, "m").await;
    assert_eq!(w.recover(1, "c", 1, 900).await, Ok(Some(ts(900))));
    assert_eq!(w.recover(1, "x", 2, 900).await, Ok(Some(ts(900))));
    let query = proto::QueryRecordRequest { txn: txn(1).id, anchor: key("x") };
    let answer = w.send(Request::QueryRecord(query)).await;
    assert!(matches!(answer, Ok(Response::Record { record: Some(_), .. })), "{answer:?}");
    assert_eq!(w.resolve(1, &["c"], Decision::Committed(ts(900))).await, Ok(1));
    assert_eq!(w.resolve(1, &["x"], Decision::Committed(ts(900))).await, Ok(1));
    assert_eq!(w.get("x", 1000).await, Ok(Some("1".into())));
}

/// A read looks for commands in flight, then a split is evaluated, then the read would answer. By then another
/// replica may lead the new range.
#[tokio::test]
async fn what_is_being_split_off_is_not_served() {
    seen_only_with(Bug::ServeWhileSplitting, || async {
        let w = std::sync::Arc::new(world());
        let (a, x) = (key("a"), key("x"));
        w.kv.hold(&a);
        let spawn = |work: std::pin::Pin<Box<dyn Future<Output = ()> + Send>>| tokio::spawn(work);
        let (one, two, three) = (w.clone(), w.clone(), w.clone());
        let writing = spawn(Box::pin(async move {
            one.put(1, "x", "v", 1000).await.unwrap();
        }));
        w.kv.until_queued(&a, 1).await;
        let reading = spawn(Box::pin(async move {
            assert_eq!(two.get("x", 1050).await, Ok(Some("v".into())));
        }));
        settle().await;
        let splitting = spawn(Box::pin(async move { split(&three, "m").await }));
        w.kv.until_queued(&x, 2).await;
        assert!(w.kv.apply_next(&a), "the write that the read waits for");
        settle().await;
        let served = reading.is_finished();
        w.kv.release(&a);
        for task in [writing, reading, splitting] {
            task.await.unwrap();
        }
        served
    })
    .await;
}

/// A command evaluated after the split in the chain of the parent would be applied to keys of another range.
#[tokio::test]
async fn nothing_is_evaluated_on_the_right_hand_side_meanwhile() {
    seen_only_with(Bug::SplitWithoutLatches, || async {
        let w = std::sync::Arc::new(world());
        let a = key("a");
        w.kv.hold(&a);
        let (one, two) = (w.clone(), w.clone());
        let splitting = tokio::spawn(async move { split(&one, "m").await });
        w.kv.until_queued(&a, 1).await;
        let writing = tokio::spawn(async move { put(&two, 1, "x", 1000).await });
        settle().await;
        // From now on the parent is slow, and the new range serves.
        assert!(w.kv.apply_next(&a));
        settle().await;
        let before = w.get("x", 1050).await;
        w.kv.release(&a);
        splitting.await.unwrap();
        let written = writing.await.unwrap();
        let after = w.get("x", 1050).await;
        written <= ts(1050) && before != after
    })
    .await;
}

#[tokio::test]
async fn t7_the_new_range_remembers_the_reads_of_its_parent() {
    seen_only_with(Bug::SplitForgetsReads, || async {
        let w = world();
        let before = w.get("x", 1000).await;
        let phantom = w.scan(scan("p..z", 1000)).await;
        split(&w, "m").await;
        w.put(1, "x", "late", 900).await.unwrap();
        before != w.get("x", 1000).await || phantom != w.scan(scan("p..z", 1000)).await
    })
    .await;
}

#[tokio::test]
async fn t5a_t8_the_new_range_has_the_thresholds_of_its_parent() {
    seen_only_with(Bug::SplitForgetsThresholds, || async {
        let w = world();
        w.put(1, "x", "old", 100).await.unwrap();
        w.put(2, "x", "new", 200).await.unwrap();
        w.record(3, "x", None, Some(aborted(1000))).await.unwrap();
        w.clock.advance(Duration::from_nanos(2 * DEADLINE));
        let gc = GcRequest { span: span("a..z"), threshold: ts(300) };
        assert!(matches!(w.send(Request::Gc(gc)).await, Ok(Response::Collected(1))));
        w.record(3, "x", Some(aborted(1000)), None).await.unwrap();
        split(&w, "m").await;
        let old = w.get("x", 150).await;
        let again = w.record(3, "x", None, Some(staging(1, 1000))).await;
        !matches!(old, Err(KvError::BelowGcThreshold { .. }))
            || !matches!(again, Err(KvError::RecordThreshold(_)))
    })
    .await;
}

#[tokio::test]
async fn garbage_is_collected_by_the_range_that_has_the_keys() {
    let w = world();
    w.put(1, "a", "old", 100).await.unwrap();
    w.put(2, "a", "new", 200).await.unwrap();
    w.clock.advance(Duration::from_nanos(2 * DEADLINE));
    w.kv.hold(&key("a"));
    let collect = w.send(Request::Gc(GcRequest { span: span("a..z"), threshold: ts(300) }));
    let disturb = async {
        // The split is first in the chain. The collection then finds that its span has left the range.
        w.kv.until_queued(&key("a"), 1).await;
        settle().await;
        w.kv.release(&key("a"));
    };
    let (split, collected, ()) = tokio::join!(w.kv.split_at(key("m")), collect, disturb);
    split.unwrap();
    assert!(matches!(collected, Err(KvError::RangeChanged { .. })), "{collected:?}");
    assert_eq!(w.get("a", 300).await, Ok(Some("new".into())));
}

#[tokio::test]
async fn locks_go_with_their_keys_and_end_with_their_transaction() {
    let w = world();
    let soon = LockWait::NoWait;
    // t1 holds locks on both sides; t2 and t3 hold locks on the right only.
    for (id, name) in [(1, "b"), (1, "x"), (2, "y"), (3, "z")] {
        w.send(lock(id, name, soon)).await.unwrap();
    }
    split(&w, "m").await;
    let refused = |answer| matches!(answer, Err(KvError::LockNotAvailable { .. }));
    for name in ["b", "x", "y", "z"] {
        assert!(refused(w.send(lock(9, name, soon)).await), "{name}");
    }
    // Its commit reaches one range only, and has no key of the other.
    w.put(1, "b", "1", 1000).await.unwrap();
    assert!(w.send(lock(9, "x", soon)).await.is_ok());
    // The request that ends a transaction may reach the new range only.
    let unlock = UnlockRequest { txn: txn(2).id, keys: vec![key("y")], committed: None };
    w.send(Request::Unlock(unlock)).await.unwrap();
    assert!(w.send(lock(9, "y", soon)).await.is_ok());
    // Writing intents in one range does not release the locks in the other.
    w.send(lock(4, "c", soon)).await.unwrap();
    assert!(refused(w.send(lock(9, "z", soon)).await));
    w.prepare(prepare(3, 1, &[("d", "3")], 1000)).await.unwrap();
    assert!(refused(w.send(lock(9, "z", soon)).await));
}

#[tokio::test]
async fn a_waiter_for_a_lock_goes_on_waiting_at_the_new_range() {
    let w = world();
    w.send(lock(1, "x", LockWait::NoWait)).await.unwrap();
    let long = LockWait::Wait(Duration::from_secs(3600));
    let waiting = async {
        let mut redirected = 0;
        // As in a router: after `RangeChanged` nothing was done.
        while let Err(error) = w.kv.range(&key("x")).execute(lock(2, "x", long)).await {
            assert!(matches!(error, KvError::RangeChanged { .. }), "{error:?}");
            redirected += 1;
            tokio::task::yield_now().await;
        }
        redirected
    };
    let rest = async {
        settle().await;
        split(&w, "m").await;
        settle().await;
        let unlock = UnlockRequest { txn: txn(1).id, keys: vec![key("x")], committed: None };
        w.send(Request::Unlock(unlock)).await.unwrap();
    };
    let (redirected, ()) = tokio::join!(waiting, rest);
    assert_eq!(redirected, 1);
}

/// The incarnation that proposed the split does not learn its fate.
#[tokio::test]
async fn a_split_whose_fate_is_unknown_happens_whole_or_not_at_all() {
    for applied in [true, false] {
        let w = world();
        w.get("x", 1000).await.unwrap();
        w.kv.hold(&key("a"));
        let lose = async {
            w.kv.until_queued(&key("a"), 1).await;
            w.kv.lose_next(&key("a"), applied);
            w.kv.restart(&key("a"));
        };
        let (answer, ()) = tokio::join!(w.kv.split_at(key("m")), lose);
        assert!(matches!(answer, Err(KvError::Unknown(_))), "{answer:?}");
        assert_eq!(w.kv.descriptors().len(), if applied { 2 } else { 1 });
        assert!(w.put(1, "x", "v", 900).await.unwrap() > ts(1000), "T7");
        split(&w, "m").await;
        assert_eq!(w.kv.descriptors().len(), 2);
    }
}
