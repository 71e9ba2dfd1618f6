//! A record and the resolutions name the keys of a small commit, and cover all intents of any commit.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{Key, Span, TxnId};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response, TxnRecord};
use range::{LocalKv, ManualClock};
use storage::Reader;
use txn::{Coordinator, Settings, TxnOptions};

use crate::support::coordinator;

/// Notes the spans of resolutions, and may refuse them.
struct Sender {
    kv: Arc<LocalKv>,
    spans: Mutex<Vec<Span>>,
    refuses: AtomicBool,
}

impl KvSender for Sender {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        let resolutions = match &request {
            Request::Resolve(one) => std::slice::from_ref(one),
            Request::ResolveAll(all) => all,
            _ => return self.kv.send(request),
        };
        if self.refuses.load(Ordering::SeqCst) {
            return Box::pin(async { Err(KvError::DiskFull) });
        }
        self.spans.lock().extend(resolutions.iter().flat_map(|one| one.spans.clone()));
        self.kv.send(request)
    }
}

/// The number of rows in each of three ranges, the size of a value, and how many single keys are expected.
const CASES: [([usize; 3], usize, usize); 7] = [
    ([1, 2, 3], 10, 6),
    ([50, 50, 50], 10, 150),
    ([50, 50, 50], 1_000, 150),
    ([200, 200, 3], 10, 203),
    ([3, 1_000, 3], 10, 6),
    ([1_000, 1_000, 1_000], 10, 0),
    ([2, 9, 1], 20_000, 3),
];

struct Committed {
    clock: ManualClock,
    sender: Arc<Sender>,
    gateway: Arc<Coordinator>,
    keys: Vec<Key>,
}

fn key(range: usize, row: usize) -> Key {
    Key::from(format!("k{range}{row:04}").into_bytes())
}

impl Committed {
    async fn new(rows: [usize; 3], value_bytes: usize, refuses: bool) -> Committed {
        let clock = ManualClock::at(100_000_000_000);
        let hybrid = clock.hybrid(Duration::from_millis(250));
        let kv = Arc::new(LocalKv::new(hybrid.clone(), &[key(1, 0), key(2, 0)], range::Settings::default()));
        let sender = Arc::new(Sender { kv: kv.clone(), spans: Mutex::default(), refuses: refuses.into() });
        let gateway = coordinator(1, sender.clone(), kv, hybrid, Settings::default(), None);
        let keys: Vec<Key> =
            (0..3).flat_map(|range| (0..rows[range]).map(move |row| key(range, row))).collect();
        let mut txn = gateway.begin(TxnOptions::default()).unwrap();
        txn.begin_statement().unwrap();
        for key in &keys {
            txn.put(key.clone(), "v".repeat(value_bytes).into()).unwrap();
        }
        txn.commit().await.unwrap();
        gateway.settled().await;
        Committed { clock, sender, gateway, keys }
    }

    fn reader(&self) -> Reader {
        Reader::new(self.sender.kv.engine().snapshot().unwrap())
    }

    fn record(&self) -> (Key, TxnId, TxnRecord) {
        self.reader().records_in(&Span::all(), 1).unwrap().remove(0)
    }

    fn has_intents(&self) -> bool {
        !self.reader().intents_in(&Span::all(), None, 1).unwrap().is_empty()
    }
}

#[tokio::test(start_paused = true)]
async fn small_prepares_are_resolved_by_their_keys() {
    for (rows, value_bytes, points) in CASES {
        let done = Committed::new(rows, value_bytes, false).await;
        let (.., TxnRecord::Committed { spans, .. }) = done.record() else { panic!("not committed") };
        assert_eq!(spans.iter().filter(|span| span.is_point()).count(), points, "{rows:?}");
        let mut resolved = done.sender.spans.lock().clone();
        resolved.sort_by(|a, b| a.start.cmp(&b.start));
        // The record resolves the keys in its own range, if they are few and small.
        let with_record = if rows[0] <= 3 && value_bytes == 10 { rows[0] } else { 0 };
        assert_eq!(resolved, spans[with_record..], "{rows:?}");
        assert!(!done.has_intents(), "{rows:?}");
    }
}

/// An intent that outlives its record counts as aborted (T5a).
#[tokio::test(start_paused = true)]
async fn the_removal_of_a_record_leaves_no_intent() {
    for (rows, value_bytes, _) in CASES {
        let done = Committed::new(rows, value_bytes, true).await;
        assert!(done.has_intents());
        done.clock.advance(Duration::from_secs(86_400));
        assert_eq!(done.gateway.collect_records(vec![done.record()]).await, 0, "resolutions are refused");
        done.sender.refuses.store(false, Ordering::SeqCst);
        assert_eq!(done.gateway.collect_records(vec![done.record()]).await, 1);
        assert!(!done.has_intents(), "{rows:?}");
        let mut txn = done.gateway.begin(TxnOptions::default()).unwrap();
        txn.begin_statement().unwrap();
        assert!(txn.get(&done.keys, None).await.unwrap().iter().all(Option::is_some), "{rows:?}");
    }
}
