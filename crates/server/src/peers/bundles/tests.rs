//! Bundles between a bundler and a node whose ranges answer as their ids say.

use std::time::Duration;

use base::{Key, Timestamp};
use futures::FutureExt as _;
use futures::future::join_all;
use proto::UnlockRequest;
use proto::wire::message::{decode, encode};

use super::*;

/// This range refuses each request.
const FULL: u64 = 100;
/// This range never answers.
const STUCK: u64 = 101;
/// In this range a transaction waits for the locks.
const WANTED: u64 = 102;
/// The answers of this node are lost.
const MUTE: NodeId = NodeId(9);
const NODE: NodeId = NodeId(2);

#[derive(Default)]
struct World {
    bundler: Bundler,
    /// The number of requests in each call.
    calls: Mutex<Vec<usize>>,
}

impl BundleSender for World {
    fn send_bundle(&self, node: NodeId, bundle: Bundle) -> BoxFuture<'_, Result<Vec<Outcome>, CallError>> {
        let Bundle { parts, is_cleanup } = decode::<Bundle>(&encode(&bundle)).unwrap();
        self.calls.lock().push(parts.len());
        Box::pin(async move {
            let mut requests: Vec<BoxFuture<'_, Outcome>> = Vec::new();
            for part in parts {
                requests.push(Box::pin(evaluate(part.request.into_parts().0)));
            }
            let outcomes = service::run(requests, is_cleanup).await;
            if node == MUTE { Err(CallError::Lost(node)) } else { Ok(decode(&encode(&outcomes)).unwrap()) }
        })
    }
}

async fn evaluate(group: GroupId) -> Outcome {
    let answer: Answer = match group.0 {
        FULL => Err(KvError::DiskFull),
        STUCK => std::future::pending().await,
        WANTED => Ok(Response::Unlocked { wanted: true }),
        id => Ok(Response::Resolved(id)),
    };
    Some((answer, Vec::new()))
}

impl World {
    async fn send(&self, (node, range, request): (NodeId, u64, Request)) -> String {
        match self.bundler.send(self, node, GroupId(range), &request, None).await {
            None => "alone".to_owned(),
            Some(Ok(Response::Resolved(range))) => range.to_string(),
            Some(Ok(_)) => "wanted".to_owned(),
            Some(Err(KvError::Unknown(_))) => "unknown".to_owned(),
            Some(Err(_)) => "refused".to_owned(),
        }
    }

    async fn send_all(&self, requests: impl IntoIterator<Item = (NodeId, u64, Request)>) -> String {
        join_all(requests.into_iter().map(|request| self.send(request))).await.join(" ")
    }
}

fn unlock(txn: u128, committed: Option<Timestamp>) -> Request {
    Request::Unlock(UnlockRequest { txn: TxnId(txn), keys: vec![Key::MIN], committed })
}

fn record(txn: u128) -> Request {
    let commit_ts = Timestamp::ZERO;
    let birth = Timestamp::ZERO;
    let staged = Staged::Evidence(Vec::new());
    Request::Record(RecordRequest {
        txn: TxnId(txn),
        anchor: Key::MIN,
        expect: Some(TxnRecord::Staging { stage: 1, commit_ts, staged, spans: Vec::new(), birth }),
        new: Some(TxnRecord::Committed { commit_ts, spans: Vec::new(), birth }),
    })
}

#[tokio::test(start_paused = true)]
async fn a_step_shares_a_call_only_within_its_transaction_and_node() {
    let world = World::default();
    let requests = [(NODE, 1, 1), (NodeId(3), 2, 1), (NODE, 3, 2), (NODE, 4, 1)];
    let answers = world.send_all(requests.map(|(node, range, txn)| (node, range, unlock(txn, None)))).await;
    assert_eq!(answers, "1 alone alone 4");
    assert_eq!(*world.calls.lock(), [2]);
}

#[tokio::test(start_paused = true)]
async fn a_request_with_a_reading_of_the_clock_goes_alone() {
    let (world, request) = (World::default(), unlock(1, None));
    let send = |begun| world.bundler.send(&world, NODE, GroupId(1), &request, begun);
    let answers = join_all([None, Some(Timestamp::new(1, 0)), None].map(send)).await;
    assert!(matches!(answers.as_slice(), [Some(_), None, Some(_)]));
    assert_eq!(*world.calls.lock(), [2]);
}

#[tokio::test(start_paused = true)]
async fn bu1_each_request_has_its_own_outcome() {
    let world = World::default();
    let begun = Instant::now();
    let answers = world.send_all([STUCK, FULL, 7].map(|range| (NODE, range, unlock(1, None)))).await;
    assert_eq!(answers, "alone refused 7");
    assert_eq!(begun.elapsed(), Duration::ZERO, "BU3: a refusal does not wait for a slow range");
    assert_eq!(world.send_all([1, 2].map(|range| (MUTE, range, unlock(1, None)))).await, "unknown unknown");
}

#[tokio::test(start_paused = true)]
async fn bu3_a_slow_range_does_not_keep_the_clean_up_of_other_transactions() {
    let world = World::default();
    let begun = Instant::now();
    let requests =
        [(NODE, STUCK, record(1)), (NODE, 2, record(2)), (NODE, 3, Request::ResolveAll(Vec::new()))];
    assert_eq!(world.send_all(requests).await, "alone 2 3");
    assert!(begun.elapsed() < service::CLEANUP_WAIT_MAX.get() * 2);
    assert_eq!(*world.calls.lock(), [3]);
}

#[tokio::test(start_paused = true)]
async fn bu3_nothing_waits_that_another_transaction_wants() {
    let world = World::default();
    let begun = Instant::now();
    let requests = [(NODE, STUCK, record(1)), (NODE, WANTED, unlock(1, Some(Timestamp::ZERO)))];
    assert_eq!(world.send_all(requests).await, "alone wanted");
    assert_eq!(begun.elapsed(), Duration::ZERO);
    assert_eq!(world.send_all([1, 2, 1].map(|txn| (NODE, 5, record(txn)))).await, "5 5 alone");
}

#[tokio::test(start_paused = true)]
async fn the_members_of_a_cancelled_or_full_bundle_go_alone() {
    let world = World::default();
    let mut opener = Box::pin(world.send((NODE, 1, record(1))));
    let mut member = Box::pin(world.send((NODE, 2, record(2))));
    assert_eq!((opener.as_mut().now_or_never(), member.as_mut().now_or_never()), (None, None));
    drop(opener);
    assert_eq!(member.await, "alone");
    let answers = world.send_all((0..=REQUESTS_MAX.get()).map(|_| (NODE, 1, unlock(1, None)))).await;
    assert!(answers.ends_with("1 1 alone"), "{answers}");
    assert_eq!(*world.calls.lock(), [REQUESTS_MAX.get()]);
    assert!(world.bundler.open.lock().is_empty() && world.bundler.recording.lock().is_empty());
}
