//! Sequences in order (SQ1 to SQ9), on three gateways with faults between them.

use std::sync::{Arc, Weak};

use base::NodeId;
use exec::Node;
use exec::sequence::{NoReply, Reply, Request, SequencePeers};
use parking_lot::Mutex;
use proto::BoxFuture;

use crate::support::{Client, World};

const NEXT: &str = "SELECT nextval('s')";

#[derive(Default)]
struct Network {
    nodes: Vec<Weak<Node>>,
    requests: Mutex<Vec<Request>>,
    /// The fate of the next request that is no `Look`. One that is lost arrives, and its reply does not.
    next: Mutex<Option<NoReply>>,
    /// Requests to this node never end.
    silent: Mutex<Option<NodeId>>,
}

impl SequencePeers for Network {
    fn ask(&self, node: NodeId, term: u64, request: Request) -> BoxFuture<'_, Result<Reply, NoReply>> {
        Box::pin(async move {
            self.requests.lock().push(request);
            let fate = if matches!(request, Request::Look(_)) { None } else { self.next.lock().take() };
            let is_silent = *self.silent.lock() == Some(node);
            if is_silent {
                std::future::pending::<()>().await;
            }
            if fate == Some(NoReply::NotSent) {
                return Err(NoReply::NotSent);
            }
            tokio::time::sleep(std::time::Duration::from_millis(1)).await;
            let node = self.nodes[node.0 as usize - 1].upgrade().unwrap();
            let reply = node.sequences.answer(term, request).await;
            fate.map_or(Ok(reply), Err)
        })
    }
}

struct Cluster {
    world: World,
    nodes: Vec<Arc<Node>>,
    network: Arc<Network>,
}

impl Cluster {
    /// With a client of each node. The first node serves the sequence `s`, and has given its first value.
    async fn new(options: &str) -> (Cluster, [Client; 3]) {
        let world = World::new().await;
        let nodes = vec![world.node.clone(), world.gateway(2, 1).await, world.gateway(3, 1).await];
        let network =
            Arc::new(Network { nodes: nodes.iter().map(Arc::downgrade).collect(), ..Network::default() });
        nodes.iter().for_each(|node| node.sequences.set_peers(network.clone()));
        let cluster = Cluster { world, nodes, network };
        let mut clients = [cluster.client(0).await, cluster.client(1).await, cluster.client(2).await];
        clients[0].rows(&format!("CREATE SEQUENCE s {options}")).await;
        clients[0].rows(NEXT).await;
        (cluster, clients)
    }

    async fn client(&self, at: usize) -> Client {
        self.world.client_of(&self.nodes[at]).await
    }

    /// The numbers of values that gateways have asked for since the last call.
    fn asked(&self) -> Vec<u64> {
        let requests = std::mem::take(&mut *self.network.requests.lock());
        let count = |request| if let Request::Take(_, count) = request { Some(count) } else { None };
        requests.into_iter().filter_map(count).collect()
    }
}

/// The values of so many calls that go to each node in turn.
async fn in_turn(clients: &mut [Client; 3], calls: usize) -> String {
    let mut values = Vec::new();
    for call in 1..=calls {
        values.push(clients[call % 3].one(NEXT).await);
    }
    values.join(" ")
}

#[tokio::test(start_paused = true)]
async fn values_follow_the_calls_within_the_options() {
    let (_cluster, mut clients) = Cluster::new("").await;
    let all: Vec<String> = (2..=101).map(|value: i32| value.to_string()).collect();
    assert_eq!(in_turn(&mut clients, 100).await, all.join(" "));
    clients[1].rows("ALTER SEQUENCE s INCREMENT -40 MAXVALUE 200 CYCLE").await;
    assert_eq!(in_turn(&mut clients, 4).await, "61 21 200 160");
    clients[2].rows("ALTER SEQUENCE s INCREMENT 30 NO CYCLE").await;
    assert_eq!(in_turn(&mut clients, 1).await, "190");
    assert_eq!(clients[2].code(NEXT).await, "2200H");
    assert_eq!(clients[1].one("SELECT last_value FROM s").await, "190");
}

#[tokio::test(start_paused = true)]
async fn setval_acts_at_once_and_all_nodes_see_the_state() {
    let (_cluster, mut clients) = Cluster::new("").await;
    clients[1].rows("SELECT setval('s', 10)").await;
    assert_eq!(in_turn(&mut clients, 3).await, "11 12 13");
    clients[2].rows("SELECT setval('s', 5, false)").await;
    assert_eq!(in_turn(&mut clients, 3).await, "5 6 7");
    assert_eq!(clients[1].one("SELECT currval('s') || ' ' || lastval()").await, "5 5");
    assert_eq!(clients[2].one("SELECT last_value FROM pg_sequences").await, "7");
}

#[tokio::test(start_paused = true)]
async fn a_batch_needs_one_request_and_leaves_no_value_unused() {
    let (cluster, [_, mut far, _]) = Cluster::new("").await;
    far.rows("CREATE TABLE t (id bigint PRIMARY KEY DEFAULT nextval('s'), v int)").await;
    far.rows("INSERT INTO t (v) SELECT generate_series(1, 50)").await;
    assert_eq!(far.copy("COPY t (v) FROM STDIN", b"1\n2\n3\n").await, "COPY 3\n");
    far.rows("SELECT nextval('s') FROM generate_series(1, 100) LIMIT 2").await;
    far.rows("SELECT CASE WHEN i = 7 THEN nextval('s') END FROM generate_series(1, 100) i").await;
    far.rows("SELECT nextval('s') FROM generate_series(1, 100) i WHERE i % 25 = 0").await;
    let asked = cluster.asked();
    assert!(asked.len() <= 10 && asked.iter().sum::<u64>() == 60, "{asked:?}");
    assert_eq!(far.one(NEXT).await, "62");
}

#[tokio::test(start_paused = true)]
async fn a_call_below_more_than_eight_functions_asks_for_each_row() {
    let (cluster, [_, mut far, _]) = Cluster::new("").await;
    for (depth, last, asked) in [(8, "4", vec![3_u64]), (9, "7", vec![1, 1, 1])] {
        let call = format!("{}nextval('s'){}", "abs(".repeat(depth), ")".repeat(depth));
        let rows = far.rows(&format!("SELECT {call} FROM generate_series(1, 3)")).await;
        assert_eq!(rows[2][0].as_deref(), Some(last));
        assert_eq!(cluster.asked(), asked, "{depth}");
    }
}

#[tokio::test(start_paused = true)]
async fn waiting_calls_share_a_request() {
    let (cluster, mut clients) = Cluster::new("").await;
    assert_eq!(clients[1].one(NEXT).await, "2");
    let mut many = Vec::new();
    for _ in 0..8 {
        many.push(cluster.client(1).await);
    }
    cluster.asked();
    let mut values = futures::future::join_all(many.iter_mut().map(|client| client.one(NEXT))).await;
    values.sort_by_key(|value| value.parse::<i64>().unwrap());
    assert_eq!(values.join(" "), "3 4 5 6 7 8 9 10");
    assert!(cluster.asked().len() < 8);
}

#[tokio::test(start_paused = true)]
async fn only_a_larger_cache_takes_blocks() {
    let (_cluster, mut clients) = Cluster::new("ORDER").await;
    assert_eq!(clients[1].code("ALTER SEQUENCE s CACHE 32").await, "22023");
    clients[1].rows("ALTER SEQUENCE s NO ORDER CACHE 32").await;
    assert_eq!(in_turn(&mut clients, 4).await, "2 34 66 3");
    clients[1].rows("ALTER SEQUENCE s CACHE 1").await;
    assert_eq!(in_turn(&mut clients, 3).await, "98 99 100");
}

/// No message tells these nodes of a setval.
#[tokio::test(start_paused = true)]
async fn sq9_a_setval_voids_the_blocks_of_its_sequence_at_all_nodes() {
    let (_cluster, mut clients) = Cluster::new("CACHE 32").await;
    assert_eq!(in_turn(&mut clients, 3).await, "33 65 2");
    clients[0].rows("CREATE SEQUENCE other").await;
    clients[0].rows("SELECT setval('other', 7)").await;
    assert_eq!(in_turn(&mut clients, 3).await, "34 66 3");
    clients[0].rows("SELECT setval('s', 1000)").await;
    for client in &mut clients {
        assert!(client.one(NEXT).await.parse::<i64>().unwrap() > 1000);
    }
}

#[tokio::test(start_paused = true)]
async fn an_older_transaction_follows_a_restart() {
    let (_cluster, [mut first, mut older, _]) = Cluster::new("").await;
    older.rows("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM pg_class").await;
    first.rows("BEGIN; ALTER SEQUENCE s RESTART WITH 100").await;
    assert_eq!(first.one(NEXT).await, "100");
    first.rows("ROLLBACK").await;
    assert_eq!(first.one(NEXT).await, "2");
    first.rows("ALTER SEQUENCE s RESTART WITH 3").await;
    assert_eq!(older.one(NEXT).await, "3");
    assert_eq!(first.one(NEXT).await, "4");
}

#[tokio::test(start_paused = true)]
async fn an_older_transaction_follows_a_restart_on_a_single_node() {
    let world = World::new().await;
    let (mut first, mut older) = (world.client().await, world.client().await);
    first.rows("CREATE SEQUENCE s").await;
    assert_eq!(older.one(NEXT).await, "1");
    older.rows("BEGIN; SELECT count(*) FROM pg_class").await;
    first.rows("ALTER SEQUENCE s RESTART WITH 2").await;
    assert_eq!(older.one(NEXT).await, "2");
    assert_eq!(first.one(NEXT).await, "3");
}

/// Runs `waiting`, and `end` once that has been waiting for a while. Returns the output of `waiting`.
async fn after_wait(waiting: (&mut Client, &str), end: (&mut Client, &str)) -> String {
    let mut running = std::pin::pin!(waiting.0.run(waiting.1));
    let early = tokio::time::timeout(std::time::Duration::from_secs(3), &mut running).await;
    assert!(early.is_err(), "it has not waited: {early:?}");
    end.0.rows(end.1).await;
    running.await
}

#[tokio::test(start_paused = true)]
async fn calls_and_restarts_wait_for_each_other() {
    let world = World::new().await;
    let (mut restarting, mut calling) = (world.client().await, world.client().await);
    restarting.rows("CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME s))").await;
    assert_eq!(calling.one(NEXT).await, "1");
    for (restart, end, next) in [
        ("ALTER SEQUENCE s RESTART WITH 2", "COMMIT", 2),
        ("ALTER SEQUENCE s RESTART WITH 50", "ROLLBACK", 4),
        ("ALTER TABLE t ALTER id RESTART WITH 6", "COMMIT", 6),
        ("TRUNCATE t RESTART IDENTITY", "COMMIT", 1),
    ] {
        restarting.rows(&format!("BEGIN; {restart}")).await;
        let said = after_wait((&mut calling, NEXT), (&mut restarting, end)).await;
        assert_eq!(said, format!("nextval\n{next}\n(1 row)\n"), "{restart}");
        assert_eq!(restarting.one(NEXT).await, (next + 1).to_string());
    }
    calling.rows("BEGIN; SELECT nextval('s')").await;
    let said =
        after_wait((&mut restarting, "ALTER SEQUENCE s RESTART WITH 9"), (&mut calling, "COMMIT")).await;
    assert_eq!(said, "ALTER SEQUENCE\n");
    restarting.rows("BEGIN; ALTER SEQUENCE s RESTART").await;
    calling.rows("SET lock_timeout = '1s'").await;
    assert_eq!(calling.code("SELECT setval('s', 5)").await, "55P03");
}

#[tokio::test(start_paused = true)]
async fn a_migration_that_only_widens_a_sequence_holds_up_no_call() {
    let world = World::new().await;
    let (mut migrating, mut calling) = (world.client().await, world.client().await);
    migrating.rows("CREATE SEQUENCE s AS integer").await;
    calling.rows("SET lock_timeout = '1s'").await;
    migrating.rows("BEGIN; ALTER SEQUENCE s AS bigint").await;
    assert_eq!(calling.one(NEXT).await, "1");
    migrating.rows("COMMIT").await;
    assert_eq!(calling.one(NEXT).await, "2");
    migrating.rows("BEGIN; ALTER SEQUENCE s AS integer").await;
    assert_eq!(calling.code(NEXT).await, "55P03");
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_is_replaced_and_gives_no_older_value() {
    let (cluster, mut clients) = Cluster::new("").await;
    *cluster.network.silent.lock() = Some(NodeId(1));
    assert_eq!(in_turn(&mut clients, 1).await, "34");
    assert_eq!(clients[0].one(NEXT).await, "35");
    *cluster.network.silent.lock() = Some(NodeId(2));
    clients[0].rows("SET statement_timeout = '1s'").await;
    assert_eq!(clients[0].code(NEXT).await, "57014");
}

#[tokio::test(start_paused = true)]
async fn a_lost_reply_leaves_a_gap_and_repeats_no_setval() {
    let (cluster, mut clients) = Cluster::new("").await;
    assert_eq!(clients[1].one(NEXT).await, "2");
    *cluster.network.next.lock() = Some(NoReply::Lost);
    assert_eq!(clients[1].one(NEXT).await, "4");
    *cluster.network.next.lock() = Some(NoReply::NotSent);
    assert_eq!(clients[1].one("SELECT setval('s', 50)").await, "50");
    assert_eq!(clients[1].one(NEXT).await, "51");
    *cluster.network.next.lock() = Some(NoReply::Lost);
    assert_eq!(clients[1].code("SELECT setval('s', 70)").await, "40003");
    assert_eq!(clients[2].one(NEXT).await, "71");
    let late = *cluster.network.requests.lock().iter().rfind(|it| matches!(it, Request::Set(..))).unwrap();
    assert_eq!(cluster.nodes[0].sequences.answer(1, late).await, Reply::NotServing);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_resigns_leaves_no_gap() {
    let (cluster, mut clients) = Cluster::new("").await;
    assert_eq!(in_turn(&mut clients, 2).await, "2 3");
    cluster.nodes[0].sequences.resign().await.unwrap();
    assert_eq!(in_turn(&mut clients, 2).await, "4 5");
}

#[tokio::test(start_paused = true)]
async fn a_server_returns_more_sequences_than_one_transaction_takes() {
    let (cluster, [mut near, mut far, _]) = Cluster::new("").await;
    let created: String = (0..256).map(|n| format!("CREATE SEQUENCE s{n};")).collect();
    near.rows(&created).await;
    near.rows("SELECT nextval(oid::regclass) FROM pg_class WHERE relkind = 'S' AND relname <> 's'").await;
    cluster.nodes[0].sequences.resign().await.unwrap();
    let next = far.rows("SELECT nextval(oid::regclass) FROM pg_class WHERE relkind = 'S'").await;
    assert_eq!(next, vec![vec![Some("2".to_owned())]; 257]);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_finds_no_server_fails_after_30_seconds() {
    let (cluster, [_, mut far, _]) = Cluster::new("").await;
    // A node that is stopping does not take over.
    cluster.nodes[1].sequences.resign().await.unwrap();
    *cluster.network.silent.lock() = Some(NodeId(1));
    let began = tokio::time::Instant::now();
    assert_eq!(far.code(NEXT).await, "57P03");
    assert!((30..36).contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
    *cluster.network.silent.lock() = None;
    assert_eq!(far.one(NEXT).await, "2");
}

#[tokio::test(start_paused = true)]
async fn the_copy_of_a_template_goes_on_counting() {
    let (cluster, mut clients) = Cluster::new("").await;
    clients[0].rows("CREATE DATABASE seed").await;
    let mut seed = cluster.world.client_in("seed").await;
    seed.rows("CREATE SEQUENCE s ORDER; SELECT nextval('s'), nextval('s')").await;
    drop(seed);
    clients[1].rows("CREATE DATABASE clone TEMPLATE seed").await;
    assert_eq!(cluster.world.client_in("clone").await.one(NEXT).await, "3");
}
