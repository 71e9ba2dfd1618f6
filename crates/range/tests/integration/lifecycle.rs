//! How requests and incarnations start and end, and what happens to answers that are no longer awaited.

use std::sync::Arc;

use futures::FutureExt as _;
use parking_lot::Mutex;
use proto::{Decision, KvError, LockOptions, LockRequest, LockStrength, LockWait, Request, UnlockRequest};
use range::{Done, Effect, Fate, HandoffStates, Leaseholder, LocalKv, Parts, Proposer, WaitGraph};
use storage::mvcc::Decided;

use crate::support::*;

/// A proposer that keeps every effect until the test completes it.
#[derive(Default)]
struct ManualProposer {
    waiting: Mutex<Vec<Done>>,
    ended: Mutex<bool>,
}

impl Proposer for ManualProposer {
    fn propose(&self, _effect: Effect, done: Done) {
        self.waiting.lock().push(done);
    }

    fn quiet(&self) -> proto::BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    fn lease_covers(&self, _ts: base::Timestamp) -> bool {
        true
    }

    fn ended(&self) -> bool {
        *self.ended.lock()
    }
}

fn range_over(proposer: Arc<dyn Proposer>) -> Leaseholder {
    let w = world();
    let parts = Parts {
        descriptor: w.kv.descriptors().remove(0),
        engine: w.kv.engine().clone(),
        clock: w.kv.clock().clone(),
        proposer,
        waits: Arc::new(WaitGraph::new()),
        handoffs: Arc::new(HandoffStates::new()),
        decided: Arc::new(Decided::new(1)),
        handoff: None,
        settings: settings(),
        low_water_mark: ts(1),
    };
    Leaseholder::new(parts).unwrap()
}

fn is_unknown(answer: &Result<proto::Response, KvError>) -> bool {
    matches!(answer, Err(KvError::Unknown(_)))
}

fn is_not_leader(answer: &Result<proto::Response, KvError>) -> bool {
    matches!(answer, Err(KvError::NotLeader { .. }))
}

#[tokio::test]
async fn closing_ends_all_waits() {
    let range = range_over(Arc::new(ManualProposer::default()));
    let lock = |id| {
        let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(std::time::Duration::MAX / 4));
        range.execute(Request::Lock(LockRequest { txn: txn(id), keys: vec![key("l")], lock }))
    };
    lock(1).await.unwrap();
    let get = proto::GetRequest { keys: vec![key("k")], read: read(None, ts(900), ts(900)) };
    let proposed = range.execute(Request::Commit(commit(2, &[("k", "v")], 500)));
    let reading = range.execute(Request::Get(get.clone()));
    let resting = range.execute(Request::Commit(commit(2, &[("k", "v")], 500)));
    let locking = async { lock(3).await };
    let mut all = Box::pin(futures::future::join4(proposed, reading, resting, locking));
    assert!(all.as_mut().now_or_never().is_none());
    range.close();
    let (proposed, reading, resting, locking) = all.await;
    assert!(is_unknown(&proposed), "{proposed:?}");
    assert!(is_not_leader(&reading) && is_not_leader(&resting) && is_not_leader(&locking));
    assert!(is_not_leader(&range.execute(Request::Get(get)).await));
    assert!(is_not_leader(&range.execute(Request::Commit(commit(4, &[("z", "v")], 500))).await));
}

#[tokio::test]
async fn a_proposal_dropped_without_a_fate_ends_the_incarnation() {
    let kept = Arc::new(ManualProposer::default());
    let range = range_over(kept.clone());
    let mut first = Box::pin(range.execute(Request::Commit(commit(1, &[("k", "v")], 500))));
    assert!(first.as_mut().now_or_never().is_none());
    kept.waiting.lock().clear();
    assert!(is_unknown(&first.await));
    assert!(is_not_leader(&range.execute(Request::Commit(commit(2, &[("z", "v")], 500))).await));
}

#[tokio::test]
async fn an_abandoned_request_leaves_no_trace() {
    let kept = Arc::new(ManualProposer::default());
    let range = range_over(kept.clone());
    let first = range.execute(Request::Commit(commit(1, &[("k", "v")], 500)));
    assert!(first.now_or_never().is_none());
    assert_eq!(range.load().0, 1);
    let done = kept.waiting.lock().remove(0);
    done.complete(Fate::Applied);
    assert_eq!(range.load().0, 0);
    // The same while it waits for its latches (the whole span is being cleared), and for a broken chain to resume.
    let clear = proto::ClearSpanRequest { span: span("a..z"), read_below: base::Timestamp::ZERO };
    assert!(range.execute(Request::ClearSpan(clear)).now_or_never().is_none());
    let behind = range.execute(Request::Commit(commit(2, &[("k", "v")], 500)));
    assert!(behind.now_or_never().is_none());
    assert_eq!(kept.waiting.lock().len(), 1);
    let done = kept.waiting.lock().remove(0);
    done.complete(Fate::NotApplied);
    assert_eq!(range.load().0, 0);
    let after = range.execute(Request::Commit(commit(3, &[("k", "v")], 500)));
    assert!(after.now_or_never().is_none());
    assert_eq!(kept.waiting.lock().len(), 1);
}

#[tokio::test]
async fn an_ended_proposer_ends_the_range() {
    let kept = Arc::new(ManualProposer::default());
    let range = range_over(kept.clone());
    *kept.ended.lock() = true;
    assert!(is_not_leader(&range.execute(Request::Commit(commit(1, &[("k", "v")], 500))).await));
    assert!(kept.waiting.lock().is_empty());
}

#[tokio::test]
async fn malformed_commands_are_refused() {
    let w = world();
    let mut empty = commit(1, &[("k", "v")], 500);
    empty.writes.clear();
    let range = w.kv.range(&key("k"));
    assert!(matches!(range.execute(Request::Commit(empty)).await, Err(KvError::Corrupt(_))));
    let settings = range::Settings { command_bytes_max: 100, ..settings() };
    let small = world_with(&[], settings);
    let large = "x".repeat(200);
    assert!(matches!(small.put(1, "k", &large, 500).await, Err(KvError::TooLarge { .. })));
    assert_eq!(small.kv.range(&key("k")).load(), (0, 0));
    assert_eq!(small.put(2, "k", "x", 500).await, Ok(ts(500)));
}

#[tokio::test]
async fn a_broken_engine_is_reported() {
    let engine = Arc::new(storage::MemEngine::new());
    let clock = range::ManualClock::at(NOW);
    let kv = LocalKv::over(engine.clone(), clock.hybrid(settings().max_offset), &[], settings());
    engine.poison("the disk is gone");
    let answer = proto::KvSender::send(&kv, Request::Commit(commit(1, &[("k", "v")], 500))).await;
    assert!(matches!(answer, Err(KvError::Unavailable { .. })), "{answer:?}");
}

/// T9: what an earlier send has done is reported even if another transaction holds the locks. A command that has done
/// nothing yet and is refused because of a lock must not answer `Conflict`: that would mean that it has looked for an
/// earlier send.
#[tokio::test(start_paused = true)]
async fn t9_locks_do_not_hide_what_an_earlier_send_has_done() {
    let w = world();
    // Its client never gets this answer.
    w.put(1, "k", "once", 500).await.unwrap();
    let lock = LockRequest {
        txn: txn(2),
        keys: vec![key("k")],
        lock: locking(LockStrength::Update, LockWait::NoWait).unwrap(),
    };
    w.send(Request::Lock(lock)).await.unwrap();
    assert_eq!(w.put(1, "k", "once", 500).await, Err(KvError::AlreadyCommitted(ts(500))));
    let held = Err(KvError::LockNotAvailable { key: key("k"), holder: txn(2).id });
    // The holder is older, and a transaction that prepares holds intents.
    assert_eq!(w.prepare(prepare(3, 1, &[("k", "v")], 500)).await, held);
}

#[tokio::test]
async fn writers_resolve_the_intents_of_decided_transactions() {
    let w = world();
    w.prepare(prepare(1, 1, &[("j", "mine"), ("k", "mine")], 1000)).await.unwrap();
    w.prepare(prepare(2, 1, &[("l", "never")], 1000)).await.unwrap();
    w.record(1, "a", None, Some(staging(1, 1000))).await.unwrap();
    w.record(1, "a", Some(staging(1, 1000)), Some(committed(1000))).await.unwrap();
    w.record(2, "a", None, Some(aborted(1000))).await.unwrap();
    w.put(3, "k", "next", 1100).await.unwrap();
    w.prepare(prepare(4, 1, &[("l", "next")], 1100)).await.unwrap();
    assert_eq!(w.get("k", 1050).await, Ok(Some("mine".into())));
    assert_eq!(w.get("k", 1100).await, Ok(Some("next".into())));
    assert_eq!(w.get("l", 1050).await, Ok(None));
    // Only the keys that were not overwritten are left to resolve.
    assert_eq!(w.resolve(1, &["j", "k"], Decision::Committed(ts(1000))).await, Ok(1));
    assert_eq!(w.resolve(2, &["l"], Decision::Aborted).await, Ok(0));
}

fn lock(id: u64, name: &str) -> Request {
    let wait = LockWait::Wait(std::time::Duration::from_secs(5));
    let lock = LockOptions::new(LockStrength::NoKeyUpdate, wait);
    Request::Lock(LockRequest { txn: txn(id), keys: vec![key(name)], lock })
}

fn unlock(id: u64, name: &str) -> Request {
    Request::Unlock(UnlockRequest { txn: txn(id).id, keys: vec![key(name)], committed: None })
}

/// Locks are lost with the leaseholder, and other transactions take them at the next one. A commit from before must
/// get its place in the queue, and not wait until no transaction wants the row any more.
#[tokio::test(start_paused = true)]
async fn a_commit_queues_with_requests_for_the_lock() {
    let w = world();
    w.send(lock(5, "k")).await.unwrap();
    let committing = w.put(1, "k", "one", NOW);
    let next = w.send(lock(7, "k"));
    tokio::pin!(committing, next);
    assert!(futures::poll!(&mut committing).is_pending());
    assert!(futures::poll!(&mut next).is_pending());
    w.send(unlock(5, "k")).await.unwrap();
    committing.await.unwrap();
    next.await.unwrap();
    assert_eq!(w.get("k", NOW + 10).await.unwrap().as_deref(), Some("one"));
    // The commit has left no lock.
    w.send(unlock(7, "k")).await.unwrap();
    w.send(lock(8, "k")).await.unwrap();
}

/// The holder of the lock may be waiting for the very intents that the prepare has written.
#[tokio::test(start_paused = true)]
async fn a_prepare_that_is_sent_again_waits_for_no_lock() {
    let w = world();
    let at = w.prepare(prepare(9, 1, &[("k", "one")], NOW)).await.unwrap();
    w.send(lock(5, "k")).await.unwrap();
    let again = w.prepare(prepare(9, 1, &[("k", "one")], NOW));
    assert_eq!(tokio::time::timeout(std::time::Duration::from_secs(1), again).await.unwrap().unwrap(), at);
}

/// Every transaction is over.
struct AllOver;

impl range::Coordinators for AllOver {
    fn owner(&self, _: proto::TxnRef) -> proto::BoxFuture<'_, range::Owner> {
        Box::pin(async { range::Owner::Over })
    }
}

/// The gateway of the holder could not reach this range to release the locks. A prepare is refused if an older
/// transaction holds the lock, and would be refused for ever.
#[tokio::test(start_paused = true)]
async fn a_prepare_is_not_refused_because_of_an_ended_transaction() {
    let w = world_with(&[], range::Settings { coordinators: Arc::new(AllOver), ..settings() });
    w.send(lock(2, "k")).await.unwrap();
    tokio::time::advance(std::time::Duration::from_secs(1)).await;
    w.prepare(prepare(3, 1, &[("k", "v")], NOW)).await.unwrap();
}

/// The COMMITTED record of a transaction whose client already knows the outcome can wait, until a request needs it.
#[tokio::test(start_paused = true)]
async fn a_patient_effect_is_proposed_when_a_request_waits_for_it() {
    let w = world();
    w.kv.be_patient(&key("a"));
    w.record(1, "a", None, Some(staging(1, 1000))).await.unwrap();
    let writing = w.record(1, "a", Some(staging(1, 1000)), Some(committed(1000)));
    tokio::pin!(writing);
    assert!(futures::poll!(&mut writing).is_pending());
    let query = proto::QueryRecordRequest { txn: txn(1).id, anchor: key("a") };
    let found = w.send(Request::QueryRecord(query)).await;
    assert!(
        matches!(found, Ok(proto::Response::Record { record: Some(record), .. }) if record == committed(1000))
    );
    writing.await.unwrap();
    // Two requests for the same record.
    w.record(2, "a", None, Some(staging(1, 1100))).await.unwrap();
    let write = || w.record(2, "a", Some(staging(1, 1100)), Some(committed(1100)));
    let (first, second) = tokio::join!(write(), write());
    assert!(first.is_ok() && second.is_ok());
}
