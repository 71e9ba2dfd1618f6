//! Two clusters that share a folder: following, a switchover and the way back, a failover.

use storage::MemEngine;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

use crate::support::{TestNode, code, until};

const EAST: &str = "'nodelocal://self/east'";
const WEST: &str = "'nodelocal://self/west'";
const PASSPHRASE: &str = "encryption_passphrase = 'hush'";

/// A cluster of one node, and a session there.
struct Site {
    test: TestNode,
    client: Client,
}

impl Site {
    async fn start(folder: &tempfile::TempDir) -> Site {
        let (data, log) = MemEngine::pair();
        let test = TestNode::start_on(data, log, |config| {
            config.external_io_dir = Some(folder.path().to_owned());
            config.backup_limits.iterations = std::num::NonZeroU32::MIN;
        })
        .await;
        let (client, _) = test.connect().await;
        Site { test, client }
    }

    /// The rows of a statement, with `|` between values and a space between rows.
    async fn run(&self, sql: &str) -> String {
        run(&self.client, sql).await.unwrap_or_else(|code| panic!("{sql}: {code}"))
    }

    async fn error(&self, sql: &str) -> String {
        run(&self.client, sql).await.expect_err(sql)
    }

    async fn shows(&self, sql: &str, expected: &str) {
        until(sql, async || run(&self.client, sql).await.as_deref() == Ok(expected)).await;
    }

    async fn reaches(&self, state: &str) {
        let backups = self.test.node.sql().backups().expect("the service");
        until(state, async || backups.standby().await.is_ok_and(|status| status.state.name() == state)).await;
    }

    async fn create_schedule(&self, passphrase: &str) {
        let backup = format!("BACKUP INTO {EAST} WITH standby, {passphrase}");
        self.run(&format!("CREATE SCHEDULE s FOR {backup} RECURRING '@every 1s'")).await;
    }

    /// Returns the moment of the demotion.
    async fn demote(&self) -> String {
        let row = self.run("ALTER CLUSTER DEMOTE").await;
        row.strip_prefix("demoted||").expect("a demoted cluster").to_owned()
    }

    async fn job(&self) -> String {
        let jobs = self.run("SHOW JOBS").await;
        let before = jobs.split_once("|STANDBY|").expect("the job of a standby").0;
        before.rsplit(' ').next().expect("its id").to_owned()
    }
}

async fn run(client: &Client, sql: &str) -> Result<String, String> {
    let messages = client.simple_query(sql).await.map_err(|error| code(&error).to_owned())?;
    let mut rows = Vec::new();
    for message in messages {
        if let SimpleQueryMessage::Row(row) = message {
            rows.push((0..row.len()).map(|at| row.get(at).unwrap_or_default()).collect::<Vec<_>>().join("|"));
        }
    }
    Ok(rows.join(" "))
}

/// A primary with the table `t`, and a standby that has its first row.
async fn two_sites(folder: &tempfile::TempDir) -> (Site, Site) {
    let (east, west) = (Site::start(folder).await, Site::start(folder).await);
    east.run("CREATE TABLE t (id serial PRIMARY KEY, v text); INSERT INTO t (v) VALUES ('a')").await;
    east.create_schedule(PASSPHRASE).await;
    west.run(&format!("ALTER CLUSTER FOLLOW {EAST} WITH {PASSPHRASE}")).await;
    west.shows("SELECT v FROM t", "a").await;
    (east, west)
}

/// A session at the site that takes writes, as a driver finds it.
async fn primary_of(sites: [&Site; 2]) -> Client {
    let [first, second] = sites.map(|site| &site.test.node.sql_addr);
    let url = format!("postgres://root@{first},{second}/holdfast?target_session_attrs=read-write");
    let (client, connection) = tokio_postgres::connect(&url, NoTls).await.expect("a primary");
    tokio::spawn(connection);
    client
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_standby_follows_rows_and_ddl_and_refuses_writes() {
    let folder = tempfile::tempdir().expect("a folder");
    let (east, west) = two_sites(&folder).await;
    east.run(
        "CREATE ROLE reader; GRANT SELECT ON t TO reader; CREATE INDEX by_v ON t (v); DELETE FROM t;
         ALTER TABLE t ADD n int DEFAULT 7; INSERT INTO t (v) VALUES ('b'); CREATE TABLE gone AS SELECT 1 AS k",
    )
    .await;
    west.shows("SELECT k FROM gone", "1").await;
    assert_eq!(west.run("SELECT v, n, has_table_privilege('reader', 't', 'SELECT') FROM t").await, "b|7|t");

    // Enough for a load in blocks.
    east.run("DROP TABLE gone; CREATE TABLE wide AS SELECT k, repeat('x', 1500) AS v FROM generate_series(1, 6000) k")
        .await;
    west.shows("SELECT count(*), sum(length(v)) FROM wide", "6000|9000000").await;
    assert_eq!(west.error("SELECT k FROM gone").await, "42P01");

    let role = "SELECT pg_is_in_recovery(), current_setting('in_hot_standby')";
    assert_eq!([east.run(role).await, west.run(role).await], ["f|off", "t|on"]);
    for write in [
        "INSERT INTO t (id) VALUES (99)",
        "UPDATE t SET n = 8 WHERE id = 2",
        "SELECT nextval('t_id_seq')",
        "SELECT * FROM t FOR UPDATE",
        "CREATE TEMP TABLE mine (k int)",
        "ANALYZE t",
        "SELECT holdfast_outcome('a key')",
    ] {
        assert_eq!(west.error(write).await, "25006", "{write}");
    }
    assert_eq!(west.error("SET transaction_read_only = off").await, "0A000");
    assert_eq!(west.error("ALTER CLUSTER DEMOTE").await, "55000");
    assert_eq!(east.error(&format!("ALTER CLUSTER FOLLOW {WEST}")).await, "55000");
    assert_eq!(run(&primary_of([&west, &east]).await, role).await.as_deref(), Ok("f|off"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sb6_a_switchover_and_the_way_back_lose_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let (east, west) = two_sites(&folder).await;
    let now = east.run("SELECT now()").await;
    assert_eq!(west.error(&format!("ALTER CLUSTER PROMOTE WITH demoted_at = '{now}'")).await, "55000");
    let (writer, _) = east.test.connect().await;
    run(&writer, "BEGIN; INSERT INTO t (v) VALUES ('open')").await.expect("a row");
    east.run("INSERT INTO t (v) VALUES ('b')").await;

    let demoted_at = east.demote().await;
    assert!(run(&writer, "COMMIT").await.is_err(), "SB3");
    assert_eq!(east.error("INSERT INTO t (id) VALUES (99)").await, "25006");
    let promoted =
        west.run(&format!("ALTER CLUSTER PROMOTE INTO {WEST} WITH demoted_at = '{demoted_at}'")).await;
    assert!(promoted.starts_with("primary|"), "{promoted}");
    west.run(
        "INSERT INTO t (v) VALUES ('c'); CREATE TABLE u AS SELECT 1 AS k; SELECT setval('t_id_seq', 5000)",
    )
    .await;
    assert_eq!(east.error("ALTER CLUSTER PROMOTE").await, "55000", "it is too late to undo");
    east.run(&format!("ALTER CLUSTER FOLLOW {WEST}")).await;
    east.shows("SELECT k FROM u", "1").await;

    let demoted_at = west.demote().await;
    east.run(&format!("ALTER CLUSTER PROMOTE INTO {EAST} WITH demoted_at = '{demoted_at}'")).await;
    west.run(&format!("ALTER CLUSTER FOLLOW {EAST}")).await;
    let client = primary_of([&west, &east]).await;
    let next = run(&client, "INSERT INTO t (v) VALUES ('d') RETURNING id").await;
    assert_eq!(next.as_deref(), Ok("5001"), "SB9");
    west.shows("SELECT v FROM t ORDER BY id", "a b c d").await;
    let history = east.run(&format!("SHOW BACKUP HISTORY IN {WEST} WITH {PASSPHRASE}")).await;
    assert!(history.contains("CREATE TABLE") && !history.contains("ALTER"), "{history}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_changefeeds_of_an_old_primary_send_its_last_commits() {
    let folder = tempfile::tempdir().expect("a folder");
    let (east, west) = two_sites(&folder).await;
    let sink = "'nodelocal://self/feed?partition_format=flat' WITH min_checkpoint_frequency = '100ms'";
    let job = east.run(&format!("CREATE CHANGEFEED FOR TABLE t INTO {sink}")).await;
    east.run(&format!("PAUSE JOB {job}")).await;
    east.run("INSERT INTO t (v) VALUES ('the last row')").await;
    let demoted_at = east.demote().await;
    west.run(&format!("ALTER CLUSTER PROMOTE INTO {WEST} WITH demoted_at = '{demoted_at}'")).await;

    let follow = format!("ALTER CLUSTER FOLLOW {WEST}");
    assert_eq!(east.error(&follow).await, "55000");
    east.run(&format!("RESUME JOB {job}")).await;
    east.run(&follow).await;
    let files = std::fs::read_dir(folder.path().join("feed")).expect("the folder of the feed");
    let mut texts = files.filter_map(|file| std::fs::read_to_string(file.ok()?.path()).ok());
    assert!(texts.any(|text| text.contains("the last row")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sb3_no_kind_of_write_commits_after_a_demotion() {
    let folder = tempfile::tempdir().expect("a folder");
    let east = Site::start(&folder).await;
    east.run(
        "CREATE ROLE other; CREATE TABLE c (id int PRIMARY KEY, n int); ALTER TABLE c ALTER n SET (commutative = true);
         INSERT INTO c SELECT i, 0 FROM generate_series(1, 300) i; SELECT lo_create(i) FROM generate_series(1, 300) i",
    )
    .await;
    east.create_schedule(PASSPHRASE).await;
    let mut writers = Vec::new();
    for level in ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED"] {
        for write in [
            "INSERT INTO c VALUES (-#, 0)",
            "UPDATE c SET n = n + 1 WHERE id = #",
            "DELETE FROM c WHERE id = #",
            "SELECT holdfast_once('#')",
            "SELECT lo_put(#, 0, 'x')",
            "COMMENT ON LARGE OBJECT # IS 'x'",
            "GRANT SELECT ON LARGE OBJECT # TO other",
            "ALTER LARGE OBJECT # OWNER TO other",
            "CREATE SCHEMA s#",
        ] {
            let (client, _) = east.test.connect().await;
            // After this statement, a demotion does not end the session.
            run(&client, "ALTER CLUSTER PROMOTE").await.expect("a warning");
            let write = write.replace('#', &(writers.len() + 1).to_string());
            let sql = format!("BEGIN ISOLATION LEVEL {level}; {write}");
            run(&client, &sql).await.expect(&sql);
            writers.push((sql, client));
        }
    }
    east.demote().await;
    for (sql, client) in writers {
        let code = run(&client, "COMMIT").await.expect_err(&sql);
        assert!(["40001", "25006"].contains(&code.as_str()), "{sql}: {code}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_kinds_of_data_reach_the_new_primary() {
    let folder = tempfile::tempdir().expect("a folder");
    let (east, west) = two_sites(&folder).await;
    east.run("CREATE EXTENSION vector").await;
    east.run(
        "CREATE TABLE k (id int PRIMARY KEY, hits int, body text, at vector(2)); CREATE SEQUENCE tickets ORDER;
         ALTER TABLE k ALTER hits SET (commutative = true); CREATE INDEX ON k USING hnsw (at vector_l2_ops);
         INSERT INTO k SELECT i, 0, repeat(i::text, 9000), ARRAY[i, 0]::vector FROM generate_series(1, 3) i;
         SELECT lo_from_bytea(7, 'old'), lo_create(8)",
    )
    .await;
    west.shows("SELECT sum(length(body)) FROM k", "27000").await;
    east.run("UPDATE k SET hits = hits + 5 WHERE id = 1").await;
    east.run(
        "UPDATE k SET body = repeat('x', 5000), at = '[9, 9]' WHERE id = 2; DELETE FROM k WHERE id = 3;
         SELECT lo_put(7, 0, 'new'), lo_unlink(8), holdfast_once('paid')",
    )
    .await;
    let ticket = east.run("SELECT nextval('tickets')").await;

    let demoted_at = east.demote().await;
    west.run(&format!("ALTER CLUSTER PROMOTE WITH demoted_at = '{demoted_at}'")).await;
    let rows = west.run("SELECT id, hits, right(body, 1), length(body) FROM k ORDER BY id").await;
    assert_eq!(rows, "1|5|1|9000 2|0|x|5000");
    assert_eq!(
        west.run("SET enable_seqscan = off; SELECT id FROM k ORDER BY at <-> '[8, 8]' LIMIT 3").await,
        "2 1"
    );
    assert_eq!(
        west.run("SELECT oid, encode(lo_get(oid), 'escape') FROM pg_largeobject_metadata").await,
        "7|new"
    );
    assert_eq!(west.run("SELECT holdfast_outcome('paid')").await, "committed");
    assert_eq!(west.run(&format!("SELECT nextval('tickets') > {ticket}")).await, "t");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sb2_a_failover_does_not_pass_over_the_chain_of_another_schedule() {
    let folder = tempfile::tempdir().expect("a folder");
    let (east, west) = two_sites(&folder).await;
    east.run("DROP SCHEDULE s").await;
    east.create_schedule("encryption_passphrase = 'another'").await;
    east.shows("SELECT count(restorable_until) FROM holdfast_schedules", "1").await;
    assert_eq!(west.error("ALTER CLUSTER PROMOTE").await, "55000");
    let status = "SELECT state, error FROM holdfast_standby";
    west.shows(status, "following|the primary has begun another chain of backups").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sb5_after_an_undone_demotion_a_failover_still_stops_the_primary() {
    let folder = tempfile::tempdir().expect("a folder");
    let (east, west) = two_sites(&folder).await;
    let demoted_at = east.demote().await;
    assert!(east.run("ALTER CLUSTER PROMOTE").await.starts_with("primary|"));
    east.run("INSERT INTO t (v) VALUES ('b')").await;
    assert_eq!(west.error(&format!("ALTER CLUSTER PROMOTE WITH demoted_at = '{demoted_at}'")).await, "55000");
    west.shows("SELECT v FROM t ORDER BY id", "a b").await;

    assert!(west.run("ALTER CLUSTER PROMOTE").await.starts_with("primary|"));
    east.reaches("replaced").await;
    assert_eq!(east.error("INSERT INTO t (id) VALUES (99)").await, "25006");
    west.run("CREATE TABLE u (k int); INSERT INTO t (v) VALUES ('c')").await;
    assert_eq!(west.run("SELECT 'u'::regclass::oid > 't'::regclass::oid").await, "t", "SB7");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sb8_a_replaced_primary_shows_its_lost_commits_and_cannot_follow() {
    let folder = tempfile::tempdir().expect("a folder");
    let (mut east, west) = two_sites(&folder).await;
    west.run(&format!("PAUSE JOB {}", west.job().await)).await;
    east.run("INSERT INTO t (v) VALUES ('lost')").await;
    let promoted = west.run(&format!("ALTER CLUSTER PROMOTE INTO {WEST} WITH force")).await;
    let position = promoted.split('|').nth(1).expect("its position");
    assert_eq!(west.run("SELECT v FROM t").await, "a");

    east.reaches("replaced").await;
    until("the old session ends", async || run(&east.client, "SELECT 1").await.is_err()).await;
    east.client = east.test.connect().await.0;
    assert_eq!(east.run(&format!("SELECT v FROM t AS OF SYSTEM TIME '{position}'")).await, "a");
    let now = east.run("SELECT cluster_logical_timestamp()").await;
    let feed = format!("CREATE CHANGEFEED FOR TABLE t WITH cursor = '{position}', end_time = '{now}'");
    east.run("SET bytea_output = escape").await;
    assert!(east.run(&feed).await.contains("lost"));
    assert_eq!(east.error(&format!("ALTER CLUSTER FOLLOW {WEST}")).await, "55000");
}
