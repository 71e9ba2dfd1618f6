//! [`LockBatch`]: locks for many keys that are requested without waiting, and freed together if one is refused (W3 in
//! docs/internals/lock-batches.md).
//!
//! ```text
//!   begin ──► send ──► send for the rows of index entries ──┬─ all granted ──► the caller records the answers
//!                                                           └─ else ─────────► abandon
//! ```
//! Its callers differ in when an answer counts as read: at once for [ON CONFLICT](crate::claim_ahead), if all are as
//! expected for [postponed checks](crate::key_checks), and when a statement uses it for
//! [guessed keys](crate::locks_ahead).

use base::Key;
use bytes::Bytes;
use proto::{LockNumbers, LockOptions, LockPurpose, LockWait};

use crate::error::Error;
use crate::transaction::Transaction;

/// Keys that are to get the same lock in a batch.
pub struct WantedLocks {
    /// That of the statement which will use them. It may be a claim.
    pub lock: LockOptions,
    /// They ascend.
    pub keys: Vec<Key>,
    /// Set if some are entries of secondary indexes.
    pub rows: Option<WantedRows>,
}

/// The rows of the index entries that a batch finds. It asks for them too, because writers lock rows and not entries.
pub struct WantedRows {
    /// Their lock.
    pub lock: LockOptions,
    /// For a key and its value: the key of its row, if it is an entry.
    pub row_of: Box<dyn Fn(&Key, &Bytes) -> Option<Key> + Send + Sync>,
}

impl WantedLocks {
    /// For primary keys.
    pub fn of_rows(lock: LockOptions, keys: Vec<Key>) -> WantedLocks {
        WantedLocks { lock, keys, rows: None }
    }
}

impl WantedRows {
    /// Their keys, ascending.
    pub(crate) fn keys(&self, entries: &[(Key, Answer)]) -> Vec<Key> {
        ascending(entries.iter().filter_map(|(key, answer)| (self.row_of)(key, answer.value.as_ref()?)))
    }
}

/// Lock requests with a number of their own, by which the leaseholders can free them.
pub(crate) struct LockBatch {
    pub number: u64,
    /// The keys that may have got a lock.
    keys: Vec<Key>,
}

/// What a batch has found for a key.
pub(crate) struct Answer {
    pub value: Option<Bytes>,
    pub is_locked: bool,
}

impl Transaction {
    pub(crate) fn begin_lock_batch(&mut self) -> LockBatch {
        LockBatch { number: self.locks.numbering.fresh(), keys: Vec::new() }
    }

    /// Locks and reads these keys. The answers are in the same order, and are not recorded as read.
    ///
    /// # Errors
    /// As [`Transaction::get`] with NOWAIT. Some of the keys may be locked then.
    pub(crate) async fn send_locks(
        &mut self,
        batch: &mut LockBatch,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Vec<(Key, Answer)>, Error> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let lock = self.add_locks(batch, keys, lock).await;
        // A row that has changed fails only the statement that asks for it alone (SI2).
        let values = self.send_claim(keys, lock).await.inspect_err(|_| self.level.has_lost_row = false)?;
        let answers = values.into_iter().map(|value| {
            let is_locked = match lock.purpose {
                LockPurpose::Await => false,
                LockPurpose::Claim => value.is_none(),
                LockPurpose::ClaimOrLock => true,
                _ => value.is_some(),
            };
            Answer { value, is_locked }
        });
        Ok(keys.iter().cloned().zip(answers).collect())
    }

    /// Call this before a request of the batch for these keys. Returns the options for that request.
    pub(crate) async fn add_locks(
        &mut self,
        batch: &mut LockBatch,
        keys: &[Key],
        lock: LockOptions,
    ) -> LockOptions {
        if lock.purpose != LockPurpose::Await {
            self.note_batch_keys(batch, keys).await;
        }
        LockOptions { wait: LockWait::NoWait, number: batch.number, ..lock }
    }

    /// The ranges of these keys are told when the batch is abandoned, and when the transaction ends.
    pub(crate) async fn note_batch_keys(&mut self, batch: &mut LockBatch, keys: &[Key]) {
        self.note_locks(keys.iter().cloned()).await;
        batch.keys.extend_from_slice(keys);
    }

    /// Frees all locks of the batch.
    pub(crate) async fn abandon_locks(&mut self, batch: LockBatch) {
        self.free_number(batch.keys, batch.number).await;
    }

    /// Frees the locks with this number in the ranges of these keys. It waits for that, because the next request may
    /// wait for a transaction that needs them.
    pub(crate) async fn free_number(&mut self, keys: Vec<Key>, number: u64) {
        if !keys.is_empty() {
            self.unlock_numbers(keys, LockNumbers::of(number));
            self.coordinator.unlocked(self.txn.id).await;
        }
    }
}

/// These keys in order, each once.
pub(crate) fn ascending(keys: impl Iterator<Item = Key>) -> Vec<Key> {
    let mut keys: Vec<Key> = keys.collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}
