//! Splits ranges of a real node while clients write: no statement fails, and no write is lost, even after `kill -9`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use futures::future::join_all;
use tokio_postgres::Client;

use crate::support::Node;

const ACCOUNTS: i64 = 400;
const START: i64 = 1000;

async fn sums(client: &Client) -> (i64, i64) {
    let row = client.query_one("SELECT sum(balance)::int8, sum(moves)::int8 FROM accounts", &[]).await;
    let row = row.expect("a scan over all ranges");
    (row.get(0), row.get(1))
}

/// Transfers money between two accounts, in one statement, until `stop`. Every statement must succeed.
async fn transfer(client: Client, seed: i64, stop: Arc<AtomicBool>, done: Arc<AtomicI64>) {
    let update = "UPDATE accounts SET moves = moves + 1,
                      balance = balance + CASE id WHEN $1 THEN -1::int8 ELSE 1::int8 END
                  WHERE id IN ($1, $2)";
    let update = client.prepare(update).await.expect("a statement");
    let one =
        client.prepare("UPDATE accounts SET moves = moves + 2 WHERE id = $1").await.expect("a statement");
    let mut n = seed;
    while !stop.load(Ordering::Relaxed) {
        n = (n * 1_103_515_245 + 12_345) & 0x7fff_ffff;
        let (from, to) = (n % ACCOUNTS, (n / ACCOUNTS + 1) % ACCOUNTS);
        if from == to {
            assert_eq!(client.execute(&one, &[&from]).await.expect("no error because of a split"), 1);
        } else {
            assert_eq!(client.execute(&update, &[&from, &to]).await.expect("no error because of a split"), 2);
        }
        done.fetch_add(2, Ordering::Relaxed);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn transfers_continue_while_their_table_is_split() {
    let dir = tempfile::tempdir().expect("a directory");
    let data = dir.path().join("node");
    let node = Node::start(&data);
    let client = node.connect().await;
    client
        .batch_execute(&format!(
            "CREATE TABLE accounts (id int8 PRIMARY KEY, balance int8 NOT NULL, moves int8 NOT NULL);
             INSERT INTO accounts SELECT i, {START}, 0 FROM generate_series(0, {}) i;",
            ACCOUNTS - 1
        ))
        .await
        .expect("a table");
    let (stop, done) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicI64::new(0)));
    let mut clients = Vec::new();
    for seed in 1..=6 {
        let client = node.connect().await;
        clients.push(tokio::spawn(transfer(client, seed, stop.clone(), done.clone())));
    }
    // Not in key order, so that ranges of different sizes are split.
    for n in 0..40 {
        let at = (n * 37 + 11) % ACCOUNTS;
        client.batch_execute(&format!("ALTER TABLE accounts SPLIT AT VALUES ({at})")).await.expect("a split");
        assert_eq!(sums(&client).await.0, ACCOUNTS * START, "a snapshot sees whole transfers");
    }
    let before = done.load(Ordering::Relaxed);
    while done.load(Ordering::Relaxed) < before + 200 {
        assert_eq!(sums(&client).await.0, ACCOUNTS * START);
    }
    stop.store(true, Ordering::Relaxed);
    for client in join_all(clients).await {
        client.expect("no statement has failed");
    }
    let moves = done.load(Ordering::Relaxed);
    assert_eq!(sums(&client).await, (ACCOUNTS * START, moves));
    let ranges = client.query("SHOW RANGES FROM TABLE accounts", &[]).await.expect("ranges").len();
    assert_eq!(ranges, 41);

    // kill -9
    drop(node);
    let node = Node::start(&data);
    let client = node.connect().await;
    assert_eq!(sums(&client).await, (ACCOUNTS * START, moves));
    let ranges = client.query("SHOW RANGES FROM TABLE accounts", &[]).await.expect("ranges");
    assert_eq!(ranges.len(), 41);
    assert!(ranges.iter().all(|range| range.get::<_, &str>("mode") == "target"));
    client.batch_execute("UPDATE accounts SET balance = balance + 1").await.expect("a write to all ranges");
    assert_eq!(sums(&client).await.0, ACCOUNTS * (START + 1));
}
