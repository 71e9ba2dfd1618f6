//! Which ranges of a Raft group garbage collection reads.

use std::time::Duration;

use storage::{MemEngine, Space};

use crate::support::{SOON, TestNode, two_tables_in_one_group};

/// The stored versions whose value has this text.
fn versions_with(node: &TestNode, text: &str) -> usize {
    let has_text = |value: &[u8]| value.windows(text.len()).any(|bytes| bytes == text.as_bytes());
    node.data.dump(Space::Mvcc).iter().filter(|(_, value)| has_text(value)).count()
}

/// A pass removes all that it reads and that is old enough, so the version that stays shows that its range was not read.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pass_leaves_out_the_ranges_of_a_group_that_have_little_garbage() {
    let (data, log) = MemEngine::pair();
    let node = TestNode::start_on(data, log, |config| {
        config.gc_ttl = Duration::from_secs(1);
        config.commit_deadline_max = Duration::from_secs(3);
    })
    .await;
    let (client, _) = node.connect().await;
    client.batch_execute("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false").await.unwrap();
    two_tables_in_one_group(&node, &client).await;
    for statement in [
        "INSERT INTO one VALUES (1, 'seldom replaced')",
        "INSERT INTO one SELECT k, repeat('x', 100) FROM generate_series(2, 200) k",
        "UPDATE one SET v = '' WHERE k = 1",
        "INSERT INTO two SELECT k, repeat('soon deleted', 10) FROM generate_series(1, 200) k",
        "DELETE FROM two",
    ] {
        client.batch_execute(statement).await.unwrap();
    }
    let collected = async {
        let mut looks = tokio::time::interval(Duration::from_millis(100));
        while versions_with(&node, "soon deleted") > 0 {
            looks.tick().await;
        }
    };
    tokio::time::timeout(SOON, collected).await.expect("the deleted rows are removed");
    assert_eq!(versions_with(&node, "seldom replaced"), 1);
}
