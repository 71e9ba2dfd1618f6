//! Functions that take a type by its name or OID: `pg_input_is_valid` and its relatives.

use datum::error::sqlstate;
use datum::text::objects::reads_names;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::EvalContext;
use sql_eval::expr::Session as _;

use super::definition::{Call, SessionFunction, function};

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("pg_basetype", base_type),
    function("pg_input_error_info", input_error),
    function("to_regtypemod", type_modifier),
];

fn type_named(call: &Call<'_>, name: &str) -> Result<ColumnType> {
    sql::type_of_text(name, &call.session.catalog, &call.session.bind_context(&[]))
}

fn base_type(call: &Call<'_>) -> Result<Datum> {
    let name = call.session.call("format_type", &[Datum::Oid(call.oid(0).0), Datum::Null])?;
    Ok(match name.as_str() {
        None | Some("???" | "-") => Datum::Null,
        Some(name) => match type_named(call, name) {
            Ok(ty) if ty.domain().is_some() => Datum::Oid(ty.ty.oid()),
            Err(error) if error.code() == sqlstate::INSUFFICIENT_PRIVILEGE => return Err(error),
            _ => Datum::Oid(call.oid(0).0),
        },
    })
}

fn type_modifier(call: &Call<'_>) -> Result<Datum> {
    match type_named(call, call.text(0)) {
        Err(error) if names_nothing(&error) => Ok(Datum::Null),
        ty => Ok(Datum::Int4(ty?.shown_typmod())),
    }
}

/// NULL for a valid input. Else an array of the error's message, detail, hint and code.
fn input_error(call: &Call<'_>) -> Result<Datum> {
    let ty = type_named(call, call.text(1))?;
    let context = EvalContext { session: call.session, ..EvalContext::none() };
    let value = sql_eval::functions::read_value(call.text(0), ty, context.settings(), call.session);
    match value.and_then(|value| sql_eval::domains::checked(value, ty, false, &context)) {
        Ok(_) => Ok(Datum::Null),
        Err(error) if error.is_invalid_value() || (reads_names(ty.ty) && names_nothing(&error)) => {
            let fields = error.fields();
            let texts = [
                Some(fields.message.as_str()),
                fields.detail.as_deref(),
                fields.hint.as_deref(),
                Some(fields.code),
            ];
            Ok(Datum::array(Type::Text, texts.map(|text| text.map_or(Datum::Null, Datum::text)).to_vec()))
        }
        Err(error) => Err(error),
    }
}

fn names_nothing(error: &Error) -> bool {
    matches!(
        error.code(),
        sqlstate::UNDEFINED_OBJECT
            | sqlstate::UNDEFINED_TABLE
            | sqlstate::UNDEFINED_FUNCTION
            | sqlstate::AMBIGUOUS_FUNCTION
            | sqlstate::INVALID_SCHEMA_NAME
            | sqlstate::INVALID_NAME
    )
}
