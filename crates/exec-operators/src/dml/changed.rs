//! Rows that change between the read and the write of one statement.
//!
//! UPDATE and DELETE remove the index entries of the row as they have read it. If a trigger, a function or another part
//! of the statement has changed the row since, its new entries would stay behind. So such a row is never written.

use std::sync::Arc;

use base::Key;
use base::map::HashSet;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use sql::plan::{PlanKind, Query};
use txn::OwnWrites;

use super::RowWriter;
use crate::Cx;

const TRIGGERED_DATA_CHANGE_VIOLATION: &str = "27000";

/// The moment at which rows were read, in the order of the transaction's writes.
#[derive(Clone, Copy)]
pub struct ReadAt(u64);

impl ReadAt {
    /// The rows that the statement scans.
    pub(crate) fn statement(cx: &Cx<'_>) -> ReadAt {
        ReadAt(cx.tx.txn().read_sequence(OwnWrites::BeforeStatement))
    }

    /// Rows that were read just now, with the statement's own writes.
    pub(crate) fn now(cx: &Cx<'_>) -> ReadAt {
        ReadAt(cx.tx.txn().read_sequence(OwnWrites::All))
    }

    /// Returns 27000 if a routine has changed one of these rows. `verb` is `updated` or `deleted`.
    pub(crate) fn require_unchanged<'r>(
        self,
        writer: &RowWriter,
        rows: impl IntoIterator<Item = &'r [Datum]>,
        verb: &str,
        cx: &Cx<'_>,
    ) -> Result<()> {
        if !cx.state.calls.wrote {
            return Ok(());
        }
        for row in rows {
            if cx.tx.txn().is_written_after(&writer.key(row, cx)?, self.0)? {
                let message = format!(
                    "tuple to be {verb} was already modified by an operation triggered by the current command"
                );
                return Err(Error::new(TRIGGERED_DATA_CHANGE_VIOLATION, message).hint(
                    "Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.",
                ));
            }
        }
        Ok(())
    }
}

/// Whether the transaction has changed or deleted the row with this key since the statement began. As in PostgreSQL,
/// FOR UPDATE leaves out such a row: a cursor would return a version that no longer exists.
pub(crate) fn is_superseded(key: &Key, cx: &Cx<'_>) -> Result<bool> {
    Ok(cx.tx.txn().is_written_after(key, ReadAt::statement(cx).0)?)
}

/// Whether a data-modifying WITH of the same statement has changed the row with this key.
pub(super) fn is_own_change(key: &Key, cx: &Cx<'_>) -> Result<bool> {
    match &cx.state.triggers.written {
        None => Ok(false),
        Some(written) if cx.state.calls.wrote => Ok(written.contains(key)),
        Some(_) => is_superseded(key, cx),
    }
}

/// Whether an upsert may overwrite the changes of a query's WITH. PostgreSQL runs the statements that nothing reads
/// last, and an UPDATE then skips the rows that the upsert has changed.
pub(crate) fn gives_way(query: &Query) -> bool {
    let mut plans = query.ctes.iter().flat_map(|cte| cte.plan.subtree());
    plans.all(|plan| {
        plan.written_table().is_none()
            || plan.columns.is_empty() && !matches!(plan.kind, PlanKind::Insert { .. })
    })
}

/// Whether ON CONFLICT DO UPDATE must not change the row with this key, because another part of the statement has.
pub(super) fn is_upserted_twice(key: &Key, cx: &Cx<'_>) -> Result<bool> {
    Ok(!cx.state.triggers.with_gives_way && is_own_change(key, cx)?)
}

/// Leaves out the rows for which [`is_own_change`] is true, as PostgreSQL does.
pub(super) fn without_own_changes(batch: Batch, writer: &RowWriter, cx: &Cx<'_>) -> Result<Batch> {
    if cx.state.triggers.written.is_none() {
        return Ok(batch);
    }
    let mut out = Batch::with_capacity(batch.width(), batch.len());
    for row in batch.into_rows() {
        if !is_own_change(&writer.key(&row[..writer.table().columns.len()], cx)?, cx)? {
            out.push(row);
        }
    }
    Ok(out)
}

/// Returns 55006 if a routine has changed the columns, indexes, storage or bounds of a table that the statement writes.
pub(crate) fn require_same_layout(table: &Arc<TableDescriptor>, cx: &mut Cx<'_>) -> Result<()> {
    let is_same = |now: &Arc<TableDescriptor>| {
        Arc::ptr_eq(now, table)
            || now.storage_id == table.storage_id
                && now.next_column_id == table.next_column_id
                && now.next_index_id == table.next_index_id
                && now.columns.iter().map(|c| c.nullable).eq(table.columns.iter().map(|c| c.nullable))
                && now.indexes.len() == table.indexes.len()
                && now.checks == table.checks
                && now.foreign_keys == table.foreign_keys
                && now.referenced_by == table.referenced_by
    };
    if !cx.state.calls.wrote {
        return Ok(());
    }
    let (before, now) = (&cx.state.session.catalog.snapshot, &cx.tx.catalog);
    if now.table_by_id(table.id).is_some_and(is_same) && has_same_bounds(table, before, now) {
        return Ok(());
    }
    let message = format!(
        "cannot ALTER TABLE \"{}\" because it is being used by active queries in this session",
        table.name
    );
    Err(Error::new(sqlstate::OBJECT_IN_USE, message))
}

/// Whether the same rows belong in a table as before.
fn has_same_bounds(table: &Arc<TableDescriptor>, before: &Snapshot, now: &Snapshot) -> bool {
    let keeps = |old: &Arc<TableDescriptor>| {
        now.table_by_id(old.id).is_some_and(|new| {
            new.inheritance.bound == old.inheritance.bound
                && new.inheritance.parents == old.inheritance.parents
        })
    };
    let mut child = table;
    for parent in before.partitioned_ancestors(table) {
        // A default partition has the rows that the others do not take.
        let keeps_others = || {
            now.table_by_id(parent.id)
                .is_some_and(|new| new.inheritance.children == parent.inheritance.children)
                && before.children(parent).all(keeps)
        };
        if !keeps(child) || child.is_default_partition() && !keeps_others() {
            return false;
        }
        child = parent;
    }
    keeps(child)
}

/// [`require_same_layout`] for a table and all of its descendants.
pub(super) fn require_same_tables(root: DescriptorId, cx: &mut Cx<'_>) -> Result<()> {
    if !cx.state.calls.wrote || cx.state.session.catalog.snapshot.local == cx.tx.catalog.local {
        return Ok(());
    }
    let tables = with_descendants(vec![root], &cx.state.session.catalog.snapshot);
    tables.iter().try_for_each(|table| require_same_layout(table, cx))
}

/// These tables and their descendants, each once.
pub fn with_descendants(mut ids: Vec<DescriptorId>, catalog: &Snapshot) -> Vec<Arc<TableDescriptor>> {
    let (mut seen, mut tables) = (HashSet::default(), Vec::new());
    while let Some(id) = ids.pop() {
        if let Some(table) = catalog.table_by_id(id).filter(|_| seen.insert(id)) {
            ids.extend(&table.inheritance.children);
            tables.push(table.clone());
        }
    }
    tables
}
