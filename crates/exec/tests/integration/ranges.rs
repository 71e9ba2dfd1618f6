//! ALTER TABLE … SPLIT AT and UNSPLIT, and SHOW RANGES.

use crate::support::{Client, World};

type Rows = Vec<Vec<Option<String>>>;

fn column(rows: &[Vec<Option<String>>], at: usize) -> Vec<&str> {
    rows.iter().map(|row| row[at].as_deref().unwrap_or("NULL")).collect()
}

async fn answers(client: &mut Client) -> Vec<Rows> {
    let mut out = Vec::new();
    for query in [
        "SELECT count(*), sum(c), min(b), max(b) FROM t",
        "SELECT a, b FROM t WHERE a BETWEEN 9 AND 11 ORDER BY a",
        "SELECT a, c FROM t ORDER BY c DESC LIMIT 3",
        "SELECT a FROM t WHERE c < 170 ORDER BY c DESC LIMIT 4",
        "SELECT a FROM t ORDER BY a DESC, b DESC LIMIT 12",
    ] {
        out.push(client.rows(query).await);
    }
    out
}

#[tokio::test]
async fn tables_and_indexes_are_split_at_values_of_their_keys() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (a int, b text, c int, PRIMARY KEY (a, b))").await;
    client.rows("CREATE INDEX t_c ON t (c DESC)").await;
    client.rows("INSERT INTO t SELECT i, 'b' || i, i * 10 FROM generate_series(1, 30) i").await;
    let before = answers(&mut client).await;
    let made = client.rows("ALTER TABLE t SPLIT AT VALUES (5 + 5), (20, 'b20')").await;
    assert_eq!(column(&made, 1), ["/t/t_pkey/10", "/t/t_pkey/20/b20"]);
    let made = client.rows("ALTER INDEX t_c SPLIT AT VALUES (150)").await;
    assert_eq!(column(&made, 1), ["/t/t_c/150"]);
    // Splitting at the start of a range does nothing.
    client.rows("ALTER TABLE t SPLIT AT VALUES (10)").await;
    let shown = client.rows("SHOW RANGES").await;
    let cuts = ["/t/t_pkey/10", "/t/t_pkey/20/b20", "/t/t_c/150"];
    assert_eq!(column(&shown, 1), [&["<min>"][..], &cuts].concat());
    assert_eq!(column(&shown, 2), [&cuts[..], &["<max>"]].concat());
    assert_eq!(client.rows("SHOW RANGES FROM TABLE t").await.len(), 4);
    assert_eq!(client.rows("SHOW RANGES FROM INDEX t_pkey").await.len(), 3);
    assert_eq!(client.rows("SHOW RANGES FROM INDEX t_c").await.len(), 2);
    assert_eq!(answers(&mut client).await, before);

    let changed = client.rows("UPDATE t SET c = c + 1 WHERE a IN (1, 15, 30) RETURNING a").await;
    assert_eq!(changed.len(), 3);
    assert_eq!(client.rows("DELETE FROM t WHERE a % 10 = 0 RETURNING a").await.len(), 3);
    assert_eq!(client.one("SELECT count(*) FROM t").await, "27");
    client.rows("TRUNCATE t").await;
    assert_eq!(client.one("SELECT count(*) FROM t").await, "0");
    client.rows("DROP TABLE t").await;
    exec::testing::collect_garbage(&world.node).await.unwrap();
}

#[tokio::test]
async fn unsplit_returns_the_keys_at_which_ranges_begin() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (a int PRIMARY KEY, b int UNIQUE)").await;
    client.rows("ALTER TABLE t SPLIT AT VALUES (10), (20)").await;
    client.rows("ALTER INDEX t@t_b_key SPLIT AT VALUES (5)").await;
    assert_eq!(column(&client.rows("ALTER TABLE t UNSPLIT AT VALUES (15), (20)").await, 1), ["/t/t_pkey/20"]);
    assert_eq!(column(&client.rows("ALTER INDEX t_b_key UNSPLIT ALL").await, 1), ["/t/t_b_key/5"]);
    assert_eq!(client.rows("ALTER TABLE t UNSPLIT ALL").await.len(), 3);
}

#[tokio::test]
async fn invalid_splits_are_refused() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE VIEW v AS SELECT 1 AS one").await;
    client.rows("CREATE TABLE u (a int PRIMARY KEY)").await;
    for (statement, code) in [
        ("ALTER TABLE v SPLIT AT VALUES (1)", "42809"),
        ("ALTER TABLE nowhere SPLIT AT VALUES (1)", "42P01"),
        ("ALTER INDEX nowhere SPLIT AT VALUES (1)", "42P01"),
        ("ALTER TABLE u SPLIT AT VALUES (1, 2)", "42601"),
        ("ALTER TABLE u SPLIT AT VALUES ('one')", "22P02"),
        ("ALTER TABLE u SPLIT AT VALUES (a)", "42703"),
        ("ALTER TABLE u SPLIT AT VALUES", "42601"),
        ("SHOW RANGES FROM u", "42601"),
    ] {
        assert_eq!(client.code(statement).await, code, "{statement}");
    }
    assert_eq!(client.rows("SHOW RANGES").await.len(), 1);
    // These words are not reserved: they have a meaning only in these statements.
    client.rows("CREATE TABLE split (ranges int PRIMARY KEY)").await;
    client.rows("ALTER TABLE split SPLIT AT VALUES (0)").await;
    assert_eq!(client.rows("SHOW RANGES").await.len(), 2);
}
