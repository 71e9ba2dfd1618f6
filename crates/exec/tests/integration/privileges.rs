//! Privileges where PostgreSQL has no answer to compare with: several sessions, the past, ranges, insecure nodes.

use std::time::Duration;

use crate::support::{Client, World};

/// A secure node with the table `t`, its superuser, and a session of the role `ann`.
async fn secure(setup: &str) -> (World, Client, Client) {
    let world = World::with(|config| config.secure = true).await;
    let mut root = world.client().await;
    root.rows("CREATE USER ann; CREATE TABLE t (id int PRIMARY KEY, n int CHECK (n > 0))").await;
    root.rows("INSERT INTO t VALUES (1, 1), (2, 2)").await;
    root.rows(setup).await;
    let ann = world.login("ann").await.unwrap();
    (world, root, ann)
}

#[tokio::test]
async fn a_write_cannot_commit_after_its_privilege_is_gone() {
    for revoke in ["REVOKE staff FROM ann", "REVOKE ALL ON t FROM staff"] {
        let (_world, mut root, mut ann) = secure("CREATE ROLE staff ROLE ann; GRANT ALL ON t TO staff").await;
        ann.rows("BEGIN; UPDATE t SET n = 7 WHERE id = 1").await;
        root.rows(revoke).await;
        // This read keeps the commit from being ordered before the REVOKE.
        assert_eq!(root.one("SELECT n FROM t WHERE id = 1").await, "1");
        assert_ne!(ann.code("COMMIT").await, "00000", "{revoke}");
        assert_eq!(root.one("SELECT n FROM t WHERE id = 1").await, "1");
    }
}

#[tokio::test]
async fn a_read_of_the_past_needs_the_privileges_of_the_present() {
    let (world, mut root, mut ann) = secure("GRANT SELECT ON t TO ann").await;
    let past = "SELECT count(*) FROM t AS OF SYSTEM TIME '-5s'";
    world.advance(Duration::from_secs(10));
    assert_eq!(ann.one(past).await, "2");
    root.rows("ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (id = 1)").await;
    assert_eq!(ann.one(past).await, "1");
    root.rows("REVOKE SELECT ON t FROM ann").await;
    assert_eq!(ann.code(past).await, "42501");
}

#[tokio::test]
async fn a_read_of_the_past_shows_nothing_that_a_later_change_has_hidden() {
    for (change, relation, code) in [
        ("CREATE OR REPLACE VIEW v AS SELECT 0 AS n; GRANT SELECT ON v TO ann", "v", "42501"),
        ("ALTER VIEW v SET (security_invoker = on); GRANT SELECT ON v TO ann", "v", "42501"),
        ("ALTER TABLE t DROP n CASCADE; GRANT SELECT ON t TO ann", "t", "42501"),
        ("REVOKE SELECT ON members FROM ann; DROP TABLE members CASCADE", "members", "42501"),
        (
            "GRANT SELECT ON t TO ann; ALTER TABLE t ENABLE ROW LEVEL SECURITY; DELETE FROM members",
            "t",
            "0A000",
        ),
    ] {
        let setup = "CREATE VIEW v AS SELECT n FROM t; CREATE TABLE members AS SELECT 'ann' AS who;
            GRANT SELECT ON members TO ann; CREATE POLICY p ON t USING (current_user IN (TABLE members))";
        let (world, mut root, mut ann) = secure(setup).await;
        world.advance(Duration::from_secs(10));
        root.rows(change).await;
        assert_eq!(
            ann.code(&format!("SELECT * FROM {relation} AS OF SYSTEM TIME '-5s'")).await,
            code,
            "{change}"
        );
    }
}

#[tokio::test]
async fn a_new_table_cannot_replace_one_that_a_view_reads() {
    let setup = "CREATE SCHEMA app; GRANT ALL ON SCHEMA app TO ann; SET search_path = app, public;
        CREATE TABLE public.one AS SELECT 1 AS id; CREATE TABLE public.old AS TABLE one;
        CREATE VIEW v AS SELECT n FROM t WHERE id IN (TABLE one UNION TABLE old); GRANT SELECT ON v TO ann;
        ALTER TABLE old RENAME TO new";
    let (_world, _root, mut ann) = secure(setup).await;
    ann.rows("CREATE TABLE app.one AS SELECT 2 AS id; CREATE TABLE app.new AS SELECT 2 AS id").await;
    assert_eq!(ann.one("SELECT sum(n) FROM app.v").await, "1");
}

#[tokio::test]
async fn a_new_role_with_an_old_name_gives_an_open_session_nothing() {
    let (_world, mut root, mut ann) = secure("SELECT 1").await;
    root.rows("DROP ROLE ann; CREATE ROLE ann SUPERUSER").await;
    assert_eq!(ann.code("SELECT * FROM t").await, "42501");
    assert_eq!(ann.code("SET ROLE ann").await, "42501");
    assert_eq!(ann.code("SET SESSION AUTHORIZATION ann").await, "42501");
}

#[tokio::test]
async fn a_role_that_changes_while_its_client_authenticates_is_refused() {
    let (world, mut root, _ann) = secure("CREATE USER bob").await;
    for change in ["DROP ROLE bob; CREATE USER bob SUPERUSER", "ALTER ROLE bob NOLOGIN"] {
        let catalog = Some(world.node.credentials("bob").await.unwrap().catalog);
        root.rows(change).await;
        let (user, database) = ("bob".into(), "holdfast".into());
        let startup = exec::Startup { user, database, catalog, ..Default::default() };
        let opened = exec::Session::open(world.node.clone(), startup, 99, 99).await;
        assert_eq!(opened.err().map(|error| error.code()), Some("28000"), "{change}");
    }
}

#[tokio::test]
async fn the_checks_cannot_be_switched_off_on_a_secure_node() {
    let (_world, _root, mut ann) = secure("SELECT 1").await;
    for value in ["off", "' OF '", "0", "n"] {
        assert_eq!(ann.code(&format!("SET \"Enforce_Privileges\" = {value}")).await, "55P02", "{value}");
    }
    assert_eq!(ann.code("RESET enforce_privileges; TABLE t").await, "42501");
    assert!(ann.run("TABLE pg_shadow").await.contains("permission denied for view pg_shadow"));
    assert_eq!(ann.code("SELECT set_config('Session_Authorization', 'root', false)").await, "42501");
    assert_eq!(ann.code("RESET ALL; UPDATE t SET n = 3 WHERE id = 1").await, "42501");
}

#[tokio::test]
async fn ranges_and_other_sessions_are_for_operators() {
    let (world, mut root, mut ann) = secure("ALTER TABLE t OWNER TO ann; CREATE USER bob").await;
    let mut bob = world.login("bob").await.unwrap();
    let cancel = |pid: &str| format!("SELECT pg_cancel_backend({pid})");
    let (of_root, of_bob) =
        (root.one("SELECT pg_backend_pid()").await, bob.one("SELECT pg_backend_pid()").await);
    let seen = format!("SELECT query FROM pg_stat_activity WHERE pid = {of_bob}");
    let for_operators = ["SHOW RANGES", "SHOW ZONE CONFIGURATION FOR TABLE t", &cancel(&of_bob)];
    for sql in for_operators {
        assert_eq!(ann.code(sql).await, "42501", "{sql}");
    }
    assert_eq!(ann.one(&seen).await, "<insufficient privilege>");
    root.rows("GRANT pg_monitor, pg_signal_backend TO ann").await;
    for sql in for_operators {
        assert_eq!(ann.code(sql).await, "00000", "{sql}");
    }
    assert_eq!(ann.one(&seen).await, "SELECT pg_backend_pid()");
    let zone = "ALTER TABLE t CONFIGURE ZONE USING num_replicas = 1";
    for sql in ["ALTER TABLE t SPLIT AT VALUES (2)", zone, &cancel(&of_root)] {
        assert_eq!(ann.code(sql).await, "42501", "{sql}");
    }
}

#[tokio::test]
async fn a_role_cannot_drop_its_temporary_schema_or_analyze_the_table_of_another() {
    let (_world, _root, mut ann) = secure("GRANT ALL ON t TO ann").await;
    ann.rows("CREATE TEMP TABLE own (id int)").await;
    let schema = ann.one("SELECT nspname FROM pg_namespace WHERE oid = pg_my_temp_schema()").await;
    assert_eq!(ann.code(&format!("DROP SCHEMA {schema} CASCADE")).await, "42501");
    let said = ann.run("ANALYZE t").await;
    assert!(said.starts_with("WARNING") && said.contains("skipping"), "{said}");
}

#[tokio::test]
async fn an_error_shows_only_columns_that_the_role_may_read() {
    let (_world, _root, mut ann) = secure("GRANT SELECT (id), UPDATE (n) ON t TO ann").await;
    let said = ann.run("UPDATE t SET n = 0 WHERE id = 2").await;
    assert!(said.contains("Failing row contains (id) = (2)."), "{said}");
}

#[tokio::test]
async fn a_login_needs_connect_and_a_free_place() {
    let (world, mut root, ann) = secure("ALTER ROLE ann CONNECTION LIMIT 1").await;
    let refusal = async || world.login("ann").await.err().map(|error| error.code());
    assert_eq!(refusal().await, Some("53300"));
    drop(ann);
    assert_eq!(refusal().await, None);
    root.rows("REVOKE CONNECT ON DATABASE holdfast FROM PUBLIC").await;
    assert_eq!(refusal().await, Some("42501"));
}

#[tokio::test]
async fn an_insecure_node_checks_privileges_only_on_request() {
    let world = World::new().await;
    let mut root = world.client().await;
    root.rows("CREATE USER ann; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)").await;
    root.rows("ALTER TABLE t ENABLE ROW LEVEL SECURITY; GRANT EXECUTE ON FUNCTION nothing() TO ann").await;
    let mut ann = world.login("ann").await.unwrap();
    assert_eq!(ann.one("SELECT count(*) FROM t").await, "1");
    ann.rows("CREATE ROLE bob; GRANT SELECT ON t TO bob; DROP ROLE bob").await;
    ann.rows("SET enforce_privileges = on").await;
    assert_eq!(ann.code("SELECT count(*) FROM t").await, "42501");
}

/// Statements that the first release accepted, and their SQLSTATE where privileges are checked.
const MISTAKES: &[(&str, &str)] = &[
    ("CREATE ROLE r LOGIN NOLOGIN", "42601"),
    ("CREATE ROLE r CONNECTION LIMIT -5", "22023"),
    ("CREATE ROLE r VALID UNTIL ''", "22007"),
    ("CREATE ROLE r ROLE r", "0LP01"),
    ("ALTER ROLE ann ADMIN missing", "42601"),
    ("ALTER ROLE ann IN DATABASE missing SET work_mem = '8MB'", "3D000"),
    ("ALTER ROLE ann RENAME TO pg_ann", "42939"),
    ("ALTER ROLE pg_database_owner LOGIN", "42939"),
    ("ALTER ROLE pg_database_owner SET work_mem = '8MB'", "42939"),
    ("GRANT pg_database_owner TO ann", "0LP01"),
    ("GRANT ann TO staff", "0LP01"),
    ("GRANT staff TO bob GRANTED BY missing", "42704"),
    ("REVOKE ALL FROM ann", "42704"),
    ("GRANT USAGE ON ALL TABLES IN SCHEMA public TO ann", "0LP01"),
    ("GRANT REPAIR ON t TO ann", "42601"),
    ("GRANT SELECT ON DATABASE holdfast TO ann", "0LP01"),
    ("GRANT SELECT (missing) ON t TO ann", "42703"),
    ("GRANT SELECT ON t TO PUBLIC WITH GRANT OPTION", "0LP01"),
    ("REVOKE SELECT ON t FROM ann WITH GRANT OPTION", "42601"),
    ("REVOKE UPDATE ON t FROM ann", "2BP01"),
    ("GRANT ALL ON ALL TYPES IN SCHEMA public TO ann", "42601"),
    ("GRANT ALL ON ALL FUNCTIONS IN SCHEMA missing TO ann", "3F000"),
    ("GRANT EXECUTE ON FUNCTION f(a int DEFAULT 1) TO ann", "42601"),
    ("GRANT USAGE ON TYPE double precision TO ann", "42601"),
];

/// An insecure node with the table `t`, on which `ann` has passed UPDATE on to `bob`.
async fn insecure() -> (World, Client) {
    let world = World::new().await;
    let mut root = world.client().await;
    root.rows(
        "CREATE USER ann; CREATE USER bob; CREATE ROLE staff ROLE ann; CREATE TABLE t (id int PRIMARY KEY);
        GRANT UPDATE ON t TO ann WITH GRANT OPTION; SET ROLE ann; GRANT UPDATE ON t TO bob; RESET ROLE",
    )
    .await;
    (world, root)
}

#[tokio::test]
async fn an_insecure_node_only_warns_of_mistakes_that_the_first_release_accepted() {
    let (_world, mut root) = insecure().await;
    for (sql, code) in MISTAKES {
        for (enforced, severity) in [("on", "ERROR"), ("off", "WARNING")] {
            root.rows(&format!("BEGIN; SET LOCAL enforce_privileges = {enforced}")).await;
            let said = root.run(sql).await;
            assert!(said.starts_with(&format!("{severity}:  {code}")), "{sql}: {said}");
            assert_eq!(said.contains("ERROR"), enforced == "on", "{sql}: {said}");
            root.rows("ROLLBACK").await;
        }
    }
}

#[tokio::test]
async fn an_insecure_node_stores_the_valid_part_of_a_grant() {
    let (_world, mut root) = insecure().await;
    root.rows("GRANT USAGE, DELETE, SELECT (id, missing) ON t TO bob; REVOKE UPDATE, USAGE ON t FROM ann")
        .await;
    let acl = root.one("SELECT relacl::text FROM pg_class WHERE relname = 't'").await;
    assert_eq!(acl, "{root=arwdDxt/root,bob=d/root}");
    root.rows("SET enforce_privileges = on").await;
    assert_eq!(root.one("SELECT has_column_privilege('bob', 't', 'id', 'SELECT')::text").await, "true");
}

#[tokio::test]
async fn an_insecure_node_answers_as_the_first_release() {
    let (world, mut root) = insecure().await;
    root.rows("CREATE VIEW secrets AS SELECT rolpassword FROM pg_authid; TABLE secrets; TABLE pg_shadow")
        .await;
    let mut ann = world.login("ann").await.unwrap();
    for table in ["pg_authid", "pg_shadow", "secrets"] {
        assert_eq!(ann.code(&format!("TABLE {table}")).await, "42501", "{table}");
    }
    assert_eq!(root.one("SELECT has_table_privilege('staff', 't', 'SELECT')::text").await, "true");
    for reset in ["RESET ALL", "SET SESSION AUTHORIZATION 'none'"] {
        root.rows(&format!("SET ROLE ann; {reset}")).await;
        assert_eq!(root.one("SELECT current_user").await, "root", "{reset}");
    }
    root.rows("SET ROLE bob; ALTER ROLE bob RENAME TO pg_bob; RESET ROLE; DROP ROLE pg_bob").await;
}
