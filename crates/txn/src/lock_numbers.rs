//! [`Numbering`]: each lock request carries the number of its savepoint, so that a rollback can free it.
//!
//! ```text
//!   lock (0)  SAVEPOINT a  lock (1)  SAVEPOINT b  lock (2)  ROLLBACK TO a  lock (3)  RELEASE a  lock (0)
//!                                                           frees 1..=2
//! ```
//! A number that was freed is never used again. So a request to free it may be late or repeated (K3).

use std::sync::Arc;

use base::Key;
use proto::{LockNumbers, LockOptions, LockPurpose, LockWait, Request, UnlockNumbersRequest};

use crate::buffer::Savepoint;
use crate::transaction::Transaction;

/// The numbers of a transaction's lock requests.
#[derive(Default)]
pub(crate) struct Numbering {
    /// The savepoints, the innermost last, each with the number of the locks that are taken in it.
    savepoints: Vec<(Savepoint, u64)>,
    /// The greatest number so far.
    pub last: u64,
    /// `last` when a lock was last requested.
    pub last_used: u64,
}

impl Numbering {
    /// A number that no request has had.
    pub fn fresh(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    pub fn enter(&mut self, savepoint: Savepoint) {
        let number = self.fresh();
        self.savepoints.push((savepoint, number));
    }

    /// Removes a savepoint and those inside of it. Returns its number.
    pub fn leave(&mut self, savepoint: Savepoint) -> Option<u64> {
        let at = self.savepoints.iter().rposition(|(other, _)| *other == savepoint)?;
        let number = self.savepoints[at].1;
        self.savepoints.truncate(at);
        Some(number)
    }

    /// The number of the locks that are taken now.
    pub fn current(&self) -> u64 {
        self.savepoints.last().map_or(0, |(_, number)| *number)
    }
}

/// As long as this lives, no request of its transaction waits for a lock.
pub struct WaitRefusal(#[expect(dead_code, reason = "only its life counts")] Arc<()>);

impl Transaction {
    /// The options to send for a lock: with a purpose and a number.
    pub(crate) fn stated(&self, mut lock: LockOptions) -> LockOptions {
        if matches!(lock.wait, LockWait::Wait(_)) && self.locks.refusal.strong_count() > 0 {
            lock.wait = LockWait::NoWait;
        }
        let purpose = if lock.purpose == LockPurpose::Unstated { LockPurpose::Change } else { lock.purpose };
        let number = if lock.number == 0 { self.locks.numbering.current() } else { lock.number };
        LockOptions { purpose, number, ..lock }
    }

    /// For a caller that wants to know of a wait before it begins. Its requests fail with `Locked` instead.
    pub fn refuse_lock_waits(&mut self) -> WaitRefusal {
        let refusal = Arc::new(());
        self.locks.refusal = Arc::downgrade(&refusal);
        WaitRefusal(refusal)
    }

    /// Frees the locks that were taken since the savepoint, in the background. Returns whether there may be any: then
    /// [`crate::Coordinator::unlocked`] waits until they are free.
    pub fn unlock_since(&mut self, savepoint: Savepoint) -> bool {
        let Some(first) = self.locks.numbering.leave(savepoint) else { return false };
        let numbers = LockNumbers { first, last: self.locks.numbering.last };
        self.locks.numbering.enter(savepoint);
        self.locks.claims.forget_last();
        self.forget_claims_ahead();
        self.forget_locks();
        self.ahead.locks.take_if(|ahead| ahead.number >= first);
        self.holds.release_from(first);
        if self.locks.numbering.last_used < first {
            return false;
        }
        let keys = self.locks.keys.iter().filter(|(_, number)| **number >= first);
        self.unlock_numbers(keys.map(|(key, _)| key.clone()).collect(), numbers);
        true
    }

    /// Frees the locks with these numbers in the ranges of these keys, in the background.
    pub(crate) fn unlock_numbers(&self, keys: Vec<Key>, numbers: LockNumbers) {
        let (coordinator, txn) = (self.coordinator.clone(), self.txn.id);
        let unlocking = coordinator.unlocking.register(txn);
        let releasing = async move {
            let pieces = crate::transaction::by_piece(&coordinator, keys).await;
            let unlocks = pieces.into_values().map(async |keys| {
                let request = Request::UnlockNumbers(UnlockNumbersRequest { txn, keys, numbers });
                if let Err(error) = coordinator.send_idempotent(request).await {
                    tracing::debug!(%txn, %error, "cannot release locks early; they stay until their transaction ends");
                }
            });
            futures::future::join_all(unlocks).await;
            drop(unlocking);
        };
        self.coordinator.env.spawn("unlock", base::round_trips::inherit(releasing));
    }
}
