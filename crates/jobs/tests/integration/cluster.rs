//! Nodes that run a kind of job whose pieces each write one key.

use std::sync::Arc;
use std::time::Duration;

use base::env::{Blocking, Env, PhysicalClock};
use base::memory::Account;
use base::{Key, NodeId, ProcessId, Span, Timestamp};
use bytes::Bytes;
use jobs::{
    Error, Event, JobId, Jobs, Kinds, NewJob, NewPiece, Outcome, PieceRun, Planner, Run, Schedule, Stage,
};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use txn::{Coordinator, ScanOptions, TxnOptions};

pub const KIND: &str = "TEST";

struct TokioClock(Instant);

impl PhysicalClock for TokioClock {
    fn wall(&self) -> u64 {
        1_700_000_000_000_000_000 + self.monotonic().as_nanos() as u64
    }

    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }
}

/// What the workers of all nodes share with the test.
pub struct Script {
    /// Each piece takes one before it writes.
    pub permits: Semaphore,
    /// The next pieces stop with these errors.
    pub errors: Mutex<Vec<Error>>,
    /// The node and the number of each piece that was begun.
    pub begun: Mutex<Vec<(u64, u32)>>,
    pub reverted: Mutex<Vec<JobId>>,
}

struct Writer {
    node: u64,
    coordinator: Arc<Coordinator>,
    script: Arc<Script>,
}

impl jobs::Worker for Writer {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, jobs::Result<Outcome>> {
        Box::pin(async move {
            if job.stage() == 0 {
                let near = |number: u8| Some(NodeId(u64::from(number) % 3 + 1));
                let piece = |number| NewPiece { input: vec![number].into(), weight: 1, near: near(number) };
                let stage = Stage { number: 1, activity: "writing".into(), percent: 0..100 };
                job.begin_stage(stage, (0..job.details()[0]).map(piece).collect()).await?;
            }
            let result = job.outputs().await?.concat().into();
            Ok(Outcome { result, warnings: Vec::new() })
        })
    }

    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, jobs::Result<Bytes>> {
        Box::pin(async move {
            self.script.begun.lock().push((self.node, piece.number()));
            self.script.permits.acquire().await.unwrap().forget();
            let error = self.script.errors.lock().pop();
            error.map_or(Ok(()), Err)?;
            piece.load_guard().check().await?;
            let writing = self.coordinator.run(TxnOptions::default(), |txn| {
                let written = txn.put(Key::new(vec![3, piece.input()[0]]), vec![self.node as u8].into());
                Box::pin(async move { written })
            });
            writing.await?;
            Ok(piece.input().clone())
        })
    }

    fn revert<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, jobs::Result<()>> {
        self.script.reverted.lock().push(job.id());
        Box::pin(async { Ok(()) })
    }
}

impl Planner for Writer {
    fn advance(
        &self,
        schedule: &mut Schedule,
        event: Event<'_>,
        now: Timestamp,
    ) -> datum::Result<Vec<NewJob>> {
        Ok(match event {
            Event::Due => vec![NewJob { is_routine: true, ..job_of(1) }],
            Event::Ended { .. } => {
                (schedule.protected, schedule.due_since) = (Some(now), None);
                schedule.state = [&schedule.state[..], b"."].concat().into();
                Vec::new()
            }
        })
    }
}

pub fn job_of(pieces: u8) -> NewJob {
    NewJob {
        kind: KIND,
        description: "test".into(),
        details: vec![pieces].into(),
        protected: None,
        is_routine: false,
    }
}

#[derive(Default)]
struct AllNodes {
    jobs: Mutex<Vec<Arc<Jobs>>>,
    disconnected: Mutex<Vec<NodeId>>,
}

impl jobs::Peers for AllNodes {
    fn is_alone(&self) -> bool {
        false
    }

    fn is_live(&self, node: NodeId) -> bool {
        !self.disconnected.lock().contains(&node)
    }

    fn wake(&self) -> BoxFuture<'_, ()> {
        self.jobs.lock().iter().for_each(|node| node.wake());
        Box::pin(async {})
    }
}

/// Delays each request. All tests here have `start_paused`, so no real time passes.
struct Far(LocalKv, Duration);

impl KvSender for Far {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            tokio::time::sleep(self.1).await;
            self.0.send(request).await
        })
    }
}

pub struct Cluster {
    /// Runs no jobs.
    pub gateway: Arc<Jobs>,
    pub script: Arc<Script>,
    coordinator: Arc<Coordinator>,
    runners: Vec<Option<AbortOnDropHandle<()>>>,
    all: Arc<AllNodes>,
}

impl Cluster {
    /// The nodes 1 to 3 run jobs.
    pub fn new(permits: usize) -> Cluster {
        Cluster::with_senders(permits, |kv| Arc::new(kv))
    }

    /// The same for nodes whose requests each take this long. Those of the gateway take no time.
    pub fn far(permits: usize, delay: Duration) -> Cluster {
        Cluster::with_senders(permits, |kv| Arc::new(Far(kv, delay)))
    }

    fn with_senders(permits: usize, connect: impl Fn(LocalKv) -> Arc<dyn KvSender>) -> Cluster {
        let time = Arc::new(TokioClock(Instant::now()));
        let wall = time.clone();
        let clock = hybrid_clock::Clock::in_memory(Arc::new(move || wall.wall()), Duration::from_millis(250));
        let kv = LocalKv::new(clock.clone(), &[Key::new(vec![3])], range::Settings::default());
        let permits = Semaphore::new(permits);
        let script = Arc::new(Script {
            permits,
            errors: Mutex::default(),
            begun: Mutex::default(),
            reverted: Mutex::default(),
        });
        let all = Arc::new(AllNodes::default());
        let node = |id: u64| {
            let (env, registry) =
                (Env::new(time.clone(), id, Blocking::Inline), base::metrics::Registry::default());
            let sender: Arc<dyn KvSender> =
                if (1..=3).contains(&id) { connect(kv.clone()) } else { Arc::new(kv.clone()) };
            let coordinator = Coordinator::new(txn::Parts {
                sender,
                partition: Arc::new(kv.clone()),
                clock: clock.clone(),
                env: env.clone(),
                node: NodeId(id),
                process: ProcessId(1),
                settings: txn::Settings::default(),
                registry: registry.clone(),
                memory: Account::root("node", 1 << 30),
                peers: None,
            })
            .unwrap();
            let jobs = Jobs::new(coordinator.clone(), env, &registry);
            jobs.set_peers(all.clone());
            all.jobs.lock().push(jobs.clone());
            (jobs, coordinator)
        };
        let start = |id| {
            let (jobs, coordinator) = node(id);
            let writer = Arc::new(Writer { node: id, coordinator, script: script.clone() });
            let kinds = Kinds { workers: vec![(KIND, writer.clone())], planners: vec![(KIND, writer)] };
            Some(AbortOnDropHandle::new(tokio::spawn(jobs.work(kinds))))
        };
        let runners = (1..=3).map(start).collect();
        let (gateway, coordinator) = node(4);
        Cluster { gateway, script, coordinator, runners, all }
    }

    pub fn kill(&mut self, node: NodeId) {
        self.runners[node.0 as usize - 1] = None;
    }

    /// The others have no connection to this node. It still reaches the records, unless it is killed.
    pub fn disconnect(&self, node: NodeId) {
        self.all.disconnected.lock().push(node);
    }

    pub fn now(&self) -> Timestamp {
        self.coordinator.clock().now().unwrap()
    }

    /// For each piece that has written, its node.
    pub async fn writers(&self) -> Vec<u8> {
        let reading = self.coordinator.run(TxnOptions::default(), |txn| {
            Box::pin(txn.scan_all(Span::prefix(Key::new(vec![3])), ScanOptions::default()))
        });
        reading.await.unwrap().iter().map(|(_, value)| value[0]).collect()
    }
}
