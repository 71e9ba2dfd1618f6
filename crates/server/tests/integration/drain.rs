//! Draining a node: transactions may finish, and no client can delay the stop for long.

use std::sync::Arc;
use std::time::Duration;

use storage::fault::{Call, FaultEngine};
use storage::{Engines, MemEngine};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::support::{TestNode, code};

const LONG: Duration = Duration::from_secs(60);
/// Longer than a stop takes, and much shorter than `LONG`.
const SOON: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_finish_and_idle_sessions_end() {
    let test = TestNode::start(LONG).await;
    let (idle, idle_end) = test.connect().await;
    idle.batch_execute("CREATE TABLE t (a int)").await.expect("a table");
    let (busy, busy_end) = test.connect().await;
    busy.batch_execute("BEGIN; INSERT INTO t VALUES (1)").await.expect("a row");
    let addr = test.node.sql_addr.clone();
    let data = test.data.clone();
    let begun = Instant::now();
    let draining = tokio::spawn(test.node.drain(std::future::pending()));
    let told = idle_end.await.expect("not cancelled").expect_err("the session is ended");
    assert_eq!(code(&told), "57P01");
    // The node accepts no new sessions once the listener has stopped.
    while TcpStream::connect(&addr).await.is_ok() {}
    assert!(!draining.is_finished(), "a transaction is open");
    let rows = busy.query("SELECT a FROM t", &[]).await.expect("the transaction continues");
    assert_eq!(rows.len(), 1);
    busy.batch_execute("COMMIT").await.expect("it may finish");
    let told = busy_end.await.expect("not cancelled").expect_err("the session is ended");
    assert_eq!(code(&told), "57P01");
    draining.await.expect("no panic").expect("a clean end");
    assert!(begun.elapsed() < SOON, "{:?}", begun.elapsed());
    // Everything is durable: a crash now loses nothing.
    let whole = data.dump(storage::Space::Mvcc).len();
    data.crash();
    assert_eq!(data.dump(storage::Space::Mvcc).len(), whole);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_that_do_not_finish_in_time_are_ended() {
    let test = TestNode::start(Duration::from_millis(100)).await;
    let (client, end) = test.connect().await;
    client.batch_execute("BEGIN; SELECT 1").await.expect("open");
    let begun = Instant::now();
    test.node.drain(std::future::pending()).await.expect("a clean end");
    assert_eq!(code(&end.await.expect("not cancelled").expect_err("the session is ended")), "57P01");
    assert!(begun.elapsed() < SOON, "{:?}", begun.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hurry_ends_all_sessions_at_once() {
    let test = TestNode::start(LONG).await;
    let (client, end) = test.connect().await;
    client.batch_execute("BEGIN; SELECT 1").await.expect("open");
    let (running, _) = test.connect().await;
    let running = tokio::spawn(async move { running.batch_execute("SELECT pg_sleep(1000)").await });
    let begun = Instant::now();
    test.node.drain(std::future::ready(())).await.expect("a clean end");
    assert_eq!(code(&end.await.expect("not cancelled").expect_err("the session is ended")), "57P01");
    running.await.expect("no panic").expect_err("the session is ended");
    assert!(begun.elapsed() < SOON, "{:?}", begun.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_in_progress_is_acknowledged() {
    let (data, log) = MemEngine::pair();
    let disk = FaultEngine::new(Arc::new(log.clone()));
    let engines = Engines { data: Arc::new(data.clone()), log: Arc::new(disk.clone()) };
    let test = TestNode::start_over(engines, data, log, |_| ()).await;
    let (idle, idle_end) = test.connect().await;
    idle.batch_execute("CREATE TABLE t (a int)").await.expect("a table");
    let (client, _) = test.connect().await;
    let stall = disk.stall(Call::Sync);
    let inserting = tokio::spawn(async move { client.batch_execute("INSERT INTO t VALUES (1)").await });
    // The bound of the clock and the commit hang.
    let stall = tokio::task::spawn_blocking(move || {
        stall.wait_for(2);
        stall
    });
    let stall = stall.await.expect("no panic");
    let draining = tokio::spawn(test.node.drain(std::future::ready(())));
    let told = idle_end.await.expect("not cancelled").expect_err("the session is ended");
    assert_eq!(code(&told), "57P01");
    drop(stall);
    inserting.await.expect("no panic").expect("the commit is acknowledged");
    draining.await.expect("no panic").expect("a clean end");
}

/// A startup packet of protocol 3 for `root`, and a query with a very large result.
fn large_query() -> Vec<u8> {
    let body = b"\0\x03\0\0user\0root\0database\0holdfast\0\0";
    let mut out = (body.len() as u32 + 4).to_be_bytes().to_vec();
    out.extend_from_slice(body);
    let sql = b"SELECT repeat('x', 10000) FROM generate_series(1, 1000000)\0";
    out.push(b'Q');
    out.extend_from_slice(&(sql.len() as u32 + 4).to_be_bytes());
    out.extend_from_slice(sql);
    out
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_that_send_or_read_nothing_do_not_delay_the_stop() {
    let test = TestNode::start(Duration::from_millis(100)).await;
    let _silent = TcpStream::connect(&test.node.sql_addr).await.expect("connected");
    let _silent_http = TcpStream::connect(&test.node.http_addr).await.expect("connected");
    let mut not_reading = TcpStream::connect(&test.node.sql_addr).await.expect("connected");
    not_reading.write_all(&large_query()).await.expect("sent");
    // The first rows have arrived; the client does not read the rest.
    let mut some = vec![0; 64 << 10];
    not_reading.read_exact(&mut some).await.expect("rows");
    let begun = Instant::now();
    test.node.drain(std::future::pending()).await.expect("a clean end");
    assert!(begun.elapsed() < SOON, "{:?}", begun.elapsed());
}
