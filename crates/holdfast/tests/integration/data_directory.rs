//! Incomplete data directories, and disks that fail: no data are deleted, and a node that cannot continue stops.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tokio_postgres::NoTls;

use crate::process::{Process, copy, refusal, stopped};

async fn connect(process: &Process) -> tokio_postgres::Client {
    let url = format!("postgres://root@{}/holdfast", process.sql_addr);
    let (client, connection) = tokio_postgres::connect(&url, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}

/// Whether the table has the row that [`used`] has written.
async fn holds_row(process: &Process) -> bool {
    connect(process).await.query("SELECT a FROM t", &[]).await.is_ok_and(|rows| rows.len() == 1)
}

/// The data directory of a stopped node, with a table of one row.
async fn used(dir: &Path) -> PathBuf {
    let path = dir.join("used");
    let process = Process::start(&path);
    connect(&process)
        .await
        .batch_execute("CREATE TABLE t (a int); INSERT INTO t VALUES (1)")
        .await
        .expect("a row");
    stopped(process);
    path
}

#[tokio::test]
async fn a_lost_identity_file_is_restored() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = used(dir.path()).await;
    let identity = std::fs::read(path.join("IDENTITY")).expect("an identity");
    for damage in [None, Some(&b""[..]), Some(&identity[..40])] {
        match damage {
            None => std::fs::remove_file(path.join("IDENTITY")).expect("removed"),
            Some(bytes) => std::fs::write(path.join("IDENTITY"), bytes).expect("written"),
        }
        let process = Process::start(&path);
        assert!(holds_row(&process).await, "{damage:?}");
        stopped(process);
        assert_eq!(std::fs::read(path.join("IDENTITY")).expect("restored"), identity);
    }
    // The identity of another node.
    let other = String::from_utf8_lossy(&identity).replace("node 1", "node 2");
    std::fs::write(path.join("IDENTITY"), other).expect("written");
    assert!(refusal(&path).contains("delete IDENTITY"));
}

/// The node names the part that it cannot restore, and deletes nothing.
#[tokio::test]
async fn an_incomplete_engine_is_refused_and_not_changed() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = used(dir.path()).await;
    let aside = dir.path().join("aside");
    for lost in ["engine", "engine/FORMAT", "engine/log", "engine/data"] {
        for identity in [true, false] {
            let case = dir.path().join("case");
            copy(&path, &case);
            std::fs::rename(case.join(lost), &aside).expect("moved away");
            if !identity {
                std::fs::remove_file(case.join("IDENTITY")).expect("removed");
            }
            if lost == "engine" && !identity {
                // Such a directory looks new.
                stopped(Process::start(&case));
            } else {
                let error = refusal(&case);
                assert!(error.contains("from a backup"), "{lost}: {error}");
                let moved_back = case.join(lost);
                if moved_back.is_dir() {
                    std::fs::remove_dir_all(&moved_back).expect("created by the refused start");
                }
                std::fs::rename(&aside, &moved_back).expect("moved back");
                let process = Process::start(&case);
                assert!(holds_row(&process).await, "{lost}");
                stopped(process);
            }
            std::fs::remove_dir_all(&case).expect("removed");
            if aside.exists() {
                std::fs::remove_dir_all(&aside).expect("removed");
            }
        }
    }
}

/// Compiles `faults.c`.
fn faults(dir: &Path) -> String {
    let library = dir.join("faults.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/integration/faults.c");
    let compiled = Command::new("cc")
        .args(["-shared", "-fPIC", "-O1", "-o"])
        .arg(&library)
        .args([source, "-ldl"])
        .status();
    assert!(compiled.expect("a C compiler").success());
    library.to_str().expect("a plain path").to_owned()
}

/// Kills a node at different points of its first start. The next start must succeed.
#[test]
fn an_interrupted_first_start_can_be_repeated() {
    let dir = tempfile::tempdir().expect("a directory");
    let library = faults(dir.path());
    let mut killed = 0;
    for at in (1..).step_by(3) {
        let path = dir.path().join(at.to_string());
        let at = at.to_string();
        let variables = [("LD_PRELOAD", &*library), ("FAULT_KILL_AT", &*at)];
        let process = Process::start_with(&path, &["--bootstrap-expect", "1"], &variables);
        let used = path.join("IDENTITY").exists();
        if !process.sql_addr.is_empty() {
            break;
        }
        drop(process);
        killed += 1;
        stopped(Process::start(&path));
        if used {
            break;
        }
    }
    assert!(killed >= 5, "{killed}");
}

/// After these errors RocksDB refuses all writes, even if the disk works again.
#[tokio::test]
async fn a_node_stops_and_reports_a_permanent_disk_error() {
    let dir = tempfile::tempdir().expect("a directory");
    let library = faults(dir.path());
    let path = used(dir.path()).await;
    for (error, message) in [
        (libc::EDQUOT, "disk quota"),
        (libc::EFBIG, "ulimit -f"),
        (libc::EROFS, "read-only"),
        (libc::EIO, "Input/output error"),
    ] {
        let fault = dir.path().join("fault");
        let variables = [("LD_PRELOAD", &*library), ("FAULT_FILE", fault.to_str().expect("a plain path"))];
        let process = Process::start_with(&path, &[], &variables);
        assert!(holds_row(&process).await);
        std::fs::write(&fault, error.to_string()).expect("written");
        let (status, errors) = process.end_by_itself();
        assert_eq!(status.code(), Some(1), "{errors}");
        let last = errors.trim_end().lines().next_back().unwrap_or_default();
        assert!(last.starts_with("holdfast: ") && last.contains(message), "{errors}");
        std::fs::remove_file(&fault).expect("removed");
    }
    let process = Process::start(&path);
    assert!(holds_row(&process).await);
    stopped(process);
}

/// A node needs no restart after its disk was full.
#[tokio::test]
async fn a_node_accepts_writes_again_after_its_disk_was_full() {
    let dir = tempfile::tempdir().expect("a directory");
    let library = faults(dir.path());
    let path = used(dir.path()).await;
    let fault = dir.path().join("fault");
    let variables = [("LD_PRELOAD", &*library), ("FAULT_FILE", fault.to_str().expect("a plain path"))];
    let process = Process::start_with(&path, &[], &variables);
    let client = connect(&process).await;
    std::fs::write(&fault, libc::ENOSPC.to_string()).expect("written");
    client.execute("INSERT INTO t VALUES (2)", &[]).await.expect_err("the disk is full");
    std::fs::remove_file(&fault).expect("removed");
    let succeeds = async {
        while client.execute("INSERT INTO t VALUES (3)", &[]).await.is_err() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), succeeds).await.expect("there is free space again");
    stopped(process);
}
