//! A whole node in this process, on in-memory engines, and its clients.

use std::sync::Arc;
use std::time::Duration;

use placement_planner::Locality;
use proto::RangeDescriptor;
use server::placement::Limits;
use server::placement::mover::Mover;
use server::{Config, Node, StartError};
use storage::{Engines, MemEngine};
use tokio::task::JoinHandle;
use tokio_postgres::{Client, Error, NoTls};

/// A node and its disks.
pub struct TestNode {
    pub node: Node,
    pub data: MemEngine,
    pub log: MemEngine,
    _temp: tempfile::TempDir,
}

impl TestNode {
    /// A new cluster of one node.
    pub async fn start(drain_timeout: Duration) -> TestNode {
        let (data, log) = MemEngine::pair();
        TestNode::start_on(data, log, |config| config.drain_timeout = drain_timeout).await
    }

    /// A node on these disks.
    pub async fn start_on(data: MemEngine, log: MemEngine, adjust: impl FnOnce(&mut Config)) -> TestNode {
        let engines = Engines { data: Arc::new(data.clone()), log: Arc::new(log.clone()) };
        TestNode::start_over(engines, data, log, adjust).await
    }

    /// A node on engines that lie over these disks.
    pub async fn start_over(
        engines: Engines,
        data: MemEngine,
        log: MemEngine,
        adjust: impl FnOnce(&mut Config),
    ) -> TestNode {
        let (node, temp) = start(base::env::os::env(), engines, adjust).await;
        TestNode { node: node.expect("a node"), data, log, _temp: temp }
    }

    /// A client, and a task that returns how its connection ended.
    pub async fn connect(&self) -> (Client, JoinHandle<Result<(), Error>>) {
        let url = format!("postgres://root@{}/holdfast", self.node.sql_addr);
        let (client, connection) = tokio_postgres::connect(&url, NoTls).await.expect("a connection");
        (client, tokio::spawn(connection))
    }

    /// Limits the free space of both disks, and the reserve beyond it.
    pub fn set_free_space(&self, free: Option<u64>, reserve: Option<u64>) {
        for engine in [&self.data, &self.log] {
            engine.set_reserve(reserve);
            engine.set_capacity(free);
        }
    }
}

/// Starts a node on these engines. Returns the result, and the directory of its temporary files.
pub async fn start(
    env: base::env::Env,
    engines: Engines,
    adjust: impl FnOnce(&mut Config),
) -> (Result<Node, StartError>, tempfile::TempDir) {
    let temp = tempfile::tempdir().expect("a directory");
    let any = || "127.0.0.1:0".parse().expect("an address");
    let mut config = Config {
        security: None,
        audit_file: None,
        audit_store: None,
        secrets: Default::default(),
        external_io_dir: None,
        external_io_has_secrets: false,
        allowed_destinations: None,
        outbound_proxy: None,
        object_stores: None,
        sinks: None,
        telemetry: Default::default(),
        advertise_addr: None,
        join: Vec::new(),
        bootstrap_expect: Some(1),
        founder_rank: None,
        identity: None,
        hold_version: None,
        clock: server::ClockConfig::default(),
        dead_after: Duration::from_secs(300),
        locality: Locality::default(),
        range_limits: Limits::default(),
        rebalance_rate: 0,
        check_interval: Duration::ZERO,
        sql_addr: any(),
        rpc_addr: any(),
        http_addr: any(),
        http_hosts: Vec::new(),
        max_offset: Duration::from_millis(20),
        compatibility: Default::default(),
        connections_max: 100,
        connections_reserved: None,
        descriptors: server::descriptors::Shares::of(usize::MAX),
        statement_bytes_max: 64 << 20,
        memory_bytes: 1 << 30,
        temp_dir: temp.path().to_owned(),
        encrypts_temp_files: false,
        history: None,
        gc_ttl: Duration::from_secs(3600),
        gc_interval: Duration::from_secs(1),
        commit_deadline_max: Duration::from_secs(600),
        recover_after: Duration::from_secs(5),
        log_bytes_max: 16 << 20,
        // Replicas hibernate between the steps of a test.
        hibernate_after: Duration::from_millis(100),
        drain_wait: Duration::ZERO,
        process_bytes: None,
        scan_helpers: 1,
        slice_keys: admission::SLICE_KEYS,
        backup_limits: server::BackupLimits::default(),
        drain_timeout: Duration::from_secs(10),
    };
    adjust(&mut config);
    let node = Node::start(env, config, engines, Box::new(|_| Ok(()))).await;
    (node, temp)
}

pub const SOON: Duration = Duration::from_secs(60);

/// Waits for a condition.
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(SOON, waiting).await.unwrap_or_else(|_| panic!("{what}: never"));
}

/// Starts a cluster, or adds a node to it.
pub async fn add_node(nodes: &mut Vec<TestNode>, adjust: impl FnOnce(&mut Config)) {
    let (data, log) = MemEngine::pair();
    let adjust = |config: &mut Config| {
        join(config, nodes);
        adjust(config);
    };
    let added = TestNode::start_on(data, log, adjust).await;
    nodes.push(added);
}

/// A cluster of three nodes. Its range may not have all its replicas yet.
pub async fn three_nodes(adjust: impl Fn(&mut Config)) -> Vec<TestNode> {
    let mut nodes = Vec::new();
    for _ in 0..3 {
        add_node(&mut nodes, &adjust).await;
    }
    nodes
}

/// Three nodes that vote in one range.
pub async fn three_voters(adjust: impl Fn(&mut Config)) -> Vec<TestNode> {
    let nodes = three_nodes(adjust).await;
    until("the range has three voters", async || {
        led_range(&nodes).is_some_and(|(_, range)| replica::Members::of(&range).voters.len() == 3)
    })
    .await;
    nodes
}

/// The only range, and the mover of the node that leads it.
pub fn led_range(nodes: &[TestNode]) -> Option<(Mover, RangeDescriptor)> {
    nodes.iter().find_map(|test| Some((test.node.mover(), test.node.store().led_ranges().ok()?.pop()?)))
}

/// Lets a node join through these nodes, or found a cluster if there are none.
pub fn join(config: &mut Config, nodes: &[TestNode]) {
    config.bootstrap_expect = nodes.is_empty().then_some(1);
    config.join = nodes.iter().map(|node| node.node.rpc_addr.clone()).collect();
    config.max_offset = Duration::from_millis(250);
}

/// The SQLSTATE of an error that the server sent.
pub fn code(error: &Error) -> &str {
    error.code().map_or("none", |code| code.code())
}

/// Creates the tables `one` and `two`, whose ranges are the last ones and share a Raft group.
pub async fn two_tables_in_one_group(node: &TestNode, client: &Client) {
    for table in ["one", "two"] {
        let create = format!("CREATE TABLE {table} (k int PRIMARY KEY, v text)");
        client.batch_execute(&create).await.expect("a table");
        client.batch_execute(&format!("ALTER TABLE {table} SPLIT AT VALUES (0)")).await.expect("a split");
    }
    let store = node.node.store();
    until("the ranges have joined", async || {
        let led = store.led_ranges().expect("the ranges");
        let [.., left, right] = led.as_slice() else { return false };
        if right.is_grouped() {
            return true;
        }
        if left.span.end == right.span.start && right.span.end == base::Key::MAX {
            let is_ready = |merge: proto::Merge, frozen: bool| async move {
                store.is_ready_to_merge(&merge, frozen).await
            };
            // A new leaseholder may refuse it at first.
            let _refusal = store.unite((left.clone(), right.clone()), true, is_ready).await;
        }
        false
    })
    .await;
}
