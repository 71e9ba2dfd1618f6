//! The statistics of ANALYZE, and the estimates and plans that follow from them.

use std::time::Duration;

use crate::support::{Client, World};

/// 40,000 rows, of which the sample has three quarters. Nearly all are done, and every fifth has no owner.
async fn analyzed() -> (World, Client) {
    let world = World::new().await;
    let mut client = world.client().await;
    let table = "CREATE TYPE state AS ENUM ('new', 'done');
        CREATE TABLE jobs (id int8 PRIMARY KEY, state state, owner varchar(9), day date);
        INSERT INTO jobs SELECT i, CASE WHEN i % 200 = 0 THEN 'new' ELSE 'done' END::state,
            CASE WHEN i % 5 = 0 THEN NULL WHEN i % 2 = 0 THEN 'ann' ELSE 'u' || i % 1000 END,
            '2020-01-01'::date + (i::int8 * i / 1000000)::int FROM generate_series(1, 40000) i";
    client.rows(table).await;
    client.rows("ANALYZE jobs").await;
    (world, client)
}

async fn plan(client: &mut Client, condition: &str) -> String {
    client.rows(&format!("EXPLAIN SELECT * FROM jobs WHERE {condition}")).await[0][0].clone().unwrap()
}

async fn estimate(client: &mut Client, condition: &str) -> f64 {
    let plan = plan(client, condition).await;
    plan.split("rows=").nth(1).unwrap().split([' ', ')']).next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn estimates_follow_the_values_of_a_column() {
    let (world, _first) = analyzed().await;
    // This node reads the stored statistics.
    let mut client = world.client_of(&world.gateway(2, 1).await).await;
    for condition in [
        "state = 'new'",
        "state <> 'new'",
        "owner = 'ann'",
        "owner = 'u17'",
        "owner IN ('ann', 'u17')",
        "owner IS NULL",
        "id < 900",
        "39000 < id",
        "id BETWEEN 20000 AND 21000",
        "day < '2020-01-20'",
        "day >= '2023-01-01' AND day < '2023-06-01'",
    ] {
        let real: f64 =
            client.one(&format!("SELECT count(*) FROM jobs WHERE {condition}")).await.parse().unwrap();
        let estimate = estimate(&mut client, condition).await;
        assert!((0.75..1.33).contains(&(estimate / real)), "{condition}: {estimate} for {real}");
    }
    let shown = "SELECT concat_ws(' ', n_distinct, most_common_vals) FROM pg_stats WHERE attname = 'state'";
    assert_eq!(client.one(shown).await, "2 {done,new}");

    client.rows("CREATE INDEX ON jobs (state)").await;
    assert!(plan(&mut client, "state = 'new'").await.contains("jobs_state_idx"));
    assert!(!plan(&mut client, "state = 'done'").await.contains("jobs_state_idx"));
    // The values of another type say nothing.
    client.rows("ALTER TABLE jobs ALTER day TYPE text").await;
    assert!(estimate(&mut client, "day < '2020-01-20'").await > 10_000.0);
}

#[tokio::test]
async fn tables_with_many_changes_are_analyzed_in_the_background() {
    let world = World::new().await;
    let other = world.gateway(2, 1).await;
    let (mut client, mut migration) = (world.client().await, world.client().await);
    let mut remote = world.client_of(&other).await;
    for (table, options, rows) in
        [("jobs", "", 3000), ("small", "", 900), ("off", "WITH (autovacuum_enabled = off)", 3000)]
    {
        client.rows(&format!("CREATE TABLE {table} (id int PRIMARY KEY) {options}")).await;
        client.rows(&format!("INSERT INTO {table} SELECT generate_series(1, {rows})")).await;
    }
    let round = async |client: &mut Client| {
        world.advance(Duration::from_secs(1));
        world.node.analyze_changed_tables().await.unwrap();
        estimate(client, "true").await
    };
    client.rows("PREPARE all_jobs AS SELECT * FROM jobs; EXPLAIN EXECUTE all_jobs").await;
    migration.rows("BEGIN; CREATE TABLE later (id int); SELECT clock_timestamp()").await;
    let analyzed = "SELECT string_agg(DISTINCT tablename::text, ' ') FROM pg_stats";
    assert_eq!(round(&mut client).await, 3000.0);
    assert_eq!(client.one(analyzed).await, "jobs");
    assert!(client.one("EXPLAIN EXECUTE all_jobs").await.contains("rows=3000"));
    // The statistics conflict with no DDL, and outlast it.
    migration.rows("COMMIT; CREATE INDEX ON jobs (id DESC)").await;
    assert_eq!(estimate(&mut client, "true").await, 3000.0);
    assert_eq!(estimate(&mut remote, "true").await, 1000.0);
    other.analyze_changed_tables().await.unwrap();
    assert_eq!(estimate(&mut remote, "true").await, 3000.0);

    client.rows("DELETE FROM jobs WHERE id <= 700").await;
    assert_eq!(round(&mut client).await, 3000.0);
    client.rows("DELETE FROM jobs WHERE id <= 1000").await;
    assert_eq!(round(&mut client).await, 2000.0);
    world.advance(Duration::from_secs(1));
    client.rows("DELETE FROM jobs WHERE id <= 1100; ANALYZE jobs").await;
    assert_eq!(round(&mut client).await, 1900.0);
}

#[tokio::test]
async fn the_changes_of_all_nodes_and_of_earlier_runs_make_a_table_due() {
    let world = World::new().await;
    let others = [world.gateway(2, 1).await, world.gateway(3, 1).await];
    let mut client = world.client().await;
    client
        .rows("CREATE TABLE jobs (id int PRIMARY KEY); INSERT INTO jobs SELECT generate_series(1, 3000)")
        .await;
    client.rows("ANALYZE jobs").await;
    // The table is due after 800 changes. These nodes do not ask each other, so they read what the others have saved.
    for (node, last) in others.iter().zip([270, 540]) {
        world.advance(Duration::from_secs(1));
        world.client_of(node).await.rows(&format!("DELETE FROM jobs WHERE id <= {last}")).await;
        node.save_counters().await.unwrap();
    }
    for (last, rows) in [(799, 3000.0), (800, 2200.0)] {
        world.advance(Duration::from_secs(1));
        client.rows(&format!("DELETE FROM jobs WHERE id <= {last}")).await;
        world.node.analyze_changed_tables().await.unwrap();
        assert_eq!(estimate(&mut client, "true").await, rows);
    }

    client.rows("DELETE FROM jobs WHERE id <= 1800").await;
    world.node.save_counters().await.unwrap();
    world.advance(Duration::from_secs(1));
    let restarted = world.gateway(1, 2).await;
    restarted.analyze_changed_tables().await.unwrap();
    assert_eq!(estimate(&mut world.client_of(&restarted).await, "true").await, 1200.0);
}

#[tokio::test]
async fn analyze_does_not_conflict_with_writes_to_the_table() {
    let world = World::new().await;
    let (mut client, mut writer) = (world.client().await, world.client().await);
    client
        .rows("CREATE TABLE jobs (id int PRIMARY KEY); INSERT INTO jobs SELECT generate_series(1, 50)")
        .await;
    client.rows("BEGIN; ANALYZE jobs").await;
    writer.rows("DELETE FROM jobs WHERE id = 1").await;
    client.rows("COMMIT").await;
    assert_eq!(estimate(&mut client, "true").await, 50.0);
}

#[tokio::test]
async fn a_statistics_object_is_collected_in_the_background_and_reaches_the_plans_of_other_nodes() {
    let world = World::new().await;
    let other = world.gateway(2, 1).await;
    let (mut client, mut remote) = (world.client().await, world.client_of(&other).await);
    let table = "CREATE TYPE state AS ENUM ('new', 'done');
        CREATE TABLE jobs (id int PRIMARY KEY, state state, owner varchar(9));
        CREATE STATISTICS pairs ON state, upper(owner) FROM jobs;
        INSERT INTO jobs SELECT i, CASE WHEN i % 10 = 0 THEN 'new' ELSE 'done' END::state, 'u' || i % 10
            FROM generate_series(1, 1500) i";
    client.rows(table).await;
    let condition = "state = 'new' AND upper(owner) = 'U0'";
    remote.rows(&format!("PREPARE some_jobs AS SELECT * FROM jobs WHERE {condition}")).await;
    let is_exact = async |client: &mut Client| {
        let plan = client.rows("EXPLAIN EXECUTE some_jobs").await[0][0].clone().unwrap();
        plan.contains("rows=150 ")
    };
    assert!(!is_exact(&mut remote).await);
    world.advance(Duration::from_secs(1));
    world.node.analyze_changed_tables().await.unwrap();
    assert_eq!(estimate(&mut client, condition).await, 150.0);
    other.analyze_changed_tables().await.unwrap();
    assert!(is_exact(&mut remote).await);
    let shown = "SELECT most_common_vals[1:2]::text FROM pg_stats_ext";
    assert_eq!(remote.one(shown).await, "{{new,U0},{done,U1}}");
    remote.rows("DROP STATISTICS pairs").await;
    assert!(!is_exact(&mut remote).await);
}

#[tokio::test]
async fn a_large_partition_counts_for_more_than_its_sample() {
    let world = World::new().await;
    let mut client = world.client().await;
    // A sample of rows of this width has about 1,000 of them: a third of one partition, and all of the other.
    let padding: String = (0..296).map(|at| format!(", c{at} int")).collect();
    let tables = format!(
        "CREATE TABLE jobs (a int, b int{padding}) PARTITION BY LIST (a);
        CREATE TABLE large PARTITION OF jobs FOR VALUES IN (0); CREATE TABLE small PARTITION OF jobs DEFAULT;
        CREATE STATISTICS ON a, b FROM jobs;
        INSERT INTO jobs SELECT i / 3000, i / 3000 FROM generate_series(0, 3599) i"
    );
    client.rows(&tables).await;
    client.rows("ANALYZE jobs").await;
    let share: f64 = client.one("SELECT most_common_freqs[1] FROM pg_stats_ext").await.parse().unwrap();
    assert!((0.78..0.88).contains(&share), "{share} for 5 of 6 rows");
}

#[tokio::test]
async fn the_lists_of_common_values_of_a_table_share_one_megabyte() {
    let world = World::new().await;
    let mut client = world.client().await;
    let table = "CREATE TABLE wide (a text, b text);
        INSERT INTO wide SELECT lpad(i::text, 80, 'a'), lpad(i::text, 80, 'b') FROM generate_series(1, 4000) i";
    client.rows(table).await;
    for name in ["one", "two"] {
        client.rows(&format!("CREATE STATISTICS {name} (mcv) ON a, b FROM wide")).await;
        client.rows(&format!("ALTER STATISTICS {name} SET STATISTICS 10000")).await;
        client.rows("ANALYZE wide").await;
        let listed = client.one("SELECT sum(cardinality(most_common_freqs)) FROM pg_stats_ext").await;
        // A combination takes about 280 bytes.
        assert!((3000..4000).contains(&listed.parse::<u32>().unwrap()), "{name}: {listed}");
    }
}
