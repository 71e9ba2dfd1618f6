//! Queries that need few rows examine few keys, however large their tables are.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base::{Span, Timestamp};
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;
use storage::{ReadAt, Reader};

use crate::support::{Client, World};

/// Counts the keys of gets, and the rows in the spans that scans have examined.
struct Counting(LocalKv, Arc<AtomicUsize>);

impl Counting {
    fn rows_in(&self, span: &Span) -> usize {
        let reader = Reader::new(self.0.engine().snapshot().unwrap());
        let mut scanner = reader.scan(span, false, ReadAt::exactly(Timestamp::MAX)).unwrap();
        std::iter::from_fn(|| scanner.next().ok()?.map(drop)).count()
    }
}

impl KvSender for Counting {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let response = self.0.send(request.clone()).await?;
            let keys = match (&request, &response) {
                (Request::Get(get), _) => get.keys.len(),
                (Request::Scan(scan), Response::Scan(found)) => self.rows_in(&match &found.resume {
                    None => scan.span.clone(),
                    Some(left) if scan.reverse => Span::new(left.end.clone(), scan.span.end.clone()),
                    Some(left) => Span::new(scan.span.start.clone(), left.start.clone()),
                }),
                _ => 0,
            };
            self.1.fetch_add(keys, Ordering::Relaxed);
            Ok(response)
        })
    }
}

const TABLES: &str = "
    CREATE TABLE users (id int PRIMARY KEY, code char(8) UNIQUE, name text, joined timestamp, about text);
    CREATE INDEX ON users (lower(name)); CREATE INDEX ON users (name); CREATE INDEX ON users (joined);
    CREATE TABLE orders (id bigint PRIMARY KEY, buyer bigint, state int, placed timestamptz, note text);
    CREATE INDEX ON orders (buyer); CREATE INDEX ON orders (placed); CREATE INDEX ON orders (note) WHERE state = 9;
    CREATE INDEX ON orders (id DESC) WHERE state IN (7, 8) OR buyer > 1495; CREATE INDEX ON users (about);
    CREATE TABLE events (shop int, id int, about bigint, note text, PRIMARY KEY (shop, id));
    CREATE INDEX ON events (shop, about);
    CREATE VIEW labels AS SELECT id, upper(name) AS label FROM users;
    INSERT INTO users SELECT n, 'u' || n, 'N' || n, timestamp '2020-01-01' + n * interval '1 hour' FROM generate_series(1, 3000) n;
    INSERT INTO orders SELECT n, n / 2 + 1, n % 3, timestamptz '2020-01-01' + n / 3 * interval '1 hour' FROM generate_series(1, 3000) n;
    INSERT INTO events SELECT n % 2, n, n FROM generate_series(1, 3000) n;
    ANALYZE";

/// A table has 3,000 rows.
const KEYS_MAX: usize = 250;

struct Shop {
    world: World,
    client: Client,
    keys: Arc<AtomicUsize>,
}

impl Shop {
    async fn new() -> Shop {
        let keys = Arc::new(AtomicUsize::new(0));
        let world = World::over(|kv| Arc::new(Counting(kv.clone(), keys.clone())), |_| {}).await;
        let mut client = world.client().await;
        for statement in TABLES.split(';') {
            client.rows(statement).await;
        }
        Shop { world, client, keys }
    }

    /// Each line is a statement, its arguments in brackets if it has parameters, and after `=>` the first value of its
    /// last row.
    async fn reads_few_keys(&mut self, lines: &str) {
        let mut costly = Vec::new();
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (sql, last) = line.split_once(" =>").unwrap();
            let (sql, arguments) = sql.split_once(" [(").map_or((sql, String::new()), |(sql, arguments)| {
                (sql, format!("({}", arguments.trim_end_matches(']')))
            });
            self.client.rows(&format!("DEALLOCATE ALL; PREPARE q AS {sql}")).await;
            self.keys.store(0, Ordering::Relaxed);
            let rows = self.client.rows(&format!("EXECUTE q {arguments}")).await;
            let keys = self.keys.load(Ordering::Relaxed);
            assert_eq!(rows.last().and_then(|row| row[0].as_deref()).unwrap_or(""), last.trim(), "{sql}");
            costly.extend((keys > KEYS_MAX).then(|| format!("{keys} keys: {sql}")));
        }
        assert!(costly.is_empty(), "{costly:#?}");
    }
}

#[tokio::test]
async fn a_value_of_another_type_bounds_a_scan() {
    let lines = "
        SELECT name FROM users WHERE id = $1::bigint [(7)] => N7
        SELECT name FROM users WHERE id = $1::bigint [(4294967303)] =>
        SELECT name FROM users WHERE id IN ($1::bigint, 5000000000) [(7)] => N7
        SELECT name FROM users WHERE id = ANY (SELECT buyer FROM orders WHERE id = 12) => N7
        SELECT count(*) FROM users WHERE id > 2990 AND id < 5000000000 => 10
        SELECT name FROM users WHERE code = $1 [('u7')] => N7
        SELECT name FROM users WHERE code = 'u7      x' =>
        SELECT count(*) FROM users WHERE code BETWEEN 'u299' AND 'u2995' => 7
        SELECT count(*) FROM users WHERE joined < timestamptz '2020-01-01 10:00Z' => 9
        SELECT count(*) FROM orders WHERE placed < date '2020-01-02' => 71
        UPDATE users SET about = 'x' WHERE id = $1::bigint RETURNING name [(7)] => N7
        SELECT u.name FROM orders o JOIN users u ON u.id = o.buyer WHERE o.id = 12 => N7";
    Shop::new().await.reads_few_keys(lines).await;
}

#[tokio::test]
async fn the_values_of_parameters_and_the_present_choose_the_index() {
    let lines = "
        SELECT id FROM orders WHERE placed > $1 AND note IS NULL ORDER BY id [('2020-02-11 15:00Z')] => 3000
        SELECT id FROM orders WHERE placed > now() - interval '1 day' AND note IS NULL =>
        SELECT id FROM orders WHERE placed > $1 ORDER BY id LIMIT 2 [('2020-02-11 14:00Z')] => 2998
        SELECT id FROM users WHERE name LIKE $1 ORDER BY about, id [('N299%')] => 2999
        SELECT id FROM orders WHERE $1::bigint IS NULL OR buyer = $1 ORDER BY id [(7)] => 13
        SELECT id FROM orders WHERE state = $1 AND note = $2 [(9, 'a')] =>";
    Shop::new().await.reads_few_keys(lines).await;
}

#[tokio::test]
async fn other_forms_of_a_condition_bound_a_scan() {
    let lines = "
        SELECT count(*) FROM users WHERE NOT (id > 5) => 5
        SELECT count(*) FROM users WHERE (id < 5) = true => 4
        SELECT count(*) FROM users WHERE id > 5 AND id > 2990 => 10
        SELECT count(name) FROM users WHERE about IS NOT NULL => 0
        SELECT max(about) FROM users =>
        SELECT count(*) FROM users WHERE name ~ '^N2999?' => 11
        SELECT count(*) FROM users WHERE name ^@ 'N299' => 11
        SELECT count(*) FROM users WHERE code LIKE 'u299%' => 11
        SELECT count(note) FROM orders WHERE state = 7 => 0
        SELECT count(*) FROM (SELECT DISTINCT ON (buyer) * FROM orders ORDER BY buyer, id) s WHERE buyer = 7 => 1";
    Shop::new().await.reads_few_keys(lines).await;
}

#[tokio::test]
async fn each_branch_of_an_or_bounds_a_scan() {
    let lines = "
        SELECT id FROM events WHERE (shop, id) > (0, 2990) ORDER BY shop, id LIMIT 6 => 1
        SELECT id FROM events WHERE (shop, id) < ($1, $2) ORDER BY shop DESC, id DESC LIMIT 1 [(1, 10)] => 9
        SELECT id FROM events WHERE (shop, id) IN ((0, 10), (1, 21), (1, 22)) ORDER BY id => 21";
    Shop::new().await.reads_few_keys(lines).await;
}

#[tokio::test]
async fn a_limit_ends_joins_groups_and_sorts_early() {
    let lines = "
        SELECT id FROM orders ORDER BY placed DESC, id DESC LIMIT $1 OFFSET $2 [(5, 2)] => 2994
        SELECT id FROM orders ORDER BY placed, state DESC LIMIT 5 => 3
        SELECT id FROM users ORDER BY lower(name) LIMIT 3 => 100
        SELECT id FROM orders WHERE buyer IN (5, 900) ORDER BY buyer DESC, id DESC LIMIT 3 => 9
        SELECT o.id FROM users u JOIN orders o ON u.id = o.buyer ORDER BY o.id DESC LIMIT 5 => 2996
        SELECT o.id FROM users u LEFT JOIN orders o ON u.id = o.buyer ORDER BY u.id, o.id LIMIT 5 => 5
        SELECT 1 FROM users u JOIN orders o ON u.id = o.buyer LIMIT 5 => 1
        SELECT id FROM users u WHERE EXISTS (SELECT FROM orders WHERE buyer = u.id) ORDER BY id LIMIT 5 => 5
        SELECT id FROM users u WHERE NOT EXISTS (SELECT FROM orders WHERE buyer = u.id) ORDER BY id DESC LIMIT 2 => 2999
        SELECT count(o.id) FROM users u LEFT JOIN orders o ON u.id = o.buyer GROUP BY u.id ORDER BY u.id LIMIT 5 => 2
        SELECT DISTINCT u.id, u.name FROM users u JOIN orders o ON u.id = o.buyer ORDER BY u.id LIMIT 5 => 5
        SELECT id FROM users UNION ALL SELECT id FROM orders ORDER BY id DESC LIMIT 3 => 2999
        SELECT id FROM users u WHERE (SELECT count(*) FROM orders WHERE buyer = u.id) > 1 ORDER BY id LIMIT 3 => 4
        SELECT max(id) - min(id) FROM orders => 2999
        SELECT EXISTS (SELECT FROM orders WHERE state = 2) => t
        SELECT id FROM orders WHERE state = 2 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED => 2";
    let mut shop = Shop::new().await;
    shop.reads_few_keys(lines).await;
    // The gateway merges the rows with the writes of the transaction.
    shop.client.rows("BEGIN; DELETE FROM users WHERE id < 9").await;
    shop.reads_few_keys("SELECT id FROM users ORDER BY id LIMIT 2 => 10").await;
}

#[tokio::test]
async fn a_join_looks_up_its_rows() {
    let lines = "
        SELECT id FROM users u WHERE id = 7 AND EXISTS (SELECT FROM orders WHERE buyer = u.id) => 7
        SELECT id FROM users u WHERE id < 3 AND NOT EXISTS (SELECT FROM events WHERE shop = u.id) => 2
        SELECT e.id FROM orders o JOIN events e ON e.shop = 1 AND e.about = o.id WHERE o.buyer = 7 => 13
        SELECT label FROM orders o JOIN labels l ON l.id = o.buyer WHERE o.id = 12 => N7
        SELECT label FROM orders o LEFT JOIN labels l ON l.id = o.buyer WHERE o.id = 12 => N7
        SELECT e.id FROM users u LEFT JOIN (orders o JOIN events e ON (e.shop, e.id) = (1, o.id)) ON buyer = u.id WHERE u.name = 'N7' => 13
        SELECT id FROM users u WHERE id < 3 AND EXISTS (SELECT FROM orders o JOIN users v ON v.id = o.id WHERE buyer = u.id) => 2
        SELECT count(*) FROM orders o JOIN (SELECT id FROM users UNION ALL SELECT id FROM orders) s ON s.id = buyer WHERE o.id < 4 => 6
        SELECT count(*) FROM orders o JOIN users u ON u.id = buyer OR u.id = o.id WHERE o.id < 4 => 4
        SELECT count(*) FROM orders o JOIN users u ON u.id = buyer WHERE (o.id, u.name) IN ((12, 'N7'), (14, 'N7')) => 1
        SELECT count(*) FROM orders o LEFT JOIN users u ON u.id = buyer WHERE o.id <= 200 => 200
        SELECT count(e.id) FROM orders o LEFT JOIN events e ON $1 <> 'x' AND e.shop = $1::int AND e.about = o.id WHERE o.id = 1 [('x')] => 0
        SELECT b.id FROM users a JOIN users b ON lower(b.name) = lower(a.name) WHERE a.id = 7 => 7
        SELECT n FROM users u JOIN (SELECT buyer, count(*) n FROM orders GROUP BY 1) s ON buyer = u.id WHERE u.id = 7 => 2
        SELECT n FROM users u LEFT JOIN (SELECT buyer, count(*) n FROM orders GROUP BY 1) s ON buyer = u.id WHERE u.id = 7 => 2";
    Shop::new().await.reads_few_keys(lines).await;
}

#[tokio::test]
async fn a_join_reads_the_many_rows_of_one_key_page_by_page() {
    let mut shop = Shop::new().await;
    let join = "FROM users u LEFT JOIN events e ON e.shop = u.id WHERE u.id IN (1, 2)";
    assert_eq!(shop.client.one(&format!("SELECT count(*) || ' ' || sum(e.id) {join}")).await, "1501 2250000");
    shop.client.rows("UPDATE events SET note = repeat('x', 2000)").await;
    shop.client
        .rows(&format!("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT e.note {join} AND u.id = 1"))
        .await;
    shop.keys.store(0, Ordering::Relaxed);
    shop.client.rows("FETCH 1 FROM c").await;
    assert!(shop.keys.load(Ordering::Relaxed) < 1200);
}

#[tokio::test]
async fn a_statement_gets_custom_plans_while_they_differ_from_the_generic_one() {
    let Shop { world, mut client, .. } = Shop::new().await;
    let made = || world.node.metrics.counter("sql_custom_plans_total", &[], "").get();
    let optional = "$1::int IS NULL OR id = $1";
    for (mode, condition, plans) in [
        ("auto", "id = $1", 0),
        ("auto", "state = $1", 5),
        ("auto", optional, 8),
        ("force_generic_plan", optional, 0),
        ("force_custom_plan", "state = $1", 8),
    ] {
        client.rows(&format!("SET plan_cache_mode = {mode}; DEALLOCATE ALL")).await;
        client.rows(&format!("PREPARE q AS SELECT count(*) FROM orders WHERE {condition}")).await;
        let before = made();
        for value in 0..8 {
            client.rows(&format!("EXECUTE q ({value})")).await;
        }
        assert_eq!(made() - before, plans, "{condition}");
    }
}

#[tokio::test]
async fn an_index_is_not_walked_for_first_rows_that_come_late() {
    let Shop { world: _world, mut client, .. } = Shop::new().await;
    client.rows("UPDATE users SET about = CASE WHEN id % 50 = 0 THEN name ELSE 'same' END; ANALYZE").await;
    for (sql, node) in [
        ("SELECT min(placed), max(placed) FROM orders WHERE note LIKE '%x'", "Seq Scan"),
        ("SELECT * FROM users ORDER BY about DESC, joined LIMIT 3", "Seq Scan"),
        ("SELECT about, max(name) FROM users GROUP BY 1 ORDER BY 1 DESC LIMIT 2", "HashAggregate"),
        (
            "SELECT 1 FROM orders a WHERE NOT EXISTS (SELECT FROM orders WHERE buyer = a.buyer) LIMIT 1",
            "Hash",
        ),
    ] {
        let plan = client.run(&format!("EXPLAIN {sql}")).await;
        assert!(plan.contains(node), "{plan}");
    }
}

#[tokio::test]
async fn a_limit_that_is_never_reached_does_not_make_a_join_quadratic() {
    let mut shop = Shop::new().await;
    for sql in [
        "SELECT 1 FROM events a WHERE NOT EXISTS (SELECT FROM events b WHERE b.shop = a.shop AND b.about + 0 = a.id) LIMIT 1",
        "SELECT 1 FROM events a JOIN events b ON b.shop = a.shop WHERE b.id + 0 < 0 ORDER BY a.shop, a.id LIMIT 5",
    ] {
        shop.keys.store(0, Ordering::Relaxed);
        assert!(shop.client.rows(sql).await.is_empty());
        assert!(shop.keys.load(Ordering::Relaxed) < 10_000, "{sql}");
    }
}

#[tokio::test]
async fn an_index_of_cubes_reads_only_the_rows_around_a_place() {
    let mut shop = Shop::new().await;
    let tables = "
        CREATE EXTENSION earthdistance CASCADE;
        CREATE FUNCTION located(lat float8, lon float8) RETURNS earth IMMUTABLE STRICT LANGUAGE sql AS 'SELECT ll_to_earth(lat, lon)';
        CREATE TABLE places (id int PRIMARY KEY, lat float8, lon float8, area cube);
        INSERT INTO places SELECT n, n / 60 - 20, n % 60 - 30, cube(ARRAY[n / 60, n % 60], ARRAY[n / 60 + 1.5, n % 60 + 1.5])
            FROM generate_series(0, 2999) n;
        CREATE INDEX ON places USING gist (ll_to_earth(lat, lon)); CREATE INDEX ON places USING gist (located(lat, lon));
        CREATE INDEX ON places USING gist (area); ANALYZE places";
    shop.client.rows(tables).await;
    let lines = "
        SELECT count(*) FROM places WHERE earth_box(ll_to_earth(0, 0), 120000) @> ll_to_earth(lat, lon) => 9
        SELECT count(*) FROM places WHERE located(lat, lon) <@ earth_box(located($1, $2), $3) [(0, 0, 120000)] => 9
        SELECT id FROM places ORDER BY ll_to_earth(lat, lon) <-> ll_to_earth(0.1, 0.2) LIMIT 3 => 1290
        SELECT id FROM places ORDER BY earth_distance(ll_to_earth($1, $2), ll_to_earth(lat, lon)) LIMIT $3 [(10.1, 5.2, 1)] => 1835
        SELECT id FROM places WHERE id % 2 <> 0 ORDER BY ll_to_earth(lat, lon) <-> ll_to_earth(0.1, 0.2) LIMIT 1 => 1231
        SELECT id FROM places ORDER BY ll_to_earth(lat, lon) <-> (SELECT ll_to_earth(lat, lon) FROM places WHERE id = 77) LIMIT 1 => 77
        SELECT count(*) FROM places a JOIN places b ON earth_box(ll_to_earth(a.lat, a.lon), 9) @> ll_to_earth(b.lat, b.lon) WHERE a.id < 5 => 5
        SELECT sum(b.id) FROM places a, LATERAL (SELECT id FROM places ORDER BY ll_to_earth(lat, lon) <-> ll_to_earth(a.lat, a.lon) LIMIT 1) b WHERE a.id IN (7, 900) => 907
        SELECT count(*) FROM places WHERE area @> '(40.2, 50.2)' => 4
        SELECT count(*) FROM places WHERE area && $1 [('(40.2, 50.2),(41.2, 50.3)')] => 6";
    shop.reads_few_keys(lines).await;
    // Boxes are covered with fewer and larger cells than points, so the nearest one costs more: a fifth of the table at most.
    shop.keys.store(0, Ordering::Relaxed);
    let nearest = shop.client.rows("SELECT id FROM places ORDER BY area <#> '(40.7, 50.7)' LIMIT 1").await;
    assert_eq!(nearest[0][0].as_deref(), Some("2450"));
    assert!(shop.keys.load(Ordering::Relaxed) <= 600);
}

#[tokio::test]
async fn the_operators_of_ltree_read_only_their_part_of_a_tree() {
    let mut shop = Shop::new().await;
    let tables = "
        CREATE EXTENSION ltree; CREATE TABLE nodes (id int PRIMARY KEY, path ltree);
        INSERT INTO nodes SELECT n, rtrim(regexp_replace(n::text, '(.)', '\\1.', 'g'), '.')::ltree FROM generate_series(1, 2000) n;
        CREATE FUNCTION follow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            UPDATE nodes SET path = NEW.path || subpath(path, nlevel(OLD.path)) WHERE path <@ OLD.path; RETURN NULL; END $$;
        CREATE TRIGGER follow AFTER UPDATE OF id ON nodes FOR EACH ROW EXECUTE FUNCTION follow(); ANALYZE nodes";
    shop.client.rows(tables).await;
    let lines = "
        SELECT count(*) FROM nodes WHERE path <@ '1.2.3' => 11
        SELECT count(*) FROM nodes WHERE path @> $1 [('1.2.3.4')] => 4
        SELECT count(*) FROM nodes WHERE path ~ $1 [('1.2.3.*{1}')] => 10
        SELECT count(*) FROM nodes p JOIN nodes c ON c.path <@ p.path WHERE p.id IN (123, 124) => 22
        SELECT count(*) FROM nodes c JOIN nodes p ON c.path <@ p.path WHERE c.id IN (123, 1234) => 7
        UPDATE nodes SET id = id, path = 'x' WHERE id = 150 RETURNING path => x
        UPDATE nodes SET id = id, path = '1.5.0' WHERE id = 150 RETURNING path => 1.5.0";
    for method in ["btree", "gist"] {
        shop.client.rows(&format!("CREATE INDEX tree ON nodes USING {method} (path)")).await;
        shop.reads_few_keys(lines).await;
        shop.client.rows("DROP INDEX tree").await;
    }
}

#[tokio::test]
async fn the_operators_of_intarray_read_only_the_rows_with_their_elements() {
    let mut shop = Shop::new().await;
    let tables = "
        CREATE EXTENSION intarray; CREATE TABLE sets (id int PRIMARY KEY, members int[]);
        INSERT INTO sets SELECT n, ARRAY[n + 1, n] FROM generate_series(1, 2000) n; ANALYZE sets";
    shop.client.rows(tables).await;
    let lines = "
        SELECT count(*) FROM sets WHERE members @> '{7}' => 2
        SELECT count(*) FROM sets WHERE members && $1 [('{7,70}')] => 4
        SELECT count(*) FROM sets WHERE members <@ '{7,8,9}' => 2
        SELECT count(*) FROM sets WHERE members = '{8,7}' => 1
        SELECT count(*) FROM sets WHERE members @@ $1 [('(7|70|700)&!8')] => 5
        SELECT count(*) FROM sets WHERE '7&8'::query_int ~~ members => 1
        SELECT count(*) FROM sets a JOIN sets b ON b.members && a.members WHERE a.id IN (7, 70) => 6";
    for index in ["gin (members gin__int_ops)", "gist (members)", "gist (members gist__intbig_ops)"] {
        shop.client.rows(&format!("CREATE INDEX by_members ON sets USING {index}")).await;
        shop.reads_few_keys(lines).await;
        shop.client.rows("DROP INDEX by_members").await;
    }
}
