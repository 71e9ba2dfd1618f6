//! Functions that wait: advisory locks, sleeps, and the check of a routine.

use std::time::Duration;

use datum::{Datum, Result};

use super::definition::{Call, SessionFunction, function, unsupported};
use crate::transaction::statement::AsyncOperation;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("holdfast_check_routine", check_routine),
    function("pg_advisory_lock", advisory),
    function("pg_advisory_lock_shared", advisory),
    function("pg_advisory_unlock", advisory),
    function("pg_advisory_unlock_all", advisory),
    function("pg_advisory_unlock_shared", advisory),
    function("pg_advisory_xact_lock", advisory),
    function("pg_advisory_xact_lock_shared", advisory),
    function("pg_try_advisory_lock", advisory),
    function("pg_try_advisory_lock_shared", advisory),
    function("pg_try_advisory_xact_lock", advisory),
    function("pg_try_advisory_xact_lock_shared", advisory),
    function("pg_sleep", pg_sleep),
    function("pg_sleep_for", pg_sleep_for),
    function("pg_sleep_until", pg_sleep_until),
];

fn check_routine(call: &Call<'_>) -> Result<Datum> {
    call.session.call_in_transaction(AsyncOperation::CheckRoutine, call.name, call.args)
}

fn advisory(call: &Call<'_>) -> Result<Datum> {
    call.session.advisory(call.name, call.args)
}

fn pg_sleep(call: &Call<'_>) -> Result<Datum> {
    let [Datum::Float8(seconds)] = call.args else { return Err(unsupported(call.name)) };
    // As in PostgreSQL: NaN does not sleep, and very long times are cut to a limit.
    let seconds = if seconds.is_nan() { 0.0 } else { seconds.clamp(0.0, 1e9) };
    call.session.sleep(Duration::from_secs_f64(seconds))
}

fn pg_sleep_for(call: &Call<'_>) -> Result<Datum> {
    let [Datum::Interval(interval)] = call.args else { return Err(unsupported(call.name)) };
    let days = i128::from(interval.months) * 30 + i128::from(interval.days);
    let micros = days * 86_400_000_000 + i128::from(interval.micros);
    call.session.sleep(Duration::from_micros(micros.clamp(0, 1_000_000_000_000_000) as u64))
}

fn pg_sleep_until(call: &Call<'_>) -> Result<Datum> {
    let [Datum::TimestampTz(at)] = call.args else { return Err(unsupported(call.name)) };
    // Relative to the start of the statement, so that a row that is evaluated again sleeps for the same time.
    let micros = at.saturating_sub(call.session.statement_ts).clamp(0, 1_000_000_000_000_000);
    call.session.sleep(Duration::from_micros(micros as u64))
}
