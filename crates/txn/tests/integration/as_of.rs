//! Transactions that read the past: they see exactly what was there, block no other transaction, and wait for commits
//! that may turn out to have been there.

use std::sync::Arc;
use std::time::Duration;

use base::{Span, Timestamp};
use bytes::Bytes;
use proto::{
    BoxFuture, FOLLOWER_READ_LAG, KvError, KvSender, LockOptions, LockStrength, LockWait, ReadOptions,
    Request, Response,
};
use range::{LocalKv, ManualClock};
use tokio::sync::{Mutex, watch};
use txn::{Coordinator, Error, ScanOptions, Settings, TxnOptions};

use crate::support::{self, key};

/// Holds back the second prepare of commits over both ranges, and records what was sent.
struct Gate {
    kv: LocalKv,
    open: watch::Sender<bool>,
    /// The first prepare of a commit was written.
    written: watch::Sender<bool>,
    /// A reader has met its intent.
    met: watch::Sender<bool>,
    reads: Mutex<Vec<ReadOptions>>,
    closed: Mutex<Option<Timestamp>>,
}

impl KvSender for Gate {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            match &request {
                Request::Get(get) => self.reads.lock().await.push(get.read.clone()),
                Request::Scan(scan) => self.reads.lock().await.push(scan.read.clone()),
                _ => {}
            }
            let prepares = match &request {
                Request::Prepare(prepare) => Some(prepare.writes[0].key < key("m")),
                _ => None,
            };
            if prepares == Some(false) {
                self.open.subscribe().wait_for(|open| *open).await.expect("the gate is open");
            }
            let answer = self.kv.send(request).await;
            if prepares == Some(true) {
                self.written.send_replace(true);
            }
            if matches!(answer, Err(KvError::Intents(_))) {
                self.met.send_replace(true);
            }
            answer
        })
    }

    fn closed_over<'a>(&'a self, _: &'a [Span], _: Timestamp) -> BoxFuture<'a, Option<Timestamp>> {
        Box::pin(async move { *self.closed.lock().await })
    }
}

struct World {
    clock: ManualClock,
    gate: Arc<Gate>,
    coordinator: Arc<Coordinator>,
}

impl World {
    fn new() -> World {
        let clock = ManualClock::at(1_000_000_000_000);
        let hybrid = clock.hybrid(Duration::from_millis(250));
        let kv = LocalKv::new(hybrid.clone(), &[key("m")], range::Settings::default());
        let gate = Arc::new(Gate {
            kv: kv.clone(),
            open: watch::Sender::new(true),
            written: watch::Sender::new(false),
            met: watch::Sender::new(false),
            reads: Mutex::default(),
            closed: Mutex::default(),
        });
        let (sender, settings) = (gate.clone(), Settings::default());
        let coordinator = support::coordinator(1, sender, Arc::new(kv), hybrid, settings, None);
        World { clock, gate, coordinator }
    }

    /// Writes both keys, which lie in two ranges.
    async fn put(&self, value: &'static str) {
        put(&self.coordinator, value).await;
    }

    fn now(&self) -> Timestamp {
        self.coordinator.clock().now().expect("the clock goes")
    }

    fn at(&self, read_at: Timestamp) -> txn::Transaction {
        let options = TxnOptions { read_at: Some(read_at), ..TxnOptions::default() };
        let mut txn = self.coordinator.begin(options).expect("the clock goes");
        txn.begin_statement().expect("the clock goes");
        txn
    }
}

async fn put(coordinator: &Arc<Coordinator>, value: &'static str) {
    let mut txn = coordinator.begin(TxnOptions::default()).unwrap();
    txn.put(key("a"), Bytes::from_static(value.as_bytes())).unwrap();
    txn.put(key("z"), Bytes::from_static(value.as_bytes())).unwrap();
    txn.commit().await.unwrap();
}

async fn read(txn: &mut txn::Transaction, name: &str) -> String {
    let found = txn.get(&[key(name)], None).await.unwrap();
    String::from_utf8(found[0].clone().unwrap_or_default().to_vec()).unwrap()
}

#[tokio::test]
async fn it_reads_exactly_what_was_there() {
    let world = World::new();
    world.put("old").await;
    let then = world.now();
    // Within the uncertainty interval of a transaction that begins now.
    world.put("new").await;
    let mut past = world.at(then);
    world.gate.reads.lock().await.clear();
    assert_eq!(read(&mut past, "a").await, "old");
    world.put("newer").await;
    let rows = past.scan_all(Span::all(), ScanOptions::default()).await.unwrap();
    assert!(rows.iter().all(|(_, value)| value == "old"), "{rows:?}");
    assert_eq!(past.read_ts(), Some(then));
    // Any replica may serve these reads.
    for read in world.gate.reads.lock().await.drain(..) {
        assert!(read.stale_ok && read.read_ts == then && read.uncertainty_limit == then, "{read:?}");
    }
    let lock = LockOptions::new(LockStrength::Share, LockWait::NoWait);
    assert_eq!(past.get(&[key("a")], Some(lock)).await, Err(Error::ReadOnly));
    assert_eq!(past.lock(&[key("a")], lock).await, Err(Error::ReadOnly));
    assert_eq!(past.put(key("a"), Bytes::new()), Err(Error::ReadOnly));
    assert_eq!(past.commit().await.unwrap().commit_ts, None);
    let mut present = world.coordinator.begin(TxnOptions::default()).unwrap();
    present.begin_statement().unwrap();
    assert_eq!(read(&mut present, "a").await, "newer");
    assert!(world.gate.reads.lock().await.iter().all(|read| !read.stale_ok));
}

/// A commit with one of two prepares written. `looked`: the past was already read in the other range.
async fn half_a_commit(looked: bool) -> String {
    let world = World::new();
    world.put("old").await;
    let before = world.now();
    world.clock.advance(Duration::from_secs(10));
    world.gate.open.send_replace(false);
    world.gate.written.send_replace(false);
    let coordinator = world.coordinator.clone();
    let commit = tokio::spawn(async move { put(&coordinator, "new").await });
    world.gate.written.subscribe().wait_for(|written| *written).await.unwrap();
    // Whatever its outcome is, it was not there before.
    assert_eq!(read(&mut world.at(before), "a").await, "old");
    assert!(!*world.gate.met.borrow());
    world.clock.advance(Duration::from_secs(1));
    let mut during = world.at(world.now());
    if looked {
        assert_eq!(read(&mut during, "z").await, "old");
    }
    let reader = tokio::spawn(async move { read(&mut during, "a").await });
    world.gate.met.subscribe().wait_for(|met| *met).await.unwrap();
    assert!(!reader.is_finished() && !commit.is_finished());
    world.gate.open.send_replace(true);
    commit.await.unwrap();
    let found = reader.await.unwrap();
    let last = world.gate.reads.lock().await.last().cloned();
    assert!(
        last.is_some_and(|read| !read.stale_ok),
        "the leaseholder must serve it, since other replicas may show the intent for ever"
    );
    found
}

#[tokio::test]
async fn it_waits_for_a_commit_that_may_have_been_there() {
    assert_eq!(half_a_commit(false).await, "new");
}

#[tokio::test]
async fn a_commit_does_not_appear_below_an_earlier_read() {
    assert_eq!(half_a_commit(true).await, "old");
}

#[tokio::test]
async fn the_newest_nearby_timestamp_comes_from_the_ranges() {
    let world = World::new();
    let near = |at_least| world.coordinator.newest_near(&[], at_least);
    let usual = near(Timestamp::ZERO).await.unwrap();
    let now = world.now();
    assert!(usual < now.sub(FOLLOWER_READ_LAG) && usual > now.sub(FOLLOWER_READ_LAG * 2), "{usual}");
    assert_eq!(near(now).await.unwrap(), now);
    let closed = now.sub(Duration::from_secs(1));
    *world.gate.closed.lock().await = Some(closed);
    assert_eq!(near(Timestamp::ZERO).await.unwrap(), closed);
    assert_eq!(near(now).await.unwrap(), now);
}
