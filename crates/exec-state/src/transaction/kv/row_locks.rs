//! The row locks of a [`Tx`]: those that statements request, and the short ones that prevent conflicts
//! ([`crate::node::hot_rows`], [`crate::node::rmw_prediction`]).

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span, TxnId};
use bytes::Bytes;
use datum::Result;
use parking_lot::Mutex;
use proto::{BoxFuture, LockOptions, LockWait, Request, UnlockRequest};
use txn::{ClaimMark, GuardMark, Savepoint, WantedLocks};

use crate::basics::error::after_wait;
use crate::transaction::Tx;

/// Locks that no statement requested are released after this time, because the client may be idle.
const UNASKED_FOR: Duration = Duration::from_secs(1);
/// The maximum wait for a place in the read-modify-write queue of a row.
const QUEUE_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long to wait until the session's previous transaction has released its locks.
const UNLOCK_WAIT_MAX: Duration = Duration::from_secs(1);

/// Keys that the transaction has locked without being asked. `None` once a statement has requested a lock.
type UnaskedKeys = Arc<Mutex<Option<Vec<Key>>>>;

/// What is known about a transaction's row locks.
#[derive(Default)]
pub struct RowLocks {
    /// The session's previous transaction, whose locks are released in the background.
    pub last_txn: Option<TxnId>,
    /// Locks are being freed after a rollback to a savepoint.
    pub is_unlocking: bool,
    /// The rows that scans without bounds have locked, see `exec_operators::dml::target_scan`.
    pub of_scans: usize,
    /// The lock mode of a scan that has not started yet.
    pub(super) of_next_scan: Option<LockOptions>,
    /// A statement has requested a lock.
    is_requested: bool,
    unasked: Option<UnaskedKeys>,
    /// It has read rows through the read-modify-write queue.
    has_queued: bool,
    /// The number of writes when its only locks and writes were those of idempotency keys.
    only_keys_at: Option<u64>,
}

/// The start of locks that a statement may free again. It must write nothing until it keeps or frees them.
pub struct LockTrial {
    savepoint: Savepoint,
    guards: GuardMark,
    claims: ClaimMark,
}

/// How [`Tx::lock`] gets its locks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Locking {
    /// It waits as the options say.
    Plain,
    /// It is refused if it would have to wait, and may have locked some of the keys then.
    Try,
    /// For rows that the statement has read already. After a wait, its checks see what the holders have committed.
    Strengthen,
    /// No statement has asked for the locks. They are released if the transaction takes long, unless a statement
    /// requests a lock meanwhile.
    Unasked,
    /// The same for keys that have rows. It also reads their newest versions.
    UnaskedRead,
}

/// The answer of [`Tx::lock`].
#[derive(Default)]
pub struct LockOutcome {
    /// Only for [`Locking::Try`].
    pub is_refused: bool,
    /// Only for [`Locking::UnaskedRead`]: the value of each key.
    pub values: Vec<Option<Bytes>>,
}

impl Tx {
    /// Locks keys, whether or not they exist.
    pub async fn lock(&mut self, keys: &[Key], lock: LockOptions, locking: Locking) -> Result<LockOutcome> {
        match locking {
            Locking::Plain => {}
            Locking::Try | Locking::Strengthen => {
                self.keep_locks();
                match self.txn.lock(keys, LockOptions { wait: LockWait::NoWait, ..lock }).await {
                    Ok(()) => return Ok(LockOutcome::default()),
                    Err(txn::Error::Locked { .. }) if locking == Locking::Strengthen => {}
                    Err(txn::Error::Locked { .. }) => {
                        return Ok(LockOutcome { is_refused: true, values: Vec::new() });
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            Locking::Unasked | Locking::UnaskedRead => {
                let values = match locking {
                    Locking::UnaskedRead => self.txn.get_unboxed(keys, txn::GetOptions::locking(lock)).await,
                    _ => self.txn.lock(keys, lock).await.map(|()| Vec::new()),
                };
                self.release_soon(keys);
                return Ok(LockOutcome { is_refused: false, values: values? });
            }
        }
        self.before_lock().await?;
        after_wait(self.txn.lock(keys, lock).await, Some(lock))?;
        if locking == Locking::Strengthen && self.txn.rules().moves_snapshot() {
            match self.txn.catch_up().await {
                // After a conflict the snapshot stays, and the commit validates the read that has changed.
                Ok(()) | Err(txn::Error::Conflict { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(LockOutcome::default())
    }

    /// Call [`Tx::keep_lock_trial`] or [`Tx::undo_lock_trial`] afterwards.
    pub async fn begin_lock_trial(&mut self) -> Result<LockTrial> {
        // Their claims must stay.
        self.settle_checks().await?;
        Ok(LockTrial {
            savepoint: self.txn.savepoint(),
            guards: self.txn.guard_mark(),
            claims: self.txn.claim_mark(),
        })
    }

    /// The locks since then stay, like any others.
    pub fn keep_lock_trial(&mut self, trial: LockTrial) {
        self.txn.release(trial.savepoint);
    }

    /// Frees the locks since then. Nothing may depend on the rows that were read with them.
    pub async fn undo_lock_trial(&mut self, trial: LockTrial) {
        self.txn.forget_guards(trial.guards);
        self.txn.refund_claims(trial.claims);
        let is_unlocking = self.txn.unlock_since(trial.savepoint);
        self.txn.release(trial.savepoint);
        if is_unlocking {
            let (coordinator, txn) = (self.txn.coordinator().clone(), self.txn.id());
            coordinator.unlocked(txn).await;
        }
    }

    /// See [`txn::Transaction::lock_ahead`]. The locks that no statement uses end with the scope of checks (W9).
    pub async fn lock_ahead(&mut self, wanted: Vec<WantedLocks>) -> bool {
        if !self.postponed.is_open() || self.postponed.locks_rows() || !self.txn.can_gather_checks() {
            return false;
        }
        self.keep_locks();
        self.txn.lock_ahead(wanted).await
    }

    /// Before a locking get: its answer, if the rows were locked ahead.
    #[inline]
    pub(super) fn locked_ahead(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Option<Vec<Option<Bytes>>>> {
        if let Some(watched) = &mut self.reads.watched {
            watched.note_locks(keys, lock);
        }
        self.use_locks_ahead(keys, lock)
    }

    /// Before a claim or a lock: its answer, if the keys were guessed.
    #[inline]
    pub fn use_locks_ahead(&mut self, keys: &[Key], lock: LockOptions) -> Result<Option<Vec<Option<Bytes>>>> {
        if !self.may_use_locks_ahead() {
            return Ok(None);
        }
        Ok(self.txn.use_locks_ahead(keys, lock)?)
    }

    /// A program may rely on the order of its locks: first a parent or a unique key, then the row that it changes.
    #[inline]
    pub fn may_use_locks_ahead(&self) -> bool {
        self.txn.has_locks_ahead() && !self.postponed.locks_rows() && !self.postponed.may_meet_rival()
    }

    /// See [`txn::Transaction::announce`].
    pub async fn announce(
        &mut self,
        key: Key,
        span: Span,
        lock: LockOptions,
    ) -> BoxFuture<'static, Vec<Key>> {
        self.keep_locks();
        Box::pin(self.txn.announce(key, span, lock).await)
    }

    /// See [`txn::Transaction::note_holds`].
    pub fn note_holds(&mut self, keys: &[Key]) -> Result<()> {
        self.keep_unasked_locks();
        Ok(self.txn.note_holds(keys)?)
    }

    /// Whether a statement has requested locks.
    pub(crate) fn has_locks(&self) -> bool {
        self.row_locks.is_requested
    }

    /// Whether it has locked and written nothing, apart from idempotency keys.
    pub fn has_only_keys(&self) -> bool {
        self.row_locks.only_keys_at == Some(self.writes.count) || !self.has_locks() && !self.txn.has_writes()
    }

    /// All that it has locked and written so far are idempotency keys.
    pub fn note_only_keys(&mut self) {
        self.row_locks.only_keys_at = Some(self.writes.count);
    }

    /// Before NOWAIT: waits until the session's previous transaction has released its locks. [`Tx::lock_unchanged`]
    /// does not, because each job of a queue would then wait for the cleanup of the previous one.
    pub(super) async fn wait_for_last_txn(&mut self, lock: LockOptions) {
        if !matches!(lock.wait, LockWait::Wait(_))
            && let Some(last) = self.row_locks.last_txn.take()
        {
            self.txn.coordinator().live().ended(last, UNLOCK_WAIT_MAX).await;
        }
    }

    /// A statement requests a lock: from now on all locks are kept until the end.
    pub(super) fn keep_locks(&mut self) {
        (self.row_locks.is_requested, self.row_locks.only_keys_at) = (true, None);
        self.keep_unasked_locks();
    }

    /// The early release of unrequested locks would free the requested ones in their ranges too.
    fn keep_unasked_locks(&self) {
        if let Some(unasked) = &self.row_locks.unasked {
            *unasked.lock() = None;
        }
    }

    fn release_soon(&mut self, keys: &[Key]) {
        if self.has_locks() || self.txn.has_holds() {
            return;
        }
        self.txn.forget_locks();
        let (txn, coordinator) = (self.txn.id(), self.txn.coordinator());
        let unasked = self.row_locks.unasked.get_or_insert_with(|| {
            let unasked: UnaskedKeys = Arc::new(Mutex::new(Some(Vec::new())));
            let (of_task, keys_of_task) = (coordinator.clone(), unasked.clone());
            coordinator.env().spawn("lent locks", async move {
                while !of_task.live().ended(txn, UNASKED_FOR).await {
                    let Some(keys) = keys_of_task.lock().as_mut().map(std::mem::take) else { return };
                    for key in keys {
                        // This releases all of the transaction's locks in the range of the key.
                        let request = UnlockRequest { txn, keys: vec![key], committed: None };
                        if let Err(error) = of_task.sender().send(Request::Unlock(request)).await {
                            tracing::debug!(%txn, %error, "cannot release a lock early; it stays until its transaction ends");
                        }
                    }
                }
            });
            unasked
        });
        if let Some(unasked) = &mut *unasked.lock() {
            unasked.extend_from_slice(keys);
        }
    }

    /// Waits for the other transactions that are about to write a row, and returns the row. This one will probably
    /// write it too.
    pub async fn queue_for(&mut self, key: &Key) -> Result<Option<Bytes>> {
        // A transaction that holds anything that others may wait for must not wait, because that could cause a
        // deadlock. Only a repetition of it waits for its idempotency key, and has no turn yet if it names the key first.
        let may_wait = !self.row_locks.has_queued && !self.reads.seen.is_guarded() && self.has_only_keys();
        self.row_locks.has_queued = true;
        Ok(self.txn.get_in_turn(key, if may_wait { QUEUE_WAIT_MAX } else { Duration::ZERO }).await?)
    }
}
