//! `commit_wait`: the only node of a cluster has no other clock to wait for.

use std::time::Duration;

use storage::MemEngine;

use crate::support::TestNode;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_does_not_wait_for_the_offset() {
    const COMMITS: u32 = 20;
    const OFFSET: Duration = Duration::from_secs(1);
    let (data, log) = MemEngine::pair();
    let test = TestNode::start_on(data, log, |config| config.max_offset = OFFSET).await;
    let (client, _end) = test.connect().await;
    client.batch_execute("CREATE TABLE t (id int PRIMARY KEY); SET commit_wait = on").await.expect("a table");
    let inserting = async {
        for id in 0..COMMITS {
            client.execute(&format!("INSERT INTO t VALUES ({id})"), &[]).await.expect("a row");
        }
    };
    tokio::time::timeout(OFFSET * COMMITS / 2, inserting).await.expect("no commit waits");
    test.node.drain(std::future::pending()).await.expect("a clean end");
}
