//! The methods that convert an item to another type: `.integer()`, `.string()`, `.timestamp_tz()` and so on.

use datum::error::invalid;
use datum::error::sqlstate::{
    INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME as NO_DATETIME, NON_NUMERIC_SQL_JSON_ITEM as NO_NUMBER,
};
use datum::settings::default_settings;
use datum::{ColumnType, FormatSettings, Jsonb, Numeric, Type, cast, text};

use super::compare::{Item, moment, needs_zone, parse_moment};
use super::eval::{Flow, made, soft};
use crate::functions::json::written;
use crate::functions::natural_type;

/// Applies a method. `zone` has the settings if the session's time zone may be used.
pub(super) fn convert(
    name: &str,
    args: &[i32],
    item: &Item<'_>,
    zone: Option<&FormatSettings>,
) -> Flow<Item<'static>> {
    let ty = match name {
        "boolean" => return Ok(made(Jsonb::Bool(to_boolean(item)?))),
        "string" => return to_string(item).map(made),
        "date" => Type::Date,
        "time" => Type::Time,
        "time_tz" => Type::TimeTz,
        "timestamp" => Type::Timestamp,
        "timestamp_tz" => Type::TimestampTz,
        _ => return Ok(made(Jsonb::Number(to_number(name, args, item)?))),
    };
    let precision = args.first().map_or(-1, |digits| (*digits).min(6));
    to_moment(name, ColumnType::with_typmod(ty, precision), item, zone)
}

fn only<T>(code: &'static str, name: &str, kinds: &str) -> Flow<T> {
    soft(code, format!("jsonpath item method .{name}() can only be applied to {kinds}"))
}

fn unfit<T>(name: &str, text: &str) -> Flow<T> {
    let ty = if matches!(name, "number" | "decimal") { "numeric" } else { name };
    soft(NO_NUMBER, format!("argument \"{text}\" of jsonpath item method .{name}() is invalid for type {ty}"))
}

fn to_boolean(item: &Item<'_>) -> Flow<bool> {
    match item.json() {
        Some(Jsonb::Bool(truth)) => Ok(*truth),
        Some(Jsonb::String(word)) => text::parse_bool(word).or_else(|_| unfit("boolean", word)),
        Some(number @ Jsonb::Number(_)) => {
            let digits = written(number);
            text::parse_i32(&digits).map(|n| n != 0).or_else(|_| unfit("boolean", &digits))
        }
        _ => only(NO_NUMBER, "boolean", "a boolean, string, or numeric value"),
    }
}

fn to_string(item: &Item<'_>) -> Flow<Jsonb> {
    match item.json() {
        None | Some(Jsonb::String(_)) => Ok(item.owned().into_jsonb()),
        Some(scalar @ (Jsonb::Bool(_) | Jsonb::Number(_))) => Ok(Jsonb::String(written(scalar).into())),
        _ => only(NO_NUMBER, "string", "a boolean, string, numeric, or datetime value"),
    }
}

fn to_number(name: &str, args: &[i32], item: &Item<'_>) -> Flow<Numeric> {
    let digits = match item.json() {
        Some(Jsonb::String(digits)) => digits.to_string(),
        Some(number @ Jsonb::Number(_)) => written(number),
        _ => return only(NO_NUMBER, name, "a string or numeric value"),
    };
    // A number is rounded to an integer, but a string must be one.
    let number = match (name, item.number()) {
        ("integer", Some(number)) => number.to_i32().map(|n| Numeric::from_i64(n.into())),
        ("integer", None) => text::parse_i32(&digits).map(|n| Numeric::from_i64(n.into())),
        ("bigint", Some(number)) => number.to_i64().map(Numeric::from_i64),
        ("bigint", None) => text::parse_i64(&digits).map(Numeric::from_i64),
        _ => Numeric::parse(&digits),
    };
    let Ok(number) = number else { return unfit(name, &digits) };
    if !number.is_finite() {
        return soft(NO_NUMBER, format!("NaN or Infinity is not allowed for jsonpath item method .{name}()"));
    }
    let Some(&precision) = args.first() else { return Ok(number) };
    let scale = args.get(1).copied().unwrap_or(0);
    for (what, value, least) in [("precision", precision, 1), ("scale", scale, -1000)] {
        if !(least..=1000).contains(&value) {
            return Err(invalid(format!("NUMERIC {what} {value} must be between {least} and 1000")).into());
        }
    }
    number.apply_typmod(ColumnType::numeric(precision, scale).typmod).or_else(|_| unfit(name, &digits))
}

fn to_moment(
    name: &str,
    to: ColumnType,
    item: &Item<'_>,
    zone: Option<&FormatSettings>,
) -> Flow<Item<'static>> {
    use Type::{Date, Time, TimeTz, Timestamp, TimestampTz};
    let Some(text) = item.string() else { return only(NO_DATETIME, name, "a string") };
    let unknown = || soft(NO_DATETIME, format!("{name} format is not recognized: \"{text}\""));
    let Some(Item::Moment(value, east)) = parse_moment(text) else { return unknown() };
    let from = natural_type(&value);
    let settings = match (from, to.ty) {
        _ if from == to.ty => {
            return Ok(Item::Moment(cast::cast(value, from, to, true, default_settings())?, east));
        }
        (Date, Timestamp) | (Timestamp, Date | Time) => default_settings(),
        (TimestampTz, _) | (Date | Timestamp, TimestampTz) | (Time, TimeTz) | (TimeTz, Time) => {
            zone.ok_or_else(|| needs_zone(from, to.ty))?
        }
        _ => return unknown(),
    };
    Ok(moment(cast::cast(value, from, to, true, settings)?, settings))
}
