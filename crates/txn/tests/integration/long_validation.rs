//! A transaction has read so much that each validation takes longer than the deadline of a small commit.

use std::sync::Arc;
use std::time::Duration;

use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::{LocalKv, ManualClock};
use txn::{Error, Settings, TxnOptions};

use crate::support::{coordinator, key};

struct Slow {
    kv: Arc<LocalKv>,
    clock: ManualClock,
}

impl KvSender for Slow {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        if matches!(request, Request::Validate(_)) {
            self.clock.advance(Duration::from_secs(30));
        }
        self.kv.send(request)
    }
}

#[tokio::test(start_paused = true)]
async fn the_transaction_commits_unless_its_reads_have_changed() {
    for (writes, changes) in [(&["a"][..], false), (&["a", "n"], false), (&["a"], true), (&["a", "n"], true)]
    {
        let clock = ManualClock::at(100_000_000_000);
        let hybrid = clock.hybrid(Duration::from_millis(250));
        let kv = Arc::new(LocalKv::new(hybrid.clone(), &[key("m"), key("x")], range::Settings::default()));
        let slow = Arc::new(Slow { kv: kv.clone(), clock });
        let gateway = coordinator(1, slow, kv, hybrid, Settings::default(), None);
        let begin = || {
            let mut txn = gateway.begin(TxnOptions::default()).unwrap();
            txn.begin_statement().unwrap();
            txn
        };
        let mut txn = begin();
        txn.get(&[key("z")], None).await.unwrap();
        for name in writes {
            txn.put(key(name), "v".into()).unwrap();
        }
        if changes {
            let mut other = begin();
            other.put(key("z"), "v".into()).unwrap();
            other.commit().await.unwrap();
        }
        let committed = txn.commit().await;
        match changes {
            true => assert!(matches!(committed, Err(Error::Conflict { .. })), "{committed:?}"),
            false => assert!(committed.is_ok(), "{committed:?}"),
        }
        for name in writes {
            assert_eq!(begin().get(&[key(name)], None).await.unwrap(), [(!changes).then(|| "v".into())]);
        }
    }
}
