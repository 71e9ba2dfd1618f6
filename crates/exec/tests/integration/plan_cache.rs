//! Plans that are used again: PC1 to PC4 of docs/internals/plan-cache.md.

use base::planted::Planted;
use catalog::planted::Bug as CatalogBug;
use exec_state::basics::planted::{self, Bug};

use crate::support::{Client, World};

const TABLES: &str = "
    CREATE ROLE ann; CREATE ROLE bob; CREATE ROLE staff; CREATE SCHEMA first; CREATE SCHEMA other;
    CREATE TABLE t (id int PRIMARY KEY, tenant text, code varchar(3), day date, amount numeric(5, 2));
    INSERT INTO t VALUES (1, 'ann', 'a', '2020-01-02', 1), (2, 'bob', 'b', '2020-02-01', 2), (3, NULL, 'c', NULL, 3);
    CREATE TABLE other.t AS SELECT 9 AS id;
    ALTER TABLE t ENABLE ROW LEVEL SECURITY; GRANT SELECT ON t TO PUBLIC;
    CREATE POLICY of_ann ON t TO ann USING (id = 1); CREATE POLICY of_staff ON t TO staff USING (true);
    CREATE POLICY of_tenant ON t USING (tenant = current_setting('app.tenant', true))";

async fn start() -> (World, Client) {
    let world = World::with(|config| config.secure = true).await;
    let mut client = world.client().await;
    client.rows(TABLES).await;
    client.rows("ANALYZE t").await;
    (world, client)
}

/// The answer to a statement, and how many plans were made for it.
async fn counted(world: &World, client: &mut Client, sql: &str) -> (String, u64) {
    let plans = || world.node.metrics.counter("sql_plans_total", &[], "").get();
    let before = plans();
    (client.run(sql).await, plans() - before)
}

/// Whether a query that has run before an event gives another answer after it than without its plan.
async fn is_stale([setup, query, event]: [&str; 3]) -> bool {
    let (_world, mut client) = start().await;
    client.rows(setup).await;
    client.run(query).await;
    client.rows(event).await;
    let warm = client.run(query).await;
    client.rows("DISCARD PLANS").await;
    warm != client.run(query).await
}

#[tokio::test]
async fn pc1_to_pc3_a_plan_ends_with_each_of_its_inputs() {
    use catalog::planted::plant as in_catalog;
    use exec_state::basics::planted::plant;
    let ids = "SELECT id FROM t ORDER BY id";
    let cases: [(fn() -> Planted, [&str; 3]); 15] = [
        (|| in_catalog(CatalogBug::PlanIgnoresDescriptors), ["", "TABLE t", "ALTER TABLE t ADD more int"]),
        (
            || in_catalog(CatalogBug::PlanIgnoresDescriptors),
            ["SET ROLE ann", ids, "RESET ROLE; ALTER POLICY of_ann ON t USING (false); SET ROLE ann"],
        ),
        (
            || in_catalog(CatalogBug::PlanIgnoresDescriptors),
            ["SET ROLE ann", ids, "RESET ROLE; REVOKE ALL ON t FROM PUBLIC; SET ROLE ann"],
        ),
        (
            || in_catalog(CatalogBug::PlanIgnoresDescriptors),
            [
                "ALTER ROLE ann BYPASSRLS; SET ROLE ann",
                ids,
                "RESET ROLE; ALTER ROLE ann NOBYPASSRLS; SET ROLE ann",
            ],
        ),
        (
            || in_catalog(CatalogBug::PlanIgnoresNames),
            ["SET search_path = first, public", ids, "CREATE TABLE t (id int)"],
        ),
        (
            || in_catalog(CatalogBug::PlanIgnoresDatabase),
            ["", "SELECT upper(code) FROM t", "CREATE FUNCTION upper(varchar) RETURNS text RETURN 'own'"],
        ),
        (
            || in_catalog(CatalogBug::PlanIgnoresDatabase),
            [
                "SET ROLE ann",
                "SELECT md5('')",
                "RESET ROLE; REVOKE ALL ON FUNCTION md5(text) FROM PUBLIC; SET ROLE ann",
            ],
        ),
        (|| plant(Bug::PlanIgnoresRole), ["SET ROLE ann", ids, "SET ROLE bob"]),
        (
            || plant(Bug::PlanIgnoresMemberships),
            ["GRANT staff TO bob; SET ROLE bob", ids, "RESET ROLE; REVOKE staff FROM bob; SET ROLE bob"],
        ),
        (|| plant(Bug::PlanIgnoresPath), ["", ids, "SET search_path = other"]),
        (|| plant(Bug::PlanIgnoresPath), ["", ids, "CREATE TEMP TABLE t (id int)"]),
        (|| plant(Bug::PlanIgnoresFormats), ["", "SELECT date '1/2/2020'", "SET DateStyle = DMY"]),
        (|| plant(Bug::PlanIgnoresSettings), ["SET ROLE ann", ids, "SET row_security = off"]),
        (
            || plant(Bug::PlanIgnoresSettings),
            ["", "SELECT id FROM t WHERE day = NULL", "SET transform_null_equals = on"],
        ),
        (|| plant(Bug::PlanKeepsMoment), ["", "SELECT timestamptz 'now' = now()", ""]),
    ];
    for (plant, case) in cases {
        assert!(!is_stale(case).await, "{case:?}");
        let _planted = plant();
        assert!(is_stale(case).await, "with its planted bug: {case:?}");
    }
}

#[tokio::test]
async fn pc1_new_statistics_of_its_table_end_a_plan() {
    for is_planted in [false, true] {
        let _planted = is_planted.then(|| catalog::planted::plant(CatalogBug::PlanIgnoresStatistics));
        let (world, mut client) = start().await;
        client.rows("TABLE t").await;
        client.rows("ANALYZE t").await;
        assert_eq!(counted(&world, &mut client, "TABLE t").await.1, u64::from(!is_planted));
    }
}

#[tokio::test]
async fn a_plan_outlives_what_does_not_concern_it() {
    let (world, mut client) = start().await;
    let mut admin = world.client().await;
    admin.rows("CREATE DATABASE next").await;
    let mut neighbour = world.client_in("next").await;
    client.rows("SET ROLE bob").await;
    client.rows("SELECT id FROM t").await;
    for (tenant, id) in [("ann", 1), ("bob", 2)] {
        admin.rows(&format!("CREATE TABLE {tenant} (id serial); ANALYZE {tenant}; CREATE ROLE r{id}")).await;
        neighbour.rows(&format!("CREATE FUNCTION {tenant}() RETURNS int RETURN 1; ANALYZE")).await;
        client
            .rows(&format!("BEGIN; SET LOCAL app.tenant = {tenant}; SET statement_timeout = '{id}h'"))
            .await;
        assert_eq!(
            counted(&world, &mut client, "SELECT id FROM t").await,
            (format!("id\n{id}\n(1 row)\n"), 0)
        );
        client.rows("COMMIT").await;
    }
}

const ROUTINES: &str = "
    CREATE TABLE shape (a int, b int);
    CREATE FUNCTION declared() RETURNS text LANGUAGE plpgsql AS 'DECLARE r shape; BEGIN RETURN to_json(r); END';
    CREATE FUNCTION column_type() RETURNS text LANGUAGE plpgsql AS
        'DECLARE b shape.b%TYPE := 1; BEGIN RETURN pg_typeof(b); END';
    CREATE FUNCTION given(r shape) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN r.b; END';
    CREATE FUNCTION of_record(r record) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN r.b; END';
    CREATE FUNCTION in_record() RETURNS int LANGUAGE plpgsql AS $$DECLARE r record; BEGIN
        r := json_populate_record(NULL::shape, '{\"b\": 2, \"c\": 3}'); RETURN r.b; END$$;
    CREATE FUNCTION in_sql(wanted int) RETURNS bigint LANGUAGE sql AS 'SELECT 1; SELECT count(*) FROM t WHERE id = wanted';
    CREATE FUNCTION first_id() RETURNS int LANGUAGE plpgsql AS
        'DECLARE r record; BEGIN SELECT id INTO r FROM t ORDER BY id; RETURN r.id; END'";

/// Whether a routine that has run before a change gives another answer after it than in a new session.
async fn routine_is_stale(query: &str, change: &str) -> bool {
    let (world, mut client) = start().await;
    client.rows(ROUTINES).await;
    client.rows(query).await;
    client.rows(change).await;
    let cold = world.client().await.run(query).await;
    assert!(!cold.contains("ERROR"), "{cold}");
    client.run(query).await != cold
}

#[tokio::test]
async fn pc1_the_plans_of_a_routine_end_with_the_types_of_its_variables() {
    let shift = "ALTER TABLE shape DROP a, ADD c int";
    let row = "json_populate_record(NULL::shape, '{\"b\": 2, \"c\": 3}')";
    for (bug, query, change) in [
        (Bug::RoutineIgnoresTypes, "SELECT column_type()", "ALTER TABLE shape ALTER b TYPE bigint"),
        (Bug::RoutineIgnoresTypes, &format!("SELECT given({row})"), shift),
        (Bug::PlanIgnoresVariables, "SELECT in_record()", shift),
    ] {
        assert!(!routine_is_stale(query, change).await, "{query}");
        let _planted = planted::plant(bug);
        assert!(routine_is_stale(query, change).await, "with its planted bug: {query}");
    }
    for query in ["SELECT declared()", &format!("SELECT of_record({row})")] {
        assert!(!routine_is_stale(query, shift).await, "{query}");
    }
}

#[tokio::test]
async fn pc2_the_variables_of_a_routine_follow_the_first_temporary_table() {
    let (_world, mut client) = start().await;
    client.rows(ROUTINES).await;
    assert_eq!(client.one("SELECT column_type()").await, "integer");
    client.rows("CREATE TEMP TABLE shape (b bigint)").await;
    assert_eq!(client.one("SELECT column_type()").await, "bigint");
}

#[tokio::test]
async fn the_plans_of_a_routine_outlive_the_ddl_of_other_tables() {
    let (world, mut client) = start().await;
    client.rows(ROUTINES).await;
    let query = "SELECT declared(), column_type(), in_sql(1), first_id()";
    let answer = client.run(query).await;
    client.rows("CREATE TABLE new (id serial PRIMARY KEY); ANALYZE other.t; COMMIT").await;
    assert_eq!(counted(&world, &mut client, query).await, (answer, 0));
}

/// The plan had kept this check from its first run.
#[tokio::test]
async fn a_kept_plan_of_a_routine_follows_the_extra_checks() {
    let (_world, mut client) = start().await;
    client.rows(ROUTINES).await;
    assert_eq!(client.one("SELECT first_id()").await, "1");
    client.rows("SET plpgsql.extra_errors = too_many_rows").await;
    let answer = client.run("SELECT first_id()").await;
    assert!(answer.contains("P0003"), "{answer}");
}

#[tokio::test]
async fn pc4_other_constants_give_the_answers_and_errors_of_their_own_text() {
    let (world, mut warm) = start().await;
    let (_other, mut cold) = start().await;
    // The third value needs no plan of its own.
    let cases: [(&str, &[&str]); 7] = [
        ("SELECT code FROM t WHERE id = #", &["1", "2", "3", "-1", "3000000000", "1.0", "1.5", "'2'", "'x'"]),
        (
            "SELECT id FROM t WHERE day < # ORDER BY 1",
            &["'2020-01-03'", "'epoch'", "'today'", "'2020-13-01'"],
        ),
        ("SELECT id FROM t WHERE code = #::varchar(1)", &["'a'", "'b'", "'cut'", "E'\\x61'"]),
        ("UPDATE t SET code = # WHERE id = 99", &["'a'", "'b'", "'c'", "'long'", "'abc   '"]),
        (
            "UPDATE t SET amount = amount - # WHERE id = 1 RETURNING amount",
            &["0.5", "-1.255", ".1", "9999.0"],
        ),
        ("INSERT INTO t (id, code) VALUES (#, 'it''') RETURNING *", &["4", "5", "6", "6", "2147483648"]),
        ("DELETE FROM t WHERE id IN (#, 99) RETURNING id", &["4", "5", "6", "6"]),
    ];
    for (text, values) in cases {
        for (at, value) in values.iter().enumerate() {
            let sql = text.replace('#', value);
            let (answer, plans) = counted(&world, &mut warm, &sql).await;
            cold.rows("DISCARD PLANS").await;
            assert_eq!(answer, cold.run(&sql).await, "{sql}");
            assert!(at != 2 || plans == 0, "{sql} was planned");
        }
    }
}

#[tokio::test]
async fn pc4_a_constant_that_may_choose_the_plan_is_planned() {
    let (world, mut client) = start().await;
    client
        .rows("CREATE TABLE skewed AS SELECT id, greatest(id, 1500) kind FROM generate_series(1, 3000) id")
        .await;
    client.rows("CREATE INDEX ON skewed (kind); CREATE INDEX ON skewed (id); ANALYZE skewed").await;
    for (condition, is_planned) in [("kind =", true), ("id >", true), ("id =", false)] {
        let mut plans = 0;
        for value in 2997..3000 {
            plans = counted(&world, &mut client, &format!("SELECT * FROM skewed WHERE {condition} {value}"))
                .await
                .1;
        }
        assert_eq!(plans, u64::from(is_planned), "{condition}");
    }
}

/// Unlike a prepared statement, a text that is parsed again may get other columns and other types of parameters.
#[tokio::test]
async fn an_unnamed_statement_reuses_its_plan_and_follows_its_table() {
    let (world, mut client) = start().await;
    let plans = || world.node.metrics.counter("sql_plans_total", &[], "").get();
    for (change, answer, made) in [
        ("", "9, SELECT 1", 1),
        ("", "9, SELECT 1", 0),
        ("ALTER TABLE other.t ALTER id TYPE text, ADD more int DEFAULT 1", "9|1, SELECT 1", 1),
    ] {
        client.rows(change).await;
        let before = plans();
        client.session.parse("", "SELECT * FROM other.t WHERE id = $1", &[]).await.unwrap();
        assert_eq!((client.execute("", &["9"]).await.as_str(), plans() - before), (answer, made));
    }
}

#[tokio::test]
async fn the_cache_of_a_session_is_bounded_and_ends_with_it() {
    let (world, mut client) = start().await;
    let mut used = Vec::new();
    for number in 1000..1600 {
        client.rows(&format!("SELECT {number} FROM t")).await;
        used.push(world.node.cached_statements.used());
    }
    assert!(used[0] > 0 && used[599] < used[299] * 11 / 10, "{used:?}");
    assert_eq!(counted(&world, &mut client, "SELECT 1599 FROM t").await.1, 0);
    assert_eq!(counted(&world, &mut client, "SELECT 1000 FROM t").await.1, 1);
    drop(client);
    assert_eq!(world.node.cached_statements.used(), 0);
}
