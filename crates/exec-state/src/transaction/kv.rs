//! The reads and writes of a [`Tx`], with what SQL must know about them.
//!
//! `access.rs` has the operations that need no such notes. `?` turns their errors into SQL errors, and a conflict
//! travels in its error, see [`conflict_of`].

mod access;
mod checks;
mod cursor_rows;
mod deferred;
mod large_values;
mod move_notes;
mod postponed;
mod row_identity;
mod row_locks;
mod snapshot;
mod span_scan;
mod watched;

use std::sync::atomic::Ordering;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use datum::{Error, Result};
use proto::{LockOptions, LockPurpose, ScanResponse, ScanRows};
use txn::{OwnWrites, Read, RestartPoint, Savepoint, ScanOptions, ScanStream, UnrecordedRead};

pub(crate) use self::postponed::Postponed;
pub use self::postponed::{CheckOrigin, CheckScope, Constraint, SuspendedScope, TrySize};
pub use self::row_identity::{ChangedRow, ChangedRows, Move};
pub use self::row_locks::{LockOutcome, LockTrial, Locking, RowLocks};
pub use self::snapshot::{SharedSnapshot, SnapshotNotes};
pub use self::span_scan::SpanScan;
pub use self::watched::{WatchedQueries, WatchedQuery};
use crate::basics::error::{after_wait, conflict_of};
use crate::node::hot_rows::ReadKeys;
use crate::transaction::Tx;

/// What is known about a transaction's reads, beside its read set.
#[derive(Default)]
pub struct Reads {
    /// What it has read by key, see [`crate::node::hot_rows`].
    pub seen: ReadKeys,
    /// It has read something that is not in the read set, so [`Tx::renew_if_unread`] does nothing.
    pub has_unlisted: bool,
    /// While this is set, it gets the queries that begin.
    pub watched: Option<WatchedQueries>,
    /// The lookups of the routines that run now were read ahead. Like other reads of many keys, they queue for no row.
    pub has_guessed_keys: bool,
    /// The client could notice a move of the snapshot, so that is done only where a statement needs it.
    pub is_watched: bool,
    /// The client's current statement has taken the kept snapshot, so no earlier one has seen it.
    pub has_new_snapshot: bool,
    /// The snapshot was taken for the current statement.
    is_fresh: bool,
}

/// What is known about a transaction's writes, beside its write buffer.
#[derive(Default)]
pub struct Writes {
    /// The number of puts and deletes.
    pub count: u64,
    /// How many of them are increments of counters that were left to the commit, see [`Tx::defer_update`].
    pub deferred_updates: u32,
    /// No increment may be left to the commit.
    pub defers_nothing: bool,
    /// How often writes were taken back.
    pub(crate) rollbacks: u64,
    /// Some of them are deletes.
    has_deleted: bool,
    /// Some of its rows have the mark "reinserted".
    has_reinserted: bool,
    /// See [`Tx::begin_move`].
    moved_rows: usize,
    /// See [`Tx::watch_own_moves`].
    has_cursor: bool,
}

impl Tx {
    /// The values of these keys. The isolation level and `read` decide which versions these are, and whether the commit
    /// validates them.
    pub async fn get(&mut self, keys: &[Key], read: Read) -> Result<Vec<Option<Bytes>>> {
        let mut lock = None;
        match read {
            Read::Query | Read::ForWrite => self.note_keys(keys),
            Read::Lock(options) => {
                if let Some(values) = self.locked_ahead(keys, options)? {
                    return Ok(values);
                }
                lock = Some(options);
                self.before_lock_of(keys, LockPurpose::ClaimOrLock).await?;
                self.wait_for_last_txn(options).await;
            }
            Read::LockingCheck(options) => {
                lock = Some(options);
                self.before_lock().await?;
            }
            Read::ConstraintCheck | Read::OwnData | Read::Untracked(_) => {}
        }
        let before_ts = self.read_ts();
        let values = after_wait(self.txn.get_for(keys, read).await, lock)?;
        if matches!(read, Read::ForWrite | Read::Lock(_)) {
            self.check_shown_timestamp(before_ts, lock)?;
        }
        Ok(values)
    }

    /// Rows are about to be read by key, without a lock.
    fn note_keys(&mut self, keys: &[Key]) {
        if let Some(first) = keys.first() {
            self.usage.read(first, keys.len() as u64);
        }
    }

    /// After a read of rows that began at `before_ts`.
    ///
    /// A read moves the snapshot when it meets an uncertain version. If a query has already put the old timestamp into
    /// its result, the new rows would not belong to that timestamp. The move then counts as a conflict, so that the
    /// query runs again. Transactions that lock or write are exempt, because they must follow the newest versions.
    fn check_shown_timestamp(&self, before_ts: Timestamp, lock: Option<LockOptions>) -> Result<()> {
        if self.read_ts() != before_ts && self.snapshot.is_shown.swap(false, Ordering::Relaxed) {
            let only_reads =
                lock.is_none() && !self.has_locks() && !self.usage.is_writing && !self.txn.has_writes();
            if only_reads {
                return Err(self.conflict_at(Key::MIN).into());
            }
        }
        Ok(())
    }

    /// Begins a scan.
    pub fn scan(&mut self, span: Span, options: ScanOptions) -> ScanStream {
        if let Some(lock) = options.lock {
            self.keep_locks();
            self.row_locks.of_next_scan = Some(lock);
        }
        self.usage.scan(&span);
        self.txn.scan(span, options)
    }

    /// The next page of a scan, or `None` at its end.
    pub async fn next_page(&mut self, scan: &mut ScanStream) -> Result<Option<ScanRows>> {
        if let Some(lock) = self.row_locks.of_next_scan.take() {
            self.settle_checks().await?;
            self.wait_for_last_txn(lock).await;
        }
        let start = scan.remaining().filter(|_| scan.is_tracked()).map(|span| span.start.clone());
        let before_ts = self.read_ts();
        let page = scan.next_page(&mut self.txn).await;
        if let Some(start) = start {
            self.usage.read(&start, scan.last_examined().max(1));
        }
        let page = after_wait(page, scan.lock())?;
        self.check_shown_timestamp(before_ts, scan.lock())?;
        Ok(page)
    }

    /// See [`txn::Transaction::scan_unrecorded`].
    pub async fn scan_unrecorded(
        &mut self,
        read: UnrecordedRead,
        span: Span,
        options: &ScanOptions,
    ) -> Option<ScanResponse> {
        let start = span.start.clone();
        let page = self.txn.scan_unrecorded(read, span, options).await?;
        self.usage.read(&start, page.examined.max(1));
        Some(page)
    }

    /// See [`txn::Transaction::pass_if_empty`].
    pub fn pass_if_empty(&mut self, span: &Span, options: &ScanOptions) -> Option<u64> {
        let examined = self.txn.pass_if_empty(span, options)?;
        self.usage.scan(span);
        self.usage.read(&span.start, examined);
        Some(examined)
    }

    /// Whether one of these spans has a key, with all own writes.
    pub async fn has_keys_in(&mut self, spans: &[Span]) -> Result<bool> {
        let first = ScanOptions { own_writes: OwnWrites::All, row_limit: 1, ..ScanOptions::default() };
        for (at, span) in spans.iter().enumerate() {
            self.txn.read_spans_ahead(&spans[at..], at, &first).await;
            if !self.txn.scan_keys(span.clone(), first.clone()).await?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Writes a value at COMMIT.
    pub fn put(&mut self, key: Key, value: impl Into<Bytes>) -> Result<()> {
        self.note_write(&key);
        Ok(self.txn.put(key, value.into())?)
    }

    /// Deletes a value at COMMIT.
    pub fn delete(&mut self, key: Key) -> Result<()> {
        self.note_write(&key);
        self.writes.has_deleted = true;
        Ok(self.txn.delete(key)?)
    }

    fn note_write(&mut self, key: &Key) {
        self.reads.seen.change(key);
        self.usage.write(key);
        self.writes.count += 1;
    }

    /// For a private load: the commit writes nothing in these spans.
    pub(crate) fn omit_loaded_writes(&mut self, spans: Vec<Span>) {
        // PV4 takes the place of the claims in loaded tables, but not of those in dropped storage.
        for span in &self.effects.discarded {
            self.txn.guard_claims_in(span);
        }
        self.txn.omit_writes(spans);
    }

    /// Discards the writes after a savepoint, with the checks that wait for them.
    pub(crate) fn undo_writes(&mut self, savepoint: Savepoint) {
        self.forget_writes_since(savepoint);
        self.txn.rollback_to(savepoint);
    }

    /// See [`txn::Transaction::restart_statement`].
    pub fn restart_statement(&mut self, point: &RestartPoint) -> Result<()> {
        self.forget_writes_since(point.savepoint());
        Ok(self.txn.restart_statement(point)?)
    }

    fn forget_writes_since(&mut self, savepoint: Savepoint) {
        self.writes.rollbacks += 1;
        self.postponed.rollback_to(savepoint);
    }

    /// The conflict for a key that has changed since the statement's snapshot.
    pub fn conflict_at(&self, key: Key) -> txn::Error {
        txn::Error::Conflict { key, read_ts: self.read_ts(), blocker: None }
    }

    /// Whether the error is a conflict that a new run of the statement settles. A deadlock needs more.
    pub fn is_settled_by_restart(&self, error: &Error) -> bool {
        let Some(txn::Error::Conflict { blocker, .. }) = conflict_of(error) else { return false };
        // At a kept snapshot, another run helps only against a commit that was in the way.
        (blocker.is_some() || !self.txn.keeps_snapshot()) && !self.txn.has_refused_update()
    }

    /// Whether reads may go to other nodes, so that it pays to send them together.
    pub fn may_batch_far_reads(&self) -> bool {
        self.txn.is_spread()
    }

    /// Whether another node would be asked for one of the keys from `first` up to `end`.
    pub fn is_far(&self, first: &Key, end: &Key) -> bool {
        self.txn.far_ranges(first, end) > 0
    }
}
