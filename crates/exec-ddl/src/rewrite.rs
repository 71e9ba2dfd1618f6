//! Reads all rows of a table, and copies them to a new storage in another format.

use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::streams::notes::TableEvent;
use catalog::*;
use datum::{Batch, ColumnType, Datum, Result};
use exec_builds::{RowMapper, checks};
use exec_operators::dml::RowWriter;
use exec_operators::dml::existing_rows::{as_existing_duplicate, contains_nulls};
use exec_operators::{AsOwner, Cx};
use exec_state::session::builds::records::Work;
use exec_state::session::counters::ScanTarget;
use exec_state::transaction::kv::SpanScan;
use proto::ScanRows;
use sql_eval::Expr;
use txn::{OwnWrites, Read, ScanOptions, WantedValues};

use super::Ddl;
use super::mistyped::EarlierTypes;

/// The current rows of a table, batch by batch, including the transaction's own writes.
pub(super) struct TableScan {
    layout: Arc<TableLayout>,
    stream: SpanScan,
    /// The rest of the last page. With their large values, its rows may not fit one batch.
    waiting: Vec<(Key, Bytes)>,
    earlier: EarlierTypes,
    /// Writers of the table have to be kept out before the first page is read.
    must_lock: bool,
    /// After so many more rows the client is told that writers wait.
    until_large: Option<u64>,
}

impl TableScan {
    pub fn new(table: &Arc<TableDescriptor>, cx: &mut Cx<'_>) -> Result<TableScan> {
        TableScan::with_options(table, ScanOptions::default(), cx)
    }

    /// A scan that has the first row for which a condition is false. It may leave out all other rows.
    pub fn violating(table: &Arc<TableDescriptor>, condition: &Expr, cx: &mut Cx<'_>) -> Result<TableScan> {
        let can_send = TableScan::can_send_program(table, cx)?;
        let options = checks::first_violation(table, condition, cx)?.filter(|_| can_send);
        TableScan::with_options(table, options.unwrap_or_default(), cx)
    }

    /// Only this node knows the earlier types of mistyped columns.
    pub fn can_send_program(table: &TableDescriptor, cx: &Cx<'_>) -> Result<bool> {
        Ok(EarlierTypes::new(table, cx)?.is_empty())
    }

    /// If the options have a program, the batches are its output.
    pub fn with_options(
        table: &Arc<TableDescriptor>,
        options: ScanOptions,
        cx: &mut Cx<'_>,
    ) -> Result<TableScan> {
        let layout = cx.layout(table)?;
        let options = ScanOptions { own_writes: OwnWrites::All, ..options };
        let earlier = EarlierTypes::new(table, cx)?;
        cx.counters().scanned(ScanTarget::Table(table.id), 1, 0);
        let blocks = exec_builds::is_available(cx.node) && !cx.tx.is_as_of();
        let until_large = blocks.then(|| exec_builds::large_rows(&cx.session().shared)).flatten();
        let stream = cx.tx.scan_spans(table.row_spans().to_vec(), options);
        Ok(TableScan { stream, waiting: Vec::new(), layout, earlier, must_lock: true, until_large })
    }

    pub async fn next(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        cx.yield_point().await?;
        if self.layout.table.is_partitioned() {
            // It has no rows of its own, so it needs no lock.
            return Ok(None);
        }
        if !self.waiting.is_empty() {
            return self.decode_waiting(cx).await.map(Some);
        }
        if std::mem::take(&mut self.must_lock) {
            super::locks::lock_for_scan(self.layout.table.id, cx).await?;
        }
        let before = cx.tx.txn().rows_read();
        let Some(page) = self.stream.next_page(&mut cx.tx).await? else { return Ok(None) };
        let examined = cx.tx.txn().rows_read() - before;
        let table = self.layout.table.id;
        cx.counters().scanned(ScanTarget::Table(table), 0, examined);
        self.until_large = self.until_large.map(|left| left.saturating_sub(examined));
        if self.until_large.take_if(|left| *left == 0).is_some() && exec_builds::is_shared(cx.node, table) {
            let (shared, why) = (cx.session().shared.clone(), super::locks::why_blocking(cx.tx.tx()));
            exec_builds::tell_blocking(cx.tx.tx(), &shared, table, &why);
        }
        self.waiting = match page {
            ScanRows::Raw(rows) => rows,
            ScanRows::Program(batch) => return Ok(Some(batch)),
        };
        self.decode_waiting(cx).await.map(Some)
    }

    /// Takes the first rows that wait, and fetches their large values.
    async fn decode_waiting(&mut self, cx: &mut Cx<'_>) -> Result<Batch> {
        let wanted = WantedValues::all(&self.layout.primary);
        let mut rows = wanted.take_part(&mut self.waiting);
        cx.tx.fetch_values(&mut rows, &wanted, Read::Untracked(OwnWrites::All)).await?;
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
        Ok(batch)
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
        // It is taken in any case, so that a replay gives the same ids to other objects.
        let (storage, deferred) = (self.next_id().await?.0, self.deferred_storage(old).await?);
        new.storage_id = deferred.unwrap_or(storage);
        self.settle_sharding(&mut new);
        self.settle_locality(&mut new);
        for column in &mut new.columns {
            // All columns of every row are written.
            column.missing = Datum::Null;
        }
        new.indexes.iter_mut().for_each(|index| index.method.collations.renew());
        self.settle_codebooks(&mut new);
        let new = self.put_table(new)?;
        self.refresh();
        self.discard_all(old.spans());
        if deferred.is_some() {
            return self.defer_rewrite(old, &new, columns).await.map(|()| new);
        }
        if !new.is_partitioned() {
            self.tx.note_for_streams(&new, TableEvent::Rewritten)?;
        }
        let mut cx = self.cx();
        let mut scan = TableScan::new(old, &mut cx)?;
        let writer = RowWriter::filling(&new, &cx)?;
        let mapper = RowMapper::new(&new, columns, &cx)?;
        while let Some(batch) = scan.next(&mut cx).await? {
            let mut rows: Vec<Vec<Datum>> = Vec::with_capacity(batch.len());
            mapper.map(&batch.rows().collect::<Vec<_>>(), &mut rows, &mut cx).await?;
            let all: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
            // For the functions of indexes.
            let mut owner = AsOwner::restricted(&new, &mut cx);
            writer.insert(&all, owner.cx()).await.map_err(as_existing_duplicate)?;
        }
        Ok(new)
    }

    /// Returns 23502 if a row of a table has NULL in this column.
    pub(super) async fn require_not_null(
        &mut self,
        table: &Arc<TableDescriptor>,
        column: &str,
    ) -> Result<()> {
        if self.defer_check(table, || Ok(Work::NotNull(column.to_owned())))? {
            return Ok(());
        }
        let (at, mut cx) = (super::alter::ordinal(table, column)?, self.cx());
        let mut scan = TableScan::violating(table, &checks::has_value(table, at), &mut cx)?;
        while let Some(batch) = scan.next(&mut cx).await? {
            if batch.rows().any(|row| row[at].is_null()) {
                return Err(contains_nulls(table, column, &cx));
            }
        }
        Ok(())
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
