//! The values of a foreign key in the types of its other side, and the rows that reference a key.
//!
//! As in PostgreSQL, the type of the referenced column decides what is equal. If it is `character(n)`, blanks at the end
//! count on neither side. Otherwise only those of a referencing `character(n)` do not. Several values of another type may
//! equal one key: as a `real`, 0.100000001 is 0.1.

use std::sync::Arc;

use base::{Key, Span};
use bytes::Bytes;
use catalog::{ColumnId, DescriptorId, IndexDescriptor, IndexState, TableDescriptor, TableLayout, layout};
use datum::cast::CastContext;
use datum::collation::Collation;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Result, Type};
use exec_state::basics::bounds;
use exec_state::basics::error::corrupt;
use exec_state::session::counters::ScanTarget;
use proto::ScanRows;
use sql::plan::{KeyBound, KeyBounds, LockWaitPolicy, RowLock};
use sql_eval::collation::calls::KeyOrder;
use sql_eval::function::Comparison;
use sql_eval::inverted::TermClass;
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use txn::{OwnWrites, Read, ScanOptions};

use super::large_values;
use super::searches_ahead::{self, Found};
use super::tree_writer::TreeWriter;
use crate::Cx;
use crate::recheck::LOCKED_ROWS_MAX;
use crate::scan::lock_options;

/// As the limit of a search: all rows, for a check that relies on their other columns too.
const ALL_UNCHANGED: usize = usize::MAX - 1;

/// A table, and its columns in a foreign key.
pub(super) type Side<'a> = (&'a TableDescriptor, &'a [ColumnId]);

fn type_at((table, columns): Side<'_>, at: usize) -> Result<ColumnType> {
    let column = table.columns.iter().find(|column| Some(&column.id) == columns.get(at));
    column
        .map(|column| column.ty)
        .ok_or_else(|| corrupt("a foreign key refers to a column that does not exist"))
}

/// The n of a `character(n)` column, also through domains. Its values are stored with blanks up to this length.
fn padded_length(mut ty: ColumnType, cx: &Cx<'_>) -> Option<usize> {
    if ty.ty != Type::Bpchar {
        return None;
    }
    while let Some(domain) = ty.domain() {
        ty = cx.session().catalog.snapshot.type_by_id(DescriptorId(domain))?.domain()?.base;
    }
    ty.length()
}

/// Converts values of one table's columns to equal values in the types of another's, which may differ (integer and
/// bigint). `None` if there are none: no integer equals 1.5.
pub(super) fn convert(
    values: &[Datum],
    from: Side<'_>,
    to: Side<'_>,
    cx: &Cx<'_>,
) -> Result<Option<Vec<Datum>>> {
    let one = |(at, value): (usize, &Datum)| convert_one(value, type_at(from, at)?, type_at(to, at)?, cx);
    values.iter().enumerate().map(one).collect()
}

/// [`convert`] for one column.
fn convert_one(value: &Datum, from: ColumnType, to: ColumnType, cx: &Cx<'_>) -> Result<Option<Datum>> {
    let eval = cx.eval();
    let cast = |value: &Datum, from: Type, to: Type| match datum::cast::cast(
        value.clone(),
        from,
        to.into(),
        true,
        eval.settings(),
    ) {
        Err(error)
            if [sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, sqlstate::FEATURE_NOT_SUPPORTED]
                .contains(&error.code()) =>
        {
            Ok(None)
        }
        other => other.map(Some),
    };
    let (a, b) = (from.ty, to.ty);
    let Some(converted) = cast(value, a, b)? else { return Ok(None) };
    let may_round =
        a != b && datum::cast::find(a, b).is_some_and(|found| found.context != CastContext::Implicit);
    if may_round && cast(&converted, b, a)?.as_ref() != Some(value) {
        return Ok(None);
    }
    match (converted.as_str(), padded_length(to, cx)) {
        (Some(text), Some(length)) => {
            let text = text.trim_end_matches(' ');
            let Some(blanks) = length.checked_sub(text.chars().count()) else { return Ok(None) };
            Ok(Some(Datum::text(format!("{text}{}", " ".repeat(blanks)))))
        }
        _ => Ok(Some(converted)),
    }
}

/// Converts a new key as an assignment to the referencing columns does.
pub(super) fn assigned(values: &[Datum], from: Side<'_>, to: Side<'_>, cx: &Cx<'_>) -> Result<Vec<Datum>> {
    let eval = cx.eval();
    let cast = |(at, value): (usize, &Datum)| {
        datum::cast::cast(value.clone(), type_at(from, at)?.ty, type_at(to, at)?, false, eval.settings())
    };
    values.iter().enumerate().map(cast).collect()
}

/// At most `max` rows that reference a key, including changes by the current statement. The rows of a partitioned table
/// are those of its [`TableDescriptor::tree`].
pub(super) fn referencing(
    key: &[Datum],
    target: Side<'_>,
    child: (&Arc<TableDescriptor>, &[ColumnId]),
    max: usize,
    cx: &mut Cx<'_>,
) -> impl Future<Output = Result<Vec<Vec<Datum>>>> {
    // A check only waits for a transaction that is deleting the rows.
    find(key, target, child, Wanted { max, lock: RowLock::KeyShare, periods: &[], used: Use::Check }, cx)
}

/// Which referencing rows a caller needs.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    /// `usize::MAX` for an action, which changes them all.
    pub max: usize,
    /// How they are locked at the weaker levels.
    pub lock: RowLock,
    /// If there are any, the key lacks the value of the last column, which must overlap one of these.
    pub periods: &'a [Datum],
    pub used: Use,
}

/// What the caller does with the rows. They [carry](super::large_values) the large values that it does not need.
#[derive(Clone, Copy)]
pub(super) enum Use {
    /// It reads only the columns of the foreign key.
    Check,
    /// It deletes them, and fires no trigger.
    Deletion,
    Whole,
}

/// [`referencing`] with further choices.
pub(super) async fn find(
    key: &[Datum],
    target: Side<'_>,
    (child, columns): (&Arc<TableDescriptor>, &[ColumnId]),
    rows: Wanted<'_>,
    cx: &mut Cx<'_>,
) -> Result<Vec<Vec<Datum>>> {
    if !child.is_partitioned() {
        return stored_rows(key, target, (child, columns), rows, cx).await;
    }
    let (writer, mut out) = (TreeWriter::new(&child.tree(), cx)?, Vec::new());
    let members = cx.session().catalog.snapshot.with_descendants(child.id);
    for member in members.iter().filter(|member| !member.is_partitioned()) {
        let own: Vec<ColumnId> = columns.iter().filter_map(|id| member.same_column(child, *id)).collect();
        for row in super::boxed(stored_rows(key, target, (member, &own), rows, cx)).await? {
            out.push(writer.row_of(member.id, row, cx)?);
        }
        if out.len() >= rows.max {
            break;
        }
    }
    Ok(out)
}

/// What a referencing column must equal.
struct ColumnValue {
    id: ColumnId,
    value: Datum,
    /// The column may have the value with any number of blanks at the end.
    is_padded: bool,
    /// The collation of the referenced column, if it makes texts with different bytes equal.
    equality: Option<Collation>,
    matching: Matching,
}

/// Which values of a referencing column equal a key. Only [`Matching::Equal`] can use an index.
#[derive(PartialEq)]
enum Matching {
    /// Those that equal the value.
    Equal,
    /// Those that do so after a cast to the type of the key. The value has that type too.
    CastTo(Type),
    /// The value, and this one.
    Either(Datum),
}

/// Whether the key's type finds other values equal than the type of the referencing column does.
fn needs_cast(own: Type, theirs: Type, key: &Datum) -> bool {
    let is_above = |bits: u32| key.as_f64().is_some_and(|key| key.abs() >= (1_u64 << bits) as f64);
    match (own, theirs) {
        (Type::Numeric, Type::Float4 | Type::Float8) => true,
        (Type::Int4 | Type::Int8, Type::Float4) => is_above(f32::MANTISSA_DIGITS),
        (Type::Int8, Type::Float8) => is_above(f64::MANTISSA_DIGITS),
        (Type::Array(Type::Int4 | Type::Int8 | Type::Numeric), Type::Array(Type::Float4 | Type::Float8)) => {
            true
        }
        // citext
        (Type::Builtin(_), Type::Text | Type::Varchar | Type::Bpchar) => true,
        _ => false,
    }
}

/// A local time that was skipped when the clocks were set forward equals the same `timestamptz` as a later one. Returns
/// it, if `key` has one beside `local`.
fn skipped_time(key: &Datum, local: &Datum, cx: &Cx<'_>) -> Option<Datum> {
    // No gap is longer than a day.
    const DAY_MICROS: i64 = 86_400_000_000;
    let (Datum::TimestampTz(instant), Datum::Timestamp(_)) = (key, local) else { return None };
    let eval = cx.eval();
    let cast = |value: Datum, from: Type, to: Type| {
        datum::cast::cast(value, from, to.into(), true, eval.settings()).ok()
    };
    let day_before = Datum::TimestampTz(instant.checked_sub(DAY_MICROS)?);
    let Datum::Timestamp(earlier) = cast(day_before, Type::TimestampTz, Type::Timestamp)? else {
        return None;
    };
    let skipped = Datum::Timestamp(earlier.checked_add(DAY_MICROS)?);
    (skipped != *local && cast(skipped.clone(), Type::Timestamp, Type::TimestampTz)? == *key)
        .then_some(skipped)
}

/// What the referencing columns must equal. `None` if no values of theirs do.
fn column_values(
    key: &[Datum],
    target: Side<'_>,
    (table, columns): Side<'_>,
    cx: &Cx<'_>,
) -> Result<Option<Vec<ColumnValue>>> {
    let mut wanted = Vec::with_capacity(key.len());
    for (at, (id, original)) in columns.iter().zip(key).enumerate() {
        let (theirs, own) = (type_at(target, at)?.ty, type_at((table, columns), at)?);
        let equality = type_at(target, at)?.nondeterministic_collation();
        if needs_cast(own.ty, theirs, original) {
            let matching = Matching::CastTo(theirs);
            wanted.push(ColumnValue {
                id: *id,
                value: original.clone(),
                is_padded: false,
                equality,
                matching,
            });
            continue;
        }
        let referenced = type_at(target, at)?;
        let Some(value) = convert_one(original, referenced, own, cx)? else { return Ok(None) };
        // A float rounds the key and a name cuts it, and the result may refer to another one.
        let may_differ = own.ty != theirs && matches!(own.ty, Type::Float4 | Type::Float8 | Type::Name);
        if may_differ && convert_one(&value, own, referenced, cx)?.as_ref() != Some(original) {
            return Ok(None);
        }
        let ends_in_blank = original.as_str().is_some_and(|text| text.ends_with(' '));
        if own.ty == Type::Bpchar && theirs != Type::Bpchar && ends_in_blank {
            return Ok(None);
        }
        let is_padded = [theirs, own.ty].contains(&Type::Bpchar)
            && matches!(own.ty, Type::Text | Type::Varchar | Type::Bpchar)
            && padded_length(own, cx).is_none();
        let matching = skipped_time(original, &value, cx).map_or(Matching::Equal, Matching::Either);
        wanted.push(ColumnValue { id: *id, value, is_padded, equality, matching });
    }
    Ok(Some(wanted))
}

/// [`referencing`] for the rows that one table stores.
async fn stored_rows(
    key: &[Datum],
    target: Side<'_>,
    (table, columns): (&Arc<TableDescriptor>, &[ColumnId]),
    Wanted { mut max, mut lock, periods, used }: Wanted<'_>,
    cx: &mut Cx<'_>,
) -> Result<Vec<Vec<Datum>>> {
    let Some(wanted) = column_values(key, target, (table, columns), cx)? else { return Ok(Vec::new()) };
    let layout = cx.layout(table)?;
    let (spans, program, counted, unsent) = search_periods(&layout, &wanted, (table, columns), periods, cx)?;
    if unsent.is_some() {
        // The guard of the scan would miss a new period of a row that it has found.
        (max, lock) = (ALL_UNCHANGED, RowLock::Share);
    }
    cx.counters().scanned(counted, 1, 0);
    let hashed = wanted.first().filter(|_| reads_hashes(&layout, &program));
    let hashed = hashed.and_then(|column| Some((table.column_ordinal(column.id)?, &column.value)));
    let program = Arc::new(program);
    let search = Search { layout: &layout, spans, program, counted, max, lock, hashed, columns, used };
    let (mut keys, mut rows) = search.run(cx).await?;
    let has_values = |row: &Vec<Datum>| {
        (periods.is_empty() || unsent.is_some())
            && wanted
                .iter()
                .all(|column| table.column_ordinal(column.id).is_some_and(|at| row[at] == column.value))
    };
    // Under READ COMMITTED a row may have gone, or got another key, before it was locked.
    let mut is_stable =
        !cx.tx.txn().rules().checks_latest || rows.len() == keys.len() && rows.iter().all(has_values);
    while !is_stable {
        let (again, now) = super::boxed(search.run(cx)).await?;
        is_stable = again == keys && now.len() == again.len();
        (keys, rows) = (again, now);
    }
    rows.retain(|row| search.is_match(row));
    let Some(test) = unsent else { return Ok(rows) };
    let mut overlapping = Vec::new();
    for row in rows {
        if test.eval_bool(&row, &cx.eval())? {
            overlapping.push(row);
        }
    }
    Ok(overlapping)
}

/// [`search`] with the test of the periods, if there are any. It also returns that test if leaseholders cannot make it.
fn search_periods(
    layout: &TableLayout,
    wanted: &[ColumnValue],
    (table, columns): Side<'_>,
    periods: &[Datum],
    cx: &Cx<'_>,
) -> Result<(Vec<Span>, Program, ScanTarget, Option<Expr>)> {
    let period = columns.last().filter(|_| !periods.is_empty()).and_then(|id| table.column_ordinal(*id));
    let (spans, mut program, counted) = search(layout, wanted, period, cx)?;
    let Some(ordinal) = period else { return Ok((spans, program, counted, None)) };
    let test = overlap_test(table, ordinal, periods)?;
    if !has_column(&program.layout, ordinal) || !test.is_immutable() {
        return Ok((spans, program, counted, Some(test)));
    }
    program.filter = Some(Expr::And(program.filter.take().into_iter().chain([test]).collect()));
    Ok((spans, program, counted, None))
}

/// Whether the column at this position overlaps one of the periods.
fn overlap_test(table: &TableDescriptor, ordinal: usize, periods: &[Datum]) -> Result<Expr> {
    let ty = table.columns[ordinal].ty.ty;
    let overlaps = sql::exclusion_operator("&&", ty).ok_or_else(|| corrupt("a period is no range"))?;
    let test = |period: &Datum| {
        Expr::call(overlaps, vec![Expr::Column(ordinal as u32, ty), Expr::Const(period.clone(), ty)])
    };
    Ok(Expr::Or(periods.iter().map(test).collect()))
}

fn has_column(index: &datum::RowLayout, ordinal: usize) -> bool {
    let mut ordinals = index.key.iter().map(|it| it.ordinal).chain(index.value.iter().map(|it| it.ordinal));
    ordinals.any(|own| own as usize == ordinal)
}

/// A scan that [`referencing`] makes.
pub(super) struct ReferenceScan {
    pub span: Span,
    pub options: ScanOptions,
    pub counted: ScanTarget,
    /// That of the referencing table.
    pub layout: Arc<TableLayout>,
    /// The span has the entries of the referencing rows, and no others.
    pub is_exact: bool,
}

/// The scans of [`find`] with the same arguments.
pub(super) fn scans(
    key: &[Datum],
    target: Side<'_>,
    (child, columns): (&Arc<TableDescriptor>, &[ColumnId]),
    (max, periods): (usize, &[Datum]),
    cx: &Cx<'_>,
) -> Result<Vec<ReferenceScan>> {
    let members = match child.is_partitioned() {
        true => cx.session().catalog.snapshot.with_descendants(child.id),
        false => vec![child.clone()],
    };
    let mut all = Vec::new();
    for member in members.iter().filter(|member| !member.is_partitioned()) {
        let own: Vec<ColumnId> = match child.is_partitioned() {
            true => columns.iter().filter_map(|id| member.same_column(child, *id)).collect(),
            false => columns.to_vec(),
        };
        let Some(wanted) = column_values(key, target, (&**member, &own[..]), cx)? else { continue };
        let layout = cx.layout(member)?;
        let (spans, program, counted, unsent) =
            search_periods(&layout, &wanted, (member, &own), periods, cx)?;
        let max = if unsent.is_some() { ALL_UNCHANGED } else { max };
        let is_exact = is_exact(&layout, &program);
        let options = scan_options(&layout, &Arc::new(program), max, cx);
        let scan = |span| ReferenceScan {
            span,
            options: options.clone(),
            counted,
            layout: layout.clone(),
            is_exact,
        };
        all.extend(spans.into_iter().map(scan));
    }
    Ok(all)
}

fn scan_options(layout: &TableLayout, program: &Arc<Program>, max: usize, cx: &Cx<'_>) -> ScanOptions {
    if reads_hashes(layout, program) {
        // It has no limit, because the first entries may belong to another value with the same hash.
        return ScanOptions {
            program: Some(program.clone()),
            own_writes: OwnWrites::All,
            ..ScanOptions::default()
        };
    }
    ScanOptions {
        program: Some(program.clone()),
        row_limit: if max >= ALL_UNCHANGED { 0 } else { max as u64 },
        own_writes: OwnWrites::All,
        // A check mostly finds no row. Under READ COMMITTED an action locks its rows, and reads them only then.
        table: (max == usize::MAX && !cx.tx.txn().rules().checks_latest).then(|| layout.primary.clone()),
        is_short: true,
        ..ScanOptions::default()
    }
}

/// A search for at most `max` referencing rows.
struct Search<'a> {
    layout: &'a TableLayout,
    spans: Vec<Span>,
    /// Returns their primary keys.
    program: Arc<Program>,
    counted: ScanTarget,
    max: usize,
    lock: RowLock,
    /// If it scans a hash index: the position of the column, and the value that a row must have there.
    hashed: Option<(usize, &'a Datum)>,
    /// Those of the foreign key.
    columns: &'a [ColumnId],
    used: Use,
}

impl Search<'_> {
    fn is_match(&self, row: &[Datum]) -> bool {
        self.hashed.is_none_or(|(at, value)| !row[at].is_null() && row[at].compare(value).is_eq())
    }

    /// Adds the rows that exist. Returns how many of them match.
    async fn decode(
        &self,
        keys: &[Key],
        mut values: Vec<Option<Bytes>>,
        out: &mut Vec<Vec<Datum>>,
        cx: &mut Cx<'_>,
    ) -> Result<usize> {
        if values.iter().flatten().any(|value| datum::apart::has_references(value)) {
            let carried = match self.used {
                Use::Check => large_values::all_but(self.layout, self.columns),
                // The row of a partition may go through the writer of its parent.
                Use::Deletion if !self.layout.table.is_partition() => self.layout.carried_columns(None),
                Use::Deletion | Use::Whole => Vec::new(),
            };
            let read = Read::ConstraintCheck;
            super::boxed(large_values::fetch(self.layout, keys, &mut values, &carried, read, cx)).await?;
        }
        let (decoder, before) = (self.layout.primary.decoder(None), out.len());
        for (key, value) in keys.iter().zip(values) {
            if let Some(value) = value {
                let mut row = Vec::with_capacity(self.layout.table.columns.len());
                decoder.decode(key.as_bytes(), &value, &mut row)?;
                out.push(row);
            }
        }
        Ok(out[before..].iter().filter(|row| self.is_match(row)).count())
    }

    /// The keys that the scan finds, and those of their rows that exist.
    async fn run(&self, cx: &mut Cx<'_>) -> Result<(Vec<Key>, Vec<Vec<Datum>>)> {
        let Search { layout, counted, max, .. } = *self;
        let (mut all, mut out) = (Vec::new(), Vec::new());
        let lock = lock_options(self.lock, LockWaitPolicy::Block, cx);
        let mut matches = 0;
        cx.require_home_spans(&layout.table, &self.spans, crate::homes::Access::Read)?;
        // All regions are asked at once.
        let ahead = if layout.primary.regions().is_some() { self.spans.len() } else { 0 };
        for (at, span) in self.spans.iter().enumerate() {
            if is_exact(layout, &self.program)
                && let Some(Found { keys, values, .. }) = searches_ahead::take(span, self.lock, cx)
            {
                cx.counters().scanned(counted, 0, keys.len() as u64);
                cx.counters().fetched(counted, keys.len());
                if self.lock == RowLock::Update {
                    super::key_locks::note_locked(keys.clone(), cx);
                }
                matches += self.decode(&keys, values, &mut out, cx).await?;
                all.extend(keys);
                continue;
            }
            let options = scan_options(layout, &self.program, max, cx);
            if !cx.tx.txn().rules().checks_latest {
                cx.tx.read_spans_ahead(&self.spans[at..], at.max(ahead), &options).await;
            }
            let mut stream = cx.tx.scan(span.clone(), options);
            while let Some(page) = cx.tx.next_checked_page(&mut stream).await? {
                let ScanRows::Program(batch) = page else {
                    return Err(corrupt("a scan with a program returned raw rows"));
                };
                cx.counters().scanned(counted, 0, stream.last_examined());
                cx.counters().fetched(counted, batch.len());
                let keys = batch.rows().map(|row| layout.key_of(row)).collect::<Result<Vec<Key>>>()?;
                let found = match cx.tx.txn().rules().checks_latest
                    && cx.tx.txn().locked_rows() <= LOCKED_ROWS_MAX.get()
                {
                    true => {
                        let found = cx.tx.get(&keys, Read::LockingCheck(lock)).await?;
                        if self.lock == RowLock::Update {
                            super::key_locks::note_locked(keys.clone(), cx);
                        }
                        found
                    }
                    false if max == usize::MAX && cx.tx.txn().keeps_snapshot() => {
                        let found = cx.tx.get(&keys, Read::ConstraintCheck).await?;
                        cx.tx.require_snapshot_versions(&keys).await?;
                        found
                    }
                    false => cx.tx.get(&keys, Read::ConstraintCheck).await?,
                };
                matches += self.decode(&keys, found, &mut out, cx).await?;
                all.extend(keys);
                if matches >= max {
                    return Ok((all, out));
                }
                cx.yield_point().await?;
            }
        }
        Ok((all, out))
    }
}

/// The spans to scan for rows with these values, the program that returns their primary keys, and what the scan counts as.
/// It prefers an index that also has the column at the position `further`.
fn search(
    layout: &TableLayout,
    wanted: &[ColumnValue],
    further: Option<usize>,
    cx: &Cx<'_>,
) -> Result<(Vec<Span>, Program, ScanTarget)> {
    let table = &layout.table;
    let of = |id: &ColumnId| wanted.iter().find(|column| column.id == *id);
    let usable = |index: &&IndexDescriptor| {
        let keys = layout::key_columns(index);
        index.state == IndexState::Public
            && index.predicate.is_none()
            && (index.is_ordered() || index.rules.without_overlaps)
            && keys.len() == index.keys.len()
            && (keys.len() == wanted.len() || (keys.len() > wanted.len() && index.buckets.is_none()))
            && !index.is_outdated()
            && keys[..wanted.len()].iter().enumerate().all(|(at, id)| {
                of(id).is_some_and(|column| {
                    column.matching == Matching::Equal
                        && column.equality == index.equality(at)
                        && !(column.is_padded && index.order(at).is_some())
                })
            })
    };
    let ty = |ordinal: usize| table.columns[ordinal].ty.ty;
    let mut tests = Vec::with_capacity(wanted.len());
    let lacks_further = |index: &&IndexDescriptor| {
        further.is_some_and(|at| !layout.row_layout(index.id).is_ok_and(|rows| has_column(rows, at)))
    };
    let index = table.indexes.iter().filter(usable).min_by_key(lacks_further);
    if index.is_none()
        && let Some(found) = hash_search(layout, wanted)?
    {
        return Ok(found);
    }
    let has_padded = wanted.iter().any(|column| column.is_padded);
    for column in wanted.iter().filter(|_| index.is_none() || has_padded) {
        let ordinal = table
            .column_ordinal(column.id)
            .ok_or_else(|| corrupt("a foreign key refers to a column that does not exist"))?;
        let own = if column.is_padded { Type::Bpchar } else { ty(ordinal) };
        let (mut operand, mut ty) = (Expr::Column(ordinal as u32, own), own);
        if let Matching::CastTo(to) = column.matching {
            (operand, ty) = (Expr::Cast { expr: Box::new(operand), to: to.into(), explicit: true }, to);
        }
        let equal = sql_eval::function::comparison(Comparison::Eq, ty)
            .ok_or_else(|| corrupt("a foreign key's columns cannot be compared"))?;
        let equals = |value: &Datum| Expr::call(equal, vec![operand.clone(), Expr::Const(value.clone(), ty)]);
        let test = match &column.matching {
            Matching::Either(other) => Expr::Or(vec![equals(&column.value), equals(other)]),
            Matching::Equal | Matching::CastTo(_) => equals(&column.value),
        };
        tests.push(column.equality.and_then(|own| KeyOrder::of(own).test(&test)).unwrap_or(test));
    }
    let rows = layout.row_layout(index.unwrap_or(&table.indexes[0]).id)?;
    let spans = match index {
        None => unindexed_spans(layout, wanted)?,
        Some(index) => {
            let ordered: Vec<&ColumnValue> = layout::key_columns(index).iter().map_while(of).collect();
            if has_padded {
                bounds::spans(rows, &[padded_bounds(&ordered, rows)], None, &cx.eval())?
            } else {
                let values: Vec<Datum> = ordered.iter().map(|column| column.value.clone()).collect();
                rows.key_prefixes(&values)?
                    .into_iter()
                    .map(|prefix| Span::prefix(Key::from(prefix)))
                    .collect()
            }
        }
    };
    let output = layout.key_ordinals.iter().map(|&o| Expr::Column(o as u32, ty(o))).collect();
    let filter = (!tests.is_empty()).then_some(Expr::And(tests));
    let counted = index.map_or(ScanTarget::Table(table.id), |index| ScanTarget::index(table, index));
    Ok((spans, Program { layout: rows.clone(), filter, output: Output::Rows(output) }, counted))
}

/// [`search`] in an index that stores the hashes of the only column, if there is one.
fn hash_search(
    layout: &TableLayout,
    wanted: &[ColumnValue],
) -> Result<Option<(Vec<Span>, Program, ScanTarget)>> {
    let [ColumnValue { id, value, is_padded: false, equality: None, matching: Matching::Equal }] = wanted
    else {
        return Ok(None);
    };
    let table = &layout.table;
    for hashes in layout.inverted.iter().filter(|it| matches!(it.keys[..], [(_, TermClass::Hash)])) {
        let index = &table.indexes[hashes.position];
        if index.state != IndexState::Public
            || index.predicate.is_some()
            || layout::key_columns(index) != [*id]
        {
            continue;
        }
        let terms = TermClass::Hash.terms(value)?;
        let spans = terms
            .iter()
            .map(|term| hashes.spans(0, term, term))
            .collect::<Result<Vec<Vec<Span>>>>()?
            .concat();
        let output =
            layout.key_ordinals.iter().map(|&at| Expr::Column(at as u32, table.columns[at].ty.ty)).collect();
        let program = Program { layout: hashes.layout.clone(), filter: None, output: Output::Rows(output) };
        return Ok(Some((spans, program, ScanTarget::index(table, index))));
    }
    Ok(None)
}

/// See [`ReferenceScan::is_exact`].
fn is_exact(layout: &TableLayout, program: &Program) -> bool {
    program.filter.is_none() && !reads_hashes(layout, program)
}

fn reads_hashes(layout: &TableLayout, program: &Program) -> bool {
    layout.inverted.iter().any(|index| Arc::ptr_eq(&index.layout, &program.layout))
}

/// All rows of the table, or those of one shard if the distribution column is among the values.
fn unindexed_spans(layout: &TableLayout, wanted: &[ColumnValue]) -> Result<Vec<Span>> {
    let (table, rows) = (&layout.table, &layout.primary);
    let fixed = wanted.iter().find(|column| {
        table.sharding.map(|sharding| sharding.column).or(table.region_column()) == Some(column.id)
            && column.equality == table.equality(column.id)
            && !column.is_padded
            && column.matching == Matching::Equal
    });
    let Some((shards, fixed)) = rows.shards.zip(fixed) else { return Ok(rows.spans()) };
    let shard = shards.of(&fixed.value, &rows.key[shards.column as usize])?;
    Ok(vec![Span::prefix(Key::from(rows.prefix_in(shard)))])
}

/// The part of an index with these values of its first columns, up to the first one that may be padded.
fn padded_bounds(columns: &[&ColumnValue], index: &datum::RowLayout) -> KeyBounds {
    let mut bounds = KeyBounds::default();
    for (column, key) in columns.iter().zip(&index.key) {
        let Some(text) = column.value.as_str().filter(|_| column.is_padded) else {
            bounds.eq.push(Expr::Const(column.value.clone(), key.ty));
            continue;
        };
        // `!` is the character after the blank.
        let text = text.trim_end_matches(' ');
        let bound =
            |text: String| KeyBound { inclusive: true, value: Expr::Const(Datum::text(text), key.ty) };
        (bounds.lower, bounds.upper) = (vec![bound(text.to_owned())], vec![bound(format!("{text}!"))]);
        break;
    }
    bounds
}
