//! The start of a node whose disk fails, or whose system tables are frozen.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use proto::{MergeRequest, Request};
use storage::fault::{Call, FaultEngine};
use storage::{Engines, Error, MemEngine};

use crate::support::{SOON, TestNode, until};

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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_ends_an_interrupted_merge_of_the_range_with_the_catalog() {
    let test = TestNode::start(Duration::from_secs(10)).await;
    let (sql, store, at) = (test.node.sql(), test.node.store(), catalog::keys::whole_catalog().start);
    sql.ranges.split_at(at.clone()).await.expect("a split");
    sql.coordinator.sender().send(Request::Merge(MergeRequest::Allow(at, true))).await.expect("allowed");

    // The machine loses power while the right range is frozen.
    let disks = RefCell::new(None);
    let lose_power = async |merge, is_frozen| {
        let is_ready = store.is_ready_to_merge(&merge, is_frozen).await;
        if is_ready && is_frozen {
            let copies = (test.data.fork_crashed(), test.log.fork_crashed());
            // The running node may have ended the merge before they were copied.
            disks.replace(store.frozen().contains(&merge).then_some(copies));
        }
        is_ready && !is_frozen
    };
    until("a merge is interrupted", async || {
        let mut ranges = store.led_ranges().expect("ranges");
        ranges.sort_by_key(|range| range.span.start.clone());
        let [left, right, ..] = &ranges[..] else { return false };
        assert!(right.span.contains(catalog::keys::catalog_version().as_bytes()));
        store.merge(left.clone(), right.clone(), &lose_power).await.expect_err("it is not confirmed");
        disks.borrow().is_some()
    })
    .await;

    let (data, log) = disks.take().expect("copies");
    let test = tokio::time::timeout(SOON, TestNode::start_on(data, log, |_| ())).await.expect("it starts");
    test.connect().await.0.batch_execute("CREATE TABLE t ()").await.expect("the catalog is served");
}
