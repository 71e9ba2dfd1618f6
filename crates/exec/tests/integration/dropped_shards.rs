//! What DDL drops of a table with a distribution column is cleared in each shard, and its neighbours stay.

use std::time::Duration;

use txn::{ScanOptions, TxnOptions};

use crate::support::World;

/// The number of rows and index entries in all tables.
async fn stored(world: &World) -> usize {
    let options = TxnOptions { read_only: true, ..TxnOptions::default() };
    let read = world.node.coordinator.run(options, |txn| {
        Box::pin(async move { txn.scan_all(catalog::keys::all_rows(), ScanOptions::default()).await })
    });
    read.await.unwrap().len()
}

#[tokio::test]
async fn dropped_keys_are_cleared_in_all_shards() {
    let world = World::with(|config| config.garbage_ttl = Duration::ZERO).await;
    let mut client = world.client().await;
    for name in ["a", "b", "c"] {
        let columns = "t int PRIMARY KEY, u int UNIQUE, UNIQUE (u, t)";
        client.rows(&format!("CREATE TABLE {name} ({columns}) WITH (distribution_column = t)")).await;
        client.rows(&format!("INSERT INTO {name} SELECT i, i FROM generate_series(1, 100) i")).await;
    }
    for (statement, keys) in [
        ("ALTER TABLE b DROP CONSTRAINT b_u_t_key", 800),
        ("ALTER TABLE b SET (shard_count = 5)", 800),
        ("ALTER TABLE b RESET (distribution_column)", 800),
        ("TRUNCATE a", 500),
        ("DROP TABLE c", 200),
    ] {
        client.rows(statement).await;
        exec::testing::collect_garbage(&world.node).await.unwrap();
        assert_eq!(stored(&world).await, keys, "{statement}");
    }
}

#[tokio::test]
async fn the_splits_of_a_group_end_with_its_last_table() {
    let world = World::with(|config| config.garbage_ttl = Duration::ZERO).await;
    let mut client = world.client().await;
    for name in ["a", "b"] {
        client.rows(&format!("CREATE TABLE {name} (t int PRIMARY KEY) WITH (distribution_column = t)")).await;
    }
    client.rows("ALTER TABLE a SPLIT AT VALUES (1), (2)").await;
    for (name, may_merge) in [("a", false), ("b", true)] {
        client.rows(&format!("DROP TABLE {name}")).await;
        exec::testing::collect_garbage(&world.node).await.unwrap();
        let snapshot = world.kv.engine().snapshot().unwrap();
        let is_mergeable =
            |id| range::is_mergeable(|key| snapshot.get(storage::Space::Local, key), id).unwrap();
        let found: Vec<bool> = world.kv.descriptors().iter().skip(1).map(|it| is_mergeable(it.id)).collect();
        assert_eq!(found, [may_merge; 2], "without {name}");
    }
}
