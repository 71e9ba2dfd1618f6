//! Rows whose values do not have their columns' types. Older versions wrote them when an `INSERT` that was prepared
//! before `ALTER TABLE … TYPE` ran after it. `mistyped_columns` repairs them.

use std::sync::Arc;

use base::Key;
use catalog::CatalogView;
use datum::{Datum, Type};
use txn::TxnOptions;

use crate::support::World;

/// Writes a row with all its index entries, as if some columns still had these types.
async fn write(world: &World, table: &str, earlier: &[(usize, Type)], row: Vec<Datum>) {
    // A query makes the node load the newest catalog.
    world.client().await.rows("SELECT 1").await;
    let catalog = exec::testing::catalog(&world.node, "root");
    let found = catalog.search_path().iter().find_map(|schema| catalog.table(schema.id, table));
    let mut table = (*found.expect("the table exists")).clone();
    for (ordinal, ty) in earlier {
        table.columns[*ordinal].ty = (*ty).into();
    }
    let mut puts = Vec::new();
    for index in &table.indexes {
        let layout = catalog::layout::row_layout(&table, index.id).unwrap();
        puts.push((Key::from(layout.encode_key(&row).unwrap()), layout.encode_value(&row).unwrap()));
    }
    let puts = Arc::new(puts);
    let written = world.node.coordinator.run(TxnOptions::default(), |txn| {
        let puts = puts.clone();
        Box::pin(async move {
            puts.iter().try_for_each(|(key, value)| txn.put(key.clone(), value.clone().into()))
        })
    });
    written.await.unwrap();
}

#[tokio::test]
async fn rewriting_a_table_casts_values_of_an_earlier_type() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY, v int, w int); CREATE INDEX ON t (v)").await;
    client.rows("INSERT INTO t VALUES (1, 10, 100)").await;
    client.rows("ALTER TABLE t ALTER v TYPE text, ALTER w TYPE numeric(8, 2)").await;
    client.rows("INSERT INTO t VALUES (2, 'x', 2.5)").await;
    let earlier = [(1, Type::Int4), (2, Type::Int4)];
    write(&world, "t", &earlier, vec![Datum::Int4(3), Datum::Int4(30), Datum::Int4(300)]).await;
    write(&world, "t", &earlier[..1], vec![Datum::Int4(4), Datum::Int4(40), Datum::Null]).await;

    let said = client.run("SELECT * FROM t").await;
    assert!(said.contains("XX001") && said.contains("mistyped_columns"), "{said}");
    assert_eq!(client.code("DELETE FROM t WHERE id = 3").await, "XX001");
    assert_eq!(
        client.code("ALTER TABLE t ALTER v TYPE text").await,
        "XX001",
        "the setting does not name the previous type"
    );

    client.rows("SET mistyped_columns = 'v integer, w integer, other date'").await;
    client.rows("ALTER TABLE t ALTER v TYPE text").await;
    client.rows("RESET mistyped_columns").await;
    let said = client.run("SELECT * FROM t ORDER BY id").await;
    assert_eq!(said, "id|v|w\n1|10|100.00\n2|x|2.50\n3|30|300.00\n4|40|\n(4 rows)\n");
    assert_eq!(client.one("SELECT id FROM t WHERE v = '30'").await, "3", "also found by the index");
    client.rows("UPDATE t SET v = 'y' WHERE id = 3; DELETE FROM t WHERE id = 4").await;
    assert_eq!(client.one("SELECT count(*) FROM t WHERE v >= '0'").await, "3");
}

#[tokio::test]
async fn rewriting_a_table_casts_keys_of_an_earlier_type() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE INDEX ON t (v)").await;
    client.rows("INSERT INTO t VALUES (1, 'a'); ALTER TABLE t ALTER id TYPE bigint").await;
    client.rows("CREATE VIEW w AS SELECT id FROM t").await;
    write(&world, "t", &[(0, Type::Int4)], vec![Datum::Int4(2), Datum::text("b")]).await;
    assert_eq!(client.code("SELECT * FROM t").await, "XX001");

    client.rows("SET mistyped_columns = 'id integer'; ALTER TABLE t ALTER id TYPE bigint").await;
    assert_eq!(client.run("SELECT * FROM t").await, "id|v\n1|a\n2|b\n(2 rows)\n");
    assert_eq!(client.one("SELECT v FROM t WHERE id = 2").await, "b");
    assert_eq!(client.one("SELECT id FROM w WHERE id > 1").await, "2");
    client.rows("DELETE FROM t WHERE id = 2").await;
    assert_eq!(client.one("SELECT count(*) FROM t").await, "1");
}

#[tokio::test]
async fn mistyped_columns_accepts_enums() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE TABLE t (m mood)").await;
    client.rows("INSERT INTO t VALUES ('sad')").await;
    assert_eq!(client.one("SELECT m FROM t").await, "sad");
    client.rows("SET mistyped_columns = 'm mood'; ALTER TABLE t ALTER m TYPE text").await;
    assert_eq!(client.one("SELECT m FROM t").await, "sad", "values that can be read do not change");
    for bad in ["m", "m nothing"] {
        client.rows(&format!("SET mistyped_columns = '{bad}'")).await;
        let refused = client.code("ALTER TABLE t ALTER m TYPE varchar").await;
        assert!(["22023", "42704"].contains(&refused), "{refused}");
    }
}
