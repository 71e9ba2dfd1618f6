//! [`SessionLocks`]: the advisory locks of one session, counted as in PostgreSQL.
//!
//! A lock has separate counts for the session and for the transaction, in each mode. It is released when all counts
//! are zero. The transaction's locks are also kept in order, so that ROLLBACK TO SAVEPOINT can release the newest
//! ones.
//!
//! A retry of a transaction must not lock or unlock for the session a second time. It gets the results of the earlier
//! attempt, as long as it makes the same calls.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use base::Span;
use base::map::HashMap;
use datum::Result;
use parking_lot::{Mutex, MutexGuard};

use super::{Call, LockKey, Manager, Mode, Scope, SessionHandle};
use crate::planted::{self, Bug};

/// The number of calls of a transaction that are remembered. A transaction with more calls is not retried.
const CALLS_MAX: usize = 10_000;

/// The advisory locks of one session.
pub struct SessionLocks {
    pub(super) manager: Arc<Manager>,
    pub(super) pid: i32,
    /// Unset until the first call, so that other sessions take no lock for it.
    held: OnceLock<Mutex<HeldLocks>>,
}

#[derive(Default)]
struct HeldLocks {
    counts: HashMap<(LockKey, Mode), Counts>,
    /// The locks of the transaction, in order.
    transaction: Vec<(LockKey, Mode)>,
    /// The calls of this transaction that changed the session's locks, with their results.
    calls: VecDeque<(Call, bool)>,
    /// The number of calls at the front of `calls` that an earlier attempt made, and this one has not repeated yet.
    again: usize,
    /// The transaction must not be retried: it made too many calls to remember, or it got a deadlock error, which a
    /// retry would get again.
    once: bool,
}

#[derive(Clone, Copy, Default)]
struct Counts {
    session: u32,
    transaction: u32,
}

impl SessionLocks {
    /// A session without locks.
    pub fn new(manager: Arc<Manager>, pid: i32) -> SessionLocks {
        SessionLocks { manager, pid, held: OnceLock::new() }
    }

    fn held(&self) -> MutexGuard<'_, HeldLocks> {
        self.held.get_or_init(Mutex::default).lock()
    }

    fn held_if_used(&self) -> Option<MutexGuard<'_, HeldLocks>> {
        self.held.get().map(Mutex::lock)
    }

    /// Whether the session holds this lock in this mode.
    pub(super) fn holds(&self, key: LockKey, mode: Mode) -> bool {
        self.held().counts.contains_key(&(key, mode))
    }

    /// Whether the session holds any lock.
    pub fn holds_any(&self) -> bool {
        self.held_if_used().is_some_and(|held| !held.counts.is_empty())
    }

    /// AL1: after a pause of the process, a statement may run before the task that ends the holders.
    ///
    /// # Errors
    /// 57P01 if the session has lost its locks.
    pub fn check_lease(&self, session: &dyn SessionHandle) -> Result<()> {
        if !self.holds_any() {
            return Ok(());
        }
        self.manager.check_lease();
        session.check_alive()
    }

    /// AL2: what a commit of the session must validate, from a snapshot that was taken before this call. It changes only
    /// with the catalog's version.
    ///
    /// # Errors
    /// 57P01 if the session has lost its locks; 57P03 if that cannot be found out.
    pub async fn commit_fence(&self, session: &dyn SessionHandle) -> Result<Option<Span>> {
        if !self.holds_any() || planted::on(Bug::CommitIgnoresFence) {
            return Ok(None);
        }
        let fence = Box::pin(self.manager.confirm_lease()).await;
        self.check_lease(session)?;
        fence.map(Some)
    }

    /// AL4: a commit of the session has failed. If it may still take effect, it must not follow the next holder.
    pub fn note_failed_commit(&self, cause: Option<&txn::Error>) {
        if matches!(cause, Some(txn::Error::Unknown { .. })) && self.holds_any() {
            self.manager.require_fence();
        }
    }

    /// Counts a lock that the session has got.
    pub(super) fn count(&self, key: LockKey, mode: Mode, scope: Scope) {
        self.held().count(key, mode, scope);
    }

    /// Remembers the result of a call, for a retry of the transaction.
    pub(super) fn remember(&self, call: Call, done: bool) {
        let mut held = self.held();
        held.once |= held.calls.len() >= CALLS_MAX;
        if !held.once {
            held.calls.push_back((call, done));
        }
    }

    /// The transaction must not be retried.
    pub(super) fn forbid_retry(&self) {
        self.held().once = true;
    }

    /// pg_advisory_unlock: returns whether the session held the lock.
    pub(super) fn unlock(&self, key: LockKey, mode: Mode) -> bool {
        let mut held = self.held();
        let Some(counts) = held.counts.get_mut(&(key, mode)) else { return false };
        if counts.session == 0 {
            return false;
        }
        counts.session -= 1;
        self.release_unused(&mut held, key, mode);
        true
    }

    /// pg_advisory_unlock_all
    pub fn unlock_all(&self) {
        let Some(mut held) = self.held_if_used() else { return };
        let all: Vec<(LockKey, Mode)> = held.counts.keys().copied().collect();
        for (key, mode) in all {
            if let Some(counts) = held.counts.get_mut(&(key, mode)) {
                counts.session = 0;
            }
            self.release_unused(&mut held, key, mode);
        }
    }

    /// Releases a lock if its counts are zero.
    fn release_unused(&self, held: &mut HeldLocks, key: LockKey, mode: Mode) {
        let counts = held.counts.get(&(key, mode)).copied().unwrap_or_default();
        if counts.session == 0 && counts.transaction == 0 && held.counts.remove(&(key, mode)).is_some() {
            self.manager.release(key, self.pid, mode);
        }
    }

    /// The number of calls with which this attempt of the transaction has changed the session's locks.
    pub fn calls(&self) -> usize {
        self.held_if_used().map_or(0, |held| held.calls.len() - held.again)
    }

    /// The position that a savepoint restores.
    pub fn mark(&self) -> usize {
        self.held_if_used().map_or(0, |held| held.transaction.len())
    }

    /// Releases the locks that the transaction has taken since then.
    pub fn rollback_to(&self, mark: usize) {
        let Some(mut held) = self.held_if_used() else { return };
        while held.transaction.len() > mark {
            let Some((key, mode)) = held.transaction.pop() else { return };
            if let Some(counts) = held.counts.get_mut(&(key, mode)) {
                counts.transaction -= 1;
            }
            self.release_unused(&mut held, key, mode);
        }
    }

    /// The transaction has ended.
    pub fn end_transaction(&self) {
        self.rollback_to(0);
        let Some(mut held) = self.held_if_used() else { return };
        self.undo(&mut held);
        held.calls.clear();
        held.once = false;
    }

    /// The session has ended.
    pub fn end_session(&self) {
        self.end_transaction();
        self.unlock_all();
    }

    /// Prepares a retry of the transaction, which gets the results of the calls made so far. Returns `false` if the
    /// transaction must not be retried.
    pub fn rewind(&self) -> bool {
        let Some(mut held) = self.held_if_used() else { return true };
        // Calls that this attempt repeated or made itself come before those that it did not reach.
        let left = held.again;
        held.calls.rotate_left(left);
        held.again = held.calls.len();
        !held.once
    }

    /// The result of the same call in an earlier attempt.
    pub(super) fn done_before(&self, call: &Call) -> Option<bool> {
        let mut held = self.held();
        if held.again == 0 {
            return None;
        }
        match held.calls.front() {
            Some((before, done)) if before == call => {
                let done = *done;
                held.again -= 1;
                held.calls.rotate_left(1);
                Some(done)
            }
            _ => {
                self.undo(&mut held);
                None
            }
        }
    }

    /// Releases the locks that only an earlier attempt has taken. A lock that it released is not taken again, because
    /// another session may have had it since.
    fn undo(&self, held: &mut HeldLocks) {
        let again = std::mem::take(&mut held.again);
        let left: Vec<(Call, bool)> = held.calls.drain(..again).collect();
        for (call, done) in left {
            if let (Call::Lock { key, mode, .. }, true) = (call, done) {
                if let Some(counts) = held.counts.get_mut(&(key, mode)) {
                    counts.session = counts.session.saturating_sub(1);
                }
                self.release_unused(held, key, mode);
            }
        }
    }
}

impl HeldLocks {
    fn count(&mut self, key: LockKey, mode: Mode, scope: Scope) {
        let counts = self.counts.entry((key, mode)).or_default();
        match scope {
            Scope::Session => counts.session += 1,
            Scope::Transaction => {
                counts.transaction += 1;
                self.transaction.push((key, mode));
            }
        }
    }
}
