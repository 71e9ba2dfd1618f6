//! One-row changes that are executed at the leaseholder: UPDATE and DELETE by a whole primary key, and INSERT of one
//! row, with or without ON CONFLICT. Only as transactions of their own, and on tables whose rows have no indexes or
//! foreign keys. Under contention they queue at the leaseholder and never fail.

use std::sync::Arc;

use base::{Key, Span};
use catalog::streams::notes::may_write_or_emit;
use catalog::{OnCommit, TableDescriptor};
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use exec_operators::Cx;
use exec_operators::dml::insert::make_rows;
use exec_operators::dml::row_update::{add_xmin, all_immutable, assignments, pushed_filter, row_checks};
use exec_operators::dml::{RowWriter, violation};
use exec_state::api::Completion;
use exec_state::bounds::Preconditions;
use exec_state::counters::{RowChange, ScanTarget};
use exec_state::error::from_commit;
use exec_state::state::Tx;
use exec_state::table_locks::WeakLocks;
use sql::StatementKind;
use sql::plan::{OnConflict, Plan, PlanKind, Query};
use sql_eval::program::OnRow;
use sql_eval::{Expr, RowUpdate};
use txn::UpdateOptions;

use crate::session::output::Output;
use crate::session::portal::{Bound, Portal, Progress};
use crate::session::{Block, Session};

/// A change that is ready to be sent.
pub(in crate::session) struct SingleRow {
    bound: Arc<Bound>,
    key: Key,
    update: Arc<RowUpdate>,
    reads: Vec<Span>,
}

/// Whether a row consists of its primary key entry only: no secondary indexes, no foreign keys.
fn has_only_primary_key(table: &TableDescriptor) -> bool {
    // Rows that COMMIT deletes must be among the transaction's writes.
    !table.is_partition()
        && !table.is_tree()
        && table.indexes.len() == 1
        && table.region_column().is_none()
        && table.foreign_keys.is_empty()
        && table.on_commit == OnCommit::PreserveRows
}

fn keeps_key(table: &TableDescriptor, set: &[(usize, Expr)]) -> bool {
    let key = catalog::layout::primary_key_ordinals(table);
    set.iter().all(|(ordinal, _)| !key.contains(ordinal))
}

/// The key values and the filter of a scan that finds at most one row.
fn one_row(plan: &Plan, table: &TableDescriptor) -> Option<(Vec<Expr>, Option<Expr>)> {
    let PlanKind::Scan(scan) = &plan.kind else { return None };
    let [bound] = scan.bounds.as_slice() else { return None };
    let whole = scan.table.id == table.id
        && catalog::layout::is_primary_index(&scan.table, scan.index)
        && bound.eq.len() == scan.table.indexes[0].keys.len()
        && scan.limit.is_none()
        && scan.output.len() == table.columns.len()
        && scan.output.iter().enumerate().all(|(i, o)| i == *o);
    whole.then(|| (bound.eq.clone(), scan.filter.clone()))
}

impl Session {
    /// Whether the state of the session lets a statement that commits be pushed down.
    pub(in crate::session) fn may_push_down(&self, portal: &Portal, kind: StatementKind) -> bool {
        let is_whole_transaction =
            self.block == Block::Implicit && self.tx.as_ref().is_none_or(Tx::is_untouched);
        matches!(kind, StatementKind::Insert | StatementKind::Update | StatementKind::Delete)
            && matches!(portal.progress, Progress::New)
            && self.situation().sends_single_row(is_whole_transaction)
            && self.read_at.is_none()
            && !self.shared.enforces_home_region(&self.node)
    }

    /// Converts the statement to a change of one row, if it can be pushed down.
    pub(in crate::session) async fn push_down(&mut self, portal: &mut Portal) -> Result<Option<SingleRow>> {
        self.ensure_tx().await?;
        let bound = self.bind_prepared(&portal.prepared).await?;
        let Some(query) = bound.query.clone() else { return Ok(None) };
        if !may_push(&query) {
            return Ok(None);
        }
        // The leaseholder would commit the row without what a user's function reads and writes.
        let catalog = self.parts()?.0.catalog.as_ref();
        // The check of a domain can call one too.
        let may_call = |id| {
            catalog.routine_by_id(id).is_some()
                || catalog.type_by_id(id).is_some_and(|ty| ty.domain().is_some())
                || catalog
                    .table_by_id(id)
                    .is_some_and(|table| table.columns.iter().any(|c| c.ty.has_domains()))
        };
        if catalog.may_call_routine(&query.depends_on) && query.depends_on.iter().any(|(id, _)| may_call(*id))
        {
            return Ok(None);
        }
        bound.check_privileges()?;
        self.lock_weakly_to_run(&bound).await?;
        let mut state = self.statement_state(portal.params.clone())?;
        let Some(tx) = &mut self.tx else { return Ok(None) };
        let mut cx = Cx::new(tx, &mut state, &self.node);
        let change = match &query.root.kind {
            PlanKind::Update { table, input, set, checks, returning } => {
                let Some((eq, filter)) = one_row(input, table) else { return Ok(None) };
                update(table, &eq, filter, set, checks, returning, &cx)?
            }
            PlanKind::Delete { table, input, returning } => {
                let Some((eq, filter)) = one_row(input, table) else { return Ok(None) };
                delete(table, &eq, filter, returning, &cx)?
            }
            PlanKind::Insert { table, input, row, on_conflict, checks, returning } => {
                Box::pin(insert(table, input, row, on_conflict.as_ref(), checks, returning, &mut cx)).await?
            }
            _ => None,
        };
        let Some((key, mut update)) = change.filter(|_| !cx.state.calls.is_used()) else { return Ok(None) };
        // Only an ordinary commit guards an id that the row may contain (XS3).
        if self.shared.shown_transaction_id().is_some() {
            self.recorded.rewind();
            return Ok(None);
        }
        let descriptors =
            query.depends_on.iter().map(|(table, _)| exec_state::stored_catalog::read_span(*table));
        let written = bound.weak_locks.get().into_iter().flat_map(WeakLocks::barriers);
        let reads = descriptors.chain(written).collect();
        if let PlanKind::Insert { table, .. }
        | PlanKind::Update { table, .. }
        | PlanKind::Delete { table, .. } = &query.root.kind
        {
            if let Some(xmin) = cx.session().stored_xmin() {
                add_xmin(&mut update, cx.layout(table)?.primary_with_xmin.clone(), xmin);
            }
            self.node.changes.add(table.id, 1);
        }
        Ok(Some(SingleRow { bound, key, update: Arc::new(update), reads }))
    }

    /// Counts what the leaseholder has read and written.
    fn count_pushed(&self, statement: &PlanKind, answer: &proto::UpdateResponse) {
        let (table, change, searches) = match statement {
            PlanKind::Insert { table, on_conflict, .. } if !answer.existed => {
                (table, RowChange::Insert, on_conflict.is_some())
            }
            PlanKind::Insert { table, .. } | PlanKind::Update { table, .. } => {
                (table, RowChange::Update(1), true)
            }
            PlanKind::Delete { table, .. } => (table, RowChange::Delete, true),
            _ => return,
        };
        let counters = &self.shared.counters;
        if searches {
            counters.scanned(ScanTarget::PrimaryKey(table.indexes[0].oid), 1, answer.existed.into());
        }
        if answer.commit_ts.is_some() {
            counters.changed(table, change, 1);
        }
    }

    /// Sends the change, and turns the answer into the portal's result.
    pub(in crate::session) async fn run_pushed(
        &mut self,
        portal: &mut Portal,
        pushed: SingleRow,
        output: &mut Output<'_, '_>,
    ) -> Result<Completion> {
        let Some(kind) = portal.prepared.parsed.as_ref().map(|parsed| parsed.kind()) else {
            return Ok(Completion::Empty);
        };
        let (read_ts, age) = match &self.tx {
            Some(tx) => (tx.read_ts(), Some(tx.txn.age())),
            None => Default::default(),
        };
        let mut reads = pushed.reads;
        reads.extend(self.commit_fence().await?);
        let options = UpdateOptions { reads, read_ts, with: Some(self.node.catalog.version.clone()), age };
        let done = self.node.coordinator.update_row(pushed.key, pushed.update, options).await;
        let answer = done.map_err(|error| self.commit_failed(from_commit(error)))?;
        if let Some(query) = &pushed.bound.query {
            self.count_pushed(&query.root.kind, &answer);
        }
        self.note_commit_at_leaseholder(answer.commit_ts);
        self.commit().await?;
        let affected = answer.row.as_ref().map_or(0, Batch::len);
        let bound = &pushed.bound;
        self.describe_output(bound, portal.formats(bound.width()), output);
        if let Some(row) = answer.row
            && row.width() > 0
        {
            output.hold(row);
        }
        portal.progress = Progress::Done;
        Ok(Completion::Done(format!("{} {affected}", kind.command_tag())))
    }
}

fn may_push(query: &Query) -> bool {
    if !query.ctes.is_empty() || query.registers > 0 {
        return false;
    }
    match &query.root.kind {
        PlanKind::Update { table, set, .. } => has_only_primary_key(table) && keeps_key(table, set),
        PlanKind::Delete { table, .. } => has_only_primary_key(table) && table.referenced_by.is_empty(),
        PlanKind::Insert { table, on_conflict, .. } => {
            let visible = table.indexes.first().is_some_and(|index| index.primary);
            let keeps = match on_conflict {
                Some(OnConflict::Update { set, .. }) => keeps_key(table, set),
                _ => true,
            };
            visible && has_only_primary_key(table) && keeps
        }
        _ => false,
    }
}

/// `None` if there is no such key, or if it cannot be computed here. The operators then run the statement.
fn key_of(table: &Arc<TableDescriptor>, eq: &[Expr], cx: &Cx<'_>) -> Result<Option<Key>> {
    let layout = cx.layout(table)?;
    let values =
        exec_state::bounds::key_values(&layout.primary, eq, &Preconditions::default(), &[], &cx.eval())
            .ok()
            .flatten();
    values.map(|values| layout.key_of(&values)).transpose()
}

/// Whether a statement that failed with this error at the leaseholder must run again at the gateway. There, error
/// messages contain the row, and a wait for a lock can be cancelled.
pub(in crate::session) fn must_run_at_gateway(error: &Error) -> bool {
    matches!(
        error.code(),
        sqlstate::NOT_NULL_VIOLATION | sqlstate::CHECK_VIOLATION | sqlstate::LOCK_NOT_AVAILABLE
    )
}

type Change = Option<(Key, RowUpdate)>;

fn update(
    table: &Arc<TableDescriptor>,
    eq: &[Expr],
    filter: Option<Expr>,
    set: &[(usize, Expr)],
    checks: &[(String, Expr)],
    returning: &[Expr],
    cx: &Cx<'_>,
) -> Result<Change> {
    let (Some(set), Some(filter), Some(returning), Some(key)) = (
        assignments(set, cx)?,
        pushed_filter(filter.as_ref(), cx)?,
        all_immutable(returning, cx)?,
        key_of(table, eq, cx)?,
    ) else {
        return Ok(None);
    };
    let Some(checks) = row_checks(table, &set, checks, cx)? else { return Ok(None) };
    let layout = cx.layout(table)?.primary.clone();
    let on_row = OnRow::Update { filter, set };
    Ok(Some((key, RowUpdate { layout, insert: None, on_row, checks, returning })))
}

fn delete(
    table: &Arc<TableDescriptor>,
    eq: &[Expr],
    filter: Option<Expr>,
    returning: &[Expr],
    cx: &Cx<'_>,
) -> Result<Change> {
    let (Some(filter), Some(returning), Some(key)) =
        (pushed_filter(filter.as_ref(), cx)?, all_immutable(returning, cx)?, key_of(table, eq, cx)?)
    else {
        return Ok(None);
    };
    let layout = cx.layout(table)?.primary.clone();
    let on_row = OnRow::Delete { filter };
    Ok(Some((key, RowUpdate { layout, insert: None, on_row, checks: Vec::new(), returning })))
}

async fn insert(
    table: &Arc<TableDescriptor>,
    input: &Plan,
    row: &[Expr],
    on_conflict: Option<&OnConflict>,
    checks: &[(String, Expr)],
    returning: &[Expr],
    cx: &mut Cx<'_>,
) -> Result<Change> {
    let values = match &input.kind {
        PlanKind::Values(rows) if rows.len() == 1 => rows,
        _ => return Ok(None),
    };
    // The leaseholder would commit the row without its large objects, messages and idempotency keys.
    if values[0].iter().chain(row).chain(checks.iter().map(|(_, check)| check)).any(may_write_or_emit) {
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
    let first = exec_operators::eval_rows(cx, |eval| {
        values[0].iter().map(|expr| expr.eval(&[], eval)).collect::<Result<Vec<Datum>>>()
    })
    .await?;
    let mut batch = Batch::new(first.len());
    batch.push(first);
    let writer = RowWriter::new(table, cx)?;
    let rows = make_rows(&batch, row, checks, &writer, cx).await?;
    let row = rows.row(0).to_vec();
    let key = writer.layout.row_key(&row)?;
    let on_row = on_row
        .unwrap_or_else(|| OnRow::Fail(violation::unique(table, &table.indexes[0], &row, &[], cx.session())));
    let layout = writer.layout.primary.clone();
    Ok(Some((key, RowUpdate { layout, insert: Some(row), on_row, checks: row_check, returning })))
}
