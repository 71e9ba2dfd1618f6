//! The operations of a [`Txn`] that differ under READ COMMITTED.

use base::{Key, Span};
use bytes::Bytes;
use datum::{Error, Result};
use proto::{LockOptions, ScanRows};
use txn::{GetOptions, GuardMark, RestartPoint, ScanStream};

use super::Txn;
use crate::error::{conflict_of, from_operation};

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
    pub fn conflict_at(&self, key: Key) -> Error {
        from_operation(self.conflict(key))
    }

    /// The cause of that error.
    pub fn conflict(&self, key: Key) -> txn::Error {
        txn::Error::Conflict { key, read_ts: self.read_ts(), blocker: None }
    }

    /// Whether the error is a conflict that a new run of the statement settles. A deadlock needs more.
    pub fn is_settled_by_restart(&self, error: &Error) -> bool {
        let Some(txn::Error::Conflict { blocker, .. }) = conflict_of(error) else { return false };
        // At a kept snapshot, another run helps only against a commit that was in the way.
        (blocker.is_some() || !self.keeps_snapshot()) && !self.inner.has_refused_update()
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
