//! Dropped objects leave nothing behind, in the system keys or in the memory of a node.

use std::time::Duration;

use catalog::keys;

use crate::support::World;

const CREATE: &str = "CREATE TABLE t AS SELECT generate_series(1, 10) AS n";

async fn stored_statistics(world: &World) -> Vec<(base::Key, Option<Vec<u8>>)> {
    let (mut tx, _) = world.node.read_now().await.unwrap();
    let found = tx.system_keys().scan_now(keys::all_statistics()).await.unwrap();
    found.into_iter().map(|(key, value)| (key, Some(value.to_vec()))).collect()
}

/// They stayed for ever, with their samples of values, and each node loaded them at its start.
#[tokio::test]
async fn statistics_are_dropped_with_their_table() {
    let world = World::new().await;
    let mut client = world.client().await;
    for statement in [CREATE, "ANALYZE t", "BEGIN", "DROP TABLE t", "ROLLBACK"] {
        client.rows(statement).await;
    }
    let stored = stored_statistics(&world).await;
    assert_eq!(stored.len(), 1);
    client.rows("DROP TABLE t").await;
    assert!(stored_statistics(&world).await.is_empty());
    assert!(world.node.catalog.latest().orphaned_statistics().is_empty());

    // What 0.3.0 has left goes after the next start.
    world.node.write(stored).await.unwrap();
    client.rows(CREATE).await;
    client.rows("ANALYZE t").await;
    assert_eq!(stored_statistics(&world).await.len(), 2);
    let started = world.gateway(2, 1).await;
    started.analyze_changed_tables().await.unwrap();
    assert_eq!(stored_statistics(&world).await.len(), 1);
    assert!(started.catalog.latest().orphaned_statistics().is_empty());
}

#[tokio::test]
async fn only_sequences_that_the_catalog_has_lacked_for_hours_lose_their_blocks() {
    let world = World::new().await;
    let mut client = world.client().await;
    for statement in ["CREATE SEQUENCE a", "CREATE TEMP SEQUENCE b", "BEGIN", "CREATE SEQUENCE c"] {
        client.rows(statement).await;
    }
    for (hours, expected) in [(0, "1 1 1"), (0, "2 2 2"), (5, "3 3 33")] {
        world.advance(Duration::from_secs(hours * 3600));
        world.node.analyze_changed_tables().await.unwrap();
        assert_eq!(
            client.one("SELECT concat_ws(' ', nextval('a'), nextval('b'), nextval('c'))").await,
            expected
        );
    }
}
