//! Late locks: those of a partition, which a running statement takes when its first row leads there (K16).
//!
//! The statement has not relied on that partition so far. So it can go on with a newer descriptor of it, if the commit
//! validates that descriptor from the time at which it was read.

use catalog::{DescriptorId, Snapshot, TableDescriptor};
use datum::Result;
use table_locks::{Fence, Mode, Noted, Wait};
use txn::TxnOptions;

use super::{Locker, WeakLocks, is_shared, needs_guard};
use crate::basics::planted::{self, Bug};
use crate::node::{barriers, stored_catalog};
use crate::session::SessionShared;
use crate::transaction::Tx;
use crate::transaction::own_catalog::Dependence;

/// Whether a statement can use this descriptor without [`Locker::lock_late`]. `mode` is ROW SHARE or ROW EXCLUSIVE.
pub fn is_locked(table: &TableDescriptor, mode: Mode, shared: &SessionShared, tx: &Tx) -> bool {
    let (id, is_written) = (table.id, needs_guard(mode));
    let may_write =
        || shared.table_locks.holds(id.0, Mode::RowExclusive) && tx.table_locks.guarded.contains(&id.0);
    let is_held = || (!is_written && shared.table_locks.holds(id.0, mode)) || may_write();
    tx.is_detached
        || (tx.has_dependence(id, if is_written { Dependence::Write } else { Dependence::Lookup })
            && version_in(&tx.catalog, id) == Some(table.version)
            && (is_held() || !is_shared(&tx.catalog, id)))
}

fn version_in(catalog: &Snapshot, table: DescriptorId) -> Option<u64> {
    catalog.table_by_id(table).map(|table| table.version)
}

impl Locker<'_> {
    /// Takes weak locks for a statement that runs with the catalog `used`. Returns `false` if another transaction has
    /// changed one of the tables since. The statement must then go on with [`Tx::catalog`], and choose its locks again.
    ///
    /// # Errors
    /// 55P03 or 40P01. 40001 if the snapshot has to move and cannot, or a kept one has the rows in another storage.
    pub async fn lock_late(&mut self, weak: &WeakLocks, used: &Snapshot) -> Result<bool> {
        self.tx.follow_catalog().await?;
        if !self.tx.txn().rules().validates_reads {
            self.lock_beside_snapshot(weak).await?;
        } else if let Some(noted) = self.begin_weak(weak, true) {
            self.finish_weak(weak, noted, Wait::Block, true).await?;
        }
        self.tx.follow_catalog().await?;
        // After a change by one of its own routines, the write fails with 55006.
        let is_outdated = |id: DescriptorId| {
            version_in(used, id) != version_in(&self.tx.catalog, id) && !self.tx.has_changed(id)
        };
        if weak.reached().iter().any(|(id, _)| is_outdated(id)) && !planted::on(Bug::PartitionAsBound) {
            return Ok(false);
        }
        self.tx.add_late_reads(weak.reached());
        if self.tx.has_newer_catalog() {
            self.tx.require_present_storage(weak).await?;
        }
        Ok(true)
    }

    /// At the weaker levels a wait does not move the snapshot. The catalog moves only if one of the tables has changed.
    async fn lock_beside_snapshot(&mut self, weak: &WeakLocks) -> Result<()> {
        let (shared, options) = (self.shared, self.options(Wait::Block, Fence::Never));
        let noted = shared.table_locks.note(&weak.locks, self.tx.catalog_ts());
        let is_open =
            |(table, mode): &&(u32, Mode)| needs_guard(*mode) && !self.tx.table_locks.guarded.contains(table);
        let open: Vec<(u32, Mode)> = weak.locks.iter().filter(is_open).copied().collect();
        let version = self.tx.catalog.shared_version;
        if noted == Noted::Held
            && open.iter().all(|(table, _)| self.node.barriers.is_known_free(version, *table))
        {
            for (table, _) in open {
                let spans = barriers::guard_spans(table, shared.table_locks.owner());
                self.tx.note_guard(table, &spans);
                spans.into_iter().for_each(|span| self.tx.add_late_catalog_read(span));
            }
            return Ok(());
        }
        self.tx.before_wait().await?;
        if noted == Noted::Blocked {
            let _span = base::trace::span(base::trace::Kind::LockWait);
            shared.table_locks.lock(&weak.locks, options).await.map_err(|error| self.explain(error))?;
        }
        if !open.is_empty() {
            self.guard_in_present(&open, options).await?;
        }
        let (_, present) = stored_catalog::begin(&self.node.catalog, TxnOptions::default()).await?;
        let known = self.tx.committed_catalog();
        let has_changed = |table: DescriptorId| version_in(known, table) != version_in(&present, table);
        if !weak.locks.iter().any(|(table, _)| has_changed(DescriptorId(*table))) {
            return Ok(());
        }
        // A stable function binds its queries in the newer catalog, and must not read a new index at the old snapshot.
        // Any partition may call one in a CHECK.
        match present.has_routines() {
            true => self.tx.catch_up().await,
            false => self.tx.take_present_catalog().await,
        }
    }
}
