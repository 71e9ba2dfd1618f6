//! The clock of a gateway is too far behind, and is corrected during a transaction.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::Key;
use hybrid_clock::{Clock, PhysicalTime, Uptime};
use range::{LocalKv, ManualClock};
use txn::{Coordinator, Settings, Transaction, TxnOptions};

use crate::support::coordinator;

const SECOND: u64 = 1_000_000_000;
const MAX_OFFSET: Duration = Duration::from_millis(250);

/// A wall clock that the test sets. The uptime stands still.
struct Settable(AtomicU64);

impl PhysicalTime for Settable {
    fn nanos(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }

    fn uptime(&self) -> Option<Uptime> {
        Some(Uptime { boot: 1, elapsed: Duration::from_secs(1) })
    }
}

fn key() -> Key {
    Key::from(&b"k"[..])
}

fn begin(coordinator: &Arc<Coordinator>, options: TxnOptions) -> Transaction {
    let mut txn = coordinator.begin(options).expect("a clock");
    txn.begin_statement().expect("a snapshot");
    txn
}

/// A row is committed at 100 s. Then a transaction begins at a gateway whose clock shows 98 s, and that clock is corrected.
async fn begun_before_the_correction() -> Transaction {
    let right = ManualClock::at(100 * SECOND).hybrid(MAX_OFFSET);
    let kv = Arc::new(LocalKv::new(right.clone(), &[], range::Settings::default()));
    let gateway = |node, clock| coordinator(node, kv.clone(), kv.clone(), clock, Settings::default(), None);
    let mut writer = begin(&gateway(1, right), TxnOptions::default());
    writer.put(key(), "v".into()).expect("room");
    writer.commit().await.expect("no other transaction writes");
    let wall = Arc::new(Settable(AtomicU64::new(98 * SECOND)));
    let reader = begin(&gateway(2, Clock::in_memory(wall.clone(), MAX_OFFSET)), TxnOptions::default());
    wall.0.store(100 * SECOND + SECOND / 10, Ordering::SeqCst);
    reader
}

#[tokio::test(start_paused = true)]
async fn a_read_sees_what_was_committed_before_its_transaction_began() {
    let mut reader = begun_before_the_correction().await;
    assert_eq!(reader.get(&[key()], None).await.expect("a read"), [Some("v".into())]);
}

#[tokio::test(start_paused = true)]
async fn a_retry_that_stays_at_the_old_snapshot_conflicts() {
    let first = begun_before_the_correction().await;
    let options = TxnOptions {
        first_attempt: Some(first.first_attempt()),
        stay_at: first.read_ts(),
        ..TxnOptions::default()
    };
    let read = begin(first.coordinator(), options).get(&[key()], None).await;
    assert!(matches!(read, Err(txn::Error::Conflict { .. })), "{read:?}");
}

/// Each look at the uptime takes two seconds, of which the uptime misses 80 ms.
struct SlowUptime(AtomicU64);

impl PhysicalTime for SlowUptime {
    fn nanos(&self) -> u64 {
        (100 + 2 * self.0.load(Ordering::SeqCst)) * SECOND
    }

    fn uptime(&self) -> Option<Uptime> {
        let looks = self.0.fetch_add(1, Ordering::SeqCst) + 1;
        assert!(looks < 100, "the read is repeated without end");
        Some(Uptime { boot: 1, elapsed: Duration::from_millis(1920 * looks) })
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_read_ends_although_the_monotonic_clock_is_slow() {
    let right = ManualClock::at(400 * SECOND).hybrid(MAX_OFFSET);
    let kv = Arc::new(LocalKv::new(right, &[], range::Settings::default()));
    let clock = Clock::in_memory(Arc::new(SlowUptime(AtomicU64::new(0))), MAX_OFFSET);
    let gateway = coordinator(1, kv.clone(), kv, clock, Settings::default(), None);
    let mut reader = begin(&gateway, TxnOptions::default());
    assert_eq!(reader.get(&[key()], None).await.expect("a read"), [None]);
}
