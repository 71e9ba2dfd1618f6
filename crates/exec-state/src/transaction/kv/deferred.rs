//! The deferred updates of a [`Tx`].

use std::sync::Arc;

use base::Key;
use datum::Result;
use proto::LockWait;
use sql_eval::RowUpdate;

use crate::transaction::Tx;

impl Tx {
    /// See [`txn::Transaction::defer_update`].
    pub async fn defer_update(
        &mut self,
        keys: &[Key],
        update: &Arc<RowUpdate>,
        wait: LockWait,
    ) -> Result<bool> {
        let deferred = self.txn.defer_update(keys, update, wait).await;
        if !deferred? {
            return Ok(false);
        }
        // A later read may lock the rows, and must not lose these locks.
        self.keep_locks();
        for key in keys {
            self.note_write(key);
            self.writes.deferred_updates += 1;
        }
        Ok(true)
    }
}
