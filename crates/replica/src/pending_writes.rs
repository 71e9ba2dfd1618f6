//! [`PendingWrites`]: tells whether a disk still completes writes.
//!
//! It only counts, so a write reads no clock. Whoever watches the disk looks at it in regular intervals.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The writes to the log engine of a node. Clones share the counts.
#[derive(Clone, Debug, Default)]
pub struct PendingWrites(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    pending: AtomicU64,
    succeeded: AtomicU64,
    has_failed: AtomicBool,
}

/// A write that has begun.
pub struct PendingWrite<'w>(&'w Counts);

impl PendingWrites {
    /// Counts a write until the result is dropped.
    pub fn begin(&self) -> PendingWrite<'_> {
        self.0.pending.fetch_add(1, Ordering::Relaxed);
        PendingWrite(&self.0)
    }

    /// `Some` while a write waits for the disk, or the last one has failed. As long as the number stays the same, no
    /// write has succeeded.
    pub fn waiting_after(&self) -> Option<u64> {
        let Counts { pending, succeeded, has_failed } = &*self.0;
        let waits = pending.load(Ordering::Relaxed) > 0 || has_failed.load(Ordering::Relaxed);
        waits.then(|| succeeded.load(Ordering::Relaxed))
    }
}

impl PendingWrite<'_> {
    /// The disk has answered.
    pub fn end(self, has_succeeded: bool) {
        self.0.succeeded.fetch_add(u64::from(has_succeeded), Ordering::Relaxed);
        self.0.has_failed.store(!has_succeeded, Ordering::Relaxed);
    }
}

impl Drop for PendingWrite<'_> {
    fn drop(&mut self) {
        self.0.pending.fetch_sub(1, Ordering::Relaxed);
    }
}
