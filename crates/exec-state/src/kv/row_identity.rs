//! What has become of a row for which a READ COMMITTED statement has waited (RC2a).
//!
//! The versions of a key do not tell that. A tombstone is a deletion, or an UPDATE of the primary key. A new value is
//! an UPDATE, or a DELETE and an INSERT in one transaction. So writers of all levels mark the rarer case of each:
//!
//! ```text
//!   the writer                        leaves                                        the waiter
//!   deletes the row                   a tombstone                                   skips it
//!   gives it another key              a tombstone, and one at `keys::moved_row`     runs again, to find it
//!   updates it                        a value                                       uses that value
//!   deletes it and inserts its key    a value with the mark "reinserted"            skips it
//! ```

use base::Key;
use base::version::Version;
use bytes::Bytes;
use catalog::{is_reinserted, keys};
use datum::Result;
use proto::LockOptions;

use super::after_wait;
use crate::key_columns::have_same_keys;
use crate::state::Tx;

base::threshold! {
    /// A transaction that changes the primary keys of more rows leaves one note for all further rows of a table.
    MOVE_NOTES_MAX: usize = 1_000, Count "contention.moved_rows", drawn 1..=8;
}

impl Tx {
    /// Notes that the row with this key gets another primary key, or goes to another partition.
    ///
    /// The note has no value, and older nodes never look at its key. It is written at each cluster version, because
    /// the version may rise before this transaction commits.
    pub fn note_moved(&mut self, key: &Key) -> Result<()> {
        self.writes.moved_rows += 1;
        let note = if self.writes.moved_rows <= MOVE_NOTES_MAX.get() {
            keys::moved_row(key)
        } else {
            keys::moved_rows(key)
        };
        Ok(self.txn.delete(note)?)
    }

    /// After [`Tx::note_moved`]: tells change streams which key a row in shards has got, so that they send one update.
    pub fn note_relocated(&mut self, from: &Key, to: &Key) -> Result<()> {
        let Some(note) = catalog::streams::notes::relocation(self.writes.moved_rows, from, to) else {
            return Ok(());
        };
        Ok(self.txn.delete(note)?)
    }

    /// Whether a new row with this key needs the mark "reinserted".
    pub fn reinserts(&mut self, key: &Key) -> Result<bool> {
        if !self.writes.has_deleted || !self.all_nodes_mark_rows() {
            return Ok(false);
        }
        Ok(self.txn.has_deleted(key)?)
    }

    /// Whether one of these rows, which are gone since the statement's snapshot, may still exist under another key.
    pub async fn may_have_moved(&mut self, gone: &[Key]) -> Result<bool> {
        if gone.is_empty() || !self.all_nodes_mark_rows() {
            return Ok(!gone.is_empty());
        }
        let mut notes: Vec<Key> =
            gone.iter().flat_map(|key| [keys::moved_row(key), keys::moved_rows(key)]).collect();
        notes.sort_unstable();
        notes.dedup();
        let read_ts = self.read_ts();
        Ok(self.txn.is_any_written_above(&notes, read_ts).await?)
    }

    /// Locks rows by key, and reads their newest versions. It leaves out rows that are newer than the statement.
    /// `is_part`: the statement names further keys, to which one of these rows may have moved.
    pub async fn lock_newest(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        is_part: bool,
    ) -> Result<Vec<Option<Bytes>>> {
        self.before_lock().await?;
        self.wait_for_last_txn(lock).await;
        if self.txn.keeps_snapshot() {
            return self.lock_in_kept_snapshot(keys, lock).await;
        }
        let unchanged = self.txn.lock_in_snapshot(keys, lock).await;
        match after_wait(unchanged, Some(lock))? {
            Some(values) => Ok(values),
            None => {
                let locking: proto::BoxFuture<'_, _> = Box::pin(self.lock_changed(keys, lock, is_part));
                locking.await
            }
        }
    }

    /// Locks rows that the statement has read. Returns those that have changed since its snapshot, with their newest
    /// values. A row that is gone has none.
    pub async fn lock_and_compare(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Vec<(Key, Option<Bytes>)>> {
        self.before_lock().await?;
        self.wait_for_last_txn(lock).await;
        if self.txn.keeps_snapshot() {
            return self.lock_in_kept_snapshot(keys, lock).await.map(|_| Vec::new());
        }
        let changed = self.txn.lock_and_compare(keys, lock).await;
        let changed = after_wait(changed, Some(lock))?;
        Ok(changed
            .into_iter()
            .map(|(key, value)| (key, value.filter(|value| !is_reinserted(value))))
            .collect())
    }

    /// See [`txn::Transaction::lock_in_kept_snapshot`].
    fn lock_in_kept_snapshot<'a>(
        &'a mut self,
        keys: &'a [Key],
        lock: LockOptions,
    ) -> proto::BoxFuture<'a, Result<Vec<Option<Bytes>>>> {
        Box::pin(async move {
            let catalog = self.catalog.clone();
            let keeps_keys = |key: &Key, seen: &Bytes, newest: &Bytes| {
                !is_reinserted(newest) && have_same_keys(&catalog, key, [seen, newest])
            };
            after_wait(self.txn.lock_in_kept_snapshot(keys, lock, &keeps_keys).await, Some(lock))
        })
    }

    async fn lock_changed(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        is_part: bool,
    ) -> Result<Vec<Option<Bytes>>> {
        let newest = self.txn.lock_latest(keys, lock).await;
        let mut newest = after_wait(newest, Some(lock))?;
        // A single key was waited for only if the snapshot has its row. So a hot row needs no further read.
        if !is_part && matches!(newest.as_slice(), [only] if !only.as_deref().is_some_and(is_reinserted)) {
            return Ok(newest);
        }
        let stored = self.txn.read_exactly(keys, None).await?;
        let doubtful: Vec<usize> =
            (0..keys.len()).filter(|at| !is_same_row(&stored[*at], &newest[*at])).collect();
        // This read also has own writes, and commits from before the statement that lie above its snapshot (RC1).
        let doubtful_keys: Vec<Key> = doubtful.iter().map(|at| keys[*at].clone()).collect();
        let seen = self.get(&doubtful_keys, txn::Read::Query).await?;
        let mut gone = Vec::new();
        let mut newcomer = None;
        for (at, seen) in doubtful.into_iter().zip(seen) {
            if !is_same_row(&seen, &newest[at]) {
                gone.extend(seen.map(|_| keys[at].clone()));
                newcomer = newest[at].take().map(|_| at).or(newcomer);
            }
        }
        // A row may have moved from one of the keys to another.
        if let Some(at) = newcomer.or(is_part.then_some(0))
            && self.may_have_moved(&gone).await?
        {
            return Err(self.conflict_at(keys[at].clone()).into());
        }
        Ok(newest)
    }

    /// Whether [`Tx::may_have_moved`] can tell a deleted row from a moved one.
    pub fn all_nodes_mark_rows(&self) -> bool {
        self.txn.coordinator().settings().version.is_active(Version::RELEASE_0_4)
    }
}

/// Whether two values of a key are versions of one row, or are both absent.
fn is_same_row(seen: &Option<Bytes>, newest: &Option<Bytes>) -> bool {
    seen == newest || seen.is_some() && newest.as_deref().is_some_and(|value| !is_reinserted(value))
}
