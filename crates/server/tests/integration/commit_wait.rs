//! `commit_wait`: COMMIT returns when the clocks of all nodes have passed the commit timestamp.

use std::time::Duration;

use tokio::time::Instant;

use crate::support::TestNode;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commit_returns_when_all_clocks_have_passed_its_timestamp() {
    const COMMITS: u32 = 5;
    let test = TestNode::start(Duration::from_secs(10)).await;
    let (client, _end) = test.connect().await;
    client.batch_execute("CREATE TABLE t (id int PRIMARY KEY); SET commit_wait = on").await.expect("a table");
    let begun = Instant::now();
    for id in 0..COMMITS {
        client.execute(&format!("INSERT INTO t VALUES ({id})"), &[]).await.expect("a row");
    }
    let offset = Duration::from_millis(20);
    assert!(begun.elapsed() >= offset * COMMITS, "{:?}", begun.elapsed());
    test.node.drain(std::future::pending()).await.expect("a clean end");
}
