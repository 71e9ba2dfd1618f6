//! Reads all rows of a table, and copies them to a new storage in another format.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Batch, ColumnType, Datum, Expr, Result};
use proto::ScanRows;
use txn::{OwnWrites, ScanOptions, ScanStream};

use super::Ddl;
use super::mistyped::EarlierTypes;
use crate::counters::ScanTarget;
use crate::dml::RowWriter;
use crate::error::corrupt;
use crate::operators::{Cx, eval_rows};
use crate::state::FixedRole;

/// The current rows of a table, batch by batch, including the transaction's own writes.
pub(super) struct TableScan {
    layout: Arc<TableLayout>,
    stream: ScanStream,
    earlier: EarlierTypes,
    /// As in PostgreSQL, the scan of ANALYZE is not counted.
    counted: Option<ScanTarget>,
    /// Writers of the table have to be kept out before the first page is read.
    must_lock: bool,
}

impl TableScan {
    pub fn new(table: &Arc<TableDescriptor>, cx: &mut Cx<'_>) -> Result<TableScan> {
        TableScan::begin(table, cx, false)
    }

    /// A scan that is not validated at the commit, so other transactions may change the rows meanwhile.
    pub fn untracked(table: &Arc<TableDescriptor>, cx: &mut Cx<'_>) -> Result<TableScan> {
        TableScan::begin(table, cx, true)
    }

    fn begin(table: &Arc<TableDescriptor>, cx: &mut Cx<'_>, untracked: bool) -> Result<TableScan> {
        let layout = cx.layout(table)?;
        let span = keys::index_span(table.storage_id, table.indexes[0].id);
        let options = ScanOptions { own_writes: OwnWrites::All, untracked, ..ScanOptions::default() };
        let earlier = EarlierTypes::new(table, cx)?;
        let counted = (!untracked).then_some(ScanTarget::Table(table.id));
        counted.into_iter().for_each(|table| cx.counters().scanned(table, 1, 0));
        Ok(TableScan { stream: cx.txn.scan(span, options), layout, earlier, counted, must_lock: !untracked })
    }

    pub async fn next(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        cx.yield_point().await?;
        if std::mem::take(&mut self.must_lock) {
            super::locks::lock_for_scan(self.layout.table.id, cx).await?;
        }
        let Some(page) = cx.txn.next_page(&mut self.stream).await? else { return Ok(None) };
        let ScanRows::Raw(rows) = page else {
            return Err(corrupt("a scan without a program returned rows of a program"));
        };
        self.counted.into_iter().for_each(|table| cx.counters().scanned(table, 0, rows.len() as u64));
        let decoder = self.layout.primary.decoder(None);
        let width = self.layout.table.columns.len();
        let mut batch = Batch::with_capacity(width, rows.len());
        let mut row = Vec::with_capacity(width);
        for (key, value) in rows {
            row.clear();
            if let Err(error) = decoder.decode(key.as_bytes(), &value, &mut row) {
                let types: Vec<ColumnType> = self.layout.table.columns.iter().map(|c| c.ty).collect();
                let bytes = (key.as_bytes(), &value[..]);
                row = self.earlier.read(&self.layout.primary, &types, bytes, cx)?.ok_or(error)?;
            }
            batch.push(row.drain(..));
        }
        Ok(Some(batch))
    }
}

impl Ddl<'_> {
    /// Copies the rows of `old` to a new storage as rows of `new`. Each column is an expression over the old row
    /// (`None`: a new hidden key). Generated columns are computed again. Also writes the new descriptor.
    pub(super) async fn rewrite(
        &mut self,
        old: &Arc<TableDescriptor>,
        mut new: TableDescriptor,
        columns: Vec<Option<Expr>>,
    ) -> Result<Arc<TableDescriptor>> {
        new.storage_id = self.next_id().await?.0;
        for column in &mut new.columns {
            // All columns of every row are written.
            column.missing = Datum::Null;
        }
        new.indexes.iter_mut().for_each(|index| index.method.collations.renew());
        let new = self.put_table(new)?;
        self.refresh();
        let mut cx = self.cx();
        let mut scan = TableScan::new(old, &mut cx)?;
        let writer = RowWriter::filling(&new, &cx)?;
        let generated = sql::bind_generated(&new, &cx.session().catalog)?;
        while let Some(batch) = scan.next(&mut cx).await? {
            let mut rows: Vec<Vec<Datum>> = Vec::with_capacity(batch.len());
            let session = cx.session().clone();
            eval_rows(&mut cx, |eval| {
                while rows.len() < batch.len() {
                    let input = batch.row(rows.len());
                    let mut row = Vec::with_capacity(columns.len());
                    for column in &columns {
                        row.push(match column {
                            Some(expr) => expr.eval(input, eval)?,
                            None => Datum::Null,
                        });
                    }
                    for (at, expr) in &generated {
                        row[*at] = expr.eval(&row, eval)?;
                    }
                    session.row_done();
                    rows.push(row);
                }
                Ok(())
            })
            .await?;
            for row in &mut rows {
                writer.complete(row, &cx);
                if let Some(at) = (0..row.len()).find(|i| row[*i].is_null() && !new.columns[*i].nullable) {
                    return Err(contains_nulls(&new, &new.columns[at].name, &cx));
                }
            }
            let all: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
            // For the functions of indexes.
            let _owner = FixedRole::owner_of(&new, cx.session());
            writer.insert(&all, &mut cx).await.map_err(as_existing_duplicate)?;
        }
        self.discard(keys::storage_span(old.storage_id));
        Ok(new)
    }

    /// All columns of a table unchanged: the starting point of a rewrite.
    pub(super) fn same_columns(table: &TableDescriptor) -> Vec<Option<Expr>> {
        table
            .columns
            .iter()
            .enumerate()
            .map(|(i, column)| Some(Expr::Column(i as u32, column.ty.ty)))
            .collect()
    }
}

/// The error 23502 for existing rows.
pub(super) fn contains_nulls(table: &TableDescriptor, column: &str, cx: &Cx<'_>) -> datum::Error {
    let schema = cx.session().catalog.snapshot.schema_by_id(table.schema).map(|s| s.name.clone());
    datum::Error::new(
        sqlstate::NOT_NULL_VIOLATION,
        format!("column \"{column}\" of relation \"{}\" contains null values", table.name),
    )
    .table(schema.unwrap_or_default(), &table.name)
    .column(column)
}

/// Rewords the error 23505 for a duplicate that is an existing row, not a new one.
pub(super) fn as_existing_duplicate(mut error: datum::Error) -> datum::Error {
    if error.code() == sqlstate::UNIQUE_VIOLATION {
        let fields = error.fields_mut();
        let name = fields.constraint.clone().unwrap_or_default();
        fields.message = format!("could not create unique index \"{name}\"");
        fields.detail =
            fields.detail.take().map(|detail| detail.replace(" already exists.", " is duplicated."));
    }
    error
}
