//! [`Target`]: writes one row at a time to a table or view, with its triggers.
//!
//! The order for a row is PostgreSQL's: BEFORE triggers, generated columns, policies, NOT NULL and CHECK, the write with
//! its unique keys, CHECK OPTION. Foreign keys and AFTER triggers wait for the end of the statement.

use std::sync::Arc;

use catalog::TriggerEvent::{self, Delete, Insert, Update};
use catalog::{ColumnId, RelationKind, TableDescriptor, TriggerTiming};
use datum::volatility::Volatility;
use datum::{Datum, Error, Result};
use exec_state::basics::expressions;
use exec_state::transaction::deferred::{Check, RemovedKey};
use sql::plan::{PlanKind, RowPlan, RowStep};
use sql_eval::{EvalContext, Expr};

use super::changed::{ReadAt, require_same_layout};
use super::tree_triggers::TreeTriggers;
use super::{RowWriter, foreign_keys, violation};
use crate::triggers::Operation;
use crate::{Cx, build, eval_rows};

/// A table or view that is written row by row.
pub struct Target<'p> {
    pub table: &'p Arc<TableDescriptor>,
    /// `None` for a view.
    pub(crate) writer: Option<RowWriter>,
    checks: &'p [(String, Expr)],
    plans: &'p [RowPlan],
    /// The positions and values of generated columns.
    generated: Vec<(usize, Expr)>,
    /// The columns that UPDATE assigns.
    assigned: Vec<ColumnId>,
}

impl<'p> Target<'p> {
    pub fn new(
        table: &'p Arc<TableDescriptor>,
        checks: &'p [(String, Expr)],
        plans: &'p [RowPlan],
        cx: &Cx<'_>,
    ) -> Result<Target<'p>> {
        let is_view = matches!(table.kind, RelationKind::View { .. });
        let writer = if is_view { None } else { Some(RowWriter::new(table, cx)?.leaving_triggers()) };
        let generated = sql::bind_generated(table, &cx.session().catalog)?;
        Ok(Target { table, writer, checks, plans, generated, assigned: Vec::new() })
    }

    /// Sets the positions of the columns that UPDATE assigns. A generated column counts if it can change.
    pub fn assign(&mut self, ordinals: impl Iterator<Item = usize>) {
        let mut ordinals: Vec<usize> = ordinals.filter(|at| !self.is_generated(*at)).collect();
        let any_may_change = self.table.triggers.has_row_trigger(TriggerTiming::Before, Update);
        for (at, value) in &self.generated {
            if any_may_change || value.columns().iter().any(|read| ordinals.contains(&(*read as usize))) {
                ordinals.push(*at);
            }
        }
        self.assigned = ordinals.into_iter().map(|at| self.table.columns[at].id).collect();
    }

    pub(crate) fn operation(&self, event: TriggerEvent) -> Operation<'_> {
        Operation { table: self.table, event, assigned: &self.assigned }
    }

    fn is_generated(&self, ordinal: usize) -> bool {
        self.generated.iter().any(|(at, _)| *at == ordinal)
    }

    /// Computes a row to insert from one expression for each column. Generated columns stay NULL.
    pub fn inserted_row(&self, row: &[Expr], input: &[Datum], eval: &EvalContext<'_>) -> Result<Vec<Datum>> {
        let value = |(at, expr): (usize, &Expr)| match self.is_generated(at) {
            true => Ok(Datum::Null),
            false => expr.eval(input, eval),
        };
        row.iter().enumerate().map(value).collect()
    }

    /// [`Target::inserted_row`] ahead of its time: the values that cannot be known yet are NULL.
    pub(crate) fn guessed_row(&self, row: &[Expr], input: &[Datum], cx: &Cx<'_>) -> Vec<Datum> {
        let value = |(at, expr): (usize, &Expr)| {
            let is_known = !self.is_generated(at) && expr.volatility() != Volatility::Volatile;
            is_known.then(|| cx.guess(|cx| expr.eval(input, &cx.eval()))).flatten().unwrap_or_default()
        };
        row.iter().enumerate().map(value).collect()
    }

    /// Whether a trigger may change or skip a row that is inserted.
    pub(crate) fn may_replace_inserted(&self, cx: &Cx<'_>) -> bool {
        let tables = cx.session().catalog.snapshot.with_descendants(self.table.id);
        tables.iter().any(|table| table.triggers.has_row_trigger(TriggerTiming::Before, Insert))
    }

    /// Computes an updated row. The input begins with the old row. Generated columns become NULL.
    pub(crate) fn updated_row(
        &self,
        set: &[(usize, Expr)],
        input: &[Datum],
        eval: &EvalContext<'_>,
    ) -> Result<Vec<Datum>> {
        let mut new = input[..self.table.columns.len()].to_vec();
        for (at, expr) in set {
            new[*at] = if self.is_generated(*at) { Datum::Null } else { expr.eval(input, eval)? };
        }
        Ok(new)
    }

    /// Inserts a row. Returns it as it was written, or `None` if a trigger has skipped it.
    pub async fn insert(&self, row: Vec<Datum>, cx: &mut Cx<'_>) -> Result<Option<Vec<Datum>>> {
        let Some(row) = self.propose(row, cx).await? else { return Ok(None) };
        self.insert_proposed(&row, cx).await?;
        Ok(Some(row))
    }

    /// The first half of an insert: all that comes before unique keys.
    pub(crate) async fn propose(&self, mut row: Vec<Datum>, cx: &mut Cx<'_>) -> Result<Option<Vec<Datum>>> {
        if !self.before(Insert, None, Some(&mut row), cx).await? {
            return Ok(None);
        }
        self.complete(&mut row, RowStep::InsertPolicy, cx).await?;
        Ok(Some(row))
    }

    /// The second half of an insert.
    pub(crate) async fn insert_proposed(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        if let Some(writer) = &self.writer {
            let before = queued(cx);
            writer.insert(&[row], cx).await?;
            foreign_keys::inserted(self.table, &[row], cx).await?;
            self.after(Insert, (None, Some(row)), queued_since(before, cx), cx).await?;
        }
        self.check_option(row, cx).await
    }

    /// Updates a row. Returns it as it was written, or `None` if a trigger has skipped it.
    pub async fn update(
        &self,
        old: &[Datum],
        mut new: Vec<Datum>,
        read_at: ReadAt,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Vec<Datum>>> {
        self.require_unchanged(old, read_at, "updated", cx)?;
        if !self.before(Update, Some(old), Some(&mut new), cx).await? {
            return Ok(None);
        }
        self.complete(&mut new, RowStep::UpdatePolicy, cx).await?;
        if let Some(writer) = &self.writer {
            self.require_unchanged(old, read_at, "updated", cx)?;
            note_written(writer, old, cx)?;
            let before = queued(cx);
            writer.update(&[(old, &new)], cx).await?;
            foreign_keys::updated(self.table, &[(old, &new)], cx).await?;
            self.after(Update, (Some(old), Some(&new)), queued_since(before, cx), cx).await?;
        }
        self.check_option(&new, cx).await?;
        Ok(Some(new))
    }

    /// Deletes a row. Returns `false` if a trigger has skipped it.
    pub async fn delete(&self, old: &[Datum], read_at: ReadAt, cx: &mut Cx<'_>) -> Result<bool> {
        // PostgreSQL says "updated" here, because it locks the row for its BEFORE triggers.
        if self.table.triggers.has_row_trigger(TriggerTiming::Before, Delete) {
            self.require_unchanged(old, read_at, "updated", cx)?;
        }
        if !self.before(Delete, Some(old), None, cx).await? {
            return Ok(false);
        }
        if let Some(writer) = &self.writer {
            self.require_unchanged(old, read_at, "deleted", cx)?;
            note_written(writer, old, cx)?;
            let before = queued(cx);
            cx.waiting(|cx| writer.delete(old, cx)).await?;
            foreign_keys::deleted(self.table, &[old], cx).await?;
            self.after(Delete, (Some(old), None), queued_since(before, cx), cx).await?;
        }
        Ok(true)
    }

    /// Whether SET or WHERE of ON CONFLICT reads a WITH query.
    pub(crate) fn action_reads_with(&self) -> bool {
        let action = self
            .plans
            .iter()
            .filter(|plan| matches!(plan.step, RowStep::ConflictSet | RowStep::ConflictFilter));
        action.flat_map(|plan| plan.plan.subtree()).any(|plan| matches!(plan.kind, PlanKind::CteScan(_)))
    }

    /// Runs the plans for a step, and returns the row of the last one. `found` is the row that ON CONFLICT has found.
    pub async fn run(
        &self,
        step: RowStep,
        (new, found): (&[Datum], &[Datum]),
        cx: &mut Cx<'_>,
    ) -> Result<Option<Vec<Datum>>> {
        let mut last = None;
        for plan in self.plans {
            if plan.step != step {
                continue;
            }
            for (at, register) in &plan.bind {
                let value = new.get(*at).or_else(|| found.get(*at - new.len()));
                cx.state.registers[*register as usize] = value.cloned().unwrap_or_default();
            }
            let mut operator = build(&plan.plan);
            let mut row = None;
            // A scalar subquery with a second row fails only when that row is read.
            while let Some(batch) = operator.next(cx).await? {
                row = batch.into_rows().next();
            }
            last = Some(row.ok_or_else(|| Error::internal("the plan for a written row returned no row"))?);
        }
        Ok(last)
    }

    async fn before(
        &self,
        event: TriggerEvent,
        old: Option<&[Datum]>,
        new: Option<&mut Vec<Datum>>,
        cx: &mut Cx<'_>,
    ) -> Result<bool> {
        if let Some(triggers) = self.tree_triggers() {
            return super::boxed(triggers.before(old, new, cx)).await;
        }
        let timing = if self.writer.is_some() { TriggerTiming::Before } else { TriggerTiming::InsteadOf };
        let continues = self.operation(event).before_row(timing, old, new, cx).await?;
        require_same_layout(self.table, cx)?;
        Ok(continues)
    }

    async fn after(
        &self,
        event: TriggerEvent,
        rows: (Option<&[Datum]>, Option<&[Datum]>),
        keys: (Vec<Check>, Vec<RemovedKey>),
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        match self.tree_triggers() {
            Some(triggers) => super::boxed(triggers.after(self.operation(event), rows, keys, cx)).await,
            None => self.operation(event).after_row(rows, keys, cx).await,
        }
    }

    fn tree_triggers(&self) -> Option<TreeTriggers<'_>> {
        Some(TreeTriggers { writer: self.writer.as_ref()?.tree.as_ref()?, assigned: &self.assigned })
    }

    /// Computes the generated columns and the hidden key of a new row, and checks it.
    pub(super) async fn complete(&self, row: &mut [Datum], policy: RowStep, cx: &mut Cx<'_>) -> Result<()> {
        let Some(writer) = &self.writer else { return Ok(()) };
        for (at, value) in &self.generated {
            let value = eval_rows(cx, |eval| value.eval(row, eval)).await?;
            row[*at] = value;
        }
        if policy == RowStep::InsertPolicy && self.table.home_key().is_some() {
            super::boxed(super::regional_targets::infer_home(self.table, row, cx)).await?;
        }
        writer.complete_new(row, cx).await?;
        self.run(policy, (row, &[]), cx).await?;
        let checks = self.checks;
        cx.waiting(|cx| writer.check(row, checks, cx)).await
    }

    async fn check_option(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        let found = self.run(RowStep::CheckOption, (row, &[]), cx).await?.unwrap_or_default();
        match found.first().and_then(Datum::as_str) {
            Some(view) => Err(violation::check_option(self.table, view, row, cx)),
            None => Ok(()),
        }
    }

    fn require_unchanged(&self, row: &[Datum], read_at: ReadAt, verb: &str, cx: &Cx<'_>) -> Result<()> {
        self.writer.as_ref().map_or(Ok(()), |writer| read_at.require_unchanged(writer, [row], verb, cx))
    }
}

fn note_written(writer: &RowWriter, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
    let key = cx.state.triggers.written.is_some().then(|| writer.key(row, cx)).transpose()?;
    if let Some(written) = &mut cx.state.triggers.written {
        written.extend(key);
    }
    Ok(())
}

/// How much work for foreign keys waits for the end of the statement.
fn queued(cx: &Cx<'_>) -> (usize, usize) {
    (cx.state.triggers.checks.len(), cx.state.triggers.gone.len())
}

/// Takes the work that was added since.
fn queued_since((checks, gone): (usize, usize), cx: &mut Cx<'_>) -> (Vec<Check>, Vec<RemovedKey>) {
    (cx.state.triggers.checks.split_off(checks), cx.state.triggers.gone.split_off(gone))
}

/// The action of a foreign key on a table with triggers: sets these columns of the rows, or deletes the rows.
pub(super) async fn act_on(
    table: &Arc<TableDescriptor>,
    rows: &[Vec<Datum>],
    set: Option<(&[ColumnId], &[Datum])>,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let read_at = ReadAt::now(cx);
    let (mut checks, mut assignments) = (Vec::new(), Vec::new());
    if let Some((columns, values)) = set {
        checks = expressions::checks_of(table, &cx.session().catalog)?;
        assignments.extend(
            columns.iter().zip(values).filter_map(|(id, value)| Some((table.column_ordinal(*id)?, value))),
        );
    }
    let mut target = Target::new(table, &checks, &[], cx)?;
    target.assign(assignments.iter().map(|(at, _)| *at));
    let operation = target.operation(if set.is_some() { Update } else { Delete });
    operation.before_statement(cx).await?;
    for old in rows {
        if set.is_none() {
            target.delete(old, read_at, cx).await?;
            continue;
        }
        let mut new = old.clone();
        target.generated.iter().for_each(|(at, _)| new[*at] = Datum::Null);
        assignments.iter().for_each(|(at, value)| new[*at] = (*value).clone());
        target.update(old, new, read_at, cx).await?;
    }
    operation.after_statement(cx).await
}
