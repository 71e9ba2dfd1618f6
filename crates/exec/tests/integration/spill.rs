//! Joins, aggregates, DISTINCT, set operations and window functions over more than work_mem.

use crate::support::{Client, World};

/// Both tables have duplicate keys, keys that the other one lacks, and NULLs.
const TABLES: &str = "
    CREATE TABLE a (id int PRIMARY KEY, k int, s text);
    CREATE TABLE b (id int PRIMARY KEY, k int, s text);
    INSERT INTO a SELECT i, nullif(i % 2500, 7), md5((i % 2800)::text) FROM generate_series(1, 3000) i;
    INSERT INTO b SELECT i, nullif(i % 2300 + 1000, 1007), md5((i % 2100 + 1500)::text) FROM generate_series(1, 3000) i";

const QUERIES: &[&str] = &[
    "SELECT a.id, b.id FROM a JOIN b ON a.k = b.k",
    "SELECT a.id, b.id FROM a JOIN b ON a.s = b.s AND a.k % 2 = b.id % 2",
    "SELECT a.id, b.s FROM a LEFT JOIN b ON a.k = b.k AND a.id % 3 <> b.id % 5",
    "SELECT a.s, b.id FROM a RIGHT JOIN b ON a.k = b.k",
    "SELECT a.id, b.id FROM a FULL JOIN b ON a.k = b.k",
    "SELECT a.id, b.id FROM a FULL JOIN b ON a.k = nullif(b.k, b.k)",
    // Most rows have one key.
    "SELECT a.id, b.id FROM a JOIN b ON a.k = greatest(b.k - 3000, 0)",
    "SELECT id FROM a WHERE k IN (SELECT k FROM b)",
    "SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.k = a.k AND b.id > a.id - 900)",
    "SELECT id FROM a WHERE k NOT IN (SELECT k FROM b WHERE k IS NOT NULL)",
    "SELECT count(*) FROM a WHERE k NOT IN (SELECT nullif(id, 2999) + 1000 FROM b)",
    // The leaseholders compute the first one in part.
    "SELECT k, count(*), avg(id), max(s) FROM a GROUP BY k",
    "SELECT s, array_agg(id), count(DISTINCT k) FROM (SELECT * FROM a ORDER BY id DESC OFFSET 0) o GROUP BY s",
    "SELECT k, s, grouping(k, s), sum(id) FROM a GROUP BY CUBE (k, s)",
    "SELECT r, count(*) FROM (SELECT ROW(k, ARRAY[s]) AS r FROM a) rows GROUP BY r",
    "SELECT DISTINCT k, s FROM (SELECT * FROM a UNION ALL SELECT * FROM a) twice",
    "SELECT s FROM a UNION SELECT s FROM b",
    "SELECT k FROM a INTERSECT SELECT k FROM b",
    "SELECT k FROM a INTERSECT ALL SELECT k FROM b",
    "SELECT k FROM a EXCEPT SELECT k FROM b",
    "SELECT k FROM a EXCEPT ALL SELECT k FROM b",
    "SELECT id, sum(k) OVER w, lag(s) OVER w FROM a WINDOW w AS (PARTITION BY nullif(id % 50, 3) ORDER BY id)",
    "SELECT id, rank() OVER w, dense_rank() OVER w FROM a WINDOW w AS (PARTITION BY id % 2 ORDER BY k / 7)",
    // One group, or few.
    "SELECT count(DISTINCT s), sum(DISTINCT k), count(DISTINCT (k, s)), count(*) FROM a",
    "SELECT id % 3, string_agg(s, '' ORDER BY k DESC, id), array_agg(DISTINCT k), max(s) FROM a GROUP BY 1",
    "SELECT mode() WITHIN GROUP (ORDER BY k), percentile_cont('{0,0.3,1}'::float[]) WITHIN GROUP (ORDER BY k) FROM a",
    // One partition.
    "SELECT id, sum(k) OVER (), ntile(7) OVER w, lag(s, 900) OVER w, cume_dist() OVER w FROM a WINDOW w AS (ORDER BY id)",
    "SELECT id, count(s) OVER (ORDER BY k RANGE BETWEEN 700 PRECEDING AND 3 FOLLOWING) FROM a",
    "SELECT id, max(s) OVER (ORDER BY k GROUPS BETWEEN 2 PRECEDING AND 1 FOLLOWING EXCLUDE TIES) FROM a",
];

async fn sorted(client: &mut Client, query: &str) -> Vec<Vec<Option<String>>> {
    let mut rows = client.rows(query).await;
    rows.sort();
    rows
}

#[tokio::test]
async fn results_do_not_depend_on_work_mem() {
    let world = World::new().await;
    let (mut large, mut small) = (world.client().await, world.client().await);
    large.rows(TABLES).await;
    small.rows("SET work_mem = '64kB'").await;
    for query in QUERIES {
        let expected = sorted(&mut large, query).await;
        assert!(!expected.is_empty() && sorted(&mut small, query).await == expected, "{query}");
    }
}

/// This also shows that each query of the other test spills.
#[tokio::test]
async fn a_temporary_file_that_cannot_be_created_is_an_error() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let world = World::with(|config| config.temp_dir = file.path().join("below")).await;
    let mut client = world.client().await;
    client.rows(TABLES).await;
    for query in QUERIES {
        client.rows(&format!("RESET work_mem; {query}; SET work_mem = '64kB'")).await;
        assert_eq!(client.code(query).await, "58030", "{query}");
    }
}

#[tokio::test]
async fn ten_times_work_mem_needs_less_than_one_and_a_half_times() {
    let world = World::with(|config| config.session_bytes_max = 3 << 19).await;
    let mut client = world.client().await;
    client.rows("SET work_mem = '1MB'").await;
    // 12 MB, of which a batch has 0.2 MB.
    let rows = "(SELECT i, lpad(i::text, 200) AS s FROM generate_series(1, 60000) i OFFSET 0)";
    for query in [
        format!("SELECT count(a.s || b.s) FROM {rows} a JOIN {rows} b ON a.i = b.i"),
        format!("SELECT count(*) FROM (SELECT s, sum(i) FROM {rows} a GROUP BY s) groups"),
        format!("SELECT count(*) FROM (SELECT DISTINCT s FROM {rows} a) different"),
        format!(
            "SELECT max(n) FROM (SELECT row_number() OVER (ORDER BY i) AS n, s FROM {rows} a) w WHERE s > ''"
        ),
        format!("SELECT count(DISTINCT s) FROM {rows} a"),
        format!(
            "SELECT sum(n) FROM (SELECT count(DISTINCT (i, s)) AS n FROM {rows} a GROUP BY i % 2) groups"
        ),
        format!("SELECT trim(percentile_disc(1) WITHIN GROUP (ORDER BY s)) FROM {rows} a"),
        format!("SELECT max(n) FROM (SELECT count(s) OVER () AS n FROM {rows} a) w"),
        format!(
            "SELECT trim(max(next)) FROM (SELECT lead(s, 9000) OVER (ORDER BY i) AS next FROM {rows} a) w"
        ),
        format!(
            "SELECT trim(max(m)) FROM (SELECT max(s) OVER (ORDER BY i RANGE 2 PRECEDING) AS m FROM {rows} a) w"
        ),
    ] {
        assert_eq!(client.one(&query).await, "60000", "{query}");
    }
}

#[tokio::test]
async fn keys_and_arguments_may_wait_and_are_evaluated_once() {
    let world = World::new().await;
    let mut client = world.client().await;
    let rows = "generate_series(1, 3000) i";
    for (query, expected) in [
        (format!("SELECT count(DISTINCT nextval('s')) FILTER (WHERE i % 2 = 0) FROM {rows}"), "1500"),
        (format!("SELECT count(*) FROM (SELECT FROM {rows} GROUP BY nextval('s')) groups"), "3000"),
        (
            format!(
                "SELECT count(*) FROM (SELECT max(nextval('s')) OVER w - min(i) OVER w AS d FROM {rows}
                 WINDOW w AS (ORDER BY i ROWS 1 PRECEDING)) w WHERE d = 1"
            ),
            "2999",
        ),
    ] {
        client.rows("DROP SEQUENCE IF EXISTS s; CREATE SEQUENCE s").await;
        assert_eq!(client.one(&query).await, expected, "{query}");
    }
}
