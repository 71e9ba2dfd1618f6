//! Searches through a vector index: VX4 to VX7 of docs/internals/vector-index.md.

use exec_state::basics::planted::{Bug, plant};

use crate::support::{Client, World};

const QUERY: &str = "'[0.3,-0.2,0.5,0.1,-0.7,0.4]'";
const COLUMNS: &str = "id int PRIMARY KEY, tenant int, v vector(6)";
/// A search with a filter that keeps 15 of 300 rows.
const FEW_PASS: &str = "SELECT id FROM t WHERE id % 20 = 0 ORDER BY v <-> $Q LIMIT 10";

/// The rows of `t`. No two have the same distance from [`QUERY`].
fn rows(count: u32) -> String {
    format!(
        "SELECT i, i % 100, ARRAY[sin(i), cos(i * 1.7), sin(i * 2.3), cos(i * 3.9), sin(i * 5.1), cos(i * 0.37)]::vector
         FROM generate_series(1, {count}) i"
    )
}

async fn start(count: u32) -> (World, Client) {
    let world = World::with(|config| config.secure = true).await;
    let mut client = world.client().await;
    client.rows("CREATE EXTENSION vector").await;
    client.rows(&format!("CREATE TABLE t ({COLUMNS}); INSERT INTO t {}", rows(count))).await;
    client.rows("CREATE INDEX by_l2 ON t USING hnsw (v vector_l2_ops)").await;
    client.rows("ANALYZE t").await;
    (world, client)
}

async fn search(client: &mut Client, mode: &str, sql: &str) -> Vec<Vec<Option<String>>> {
    client.rows(&format!("SET vector_search = {mode}")).await;
    let rows = client.rows(&sql.replace("$Q", QUERY)).await;
    client.rows("RESET vector_search").await;
    rows
}

async fn explain(client: &mut Client, sql: &str) -> String {
    let lines = client.rows(&format!("EXPLAIN ANALYZE {}", sql.replace("$Q", QUERY))).await;
    lines.into_iter().flatten().flatten().collect::<Vec<_>>().join("\n")
}

/// A count in a plan.
fn count(plan: &str, name: &str) -> u64 {
    let value = plan.lines().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix(": "));
    value.and_then(|value| value.parse().ok()).unwrap_or_else(|| panic!("no {name} in {plan}"))
}

/// Checks that the index gives the answer, as many rows as the exact search, and the same ones without a budget.
async fn check_uses(client: &mut Client, index: &str, sql: &str) {
    let plan = explain(client, sql).await;
    let is_used = plan.contains("Search Rounds") && plan.contains(&format!("Index Scan using {index}"));
    assert!(is_used && !plan.contains("Otherwise"), "{sql}\n{plan}");
    let exact = search(client, "exact", sql).await;
    assert!(!exact.is_empty(), "{sql}");
    assert_eq!(search(client, "approximate", sql).await.len(), exact.len(), "{sql}");
    assert_eq!(search(client, "exhaustive", sql).await, exact, "{sql}");
}

#[tokio::test]
async fn the_usual_forms_of_a_search_use_the_index() {
    let (world, mut client) = start(300).await;
    world.split_everywhere(50, 24).await;
    client.rows("CREATE TABLE tenants AS SELECT n, n % 2 = 0 AS pays FROM generate_series(0, 99) n").await;
    client.rows("PREPARE near(vector, int) AS SELECT id FROM t ORDER BY v <-> $1 LIMIT $2").await;
    for sql in [
        "SELECT id, v <-> $Q AS distance FROM t ORDER BY distance LIMIT 5",
        "SELECT id FROM t ORDER BY $Q <-> v, id DESC LIMIT 5 OFFSET 3",
        "SELECT id, l2_distance(v, $Q) FROM t ORDER BY v <-> $Q LIMIT 5",
        "EXECUTE near($Q, 4)",
        "SELECT id FROM t ORDER BY v <-> (SELECT v FROM t WHERE id + 0 = 7) LIMIT 5",
        "WITH q AS (SELECT $Q::vector AS v) SELECT id FROM t, q ORDER BY t.v <-> q.v LIMIT 5",
        "SELECT a.id, n.id FROM t a, LATERAL (SELECT id FROM t ORDER BY v <-> a.v LIMIT 3) n WHERE a.id < 6 ORDER BY 1, 2",
        "SELECT id FROM t WHERE v <-> $Q < 2 ORDER BY v <-> $Q LIMIT 5",
        "SELECT id FROM t WHERE 1 - (v <-> $Q) > -1 ORDER BY v <-> $Q LIMIT 5",
        "SELECT id, rank() OVER (ORDER BY v <-> $Q) FROM t ORDER BY v <-> $Q LIMIT 20",
        "SELECT id, row_number() OVER (ORDER BY v <-> $Q) AS n FROM t ORDER BY n LIMIT 20",
        "SELECT id, rank() OVER (ORDER BY v <-> (SELECT v FROM t WHERE id = 7)) FROM t
         ORDER BY v <-> (SELECT v FROM t WHERE id = 7) LIMIT 20",
        "SELECT * FROM (SELECT id, row_number() OVER (ORDER BY v <-> $Q) AS n FROM t) s WHERE n <= 5",
        "WITH near AS MATERIALIZED (SELECT id FROM t ORDER BY v <-> $Q LIMIT 5) SELECT * FROM near ORDER BY id",
    ] {
        check_uses(&mut client, "by_l2", sql).await;
    }
    client.rows("SET enable_seqscan = off").await;
    for sql in [
        "SELECT id FROM t WHERE id % 3 = 0 ORDER BY v <-> $Q LIMIT 10",
        "SELECT id, pays FROM t JOIN tenants ON n = tenant WHERE pays ORDER BY v <-> $Q LIMIT 10",
        "SELECT id, pays FROM t LEFT JOIN tenants ON n = tenant AND pays ORDER BY v <-> $Q LIMIT 10",
        "SELECT id FROM t WHERE tenant IN (SELECT n FROM tenants WHERE pays) ORDER BY v <-> $Q LIMIT 10",
    ] {
        check_uses(&mut client, "by_l2", sql).await;
    }
}

#[tokio::test]
async fn each_kind_of_index_and_table_is_searched() {
    let (_world, mut client) = start(300).await;
    for sql in [
        "CREATE INDEX by_cosine ON t USING ivfflat (v vector_cosine_ops)",
        "CREATE INDEX by_product ON t USING hnsw (v vector_ip_ops) WHERE tenant < 50",
        "CREATE INDEX by_half ON t USING hnsw ((v::halfvec(6)) halfvec_l2_ops)",
        "CREATE INDEX by_bits ON t USING hnsw ((binary_quantize(v)::bit(6)) bit_hamming_ops)",
        &format!("CREATE TABLE spread ({COLUMNS}) WITH (distribution_column = 'id')"),
        &format!("CREATE TABLE parts ({COLUMNS}) PARTITION BY RANGE (id)"),
        "CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (150)",
        "CREATE TABLE high PARTITION OF parts FOR VALUES FROM (150) TO (999)",
        "CREATE INDEX of_spread ON spread USING hnsw (v vector_l2_ops)",
        "CREATE INDEX of_parts ON parts USING hnsw (v vector_l2_ops)",
        "INSERT INTO spread TABLE t; INSERT INTO parts TABLE t",
    ] {
        client.rows(sql).await;
    }
    for (index, sql) in [
        ("by_cosine", "SELECT id FROM t ORDER BY v <=> $Q LIMIT 5"),
        ("by_product", "SELECT id FROM t WHERE tenant < 50 ORDER BY v <#> $Q LIMIT 5"),
        ("by_half", "SELECT id FROM t ORDER BY v::halfvec(6) <-> $Q LIMIT 5"),
        (
            "by_bits",
            "SELECT binary_quantize(v)::bit(6) <~> binary_quantize($Q::vector) FROM t ORDER BY 1 LIMIT 9",
        ),
        ("of_spread", "SELECT id FROM spread ORDER BY v <-> $Q LIMIT 5"),
        ("high_v_idx", "SELECT id FROM parts ORDER BY v <-> $Q LIMIT 5"),
        ("low_v_idx", "SELECT id, rank() OVER (ORDER BY v <-> $Q) FROM parts ORDER BY 2 LIMIT 5"),
    ] {
        check_uses(&mut client, index, sql).await;
    }
}

#[tokio::test]
async fn other_queries_stay_exact() {
    let (_world, mut client) = start(300).await;
    for sql in [
        "SELECT id FROM t ORDER BY v <-> $Q",
        "SELECT id FROM t ORDER BY v <-> $Q DESC LIMIT 5",
        "SELECT id, v <-> $Q FROM t ORDER BY l2_distance(v, $Q) LIMIT 5",
        "SELECT id FROM t ORDER BY public.l2_distance(v, $Q) LIMIT 5",
        "SELECT id FROM t ORDER BY v <-> $Q NULLS FIRST LIMIT 5",
        "SELECT id FROM t ORDER BY v <=> $Q LIMIT 5",
        "SELECT id FROM t ORDER BY v <-> $Q FETCH FIRST 5 ROWS WITH TIES",
        "SELECT id FROM t ORDER BY v <-> $Q LIMIT 5 FOR UPDATE",
        "SELECT id FROM t WHERE random() < 2 ORDER BY v <-> $Q LIMIT 5",
        "SELECT id FROM t WHERE id = 7 ORDER BY v <-> $Q LIMIT 5",
        "SELECT min(v <-> $Q) FROM t",
        "SELECT id, count(*) OVER () FROM t ORDER BY v <-> $Q LIMIT 5",
        "SELECT count(*) OVER (), rank() OVER (ORDER BY v <-> $Q) FROM t LIMIT 5",
        "SELECT lead(id, 200) OVER (ORDER BY v <-> $Q) FROM t LIMIT 5",
        "SELECT DISTINCT ON (tenant) id FROM t ORDER BY tenant, v <-> $Q LIMIT 5",
    ] {
        let plan = explain(&mut client, sql).await;
        assert!(!plan.contains("Vector Search"), "{sql}\n{plan}");
    }
}

#[tokio::test]
async fn a_search_reads_its_budget_and_no_more() {
    let (world, mut client) = start(2500).await;
    let nearest = "SELECT id FROM t ORDER BY v <-> $Q LIMIT 10";
    let plan = explain(&mut client, nearest).await;
    assert_eq!((count(&plan, "Search Rounds"), count(&plan, "Candidates")), (1, 100), "{plan}");
    let cells = count(&plan, "Cells Read");

    client.rows("SET vector_search = exhaustive").await;
    let plan = explain(&mut client, nearest).await;
    assert!(count(&plan, "Candidates") == 2500 && count(&plan, "Cells Read") > cells, "{plan}");
    client.rows("RESET vector_search; SET hnsw.ef_search = 80").await;
    assert_eq!(count(&explain(&mut client, nearest).await, "Candidates"), 200);
    client.rows("RESET hnsw.ef_search").await;

    let none_near = "SELECT id FROM t WHERE v <-> $Q < 0.001 ORDER BY v <-> $Q LIMIT 10";
    let plan = explain(&mut client, none_near).await;
    assert!(count(&plan, "Candidates") == 200 && !plan.contains("Otherwise"), "{plan}");
    // The function is an ordinary filter, so nothing but the table can prove that answer.
    let plan = explain(&mut client, &none_near.replacen("v <-> $Q", "l2_distance(v, $Q)", 1)).await;
    assert!(plan.contains("Seq Scan on t"), "{plan}");

    // VX6: ranges do not change the rows.
    let before = search(&mut client, "approximate", nearest).await;
    world.split_everywhere(200, 32).await;
    assert_eq!(search(&mut client, "approximate", nearest).await, before);

    client.rows("CREATE INDEX by_tenant ON t (tenant)").await;
    let plan = explain(&mut client, "SELECT id FROM t WHERE tenant = 7 ORDER BY v <-> $Q LIMIT 10").await;
    assert!(plan.contains("by_tenant") && !plan.contains("Vector Search"), "{plan}");
}

#[tokio::test]
async fn repeated_searches_read_cached_codes_and_follow_writes() {
    let (_world, mut client) = start(2500).await;
    let sql = "SELECT id FROM t ORDER BY v <-> $Q LIMIT 10";
    let first = search(&mut client, "approximate", sql).await;
    let mut runs = 0;
    while !explain(&mut client, sql).await.contains("Cached Rows") {
        runs += 1;
        assert!(runs < 20, "no cell is cached");
    }
    assert_eq!(search(&mut client, "approximate", sql).await, first);
    client.rows(&format!("UPDATE t SET v = {QUERY} WHERE id = 2500")).await;
    assert_eq!(search(&mut client, "approximate", sql).await[0], [Some("2500".to_owned())]);
}

#[tokio::test]
async fn vx5_no_answer_is_short() {
    let (_world, mut client) = start(300).await;
    client.rows("INSERT INTO t VALUES (1001, 1, NULL), (1002, 1, NULL); SET enable_seqscan = off").await;
    client.rows("PREPARE near(vector) AS SELECT id FROM t ORDER BY v <-> $1 LIMIT 4").await;
    client.rows("CREATE ROLE ann; GRANT SELECT ON t TO ann; ALTER TABLE t ENABLE ROW LEVEL SECURITY").await;
    client.rows("CREATE POLICY own ON t USING (tenant < 4)").await;
    for (sql, rows) in [
        (FEW_PASS, 10),
        ("SELECT id FROM t WHERE id + 0 > 298 ORDER BY v <-> $Q LIMIT 10", 4),
        ("SELECT id FROM t ORDER BY v <-> $Q LIMIT 302", 302),
        ("SELECT id FROM t JOIN generate_series(5, 60, 5) n ON n = id ORDER BY v <-> $Q LIMIT 11", 11),
        ("EXECUTE near(NULL)", 4),
    ] {
        assert_eq!(search(&mut client, "approximate", sql).await.len(), rows, "{sql}");
    }
    assert_eq!(client.code("EXECUTE near('[1,2]')").await, "22000");
    {
        let _bug = plant(Bug::StopAtFirstBudget);
        assert!(search(&mut client, "approximate", FEW_PASS).await.len() < 10);
    }
    // The division would fail for a hidden row.
    client.rows("SET ROLE ann").await;
    let guarded = "SELECT id FROM t WHERE 1 / (tenant - 50) < 1 AND v <-> $Q < 9 ORDER BY v <-> $Q LIMIT 12";
    assert!(explain(&mut client, guarded).await.contains("Search Rounds"));
    let exact = search(&mut client, "exact", guarded).await;
    assert_eq!(exact.len(), 12);
    assert_eq!(search(&mut client, "approximate", guarded).await, exact);
}

#[tokio::test]
async fn each_form_of_a_policy_lets_a_search_use_the_index_and_hides_its_rows() {
    let (_world, mut client) = start(300).await;
    client.rows("CREATE TABLE tenants AS SELECT n FROM generate_series(0, 49) n; ANALYZE tenants").await;
    client.rows("CREATE ROLE ann; GRANT SELECT ON t, tenants TO ann; SET enable_seqscan = off").await;
    client.rows("ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON t USING (true)").await;
    for policy in [
        "tenant < 50",
        "tenant <= (SELECT max(n) FROM tenants)",
        "tenant / 50 = (SELECT min(n) FROM tenants)",
        "tenant = ANY (ARRAY(SELECT n FROM tenants))",
        "tenant IN (SELECT n FROM tenants)",
    ] {
        client.rows(&format!("RESET ROLE; ALTER POLICY own ON t USING ({policy}); SET ROLE ann")).await;
        // The division would fail for each hidden row.
        for rest in [
            "WHERE v <-> $Q < 9",
            "WHERE 1 / (1 - tenant / 50) = 1",
            "LEFT JOIN tenants ON n = 1 / (1 - tenant / 50)",
        ] {
            check_uses(&mut client, "by_l2", &format!("SELECT id FROM t {rest} ORDER BY v <-> $Q LIMIT 5"))
                .await;
        }
    }
}

#[tokio::test]
async fn vx4_rows_are_chosen_by_their_true_distances() {
    let (_world, mut client) = start(300).await;
    let sql = "SELECT id FROM t ORDER BY v <-> $Q LIMIT 60";
    let exact = search(&mut client, "exact", sql).await;
    assert_eq!(search(&mut client, "exhaustive", sql).await, exact);
    let _bug = plant(Bug::OrderByEstimate);
    assert_ne!(search(&mut client, "exhaustive", sql).await, exact);
}

#[tokio::test]
async fn vx4_a_search_sees_the_writes_of_its_transaction() {
    let (_world, mut client) = start(300).await;
    let sql = format!("SELECT id FROM t ORDER BY v <-> {QUERY} LIMIT 1");
    let nearest = client.one(&sql).await;
    client.rows(&format!("BEGIN; DELETE FROM t WHERE id = {nearest}")).await;
    assert_ne!(client.one(&sql).await, nearest);
    client.rows(&format!("INSERT INTO t VALUES (0, 0, {QUERY})")).await;
    assert_eq!(client.one(&sql).await, "0");
    let _bug = plant(Bug::CandidatesWithoutOwnWrites);
    assert_ne!(client.one(&sql).await, "0");
}

#[tokio::test]
async fn vx6_a_split_does_not_change_the_choice_among_equal_vectors() {
    let (world, mut client) = start(1).await;
    client
        .rows(&format!("INSERT INTO t SELECT i, 0, {QUERY} FROM generate_series(101, 400) i; ANALYZE t"))
        .await;
    // The last of its 64 candidates.
    let sql = format!("SELECT id FROM t ORDER BY v <-> {QUERY}, id DESC LIMIT 1");
    let before = client.one(&sql).await;
    world.split_everywhere(40, 64).await;
    assert_eq!(client.one(&sql).await, before);
    let _bug = plant(Bug::TiesByPage);
    assert_ne!(client.one(&sql).await, before);
}

/// Two transactions find no row at a vector, and insert one there. Returns whether both commit.
async fn both_insert() -> bool {
    let (world, first) = start(300).await;
    let mut clients = [first, world.client().await];
    for client in &mut clients {
        client.rows("SET transaction_replay = off").await;
        client.rows(&format!("BEGIN; SELECT id FROM t ORDER BY v <-> {QUERY} LIMIT 1")).await;
    }
    let mut codes = Vec::new();
    for (id, client) in (1001..).zip(&mut clients) {
        codes.push(client.code(&format!("INSERT INTO t VALUES ({id}, 0, {QUERY}); COMMIT")).await);
    }
    assert!(codes.contains(&"00000"), "{codes:?}");
    !codes.contains(&"40001")
}

#[tokio::test]
async fn vx7_a_new_row_in_a_cell_that_was_read_is_a_conflict() {
    assert!(!both_insert().await);
    let _bug = plant(Bug::CellsNotInReadSet);
    assert!(both_insert().await);
}

#[tokio::test]
async fn large_values_and_keys_that_lose_their_scale_are_fetched() {
    let (_world, mut client) = start(1).await;
    for sql in [
        "CREATE TABLE wide (id numeric PRIMARY KEY, body text, v vector(1100))",
        "CREATE INDEX of_wide ON wide USING hnsw (v vector_l2_ops)",
        "INSERT INTO wide SELECT i * 1.50, repeat(i::text, 5000), array_fill(i, ARRAY[1100])::vector
         FROM generate_series(1, 30) i",
    ] {
        client.rows(sql).await;
    }
    let sql = "SELECT id, md5(body) FROM wide ORDER BY v <-> array_fill(7.2, ARRAY[1100])::vector LIMIT 3";
    check_uses(&mut client, "of_wide", sql).await;
}
