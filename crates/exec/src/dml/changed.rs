//! Rows that change between the read and the write of one statement.
//!
//! UPDATE and DELETE remove the index entries of the row as they have read it. If a trigger, a function or another part
//! of the statement has changed the row since, its new entries would stay behind. So such a row is never written.

use std::sync::Arc;

use base::Key;
use catalog::TableDescriptor;
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use txn::OwnWrites;

use super::RowWriter;
use crate::operators::Cx;

const TRIGGERED_DATA_CHANGE_VIOLATION: &str = "27000";

/// The moment at which rows were read, in the order of the transaction's writes.
#[derive(Clone, Copy)]
pub(crate) struct ReadAt(u64);

impl ReadAt {
    /// The rows that the statement scans.
    pub fn statement(cx: &Cx<'_>) -> ReadAt {
        ReadAt(cx.txn.read_sequence(OwnWrites::BeforeStatement))
    }

    /// Rows that were read just now, with the statement's own writes.
    pub fn now(cx: &Cx<'_>) -> ReadAt {
        ReadAt(cx.txn.read_sequence(OwnWrites::All))
    }

    /// Returns 27000 if a routine has changed one of these rows. `verb` is `updated` or `deleted`.
    pub fn require_unchanged<'r>(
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
            if cx.txn.is_written_after(&writer.key(row, cx)?, self.0)? {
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

/// Leaves out the rows that a data-modifying WITH of the same statement has changed, as PostgreSQL does.
pub(super) fn without_own_changes(batch: Batch, writer: &RowWriter, cx: &Cx<'_>) -> Result<Batch> {
    let Some(written) = &cx.state.triggers.written else { return Ok(batch) };
    let is_own = |key: &Key| match cx.state.calls.wrote {
        true => Ok(written.contains(key)),
        false => cx.txn.is_written_after(key, ReadAt::statement(cx).0),
    };
    let mut out = Batch::with_capacity(batch.width(), batch.len());
    for row in batch.into_rows() {
        if !is_own(&writer.key(&row[..writer.table().columns.len()], cx)?)? {
            out.push(row);
        }
    }
    Ok(out)
}

/// Returns 55006 if a routine has changed the columns, indexes or storage of a table that the statement writes.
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
    if !cx.state.calls.wrote || cx.txn.tx().catalog.table_by_id(table.id).is_some_and(is_same) {
        return Ok(());
    }
    let message = format!(
        "cannot ALTER TABLE \"{}\" because it is being used by active queries in this session",
        table.name
    );
    Err(Error::new(sqlstate::OBJECT_IN_USE, message))
}
