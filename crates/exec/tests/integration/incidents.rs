//! What sessions leave in the history: failed and slow statements, samples with their blockers, and DDL.

use std::time::Duration;

use bytes::Bytes;
use history::{Execution, Kind, Query, Record};

use crate::support::World;

async fn with_history() -> World {
    let world = World::new().await;
    exec::testing::keep_history(&world.node);
    world
}

async fn records(world: &World, kind: Kind) -> Vec<Record> {
    let query = Query { kind, from: 0, to: i64::MAX, query_id: None, roles: None, limit: 1000 };
    world.node.history(query).await.found.into_iter().map(|(_, record)| record).collect()
}

async fn executions(world: &World) -> Vec<Execution> {
    let execution = |record| if let Record::Execution(execution) = record { Some(execution) } else { None };
    records(world, Kind::Execution).await.into_iter().filter_map(execution).collect()
}

#[tokio::test]
async fn each_way_to_fail_leaves_one_execution_without_secrets() {
    let world = with_history().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (k int PRIMARY KEY, token text); INSERT INTO t VALUES (1, 'a')").await;
    client.code("SELECT 1 / (k - 1) FROM t WHERE token <> 's3'").await;
    client.code("SELEC 's3'").await;
    client.session.parse("", "SELECT missing FROM t", &[]).await.unwrap_err();
    client.session.parse("p", "SELECT $1::int", &[]).await.unwrap();
    client.session.bind("", "p", &[Some(Bytes::from_static(b"s3"))], &[], &[]).await.unwrap_err();
    client.copy("COPY t FROM STDIN", b"s3\tb\n").await;
    let mut all = executions(&world).await;
    all.retain(|execution| execution.sqlstate.is_some());
    let shown: Vec<_> =
        all.iter().map(|it| (it.sqlstate.as_deref().unwrap(), it.statement.as_str())).collect();
    let expected = [
        ("22012", "SELECT <redacted> / (k - <redacted>) FROM t WHERE token <> '<redacted>'"),
        ("42601", "SELEC '<redacted>'"),
        ("42703", "SELECT missing FROM t"),
        ("22P02", "SELECT $1::int"),
        ("22P02", "COPY t FROM STDIN"),
    ];
    assert_eq!(shown, expected);
    assert!(all[0].plan.as_ref().is_some_and(|plan| plan.contains("Scan")) && all[0].plan_id != 0);
    assert!(all[0].query_id != 0 && all[1].query_id == 0);
    assert!(!format!("{all:?}").contains("s3"));
}

#[tokio::test]
async fn the_limit_of_the_slow_log_applies_to_the_history() {
    let world = with_history().await;
    let mut client = world.client().await;
    for sql in ["SELECT 'fast'", "SET log_min_duration_statement = 0", "SELECT 'slow'"] {
        client.rows(sql).await;
    }
    let kept: Vec<String> = executions(&world).await.into_iter().map(|it| it.statement).collect();
    assert_eq!(kept, ["SELECT 'slow'"]);
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_a_row_names_its_table_and_its_blocker() {
    let world = with_history().await;
    world.node.env.spawn("lock waits", world.node.clone().watch_waits());
    let (mut holder, mut waiter) = (world.client().await, world.client().await);
    holder.rows("CREATE TABLE stock (k int PRIMARY KEY); INSERT INTO stock VALUES (1)").await;
    for sql in ["BEGIN", "SELECT k AS held FROM stock FOR UPDATE"] {
        holder.rows(sql).await;
    }
    waiter.rows("SET lock_timeout = '2s'").await;
    let look = async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        world.advance(Duration::from_millis(200));
        tokio::time::sleep(Duration::from_secs(1)).await;
        world.node.sample_sessions().await;
        world.node.session_counts()
    };
    let (code, counts) = tokio::join!(waiter.code("SELECT k FROM stock FOR UPDATE"), look);
    assert_eq!((code, counts.sessions, counts.active, counts.waiting), ("55P03", 2, 1, 1));
    assert!(counts.longest_lock_wait >= Duration::from_millis(800), "{counts:?}");
    assert!(waiter.session.shared().lock_wait_total() >= Duration::from_millis(1800));

    let samples = records(&world, Kind::Session).await;
    let [Record::Session(idle), Record::Session(waiting)] = &samples[..] else { panic!("{samples:?}") };
    let failed = executions(&world).await.pop().unwrap();
    assert_eq!((idle.state.as_str(), &idle.lock), ("idle in transaction", &None));
    assert_eq!(waiting.query_id, failed.query_id);
    for (lock, blocker) in [(&waiting.lock, &waiting.blocker), (&failed.lock, &failed.blocker)] {
        assert_eq!(lock.as_deref(), Some("a row of table stock"));
        let blocker = blocker.as_ref().unwrap();
        assert_eq!(blocker.client, holder.session.shared().client());
        assert_eq!(blocker.statement, "SELECT k AS held FROM stock FOR UPDATE");
    }
}

#[tokio::test]
async fn only_committed_changes_of_the_shared_catalog_are_events() {
    let world = with_history().await;
    let mut client = world.client().await;
    for sql in [
        "CREATE TABLE a (\n  k int PRIMARY KEY)",
        "CREATE TABLE IF NOT EXISTS a (k int)",
        "CREATE TEMP TABLE own (k int)",
        "BEGIN; DROP TABLE a; ROLLBACK",
        "BEGIN; SAVEPOINT s; CREATE TABLE b (); ROLLBACK TO s; CREATE TABLE c (); COMMIT",
        "DO $$ BEGIN CREATE TABLE d (); END $$",
        "CREATE INDEX a_k ON a (k)",
        "REINDEX TABLE a",
        "REINDEX INDEX CONCURRENTLY a_k",
        "REINDEX TABLE c",
        "CREATE ROLE ann PASSWORD 's3'",
        "ALTER ROLE ann SET work_mem = '8MB'",
        "ALTER DATABASE holdfast SET app.secret = s3",
    ] {
        client.rows(sql).await;
    }
    let shown = |record| match record {
        Record::Event(event) if event.client.is_some() => Some(format!("{}: {}", event.kind, event.detail)),
        _ => None,
    };
    let events: Vec<String> = records(&world, Kind::Event).await.into_iter().filter_map(shown).collect();
    let expected = [
        "schema changed: CREATE TABLE a ( k int PRIMARY KEY)",
        "schema changed: CREATE TABLE c ()",
        "schema changed: CREATE TABLE d ()",
        "schema changed: CREATE INDEX a_k ON a (k)",
        "schema changed: REINDEX TABLE a",
        "schema changed: REINDEX INDEX CONCURRENTLY a_k",
        "schema changed: CREATE ROLE ann PASSWORD '<redacted>'",
        "setting changed: ALTER ROLE ann SET work_mem = '8MB'",
        "setting changed: ALTER DATABASE holdfast SET app.secret = <redacted>",
    ];
    assert_eq!(events, expected);
}

#[tokio::test(start_paused = true)]
async fn of_more_than_32_sessions_the_oldest_and_the_waiting_are_sampled() {
    let world = with_history().await;
    let mut waiter = world.client().await;
    waiter.rows("CREATE TABLE stock (k int PRIMARY KEY); INSERT INTO stock VALUES (1)").await;
    waiter.rows("SET lock_timeout = '2s'").await;
    let mut idle = Vec::new();
    for _ in 0..40 {
        let mut client = world.client().await;
        client.rows("BEGIN").await;
        client.rows(if idle.is_empty() { "SELECT k FROM stock FOR UPDATE" } else { "SELECT 1" }).await;
        idle.push(client);
    }
    let look = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        world.node.sample_sessions().await;
    };
    let (code, ()) = tokio::join!(waiter.code("SELECT k FROM stock FOR UPDATE"), look);
    assert_eq!(code, "55P03");
    let pid = |record| if let Record::Session(sample) = record { Some(sample.client.pid) } else { None };
    let mut sampled: Vec<i32> = records(&world, Kind::Session).await.into_iter().filter_map(pid).collect();
    sampled.sort_unstable();
    let expected = [&waiter].into_iter().chain(&idle[..31]).map(|it| it.session.shared().client().pid);
    assert_eq!(sampled, expected.collect::<Vec<i32>>());
}
