//! Snapshot isolation: a READ COMMITTED transaction whose statements all read one snapshot, which it *keeps*.
//! docs/internals/isolation.md has the invariants SI1 to SI5.
//!
//! ```text
//!   read                       at                   a version above the snapshot
//!   plain                      the snapshot         is ignored
//!   of a row, with a lock      the snapshot         fails the statement: the row is *lost*
//!   claim of a unique key      the snapshot         makes it ask again, at the latest commits
//!   other checks               the latest commits
//! ```
//! The commit validates guards, as under READ COMMITTED. The snapshot never moves: a statement that needs
//! the present, such as DDL, *leaves* it for one of its own (SI4).

use base::map::HashMap;
use base::{Key, Timestamp};
use bytes::Bytes;
use proto::{BoxFuture, LockOptions, LockPurpose, LockStrength};

use crate::buffer::OwnWrites;
use crate::claim::RowOf;
use crate::error::Error;
use crate::isolation::Isolation;
use crate::planted::{self, Bug};
use crate::read::GetOptions;
use crate::transaction::Transaction;
use crate::view::{Pin, ReadMode, Snapshot};

impl Transaction {
    /// Takes an [exact](Transaction::take_exact_snapshot) snapshot for all further statements of a READ COMMITTED
    /// transaction (SI1).
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn keep_snapshot(&mut self, is_alone: bool) -> Result<(), Error> {
        self.take_exact_snapshot(is_alone).await?;
        self.set_keeps_snapshot(true);
        Ok(())
    }

    /// Under READ COMMITTED: gives a statement that has read nothing yet a snapshot above all acknowledged commits. It
    /// needs no uncertainty interval, so no later commit gets into it. `is_alone`: the cluster has no other clock.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub async fn take_exact_snapshot(&mut self, is_alone: bool) -> Result<(), Error> {
        let is_exact =
            is_alone || planted::on(Bug::SnapshotWithoutRound) || self.coordinator.pass_all_commits().await?;
        self.next_statement();
        // A wait relies on this node's clock, which may yet turn out to be too far behind.
        self.view.boot_time = self.coordinator.clock.boot_time().filter(|_| !is_exact);
        let read_ts = self.coordinator.clock.wait_now().await?;
        self.set_snapshot(Snapshot { read_ts, limit: read_ts });
        self.view.limit = Some(read_ts);
        Ok(())
    }

    /// Makes the snapshot of a transaction that reads the past a kept and frozen one, so that it can write. Call it
    /// before the transaction reads a row.
    pub fn keep_fixed_snapshot(&mut self) {
        (self.level.pin, self.read_only) = (None, false);
        self.set_isolation(Isolation::Snapshot);
        self.set_keeps_snapshot(true);
        self.freeze_snapshot();
    }

    /// The client reads nothing more. The steps before the commit may work in the present.
    pub fn release_snapshot(&mut self) {
        self.set_keeps_snapshot(false);
        if let Some(Pin::Exported { was_shown }) = self.level.pin {
            self.level.pin = was_shown.then_some(Pin::ShownToClient);
        }
        self.level.has_lost_row = false;
    }

    /// Whether the statement has failed because a row that it needs has changed since the kept snapshot (SI2).
    pub fn has_lost_row(&self) -> bool {
        self.level.has_lost_row
    }

    /// Whether reads now go to the kept snapshot. That is not so in checks and in DDL.
    pub fn reads_kept_snapshot(&self) -> bool {
        self.keeps_snapshot() && !self.validates_statement() && !self.is_checking()
    }

    /// The timestamp of the kept snapshot, also while a statement has left it.
    pub fn kept_ts(&self) -> Option<Timestamp> {
        let statements = self.level.statements.as_ref().filter(|_| self.keeps_snapshot())?;
        let view = match (statements.left_snapshot(), &self.level.mode) {
            (Some(kept), _) | (None, ReadMode::Latest { own: kept, .. }) => kept,
            (None, _) => &self.view,
        };
        view.snapshot.map(|snapshot| snapshot.read_ts)
    }

    /// Whether the current statement reads a snapshot of its own in place of the kept one.
    pub fn has_left_snapshot(&self) -> bool {
        self.keeps_snapshot() && self.validates_statement()
    }

    /// [`Transaction::guard_all_reads`] for a statement that is about to work. If it leaves the kept snapshot, it takes
    /// its own one now.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn work_in_present(&mut self) -> Result<(), Error> {
        self.guard_all_reads();
        self.snapshot().map(drop)
    }

    /// After a statement: what reads next without beginning a statement gets the kept snapshot again.
    pub fn return_to_kept_snapshot(&mut self) {
        if self.has_left_snapshot() {
            self.next_statement();
        }
    }

    /// [`Transaction::begin_check`] for keys that the transaction locks. A kept snapshot stays, because a locking read
    /// there finds each newer version.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn begin_locking_check(&mut self) -> Result<(), Error> {
        if self.reads_kept_snapshot() { Ok(()) } else { self.begin_check() }
    }

    /// Locks those of these rows that the kept snapshot has, and returns their values there.
    ///
    /// # Errors
    /// `Conflict` if one has changed since. FOR KEY SHARE minds only a deletion, and a newest value for which
    /// `keeps_keys` is false.
    pub async fn lock_in_kept_snapshot(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        keeps_keys: KeepsKeys<'_>,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        match self.get_unboxed(keys, GetOptions::locking(lock)).await {
            Err(Error::Conflict { .. }) => self.level.has_lost_row = false,
            got => return got,
        }
        // The newer version may be that of a row which the snapshot does not have.
        let seen = self.get_unboxed(keys, GetOptions { plain: true, ..GetOptions::default() }).await?;
        let rows = self.unwritten(&keys_where(keys, &seen, true), OwnWrites::All)?;
        if lock.strength == LockStrength::KeyShare || planted::on(Bug::LastUpdaterWins) {
            let newest = self.lock_latest(&rows, lock).await?;
            self.lose_any(lost_keys((keys, &seen), (&rows, &newest), keeps_keys))?;
        } else {
            self.get(&rows, Some(lock)).await?;
        }
        Ok(seen)
    }

    /// The test of FOR KEY SHARE in [`Transaction::lock_in_kept_snapshot`], for the parents that the check of a foreign
    /// key has found in the kept snapshot. It takes no locks.
    ///
    /// # Errors
    /// `Conflict` if a key column of one has changed since.
    pub async fn require_same_keys(&mut self, rows: &[Key], keeps_keys: KeepsKeys<'_>) -> Result<(), Error> {
        let (rows, read_ts) = (self.unwritten(rows, OwnWrites::All)?, self.snapshot()?.read_ts);
        if rows.is_empty() || self.written_above(&rows, read_ts).await?.is_none() {
            return Ok(());
        }
        let plain = GetOptions { plain: true, ..GetOptions::default() };
        let seen = self.get_unboxed(&rows, plain).await?;
        self.read_latest(false)?;
        let newest = self.get_unboxed(&rows, plain).await;
        self.end_check();
        self.lose_any(lost_keys((&rows, &seen), (&rows, &newest?), keeps_keys))
    }

    /// SI2 for rows that are used without a lock. It does nothing at other levels.
    ///
    /// # Errors
    /// `Conflict` if one of them has changed since the kept snapshot.
    pub fn require_snapshot_versions<'a>(&'a mut self, keys: &'a [Key]) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let Some(read_ts) = self.read_ts().filter(|_| self.reads_kept_snapshot()) else { return Ok(()) };
            let stored = self.unwritten(keys, OwnWrites::All)?;
            if stored.is_empty() {
                return Ok(());
            }
            let changed = self.written_above(&stored, read_ts).await?;
            self.lose_any(changed.into_iter().collect())
        })
    }

    /// [`Transaction::claim`] as the check of a constraint, which sees the latest commits at the weaker levels.
    ///
    /// # Errors
    /// As [`Transaction::claim`].
    pub async fn claim_in_check(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        row_of: RowOf<'_>,
        own_writes: OwnWrites,
    ) -> Result<Vec<Option<Bytes>>, Error> {
        self.begin_locking_check()?;
        let values = self.claim_with(keys, lock, row_of, own_writes).await;
        self.end_check();
        if self.reads_kept_snapshot() && matches!(values, Err(Error::Conflict { .. })) {
            return self.claim_changed(keys, lock, row_of, own_writes).await;
        }
        values
    }

    /// Claims keys of which some have changed since the kept snapshot (SI3).
    fn claim_changed<'a>(
        &'a mut self,
        keys: &'a [Key],
        lock: LockOptions,
        row_of: RowOf<'a>,
        own_writes: OwnWrites,
    ) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, Error>> {
        Box::pin(async move {
            self.level.has_lost_row = false;
            self.begin_check()?;
            let values = self.claim_with(keys, lock, row_of, own_writes).await;
            self.end_check();
            let values = values?;
            // The next claim of these keys must not skip the look below.
            self.locks.claims.forget_last();
            if values.iter().any(Option::is_some) {
                if lock.purpose == LockPurpose::ClaimOrLock {
                    self.require_snapshot_versions(&keys_where(keys, &values, true)).await?;
                }
                return Ok(values);
            }
            // A new row would hide the snapshot's row with that key in one index, and not in the others.
            let free = self.unwritten(keys, own_writes)?;
            if !free.is_empty() {
                let seen = self.read_exactly(&free, None).await?;
                self.lose_any(keys_where(&free, &seen, true))?;
            }
            Ok(values)
        })
    }

    /// The keys for which such a read finds no write of this transaction.
    pub(crate) fn unwritten(&self, keys: &[Key], own_writes: OwnWrites) -> Result<Vec<Key>, Error> {
        let upto = self.buffer.read_sequence(own_writes);
        let mut unwritten = Vec::with_capacity(keys.len());
        for key in keys {
            if self.buffer.get(key, upto)?.is_none() {
                unwritten.push(key.clone());
            }
        }
        Ok(unwritten)
    }

    /// Fails the statement if there is a changed key.
    fn lose_any(&mut self, changed: Vec<Key>) -> Result<(), Error> {
        let Some(key) = changed.into_iter().next() else { return Ok(()) };
        self.level.has_lost_row = true;
        Err(Error::Conflict { key, read_ts: self.read_ts().unwrap_or(self.start_ts), blocker: None })
    }
}

/// Whether a row has the same key columns. It gets the row's key, its value in the snapshot, and the newest one.
type KeepsKeys<'a> = &'a (dyn Fn(&Key, &Bytes, &Bytes) -> bool + Sync);

/// Keys with their values.
type Rows<'a> = (&'a [Key], &'a [Option<Bytes>]);

/// Those of the `newest` rows that were deleted after they were `seen`, or have got other key columns.
fn lost_keys(seen: Rows<'_>, newest: Rows<'_>, keeps_keys: KeepsKeys<'_>) -> Vec<Key> {
    let newest: HashMap<&Key, &Option<Bytes>> = newest.0.iter().zip(newest.1).collect();
    let is_lost = |key: &Key, seen: &Option<Bytes>| match (seen, newest.get(key)) {
        (Some(seen), Some(Some(newest))) => seen != newest && !keeps_keys(key, seen, newest),
        (_, newest) => newest.is_some(),
    };
    seen.0.iter().zip(seen.1).filter(|(key, seen)| is_lost(key, seen)).map(|(key, _)| key.clone()).collect()
}

/// The keys that have a value, or those that have none.
fn keys_where(keys: &[Key], values: &[Option<Bytes>], has_value: bool) -> Vec<Key> {
    keys.iter()
        .zip(values)
        .filter(|(_, value)| value.is_some() == has_value)
        .map(|(key, _)| key.clone())
        .collect()
}
