//! The comparison of tables with their indexes. The tests damage indexes below the SQL layer.

use base::{Key, Span};
use bytes::Bytes;
use exec::index_check::{PartSums, check_indexes, indexed_tables, parts_of_check, sum_part};
use txn::{ScanOptions, TxnOptions};

use crate::support::World;

const SCHEMA: [&str; 8] = [
    "CREATE TYPE mood AS ENUM ('sad', 'glad')",
    "CREATE TABLE t (id int, a int, b text, c numeric, m mood, PRIMARY KEY (id) USING HASH)",
    "CREATE UNIQUE INDEX by_unique ON t (a) INCLUDE (b)",
    "CREATE INDEX by_partial ON t (c DESC) WHERE id % 2 = 1 AND m = 'glad'",
    "CREATE INDEX by_expression ON t (lower(b), (c * 2))",
    "CREATE INDEX by_hash ON t (m, a) USING HASH",
    "INSERT INTO t VALUES (1, 10, 'One', 1.50, 'glad'), (2, NULL, NULL, NULL, NULL), (4, NULL, 'Four', 4, 'glad')",
    "CREATE TABLE without_index (a int)",
];

async fn world() -> World {
    let world = World::new().await;
    let mut client = world.client().await;
    for statement in SCHEMA {
        client.rows(statement).await;
    }
    world
}

/// All entries of the index at this position, in the only table with rows. The primary index has 0.
async fn entries(world: &World, position: u8) -> Vec<(Key, Bytes)> {
    let mut txn = world.node.coordinator.begin(TxnOptions::default()).unwrap();
    let all = txn.scan_all(Span::prefix(exec::first_row_key()), ScanOptions::default()).await.unwrap();
    all.into_iter().filter(|(key, _)| key.as_bytes()[8] == position + 1).collect()
}

async fn write(world: &World, entries: impl IntoIterator<Item = (Key, Option<Bytes>)>) {
    let mut txn = world.node.coordinator.begin(TxnOptions::default()).unwrap();
    for (key, value) in entries {
        match value {
            Some(value) => txn.put(key, value).unwrap(),
            None => txn.delete(key).unwrap(),
        }
    }
    txn.commit().await.unwrap();
}

/// Runs a statement, and undoes what it did to the index at this position.
async fn run_without(world: &World, position: u8, statement: &str) {
    let before = entries(world, position).await;
    world.client().await.rows(statement).await;
    write(world, entries(world, position).await.into_iter().map(|(key, _)| (key, None))).await;
    write(world, before.into_iter().map(|(key, value)| (key, Some(value)))).await;
}

async fn problems(world: &World) -> Vec<String> {
    let [table] = &indexed_tables(&world.node).await.unwrap()[..] else { panic!("one table has indexes") };
    assert_eq!(table.name, "holdfast.public.t");
    let check = check_indexes(&world.node, table.id, 0).await.unwrap();
    let mut sums = PartSums::default();
    for (_, part) in parts_of_check(&world.node, table.id, 0).await.unwrap().1 {
        sums.join(&sum_part(&world.node, &part).await.unwrap());
    }
    assert_eq!((sums.rows, sums.is_balanced()), (check.rows, check.count == 0));
    check.problems.iter().map(|p| format!("{}: {} {}", p.index, p.kind.name(), p.values)).collect()
}

#[tokio::test]
async fn intact_indexes_have_no_problems_after_changes_of_the_table() {
    let world = world().await;
    let mut client = world.client().await;
    for statement in [
        "UPDATE t SET id = id + 10, c = c + 0.000",
        "ALTER TABLE t ADD COLUMN d int DEFAULT 7",
        "CREATE INDEX by_added ON t (a) INCLUDE (d)",
        "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'",
        "ALTER TABLE t ALTER COLUMN a TYPE int8",
        "DROP INDEX by_hash",
        "TRUNCATE t",
    ] {
        client.rows(statement).await;
        assert_eq!(problems(&world).await, [""; 0], "{statement}");
    }
}

#[tokio::test]
async fn missing_and_dangling_entries_are_found_in_each_kind_of_index() {
    for (position, index, old, new) in [
        (1, "by_unique", "(a)=(10)", "(a)=(11)"),
        (2, "by_partial", "(c)=(1.5)", "(c)=(2)"),
        (
            3,
            "by_expression",
            "(lower(b), (c * 2::numeric))=(one, 3)",
            "(lower(b), (c * 2::numeric))=(new, 4)",
        ),
        (4, "by_hash", "(m, a)=(glad, 10)", "(m, a)=(glad, 11)"),
    ] {
        let world = world().await;
        run_without(&world, position, "UPDATE t SET a = 11, b = 'New', c = 2 WHERE id = 1").await;
        let problem = |kind, key| format!("{index}: {kind} entry {key} for the row (id)=(1)");
        assert_eq!(problems(&world).await, [problem("missing", new), problem("dangling", old)]);
    }
}

#[tokio::test]
async fn reindex_repairs_an_index() {
    for statement in
        ["REINDEX INDEX by_unique", "REINDEX TABLE t", "REINDEX INDEX t_pkey", "REINDEX DATABASE"]
    {
        let world = world().await;
        run_without(&world, 1, "UPDATE t SET a = 11 WHERE id = 1").await;
        assert_eq!(problems(&world).await.len(), 2);
        world.client().await.rows(statement).await;
        assert_eq!(problems(&world).await, [""; 0], "{statement}");
    }
}

#[tokio::test]
async fn reindex_refuses_duplicates_that_a_damaged_index_has_let_in() {
    let world = world().await;
    let mut client = world.client().await;
    write(&world, entries(&world, 1).await.into_iter().map(|(key, _)| (key, None))).await;
    client.rows("INSERT INTO t VALUES (6, 10, 'One')").await;
    assert_eq!(client.code("REINDEX INDEX by_unique").await, "23505");
}

#[tokio::test]
async fn an_entry_of_a_row_that_left_a_partial_index_or_the_table_is_dangling() {
    for statement in ["UPDATE t SET m = 'sad'", "DELETE FROM t"] {
        let world = world().await;
        run_without(&world, 2, statement).await;
        assert_eq!(problems(&world).await, ["by_partial: dangling entry (c)=(1.5) for the row (id)=(1)"]);
    }
}

#[tokio::test]
async fn old_included_values_and_duplicates_are_wrong_entries() {
    let stale = world().await;
    run_without(&stale, 1, "UPDATE t SET b = 'Other' WHERE id = 1").await;
    assert_eq!(problems(&stale).await, ["by_unique: wrong entry (a)=(10) for the row (id)=(1)"]);

    let twice = world().await;
    write(&twice, entries(&twice, 1).await.into_iter().take(1).map(|(key, _)| (key, None))).await;
    twice.client().await.rows("INSERT INTO t VALUES (6, 10, 'One')").await;
    assert_eq!(problems(&twice).await, ["by_unique: wrong entry (a)=(10) for the row (id)=(1)"]);
}

#[tokio::test]
async fn an_entry_that_cannot_be_decoded_is_reported() {
    let world = world().await;
    let (key, _) = entries(&world, 1).await.remove(0);
    write(&world, [(key, Some(Bytes::from_static(b"\xff")))]).await;
    assert_eq!(problems(&world).await, ["by_unique: unreadable entry (a)=(10)"]);
}

#[tokio::test]
async fn many_problems_are_counted_and_not_kept() {
    let world = world().await;
    run_without(&world, 4, "INSERT INTO t SELECT i, i FROM generate_series(101, 400) i").await;
    let table = indexed_tables(&world.node).await.unwrap().remove(0);
    let check = check_indexes(&world.node, table.id, 0).await.unwrap();
    assert_eq!((check.rows, check.count, check.problems.len()), (303, 300, 100));
}

#[tokio::test]
async fn an_inverted_index_is_compared_term_by_term() {
    let world = World::new().await;
    let mut client = world.client().await;
    for statement in [
        "CREATE TABLE t (id numeric PRIMARY KEY, tags text[], body jsonb)",
        "CREATE INDEX by_terms ON t USING gin (tags, body)",
        "INSERT INTO t VALUES (1, '{a,b}', '{\"k\": [1, 2]}'), (2, '{b}', NULL)",
        "UPDATE t SET id = 3 - id",
        "UPDATE t SET id = id + 0.0, body = '{}' WHERE id = 2",
    ] {
        client.rows(statement).await;
    }
    assert_eq!(problems(&world).await, Vec::<String>::new());
    run_without(&world, 1, "UPDATE t SET tags = '{c,d}' WHERE id = 1").await;
    let found = problems(&world).await;
    let count = |kind: &str| found.iter().filter(|problem| problem.starts_with(kind)).count();
    assert_eq!((count("by_terms: missing entry"), count("by_terms: dangling entry"), found.len()), (2, 1, 3));
}

#[tokio::test]
async fn missing_wrong_and_dangling_large_values_are_found() {
    for index in ["SELECT 1", "CREATE INDEX ON t (md5(body))"] {
        let world = World::new().await;
        let mut client = world.client().await;
        client.rows("CREATE TABLE t (id int PRIMARY KEY, body text, dropped text)").await;
        client.rows(index).await;
        client.rows("INSERT INTO t SELECT i, repeat(i::text, 5000), repeat('x', 5000) FROM generate_series(1, 4) i").await;
        client.rows("ALTER TABLE t DROP dropped").await;
        assert_eq!(problems(&world).await, [""; 0]);

        let mut txn = world.node.coordinator.begin(TxnOptions::default()).unwrap();
        let mut values = txn.scan_all(catalog::keys::all_rows(), ScanOptions::default()).await.unwrap();
        values.retain(|(key, _)| datum::apart::column_of_key(key.as_bytes()).is_some());
        client.rows("UPDATE t SET body = 'small' WHERE id = 3").await;
        let damage = [None, Some(values[3].1.clone()), Some(values[2].1.clone())];
        write(&world, values.iter().map(|(key, _)| key.clone()).zip(damage)).await;
        let problem = |kind: &str, id: u8| format!("t_pkey: {kind} value (id)=({id}) in the column body");
        assert_eq!(
            problems(&world).await,
            [problem("missing", 1), problem("wrong", 2), problem("dangling", 3)]
        );
    }
}

#[tokio::test]
async fn a_row_in_the_wrong_shard_is_found() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY) WITH (distribution_column = 'id')").await;
    client.rows("INSERT INTO t VALUES (1)").await;
    assert_eq!(problems(&world).await, [""; 0]);
    let mut txn = world.node.coordinator.begin(TxnOptions::default()).unwrap();
    let (key, value) =
        txn.scan_all(catalog::keys::all_rows(), ScanOptions::default()).await.unwrap().pop().unwrap();
    let mut moved = key.as_bytes().to_vec();
    moved[datum::Shards::KEY_BYTES.end - 1] ^= 1;
    write(&world, [(key, None), (Key::from(moved), Some(value))]).await;
    assert_eq!(problems(&world).await, ["t_pkey: wrong entry (id)=(1)"]);
}
