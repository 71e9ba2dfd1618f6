//! Claims of unique keys: what they cost, and what happens if they are lost.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Key, Span};
use bytes::Bytes;
use proto::*;
use range::{LocalKv, ManualClock};
use txn::{CheckKind, Coordinator, Error, Settings, Transaction, TxnOptions};

use crate::support::{coordinator, key};

struct Counting {
    kv: LocalKv,
    requests: AtomicUsize,
}

impl KvSender for Counting {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        self.kv.send(request)
    }

    fn far_leaseholder(&self, _key: &Key) -> Option<base::NodeId> {
        Some(base::NodeId(2))
    }
}

fn cluster(settings: Settings) -> (Arc<Counting>, Arc<Coordinator>) {
    let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
    let kv = LocalKv::new(clock.clone(), &[], range::Settings::default());
    let sender = Arc::new(Counting { kv: kv.clone(), requests: AtomicUsize::new(0) });
    (sender.clone(), coordinator(1, sender, Arc::new(kv), clock, settings, None))
}

/// Claims keys, and inserts those that are absent.
async fn insert(txn: &mut Transaction, names: &[&str]) -> Result<(), Error> {
    let keys: Vec<Key> = names.iter().map(|name| key(name)).collect();
    let lock = LockOptions::new(LockStrength::NoKeyUpdate, LockWait::Wait(Duration::from_secs(1)));
    txn.begin_statement()?;
    let found = txn.claim(&keys, lock.with_purpose(LockPurpose::Claim), &|_, _| None).await?;
    let mut absent = keys.into_iter().zip(found).filter(|(_, value)| value.is_none());
    absent.try_for_each(|(key, _)| txn.put(key, Bytes::from_static(b"row")))
}

fn begin(coordinator: &Arc<Coordinator>) -> Transaction {
    coordinator.begin(TxnOptions::default()).expect("a clock")
}

#[tokio::test(start_paused = true)]
async fn a_batch_of_claims_is_one_request() {
    let (sender, coordinator) = cluster(Settings { claims_max: 3, ..Settings::default() });
    let mut txn = begin(&coordinator);
    for (sent, names) in (1..).zip([&["a"][..], &["b", "c"], &["d", "e"]]) {
        insert(&mut txn, names).await.unwrap();
        assert_eq!(sender.requests.load(Ordering::Relaxed), sent);
    }
    let mut other = begin(&coordinator);
    assert!(matches!(insert(&mut other, &["c"]).await, Err(Error::Locked { .. })));
    assert_eq!(insert(&mut other, &["d"]).await, Ok(()), "beyond the limit nothing is claimed");
}

#[tokio::test(start_paused = true)]
async fn withdrawn_announcements_give_back_only_the_room_that_they_took() {
    // An announcement takes the room of ten claims, so the third one is not made.
    let (_, coordinator) = cluster(Settings { claims_max: 25, ..Settings::default() });
    let mut txn = begin(&coordinator);
    let lock = LockOptions::new(LockStrength::Update, LockWait::NoWait);
    txn.announce(key("a"), Span::point(key("a")), lock).await.await;
    let (savepoint, mark) = (txn.savepoint(), txn.claim_mark());
    for name in ["b", "c"] {
        txn.announce(key(name), Span::point(key(name)), lock).await.await;
    }
    assert!(!txn.reserve_claims(6));
    txn.unlock_since(savepoint);
    txn.refund_claims(mark);
    assert!(!txn.reserve_claims(16), "the first announcement keeps its room");
    assert!(txn.reserve_claims(15));
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_waits_holds_no_later_key() {
    let (_, coordinator) = cluster(Settings::default());
    let (mut first, mut second) = (begin(&coordinator), begin(&coordinator));
    insert(&mut first, &["b"]).await.unwrap();
    let (waited, went_on) = tokio::join!(insert(&mut second, &["c", "b"]), async {
        tokio::time::sleep(Duration::from_millis(10)).await;
        insert(&mut first, &["c"]).await
    });
    assert!(matches!(waited, Err(Error::Locked { .. })));
    assert_eq!(went_on, Ok(()));
}

/// K1.
#[tokio::test(start_paused = true)]
async fn a_lost_claim_costs_a_conflict() {
    let (sender, coordinator) = cluster(Settings::default());
    let (mut first, mut second) = (begin(&coordinator), begin(&coordinator));
    insert(&mut first, &["k"]).await.unwrap();
    let lose = UnlockRequest { txn: first.id(), keys: vec![key("k")], committed: None };
    sender.send(Request::Unlock(lose)).await.unwrap();
    insert(&mut second, &["k"]).await.unwrap();
    second.commit().await.unwrap();
    assert!(matches!(first.commit().await, Err(Error::Conflict { .. })));
}

#[tokio::test(start_paused = true)]
async fn the_commit_finds_a_key_that_was_assumed_to_be_absent() {
    let (sender, coordinator) = cluster(Settings::default());
    for is_taken in [false, true] {
        let mut txn = begin(&coordinator);
        txn.begin_statement().unwrap();
        let before = sender.requests.load(Ordering::Relaxed);
        assert!(txn.assume_absent(&key("a")));
        assert_eq!(sender.requests.load(Ordering::Relaxed), before);
        txn.put(key("a"), Bytes::from_static(b"row")).unwrap();
        let first_attempt = Some(txn.first_attempt());
        let committed = txn.commit().await;
        assert_eq!(matches!(committed, Err(Error::Conflict { .. })), is_taken, "{committed:?}");
        assert_eq!(committed.is_ok(), !is_taken);
        let mut retry = coordinator.begin(TxnOptions { first_attempt, ..TxnOptions::default() }).unwrap();
        assert!(!retry.assume_absent(&key("a")), "a retry claims the key");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_try_holds_no_lock_and_its_checks_ignore_later_writes() {
    let (_, coordinator) = cluster(Settings::default());
    let mut txn = begin(&coordinator);
    txn.begin_statement().unwrap();
    let unique = txn.key_check(CheckKind::Unique, &[key("a")]).unwrap().unwrap();
    let target = txn.key_check(CheckKind::LockedTarget, &[key("b")]).unwrap().unwrap();
    for name in ["a", "b"] {
        txn.put(key(name), Bytes::from_static(b"row")).unwrap();
    }
    assert_eq!(txn.try_checks(&[(&unique, &|_, _| None), (&target, &|_, _| None)]).await, Ok(false));
    assert_eq!(insert(&mut begin(&coordinator), &["a"]).await, Ok(()));
    let wait = LockWait::Wait(Duration::from_secs(1));
    assert_eq!(txn.run_check(&unique, wait, &|_, _| None).await, Ok(Vec::new()));
    assert_eq!(txn.run_check(&target, wait, &|_, _| None).await, Ok(vec![0]));
}
