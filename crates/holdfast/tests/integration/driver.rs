//! tokio-postgres against a real node: binary parameters of every type that the driver supports, prepared statements,
//! transactions, COPY, pipelining, cancel requests, fields of errors.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::{SinkExt as _, StreamExt as _, TryStreamExt as _, pin_mut};
use tokio_postgres::types::{FromSql, IsNull, Kind, Timestamp, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

use crate::support::Node;

/// Sends a value as a binary parameter and reads it back.
async fn round_trip<'a, T>(client: &Client, ty: &str, value: T)
where
    T: ToSql + Sync + PartialEq + std::fmt::Debug + for<'f> tokio_postgres::types::FromSql<'f>,
{
    let sql = format!("SELECT $1::{ty}, $1::{ty} IS NULL, NULL::{ty}");
    let row = client.query_one(&sql, &[&value]).await.unwrap_or_else(|e| panic!("{ty}: {e:?}"));
    assert_eq!(row.get::<_, T>(0), value, "{ty}");
    assert!(!row.get::<_, bool>(1), "{ty}");
    assert!(row.get::<_, Option<T>>(2).is_none(), "{ty}");
}

#[tokio::test]
async fn binary_values_of_every_type_are_returned_unchanged() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = Node::start(&dir.path().join("node"));
    let client = node.connect().await;
    round_trip(&client, "bool", true).await;
    round_trip(&client, "int2", i16::MIN).await;
    round_trip(&client, "int4", i32::MAX).await;
    round_trip(&client, "int8", i64::MIN).await;
    round_trip(&client, "float4", -0.5f32).await;
    round_trip(&client, "float8", 1e300f64).await;
    round_trip(&client, "text", "Ünïcödé ☃".to_owned()).await;
    round_trip(&client, "varchar(30)", "short".to_owned()).await;
    round_trip(&client, "bytea", vec![0u8, 255, 92]).await;
    round_trip(&client, "uuid", uuid::Uuid::from_u128(5)).await;
    round_trip(&client, "jsonb", serde_json::json!({"a": [1, null, "x"]})).await;
    round_trip(&client, "timestamptz", UNIX_EPOCH + Duration::from_micros(1_700_000_000_123_456)).await;
    round_trip(&client, "timestamp", UNIX_EPOCH + Duration::from_micros(1)).await;
    round_trip(&client, "timestamptz", Timestamp::<SystemTime>::PosInfinity).await;
    round_trip(&client, "int4[]", vec![Some(1), None, Some(3)]).await;
    round_trip(&client, "text[]", vec!["a,b".to_owned(), String::new()]).await;
    round_trip(&client, "oid", 4_000_000_000u32).await;
}

#[tokio::test]
async fn transactions_prepared_statements_and_errors() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = Node::start(&dir.path().join("node"));
    let mut client = node.connect().await;
    client.batch_execute("CREATE TABLE t (a int PRIMARY KEY, b text NOT NULL)").await.expect("a table");
    let insert = client.prepare("INSERT INTO t VALUES ($1, $2)").await.expect("prepared");
    assert_eq!(insert.params(), &[Type::INT4, Type::TEXT]);
    // Pipelined: all are sent before the first answer arrives.
    let inserts = (0..100).map(|a: i32| {
        let (client, insert) = (&client, &insert);
        async move { client.execute(insert, &[&a, &a.to_string()]).await }
    });
    for done in futures::future::join_all(inserts).await {
        assert_eq!(done.expect("inserted"), 1);
    }
    let error = client.execute(&insert, &[&5, &"five"]).await.expect_err("there is a five");
    let error = error.as_db_error().expect("from the server").clone();
    assert_eq!(error.code().code(), "23505");
    assert_eq!(error.constraint(), Some("t_pkey"));
    assert_eq!(error.detail(), Some("Key (a)=(5) already exists."));

    let transaction = client.transaction().await.expect("begun");
    transaction.execute("DELETE FROM t WHERE a >= $1", &[&50]).await.expect("deleted");
    let portal = transaction.bind("SELECT a FROM t ORDER BY a", &[]).await.expect("bound");
    let first = transaction.query_portal(&portal, 20).await.expect("some");
    let rest = transaction.query_portal(&portal, 0).await.expect("the rest");
    assert_eq!((first.len(), rest.len()), (20, 30));
    assert_eq!(rest[0].get::<_, i32>(0), 20);
    transaction.rollback().await.expect("rolled back");
    let count: i64 = client.query_one("SELECT count(*) FROM t", &[]).await.expect("counted").get(0);
    assert_eq!(count, 100);

    let messages =
        client.simple_query("SELECT 1 AS x; SELECT b FROM t WHERE a = 7").await.expect("two statements");
    let rows: Vec<_> = messages
        .iter()
        .filter_map(|m| match m {
            SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
            _ => None,
        })
        .collect();
    assert_eq!(rows, ["1", "7"]);
}

/// A driver keeps its prepared statements, and their parameter types, while a migration changes the table.
#[tokio::test]
async fn statements_outlive_a_change_of_their_table() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = Node::start(&dir.path().join("node"));
    let (client, migration) = (node.connect().await, node.connect().await);
    client.batch_execute("CREATE TABLE t (id int PRIMARY KEY, v int)").await.expect("a table");
    let insert = client.prepare("INSERT INTO t VALUES ($1, $2)").await.expect("prepared");
    let update = client.prepare("UPDATE t SET v = $2 WHERE id = $1").await.expect("prepared");
    let select = client.prepare("SELECT id, v FROM t WHERE id = $1").await.expect("prepared");
    client.execute(&insert, &[&1, &10]).await.expect("inserted");
    migration.batch_execute("ALTER TABLE t ALTER id TYPE bigint, ALTER v TYPE text").await.expect("changed");
    client.execute(&insert, &[&2, &20]).await.expect("inserted");
    client.execute(&update, &[&1, &11]).await.expect("updated");
    let error = client.query(&select, &[&1]).await.expect_err("the columns have changed");
    assert_eq!(error.code().map(|code| code.code()), Some("0A000"));
    let rows = migration.query("SELECT id, v FROM t ORDER BY id", &[]).await.expect("they can be read");
    let rows: Vec<(i64, &str)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
    assert_eq!(rows, [(1, "11"), (2, "20")]);
    assert_eq!(migration.execute("DELETE FROM t WHERE id = 2", &[]).await.expect("deleted"), 1);
}

#[tokio::test]
async fn copy_in_and_out() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = Node::start(&dir.path().join("node"));
    let client = node.connect().await;
    client.batch_execute("CREATE TABLE t (a int PRIMARY KEY, b text)").await.expect("a table");
    let sink = client.copy_in("COPY t FROM STDIN").await.expect("copying");
    pin_mut!(sink);
    for chunk in 0..50 {
        let rows: String = (0..100).map(|i| format!("{}\trow\n", chunk * 100 + i)).collect();
        sink.send(bytes::Bytes::from(rows)).await.expect("sent");
    }
    assert_eq!(sink.finish().await.expect("copied"), 5000);
    let out = client.copy_out("COPY (SELECT a FROM t ORDER BY a) TO STDOUT").await.expect("copying");
    let all: Vec<bytes::Bytes> = out.try_collect().await.expect("copied");
    let text = String::from_utf8(all.concat()).expect("text");
    assert!(text.lines().map(|l| l.parse::<i32>().expect("a number")).eq(0..5000));
}

/// A value of an enum type.
#[derive(Debug, PartialEq)]
struct Label(String);

type Failure = Box<dyn std::error::Error + Sync + Send>;

impl FromSql<'_> for Label {
    fn from_sql(_: &Type, raw: &[u8]) -> Result<Label, Failure> {
        Ok(Label(std::str::from_utf8(raw)?.to_owned()))
    }

    fn accepts(ty: &Type) -> bool {
        matches!(ty.kind(), Kind::Enum(_))
    }
}

impl ToSql for Label {
    fn to_sql(&self, _: &Type, out: &mut bytes::BytesMut) -> Result<IsNull, Failure> {
        out.extend_from_slice(self.0.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(ty: &Type) -> bool {
        <Label as FromSql>::accepts(ty)
    }

    to_sql_checked!();
}

#[tokio::test]
async fn enums_are_looked_up_by_their_oid() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = Node::start(&dir.path().join("node"));
    let client = node.connect().await;
    client.batch_execute("CREATE TYPE mood AS ENUM ('sad', 'happy')").await.expect("a type");
    client.batch_execute("ALTER TYPE mood ADD VALUE 'so-so' AFTER 'sad'").await.expect("a value");
    round_trip(&client, "mood", Label("so-so".to_owned())).await;
    round_trip(&client, "mood[]", vec![Label("happy".to_owned()), Label("sad".to_owned())]).await;
    let statement = client.prepare("SELECT $1::mood").await.expect("prepares");
    let ty = &statement.params()[0];
    assert_eq!((ty.schema(), ty.name()), ("public", "mood"));
    let labels = ["sad", "so-so", "happy"].map(str::to_owned).to_vec();
    assert_eq!(ty.kind(), &Kind::Enum(labels));
    let error = client.query_one(&statement, &[&Label("glad".to_owned())]).await.expect_err("no such value");
    assert_eq!(error.code().map(|c| c.code()), Some("22P02"));
}

#[tokio::test]
async fn a_cancel_request_stops_a_statement() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = Node::start(&dir.path().join("node"));
    let client = node.connect().await;
    let token = client.cancel_token();
    let running = client.query_one(
        "SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 100000) b
         WHERE a <> b AND (SELECT pg_try_advisory_lock(1))",
        &[],
    );
    // The lock shows that the statement runs. An earlier request would do nothing, and a second one could stop the next
    // statement.
    let cancelling = async {
        let watcher = node.connect().await;
        let locks = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory'";
        while watcher.query(locks, &[]).await.expect("the locks").is_empty() {}
        token.cancel_query(NoTls).await.expect("sent");
    };
    let (done, ()) = tokio::join!(running, cancelling);
    let error = done.expect_err("ten billion pairs take longer");
    assert_eq!(error.code().map(|c| c.code()), Some("57014"));
    let mut stream =
        Box::pin(client.query_raw("SELECT 1", Vec::<i32>::new()).await.expect("the session continues"));
    assert!(stream.next().await.is_some());
}
