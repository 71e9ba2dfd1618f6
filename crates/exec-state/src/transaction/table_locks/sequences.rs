//! Locks on sequences (SQ8). A sequence changes outside of transactions, so a wait for its lock moves no snapshot.

use catalog::DescriptorId;
use datum::Result;
use datum::error::sqlstate;
use table_locks::{Fence, Mode, Wait};
use txn::TxnOptions;

use super::Locker;
use crate::node::stored_catalog;

impl Locker<'_> {
    /// Waits for the lock that nextval and setval need. Then the node knows what its last holder has committed.
    ///
    /// # Errors
    /// 55P03 or 40P01.
    pub async fn lock_sequence_to_use(&mut self, sequence: DescriptorId) -> Result<()> {
        let mode = Mode::RowExclusive;
        self.lock_sequence(sequence, mode).await?;
        let owner = self.shared.table_locks.owner();
        loop {
            let options = TxnOptions { read_only: true, ..TxnOptions::default() };
            let (txn, catalog) = stored_catalog::begin(&self.node.catalog, options).await?;
            let read_ts = txn.snapshot_ts();
            drop(txn);
            let standing = self.node.barriers.at(catalog.shared_version, read_ts).await?;
            let Some(barrier) = standing.iter().find(|it| it.stops(owner, sequence.0, mode)).copied() else {
                return Ok(());
            };
            let options = self.options(Wait::Block, Fence::Never);
            self.outwait(barrier, mode, options).await?;
        }
    }

    /// Waits until the transactions that use a sequence have ended, and keeps new calls out until this one ends.
    /// Returns whether that needed a lock.
    ///
    /// # Errors
    /// 55P03 or 40P01.
    pub async fn lock_sequence_to_change(&mut self, sequence: DescriptorId) -> Result<bool> {
        let committed = self.tx.committed_catalog().sequence_by_id(sequence);
        let is_shared = committed.is_some_and(|it| Some(it.schema) != self.shared.temporary());
        if !is_shared || self.tx.is_detached {
            return Ok(false);
        }
        self.shared.table_locks.keep_locks();
        self.lock_sequence(sequence, Mode::ShareRowExclusive).await?;
        Ok(true)
    }

    /// After a statement has locked and restarted these sequences. If its transaction stays open, barriers keep out the
    /// calls of the nodes that have missed the gates, or that open them because this node falls silent.
    ///
    /// # Errors
    /// If the barriers cannot be stored.
    pub async fn fence_restarts(&mut self, sequences: &[DescriptorId]) -> Result<()> {
        if !self.tx.effects.online.is_in_block || !self.node.shares_sequences() {
            return Ok(());
        }
        self.tx.before_wait().await?;
        let locks: Vec<(u32, Mode)> = sequences.iter().map(|id| (id.0, Mode::ShareRowExclusive)).collect();
        let options = self.options(Wait::Block, Fence::Explicit);
        match self.shared.table_locks.lock(&locks, options).await.map_err(|error| self.explain(error)) {
            // TRUNCATE is the way to free a full disk.
            Err(error) if error.code() == sqlstate::DISK_FULL => return Ok(()),
            fenced => fenced?,
        };
        self.catch_up_if_valid().await?;
        self.tx.follow_catalog().await
    }

    async fn lock_sequence(&mut self, sequence: DescriptorId, mode: Mode) -> Result<()> {
        self.tx.before_wait().await?;
        let (locks, options) = ([(sequence.0, mode)], self.options(Wait::Block, Fence::Never));
        let _span = base::trace::span(base::trace::Kind::LockWait);
        self.shared.table_locks.lock(&locks, options).await.map(drop).map_err(|error| self.explain(error))
    }
}
