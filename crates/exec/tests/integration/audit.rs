//! The audit log: which statements have records, and what these contain.

use serde_json::Value;
use tokio::sync::mpsc;

use crate::support::World;

struct Log(mpsc::Receiver<String>);

impl Log {
    /// The new records.
    fn records(&mut self) -> Vec<Value> {
        std::iter::from_fn(|| self.0.try_recv().ok())
            .map(|line| serde_json::from_str(&line).unwrap())
            .collect()
    }

    /// Class, command, objects and SQLSTATE of the new records.
    fn short(&mut self) -> Vec<String> {
        let short = |r: &Value| format!("{} {} {} {}", r["class"], r["command"], r["objects"], r["sqlstate"]);
        self.records().iter().map(|record| short(record).replace('"', "")).collect()
    }
}

async fn audited(setup: &str) -> (World, Log) {
    let (sender, records) = mpsc::channel(100);
    let world = World::with(|config| (config.secure, config.audit_file) = (true, Some(sender))).await;
    let mut root = world.client().await;
    root.rows("CREATE USER ann; CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)")
        .await;
    root.rows(setup).await;
    let mut log = Log(records);
    log.records();
    (world, log)
}

#[tokio::test]
async fn a_role_has_records_of_its_classes_and_of_the_ends_of_its_transactions() {
    let (world, mut log) =
        audited("GRANT ALL ON t TO ann; ALTER ROLE ann SET audit_log = 'login, write'").await;
    world.client().await.rows("INSERT INTO t VALUES (9)").await;
    let mut ann = world.login("ann").await.unwrap();
    for sql in
        ["SELECT * FROM t", "INSERT INTO t VALUES (1)", "DELETE FROM u", "BEGIN", "DELETE FROM t", "ROLLBACK"]
    {
        ann.run(sql).await;
    }
    ann.copy("COPY t FROM STDIN", b"1\n").await;
    ann.run("INSERT INTO t VALUES (2); INSERT INTO t VALUES (3)").await;
    assert_eq!(
        log.short(),
        [
            "login LOGIN [] null",
            "write INSERT [public.t] null",
            "write DELETE [public.u] 42501",
            "write DELETE [public.t] null",
            "write ROLLBACK [] null",
            "write COPY [public.t] 23505",
            "write INSERT [public.t] null",
            "write INSERT [public.t] null",
            "write COMMIT [] null",
        ]
    );
    for sql in ["SET audit_log = none", "RESET audit_log", "ALTER ROLE ann RESET audit_log"] {
        assert_eq!(ann.code(sql).await, "42501", "{sql}");
    }
    ann.rows("ALTER ROLE ann RESET ALL").await;
    world.login("ann").await.unwrap();
    assert_eq!(log.short(), ["login LOGIN [] null"]);
}

#[tokio::test]
async fn a_table_has_records_also_through_a_view() {
    let setup = "ALTER TABLE t OWNER TO ann; ALTER TABLE t SET (audit_log = 'read');
        CREATE VIEW v AS SELECT * FROM t; GRANT ALL ON u, v TO ann";
    let (world, mut log) = audited(setup).await;
    let mut ann = world.login("ann").await.unwrap();
    for sql in ["TABLE u", "INSERT INTO t VALUES (1)", "TABLE v", "INSERT INTO u TABLE t"] {
        ann.rows(sql).await;
    }
    assert_eq!(
        log.short(),
        ["read SELECT [public.t,public.v] null", "write INSERT [public.t,public.u] null"]
    );
    ann.rows("PREPARE p AS TABLE t; EXPLAIN ANALYZE EXECUTE p").await;
    ann.rows("ALTER TABLE t ADD CHECK (id > 0)").await;
    assert_eq!(log.short(), ["read EXPLAIN [public.t] null", "ddl ALTER TABLE [public.t] null"]);
    assert_eq!(ann.code("ALTER TABLE t RESET (audit_log)").await, "42501");
}

#[tokio::test]
async fn the_first_record_of_a_session_has_the_role_that_began_the_statement() {
    let (world, mut log) = audited("INSERT INTO t VALUES (1); GRANT SELECT ON t TO ann").await;
    let (mut root, mut old) = (world.client().await, world.client().await);
    old.rows("BEGIN; TABLE u").await;
    world.client().await.rows("ALTER TABLE t SET (audit_log = 'read')").await;
    log.records();
    root.rows("SELECT set_config('role', 'ann', false) FROM t").await;
    root.rows("TABLE t").await;
    // Its snapshot is older than the option.
    old.rows("TABLE t").await;
    let roles: Vec<_> = log.records().iter().map(|record| record["role"].clone()).collect();
    assert_eq!(roles, ["root", "ann", "root"]);
}

#[tokio::test]
async fn each_statement_about_roles_and_privileges_has_the_class_role() {
    let (world, mut log) = audited("SELECT 1").await;
    let mut root = world.client().await;
    root.rows("SET audit_log = 'role, ddl'").await;
    let statements = "CREATE ROLE r; ALTER ROLE r LOGIN; GRANT r TO ann; REVOKE r FROM ann; GRANT ALL ON t TO r;
        REVOKE ALL ON t FROM r; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO r; CREATE POLICY p ON t;
        ALTER POLICY p ON t TO r; DROP POLICY p ON t; REASSIGN OWNED BY r TO ann; DROP OWNED BY r; DROP ROLE r";
    for sql in statements.split(';') {
        root.rows(sql).await;
        let classes: Vec<_> = log.records().iter().map(|record| record["class"].clone()).collect();
        assert_eq!(classes, ["role"], "{sql}");
    }
}

#[tokio::test]
async fn a_record_names_both_roles_and_no_password() {
    let (world, mut log) = audited("ALTER ROLE ALL SET audit_log = role").await;
    let mut root = world.client().await;
    root.rows("SELECT set_config('role', 'ann', false)").await;
    root.rows("ALTER ROLE ann PASSWORD 'open sesame'").await;
    let records = log.records();
    let [_, record] = records.as_slice() else { panic!("{records:?}") };
    assert_eq!([&record["user"], &record["role"], &record["outcome"]], ["root", "ann", "ok"]);
    assert!(record["statement"].as_str().unwrap().starts_with("ALTER ROLE ann PASSWORD"));
    assert!(!record.to_string().contains("sesame"), "{record}");
}

#[tokio::test]
async fn a_write_inside_of_a_function_has_a_record_of_its_commit() {
    let setup = "ALTER TABLE t SET (audit_log = 'write');
        CREATE FUNCTION put(int) RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES ($1) RETURNING id'";
    let (world, mut log) = audited(setup).await;
    let mut root = world.client().await;
    for sql in ["SELECT put(1)", "SELECT 1", "BEGIN", "SELECT put(2)", "ROLLBACK"] {
        root.rows(sql).await;
    }
    let insert = "write INSERT [public.t] null";
    assert_eq!(log.short(), [insert, "write COMMIT [] null", insert, "write ROLLBACK [] null"]);
}
