//! The limits of roles and databases. Shares of CPU time are tested in the crate `admission`, and with real nodes.

use std::time::Duration;

use exec_state::basics::planted::{self, Bug};
use tokio::time::{Instant, sleep};

use crate::support::{Client, World};

const OK: &str = "00000";
const EXCEEDED: &str = "53400";
const SECOND: Duration = Duration::from_secs(1);

/// A superuser, and the role `app` with its table `t`. The limit is set while the session of `app` is open.
async fn limited(world: &World, limit: &str) -> (Client, Client) {
    let mut root = world.client().await;
    root.rows("CREATE ROLE app LOGIN; CREATE ROLE other LOGIN").await;
    let mut app = world.login("app").await.unwrap();
    app.rows("CREATE TABLE t (k int PRIMARY KEY, v text)").await;
    root.rows(limit).await;
    (root, app)
}

/// The statement that inserts the n-th 30 kB.
fn insert(n: u32) -> String {
    format!("INSERT INTO t SELECT {n} * 100 + g, repeat('x', 1000) FROM generate_series(1, 30) g")
}

#[tokio::test(start_paused = true)]
async fn rl1_only_a_superuser_changes_a_limit() {
    let world = World::new().await;
    let (mut root, mut app) = limited(&world, "ALTER ROLE app SET storage_limit = '1kB'").await;
    root.rows("GRANT other TO app").await;
    root.rows("CREATE DATABASE own OWNER app").await;
    app.rows("SET enforce_privileges = on").await;
    for (statement, code) in [
        ("SET storage_limit = '1TB'", "55P02"),
        ("RESET storage_limit", "55P02"),
        ("SELECT set_config('storage_limit', '1TB', false)", "55P02"),
        ("ALTER ROLE app SET storage_limit = '1TB'", "42501"),
        ("ALTER ROLE app RESET storage_limit", "42501"),
        ("ALTER ROLE app IN DATABASE holdfast SET storage_limit = '1TB'", "42501"),
        ("ALTER DATABASE own SET storage_limit = '1TB'", "42501"),
        ("ALTER ROLE app RESET ALL", OK),
        ("RESET ALL", OK),
    ] {
        assert_eq!(app.code(statement).await, code, "{statement}");
    }
    for (statement, code) in [
        ("CREATE FUNCTION f() RETURNS int LANGUAGE sql SET memory_limit = '1TB' AS 'SELECT 1'", "55P02"),
        ("ALTER ROLE ALL SET memory_limit = '1GB'", "55P02"),
        ("ALTER ROLE app SET cpu_share_limit = 101", "22023"),
        ("ALTER ROLE app SET memory_limit = 0", "22023"),
        ("ALTER ROLE app SET write_rate_limit = 'much'", "22023"),
        ("GRANT ALL ON t TO other", OK),
    ] {
        assert_eq!(root.code(statement).await, code, "{statement}");
    }
    app.rows("SET ROLE other").await;
    assert_eq!(app.code(&insert(1)).await, EXCEEDED);
    assert_eq!(world.login("app").await.unwrap().code(&insert(1)).await, EXCEEDED);

    let mut other = world.login("other").await.unwrap();
    other.rows("SET enforce_privileges = on").await;
    assert_eq!(other.one("SELECT count(*) FROM holdfast_limits").await, "0");
    assert_eq!(root.one("SELECT refusals FROM holdfast_limits WHERE rolname = 'app'").await, "2");
    root.rows("ALTER ROLE app RESET storage_limit").await;
    assert_eq!(app.code(&insert(1)).await, OK);
}

#[tokio::test(start_paused = true)]
async fn rl1_a_limit_reaches_an_open_session() {
    let outcome = async || {
        let world = World::new().await;
        let (_root, mut app) = limited(&world, "ALTER DATABASE holdfast SET storage_limit = '1kB'").await;
        app.code(&insert(1)).await
    };
    assert_eq!(outcome().await, EXCEEDED);
    let _bug = planted::plant(Bug::LimitsOnlyAtLogin);
    assert_eq!(outcome().await, OK);
}

#[tokio::test(start_paused = true)]
async fn rl6_writes_wait_for_their_rate_and_reads_do_not() {
    let world = World::new().await;
    let (mut root, mut app) = limited(&world, "ALTER ROLE app SET write_rate_limit = '3kB'").await;
    let began = Instant::now();
    app.rows(&insert(1)).await;
    app.rows("BEGIN; SELECT count(*) FROM t; ROLLBACK").await;
    root.rows(&insert(2)).await;
    assert!(began.elapsed() < SECOND);

    let one_row = "UPDATE t SET v = 'y' WHERE k = 101";
    app.rows("SET statement_timeout = '1s'").await;
    assert_eq!(app.code(one_row).await, "57014");
    app.rows("RESET statement_timeout").await;
    let operator = async {
        sleep(SECOND).await;
        assert_eq!(root.one("SELECT waiting FROM holdfast_limits").await, "1");
        // The waiting statement has no lock yet.
        root.rows("SELECT 1 FROM t WHERE k = 101 FOR UPDATE NOWAIT").await;
        let cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity
            WHERE wait_event_type = 'Limit' AND wait_event = 'WriteRate'";
        assert_eq!(root.one(cancel).await, "t");
    };
    assert_eq!(tokio::join!(app.code(one_row), operator).0, "57014");

    app.rows(one_row).await;
    assert!((9 * SECOND..14 * SECOND).contains(&began.elapsed()), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn rl6_a_write_after_a_row_lock_does_not_wait_for_its_rate() {
    for clause in ["FOR UPDATE", "FOR UPDATE SKIP LOCKED", "LIMIT 1 FOR UPDATE SKIP LOCKED"] {
        let world = World::new().await;
        let (_root, mut app) = limited(&world, "ALTER ROLE app SET write_rate_limit = '3kB'").await;
        app.rows(&insert(1)).await;
        app.rows("SET statement_timeout = '1s'").await;
        app.rows("BEGIN").await;
        assert!(!app.rows(&format!("SELECT k FROM t {clause}")).await.is_empty());
        assert_eq!(app.code("UPDATE t SET v = 'y' WHERE k = 101").await, OK, "{clause}");
    }
}

#[tokio::test(start_paused = true)]
async fn rl6_open_transactions_do_not_commit_at_once() {
    let world = World::new().await;
    let (_root, mut first) = limited(&world, "ALTER ROLE app SET write_rate_limit = '3kB'").await;
    let mut second = world.login("app").await.unwrap();
    first.rows(&format!("BEGIN; {}", insert(1))).await;
    second.rows(&format!("BEGIN; {}", insert(2))).await;
    let began = Instant::now();
    assert_eq!(tokio::join!(first.code("COMMIT"), second.code("COMMIT")), (OK, OK));
    assert!(began.elapsed() > 9 * SECOND);
}

#[tokio::test(start_paused = true)]
async fn rl7_rows_are_refused_above_the_limit_until_there_is_room() {
    let world = World::new().await;
    let (mut root, mut app) = limited(&world, "ALTER ROLE app SET storage_limit = '100kB'").await;
    for make_room in
        ["DELETE FROM t", "TRUNCATE t", "DROP TABLE t; CREATE TABLE t (k int PRIMARY KEY, v text)"]
    {
        for n in 1..=3 {
            app.rows(&insert(n)).await;
        }
        let refused = app.run(&insert(4)).await;
        assert!(refused.contains("53400: storage_limit of role \"app\" (100kB) is exceeded"), "{refused}");
        root.rows(&insert(5)).await;
        // The writes of others count from the next measurement on.
        sleep(3 * SECOND).await;
        assert_eq!(app.code("INSERT INTO t VALUES (0, '')").await, EXCEEDED);
        app.rows(make_room).await;
    }
    let _bug = planted::plant(Bug::StorageForgetsCommits);
    for n in 1..=5 {
        app.rows(&insert(n)).await;
    }
}

#[tokio::test]
async fn the_sessions_of_a_role_share_its_memory() {
    let world = World::new().await;
    let (mut root, mut first) = limited(&world, "SELECT 1").await;
    let mut second = world.login("app").await.unwrap();
    let hold = "SELECT count(pg_notify('c', repeat('x', 7000) || g)) FROM generate_series(1, 400) g";
    first.rows(&format!("BEGIN; {hold}")).await;
    root.rows("ALTER ROLE app SET memory_limit = '5MB'").await;
    let refused = second.run(hold).await;
    assert!(refused.contains("53400: memory_limit of role \"app\" (5MB) is exceeded"), "{refused}");
    first.rows("ROLLBACK").await;
    assert_eq!(second.code(hold).await, OK);
    drop((first, second));
    assert_eq!(root.one("SELECT used FROM holdfast_limits").await, "0");
}

#[tokio::test]
async fn temporary_files_have_limits() {
    let world = World::new().await;
    let (mut root, mut app) = limited(&world, "ALTER DATABASE holdfast SET temp_disk_limit = '100kB'").await;
    let sort = "SET work_mem = '64kB';
        SELECT max(v) FROM (SELECT md5(g::text) v FROM generate_series(1, 10000) g ORDER BY 1 OFFSET 1) s";
    let refused = app.run(sort).await;
    assert!(
        refused.contains("53400: temp_disk_limit of database \"holdfast\" (100kB) is exceeded"),
        "{refused}"
    );
    assert_eq!(root.one("SELECT used FROM holdfast_limits").await, "0");
    assert_eq!(root.code(sort).await, OK);
    root.rows("SET temp_file_limit = '100kB'").await;
    assert!(root.run(sort).await.contains("53400: temporary file size exceeds temp_file_limit (100kB)"));
}

#[tokio::test]
async fn rl8_a_superuser_can_look_and_cancel_while_the_memory_is_used_up() {
    let world = World::new().await;
    let (_, mut app) = limited(&world, "SELECT 1").await;
    let memory = &world.node.memory;
    let _all = memory.reserve(memory.bytes_max() - memory.used()).unwrap();
    assert_eq!(app.code("SELECT pid FROM pg_stat_activity").await, "53200");
    let cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE usename = 'app'";
    assert_eq!(world.client().await.one(cancel).await, "t");
}
