//! UPDATE, with FROM and RETURNING.

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::{Batch, Datum, Result};
use sql::plan::{LockWaitPolicy, Plan, RowLock};
use sql_eval::Expr;
use txn::Read;

use super::changed::{ReadAt, without_own_changes};
use super::first_error::FirstError;
use super::key_set::KeySet;
use super::{RowWriter, TargetRows, key_locks};
use crate::scan::lock_options;
use crate::{Cx, Next, OneByOne, Operator, eval_rows};

/// What an UPDATE does with the rows that it has found.
pub(crate) struct Assignments<'p> {
    pub table: &'p Arc<TableDescriptor>,
    pub set: &'p [(usize, Expr)],
    pub checks: &'p [(String, Expr)],
    pub returning: &'p [Expr],
}

pub(crate) struct Update<'p> {
    change: Assignments<'p>,
    input: OneByOne<'p>,
    found: TargetRows,
    writer: Option<RowWriter>,
    /// With FROM, a row may be returned several times: only the first one counts.
    seen: KeySet,
}

impl<'p> Update<'p> {
    pub fn new(
        table: &'p Arc<TableDescriptor>,
        input: &'p Plan,
        set: &'p [(usize, Expr)],
        checks: &'p [(String, Expr)],
        returning: &'p [Expr],
    ) -> Update<'p> {
        let (input, found, _) = key_locks::build_updated(input, table, set);
        Update {
            change: Assignments { table, set, checks, returning },
            input: OneByOne::new(input),
            found,
            writer: None,
            seen: KeySet::default(),
        }
    }
}

/// The rows of a batch that are to be changed: each row of the table once, and locked.
pub(super) async fn targets(
    batch: Batch,
    writer: &RowWriter,
    found: TargetRows,
    lock: RowLock,
    seen: &mut KeySet,
    cx: &mut Cx<'_>,
) -> Result<Batch> {
    let batch = without_own_changes(batch, writer, cx)?;
    if found == TargetRows::Locked {
        return Ok(batch);
    }
    // Additional columns of the input come from another query.
    let joined = found == TargetRows::Joined || batch.width() > writer.table().columns.len();
    let mut keys = Vec::with_capacity(batch.len());
    let mut out = Batch::with_capacity(batch.width(), batch.len());
    for row in batch.into_rows() {
        let key = writer.key(&row[..writer.table().columns.len()], cx)?;
        if joined && !seen.insert(key.clone(), cx)? {
            continue;
        }
        keys.push(key);
        out.push(row);
    }
    if cx.tx.txn().rules().rechecks_after_wait {
        // They are locked.
        return Ok(out);
    }
    // A join returns few rows of many, so it needs no limit on its locks.
    if !joined {
        super::target_scan::lock_rows(&keys, lock, cx).await?;
    } else if !keys.is_empty() {
        let lock = lock_options(lock, LockWaitPolicy::Block, cx);
        cx.tx.get(&keys, Read::Lock(lock)).await?;
    }
    Ok(out)
}

impl Operator for Update<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.writer.is_none() {
                self.writer = Some(RowWriter::new(self.change.table, cx)?);
            }
            let Some(writer) = &self.writer else { return Ok(None) };
            let mut out = Batch::new(self.change.returning.len());
            while let Some(batch) = self.input.next(cx).await? {
                let batch =
                    targets(batch, writer, self.found, RowLock::NoKeyUpdate, &mut self.seen, cx).await?;
                self.change.apply(&batch, writer, &mut out, cx).await?;
                if !out.is_empty() {
                    return Ok(Some(out));
                }
                cx.yield_point().await?;
            }
            Ok(None)
        })
    }
}

impl Assignments<'_> {
    /// Updates locked rows, and adds their results to `out`.
    pub async fn apply(
        &self,
        batch: &Batch,
        writer: &RowWriter,
        out: &mut Batch,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let width = self.table.columns.len();
        // The new row, followed by the columns of FROM: the input of RETURNING.
        let mut after = Batch::with_capacity(batch.width(), batch.len());
        let (set, session) = (self.set, cx.session().clone());
        if batch.len() > 1 {
            let taking = session.take_values_ahead(set.iter().map(|(_, expr)| expr), batch.len());
            if let Some(taking) = taking {
                taking.await?;
            }
        }
        let made = eval_rows(cx, |eval| {
            while after.len() < batch.len() {
                let row = batch.row(after.len());
                let values = set.iter().map(|(_, e)| e.eval(row, eval)).collect::<Result<Vec<Datum>>>()?;
                session.row_done();
                let mut new = row.to_vec();
                for ((ordinal, _), value) in set.iter().zip(values) {
                    new[*ordinal] = value;
                }
                after.push(new);
            }
            Ok(())
        })
        .await;
        let mut error = FirstError::default();
        error.note(made)?;
        if self.table.is_tree() {
            // RETURNING shows the partition of the new row.
            for i in 0..after.len() {
                writer.complete_new(after.row_mut(i), cx).await?;
            }
        }
        error.check(&mut after, self.checks, writer, cx).await?;
        let pairs: Vec<(&[Datum], &[Datum])> =
            batch.rows().zip(after.rows()).map(|(old, new)| (&old[..width], &new[..width])).collect();
        ReadAt::statement(cx).require_unchanged(writer, pairs.iter().map(|pair| pair.0), "updated", cx)?;
        let waiting = cx.state.triggers.gone.len();
        writer.update(&pairs, cx).await?;
        error.finish()?;
        super::foreign_keys::updated(self.table, &pairs, cx).await?;
        super::cascade_order::sort(waiting, cx)?;
        cx.state.affected += pairs.len() as u64;
        super::insert::returning(after.rows(), self.returning, out, cx).await
    }
}
