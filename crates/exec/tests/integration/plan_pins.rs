//! Pinned plans at one node. `tests/on_call/test_pins.py` has those of a cluster.

use crate::statement_intervals::{interval_of, query_id};
use crate::support::{Client, World};

const TABLES: &str = "
    CREATE TABLE a (id int PRIMARY KEY, k int, v int, w int); CREATE INDEX a_k ON a (k); CREATE INDEX a_w ON a (w);
    CREATE TABLE b (id int PRIMARY KEY, a_id int, v int); CREATE INDEX b_a ON b (a_id);
    CREATE TABLE c (id int PRIMARY KEY, b_id int, v int);
    CREATE TABLE p (id int, k int, v int) PARTITION BY RANGE (id); CREATE INDEX ON p (k);
    CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (1000); CREATE TABLE p2 PARTITION OF p DEFAULT";
/// Each value of a key is rare, and `b` is small.
const RARE: &str = "
    INSERT INTO a SELECT i, i, i % 7, i FROM generate_series(1, 1500) i;
    INSERT INTO b SELECT i, i, i FROM generate_series(1, 5) i;
    INSERT INTO c SELECT i, i, i % 3 FROM generate_series(1, 1500) i;
    INSERT INTO p SELECT i, i, i FROM generate_series(1, 1500) i";
/// All rows have the same keys, and `b` is the largest table.
const COMMON: &str = "
    INSERT INTO a SELECT i, 1, i % 7, 2 FROM generate_series(1, 300) i;
    INSERT INTO b SELECT i, i % 300, i % 5 FROM generate_series(1, 1500) i;
    INSERT INTO c SELECT i, i, i % 3 FROM generate_series(1, 5) i;
    INSERT INTO p SELECT 3 * i, 1, i FROM generate_series(1, 600) i";
const BY_KEY: &str = "SELECT sum(v) FROM a WHERE k = 1";

async fn start() -> (World, Client) {
    let world = World::with(|config| config.secure = true).await;
    exec::testing::keep_history(&world.node);
    let mut client = world.client().await;
    client.rows(TABLES).await;
    fill(&mut client, RARE).await;
    (world, client)
}

async fn fill(client: &mut Client, rows: &str) {
    for text in
        ["TRUNCATE a, b, c, p", rows, "ANALYZE a", "ANALYZE b", "ANALYZE c", "ANALYZE p1", "ANALYZE p2"]
    {
        client.rows(text).await;
    }
}

async fn explain(client: &mut Client, text: &str) -> String {
    let lines = client.rows(&format!("EXPLAIN (COSTS OFF) {text}")).await;
    lines.into_iter().flatten().flatten().collect::<Vec<_>>().join("\n")
}

/// Runs `call`. Returns the id of the plan that the statement `text` has had in it.
async fn plan_of(world: &World, client: &mut Client, call: &str, text: &str) -> i64 {
    interval_of(world, text).await;
    client.rows(call).await;
    interval_of(world, text).await[0].plan_id.cast_signed()
}

fn pin(text: &str, plan_id: i64) -> String {
    format!("SELECT holdfast_pin_plan({}, {plan_id})", query_id(text).cast_signed())
}

fn unpin(text: &str) -> String {
    format!("SELECT holdfast_unpin_plan({})", query_id(text).cast_signed())
}

/// Pins the plan that a statement has now, and returns its id.
async fn pin_present(world: &World, client: &mut Client, text: &str) -> i64 {
    let plan_id = plan_of(world, client, text, text).await;
    client.rows(&pin(text, plan_id)).await;
    plan_id
}

#[tokio::test]
async fn a_pin_keeps_each_kind_of_choice_and_changes_no_result() {
    let queries = [
        BY_KEY,
        "SELECT sum(v) FROM a WHERE k = 1 OR w = 2",
        "SELECT id FROM a WHERE k = 1 ORDER BY id LIMIT 3",
        "SELECT id FROM a WHERE v = 6 ORDER BY w, id LIMIT 3",
        "SELECT min(w), max(w) FROM a WHERE k = 1",
        "SELECT k, count(*) FROM a GROUP BY k ORDER BY k LIMIT 2",
        "SELECT sum(a.v + b.v) FROM a JOIN b ON b.a_id = a.id",
        "SELECT sum(a.v + c.v) FROM a JOIN c ON c.v = a.v AND c.id < 9",
        "SELECT sum(a.v + c.v) FROM a JOIN b ON b.a_id = a.id JOIN c ON c.b_id = b.id",
        "SELECT count(c.v) FROM a JOIN b ON b.a_id = a.id LEFT JOIN c ON c.id = b.id",
        "SELECT b.id FROM a JOIN b ON b.a_id = a.id JOIN c ON c.id = b.id ORDER BY b.id LIMIT 2",
        "SELECT sum(v) FROM a WHERE id IN (SELECT a_id FROM b)",
        "SELECT count(*) FROM b WHERE NOT EXISTS (SELECT FROM a WHERE a.id = b.a_id)",
        "SELECT sum((SELECT sum(b.v) FROM b WHERE b.a_id = c.id)) FROM c",
        "SELECT count(*) FROM b, a WHERE a.id BETWEEN b.v AND b.v + 1 AND b.id < 9",
        "SELECT sum(v) FROM p WHERE k = 1",
        "UPDATE a SET v = v WHERE k = 1",
    ];
    let (world, mut client) = start().await;
    for later in [COMMON, RARE] {
        let mut before = Vec::new();
        for text in queries {
            before.push((explain(&mut client, text).await, pin_present(&world, &mut client, text).await));
        }
        fill(&mut client, later).await;
        let mut changed = 0;
        for (text, (plan, plan_id)) in queries.into_iter().zip(before) {
            assert_eq!(explain(&mut client, text).await, format!("{plan}\nPinned Plan: {plan_id}"), "{text}");
            assert_eq!(plan_of(&world, &mut client, text, text).await, plan_id, "{text}");
            let result = client.run(text).await;
            client.rows(&unpin(text)).await;
            assert_eq!(client.run(text).await, result, "{text}");
            changed += usize::from(explain(&mut client, text).await != plan);
        }
        assert!(changed > queries.len() / 2, "the optimiser would have changed only {changed} plans");
    }
}

#[tokio::test]
async fn a_plan_that_was_forced_by_settings_serves_prepared_and_cached_statements_of_other_sessions() {
    let (world, mut root) = start().await;
    let mut app = world.client().await;
    app.rows("PREPARE p (int) AS SELECT sum(v) FROM a WHERE k = $1").await;
    let calls =
        ["EXECUTE p (1)", BY_KEY, "SELECT sum(v) FROM a WHERE k = 2", "SELECT sum(v) FROM a WHERE k = 3"];
    let by_index = plan_of(&world, &mut app, BY_KEY, BY_KEY).await;
    root.rows("SET enable_indexscan = off; SET enable_bitmapscan = off").await;
    let by_scan = plan_of(&world, &mut root, BY_KEY, BY_KEY).await;
    assert_ne!(by_index, by_scan);
    // Only the history knows the plans now.
    root.rows("SELECT pg_stat_statements_reset()").await;
    for (change, expected) in
        [(pin(BY_KEY, by_scan), by_scan), (unpin(BY_KEY), by_index), (pin(BY_KEY, by_scan), by_scan)]
    {
        root.rows(&change).await;
        for call in calls {
            assert_eq!(plan_of(&world, &mut app, call, BY_KEY).await, expected, "{change}, {call}");
        }
    }
    assert!(explain(&mut app, "EXECUTE p (1)").await.ends_with(&format!("Pinned Plan: {by_scan}")));
    let restarted = world.gateway(1, 2).await;
    restarted.bootstrap().await.unwrap();
    assert!(explain(&mut world.client_of(&restarted).await, BY_KEY).await.contains("Seq Scan on a"));
}

#[tokio::test]
async fn a_plan_that_needs_constants_is_pinned_for_custom_plans() {
    let (world, mut client) = start().await;
    client.rows("CREATE INDEX rare ON a (v) WHERE id < 5 AND k = 1; DROP INDEX a_k").await;
    let text = "SELECT sum(v) FROM a WHERE k = 1 AND id < 5";
    client.rows("PREPARE p (int, int) AS SELECT sum(v) FROM a WHERE k = $1 AND id < $2").await;
    let plan_id = pin_present(&world, &mut client, text).await;
    assert!(explain(&mut client, text).await.contains("using rare"));
    for _ in 0..7 {
        assert_eq!(plan_of(&world, &mut client, "EXECUTE p (1, 5)", text).await, plan_id);
    }
    // The index lacks this row.
    assert_eq!(client.one("EXECUTE p (2, 5)").await, "2");
    assert_eq!(client.one("SELECT fits FROM holdfast_plan_pins").await, "f");
}

#[tokio::test]
async fn a_pin_that_does_not_fit_is_ignored_and_reported_once() {
    let (world, mut client) = start().await;
    let reason = "SELECT coalesce(reason, 'fits') FROM holdfast_plan_pins";
    let plan_id = pin_present(&world, &mut client, BY_KEY).await;
    client.rows("ALTER TABLE a ADD more int; CREATE INDEX better ON a (k) INCLUDE (v)").await;
    assert_eq!(plan_of(&world, &mut client, BY_KEY, BY_KEY).await, plan_id);

    client.rows("DROP INDEX a_k").await;
    assert_eq!(client.one(reason).await, r#"index "a_k" of table "a" was dropped or changed"#);
    assert!(explain(&mut client, BY_KEY).await.ends_with(&format!("Ignored Pin: {plan_id}")));
    assert_eq!([client.one(BY_KEY).await, client.one(BY_KEY).await], ["1", "1"]);
    assert_eq!(client.code(&pin(BY_KEY, plan_id)).await, "55000");

    client.rows("CREATE INDEX again ON a (k)").await;
    assert_eq!(plan_of(&world, &mut client, BY_KEY, BY_KEY).await, plan_id);
    assert_eq!(client.one(reason).await, "fits");

    client
        .rows("CREATE SCHEMA other; CREATE TABLE other.a AS SELECT 1 AS k, 9 AS v; SET search_path = other")
        .await;
    assert_eq!(client.one(BY_KEY).await, "9");
    assert!(client.one(reason).await.contains("search_path"));
    let events = "SELECT count(*) FROM holdfast_event_history WHERE kind = 'pin ignored'";
    assert_eq!(client.one(events).await, "1");
}

#[tokio::test]
async fn only_an_owner_pins_and_a_pin_gives_no_rights() {
    let (world, mut root) = start().await;
    root.rows("CREATE USER ann").await;
    let mut ann = world.login("ann").await.unwrap();
    let text = "SELECT count(*) FROM a WHERE k < 4";
    let plan_id = pin_present(&world, &mut root, text).await;
    for refused in [&pin(text, plan_id)[..], &unpin(text)[..], text] {
        assert_eq!(ann.code(refused).await, "42501", "{refused}");
    }
    assert!(ann.rows("TABLE holdfast_plan_pins").await.is_empty());
    root.rows("GRANT SELECT ON a TO ann; ALTER TABLE a ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON a USING (v = 2)").await;
    assert_eq!([ann.one(text).await, root.one(text).await], ["1", "3"]);

    root.rows("ALTER DATABASE holdfast OWNER TO ann").await;
    ann.rows(&pin(text, plan_id)).await;
    assert_eq!(ann.one("SELECT pinned_by FROM holdfast_plan_pins").await, "ann");
    for (call, code) in [
        (pin(text, 1), "42704"),
        (unpin(BY_KEY), "42704"),
        ("SELECT holdfast_pin_plan(1, NULL)".to_owned(), "22004"),
        (format!("BEGIN READ ONLY; {}", unpin(text)), "25006"),
    ] {
        assert_eq!(ann.code(&call).await, code, "{call}");
    }
}

#[tokio::test]
async fn a_pin_belongs_to_its_database_and_ends_with_it() {
    let (world, mut root) = start().await;
    root.rows("CREATE DATABASE shop").await;
    let mut shop = world.client_in("shop").await;
    shop.rows("CREATE TABLE a (k int, v int)").await;
    let plan_id = pin_present(&world, &mut shop, BY_KEY).await;
    assert!(!explain(&mut root, BY_KEY).await.contains("Pin"));
    assert_eq!(root.code(&pin(BY_KEY, plan_id)).await, "42704");
    assert_eq!(root.one("SELECT datname FROM holdfast_plan_pins").await, "shop");
    drop(shop);
    root.rows("DROP DATABASE shop").await;
    assert!(world.node.plan_pins_known().is_empty());
}
