//! The records of statements for each interval and plan.

use std::time::Duration;

use history::{Kind, Query, Record, StatementInterval};

use crate::support::{Client, World};

pub fn query_id(text: &str) -> u64 {
    sql::parse(text).unwrap()[0].fingerprint()
}

/// Ends the interval. Returns its records of a statement, the plan with the most calls first.
pub async fn interval_of(world: &World, text: &str) -> Vec<StatementInterval> {
    world.advance(Duration::from_millis(1));
    let from = world.node.now();
    world.node.close_statement_interval(Duration::from_secs(10));
    let query_id = Some(query_id(text));
    let query = Query { kind: Kind::Statement, from, to: i64::MAX, query_id, roles: None, limit: 100 };
    let statement = |record: Record| match record {
        Record::Statement(interval) => Some(interval),
        _ => None,
    };
    let mut all: Vec<StatementInterval> =
        world.node.history_here(query).await.records.into_iter().filter_map(statement).collect();
    all.sort_by_key(|it| std::cmp::Reverse(it.calls));
    all
}

async fn start() -> (World, Client) {
    let world = World::new().await;
    exec::testing::keep_history(&world.node);
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY, k int, v text); CREATE INDEX by_k ON t (k)").await;
    client.rows("INSERT INTO t SELECT i, i, 'x' FROM generate_series(1, 2000) i").await;
    client.rows("ANALYZE t").await;
    (world, client)
}

#[tokio::test]
async fn failed_calls_count_only_in_the_history_and_a_reset_loses_none() {
    let (world, mut client) = start().await;
    let divide = |by: i32| format!("SELECT k / {by} FROM t WHERE id = 5");
    let shown = "SELECT coalesce(sum(calls), 0) FROM pg_stat_statements WHERE query LIKE 'SELECT k /%'";
    assert_eq!(client.code(&divide(0)).await, "22012");
    assert_eq!(client.one(&shown.replace("coalesce(sum(calls), 0)", "count(*)")).await, "0");
    client.rows(&divide(1)).await;
    client.rows("SELECT pg_stat_statements_reset()").await;
    client.rows(&divide(2)).await;
    assert_eq!(client.one(shown).await, "1");
    let [record] = &interval_of(&world, &divide(1)).await[..] else { panic!("not one plan") };
    assert_eq!((record.calls, record.errors, record.rows, record.rows_read), (3, 1, 2, 3));
    assert_eq!((&record.text[..], record.interval_us), ("SELECT k / $1 FROM t WHERE id = $2", 10_000_000));
    assert!(interval_of(&world, &divide(1)).await.is_empty());
}

#[tokio::test]
async fn statements_without_operators_have_a_plan_without_their_constants() {
    let (world, mut client) = start().await;
    for (text, rows_read) in [
        ("SELECT v FROM t WHERE id = 1234", 1),
        ("UPDATE t SET v = 'secret' WHERE id = 1234", 1),
        ("SELECT id FROM t WHERE v = 'secret'", 2000),
    ] {
        client.rows(text).await;
        let [record] = &interval_of(&world, text).await[..] else { panic!("not one plan: {text}") };
        assert_eq!((record.calls, record.rows, record.rows_read), (1, 1, rows_read), "{text}");
        assert!(
            record.plan_id != 0 && record.plan.contains("on t") && !record.outline.is_empty(),
            "{record:?}"
        );
        assert!(!record.plan.contains("1234") && !record.plan.contains("secret"), "{record:?}");
    }
}

#[tokio::test]
async fn custom_plans_count_apart() {
    let (world, mut client) = start().await;
    let text = "SELECT max(v) FROM t WHERE k < $1";
    client.rows(&format!("PREPARE p (int) AS {text}")).await;
    for bound in [3, 4, 5000] {
        client.rows(&format!("EXECUTE p ({bound})")).await;
    }
    let [few, all] = &interval_of(&world, text).await[..] else { panic!("not two plans") };
    assert!(few.calls == 2 && few.plan.contains("by_k") && few.rows_read < 20, "{few:?}");
    assert!(all.calls == 1 && all.plan.contains("Seq Scan") && all.rows_read == 2000, "{all:?}");
}

#[tokio::test]
async fn a_fetch_counts_with_the_plan_of_its_cursor() {
    let (world, mut client) = start().await;
    let (declare, fetch) = ("DECLARE c CURSOR FOR SELECT v FROM t", "FETCH ALL FROM c");
    client.rows("BEGIN").await;
    client.rows(declare).await;
    let declared = interval_of(&world, declare).await.remove(0);
    client.rows(fetch).await;
    let fetched = interval_of(&world, fetch).await.remove(0);
    assert_eq!((fetched.plan_id, fetched.rows, fetched.rows_read), (declared.plan_id, 2000, 2000));
    assert!(!declared.outline.is_empty() && fetched.outline.is_empty());
}
