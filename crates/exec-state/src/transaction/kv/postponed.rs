//! [`Postponed`]: checks of unique and foreign keys that wait, so that they go to another node together. The invariants
//! W4 and W5 are in docs/internals/round-trips.md, and W3 is in lock-batches.md.
//!
//! A check may wait only within a [`CheckScope`], which no exception handler, savepoint or result lies inside of. So if
//! it fails, all that has run since is undone, and its error takes the place of any later one.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use base::Key;
use bytes::Bytes;
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::{BoxFuture, LockOptions, LockPurpose, LockStrength, LockWait};
use txn::{CheckKind, KeyCheck, Savepoint, SnapshotRule, WantedLocks};

use crate::basics::error::{after_wait, is_retryable};
use crate::session::call_stack::Callers;
use crate::transaction::{StatementSession, Tx};

base::threshold! {
    /// The most keys whose constraint checks wait to be sent together.
    KEYS_MAX: usize = 4096, Count "sql.postponed_check_keys", drawn 1..=16;
}

/// The constraint that a check stands for.
pub trait Constraint: Send + Sync {
    /// The error if the keys at these positions violate it. There is at least one.
    fn violation(&self, positions: &[usize], session: &StatementSession) -> Error;

    /// See [`txn::RowOf`].
    fn row_of(&self, _position: usize, _value: &Bytes) -> Option<Key> {
        None
    }

    /// Whether its keys are drawn, as from a sequence, so that no other transaction is about to write them.
    fn has_drawn_keys(&self) -> bool {
        false
    }
}

/// The statement that a check belongs to.
pub struct CheckOrigin {
    pub session: Arc<StatementSession>,
    /// How long it waits for a lock.
    pub wait: LockWait,
    pub is_nested: bool,
}

/// Checks may wait as long as this lives. If a statement is dropped, its checks go with its writes.
pub struct CheckScope(Arc<usize>);

/// A scope in which no check waits, until [`Tx::resume_checks`].
pub struct SuspendedScope(Weak<usize>);

/// The checks that wait, in their order.
#[derive(Default)]
pub(crate) struct Postponed {
    /// See [`Tx::duplicate`].
    pub(super) duplicate: Option<Error>,
    /// The number of PL/pgSQL routines that were running when the scope began.
    scope: Weak<usize>,
    checks: VecDeque<PostponedCheck>,
    keys: usize,
    /// All of them are from before [`Tx::end_row_of_calls`].
    are_of_earlier_rows: bool,
    /// One of them may lock the target of a foreign key.
    has_locking: bool,
    /// One of the present row, made beside locks ahead, is for a unique key that may have a rival.
    may_have_rival: bool,
}

struct PostponedCheck {
    check: KeyCheck,
    constraint: Box<dyn Constraint>,
    origin: CheckOrigin,
    /// The routines that its error would have passed on the way to the scope.
    callers: Callers,
    /// The number of notices before it.
    notices: usize,
    /// The positions of the keys that are known to violate the constraint.
    violations: Vec<usize>,
}

/// How many rows or checks the next try has. It is halved after a refusal, and doubles with each step forward. So few
/// steps are spent on a key that another transaction holds, and the others still go together.
pub struct TrySize(usize);

impl TrySize {
    pub fn all() -> TrySize {
        TrySize(usize::MAX)
    }

    pub fn of(&self, left: usize) -> usize {
        self.0.min(left)
    }

    pub fn refused(&mut self, tried: usize) {
        self.0 = (tried / 2).max(1);
    }

    pub fn advanced(&mut self) {
        self.0 = self.0.saturating_mul(2);
    }
}

impl PostponedCheck {
    /// Its error. The notices that have followed the check are dropped.
    fn error(&self) -> Error {
        let session = &self.origin.session;
        session.shared.notices.lock().truncate(self.notices);
        self.callers.unwind(self.constraint.violation(&self.violations, session))
    }
}

impl Postponed {
    pub(super) fn is_open(&self) -> bool {
        self.scope.strong_count() > 0
    }

    /// Whether a check that waits may have to wait for a row.
    pub(super) fn locks_rows(&self) -> bool {
        self.has_locking && !self.checks.is_empty()
    }

    /// Whether a check that waits may have to wait for a transaction with the same key.
    pub(super) fn may_meet_rival(&self) -> bool {
        self.may_have_rival && !self.checks.is_empty()
    }

    fn clear(&mut self) {
        self.checks.clear();
        self.keys = 0;
    }

    fn remove_first(&mut self, count: usize) {
        self.keys -= self.checks.drain(..count).map(|done| done.check.key_count()).sum::<usize>();
    }

    /// Drops the checks of the writes after a savepoint.
    pub fn rollback_to(&mut self, savepoint: Savepoint) {
        self.checks.retain(|waiting| waiting.check.precedes(savepoint));
        self.keys = self.checks.iter().map(|waiting| waiting.check.key_count()).sum();
    }
}

impl Tx {
    /// Begins a scope, unless there is one or no request goes to another node. End it with [`Tx::end_checks`].
    pub fn begin_checks(&mut self, routines: impl FnOnce() -> usize) -> Option<CheckScope> {
        if self.postponed.is_open() || !self.txn.is_spread() {
            return None;
        }
        let scope = Arc::new(routines());
        self.postponed.clear();
        self.postponed.scope = Arc::downgrade(&scope);
        Some(CheckScope(scope))
    }

    /// Ends a scope whose work has failed with this error, or has succeeded. Returns the error that replaces its result.
    pub async fn end_checks(&mut self, scope: CheckScope, failure: Option<Error>) -> Result<()> {
        // A procedure may have begun another transaction.
        if !std::ptr::eq(self.postponed.scope.as_ptr(), Arc::as_ptr(&scope.0)) {
            return Ok(());
        }
        // A retry makes the checks again. A statement that has waited long enough does not wait for them.
        let is_given_up = failure.as_ref().is_some_and(|error| {
            is_retryable(error)
                || [sqlstate::QUERY_CANCELED, sqlstate::LOCK_NOT_AVAILABLE].contains(&error.code())
                    && !error.fields().is_raised
        });
        if failure.as_ref().is_some_and(is_retryable) {
            // A statement that runs again keeps its locks.
            self.txn.end_locks_ahead().await;
        }
        let settled = if is_given_up { Ok(()) } else { self.settle_checks().await };
        self.postponed.clear();
        settled
    }

    /// Makes the checks that wait, and keeps further ones from waiting for this scope.
    pub async fn suspend_checks(&mut self) -> Result<SuspendedScope> {
        self.reads.watched.iter_mut().for_each(|watched| watched.ends_locks = true);
        self.settle_checks().await?;
        Ok(SuspendedScope(std::mem::take(&mut self.postponed.scope)))
    }

    pub fn resume_checks(&mut self, suspended: SuspendedScope) {
        self.postponed.clear();
        self.postponed.scope = suspended.0;
    }

    /// Whether a check of these keys should wait.
    pub fn postpones(&self, keys: &[Key]) -> bool {
        let is_far = |key: Option<&Key>| key.is_some_and(|key| self.txn.is_led_elsewhere(key));
        self.postponed.is_open()
            && keys.len() <= KEYS_MAX.get()
            && self.txn.can_gather_checks()
            && !self.txn.has_left_snapshot()
            && (!self.postponed.checks.is_empty() || is_far(keys.first()) || is_far(keys.last()))
    }

    /// Lets a check wait, after [`Tx::postpones`]. Returns `false` if the caller must make it, because it fails.
    pub async fn postpone(
        &mut self,
        (kind, keys): (CheckKind, &[Key]),
        constraint: impl FnOnce() -> Box<dyn Constraint> + Send,
        origin: CheckOrigin,
    ) -> Result<bool> {
        if self.postponed.keys + keys.len() > KEYS_MAX.get() {
            self.settle_checks().await?;
        }
        let check = self.txn.key_check(kind, keys);
        let (Some(check), Some(routines)) = (check?, self.postponed.scope.upgrade()) else {
            return Ok(false);
        };
        if check.key_count() > 0 {
            let shared = &origin.session.shared;
            let (callers, notices) =
                (shared.routines.call_stack.callers_from(*routines), shared.notice_count());
            self.postponed.keys += check.key_count();
            self.postponed.are_of_earlier_rows = false;
            self.postponed.has_locking = self.postponed.locks_rows()
                || matches!(kind, CheckKind::LockedTarget | CheckKind::LockedEntry);
            let (constraint, violations) = (constraint(), Vec::new());
            self.postponed.may_have_rival = self.postponed.may_meet_rival()
                || kind == CheckKind::Unique && self.txn.has_locks_ahead() && !constraint.has_drawn_keys();
            self.postponed.checks.push_back(PostponedCheck {
                check,
                constraint,
                origin,
                callers,
                notices,
                violations,
            });
        }
        Ok(true)
    }

    /// Makes the checks that wait. Call it before a wait for a lock, and before an effect that no rollback undoes (W4).
    /// After an error they still wait, from the one that has failed.
    /// It also frees the unused locks ahead (W9).
    pub async fn settle_checks(&mut self) -> Result<()> {
        self.txn.end_locks_ahead().await;
        if self.postponed.checks.is_empty() || !self.postponed.is_open() {
            return Ok(());
        }
        self.make_checks().await
    }

    /// Before a wait for another transaction: makes the checks (W4), frees the unused locks ahead (W9), and ends the
    /// shared snapshot (W8). A request for a row lock needs only [`Tx::settle_checks`], because it ends that itself.
    pub async fn before_wait(&mut self) -> Result<()> {
        self.reads.watched.iter_mut().for_each(|watched| watched.ends_locks = true);
        self.settle_checks().await?;
        self.txn.end_shared_snapshot();
        Ok(())
    }

    fn make_checks(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.keep_locks();
            self.postponed.duplicate = None;
            let mut size = TrySize::all();
            while let Some(first) = self.postponed.checks.front() {
                if !first.violations.is_empty() {
                    return Err(first.error());
                }
                let count = size.of(self.postponed.checks.len());
                // A check that may wait locks its targets in one range after the other, and reads an entry twice.
                let is_many = match first.check.kind() {
                    CheckKind::LockedEntry => true,
                    CheckKind::LockedTarget => count > 1 || first.check.key_count() > 1,
                    CheckKind::Unique | CheckKind::Target => count > 1,
                };
                if is_many && self.try_first(count).await? {
                    self.postponed.remove_first(count);
                } else if count > 1 {
                    size.refused(count);
                    continue;
                } else {
                    self.run_first().await?;
                }
                size.advanced();
            }
            Ok(())
        })
    }

    async fn try_first(&mut self, count: usize) -> Result<bool> {
        let first = || self.postponed.checks.iter().take(count);
        let finders: Vec<_> =
            first().map(|it| |at: usize, value: &Bytes| it.constraint.row_of(at, value)).collect();
        let checks: Vec<_> =
            first().zip(&finders).map(|(it, finder)| (&it.check, finder as txn::RowOf<'_>)).collect();
        Ok(self.txn.try_checks(&checks).await?)
    }

    /// Makes the first check alone. Removes it if it holds.
    async fn run_first(&mut self) -> Result<()> {
        let Some(first) = self.postponed.checks.front() else { return Ok(()) };
        let PostponedCheck { check, constraint, origin, .. } = first;
        let row_of = |position: usize, value: &Bytes| constraint.row_of(position, value);
        let found = self.txn.run_check(check, origin.wait, &row_of).await;
        // In a routine the conflict stays one: its handler for 23505 would have run (K2).
        if matches!(found, Err(txn::Error::Conflict { .. }))
            && check.kind() == CheckKind::Unique
            && !origin.is_nested
            && let Some(position) = self.txn.taken_since_check(check).await
        {
            self.postponed.duplicate = Some(constraint.violation(&[position], &origin.session));
        }
        let lock = LockOptions::new(LockStrength::KeyShare, origin.wait);
        let violations = after_wait(found, Some(lock))?;
        if violations.is_empty() {
            self.postponed.remove_first(1);
        } else if let Some(first) = self.postponed.checks.front_mut() {
            first.violations = violations;
        }
        Ok(())
    }

    /// Whether claims ahead save round trips for keys like this one.
    pub fn may_claim_ahead(&self, key: &Key) -> bool {
        self.txn.can_gather_checks() && self.txn.is_led_elsewhere(key)
    }

    /// See [`txn::Transaction::claim_ahead`].
    pub async fn claim_ahead(&mut self, wanted: &WantedLocks) -> Result<bool> {
        self.before_lock().await?;
        self.txn.begin_locking_check()?;
        let claimed = self.txn.claim_ahead(wanted).await;
        self.txn.end_check();
        Ok(claimed?)
    }

    /// Makes the check of these targets of foreign keys, if all of them exist and none has to be waited for (W3).
    /// Returns whether it has.
    pub async fn try_targets(&mut self, kind: CheckKind, keys: &[Key]) -> Result<bool> {
        let check = self.txn.key_check(kind, keys)?.filter(|_| self.txn.can_gather_checks());
        let Some(check) = check else { return Ok(false) };
        if check.key_count() == 0 {
            return Ok(true);
        }
        self.before_lock().await?;
        Ok(self.txn.try_checks(&[(&check, &|_, _| None)]).await?)
    }

    /// Before a request for a lock: the checks that wait come first, so that locks are awaited in the statement's order.
    pub(crate) async fn before_lock(&mut self) -> Result<()> {
        self.keep_locks();
        self.settle_checks().await
    }

    /// The same, unless the transaction has these keys already.
    pub(super) async fn before_lock_of(&mut self, keys: &[Key], purpose: LockPurpose) -> Result<()> {
        self.keep_locks();
        if self.has_postponed() && !self.txn.has_claimed(keys, purpose) {
            self.settle_checks().await
        } else {
            Ok(())
        }
    }

    /// The calls for a row have ended. Those for the next one need not see what its checks wait for (W8).
    pub fn end_row_of_calls(&mut self) {
        (self.postponed.are_of_earlier_rows, self.postponed.may_have_rival) = (true, false);
    }

    /// Whether a check waits that must be made before a statement of a routine reads tables (W4).
    pub fn checks_before_reading(&self) -> bool {
        // Locks ahead outlast a shared snapshot that has ended at a look at the clock.
        let is_exempt = || {
            self.postponed.are_of_earlier_rows
                && (self.txn.has_shared_snapshot() || self.txn.has_locks_ahead())
        };
        self.has_postponed() && self.txn.rules().snapshot == SnapshotRule::PerStatement && !is_exempt()
    }

    /// Whether a check waits.
    pub fn has_postponed(&self) -> bool {
        !self.postponed.checks.is_empty()
    }
}
