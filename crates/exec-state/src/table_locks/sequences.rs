//! Locks on sequences (SQ8). A sequence changes outside of transactions, so a wait for its lock moves no snapshot.

use base::version::Version;
use catalog::DescriptorId;
use datum::Result;
use table_locks::{Fence, Mode, Wait};
use txn::TxnOptions;

use super::Locker;
use crate::state::transaction;

impl Locker<'_> {
    /// Waits for the lock that nextval and setval need. Then the node knows what its last holder has committed.
    ///
    /// # Errors
    /// 55P03 or 40P01.
    pub async fn lock_sequence_to_use(&mut self, sequence: DescriptorId) -> Result<()> {
        self.lock_sequence(sequence, Mode::RowExclusive).await?;
        let options = TxnOptions { read_only: true, ..TxnOptions::default() };
        transaction::begin(&self.node.catalog, options).await.map(drop)
    }

    /// Waits until the transactions that use a sequence have ended, and keeps new calls out until this one ends.
    ///
    /// # Errors
    /// 55P03 or 40P01.
    pub async fn lock_sequence_to_restart(&mut self, sequence: DescriptorId) -> Result<()> {
        let committed = self.tx.committed_catalog().sequence_by_id(sequence);
        let is_shared = committed.is_some_and(|it| Some(it.schema) != self.shared.temporary());
        if !is_shared || self.tx.is_detached || !self.node.version.is_active(Version::RELEASE_0_3) {
            return Ok(());
        }
        self.shared.table_locks.keep_locks();
        self.lock_sequence(sequence, Mode::ShareRowExclusive).await
    }

    async fn lock_sequence(&mut self, sequence: DescriptorId, mode: Mode) -> Result<()> {
        self.tx.before_wait().await?;
        let (locks, options) = ([(sequence.0, mode)], self.options(Wait::Block, Fence::Never));
        let _span = base::trace::span(base::trace::Kind::LockWait);
        self.shared.table_locks.lock(&locks, options).await.map(drop).map_err(|error| self.explain(error))
    }
}
