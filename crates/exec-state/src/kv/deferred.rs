//! The deferred updates of a [`Txn`].

use std::sync::Arc;

use base::Key;
use datum::Result;
use proto::LockWait;
use sql_eval::RowUpdate;

use super::Txn;

impl Txn {
    /// See [`txn::Transaction::defer_update`].
    pub async fn defer_update(
        &mut self,
        keys: &[Key],
        update: &Arc<RowUpdate>,
        wait: LockWait,
    ) -> Result<bool> {
        let deferred = self.inner.defer_update(keys, update, wait).await;
        if !self.note(deferred)? {
            return Ok(false);
        }
        // A later read may lock the rows, and must not lose these locks.
        self.keep();
        for key in keys {
            self.seen.change(key);
            self.usage.write(key);
            self.writes += 1;
            self.deferred_updates += 1;
        }
        Ok(true)
    }
}
