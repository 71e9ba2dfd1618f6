//! A transaction that cannot move its snapshot may ignore versions that the leaseholder's own clock shows to be
//! newer, and no others.

use std::time::Duration;

use base::{Key, Timestamp};
use hybrid_clock::{Clock, ClockId};
use proto::{CommitRequest, Decision, KvError, Reading};
use range::{LocalKv, ManualClock};

use crate::support::*;

struct Own {
    world: World,
    clock: Clock,
}

/// A world whose clock has advanced far beyond the start of its ranges.
fn own(splits: &[&str]) -> Own {
    let clock = ManualClock::with_step(NOW, Duration::ZERO);
    let hybrid = clock.hybrid(settings().max_offset);
    let splits: Vec<Key> = splits.iter().map(|split| key(split)).collect();
    let kv = LocalKv::new(hybrid.clone(), &splits, settings());
    clock.advance(Duration::from_nanos(10 * OFFSET));
    Own { world: World { kv, clock }, clock: hybrid }
}

impl Own {
    fn now(&self) -> Timestamp {
        self.clock.now().unwrap()
    }

    /// Writes as a gateway with this clock would.
    async fn put(&self, id: u64, name: &str, value: &str) -> Timestamp {
        let request = CommitRequest { min_ts: self.now(), ..commit(id, &[(name, value)], 0) };
        self.world.commit(request).await.unwrap()
    }

    async fn read(&self, name: &str, read_ts: Timestamp, by: ClockId) -> Result<Option<String>, KvError> {
        self.read_begun(name, read_ts, Reading { clock: by, ts: read_ts }).await
    }

    async fn read_begun(
        &self,
        name: &str,
        read_ts: Timestamp,
        begun: Reading,
    ) -> Result<Option<String>, KvError> {
        let limit = read_ts.add(Duration::from_nanos(OFFSET));
        let options = proto::ReadOptions { begun: Some(begun), ..read(None, read_ts, limit) };
        self.world.get_by(name, options).await
    }

    /// Whether the leaseholder reports a version that may be older than the snapshot.
    async fn is_uncertain(&self, name: &str, read_ts: Timestamp, by: ClockId) -> bool {
        matches!(self.read(name, read_ts, by).await, Err(KvError::Uncertain { .. }))
    }
}

#[tokio::test]
async fn a_write_after_the_reading_of_this_clock_is_newer() {
    let own = own(&[]);
    own.put(1, "a", "old").await;
    let read_ts = own.now();
    own.put(2, "a", "new").await;
    assert_eq!(own.read("a", read_ts, own.clock.id()).await, Ok(Some("old".into())));
    let another = own.world.clock.hybrid(settings().max_offset);
    assert!(own.is_uncertain("a", read_ts, another.id()).await, "another clock may have been behind");
}

/// As for a gateway on another node, which has a slightly later reading of this clock.
#[tokio::test]
async fn what_was_written_before_the_reading_stays_uncertain() {
    let own = own(&[]);
    own.put(1, "a", "old").await;
    own.put(1, "b", "old").await;
    let read_ts = own.now();
    own.put(2, "a", "before").await;
    let begun = Reading { clock: own.clock.id(), ts: own.now() };
    own.put(3, "b", "after").await;
    assert!(matches!(own.read_begun("a", read_ts, begun).await, Err(KvError::Uncertain { .. })));
    assert_eq!(own.read_begun("b", read_ts, begun).await, Ok(Some("old".into())));
}

/// A write may have to lie above a read, and so above the clock.
#[tokio::test]
async fn acknowledged_writes_lie_below_the_next_reading() {
    let own = own(&[]);
    own.world.kv.restart(&key("a"));
    let at = own.put(1, "a", "v").await;
    assert!(at > ts(own.clock.physical()), "above all that an earlier leaseholder can have served");
    assert!(own.now() > at);
}

#[tokio::test]
async fn an_intent_that_was_committed_above_its_timestamp_stays_uncertain() {
    let own = own(&[]);
    let prepared = own.world.prepare(prepare(1, 1, &[("a", "moved")], NOW + 10 * OFFSET)).await.unwrap();
    // Another range could be written only at a later timestamp, by a clock that is ahead. This node's clock has not
    // learnt of it yet.
    let moved = prepared.add(Duration::from_nanos(OFFSET / 2));
    let read_ts = own.now();
    assert!(read_ts < moved);
    let decision = Decision::Committed(moved);
    // The commit was decided and acknowledged before the reader began.
    own.world.resolve(1, &["a"], decision).await.unwrap();
    assert!(own.is_uncertain("a", read_ts, own.clock.id()).await);
}

#[tokio::test]
async fn a_decided_intent_is_as_uncertain_as_its_version() {
    let own = own(&["m"]);
    let at = NOW + 10 * OFFSET;
    let prepared = own.world.prepare(prepare(1, 1, &[("a", "moved")], at)).await.unwrap();
    own.world.prepare(prepare(1, 2, &[("z", "moved")], at)).await.unwrap();
    let read_ts = own.now();
    let moved = prepared.add(Duration::from_nanos(OFFSET / 2));
    // Resolved in another range of the node: the decision is remembered for all ranges.
    own.world.resolve(1, &["z"], Decision::Committed(moved)).await.unwrap();
    assert!(own.is_uncertain("a", read_ts, own.clock.id()).await);
}

#[tokio::test]
async fn what_earlier_leaseholders_wrote_stays_uncertain() {
    let own = own(&[]);
    let read_ts = own.now();
    own.put(1, "a", "v").await;
    assert!(!own.is_uncertain("a", read_ts, own.clock.id()).await);
    own.world.kv.restart(&key("a"));
    assert!(
        own.is_uncertain("a", read_ts, own.clock.id()).await,
        "it may have been written by another clock"
    );
}
