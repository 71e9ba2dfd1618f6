//! Temporary objects belong to one session: other sessions do not see them, and they are removed with the session.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, NodeId, ProcessId, Span};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use txn::{ScanOptions, TxnOptions};

use crate::support::World;

/// The number of temporary schemas and tables in the catalog, of all sessions.
async fn left(world: &World) -> String {
    let schemas = "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'pg\\_temp\\_%'";
    let tables = "SELECT count(*) FROM pg_class WHERE relpersistence = 't' AND relkind = 'r'";
    world.client().await.one(&format!("SELECT ({schemas}) || ' ' || ({tables})")).await
}

/// The number of rows and index entries in all tables.
async fn stored(world: &World) -> usize {
    let tables = Span::prefix(Key::from(vec![catalog::layout::TABLE_PREFIX]));
    let options = TxnOptions { read_only: true, ..TxnOptions::default() };
    let read = world.node.coordinator.run(options, |txn| {
        let tables = tables.clone();
        Box::pin(async move { txn.scan_all(tables, ScanOptions::default()).await })
    });
    read.await.unwrap().len()
}

#[tokio::test]
async fn sessions_do_not_see_temporary_tables_of_others() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TEMP TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)").await;
    assert_eq!(two.code("SELECT * FROM t").await, "42P01");
    two.rows("CREATE TEMP TABLE t (name text); INSERT INTO t VALUES ('mine')").await;
    assert_eq!(one.one("SELECT count(*) FROM t").await, "2");
    assert_eq!(two.one("SELECT name FROM pg_temp.t").await, "mine");
    let visible = "SELECT count(*) FROM pg_class WHERE relname = 't' AND pg_table_is_visible(oid)";
    assert_eq!(two.one(visible).await, "1");
    let schema = one.one("SELECT pg_my_temp_schema()::regnamespace").await;
    assert_eq!(two.code(&format!("SELECT * FROM {schema}.t")).await, "42P01");
    // A permanent table is hidden only by the session's own temporary table.
    two.rows("CREATE TABLE public.t (shared bool)").await;
    let mut three = world.client().await;
    assert_eq!(three.one("SELECT count(shared) FROM t").await, "0");
    assert_eq!(one.one("SELECT max(id) FROM t").await, "2");
}

#[tokio::test]
async fn temporary_objects_are_removed_with_their_session() {
    let world = World::with(|config| config.garbage_ttl = Duration::ZERO).await;
    let mut client = world.client().await;
    client.rows("CREATE TEMP TABLE t (id serial PRIMARY KEY, v text UNIQUE)").await;
    client.rows("INSERT INTO t (v) SELECT 'v' || g FROM generate_series(1, 100) g").await;
    client.rows("COMMENT ON TABLE t IS 'short-lived'").await;
    client.rows("ANALYZE t").await;
    client.rows("CREATE TEMP VIEW w AS SELECT v FROM t; CREATE TYPE pg_temp.mood AS ENUM ('ok')").await;
    let mut other = world.client().await;
    other.rows("CREATE TEMP TABLE kept (id int); INSERT INTO kept VALUES (7)").await;

    exec::testing::collect_garbage(&world.node).await.unwrap();
    assert_eq!(client.one("SELECT count(*) FROM w").await, "100", "the session has not ended");
    client.session.close().await;
    exec::testing::collect_garbage(&world.node).await.unwrap();
    assert_eq!(left(&world).await, "1 1", "the schema and table of the other session");
    assert_eq!(other.one("SELECT id FROM kept").await, "7");
    other.session.close().await;
    assert_eq!(stored(&world).await, 1, "the row of the other session");
    exec::testing::collect_garbage(&world.node).await.unwrap();
    assert_eq!(left(&world).await, "0 0");
    assert_eq!(stored(&world).await, 0, "no rows are left");
}

#[tokio::test]
async fn a_restarted_node_removes_its_old_temporary_tables() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TEMP TABLE t (id int); CREATE TABLE kept (id int); INSERT INTO t VALUES (1)").await;
    let again = world.beside(NodeId(1), ProcessId(2)).await;
    assert_eq!(left(&again).await, "1 1");
    exec::testing::collect_garbage(&again.node).await.unwrap();
    assert_eq!(left(&again).await, "0 0");
    assert_eq!(again.client().await.one("SELECT count(*) FROM kept").await, "0");
}

#[tokio::test]
async fn other_nodes_remove_temporary_tables_of_a_lost_node() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TEMP TABLE t (id int)").await;
    let other = world.beside(NodeId(2), ProcessId(1)).await;
    let minutes = |n: u64| Duration::from_secs(n * 60);

    world.advance(minutes(50));
    exec::testing::collect_garbage(&world.node).await.unwrap();
    world.advance(minutes(50));
    exec::testing::collect_garbage(&other.node).await.unwrap();
    assert_eq!(left(&other).await, "1 1", "the last heartbeat was 50 minutes ago");
    client.rows("INSERT INTO t VALUES (1)").await;

    world.advance(minutes(20));
    exec::testing::collect_garbage(&other.node).await.unwrap();
    assert_eq!(left(&other).await, "0 0");
}

#[tokio::test]
async fn the_heartbeat_of_an_earlier_run_does_not_make_a_node_lost() {
    let world = World::new().await;
    let mut before = world.client().await;
    before.rows("CREATE TEMP TABLE t (id int)").await;
    exec::testing::collect_garbage(&world.node).await.unwrap();
    let restarted = world.beside(NodeId(1), ProcessId(2)).await;
    let other = world.beside(NodeId(2), ProcessId(1)).await;
    let mut client = restarted.client().await;
    client.rows("CREATE TEMP TABLE u AS SELECT 7").await;
    exec::testing::collect_garbage(&other.node).await.unwrap();
    assert_eq!(client.one("TABLE u").await, "7");
}

/// Temporary tables conflict neither with each other nor with other DDL.
#[tokio::test]
async fn concurrent_transactions_create_temporary_tables() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    let mut three = world.client().await;
    one.rows("BEGIN; CREATE TEMP TABLE a (id int) ON COMMIT DROP; INSERT INTO a VALUES (1)").await;
    two.rows("BEGIN; CREATE TEMP TABLE b (id int); INSERT INTO b VALUES (2)").await;
    three.rows("CREATE TABLE c (id int)").await;
    assert_eq!(one.one("SELECT id FROM a").await, "1");
    assert_eq!(one.code("COMMIT").await, "00000");
    assert_eq!(two.code("COMMIT").await, "00000");
    assert_eq!(one.code("SELECT * FROM a").await, "42P01");
    assert_eq!(two.one("SELECT id FROM b").await, "2");
    assert_eq!(one.one("SELECT count(*) FROM c").await, "0");
    // The catalog has all changes, also on a node that loads it now.
    let again = world.beside(NodeId(2), ProcessId(1)).await;
    assert_eq!(left(&again).await, "2 1", "two schemas, one of them without a table");
    assert_eq!(again.client().await.one("SELECT count(*) FROM c").await, "0");
}

/// Objects that were created before a savepoint still exist after a rollback to it, even if other sessions have
/// changed the catalog.
#[tokio::test]
async fn rollback_to_a_savepoint_keeps_earlier_temporary_tables() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("BEGIN; CREATE TEMP TABLE a (id int); SAVEPOINT s; CREATE TEMP TABLE b (id int)").await;
    two.rows("CREATE TABLE c (id int)").await;
    one.rows("ROLLBACK TO s; INSERT INTO a VALUES (1)").await;
    assert_eq!(one.code("CREATE TEMP TABLE b (name text)").await, "00000");
    assert_eq!(one.code("COMMIT").await, "00000");
    assert_eq!(one.one("SELECT (SELECT count(*) FROM a) + (SELECT count(*) FROM b)").await, "1");
    assert_eq!(one.one("SELECT count(*) FROM c").await, "0");
}

/// The version that all gateways have a read lease on.
fn shared_version(world: &World) -> u64 {
    world.node.catalog.latest().shared_version
}

/// C6, C7
#[tokio::test]
async fn temporary_tables_keep_the_leases_and_plans_of_other_sessions() {
    let world = World::new().await;
    let far = world.beside(NodeId(2), ProcessId(1)).await;
    let mut owner = world.client().await;
    owner.rows("CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (m mood); INSERT INTO t VALUES ('ok')").await;
    let mut readers = [(&world, world.client().await), (&far, far.client().await)];
    let mut plans = async || {
        let mut count = 0;
        for (world, reader) in &mut readers {
            reader.code("PREPARE q AS SELECT count(*) FROM t").await;
            let before = world.node.counters.plans.get();
            assert_eq!(reader.one("EXECUTE q").await, "1");
            count += world.node.counters.plans.get() - before;
        }
        count
    };
    plans().await;
    let (usual, version) = (plans().await, shared_version(&world));
    owner.rows("PREPARE q AS SELECT count(*) FROM t").await;
    for (change, own_rows) in [
        ("CREATE TEMP TABLE t (id serial PRIMARY KEY, m mood)", "0"),
        ("INSERT INTO t (m) VALUES ('ok'), ('ok'); ALTER TABLE t ADD n int DEFAULT 3", "2"),
        ("CREATE INDEX i ON t (n); COMMENT ON INDEX i IS 'mine'; GRANT SELECT ON t TO PUBLIC", "2"),
        ("ANALYZE t", "2"),
        ("CREATE TEMP VIEW v AS TABLE public.t", "2"),
        ("TRUNCATE t", "0"),
        ("DROP TABLE t", "1"),
    ] {
        owner.rows(change).await;
        assert_eq!(owner.one("EXECUTE q").await, own_rows, "{change}");
        far.node.newest_catalog().await.unwrap();
        assert_eq!((plans().await, shared_version(&world)), (usual, version), "{change}");
    }
    owner.session.close().await;
    exec::testing::collect_garbage(&world.node).await.unwrap();
    assert_eq!(left(&world).await, "0 0");
    assert_eq!((plans().await, shared_version(&world)), (usual, version));
    world.client().await.rows("CREATE TEMP TABLE u (); ALTER TABLE t ADD w int").await;
    assert!(plans().await > usual && shared_version(&world) > version);
}

#[tokio::test]
async fn ddl_knows_the_temporary_tables_of_other_nodes() {
    let world = World::new().await;
    let (mut owner, mut far) = (world.client().await, world.distant_client().await);
    far.rows("CREATE TYPE a AS ENUM ('x'); CREATE TYPE b AS ENUM ('x')").await;
    owner.rows("CREATE TEMP TABLE t (n int, a a)").await;
    assert_eq!(far.code("DROP TYPE a").await, "2BP01");
    owner.rows("DROP TABLE t").await;
    far.rows("DROP TYPE a").await;
    far.rows("BEGIN; DROP TYPE b").await;
    owner.rows("CREATE TEMP TABLE u (b b)").await;
    assert_eq!(far.code("COMMIT").await, "40001");
    owner.rows("INSERT INTO u VALUES ('x')").await;
}

/// C7
#[tokio::test]
async fn a_read_of_the_past_has_the_temporary_tables_of_that_time() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TEMP TABLE t AS SELECT 1 AS n").await;
    let then = client.one("SELECT cluster_logical_timestamp()").await;
    world.advance(Duration::from_secs(1));
    client.rows("DROP TABLE t; CREATE TEMP TABLE t AS SELECT 2 AS n").await;
    assert_eq!(client.one(&format!("SELECT n FROM t AS OF SYSTEM TIME {then}")).await, "1");
    assert_eq!(client.one("SELECT n FROM t").await, "2");
}

/// While it has a list, commits go there instead of to their range. The outcome of the first one stays unknown.
struct DelayingSender(range::LocalKv, Arc<Mutex<Option<Vec<Request>>>>);

impl KvSender for DelayingSender {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        if let Request::ReadLease(_) = request {
            // The end of a read lease would stop a late commit too.
            return Box::pin(async { Ok(Response::ReadLease(None)) });
        }
        let mut delayed = self.1.lock();
        let Some(delayed) = delayed.as_mut().filter(|_| matches!(request, Request::Commit(_))) else {
            return self.0.send(request);
        };
        let error = if delayed.is_empty() { KvError::Unknown("no answer".into()) } else { KvError::DiskFull };
        delayed.push(request);
        Box::pin(async { Err(error) })
    }
}

/// C8
#[tokio::test(start_paused = true)]
async fn a_change_with_an_unknown_outcome_is_decided_before_the_next_transaction() {
    for arrives_in_time in [true, false] {
        let delayed = Arc::new(Mutex::new(None));
        let world = World::over(|kv| Arc::new(DelayingSender(kv.clone(), delayed.clone())), |_| {}).await;
        let mut client = world.client().await;
        client.rows("CREATE TEMP TABLE t (n int)").await;
        *delayed.lock() = Some(Vec::new());
        assert_eq!(client.code("ALTER TABLE t RENAME n TO m").await, "40003");
        let commit = delayed.lock().take().unwrap().remove(0);
        if arrives_in_time {
            world.kv.send(commit).await.unwrap();
            client.rows("SELECT m FROM t").await;
        } else {
            client.rows("SELECT n FROM t").await;
            assert!(world.kv.send(commit).await.is_err());
        }
    }
}

#[tokio::test]
async fn a_node_that_is_many_temporary_versions_behind_reads_only_the_changes() {
    let world = World::new().await;
    let mut client = world.client().await;
    let schemas: String = (0..300).map(|n| format!("CREATE SCHEMA s{n};")).collect();
    client.rows(&schemas).await;
    let far = world.gateway(2, 1).await;
    let before = far.newest_catalog().await.unwrap();
    for _ in 0..260 {
        client.rows("CREATE TEMP TABLE t () ON COMMIT DROP").await;
    }
    let after = far.newest_catalog().await.unwrap();
    assert_eq!(after.version, before.version + 260);
    let [old, new] = [before, after].map(|it| it.database_by_id(catalog::system::HOLDFAST).cloned().unwrap());
    assert!(Arc::ptr_eq(&old, &new), "an unchanged descriptor was read again");
}
