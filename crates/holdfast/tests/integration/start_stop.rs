//! Start and stop of the binary: one line and status 1 if a data directory cannot be used, status 0 after SIGTERM.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tokio_postgres::NoTls;

use crate::process::{Process, copy, refusal, stopped};

fn files(dir: &Path, out: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() { files(&path, out) } else { out.push(path) }
    }
}

#[test]
fn other_directories_and_files_are_refused_in_one_line() {
    let dir = tempfile::tempdir().expect("a directory");
    std::fs::write(dir.path().join("PG_VERSION"), "15\n").expect("a file");
    assert!(refusal(dir.path()).contains("PG_VERSION"));
    assert!(refusal(&dir.path().join("PG_VERSION")).contains("not a directory"));
    // No directory can be created there.
    refusal(Path::new("/proc/holdfast"));
}

#[test]
fn a_directory_in_use_is_refused_in_one_line() {
    let dir = tempfile::tempdir().expect("a directory");
    let first = Process::start(dir.path());
    assert!(refusal(dir.path()).contains("in use"));
    stopped(first);
}

/// Damages each file once: the node either serves (the file was not important) or reports the damage in one line.
#[test]
fn damaged_files_are_refused_in_one_line() {
    let dir = tempfile::tempdir().expect("a directory");
    let whole = dir.path().join("whole");
    stopped(Process::start(&whole));
    let mut all = Vec::new();
    files(&whole, &mut all);
    let mut refused = 0;
    for (i, file) in all.iter().enumerate() {
        let name = file.strip_prefix(&whole).expect("inside");
        let bytes = std::fs::read(file).expect("a file");
        if bytes.is_empty() || name.ends_with("LOG") || name.starts_with("tmp") {
            continue;
        }
        let damaged = dir.path().join(i.to_string());
        copy(&whole, &damaged);
        let mut bytes = bytes;
        let middle = bytes.len() / 2;
        bytes[middle] ^= 0x55;
        std::fs::write(damaged.join(name), bytes).expect("written");
        let process = Process::start(&damaged);
        if process.sql_addr.is_empty() {
            let (status, errors) = process.end();
            assert_eq!(status.code(), Some(1), "{}: {errors}", name.display());
            let lines = errors.trim_end().lines().count();
            assert!(errors.starts_with("holdfast: ") && lines == 1, "{}: {errors}", name.display());
            refused += 1;
        }
    }
    assert!(refused >= 4, "{refused} of {} damaged files were noticed", all.len());
}

#[tokio::test]
async fn a_second_sigterm_ends_open_transactions_at_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let process = Process::start(dir.path());
    let url = format!("postgres://root@{}/holdfast", process.sql_addr);
    let (client, connection) = tokio_postgres::connect(&url, NoTls).await.expect("a connection");
    let connection = tokio::spawn(connection);
    client.batch_execute("BEGIN; CREATE TABLE t (a int)").await.expect("open");
    let (idle, idle_connection) = tokio_postgres::connect(&url, NoTls).await.expect("a connection");
    let begun = Instant::now();
    process.signal(libc::SIGTERM);
    // When the idle session has ended, the node has received the first signal.
    idle_connection.await.expect_err("the session is ended");
    drop(idle);
    client.simple_query("SELECT 1").await.expect("the transaction continues");
    process.signal(libc::SIGTERM);
    let error = connection.await.expect("not cancelled").expect_err("the session is ended");
    assert_eq!(error.code().map(|code| code.code()), Some("57P01"));
    let (status, errors) = process.end();
    assert!(status.success(), "{errors}");
    assert!(begun.elapsed() < Duration::from_secs(15), "{:?}", begun.elapsed());
}
