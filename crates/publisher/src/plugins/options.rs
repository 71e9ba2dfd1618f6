//! What the options of test_decoding and wal2json have in common.

use datum::error::sqlstate;
use datum::{Error, Result};

/// An option without a value is on.
pub(super) fn flag(name: &str, value: Option<&str>) -> Result<bool> {
    let Some(value) = value else { return Ok(true) };
    datum::text::parse_bool(value).map_err(|_| unparsable(sqlstate::INVALID_PARAMETER_VALUE, name, value))
}

pub(super) fn unparsable(code: &'static str, name: &str, value: &str) -> Error {
    Error::new(code, format!("could not parse value \"{value}\" for parameter \"{name}\""))
}

pub(super) fn unknown(name: &str, value: Option<&str>) -> Error {
    let value = value.unwrap_or("(null)");
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("option \"{name}\" = \"{value}\" is unknown"))
}
