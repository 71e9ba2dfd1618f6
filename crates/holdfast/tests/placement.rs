//! Replicas move between real nodes while clients use them.
#![allow(clippy::disallowed_methods)] // Uses real processes and time.

mod support;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use support::Cluster;
use tokio_postgres::Client;

const SOON: Duration = Duration::from_secs(120);
const ACCOUNTS: i32 = 120;

/// The number of replicas on each node.
async fn replicas(client: &Client) -> BTreeMap<i64, usize> {
    let mut counts = BTreeMap::new();
    for range in client.query("SHOW RANGES", &[]).await.expect("ranges") {
        let replicas: String = range.get("replicas");
        for node in replicas.trim_matches(['{', '}']).split(',') {
            *counts.entry(node.parse().expect("a node")).or_default() += 1;
        }
    }
    counts
}

/// Waits until the replicas are as expected.
async fn wait_for(client: &Client, expected: impl Fn(&BTreeMap<i64, usize>) -> bool) {
    let begun = Instant::now();
    loop {
        let now = replicas(client).await;
        if expected(&now) {
            return;
        }
        assert!(begun.elapsed() < SOON, "the replicas are {now:?}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Moves money between accounts until `stop`. No statement may fail. Returns the number of transfers.
async fn transfer(client: Client, seed: i32, stop: Arc<AtomicBool>) -> i32 {
    let mut done = 0;
    while !stop.load(Ordering::Relaxed) {
        let from = (done * 7 + seed) % ACCOUNTS;
        let to = (from + 31 + seed) % ACCOUNTS;
        let sql = format!(
            "UPDATE account SET n = n + CASE id WHEN {from} THEN -1 ELSE 1 END WHERE id IN ({from}, {to})"
        );
        client.batch_execute(&sql).await.unwrap_or_else(|error| panic!("transfer {done} failed: {error}"));
        done += 1;
    }
    done
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_grows_and_shrinks_while_it_serves() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    let table = format!(
        "CREATE TABLE account (id int PRIMARY KEY, n int8 NOT NULL);
         INSERT INTO account SELECT i, 100 FROM generate_series(0, {}) i",
        ACCOUNTS - 1
    );
    client.batch_execute(&table).await.expect("a table");
    let splits: Vec<String> = (1..12).map(|n| format!("({})", n * 10)).collect();
    let splits = format!("ALTER TABLE account SPLIT AT VALUES {}", splits.join(", "));
    client.batch_execute(&splits).await.expect("split");
    let stop = Arc::new(AtomicBool::new(false));
    let mut transfers = Vec::new();
    for node in 0..3 {
        transfers.push(tokio::spawn(transfer(cluster.connect(node).await, node as i32, stop.clone())));
    }

    // 36 replicas on three nodes.
    cluster.join();
    wait_for(&client, |replicas| replicas.get(&4).is_some_and(|count| (8..=10).contains(count))).await;
    assert_eq!(cluster.node_ls(0).lines().count(), 5);

    cluster.decommission(3, 1);
    wait_for(&client, |replicas| *replicas == BTreeMap::from([(1, 12), (2, 12), (3, 12)])).await;
    assert_eq!(cluster.node_ls(0).lines().count(), 4, "{}", cluster.node_ls(0));

    stop.store(true, Ordering::Relaxed);
    for transfer in transfers {
        assert!(transfer.await.expect("no statement has failed") > 0);
    }
    let sum: i64 = client.query_one("SELECT sum(n)::int8 FROM account", &[]).await.expect("a sum").get(0);
    assert_eq!(sum, i64::from(ACCOUNTS) * 100);
}
