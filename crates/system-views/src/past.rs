//! The views `holdfast_…_history`: one row for each record of a node's history. Times are in milliseconds.
//!
//! The report has only what the current user may see.

use catalog::DescriptorId;
use catalog::system_tables::SystemTable;
use catalog::system_tables::statistics::{
    HOLDFAST_EVENT_HISTORY, HOLDFAST_EXECUTION_HISTORY, HOLDFAST_METRIC_HISTORY, HOLDFAST_SESSION_HISTORY,
    HOLDFAST_STATEMENT_HISTORY,
};
use datum::{Batch, Datum, Result};
use history::{Blocker, Client, Event, Execution, Kind, Metrics, Record, SessionSample, StatementInterval};

use super::rows::{Rows, int8, optional, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&HOLDFAST_METRIC_HISTORY, |ctx| records(ctx, &HOLDFAST_METRIC_HISTORY)),
    virtual_table(&HOLDFAST_STATEMENT_HISTORY, |ctx| records(ctx, &HOLDFAST_STATEMENT_HISTORY)),
    virtual_table(&HOLDFAST_SESSION_HISTORY, |ctx| records(ctx, &HOLDFAST_SESSION_HISTORY)),
    virtual_table(&HOLDFAST_EXECUTION_HISTORY, |ctx| records(ctx, &HOLDFAST_EXECUTION_HISTORY)),
    virtual_table(&HOLDFAST_EVENT_HISTORY, |ctx| records(ctx, &HOLDFAST_EVENT_HISTORY)),
];

type Row = Vec<(&'static str, Datum)>;

/// The kind of the records that a table shows, if it is a view of the history.
pub fn history_kind(table: DescriptorId) -> Option<Kind> {
    let views = [
        (HOLDFAST_METRIC_HISTORY.oid, Kind::Metrics),
        (HOLDFAST_STATEMENT_HISTORY.oid, Kind::Statement),
        (HOLDFAST_SESSION_HISTORY.oid, Kind::Session),
        (HOLDFAST_EXECUTION_HISTORY.oid, Kind::Execution),
        (HOLDFAST_EVENT_HISTORY.oid, Kind::Event),
    ];
    views.into_iter().find(|(oid, _)| *oid == table.0).map(|(_, kind)| kind)
}

fn records(ctx: &VirtualContext<'_>, table: &SystemTable) -> Result<Batch> {
    let mut rows = Rows::new(table);
    for (node, record) in &ctx.report.history {
        let mut row = match record {
            Record::Metrics(record) => metrics(record),
            Record::Statement(record) => statement(ctx, record),
            Record::Session(record) => session(record),
            Record::Execution(record) => execution(record),
            Record::Event(record) => event(record),
        };
        row.extend([("recorded_at", Datum::TimestampTz(record.at())), ("node_id", int8(node.0))]);
        rows.push(row);
    }
    Ok(rows.done())
}

fn metrics(record: &Metrics) -> Row {
    vec![
        ("interval_time", millis(record.interval_us)),
        ("statements", int8(record.statements)),
        ("errors", int8(record.errors)),
        ("retries", int8(record.retries)),
        ("p50_exec_time", millis(record.latency_p50_us)),
        ("p99_exec_time", millis(record.latency_p99_us)),
        ("cpu_time", millis(record.cpu_us)),
        ("cpus", Datum::Float8(record.cpus)),
        ("memory_bytes", int8(record.memory_bytes)),
        ("disk_bytes", int8(record.disk_bytes)),
        ("disk_free_bytes", int8(record.disk_free_bytes)),
        ("disk_full", Datum::Bool(record.is_disk_full)),
        ("sessions", int8(record.sessions.into())),
        ("active_sessions", int8(record.active_sessions.into())),
        ("waiting_sessions", int8(record.waiting_sessions.into())),
        ("oldest_xact_time", millis(record.oldest_transaction_us)),
    ]
}

fn statement(ctx: &VirtualContext<'_>, record: &StatementInterval) -> Row {
    let catalog = &ctx.catalog.snapshot;
    vec![
        ("interval_time", millis(record.interval_us)),
        ("userid", Datum::Oid(record.role)),
        ("usename", optional(catalog.role_by_id(DescriptorId(record.role)).map(|it| it.name.as_str()))),
        ("dbid", Datum::Oid(record.database)),
        (
            "datname",
            optional(catalog.database_by_id(DescriptorId(record.database)).map(|it| it.name.as_str())),
        ),
        ("queryid", fingerprint(record.query_id)),
        ("planid", fingerprint(record.plan_id)),
        ("query", text(&record.text)),
        ("plan", unless_empty(&record.plan)),
        ("calls", int8(record.calls)),
        ("errors", int8(record.errors)),
        ("total_exec_time", millis(record.total_us)),
        ("mean_exec_time", Datum::Float8(record.total_us as f64 / 1e3 / record.calls.max(1) as f64)),
        ("max_exec_time", millis(record.max_us)),
        ("rows", int8(record.rows)),
        ("rows_read", int8(record.rows_read)),
        ("round_trips", int8(record.round_trips)),
        ("retries", int8(record.retries)),
        ("lock_wait_time", millis(record.lock_wait_us)),
    ]
}

fn session(record: &SessionSample) -> Row {
    let mut row = vec![
        ("state", text(&record.state)),
        ("xact_start", record.xact_start.map_or(Datum::Null, Datum::TimestampTz)),
        ("query_start", Datum::TimestampTz(record.query_start)),
        ("queryid", fingerprint(record.query_id)),
        ("query", text(&record.statement)),
        ("wait_event_type", optional(record.wait.as_ref().map(|(kind, _)| kind))),
        ("wait_event", optional(record.wait.as_ref().map(|(_, event)| event))),
        ("lock", optional(record.lock.as_ref())),
    ];
    row.extend(client(Some(&record.client)));
    row.extend(blocker(record.blocker.as_ref()));
    row
}

fn execution(record: &Execution) -> Row {
    let mut row = vec![
        ("queryid", fingerprint(record.query_id)),
        ("planid", fingerprint(record.plan_id)),
        ("query", text(&record.statement)),
        ("plan", optional(record.plan.as_ref())),
        ("exec_time", millis(record.duration_us)),
        ("sqlstate", optional(record.sqlstate.as_ref())),
        ("retries", int8(record.retries.into())),
        ("lock_wait_time", millis(record.lock_wait_us)),
        ("lock", optional(record.lock.as_ref())),
    ];
    row.extend(client(Some(&record.client)));
    row.extend(blocker(record.blocker.as_ref()));
    row
}

fn event(record: &Event) -> Row {
    let mut row = vec![("kind", text(&record.kind)), ("detail", text(&record.detail))];
    row.extend(client(record.client.as_ref()));
    row
}

fn client(client: Option<&Client>) -> Row {
    let Some(client) = client else { return vec![("pid", Datum::Null), ("userid", Datum::Null)] };
    vec![
        ("pid", Datum::Int4(client.pid)),
        ("userid", Datum::Oid(client.role)),
        ("usename", text(&client.user)),
        ("datname", text(&client.database)),
        ("application_name", text(&client.application)),
    ]
}

fn blocker(blocker: Option<&Blocker>) -> Row {
    let Some(blocker) = blocker else { return vec![("blocker_pid", Datum::Null)] };
    vec![
        ("blocker_pid", Datum::Int4(blocker.client.pid)),
        ("blocker_usename", text(&blocker.client.user)),
        ("blocker_application_name", text(&blocker.client.application)),
        ("blocker_state", unless_empty(&blocker.state)),
        ("blocker_xact_start", blocker.xact_start.map_or(Datum::Null, Datum::TimestampTz)),
        ("blocker_query", text(&blocker.statement)),
    ]
}

fn millis(micros: u64) -> Datum {
    Datum::Float8(micros as f64 / 1e3)
}

/// The id of a statement or a plan. A record has 0 for none.
fn fingerprint(id: u64) -> Datum {
    if id == 0 { Datum::Null } else { Datum::Int8(id.cast_signed()) }
}

fn unless_empty(value: &str) -> Datum {
    if value.is_empty() { Datum::Null } else { text(value) }
}
