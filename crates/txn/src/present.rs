//! Reads that ask only whether a key exists: the targets of foreign keys.
//!
//! Such a read is guarded by [`GuardKind::Present`], at each isolation level. So an update of a referenced row neither
//! moves the snapshot nor conflicts with the commit.

use base::{Key, Span, Timestamp};
use proto::{Guard, GuardKind, LockOptions, LockPurpose};

use crate::buffer::OwnWrites;
use crate::claim::RowOf;
use crate::error::Error;
use crate::read::GetOptions;
use crate::transaction::Transaction;
use crate::view::ReadMode;

base::threshold! {
    /// The referenced rows whose locks a transaction remembers. Further ones are asked for each time.
    PARENTS_MAX: usize = 1024, Count "cache.locked_parents", drawn 1..=4;
}

/// A row is followed through so many new primary keys. After that only its entry is locked.
const MOVES_MAX: usize = 8;

impl Transaction {
    /// Whether each key exists, with all writes of this transaction. The lock is taken on those that do.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn are_present(&mut self, keys: &[Key], lock: Option<LockOptions>) -> Result<Vec<bool>, Error> {
        self.are_present_with(keys, lock, OwnWrites::All).await
    }

    pub(crate) async fn are_present_with(
        &mut self,
        keys: &[Key],
        lock: Option<LockOptions>,
        own_writes: OwnWrites,
    ) -> Result<Vec<bool>, Error> {
        // A transaction that reads the past takes no locks.
        let lock = lock.filter(|_| !self.is_fixed());
        let mut found = Vec::with_capacity(keys.len());
        for key in keys {
            found.push(self.known_presence(key, own_writes)?);
        }
        let unknown = |found: &[Option<bool>]| -> Vec<Key> {
            keys.iter().zip(found).filter(|(_, is)| is.is_none()).map(|(key, _)| key.clone()).collect()
        };
        let mut stored = unknown(&found);
        if !stored.is_empty() && !self.is_fixed() && !self.is_replaying_shown() {
            stored.sort_unstable();
            stored.dedup();
            let present = self.guard_present(stored, lock).await?;
            for (key, is) in keys.iter().zip(&mut found) {
                if present.binary_search(key).is_ok() {
                    *is = Some(true);
                }
            }
        }
        // Whether a key is absent is a read like any other.
        let others = unknown(&found);
        if !others.is_empty() && self.reads_kept_snapshot() {
            // As in PostgreSQL, a row above a kept snapshot cannot be referenced.
            others.into_iter().for_each(|key| self.track(Span::point(key), None));
        } else if !others.is_empty() {
            let options = GetOptions { lock, own_writes, ..GetOptions::default() };
            self.begin_check()?;
            let values = self.get_with(&others, options).await;
            self.end_check();
            let rest = found.iter_mut().filter(|is| is.is_none());
            rest.zip(values?).for_each(|(is, value)| *is = Some(value.is_some()));
        }
        Ok(found.into_iter().map(|is| is == Some(true)).collect())
    }

    /// Locks the rows of those entries of secondary indexes that exist, and follows rows that get other primary keys.
    /// Nothing is recorded as read: the guards of the entries keep the constraint.
    ///
    /// Writers lock a row before its entries. So call this before the entries are locked, or the two could deadlock.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn lock_rows_of(
        &mut self,
        entries: &[Key],
        lock: LockOptions,
        row_of: RowOf<'_>,
    ) -> Result<(), Error> {
        let mut open = Vec::new();
        for (at, entry) in entries.iter().enumerate() {
            if !self.is_fixed() && self.known_presence(entry, OwnWrites::All)?.is_none() {
                open.push(at);
            }
        }
        open.sort_unstable_by_key(|at| &entries[*at]);
        open.dedup_by_key(|at| &entries[*at]);
        for _ in 0..MOVES_MAX {
            if open.is_empty() {
                break;
            }
            if !self.reads_kept_snapshot() {
                self.read_latest(false)?;
            }
            let gone = self.lock_rows_once(entries, &open, lock, row_of).await;
            self.end_check();
            open = gone?;
        }
        Ok(())
    }

    /// Locks the rows of the entries at these positions. Returns the positions of those whose rows have gone meanwhile.
    async fn lock_rows_once(
        &mut self,
        entries: &[Key],
        positions: &[usize],
        lock: LockOptions,
        row_of: RowOf<'_>,
    ) -> Result<Vec<usize>, Error> {
        let seen_ts = self.snapshot()?.read_ts;
        let keys: Vec<Key> = positions.iter().map(|at| entries[*at].clone()).collect();
        let values = self.read_exactly(&keys, None).await?;
        let found = positions.iter().zip(values).filter_map(|(at, value)| Some((row_of(*at, &value?)?, *at)));
        let mut rows: Vec<(Key, usize)> = found.collect();
        rows.sort_unstable();
        let mut keys: Vec<Key> = rows.iter().map(|(row, _)| row.clone()).collect();
        keys.dedup();
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        self.note_locks(keys.iter().cloned()).await;
        self.count_locks(keys.len());
        let locked = self.existing(&keys, Some(lock)).await?;
        rows.retain(|(row, _)| locked.binary_search(row).is_err());
        let (vacated, gone) = rows.into_iter().unzip();
        self.unlock_vacated(vacated, seen_ts, lock).await?;
        Ok(gone)
    }

    /// Whether [`Transaction::are_present`] needs no request for this key.
    pub fn knows_presence(&self, key: &Key) -> bool {
        matches!(self.known_presence(key, OwnWrites::All), Ok(Some(_)))
    }

    /// Whether a key exists, if no request is needed for that. Whoever has written a row has locked or claimed it.
    pub(crate) fn known_presence(&self, key: &Key, own_writes: OwnWrites) -> Result<Option<bool>, Error> {
        // A deferred update keeps the stored row, so this is no read of its value (G5).
        if !self.deferred.contains(key)
            && let Some(value) = self.buffer.get(key, self.buffer.read_sequence(own_writes))?
        {
            return Ok(Some(value.is_some()));
        }
        Ok(self.locks.claims.parents.contains(key).then_some(true))
    }

    /// Records that a key has existed at this timestamp.
    pub(crate) fn note_present(&mut self, key: &Key, since: Timestamp, is_locked: bool) {
        self.guard_since(Guard { span: Span::point(key.clone()), since, kind: GuardKind::Present });
        if is_locked && self.locks.claims.parents.len() < PARENTS_MAX.get() {
            self.locks.claims.parents.insert(key.clone());
        }
    }

    /// Guards those of the keys that exist both in the snapshot and after the wait for the lock, and returns them.
    async fn guard_present(&mut self, keys: Vec<Key>, lock: Option<LockOptions>) -> Result<Vec<Key>, Error> {
        if lock.is_some() {
            self.note_locks(keys.iter().cloned()).await;
            self.count_locks(keys.len());
        }
        if self.rules().checks_latest {
            self.begin_locking_check()?;
        } else {
            self.level.mode = ReadMode::Pinned;
        }
        let since = self.snapshot()?.read_ts;
        let mut present = self.existing(&keys, lock).await;
        self.end_check();
        if !self.rules().checks_latest && lock.is_some() && matches!(present, Err(Error::Conflict { .. })) {
            // A row was deleted above the snapshot.
            self.read_latest(false)?;
            let newest = Box::pin(self.existing(&keys, lock)).await;
            self.end_check();
            self.level.mode = ReadMode::Pinned;
            present = match newest {
                Ok(newest) if !newest.is_empty() => Box::pin(self.existing(&newest, None)).await,
                other => other,
            };
            self.end_check();
        }
        let present = present?;
        for key in &present {
            self.note_present(key, since, lock.is_some());
        }
        Ok(present)
    }

    /// The keys that exist at read_ts. The guard finds a deletion in the uncertainty interval, so the read needs none.
    async fn existing(&mut self, keys: &[Key], lock: Option<LockOptions>) -> Result<Vec<Key>, Error> {
        let lock = lock.map(|lock| lock.with_purpose(LockPurpose::Reference));
        let found = self.read_exactly(keys, lock).await?;
        Ok(keys.iter().zip(found).filter(|(_, value)| value.is_some()).map(|(key, _)| key.clone()).collect())
    }
}
