//! [`LastWrite`]: a timestamp above all versions of a replica that has not been written lately.
//!
//! A new leaseholder must tell exports since when it knows the changes of its range (B4). Without this, each range that
//! changes its leader would be scanned, so the loss of a node would make streams read all data that it has led.

use std::sync::Arc;

use base::Timestamp;
use hybrid_clock::Clock;
use parking_lot::Mutex;

/// Applying reads no clock. So it only clears the timestamp, and a periodic task sets it. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct LastWrite(Arc<Mutex<Option<Timestamp>>>);

impl LastWrite {
    /// A command or a snapshot is about to be applied.
    pub(crate) fn clear(&self) {
        *self.0.lock() = None;
    }

    /// Sets the timestamp unless there is one. Whoever has written the versions had a clock below it, as in T7.
    pub(crate) fn date(&self, clock: &Clock) {
        let bound = || Timestamp::new(clock.physical(), u32::MAX).add(clock.max_offset()).max(clock.last());
        self.0.lock().get_or_insert_with(bound);
    }

    /// At or above all applied versions, if it is known.
    pub(crate) fn bound(&self) -> Option<Timestamp> {
        *self.0.lock()
    }
}
