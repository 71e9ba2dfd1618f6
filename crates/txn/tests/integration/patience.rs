//! The COMMITTED record of a transaction may be written late, until another transaction waits for it.

use std::sync::Arc;
use std::time::Duration;

use proto::{LockOptions, LockStrength, LockWait};
use range::{LocalKv, ManualClock};
use txn::{Coordinator, Settings, Transaction, TxnOptions};

use crate::support::{coordinator, key};

struct World {
    kv: LocalKv,
    coordinator: Arc<Coordinator>,
}

/// Two ranges in which patient effects wait without a time limit.
fn world() -> World {
    let w = plain_world();
    ["a", "z"].iter().for_each(|name| w.kv.be_patient(&key(name)));
    w
}

fn plain_world() -> World {
    let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
    let kv = LocalKv::new(clock.clone(), &[key("m")], range::Settings::default());
    let coordinator =
        coordinator(1, Arc::new(kv.clone()), Arc::new(kv.clone()), clock, Settings::default(), None);
    World { kv, coordinator }
}

impl World {
    fn begin(&self) -> Transaction {
        let mut txn = self.coordinator.begin(TxnOptions::default()).expect("a clock");
        txn.begin_statement().expect("a snapshot");
        txn
    }
}

/// Writes in both ranges. The record lies in the first one.
fn write(txn: &mut Transaction) {
    for name in ["a", "z"] {
        txn.put(key(name), "v".into()).expect("room");
    }
}

/// Long enough for all background work, and shorter than any wait for a lock.
async fn a_second() {
    tokio::time::sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_record_waits_until_a_reader_meets_an_intent() {
    let w = world();
    let mut first = w.begin();
    write(&mut first);
    first.commit().await.expect("no other transaction writes");
    a_second().await;
    assert_eq!(w.kv.queued(&key("a")), 1, "no transaction waits for it");
    let mut second = w.begin();
    let asked = tokio::time::Instant::now();
    assert_eq!(second.get(&[key("z")], None).await.expect("a read"), [Some("v".into())]);
    assert_eq!(asked.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_record_is_written_at_once_when_another_transaction_wants_the_locks() {
    let w = world();
    let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(Duration::from_secs(5)));
    let locked = [key("z")];
    let (mut first, mut second) = (w.begin(), w.begin());
    first.lock(&locked, lock).await.expect("a lock");
    write(&mut first);
    let committing = async {
        a_second().await;
        first.commit().await
    };
    let (locking, committed) = tokio::join!(second.lock(&locked, lock), committing);
    assert!(locking.is_ok() && committed.is_ok());
    // Before the intents are resolved, which is patient too.
    tokio::time::sleep(Settings::default().cleanup_delay / 2).await;
    assert_eq!(w.kv.queued(&key("a")), 0, "the transaction with the lock writes here next");
}

/// The second transaction holds a lock, so it must not wait for every older transaction. But a committed one waits
/// for no other.
#[tokio::test(start_paused = true)]
async fn the_next_with_the_lock_waits_for_the_record_and_does_not_fail() {
    let w = world();
    let mut first = w.begin();
    let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(Duration::from_secs(5)));
    first.lock(&[key("z")], lock).await.expect("a lock");
    write(&mut first);
    first.commit().await.expect("no other transaction writes");
    // The message that releases its locks says that it has committed.
    a_second().await;
    let mut second = w.begin();
    assert_eq!(second.get_for_update(&[key("z")]).await.expect("a lock"), [Some("v".into())]);
    assert_eq!(w.kv.queued(&key("a")), 1, "it was read through the intent");
    second.put(key("z"), "w".into()).expect("room");
    second.commit().await.expect("the first is older, and has committed");
}

/// A transaction may have lost its lock when a leaseholder failed. Then one transaction with a lock waits for an
/// intent, another one for that lock, and the owner of the intent for a lock of the second.
#[tokio::test(start_paused = true)]
async fn a_circle_of_locks_and_an_intent_ends_soon() {
    let w = plain_world();
    let mut rows = w.begin();
    write(&mut rows);
    rows.commit().await.expect("no other transaction writes");
    a_second().await;
    let (mut old, mut middle, mut young) = (w.begin(), w.begin(), w.begin());
    young.get_for_update(&[key("z")]).await.expect("a lock");
    write(&mut middle);
    let after = |ms| tokio::time::sleep(Duration::from_millis(ms));
    let old = async {
        after(10).await;
        let row = old.get_for_update(&[key("a")]).await;
        drop(old);
        row
    };
    let young = async {
        after(20).await;
        young.get_for_update(&[key("a")]).await
    };
    let all = async { tokio::join!(middle.commit(), old, young) };
    let (_, old, young) = tokio::time::timeout(Duration::from_secs(3), all).await.expect("an end");
    assert!(old.is_ok() && young.is_ok(), "{old:?} {young:?}");
}
