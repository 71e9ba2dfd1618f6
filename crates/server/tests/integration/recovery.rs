//! Intents that a crash has left in the middle of a commit are cleaned up soon after the start, even if no client reads
//! them.

use std::time::Duration;

use base::{Key, NodeId, ProcessId, Timestamp, TxnId};
use proto::{Intent, TxnRef};
use storage::keys::{decode_beside, intent_key};
use storage::mvcc::write::put_intent;
use storage::{Engine, Space, WriteBatch};

use crate::support::TestNode;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn intents_and_records_of_an_earlier_run_are_cleaned_up() {
    let test = TestNode::start(Duration::from_secs(10)).await;
    test.node.drain(std::future::pending()).await.expect("a clean end");
    let (data, log) = (test.data, test.log);

    // A commit that was interrupted after its first prepare.
    let key = Key::from(&b"zzz"[..]);
    let birth = Timestamp::new(1, 0);
    let txn = TxnRef { id: TxnId(7), age: birth, coordinator: NodeId(1), process: ProcessId(0) };
    let value = Some("never committed".into());
    let intent = Intent { txn, number: 1, prepare_ts: birth, anchor: key.clone(), birth, value };
    let mut batch = WriteBatch::new();
    put_intent(&mut batch, key.as_bytes(), &intent);
    data.write_synced(&batch).expect("written");

    let soon = |config: &mut server::Config| {
        config.recover_after = Duration::from_millis(10);
        config.commit_deadline_max = Duration::from_secs(1);
    };
    let test = TestNode::start_on(data.clone(), log, soon).await;
    let gone = async {
        // Both the entry in the intent index and the ABORTED record must go.
        while data.dump(Space::Local).iter().any(|(key, _)| decode_beside(key).is_ok()) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), gone).await.expect("it is recovered and collected");
    assert_eq!(data.get(Space::Mvcc, &intent_key(key.as_bytes())).expect("a read"), None);
    test.node.drain(std::future::pending()).await.expect("a clean end");
}
