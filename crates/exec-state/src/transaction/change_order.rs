//! Reads and changes the [`ChangeOrder`] of a database, and finds the writers that a change would fail.
//!
//! ```text
//!   Net ── a slot is wanted ──► Preparing ── older writers have ended ──► Statements ── no slot is left ──► Net
//! ```
//! Any node may take any of these steps. The crate `publisher` decides when.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::{Span, TxnId};
use catalog::{ChangeOrder, DatabaseDescriptor, Descriptor, DescriptorId, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::BoxFuture;
use table_locks::Mode;
use txn::TxnOptions;

use crate::basics::planted::{self, Bug};
use crate::node::{Node, stored_catalog};
use crate::transaction::{ReadsAt, Tx};

impl Node {
    /// The order of a database now.
    pub fn change_order(&self, database: DescriptorId) -> BoxFuture<'_, Result<ChangeOrder>> {
        Box::pin(async move {
            Ok(stored_catalog::begin(&self.catalog, TxnOptions::default()).await?.1.change_order(database))
        })
    }

    /// Takes the step after `from`, unless the database has left that order. It does not return to [`ChangeOrder::Net`]
    /// while the record of a slot `needs_order`. Returns 40001 if the caller should look again.
    pub fn advance_change_order(
        self: &Arc<Self>,
        database: DescriptorId,
        from: ChangeOrder,
        needs_order: fn(&[u8], DescriptorId) -> bool,
    ) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let mut tx = Tx::begin(&self.catalog, &self.memory, None, ReadsAt::Now).await?;
            let Some(old) = tx.catalog.database_by_id(database).cloned() else {
                let message = format!("database with OID {} does not exist", database.0);
                return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
            };
            let change_order = match from {
                _ if old.change_order != from => return Ok(()),
                ChangeOrder::Net => ChangeOrder::Preparing,
                ChangeOrder::Preparing => {
                    if !planted::on(Bug::SlotOvertakesWriters) {
                        tx.delete(keys::change_order_marker(database))?;
                    }
                    ChangeOrder::Statements(tx.catalog.version)
                }
                ChangeOrder::Statements(_) => {
                    let slots = tx.system_keys().scan_now(Span::prefix(keys::replication_slot(""))).await?;
                    if slots.iter().any(|(_, record)| needs_order(record, database)) {
                        return Ok(());
                    }
                    ChangeOrder::Net
                }
            };
            let new = DatabaseDescriptor { change_order, ..(*old).clone() };
            tx.put_descriptor(database, Descriptor::Database(Arc::new(new)))?;
            tx.commit(self).await.map(drop)
        })
    }

    /// The transactions that may have changed rows of a database, at all nodes that answer, with their process ids.
    pub fn writers_in(&self, database: DescriptorId) -> BoxFuture<'_, BTreeSet<(i32, TxnId)>> {
        Box::pin(async move {
            if planted::on(Bug::SlotOvertakesWriters) {
                return BTreeSet::new();
            }
            let mut locks = self.table_locks.statuses();
            if let Some(gateways) = self.gateways.get() {
                locks.extend(gateways.locks().await.found.tables);
            }
            locks.retain(|lock| matches!(lock.mode, Mode::RowExclusive | Mode::AccessExclusive));
            let pids: BTreeSet<i32> = locks.iter().map(|lock| lock.pid).collect();
            let mut sessions = self.busy_sessions().await.found;
            sessions.retain(|it| it.status.database == database.0 && pids.contains(&it.status.pid));
            sessions.iter().filter_map(|session| Some((session.status.pid, session.txn()?))).collect()
        })
    }
}
