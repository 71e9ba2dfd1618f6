//! Lets the row locks of a busy range end, so that it can be merged.

use std::sync::Arc;
use std::time::Duration;

use base::{GroupId, Timestamp};
use tokio::time::Instant;

use super::Store;
use crate::replica::Replica;

/// New transactions wait at most so long. One that has run for longer is not expected to end in time.
const CLOSED_MAX: Duration = Duration::from_millis(500);
/// How long the transactions of a range are watched, with open gates, for a time without long ones.
const WATCHED_MAX: Duration = Duration::from_secs(2);
/// Interval between two looks at the locks.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// New transactions take no locks in two ranges until this is dropped, or the time is over.
pub struct ClosedGates([Arc<Replica>; 2]);

impl Drop for ClosedGates {
    fn drop(&mut self) {
        self.0.iter().for_each(|replica| replica.lock_gate.set(None));
    }
}

impl Store {
    /// Waits until `right` has no row locks; `None` if they do not end soon. New transactions wait at `left` too: they
    /// would take locks there that the older ones need.
    pub async fn drain_locks(&self, left: GroupId, right: GroupId) -> Option<ClosedGates> {
        let (left, right) = (self.0.get(left)?, self.0.get(right)?);
        let now_ts = self.await_short_transactions(&right).await?;
        let until = Instant::now() + CLOSED_MAX;
        let gates = ClosedGates([left, right.clone()]);
        gates.0.iter().for_each(|replica| replica.lock_gate.set(Some((now_ts, until))));
        // Twice, because an older transaction may be about to take its first lock.
        let mut was_free = false;
        while Instant::now() < until {
            let is_free = right.oldest_lock().is_none();
            if is_free && was_free {
                return Some(gates);
            }
            was_free = is_free;
            tokio::time::sleep(LOOK_EVERY).await;
        }
        None
    }

    /// Watches, without holding up anybody, until all holders of locks have been seen to end within [`CLOSED_MAX`] of
    /// their beginning. Returns the time then.
    ///
    /// One look is not enough: a worker that holds each lock for seconds may just have begun its next transaction. For
    /// the same reason, the transactions that follow a long one must be seen to end too.
    async fn await_short_transactions(&self, replica: &Replica) -> Option<Timestamp> {
        let (clock, until) = (&self.0.shared.clock, Instant::now() + WATCHED_MAX);
        let mut watched_ts = clock.now().ok()?;
        while Instant::now() < until {
            let now_ts = clock.now().ok()?;
            let oldest_ts = replica.oldest_lock().unwrap_or(now_ts);
            if oldest_ts < now_ts.sub(CLOSED_MAX) {
                watched_ts = now_ts.add(CLOSED_MAX);
            } else if oldest_ts > watched_ts {
                return Some(now_ts);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        None
    }
}
