//! [`ObservedTs`]: how a leaseholder knows by its own clock that a version was written after a transaction had begun.
//! CockroachDB calls this observed timestamps.
//!
//! A snapshot has an uncertainty interval because another node's clock may be ahead: a version above `read_ts` may
//! have been acknowledged before the reader began. That is impossible if the version lies above a value that the
//! leaseholder's own clock has shown since the transaction began ([`Reading`]). For a gateway on the same node,
//! `read_ts` itself is such a value:
//!
//! ```text
//!   this clock:  ── since ──── v ──── reading ──── w ───►      v may be older than the transaction, w is not
//! ```
//!
//! This holds because an incarnation writes at or below its own clock ([`crate::commands::Evaluation::raise_bound`]).
//! Two kinds of versions may lie above that clock, and stay uncertain:
//! - versions from earlier incarnations, or from the leaseholder of the parent before a split: `since` is at or above
//!   all of them, as in T7;
//! - intents that were committed above their own timestamp, by a decision elsewhere ([`ObservedTs::moved`]).
//!
//! Used only for transactions that would fail otherwise. All others move their snapshot, and see the newer version.

use base::Timestamp;
use hybrid_clock::{Clock, ClockId};
use parking_lot::Mutex;
use proto::Reading;

/// What a leaseholder needs to tell by its own clock that a version was written after a transaction began.
pub(crate) struct ObservedTs {
    clock: ClockId,
    since: Timestamp,
    /// The latest commit timestamp of an intent that had a lower one.
    moved: Mutex<Timestamp>,
}

impl ObservedTs {
    /// An incarnation begins.
    pub fn begin(clock: &Clock) -> ObservedTs {
        let since = Timestamp::new(clock.physical(), u32::MAX).add(clock.max_offset()).max(clock.last());
        ObservedTs { clock: clock.id(), since, moved: Mutex::new(Timestamp::ZERO) }
    }

    /// An intent becomes a version above its own timestamp. Call it before any reader can see that version.
    pub fn moved(&self, to: Timestamp) {
        let mut moved = self.moved.lock();
        *moved = (*moved).max(to);
    }

    /// The range gets the versions of another one. They stay uncertain, like those of earlier incarnations. Returns a
    /// timestamp at or above all of them.
    pub fn merged(&self, clock: &Clock) -> Timestamp {
        let bound = ObservedTs::begin(clock).since;
        self.moved(bound);
        bound
    }

    /// At or above all versions that the range had when the incarnation began.
    pub fn since(&self) -> Timestamp {
        self.since
    }

    /// Whether every version above the reading that the engine shows by now was written after the reading was taken.
    pub fn proves_newer_above(&self, reading: &Reading) -> bool {
        reading.clock == self.clock && reading.ts > self.since && *self.moved.lock() <= reading.ts
    }
}
