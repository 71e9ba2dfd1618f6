//! The network holds back the first send of a command, and the second one is refused (T9).
//!
//! The client used to wait for the deadline of the command: 10 s after each cut that caught its commit. Now it gets its
//! answer at once, and the first send must have no effect when it arrives after all.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span};
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, LockOptions, LockStrength, LockWait, Request, Response};
use range::LocalKv;
use tokio::time::{Instant, sleep};
use txn::{Coordinator, Error, LeasedKey, Settings, Transaction, UpdateOptions};

use crate::pushdown::{increment, row};
use crate::support::{begin, coordinator, key};

const LEASE: Duration = Duration::from_millis(500);
/// Far below the deadline of a command.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// Keeps the first command, and reports after a moment that its connection broke.
struct Holding {
    kv: LocalKv,
    held: Mutex<Option<Request>>,
}

impl KvSender for Holding {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            if matches!(request, Request::Commit(_) | Request::Update(_)) && self.held.lock().is_none() {
                *self.held.lock() = Some(request);
                sleep(LEASE / 5).await;
                return Err(KvError::Unknown("the connection broke".into()));
            }
            self.kv.send(request).await
        })
    }
}

/// What limits the timestamp of a command. It depends on the key `table`, which lies in another range than the row.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Limit {
    ReadLease,
    Validation,
    /// It depends on nothing else.
    FirstAttempt,
}

const LIMITS: [Limit; 3] = [Limit::ReadLease, Limit::Validation, Limit::FirstAttempt];

struct World {
    network: Arc<Holding>,
    cut_off: Arc<Coordinator>,
    other: Arc<Coordinator>,
    version: Arc<LeasedKey>,
    row: Key,
}

impl World {
    async fn new() -> World {
        let began = Instant::now();
        let physical =
            move || 1_000_000_000_000 + u64::try_from(began.elapsed().as_nanos()).expect("seconds");
        let clock = Clock::in_memory(Arc::new(physical), Duration::from_millis(250));
        let settings = range::Settings { read_lease: LEASE, ..Default::default() };
        let kv = LocalKv::new(clock.clone(), &[key("table")], settings);
        let network = Arc::new(Holding { kv: kv.clone(), held: Mutex::default() });
        let gateway = |node, sender: Arc<dyn KvSender>| {
            coordinator(node, sender, Arc::new(kv.clone()), clock.clone(), Settings::default(), None)
        };
        let (cut_off, other) = (gateway(1, network.clone()), gateway(2, Arc::new(kv.clone())));
        let version = LeasedKey::new(cut_off.clone(), key("version"));
        let world = World { network, cut_off, other, version, row: row(1, 0).0 };
        world.set(0).await;
        world
    }

    async fn set(&self, n: i64) {
        let mut txn = begin(&self.other);
        txn.put(self.row.clone(), row(1, n).1).expect("a write");
        txn.commit().await.expect("a commit");
    }

    /// A transaction of the gateway that will be cut off.
    async fn begin(&self, limit: Limit) -> Transaction {
        let mut txn = begin(&self.cut_off);
        if limit == Limit::ReadLease {
            self.version.read_at(txn.read_ts().expect("a snapshot")).await.expect("a lease");
            txn.add_read_with(Span::point(key("table")), &self.version);
        } else if limit == Limit::Validation {
            txn.get(&[key("table")], None).await.expect("a read");
        }
        txn
    }

    /// Lets the first send arrive, and asserts that the row has this value afterwards.
    async fn deliver_and_expect(&self, n: i64) {
        let held = self.network.held.lock().clone().expect("a command was sent");
        let answer = self.network.kv.send(held).await;
        assert!(answer.is_err(), "{answer:?}");
        let found = begin(&self.other).get(std::slice::from_ref(&self.row), None).await.expect("a read");
        assert_eq!(found, [Some(row(1, n).1)]);
    }
}

#[tokio::test(start_paused = true)]
async fn t9_a_conflict_after_a_lost_send_is_final_before_the_deadline() {
    for limit in LIMITS {
        let world = World::new().await;
        let mut txn = world.begin(limit).await;
        txn.get(std::slice::from_ref(&world.row), None).await.expect("a read");
        txn.put(world.row.clone(), row(1, 1).1).expect("a write");
        world.set(2).await;
        let began = Instant::now();
        let outcome = txn.commit().await;
        assert!(matches!(outcome, Err(Error::Conflict { .. })), "{limit:?}: {outcome:?}");
        assert!(began.elapsed() < ANSWER_WITHIN, "{limit:?}: {:?}", began.elapsed());
        world.deliver_and_expect(2).await;
    }
}

/// Loses the answer to the first update, and refuses all others before they can look for that one.
struct Refusing {
    kv: LocalKv,
    has_sent: Mutex<bool>,
}

impl KvSender for Refusing {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let Request::Update(update) = &request else { return self.kv.send(request).await };
            if std::mem::replace(&mut *self.has_sent.lock(), true) {
                return Err(KvError::LockNotAvailable {
                    key: update.key.clone(),
                    holder: Default::default(),
                });
            }
            self.kv.send(request).await?;
            Err(KvError::Unknown("the connection broke".into()))
        })
    }
}

#[tokio::test(start_paused = true)]
async fn t9_an_update_succeeds_if_the_export_finds_its_lost_send() {
    let world = World::new().await;
    let (kv, clock) = (world.network.kv.clone(), world.other.clock().clone());
    let sender = Arc::new(Refusing { kv: kv.clone(), has_sent: Mutex::default() });
    let gateway = coordinator(3, sender, Arc::new(kv), clock, Settings::default(), None);
    let update = increment(vec![sql_eval::Expr::Column(1, datum::Type::Int8)]);
    let done = gateway.update_row(world.row.clone(), update, UpdateOptions::default()).await;
    assert_eq!(done.expect("a commit").row.expect("a row").row(0), [datum::Datum::Int8(1)]);
}

/// The lock is free again when the first send arrives, so only its timestamp keeps it from writing.
#[tokio::test(start_paused = true)]
async fn t9_a_lost_update_has_no_effect_after_its_refusal() {
    for limit in LIMITS {
        let world = World::new().await;
        let mut holder = begin(&world.other);
        let lock = LockOptions::new(LockStrength::Update, LockWait::NoWait);
        holder.lock(std::slice::from_ref(&world.row), lock).await.expect("a lock");
        let read_ts = world.begin(limit).await.read_ts().expect("a snapshot");
        let with = (limit == Limit::ReadLease).then(|| world.version.clone());
        let reads = Vec::from_iter((limit != Limit::FirstAttempt).then(|| Span::point(key("table"))));
        let options = UpdateOptions { reads, read_ts, with, age: None };
        let began = Instant::now();
        let outcome = world.cut_off.update_row(world.row.clone(), increment(vec![]), options).await;
        assert!(matches!(outcome, Err(Error::Locked { .. })), "{limit:?}: {outcome:?}");
        assert!(began.elapsed() < ANSWER_WITHIN, "{limit:?}: {:?}", began.elapsed());
        holder.commit().await.expect("nothing to write");
        sleep(LEASE / 5).await;
        world.deliver_and_expect(0).await;
    }
}
