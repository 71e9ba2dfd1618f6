//! The statistics of statements and holdfast_jobs, whose rows come from all nodes that answer; holdfast_schedules and
//! holdfast_standby.

use catalog::system;
use catalog::system_tables::statistics::{
    HOLDFAST_JOBS, HOLDFAST_MULTI_RANGE_STATEMENTS, HOLDFAST_SCHEDULES, HOLDFAST_STANDBY, PG_STAT_STATEMENTS,
    PG_STAT_STATEMENTS_INFO,
};
use datum::{Batch, Datum, Result, Type};

use super::rows::{Rows, int8, optional, text};
use super::{StatementStatistics, VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_STAT_STATEMENTS, statements),
    virtual_table(&PG_STAT_STATEMENTS_INFO, info),
    virtual_table(&HOLDFAST_MULTI_RANGE_STATEMENTS, multi_range_statements),
    virtual_table(&HOLDFAST_JOBS, jobs),
    virtual_table(&HOLDFAST_SCHEDULES, schedules),
    virtual_table(&HOLDFAST_STANDBY, standby),
];

/// What a role sees in place of a statement that it may not see.
pub const HIDDEN: &str = "<insufficient privilege>";

fn statements(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STAT_STATEMENTS);
    // As in PostgreSQL, what is not measured is 0.
    let mut zeros = vec![(
        "wal_bytes",
        datum::text::from_text("0", Type::Numeric.into(), datum::settings::default_settings())?,
    )];
    let times = PG_STAT_STATEMENTS.columns.iter().filter(|(_, ty)| ty.ty == Type::Float8);
    zeros.extend(times.map(|(name, _)| (*name, Datum::Float8(0.0))));
    for row in &ctx.report.statements {
        rows.push(zeros.iter().cloned().chain(common_columns(ctx, row)?).chain([
            ("toplevel", Datum::Bool(true)),
            ("total_exec_time", Datum::Float8(row.total_ms)),
            ("min_exec_time", Datum::Float8(row.min_ms)),
            ("max_exec_time", Datum::Float8(row.max_ms)),
            ("mean_exec_time", Datum::Float8(row.mean_ms)),
            ("stddev_exec_time", Datum::Float8(row.stddev_ms)),
            ("rows", int8(row.rows)),
        ]));
    }
    Ok(rows.done())
}

fn multi_range_statements(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&HOLDFAST_MULTI_RANGE_STATEMENTS);
    for row in ctx.report.statements.iter().filter(|row| row.multi_range_calls > 0) {
        rows.push(common_columns(ctx, row)?.into_iter().chain([
            ("multi_range_calls", int8(row.multi_range_calls)),
            ("mean_ranges", Datum::Float8(row.mean_ranges)),
            ("max_ranges", int8(row.max_ranges)),
        ]));
    }
    Ok(rows.done())
}

/// A role sees the texts of its own statements. The others need pg_read_all_stats.
fn common_columns(ctx: &VirtualContext<'_>, row: &StatementStatistics) -> Result<[(&'static str, Datum); 5]> {
    let user = &ctx.viewer()?.rights.user;
    let is_shown = user.role.id.0 == row.role || user.has_role(system::READ_ALL_STATS);
    Ok([
        ("userid", Datum::Oid(row.role)),
        ("dbid", Datum::Oid(row.database)),
        ("queryid", if is_shown { Datum::Int8(row.query_id.cast_signed()) } else { Datum::Null }),
        ("query", text(if is_shown { &row.text } else { HIDDEN })),
        ("calls", int8(row.calls)),
    ])
}

fn info(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STAT_STATEMENTS_INFO);
    let report = ctx.report;
    rows.push([
        ("dealloc", int8(report.statement_evictions)),
        ("stats_reset", Datum::TimestampTz(report.statements_since)),
    ]);
    Ok(rows.done())
}

/// A role sees its own jobs. The others need pg_read_all_stats.
fn jobs(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&HOLDFAST_JOBS);
    let viewer = ctx.viewer()?;
    for job in &ctx.report.jobs {
        let (role, stored) = (job.role.as_deref(), job.stored.as_ref());
        if !role
            .map_or(viewer.rights.user.has_role(system::READ_ALL_STATS), |role| viewer.sees_sessions_of(role))
        {
            continue;
        }
        rows.push([
            ("kind", text(&job.kind)),
            ("description", text(&job.description)),
            ("state", text(job.state)),
            ("progress", optional(job.progress.as_ref())),
            ("node_id", job.node.map_or(Datum::Null, |node| int8(node.0))),
            ("pid", job.pid.map_or(Datum::Null, Datum::Int4)),
            ("usename", optional(role)),
            ("started", job.started.map_or(Datum::Null, Datum::TimestampTz)),
            ("ended", job.ended.map_or(Datum::Null, Datum::TimestampTz)),
            ("job_id", stored.map_or(Datum::Null, |job| int8(job.id))),
            ("status", optional(stored.map(|job| job.status))),
            ("fraction_completed", stored.map_or(Datum::Null, |job| Datum::Float8(job.fraction))),
            ("error", optional(stored.and_then(|job| job.error.as_ref()))),
            ("schedule_id", stored.and_then(|job| job.schedule).map_or(Datum::Null, int8)),
        ]);
    }
    Ok(rows.done())
}

fn schedules(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Batch::new(HOLDFAST_SCHEDULES.columns.len());
    ctx.report.schedules.iter().for_each(|row| rows.push_row(row));
    Ok(rows)
}

fn standby(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Batch::new(HOLDFAST_STANDBY.columns.len());
    ctx.report.standby.iter().for_each(|row| rows.push_row(row));
    Ok(rows)
}
