//! A node without network and disk, made anew for each input, so that an input means the same every time.
//!
//! Its engine is a copy of one that was filled once. That costs next to nothing: the maps of an engine in memory are
//! persistent.

use std::future::poll_fn;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use base::env::os::OsClock;
use base::env::{Blocking, Env, PhysicalClock};
use base::memory::Account;
use base::{NodeId, ProcessId};
use datum::Error;
use exec::{
    ClientGone, Completion, Field, Format, Node, NodeConfig, NodeParts, Rows, Session, Severity, Sink,
    Startup,
};
use range::{LocalKv, ManualClock};
use storage::{Engine as _, MemEngine};
use txn::{Coordinator, Parts};

use super::check::judge;
use super::runtime::runtime;

/// What is busy for longer is told to stop, and then has to.
pub const BUSY_MAX: Duration = Duration::from_millis(250);
const START_NANOS: u64 = 1_700_000_000_000_000_000;
const LATER_NANOS: u64 = START_NANOS + 3_600_000_000_000;

const SCHEMA: &str = "
    CREATE TABLE t (id int PRIMARY KEY, a int, b text UNIQUE, c numeric(12,2), d timestamptz, e jsonb, f text[]);
    CREATE INDEX ta ON t (a DESC) INCLUDE (b) WHERE a > 0;
    CREATE TABLE u (t int REFERENCES t ON DELETE CASCADE, x float8 CHECK (x <> 7), y date, z interval, w bytea);
    CREATE VIEW v AS SELECT t.id, sum(x) AS x FROM t LEFT JOIN u ON u.t = t.id GROUP BY t.id;
    CREATE SEQUENCE s;
    CREATE EXTENSION vector;
    CREATE EXTENSION fuzzystrmatch;
    CREATE EXTENSION ltree;
    CREATE EXTENSION intarray;
    CREATE EXTENSION tablefunc;
    CREATE EXTENSION earthdistance CASCADE;
    INSERT INTO t VALUES
        (1, 10, 'one', 1.5, '2024-02-29 12:00+00', '{\"k\": [1, null]}', '{a,NULL}'),
        (2, -3, 'two', -0.01, 'infinity', '\"x\"', '{}'),
        (3, NULL, NULL, NULL, NULL, NULL, NULL);
    INSERT INTO u VALUES (1, 0.5, '0044-03-15 BC', '1 mon -2 days', '\\x00ff'), (1, 'NaN', 'infinity', NULL, ''),
        (3, -1e300, NULL, '178000000 years', NULL);
    ANALYZE t";

static FILLED: LazyLock<MemEngine> = LazyLock::new(|| filled(SCHEMA));

/// An engine in which these statements have run.
pub fn filled(schema: &str) -> MemEngine {
    let engine = MemEngine::new();
    runtime().block_on(async {
        let node = node(&engine, START_NANOS);
        node.bootstrap().await.expect("an empty engine can be filled");
        let mut session = open(&node).await;
        session.simple(schema, &mut Answers).await.expect("the schema is right");
        session.close().await;
        node.coordinator.settled().await;
    });
    engine.sync().expect("memory can be synced");
    engine
}

/// Does something with a fresh node that has a few tables.
pub fn with_node<T>(work: impl AsyncFnOnce(Arc<Node>) -> T) -> T {
    with_node_over(&FILLED, work)
}

/// The same with a copy of another engine.
pub fn with_node_over<T>(filled: &MemEngine, work: impl AsyncFnOnce(Arc<Node>) -> T) -> T {
    let engine = filled.fork_crashed();
    runtime().block_on(async { work(node(&engine, LATER_NANOS)).await })
}

fn node(engine: &MemEngine, nanos: u64) -> Arc<Node> {
    let clock = ManualClock::at(nanos).hybrid(Duration::from_millis(250));
    let kv = LocalKv::over(Arc::new(engine.clone()), clock.clone(), &[], range::Settings::default());
    let env = Env::new(Arc::new(StepClock(AtomicU64::new(nanos))), 7, Blocking::Inline);
    let metrics = base::metrics::Registry::default();
    let memory = Account::root("node", 256 << 20);
    let parts = Parts {
        sender: Arc::new(kv.clone()),
        partition: Arc::new(kv.clone()),
        clock,
        env: env.clone(),
        node: NodeId(1),
        process: ProcessId(1),
        settings: txn::Settings::default(),
        registry: metrics.clone(),
        memory: memory.clone(),
        peers: None,
    };
    let coordinator = Coordinator::new(parts).expect("there is no directory that could be missing");
    let config = NodeConfig { session_bytes_max: 64 << 20, ..NodeConfig::default() };
    let version = base::version::ClusterVersion::new(base::version::Version::NEWEST);
    let ranges = Arc::new(kv);
    let node = Node::new(NodeParts { coordinator, ranges, env, memory, metrics, config, version });
    node.set_sole_gateway(true);
    node
}

/// A session of the superuser.
pub async fn open(node: &Arc<Node>) -> Session {
    let startup = Startup { user: "root".into(), database: "holdfast".into(), ..Startup::default() };
    Session::open(node.clone(), startup, 1, 1).await.expect("root may come in")
}

/// A clock that moves with each look.
struct StepClock(AtomicU64);

impl PhysicalClock for StepClock {
    fn wall(&self) -> u64 {
        self.0.fetch_add(1000, Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_nanos(self.wall())
    }
}

/// Runs `work` to its end; once it has been busy for too long, `stop` is called at each of its pauses.
pub async fn bounded<T>(stop: impl Fn(), work: impl Future<Output = T>) -> T {
    let clock = OsClock::new();
    tokio::pin!(work);
    poll_fn(|cx| {
        if clock.monotonic() > BUSY_MAX {
            stop();
        }
        work.as_mut().poll(cx)
    })
    .await
}

/// Writes every value in both formats, and keeps nothing.
pub struct Answers;

impl Sink for Answers {
    fn fields(&mut self, _: &[Field], _: &[Format]) -> Result<(), ClientGone> {
        Ok(())
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> Result<(), ClientGone> {
        let mut out = Vec::new();
        let Rows { types, settings, .. } = *rows;
        for row in rows {
            for (value, ty) in row.iter().zip(types).filter(|(value, _)| !value.is_null()) {
                out.clear();
                out.extend_from_slice(datum::text::to_string(value, ty.ty, settings).as_bytes());
                if let Err(error) = datum::binary::to_binary(value, ty.ty, &mut out) {
                    judge(&error);
                }
            }
        }
        Ok(())
    }

    fn complete(&mut self, _: &Completion) {}

    fn notice(&mut self, _: Severity, notice: &Error) {
        judge(notice);
    }

    fn parameter(&mut self, _: &str, _: &str) {}

    fn notification(&mut self, _: i32, _: &str, _: &str) {}

    fn copy_in(&mut self, _: bool, _: usize) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_out(&mut self, _: bool, _: usize) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_rows(&mut self, _: &[u8], _: &[usize]) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_done(&mut self) -> Result<(), ClientGone> {
        Ok(())
    }
}
