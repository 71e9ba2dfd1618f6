//! A full disk: writes fail with 53100 at once, reads continue, and nothing is lost when there is free space again.

use std::time::Duration;

use tokio::time::Instant;
use tokio_postgres::Client;

use crate::support::{TestNode, code};

const AT_ONCE: Duration = Duration::from_secs(2);

async fn count(client: &Client) -> i64 {
    client.query_one("SELECT count(*) FROM t", &[]).await.expect("reads continue").get(0)
}

/// Inserts until an INSERT is refused. The first ones may succeed, until the node checks its disk again.
async fn insert_until_refused(client: &Client, next: &mut i32) {
    let begun = Instant::now();
    loop {
        match client.execute("INSERT INTO t VALUES ($1, 'x')", &[next]).await {
            Ok(_) => *next += 1,
            Err(error) => {
                assert_eq!(code(&error), "53100", "{error}");
                assert!(begun.elapsed() < AT_ONCE, "{:?}", begun.elapsed());
                return;
            }
        }
    }
}

async fn insert_until_accepted(client: &Client, next: &mut i32) {
    let begun = Instant::now();
    while let Err(error) = client.execute("INSERT INTO t VALUES ($1, 'x')", &[next]).await {
        assert_eq!(code(&error), "53100", "{error}");
        assert!(begun.elapsed() < AT_ONCE, "there has been free space for {:?}", begun.elapsed());
    }
    *next += 1;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_are_refused_at_once_and_accepted_when_there_is_free_space() {
    let test = TestNode::start(Duration::from_secs(10)).await;
    let (client, _) = test.connect().await;
    client.batch_execute("CREATE TABLE t (a int PRIMARY KEY, b text)").await.expect("a table");
    client.batch_execute("INSERT INTO t SELECT i, 'x' FROM generate_series(1, 100) i").await.expect("rows");
    let mut next = 101;

    test.set_free_space(Some(0), None);
    insert_until_refused(&client, &mut next).await;
    let large = "INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(10001, 16000) i";
    for sql in [
        "UPDATE t SET b = 'y' WHERE a = 1",
        "UPDATE t SET b = 'y'",
        "DELETE FROM t WHERE a < 50",
        "CREATE TABLE u (a int)",
        "BEGIN; INSERT INTO t VALUES (1000, 'x'); UPDATE t SET b = 'z' WHERE a = 2; COMMIT",
        // Too large for one command, so it needs prepares and a record.
        large,
    ] {
        let begun = Instant::now();
        let error = client.batch_execute(sql).await.expect_err(sql);
        assert_eq!(code(&error), "53100", "{sql}: {error}");
        assert!(begun.elapsed() < AT_ONCE, "{sql} took {:?}", begun.elapsed());
        client.batch_execute("ROLLBACK").await.expect("out of a failed transaction");
        assert_eq!(count(&client).await, i64::from(next) - 1, "after {sql}");
    }

    test.set_free_space(None, None);
    insert_until_accepted(&client, &mut next).await;
    client.batch_execute(large).await.expect("there is free space");
    assert_eq!(count(&client).await, i64::from(next) - 1 + 6000);
    drop(client);
    test.node.drain(std::future::pending()).await.expect("a clean end");
}

/// Another program has used up even the reserve: clients get an answer soon, 40003 if the outcome is unknown.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_reserve_no_client_hangs_and_no_acknowledged_row_is_lost() {
    let test = TestNode::start(Duration::from_secs(10)).await;
    let (client, _) = test.connect().await;
    client.batch_execute("CREATE TABLE t (a int PRIMARY KEY, b text)").await.expect("a table");
    let mut clients = Vec::new();
    for _ in 0..8 {
        clients.push(test.connect().await.0);
    }
    let insert = |client: Client, first: i32| async move {
        let mut acknowledged = 0;
        loop {
            let begun = Instant::now();
            let a = first + acknowledged;
            match client.execute("INSERT INTO t VALUES ($1, 'x')", &[&a]).await {
                Ok(_) => acknowledged += 1,
                Err(error) => {
                    let took = begun.elapsed();
                    assert!(took < 2 * AT_ONCE, "{took:?}");
                    return (acknowledged, code(&error).to_owned());
                }
            }
        }
    };
    let running: Vec<_> =
        (0..).zip(clients).map(|(i, client)| tokio::spawn(insert(client, i * 1_000_000))).collect();
    // Wait until the clients are inserting.
    while count(&client).await < 100 {}
    test.set_free_space(Some(0), Some(0));
    let mut acknowledged = 0;
    let mut unknown = 0;
    for client in running {
        let (rows, code) = client.await.expect("a client");
        acknowledged += i64::from(rows);
        match code.as_str() {
            "53100" => {}
            "40003" => unknown += 1,
            other => panic!("{other}"),
        }
    }
    test.set_free_space(None, None);
    let mut next = -1000;
    insert_until_accepted(&client, &mut next).await;
    let there = count(&client).await - 1;
    assert!(
        (acknowledged..=acknowledged + unknown).contains(&there),
        "{there} rows, {acknowledged} acknowledged, {unknown} unknown"
    );
    drop(client);
    test.node.drain(std::future::pending()).await.expect("a clean end");
}
