//! The claims and scans with which a [`Tx`] checks constraints. At the weaker levels they see the latest commits.

use base::{Key, Span};
use bytes::Bytes;
use datum::Result;
use proto::{BoxFuture, LockOptions, ScanRows};
use txn::{OwnWrites, RowOf, ScanStream};

use crate::basics::error::after_wait;
use crate::transaction::Tx;

impl Tx {
    /// See [`txn::Transaction::claim`].
    pub async fn claim(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
        row_of: RowOf<'_>,
    ) -> Result<Vec<Option<Bytes>>> {
        self.before_lock_of(keys, lock.purpose).await?;
        self.postponed.duplicate = None;
        let claiming: BoxFuture<'_, _> =
            Box::pin(self.txn.claim_in_check(keys, lock, row_of, OwnWrites::All));
        after_wait(claiming.await, Some(lock))
    }

    /// See [`txn::Transaction::wait_for_claims`].
    pub async fn wait_for_claims(&mut self, keys: &[Key], lock: LockOptions) -> Result<()> {
        self.settle_checks().await?;
        self.txn.begin_check()?;
        let waited = self.txn.wait_for_claims(keys, lock).await;
        self.txn.end_check();
        after_wait(waited, Some(lock))
    }

    /// The error 23505 for the client, if the last conflict is about a duplicate and no retry settles it (K2).
    pub fn duplicate(&mut self) -> &mut Option<datum::Error> {
        &mut self.postponed.duplicate
    }

    /// See [`txn::Transaction::are_present`].
    pub async fn are_present(&mut self, keys: &[Key], lock: Option<LockOptions>) -> Result<Vec<bool>> {
        self.before_wait().await?;
        if lock.is_some() {
            self.keep_locks();
        }
        after_wait(self.txn.are_present(keys, lock).await, lock)
    }

    /// See [`txn::Transaction::lock_rows_of`].
    pub async fn lock_rows_of(
        &mut self,
        entries: &[Key],
        lock: LockOptions,
        row_of: txn::RowOf<'_>,
    ) -> Result<()> {
        self.before_lock().await?;
        after_wait(self.txn.lock_rows_of(entries, lock, row_of).await, Some(lock))
    }

    /// The next page of a scan that checks a constraint.
    pub async fn next_checked_page(&mut self, scan: &mut ScanStream) -> Result<Option<ScanRows>> {
        self.txn.begin_check()?;
        let page = self.next_page(scan).await;
        self.txn.end_check();
        page
    }

    /// All rows of a small span, for such a check.
    pub async fn scan_checked(&mut self, span: Span) -> Result<Vec<(Key, Bytes)>> {
        self.txn.begin_check()?;
        let rows = self.txn.scan_now(span).await;
        self.txn.end_check();
        Ok(rows?)
    }
}
