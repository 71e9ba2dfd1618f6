//! Reads that ask only whether a key exists: the targets of foreign keys.
//!
//! Such a read is guarded by [`GuardKind::Present`], at each isolation level. So an update of a referenced row neither
//! moves the snapshot nor conflicts with the commit.

use base::version::Version;
use base::{Key, Span};
use proto::{Guard, GuardKind, LockOptions, LockPurpose};

use crate::buffer::OwnWrites;
use crate::error::Error;
use crate::read::GetOptions;
use crate::read_committed::ReadMode;
use crate::transaction::Transaction;

impl Transaction {
    /// Whether each key exists, with all writes of this transaction. The lock is taken on those that do.
    ///
    /// # Errors
    /// As [`Transaction::get`].
    pub async fn are_present(&mut self, keys: &[Key], lock: Option<LockOptions>) -> Result<Vec<bool>, Error> {
        // A transaction that reads the past takes no locks.
        let lock = lock.filter(|_| !self.fixed);
        let mut stored = Vec::with_capacity(keys.len());
        if !self.fixed && !self.stays && self.coordinator.settings.version.is_active(Version::RELEASE_0_3) {
            for key in keys {
                // A deferred update keeps the stored row, so this is no read of its value (G5).
                if self.deferred.contains(key)
                    || self.buffer.get(key, self.buffer.read_sequence(OwnWrites::All))?.is_none()
                {
                    stored.push(key.clone());
                }
            }
            stored.sort_unstable();
            stored.dedup();
        }
        let present = if stored.is_empty() { stored } else { self.guard_present(stored, lock).await? };
        let mut found: Vec<bool> = keys.iter().map(|key| present.binary_search(key).is_ok()).collect();
        // Whether a key is absent is a read like any other.
        let others: Vec<Key> =
            keys.iter().zip(&found).filter(|(_, is)| !**is).map(|(key, _)| key.clone()).collect();
        if !others.is_empty() {
            let options = GetOptions { lock, own_writes: OwnWrites::All, ..GetOptions::default() };
            self.begin_check()?;
            let values = Box::pin(self.get_with(&others, options)).await;
            self.end_check();
            found.iter_mut().filter(|is| !**is).zip(values?).for_each(|(is, value)| *is = value.is_some());
        }
        Ok(found)
    }

    /// Guards those of the keys that exist both in the snapshot and after the wait for the lock, and returns them.
    async fn guard_present(&mut self, keys: Vec<Key>, lock: Option<LockOptions>) -> Result<Vec<Key>, Error> {
        if lock.is_some() {
            self.note_locks(keys.iter().cloned()).await;
            self.count_locks(keys.len());
        }
        if self.is_relaxed() {
            self.begin_check()?;
        } else {
            self.mode = ReadMode::Pinned;
        }
        let since = self.snapshot()?.read_ts;
        let mut present = self.existing(&keys, lock).await;
        self.end_check();
        if !self.is_relaxed() && lock.is_some() && matches!(present, Err(Error::Conflict { .. })) {
            // A row was deleted above the snapshot.
            self.read_latest(false)?;
            let newest = Box::pin(self.existing(&keys, lock)).await;
            self.end_check();
            self.mode = ReadMode::Pinned;
            present = match newest {
                Ok(newest) if !newest.is_empty() => Box::pin(self.existing(&newest, None)).await,
                other => other,
            };
            self.end_check();
        }
        let present = present?;
        for key in &present {
            self.guard_since(Guard { span: Span::point(key.clone()), since, kind: GuardKind::Present });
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
