//! The jobs and sessions in a debug bundle. Their descriptions, statements and errors can quote rows, and stay out.

use std::time::Duration;

use base::{Timestamp, TxnId};
use exec::blocking::BusySession;
use exec::jobs::Job;
use jobs::{JobStatus, Schedule};
use range::WaitGraph;
use serde_json::{Value, json};

use super::{json_rows, unix_ms};
use crate::peers::inspection::snapshot_jobs;
use crate::peers::range_status::RangeStatuses;

/// How long the read of the stored jobs waits for a quorum.
const HISTORY_WITHIN: Duration = Duration::from_secs(5);

/// The long work of this node, and the unfinished jobs and the schedules that it has last read.
pub(super) fn jobs(sql: &exec::Node, statuses: &RangeStatuses) -> Value {
    let known: Vec<JobStatus> = sql.durable_jobs.watch_jobs().borrow().clone();
    let stored: Value = known.iter().map(stored_job_row).collect();
    let schedules: Value = sql.durable_jobs.known_schedules().iter().map(schedule_row).collect();
    let local: Value = sql.jobs_here().iter().chain(&snapshot_jobs(statuses)).map(local_job_row).collect();
    json!({ "stored": stored, "schedules": schedules, "local": local })
}

/// The stored jobs as they are now, with those that have ended.
pub(super) async fn job_history(sql: &exec::Node) -> Result<String, &'static str> {
    match tokio::time::timeout(HISTORY_WITHIN, sql.durable_jobs.list()).await {
        Ok(Ok(all)) => Ok(json_rows(all.iter().map(|job| stored_job_row(job).to_string()).collect())),
        _ => Err("the stored jobs cannot be read now; they need a quorum"),
    }
}

/// The sessions that may wait or block others, and the waits for rows in the ranges that this node leads.
pub(super) fn sessions(sql: &exec::Node, waits: &WaitGraph) -> Value {
    let wait_row = |(waiter, _, holders): (TxnId, Timestamp, Vec<TxnId>)| {
        let holders: Vec<String> = holders.iter().map(ToString::to_string).collect();
        json!({ "txn": waiter.to_string(), "waits_for": holders })
    };
    let busy: Value = sql.busy_sessions_here().iter().map(session_row).collect();
    let waits: Value = waits.all().into_iter().map(wait_row).collect();
    json!({ "busy": busy, "row_lock_waits": waits })
}

fn stored_job_row(job: &JobStatus) -> Value {
    json!({
        "job": job.id.0,
        "kind": job.kind,
        "state": job.state.name(),
        "fraction": job.fraction,
        "retrying": job.is_retrying(),
        "sqlstate": job.error.as_ref().map(datum::Error::code),
        "node": job.node.map(|node| node.0),
        "schedule": job.schedule.map(|schedule| schedule.0),
        "created_ms": timestamp_ms(job.created),
        "ended_ms": job.ended.map(timestamp_ms),
        "protected_ms": job.protected.map(timestamp_ms),
    })
}

fn schedule_row(schedule: &Schedule) -> Value {
    json!({
        "kind": schedule.kind(),
        "paused": schedule.is_paused(),
        "failing": schedule.last_error.is_some(),
        "done_until_ms": schedule.done_until.map(timestamp_ms),
        "due_since_ms": schedule.due_since.map(timestamp_ms),
        "protected_ms": schedule.protected.map(timestamp_ms),
    })
}

fn local_job_row(job: &Job) -> Value {
    json!({
        "kind": job.kind,
        "state": job.state.name(),
        "pid": job.session.as_ref().map(|(pid, _)| *pid),
        "started_ms": job.started.map(sql_time_ms),
        "ended_ms": job.ended.map(sql_time_ms),
    })
}

fn session_row(session: &BusySession) -> Value {
    let status = &session.status;
    json!({
        "pid": status.pid,
        "state": status.state,
        "wait": status.wait,
        "txn": session.txn().map(|txn| txn.to_string()),
        "txn_started_ms": status.xact_start.map(sql_time_ms),
        "statement_started_ms": sql_time_ms(status.query_start),
    })
}

fn timestamp_ms(time: Timestamp) -> u64 {
    unix_ms(time.wall)
}

fn sql_time_ms(micros: i64) -> u64 {
    timestamp_ms(exec::from_postgres(micros))
}
