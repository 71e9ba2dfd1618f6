//! The statistics of ANALYZE, and the estimates and plans that follow from them.

mod support;

use support::{Client, World};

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
