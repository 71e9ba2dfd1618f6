//! DELETE, with USING and RETURNING.

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::{Batch, Datum, Result};
use sql::plan::{Plan, RowLock};
use sql_eval::Expr;

use super::changed::ReadAt;
use super::key_set::KeySet;
use super::{RowWriter, TargetRows, build_target, many_references};
use crate::{Cx, Next, OneByOne, Operator};

pub(crate) struct Delete<'p> {
    table: &'p Arc<TableDescriptor>,
    input: OneByOne<'p>,
    found: TargetRows,
    returning: &'p [Expr],
    writer: Option<RowWriter>,
    seen: KeySet,
}

impl<'p> Delete<'p> {
    pub fn new(table: &'p Arc<TableDescriptor>, input: &'p Plan, returning: &'p [Expr]) -> Delete<'p> {
        let (input, found) = build_target(input, table, RowLock::Update);
        Delete { table, input: OneByOne::new(input), found, returning, writer: None, seen: KeySet::default() }
    }
}

impl Operator for Delete<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.writer.is_none() {
                self.writer = Some(RowWriter::new(self.table, cx)?);
            }
            let Some(writer) = &self.writer else { return Ok(None) };
            let mut out = Batch::new(self.returning.len());
            while let Some(batch) = self.input.next(cx).await? {
                let batch =
                    super::update::targets(batch, writer, self.found, RowLock::Update, &mut self.seen, cx)
                        .await?;
                delete_rows(self.table, &batch, self.returning, writer, &mut out, cx).await?;
                if !out.is_empty() {
                    return Ok(Some(out));
                }
                cx.yield_point().await?;
            }
            Ok(None)
        })
    }
}

/// Deletes locked rows, and adds their results to `out`.
pub(crate) async fn delete_rows(
    table: &Arc<TableDescriptor>,
    batch: &Batch,
    returning: &[Expr],
    writer: &RowWriter,
    out: &mut Batch,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let width = table.columns.len();
    let rows: Vec<&[Datum]> = batch.rows().map(|row| &row[..width]).collect();
    ReadAt::statement(cx).require_unchanged(writer, rows.iter().copied(), "deleted", cx)?;
    writer.delete_all(&rows, cx).await?;
    super::foreign_keys::deleted(table, &rows, cx).await?;
    if many_references::has_many_deleted(cx) {
        super::boxed(many_references::spill_deleted(cx)).await?;
    }
    cx.state.affected += rows.len() as u64;
    super::insert::returning(batch.rows(), returning, out, cx).await
}
