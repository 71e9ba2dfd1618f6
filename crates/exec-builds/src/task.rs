//! [`Task`]: what a step does with rows, in the copy and in the rounds alike.

use std::sync::Arc;

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::{DescriptorId, IndexId, Snapshot, TableDescriptor, TableSpans};
use datum::{Datum, Error, Result};
use exec_operators::dml::existing_rows::{self, contains_nulls, duplicated};
use exec_operators::dml::routing::PartitionConstraint;
use exec_operators::dml::writer::row_value;
use exec_operators::dml::{RowWriter, exclusion, foreign_keys, inverted, regional_keys, unique, violation};
use exec_operators::{AsOwner, Cx};
use exec_state::basics::error::corrupt;
use exec_state::node::Node;
use exec_state::session::builds::records::{Step, Work};
use exec_state::transaction::kv::SpanScan;
use proto::ScanRows;
use sql_eval::Expr;
use txn::{ScanOptions, WantedValues};

use super::checks::{self, ForeignKeyCheck};
use super::context::{BuildContext, View};
use super::converter::Converter;
use super::{RowMapper, portable};

base::threshold! {
    /// The rows that an online build evaluates before other tasks may run.
    CHUNK_ROWS: usize = 256, Count "ddl.chunk_rows", drawn 1..=16;
}

/// The timestamps at which a step reads. The targets of earlier steps show at the second one what the published rows
/// were at the first one.
#[derive(Clone, Copy)]
pub(super) struct Moment {
    pub published: Timestamp,
    pub derived: Timestamp,
}

impl Moment {
    pub fn of(self, is_derived: bool) -> Timestamp {
        if is_derived { self.derived } else { self.published }
    }
}

/// A key of a target.
#[derive(Clone)]
pub(super) struct Entry {
    pub key: Key,
    pub value: Bytes,
    /// The position of its row among those that were given.
    pub row: usize,
}

/// A step that is ready to run.
pub(super) struct Task<'c> {
    context: &'c BuildContext,
    pub step: &'c Step,
    pub table: Arc<TableDescriptor>,
    /// The table whose keys it writes.
    pub written: Arc<TableDescriptor>,
    /// All large values of its source.
    pub all_values: WantedValues,
    catalog: Arc<Snapshot>,
}

/// The rows of a span at one timestamp.
pub(super) struct Pages<'c> {
    pub view: View<'c>,
    scan: SpanScan,
    node: &'c Node,
    read_ts: Timestamp,
    /// The rest of the last page of [`Pages::next_with`].
    waiting: Vec<(Key, Bytes)>,
    /// The size of the rows that it has returned last, without their large values.
    pub stored_bytes: usize,
}

impl Pages<'_> {
    pub async fn next(&mut self) -> Result<Option<Vec<(Key, Bytes)>>> {
        let mut cx = self.view.cx();
        cx.yield_point().await?;
        match self.scan.next_page(&mut cx.tx).await? {
            Some(ScanRows::Raw(rows)) => Ok(Some(rows)),
            Some(_) => Err(corrupt("a scan without a program returned rows of a program")),
            None => Ok(None),
        }
    }

    /// The next rows, with some of their large values. These may make several parts of one page.
    pub async fn next_with(&mut self, wanted: &WantedValues) -> Result<Option<Vec<(Key, Bytes)>>> {
        if self.waiting.is_empty() {
            let Some(page) = self.next().await? else { return Ok(None) };
            self.waiting = page;
        }
        let mut rows = wanted.take_part(&mut self.waiting);
        self.stored_bytes = size_of_rows(&rows);
        self.node.coordinator.fetch_past_values(&mut rows, wanted, self.read_ts).await?;
        Ok(Some(rows))
    }
}

impl<'c> Task<'c> {
    pub fn new(context: &'c BuildContext, at: usize) -> Result<Task<'c>> {
        let step = context.details.steps.get(at).ok_or_else(|| corrupt("a schema change lacks a step"))?;
        let load = |catalog: &Snapshot, bytes: &[u8]| portable::with_table(catalog, bytes, &context.node);
        let table = load(&context.catalog, &step.descriptor)?.1;
        let (mut catalog, mut written) = (context.catalog.clone(), table.clone());
        match &step.work {
            Work::Rewrite { into, .. } => written = load(&catalog, into)?.1,
            Work::ForeignKey { tables, .. } => {
                for bytes in tables {
                    catalog = load(&catalog, bytes)?.0;
                }
            }
            _ => {}
        }
        let rows = table.indexes.first().and_then(|index| catalog::layout::row_layout(&table, index.id));
        let all_values = WantedValues::all(&rows.ok_or_else(|| corrupt("a table has no primary index"))?);
        Ok(Task { context, step, table, written, all_values, catalog: Arc::new(catalog) })
    }

    pub async fn view(&self, at: Timestamp) -> Result<View<'c>> {
        self.context.view(at, &self.catalog).await
    }

    /// The keys in `span` of the index at which it begins.
    pub async fn pages(&self, span: Span, at: Timestamp) -> Result<Pages<'c>> {
        let mut view = self.view(at).await?;
        let options = ScanOptions { untracked: true, ..ScanOptions::default() };
        let scan = view.cx().tx.scan_spans(TableSpans::within(&span), options);
        Ok(Pages { view, scan, node: &self.context.node, read_ts: at, waiting: Vec::new(), stored_bytes: 0 })
    }

    /// The first of some rows that the source had at this timestamp, with all their large values.
    async fn first_whole(&self, rows: &[(Key, Bytes)], read_ts: Timestamp) -> Result<Vec<(Key, Bytes)>> {
        let mut part = rows[..self.all_values.rows_in_part(rows)].to_vec();
        self.context.node.coordinator.fetch_past_values(&mut part, &self.all_values, read_ts).await?;
        Ok(part)
    }

    /// A faster way to the same entries, if the step has one.
    pub fn converter(&self, cx: &Cx<'_>) -> Result<Option<Converter>> {
        let source = cx.layout(&self.table)?;
        Ok(match &self.step.work {
            _ if !checks::has_default_formats(cx) => None,
            Work::Indexes(ids) => Converter::for_indexes(&source, ids),
            Work::Rewrite { values, .. } => {
                let written = cx.layout(&self.written)?;
                Converter::for_rewrite(
                    &source,
                    &written,
                    expressions(values)?,
                    self.context.details.origin.xmin,
                )
            }
            _ => None,
        })
    }

    /// About the keys that these rows give, each with the size of its entry. It draws nothing from a sequence (IB2).
    pub async fn sample_keys(
        &self,
        rows: &[(Key, Bytes)],
        read_ts: Timestamp,
        view: &mut View<'_>,
    ) -> Result<Vec<(Key, u64)>> {
        let weighed = |key: Key, value: &Bytes| {
            let bytes = key.as_bytes().len() + value.len();
            (key, bytes as u64)
        };
        let Work::Rewrite { values, .. } = &self.step.work else {
            let entries = self.entries(rows, read_ts, view).await?;
            return Ok(entries.into_iter().map(|entry| weighed(entry.key, &entry.value)).collect());
        };
        let layout = view.cx().layout(&self.written)?;
        let values = expressions(values)?;
        let mut new = vec![Datum::Null; values.len()];
        let mut keys = Vec::with_capacity(rows.len());
        while keys.len() < rows.len() {
            let rest = &rows[keys.len()..];
            let part = self.first_whole(rest, read_ts).await?;
            let cx = view.cx();
            for (old, (_, stored)) in decode(&self.table, &part, &cx)?.iter().zip(rest) {
                // The values of a new key are not volatile: an earlier step has stored such values.
                for &at in &layout.key_ordinals {
                    new[at] =
                        values[at].as_ref().map_or(Ok(Datum::Null), |value| value.eval(old, &cx.eval()))?;
                }
                keys.push(weighed(layout.row_key(&new)?, stored));
            }
        }
        Ok(keys)
    }

    /// The keys that rows of the source give, which it had at `read_ts`. Those of one row are neighbours. The rows of a
    /// rewrite are whole.
    pub async fn entries(
        &self,
        rows: &[(Key, Bytes)],
        read_ts: Timestamp,
        view: &mut View<'_>,
    ) -> Result<Vec<Entry>> {
        let mut entries = Vec::with_capacity(rows.len());
        let mut first = 0;
        while first < rows.len() {
            let end = rows.len().min(first + CHUNK_ROWS.get());
            let chunk = self.first_whole(&rows[first..end], read_ts).await?;
            let made = self.add_entries(&chunk, first, &mut entries, &mut view.cx()).await;
            view.checked(made)?;
            first += chunk.len();
        }
        Ok(entries)
    }

    async fn add_entries(
        &self,
        stored: &[(Key, Bytes)],
        first: usize,
        entries: &mut Vec<Entry>,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        cx.yield_point().await?;
        let (rows, layout) = (self.written_rows(stored, cx).await?, cx.layout(&self.written)?);
        let Work::Indexes(ids) = &self.step.work else {
            let (xmin, mut buffer) = (self.context.details.origin.xmin, Vec::new());
            for (at, row) in (first..).zip(&rows) {
                let (key, value) = (layout.row_key(row)?, row_value(&layout, row, xmin, &mut buffer)?);
                entries.push(Entry { key, value, row: at });
            }
            return Ok(());
        };
        let mut owner = AsOwner::restricted(&self.table, cx);
        let cx = owner.cx();
        let ordered: Vec<_> = layout.secondary.iter().filter(|index| ids.contains(&index.id)).collect();
        let terms: Vec<_> = layout.inverted.iter().filter(|index| ids.contains(&index.id)).collect();
        for (at, row) in (first..).zip(&rows) {
            for index in &ordered {
                let made = cx.waiting(|cx| RowWriter::entry(index, row, &cx.eval())).await;
                let made = made.map_err(|error| self.in_row(error, row, cx))?;
                entries.extend(made.map(|entry| Entry { key: entry.key, value: entry.value, row: at }));
            }
            for index in &terms {
                let made = cx.waiting(|cx| inverted::entries(index, row, &cx.eval())).await;
                let made = made.map_err(|error| self.in_row(error, row, cx))?;
                entries.extend(made.into_iter().map(|(key, value)| Entry { key, value, row: at }));
            }
        }
        Ok(())
    }

    /// Rows of the source as rows of the table whose keys it writes.
    async fn written_rows(&self, stored: &[(Key, Bytes)], cx: &mut Cx<'_>) -> Result<Vec<Vec<Datum>>> {
        let old = decode(&self.table, stored, cx)?;
        let Work::Rewrite { values, .. } = &self.step.work else { return Ok(old) };
        let mapper = RowMapper::new(&self.written, expressions(values)?, cx)?;
        let (inputs, mut rows) = (old.iter().map(Vec::as_slice).collect::<Vec<_>>(), Vec::new());
        match (mapper.map(&inputs, &mut rows, cx).await, old.get(rows.len())) {
            (Err(error), Some(row)) => Err(self.in_row(error, row, cx)),
            (mapped, _) => mapped.map(|()| rows),
        }
    }

    /// The error for a row of the source at `read_ts` that gives a key which another row gives too.
    pub async fn duplicate(&self, row: &(Key, Bytes), key: &Key, read_ts: Timestamp) -> Result<Error> {
        let whole = self.first_whole(std::slice::from_ref(row), read_ts).await?;
        let mut view = self.view(read_ts).await?;
        let mut cx = view.cx();
        let rows = self.written_rows(&whole, &mut cx).await?;
        let has_key = |id: &IndexId| self.written.index_spans(*id).contains(key.as_bytes());
        let index =
            self.written.indexes.iter().filter(|index| index.unique).map(|index| index.id).find(has_key);
        let Some((index, row)) = index.zip(rows.first()) else { return Ok(self.differs()) };
        let mut owner = AsOwner::restricted(&self.written, &mut cx);
        owner.cx().waiting(|cx| duplicated(&self.written, index, row, cx)).await
    }

    /// The error for a target that has other keys than its source gives.
    pub fn differs(&self) -> Error {
        corrupt(format!("what was built for table \"{}\" differs from its rows", self.table.name))
            .hint("A function of the schema change may give different results for the same row.")
    }

    /// Checks rows of the source, for a step that writes nothing.
    pub async fn check(&self, rows: &[(Key, Bytes)], moment: Moment) -> Result<()> {
        let mut view = self.view(moment.of(self.step.derived.lookups)).await?;
        let mut rest = rows;
        while !rest.is_empty() {
            let part = self.first_whole(rest, moment.of(self.step.derived.source)).await?;
            rest = &rest[part.len()..];
            let checked = self.check_regions(&part, &mut view.cx()).await;
            view.checked(checked)?;
            for chunk in part.chunks(CHUNK_ROWS.get()) {
                let checked = self.check_chunk(chunk, &mut view.cx()).await;
                view.checked(checked)?;
            }
        }
        Ok(())
    }

    /// Looks for the keys of a new unique index in the other regions, with one request for all rows.
    async fn check_regions(&self, stored: &[(Key, Bytes)], cx: &mut Cx<'_>) -> Result<()> {
        let (Work::Neighbours(index), Some(_)) = (&self.step.work, self.table.region_column()) else {
            return Ok(());
        };
        let rows = decode(&self.table, stored, cx)?;
        let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
        let mut owner = AsOwner::restricted(&self.table, cx);
        exec_operators::dml::boxed(regional_keys::check_built(&self.table, *index, &rows, owner.cx())).await
    }

    async fn check_chunk(&self, stored: &[(Key, Bytes)], cx: &mut Cx<'_>) -> Result<()> {
        cx.yield_point().await?;
        let (table, rows) = (&self.table, decode(&self.table, stored, cx)?);
        match &self.step.work {
            Work::NotNull(column) => {
                let at =
                    table.column_named(column).ok_or_else(|| corrupt("a checked column does not exist"))?;
                if let Some(row) = rows.iter().find(|row| row[at].is_null()) {
                    return Err(self.in_row(contains_nulls(table, column, cx), row, cx));
                }
            }
            Work::Check { name, condition } => {
                let condition = portable::expr(condition)?;
                for row in &rows {
                    let value = cx.waiting(|cx| condition.eval(row, &cx.eval())).await;
                    if value.map_err(|error| self.in_row(error, row, cx))?.as_bool() == Some(false) {
                        return Err(self.in_row(existing_rows::violate_check(table, name, cx), row, cx));
                    }
                }
            }
            Work::Partition(message) => {
                let constraint = PartitionConstraint::new(table, &cx.session().catalog)?;
                for row in &rows {
                    if !constraint.holds(row, &cx.eval())? {
                        return Err(self.in_row(
                            existing_rows::outside_partition(table, message, cx),
                            row,
                            cx,
                        ));
                    }
                }
            }
            Work::Neighbours(index) if catalog::layout::is_primary_index(table, *index) => {}
            Work::Neighbours(index) => {
                let mut owner = AsOwner::restricted(table, cx);
                let cx = owner.cx();
                let layout = cx.layout(table)?;
                let index = layout.index(*index).ok_or_else(|| corrupt("a checked index does not exist"))?;
                for row in &rows {
                    let Some(key) = unique::prefix(table, index, row, cx).await? else { continue };
                    let checked = unique::check_key(table, index, &key, row, cx).await;
                    checked
                        .map_err(exclusion::in_existing_rows)
                        .map_err(existing_rows::as_existing_duplicate)?;
                }
            }
            Work::ForeignKey { .. } => foreign_keys::require_targets(table, &rows, cx).await?,
            Work::Rewrite { .. } | Work::Indexes(_) => {}
        }
        Ok(())
    }

    /// Checks all rows in a span of the source.
    pub async fn check_span(&self, span: &Span, moment: Moment) -> Result<()> {
        let mut pages = self.pages(span.clone(), moment.of(self.step.derived.source)).await?;
        if matches!(self.step.work, Work::ForeignKey { .. })
            && ForeignKeyCheck::applies_to(&self.table, &pages.view.cx())
        {
            let mut lookups = self.view(moment.of(self.step.derived.lookups)).await?;
            let checked = self.check_foreign_key(span, &mut pages.view.cx(), &mut lookups.cx()).await;
            return lookups.checked(checked);
        }
        // After a violation or an error, the rows are read one by one to name the cause.
        if matches!(self.holds_at_data(span, &mut pages.view.cx()).await, Ok(true)) {
            return Ok(());
        }
        while let Some(rows) = pages.next().await? {
            self.check(&rows, moment).await?;
        }
        Ok(())
    }

    async fn check_foreign_key(&self, span: &Span, source: &mut Cx<'_>, lookups: &mut Cx<'_>) -> Result<()> {
        let mut check = ForeignKeyCheck::new(&self.table, source);
        let options = ScanOptions { untracked: true, ..check.distinct_values(source)? };
        let mut scan = source.tx.scan_spans(TableSpans::within(span), options);
        while let Some(page) = scan.next_page(&mut source.tx).await? {
            let ScanRows::Program(values) = page else {
                return Err(corrupt("a program returned stored rows"));
            };
            check.check(&values, lookups).await?;
        }
        Ok(())
    }

    /// Whether the leaseholders can evaluate the step's condition, and find no row that violates it.
    async fn holds_at_data(&self, span: &Span, cx: &mut Cx<'_>) -> Result<bool> {
        let condition = match &self.step.work {
            Work::NotNull(column) => {
                self.table.column_named(column).map(|at| checks::has_value(&self.table, at))
            }
            Work::Check { condition, .. } => Some(portable::expr(condition)?),
            _ => None,
        };
        let Some(condition) = condition else { return Ok(false) };
        let Some(options) = checks::first_violation(&self.table, &condition, cx)? else { return Ok(false) };
        let mut scan = cx.tx.scan_spans(TableSpans::within(span), ScanOptions { untracked: true, ..options });
        while let Some(page) = scan.next_page(&mut cx.tx).await? {
            if !matches!(page, ScanRows::Program(rows) if rows.is_empty()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The keys that a foreign key could reference in these old rows of one of its tables, and cannot in the new ones.
    /// The view has given the old rows, and the new ones are those at `upto`.
    pub async fn removed_keys(
        &self,
        referenced: DescriptorId,
        changes: &[((Key, Bytes), Option<Bytes>)],
        upto: Timestamp,
        view: &mut View<'_>,
    ) -> Result<Vec<Vec<Datum>>> {
        let (table, columns) = foreign_keys::referenced_in(&self.table, referenced, &view.cx())?;
        let layout = view.cx().layout(&table)?;
        let after = view.cx().tx.read_ts();
        let mut old_rows: Vec<(Key, Bytes)> = changes.iter().map(|(old, _)| old.clone()).collect();
        let mut new_rows: Vec<(Key, Bytes)> =
            changes.iter().filter_map(|((key, _), new)| Some((key.clone(), new.clone()?))).collect();
        let wanted = WantedValues::new(&layout.primary, |column| columns.contains(&column), &[]);
        self.context.node.coordinator.fetch_past_values(&mut old_rows, &wanted, after).await?;
        self.context.node.coordinator.fetch_past_values(&mut new_rows, &wanted, upto).await?;
        let needed: Vec<bool> = table.columns.iter().map(|column| columns.contains(&column.id)).collect();
        let decoder = layout.primary.decoder(Some(&needed));
        let values = |(key, value): &(Key, Bytes)| -> Result<Vec<Datum>> {
            let mut row = Vec::new();
            decoder.decode(key.as_bytes(), value, &mut row)?;
            Ok(foreign_keys::values_of(&table, &columns, &row))
        };
        let mut new_rows = new_rows.iter().peekable();
        let mut removed = Vec::new();
        for row in &old_rows {
            let old = values(row)?;
            let new = new_rows.next_if(|new| new.0 == row.0).map(values).transpose()?;
            if !old.iter().any(Datum::is_null)
                && new.is_none_or(|new| !foreign_keys::are_identical(&old, &new))
            {
                removed.push(old);
            }
        }
        Ok(removed)
    }

    /// Whether an index finds the rows that reference a key.
    pub fn finds_references(&self) -> bool {
        self.table.foreign_keys.iter().all(|key| {
            self.table.indexes.iter().any(|index| {
                let columns = catalog::layout::key_columns(index);
                let first = columns.get(..key.columns.len()).filter(|_| columns.len() == index.keys.len());
                let has_key = first.is_some_and(|first| first.iter().all(|id| key.columns.contains(id)));
                has_key && index.is_ordered() && index.predicate.is_none()
            })
        })
    }

    /// Checks the rows that reference keys of [`Task::removed_keys`]. Another row may have such a key now.
    pub async fn check_removed(
        &self,
        referenced: DescriptorId,
        keys: &[Vec<Datum>],
        moment: Moment,
    ) -> Result<()> {
        let mut source = self.view(moment.of(self.step.derived.source)).await?;
        let mut lookups = self.view(moment.of(self.step.derived.lookups)).await?;
        for key in keys {
            let rows = foreign_keys::first_reference(&self.table, referenced, key, &mut source.cx()).await?;
            foreign_keys::require_targets(&self.table, &rows, &mut lookups.cx()).await?;
        }
        Ok(())
    }

    /// Names the row of the source in an error.
    fn in_row(&self, error: Error, row: &[Datum], cx: &Cx<'_>) -> Error {
        match error.fields().detail.clone() {
            None => violation::with_failing_row(error, &self.table, row, cx),
            Some(detail) => {
                let mut error = violation::with_failing_row(error, &self.table, row, cx);
                let named = error.fields_mut().detail.take().filter(|named| *named != detail);
                error.detail(named.map_or(detail.clone(), |named| format!("{detail}\n{named}")))
            }
        }
    }
}

/// The bytes of the keys and values.
pub(super) fn size_of_rows(rows: &[(Key, Bytes)]) -> usize {
    rows.iter().map(|(key, value)| key.as_bytes().len() + value.len()).sum()
}

fn expressions(values: &[Option<Bytes>]) -> Result<Vec<Option<Expr>>> {
    values.iter().map(|bytes| bytes.as_deref().map(portable::expr).transpose()).collect()
}

fn decode(table: &Arc<TableDescriptor>, stored: &[(Key, Bytes)], cx: &Cx<'_>) -> Result<Vec<Vec<Datum>>> {
    let decoder = cx.layout(table)?.primary.decoder(None);
    let row = |(key, value): &(Key, Bytes)| {
        let mut row = Vec::with_capacity(table.columns.len());
        decoder.decode(key.as_bytes(), value, &mut row).map(|()| row)
    };
    stored.iter().map(row).collect()
}
