//! Errors that several statements report in the same words.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::function::{self, Comparison};

use crate::parse::ast::Pos;

/// 42701
pub(super) fn duplicate_column(name: &str) -> Error {
    Error::new(sqlstate::DUPLICATE_COLUMN, format!("column \"{name}\" specified more than once"))
}

/// 42703
pub(super) fn missing_column(name: &str, table: &str) -> Error {
    Error::new(
        sqlstate::UNDEFINED_COLUMN,
        format!("column \"{name}\" of relation \"{table}\" does not exist"),
    )
}

/// 3F000
pub(super) fn missing_schema(name: &str) -> Error {
    Error::new(sqlstate::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
}

/// 42501
pub(super) fn system_catalog(table: &str) -> Error {
    Error::new(
        sqlstate::INSUFFICIENT_PRIVILEGE,
        format!("permission denied: \"{table}\" is a system catalog"),
    )
}

/// 42883
pub(super) fn no_equality(ty: Type) -> Error {
    Error::new(sqlstate::UNDEFINED_FUNCTION, format!("could not identify an equality operator for type {ty}"))
}

/// Fails if DISTINCT, GROUP BY or a set operation cannot compare values of this type.
pub(super) fn require_equality(ty: Type, pos: Pos) -> Result<()> {
    let comparable =
        matches!(ty, Type::Unknown | Type::Record) || function::comparison(Comparison::Eq, ty).is_some();
    if comparable { Ok(()) } else { Err(no_equality(ty).at(pos as usize)) }
}

/// 42883 for a call, shown as `f(integer, text)`.
pub(super) fn no_function(call: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_FUNCTION, format!("function {call} does not exist")).hint(
        "No function matches the given name and argument types. You might need to add explicit type casts.",
    )
}
