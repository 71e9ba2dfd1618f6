//! Checks of three nodes whose engines the tests change.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::env::{Listener, Net, Stream};
use base::{Key, Span};
use proto::BoxFuture;
use server::repair::{CheckProgress, RangeReport, RepairAnswer, RepairQuestion, Verdict};
use storage::keys::{RangeState, range_state_key};
use storage::{Engine as _, Engines, MemEngine, Space, WriteBatch};
use tokio_postgres::Client;

use crate::support::{SOON, TestNode, add_node, join, three_nodes, two_tables_in_one_group, until};

/// Three nodes with one range, which the first one leads, and a client of the first one.
async fn three(check_interval: Duration) -> (Vec<TestNode>, Client) {
    let nodes = three_nodes(|config| config.check_interval = check_interval).await;
    let (client, _) = nodes[0].connect().await;
    let table =
        "CREATE TABLE t (name text PRIMARY KEY, n int UNIQUE, m int); INSERT INTO t VALUES ('secret', 1, 1)";
    client.batch_execute(table).await.unwrap();
    until_consistent(&nodes).await;
    (nodes, client)
}

async fn check(node: &TestNode) -> RangeReport {
    match node.node.repair().answer(RepairQuestion::CheckRanges(Key::MIN)).await {
        Ok(RepairAnswer::Ranges(mut reports)) if reports.len() == 1 => reports.remove(0),
        other => panic!("{other:?}"),
    }
}

async fn until_consistent(nodes: &[TestNode]) {
    until("three replicas are equal", async || {
        let report = check(&nodes[1]).await;
        report.verdict() == Verdict::Consistent && report.replicas.len() == 3
    })
    .await;
}

/// The key and the value of the row in an engine.
fn row(node: &TestNode) -> Option<(Vec<u8>, Vec<u8>)> {
    let mut all = node.data.dump(Space::Mvcc).into_iter();
    all.find(|(key, _)| key.windows(6).any(|bytes| bytes == b"secret"))
        .map(|(key, value)| (key.to_vec(), value.to_vec()))
}

fn change_row(node: &TestNode, by: u8) {
    let (key, mut value) = row(node).expect("a row");
    *value.last_mut().expect("a value") ^= by;
    let mut batch = WriteBatch::new();
    batch.put(Space::Mvcc, &key, &value);
    node.data.write(&batch).expect("written");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_background_check_has_a_leader_rebuilt_that_differs() {
    let (nodes, client) = three(Duration::from_millis(500)).await;
    let range = client.query_one("SHOW RANGES", &[]).await.unwrap();
    assert_eq!(range.get::<_, i64>("leaseholder"), 1);
    change_row(&nodes[0], 4);
    let evidence = tokio::time::timeout(SOON, nodes[0].node.repair().first_finding()).await.unwrap();
    assert!(evidence.contains("differs in the version") && evidence.contains("it is rebuilt"), "{evidence}");
    assert!(!evidence.contains("secret"), "{evidence}");
    assert_eq!(
        client.query_one("SELECT m FROM t WHERE name = 'secret'", &[]).await.unwrap().get::<_, i32>(0),
        1
    );
    let events = client.query("SHOW RANGE LOG", &[]).await.unwrap();
    let changes: Vec<&str> = events.iter().map(|event| event.get("change")).collect();
    assert!(
        changes.contains(&"rebuild the replica on node 1, which differs at /t/t_pkey/secret"),
        "{changes:?}"
    );
    until("the row is right again", async || row(&nodes[0]) == row(&nodes[1])).await;
    until_consistent(&nodes).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_non_voter_that_differs_is_rebuilt() {
    let (mut nodes, client) = three(Duration::ZERO).await;
    add_node(&mut nodes, |_| {}).await;
    let zone = "ALTER RANGE default CONFIGURE ZONE USING num_replicas = 4, num_voters = 3";
    client.batch_execute(zone).await.unwrap();
    let check_rows = async || {
        let from = Span::prefix(exec::first_row_key()).start;
        match nodes[0].node.repair().answer(RepairQuestion::CheckRanges(from)).await {
            Ok(RepairAnswer::Ranges(mut reports)) => reports.pop().unwrap(),
            other => panic!("{other:?}"),
        }
    };
    let are_equal =
        |report: RangeReport| report.verdict() == Verdict::Consistent && report.replicas.len() == 4;
    until("four replicas are equal", async || are_equal(check_rows().await)).await;
    let plain = client.query_one("SHOW RANGES FROM TABLE t", &[]).await.unwrap();
    let detailed = client.query_one("SHOW RANGES FROM TABLE t WITH DETAILS", &[]).await.unwrap();
    assert_eq!((plain.len(), detailed.get::<_, &str>("non_voters")), (12, "{4}"));
    change_row(&nodes[3], 4);
    assert_eq!(check_rows().await.replicas[3].rebuilt, Some(Ok(())));
    until("the non-voter is rebuilt", async || are_equal(check_rows().await)).await;
    assert_eq!(row(&nodes[3]), row(&nodes[0]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_nothing_is_deleted() {
    let (mut nodes, client) = three(Duration::ZERO).await;
    change_row(&nodes[1], 2);
    change_row(&nodes[2], 4);
    let refusals = |report: RangeReport| {
        assert_eq!(report.verdict(), Verdict::Inconsistent);
        let rebuilt = report.replicas.into_iter().filter_map(|replica| replica.rebuilt);
        rebuilt.map(|rebuilt| assert!(rebuilt.unwrap_err().contains("no majority"))).count()
    };
    assert_eq!(refusals(check(&nodes[0]).await), 2);
    // A replica that does not answer is not counted for either side.
    nodes.remove(2).node.drain(std::future::ready(())).await.unwrap();
    assert_eq!(refusals(check(&nodes[0]).await), 1);
    client.batch_execute("INSERT INTO t VALUES ('both replicas vote', 2)").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_background_check_finds_a_missing_index_entry() {
    let (nodes, _) = three(Duration::from_millis(500)).await;
    let mut txn = nodes[0].node.sql().coordinator.begin(txn::TxnOptions::default()).unwrap();
    let all = txn.scan_all(Span::prefix(exec::first_row_key()), txn::ScanOptions::default()).await.unwrap();
    txn.delete(all[1].0.clone()).unwrap();
    txn.commit().await.unwrap();
    let evidence = tokio::time::timeout(SOON, nodes[0].node.repair().first_finding()).await.unwrap();
    assert!(
        evidence.contains("holdfast.public.t") && evidence.contains("index t_n_key: missing entry"),
        "{evidence}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_ranges_of_a_group_get_the_result_of_one_check() {
    let node = TestNode::start(SOON).await;
    let (client, _) = node.connect().await;
    two_tables_in_one_group(&node, &client).await;
    let group = node.node.store().led_ranges().unwrap().pop().unwrap();
    let mut progress = CheckProgress::new(group.hull().start);
    let mut checks = Vec::new();
    while let Some(checked) = node.node.repair().check_next_range(&mut progress).await.unwrap() {
        assert_eq!(checked.report.verdict(), Verdict::Consistent);
        checks.push((checked.id, checked.report.span, checked.report.index));
    }
    // Each check has a log entry of its own.
    let index = checks[0].2.clone();
    let expected = group.each_range().map(|range| (range.range_id(), range.span, index.clone()));
    assert_eq!((checks.len(), checks), (2, expected.collect::<Vec<_>>()));
}

/// A network whose firewall rejects the connections to one address.
struct Firewall {
    net: Arc<dyn Net>,
    closed: String,
}

impl Net for Firewall {
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.net.listen(at)
    }

    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        if to == self.closed {
            return Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) });
        }
        self.net.connect(to)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quarantined_replica_without_a_vote_is_deleted_although_its_node_cannot_reach_the_leader() {
    let (nodes, _client) = three(Duration::ZERO).await;
    let range = nodes[0].node.store().led_ranges().unwrap()[0].id;
    let (data, log) = MemEngine::pair();
    let start = async || {
        let env = base::env::os::env();
        let firewall = Firewall { net: env.net().clone(), closed: nodes[0].node.rpc_addr.clone() };
        let engines = Engines { data: Arc::new(data.clone()), log: Arc::new(log.clone()) };
        let starting = crate::support::start(env.with_net(Arc::new(firewall)), engines, |config| {
            join(config, &nodes[1..2]);
        });
        let (node, temp) = tokio::time::timeout(SOON, starting).await.expect("it starts");
        (node.unwrap(), temp)
    };
    let (fourth, _temp) = start().await;
    fourth.drain(async {}).await.unwrap();
    let mut mark = WriteBatch::new();
    mark.put(Space::Local, &range_state_key(range, RangeState::Quarantined), &[1]);
    data.write_synced(&mark).unwrap();

    let (fourth, _temp) = start().await;
    assert_eq!(fourth.store().quarantined(), [range]);
    until("the replica is deleted", async || fourth.store().quarantined().is_empty()).await;
}
