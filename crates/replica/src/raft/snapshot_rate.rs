//! [`SnapshotRate`]: how fast this node sends snapshots, so that they leave room for requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use admission::{Admission, RateLimit};
use base::NodeId;
use base::metrics::Counter;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::snapshot_progress::SnapshotsSent;

base::threshold! {
    /// The bytes per second that each node sends to new replicas, for rebalancing and for repairs.
    /// Replaces `--rebalance-rate`.
    pub SNAPSHOT_RATE: u64 = 32 << 20, Bytes "kv.snapshot_rebalance.max_rate", settable 1 << 20..=1 << 40;
    /// How many snapshots of several pieces a node sends to one other node at once.
    CONCURRENT_MAX: usize = 4, Count "raft.concurrent_snapshots", drawn 1..=2;
}

/// A limit for all snapshots of a node together.
pub(crate) struct SnapshotRate {
    bytes_per_second: u64,
    limit: RateLimit,
    sent_bytes: Counter,
    admission: Admission,
    turns: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
    /// The snapshots that share the limit now.
    pub(crate) sending: SnapshotsSent,
}

impl SnapshotRate {
    /// The rate applies unless [`SNAPSHOT_RATE`] is set. 0 means no limit.
    pub(crate) fn new(bytes_per_second: u64, sent_bytes: Counter) -> SnapshotRate {
        let sending = SnapshotsSent::default();
        SnapshotRate {
            bytes_per_second,
            limit: RateLimit::default(),
            sent_bytes,
            admission: Admission::default(),
            turns: Mutex::default(),
            sending,
        }
    }

    /// Snapshots also take turns with the other bulk work of the node, and share its rate of writes.
    pub(crate) fn with_admission(self, admission: Admission) -> SnapshotRate {
        SnapshotRate { admission, ..self }
    }

    /// The permits for large snapshots to a node. One that returns may need thousands. If they all shared the rate, it
    /// would hold a part of each in memory and on its disk, and none would end before the others.
    pub(super) fn turns(&self, to: NodeId) -> Arc<Semaphore> {
        self.turns.lock().entry(to).or_insert_with(|| Arc::new(Semaphore::new(CONCURRENT_MAX.get()))).clone()
    }

    /// Waits until this many more bytes may be sent.
    pub(super) async fn pay(&self, bytes: usize) {
        self.sent_bytes.add(bytes as u64);
        self.admission.write(bytes as u64).await;
        // Pieces are read on another thread, so the permit only delays the next one.
        drop(self.admission.turn().await);
        self.limit.pay(bytes as u64, || SNAPSHOT_RATE.setting_or(self.bytes_per_second)).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn all_snapshots_share_the_rate() {
        let (rate, begun) = (SnapshotRate::new(1_000, Counter::default()), Instant::now());
        let send = || async {
            for _ in 0..5 {
                rate.pay(500).await;
            }
        };
        tokio::join!(send(), send());
        // The last of ten pieces waits for the other nine.
        assert_eq!(begun.elapsed().as_secs_f64().round(), 5.0);
        SnapshotRate::new(0, Counter::default()).pay(usize::MAX).await;
    }
}
