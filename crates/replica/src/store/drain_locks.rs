//! Lets the row locks of a busy range end, so that it can be merged.

use std::sync::Arc;
use std::time::Duration;

use base::RangeId;
use tokio::time::Instant;

use super::Store;
use crate::replica::Replica;

/// New transactions wait at most so long.
const CLOSED_MAX: Duration = Duration::from_secs(2);
/// A transaction that has run for so long is not expected to end in time, so no other waits for it.
const AGE_MAX: Duration = Duration::from_secs(5);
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
    pub async fn drain_locks(&self, left: RangeId, right: RangeId) -> Option<ClosedGates> {
        let (left, right) = (self.0.get(left)?, self.0.get(right)?);
        let now_ts = self.0.shared.clock.now().ok()?;
        if right.oldest_lock().is_some_and(|age| age < now_ts.sub(AGE_MAX)) {
            return None;
        }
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
}
