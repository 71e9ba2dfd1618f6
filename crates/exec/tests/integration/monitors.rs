//! What monitors of PostgreSQL ask: the start of transactions, locks, and the counters of blocks.

use std::time::Duration;

use crate::support::World;

#[tokio::test]
async fn a_transaction_starts_with_its_first_statement() {
    let world = World::new().await;
    let (mut client, mut watcher) = (world.client().await, world.client().await);
    let own = "SELECT concat_ws(' ', xact_start = now(), xact_start = query_start) FROM pg_stat_activity
        WHERE pid = pg_backend_pid()";
    let pid = client.session.shared().pid;
    let open = format!(
        "SELECT concat_ws(' ', xact_start IS NOT NULL, (SELECT count(*) FROM pg_locks l WHERE l.pid = a.pid))
        FROM pg_stat_activity a WHERE pid = {pid}"
    );
    assert_eq!(client.one(own).await, "t t");
    assert_eq!(watcher.one(&open).await, "f 0");
    client.rows("BEGIN").await;
    world.advance(Duration::from_secs(1));
    assert_eq!(client.one(own).await, "t f");
    assert_eq!(watcher.one(&open).await, "t 1");
    assert_eq!(client.code("SELECT 1 / 0").await, "22012");
    assert_eq!(watcher.one(&open).await, "f 0");
}

#[tokio::test]
async fn a_query_sees_its_own_locks_and_its_fingerprint() {
    let world = World::new().await;
    let mut client = world.client().await;
    let locks = "SELECT string_agg(concat_ws(' ', locktype, datname = current_database(), relation::regclass, mode,
        virtualxid = virtualtransaction), '; ' ORDER BY locktype)
        FROM pg_locks l LEFT JOIN pg_database d ON d.oid = l.database WHERE pid = pg_backend_pid() AND granted";
    assert_eq!(client.one(locks).await, "relation t pg_locks AccessShareLock; virtualxid ExclusiveLock t");
    let id = client.one("SELECT query_id FROM pg_stat_activity WHERE pid = pg_backend_pid()").await;
    let counted = "SELECT queryid FROM pg_stat_statements WHERE query LIKE 'SELECT query_id%'";
    assert_eq!(client.one(counted).await, id);
}

#[tokio::test]
async fn names_that_drivers_generate_share_a_row() {
    let world = World::new().await;
    let mut client = world.client().await;
    for name in ["a", "b"] {
        let text = format!(
            "PREPARE {name} AS SELECT 1; DEALLOCATE {name}; BEGIN; SAVEPOINT {name}; RELEASE {name}; COMMIT"
        );
        client.rows(&text).await;
    }
    let rows = "SELECT string_agg(query || ' ' || calls, '; ' ORDER BY query) FROM pg_stat_statements";
    assert_eq!(client.one(rows).await, "BEGIN 2; COMMIT 2; DEALLOCATE $1 2; RELEASE $1 2; SAVEPOINT $1 2");
}

#[tokio::test]
async fn hits_are_the_accesses_to_rows_and_index_entries() {
    let world = World::new().await;
    let mut client = world.client().await;
    let ratio = "SELECT blks_hit > 0 FROM pg_stat_database WHERE datname = current_database()";
    assert_eq!(client.one(ratio).await, "t");
    client.rows("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT g, g FROM generate_series(1, 10) g").await;
    client.rows("SELECT pg_stat_reset()").await;
    client.rows("SELECT v FROM t WHERE id = 3; SELECT sum(v) FROM t").await;
    // One row by its key, and a scan of ten.
    let hits = "SELECT concat_ws(' ', heap_blks_hit, idx_blks_hit, pg_stat_get_blocks_hit(relid)) FROM pg_statio_user_tables";
    assert_eq!(client.one(hits).await, "12 2 12");
    assert_eq!(client.one("SELECT idx_blks_hit FROM pg_statio_user_indexes").await, "2");
}
