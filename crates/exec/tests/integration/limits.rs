//! Short statements that need more memory or stack than there is: each gets an error, and the node continues.

use datum::{Datum, Error};
use exec::{ClientGone, Completion, Field, Format, Rows, Severity, Sink};

use crate::support::World;

/// Values that grow by sharing, by doubling, or with every row.
const ENDLESS: &[(&str, &str)] = &[
    // Nested rows: small in memory, but 2^500 fields when they are read.
    (
        "WITH RECURSIVE r (n, x) AS (SELECT 1, ROW (1) UNION ALL SELECT n + 1, ROW (x, x) FROM r WHERE n < 500)
         SELECT count(*) FROM r",
        "53200",
    ),
    (
        "WITH RECURSIVE r (n, x) AS (SELECT 1, ROW (1) UNION ALL SELECT n + 1, ROW (x) FROM r WHERE n < 50000)
         SELECT count(*) FROM r",
        "54001",
    ),
    (
        "WITH RECURSIVE r (n, j) AS
            (SELECT 1, '[]'::jsonb UNION ALL SELECT n + 1, jsonb_build_array(j) FROM r WHERE n < 5000)
         SELECT count(*) FROM r",
        "54001",
    ),
    ("SELECT array_fill(repeat('x', 100000), ARRAY[1000000])", "54000"),
    ("SELECT array_agg(repeat('x', 1000)) FROM generate_series(1, 1000000)", "53200"),
    ("SELECT array_agg(repeat('x', 10000) ORDER BY g) FROM generate_series(1, 10000) AS g", "53200"),
    ("SELECT string_agg(repeat('x', 1000000), '') FROM generate_series(1, 100000)", "53200"),
    ("SELECT repeat('x', 30000000), repeat('y', 30000000), repeat('z', 30000000)", "53200"),
    (
        "SELECT repeat('x', 30000000 + g), repeat('y', 30000000 + g), g FROM generate_series(1, 9) AS g",
        "53200",
    ),
];

#[tokio::test]
async fn statements_without_a_size_limit_fail() {
    let world = World::with(|config| config.session_bytes_max = 32 << 20).await;
    let mut client = world.client().await;
    for (sql, code) in ENDLESS {
        assert_eq!(client.code(sql).await, *code, "{sql}");
    }
    assert_eq!(client.one("SELECT 1").await, "1");
}

/// Very deep expression trees, built in several ways. Code that traverses or drops them must not overflow the stack.
#[tokio::test]
async fn very_deep_expressions_are_refused() {
    let world = World::new().await;
    let mut client = world.client().await;
    let sum = |inner: &str| format!("({inner}{})", " + 1".repeat(2000));
    let mut nested = "1".to_owned();
    for _ in 0..20 {
        nested = sum(&nested);
    }
    assert_eq!(client.code(&format!("SELECT {nested}")).await, "54001");
    let casts = format!("(1{})", "::int".repeat(2000));
    assert_eq!(client.code(&format!("SELECT ({casts}{})", "::int".repeat(2000))).await, "54001");
    let unions = format!("({})", vec!["SELECT 1"; 2000].join(" UNION ALL "));
    let unions = format!("{unions}{}", " UNION ALL SELECT 1".repeat(2000));
    assert_eq!(client.code(&unions).await, "54001");
    assert_eq!(client.one(&format!("SELECT {}", sum("0"))).await, "2000");
    assert_eq!(client.one(&format!("SELECT 'int{}'::regtype", "[]".repeat(100_000))).await, "integer[]");
}

/// Queries that read a subquery twice, which reads another one twice, and so on.
#[test]
fn doubled_queries_are_planned_or_refused() {
    // Operators recurse for each level of a plan. The thread of a node has 64 MiB for that, the thread of a test 2 MiB.
    stacker::grow(8 << 20, run_doubled_queries);
}

#[tokio::main(flavor = "current_thread")]
async fn run_doubled_queries() {
    let world = World::new().await;
    let mut client = world.client().await;
    let mut query = "SELECT g AS x FROM generate_series(1, 3) AS g".to_owned();
    for _ in 0..40 {
        query = format!("SELECT x - x + 1 AS x FROM ({query}) AS q");
    }
    assert_eq!(client.one(&format!("SELECT count(*) FROM ({query}) AS q WHERE x > 0")).await, "3");
    assert_eq!(client.one(&format!("{query} ORDER BY x LIMIT 1")).await, "1");

    let ctes: Vec<String> = (1..40)
        .map(|i| format!("c{i} AS NOT MATERIALIZED (SELECT a.x FROM c{0} AS a, c{0} AS b)", i - 1))
        .collect();
    let ctes = format!("WITH c0 AS (SELECT 1 AS x), {} SELECT count(*) FROM c39", ctes.join(", "));
    assert_eq!(client.one(&ctes).await, "1");

    let mut refused = None;
    client.run("CREATE VIEW v0 AS SELECT 1 AS x").await;
    for i in 1..40 {
        let sql = format!("CREATE VIEW v{i} AS SELECT a.x FROM v{0} AS a, v{0} AS b", i - 1);
        let code = client.code(&sql).await;
        if code != "00000" {
            refused = Some(code);
            break;
        }
    }
    assert_eq!(refused, Some("54001"));
}

/// Records the size of the largest batch.
#[derive(Default)]
struct Largest(usize);

impl Sink for Largest {
    fn fields(&mut self, _: &[Field], _: &[Format]) -> Result<(), ClientGone> {
        Ok(())
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> Result<(), ClientGone> {
        self.0 = self.0.max(rows.flatten().map(Datum::memory_size).sum());
        Ok(())
    }

    fn complete(&mut self, _: &Completion) {}

    fn notice(&mut self, _: Severity, _: &Error) {}

    fn parameter(&mut self, _: &str, _: &str) {}

    fn notification(&mut self, _: i32, _: &str, _: &str) {}

    fn copy_in(&mut self, _: bool, _: usize) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_out(&mut self, _: bool, _: usize) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_rows(&mut self, _: &[u8], _: &[usize]) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_done(&mut self) -> Result<(), ClientGone> {
        Ok(())
    }
}

#[tokio::test]
async fn large_values_are_sent_in_small_batches() {
    let world = World::with(|config| config.session_bytes_max = 32 << 20).await;
    let mut client = world.client().await;
    for sql in [
        "SELECT repeat('x', 1000000) FROM generate_series(1, 200)",
        "SELECT string_agg(repeat('x', 1000), '') OVER (ORDER BY g) FROM generate_series(1, 1000) AS g",
    ] {
        let mut sink = Largest::default();
        client.session.simple(sql, &mut sink).await.expect(sql);
        assert!((1 << 19..8 << 20).contains(&sink.0), "{sql}: {}", sink.0);
    }
}

#[tokio::test]
async fn explain_cuts_expressions_that_double_at_each_level() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (x int)").await;
    let sql =
        (0..20).fold("SELECT x FROM t".to_owned(), |below, _| format!("SELECT x + x AS x FROM ({below}) s"));
    let plan = client.rows(&format!("EXPLAIN {sql} ORDER BY 1")).await;
    assert!(plan.iter().flatten().flatten().all(|line| line.len() < 20_000));
}
