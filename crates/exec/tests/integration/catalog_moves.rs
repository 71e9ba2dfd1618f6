//! When a transaction's snapshot moves, its catalog moves too: another transaction may have altered tables that it has
//! not used yet.

use std::time::Duration;

use range::planted::Bug;

use crate::support::World;

/// Applies `change` to a table after the transaction has begun and before it uses that table.
async fn inserts_after(change: &str) -> World {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TABLE a (id int PRIMARY KEY, n int)").await;
    one.rows("CREATE TABLE b (id int PRIMARY KEY)").await;
    one.rows("CREATE TABLE u (id int PRIMARY KEY, v int)").await;
    one.rows("INSERT INTO a VALUES (1, 0)").await;
    one.rows("INSERT INTO u VALUES (1, 1)").await;

    one.rows("BEGIN").await;
    assert_eq!(one.one("SELECT count(*) FROM b").await, "0");
    two.rows("UPDATE a SET n = 5 WHERE id = 1").await;
    two.rows(change).await;
    // The row is newer than the snapshot, so the snapshot moves.
    assert_eq!(one.one("SELECT n FROM a WHERE id = 1 FOR UPDATE").await, "5");
    let inserted = one.code("INSERT INTO u VALUES (2, 7)").await;
    let ended = one.code("COMMIT").await;
    assert_eq!((inserted, ended), ("00000", "00000"));
    world
}

#[tokio::test]
async fn an_index_created_during_a_transaction_gets_its_entry() {
    let world = inserts_after("CREATE INDEX u_v ON u (v)").await;
    let mut client = world.client().await;
    client.rows("SET enable_seqscan = off").await;
    let plan = client.rows("EXPLAIN SELECT count(*) FROM u WHERE v = 7").await;
    assert!(format!("{plan:?}").contains("u_v"), "{plan:?}");
    assert_eq!(client.one("SELECT count(*) FROM u WHERE id = 2").await, "1");
    assert_eq!(client.one("SELECT count(*) FROM u WHERE v = 7").await, "1", "also found by the index");
}

#[tokio::test]
async fn a_savepoint_does_not_bring_back_an_old_catalog() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TABLE a (id int PRIMARY KEY, n int)").await;
    one.rows("CREATE TABLE b (id int PRIMARY KEY)").await;
    one.rows("CREATE TABLE u (id int PRIMARY KEY, v int)").await;
    one.rows("INSERT INTO a VALUES (1, 0)").await;

    one.rows("BEGIN").await;
    assert_eq!(one.one("SELECT count(*) FROM b").await, "0");
    one.rows("SAVEPOINT s").await;
    two.rows("UPDATE a SET n = 5 WHERE id = 1").await;
    two.rows("CREATE INDEX u_v ON u (v)").await;
    assert_eq!(one.one("SELECT n FROM a WHERE id = 1 FOR UPDATE").await, "5");
    one.rows("ROLLBACK TO s").await;
    let inserted = one.code("INSERT INTO u VALUES (2, 7)").await;
    let ended = one.code("COMMIT").await;
    assert_eq!((inserted, ended), ("00000", "00000"));
    two.rows("SET enable_seqscan = off").await;
    assert_eq!(two.one("SELECT count(*) FROM u WHERE v = 7").await, "1", "also found by the index");
}

/// Inserts a row right after another gateway has created an index. Returns whether the row has its index entry.
async fn is_in_a_new_index(bug: Option<Bug>) -> bool {
    let world = World::new().await;
    let second = world.gateway(2, 1).await;
    let (mut one, mut two) = (world.client().await, world.client_of(&second).await);
    one.rows("CREATE TABLE u (id int PRIMARY KEY, v int, zero int DEFAULT 0)").await;
    // A read lease is not requested right after the last one was given back.
    tokio::time::advance(Duration::from_millis(100)).await;
    two.rows("INSERT INTO u VALUES (1, 7)").await;
    let _planted = bug.map(range::planted::plant);
    one.rows("CREATE INDEX u_v ON u (v)").await;
    two.rows("INSERT INTO u VALUES (2, 7)").await;
    // All read leases have expired.
    world.advance(Duration::from_secs(1));
    assert_eq!(one.one("SELECT count(*) FROM u WHERE v + zero = 7").await, "2");
    one.one("SELECT count(*) FROM u WHERE v = 7").await == "2"
}

#[tokio::test(start_paused = true)]
async fn an_index_made_at_another_gateway_gets_its_entries() {
    assert!(is_in_a_new_index(None).await);
    assert!(!is_in_a_new_index(Some(Bug::WriteUnderReadLease)).await, "the test must detect the planted bug");
}

/// Inserting a reference locks the target row. Another transaction then copies the target table to a new storage,
/// where there is no lock.
#[tokio::test]
async fn foreign_keys_hold_while_their_tables_are_written_anew() {
    let world = World::new().await;
    let (mut first, mut second) = (world.client().await, world.distant_client().await);
    first.rows("CREATE TABLE p (id int PRIMARY KEY, note int)").await;
    first.rows("CREATE TABLE c (id int PRIMARY KEY, pid int REFERENCES p)").await;
    first.rows("INSERT INTO p VALUES (5, 1)").await;
    first.rows("BEGIN").await;
    first.rows("INSERT INTO c VALUES (1, 5)").await;
    second.rows("ALTER TABLE p ALTER note TYPE text").await;
    assert_eq!(second.code("DELETE FROM p WHERE id = 5").await, "00000");
    assert_ne!(first.code("COMMIT").await, "00000");
    let orphans = second.one("SELECT count(*) FROM c WHERE pid NOT IN (SELECT id FROM p)").await;
    assert_eq!(orphans, "0");
}

#[tokio::test]
async fn one_who_takes_back_a_change_of_the_catalog_has_not_seen_half_of_anothers() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)").await;
    one.rows("CREATE TABLE u (id int PRIMARY KEY, v int); INSERT INTO u VALUES (1, 1)").await;
    one.rows("BEGIN; SAVEPOINT a; CREATE TABLE x (i int)").await;
    two.rows("BEGIN; TRUNCATE t; UPDATE u SET v = 5; COMMIT").await;
    let v = one.run("SELECT v FROM u FOR UPDATE").await;
    let count = one.run("SELECT count(*) FROM t").await;
    let ended = one.run("ROLLBACK TO a; COMMIT").await;
    let both = v.contains("\n5\n") && count.contains("\n0\n");
    assert!(both || ended.contains("40001") || count.contains("40001"), "{v}{count}{ended}");
}

/// Airflow's migration creates its tables on one connection, and fills them in an older transaction on another.
#[tokio::test]
async fn a_transaction_finds_a_table_that_was_created_after_it_began() {
    for (change, code) in [("SELECT 1", "00000"), ("UPDATE a SET n = 1", "42P01")] {
        let world = World::new().await;
        let (mut one, mut two) = (world.client().await, world.client().await);
        one.rows("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 0)").await;
        one.rows("BEGIN").await;
        assert_eq!(one.one("SELECT n FROM a").await, "0");
        world.advance(Duration::from_secs(1));
        two.rows("CREATE TABLE later (id int PRIMARY KEY)").await;
        // If a row that the transaction has read changes too, no serial order lets it see the table.
        two.rows(change).await;
        assert_eq!(one.code("INSERT INTO later VALUES (1)").await, code);
        assert_eq!(one.code("COMMIT").await, "00000");
    }
}
