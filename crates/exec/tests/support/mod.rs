//! A node over ranges in the same process, and a client that prints its results as psql does.

#![allow(dead_code)]

use std::sync::atomic::{AtomicI32, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::env::{Blocking, Env, PhysicalClock};
use base::map::HashMap;
use base::memory::Account;
use base::{Key, NodeId, ProcessId, Timestamp};
use bytes::Bytes;
use datum::Error;
use exec::{
    ClientGone, Completion, Field, Format, Node, NodeConfig, NodeParts, Rows, Session, Severity, Sink,
    Startup,
};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, RangeAdmin as _, Request, Response};
use range::{LocalKv, ManualClock};
use storage::{CursorOptions, Space};
use txn::{Coordinator, Parts};

const START_NANOS: u64 = 1_700_000_000_000_000_000;
const OFFSET_MAX: Duration = Duration::from_millis(250);

/// A clock that advances with each read.
struct StepClock(AtomicU64);

impl PhysicalClock for StepClock {
    fn wall(&self) -> u64 {
        self.0.fetch_add(1000, Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_nanos(self.0.fetch_add(1000, Ordering::Relaxed))
    }
}

/// The gateways that may hold read leases.
type Gateways = Arc<Mutex<HashMap<(NodeId, ProcessId), Weak<Node>>>>;

struct LeaseHolders(Gateways);

impl range::Coordinators for LeaseHolders {
    fn return_lease(&self, node: NodeId, process: ProcessId, key: Key) -> BoxFuture<'_, Option<Timestamp>> {
        let holder = self.0.lock().get(&(node, process)).and_then(Weak::upgrade);
        Box::pin(async move { holder?.give_back(&key).await })
    }
}

pub struct World {
    pub kv: LocalKv,
    pub node: Arc<Node>,
    gateways: Gateways,
    ranges: ManualClock,
    clock: Arc<StepClock>,
    pids: AtomicI32,
    _dir: tempfile::TempDir,
}

impl World {
    pub async fn new() -> World {
        World::with(|_| {}).await
    }

    pub async fn with(change: impl FnOnce(&mut NodeConfig)) -> World {
        World::over(|kv| Arc::new(kv.clone()), change).await
    }

    /// A client of a gateway that cannot reach the first one. So its DDL does not wait for the table locks there, and
    /// only validation protects their holders.
    pub async fn distant_client(&self) -> Client {
        self.client_of(&self.gateway(9, 1).await).await
    }

    /// Creates a cluster with a sender between the node and its ranges.
    pub async fn over(
        between: impl FnOnce(&LocalKv) -> Arc<dyn KvSender>,
        change: impl FnOnce(&mut NodeConfig),
    ) -> World {
        let ranges = ManualClock::at(START_NANOS);
        let gateways = Gateways::default();
        let settings = range::Settings {
            coordinators: Arc::new(LeaseHolders(gateways.clone())),
            read_lease: Duration::from_millis(500),
            ..range::Settings::default()
        };
        let kv = LocalKv::new(ranges.hybrid(OFFSET_MAX), &[], settings);
        let clock = Arc::new(StepClock(AtomicU64::new(START_NANOS)));
        let dir = tempfile::tempdir().unwrap();
        let mut config = NodeConfig { temp_dir: dir.path().to_owned(), ..NodeConfig::default() };
        change(&mut config);
        let node = make_node(&kv, between(&kv), clock.clone(), 1, 1, config, txn::Settings::default());
        gateways.lock().insert((NodeId(1), ProcessId(1)), Arc::downgrade(&node));
        node.bootstrap().await.unwrap();
        node.set_sole_gateway(true);
        World { kv, node, gateways, ranges, clock, pids: AtomicI32::new(100), _dir: dir }
    }

    /// A gateway over the same ranges: another node, or another run of the same one.
    pub async fn beside(&self, node: NodeId, process: ProcessId) -> World {
        let (kv, ranges, clock) = (self.kv.clone(), self.ranges.clone(), self.clock.clone());
        let node = self.gateway(node.0, process.0).await;
        let gateways = self.gateways.clone();
        World {
            kv,
            node,
            gateways,
            ranges,
            clock,
            pids: AtomicI32::new(100),
            _dir: tempfile::tempdir().unwrap(),
        }
    }

    /// Advances the clocks.
    pub fn advance(&self, by: Duration) {
        self.ranges.advance(by);
        self.clock.0.fetch_add(u64::try_from(by.as_nanos()).unwrap(), Ordering::Relaxed);
    }

    /// Another gateway over the same ranges: this run of that node's process.
    pub async fn gateway(&self, node: u64, process: u64) -> Arc<Node> {
        self.gateway_with(node, process, txn::Settings::default()).await
    }

    /// A client that claims no keys, as if its claims were always lost.
    pub async fn unclaiming_client(&self) -> Client {
        let settings = txn::Settings { claims_max: 0, ..txn::Settings::default() };
        self.client_of(&self.gateway_with(8, 1, settings).await).await
    }

    async fn gateway_with(&self, node: u64, process: u64, settings: txn::Settings) -> Arc<Node> {
        let sender = Arc::new(self.kv.clone());
        let name = (NodeId(node), ProcessId(process));
        let node = make_node(
            &self.kv,
            sender,
            self.clock.clone(),
            node,
            process,
            self.node.config.clone(),
            settings,
        );
        self.node.set_sole_gateway(false);
        self.gateways.lock().insert(name, Arc::downgrade(&node));
        node.bootstrap().await.unwrap();
        node
    }

    /// Splits ranges at every `step`-th existing key, up to `ranges_max` ranges.
    pub async fn split_everywhere(&self, step: usize, ranges_max: usize) {
        let there = self.kv.descriptors().len();
        if there >= ranges_max {
            return;
        }
        let snapshot = self.kv.engine().snapshot().unwrap();
        let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::default()).unwrap();
        let mut keys = std::collections::BTreeSet::new();
        let mut more = cursor.seek_to_first().unwrap();
        while more {
            let mut key = Vec::new();
            let (prefix, _) = storage::keys::split_mvcc(cursor.key()).unwrap();
            storage::keys::decode_mvcc_prefix(prefix, &mut key).unwrap();
            keys.insert(key);
            more = cursor.next().unwrap();
        }
        drop(cursor);
        for key in keys.into_iter().step_by(step).take(ranges_max - there) {
            self.kv.split_at(key.into()).await.unwrap();
        }
    }

    pub async fn client(&self) -> Client {
        self.client_of(&self.node).await
    }

    pub async fn client_of(&self, node: &Arc<Node>) -> Client {
        self.open(node, "holdfast").await
    }

    /// A client of another database.
    pub async fn client_in(&self, database: &str) -> Client {
        self.open(&self.node, database).await
    }

    /// A client of a role that the gateway has authenticated.
    pub async fn login(&self, user: &str) -> Result<Client, Error> {
        let startup = Startup { user: user.into(), database: "holdfast".into(), ..Startup::default() };
        let pid = self.pids.fetch_add(1, Ordering::Relaxed);
        let session = Session::open(self.node.clone(), startup, pid, pid * 7).await?;
        Ok(Client { session, sink: Shown::default() })
    }

    async fn open(&self, node: &Arc<Node>, database: &str) -> Client {
        let startup = Startup { user: "root".into(), database: database.into(), ..Startup::default() };
        let pid = self.pids.fetch_add(1, Ordering::Relaxed);
        let session = Session::open(node.clone(), startup, pid, pid * 7).await.unwrap();
        Client { session, sink: Shown::default() }
    }
}

/// Encodes and decodes requests and answers as between nodes, so that every test detects what is lost on the way.
struct OverWire(Arc<dyn KvSender>);

impl KvSender for OverWire {
    fn send(&self, mut request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        use proto::wire::message::{decode, encode};
        Box::pin(async move {
            let begun = request.begun_mut().and_then(Option::take);
            let guards = request.guards_mut().and_then(Option::take);
            let mut request: Request = decode(&encode(&request)).expect("a request can be decoded");
            // A call carries these beside its request.
            if let Some(there) = request.guards_mut() {
                *there = guards;
            }
            // This part is only for ranges on the same node, and is not encoded.
            if let Some(there) = request.begun_mut() {
                *there = begun;
            }
            let sent = encode(&self.0.send(request).await.map(Response::with_statistics));
            let answer: Result<Response, KvError> = decode(&sent).expect("an answer can be decoded");
            answer.map(Response::received)
        })
    }

    fn read_batch(&self, batch: proto::BatchRequest) -> BoxFuture<'_, proto::BatchResponse> {
        use proto::wire::message::{decode, encode};
        Box::pin(async move {
            let mut sent: proto::BatchRequest = decode(&encode(&batch)).expect("a batch can be decoded");
            sent.read.begun = batch.read.begun;
            let response = self.0.read_batch(sent).await;
            let received = decode(&encode(&response)).expect("its answers can be decoded");
            proto::BatchResponse { is_far: response.is_far, ..received }
        })
    }
}

fn make_node(
    kv: &LocalKv,
    sender: Arc<dyn KvSender>,
    clock: Arc<StepClock>,
    node: u64,
    process: u64,
    config: NodeConfig,
    settings: txn::Settings,
) -> Arc<Node> {
    let env = Env::new(clock, 7 + node + process, Blocking::Inline);
    let metrics = base::metrics::Registry::default();
    let memory = Account::root("node", 1 << 30);
    let coordinator = Coordinator::new(Parts {
        sender: Arc::new(OverWire(sender)),
        partition: Arc::new(kv.clone()),
        clock: kv.clock().clone(),
        env: env.clone(),
        node: NodeId(node),
        process: ProcessId(process),
        settings,
        registry: metrics.clone(),
        memory: memory.clone(),
        peers: None,
    })
    .unwrap();
    let ranges = Arc::new(kv.clone());
    let version = base::version::ClusterVersion::new(base::version::Version::NEWEST);
    let node = Node::new(NodeParts { coordinator, ranges, env, memory, metrics, config, version });
    node.waits.set_rows(kv.waits().clone());
    node.env.spawn("deadlocks", node.waits.clone().search());
    node
}

/// A session and its output.
pub struct Client {
    pub session: Session,
    pub sink: Shown,
}

impl Client {
    /// Runs a simple query. Returns its output.
    pub async fn run(&mut self, sql: &str) -> String {
        let result = self.session.simple(sql, &mut self.sink).await;
        self.said(sql, result)
    }

    /// Runs COPY FROM STDIN with this data. Returns its output.
    pub async fn copy(&mut self, sql: &str, data: &[u8]) -> String {
        let result = match self.session.simple(sql, &mut self.sink).await {
            Ok(Completion::CopyIn) => match self.session.copy_data(Bytes::copy_from_slice(data)).await {
                Ok(()) => self.session.copy_done(&mut self.sink).await,
                Err(error) => Err(error),
            },
            other => other,
        };
        self.said(sql, result)
    }

    /// The output so far, followed by the error if there is one.
    pub fn said(&mut self, sql: &str, result: Result<Completion, Error>) -> String {
        if let Err(error) = result {
            self.sink.finish_rows();
            self.sink.out.push_str(&show_error("ERROR", &error, sql));
        }
        std::mem::take(&mut self.sink.out)
    }

    /// Runs a query that must succeed. Returns its rows as text.
    pub async fn rows(&mut self, sql: &str) -> Vec<Vec<Option<String>>> {
        self.sink.kept.clear();
        self.session.simple(sql, &mut self.sink).await.unwrap_or_else(|e| panic!("{sql}: {e}"));
        self.sink.out.clear();
        std::mem::take(&mut self.sink.kept)
    }

    /// Runs a query that must succeed. Returns its first value.
    pub async fn one(&mut self, sql: &str) -> String {
        let rows = self.rows(sql).await;
        rows[0][0].clone().unwrap_or_default()
    }

    /// Runs a query. Returns its SQLSTATE.
    pub async fn code(&mut self, sql: &str) -> &'static str {
        match self.session.simple(sql, &mut self.sink).await {
            Ok(_) => "00000",
            Err(error) => error.code(),
        }
    }
}

/// Formats notices and errors as psql does with VERBOSITY=verbose, without LOCATION.
pub fn show_error(severity: &str, error: &Error, sql: &str) -> String {
    let f = error.fields();
    let mut out = format!("{severity}:  {}: {}\n", f.code, f.message);
    let query = f.internal_query.as_ref().map(|(query, _)| query.clone());
    let internal = f.internal_query.as_ref().map(|(query, position)| (query.as_str(), *position));
    if let Some((sql, position)) = f.position.map(|position| (sql, position)).or(internal) {
        let before: String = sql.chars().take(position - 1).collect();
        let line = before.matches('\n').count();
        let column = before.chars().rev().take_while(|c| *c != '\n').count();
        let text = sql.lines().nth(line).unwrap_or_default();
        let head = format!("LINE {}: ", line + 1);
        out.push_str(&format!("{head}{text}\n{}^\n", " ".repeat(head.len() + column)));
    }
    let context = f.context.clone().filter(|_| severity == "ERROR");
    for (what, text) in [("DETAIL", &f.detail), ("HINT", &f.hint), ("QUERY", &query), ("CONTEXT", &context)] {
        if let Some(text) = text {
            out.push_str(&format!("{what}:  {text}\n"));
        }
    }
    for (what, text) in [
        ("SCHEMA NAME", &f.schema),
        ("TABLE NAME", &f.table),
        ("COLUMN NAME", &f.column),
        ("DATATYPE NAME", &f.data_type),
        ("CONSTRAINT NAME", &f.constraint),
    ] {
        if let Some(text) = text {
            out.push_str(&format!("{what}:  {text}\n"));
        }
    }
    out
}

/// Formats results as `psql -A` does.
#[derive(Default)]
pub struct Shown {
    pub out: String,
    pub kept: Vec<Vec<Option<String>>>,
    pub copied: Vec<u8>,
    copied_out: bool,
    in_rows: Option<usize>,
    /// The start of the current result's rows in `out`.
    rows_from: usize,
}

impl Shown {
    fn finish_rows(&mut self) -> bool {
        match self.in_rows.take() {
            Some(1) => self.out.push_str("(1 row)\n"),
            Some(n) => self.out.push_str(&format!("({n} rows)\n")),
            None => return false,
        }
        true
    }
}

impl Sink for Shown {
    fn fields(&mut self, fields: &[Field], _: &[Format]) -> Result<(), ClientGone> {
        self.rows_from = self.out.len();
        let names: Vec<&str> = fields.iter().map(|f| f.name.as_str()).collect();
        self.out.push_str(&names.join("|"));
        self.out.push('\n');
        self.in_rows = Some(0);
        Ok(())
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> Result<(), ClientGone> {
        if let Some(n) = &mut self.in_rows {
            *n += rows.len();
        }
        let Rows { types, settings, .. } = *rows;
        for row in rows {
            let texts: Vec<Option<String>> = row
                .iter()
                .zip(types)
                .map(|(d, t)| (!d.is_null()).then(|| datum::text::to_string(d, t.ty, settings)))
                .collect();
            let line: Vec<String> = texts.iter().map(|t| t.clone().unwrap_or_default()).collect();
            self.out.push_str(&line.join("|"));
            self.out.push('\n');
            self.kept.push(texts);
        }
        Ok(())
    }

    fn complete(&mut self, completion: &Completion) {
        let rows = self.finish_rows();
        if let Completion::Done(tag) = completion {
            let select = ["SELECT", "SHOW", "FETCH", "CALL"].iter().any(|word| tag.starts_with(word));
            let explain = tag.starts_with("EXPLAIN");
            // The output of COPY TO STDOUT has no command tag.
            let copied = std::mem::take(&mut self.copied_out);
            if !copied && !(rows && (select || explain)) && !(rows && tag.is_empty()) {
                self.out.push_str(tag);
                self.out.push('\n');
            }
        }
    }

    fn notice(&mut self, severity: Severity, notice: &Error) {
        let severity = match severity {
            Severity::Notice => "NOTICE",
            Severity::Warning => "WARNING",
            Severity::Info => "INFO",
            Severity::Log => "LOG",
            Severity::Debug => "DEBUG",
        };
        // psql prints rows when it has all of them, and notices immediately.
        let at = if self.in_rows.is_some() { self.rows_from } else { self.out.len() };
        let text = show_error(severity, notice, "");
        self.out.insert_str(at, &text);
        self.rows_from = at + text.len();
    }

    fn parameter(&mut self, _name: &str, _value: &str) {}

    fn notification(&mut self, pid: i32, channel: &str, payload: &str) {
        self.out.push_str(&format!("notification {channel} {payload} from {pid}\n"));
    }

    fn copy_in(&mut self, _binary: bool, _columns: usize) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_out(&mut self, _binary: bool, _columns: usize) -> Result<(), ClientGone> {
        self.copied.clear();
        self.copied_out = true;
        Ok(())
    }

    fn copy_rows(&mut self, data: &[u8], _ends: &[usize]) -> Result<(), ClientGone> {
        self.copied.extend_from_slice(data);
        self.out.push_str(&String::from_utf8_lossy(data));
        Ok(())
    }

    fn copy_done(&mut self) -> Result<(), ClientGone> {
        Ok(())
    }
}
