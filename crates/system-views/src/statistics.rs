//! pg_stat_* and pg_statio_*: the same rows as in PostgreSQL. Holdfast has metrics instead of counters per table, so
//! the counters are 0. The numbers of live rows come from ANALYZE.

use catalog::system_tables::statistics::*;
use catalog::{TableDescriptor, system};
use datum::{Batch, Datum, Result};

use super::rows::{Rows, oid, shown_indexes, text};
use super::views::is_table;
use super::{SystemTable, VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_STAT_ALL_TABLES, |ctx| tables(ctx, &PG_STAT_ALL_TABLES, &|_| true)),
    virtual_table(&PG_STAT_SYS_TABLES, |ctx| tables(ctx, &PG_STAT_SYS_TABLES, &is_system)),
    virtual_table(&PG_STAT_USER_TABLES, |ctx| tables(ctx, &PG_STAT_USER_TABLES, &|t| !is_system(t))),
    virtual_table(&PG_STATIO_ALL_TABLES, |ctx| tables(ctx, &PG_STATIO_ALL_TABLES, &|_| true)),
    virtual_table(&PG_STATIO_SYS_TABLES, |ctx| tables(ctx, &PG_STATIO_SYS_TABLES, &is_system)),
    virtual_table(&PG_STATIO_USER_TABLES, |ctx| tables(ctx, &PG_STATIO_USER_TABLES, &|t| !is_system(t))),
    virtual_table(&PG_STAT_ALL_INDEXES, |ctx| indexes(ctx, &PG_STAT_ALL_INDEXES, &|_| true)),
    virtual_table(&PG_STAT_SYS_INDEXES, |ctx| indexes(ctx, &PG_STAT_SYS_INDEXES, &is_system)),
    virtual_table(&PG_STAT_USER_INDEXES, |ctx| indexes(ctx, &PG_STAT_USER_INDEXES, &|t| !is_system(t))),
    virtual_table(&PG_STATIO_ALL_SEQUENCES, |ctx| sequences(ctx, &PG_STATIO_ALL_SEQUENCES)),
    virtual_table(&PG_STATIO_USER_SEQUENCES, |ctx| sequences(ctx, &PG_STATIO_USER_SEQUENCES)),
    virtual_table(&PG_STAT_DATABASE, databases),
    virtual_table(&PG_STAT_BGWRITER, |ctx| single(ctx, &PG_STAT_BGWRITER)),
    virtual_table(&PG_STAT_ARCHIVER, |ctx| single(ctx, &PG_STAT_ARCHIVER)),
    virtual_table(&PG_STAT_WAL, |ctx| single(ctx, &PG_STAT_WAL)),
];

fn is_system(table: &TableDescriptor) -> bool {
    table.schema == system::PG_CATALOG || table.schema == system::INFORMATION_SCHEMA
}

fn tables(
    ctx: &VirtualContext<'_>,
    columns: &SystemTable,
    wanted: &dyn Fn(&TableDescriptor) -> bool,
) -> Result<Batch> {
    let mut rows = Rows::new(columns);
    let counts_rows = columns.columns.iter().any(|(name, _)| *name == "n_live_tup");
    for table in ctx.tables().filter(|t| is_table(t) && wanted(t)) {
        let mut row = vec![
            ("relid", oid(table.id)),
            ("schemaname", ctx.schema_name(table.schema)),
            ("relname", text(&table.name)),
        ];
        if counts_rows && let Some(found) = ctx.catalog.snapshot.statistics(table.id) {
            row.push(("n_live_tup", Datum::Int8(found.rows as i64)));
        }
        rows.push(row);
    }
    Ok(rows.done())
}

fn indexes(
    ctx: &VirtualContext<'_>,
    columns: &SystemTable,
    wanted: &dyn Fn(&TableDescriptor) -> bool,
) -> Result<Batch> {
    let mut rows = Rows::new(columns);
    for table in ctx.tables().filter(|t| wanted(t)) {
        for index in shown_indexes(table) {
            rows.push([
                ("relid", oid(table.id)),
                ("indexrelid", oid(index.oid)),
                ("schemaname", ctx.schema_name(table.schema)),
                ("relname", text(&table.name)),
                ("indexrelname", text(&index.name)),
            ]);
        }
    }
    Ok(rows.done())
}

fn sequences(ctx: &VirtualContext<'_>, columns: &SystemTable) -> Result<Batch> {
    let mut rows = Rows::new(columns);
    for s in ctx.catalog.snapshot.sequences(ctx.catalog.database) {
        rows.push([
            ("relid", oid(s.id)),
            ("schemaname", ctx.schema_name(s.schema)),
            ("relname", text(&s.name)),
        ]);
    }
    Ok(rows.done())
}

fn databases(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STAT_DATABASE);
    for d in ctx.catalog.snapshot.databases() {
        let open = ctx.report.sessions.iter().filter(|s| s.database == d.id.0).count();
        rows.push([
            ("datid", oid(d.id)),
            ("datname", text(&d.name)),
            ("numbackends", Datum::Int4(i32::try_from(open).unwrap_or(i32::MAX))),
            ("stats_reset", Datum::TimestampTz(ctx.session.node_started())),
        ]);
    }
    Ok(rows.done())
}

/// Tables with a single row of counters.
fn single(_: &VirtualContext<'_>, columns: &SystemTable) -> Result<Batch> {
    let mut rows = Rows::new(columns);
    rows.push([]);
    Ok(rows.done())
}
