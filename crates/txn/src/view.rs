//! The snapshot of a transaction: how it is taken, what holds it in place, and how others learn where it is.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Timestamp;
use parking_lot::Mutex;

use crate::error::Error;
use crate::transaction::Transaction;

/// Smaller changes of the boot time are errors of measurement: its two clocks are read one after the other.
const CLOCK_STEP_MIN: Duration = Duration::from_millis(1);

/// The snapshot that a transaction reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Snapshot {
    pub read_ts: Timestamp,
    /// The end of the uncertainty interval. It stays when read_ts moves: everything committed before the transaction
    /// began lies below it.
    pub limit: Timestamp,
}

/// A snapshot, with what is needed to keep its uncertainty interval right.
#[derive(Clone, Copy, Default)]
pub(crate) struct View {
    pub snapshot: Option<Snapshot>,
    /// See [`FirstAttempt::limit`](crate::FirstAttempt::limit).
    pub limit: Option<Timestamp>,
    /// See [`FirstAttempt::boot_time`](crate::FirstAttempt::boot_time).
    pub boot_time: Option<u64>,
    /// Whether the interval has followed a step of the clock before.
    pub has_followed_step: bool,
}

/// Why the snapshot may not move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pin {
    /// The transaction reads the past, see [`TxnOptions::read_at`](crate::TxnOptions::read_at).
    Historical,
    /// The client has seen rows there, see [`TxnOptions::stay_at`](crate::TxnOptions::stay_at).
    ShownToClient,
    /// Other transactions read at exactly this timestamp. This one may still write.
    Exported {
        /// [`Pin::ShownToClient`] holds too.
        was_shown: bool,
    },
    /// The same, but it only reads. So it goes on like one that reads the past.
    ExportedReadOnly,
}

/// How the reads of one operation treat the snapshot.
#[derive(Clone, Copy, Default)]
pub(crate) enum ReadMode {
    /// It moves if the earlier reads allow that.
    #[default]
    Refreshing,
    /// It does not move: a read that needs that fails with a conflict.
    Pinned,
    /// It is set aside for one that moves freely.
    Latest {
        own: View,
        /// Whether the absence of a row is guarded.
        is_check: bool,
    },
}

/// The read timestamp of a transaction, for code that has no access to the transaction, with that code's own notes.
pub struct SharedView<T: ?Sized> {
    read_ts: Mutex<Timestamp>,
    /// [`SharedView::note_present`] was called since the last shared snapshot was taken.
    pub(crate) knows_present: AtomicBool,
    notes: T,
}

impl<T: ?Sized> SharedView<T> {
    /// The timestamp of the current statement's snapshot.
    pub fn read_ts(&self) -> Timestamp {
        *self.read_ts.lock()
    }

    /// An expression has learnt something of the present, such as the time. From that, a routine could tell that its
    /// next statement reads an earlier snapshot (W8).
    pub fn note_present(&self) {
        self.knows_present.store(true, Ordering::Relaxed);
    }
}

impl<T: ?Sized> std::ops::Deref for SharedView<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.notes
    }
}

impl Transaction {
    /// The timestamp of the snapshot, once a statement has begun.
    pub fn read_ts(&self) -> Option<Timestamp> {
        self.view.snapshot.map(|s| s.read_ts)
    }

    /// The same for a caller that has begun a statement.
    pub fn snapshot_ts(&self) -> Timestamp {
        self.read_ts().unwrap_or_default()
    }

    /// Returns a view that follows the snapshot from now on. An earlier one stops following it.
    pub fn share_view<T: Send + Sync + 'static>(&mut self, notes: T) -> Arc<SharedView<T>> {
        let read_ts = Mutex::new(self.snapshot_ts());
        let shared = Arc::new(SharedView { read_ts, knows_present: AtomicBool::new(false), notes });
        self.shared_view = Some(shared.clone());
        shared
    }

    /// What holds the snapshot in place, if anything does.
    pub fn pin(&self) -> Option<Pin> {
        self.level.pin
    }

    /// Whether it reads at one exact timestamp, records no read, and takes no lock.
    pub(crate) fn is_fixed(&self) -> bool {
        matches!(self.level.pin, Some(Pin::Historical | Pin::ExportedReadOnly))
    }

    pub(crate) fn is_replaying_shown(&self) -> bool {
        matches!(self.level.pin, Some(Pin::ShownToClient | Pin::Exported { was_shown: true }))
    }

    /// Whether read_ts can move.
    pub(crate) fn can_move(&self) -> bool {
        match (self.level.pin, self.level.mode) {
            (_, ReadMode::Pinned) => false,
            // A check has a snapshot of its own.
            (None | Some(Pin::Exported { was_shown: false }), ReadMode::Latest { .. }) => true,
            // SI4
            _ if self.keeps_snapshot() => self.has_left_snapshot(),
            (pin, _) => pin.is_none(),
        }
    }

    /// Other transactions read at exactly its snapshot, so that no longer moves. It may still write.
    pub fn freeze_snapshot(&mut self) {
        self.end_check();
        self.return_to_kept_snapshot();
        if let Some(snapshot) = &mut self.view.snapshot {
            snapshot.limit = snapshot.read_ts;
            self.view.boot_time = None;
            if !self.is_fixed() {
                self.level.pin = Some(Pin::Exported { was_shown: self.is_replaying_shown() });
            }
        }
    }

    /// The same for a transaction that will only read. Does nothing if it has written: its commit must validate its
    /// reads.
    pub fn fix_snapshot(&mut self) {
        if let Some(snapshot) = &mut self.view.snapshot
            && self.buffer.is_empty()
        {
            snapshot.limit = snapshot.read_ts;
            self.read_only = true;
            if !self.is_fixed() {
                self.level.pin = Some(Pin::ExportedReadOnly);
            }
        }
    }

    /// Moves a fixed snapshot forward, to a timestamp that the clock has passed. Such a transaction has no read set,
    /// so the caller must know that no earlier read matters.
    pub fn move_fixed_snapshot(&mut self, read_ts: Timestamp) {
        if self.is_fixed() && self.read_ts() < Some(read_ts) {
            self.set_snapshot(Snapshot { read_ts, limit: read_ts });
        }
    }

    /// The snapshot, which is taken now if there is none.
    pub(crate) fn snapshot(&mut self) -> Result<Snapshot, Error> {
        if let Some(snapshot) = self.view.snapshot {
            return Ok(snapshot);
        }
        let clock = &self.coordinator.clock;
        if self.view.limit.is_none() {
            // Before read_ts, so that no step of the clock is missed.
            self.view.boot_time = clock.boot_time();
        }
        let read_ts = clock.now()?;
        let limit = *self.view.limit.get_or_insert_with(|| read_ts.add(clock.max_offset()));
        let snapshot = Snapshot { read_ts, limit: limit.max(read_ts) };
        self.set_snapshot(snapshot);
        self.note_snapshot(read_ts);
        Ok(snapshot)
    }

    pub(crate) fn set_snapshot(&mut self, snapshot: Snapshot) {
        self.view.snapshot = Some(snapshot);
        if !self.is_checking() {
            self.end_shared_snapshot();
        }
        self.publish_view();
    }

    /// Gives the current statement's snapshot to the [`SharedView`]. That of a check stays private, and so does one
    /// beside a kept snapshot.
    pub(crate) fn publish_view(&self) {
        let is_private = self.is_checking() || self.has_left_snapshot();
        if let (Some(shared), Some(read_ts), false) = (&self.shared_view, self.read_ts(), is_private) {
            *shared.read_ts.lock() = read_ts;
        }
    }

    /// Extends the uncertainty interval by as much as the clock was set forward since the interval was computed. Returns
    /// whether it did.
    ///
    /// A node whose clock is too far behind gets no answers from other nodes (T12). If the clock is corrected while a
    /// transaction waits for one, the old interval ends below commits that were acknowledged before it began.
    pub(crate) fn follow_clock_step(&mut self) -> bool {
        let clock = &self.coordinator.clock;
        let Some(before) = self.view.boot_time.filter(|_| !self.is_fixed()) else { return false };
        let (Some(now), Some(limit), Some(snapshot)) =
            (clock.boot_time(), &mut self.view.limit, &mut self.view.snapshot)
        else {
            return false;
        };
        let step = Duration::from_nanos(now.saturating_sub(before));
        // The clocks of serving nodes differ by at most four fifths of max_offset, so the interval has room for the rest.
        if step <= (clock.max_offset() / 5).max(CLOCK_STEP_MIN) {
            return false;
        }
        base::sometimes!("the clock was set forward during a transaction");
        *limit = limit.add(step);
        // A slow monotonic clock looks like a step after each long read, which would be repeated for ever. So from the
        // second step on, the interval ends like that of a new transaction, and later steps first use up that room.
        let is_repeated = std::mem::replace(&mut self.view.has_followed_step, true);
        let newest = Timestamp::new(clock.physical(), 0).add(clock.max_offset());
        let room = if is_repeated { newest.wall.saturating_sub(limit.wall) } else { 0 };
        *limit = limit.add(Duration::from_nanos(room));
        snapshot.limit = snapshot.limit.max(*limit);
        self.view.boot_time = Some(now.saturating_add(room));
        true
    }
}
