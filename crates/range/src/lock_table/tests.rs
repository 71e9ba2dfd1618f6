use base::{NodeId, ProcessId, Timestamp};
use futures::FutureExt as _;
use proto::BoxFuture;

use super::*;

const HELD: Result<LockOutcome, KvError> = Ok(LockOutcome::Held { waited: false });
pub(super) const BOUND: LockWait = LockWait::Wait(Duration::from_secs(3600));

pub(super) fn txn(id: u128, age: u64) -> TxnRef {
    TxnRef {
        id: TxnId(id),
        age: Timestamp::new(age, 0),
        coordinator: NodeId(1),
        process: ProcessId(id as u64),
    }
}

pub(super) fn table_with(settings: Settings) -> Arc<LockTable> {
    Arc::new(LockTable::new(GroupId(1), Arc::default(), Arc::new(HandoffStates::new()), &settings))
}

pub(super) fn table() -> Arc<LockTable> {
    table_with(Settings { locks_max: 100, ..Settings::default() })
}

pub(super) fn key(name: &str) -> Key {
    Key::from(name.as_bytes())
}

/// Table 13.3 of PostgreSQL's documentation.
#[test]
fn conflicts_are_those_of_postgresql() {
    use LockStrength::{KeyShare, NoKeyUpdate, Share, Update};
    let all = [KeyShare, Share, NoKeyUpdate, Update];
    let printed = ["---x", "--xx", "-xxx", "xxxx"];
    for (row, a) in printed.iter().zip(all) {
        for (cell, b) in row.chars().zip(all) {
            assert_eq!(conflicts(a, b), cell == 'x', "{a:?} {b:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_earlier_waiter_goes_first_whatever_its_age() {
    let (table, k) = (table(), key("k"));
    let (a, old, young) = (txn(1, 50), txn(2, 10), txn(3, 90));
    assert_eq!(
        table.acquire(&k, &a, LockStrength::Update, BOUND).await,
        Ok(LockOutcome::Held { waited: false })
    );
    let mut first = Box::pin(table.acquire(&k, &young, LockStrength::Update, BOUND));
    let mut second = Box::pin(table.acquire(&k, &old, LockStrength::Update, BOUND));
    assert!(first.as_mut().now_or_never().is_none());
    assert!(second.as_mut().now_or_never().is_none());
    table.release_txn(a.id);
    assert!(second.as_mut().now_or_never().is_none());
    assert_eq!(first.await, Ok(LockOutcome::Held { waited: true }));
    table.release_txn(young.id);
    assert_eq!(second.await, Ok(LockOutcome::Held { waited: true }));
    table.release_txn(old.id);
    assert!(table.waits.is_empty());
    assert_eq!(table.held(), 0);
    assert!(table.inner.lock().queues.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_commit_goes_before_younger_transactions() {
    let (table, k) = (table(), key("k"));
    let (holder, old, young, committing) = (txn(1, 10), txn(2, 20), txn(3, 40), txn(4, 30));
    table.acquire(&k, &holder, LockStrength::Update, BOUND).await.unwrap();
    let mut waits = [&old, &young].map(|txn| Box::pin(table.acquire(&k, txn, LockStrength::Update, BOUND)));
    assert!(waits.iter_mut().all(|wait| wait.as_mut().now_or_never().is_none()));
    let mut commit =
        Box::pin(table.acquire_for_commit(&k, &committing, LockStrength::Update, Duration::from_secs(1)));
    assert!(commit.as_mut().now_or_never().is_none());
    assert_eq!([committing.id, young.id].map(|txn| table.waits.blockers(txn)), [[old.id], [committing.id]]);
}

/// Otherwise each release would report all waits with all of their targets to the graph, and a contended row would
/// stall.
#[tokio::test(start_paused = true)]
async fn a_long_queue_is_a_chain() {
    let (table, k) = (table(), key("k"));
    let txns: Vec<TxnRef> = (1..=5).map(|i| txn(i, i as u64)).collect();
    assert_eq!(
        table.acquire(&k, &txns[0], LockStrength::Update, BOUND).await,
        Ok(LockOutcome::Held { waited: false })
    );
    let mut waits: Vec<_> =
        txns[1..].iter().map(|txn| Box::pin(table.acquire(&k, txn, LockStrength::Update, BOUND))).collect();
    assert!(waits.iter_mut().all(|wait| wait.as_mut().now_or_never().is_none()));
    let chain = || txns.iter().map(|txn| table.waits.blockers(txn.id)).collect::<Vec<_>>();
    let ids: Vec<Vec<TxnId>> = txns.iter().map(|txn| vec![txn.id]).collect();
    assert_eq!(chain()[1..], ids[..4]);
    table.release_txn(txns[0].id);
    assert_eq!(chain()[1], []);
    assert_eq!(chain()[2..], ids[1..4]);
    // A waiter that gives up leaves no gap.
    drop(waits.remove(2));
    assert_eq!(chain()[4], ids[2]);
}

#[tokio::test(start_paused = true)]
async fn sharers_do_not_overtake_an_earlier_waiter_and_upgrade_without_queueing() {
    let (table, k) = (table(), key("k"));
    let (a, b, c) = (txn(1, 10), txn(2, 20), txn(3, 30));
    table.acquire(&k, &a, LockStrength::Share, BOUND).await.unwrap();
    let mut writer = Box::pin(table.acquire(&k, &b, LockStrength::Update, BOUND));
    assert!(writer.as_mut().now_or_never().is_none());
    let mut sharer = Box::pin(table.acquire(&k, &c, LockStrength::Share, BOUND));
    assert!(sharer.as_mut().now_or_never().is_none());
    // The only holder can upgrade its lock at once, in spite of the queue.
    let upgraded = table.acquire(&k, &a, LockStrength::Update, BOUND).now_or_never();
    assert_eq!(upgraded, Some(Ok(LockOutcome::Held { waited: false })));
    // When a waiter gives up, the next ones can proceed.
    drop(writer);
    table.release_txn(a.id);
    assert_eq!(sharer.await, Ok(LockOutcome::Held { waited: true }));
}

#[tokio::test(start_paused = true)]
async fn nowait_skip_and_timeout() {
    let (table, k) = (table(), key("k"));
    let (a, b) = (txn(1, 10), txn(2, 20));
    table.acquire(&k, &a, LockStrength::NoKeyUpdate, BOUND).await.unwrap();
    let refused = Err(KvError::LockNotAvailable { key: k.clone(), holder: a.id });
    assert_eq!(table.acquire(&k, &b, LockStrength::Share, LockWait::NoWait).await, refused);
    assert_eq!(table.acquire(&k, &b, LockStrength::Share, LockWait::SkipLocked).await, Ok(LockOutcome::Skip));
    assert_eq!(
        table.acquire(&k, &b, LockStrength::KeyShare, LockWait::NoWait).await,
        Ok(LockOutcome::Held { waited: false })
    );
    let wait = LockWait::Wait(Duration::from_millis(1700));
    let began = tokio::time::Instant::now();
    assert_eq!(table.acquire(&k, &b, LockStrength::Share, wait).await, refused);
    assert_eq!(began.elapsed(), Duration::from_millis(1700));
    assert!(table.waits.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_request_that_closes_a_cycle_gets_the_deadlock() {
    let (table, x, y) = (table(), key("x"), key("y"));
    let (a, b) = (txn(1, 10), txn(2, 20));
    table.acquire(&x, &a, LockStrength::Update, BOUND).await.unwrap();
    table.acquire(&y, &b, LockStrength::Update, BOUND).await.unwrap();
    let mut first = Box::pin(table.acquire(&y, &a, LockStrength::Update, BOUND));
    assert!(first.as_mut().now_or_never().is_none());
    let second = table.acquire(&x, &b, LockStrength::Share, BOUND).await;
    assert_eq!(second, Err(KvError::Deadlock { key: x.clone() }));
    table.release_txn(b.id);
    assert_eq!(first.await, Ok(LockOutcome::Held { waited: true }));
}

#[tokio::test(start_paused = true)]
async fn a_wait_is_reported_only_if_it_keeps_its_place() {
    use lock_waits::{Party, RowWaits as _};
    let (table, x) = (table(), key("x"));
    let (a, b, c) = (txn(1, 10), txn(2, 20), txn(3, 30));
    table.acquire(&x, &a, LockStrength::Update, BOUND).await.unwrap();
    let mut brief = Box::pin(table.wait_free(&x, &b, LockStrength::Update, Duration::from_millis(20)));
    let mut lasting = Box::pin(table.acquire(&x, &c, LockStrength::Update, BOUND));
    assert!(brief.as_mut().now_or_never().is_none() && lasting.as_mut().now_or_never().is_none());
    let reported: Vec<Party> = table.waits.report(None).iter().map(|wait| wait.party).collect();
    assert_eq!(reported, [Party::Txn(c.id)]);
}

#[tokio::test(start_paused = true)]
async fn a_waiting_commit_counts_for_deadlocks_and_takes_no_lock() {
    let (table, x, y) = (table(), key("x"), key("y"));
    let (a, b) = (txn(1, 10), txn(2, 20));
    table.acquire(&x, &a, LockStrength::Update, BOUND).await.unwrap();
    table.acquire(&y, &b, LockStrength::Update, BOUND).await.unwrap();
    let mut commit = Box::pin(table.wait_free(&y, &a, LockStrength::Update, Duration::from_secs(60)));
    assert!(commit.as_mut().now_or_never().is_none());
    let closing = table.wait_free(&x, &b, LockStrength::NoKeyUpdate, Duration::from_secs(60)).await;
    assert_eq!(closing, Err(KvError::Deadlock { key: x.clone() }));
    table.release_txn(b.id);
    assert_eq!(commit.await, Ok(()));
    assert_eq!(table.held(), 1);
    assert_eq!(table.blocker(b.id, [(&y, LockStrength::Update)]), None);
}

/// The process with this id has ended.
#[derive(Clone, Default)]
struct Gone(Arc<AtomicUsize>);

impl Coordinators for Gone {
    fn is_gone(&self, _: NodeId, process: ProcessId) -> bool {
        process.0 == self.0.load(Ordering::SeqCst) as u64
    }
}

#[tokio::test(start_paused = true)]
async fn locks_of_a_process_that_is_gone_are_void() {
    let gone = Gone::default();
    let table = table_with(Settings { coordinators: Arc::new(gone.clone()), ..Settings::default() });
    let k = key("k");
    let (ended, live) = (txn(7, 10), txn(8, 20));
    table.acquire(&k, &ended, LockStrength::Update, BOUND).await.unwrap();
    let mut waiting = Box::pin(table.acquire(&k, &live, LockStrength::Update, BOUND));
    assert!(waiting.as_mut().now_or_never().is_none());
    gone.0.store(7, Ordering::SeqCst);
    // The waiter checks by itself.
    assert_eq!(waiting.await, Ok(LockOutcome::Held { waited: true }));
    assert_eq!(table.held(), 1);
    // A lock that blocks nobody does not stay either.
    table.release_txn(live.id);
    for txn in [&ended, &live] {
        assert_eq!(table.acquire(&k, txn, LockStrength::KeyShare, BOUND).await, HELD);
    }
    assert_eq!(table.held(), 1);
}

/// The transaction with this id is over.
struct Over(TxnId);

impl Coordinators for Over {
    fn owner(&self, txn: TxnRef) -> BoxFuture<'_, Owner> {
        let owner = if txn.id == self.0 { Owner::Over } else { Owner::Silent(Duration::MAX) };
        Box::pin(async move { owner })
    }
}

/// The gateway gave up while the answer was on its way, and does not know that it holds the lock.
#[tokio::test(start_paused = true)]
async fn a_lock_whose_transaction_is_over_is_void() {
    let table = table_with(Settings { coordinators: Arc::new(Over(TxnId(7))), ..Settings::default() });
    let (k, ended, live, next) = (key("k"), txn(7, 10), txn(8, 20), txn(9, 30));
    table.acquire(&k, &ended, LockStrength::Update, BOUND).await.unwrap();
    let waiting = table.acquire(&k, &live, LockStrength::Update, BOUND).await;
    assert_eq!(waiting, Ok(LockOutcome::Held { waited: true }));
    let brief = LockWait::Wait(Duration::from_secs(5));
    let kept = table.acquire(&k, &next, LockStrength::Update, brief).await;
    assert_eq!(kept, Err(KvError::LockNotAvailable { key: k, holder: live.id }));
    // Requests that do not wait must check too, or workers would skip a row for ever.
    for wait in [LockWait::NoWait, LockWait::SkipLocked] {
        let k = key(&format!("{wait:?}"));
        table.acquire(&k, &ended, LockStrength::Update, BOUND).await.unwrap();
        assert_ne!(table.acquire(&k, &live, LockStrength::Update, wait).await, HELD, "just taken");
        tokio::time::advance(GONE_INTERVAL).await;
        assert_eq!(table.acquire(&k, &live, LockStrength::Update, wait).await, HELD);
        tokio::time::advance(GONE_INTERVAL).await;
        assert_ne!(
            table.acquire(&k, &next, LockStrength::Update, wait).await,
            HELD,
            "the transaction is still active"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_of_the_incarnation_ends_all_waits() {
    let (table, k) = (table(), key("k"));
    table.acquire(&k, &txn(1, 1), LockStrength::Update, BOUND).await.unwrap();
    let waiter = txn(2, 2);
    let mut waiting = Box::pin(table.acquire(&k, &waiter, LockStrength::Update, BOUND));
    assert!(waiting.as_mut().now_or_never().is_none());
    table.close();
    assert_eq!(waiting.await, Err(KvError::NotLeader { range: GroupId(1), hint: None }));
    assert!(table.acquire(&k, &waiter, LockStrength::Update, BOUND).await.is_err());
    assert!(table.waits.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_table_shrinks_after_a_large_transaction() {
    let table = table_with(Settings::default());
    for row in 0..1000 {
        let owner = if row == 0 { txn(1, 1) } else { txn(2, 2) };
        table.acquire(&key(&row.to_string()), &owner, LockStrength::Update, BOUND).await.unwrap();
    }
    table.release_txn(TxnId(2));
    assert_eq!(table.held(), 1);
    assert!(table.inner.lock().queues.capacity() < 500);
}
