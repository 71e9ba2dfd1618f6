//! Claims ahead: ON CONFLICT claims or locks the keys of many rows in one request, and then handles the rows one by one.
//!
//! The answers are recorded at once, as those of single claims are. [`Transaction::claim`] then finds them here. The
//! request does not wait for a lock, so the rows wait for others in their own order (W3).

use base::Key;
use bytes::Bytes;
use proto::{LockOptions, LockPurpose, LockWait};

use crate::buffer::OwnWrites;
use crate::claim::RowOf;
use crate::error::Error;
use crate::transaction::Transaction;

/// How often the keys are read while the snapshot moves between them and their rows.
const READS_MAX: u32 = 3;

/// The answer for a key.
pub(crate) struct ClaimedKey {
    pub value: Option<Bytes>,
    /// If it has a value: whether that is locked.
    is_locked: bool,
}

/// A request for claims ahead.
struct Claim<'a> {
    keys: &'a [Key],
    /// Positions in `keys`, in key order.
    asked: Vec<usize>,
    lock: LockOptions,
    row_of: RowOf<'a>,
    locks_rows: bool,
}

impl Transaction {
    /// Does what [`Transaction::claim`] would do for each of these keys, unless one would have to wait. Then it returns
    /// `false`, and holds no new lock. With `locks_rows` it also locks the rows of the index entries that it finds.
    ///
    /// # Errors
    /// If a range is unavailable.
    pub async fn claim_ahead(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        row_of: RowOf<'_>,
        locks_rows: bool,
    ) -> Result<bool, Error> {
        self.forget_claims_ahead();
        let mut asked = Vec::with_capacity(keys.len());
        for (position, key) in keys.iter().enumerate() {
            if self.buffer.get(key, self.buffer.read_sequence(OwnWrites::All))?.is_none() {
                asked.push(position);
            }
        }
        asked.sort_unstable_by_key(|position| &keys[*position]);
        asked.dedup_by_key(|position| &keys[*position]);
        if asked.is_empty() {
            return Ok(true);
        }
        let takes = lock.purpose == LockPurpose::ClaimOrLock || self.reserve_claims(asked.len());
        let purpose = if takes { lock.purpose } else { LockPurpose::Await };
        let lock =
            LockOptions { wait: LockWait::NoWait, purpose, number: self.locks.numbering.fresh(), ..lock };
        let (claim, mut locked) = (Claim { keys, asked, lock, row_of, locks_rows }, Vec::new());
        match self.read_claimed(&claim, &mut locked).await {
            Ok(Some(answers)) => {
                self.record_claimed(answers, lock);
                Ok(true)
            }
            // The claim of one of the rows meets the same, and reports it.
            Ok(None) | Err(Error::Locked { .. } | Error::Conflict { .. }) => {
                self.level.has_lost_row = false;
                self.give_up_locks(locked, lock.number).await;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// The answers for the keys and for their rows, all at the present snapshot. Adds the keys that it may lock to `locked`.
    async fn read_claimed(
        &mut self,
        claim: &Claim<'_>,
        locked: &mut Vec<Key>,
    ) -> Result<Option<Vec<(Key, ClaimedKey)>>, Error> {
        let keys: Vec<Key> = claim.asked.iter().map(|position| claim.keys[*position].clone()).collect();
        let purpose = if claim.locks_rows { LockPurpose::ClaimOrLock } else { LockPurpose::Await };
        for _ in 0..READS_MAX {
            let mut answers = self.ask_claimed(keys.clone(), claim.lock, locked).await?;
            let mut rows = Vec::new();
            for (position, (_, claimed)) in claim.asked.iter().zip(&answers) {
                rows.extend(claimed.value.as_ref().and_then(|value| (claim.row_of)(*position, value)));
            }
            if rows.is_empty() {
                return Ok(Some(answers));
            }
            rows.sort_unstable();
            rows.dedup();
            // Writers lock rows, and not their entries.
            let before = self.read_ts();
            let rows = self.ask_claimed(rows, claim.lock.with_purpose(purpose), locked).await?;
            if self.read_ts() == before {
                answers.extend(rows.into_iter().filter(|_| claim.locks_rows));
                return Ok(Some(answers));
            }
        }
        Ok(None)
    }

    async fn ask_claimed(
        &mut self,
        keys: Vec<Key>,
        lock: LockOptions,
        locked: &mut Vec<Key>,
    ) -> Result<Vec<(Key, ClaimedKey)>, Error> {
        if lock.purpose != LockPurpose::Await {
            self.note_locks(keys.clone()).await;
            locked.extend_from_slice(&keys);
        }
        let (values, is_locked) =
            (self.send_claim(&keys, lock).await?, lock.purpose == LockPurpose::ClaimOrLock);
        Ok(keys.into_iter().zip(values).map(|(key, value)| (key, ClaimedKey { value, is_locked })).collect())
    }

    fn record_claimed(&mut self, answers: Vec<(Key, ClaimedKey)>, lock: LockOptions) {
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
