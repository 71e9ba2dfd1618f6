//! Table locks under snapshot isolation. A lock that has come and gone since the snapshot does not fail the commit.

use datum::Result;
use proto::BoxFuture;
use table_locks::{Mode, Options};
use txn::TxnOptions;

use super::Locker;
use crate::node::{barriers, stored_catalog};

impl Locker<'_> {
    /// [`Locker::guard`] with the barriers of the present, in place of those of the snapshot.
    pub(super) fn guard_in_present<'a>(
        &'a mut self,
        locks: &'a [(u32, Mode)],
        options: Options,
    ) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            let owner = self.shared.table_locks.owner();
            let free_ts = loop {
                let (present, catalog) =
                    stored_catalog::begin(&self.node.catalog, TxnOptions::default()).await?;
                let read_ts = present.snapshot_ts();
                let standing = self.node.barriers.at(catalog.shared_version, read_ts).await?;
                let stopped = locks.iter().find_map(|&(table, mode)| {
                    Some((*standing.iter().find(|barrier| barrier.stops(owner, table, mode))?, mode))
                });
                let Some((barrier, mode)) = stopped else { break read_ts };
                if !self.outwait(barrier, mode, options).await? {
                    return Ok(false);
                }
            };
            for (table, _) in locks {
                let spans = barriers::guard_spans(*table, owner);
                self.tx.note_guard(*table, &spans);
                for span in spans {
                    self.tx.for_commit().add_later_read(span, &self.node.catalog.version, free_ts);
                }
            }
            Ok(true)
        })
    }
}
