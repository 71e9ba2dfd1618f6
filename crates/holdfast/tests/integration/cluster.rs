//! Clusters of three real nodes: restarts, failures, and nodes that join.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio_postgres::{AsyncMessage, Client, NoTls};

use crate::support::Cluster;

/// Repeats a statement at all reachable nodes until it succeeds. Returns how long that took.
async fn persist(cluster: &Cluster, sql: &str, within: Duration) -> Duration {
    let begun = Instant::now();
    let mut last = None;
    loop {
        for client in cluster.reachable().await {
            match client.batch_execute(sql).await {
                Ok(()) => return begun.elapsed(),
                Err(error) => last = Some(error),
            }
        }
        assert!(begun.elapsed() < within, "`{sql}` does not succeed: {last:?}");
        tokio::task::yield_now().await;
    }
}

async fn one(client: &Client, sql: &str) -> i64 {
    client.query_one(sql, &[]).await.unwrap_or_else(|e| panic!("{sql}: {e}")).get(0)
}

async fn code(client: &Client, sql: &str) -> String {
    let error = client.batch_execute(sql).await.expect_err("the statement fails");
    error.code().map_or_else(|| error.to_string(), |code| code.code().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_are_one_database() {
    let cluster = Cluster::start(3);
    let mut clients = Vec::new();
    for node in 0..3 {
        clients.push(cluster.connect(node).await);
    }
    clients[0].batch_execute("CREATE TABLE t (id int PRIMARY KEY, n int8 NOT NULL)").await.expect("a table");
    // A change at one node is visible at the others at once: data, tables, columns.
    clients[1].batch_execute("INSERT INTO t SELECT i, i FROM generate_series(1, 100) i").await.expect("rows");
    assert_eq!(one(&clients[2], "SELECT sum(n)::int8 FROM t").await, 5050);
    clients[0].batch_execute("ALTER TABLE t SPLIT AT VALUES (30), (60)").await.expect("split");
    clients[2].batch_execute("ALTER TABLE t ADD COLUMN m int8 DEFAULT 7").await.expect("a column");
    assert_eq!(one(&clients[1], "SELECT sum(m)::int8 FROM t").await, 700);
    for (node, client) in clients.iter().enumerate() {
        for i in 0..20 {
            let id = (node * 31 + i * 7) % 100 + 1;
            let sql = format!("UPDATE t SET n = n + 1 WHERE id = {id}");
            client.batch_execute(&sql).await.expect("an update");
            let both = format!("UPDATE t SET n = n + 1 WHERE id IN ({id}, {})", id % 100 + 1);
            client.batch_execute(&both).await.expect("an update in one or two ranges");
        }
    }
    for client in &clients {
        assert_eq!(one(client, "SELECT sum(n)::int8 FROM t").await, 5050 + 3 * 20 * 3);
    }
    let ranges = clients[1].query("SHOW RANGES FROM TABLE t", &[]).await.expect("ranges");
    assert!(ranges.len() >= 3);
    for range in ranges {
        let (replicas, mode): (String, String) = (range.get("replicas"), range.get("mode"));
        assert_eq!((replicas.as_str(), mode.as_str()), ("{1,2,3}", "target"));
    }
}

/// A transaction that has only read keeps its snapshot while other transactions write, also if the leaseholder is
/// remote.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_reads_return_the_same_rows_at_every_node() {
    let cluster = Cluster::start(3);
    let writer = cluster.connect(0).await;
    let table = "CREATE TABLE t (id int PRIMARY KEY, n int8 NOT NULL); INSERT INTO t VALUES (1, 0)";
    writer.batch_execute(table).await.expect("a table");
    for node in 0..3 {
        let reader = cluster.connect(node).await;
        let sum = "SELECT sum(n)::int8 FROM t";
        let read_twice = async || {
            reader.batch_execute("BEGIN").await?;
            let first: i64 = reader.query_one(sum, &[]).await?.get(0);
            writer.batch_execute("UPDATE t SET n = n + 1").await?;
            let second: i64 = reader.query_one(sum, &[]).await?.get(0);
            reader.batch_execute("COMMIT").await?;
            assert_eq!(first, second);
            Ok::<_, tokio_postgres::Error>(())
        };
        // A new leaseholder does not know whether earlier writes are uncertain, so a read may fail. On a busy machine
        // the leaseholder may change during the test.
        let (begun, mut in_a_row) = (Instant::now(), 0);
        while in_a_row < 50 {
            let Err(error) = read_twice().await else {
                in_a_row += 1;
                continue;
            };
            assert!(begun.elapsed() < Duration::from_secs(10), "at node {node}: {error:?}");
            reader.batch_execute("ROLLBACK").await.expect("rolled back");
            in_a_row = 0;
        }
    }
}

/// A load balancer may send a cancel request to any node, and operators may be connected to any node.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn signals_reach_sessions_of_other_nodes() {
    let cluster = Cluster::start(3);
    let (sleeper, other) = (cluster.connect(0).await, cluster.connect(1).await);
    let pid: i32 = sleeper.query_one("SELECT pg_backend_pid()", &[]).await.expect("a number").get(0);
    let addr = cluster.sql_addrs().lock().expect("no panic")[2].clone();
    let cancel = async {
        // A cancel request does nothing if the statement has not started yet, so repeat it.
        loop {
            let stream = tokio::net::TcpStream::connect(&addr).await.expect("it listens");
            sleeper.cancel_token().cancel_query_raw(stream, NoTls).await.expect("sent");
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        code = code(&sleeper, "SELECT pg_sleep(60)") => assert_eq!(code, "57014"),
        () = cancel => {}
    }
    let seen = "SELECT query FROM pg_stat_activity WHERE pid = $1";
    assert_eq!(
        other.query_one(seen, &[&pid]).await.expect("the session is listed").get::<_, &str>(0),
        "SELECT pg_sleep(60)"
    );
    let terminate = format!("SELECT pg_terminate_backend({pid})");
    let found: bool = other.query_one(&terminate, &[]).await.expect("an answer").get(0);
    assert!(found);
    let ended = async { while sleeper.simple_query("SELECT 1").await.is_ok() {} };
    tokio::time::timeout(Duration::from_secs(10), ended).await.expect("the session ends");
    let found: bool = other.query_one(&terminate, &[]).await.expect("an answer").get(0);
    assert!(!found, "the session has ended");
    assert!(other.query(seen, &[&pid]).await.expect("a list").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn notifications_reach_listeners_at_other_nodes() {
    let mut cluster = Cluster::start(3);
    let url = format!("postgres://root@{}/holdfast", cluster.sql_addrs().lock().expect("no panic")[0]);
    let (listener, mut connection) = tokio_postgres::connect(&url, NoTls).await.expect("a connection");
    let (sender, mut received) = tokio::sync::mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Some(Ok(message)) = std::future::poll_fn(|context| connection.poll_message(context)).await {
            if let AsyncMessage::Notification(message) = message {
                sender.send((message.process_id(), message.payload().to_owned())).expect("the test runs");
            }
        }
    });
    listener.batch_execute("LISTEN c").await.expect("it listens");
    for (node, word) in [(1, "one"), (2, "two"), (1, "three")] {
        if word == "three" {
            // NT4: after a clean stop the listener stays, and the node can notify as before. A crash would end it.
            cluster.drain(node);
            cluster.restart(node);
        }
        let client = cluster.connect(node).await;
        let pid: i32 = client.query_one("SELECT pg_backend_pid()", &[]).await.expect("a number").get(0);
        let notify = format!(
            "BEGIN; NOTIFY c, 'never'; ROLLBACK; BEGIN; NOTIFY c, '{word}'; SELECT pg_notify('c', '{word}!'); COMMIT"
        );
        client.batch_execute(&notify).await.expect("notified");
        for word in [word.to_owned(), format!("{word}!")] {
            assert_eq!(received.recv().await, Some((pid, word)));
        }
    }
}

/// A transaction has changed a row and read it. Before it commits, the leaseholder of the row moves to another node.
/// The transaction must not fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transaction_keeps_its_rows_while_their_leaseholder_is_restarted() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
        .await
        .expect("a table");
    let leaseholder =
        client.query_one("SHOW RANGES FROM TABLE t", &[]).await.expect("a range").get("leaseholder");
    let draining = cluster.find(leaseholder);
    let (one, two) = (cluster.connect((draining + 1) % 3).await, cluster.connect((draining + 2) % 3).await);
    drop(client);
    one.batch_execute("BEGIN").await.expect("begun");
    assert_eq!(self::one(&one, "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n::bigint").await, 1);
    let waiting = tokio::spawn(async move {
        self::one(&two, "UPDATE t SET n = n * 10 WHERE id = 1 RETURNING n::bigint").await
    });
    cluster.drain(draining);
    assert_eq!(self::one(&one, "SELECT n::bigint FROM t").await, 1);
    one.batch_execute("COMMIT").await.expect("no conflict");
    assert_eq!(waiting.await.expect("no panic"), 10);
}

/// Two transactions lock two rows in opposite order, and the rows have their leaseholders on different nodes. One
/// transaction is aborted and replayed, without an error for its client.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deadlock_over_several_nodes_is_resolved() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client
        .batch_execute(
            "CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0);
             INSERT INTO t SELECT generate_series(0, 49);
             ALTER TABLE t SPLIT AT VALUES (10), (20), (30), (40)",
        )
        .await
        .expect("a table");
    let leaseholders = "SHOW RANGES FROM TABLE t";
    let leaders = |rows: Vec<tokio_postgres::Row>| -> Vec<Option<i64>> {
        rows.iter().rev().take(4).map(|row| row.get("leaseholder")).collect()
    };
    let now = leaders(client.query(leaseholders, &[]).await.expect("ranges"));
    drop(client);
    // One node leads all ranges. Drain it, so that the other nodes share them.
    let old = now[0].expect("a leaseholder");
    let node = cluster.find(old);
    cluster.drain(node);
    cluster.restart(node);
    let (a, b) = (cluster.connect(0).await, cluster.connect(1).await);
    let now = leaders(a.query(leaseholders, &[]).await.expect("ranges"));
    let other = now.iter().position(|leader| *leader != now[0]).expect("two leaseholders");
    // The last range has the rows from 40 on.
    let (x, y) = (45, 45 - 10 * other as i32);
    let lock = |id: i32| format!("SELECT 1 FROM t WHERE id = {id} FOR UPDATE");
    a.batch_execute(&format!("BEGIN; {}", lock(x))).await.expect("locked");
    b.batch_execute(&format!("BEGIN; {}", lock(y))).await.expect("locked");
    let update = |client: Client, id: i32| async move {
        client.batch_execute(&format!("UPDATE t SET n = n + 1 WHERE id = {id}")).await?;
        client.batch_execute("COMMIT").await
    };
    let both = async { tokio::join!(update(a, y), update(b, x)) };
    let (first, second) =
        tokio::time::timeout(Duration::from_secs(20), both).await.expect("the deadlock is resolved");
    first.and(second).expect("no error for either client");
}

/// Drains and restarts each node while clients write. No statement fails, if clients reconnect when their node has
/// ended their session.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_fails_no_statement() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client
        .batch_execute(
            "CREATE TABLE t (id int PRIMARY KEY, n int8 NOT NULL);
             INSERT INTO t SELECT i, 0 FROM generate_series(0, 9) i;
             ALTER TABLE t SPLIT AT VALUES (5)",
        )
        .await
        .expect("a table");
    drop(client);
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = Vec::new();
    for id in 0..4 {
        let (stop, addrs) = (stop.clone(), cluster.sql_addrs());
        writers.push(tokio::spawn(async move {
            let (mut done, mut longest, mut at) = (0, Duration::ZERO, id as usize);
            while !stop.load(Ordering::Relaxed) {
                let url = format!("postgres://root@{}/holdfast", addrs.lock().expect("no panic")[at % 3]);
                at += 1;
                let Ok((client, connection)) = tokio_postgres::connect(&url, NoTls).await else { continue };
                let connection = tokio::spawn(connection);
                let statement = format!("UPDATE t SET n = n + 1 WHERE id IN ({id}, {})", 9 - id);
                while !stop.load(Ordering::Relaxed) {
                    let begun = Instant::now();
                    match client.batch_execute(&statement).await {
                        Ok(()) => done += 1,
                        // The node has ended the session between two statements, so this one was not executed.
                        Err(error) if error.is_closed() => break,
                        Err(error) if error.code().is_some_and(|code| code.code() == "57P01") => break,
                        Err(error) => panic!("{error:?}"),
                    }
                    longest = longest.max(begun.elapsed());
                }
                drop(client);
                let _ended = connection.await;
            }
            (done, longest)
        }));
    }
    for node in 0..3 {
        cluster.drain(node);
        cluster.restart(node);
    }
    stop.store(true, Ordering::Relaxed);
    let (mut total, mut longest) = (0, Duration::ZERO);
    for writer in writers {
        let (done, took) = writer.await.expect("no statement fails");
        total += done;
        longest = longest.max(took);
    }
    let client = cluster.connect(0).await;
    assert_eq!(one(&client, "SELECT sum(n)::int8 FROM t").await, 2 * total);
    eprintln!("{total} updates, the longest took {longest:?}");
    assert!(longest < Duration::from_secs(8), "{longest:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_acknowledged_write_is_lost_when_nodes_are_killed() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client
        .batch_execute("CREATE TABLE t (n int8 NOT NULL); INSERT INTO t VALUES (0)")
        .await
        .expect("a table");
    let mut acknowledged = 0;
    let mut longest = Duration::ZERO;
    for round in 0..3 {
        for _ in 0..5 {
            persist(&cluster, "UPDATE t SET n = n + 1", Duration::from_secs(30)).await;
            acknowledged += 1;
        }
        cluster.kill(round);
        // If it was the leaseholder, another node takes over soon.
        let gap = persist(&cluster, "UPDATE t SET n = n + 1", Duration::from_secs(30)).await;
        acknowledged += 1;
        longest = longest.max(gap);
        cluster.restart(round);
    }
    assert!(longest < Duration::from_secs(10), "{longest:?}");
    // Kill all nodes at once.
    (0..3).for_each(|node| cluster.kill(node));
    cluster.restart_all();
    for node in 0..3 {
        let client = cluster.connect(node).await;
        let n = one(&client, "SELECT n FROM t").await;
        // An increment whose answer was lost with its node may have been committed too.
        assert!((acknowledged..acknowledged + 4).contains(&n), "{n}, but {acknowledged} were acknowledged");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_statements_fail_until_a_node_is_back() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(2).await;
    client.batch_execute("CREATE TABLE t (n int8); INSERT INTO t VALUES (1)").await.expect("a table");
    let past = "SELECT count(*) FROM t AS OF SYSTEM TIME with_max_staleness('1 hour')";
    let readable = async { while client.query_one(past, &[]).await.is_err() {} };
    tokio::time::timeout(Duration::from_secs(10), readable)
        .await
        .expect("the table can soon be read in the past");
    let away = [cluster.id(0), cluster.id(1)];
    cluster.kill(0);
    cluster.kill(1);
    // The remaining node may be the leaseholder, and can then read until its lease expires.
    let refused = async { while client.simple_query("SELECT * FROM t").await.is_ok() {} };
    tokio::time::timeout(Duration::from_secs(10), refused).await.expect("no reads without a quorum");
    for sql in ["SELECT * FROM t", "INSERT INTO t VALUES (2)"] {
        let begun = Instant::now();
        let refused = code(&client, sql).await;
        assert!(["57P03", "40003"].contains(&refused.as_str()), "{sql}: {refused}");
        assert!(begun.elapsed() < Duration::from_secs(8), "{sql}: {:?}", begun.elapsed());
    }
    let refused = client.batch_execute("SELECT * FROM t").await.expect_err("no quorum");
    let refused = refused.as_db_error().expect("an answer");
    assert_eq!(refused.code().code(), "57P03");
    let named: Vec<i64> =
        refused.message().split(|c: char| !c.is_ascii_digit()).filter_map(|id| id.parse().ok()).collect();
    let names_all = refused.message().contains("range ") && away.iter().all(|id| named.contains(id));
    assert!(names_all, "{}", refused.message());
    assert!(refused.hint().is_some_and(|hint| hint.contains("holdfast node ls")), "{refused:?}");
    // New clients can still connect and read the past.
    assert_eq!(one(&cluster.connect(2).await, past).await, 1);
    cluster.restart(0);
    persist(&cluster, "INSERT INTO t VALUES (3)", Duration::from_secs(30)).await;
    assert!(one(&client, "SELECT count(*) FROM t WHERE n <> 2").await >= 2);
}

/// A leader loses its followers while clients write. Raft never reports the outcome of pending proposals, so the node
/// must answer by itself.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_do_not_hang_when_a_leader_loses_its_followers() {
    let cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY, n int8); INSERT INTO t SELECT i, 0 FROM generate_series(1, 4) i")
        .await
        .expect("a table");
    let led = client.query_one("SHOW RANGES", &[]).await.expect("a range");
    let leader = cluster.find(led.get("leaseholder"));
    let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
    let mut writers = Vec::new();
    let (started, mut starting) = tokio::sync::mpsc::channel(4);
    for id in 1..=4 {
        let client = cluster.connect(leader).await;
        let write = format!("UPDATE t SET n = n + 1 WHERE id = {id}");
        let started = started.clone();
        writers.push(tokio::spawn(async move {
            client.simple_query(&write).await.expect("an update");
            started.send(()).await.expect("the test runs");
            loop {
                let begun = Instant::now();
                if let Err(error) = client.simple_query(&write).await {
                    return (error.code().map(|code| code.code().to_owned()), begun.elapsed());
                }
            }
        }));
    }
    for _ in 0..4 {
        starting.recv().await.expect("all write");
    }
    others.iter().for_each(|node| cluster.signal(*node, libc::SIGSTOP));
    for writer in writers {
        let (code, took) = writer.await.expect("no panic");
        assert!(matches!(code.as_deref(), Some("57P03" | "40003")), "{code:?}");
        assert!(took < Duration::from_secs(5), "{code:?} after {took:?}");
    }
    let client = cluster.connect(leader).await;
    assert_eq!(code(&client, "SELECT sum(n) FROM t").await, "57P03");
    let ranges = client.query("SHOW RANGES", &[]).await.expect("ranges can be listed");
    assert!(ranges.iter().all(|range| range.get::<_, String>("mode") == "floor"));
    others.iter().for_each(|node| cluster.signal(*node, libc::SIGCONT));
    persist(&cluster, "UPDATE t SET n = 0", Duration::from_secs(30)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_may_return_with_new_addresses_or_empty_disks() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client.batch_execute("CREATE TABLE t (n int8); INSERT INTO t VALUES (1)").await.expect("a table");
    // All at once, so that no node knows the address of another.
    (0..3).for_each(|node| cluster.kill(node));
    cluster.relocate();
    cluster.restart_all();
    assert_eq!(one(&cluster.connect(1).await, "SELECT n FROM t").await, 1);
    // A node that has lost its disk joins as a new node, which replaces the old one.
    cluster.kill(2);
    cluster.wipe(2);
    cluster.restart(2);
    let (client, id) = (cluster.connect(2).await, cluster.id(2).to_string());
    let whole = async {
        loop {
            let ranges = client.query("SHOW RANGES", &[]).await.expect("ranges");
            let whole = |range: &tokio_postgres::Row| {
                range.get::<_, String>("replicas").contains(&id) && range.get::<_, String>("mode") == "target"
            };
            if ranges.iter().all(whole) {
                return;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), whole).await.expect("it has a replica of each range");
    drop(client);
    let listed = cluster.node_ls(0);
    assert_eq!(listed.lines().filter(|line| line.contains("live")).count(), 3, "{listed}");
    // So another node can stop now.
    cluster.drain_by_command(0);
    persist(&cluster, "UPDATE t SET n = 2", Duration::from_secs(30)).await;
    assert_eq!(one(&cluster.connect(2).await, "SELECT n FROM t").await, 2);
}

/// Waits until all replicas of every range are up to date.
async fn whole(client: &Client) {
    let whole = async {
        loop {
            let ranges = client.query("SHOW RANGES", &[]).await.expect("ranges");
            if ranges.iter().all(|range| range.get::<_, String>("mode") == "target") {
                return;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), whole).await.expect("all ranges have the mode target");
}

/// An old copy of a data directory lacks log entries that the node has acknowledged since then.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_an_old_copy_of_its_data_is_rebuilt() {
    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client.batch_execute("CREATE TABLE t (n int8); INSERT INTO t VALUES (0)").await.expect("a table");
    let led = client.query_one("SHOW RANGES", &[]).await.expect("a range");
    let leader = cluster.find(led.get("leaseholder"));
    let [old, other] = [(leader + 1) % 3, (leader + 2) % 3];
    let client = cluster.connect(leader).await;
    cluster.drain(old);
    let copy = cluster.copy(old);
    cluster.restart(old);
    whole(&client).await;
    for n in 1..=20 {
        client.batch_execute(&format!("INSERT INTO t VALUES ({n})")).await.expect("a row");
    }
    cluster.kill(old);
    cluster.restore(old, &copy);
    cluster.restart(old);
    // The node is not ready until it has deleted its replicas, so that they can be rebuilt.
    let rebuilt = async {
        while !cluster.is_ready(old) {
            tokio::task::yield_now().await
        }
    };
    tokio::time::timeout(Duration::from_secs(60), rebuilt).await.expect("it is rebuilt");
    whole(&client).await;
    cluster.kill(other);
    persist(&cluster, "INSERT INTO t VALUES (21)", Duration::from_secs(30)).await;
    assert_eq!(one(&cluster.connect(old).await, "SELECT count(DISTINCT n) FROM t").await, 22);
}

/// The id of a run is the time of its start, and the other nodes refuse an id below the last one that they know.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_from_before_a_run_with_a_fast_clock_is_accepted() {
    use storage::Engine as _;
    use storage::keys::{NodeState, node_state_key};

    let mut cluster = Cluster::start(3);
    let client = cluster.connect(0).await;
    client.batch_execute("CREATE TABLE t (n int8); INSERT INTO t VALUES (0)").await.expect("a table");
    cluster.drain(2);
    let copy = cluster.copy(2);
    // As after a start in the year 2200.
    let (mut batch, last_run) = (storage::WriteBatch::new(), 7_258_118_400_000_u64);
    batch.put(
        storage::Space::Log,
        &node_state_key(NodeState::Starts),
        &[&[1][..], &last_run.to_be_bytes()].concat(),
    );
    let engines = storage_rocks::open(&cluster.dir(2).join("engine"), &Default::default()).expect("engines");
    engines.log.write_synced(&batch).expect("a write");
    drop(engines);
    cluster.restart(2);
    whole(&client).await;
    cluster.kill(2);
    cluster.restore(2, &copy);
    cluster.restart(2);
    persist(&cluster, "INSERT INTO t VALUES (1)", Duration::from_secs(30)).await;
    assert_eq!(one(&cluster.connect(2).await, "SELECT count(DISTINCT n) FROM t").await, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_of_one_grows_to_three() {
    let mut cluster = Cluster::start(1);
    let client = cluster.connect(0).await;
    client
        .batch_execute(
            "CREATE TABLE t (id int PRIMARY KEY, s text);
             INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 3000) i;
             ALTER TABLE t SPLIT AT VALUES (1000)",
        )
        .await
        .expect("a table");
    cluster.join();
    cluster.join();
    let whole = async {
        loop {
            let ranges = client.query("SHOW RANGES", &[]).await.expect("ranges");
            if ranges.iter().all(|range| range.get::<_, String>("replicas") == "{1,2,3}") {
                return;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), whole).await.expect("three replicas of each");
    drop(client);
    // The cluster no longer needs the first node.
    cluster.kill(0);
    persist(&cluster, "UPDATE t SET s = 'y' WHERE id = 7", Duration::from_secs(30)).await;
    let client = cluster.connect(2).await;
    assert_eq!(one(&client, "SELECT count(*) FROM t WHERE s <> 'y'").await, 2999);
}
