//! pg_stat_statements and holdfast_jobs at one node. `tests/console` has the tests with several nodes.

use std::time::Duration;

use bytes::Bytes;
use exec::Completion;

use crate::support::{Client, World};

/// `query calls rows` of the statements that match a pattern.
async fn counted(client: &mut Client, like: &str) -> Vec<String> {
    let list = format!(
        "SELECT concat_ws(' ', query, calls, rows) FROM pg_stat_statements WHERE query LIKE '{like}' ORDER BY 1"
    );
    client.rows(&list).await.into_iter().flatten().flatten().collect()
}

async fn with_table() -> (World, Client) {
    let world = World::with(|config| config.secure = true).await;
    let mut root = world.client().await;
    root.rows("CREATE EXTENSION pg_stat_statements; CREATE EXTENSION IF NOT EXISTS pg_stat_statements SCHEMA public").await;
    root.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)").await;
    (world, root)
}

#[tokio::test]
async fn statements_that_differ_in_constants_share_a_row() {
    let (_world, mut root) = with_table().await;
    root.rows("SELECT id FROM t WHERE id > 1; select id from t /* again */ where id > -7").await;
    assert_eq!(root.code("SELECT id FROM t WHERE id > 'x'").await, "22P02");
    assert_eq!(counted(&mut root, "SELECT id%").await, ["SELECT id FROM t WHERE id > $1 2 5"]);
    root.rows("PREPARE p AS DELETE FROM t WHERE id = $1 AND 1 = 1; EXECUTE p(1); EXECUTE p(9)").await;
    assert_eq!(counted(&mut root, "DELETE%").await, ["DELETE FROM t WHERE id = $1 AND $2 = $3 2 1"]);
    root.copy("COPY t FROM STDIN", b"10\n11\n").await;
    root.copy("COPY t FROM STDIN", b"10\n").await;
    assert_eq!(counted(&mut root, "COPY%").await, ["COPY t FROM STDIN 1 2"]);
    let times = "SELECT bool_and(0 < min_exec_time AND min_exec_time <= mean_exec_time AND mean_exec_time <= max_exec_time
        AND max_exec_time <= total_exec_time AND toplevel AND wal_bytes = 0 AND total_plan_time = 0
        AND userid = 'root'::regrole) FROM pg_stat_statements";
    assert_eq!(root.one(times).await, "t");
    assert_eq!(root.rows("SELECT * FROM pg_stat_statements").await[0].len(), 43);
    assert_eq!(root.code("CREATE EXTENSION postgis").await, "0A000");
}

#[tokio::test]
async fn a_commit_in_several_ranges_counts_for_each_statement_that_has_written() {
    let (world, mut root) = with_table().await;
    root.rows("CREATE USER ann; CREATE PROCEDURE p() LANGUAGE plpgsql AS 'BEGIN INSERT INTO t VALUES (40), (140); COMMIT; END'").await;
    for sql in [
        "ALTER TABLE t SPLIT AT VALUES (100), (200)",
        "SELECT pg_stat_statements_reset()",
        "INSERT INTO t VALUES (10), (11)",
        "INSERT INTO t VALUES (12), (112)",
        "BEGIN; INSERT INTO t VALUES (13), (113); ROLLBACK",
        "BEGIN; INSERT INTO t VALUES (120); SELECT count(*) FROM t; UPDATE t SET id = 0 WHERE id = 99",
        "INSERT INTO t VALUES (220); DELETE FROM t WHERE id = 1; COMMIT",
        "INSERT INTO t VALUES (30); INSERT INTO t VALUES (130); SELECT 1",
        "INSERT INTO t VALUES (31)",
        "CALL p()",
    ] {
        root.rows(sql).await;
    }
    root.copy("COPY t FROM STDIN", b"50\n150\n").await;
    let list = "SELECT concat_ws(' ', left(query, 4), calls, multi_range_calls, mean_ranges, max_ranges)
        FROM holdfast_multi_range_statements ORDER BY 1";
    let found: Vec<String> = root.rows(list).await.into_iter().flatten().flatten().collect();
    assert_eq!(found, ["CALL 1 1 2 2", "COPY 1 1 2 2", "DELE 1 1 3 3", "INSE 3 1 2 2", "INSE 5 4 2.5 3"]);
    let texts = "SELECT DISTINCT query FROM holdfast_multi_range_statements";
    assert_eq!(world.login("ann").await.unwrap().one(texts).await, "<insufficient privilege>");
    root.rows("SELECT pg_stat_statements_reset()").await;
    assert!(root.rows(list).await.is_empty());
}

#[tokio::test]
async fn a_portal_that_is_read_in_pieces_is_one_call() {
    let (_world, mut root) = with_table().await;
    let Client { session, sink } = &mut root;
    session.parse("s", "SELECT id FROM t", &[]).await.unwrap();
    session.bind("p", "s", &[], &[], &[]).await.unwrap();
    assert_eq!(session.execute("p", 2, false, sink).await, Ok(Completion::Suspended));
    session.execute("p", 2, false, sink).await.unwrap();
    // This one is never read to its end.
    session.bind("q", "s", &[], &[], &[]).await.unwrap();
    session.execute("q", 1, false, sink).await.unwrap();
    session.sync(sink).await.unwrap();
    assert_eq!(counted(&mut root, "SELECT id%").await, ["SELECT id FROM t 2 4"]);
}

#[tokio::test]
async fn texts_and_resets_need_privileges() {
    let (world, mut root) = with_table().await;
    root.rows("CREATE USER ann PASSWORD 'pencil' /* pencil */").await;
    assert_eq!(counted(&mut root, "CREATE USER%").await, ["CREATE USER ann PASSWORD $1 1 0"]);
    let mut ann = world.login("ann").await.unwrap();
    ann.rows("SELECT 'mine'").await;
    let shown = "SELECT string_agg(query, '; ') FROM pg_stat_statements WHERE queryid IS NOT NULL OR query NOT LIKE '<%'";
    assert_eq!(ann.one(shown).await, "SELECT $1");
    assert_eq!(ann.code("SELECT pg_stat_statements_reset()").await, "42501");
    root.rows("GRANT pg_read_all_stats TO ann").await;
    assert_eq!(counted(&mut ann, "CREATE USER%").await.len(), 1);
    assert_eq!(ann.code("SELECT pg_stat_statements_reset(0, 0, 0)").await, "42501");
    root.rows("GRANT EXECUTE ON FUNCTION pg_stat_statements_reset(oid, oid, bigint) TO ann").await;
    ann.rows("SELECT pg_stat_statements_reset()").await;
    assert_eq!(counted(&mut root, "%").await, ["SELECT pg_stat_statements_reset() 1 1"]);
}

#[tokio::test]
async fn a_reset_can_name_a_statement_or_a_role() {
    let (_world, mut root) = with_table().await;
    let since = root.one("SELECT stats_reset FROM pg_stat_statements_info").await;
    root.rows(
        "SELECT pg_stat_statements_reset(0, 0, queryid) FROM pg_stat_statements WHERE query LIKE 'INSERT%'",
    )
    .await;
    root.rows("SELECT pg_stat_statements_reset('postgres'::regrole)").await;
    assert_eq!(counted(&mut root, "% t %").await, ["CREATE TABLE t (id int PRIMARY KEY) 1 0"]);
    assert_eq!(root.one("SELECT stats_reset FROM pg_stat_statements_info").await, since);
    root.rows("SELECT pg_stat_statements_reset()").await;
    assert_ne!(root.one("SELECT stats_reset FROM pg_stat_statements_info").await, since);
}

#[tokio::test]
async fn a_copy_is_a_job_until_it_ends() {
    let (world, mut root) = with_table().await;
    root.rows("CREATE USER ann").await;
    let (mut copier, mut ann) = (world.client().await, world.login("ann").await.unwrap());
    let jobs = "SELECT string_agg(concat_ws(', ', kind, state, progress, usename), '; ') FROM holdfast_jobs";
    copier.session.simple("COPY t FROM STDIN", &mut copier.sink).await.unwrap();
    let lines: String = (10..1510).map(|id| format!("{id}\n")).collect();
    copier.session.copy_data(Bytes::from(lines)).await.unwrap();
    assert_eq!(root.one(jobs).await, "copy, running, 1024 rows, root");
    assert_eq!(ann.one("SELECT count(*) FROM holdfast_jobs").await, "0");
    world.advance(Duration::from_secs(2));
    copier.session.copy_done(&mut copier.sink).await.unwrap();
    assert_eq!(root.one(jobs).await, "copy, done, 1500 rows, root");

    copier.session.simple("COPY t FROM STDIN", &mut copier.sink).await.unwrap();
    world.advance(Duration::from_secs(2));
    copier.session.copy_fail("no more").await;
    root.rows("DROP TABLE t").await;
    let dropped = "dropped data, waiting, 1 left; the first is due in 10 min";
    assert_eq!(root.one(jobs).await, format!("{dropped}; copy, failed, root; copy, done, 1500 rows, root"));
}
