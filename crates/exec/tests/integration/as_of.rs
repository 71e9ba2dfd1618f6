//! AS OF SYSTEM TIME, where golden files are not enough: the extended protocol, stored timestamps, and how far back
//! reads can go.

use std::time::Duration;

use base::{Span, Timestamp};
use bytes::Bytes;
use exec::{Completion, Format};
use proto::{GcRequest, KvSender as _, Request};

use crate::support::World;

const MINUTE: Duration = Duration::from_secs(60);

fn text(value: &str) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(value.as_bytes()))
}

#[tokio::test]
async fn a_logical_timestamp_can_be_stored_and_read_at() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)").await;
    // Both reads see the same value of the physical clock.
    let then = client.one("SELECT cluster_logical_timestamp()").await;
    let seen = client.one("SELECT cluster_logical_timestamp() || ' ' || n FROM t").await;
    client.run("UPDATE t SET n = 2").await;
    assert_eq!(client.one(&format!("SELECT n FROM t AS OF SYSTEM TIME {then}")).await, "1");
    assert_eq!(client.one(&format!("SELECT n FROM t AS OF SYSTEM TIME '{then}'")).await, "1");
    let (then, n) = seen.split_once(' ').unwrap();
    assert_eq!(client.one(&format!("SELECT n FROM t AS OF SYSTEM TIME {then}")).await, n);
    client.run(&format!("BEGIN AS OF SYSTEM TIME {then}")).await;
    assert_eq!(client.one("SELECT cluster_logical_timestamp()").await, then);
    assert_eq!(client.one(&format!("SELECT n FROM t AS OF SYSTEM TIME {then}")).await, "1");
    assert_eq!(client.code("SELECT n FROM t AS OF SYSTEM TIME '-1s'").await, "42601");
}

/// An uncertain version moved the snapshot in the middle of a query, whose first rows then had an older timestamp.
#[tokio::test]
async fn all_rows_of_a_query_have_the_same_logical_timestamp() {
    let world = World::new().await;
    let mut reader = world.client().await;
    let mut writer = world.client().await;
    writer.run("CREATE TABLE t (n int); CREATE TABLE u (n int); INSERT INTO t VALUES (1)").await;
    reader.run("BEGIN").await;
    assert_eq!(reader.one("SELECT n FROM t").await, "1");
    // This write is within the reader's uncertainty interval.
    writer.run("INSERT INTO u VALUES (2)").await;
    let rows =
        "SELECT cluster_logical_timestamp() AS ts FROM t UNION ALL SELECT cluster_logical_timestamp() FROM u";
    let counts = format!("SELECT count(*) || ' ' || count(DISTINCT ts) FROM ({rows}) s");
    assert_eq!(reader.one(&counts).await, "2 1");
}

#[tokio::test]
async fn a_prepared_statement_evaluates_system_time_each_time() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)").await;
    world.advance(MINUTE);
    client.run("UPDATE t SET n = 2").await;
    world.advance(MINUTE);
    client.run("UPDATE t SET n = 3; ALTER TABLE t ADD m int").await;
    world.advance(Duration::from_millis(1));
    let (session, sink) = (&mut client.session, &mut client.sink);
    session.parse("ago", "SELECT * FROM t AS OF SYSTEM TIME '-30s' WHERE id = $1", &[]).await.unwrap();
    // The columns that the table had at that time.
    let (params, fields) = session.describe_statement("ago").await.unwrap();
    assert_eq!((params, fields.unwrap().len()), (vec![datum::Type::Int4], 2));
    session.sync(sink).await.unwrap();
    session.parse("at", "SELECT n FROM t AS OF SYSTEM TIME $2 WHERE id = $1", &[]).await.unwrap();
    let (params, _) = session.describe_statement("at").await.unwrap();
    assert_eq!(params, vec![datum::Type::Int4, datum::Type::Text]);
    session.sync(sink).await.unwrap();
    let mut shown = Vec::new();
    for (statement, params) in [
        ("ago", vec![text("1")]),
        ("at", vec![text("1"), text("-90s")]),
        ("at", vec![text("1"), text("-30s")]),
        ("at", vec![text("1"), text("-1us")]),
    ] {
        sink.kept.clear();
        session.bind("", statement, &params, &[], &[Format::Text]).await.unwrap();
        let done = session.execute("", 0, true, sink).await.unwrap();
        assert_eq!(done, Completion::Done("SELECT 1".into()));
        session.sync(sink).await.unwrap();
        shown.push(sink.kept[0].iter().flatten().cloned().collect::<Vec<_>>().join(" "));
    }
    assert_eq!(shown, ["1 2", "1", "2", "3"]);
    // The statement was described with three columns, so it must not return two.
    let (session, sink) = (&mut client.session, &mut client.sink);
    session.parse("all", "SELECT * FROM t AS OF SYSTEM TIME $1", &[]).await.unwrap();
    for _ in 0..2 {
        session.bind("", "all", &[text("-90s")], &[], &[]).await.unwrap();
        let refused = session.execute("", 0, true, sink).await;
        assert_eq!(refused.map_err(|error| error.code()), Err("0A000"));
    }
    world.advance(MINUTE);
    assert_eq!(client.one("EXECUTE ago(1)").await, "1");
}

#[tokio::test]
async fn a_portal_as_of_system_time_can_be_suspended() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 2500)").await;
    world.advance(MINUTE);
    let (session, sink) = (&mut client.session, &mut client.sink);
    session.parse("past", "SELECT id FROM t AS OF SYSTEM TIME '-1s' ORDER BY id", &[]).await.unwrap();
    session.bind("past", "past", &[], &[], &[]).await.unwrap();
    sink.kept.clear();
    assert_eq!(session.execute("past", 1000, false, sink).await.unwrap(), Completion::Suspended);
    session.parse("", "DELETE FROM t", &[]).await.unwrap();
    session.bind("", "", &[], &[], &[]).await.unwrap();
    session.execute("", 0, false, sink).await.unwrap();
    let done = session.execute("past", 0, false, sink).await.unwrap();
    assert_eq!((done, sink.kept.len()), (Completion::Done("SELECT 1500".into()), 2500));
    session.sync(sink).await.unwrap();
    assert_eq!(client.one("SELECT count(*) FROM t").await, "0");
}

#[tokio::test]
async fn reading_removed_rows_is_an_error() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)").await;
    client.run("INSERT INTO t VALUES (1); INSERT INTO u VALUES (1)").await;
    world.advance(MINUTE);
    client.run("DROP TABLE t; TRUNCATE u").await;
    for table in ["t", "u"] {
        let query = format!("SELECT count(*) FROM {table} AS OF SYSTEM TIME '-30s'");
        assert_eq!(client.one(&query).await, "1");
    }
    world.advance(world.node.config.garbage_ttl + MINUTE);
    exec::testing::collect_garbage(&world.node).await.unwrap();
    for table in ["t", "u"] {
        let query = format!("SELECT count(*) FROM {table} AS OF SYSTEM TIME '-690s'");
        assert_eq!(client.code(&query).await, "72000", "{table}");
    }
    assert_eq!(client.one("SELECT count(*) FROM u AS OF SYSTEM TIME '-30s'").await, "0");
}

/// A transaction that is older than the rows that are kept.
#[tokio::test]
async fn rows_that_are_gone_are_not_missed_silently() {
    let world = World::with(|config| config.commit_max = MINUTE).await;
    let (mut old, mut other) = (world.client().await, world.distant_client().await);
    old.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)").await;
    old.run("BEGIN").await;
    assert_eq!(old.one("SELECT count(*) FROM t").await, "1");
    other.run("TRUNCATE t").await;
    world.advance(MINUTE * 60);
    exec::testing::collect_garbage(&world.node).await.unwrap();
    assert_eq!(old.code("SELECT count(*) FROM t").await, "72000");
}

/// An error AS OF SYSTEM TIME leaves the session and its own transaction unchanged.
#[tokio::test]
async fn an_error_as_of_system_time_leaves_the_session_unchanged() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.run("CREATE TABLE t (id int PRIMARY KEY)").await;
    world.advance(MINUTE);
    let said = client
        .run("INSERT INTO t VALUES (1); SELECT count(*) FROM t AS OF SYSTEM TIME '-1s'; INSERT INTO t VALUES (2)")
        .await;
    assert_eq!(said, "INSERT 0 1\ncount\n0\n(1 row)\nINSERT 0 1\n");
    assert_eq!(client.code("SELECT 1 / id FROM t AS OF SYSTEM TIME '-1h'").await, "42P01");
    assert_eq!(client.code("SELECT 1 / count(*) FROM t AS OF SYSTEM TIME '-1s'").await, "22012");
    assert_eq!(client.one("SELECT count(*) FROM t").await, "2");
    assert_eq!(client.one("SHOW transaction_read_only").await, "off");
}

#[tokio::test]
async fn a_read_below_the_gc_threshold_reports_the_threshold() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.run("CREATE TABLE t (id int PRIMARY KEY)").await;
    world.advance(60 * MINUTE);
    let threshold = Timestamp::new(1_700_000_060_000_000_000, 0);
    let collect = Request::Gc(GcRequest { span: Span::all(), threshold });
    world.kv.send(collect).await.unwrap();
    let said = client.run("SELECT * FROM t AS OF SYSTEM TIME '2023-11-14 22:14:19+00'").await;
    let told = "ERROR:  72000: snapshot too old\nDETAIL:  Versions from before 2023-11-14 22:14:20+00 have been removed.\n";
    assert!(said.starts_with(told), "{said}");
    assert_eq!(client.one("SELECT count(*) FROM t AS OF SYSTEM TIME '2023-11-14 22:14:20+00'").await, "0");
}

#[tokio::test]
async fn transactions_share_an_exported_snapshot() {
    let world = World::new().await;
    let (mut leader, mut worker) = (world.client().await, world.client().await);
    worker.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)").await;
    leader.run("BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY").await;
    let name = leader.one("SELECT pg_export_snapshot()").await;
    // This write is within the leader's uncertainty interval.
    worker.run("UPDATE t SET n = 2; ALTER TABLE t ADD m int").await;
    let import = format!("SET TRANSACTION SNAPSHOT '{name}'");
    worker.run("BEGIN ISOLATION LEVEL REPEATABLE READ").await;
    worker.run(&import).await;
    for client in [&mut leader, &mut worker] {
        client.run("LOCK TABLE t IN ACCESS SHARE MODE NOWAIT").await;
        assert_eq!(client.one("SELECT t::text FROM t").await, "(1,1)");
        assert_eq!(client.one("SELECT pg_export_snapshot()").await, name);
        assert_eq!(client.code("DELETE FROM t").await, "25006");
        client.run("ROLLBACK").await;
        assert_eq!(client.one("SELECT t::text FROM t").await, "(1,2,)");
    }
    for (before, statement, code) in [
        ("BEGIN; SELECT 1", import.as_str(), "25001"),
        ("BEGIN", "SET TRANSACTION SNAPSHOT '00000003-0000001B-1'", "22023"),
        ("BEGIN", "SET TRANSACTION SNAPSHOT 'FFFFFFFFFFFFFFFF-00000000-1'", "22023"),
    ] {
        worker.run(before).await;
        assert_eq!(worker.code(statement).await, code, "{before}; {statement}");
        worker.run("ROLLBACK").await;
    }
}
