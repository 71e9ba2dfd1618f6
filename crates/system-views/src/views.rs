//! pg_tables, pg_views and other views of PostgreSQL over the tables of `relations.rs`.

use catalog::access::Privileges;
use catalog::system_tables::pg_catalog::*;
use catalog::{ColumnId, RelationKind, TableDescriptor, TableStatistics};
use datum::{Batch, Datum, Result};

use super::rows::{Rows, shown_columns, shown_indexes, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_TABLES, tables),
    virtual_table(&PG_VIEWS, views),
    virtual_table(&PG_INDEXES, indexes),
    virtual_table(&PG_SEQUENCES, sequences),
    virtual_table(&PG_STATS, stats),
];

/// Whether it is a stored or virtual table, not a view.
pub fn is_table(table: &TableDescriptor) -> bool {
    !matches!(table.kind, RelationKind::View { .. }) && table.materialized.is_none()
}

fn tables(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TABLES);
    for table in ctx.tables().filter(|t| is_table(t)) {
        let access = ctx.catalog.snapshot.access(table.id);
        rows.push([
            ("schemaname", ctx.schema_name(table.schema)),
            ("tablename", text(&table.name)),
            ("tableowner", text(&table.owner)),
            ("tablespace", Datum::Null),
            ("hasindexes", Datum::Bool(shown_indexes(table).next().is_some())),
            ("hastriggers", Datum::Bool(super::triggers::has_triggers(table))),
            ("rowsecurity", Datum::Bool(access.is_some_and(|access| access.row_security))),
        ]);
    }
    Ok(rows.done())
}

fn views(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_VIEWS);
    let reader = ctx.reader();
    for table in ctx.tables().filter(|table| table.materialized.is_none()) {
        let Some(definition) = reader.view(table, false) else { continue };
        rows.push([
            ("schemaname", ctx.schema_name(table.schema)),
            ("viewname", text(&table.name)),
            ("viewowner", text(&table.owner)),
            ("definition", text(definition)),
        ]);
    }
    Ok(rows.done())
}

fn indexes(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_INDEXES);
    let reader = ctx.reader();
    for table in ctx.tables() {
        for index in shown_indexes(table) {
            rows.push([
                ("schemaname", ctx.schema_name(table.schema)),
                ("tablename", text(&table.name)),
                ("indexname", text(&index.name)),
                ("tablespace", Datum::Null),
                ("indexdef", text(reader.index(table, index, false))),
            ]);
        }
    }
    Ok(rows.done())
}

fn sequences(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_SEQUENCES);
    for s in ctx.objects.sequences() {
        rows.push([
            ("schemaname", ctx.schema_name(s.schema)),
            ("sequencename", text(&s.name)),
            ("sequenceowner", text(&s.owner)),
            ("data_type", Datum::Oid(s.ty.oid())),
            ("start_value", Datum::Int8(s.start)),
            ("min_value", Datum::Int8(s.min)),
            ("max_value", Datum::Int8(s.max)),
            ("increment_by", Datum::Int8(s.increment)),
            ("cycle", Datum::Bool(s.cycle)),
            ("cache_size", Datum::Int8(s.cache)),
            ("last_value", ctx.report.last_values.get(&s.id).map_or(Datum::Null, |last| Datum::Int8(*last))),
        ]);
    }
    Ok(rows.done())
}

/// The statistics of ANALYZE: distinct values, NULLs, common values and histograms. Only for columns that the current user may
/// read in all rows.
fn stats(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STATS);
    let rights = ctx.viewer()?.rights;
    for table in ctx.tables() {
        let Some(found) = ctx.catalog.snapshot.statistics(table.id) else { continue };
        let is_own = ctx.catalog.temporary == Some(table.schema);
        if !is_own && rights.require(table.schema, Privileges::USAGE).is_err() {
            continue;
        }
        for column in shown_columns(table).filter(|column| rights.may_see(table.id, &[column.id])) {
            let Some(values) = column_statistics(&found, column.id, column.ty.ty) else { continue };
            let names = [
                ("schemaname", ctx.schema_name(table.schema)),
                ("tablename", text(&table.name)),
                ("attname", text(&column.name)),
            ];
            rows.push(names.into_iter().chain(values));
        }
    }
    Ok(rows.done())
}

/// What pg_stats shows of the values of a column, and pg_stats_ext_exprs of those of an expression.
pub(super) fn column_statistics(
    found: &TableStatistics,
    column: ColumnId,
    ty: datum::Type,
) -> Option<[(&'static str, Datum); 7]> {
    let (_, distinct, nulls) = found.columns.iter().find(|(id, ..)| *id == column)?;
    // As in PostgreSQL, a number that grows with the table is given as a negative fraction of the rows.
    let distinct = if *distinct > found.rows * 0.1 && found.rows > 0.0 {
        -(distinct / found.rows).min(1.0)
    } else {
        *distinct
    };
    let values = found.distributions.iter().find(|known| (known.column, known.ty) == (column, ty));
    let (common, bounds) = values.map_or((&[][..], &[][..]), |known| (&known.common, &known.bounds));
    let shown = |items: Vec<Datum>| match ty.array_of().filter(|_| !items.is_empty()) {
        Some(array) => {
            let (settings, mut out) = (datum::settings::default_settings(), Vec::new());
            datum::text::to_text(&Datum::array(ty, items), array, settings, &mut out);
            text(String::from_utf8_lossy(&out))
        }
        None => Datum::Null,
    };
    let fractions = common.iter().map(|(_, fraction)| Datum::Float4(*fraction as f32)).collect();
    let fractions = (!common.is_empty()).then(|| Datum::array(datum::Type::Float4, fractions));
    Some([
        ("null_frac", Datum::Float4(*nulls as f32)),
        ("avg_width", mean_width(ty, common.iter().map(|(value, _)| value).chain(bounds))),
        ("n_distinct", Datum::Float4(distinct as f32)),
        ("correlation", Datum::Null),
        ("most_common_vals", shown(common.iter().map(|(value, _)| value.clone()).collect())),
        ("most_common_freqs", fractions.unwrap_or_default()),
        ("histogram_bounds", shown(bounds.to_vec())),
    ])
}

/// The size of a type, or the mean size of those values of a column that the statistics have. NULL without any.
fn mean_width<'a>(ty: datum::Type, values: impl Iterator<Item = &'a Datum>) -> Datum {
    if ty.len() > 0 {
        return Datum::Int4(ty.len().into());
    }
    let (mut bytes, mut count) = (Vec::new(), 0);
    for value in values {
        datum::codec::put_datum(&mut bytes, value);
        count += 1;
    }
    bytes.len().checked_div(count).map_or(Datum::Null, |mean| Datum::Int4(mean as i32))
}
