//! The memory of reads, and reads ahead (RA1 to RA7, W8 to W10).

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Key, Span};
use bytes::Bytes;
use proto::{
    BatchRequest, BatchResponse, BoxFuture, KvError, KvSender, LockOptions, LockStrength, LockWait, Request,
    Response,
};
use range::{LocalKv, ManualClock};
use txn::planted::{Bug, plant};
use txn::{Coordinator, Error, ScanOptions, Settings, Transaction, TxnOptions, WantedLocks};

use crate::support::{coordinator, key};

/// Ranges at another node. It counts gets, scans and batches.
struct Far(LocalKv, AtomicUsize);

impl KvSender for Far {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        self.1
            .fetch_add(usize::from(matches!(request, Request::Get(_) | Request::Scan(_))), Ordering::Relaxed);
        self.0.send(request)
    }

    fn read_batch(&self, batch: BatchRequest) -> BoxFuture<'_, BatchResponse> {
        self.1.fetch_add(1, Ordering::Relaxed);
        Box::pin(async move { BatchResponse { is_far: true, ..self.0.read_batch(batch).await } })
    }

    fn is_spread(&self) -> bool {
        true
    }

    fn far_ranges(&self, _: &Key, _: &Key, _: proto::ReaderKind<'_>) -> usize {
        1
    }
}

fn for_update() -> LockOptions {
    LockOptions::new(LockStrength::Update, LockWait::Wait(Duration::from_secs(1)))
}

struct World {
    clock: ManualClock,
    far: Arc<Far>,
    coordinator: Arc<Coordinator>,
}

impl World {
    /// The keys `a` and `b` have the value `old`.
    async fn new(max_offset: Duration) -> World {
        let manual = ManualClock::at(1_000_000_000_000);
        let clock = manual.hybrid(max_offset);
        let kv = LocalKv::new(clock.clone(), &[], range::Settings::default());
        let far = Arc::new(Far(kv.clone(), AtomicUsize::new(0)));
        let world = World {
            clock: manual,
            coordinator: coordinator(1, far.clone(), Arc::new(kv), clock, Settings::default(), None),
            far,
        };
        world.write(&["a", "b"], "old").await;
        world
    }

    fn begin(&self) -> Transaction {
        let mut txn = self.coordinator.begin(TxnOptions::default()).unwrap();
        txn.begin_statement().unwrap();
        txn
    }

    async fn write(&self, names: &[&str], value: &'static str) {
        let mut txn = self.begin();
        names.iter().for_each(|name| txn.put(key(name), Bytes::from(value)).unwrap());
        txn.commit().await.unwrap();
    }

    /// The number of reads that were sent since the last call.
    fn reads(&self) -> usize {
        self.far.1.swap(0, Ordering::Relaxed)
    }
}

async fn get(txn: &mut Transaction, name: &str) -> String {
    let value = txn.get(&[key(name)], None).await.unwrap().remove(0).unwrap_or_default();
    String::from_utf8(value.to_vec()).unwrap()
}

async fn read_ahead(txn: &mut Transaction, names: &[&str]) {
    names.iter().for_each(|name| _ = txn.want_row(&key(name)));
    assert!(txn.read_ahead().await);
}

#[tokio::test(start_paused = true)]
async fn what_was_read_is_not_asked_again_within_its_snapshot() {
    let world = World::new(Duration::ZERO).await;
    for (level, reads) in [(txn::Isolation::Serializable, 2), (txn::Isolation::ReadCommitted, 4)] {
        let mut txn = world.begin();
        txn.set_isolation(level);
        for _ in 0..2 {
            txn.begin_statement().unwrap();
            assert_eq!([get(&mut txn, "a").await, get(&mut txn, "a").await], ["old", "old"]);
            assert_eq!(
                txn.scan_all(Span::new(key("a"), key("z")), ScanOptions::default()).await.unwrap().len(),
                2
            );
        }
        assert_eq!(world.reads(), reads);
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_is_asked_for_until_it_is_held_and_again_after_its_savepoint() {
    let world = World::new(Duration::ZERO).await;
    let (mut txn, keys) = (world.begin(), [key("a")]);
    get(&mut txn, "a").await;
    let savepoint = txn.savepoint();
    txn.get_for_update(&keys).await.unwrap();
    txn.get_for_update(&keys).await.unwrap();
    assert_eq!(world.reads(), 2);
    txn.rollback_to(savepoint);
    txn.unlock_since(savepoint);
    txn.get_for_update(&keys).await.unwrap();
    assert_eq!(world.reads(), 1);
}

/// RA2.
#[tokio::test(start_paused = true)]
async fn a_read_ahead_counts_only_when_it_is_used() {
    for (used, bug, commits) in [("a", None, true), ("b", None, false), ("b", Some(Bug::MemoryNotRead), true)]
    {
        let (world, _planted) = (World::new(Duration::ZERO).await, bug.map(plant));
        let mut txn = world.begin();
        read_ahead(&mut txn, &["a", "b"]).await;
        world.write(&["b"], "new").await;
        assert_eq!((get(&mut txn, used).await.as_str(), world.reads()), ("old", 1));
        txn.put(key("c"), Bytes::from("any")).unwrap();
        let committed = txn.commit().await;
        assert_eq!(!matches!(committed, Err(Error::Conflict { .. })), commits, "{used}: {committed:?}");
    }
}

/// RA5, RA7.
#[tokio::test(start_paused = true)]
async fn only_the_reads_of_a_counted_dry_run_are_validated() {
    for (kind, bug, commits) in [
        (txn::DryRunKind::Dropped, None, true),
        (txn::DryRunKind::Counted, None, false),
        (txn::DryRunKind::Counted, Some(Bug::AttemptNotRead), true),
    ] {
        let (world, _planted) = (World::new(Duration::ZERO).await, bug.map(plant));
        let mut txn = world.begin();
        read_ahead(&mut txn, &["a"]).await;
        txn.begin_dry_run(kind);
        assert_eq!(get(&mut txn, "a").await, "old");
        txn.end_dry_run();
        world.write(&["a"], "new").await;
        txn.put(key("c"), Bytes::from("any")).unwrap();
        assert_eq!(txn.commit().await.is_ok(), commits, "{kind:?}, {bug:?}");
    }
}

/// W9. The commit has no guard of the lock yet, as in a transaction with too many locks to guard them.
#[tokio::test(start_paused = true)]
async fn a_row_that_was_locked_ahead_is_guarded_from_the_try() {
    for (bug, commits) in [(None, false), (Some(Bug::LockAheadGuardsLate), true)] {
        let (world, _planted) = (World::new(Duration::ZERO).await, bug.map(plant));
        let mut txn = world.begin();
        txn.set_isolation(txn::Isolation::ReadCommitted);
        assert!(txn.lock_ahead(vec![WantedLocks::of_rows(for_update(), vec![key("a"), key("b")])]).await);
        let lost = proto::UnlockRequest { txn: txn.id(), keys: vec![key("a")], committed: None };
        world.far.0.send(Request::Unlock(lost)).await.unwrap();
        world.write(&["a"], "new").await;
        txn.begin_statement().unwrap();
        world.reads();
        let used = txn.use_locks_ahead(&[key("a")], for_update()).unwrap();
        assert_eq!((used, world.reads()), (Some(vec![Some(Bytes::from("old"))]), 0));
        txn.put(key("a"), Bytes::from("older")).unwrap();
        assert_eq!(txn.commit().await.is_ok(), commits, "{bug:?}");
    }
}

/// W10.
#[tokio::test(start_paused = true)]
async fn a_duplicate_that_was_not_locked_counts_only_while_the_snapshot_has_it() {
    for (deleted, expected) in [("b", Some(vec![Some(Bytes::from("old"))])), ("a", None)] {
        let world = World::new(Duration::ZERO).await;
        let (mut txn, claim) = (world.begin(), for_update().with_purpose(proto::LockPurpose::Claim));
        txn.set_isolation(txn::Isolation::ReadCommitted);
        assert!(txn.lock_ahead(vec![WantedLocks::of_rows(claim, vec![key("a")])]).await);
        let mut other = world.begin();
        other.delete(key(deleted)).unwrap();
        other.commit().await.unwrap();
        txn.begin_statement().unwrap();
        assert!(txn.want_duplicates() && txn.read_ahead().await);
        assert_eq!(txn.use_locks_ahead(&[key("a")], claim).unwrap(), expected, "{deleted}");
    }
}

/// W9, RC4.
#[tokio::test(start_paused = true)]
async fn locks_ahead_keep_the_used_rows_unless_they_were_lost() {
    for is_lost in [false, true] {
        let world = World::new(Duration::ZERO).await;
        let mut txn = world.begin();
        txn.set_isolation(txn::Isolation::ReadCommitted);
        assert!(txn.lock_ahead(vec![WantedLocks::of_rows(for_update(), vec![key("a"), key("b")])]).await);
        assert!(txn.use_locks_ahead(&[key("a")], for_update()).unwrap().is_some());
        if is_lost {
            let lost = proto::UnlockRequest { txn: txn.id(), keys: vec![key("a")], committed: None };
            world.far.0.send(Request::Unlock(lost)).await.unwrap();
        }
        txn.end_locks_ahead().await;
        for (name, is_free) in [("a", false), ("b", true)] {
            assert_eq!(
                world.begin().lock_ahead(vec![WantedLocks::of_rows(for_update(), vec![key(name)])]).await,
                is_free,
                "{name}"
            );
        }
        txn.put(key("c"), Bytes::from("any")).unwrap();
        assert_eq!(txn.commit().await.is_ok(), !is_lost);
    }
}

/// W8.
#[tokio::test(start_paused = true)]
async fn a_shared_snapshot_ends_at_each_lock_and_after_a_second() {
    let world = World::new(Duration::ZERO).await;
    let mut txn = world.begin();
    txn.set_isolation(txn::Isolation::ReadCommitted);
    let locking = ScanOptions { lock: Some(for_update()), first_rows: 1, ..ScanOptions::default() };
    let mut scan = txn.scan(Span::new(key("a"), key("c")), locking);
    for _ in 0..2 {
        txn.share_snapshot().unwrap();
        assert!(txn.has_shared_snapshot());
        assert!(scan.next_page(&mut txn).await.unwrap().is_some());
        assert!(!txn.has_shared_snapshot());
    }
    txn.share_snapshot().unwrap();
    world.clock.advance(Duration::from_millis(1001));
    assert!(!txn.has_shared_snapshot());
}

/// RA1.
#[tokio::test(start_paused = true)]
async fn a_refresh_keeps_only_what_it_has_validated() {
    for (bug, expected) in [(None, ("new", 1)), (Some(Bug::MemorySurvivesRefresh), ("old", 0))] {
        let (world, _planted) = (World::new(Duration::ZERO).await, bug.map(plant));
        let mut txn = world.begin();
        read_ahead(&mut txn, &["a", "b"]).await;
        get(&mut txn, "a").await;
        world.write(&["b"], "new").await;
        txn.catch_up().await.unwrap();
        world.reads();
        assert_eq!((get(&mut txn, "a").await.as_str(), world.reads()), ("old", 0));
        assert_eq!((get(&mut txn, "b").await.as_str(), world.reads()), expected);
    }
}

/// RA3.
#[tokio::test(start_paused = true)]
async fn an_uncertain_version_is_left_to_the_ordinary_read() {
    let bugs = [(None, "new"), (Some(Bug::AheadIgnoresUncertainty), "old"), (Some(Bug::RefusedIsAbsent), "")];
    for (bug, expected) in bugs {
        let (world, _planted) = (World::new(Duration::from_millis(250)).await, bug.map(plant));
        let mut txn = world.begin();
        let read_ts = txn.read_ts();
        world.write(&["b"], "new").await;
        read_ahead(&mut txn, &["a", "b"]).await;
        assert_eq!(txn.read_ts(), read_ts);
        assert_eq!(get(&mut txn, "b").await, expected);
    }
}

/// A report beside a writer used to begin again for as long as newer versions were uncertain.
#[tokio::test(start_paused = true)]
async fn a_long_query_that_begins_its_transaction_ignores_later_writes_of_its_node() {
    for is_first in [true, false] {
        let world = World::new(Duration::from_millis(250)).await;
        world.clock.advance(Duration::from_secs(1));
        let mut txn = world.begin();
        if !is_first {
            get(&mut txn, "a").await;
            txn.begin_statement().unwrap();
        }
        txn.run_query(u64::MAX);
        assert_eq!(get(&mut txn, "a").await, "old");
        world.write(&["a", "b"], "new").await;
        let read = txn.get(&[key("b")], None).await.ok();
        assert_eq!(read, is_first.then(|| vec![Some(Bytes::from("old"))]));
    }
}

/// RA1.
#[tokio::test(start_paused = true)]
async fn known_values_are_read_again_if_the_others_move_the_snapshot() {
    let world = World::new(Duration::from_millis(250)).await;
    let mut txn = world.begin();
    read_ahead(&mut txn, &["a"]).await;
    world.write(&["a", "b"], "new").await;
    let new = Some(Bytes::from("new"));
    assert_eq!(txn.get(&[key("a"), key("b")], None).await.unwrap(), [new.clone(), new]);
}

/// RA2, RA5.
#[tokio::test(start_paused = true)]
async fn scans_that_a_dry_run_has_wanted_read_what_ordinary_ones_do() {
    let world = World::new(Duration::ZERO).await;
    let names: Vec<String> =
        (0..60).flat_map(|group| (0..group % 4).map(move |n| format!("k{group:02}.{n}"))).collect();
    world.write(&names.iter().map(String::as_str).collect::<Vec<_>>(), "row").await;
    let spans: Vec<Span> = (0..50).map(|n| Span::prefix(key(&format!("k{:02}", n * 7 % 60)))).collect();
    for (reverse, row_limit) in [(false, 0), (false, 2), (true, 1)] {
        let options = ScanOptions { reverse, row_limit, ..ScanOptions::default() };
        let (mut ahead, mut ordinary) = (world.begin(), world.begin());
        let mut expected = Vec::new();
        for span in &spans {
            expected.push(ordinary.scan_all(span.clone(), options.clone()).await.unwrap());
        }
        assert_eq!(world.reads(), spans.len());
        ahead.begin_dry_run(txn::DryRunKind::Dropped);
        for span in &spans {
            assert!(ahead.scan_all(span.clone(), options.clone()).await.is_err());
        }
        ahead.end_dry_run();
        assert!(ahead.read_ahead().await && ahead.read_set().is_empty());
        for (span, expected) in spans.iter().zip(expected) {
            assert_eq!(ahead.scan_all(span.clone(), options.clone()).await.unwrap(), expected);
        }
        assert_eq!(world.reads(), 1);
        assert!(ahead.read_set().spans().eq(ordinary.read_set().spans()));
    }
}
