//! The cluster version of real nodes. All have this binary: `cargo xtask upgrade-test` runs an older one.

use std::time::{Duration, Instant};

use tokio_postgres::error::SqlState;

use crate::support::Cluster;

const SOON: Duration = Duration::from_secs(60);

/// Statements that need version 5. Each one has the name of its feature in its text.
const NEW_STATEMENTS: [&str; 8] = [
    "CREATE TABLE a (id int, PRIMARY KEY (id) USING HASH)",
    "CREATE TABLE b (id int PRIMARY KEY, n int, UNIQUE (n) USING HASH)",
    "CREATE INDEX ON t (n) USING HASH",
    "CREATE INDEX ON t USING hash (n)",
    "CREATE INDEX CONCURRENTLY ON t (id) USING HASH",
    "ALTER TABLE t ADD PRIMARY KEY (id) USING HASH",
    "ALTER TABLE t CONFIGURE ZONE USING num_replicas = 3",
    "ALTER TABLE t UNSPLIT ALL",
];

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
    let mut cluster = Cluster::start_with(3, &["--hold-version", "4"]);
    cluster.set_options(&[]);
    for node in 0..2 {
        cluster.drain(node);
        cluster.restart(node);
    }
    cluster.join();
    let holder = cluster.id(2);
    let held = format!(
        "cluster version 4\nversion 9 waits for node {holder}: it is starting, or has --hold-version 4"
    );
    wait_for_status(&cluster, 3, &held);

    let client = cluster.connect(3).await;
    client
        .batch_execute("CREATE TABLE t (id int, n int); INSERT INTO t VALUES (1, 2)")
        .await
        .expect("a table");
    for statement in NEW_STATEMENTS {
        let error = client.batch_execute(statement).await.expect_err(statement);
        let error = error.as_db_error().expect("an error of the server");
        assert_eq!(error.code(), &SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "{statement}: {error}");
        let feature = error.message().strip_suffix(" needs cluster version 5, and the cluster has version 4");
        assert!(feature.is_some_and(|feature| statement.to_ascii_uppercase().contains(feature)), "{error}");
        assert!(error.hint().is_some_and(|hint| hint.contains("holdfast node status")));
    }
    let refused = cluster.refused_command(0, &["decommission", "4"]);
    assert!(refused.contains("decommissioning needs cluster version 5"), "{refused}");

    // A node that is away may come back with an older binary.
    cluster.drain(2);
    wait_for_status(
        &cluster,
        0,
        &format!("cluster version 4\nversion 9 waits for node {holder}: it does not answer"),
    );
    // Each version can be held.
    for version in ["5", "8"] {
        cluster.set_options(&["--hold-version", version]);
        cluster.restart(2);
        let held = format!(
            "cluster version {version}\nversion 9 waits for node {holder}: it is starting, or has --hold-version {version}"
        );
        (0..4).for_each(|node| wait_for_status(&cluster, node, &held));
        cluster.drain(2);
    }
    cluster.set_options(&[]);
    cluster.restart(2);
    (0..4).for_each(|node| wait_for_status(&cluster, node, "cluster version 9"));
    for statement in NEW_STATEMENTS {
        client.batch_execute(statement).await.expect(statement);
    }

    // The version is durable, and the option does not lower it.
    (0..4).for_each(|node| cluster.kill(node));
    cluster.set_options(&["--hold-version", "4"]);
    cluster.restart_all();
    assert!(cluster.node_status(0).ends_with("cluster version 9\n"));
}

#[tokio::test]
async fn a_new_cluster_and_a_new_node_begin_at_the_newest_version() {
    let mut cluster = Cluster::start(2);
    cluster.set_options(&["--hold-version", "4"]);
    cluster.join();
    for node in 0..3 {
        assert!(cluster.node_status(node).ends_with("cluster version 9\n"), "{}", cluster.node_status(node));
    }
    cluster.connect(2).await.batch_execute(NEW_STATEMENTS[0]).await.expect("a table");
}
