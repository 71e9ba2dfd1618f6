//! Claims ahead: ON CONFLICT claims or locks the keys of many rows in one [batch](crate::lock_batch), and then handles
//! the rows one by one.
//!
//! The answers are recorded at once, as those of single claims are. [`Transaction::claim`] then finds them here.

use base::Key;
use bytes::Bytes;
use proto::{LockOptions, LockPurpose};

use crate::buffer::OwnWrites;
use crate::error::Error;
use crate::lock_batch::{Answer, LockBatch, WantedLocks, WantedRows};
use crate::transaction::Transaction;

/// How often the keys are read while the snapshot moves between them and their rows.
const READS_MAX: u32 = 3;

impl Transaction {
    /// Does what [`Transaction::claim`] would do for each of these keys, unless one would have to wait. Then it returns
    /// `false`, and holds no new lock.
    ///
    /// # Errors
    /// If a range is unavailable.
    pub async fn claim_ahead(&mut self, wanted: &WantedLocks) -> Result<bool, Error> {
        self.forget_claims_ahead();
        let keys = self.unwritten(&wanted.keys, OwnWrites::All)?;
        if keys.is_empty() {
            return Ok(true);
        }
        let lock = wanted.lock.with_purpose(self.reserve_for(wanted.lock.purpose, keys.len()));
        let mut batch = self.begin_lock_batch();
        match self.read_claimed(&mut batch, &keys, lock, wanted.rows.as_ref()).await {
            Ok(Some(answers)) => {
                self.record_claimed(answers, lock);
                Ok(true)
            }
            // The claim of one of the rows meets the same, and reports it.
            Ok(None) | Err(Error::Locked { .. } | Error::Conflict { .. }) => {
                self.abandon_locks(batch).await;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// The answers for the keys and for their locked rows, all at the present snapshot.
    async fn read_claimed(
        &mut self,
        batch: &mut LockBatch,
        keys: &[Key],
        lock: LockOptions,
        rows: Option<&WantedRows>,
    ) -> Result<Option<Vec<(Key, Answer)>>, Error> {
        for _ in 0..READS_MAX {
            let mut answers = self.send_locks(batch, keys, lock).await?;
            let read_ts = self.read_ts();
            if let Some(rows) = rows {
                let row_keys = rows.keys(&answers);
                let of_rows = self.send_locks(batch, &row_keys, rows.lock).await?;
                answers.extend(of_rows.into_iter().filter(|(_, row)| row.is_locked));
            }
            if self.read_ts() == read_ts {
                return Ok(Some(answers));
            }
        }
        Ok(None)
    }

    fn record_claimed(&mut self, answers: Vec<(Key, Answer)>, lock: LockOptions) {
        base::sometimes!("an upsert claimed the keys of several rows at once");
        let mut absent = Vec::new();
        for (key, claimed) in answers {
            match claimed.value {
                None => absent.push(key.clone()),
                Some(_) if claimed.is_locked => self.track_locked(&key, lock.strength),
                // Under READ COMMITTED no write depends on such a key.
                Some(_) if !self.validates_statement() => {}
                Some(_) => self.note_duplicate(&key),
            }
            self.locks.claims.ahead.insert(key, claimed);
        }
        self.add_claimed(&absent, &(0..absent.len()).collect::<Vec<usize>>());
    }

    /// The value of a key that was claimed ahead, if that has done all that this claim would do.
    pub(crate) fn claimed_ahead(&self, key: &Key, locks_rows: bool) -> Option<&Option<Bytes>> {
        let claimed = self.locks.claims.ahead.get(key)?;
        (claimed.value.is_none() || claimed.is_locked || !locks_rows).then_some(&claimed.value)
    }

    /// Whether each key is written or was claimed ahead, so that a claim with this purpose sends nothing.
    pub fn has_claimed(&self, keys: &[Key], purpose: LockPurpose) -> bool {
        let is_written = |key: &Key| {
            !self.deferred.contains(key)
                && matches!(self.buffer.get(key, self.buffer.read_sequence(OwnWrites::All)), Ok(Some(_)))
        };
        let is_ahead = |key: &Key| self.claimed_ahead(key, purpose == LockPurpose::ClaimOrLock).is_some();
        keys.iter().all(|key| is_ahead(key) || is_written(key))
    }

    /// Call this after the rows of [`Transaction::claim_ahead`]. A duplicate that is not locked may go at any time.
    pub fn forget_claims_ahead(&mut self) {
        self.locks.claims.ahead.clear();
    }
}
