//! A forwarded commit takes effect, and its answer is lost (W2).

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use base::{Key, NodeId};
use bytes::Bytes;
use proto::{BoxFuture, ForwardOutcome, KvError, KvSender, Request, Response};
use range::{LocalKv, ManualClock};
use txn::Settings;
use txn::planted::{Bug, plant};

use crate::support::{begin, coordinator, get, key};

/// Another node leads all ranges. The answer to the first forwarded commit is lost.
struct Losing {
    kv: LocalKv,
    forwarded: AtomicU32,
}

impl KvSender for Losing {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        self.kv.send(request)
    }

    fn far_leaseholder(&self, _: &Key) -> Option<NodeId> {
        Some(NodeId(2))
    }

    fn forward<'a>(&'a self, validate: &'a Request, commands: Vec<Request>) -> BoxFuture<'a, ForwardOutcome> {
        Box::pin(async move {
            if self.forwarded.fetch_add(1, Ordering::Relaxed) > 0 {
                return ForwardOutcome::Declined;
            }
            self.kv.send(validate.clone()).await.expect("the reads hold");
            for command in commands {
                self.kv.send(command).await.expect("the command takes effect");
            }
            ForwardOutcome::Lost
        })
    }
}

/// A client reads `a`, appends a letter to each of these keys, and begins again if its commit fails. Each key has its
/// own range. Returns the values at the end.
async fn append_to(names: &[&str], bug: Option<Bug>) -> Vec<Bytes> {
    let _planted = bug.map(plant);
    let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
    let kv = LocalKv::new(clock.clone(), &[key("b"), key("c")], range::Settings::default());
    let sender = Arc::new(Losing { kv: kv.clone(), forwarded: AtomicU32::new(0) });
    let gateway = coordinator(1, sender.clone(), Arc::new(kv), clock, Settings::default(), None);
    for attempt in 1.. {
        assert!(attempt <= 2, "only one answer is lost");
        let mut txn = begin(&gateway);
        get(&mut txn, "a").await;
        for name in names {
            let longer = [&get(&mut txn, name).await[..], b"x"].concat();
            txn.put(key(name), longer.into()).expect("a write");
        }
        if txn.commit().await.is_ok() {
            break;
        }
    }
    gateway.settled().await;
    assert!(sender.forwarded.load(Ordering::Relaxed) > 0);
    let (mut reader, mut values) = (begin(&gateway), Vec::new());
    for name in names {
        values.push(get(&mut reader, name).await);
    }
    values
}

#[tokio::test(start_paused = true)]
async fn a_commit_in_one_range_is_applied_once() {
    assert_eq!(append_to(&["b"], None).await, ["x"]);
    assert_eq!(append_to(&["b"], Some(Bug::LostForwardFails)).await, ["xx"]);
}

#[tokio::test(start_paused = true)]
async fn a_commit_in_two_ranges_is_applied_once() {
    assert_eq!(append_to(&["b", "c"], None).await, ["x", "x"]);
}
