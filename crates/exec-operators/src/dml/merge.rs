//! MERGE: runs the first matching WHEN clause for each source row.

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use sql::plan::{MergeAction, MergeStep, Plan};
use sql_eval::Expr;
use sql_eval::expr::EvalContext;
use txn::Read;

use super::key_locks::{MergeLocks, differ};
use super::key_set::KeySet;
use super::merge_rows::MergeRows;
use super::{RowWriter, foreign_keys};
use crate::{Cx, Next, OneByOne, Operator, build, eval_rows};

pub(crate) struct Merge<'p> {
    table: &'p Arc<TableDescriptor>,
    plan: &'p Plan,
    input: OneByOne<'p>,
    /// Set if the rows of the input are locked before their changes are computed.
    locked: Option<Box<MergeRows<'p>>>,
    steps: &'p [MergeStep],
    checks: &'p [(String, Expr)],
    returning: &'p [Expr],
    writer: Option<RowWriter>,
    /// The primary keys of the table's rows that were changed.
    touched: KeySet,
}

/// The change that an input row causes.
pub(super) enum Change {
    Nothing,
    Delete,
    Update(Vec<Datum>),
    Insert(Vec<Datum>),
}

impl Change {
    /// The row that RETURNING reads, unless nothing has changed. The first `width` columns of the input are the table's.
    pub(super) fn returned(&self, input: &[Datum], width: usize) -> Option<Vec<Datum>> {
        let nulls = vec![Datum::Null; width];
        let (new, shown, action) = match self {
            Change::Nothing => return None,
            Change::Delete => (&nulls[..], &input[..width], "DELETE"),
            Change::Update(new) => (&new[..width], &new[..width], "UPDATE"),
            Change::Insert(new) => (&new[..width], &new[..width], "INSERT"),
        };
        Some([input, new, shown, &[Datum::text(action)][..]].concat())
    }
}

impl<'p> Merge<'p> {
    pub fn new(
        table: &'p Arc<TableDescriptor>,
        plan: &'p Plan,
        steps: &'p [MergeStep],
        checks: &'p [(String, Expr)],
        returning: &'p [Expr],
    ) -> Merge<'p> {
        Merge {
            table,
            plan,
            input: OneByOne::new(build(plan)),
            locked: None,
            steps,
            checks,
            returning,
            writer: None,
            touched: KeySet::default(),
        }
    }

    async fn next_batch(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        match (&mut self.locked, &self.writer) {
            (Some(rows), Some(writer)) => super::boxed(rows.next(&mut self.input, writer, cx)).await,
            _ => self.input.next(cx).await,
        }
    }

    /// Applies the changes of a batch.
    async fn apply(&mut self, batch: &Batch, changes: &mut [Change], cx: &mut Cx<'_>) -> Result<()> {
        let Some(writer) = &self.writer else { return Ok(()) };
        let width = self.table.columns.len();
        let mut locks = MergeLocks::default();
        for (row, change) in batch.rows().zip(changes.iter_mut()) {
            match change {
                Change::Nothing => continue,
                Change::Insert(new) => {
                    if self.table.home_key().is_some() {
                        super::boxed(super::regional_targets::infer_home(self.table, new, cx)).await?;
                    }
                    writer.complete_new(new, cx).await?;
                    cx.waiting(|cx| writer.check(new, self.checks, cx)).await?;
                    continue;
                }
                Change::Update(new) => {
                    writer.complete_new(new, cx).await?;
                    cx.waiting(|cx| writer.check(new, self.checks, cx)).await?;
                }
                Change::Delete => {}
            }
            let key = writer.key(&row[..width], cx)?;
            if !self.touched.insert(key.clone(), cx)? || super::changed::is_own_change(&key, cx)? {
                return Err(changed_twice());
            }
            let keeps_keys = matches!(change, Change::Update(new) if !differ(self.table, &row[..width], new));
            locks.add(key, !keeps_keys);
        }
        if !locks.keys.is_empty() && self.locked.is_none() {
            let lock = locks.options(cx);
            cx.tx.get(&locks.keys, Read::Lock(lock)).await?;
            locks.granted(cx);
        }
        let (mut deleted, mut updated, mut inserted) = (Vec::new(), Vec::new(), Vec::new());
        for (row, change) in batch.rows().zip(changes.iter()) {
            match change {
                Change::Nothing => {}
                Change::Delete => deleted.push(&row[..width]),
                Change::Update(new) => updated.push((&row[..width], &new[..])),
                Change::Insert(new) => inserted.push(&new[..]),
            }
        }
        let changed = deleted.iter().copied().chain(updated.iter().map(|(old, _)| *old));
        super::changed::ReadAt::statement(cx).require_unchanged(writer, changed, "updated or deleted", cx)?;
        writer.delete_all(&deleted, cx).await?;
        let waiting = cx.state.triggers.gone.len();
        writer.update(&updated, cx).await?;
        writer.insert(&inserted, cx).await?;
        foreign_keys::deleted(self.table, &deleted, cx).await?;
        foreign_keys::updated(self.table, &updated, cx).await?;
        super::cascade_order::sort(waiting, cx)?;
        foreign_keys::inserted(self.table, &inserted, cx).await?;
        cx.state.affected += (deleted.len() + updated.len() + inserted.len()) as u64;
        Ok(())
    }
}

/// The error 21000 of MERGE.
pub(super) fn changed_twice() -> Error {
    Error::new(sqlstate::CARDINALITY_VIOLATION, "MERGE command cannot affect row a second time")
        .hint("Ensure that not more than one source row matches any one target row.")
}

/// The action of the first WHEN clause that applies to a row of the input.
pub(crate) fn merge_action<'s>(
    steps: &'s [MergeStep],
    input: &[Datum],
    eval: &EvalContext<'_>,
) -> Result<&'s MergeAction> {
    for step in steps {
        if step.when.as_ref().map_or(Ok(true), |when| when.eval_bool(input, eval))? {
            return Ok(&step.action);
        }
    }
    Ok(&MergeAction::Nothing)
}

/// The change by that action. The first `width` columns of the row are the table's.
fn change(action: &MergeAction, row: &[Datum], width: usize, eval: &EvalContext<'_>) -> Result<Change> {
    Ok(match action {
        MergeAction::Nothing => Change::Nothing,
        MergeAction::Delete => Change::Delete,
        MergeAction::Update(set) => {
            let mut new = row[..width].to_vec();
            for (ordinal, value) in set {
                new[*ordinal] = value.eval(row, eval)?;
            }
            Change::Update(new)
        }
        MergeAction::Insert(values) => {
            Change::Insert(values.iter().map(|value| value.eval(row, eval)).collect::<Result<_>>()?)
        }
    })
}

impl Operator for Merge<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.writer.is_none() {
                self.writer = Some(RowWriter::new(self.table, cx)?);
                self.locked = MergeRows::new(self.plan, self.table, self.steps, cx);
            }
            while let Some(batch) = self.next_batch(cx).await? {
                let mut changes = Vec::with_capacity(batch.len());
                let session = cx.session().clone();
                let (steps, width) = (self.steps, self.table.columns.len());
                eval_rows(cx, |eval| {
                    while changes.len() < batch.len() {
                        let row = batch.row(changes.len());
                        let action = match &self.locked {
                            Some(rows) => rows.actions[changes.len()],
                            None => merge_action(steps, row, eval)?,
                        };
                        let change = change(action, row, width, eval)?;
                        session.row_done();
                        changes.push(change);
                    }
                    Ok(())
                })
                .await?;
                self.apply(&batch, &mut changes, cx).await?;
                let mut out = Batch::new(self.returning.len());
                for (at, change) in changes.iter().enumerate() {
                    if !self.returning.is_empty()
                        && let Some(row) = change.returned(batch.row(at), width)
                    {
                        super::insert::returning(std::iter::once(&row[..]), self.returning, &mut out, cx)
                            .await?;
                    }
                }
                if !out.is_empty() {
                    return Ok(Some(out));
                }
                cx.yield_point().await?;
            }
            Ok(None)
        })
    }
}
