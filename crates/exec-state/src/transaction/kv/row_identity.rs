//! What has become of a row for which a READ COMMITTED statement has waited (RC2a).
//!
//! The versions of a key do not tell that. A tombstone is a deletion, or an UPDATE of the primary key. A new value is
//! an UPDATE, or a DELETE and an INSERT in one transaction. So writers of all levels mark the rarer case of each:
//!
//! ```text
//!   the writer                           leaves                                the waiter
//!   deletes the row                      a tombstone                           skips it
//!   gives it another key                 a tombstone, and a note               follows the note
//!   updates it                           a value                               uses that value
//!   frees the key, and fills it again    a value with the mark "reinserted"    acts as for a tombstone
//! ```
//! The waiter looks at all versions since its snapshot, because several transactions may have had their turn.

use base::map::{HashMap, HashSet};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::{is_reinserted, keys};
use datum::Result;
use proto::{BoxFuture, ExportedVersion, LockOptions};

use super::move_notes::{Arrival, Fate, Note, fate};
use crate::basics::error::after_wait;
use crate::basics::key_columns::have_same_keys;
use crate::transaction::Tx;

/// A row on its way to another key.
pub struct Move {
    from: Key,
    to: Key,
    is_original: bool,
    step: u64,
}

/// A locked row that has changed since the statement's snapshot.
pub struct ChangedRow {
    /// Its key in the snapshot.
    pub key: Key,
    /// Its key and value now, where it is locked too. `None` if it is deleted.
    pub newest: Option<(Key, Bytes)>,
}

/// The rows that have changed among some locked ones, each once and in their order.
#[derive(Default)]
pub struct ChangedRows {
    pub rows: Vec<ChangedRow>,
    /// Set if one of the deleted rows may have moved below cluster version 8. Only a new snapshot finds it.
    pub untraced: Option<Key>,
}

/// How far a changed row has been followed.
struct Trail {
    /// Its position in [`ChangedRows::rows`].
    row: usize,
    key: Key,
    arrival: Option<Arrival>,
    /// The newest value of that key, once it is locked.
    locked: Option<Option<Bytes>>,
}

impl Tx {
    /// Before a row gets another primary key, or goes to another partition.
    pub fn begin_move(&mut self, from: &Key, to: &Key) -> Result<Move> {
        self.writes.moved_rows += 1;
        let step = self.writes.count;
        Ok(Move { from: from.clone(), to: to.clone(), is_original: !self.has_reinserted(from)?, step })
    }

    /// After the row was written under its new key.
    pub fn end_move(&mut self, Move { from, to, is_original, step }: Move) -> Result<()> {
        let note = Note::Left { is_original, to, arrival: self.writes.count };
        Ok(self.txn.delete(note.key(&from, step))?)
    }

    /// After [`Tx::begin_move`]: tells change streams which key a row in shards has got, so that they send one update.
    pub fn note_relocated(&mut self, from: &Key, to: &Key) -> Result<()> {
        let Some(note) = catalog::streams::notes::relocation(self.writes.moved_rows, from, to) else {
            return Ok(());
        };
        Ok(self.txn.delete(note)?)
    }

    /// Before a row is written under a key that it did not have. Returns whether it needs the mark "reinserted".
    pub fn reinserts(&mut self, key: &Key) -> Result<bool> {
        if !self.writes.has_deleted || !self.txn.has_deleted(key)? {
            return Ok(false);
        }
        self.writes.has_reinserted = true;
        if self.writes.moved_rows > 0 || self.writes.has_cursor {
            // The deleted row may be one that has moved here, or one that a cursor is on.
            self.txn.delete(Note::Replaced.key(key, self.writes.count))?;
        }
        Ok(true)
    }

    /// Whether this transaction has given the mark to the row with this key. Its own updates keep the mark.
    pub fn has_reinserted(&self, key: &Key) -> Result<bool> {
        Ok(self.writes.has_reinserted
            && self.txn.own_write(key)?.flatten().is_some_and(|value| is_reinserted(&value)))
    }

    /// Whether one of these rows, which are gone since the statement's snapshot, may have moved without a [`Note`].
    /// A transaction of 0.5.0 that began below cluster version 8 marks its moves so, and may commit at version 8.
    async fn may_have_moved(&mut self, gone: &[Key]) -> Result<bool> {
        if gone.is_empty() {
            return Ok(false);
        }
        let mut notes: Vec<Key> =
            gone.iter().flat_map(|key| [keys::moved_row(key), keys::moved_rows(key)]).collect();
        notes.sort_unstable();
        notes.dedup();
        let read_ts = self.read_ts();
        Ok(self.txn.is_any_written_above(&notes, read_ts).await?)
    }

    /// Locks rows by key, and reads their newest versions. It leaves out rows that are newer than the statement.
    /// `is_part`: the statement names further keys, to which one of these rows may have moved. Rows that have moved are
    /// added to `moved` instead.
    pub async fn lock_newest(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        is_part: bool,
        moved: &mut Vec<(Key, Bytes)>,
    ) -> Result<Vec<Option<Bytes>>> {
        if let Some(values) = self.locked_ahead(keys, lock)? {
            return Ok(values);
        }
        self.before_lock().await?;
        self.wait_for_last_txn(lock).await;
        if self.txn.keeps_snapshot() {
            return self.lock_in_kept_snapshot(keys, lock).await;
        }
        let unchanged = self.txn.lock_in_snapshot(keys, lock).await;
        match after_wait(unchanged, Some(lock))? {
            Some(values) => Ok(values),
            None => {
                let locking: BoxFuture<'_, _> = Box::pin(self.lock_changed(keys, lock, is_part, moved));
                locking.await
            }
        }
    }

    /// Locks rows that the statement has read. Returns those that have changed since its snapshot.
    pub async fn lock_and_compare(&mut self, keys: &[Key], lock: LockOptions) -> Result<ChangedRows> {
        self.before_lock().await?;
        self.wait_for_last_txn(lock).await;
        if self.txn.keeps_snapshot() {
            return self.lock_in_kept_snapshot(keys, lock).await.map(|_| ChangedRows::default());
        }
        let changed = after_wait(self.txn.lock_and_compare(keys, lock).await, Some(lock))?;
        if changed.is_empty() {
            return Ok(ChangedRows::default());
        }
        let vacated =
            changed.iter().filter(|(_, value)| value.is_none()).map(|(key, _)| key.clone()).collect();
        let seen_ts = self.read_ts();
        let following: BoxFuture<'_, _> = Box::pin(self.follow_rows(changed, (vacated, seen_ts), lock));
        following.await
    }

    /// See [`txn::Transaction::lock_in_kept_snapshot`].
    fn lock_in_kept_snapshot<'a>(
        &'a mut self,
        keys: &'a [Key],
        lock: LockOptions,
    ) -> BoxFuture<'a, Result<Vec<Option<Bytes>>>> {
        Box::pin(async move {
            let keeps_keys = self.keeps_keys();
            after_wait(self.txn.lock_in_kept_snapshot(keys, lock, &keeps_keys).await, Some(lock))
        })
    }

    /// See [`txn::Transaction::require_same_keys`].
    pub async fn require_same_keys(&mut self, rows: &[Key]) -> Result<()> {
        let keeps_keys = self.keeps_keys();
        Ok(self.txn.require_same_keys(rows, &keeps_keys).await?)
    }

    fn keeps_keys(&self) -> impl Fn(&Key, &Bytes, &Bytes) -> bool + Sync + use<> {
        let catalog = self.catalog.clone();
        move |key, seen, newest| !is_reinserted(newest) && have_same_keys(&catalog, key, [seen, newest])
    }

    async fn lock_changed(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        is_part: bool,
        moved: &mut Vec<(Key, Bytes)>,
    ) -> Result<Vec<Option<Bytes>>> {
        let seen_ts = self.read_ts();
        let newest = self.txn.lock_latest(keys, lock).await;
        let mut newest = after_wait(newest, Some(lock))?;
        // A single key was waited for only if the snapshot has its row. So a hot row needs no further read.
        if !is_part && matches!(newest.as_slice(), [Some(only)] if !is_reinserted(only)) {
            return Ok(newest);
        }
        let mut stored = self.txn.read_exactly(keys, None).await?;
        let vacated = (0..keys.len()).filter(|at| stored[*at].is_some() && newest[*at].is_none());
        let vacated = vacated.map(|at| keys[at].clone()).collect();
        let doubtful: Vec<usize> =
            (0..keys.len()).filter(|at| !is_same_row(&stored[*at], &newest[*at])).collect();
        // This read also has own writes, and commits from before the statement that lie above its snapshot (RC1).
        let doubtful_keys: Vec<Key> = doubtful.iter().map(|at| keys[*at].clone()).collect();
        let seen = self.get(&doubtful_keys, txn::Read::Query).await?;
        doubtful.into_iter().zip(seen).for_each(|(at, seen)| stored[at] = seen);
        let changed = (0..keys.len()).filter(|at| stored[*at].is_some() && stored[*at] != newest[*at]);
        let changed = changed.map(|at| (keys[at].clone(), newest[at].clone())).collect();
        let ChangedRows { rows, untraced } = self.follow_rows(changed, (vacated, seen_ts), lock).await?;
        let mut rows: HashMap<Key, _> = rows.into_iter().map(|row| (row.key, row.newest)).collect();
        let mut has_newcomer = false;
        for ((key, seen), value) in keys.iter().zip(stored).zip(&mut newest) {
            match rows.remove(key) {
                None if seen.is_some() => {}
                Some(Some((now, newest))) if now == *key => *value = Some(newest),
                elsewhere => {
                    has_newcomer |= value.take().is_some();
                    moved.extend(elsewhere.flatten());
                }
            }
        }
        match untraced {
            // A row may have moved from one of the keys to another.
            Some(key) if has_newcomer || is_part => Err(self.conflict_at(key).into()),
            _ => Ok(newest),
        }
    }

    /// Finds and locks the rows that had these keys in the snapshot. The keys are locked, and have these values now.
    ///
    /// Then it frees the keys that have lost their rows since `seen_ts`, so that the next waiter does not wait for this
    /// whole transaction. Until then their locks keep other rows from taking them (RC2a).
    async fn follow_rows(
        &mut self,
        changed: Vec<(Key, Option<Bytes>)>,
        (vacated, seen_ts): (Vec<Key>, Timestamp),
        lock: LockOptions,
    ) -> Result<ChangedRows> {
        let (mut rows, mut trails, mut known) = (Vec::new(), Vec::new(), HashSet::default());
        for (key, value) in changed {
            if known.insert(key.clone()) {
                trails.push(Trail { row: rows.len(), key: key.clone(), arrival: None, locked: Some(value) });
                rows.push(ChangedRow { key, newest: None });
            }
        }
        let mut gone = Vec::new();
        while !trails.is_empty() {
            let fates = self.fates(&trails).await?;
            let mut unlocked = Vec::new();
            for (trail, fate) in std::mem::take(&mut trails).into_iter().zip(fates) {
                match (fate, trail.locked.clone()) {
                    (Fate::Stayed, Some(Some(value))) => rows[trail.row].newest = Some((trail.key, value)),
                    (Fate::Stayed, None) => unlocked.push(trail),
                    (Fate::Stayed | Fate::Deleted, _) => gone.push(trail.key),
                    (Fate::Moved(key, arrival), _) => {
                        base::sometimes!("a row was followed to another key under READ COMMITTED");
                        trails.push(Trail { row: trail.row, key, arrival: Some(arrival), locked: None });
                    }
                }
            }
            if !unlocked.is_empty() {
                // They can move on until they are locked, so the next round looks again.
                let keys: Vec<Key> = unlocked.iter().map(|trail| trail.key.clone()).collect();
                let values = after_wait(self.txn.lock_latest(&keys, lock).await, Some(lock))?;
                let locked = unlocked.into_iter().zip(values);
                trails.extend(locked.map(|(trail, value)| Trail { locked: Some(value), ..trail }));
            }
        }
        let is_untraced = self.may_have_moved(&gone).await?;
        self.txn.unlock_vacated(vacated, seen_ts, lock).await?;
        Ok(ChangedRows { rows, untraced: gone.pop().filter(|_| is_untraced) })
    }

    /// What has become of each row at the key where it was seen last.
    async fn fates(&mut self, trails: &[Trail]) -> Result<Vec<Fate>> {
        let mut rows: Vec<Key> = trails.iter().map(|trail| trail.key.clone()).collect();
        rows.sort_unstable();
        rows.dedup();
        let is_end = |version: &ExportedVersion| version.value.as_deref().is_none_or(is_reinserted);
        let ends = self.txn.versions_since_snapshot(&rows, |row| Span::point(row.clone()), is_end).await?;
        let reached: HashSet<&Key> =
            trails.iter().filter(|it| it.arrival.is_some()).map(|it| &it.key).collect();
        rows.retain(|row| reached.contains(row) || ends.binary_search_by(|end| end.key.cmp(row)).is_ok());
        let notes =
            self.txn.versions_since_snapshot(&rows, |row| Span::prefix(keys::moved_row(row)), |_| true);
        let notes = notes.await?;
        Ok(trails.iter().map(|trail| fate(&trail.key, trail.arrival, &ends, &notes)).collect())
    }
}

/// Whether two values of a key look like versions of one row, or are both absent.
fn is_same_row(seen: &Option<Bytes>, newest: &Option<Bytes>) -> bool {
    seen == newest || seen.is_some() && newest.as_deref().is_some_and(|value| !is_reinserted(value))
}
