//! User-defined types that change while clients and other nodes use them.

use bytes::Bytes;
use exec::Format;

use crate::support::{Client, World};

fn text(value: &str) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(value.as_bytes()))
}

/// Runs a prepared statement with one parameter. Returns its rows.
async fn run(client: &mut Client, name: &str, value: &str, format: Format) -> Vec<Vec<Option<String>>> {
    client.session.bind("", name, &[text(value)], &[format], &[Format::Text]).await.unwrap();
    client.sink.kept.clear();
    client.session.execute("", 0, true, &mut client.sink).await.unwrap();
    client.session.sync(&mut client.sink).await.unwrap();
    std::mem::take(&mut client.sink.kept)
}

fn row(values: &[&str]) -> Vec<Option<String>> {
    values.iter().map(|value| Some((*value).to_owned())).collect()
}

#[tokio::test]
async fn a_prepared_statement_accepts_enum_values_added_later() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TYPE mood AS ENUM ('sad', 'happy')").await;
    one.rows("CREATE TABLE t (id serial PRIMARY KEY, m mood); CREATE INDEX ON t (m)").await;
    one.session.parse("i", "INSERT INTO t (m) VALUES ($1) RETURNING m", &[]).await.unwrap();
    one.session.parse("q", "SELECT m FROM t WHERE m < $1 ORDER BY m", &[]).await.unwrap();
    let (params, fields) = one.session.describe_statement("i").await.unwrap();
    let oid = one.one("SELECT oid FROM pg_type WHERE typname = 'mood'").await;
    assert_eq!(params[0].oid().to_string(), oid);
    assert_eq!(fields.unwrap()[0].ty.ty, params[0]);
    one.session.sync(&mut one.sink).await.unwrap();
    assert_eq!(run(&mut one, "i", "happy", Format::Text).await, [row(&["happy"])]);

    two.rows("ALTER TYPE mood ADD VALUE 'ok' BEFORE 'happy'; ALTER TYPE mood ADD VALUE 'wild'").await;
    assert_eq!(run(&mut one, "i", "wild", Format::Text).await, [row(&["wild"])]);
    assert_eq!(run(&mut one, "i", "ok", Format::Binary).await, [row(&["ok"])]);
    assert_eq!(run(&mut one, "q", "wild", Format::Text).await, [row(&["ok"]), row(&["happy"])]);
    two.rows("ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'; ALTER TYPE mood RENAME TO feeling").await;
    assert_eq!(run(&mut one, "q", "happy", Format::Binary).await, [row(&["fine"])]);
    let refused = one.session.bind("", "q", &[text("ok")], &[], &[]).await;
    assert_eq!(refused.map_err(|e| e.code()), Err("22P02"));
}

/// A value is stored by its rank, not by its text: a node that loads the catalog later must read the same values.
#[tokio::test]
async fn another_node_reads_enum_values_in_declared_order() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TYPE size AS ENUM ('small', 'large')").await;
    client.rows("CREATE TABLE t (s size PRIMARY KEY, all_of size[])").await;
    client.rows("INSERT INTO t VALUES ('small', '{large,small}'), ('large', '{}')").await;
    for label in ["m1", "m2", "m3"] {
        client.rows(&format!("ALTER TYPE size ADD VALUE '{label}' BEFORE 'large'")).await;
        client.rows(&format!("INSERT INTO t VALUES ('{label}', enum_range('{label}'::size, NULL))")).await;
    }
    let other = world.beside(base::NodeId(2), base::ProcessId(1)).await;
    let mut reader = other.client().await;
    for client in [&mut client, &mut reader] {
        assert_eq!(
            client.rows("SELECT s, all_of FROM t ORDER BY s").await,
            [
                row(&["small", "{large,small}"]),
                row(&["m1", "{m1,large}"]),
                row(&["m2", "{m2,large}"]),
                row(&["m3", "{m3,large}"]),
                row(&["large", "{}"]),
            ]
        );
        assert_eq!(client.one("SELECT count(*) FROM t WHERE s BETWEEN 'm2' AND 'large'").await, "3");
    }
}

/// A type cannot be dropped while another transaction creates a column of it.
#[tokio::test]
async fn a_type_is_not_dropped_while_a_table_with_it_is_created() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.client().await);
    one.rows("CREATE TYPE mood AS ENUM ('sad')").await;
    one.rows("BEGIN; CREATE TABLE t (m mood)").await;
    let dropped = two.code("DROP TYPE mood").await;
    let ended = one.code("COMMIT").await;
    assert_ne!((dropped, ended), ("00000", "00000"), "one of the two must fail");
    if ended == "00000" {
        assert_eq!(
            one.run("INSERT INTO t VALUES ('sad'); SELECT m FROM t").await,
            "INSERT 0 1\nm\nsad\n(1 row)\n"
        );
        assert_eq!(two.code("DROP TYPE mood").await, "2BP01");
    }
    assert_eq!(one.one("SELECT 1").await, "1");
}

/// Another node builds the types from the catalog in whatever order it reads their descriptors.
#[tokio::test]
async fn nested_types_are_readable_on_another_node_after_they_change() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE outer_rows (id int PRIMARY KEY); INSERT INTO outer_rows VALUES (1)").await;
    client.rows("CREATE TYPE mood AS ENUM ('sad'); CREATE TYPE pair AS (gone int, m mood)").await;
    client.rows("CREATE TABLE inner_rows (p pair, n int)").await;
    client.rows("ALTER TABLE outer_rows ADD r inner_rows DEFAULT ROW(ROW(1, 'sad'), 2)").await;
    let other = world.beside(base::NodeId(2), base::ProcessId(1)).await;
    let mut reader = other.client().await;
    assert_eq!(reader.one("SELECT r FROM outer_rows").await, r#"("(1,sad)",2)"#);
    client.rows("ALTER TYPE mood RENAME VALUE 'sad' TO 'calm'").await;
    client.rows("ALTER TYPE pair DROP ATTRIBUTE gone, ADD ATTRIBUTE extra text").await;
    client.rows("INSERT INTO outer_rows VALUES (2, DEFAULT)").await;
    for client in [&mut client, &mut reader] {
        let rows = client.rows("SELECT r FROM outer_rows WHERE (r).n = 2 ORDER BY id").await;
        assert_eq!(rows, [row(&[r#"("(calm,)",2)"#]), row(&[r#"("(calm,)",2)"#])]);
    }
}

#[tokio::test]
async fn copy_and_parameters_check_domains() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE DOMAIN positive AS int NOT NULL CHECK (VALUE > 0)").await;
    client.rows("CREATE TYPE sized AS (n positive); CREATE TABLE t (a positive, b sized[])").await;
    for (line, code) in [("\\N\t{}", "23502"), ("0\t{}", "23514"), ("1\t{(0)}", "23514")] {
        let said = client.copy("COPY t FROM STDIN", format!("{line}\n").as_bytes()).await;
        assert!(said.contains(code), "{line}: {said}");
    }
    let oid = client.one("SELECT 'positive'::regtype::oid").await.parse().unwrap();
    client.session.parse("declared", "SELECT $1", &[oid]).await.unwrap();
    client.session.parse("nested", "INSERT INTO t VALUES (1, $1)", &[]).await.unwrap();
    client.session.sync(&mut client.sink).await.unwrap();
    for (name, value) in [("declared", "0"), ("nested", "{(0)}")] {
        let session = &mut client.session;
        let result = match session.bind("", name, &[text(value)], &[Format::Text], &[Format::Text]).await {
            Ok(_) => session.execute("", 0, true, &mut client.sink).await.map(|_| ()),
            Err(error) => Err(error),
        };
        assert_eq!(result.map_err(|error| error.code()), Err("23514"), "{name}");
        client.session.sync(&mut client.sink).await.unwrap();
    }
    assert_eq!(client.one("SELECT count(*) FROM t").await, "0");
}

/// A new constraint does not miss a row that another transaction is writing.
#[tokio::test]
async fn a_domain_is_not_restricted_while_a_value_is_written() {
    let world = World::new().await;
    let (mut one, mut two) = (world.client().await, world.distant_client().await);
    one.rows("CREATE DOMAIN amount AS int; CREATE TABLE t (a amount)").await;
    one.rows("BEGIN; INSERT INTO t VALUES (-1)").await;
    let altered = two.code("ALTER DOMAIN amount ADD CHECK (VALUE > 0)").await;
    let ended = one.code("COMMIT").await;
    assert_ne!((altered, ended), ("00000", "00000"), "one of the two must fail");
}

#[tokio::test]
async fn a_change_that_breaks_a_view_or_a_key_is_refused() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TYPE pair AS (a int, b int); CREATE TABLE t (p pair)").await;
    client.rows("CREATE VIEW v AS SELECT (p).a FROM t; CREATE INDEX ON t (p)").await;
    for change in ["DROP ATTRIBUTE b", "ADD ATTRIBUTE c json"] {
        assert_eq!(client.code(&format!("ALTER TYPE pair {change}")).await, "0A000", "{change}");
    }
    assert_eq!(client.code("ALTER TYPE pair RENAME ATTRIBUTE b TO c").await, "00000");
    // The view has stored which attribute it reads.
    client.rows("INSERT INTO t VALUES (ROW(1, 2)); ALTER TYPE pair RENAME ATTRIBUTE a TO d").await;
    assert_eq!(client.one("SELECT a FROM v").await, "1");
}

#[tokio::test]
async fn referential_actions_check_domains() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE DOMAIN small AS int NOT NULL CHECK (VALUE < 10)").await;
    client.rows("CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1)").await;
    client.rows("CREATE TABLE child (id small REFERENCES parent ON UPDATE CASCADE ON DELETE SET NULL)").await;
    client.rows("INSERT INTO child VALUES (1)").await;
    assert_eq!(client.code("UPDATE parent SET id = 20").await, "23514");
    assert_eq!(client.code("DELETE FROM parent").await, "23502");
}

/// The column of a recursive query had the length of its first term, so that INSERT did not pad later values.
#[tokio::test]
async fn an_index_finds_padded_text_from_a_recursive_query() {
    let world = World::new().await;
    let mut client = world.client().await;
    let insert = "CREATE TABLE t (c char(4) PRIMARY KEY); INSERT INTO t
        WITH RECURSIVE r(c) AS (SELECT 'a'::char(4) UNION SELECT 'b'::bpchar FROM r) SELECT c FROM r";
    client.rows(insert).await;
    assert_eq!(client.one("SELECT c FROM t WHERE c = 'b'").await, "b   ");
}
