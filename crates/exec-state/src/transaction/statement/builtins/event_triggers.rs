//! What an event trigger can ask about its event.

use catalog::DatabaseEvent;
use datum::{Datum, Error, Result};
use sql_eval::functions::event_triggers::{COMMANDS, DROPPED, REWRITE_OID, REWRITE_REASON, as_records};

use super::definition::{Call, SessionFunction, function};

const EVENT_TRIGGER_PROTOCOL_VIOLATED: &str = "39P03";

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function(COMMANDS, |call| rows(call, DatabaseEvent::CommandEnd).map(as_records)),
    function(DROPPED, |call| rows(call, DatabaseEvent::Drop).map(as_records)),
    function(REWRITE_OID, |call| of_rewrite(call, 0)),
    function(REWRITE_REASON, |call| of_rewrite(call, 1)),
];

fn of_rewrite(call: &Call<'_>, column: usize) -> Result<Datum> {
    Ok(rows(call, DatabaseEvent::TableRewrite)?.into_iter().flatten().nth(column).unwrap_or_default())
}

fn rows(call: &Call<'_>, wanted: DatabaseEvent) -> Result<Vec<Vec<Datum>>> {
    let firing = call.session.shared.routines.event.lock().clone();
    let which = match (firing, wanted) {
        (Some(firing), _) if firing.event == wanted => return Ok(firing.rows.clone()),
        (Some(_), DatabaseEvent::CommandEnd) => return Ok(Vec::new()),
        (None, DatabaseEvent::CommandEnd) => "an".to_owned(),
        _ => format!("a {}", wanted.name()),
    };
    let message = format!("{}() can only be called in {which} event trigger function", call.name);
    Err(Error::new(EVENT_TRIGGER_PROTOCOL_VIOLATED, message))
}
