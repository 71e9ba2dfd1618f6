//! The start of a node whose disk fails.

use std::sync::Arc;
use std::time::Duration;

use storage::fault::{Call, FaultEngine};
use storage::{Engines, Error, MemEngine};

/// Fails each sync of the log once: the node must report the error and not wait forever.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_fails_ends_the_start() {
    let mut refused = 0;
    for n in 0.. {
        let (data, log) = MemEngine::pair();
        let log = FaultEngine::new(Arc::new(log));
        log.fail_nth(Call::Sync, n, Error::Io("the disk is broken".to_owned()));
        let engines = Engines { data: Arc::new(data), log: Arc::new(log.clone()) };
        let starting = crate::support::start(base::env::os::env(), engines, |_| ());
        let starting = tokio::time::timeout(Duration::from_secs(20), starting);
        let (node, _temp) = starting.await.unwrap_or_else(|_| panic!("sync {n} failed, and the start hangs"));
        match node {
            Ok(_) if log.failure_pending() => break,
            Ok(node) => {
                // The failure came after the start, so the running node must report it.
                let failed = tokio::time::timeout(Duration::from_secs(20), node.failed());
                failed.await.unwrap_or_else(|_| panic!("sync {n} failed, and the node continues"));
            }
            Err(error) => {
                refused += 1;
                assert!(error.to_string().contains("the disk is broken"), "sync {n}: {error}");
            }
        }
    }
    assert!(refused > 3, "{refused}");
}
