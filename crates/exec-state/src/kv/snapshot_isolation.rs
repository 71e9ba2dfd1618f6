//! The operations of a [`Txn`] that differ under snapshot isolation.

use base::Key;
use bytes::Bytes;
use datum::Result;
use proto::{BoxFuture, LockOptions};
use txn::{GetOptions, OwnWrites};

use super::Txn;

impl Txn {
    /// See [`txn::Transaction::keep_snapshot`].
    pub fn keep_snapshot(&mut self, is_alone: bool) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let kept = self.inner.keep_snapshot(is_alone).await;
            self.note(kept)
        })
    }

    /// See [`txn::Transaction::keeps_snapshot`].
    pub fn keeps_snapshot(&self) -> bool {
        self.inner.keeps_snapshot()
    }

    /// See [`txn::Transaction::has_lost_row`].
    pub fn has_lost_row(&self) -> bool {
        self.inner.has_lost_row()
    }

    /// See [`txn::Transaction::require_snapshot_versions`].
    pub fn require_snapshot_versions<'a>(&'a mut self, keys: &'a [Key]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let checked = self.inner.require_snapshot_versions(keys).await;
            self.note(checked)
        })
    }

    /// [`Txn::get_now`] for values that the client gets to see. These come from a kept snapshot.
    pub(crate) fn get_shown<'a>(&'a mut self, keys: &'a [Key]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>>> {
        Box::pin(async move {
            if !self.keeps_snapshot() {
                return self.get_now(keys).await;
            }
            let options = GetOptions { own_writes: OwnWrites::All, ..GetOptions::default() };
            let got = self.inner.get_with(keys, options).await;
            self.note(got)
        })
    }

    /// See [`txn::Transaction::lock_in_kept_snapshot`].
    pub(super) fn lock_in_kept_snapshot<'a>(
        &'a mut self,
        keys: &'a [Key],
        lock: LockOptions,
    ) -> BoxFuture<'a, Result<Vec<Option<Bytes>>>> {
        Box::pin(async move {
            let got = self.inner.lock_in_kept_snapshot(keys, lock).await;
            self.note_locking(got, Some(lock))
        })
    }
}
