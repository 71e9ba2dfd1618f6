//! The operations of a [`Txn`] that differ under READ COMMITTED.

use base::{Key, Span};
use bytes::Bytes;
use datum::{Error, Result};
use proto::{LockOptions, ScanRows};
use txn::{GetOptions, GuardMark, RestartPoint, ScanStream};

use super::Txn;
use crate::conflict::serialization_failure;

impl Txn {
    /// See [`txn::Transaction::set_read_committed`].
    pub fn set_read_committed(&mut self, is_wanted: bool) {
        self.inner.set_read_committed(is_wanted);
    }

    /// See [`txn::Transaction::is_read_committed`].
    pub fn is_read_committed(&self) -> bool {
        self.inner.is_read_committed()
    }

    /// See [`txn::Transaction::is_relaxed`].
    pub fn is_relaxed(&self) -> bool {
        self.inner.is_relaxed()
    }

    /// See [`txn::Transaction::guard_all_reads`].
    pub fn guard_all_reads(&mut self) {
        self.inner.guard_all_reads();
    }

    /// See [`txn::Transaction::locked_rows`].
    pub fn locked_rows(&self) -> usize {
        self.inner.locked_rows()
    }

    pub fn guard_mark(&self) -> GuardMark {
        self.inner.guard_mark()
    }

    /// See [`txn::Transaction::forget_guards`].
    pub fn forget_guards(&mut self, mark: GuardMark) {
        self.inner.forget_guards(mark);
    }

    /// Reads rows for a query. See [`GetOptions::plain`].
    pub async fn get_plain(&mut self, keys: &[Key]) -> Result<Vec<Option<Bytes>>> {
        self.note_keys(keys);
        let got = self.inner.get_with(keys, GetOptions { plain: true, ..GetOptions::default() }).await;
        self.note(got)
    }

    /// See [`txn::Transaction::are_present`].
    pub async fn are_present(&mut self, keys: &[Key], lock: Option<LockOptions>) -> Result<Vec<bool>> {
        self.settle_checks().await?;
        if lock.is_some() {
            self.keep();
        }
        let found = self.inner.are_present(keys, lock).await;
        self.note_locking(found, lock)
    }

    /// The next page of a scan that checks a constraint. Under READ COMMITTED it has the latest commits.
    pub async fn next_checked_page(&mut self, scan: &mut ScanStream) -> Result<Option<ScanRows>> {
        self.begin_check()?;
        let page = self.next_page(scan).await;
        self.end_check();
        page
    }

    /// [`Txn::scan_now`] for such a scan.
    pub async fn scan_checked(&mut self, span: Span) -> Result<Vec<(Key, Bytes)>> {
        self.begin_check()?;
        let rows = self.scan_now(span).await;
        self.end_check();
        rows
    }

    /// See [`txn::Transaction::begin_check`].
    pub fn begin_check(&mut self) -> Result<()> {
        self.inner.begin_check().map_err(|error| crate::error::from_txn(&error))
    }

    pub fn end_check(&mut self) {
        self.inner.end_check();
        *self.snapshot.read_ts.lock() = self.read_ts();
    }

    /// The error for a key that has changed since the statement's snapshot.
    pub fn conflict_at(&mut self, key: Key) -> Error {
        self.conflict = Some(txn::Error::Conflict { key, read_ts: self.read_ts(), blocker: None });
        serialization_failure()
    }

    /// Forgets the last conflict if a new snapshot settles it, and returns whether it does. A deadlock needs more.
    pub fn drop_conflict(&mut self) -> bool {
        // At a kept snapshot, another run helps only against a commit that was in the way.
        let was_blocked = matches!(self.conflict, Some(txn::Error::Conflict { blocker: Some(_), .. }));
        (was_blocked || !self.keeps_snapshot())
            && !self.inner.has_refused_update()
            && self.conflict.take_if(|conflict| matches!(conflict, txn::Error::Conflict { .. })).is_some()
    }

    pub fn restart_point(&mut self) -> RestartPoint {
        self.inner.restart_point()
    }

    /// See [`txn::Transaction::restart_statement`].
    pub fn restart_statement(&mut self, point: &RestartPoint) -> Result<()> {
        self.rollbacks += 1;
        self.postponed.rollback_to(point.savepoint());
        let restarted = self.inner.restart_statement(point);
        self.note(restarted)
    }

    pub fn end_restarts(&mut self, point: RestartPoint) {
        self.inner.end_restarts(point);
    }
}
