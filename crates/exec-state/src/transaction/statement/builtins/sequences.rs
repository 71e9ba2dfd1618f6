//! Functions that read or change the state of a sequence.

use catalog::access::Privileges;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};

use super::definition::{Call, SessionFunction, function};

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("currval", currval).once_in_row(),
    function("lastval", lastval).once_in_row(),
    function("nextval", nextval),
    function("pg_get_sequence_data", pg_get_sequence_data),
    function("pg_sequence_last_value", pg_sequence_last_value),
    function("setval", setval),
    // An identity column needs no privilege on its sequence.
    function(sql::IDENTITY_NEXTVAL, |call| call.session.nextval(call.oid(0)).map(Datum::Int8)),
];

fn currval(call: &Call<'_>) -> Result<Datum> {
    let (session, id) = (call.session, call.oid(0));
    session.rights.require(id, Privileges::USAGE | Privileges::SELECT)?;
    let value = session.shared.sequences.lock().currval.get(&id).copied();
    value.map(Datum::Int8).ok_or_else(|| {
        let name = session.catalog.snapshot.sequence_by_id(id).map_or("", |sequence| &sequence.name);
        let message = format!("currval of sequence \"{name}\" is not yet defined in this session");
        Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
    })
}

fn lastval(call: &Call<'_>) -> Result<Datum> {
    let (shared, rights) = (&call.session.shared, &call.session.rights);
    let last = shared.sequences.lock().lastval;
    let last = last.filter(|id| call.session.catalog.snapshot.sequence_by_id(*id).is_some());
    last.map_or(Ok(()), |id| rights.require(id, Privileges::USAGE | Privileges::SELECT))?;
    let value = last.and_then(|id| shared.sequences.lock().currval.get(&id).copied());
    value.map(Datum::Int8).ok_or_else(|| {
        Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, "lastval is not yet defined in this session")
    })
}

fn nextval(call: &Call<'_>) -> Result<Datum> {
    let (session, id) = (call.session, call.oid(0));
    session.rights.require(id, Privileges::USAGE | Privileges::UPDATE)?;
    session.nextval(id).map(Datum::Int8)
}

fn pg_get_sequence_data(call: &Call<'_>) -> Result<Datum> {
    let (session, id) = (call.session, call.oid(0));
    session.rights.require(id, Privileges::SELECT)?;
    let state = session.sequence_state(id)?;
    let fields = vec![Datum::Int8(state.last), Datum::Bool(state.called)];
    Ok(Datum::record(fields, vec![Type::Int8, Type::Bool]))
}

fn pg_sequence_last_value(call: &Call<'_>) -> Result<Datum> {
    let (session, id) = (call.session, call.oid(0));
    if session.catalog.snapshot.sequence_by_id(id).is_none() {
        return Ok(Datum::Null);
    }
    session.rights.require(id, Privileges::USAGE | Privileges::SELECT)?;
    let state = session.sequence_state(id)?;
    Ok(if state.called { Datum::Int8(state.last) } else { Datum::Null })
}

fn setval(call: &Call<'_>) -> Result<Datum> {
    let [_, value] = call.args()?;
    let called = call.args.get(2).and_then(Datum::as_bool) != Some(false);
    call.session.setval(call.oid(0), value.as_i64().unwrap_or_default(), called).map(Datum::Int8)
}
