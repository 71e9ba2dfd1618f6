//! Test support: clocks that a test controls, a node on engines that can crash, and an evaluator whose mistakes are
//! visible.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::{Blocking, Env, Lag, PhysicalClock};
use base::metrics::Registry;
use base::{GroupId, Key, NodeId, Span, Timestamp};
use bytes::Bytes;
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{
    BoxFuture, CommitRequest, GetRequest, KvError, RangeDescriptor, ReadOptions, ReplicaDescriptor, Request,
    Response, TxnRef, Validation, Write,
};
use range::{Done, Fate, Proposer};
use storage::keys::{self, RangeState};
use storage::{Engine, Engines, MemEngine, Space, WriteBatch};
use tokio::sync::oneshot;

use crate::evaluator::{Begin, Evaluator, Evaluators, Ranges};
use crate::{Bugs, Config, Parts, Store, Transport, bootstrap};

/// The greatest clock offset.
pub(crate) const MAX_OFFSET: Duration = Duration::from_millis(250);
/// The length of a read lease. No holder gives one back.
const READ_LEASE: Duration = Duration::from_millis(500);
/// The range of most tests.
pub(crate) const R1: GroupId = GroupId(1);
/// The time at which tests start, in nanoseconds since the Unix epoch.
const START: u64 = 1_700_000_000_000_000_000;

/// A clock that stands still until a test advances it.
#[derive(Default)]
pub(crate) struct ManualClock(Mutex<(Duration, Duration)>);

impl ManualClock {
    /// Advances both clocks.
    pub(crate) fn advance(&self, by: Duration) {
        let mut now = self.0.lock();
        now.0 += by;
        now.1 += by;
    }

    /// Advances the wall clock only: the machine was suspended.
    pub(crate) fn advance_wall(&self, by: Duration) {
        self.0.lock().1 += by;
    }
}

impl PhysicalClock for ManualClock {
    fn wall(&self) -> u64 {
        START + self.0.lock().1.as_nanos() as u64
    }

    fn monotonic(&self) -> Duration {
        self.0.lock().0
    }
}

/// The clock of tokio's timers, paused or not.
struct TokioClock(tokio::time::Instant);

impl PhysicalClock for TokioClock {
    fn wall(&self) -> u64 {
        START + self.monotonic().as_nanos() as u64
    }

    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }
}

/// An environment with tokio's time.
pub(crate) fn env(blocking: Blocking) -> Env {
    env_of(NodeId(1), blocking)
}

/// The environment of one of several nodes. With equal random numbers all nodes would stand for election at the same
/// time, forever.
fn env_of(node: NodeId, blocking: Blocking) -> Env {
    thread_local! {
        /// When this test began. Time continues while its nodes restart.
        static BEGIN: tokio::time::Instant = tokio::time::Instant::now();
    }
    Env::new(Arc::new(TokioClock(BEGIN.with(|begin| *begin))), 6 + node.0, blocking)
}

/// Engines in memory.
#[derive(Clone, Default)]
pub(crate) struct Disks {
    pub(crate) data: MemEngine,
    pub(crate) log: MemEngine,
    /// How long a sync of the log takes, with [`Blocking::Inline`].
    pub(crate) sync_time: Arc<Mutex<Duration>>,
}

/// The duration of the syncs of a log.
struct Syncs {
    disks: Disks,
    seen: Mutex<u64>,
}

impl Lag for Syncs {
    fn take(&self) -> Duration {
        let each = *self.disks.sync_time.lock();
        if each.is_zero() {
            return each;
        }
        let syncs = self.disks.log.stats().syncs;
        if std::mem::replace(&mut *self.seen.lock(), syncs) < syncs { each } else { Duration::ZERO }
    }
}

impl Disks {
    /// What a crash at this moment would leave: all synced writes, and all writes of the data engine if
    /// `data_survives`.
    pub(crate) fn crashed(&self, data_survives: bool) -> Disks {
        let data = if data_survives { whole(&self.data) } else { self.data.fork_crashed() };
        Disks { data, log: self.log.fork_crashed(), ..self.clone() }
    }

    fn engines(&self) -> Engines {
        Engines { data: Arc::new(self.data.clone()), log: Arc::new(self.log.clone()) }
    }
}

/// A copy of an engine with all its data.
fn whole(engine: &MemEngine) -> MemEngine {
    static COPIES: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    let name = COPIES.fetch_add(1, Ordering::Relaxed).to_string();
    engine.checkpoint(Path::new(&name)).expect("memory is not full");
    engine.open_checkpoint(Path::new(&name)).expect("it was just made")
}

/// A range with the whole keyspace and these voters.
pub(crate) fn descriptor(voters: &[u64]) -> RangeDescriptor {
    let replicas = voters.iter().map(|n| ReplicaDescriptor { node: NodeId(*n), voter: true }).collect();
    RangeDescriptor { id: R1, span: Span::all(), replicas, generation: 1, raft_group: None }
}

/// Range `i` of `all` ranges that divide the keyspace.
fn part(voters: &[u64], i: u64, all: u64) -> RangeDescriptor {
    let whole = descriptor(voters);
    let cut = |i: u64| Key::from(format!("x{i:06}").into_bytes());
    let start = if i == 0 { whole.span.start.clone() } else { cut(i) };
    let end = if i + 1 == all { whole.span.end.clone() } else { cut(i + 1) };
    RangeDescriptor { id: GroupId(R1.0 + i), span: Span::new(start, end), ..whole }
}

/// How a test's store is opened.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) node: NodeId,
    pub(crate) voters: Vec<u64>,
    /// How many ranges divide the keyspace. [`increment`] works only in the first.
    pub(crate) ranges: u64,
    pub(crate) config: Config,
    pub(crate) bugs: Bugs,
    pub(crate) blocking: Blocking,
    pub(crate) transport: Option<Arc<dyn Transport>>,
    /// Whether to use the evaluator of production instead of [`Counters`].
    pub(crate) real: bool,
    /// Engines between the store and the disks.
    pub(crate) engines: Option<Engines>,
}

impl Default for Setup {
    fn default() -> Setup {
        Setup {
            node: NodeId(1),
            voters: vec![1],
            ranges: 1,
            config: Config::default(),
            bugs: Bugs::default(),
            blocking: Blocking::Inline,
            transport: None,
            real: false,
            engines: None,
        }
    }
}

impl Setup {
    /// Opens a store on these disks. On empty disks it first creates the ranges, or joins a cluster if this node is no
    /// voter.
    pub(crate) async fn open(&self, disks: &Disks) -> Store {
        self.try_open(disks).await.unwrap()
    }

    /// See [`Setup::open`]. For disks that may be damaged.
    pub(crate) async fn try_open(&self, disks: &Disks) -> Result<Store, crate::OpenError> {
        let syncs = Syncs { disks: disks.clone(), seen: Mutex::default() };
        let env = env_of(self.node, self.blocking).with_lag(Arc::new(syncs));
        let physical = env.clock().clone();
        let clock = Clock::in_memory(Arc::new(move || physical.wall()), MAX_OFFSET);
        let engines = self.engines.clone().unwrap_or_else(|| disks.engines());
        let joined = keys::range_state_key(GroupId(0), RangeState::Overtaken);
        let joined = engines.data.get(Space::Local, &joined).unwrap().is_some();
        if !joined && !self.voters.contains(&self.node.0) {
            crate::join(&env, &engines).await.unwrap();
        } else if !joined && crate::descriptors(&*engines.data).unwrap().is_empty() {
            let ranges = (0..self.ranges).map(|i| part(&self.voters, i, self.ranges)).collect();
            bootstrap(&env, &engines, ranges, WriteBatch::new()).await.unwrap();
        }
        let settings = range::Settings { read_lease: READ_LEASE, ..range::Settings::default() };
        let evaluators: Arc<dyn Evaluators> = match self.real {
            true => Arc::new(Ranges::new(clock.clone(), settings)),
            false => Arc::new(Counters),
        };
        let parts = Parts {
            env,
            node: self.node,
            clock,
            engines,
            evaluators,
            transport: self.transport.clone(),
            config: self.config.clone(),
            metrics: Registry::default(),
            bugs: self.bugs.clone(),
        };
        Store::open(parts).await
    }
}

/// Creates evaluators that count.
pub(crate) struct Counters;

impl Evaluators for Counters {
    fn begin(&self, begin: Begin) -> Result<Arc<dyn Evaluator>, KvError> {
        let last = count(&*begin.data);
        Ok(Arc::new(Counter {
            data: begin.data,
            proposer: begin.proposer,
            last: Mutex::new(last),
            broken: Arc::default(),
        }))
    }
}

/// Each commit adds one to the count, including commits in flight, and writes the count and a key of its own. So the
/// count equals the number of those keys, unless a command was applied wrongly.
struct Counter {
    data: Arc<dyn Engine>,
    proposer: Arc<dyn Proposer>,
    last: Mutex<u64>,
    broken: Arc<AtomicBool>,
}

const COUNT: &[u8] = b"count";

/// The applied count.
pub(crate) fn count(data: &dyn Engine) -> u64 {
    let bytes = data.get(Space::Mvcc, COUNT).unwrap();
    bytes.map_or(0, |b| u64::from_be_bytes(b[..].try_into().unwrap()))
}

/// The keys that commits have written.
pub(crate) fn steps(data: &MemEngine) -> Vec<u64> {
    let all = data.dump(Space::Mvcc);
    let steps = all.iter().filter_map(|(k, _)| k.strip_prefix(b"step/"));
    steps.map(|k| u64::from_be_bytes(k.try_into().unwrap())).collect()
}

impl Counter {
    async fn commit(&self, writes: Vec<Write>) -> Result<Response, KvError> {
        if self.broken.load(Ordering::SeqCst) {
            self.proposer.quiet().await;
            let mut last = self.last.lock();
            if self.broken.swap(false, Ordering::SeqCst) {
                *last = count(&*self.data);
            }
        }
        let (tx, rx) = oneshot::channel();
        let next = {
            let mut last = self.last.lock();
            *last += 1;
            let next = *last;
            let mut batch = WriteBatch::new();
            batch.put(Space::Mvcc, COUNT, &next.to_be_bytes());
            batch.put(Space::Mvcc, &[b"step/", &next.to_be_bytes()[..]].concat(), b"");
            for write in writes {
                batch.put(Space::Mvcc, write.key.as_bytes(), &write.value.unwrap_or_default());
            }
            let broken = self.broken.clone();
            let done = Done::new(move |fate| {
                if fate != Fate::Applied {
                    broken.store(true, Ordering::SeqCst);
                }
                let _ = tx.send(fate);
            });
            self.proposer.propose(batch.into(), done);
            next
        };
        match rx.await {
            Ok(Fate::Applied) => {
                if count(&*self.data) < next {
                    return Err(KvError::Corrupt(
                        "T10: the effect of an acknowledged commit cannot be read".into(),
                    ));
                }
                Ok(Response::Committed(Timestamp::new(next, 0)))
            }
            Ok(Fate::NotApplied) => Err(KvError::Unavailable { range: R1, why: "not applied".into() }),
            Ok(Fate::Unknown) | Err(_) => Err(KvError::Unknown("no answer from Raft".into())),
        }
    }
}

impl Evaluator for Counter {
    fn highest_read(&self) -> Timestamp {
        Timestamp::ZERO
    }

    fn execute(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            match request {
                Request::Commit(commit) => self.commit(commit.writes).await,
                Request::Get(get) => {
                    if !self.proposer.lease_covers(get.read.read_ts) {
                        return Err(KvError::Unavailable { range: R1, why: "no lease".into() });
                    }
                    let read = |key: &Key| self.data.get(Space::Mvcc, key.as_bytes());
                    Ok(Response::Get(get.keys.iter().map(read).collect::<Result<_, _>>().unwrap()))
                }
                other => panic!("tests do not send {other:?}"),
            }
        })
    }

    fn close(&self) {}
}

/// The current time of the test.
pub(crate) fn now() -> Timestamp {
    Timestamp::new(env(Blocking::Inline).clock().wall(), 0)
}

/// A commit that adds one to the count and writes these keys.
pub(crate) fn commit(keys: &[&str]) -> Request {
    let writes = keys.iter().map(|k| Write { key: key(k), value: Some(Bytes::from_static(b"v")) }).collect();
    static NEXT: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(1);
    let txn = TxnRef {
        id: base::TxnId(NEXT.fetch_add(1, Ordering::Relaxed).into()),
        age: Timestamp::ZERO,
        coordinator: NodeId(1),
        process: base::ProcessId(1),
    };
    Request::Commit(CommitRequest {
        txn,
        start_ts: now(),
        reads: Validation { spans: Vec::new(), read_ts: now(), guards: None },
        writes,
        min_ts: Timestamp::ZERO,
        exact: false,
        max_ts: Timestamp::MAX,
        deadline: now().add(Duration::from_secs(60)),
    })
}

/// A read at the current time.
pub(crate) fn get(k: &str) -> Request {
    get_many(&[k])
}

/// A read of several keys at the current time.
pub(crate) fn get_many(keys: &[&str]) -> Request {
    let read_ts = Timestamp::new(now().wall, u32::MAX);
    let read = ReadOptions {
        txn: None,
        read_ts,
        uncertainty_limit: read_ts,
        lock: None,
        stale_ok: false,
        turn: None,
        begun: None,
        marks: None,
    };
    Request::Get(GetRequest { keys: keys.iter().map(|k| key(k)).collect(), read })
}

fn key(k: &str) -> Key {
    Key::new(Bytes::copy_from_slice(k.as_bytes()))
}

/// Commits, and returns the new count.
pub(crate) async fn increment(store: &Store) -> Result<u64, KvError> {
    match store.send(R1, commit(&[])).await? {
        Response::Committed(ts) => Ok(ts.wall),
        other => panic!("unexpected answer to a commit: {other:?}"),
    }
}
