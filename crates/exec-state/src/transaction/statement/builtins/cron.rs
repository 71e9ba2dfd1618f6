//! The built-in functions of the extension pg_cron.

use std::sync::atomic::Ordering;

use ::jobs::Timetable;
use datum::{Datum, Result};
use sql_eval::extensions::cron::{CALLER, NOTE_CHANGE, SCHEDULE_PROBLEM};

use super::definition::{Call, SessionFunction, function};

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function(CALLER, |call| Ok(Datum::Oid(call.session.shared.calling_role().0))),
    function(NOTE_CHANGE, note_change),
    function(SCHEDULE_PROBLEM, |call| {
        Ok(Timetable::parse(call.text(0)).err().map_or(Datum::Null, Datum::text))
    }),
];

fn note_change(call: &Call<'_>) -> Result<Datum> {
    call.session.shared.routines.has_changed_cron.store(true, Ordering::Relaxed);
    Ok(Datum::Bool(true))
}
