//! One run of a scenario: coordinators, ranges and the network between them, and a driver that chooses what happens
//! next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::exhaustive::{Choices, Told};
use base::{Key, Span, TxnId};
use bytes::Bytes;
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{
    BoxFuture, KvError, KvSender, LockOptions, LockStrength, LockWait, Partition, Piece, RangeAdmin as _,
    RecordRequest, Request, Response, TxnRecord, TxnRef,
};
use range::LocalKv;
use storage::Reader;
use tokio::sync::oneshot;
use txn::{Coordinator, Error, GetOptions, Liveness, Peers, ScanOptions, Settings, TxnOptions};

use super::Op::*;
use super::serial::{Outcome, TxnHistory, is_serial};
use super::{Program, Scenario};
use crate::support::coordinator;

/// Each reading of a physical clock advances it by a nanosecond. A commit takes a few dozen readings.
const MAX_OFFSET: Duration = Duration::from_nanos(50);
const COMMIT_DEADLINE: Duration = Duration::from_nanos(200);
const KEYS: [&str; 4] = ["a", "b", "c", "d"];

// -- the network ----------------------------------------------------------------------------------------------

/// Where the answer goes. `None` for a late copy, or if the sender has crashed.
type Reply = Option<oneshot::Sender<Result<Response, KvError>>>;

struct Message {
    from: usize,
    request: Request,
    reply: Reply,
}

fn tell(reply: Reply, answer: Result<Response, KvError>) {
    if let Some(reply) = reply {
        // The sender may have given up.
        let _gone = reply.send(answer);
    }
}

#[derive(Default)]
struct Wire {
    waiting: Vec<Message>,
    crashed: Vec<bool>,
    /// Nodes that go on while other nodes get no answers from them.
    mute: Vec<bool>,
    /// Transactions that have sent a prepare, with their anchors.
    prepared: Vec<(TxnId, Key)>,
    /// The run is over: requests are served at once.
    open: bool,
}

#[derive(Clone)]
struct Net {
    wire: Arc<Mutex<Wire>>,
    from: usize,
    kv: LocalKv,
}

impl Net {
    /// Messages from a crashed node are dropped, and no answer can reach it.
    fn leave(&self, message: Message) {
        let mut wire = self.wire.lock();
        if wire.crashed[self.from] {
            return;
        }
        if let Request::Prepare(prepare) = &message.request {
            wire.prepared.push((prepare.txn.id, prepare.anchor.clone()));
        }
        wire.waiting.push(message);
    }
}

impl KvSender for Net {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        if self.wire.lock().open {
            return self.kv.send(request);
        }
        Box::pin(async move {
            let (reply, answer) = oneshot::channel();
            self.leave(Message { from: self.from, request, reply: Some(reply) });
            match answer.await {
                Ok(answer) => answer,
                // The sender has crashed, so there will be no answer.
                Err(_) => std::future::pending().await,
            }
        })
    }
}

impl Partition for Net {
    fn pieces<'a>(&'a self, keys: &'a [Key], fresh: bool) -> BoxFuture<'a, Result<Vec<Piece>, KvError>> {
        self.kv.pieces(keys, fresh)
    }
}

struct OtherNodes {
    wire: Arc<Mutex<Wire>>,
    all: Arc<Mutex<Vec<Arc<Coordinator>>>>,
}

impl Peers for OtherNodes {
    fn liveness(&self, txn: TxnRef) -> BoxFuture<'_, Liveness> {
        Box::pin(async move {
            let node = txn.coordinator.0 as usize;
            let heard = {
                let wire = self.wire.lock();
                wire.crashed.get(node) == Some(&false) && !wire.mute[node]
            };
            let all = self.all.lock();
            all.get(node).filter(|_| heard).map_or(Liveness::Gone, |c| c.live().liveness(txn.id))
        })
    }
}

// -- clients -----------------------------------------------------------------------------------------------

pub fn k(key: &str) -> Key {
    Key::from(key.as_bytes())
}

fn name(key: &Key) -> String {
    String::from_utf8_lossy(key.as_bytes()).into_owned()
}

fn text(value: Bytes) -> String {
    String::from_utf8_lossy(&value).into_owned()
}

/// The state that all tasks of a run share.
#[derive(Clone)]
struct World {
    kv: LocalKv,
    wire: Arc<Mutex<Wire>>,
    seen: Arc<Mutex<Vec<TxnHistory>>>,
    /// Orders the beginnings and ends of transactions.
    steps: Arc<Mutex<usize>>,
    violations: Arc<Mutex<Vec<String>>>,
}

impl World {
    fn tick(&self) -> usize {
        let mut steps = self.steps.lock();
        *steps += 1;
        *steps
    }

    fn record(&self, txn: TxnId, anchor: &Key) -> Option<TxnRecord> {
        let reader = Reader::new(self.kv.engine().snapshot().expect("memory"));
        reader.record(anchor.as_bytes(), txn).expect("memory")
    }
}

async fn client(world: World, number: usize, coordinator: Arc<Coordinator>, program: Program, forgets: bool) {
    if program.first() == Some(&Late) {
        let query = proto::QueryRecordRequest { txn: TxnId(0), anchor: k("a") };
        let _answer = coordinator.sender().send(Request::QueryRecord(query)).await;
    }
    world.seen.lock()[number].began = world.tick();
    let mut id = None;
    let result = follow(&world, number, &coordinator, program, &mut id).await;
    let outcome = match &result {
        Ok(()) => Outcome::Committed,
        Err(Error::Unknown { .. }) => Outcome::Unknown,
        Err(_) => Outcome::Refused,
    };
    if outcome == Outcome::Refused && !forgets {
        // T11: if a STAGING record may have been sent, the client is told "aborted" only after ABORTED is durable.
        let left = world.wire.lock().prepared.iter().find(|(txn, _)| Some(*txn) == id).cloned();
        if let Some((txn, anchor)) = left {
            let record = world.record(txn, &anchor);
            if !matches!(record, Some(TxnRecord::Aborted { .. })) {
                let what = format!("T11: t{number} was told {result:?}, its record is {record:?}");
                world.violations.lock().push(what);
            }
        }
    }
    let ended = world.tick();
    let mut seen = world.seen.lock();
    seen[number].ended = Some(ended);
    seen[number].outcome = Some(outcome);
}

async fn follow(
    world: &World,
    number: usize,
    coordinator: &Arc<Coordinator>,
    program: Program,
    id: &mut Option<TxnId>,
) -> Result<(), Error> {
    let mut txn = coordinator.begin(TxnOptions::default())?;
    *id = Some(txn.id());
    let (mut last_set, mut savepoint) = (false, None);
    let saw = |what: String, value| world.seen.lock()[number].reads.push((what, value));
    for op in program {
        txn.begin_statement()?;
        match op {
            Late => {}
            Savepoint => savepoint = Some(txn.savepoint()),
            RollBack => savepoint.into_iter().for_each(|at| txn.rollback_to(at)),
            Recall(key) if !last_set => {
                txn.add_read(Span::point(k(key)));
                saw((*key).to_owned(), None);
            }
            Peek(key) => {
                let unseen = GetOptions { untracked: true, ..GetOptions::default() };
                last_set = txn.get_with(&[k(key)], unseen).await?.pop().flatten().is_some();
            }
            Read(key) | Recall(key) => {
                let value = txn.get(&[k(key)], None).await?.pop().flatten().map(text);
                last_set = value.is_some();
                saw((*key).to_owned(), value);
            }
            Scan(from, to) => {
                let rows = txn.scan_all(Span::new(k(from), k(to)), ScanOptions::default()).await?;
                last_set = !rows.is_empty();
                let all: Vec<_> = rows.into_iter().map(|(key, v)| (name(&key), text(v))).collect();
                saw(format!("{from}..{to}"), Some(format!("{all:?}")));
            }
            WriteIfUnset(_) if last_set => {}
            Write(key) | WriteIfUnset(key) | Change(key) => {
                if let Change(key) = op {
                    let wait = LockWait::Wait(Duration::from_millis(40));
                    txn.lock(&[k(key)], LockOptions::new(LockStrength::NoKeyUpdate, wait)).await?;
                    txn.catch_up().await?;
                    let value = txn.get(&[k(key)], None).await?.pop().flatten().map(text);
                    saw((*key).to_owned(), value);
                }
                let value = format!("t{number}");
                txn.put(k(key), Bytes::from(value.clone()))?;
                world.seen.lock()[number].writes.push(((*key).to_owned(), value));
            }
        }
    }
    txn.commit().await.map(drop)
}

// -- the driver --------------------------------------------------------------------------------------------

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Deliver(usize),
    /// The first effect in the log of this key's range is applied.
    Apply(&'static str),
    /// The range is split.
    Split(&'static str),
    /// A long time passes, and the records of aborted transactions are removed.
    Forget,
    /// The request is lost. Its sender gets "unknown".
    LoseRequest(usize),
    /// The request is evaluated. Its sender gets "unknown".
    LoseReply(usize),
    /// The request is only late. Its sender gets "unknown".
    Delay(usize),
    /// The node stops. Messages that it has sent still arrive.
    Crash(usize),
    /// The node stops. Messages that it has sent are lost.
    CrashAndLose(usize),
    /// The other nodes consider this one dead, but it goes on.
    Mute(usize),
    /// The first effect in the log is refused.
    Refuse(&'static str),
    /// The leaseholder fails, and its log is lost. A new one starts.
    Restart(&'static str),
}

impl Step {
    fn is_fault(self) -> bool {
        !matches!(self, Step::Deliver(_) | Step::Apply(_) | Step::Split(_) | Step::Forget)
    }
}

struct Driver<'a> {
    scenario: &'a Scenario,
    world: World,
    physical: Arc<AtomicU64>,
    faults_left: u32,
    split_left: Option<&'static str>,
    forget_left: bool,
    trace: Option<Arc<Mutex<Vec<String>>>>,
}

impl Driver<'_> {
    /// The steps that are possible now, with normal ones first.
    fn options(&self) -> Vec<Step> {
        let wire = self.world.wire.lock();
        let waiting = &wire.waiting;
        let nodes = self.scenario.txns.len();
        let mut options: Vec<Step> = (0..waiting.len()).map(Step::Deliver).collect();
        let held = KEYS.into_iter().filter(|key| self.is_first(key) && self.world.kv.queued(&k(key)) > 0);
        let held: Vec<_> = held.collect();
        options.extend(held.iter().map(|key| Step::Apply(key)));
        if !options.is_empty() && self.faults_left > 0 {
            for (i, message) in waiting.iter().enumerate() {
                if message.reply.is_some() && message.from < nodes {
                    options.extend([Step::LoseRequest(i), Step::LoseReply(i), Step::Delay(i)]);
                }
            }
            for node in 0..nodes {
                if waiting.iter().any(|message| message.from == node) {
                    options.extend([Step::Crash(node), Step::CrashAndLose(node), Step::Mute(node)]);
                }
            }
            options.extend(held.iter().map(|key| Step::Refuse(key)));
            if self.scenario.restarts {
                options.extend(KEYS.into_iter().filter(|key| self.is_first(key)).map(Step::Restart));
            }
        }
        if !options.is_empty() {
            options.extend(self.split_left.map(Step::Split));
            options.extend(self.forget_left.then_some(Step::Forget));
        }
        options
    }

    /// Whether the key is the first of [`KEYS`] in its range.
    fn is_first(&self, key: &str) -> bool {
        let range = |key: &str| self.world.kv.range(&k(key)).id();
        KEYS.into_iter().find(|other| range(other) == range(key)) == Some(key)
    }

    fn note(&self, what: impl FnOnce() -> String) {
        if let Some(trace) = &self.trace {
            trace.lock().push(what());
        }
    }

    fn serve(&self, request: Request, then: impl FnOnce(Result<Response, KvError>) + Send + 'static) {
        let (kv, trace) = (self.world.kv.clone(), self.trace.clone());
        tokio::spawn(async move {
            let told = trace.is_some().then(|| format!("{request:?}"));
            let answer = kv.send(request).await;
            if let (Some(trace), Some(request)) = (trace, told) {
                trace.lock().push(format!("    {request}\n      -> {answer:?}"));
            }
            then(answer);
        });
    }

    fn take(&mut self, step: Step) {
        self.note(|| format!("{step:?}"));
        self.faults_left -= u32::from(step.is_fault());
        let remove = |i| self.world.wire.lock().waiting.remove(i);
        let lost = || Err(KvError::Unknown("lost".into()));
        match step {
            Step::Deliver(i) => {
                let Message { request, reply, .. } = remove(i);
                self.serve(request, |answer| tell(reply, answer));
            }
            Step::LoseReply(i) => {
                let Message { request, reply, .. } = remove(i);
                self.serve(request, drop);
                tell(reply, lost());
            }
            Step::LoseRequest(i) => tell(remove(i).reply, lost()),
            Step::Delay(i) => {
                let reply = self.world.wire.lock().waiting[i].reply.take();
                tell(reply, lost());
            }
            Step::Apply(key) => drop(self.world.kv.apply_next(&k(key))),
            Step::Refuse(key) => drop(self.world.kv.refuse_next(&k(key))),
            Step::Restart(key) => {
                self.world.kv.restart(&k(key));
                if self.scenario.logs {
                    self.world.kv.hold(&k(key));
                }
            }
            Step::Split(at) => {
                self.split_left = None;
                let kv = self.world.kv.clone();
                tokio::spawn(async move { kv.split_at(k(at)).await });
            }
            Step::Forget => {
                self.forget_left = false;
                self.forget();
            }
            Step::Mute(node) => self.world.wire.lock().mute[node] = true,
            Step::Crash(node) | Step::CrashAndLose(node) => {
                let mut wire = self.world.wire.lock();
                wire.crashed[node] = true;
                for message in &mut wire.waiting {
                    if message.from == node {
                        message.reply = None;
                    }
                }
                if let Step::CrashAndLose(_) = step {
                    wire.waiting.retain(|m| m.from != node);
                }
            }
        }
    }

    fn forget(&self) {
        self.physical.fetch_add(100 * COMMIT_DEADLINE.as_nanos() as u64, Ordering::Relaxed);
        let prepared = self.world.wire.lock().prepared.clone();
        for (txn, anchor) in prepared {
            if let Some(record @ TxnRecord::Aborted { .. }) = self.world.record(txn, &anchor) {
                self.serve(
                    Request::Record(RecordRequest { txn, anchor, expect: Some(record), new: None }),
                    drop,
                );
            }
        }
    }
}

/// Lets all tasks run until they wait for messages (only then does the paused time advance).
async fn quiet() {
    tokio::time::sleep(Duration::from_nanos(1)).await;
}

fn settings(scenario: &Scenario) -> Settings {
    let cleanup_delay = if scenario.cleans { Duration::ZERO } else { Settings::default().cleanup_delay };
    Settings {
        cleanup_delay,
        // Small, so that timeouts end a run soon. The paused clock jumps to them.
        wait_max: Duration::from_millis(40),
        unavailable_max: Duration::from_millis(20),
        // Long enough for a commit, and short enough that an uncertain one ends soon.
        commit_deadline: COMMIT_DEADLINE,
        commit_deadline_open: COMMIT_DEADLINE,
        ..Settings::default()
    }
}

/// Does one run. `Err` describes the violation.
pub fn run(scenario: &Scenario, choices: &mut Choices, told: Told) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime").block_on(run_once(scenario, choices, told))
}

async fn run_once(scenario: &Scenario, choices: &mut Choices, told: Told) -> Result<(), String> {
    let physical = Arc::new(AtomicU64::new(1_000_000));
    let clock = |behind: Duration| {
        let (physical, behind) = (physical.clone(), behind.as_nanos() as u64);
        Clock::in_memory(Arc::new(move || physical.fetch_add(1, Ordering::Relaxed) - behind), MAX_OFFSET)
    };
    let limits = range::Settings {
        max_offset: MAX_OFFSET,
        commit_deadline_max: COMMIT_DEADLINE,
        ..Default::default()
    };
    let cuts: Vec<Key> = scenario.cuts.iter().map(|cut| k(cut)).collect();
    let kv = LocalKv::new(clock(Duration::ZERO), &cuts, limits);
    if scenario.logs {
        KEYS.iter().for_each(|key| kv.hold(&k(key)));
    }
    let count = scenario.txns.len();
    // The last node belongs to the final reader.
    let wire = Wire { crashed: vec![false; count + 1], mute: vec![false; count + 1], ..Wire::default() };
    let world = World {
        kv: kv.clone(),
        wire: Arc::new(Mutex::new(wire)),
        seen: Arc::new(Mutex::new(vec![TxnHistory::default(); count])),
        steps: Arc::default(),
        violations: Arc::default(),
    };
    let all = Arc::new(Mutex::new(Vec::new()));
    for from in 0..=count {
        let net = Arc::new(Net { wire: world.wire.clone(), from, kv: kv.clone() });
        let peers = Arc::new(OtherNodes { wire: world.wire.clone(), all: all.clone() });
        let behind = if scenario.slow == Some(from) { MAX_OFFSET } else { Duration::ZERO };
        all.lock().push(coordinator(
            from as u64,
            net.clone(),
            net,
            clock(behind),
            settings(scenario),
            Some(peers),
        ));
    }
    let tasks: Vec<_> = (0..count)
        .map(|number| {
            let coordinator = all.lock()[number].clone();
            let program = scenario.txns[number];
            tokio::spawn(client(world.clone(), number, coordinator, program, scenario.forgets))
        })
        .collect();
    let trace = (told == Told::InWords).then(Arc::default);
    let mut driver = Driver {
        scenario,
        world: world.clone(),
        physical,
        faults_left: scenario.faults,
        split_left: scenario.split,
        forget_left: scenario.forgets,
        trace: trace.clone(),
    };
    let traced = || trace.iter().flat_map(|trace| trace.lock().clone()).collect::<Vec<_>>().join("\n");
    let (mut steps, mut idle) = (0, 0);
    loop {
        quiet().await;
        let options = driver.options();
        if options.is_empty() {
            let crashed = world.wire.lock().crashed.clone();
            if tasks.iter().enumerate().all(|(i, task)| task.is_finished() || crashed[i]) {
                break;
            }
            // A task pauses between two tries.
            idle += 1;
            if idle > 2000 {
                return Err(format!("no task makes progress\n{}", traced()));
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
            continue;
        }
        idle = 0;
        steps += 1;
        if steps > 400 {
            return Err(format!("the run does not end\n{}", traced()));
        }
        world.tick();
        driver.take(options[choices.choose(options.len())]);
    }
    // Read the final state in a transaction that meets all remaining intents. The new leaseholders know only what was
    // written to the engine.
    world.wire.lock().open = true;
    KEYS.iter().for_each(|key| kv.release(&k(key)));
    kv.restart_all();
    let reader = all.lock()[count].clone();
    let found = async {
        let mut txn = reader.begin(TxnOptions::default())?;
        txn.begin_statement()?;
        txn.get(&KEYS.map(k), None).await
    };
    let found = found.await.map_err(|e| format!("the final reader fails: {e}\n{}", traced()))?;
    let last: BTreeMap<String, Option<String>> =
        KEYS.iter().map(|key| key.to_string()).zip(found.into_iter().map(|v| v.map(text))).collect();
    let seen = world.seen.lock().clone();
    let mut wrong = world.violations.lock().clone();
    if !is_serial(&seen, &last) {
        wrong.push("no serial order explains the reads and the final state".into());
    }
    if wrong.is_empty() {
        return Ok(());
    }
    let lines: Vec<String> = seen.iter().enumerate().map(|(i, s)| format!("t{i}: {s:?}")).collect();
    Err(format!("{wrong:?}\n{}\nfinal state: {last:?}\n{}", lines.join("\n"), traced()))
}
