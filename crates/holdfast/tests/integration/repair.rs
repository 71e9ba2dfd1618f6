//! Damaged files, replicas that differ, and lost quorums, on real nodes.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use storage::{CursorOptions, Engine as _, Space, WriteBatch};
use tokio_postgres::Client;

use crate::process;
use crate::support::Cluster;

const SOON: Duration = Duration::from_secs(120);
const ROWS: i64 = 2_000;

/// A table with an index, in three ranges. Its rows do not compress.
async fn fill(client: &Client) {
    let table = format!(
        "CREATE TABLE t (id int8 PRIMARY KEY, n int8 NOT NULL UNIQUE, filler text);
         INSERT INTO t SELECT i, -i, md5(i::text) || md5((-i)::text) FROM generate_series(1, {ROWS}) i"
    );
    client.batch_execute(&table).await.expect("a table");
    client.batch_execute("ALTER TABLE t SPLIT AT VALUES (1), (1000)").await.expect("split");
}

/// Three nodes that all have all rows.
async fn filled_cluster() -> Cluster {
    let cluster = Cluster::start(3);
    fill(&cluster.connect(0).await).await;
    until_consistent(&cluster, 0).await;
    cluster
}

async fn intact_rows(client: &Client) -> i64 {
    let count = "SELECT count(*) FROM t WHERE filler = md5(id::text) || md5((-id)::text)";
    client.query_one(count, &[]).await.expect("the rows").get(0)
}

async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let begun = Instant::now();
    while !holds().await {
        assert!(begun.elapsed() < SOON, "{what}: never");
        tokio::task::yield_now().await;
    }
}

/// Waits until each node has a connection to each other one.
async fn until_all_live(cluster: &Cluster) {
    until("all nodes are live", async || {
        (0..3).all(|node| cluster.node_ls(node).matches("live").count() == 3)
    })
    .await;
}

/// Waits until all ranges have three replicas that keep up. Then the check must succeed.
async fn until_consistent(cluster: &Cluster, node: usize) {
    let client = cluster.connect(node).await;
    let is_whole = |range: &tokio_postgres::Row| {
        range.get::<_, &str>("replicas").split(',').count() == 3 && range.get::<_, &str>("mode") == "target"
    };
    let all_whole = async || client.query("SHOW RANGES", &[]).await.is_ok_and(|all| all.iter().all(is_whole));
    until("all ranges have three replicas", all_whole).await;
    until_all_live(cluster).await;
    // While five nodes are listed, lost ones included, the system keys are split off. A range that is split or merged
    // during the check is not fully checked.
    until("all ranges are checked", async || {
        let (status, output) = cluster.debug(node, &["check"]);
        assert_ne!(status, 3, "{output}");
        let has_all = ["ranges: 3 consistent", "ranges: 4 consistent"].iter().any(|all| output.contains(all));
        status == 0 && has_all && output.contains("indexes: 1 consistent")
    })
    .await;
}

async fn range_log(client: &Client) -> String {
    let events = client.query("SHOW RANGE LOG", &[]).await.expect("the log");
    events
        .iter()
        .map(|event| format!("{}: {}\n", event.get::<_, &str>("change"), event.get::<_, &str>("reason")))
        .collect()
}

/// Compacts the data of a stopped node. Otherwise a compaction may find damage before a check does.
fn compact(dir: &Path) {
    let rocks = storage_rocks::open(&dir.join("engine"), &storage_rocks::Options::default()).expect("open");
    rocks.data.compact(Space::Mvcc).and_then(|()| rocks.close()).expect("compacted");
}

/// Inverts some bytes of the largest file of a stopped node's data engine. `at` gets the length of the file.
fn damage(dir: &Path, at: impl Fn(usize) -> usize) -> PathBuf {
    let files = std::fs::read_dir(dir.join("engine/data"))
        .expect("a directory")
        .map(|file| file.expect("a file").path());
    let files = files.filter(|file| file.extension().is_some_and(|extension| extension == "sst"));
    let file = files.max_by_key(|file| file.metadata().expect("a file").len()).expect("a file");
    let mut bytes = std::fs::read(&file).expect("read");
    let at = at(bytes.len());
    bytes[at..at + 8].iter_mut().for_each(|byte| *byte = !*byte);
    std::fs::write(&file, bytes).expect("written");
    file
}

/// Waits until a node that was given an empty data engine has all rows again.
async fn until_rebuilt(cluster: &mut Cluster, node: usize) {
    let damaged = cluster.dir(node).join("engine/data.damaged");
    until("the damaged engine is deleted", async || !damaged.exists()).await;
    until_consistent(cluster, node).await;
    let client = cluster.connect(node).await;
    let log = range_log(&client).await;
    assert!(log.contains("a replica is damaged"), "{log}");
    cluster.kill((node + 1) % 3);
    assert_eq!(intact_rows(&client).await, ROWS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_data_file_is_found_reported_and_rebuilt() {
    let mut cluster = filled_cluster().await;
    let id = cluster.id(2);
    cluster.drain(2);
    compact(&cluster.dir(2));
    let file = damage(&cluster.dir(2), |length| length / 4);
    cluster.restart(2);
    until_all_live(&cluster).await;

    let (status, output) = cluster.debug(0, &["check", "--only", "replicas"]);
    assert_eq!(status, 3, "{output}");
    let name = file.file_name().and_then(|name| name.to_str()).expect("a name");
    assert!(output.contains(&format!("node {id}: unreadable")) && output.contains(name), "{output}");
    assert!(range_log(&cluster.connect(0).await).await.contains(name));

    cluster.wait_for(2);
    assert_eq!(cluster.id(2), id);
    until_rebuilt(&mut cluster, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_compaction_fails_is_rebuilt() {
    let mut cluster = filled_cluster().await;
    cluster.drain(2);
    compact(&cluster.dir(2));
    damage(&cluster.dir(2), |length| length / 4);
    // Deletions of keys that do not exist: enough for a compaction with the damaged file at the next start.
    let options = storage_rocks::Options { damage: Some("no compactions".to_owned()), ..Default::default() };
    let rocks = storage_rocks::open(&cluster.dir(2).join("engine"), &options).expect("open");
    for _ in 0..4 {
        let mut batch = WriteBatch::new();
        for n in 0..10_000_u64 {
            batch.delete(
                Space::Mvcc,
                &storage::keys::intent_key(&n.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes()),
            );
        }
        rocks.data.write_synced(&batch).expect("written");
    }
    drop(rocks);
    cluster.restart_in_background(2);

    let client = cluster.connect(0).await;
    until("the replicas are rebuilt", async || {
        // The node learns of the failure when it writes.
        drop(client.batch_execute("UPDATE t SET filler = filler WHERE id = 1").await);
        range_log(&client).await.contains("a replica is damaged")
    })
    .await;
    let damaged = cluster.dir(2).join("engine/data.damaged");
    until("the damaged engine is deleted", async || !damaged.exists()).await;
    until_consistent(&cluster, 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_engine_that_does_not_open_is_replaced_only_if_the_others_have_a_quorum() {
    let mut cluster = filled_cluster().await;
    cluster.drain(2);
    let file = damage(&cluster.dir(2), |length| length - 8);
    let damaged = std::fs::read(&file).expect("read");

    cluster.kill(1);
    let process = process::Process::start(&cluster.dir(2));
    let (status, errors) = process.end_by_itself();
    assert_eq!(status.code(), Some(1), "{errors}");
    assert!(errors.contains("has no quorum without this node"), "{errors}");
    assert_eq!(std::fs::read(&file).expect("the file is kept"), damaged);

    cluster.restart(1);
    cluster.restart(2);
    until_rebuilt(&mut cluster, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_copy_of_damaged_data_is_kept() {
    let mut cluster = Cluster::start(1);
    fill(&cluster.connect(0).await).await;
    cluster.drain(0);
    compact(&cluster.dir(0));
    let file = damage(&cluster.dir(0), |length| length / 4);
    // Each stop writes a file, and four files cause a compaction.
    for _ in 0..4 {
        cluster.restart(0);
        let (status, output) = cluster.debug(0, &["check"]);
        assert!(status == 3 && output.contains("node 1: unreadable"), "{output}");
        let last = format!("SELECT n FROM t WHERE id = {ROWS}");
        assert_eq!(
            cluster.connect(0).await.query_one(&last, &[]).await.expect("a row").get::<_, i64>(0),
            -ROWS
        );
        cluster.drain(0);
        assert!(file.exists());
    }
}

/// RocksDB's own checksums are right, as after a bug or a bit flip in memory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_lacks_a_row_is_found_reported_and_rebuilt() {
    let mut cluster = filled_cluster().await;
    let id = cluster.id(2);
    cluster.drain(2);
    let (status, output) = cluster.debug(0, &["check"]);
    assert!(status == 1 && output.contains(&format!("node {id}: unknown")), "{output}");

    let rocks = storage_rocks::open(&cluster.dir(2).join("engine"), &storage_rocks::Options::default())
        .expect("open");
    let mut batch = WriteBatch::new();
    let mut cursor = rocks
        .data
        .snapshot()
        .and_then(|data| data.cursor(Space::Mvcc, CursorOptions::default()))
        .expect("a cursor");
    assert_eq!(cursor.seek(exec::first_row_key().as_bytes()), Ok(true));
    batch.delete(Space::Mvcc, cursor.key());
    drop(cursor);
    rocks.data.write(&batch).and_then(|()| rocks.close()).expect("written");
    cluster.restart(2);
    until_all_live(&cluster).await;

    let (status, output) = cluster.debug(0, &["check", "--only", "replicas"]);
    assert_eq!(status, 3, "{output}");
    let line = output.lines().find(|line| line.contains(&format!("node {id}: checksum"))).expect("a line");
    assert!(line.contains("lacks the version") && line.ends_with("it is rebuilt"), "{output}");
    let client = cluster.connect(2).await;
    until("the replica is added again", async || range_log(&client).await.contains("too few replicas")).await;
    until_rebuilt(&mut cluster, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_that_has_lost_two_of_three_nodes_is_recovered() {
    let mut cluster = filled_cluster().await;
    let [survivor, first, second] = [0, 1, 2].map(|node| cluster.id(node).to_string());
    let recover =
        |cluster: &Cluster, arguments: &[&str]| cluster.debug(0, &[&["recover"], arguments].concat());
    let refuses = |cluster: &Cluster, arguments: &[&str], why: &str| {
        let (status, output) = recover(cluster, arguments);
        assert!(status == 1 && output.contains(why), "{output}");
    };
    refuses(&cluster, &[&first, "--yes"], "is not lost");
    refuses(&cluster, &["9", "--yes"], "has no node 9");
    cluster.kill(1);
    until("the node is silent", async || cluster.node_ls(0).contains("silent")).await;
    assert!(recover(&cluster, &[&first, "--yes"]).1.contains("nothing to recover"));
    // With two nodes, the survivor has acknowledged this write, but may not know that it is committed.
    cluster.connect(2).await.batch_execute("DELETE FROM t WHERE id = 7").await.expect("a quorum");
    cluster.kill(2);
    // A survivor that is restarted never becomes ready.
    cluster.kill(0);
    cluster.restart_in_background(0);
    until("there is a plan", async || recover(&cluster, &[&first, &second, "--dry-run"]).0 == 0).await;
    refuses(&cluster, &[&first, "--yes"], "must run, or be named as lost");
    refuses(&cluster, &[&first, &second], "not confirmed");

    let (status, output) = recover(&cluster, &[&first, &second, "--yes"]);
    assert_eq!(status, 0, "{output}");
    assert_eq!(
        output.matches(&format!("continues on node {survivor}, the only survivor")).count(),
        3,
        "{output}"
    );
    cluster.wait_for(0);
    let client = cluster.connect(0).await;
    assert_eq!(intact_rows(&client).await, ROWS - 1);
    client.batch_execute("DELETE FROM t WHERE id = 8").await.expect("one voter");

    // The lost nodes return, and have a quorum with their old data.
    cluster.restart_all();
    cluster.connect(1).await.batch_execute("DELETE FROM t WHERE id > 100").await.expect("the old cluster");
    assert_eq!(cluster.node_ls(0).matches("live").count(), 1);
    assert_eq!(intact_rows(&client).await, ROWS - 2);

    for node in [1, 2] {
        cluster.kill(node);
        cluster.wipe(node);
    }
    cluster.restart_all();
    assert!(cluster.id(1) > 3 && cluster.id(2) > 3);
    until_consistent(&cluster, 1).await;
    until("the lost nodes are not listed", async || cluster.node_ls(0).lines().count() == 4).await;
    cluster.kill(0);
    let client = cluster.connect(1).await;
    assert_eq!(intact_rows(&client).await, ROWS - 2);
    client
        .batch_execute("ALTER TABLE t SPLIT AT VALUES (500); CREATE TABLE u (id int)")
        .await
        .expect("new ids");
}
