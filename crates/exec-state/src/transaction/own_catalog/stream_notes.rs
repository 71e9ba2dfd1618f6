//! What a transaction tells change streams about the storage of its tables ([`catalog::streams::notes`]).
//!
//! A note is a write like any other. So a rollback to a savepoint takes it back, and a replay makes it again.

use catalog::TableDescriptor;
use catalog::streams::notes::TableEvent;
use datum::Result;
use system_views::Counter;

use crate::session::SessionShared;
use crate::transaction::Tx;

impl Tx {
    /// Writes a note, if a stream could follow the table.
    pub fn note_for_streams(&mut self, table: &TableDescriptor, event: TableEvent) -> Result<()> {
        if !self.catalog.is_publishable(table) {
            return Ok(());
        }
        if event == TableEvent::Rewritten {
            self.order.forbid_runs(table.storage_id);
        }
        self.delete(event.key(table.database, table.id))
    }

    /// Before a commit with DDL, when no row can change any more: notes the rewritten tables whose rows it has changed too.
    pub fn note_changes_beside_rewrites(&mut self, shared: &SessionShared) -> Result<()> {
        let changed: Vec<_> =
            self.changed().filter(|id| shared.counters.in_transaction(*id, Counter::Changes) > 0).collect();
        for table in changed {
            if self.txn.is_written_after(&TableEvent::Rewritten.key(shared.database, table), 0)? {
                self.delete(TableEvent::ChangedBesideRewrite.key(shared.database, table))?;
            }
        }
        Ok(())
    }
}
