//! Collations: the locales of databases, plans, and the versions of indexes. The golden sessions have the rest.

use std::sync::Arc;

use catalog::{CatalogView, Descriptor, TableDescriptor};
use txn::TxnOptions;

use crate::support::World;

const WORDS: &str = "INSERT INTO t VALUES ('Zebra'), ('öl'), ('apa'), ('Ost')";
const SORTED: &str = "SELECT string_agg(w, ' ') FROM (SELECT w FROM t WHERE w > 'A' ORDER BY w) s";

fn descriptor(world: &World, name: &str) -> TableDescriptor {
    let catalog = exec::testing::catalog(&world.node, "root");
    let found = catalog.search_path().iter().find_map(|schema| catalog.table(schema.id, name));
    (*found.unwrap()).clone()
}

/// Overwrites a descriptor. Only a new node reads it.
async fn store(world: &World, table: TableDescriptor) {
    let key = catalog::keys::descriptor(table.id);
    let bytes = catalog::encoding::encode(&Descriptor::Table(Arc::new(table))).unwrap();
    let written = world.node.coordinator.run(TxnOptions::default(), |txn| {
        let (key, bytes) = (key.clone(), bytes.clone());
        Box::pin(async move { txn.put(key, bytes.into()) })
    });
    written.await.unwrap();
}

#[tokio::test]
async fn the_locale_of_a_database_is_the_default_of_its_columns_and_keys() {
    let world = World::new().await;
    for (name, options, sorted, shown) in [
        ("plain", "", "Ost Zebra apa öl", "c C"),
        ("english", "LOCALE 'en_US.UTF-8'", "apa öl Ost Zebra", "c en_US.UTF-8"),
        ("swedish", "LC_COLLATE 'sv_SE'", "apa Ost Zebra öl", "c sv_SE"),
        ("german", "LOCALE_PROVIDER icu ICU_LOCALE 'de'", "apa öl Ost Zebra", "i C de"),
        ("copied", "TEMPLATE empty", "apa Ost Zebra öl", "c sv_SE.utf8"),
    ] {
        let mut client = world.client().await;
        if name == "copied" {
            client.rows("CREATE DATABASE empty LOCALE 'sv_SE.utf8'").await;
        }
        client.rows(&format!("CREATE DATABASE {name} {options}")).await;
        let mut client = world.client_in(name).await;
        client.rows(&format!("CREATE TABLE t (w text PRIMARY KEY); {WORDS}")).await;
        assert_eq!(client.one(SORTED).await, sorted, "{name}");
        assert_eq!(client.one("SELECT min(w COLLATE \"C\") FROM t").await, "Ost", "{name}");
        let locale = "SELECT concat_ws(' ', datlocprovider, datcollate, daticulocale) FROM pg_database
            WHERE datname = current_database() AND datcollate = current_setting('lc_collate')";
        assert_eq!(client.one(locale).await, shown);
    }
    let said = world.client().await.run("CREATE DATABASE unknown LOCALE 'xx_YY'").await;
    assert!(said.contains("WARNING") && said.contains("instead of \"xx_YY\""), "{said}");
}

#[tokio::test]
async fn an_index_gives_bounds_and_order_only_in_its_collation() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (w text COLLATE \"sv_SE\"); CREATE INDEX by_word ON t (w)").await;
    client.rows(WORDS).await;
    for (query, is_served) in [
        ("SELECT w FROM t WHERE w > 'x' AND w < 'y' ORDER BY w", true),
        ("SELECT w FROM t ORDER BY w LIMIT 1", true),
        ("SELECT w FROM t WHERE w = 'öl'", true),
        ("SELECT w FROM t WHERE w > 'x' ORDER BY w COLLATE \"en_US\"", false),
        ("SELECT w FROM t ORDER BY w COLLATE \"C\" LIMIT 1", false),
    ] {
        let plan = client.run(&format!("EXPLAIN {query}")).await;
        assert_eq!(plan.contains("by_word") && !plan.contains("Sort"), is_served, "{plan}");
    }
}

#[tokio::test]
async fn an_index_with_another_version_of_its_collation_is_not_used_until_it_is_rebuilt() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (w text COLLATE \"sv-x-icu\"); CREATE UNIQUE INDEX by_word ON t (w)").await;
    client.rows(WORDS).await;

    let mut table = descriptor(&world, "t");
    assert_eq!(table.indexes[1].method.collations.version, datum::collation::VERSION);
    table.indexes[1].method.collations.version = "1.0".into();
    store(&world, table).await;

    // A new node reads all descriptors.
    let mut client = world.client_of(&world.gateway(2, 2).await).await;
    let lookup = "EXPLAIN SELECT * FROM t WHERE w = 'öl'";
    assert!(!client.run(lookup).await.contains("by_word"));
    assert_eq!(client.one(SORTED).await, "apa Ost Zebra öl");
    assert_eq!(client.code("INSERT INTO t VALUES ('öl')").await, "55000");
    client.rows("REINDEX TABLE t").await;
    assert!(client.run(lookup).await.contains("by_word"));
    assert_eq!(client.code("INSERT INTO t VALUES ('öl')").await, "23505");
}

#[tokio::test]
async fn a_replaced_view_keeps_the_types_that_nullif_had() {
    let world = World::new().await;
    let view = "CREATE OR REPLACE VIEW v AS SELECT nullif(w, '') AS w";
    world.client().await.rows(&format!("CREATE TABLE t (w varchar); {WORDS}; {view} FROM t")).await;
    let mut stored = descriptor(&world, "v");
    stored.columns[0].ty = datum::Type::Varchar.into();
    store(&world, stored).await;

    let mut client = world.client_of(&world.gateway(2, 2).await).await;
    for rest in [" FROM t", ", 1 AS n FROM t", ", 1 AS n FROM t"] {
        client.rows(&format!("{view}{rest}")).await;
        assert_eq!(client.one("SELECT pg_typeof(w)::text FROM v WHERE w = 'apa'").await, "character varying");
    }
    assert_eq!(client.code("CREATE OR REPLACE VIEW v AS SELECT 1 AS w, 1 AS n").await, "42P16");
}
