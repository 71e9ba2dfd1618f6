//! A program as a [`RowUpdate`], which the leaseholder of its row runs and commits: UPDATE and DELETE by the primary key,
//! and INSERT of one row. The table has no other index and no foreign key.

use base::Key;
use catalog::streams::notes::may_write_or_emit;
use catalog::{OnCommit, Snapshot, TableDescriptor};
use datum::{Batch, Datum, Result};
use sql::plan::{OnConflict, PlanKind};
use sql_eval::program::OnRow;
use sql_eval::{Expr, RowUpdate};

use super::lookup::Lookup;
use super::{RowProgram, Steps, new_rows};
use crate::Cx;
use crate::dml::insert::{NewRows, make_rows};
use crate::dml::row_update::{add_xmin, all_immutable, assignments, pushed_filter, row_checks};
use crate::dml::{RowWriter, boxed, violation};

type Change = Option<(Key, RowUpdate)>;

impl RowProgram {
    /// Whether [`RowProgram::for_leaseholder`] may give a change.
    pub fn may_run_at_leaseholder(&self, catalog: &Snapshot) -> bool {
        // The check of a domain can call a user's function. The row would commit without what that reads and writes.
        let has_domain = |id| {
            catalog.type_by_id(id).is_some_and(|ty| ty.domain().is_some())
                || catalog
                    .table_by_id(id)
                    .is_some_and(|table| table.columns.iter().any(|c| c.ty.has_domains()))
        };
        self.changes_one_key
            && !(catalog.has_routines() && self.query.depends_on.iter().any(|(id, _)| has_domain(*id)))
    }

    /// The key of the row, and its change. `None` if the gateway must run the statement.
    pub async fn for_leaseholder(&self, cx: &mut Cx<'_>) -> Result<Option<(Key, RowUpdate)>> {
        let (change, writer) = match (&self.steps, &self.query.root.kind) {
            (
                Steps::Update { lookup, writer, .. },
                PlanKind::Update { table, set, checks, returning, .. },
            ) => {
                let Some(set) = assignments(set, cx)? else { return Ok(None) };
                let Some(checks) = row_checks(table, &set, checks, cx)? else { return Ok(None) };
                let change = of_row(lookup, writer, returning, |filter| OnRow::Update { filter, set }, cx)?;
                (change.map(|(key, update)| (key, RowUpdate { checks, ..update })), writer)
            }
            (Steps::Delete { lookup, writer }, PlanKind::Delete { returning, .. }) => {
                (of_row(lookup, writer, returning, |filter| OnRow::Delete { filter }, cx)?, writer)
            }
            (Steps::Insert { writers: [writer, _] }, _) => match new_rows(&self.query.root) {
                Some((new, [values])) => (boxed(insert(new, values, writer, cx)).await?, writer),
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        let Some((key, mut update)) = change.filter(|_| !cx.state.calls.is_used()) else { return Ok(None) };
        // Only an ordinary commit guards an id that the row may contain (XS3).
        if cx.session().shared.shown_transaction_id().is_some() {
            cx.session().recorded.rewind();
            return Ok(None);
        }
        add_xmin(&mut update, writer.layout.primary_with_xmin.clone(), cx.session().written_xmin());
        Ok(Some((key, update)))
    }
}

/// Whether a statement on one row changes nothing but the entry of its primary key.
pub(super) fn changes_one_key(statement: &PlanKind) -> bool {
    match statement {
        PlanKind::Update { table, set, .. } => has_only_primary_key(table) && keeps_key(table, set),
        PlanKind::Delete { table, .. } => has_only_primary_key(table) && table.referenced_by.is_empty(),
        PlanKind::Insert { table, on_conflict, .. } => {
            let keeps = match on_conflict {
                Some(OnConflict::Update { set, .. }) => keeps_key(table, set),
                _ => true,
            };
            keeps && has_only_primary_key(table) && table.indexes[0].primary
        }
        _ => false,
    }
}

/// Whether a row consists of its primary key entry only: no secondary indexes, no foreign keys.
fn has_only_primary_key(table: &TableDescriptor) -> bool {
    // Rows that COMMIT deletes must be among the transaction's writes.
    table.indexes.len() == 1
        && table.region_column().is_none()
        && table.foreign_keys.is_empty()
        && table.on_commit == OnCommit::PreserveRows
}

fn keeps_key(table: &TableDescriptor, set: &[(usize, Expr)]) -> bool {
    let key = catalog::layout::primary_key_ordinals(table);
    set.iter().all(|(ordinal, _)| !key.contains(ordinal))
}

/// The change of an existing row. `None` also if there is no such key, or if it cannot be computed without a wait.
fn of_row(
    lookup: &Lookup,
    writer: &RowWriter,
    returning: &[Expr],
    on_row: impl FnOnce(Option<Expr>) -> OnRow,
    cx: &Cx<'_>,
) -> Result<Change> {
    let (Some(filter), Some(returning), Ok(Some(key))) = (
        pushed_filter(lookup.scan.filter.as_ref(), cx)?,
        all_immutable(returning, cx)?,
        lookup.key(&cx.eval()),
    ) else {
        return Ok(None);
    };
    let layout = writer.layout.primary.clone();
    Ok(Some((key, RowUpdate { layout, insert: None, on_row: on_row(filter), checks: Vec::new(), returning })))
}

async fn insert(new: NewRows<'_>, values: &[Expr], writer: &RowWriter, cx: &mut Cx<'_>) -> Result<Change> {
    let NewRows { table, row, on_conflict, checks, returning, .. } = new;
    // The leaseholder would commit the row without its large objects, messages and idempotency keys.
    if values.iter().chain(row).chain(checks.iter().map(|(_, check)| check)).any(may_write_or_emit) {
        return Ok(None);
    }
    // Row security may look at the row that an upsert has replaced. The leaseholder has only the new one.
    let reads_old = |expr: &Expr| expr.columns().iter().any(|at| *at as usize >= table.columns.len());
    if on_conflict.is_some() && returning.iter().any(reads_old) {
        return Ok(None);
    }
    let Some(returning) = all_immutable(returning, cx)? else { return Ok(None) };
    let mut row_check = Vec::new();
    let on_row = match on_conflict {
        None => None,
        Some(OnConflict::Nothing(_)) => Some(OnRow::Nothing),
        Some(OnConflict::Update { set, filter, .. }) => {
            let (Some(set), Some(filter)) = (assignments(set, cx)?, pushed_filter(filter.as_ref(), cx)?)
            else {
                return Ok(None);
            };
            match row_checks(table, &set, checks, cx)? {
                Some(checks) => row_check = checks,
                None => return Ok(None),
            }
            Some(OnRow::Update { filter, set })
        }
    };
    // From here on, values may have been taken from sequences: the statement is pushed down in any case.
    let first = crate::eval_rows(cx, |eval| {
        values.iter().map(|expr| expr.eval(&[], eval)).collect::<Result<Vec<Datum>>>()
    })
    .await?;
    let mut batch = Batch::new(first.len());
    batch.push(first);
    let rows = make_rows(&batch, row, checks, writer, cx).await?;
    let row = rows.row(0).to_vec();
    let key = writer.layout.row_key(&row)?;
    let on_row = on_row
        .unwrap_or_else(|| OnRow::Fail(violation::unique(table, &table.indexes[0], &row, &[], cx.session())));
    let layout = writer.layout.primary.clone();
    Ok(Some((key, RowUpdate { layout, insert: Some(row), on_row, checks: row_check, returning })))
}
