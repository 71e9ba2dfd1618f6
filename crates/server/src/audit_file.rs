//! Appends the records of the audit log to a file.
//!
//! The file is opened for each write, so it can be renamed at any time. Records that cannot be written go to the log of
//! the node instead.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use base::env::Env;
use base::metrics::Registry;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

base::threshold! {
    /// When this many audit records wait for the disk, audited statements wait too.
    pub QUEUE: usize = 1024, Count "audit.queue_records", drawn 1..=4;
}

/// Appends text. Creates the file if it is missing; only its owner may read it.
pub fn append(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = std::fs::OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
    let before = file.metadata()?.len();
    // After a full disk, the next record must not continue a part of a line.
    file.write_all(text.as_bytes()).inspect_err(|_| drop(file.set_len(before)))
}

/// Runs until `stop`, and until all records are written.
pub async fn run(
    env: Env,
    path: PathBuf,
    mut records: mpsc::Receiver<String>,
    metrics: Registry,
    stop: CancellationToken,
) {
    let help = "Records that could not be written to the audit file, and went to the log instead.";
    let failures = metrics.counter("audit_file_failures_total", &[], help);
    let mut batch = Vec::new();
    loop {
        if stop.run_until_cancelled(records.recv_many(&mut batch, QUEUE.get())).await.is_none() {
            records.close();
            records.recv_many(&mut batch, QUEUE.get()).await;
        }
        if batch.is_empty() {
            return;
        }
        let (to, text) = (path.clone(), batch.join("\n") + "\n");
        if let Err(error) = env.run_blocking(move || append(&to, &text)).await {
            failures.add(batch.len() as u64);
            tracing::error!(path = %path.display(), %error, "cannot write the audit file");
            batch.iter().for_each(|record| exec::audit::to_log(record));
        }
        batch.clear();
    }
}
