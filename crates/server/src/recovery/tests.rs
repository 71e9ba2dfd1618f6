//! Recovery over ranges in one process, with a clock that the test controls.

use base::env::{Blocking, PhysicalClock};
use base::memory::Account;
use base::{Key, NodeId, ProcessId, TxnId};
use proto::{
    Evidence, KvSender, PrepareRequest, Request, Response, StageRecord, Staged, TxnRef, Validation, Write,
};
use range::{LocalKv, ManualClock};
use storage::{MemEngine, Space};
use txn::TxnOptions;

use super::*;

const OFFSET: Duration = Duration::from_millis(250);
const RECOVER_AFTER: Duration = Duration::from_secs(5);

struct Cluster {
    engine: MemEngine,
    kv: LocalKv,
    sender: Arc<Counting>,
    wall: ManualClock,
    coordinator: Arc<Coordinator>,
    recovery: Recovery,
    all: Vec<Span>,
}

/// Counts the requests that resolve intents.
struct Counting {
    kv: LocalKv,
    resolutions: AtomicUsize,
}

impl KvSender for Counting {
    fn send(&self, request: Request) -> proto::BoxFuture<'_, Result<Response, proto::KvError>> {
        if matches!(request, Request::Resolve(_) | Request::ResolveAll(_)) {
            self.resolutions.fetch_add(1, Ordering::Relaxed);
        }
        self.kv.send(request)
    }
}

struct NoClock;

impl PhysicalClock for NoClock {
    fn wall(&self) -> u64 {
        0
    }
    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
}

/// Two ranges, split at `m`. This is the second run of the process.
fn cluster(collect_after: Duration) -> Cluster {
    let engine = MemEngine::new();
    let wall = ManualClock::at(1_000_000_000_000);
    let clock = wall.hybrid(OFFSET);
    let kv = LocalKv::over(Arc::new(engine.clone()), clock.clone(), &[key("m")], range::Settings::default());
    let env = Env::new(Arc::new(NoClock), 1, Blocking::Inline);
    let sender = Arc::new(Counting { kv: kv.clone(), resolutions: AtomicUsize::new(0) });
    let coordinator = Coordinator::new(txn::Parts {
        sender: sender.clone(),
        partition: Arc::new(kv.clone()),
        clock: clock.clone(),
        env: env.clone(),
        node: NodeId(1),
        process: ProcessId(2),
        settings: txn::Settings::default(),
        registry: Registry::default(),
        memory: Account::root("test", 1 << 20),
        peers: None,
    });
    let coordinator = coordinator.unwrap();
    let recovery = Recovery::new(Parts {
        coordinator: coordinator.clone(),
        data: Arc::new(engine.clone()),
        clock,
        env,
        admission: Admission::unpaced(1_000),
        recover_after: RECOVER_AFTER,
        collect_after,
        metrics: Registry::default(),
    });
    let all = kv.descriptors().into_iter().map(|descriptor| descriptor.span).collect();
    Cluster { engine, kv, sender, wall, coordinator, recovery, all }
}

fn key(text: &str) -> Key {
    Key::from(text.as_bytes())
}

fn retention() -> Duration {
    range::Settings::default().retention()
}

impl Cluster {
    /// Sends the first `sent` prepares of a commit whose coordinator then stopped.
    async fn abandon(&self, id: u128, keys: &[&str], sent: usize) {
        let start_ts = self.kv.clock().now().unwrap();
        let at = self.kv.clock().now().unwrap();
        let txn = TxnRef { id: TxnId(id), age: at, coordinator: NodeId(1), process: ProcessId(1) };
        let number = |i: usize| i as u32 + 1;
        let evidence = keys.iter().enumerate().map(|(i, k)| Evidence { key: key(k), number: number(i) });
        let staged = Staged::Evidence(evidence.collect());
        let spans = keys.iter().map(|k| Span::point(key(k))).collect();
        let mut stage = Some(StageRecord { stage: 1, staged, spans });
        for (i, k) in keys.iter().enumerate().take(sent) {
            let request = Request::Prepare(PrepareRequest {
                txn: txn.clone(),
                start_ts,
                number: number(i),
                reads: Validation { spans: Vec::new(), read_ts: at, guards: None },
                writes: vec![Write { key: key(k), value: Some("v".into()) }],
                commit_ts: at,
                anchor: key(keys[0]),
                birth: at,
                stage: stage.take(),
                max_ts: Timestamp::MAX,
                deadline: at.add(Duration::from_secs(10)),
            });
            let answer = self.kv.send(request).await;
            assert!(matches!(answer, Ok(Response::Prepared(t)) if t == at), "{answer:?}");
        }
    }

    async fn commit(&self, keys: &[&str]) -> txn::Result<()> {
        let mut txn = self.coordinator.begin(TxnOptions::default())?;
        for k in keys {
            txn.put(key(k), "w".into())?;
        }
        txn.commit().await.map(drop)
    }

    /// The entries beside the versions, without the estimates of garbage.
    fn local(&self) -> usize {
        let garbage = storage::keys::RangeState::Garbage as u8;
        let is_estimate =
            |key: &[u8]| storage::keys::decode_range_state_key(key).is_ok_and(|(_, state)| state == garbage);
        self.engine.dump(Space::Local).iter().filter(|(key, _)| !is_estimate(key)).count()
    }

    /// The number of versions. Reads the engine directly, so that the read does not resolve intents.
    fn versions(&self, k: &str) -> usize {
        let snapshot = self.engine.snapshot().unwrap();
        let history = Reader::new(snapshot).history(key(k).as_bytes(), Timestamp::ZERO).unwrap();
        assert_eq!(history.intent, None, "{k}");
        history.versions.len()
    }
}

#[tokio::test(start_paused = true)]
async fn t5_old_intents_of_a_stopped_coordinator_are_decided_and_resolved() {
    let cluster = cluster(retention());
    cluster.abandon(1, &["a", "x"], 2).await;
    cluster.abandon(2, &["b", "y"], 1).await;
    let left = cluster.recovery.recover(&cluster.all).await;
    assert_eq!(left, 3, "their coordinator may be about to resolve them");
    cluster.wall.advance(RECOVER_AFTER * 2);
    assert_eq!(cluster.recovery.recover(&cluster.all).await, 0);
    assert_eq!(
        ["a", "x", "b", "y"].map(|k| cluster.versions(k)),
        [1, 1, 0, 0],
        "all writes of a transaction or none (T4)"
    );
}

#[tokio::test(start_paused = true)]
async fn intents_of_a_commit_in_progress_stay() {
    let cluster = cluster(retention());
    cluster.kv.hold(&key("x"));
    let (coordinator, kv) = (cluster.coordinator.clone(), cluster.kv.clone());
    let committing = tokio::spawn(async move {
        let mut txn = coordinator.begin(TxnOptions::default())?;
        txn.put(key("a"), "w".into())?;
        txn.put(key("x"), "w".into())?;
        txn.commit().await
    });
    kv.until_queued(&key("x"), 1).await;
    cluster.wall.advance(RECOVER_AFTER * 2);
    assert_eq!(cluster.recovery.recover(&cluster.all).await, 1);
    kv.release(&key("x"));
    committing.await.unwrap().unwrap();
    cluster.coordinator.settled().await;
    assert_eq!(cluster.recovery.recover(&cluster.all).await, 0);
    assert_eq!(["a", "x"].map(|k| cluster.versions(k)), [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn t5a_records_are_removed_when_no_commit_can_need_them() {
    let cluster = cluster(retention());
    let before = cluster.local();
    for _ in 0..100 {
        cluster.commit(&["a", "x"]).await.unwrap();
    }
    // This record is staged, and the intent of the other range was never written.
    cluster.abandon(1, &["b", "y"], 1).await;
    cluster.wall.advance(RECOVER_AFTER * 2);
    cluster.coordinator.settled().await;
    assert_eq!(cluster.recovery.recover(&cluster.all).await, 0);
    let left = cluster.recovery.collect(&cluster.all).await;
    assert_eq!(left, 101, "too young");

    cluster.wall.advance(retention());
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 0);
    assert_eq!(cluster.local(), before + 1, "only the record threshold remains");
    assert_eq!(cluster.recovery.collected.get(), 101);
    // A late command cannot create the record again.
    assert_eq!(["a", "x", "b", "y"].map(|k| cluster.versions(k)), [100, 100, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn t5a_a_range_refuses_to_remove_a_record_too_early() {
    let cluster = cluster(Duration::from_secs(1));
    cluster.commit(&["a", "x"]).await.unwrap();
    cluster.coordinator.settled().await;
    cluster.wall.advance(Duration::from_secs(2));
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 1);
    cluster.wall.advance(retention());
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_committed_record_stays_until_its_intents_are_resolved() {
    let cluster = cluster(retention());
    cluster.abandon(1, &["a", "x"], 2).await;
    cluster.wall.advance(retention() * 2);
    // The intents are not recovered yet: the first pass decides the record, the second resolves and removes it.
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 1);
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 0);
    assert_eq!(["a", "x"].map(|k| cluster.versions(k)), [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_span_with_abandoned_intents_can_be_cleared() {
    let cluster = cluster(retention());
    cluster.commit(&["b"]).await.unwrap();
    cluster.abandon(1, &["a", "x"], 2).await;
    cluster.coordinator.clear_span(Span::new(key("a"), key("c")), Timestamp::ZERO).await.unwrap();
    assert_eq!(["a", "b"].map(|k| cluster.versions(k)), [0, 0]);
    assert_eq!(
        cluster.recovery.recover(&cluster.all).await,
        1,
        "the intent outside the span is decided, but still there"
    );
}

#[tokio::test(start_paused = true)]
async fn old_records_share_their_requests_and_their_wait_for_the_log() {
    let cluster = cluster(retention());
    for row in 0..200 {
        cluster.commit(&[&format!("a{row}"), &format!("x{row}")]).await.unwrap();
    }
    cluster.coordinator.settled().await;
    cluster.wall.advance(retention() * 2);
    cluster.sender.resolutions.store(0, Ordering::Relaxed);
    cluster.kv.hold(&key("a"));
    let releasing = async {
        // The clock is paused, so this ends when the collection can do nothing more.
        tokio::time::sleep(Duration::from_millis(100)).await;
        let queued = cluster.kv.queued(&key("a"));
        cluster.kv.release(&key("a"));
        queued
    };
    let (left, queued) = tokio::join!(cluster.recovery.collect(&cluster.all), releasing);
    assert_eq!(left, 0);
    assert_eq!(queued, 200, "no removal waits until another one is applied");
    assert_eq!(
        cluster.sender.resolutions.load(Ordering::Relaxed),
        4,
        "two ranges, 128 transactions in a request"
    );
}

#[tokio::test(start_paused = true)]
async fn t5a_a_failed_resolution_keeps_only_the_records_that_need_it() {
    let cluster = cluster(retention());
    cluster.kv.split(&key("t")).unwrap();
    cluster.abandon(1, &["a", "n"], 2).await;
    cluster.abandon(2, &["b", "x"], 2).await;
    cluster.wall.advance(retention() * 2);
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 2, "the first pass decides them");
    cluster.kv.set_lease(&key("x"), false);
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 1);
    cluster.kv.set_lease(&key("x"), true);
    assert_eq!(cluster.recovery.collect(&cluster.all).await, 0);
    assert_eq!(["a", "n", "b", "x"].map(|k| cluster.versions(k)), [1, 1, 1, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_range_that_waits_for_its_log_does_not_delay_the_records_of_another() {
    let cluster = cluster(retention());
    for row in 0..COLLECTED_TOGETHER.get() {
        cluster.abandon(row as u128 + 2, &[&format!("a{row}")], 1).await;
    }
    cluster.abandon(1, &["x"], 1).await;
    cluster.wall.advance(retention() * 2);
    cluster.recovery.collect(&cluster.all).await;
    assert_eq!(cluster.recovery.collected.get(), 0, "the first pass decides them");
    cluster.kv.hold(&key("a"));
    let releasing = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let collected = cluster.recovery.collected.get();
        cluster.kv.release(&key("a"));
        collected
    };
    let (left, collected) = tokio::join!(cluster.recovery.collect(&cluster.all), releasing);
    assert_eq!((left, collected), (0, 1));
}
