//! Locks a partition when the first row of a statement leads there: a new row, or the value of a foreign key (K16).
//!
//! If the partition has changed by then, the statement gets the newer catalog, and the row is routed again.

use std::sync::Arc;

use catalog::{DescriptorId, ForeignKeyDescriptor, Snapshot, TableDescriptor};
use datum::{Datum, Result};
use exec_state::transaction::table_locks::{Locker, Mode, WeakLocks, is_locked};

use super::first_error::is_about_row;
use super::foreign_keys::{target_of, values_of};
use super::referencing::convert;
use super::routing::{Router, row_of_key};
use crate::Cx;

/// A partition and those above it, without `root`, which the statement has locked before it began.
fn path<'a>(
    root: DescriptorId,
    partition: &'a TableDescriptor,
    catalog: &'a Snapshot,
) -> impl Iterator<Item = &'a TableDescriptor> {
    let above = catalog.partitioned_ancestors(partition).map(|table| &**table);
    std::iter::once(partition).chain(above).take_while(move |table| table.id != root)
}

/// Whether the transaction is known to have all locks for a row of `root` in this partition.
pub(super) fn are_held(root: DescriptorId, partition: &TableDescriptor, mode: Mode, cx: &Cx<'_>) -> bool {
    let session = cx.session();
    path(root, partition, &session.catalog.snapshot).all(|table| {
        is_locked(table, mode, &session.shared, &cx.tx)
            && (mode == Mode::RowShare || WeakLocks::own_keys(table).next().is_none())
    })
}

/// Locks the lowest table that a row belongs to, and returns it. `None` if the row's key cannot be computed, which its
/// checks report in their turn.
pub(super) async fn route(
    router: &Router,
    row: &[Datum],
    mode: Mode,
    cx: &mut Cx<'_>,
) -> Result<Option<Arc<TableDescriptor>>> {
    loop {
        let lowest = match cx.waiting(|cx| router.lowest(row, cx)).await {
            Err(error) if is_about_row(&error) => return Ok(None),
            lowest => lowest?,
        };
        if are_held(router.root.id, &lowest, mode, cx) {
            return Ok(Some(lowest));
        }
        let weak = {
            let (catalog, owner) = (&cx.session().catalog.snapshot, cx.session().shared.table_locks.owner());
            let path: Vec<&TableDescriptor> = path(router.root.id, &lowest, catalog).collect();
            WeakLocks::of_partition(&path, mode, catalog, owner)
        };
        if super::boxed(take(&weak, cx)).await? {
            return Ok(Some(lowest));
        }
    }
}

/// Before ON CONFLICT updates a row of a locked partition: locks the tables that reference only this part of `root`.
pub(super) async fn lock_referencing(
    root: DescriptorId,
    partition: &TableDescriptor,
    cx: &mut Cx<'_>,
) -> Result<()> {
    while path(root, partition, &cx.session().catalog.snapshot).any(|table| !table.referenced_by.is_empty()) {
        let owner = cx.session().shared.table_locks.owner();
        let weak = WeakLocks::of_update(partition, &cx.session().catalog.snapshot, owner);
        if super::boxed(take(&weak, cx)).await? {
            break;
        }
    }
    Ok(())
}

/// Whether the rows with this foreign key need [`lock_targets`].
pub(super) fn has_late_targets(key: &ForeignKeyDescriptor, cx: &Cx<'_>) -> bool {
    cx.session().catalog.snapshot.table_by_id(key.target).is_some_and(|target| target.is_partitioned())
        && !key.period
        && !key.not_enforced
}

/// Locks the partitions in which the checks of a foreign key will look for these rows, now or later.
pub(super) async fn lock_targets(
    table: &TableDescriptor,
    key: &ForeignKeyDescriptor,
    rows: &[&[Datum]],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let target = target_of(key, cx.session())?;
    let router = Router::new(&target);
    for row in rows {
        let values = values_of(table, &key.columns, row);
        if values.iter().any(Datum::is_null) {
            continue;
        }
        // The check fails in the same way, before it reads.
        let Ok(Some(values)) = convert(&values, (table, &key.columns), (&target, &key.target_columns), cx)
        else {
            continue;
        };
        route(&router, &row_of_key(&target, &key.target_columns, &values), Mode::RowShare, cx).await?;
    }
    Ok(())
}

/// Returns `false` if the statement has got a newer catalog, in which other locks may be needed.
async fn take(weak: &WeakLocks, cx: &mut Cx<'_>) -> Result<bool> {
    let session = cx.session().clone();
    let mut locker = Locker { node: cx.node, shared: &session.shared, tx: cx.tx.tx() };
    let is_current = locker.lock_late(weak, &session.catalog.snapshot).await?;
    if !is_current {
        cx.state.session = Arc::new(session.with_catalog(cx.tx.catalog.clone()));
    }
    Ok(is_current)
}
