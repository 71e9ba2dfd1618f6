//! Table locks under snapshot isolation. A lock that has come and gone since the snapshot neither moves that, nor fails
//! the commit (SI4).

use datum::Result;
use table_locks::{Mode, Options};
use txn::TxnOptions;

use super::{Locker, barriers};

impl Locker<'_> {
    /// Whether the barriers in the transaction's catalog are known to be those of the present, or need not be.
    pub(super) fn has_present_barriers(&self) -> bool {
        if !self.tx.txn.keeps_snapshot() {
            return true;
        }
        let present =
            self.node.coordinator.clock().now().ok().and_then(|now| self.node.catalog.known_at(now));
        present.is_some_and(|present| present.shared_version == self.tx.catalog.shared_version)
    }

    /// Whether a write to one of these tables would need a newer definition than the snapshot has.
    pub(super) async fn needs_newer_catalog(&mut self, locks: &[(u32, Mode)]) -> Result<bool> {
        if self.shared.is_read_only() {
            return Ok(false);
        }
        let changed = self.tx.changed_by_others().await?;
        Ok(changed.iter().any(|id| locks.iter().any(|(table, _)| *table == id.0)))
    }

    /// [`Locker::guard`] with the barriers of the present, in place of those of the snapshot.
    pub(super) async fn guard_in_present(&mut self, locks: &[(u32, Mode)], options: Options) -> Result<bool> {
        let owner = self.shared.table_locks.owner();
        let free_ts = loop {
            let (present, catalog) =
                crate::state::transaction::begin(&self.node.catalog, TxnOptions::default()).await?;
            let read_ts = present.snapshot_ts();
            let standing = self.node.barriers.at(catalog.shared_version, read_ts).await?;
            let stopped = locks.iter().find_map(|&(table, mode)| {
                Some((*standing.iter().find(|barrier| barrier.stops(owner, table, mode))?, mode))
            });
            let Some((barrier, mode)) = stopped else { break read_ts };
            let ended = self.shared.table_locks.outwait(barrier, mode, options).await;
            if !ended.map_err(|error| self.explain(error))? {
                return Ok(false);
            }
        };
        for (table, _) in locks {
            self.tx.table_locks.guarded.insert(*table);
            for span in barriers::guard_spans(*table, owner) {
                self.tx.txn.add_later_read(span, &self.node.catalog.version, free_ts);
            }
        }
        Ok(true)
    }
}
