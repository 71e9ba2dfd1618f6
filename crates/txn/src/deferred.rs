//! Deferred updates: changes of a row that the leaseholder computes at the commit, from the newest version. They take no
//! lock, and the row is not in the read set. docs/internals/counters.md has the invariants G4 to G6.
//!
//! ```text
//!   UPDATE ── tried on the row now ───► a provisional value in the write buffer, and the update in `Deferred`
//!      ├─ COMMIT ───────────► the update travels with the command, and the provisional value is ignored      (G4)
//!      └─ a read of the row ► settle: lock, read the newest version, compute the values in the buffer again  (G5)
//! ```
//! The provisional value makes the row count as written. No read may return it: whatever takes a value from the write
//! buffer calls [`Transaction::settle_keys`] or [`Transaction::settle_span`] first.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::{BoxFuture, DeferredUpdate, LockOptions, LockStrength, LockWait};
use sql_eval::RowUpdate;

use crate::ahead::end_of_dry_run;
use crate::buffer::{self, OwnWrites, Savepoint, Sequence};
use crate::error::Error;
use crate::planted::{self, Bug};
use crate::transaction::Transaction;

/// The cost of an update beside its row.
const UPDATE_BYTES: usize = 1 << 10;
/// No rollback to a savepoint frees a lock with this number. The updates that it serves may be older than the savepoint.
const LASTING_NUMBER: u64 = u64::MAX;

base::threshold! {
    /// The size of the rows whose updates a transaction defers to its commit. The leaseholder evaluates them all in
    /// one step.
    BYTES_MAX: usize = 1 << 20, Bytes "contention.deferred_update_bytes", drawn (2 << 10)..=(16 << 10);
}

/// The deferred updates of a transaction.
#[derive(Default)]
pub(crate) struct Deferred {
    rows: BTreeMap<Key, DeferredRow>,
    /// The cost of all updates so far.
    bytes: usize,
    /// The commit locks the rows, and sends their values.
    pub must_settle: bool,
    /// An update does not hold on the newest version of its row.
    is_refused: bool,
}

struct DeferredRow {
    /// In their order, each with the number of its write.
    updates: Vec<(Sequence, Arc<RowUpdate>)>,
    /// How many of them count. The others were rolled back, but the client has seen that they held.
    live: usize,
    /// The provisional values come from the version at this timestamp, or from a later one.
    read_ts: Timestamp,
    /// How long the last statement would have waited for the lock.
    wait: LockWait,
}

impl DeferredRow {
    fn has_undone(&self) -> bool {
        self.live < self.updates.len()
    }

    /// Whether a read that sees the writes up to this number must settle the row.
    fn concerns(&self, upto: Sequence) -> bool {
        self.has_undone() || self.updates.first().is_some_and(|(sequence, _)| *sequence <= upto)
    }

    /// The transaction's versions of the row if it starts from this value; `None` if an update does not hold.
    fn versions(&self, key: &Key, mut value: Bytes) -> Option<Vec<buffer::Version>> {
        let mut versions = Vec::with_capacity(self.updates.len());
        for (seq, update) in &self.updates {
            value = applied(update, key, &value)?;
            versions.push(buffer::Version { seq: *seq, value: Some(value.clone()) });
        }
        versions.truncate(self.live);
        Some(versions)
    }
}

/// The row after the update; `None` if the update leaves it out or fails.
fn applied(update: &RowUpdate, key: &Key, row: &[u8]) -> Option<Bytes> {
    update.apply(key.as_bytes(), Some(row)).ok()?.write.flatten().map(Bytes::from)
}

impl Deferred {
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn contains(&self, key: &Key) -> bool {
        self.rows.contains_key(key)
    }

    /// The keys of the rows, in their order.
    pub fn keys(&self) -> Vec<Key> {
        self.rows.keys().cloned().collect()
    }

    /// The updates that the commit sends.
    pub fn updates(&self) -> Vec<DeferredUpdate> {
        let mut all = Vec::with_capacity(self.rows.len());
        for (key, row) in &self.rows {
            let live = row.updates.iter().take(row.live);
            all.extend(live.map(|(_, update)| DeferredUpdate { key: key.clone(), update: update.clone() }));
        }
        all
    }

    fn keys_where(&self, is_wanted: impl Fn(&Key, &DeferredRow) -> bool) -> Vec<Key> {
        self.rows.iter().filter(|(key, row)| is_wanted(key, row)).map(|(key, _)| key.clone()).collect()
    }
}

impl Transaction {
    /// Updates these distinct rows at the commit. `update` neither inserts nor deletes. `wait` applies if the rows must be
    /// locked after all.
    ///
    /// Returns `false`, and does nothing, unless the update holds for each row now and deferring it can avoid conflicts.
    /// The caller then locks and changes the rows itself.
    ///
    /// # Errors
    /// As [`Transaction::get`] and [`Transaction::put`].
    pub async fn defer_update(
        &mut self,
        keys: &[Key],
        update: &Arc<RowUpdate>,
        wait: LockWait,
    ) -> Result<bool, Error> {
        let fits = self.deferred.bytes + keys.len() * UPDATE_BYTES <= BYTES_MAX.get();
        if self.read_only || self.is_replaying_shown() || self.keeps_snapshot() || !fits {
            return Ok(false);
        }
        let sequence = self.buffer.read_sequence(OwnWrites::All);
        let (mut provisional, mut unknown) = (Vec::with_capacity(keys.len()), Vec::new());
        for key in keys {
            let is_read = self.rules().validates_reads && self.reads.contains(key);
            match (self.deferred.rows.get(key), self.buffer.get(key, sequence)?) {
                (Some(row), Some(Some(value))) if !row.has_undone() => provisional.push(Some(value)),
                (None, None) if !is_read => {
                    provisional.push(None);
                    unknown.push(key.clone());
                }
                // The transaction depends on the whole row. A lock keeps others from failing it.
                _ => return Ok(false),
            }
        }
        let stored = if unknown.is_empty() { Vec::new() } else { self.read_for_trial(&unknown).await? };
        let (mut stored, mut values) = (stored.into_iter(), Vec::with_capacity(keys.len()));
        for (key, own) in keys.iter().zip(provisional) {
            let row = own.or_else(|| stored.next().flatten());
            let Some(value) = row.and_then(|row| applied(update, key, &row)) else { return Ok(false) };
            values.push(value);
        }
        let bytes =
            self.deferred.bytes + values.iter().map(|value| value.len() + UPDATE_BYTES).sum::<usize>();
        if bytes > BYTES_MAX.get() {
            return Ok(false);
        }
        self.deferred.bytes = bytes;
        let read_ts = self.snapshot()?.read_ts;
        for (key, value) in keys.iter().zip(values) {
            let new = DeferredRow { updates: Vec::new(), live: 0, read_ts, wait };
            let row = self.deferred.rows.entry(key.clone()).or_insert(new);
            row.updates.push((sequence, update.clone()));
            (row.live, row.wait) = (row.updates.len(), wait);
            self.footprint.note(key);
            self.buffer.put(key.clone(), Some(value))?;
            self.coordinator.metrics.deferred_updates.inc();
        }
        Ok(true)
    }

    /// The rows as they are now. In an older snapshot an update could hold that its commit is sure to refuse. The commit
    /// finds what an uncertainty interval would, and a caller of [`Transaction::defer_update`] that gets `false` reads again.
    async fn read_for_trial(&mut self, keys: &[Key]) -> Result<Vec<Option<Bytes>>, Error> {
        // Under READ COMMITTED the statement has just taken its snapshot.
        if self.rules().moves_snapshot() {
            self.read_latest(false)?;
        }
        let stored = self.read_exactly(keys, None).await;
        self.end_check();
        stored
    }

    /// Whether a deferred update has failed on the newest version of its row. A new snapshot does not settle that
    /// conflict: the statement of the update must run again.
    pub fn has_refused_update(&self) -> bool {
        self.deferred.is_refused
    }

    /// Before a read of these keys that sees the writes up to this number (G5).
    pub(crate) fn settle_keys(&mut self, keys: &[Key], upto: Sequence) -> BoxFuture<'_, Result<(), Error>> {
        let is_concerned = |key: &&Key| self.deferred.rows.get(*key).is_some_and(|row| row.concerns(upto));
        let mut wanted: Vec<Key> = keys.iter().filter(is_concerned).cloned().collect();
        wanted.sort_unstable();
        wanted.dedup();
        self.settle_for_read(wanted)
    }

    /// The same for a span.
    pub(crate) fn settle_span(&mut self, span: &Span, upto: Sequence) -> BoxFuture<'_, Result<(), Error>> {
        let wanted = self.deferred.keys_where(|key, row| span.contains(key.as_bytes()) && row.concerns(upto));
        self.settle_for_read(wanted)
    }

    fn settle_for_read(&mut self, keys: Vec<Key>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let row = keys.first().and_then(|key| self.deferred.rows.get(key));
            let Some(wait) = row.map(|row| row.wait) else { return Ok(()) };
            if self.is_dry_run() {
                return Err(end_of_dry_run());
            }
            if planted::on(Bug::DeltaReadUnlocked) {
                return Ok(());
            }
            self.settle(&keys, wait).await
        })
    }

    /// The commit begins. Updates that were rolled back are reads now, and no command carries them (G5).
    pub(crate) fn settle_undone(&mut self) -> BoxFuture<'_, Result<(), Error>> {
        let keys = self.deferred.keys_where(|_, row| row.has_undone());
        Box::pin(async move { if keys.is_empty() { Ok(()) } else { self.settle_in_commit(&keys).await } })
    }

    /// For a commit that cannot carry the updates. The snapshot stays: each row gets a guard from its own timestamp.
    pub(crate) async fn settle_all(&mut self) -> Result<(), Error> {
        let keys = self.deferred.keys();
        self.read_latest(false)?;
        let settled = self.settle_in_commit(&keys).await;
        self.end_check();
        settled?;
        self.seal_guards()
    }

    /// A commit cannot be cancelled, so its wait is limited. A replay of the transaction may wait longer.
    async fn settle_in_commit(&mut self, keys: &[Key]) -> Result<(), Error> {
        let wait = LockWait::Wait(self.coordinator.settings.wait_max);
        let read_ts = self.snapshot()?.read_ts;
        self.settle(keys, wait).await.map_err(|error| match error {
            Error::Locked { key, holder } => Error::Conflict { key, read_ts, blocker: Some(holder) },
            error => error,
        })
    }

    /// Turns the deferred updates of these ascending keys into ordinary writes of locked rows.
    async fn settle(&mut self, keys: &[Key], wait: LockWait) -> Result<(), Error> {
        base::sometimes!("a row with deferred updates was locked");
        let lock =
            LockOptions { number: LASTING_NUMBER, ..LockOptions::new(LockStrength::NoKeyUpdate, wait) };
        self.note_locks(keys.iter().cloned()).await;
        let found = self.get_locked(keys, (0..keys.len()).collect(), lock).await?;
        let read_ts = self.snapshot()?.read_ts;
        for (at, value) in found {
            let key = &keys[at];
            let Some(row) = self.deferred.rows.get(key) else { continue };
            let Some(versions) = value.and_then(|value| row.versions(key, value)) else {
                self.deferred.is_refused = true;
                return Err(Error::Conflict { key: key.clone(), read_ts, blocker: None });
            };
            self.buffer.rewrite(key.clone(), versions)?;
            self.deferred.rows.remove(key);
            // The read set does not reach the commit then.
            if !self.rules().validates_reads || self.is_checking() {
                self.guard_for_good(key.clone(), read_ts);
            }
            self.coordinator.metrics.deferred_locks.inc();
        }
        Ok(())
    }

    /// Before a write of a key that was not read. Its provisional values become final, so the row must not have changed.
    pub(crate) fn overwrite_deferred(&mut self, key: &Key) {
        if let Some(row) = self.deferred.rows.remove(key) {
            self.guard_for_good(key.clone(), row.read_ts);
        }
    }

    /// The writes after this savepoint are void.
    pub(crate) fn undo_deferred(&mut self, savepoint: Savepoint) {
        // Under READ COMMITTED no commit depends on what a statement has only seen.
        let forgets = !self.rules().validates_reads;
        self.deferred.rows.retain(|_, row| {
            let older = row.updates.partition_point(|(sequence, _)| *sequence <= savepoint.sequence());
            row.live = row.live.min(older);
            if forgets {
                row.updates.truncate(row.live);
            }
            !row.updates.is_empty()
        });
    }
}
