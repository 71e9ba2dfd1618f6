//! Two gateways over the same ranges. The first has a read lease on `version`, which changes together with `table`.
//! The second writes both.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Key, NodeId, ProcessId, Span, Timestamp};
use bytes::Bytes;
use futures::FutureExt as _;
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;
use range::planted::{Bug, plant};
use tokio::sync::watch;
use tokio::time::Instant;
use txn::{Committed, Coordinator, Error, LeasedKey, Settings, TxnOptions};

use crate::support::{self, key};

const LEASE: Duration = Duration::from_millis(500);

/// Counts requests. Holds commits back while its gate is closed.
struct Gate {
    kv: LocalKv,
    sent: AtomicUsize,
    /// Commits and validations.
    checks: AtomicUsize,
    open: watch::Sender<bool>,
}

impl KvSender for Gate {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            self.sent.fetch_add(1, Ordering::Relaxed);
            if matches!(request, Request::Commit(_) | Request::Validate(_)) {
                self.checks.fetch_add(1, Ordering::Relaxed);
            }
            if matches!(request, Request::Commit(_)) {
                drop(self.open.subscribe().wait_for(|open| *open).await);
            }
            self.kv.send(request).await
        })
    }
}

/// The first gateway, once it exists. It returns its lease only if it `answers`.
struct LeaseHolder {
    gateway: Arc<Mutex<Option<Arc<LeasedKey>>>>,
    answers: bool,
}

impl range::Coordinators for LeaseHolder {
    fn return_lease(&self, node: NodeId, _: ProcessId, _: Key) -> BoxFuture<'_, Option<Timestamp>> {
        let holder = self.gateway.lock().clone().filter(|_| self.answers && node == NodeId(1));
        Box::pin(async move { holder?.give_back().await })
    }
}

struct World {
    gate: Arc<Gate>,
    version: Arc<LeasedKey>,
    writer: Arc<Coordinator>,
}

/// `answers`: whether the first gateway gives its lease back when it is asked.
async fn world(answers: bool) -> World {
    let began = Instant::now();
    let physical = move || 1_000_000_000_000 + u64::try_from(began.elapsed().as_nanos()).unwrap();
    let clock = Clock::in_memory(Arc::new(physical), Duration::from_millis(250));
    let holder: Arc<Mutex<Option<Arc<LeasedKey>>>> = Arc::default();
    let coordinators = Arc::new(LeaseHolder { gateway: holder.clone(), answers });
    let settings = range::Settings { coordinators, read_lease: LEASE, ..Default::default() };
    // What is leased, and what rests on it, lie in different ranges.
    let kv = LocalKv::new(clock.clone(), &[key("row")], settings);
    let gate = Arc::new(Gate {
        kv: kv.clone(),
        sent: AtomicUsize::new(0),
        checks: AtomicUsize::new(0),
        open: watch::Sender::new(true),
    });
    let gateway = |node, sender: Arc<dyn KvSender>| {
        support::coordinator(node, sender, Arc::new(kv.clone()), clock.clone(), Settings::default(), None)
    };
    let version = LeasedKey::new(gateway(1, gate.clone()), key("version"));
    *holder.lock() = Some(version.clone());
    let world = World { gate, version, writer: gateway(2, Arc::new(kv.clone())) };
    world.change("1").await;
    world
}

impl World {
    /// Changes the table, and the version with it.
    async fn change(&self, value: &str) -> Timestamp {
        let mut txn = self.writer.begin(TxnOptions::default()).unwrap();
        for name in ["table", "version"] {
            txn.put(key(name), Bytes::copy_from_slice(value.as_bytes())).unwrap();
        }
        txn.commit().await.unwrap().commit_ts.unwrap()
    }

    /// Writes a row that is valid only for version 1 of the table.
    async fn insert(&self) -> BoxFuture<'static, Result<Committed, Error>> {
        let mut txn = self.gate_coordinator().begin(TxnOptions::default()).unwrap();
        txn.begin_statement().unwrap();
        let version = self.version.read_at(txn.read_ts().unwrap()).await;
        assert_eq!(version, Some(Some(Bytes::from_static(b"1"))));
        txn.add_read_with(Span::point(key("table")), &self.version);
        txn.put(key("row"), Bytes::from_static(b"as in 1")).unwrap();
        Box::pin(txn.commit())
    }

    fn gate_coordinator(&self) -> &Arc<Coordinator> {
        self.version.coordinator()
    }
}

#[tokio::test(start_paused = true)]
async fn cl4_a_step_of_the_clock_ends_a_lease_until_it_is_granted_again() {
    let w = world(true).await;
    let now = || w.gate_coordinator().clock().now().unwrap();
    let version = Some(Some(Bytes::from_static(b"1")));
    assert_eq!(w.version.read_at(now()).await, version);
    tokio::time::advance(LEASE / 10).await;
    assert_eq!(w.version.value_at(now()), version);

    support::STEPS_FORWARD.set(1);
    assert_eq!(w.version.value_at(now()), None);
    let asked = w.gate.sent.load(Ordering::Relaxed);
    assert_eq!(w.version.read_at(now()).await, version);
    assert_eq!(w.gate.sent.load(Ordering::Relaxed), asked + 1);
}

#[tokio::test(start_paused = true)]
async fn a_leased_key_is_read_without_a_message() {
    let w = world(true).await;
    let now = || w.gate_coordinator().clock().now().unwrap();
    assert_eq!(w.version.read_at(now()).await, Some(Some(Bytes::from_static(b"1"))));
    let asked = w.gate.sent.load(Ordering::Relaxed);
    for _ in 0..100 {
        tokio::time::advance(LEASE / 250).await;
        assert!(w.version.value_at(now()).is_some());
    }
    assert_eq!(w.gate.sent.load(Ordering::Relaxed), asked);
    // With regular reads the lease is renewed in time, by a message in the background.
    for _ in 0..100 {
        tokio::time::sleep(LEASE / 50).await;
        assert!(w.version.value_at(now()).is_some());
    }
    assert!(w.gate.sent.load(Ordering::Relaxed) - asked < 12);
    let before = now();
    let changed = w.change("2").await;
    assert_eq!(
        w.version.value_at(before),
        Some(Some(Bytes::from_static(b"1"))),
        "the value in the past stays known"
    );
    assert_eq!(w.version.value_at(changed), None);
    tokio::time::sleep(LEASE / 10).await;
    assert_eq!(w.version.read_at(now()).await, Some(Some(Bytes::from_static(b"2"))));
    assert_eq!(w.version.read_at(before).await, None, "it must be read like any other key");
}

#[tokio::test(start_paused = true)]
async fn a_writer_waits_for_commits_that_use_the_lease() {
    let w = world(true).await;
    w.gate.open.send_replace(false);
    let inserting = tokio::spawn(w.insert().await);
    tokio::task::yield_now().await;
    let mut changing = Box::pin(w.change("2"));
    assert!((&mut changing).now_or_never().is_none());
    tokio::time::sleep(Duration::from_millis(20)).await;
    w.gate.open.send_replace(true);
    let began = Instant::now();
    let inserted = inserting.await.unwrap().unwrap().commit_ts.unwrap();
    assert!(changing.await > inserted);
    assert!(began.elapsed() < LEASE / 5, "it need not wait until the lease has expired");
}

#[tokio::test(start_paused = true)]
async fn a_writer_does_not_wait_for_a_lease_that_is_returned_after_its_end() {
    let w = world(true).await;
    let inserted = w.insert().await.await.unwrap().commit_ts.unwrap();
    tokio::time::sleep(LEASE + LEASE / 50).await;
    let began = Instant::now();
    assert!(w.change("2").await > inserted);
    assert!(began.elapsed() < LEASE / 5, "{:?}", began.elapsed());
}

/// Whether a row that is valid for version 1 can be written after version 2 is visible.
async fn is_late_insert_let_through(answers: bool) -> bool {
    let w = world(answers).await;
    w.gate.open.send_replace(false);
    let inserting = tokio::spawn(w.insert().await);
    tokio::task::yield_now().await;
    let began = Instant::now();
    w.change("2").await;
    let waited = began.elapsed();
    // This reader has seen version 2 and no such row, so the row must not appear below.
    let mut reader = w.writer.begin(TxnOptions::default()).unwrap();
    reader.begin_statement().unwrap();
    assert_eq!(reader.get(&[key("row")], None).await.unwrap(), [None]);
    w.gate.open.send_replace(true);
    let inserted = inserting.await.unwrap();
    assert!(inserted.is_ok() || matches!(inserted, Err(Error::Conflict { .. })), "{inserted:?}");
    // The lease must have ended by the clock of its holder too.
    let longest = LEASE + Duration::from_millis(250 + 2);
    assert!(inserted.is_ok() || waited <= longest, "{waited:?}");
    inserted.is_ok()
}

#[tokio::test(start_paused = true)]
async fn what_was_sent_under_a_lease_comes_too_late_after_it() {
    assert!(!is_late_insert_let_through(true).await);
    assert!(!is_late_insert_let_through(false).await, "the gateway does not answer");
    let _planted = plant(Bug::WriteUnderReadLease);
    assert!(is_late_insert_let_through(true).await, "the test finds the planted bug");
}

#[tokio::test(start_paused = true)]
async fn a_commit_does_not_begin_again_before_a_change_of_the_leased_key() {
    let w = world(true).await;
    let mut txn = w.gate_coordinator().begin(TxnOptions::default()).unwrap();
    txn.begin_statement().unwrap();
    assert!(w.version.read_at(txn.read_ts().unwrap()).await.is_some());
    txn.add_read_with(Span::point(key("table")), &w.version);
    txn.put(key("row"), Bytes::from_static(b"as in 1")).unwrap();
    txn.note_pause();
    w.change("2").await;
    let error = txn.commit().await.unwrap_err();
    assert!(matches!(&error, Error::Conflict { key: changed, .. } if *changed == key("table")), "{error:?}");
    assert_eq!(w.gate.checks.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn all_gateways_are_asked_for_their_leases_at_once() {
    const ROUND_TRIP: Duration = Duration::from_millis(50);
    const START: u64 = 1_000_000_000_000;
    /// Each has relied on its lease for as many milliseconds as its id says.
    struct DistantGateways;
    impl range::Coordinators for DistantGateways {
        fn return_lease(&self, node: NodeId, _: ProcessId, _: Key) -> BoxFuture<'_, Option<Timestamp>> {
            Box::pin(async move {
                tokio::time::sleep(ROUND_TRIP).await;
                Some(Timestamp::new(START + node.0 * 1_000_000, 0))
            })
        }
    }
    let began = Instant::now();
    let physical = move || START + u64::try_from(began.elapsed().as_nanos()).unwrap();
    let clock = Clock::in_memory(Arc::new(physical), Duration::from_millis(250));
    let coordinators = Arc::new(DistantGateways);
    let settings = range::Settings { coordinators, read_lease: LEASE, ..Default::default() };
    let kv = LocalKv::new(clock.clone(), &[], settings);
    for holder in [3, 9, 4, 5].map(NodeId) {
        let request = proto::ReadLeaseRequest { key: key("version"), holder, process: ProcessId(1) };
        assert!(matches!(kv.send(Request::ReadLease(request)).await, Ok(Response::ReadLease(Some(_)))));
    }
    let writer =
        support::coordinator(2, Arc::new(kv.clone()), Arc::new(kv), clock, Settings::default(), None);
    let mut txn = writer.begin(TxnOptions::default()).unwrap();
    txn.put(key("version"), Bytes::from_static(b"2")).unwrap();
    let commit_ts = txn.commit().await.unwrap().commit_ts.unwrap();
    assert!(commit_ts > Timestamp::new(START + 9_000_000, 0), "T1");
    assert!((ROUND_TRIP..2 * ROUND_TRIP).contains(&began.elapsed()), "{:?}", began.elapsed());
}
