//! The cluster version of real nodes. All have this binary: `cargo xtask upgrade-test` runs an older one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use base::version::Version;
use server::membership::identity;
use tokio_postgres::error::SqlState;

use crate::process::Process;
use crate::support::Cluster;

const SOON: Duration = Duration::from_secs(60);

/// It needs version 9.
const NEW_STATEMENT: &str = "CREATE TABLE checked (a int CHECK (tableoid <> 0))";

/// Asks a node until `holdfast node status` ends with this text.
fn wait_for_status(cluster: &Cluster, node: usize, end: &str) {
    let begun = Instant::now();
    loop {
        let status = cluster.node_status(node);
        if status.trim_end().ends_with(end) {
            return;
        }
        assert!(begun.elapsed() < SOON, "{status}");
    }
}

#[tokio::test]
async fn new_features_wait_until_no_node_holds_the_version() {
    let mut cluster = Cluster::start_with(3, &["--hold-version", "8"]);
    cluster.set_options(&[]);
    for node in 0..2 {
        cluster.drain(node);
        cluster.restart(node);
    }
    cluster.join();
    let holder = cluster.id(2);
    let held = format!(
        "cluster version 8\nversion 9 waits for node {holder}: it is starting, or has --hold-version 8"
    );
    wait_for_status(&cluster, 3, &held);

    let client = cluster.connect(3).await;
    let error = client.batch_execute(NEW_STATEMENT).await.expect_err("it is too new");
    let error = error.as_db_error().expect("an error of the server");
    assert_eq!(error.code(), &SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "{error}");
    assert!(error.message().ends_with(" needs cluster version 9, and the cluster has version 8"), "{error}");
    assert!(error.hint().is_some_and(|hint| hint.contains("holdfast node status")));
    let store_setting = [
        "ALTER ROLE ALL SET Vector_Search = exact",
        "CREATE FUNCTION one() RETURNS int LANGUAGE sql SET vector_search = exact AS 'SELECT 1'",
    ];
    for sql in store_setting {
        let error = client.batch_execute(sql).await.expect_err("an older node lacks the setting");
        assert_eq!(error.code(), Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE), "{error}");
    }
    client
        .batch_execute("SET vector_search = exact; ALTER ROLE ALL SET work_mem = '4MB'")
        .await
        .expect("known");

    // A node that is away may come back with an older binary.
    cluster.drain(2);
    wait_for_status(
        &cluster,
        0,
        &format!("cluster version 8\nversion 9 waits for node {holder}: it does not answer"),
    );
    cluster.restart(2);
    (0..4).for_each(|node| wait_for_status(&cluster, node, "cluster version 9"));
    client.batch_execute(NEW_STATEMENT).await.expect("a table");
    client.batch_execute(&store_setting.join("; ")).await.expect("all nodes know the setting");

    // The version is durable, and the option does not lower it.
    (0..4).for_each(|node| cluster.kill(node));
    cluster.set_options(&["--hold-version", "8"]);
    cluster.restart_all();
    assert!(cluster.node_status(0).ends_with("cluster version 9\n"));
}

#[tokio::test]
async fn a_new_cluster_and_a_new_node_begin_at_the_newest_version() {
    let mut cluster = Cluster::start(2);
    cluster.set_options(&["--hold-version", "8"]);
    cluster.join();
    for node in 0..3 {
        assert!(cluster.node_status(node).ends_with("cluster version 9\n"), "{}", cluster.node_status(node));
    }
    cluster.connect(2).await.batch_execute(NEW_STATEMENT).await.expect("a table");
}

/// Makes the directory of a stopped node say that it has cluster version 7.
async fn set_version_back(dir: &Path) {
    let rocks =
        storage_rocks::open(&dir.join("engine"), &storage_rocks::Options::default()).expect("engines");
    let log = rocks.engines().log;
    let me = identity::load(&*log).expect("a log").expect("an identity");
    identity::store(&base::env::os::env(), &log, &me, rpc::Versions::at(Version(7))).await.expect("a write");
    let text = std::fs::read_to_string(dir.join("IDENTITY")).expect("a file");
    std::fs::write(dir.join("IDENTITY"), text.replace("version 8", "version 7")).expect("a file");
}

/// Each folder below this one, and each file with its content.
fn contents(dir: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in std::fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            all.extend(contents(&path));
            all.insert(path, None);
        } else {
            let content = std::fs::read(&path).expect("a file");
            all.insert(path, Some(content));
        }
    }
    all
}

#[tokio::test]
async fn fs1_no_directory_changes_until_all_members_have_the_binary() {
    let mut cluster = Cluster::start_with(3, &["--hold-version", "8"]);
    let rows = "CREATE TABLE t AS SELECT generate_series(1, 100) AS id";
    cluster.connect(0).await.batch_execute(rows).await.expect("a table");
    let absent = cluster.id(2);
    (0..3).for_each(|node| cluster.kill(node));
    for node in 0..3 {
        set_version_back(&cluster.dir(node)).await;
    }
    let dirs = [cluster.dir(0), cluster.dir(1)];
    let before = dirs.each_ref().map(|dir| contents(dir));

    let awaited = format!("waits for node {absent} at {}: it does not answer", cluster.rpc_addr(2));
    (0..2).for_each(|node| cluster.restart_in_background(node));
    for node in 0..2 {
        cluster.wait_for_log(node, &awaited);
    }
    assert!(cluster.refused_command(0, &["status"]).contains("until all members have the new binary"));
    (0..2).for_each(|node| cluster.drain(node));
    assert!(dirs.each_ref().map(|dir| contents(dir)) == before, "a directory has changed");

    // The members find each other through `--join`.
    cluster.relocate();
    cluster.restart_all();
    for node in 0..3 {
        assert!(cluster.node_status(node).contains("cluster version 8\n"));
        let count = cluster.connect(node).await.query_one("SELECT count(*) FROM t", &[]).await;
        assert_eq!(count.expect("the table").get::<_, i64>(0), 100);
    }

    // A node that lags behind its cluster needs only one member that has gone on.
    (1..3).for_each(|node| cluster.kill(node));
    set_version_back(&cluster.dir(2)).await;
    cluster.restart(2);
    assert!(cluster.node_status(2).contains("cluster version 8\n"));
}

#[test]
fn a_version_at_which_this_binary_does_not_run_cannot_be_held() {
    let dir = tempfile::tempdir().expect("a directory");
    let (status, errors) = Process::start_with(dir.path(), &["--hold-version", "7"], &[]).end();
    assert_eq!(status.code(), Some(2), "{errors}");
    assert!(errors.contains("--hold-version must be at least 8"), "{errors}");
    assert!(contents(dir.path()).is_empty());
}
