//! pg_stat_* and pg_statio_*: the counters of tables, indexes and databases.
//!
//! Holdfast has no buffer pool of pages. Blocks are read from the files of the storage engine, and a hit is an access
//! to a row or an index entry in memory. It has no write-ahead log of PostgreSQL's kind, so those counters are 0.

use catalog::system_tables::postgresql_18::PG_STAT_CHECKPOINTER;
use catalog::system_tables::statistics::*;
use catalog::{DescriptorId, TableDescriptor, system};
use datum::{Batch, Datum, Result, Type};

use super::rows::{Rows, oid, shown_indexes, text};
use super::views::is_table;
use super::{Counter, SystemTable, VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_STAT_ALL_TABLES, |ctx| tables(ctx, &PG_STAT_ALL_TABLES, &|_| true)),
    virtual_table(&PG_STAT_SYS_TABLES, |ctx| tables(ctx, &PG_STAT_SYS_TABLES, &is_system)),
    virtual_table(&PG_STAT_USER_TABLES, |ctx| tables(ctx, &PG_STAT_USER_TABLES, &is_users)),
    virtual_table(&PG_STAT_XACT_ALL_TABLES, |ctx| tables(ctx, &PG_STAT_XACT_ALL_TABLES, &|_| true)),
    virtual_table(&PG_STAT_XACT_SYS_TABLES, |ctx| tables(ctx, &PG_STAT_XACT_SYS_TABLES, &is_system)),
    virtual_table(&PG_STAT_XACT_USER_TABLES, |ctx| tables(ctx, &PG_STAT_XACT_USER_TABLES, &is_users)),
    virtual_table(&PG_STATIO_ALL_TABLES, |ctx| tables(ctx, &PG_STATIO_ALL_TABLES, &|_| true)),
    virtual_table(&PG_STATIO_SYS_TABLES, |ctx| tables(ctx, &PG_STATIO_SYS_TABLES, &is_system)),
    virtual_table(&PG_STATIO_USER_TABLES, |ctx| tables(ctx, &PG_STATIO_USER_TABLES, &is_users)),
    virtual_table(&PG_STAT_ALL_INDEXES, |ctx| indexes(ctx, &PG_STAT_ALL_INDEXES, &|_| true)),
    virtual_table(&PG_STAT_SYS_INDEXES, |ctx| indexes(ctx, &PG_STAT_SYS_INDEXES, &is_system)),
    virtual_table(&PG_STAT_USER_INDEXES, |ctx| indexes(ctx, &PG_STAT_USER_INDEXES, &is_users)),
    virtual_table(&PG_STATIO_ALL_INDEXES, |ctx| indexes(ctx, &PG_STATIO_ALL_INDEXES, &|_| true)),
    virtual_table(&PG_STATIO_SYS_INDEXES, |ctx| indexes(ctx, &PG_STATIO_SYS_INDEXES, &is_system)),
    virtual_table(&PG_STATIO_USER_INDEXES, |ctx| indexes(ctx, &PG_STATIO_USER_INDEXES, &is_users)),
    virtual_table(&PG_STATIO_ALL_SEQUENCES, |ctx| sequences(ctx, &PG_STATIO_ALL_SEQUENCES)),
    virtual_table(&PG_STATIO_USER_SEQUENCES, |ctx| sequences(ctx, &PG_STATIO_USER_SEQUENCES)),
    virtual_table(&PG_STAT_DATABASE, databases),
    virtual_table(&PG_STAT_DATABASE_CONFLICTS, conflicts),
    virtual_table(&PG_STAT_BGWRITER, |ctx| single(ctx, &PG_STAT_BGWRITER)),
    virtual_table(&PG_STAT_CHECKPOINTER, |ctx| single(ctx, &PG_STAT_CHECKPOINTER)),
    virtual_table(&PG_STAT_ARCHIVER, |ctx| single(ctx, &PG_STAT_ARCHIVER)),
    virtual_table(&PG_STAT_WAL, |ctx| single(ctx, &PG_STAT_WAL)),
];

/// The columns of pg_stat_all_tables and pg_stat_xact_all_tables that show one counter.
const OF_TABLES: [(&str, Counter); 6] = [
    ("seq_scan", Counter::Scans),
    ("seq_tup_read", Counter::RowsRead),
    ("n_tup_ins", Counter::Inserted),
    ("n_tup_upd", Counter::Updated),
    ("n_tup_del", Counter::Deleted),
    ("n_tup_hot_upd", Counter::UpdatedInPlace),
];

/// Those that only pg_stat_all_tables has.
const OF_MAINTENANCE: [(&str, Counter); 6] = [
    ("last_vacuum", Counter::LastVacuum),
    ("last_analyze", Counter::LastAnalyze),
    ("last_autoanalyze", Counter::LastAutoAnalyze),
    ("vacuum_count", Counter::Vacuums),
    ("analyze_count", Counter::Analyzes),
    ("autoanalyze_count", Counter::AutoAnalyzes),
];

/// Those of pg_stat_database.
const OF_DATABASES: [(&str, Counter); 18] = [
    ("blks_read", Counter::DATABASE_BLOCKS_READ),
    ("xact_commit", Counter::Commits),
    ("xact_rollback", Counter::Rollbacks),
    ("tup_returned", Counter::RowsRead),
    ("tup_fetched", Counter::RowsFetched),
    ("tup_inserted", Counter::Inserted),
    ("tup_updated", Counter::Updated),
    ("tup_deleted", Counter::Deleted),
    ("temp_files", Counter::TempFiles),
    ("temp_bytes", Counter::TempBytes),
    ("deadlocks", Counter::Deadlocks),
    ("session_time", Counter::SessionTime),
    ("active_time", Counter::ActiveTime),
    ("idle_in_transaction_time", Counter::IdleInTransactionTime),
    ("sessions", Counter::Sessions),
    ("sessions_abandoned", Counter::SessionsAbandoned),
    ("sessions_fatal", Counter::SessionsFatal),
    ("sessions_killed", Counter::SessionsKilled),
];

fn has_column(table: &SystemTable, name: &str) -> bool {
    table.columns.iter().any(|(known, _)| *known == name)
}

fn is_users(table: &TableDescriptor) -> bool {
    !is_system(table)
}

fn is_system(table: &TableDescriptor) -> bool {
    table.schema == system::PG_CATALOG || table.schema == system::INFORMATION_SCHEMA
}

fn tables(
    ctx: &VirtualContext<'_>,
    columns: &SystemTable,
    wanted: &dyn Fn(&TableDescriptor) -> bool,
) -> Result<Batch> {
    let mut rows = Rows::new(columns);
    let (has_scans, has_maintenance) = (has_column(columns, "seq_scan"), has_column(columns, "n_live_tup"));
    let counters = &ctx.report.counters;
    for table in ctx.tables().filter(|t| (is_table(t) || t.materialized.is_some()) && wanted(t)) {
        let mut row = vec![
            ("relid", oid(table.id)),
            ("schemaname", ctx.schema_name(table.schema)),
            ("relname", text(&table.name)),
        ];
        let shown = |(name, counter): (&'static str, Counter)| (name, counters.shown(table.id, counter));
        // NULL for a table without indexes.
        let of_indexes = |count: &dyn Fn(DescriptorId) -> i64| {
            let each = shown_indexes(table).map(|index| count(index.oid));
            each.reduce(i64::saturating_add).map_or(Datum::Null, Datum::Int8)
        };
        if has_scans {
            row.extend(OF_TABLES.map(shown));
            row.push(("idx_scan", of_indexes(&|index| counters.get(index, Counter::Scans))));
            row.push(("idx_tup_fetch", of_indexes(&|index| counters.get(index, Counter::RowsFetched))));
        } else {
            row.extend([
                shown(("heap_blks_read", Counter::BLOCKS_READ)),
                ("heap_blks_hit", Datum::Int8(counters.table_hits(table))),
                ("idx_blks_read", of_indexes(&|index| counters.get(index, Counter::BLOCKS_READ))),
                ("idx_blks_hit", of_indexes(&|index| counters.index_hits(index))),
            ]);
        }
        if has_maintenance {
            let since = |counter, mark| counters.since(table.id, counter, mark);
            row.extend(OF_MAINTENANCE.map(shown));
            row.extend([
                ("n_live_tup", counters.live_rows(table, &ctx.catalog.snapshot)),
                ("n_mod_since_analyze", since(Counter::Changes, Counter::ChangesAtAnalyze)),
                ("n_ins_since_vacuum", since(Counter::Inserted, Counter::InsertedAtVacuum)),
            ]);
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
    let (has_scans, counters) = (has_column(columns, "idx_scan"), &ctx.report.counters);
    // The index of a partitioned table is never scanned, however much those of its partitions are.
    for table in ctx.tables().filter(|t| !t.is_partitioned() && wanted(t)) {
        for index in shown_indexes(table) {
            let mut row = vec![
                ("relid", oid(table.id)),
                ("indexrelid", oid(index.oid)),
                ("schemaname", ctx.schema_name(table.schema)),
                ("relname", text(&table.name)),
                ("indexrelname", text(&index.name)),
            ];
            if has_scans {
                row.extend([
                    ("idx_scan", counters.index_scans(index.oid)),
                    ("idx_tup_read", counters.shown(index.oid, Counter::RowsRead)),
                    ("idx_tup_fetch", counters.shown(index.oid, Counter::RowsFetched)),
                ]);
            } else {
                row.extend([
                    ("idx_blks_read", counters.shown(index.oid, Counter::BLOCKS_READ)),
                    ("idx_blks_hit", Datum::Int8(counters.index_hits(index.oid))),
                ]);
            }
            rows.push(row);
        }
    }
    Ok(rows.done())
}

fn sequences(ctx: &VirtualContext<'_>, columns: &SystemTable) -> Result<Batch> {
    let mut rows = Rows::new(columns);
    for s in ctx.objects.sequences() {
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
    let counters = &ctx.report.counters;
    for d in ctx.catalog.snapshot.databases() {
        let open = ctx.report.sessions.iter().filter(|s| s.database == d.id.0).count();
        let since = Some(counters.get(d.id, Counter::Since)).filter(|since| *since != 0);
        let mut row = vec![
            ("datid", oid(d.id)),
            ("datname", text(&d.name)),
            ("numbackends", Datum::Int4(i32::try_from(open).unwrap_or(i32::MAX))),
            ("blks_hit", Datum::Int8(counters.database_hits(d.id))),
            ("blk_read_time", Datum::Float8(0.0)),
            ("blk_write_time", Datum::Float8(0.0)),
            ("stats_reset", Datum::TimestampTz(since.unwrap_or_else(|| ctx.session.node_started()))),
        ];
        row.extend(OF_DATABASES.map(|(name, counter)| (name, counters.shown(d.id, counter))));
        rows.push(row);
    }
    Ok(rows.done())
}

/// As on a primary server of PostgreSQL, no query conflicts with a recovery.
fn conflicts(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STAT_DATABASE_CONFLICTS);
    for d in ctx.catalog.snapshot.databases() {
        rows.push([("datid", oid(d.id)), ("datname", text(&d.name))]);
    }
    Ok(rows.done())
}

/// Tables with a single row of counters. Exporters read them into values that cannot be NULL.
fn single(ctx: &VirtualContext<'_>, columns: &SystemTable) -> Result<Batch> {
    let mut row = vec![("stats_reset", Datum::TimestampTz(ctx.session.node_started()))];
    for (name, ty) in columns.columns.iter().filter(|(_, ty)| matches!(ty.ty, Type::Float8 | Type::Numeric)) {
        row.push((*name, datum::text::from_text("0", *ty, datum::settings::default_settings())?));
    }
    let mut rows = Rows::new(columns);
    rows.push(row);
    Ok(rows.done())
}
