//! Strong locks that a transaction may release for a while and take again, as an online schema change does.
//!
//! ```text
//!   announce ─► suspended ── take ──► held ── keep_locks ──► held until the transaction ends
//!                   ▲                  │
//!                   └──── suspend ─────┘
//! ```
//! A lock that was not announced is never suspended. A lock that is taken again belongs to the savepoint at which it
//! was announced. The caller decides which locks are safe to suspend (S10 in `docs/internals/schema-changes.md`).

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use lock_waits::{Lock, Mode, Object, SessionWait};

use crate::acquire::{Error, Options};
use crate::modes::stops_writers;
use crate::request::Barrier;
use crate::session::{Hold, Notes, SessionLocks, Stage};

/// A strong lock on a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StrongLock {
    /// The id of the table.
    pub table: u32,
    /// The mode.
    pub mode: Mode,
    /// It is the ACCESS EXCLUSIVE request of [`SessionLocks::hold_back_blocks`].
    pub spares_readers: bool,
}

/// A lock that was announced, and that the transaction does not have to keep so far.
pub(crate) struct Suspendable {
    lock: StrongLock,
    /// The number of savepoints when it was announced.
    pub depth: usize,
    /// It is from before a replay that has not reached its statement. Earlier statements have no effect on it.
    pub is_ahead: bool,
}

/// Replaces the session's deadlock_timeout in the choice of a victim, until it is dropped.
pub struct Patience<'a>(&'a SessionLocks);

impl Drop for Patience<'_> {
    fn drop(&mut self) {
        self.0.notes.lock().patience = None;
    }
}

impl SessionLocks {
    /// Declares that the transaction needs these locks and may suspend them. They count as suspended until they are
    /// taken. A lock that the transaction keeps already stays kept.
    pub fn announce(&self, locks: &[StrongLock]) {
        let mut notes = self.notes.lock();
        let depth = notes.depth;
        for &lock in locks {
            if let Some(known) = notes.suspendable.iter_mut().find(|it| it.lock == lock) {
                known.is_ahead = false;
            } else if !notes.is_granted(lock) {
                notes.suspendable.push(Suspendable { lock, depth, is_ahead: false });
                self.has_announced.store(true, Ordering::Relaxed);
            }
        }
    }

    /// Whether [`Self::suspendable`] has any. Without DDL in the transaction it takes no mutex.
    #[inline]
    pub fn has_suspendable(&self) -> bool {
        self.has_announced.load(Ordering::Relaxed) && !self.notes.lock().suspendable.is_empty()
    }

    /// The locks that are suspended or may be, in the order in which they were announced.
    pub fn suspendable(&self) -> Vec<StrongLock> {
        self.notes.lock().suspendable.iter().map(|it| it.lock).collect()
    }

    /// Those of them that the transaction does not hold now.
    pub fn suspended(&self) -> Vec<StrongLock> {
        let notes = self.notes.lock();
        notes.suspendable.iter().map(|it| it.lock).filter(|lock| !notes.is_granted(*lock)).collect()
    }

    /// Releases the locks that may be suspended. [`Self::released`] waits until all nodes know.
    pub fn suspend(&self) {
        self.give_up(&self.suspendable());
    }

    /// The transaction relies on the locks that it holds now, so none of them is suspended again.
    #[inline]
    pub fn keep_locks(&self) {
        if self.has_announced.load(Ordering::Relaxed) {
            let mut notes = self.notes.lock();
            let mut all = std::mem::take(&mut notes.suspendable);
            all.retain(|it| it.is_ahead || !notes.is_granted(it.lock));
            notes.suspendable = all;
        }
    }

    /// Takes one lock. Returns whether it is granted, as [`Self::lock`] does.
    pub fn take(&self, lock: StrongLock, options: Options) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(async move {
            match lock.spares_readers {
                true => self.hold_back_blocks(&[lock.table], options).await,
                false => self.lock(&[(lock.table, lock.mode)], options).await,
            }
        })
    }

    /// Enters the graph of waits as a waiter for this lock, but no queue. So the wait holds up nobody. The session must
    /// hold another strong lock on the table: only then do all nodes list the holders.
    pub fn watch(&self, lock: StrongLock) -> SessionWait {
        let object = Object::Relation { database: self.database, relation: lock.table };
        self.manager.waits.begin(self.owner.pid, Lock { object, mode: lock.mode })
    }

    /// The granted locks that keep writers out, with or without a stored barrier. One that is taken again has a new id.
    pub fn locks_against_writers(&self) -> Vec<Barrier> {
        let notes = self.notes.lock();
        let holds = notes.holds.iter().filter(|hold| stops_writers(hold.mode) && !hold.spares_readers());
        let strong = holds.filter_map(|hold| hold.strong.as_ref());
        strong.filter(|it| it.stage > Stage::Queued).map(|it| it.request.barrier()).collect()
    }

    /// The tables whose writers stay out until the transaction ends.
    pub fn kept_tables(&self) -> Vec<u32> {
        let suspendable = self.suspendable();
        let is_kept = |held: &Barrier| {
            !suspendable.contains(&StrongLock { table: held.table, mode: held.mode, spares_readers: false })
        };
        self.locks_against_writers().into_iter().filter(is_kept).map(|held| held.table).collect()
    }

    /// See [`Patience`]. The member of a cycle with the least patience is its victim.
    pub fn set_patience(&self, patience: Duration) -> Patience<'_> {
        self.notes.lock().patience = Some(patience);
        Patience(self)
    }

    /// The value of [`Self::set_patience`], while it applies.
    pub fn patience(&self) -> Option<Duration> {
        self.notes.lock().patience
    }
}

impl Hold {
    pub(crate) fn as_strong_lock(&self) -> StrongLock {
        StrongLock { table: self.table, mode: self.mode, spares_readers: self.spares_readers() }
    }
}

impl Notes {
    fn is_granted(&self, lock: StrongLock) -> bool {
        let is_drained = |hold: &Hold| {
            hold.as_strong_lock() == lock && hold.strong.as_ref().is_some_and(|it| it.stage > Stage::Queued)
        };
        self.has(lock.table, lock.mode) || lock.spares_readers && self.holds.iter().any(is_drained)
    }

    /// The savepoint that a new strong request belongs to. SHARE UPDATE EXCLUSIVE stands in for the suspended locks of
    /// its table, and so lasts as long as they do.
    pub(crate) fn depth_of(&self, lock: StrongLock) -> usize {
        let stands_in = lock.mode == Mode::ShareUpdateExclusive;
        let announced =
            self.suspendable.iter().filter(|it| it.lock == lock || stands_in && it.lock.table == lock.table);
        announced.map(|it| it.depth).min().unwrap_or(self.depth)
    }

    /// A replay begins. Its statements announce the suspended locks again.
    pub(crate) fn rewind_suspendable(&mut self) {
        let mut all = std::mem::take(&mut self.suspendable);
        all.retain(|it| self.is_granted(it.lock));
        all.iter_mut().for_each(|it| it.is_ahead = true);
        self.suspendable = all;
    }
}
