//! Hash-sharded keys (USING HASH) change where rows are stored, and no result.

use crate::support::World;

/// `#` is where USING HASH goes.
const SCHEMA: &[&str] = &[
    "CREATE TABLE p (id int PRIMARY KEY #, name text UNIQUE #, price numeric, seen timestamp)",
    "CREATE TABLE c (p int REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE, n int, note text, PRIMARY KEY (p, n) #)",
    "CREATE TABLE d (p int, n int, FOREIGN KEY (p, n) REFERENCES c ON DELETE SET NULL ON UPDATE CASCADE)",
    "CREATE INDEX ON p (price DESC) #",
    "CREATE INDEX ON p (seen, lower(name)) # WHERE id > 5",
    "CREATE INDEX ON d (p, n) #",
    "INSERT INTO p SELECT i, nullif('n' || i, 'n7'), nullif(i % 9, 3) * 1.50, '2026-01-01'::date + i / 4
     FROM generate_series(1, 300) i",
    "INSERT INTO c SELECT i / 5 + 1, i % 5, 'c' || i FROM generate_series(0, 499) i",
    "INSERT INTO d SELECT p, n FROM c WHERE n < 2",
    "CREATE UNIQUE INDEX ON c (note) #",
    "ANALYZE",
];

const QUERIES: &[&str] = &[
    "SELECT * FROM p WHERE id = 17",
    "SELECT id FROM p WHERE id IN (250, 3, 40, 999) ORDER BY id",
    "SELECT id FROM p WHERE id = ANY ('{9,2,77}') ORDER BY id DESC LIMIT 2",
    "SELECT id FROM p WHERE id BETWEEN 10 AND 30 ORDER BY id",
    "SELECT id FROM p WHERE id > 290 ORDER BY id DESC LIMIT 3",
    "SELECT id FROM p ORDER BY id LIMIT 5 OFFSET 2",
    "SELECT min(id), max(id), count(*), min(price), max(name) FROM p",
    "SELECT id FROM p WHERE name = 'n42' OR name IS NULL ORDER BY id",
    "SELECT id FROM p WHERE name IS NULL",
    "SELECT name FROM p WHERE name LIKE 'n29%' ORDER BY name",
    "SELECT id FROM p WHERE price = 3 ORDER BY id LIMIT 4",
    "SELECT price FROM p WHERE price < 5 ORDER BY price DESC LIMIT 40",
    "SELECT count(*) FROM p WHERE price IS NULL",
    "SELECT DISTINCT price FROM p ORDER BY price DESC",
    "SELECT id FROM p WHERE id > 5 AND seen = '2026-01-09' ORDER BY lower(name)",
    "SELECT n, note FROM c WHERE p = 7 ORDER BY n DESC",
    "SELECT note FROM c WHERE p = 7 AND n > 1 ORDER BY n LIMIT 2",
    "SELECT p, n FROM c WHERE (p, n) > (98, 2) ORDER BY p, n",
    "SELECT p, count(*) FROM c WHERE p < 9 GROUP BY p ORDER BY p",
    "SELECT DISTINCT ON (p) p, n FROM c ORDER BY p, n DESC LIMIT 5",
    "SELECT id, sum(id) OVER (ORDER BY id) FROM p ORDER BY id LIMIT 4",
    "SELECT name, note FROM p JOIN c ON c.p = p.id WHERE name = 'n12' ORDER BY n",
    "SELECT name FROM c JOIN p ON c.p = p.id WHERE note = 'c77'",
    "SELECT count(*) FROM d JOIN c USING (p, n) WHERE d.p = 4",
    "SELECT count(*) FROM p WHERE NOT EXISTS (SELECT FROM c WHERE c.p = p.id)",
    "SELECT count(*), count(p) FROM d",
];

const CHANGES: &[&str] = &[
    "INSERT INTO p VALUES (17, 'other')",
    "INSERT INTO p VALUES (1000, 'n1')",
    "INSERT INTO c VALUES (1000, 1, 'orphan')",
    "INSERT INTO p VALUES (17, 'x', 1) ON CONFLICT (id) DO UPDATE SET price = 3.000",
    "INSERT INTO p VALUES (1001, 'n42', 1) ON CONFLICT (name) DO UPDATE SET price = NULL",
    "UPDATE p SET price = price + 1 WHERE id = 20",
    "UPDATE p SET id = id + 2000 WHERE id BETWEEN 150 AND 155",
    "UPDATE p SET id = 3000 WHERE id = 4",
    "DELETE FROM p WHERE id < 4 OR id = 12",
    "ALTER TABLE p ALTER id TYPE int8",
    "ALTER TABLE c SPLIT AT VALUES (50)",
];

async fn transcript(sharded: &str) -> Vec<String> {
    let world = World::new().await;
    let mut client = world.client().await;
    for statement in SCHEMA {
        client.rows(&statement.replace('#', sharded)).await;
    }
    let mut said = Vec::new();
    for statement in QUERIES.iter().chain(CHANGES).chain(QUERIES) {
        let answer = client.run(statement).await;
        said.extend((!statement.contains("SPLIT")).then(|| format!("{statement}\n{answer}")));
    }
    said
}

#[tokio::test]
async fn results_are_the_same_as_without_buckets() {
    let plain = transcript("").await;
    for sharded in ["USING HASH", "USING HASH WITH (bucket_count = 3)"] {
        for (got, expected) in transcript(sharded).await.iter().zip(&plain) {
            assert_eq!(got, expected, "{sharded}");
        }
    }
}

#[tokio::test]
async fn ascending_keys_go_to_all_buckets() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY USING HASH WITH (bucket_count = 4), a int)").await;
    let mut buckets = std::collections::BTreeSet::new();
    for id in 1000..1020 {
        let split = client.rows(&format!("ALTER TABLE t SPLIT AT VALUES ({id})")).await;
        buckets.extend(split[0][1].as_deref().and_then(|key| key.split('/').nth(3)).map(str::to_owned));
    }
    assert_eq!(Vec::from_iter(buckets), ["bucket 0", "bucket 1", "bucket 2", "bucket 3"]);
}

/// pg_dump writes these definitions.
#[tokio::test]
async fn the_definition_of_an_index_keeps_its_buckets() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY, a int)").await;
    client.rows("CREATE INDEX i ON t (a) USING HASH").await;
    let definition = client.one("SELECT pg_get_indexdef('i'::regclass)").await;
    assert_eq!(definition, "CREATE INDEX i ON public.t USING btree (a) WITH (bucket_count='16')");
    client.rows("DROP INDEX i").await;
    client.rows(&definition).await;
    assert_eq!(client.one("SELECT pg_get_indexdef('i'::regclass)").await, definition);
    for count in ["1", "257", "-3", "many"] {
        assert_eq!(
            client.code(&format!("CREATE INDEX ON t (a) USING HASH WITH (bucket_count = {count})")).await,
            "22023"
        );
    }
}
