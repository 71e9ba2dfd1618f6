//! Functions on the node and on other sessions.

use datum::{Datum, Error, Result, Type};
use proto::SessionSignal;

use super::definition::{Call, SessionFunction, function};
use crate::basics::api::void;
use crate::session::settings;
use crate::transaction::statement::Measurement;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("pg_blocking_pids", pg_blocking_pids),
    function("pg_cancel_backend", |call| signal(call, SessionSignal::Cancel)),
    function("pg_conf_load_time", start_time),
    function("pg_is_in_recovery", |call| Ok(Datum::Bool(call.session.node.is_standby()))),
    function("pg_isolation_test_session_is_blocked", is_blocked_by_any),
    function("pg_notification_queue_usage", pg_notification_queue_usage),
    function("pg_notify", pg_notify).once_in_row(),
    function("pg_postmaster_start_time", start_time),
    function("pg_settings_get_flags", pg_settings_get_flags),
    function("pg_terminate_backend", |call| signal(call, SessionSignal::Terminate)),
    function("version", |call| Ok(Datum::text(version(call.session.catalog.compatibility)))),
    function(sql_eval::extensions::SECRET_BYTES, secret_bytes),
    function(sql::PIN_PLAN, |call| call.session.change_pin(call.name, call.args)),
    function(sql::UNPIN_PLAN, |call| call.session.change_pin(call.name, call.args)),
    function(sql::PUBLISHER_CALL, |call| call.session.publisher_call(call.args)),
    function(sql::RESET_STATEMENTS, |call| call.session.reset_statements(call.args)),
];

fn pg_blocking_pids(call: &Call<'_>) -> Result<Datum> {
    let [pid] = call.args()?;
    let pid = pid.as_i64().and_then(|pid| i32::try_from(pid).ok()).unwrap_or(0);
    call.session.measured(Measurement::Blockers, |known| {
        let pids = known.blockers.get(&pid).into_iter().flat_map(|blocked| &blocked.by);
        Datum::array(Type::Int4, pids.copied().map(Datum::Int4).collect())
    })
}

/// Whether one of these sessions blocks the session.
fn is_blocked_by_any(call: &Call<'_>) -> Result<Datum> {
    let [pid, Datum::Array(others)] = call.args()? else {
        return Err(Error::internal("pg_isolation_test_session_is_blocked has unexpected arguments"));
    };
    let pid = pid.as_i64().and_then(|pid| i32::try_from(pid).ok()).unwrap_or(0);
    call.session.measured(Measurement::Blockers, |known| {
        let mut pids = known.blockers.get(&pid).into_iter().flat_map(|blocked| &blocked.by);
        Datum::Bool(pids.any(|pid| others.items.iter().any(|other| other.as_i64() == Some(i64::from(*pid)))))
    })
}

fn signal(call: &Call<'_>, signal: SessionSignal) -> Result<Datum> {
    let [pid] = call.args()?;
    call.session.signal(pid, signal)
}

fn start_time(call: &Call<'_>) -> Result<Datum> {
    Ok(Datum::TimestampTz(call.session.node.started))
}

fn pg_notify(call: &Call<'_>) -> Result<Datum> {
    call.session.notify(call.text(0), call.text(1))?;
    Ok(void())
}

/// Each node has its own queues.
fn pg_notification_queue_usage(call: &Call<'_>) -> Result<Datum> {
    call.session.note_present();
    Ok(Datum::Float8(call.session.node.channels.usage()))
}

fn pg_settings_get_flags(call: &Call<'_>) -> Result<Datum> {
    Ok(match settings::definition(call.text(0)) {
        Some(_) => Datum::array(Type::Text, Vec::new()),
        None => Datum::Null,
    })
}

/// The result of version().
fn version(compatibility: catalog::Compatibility) -> String {
    format!(
        "PostgreSQL {} (Holdfast {}) on {}-{}, 64-bit",
        compatibility.server_version(),
        env!("CARGO_PKG_VERSION"),
        std::env::consts::ARCH,
        std::env::consts::OS
    )
}

fn secret_bytes(call: &Call<'_>) -> Result<Datum> {
    let session = &call.session;
    Ok(Datum::Uuid(session.recorded.uuid(|| session.node.env.secret_rng().next_u128().to_be_bytes())))
}
