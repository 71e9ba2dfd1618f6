//! Reads a date or time by a template under the rules of the SQL standard, for jsonpath's `.datetime()`. The text must
//! match the template exactly, and the fields of the template decide the type.

use super::{DateTimeFields, Reader, out_of_range};
use crate::Datum;
use crate::datetime::{MICROS_PER_DAY, MICROS_PER_SECOND, is_date, is_timestamp};
use crate::error::{Error, Result, sqlstate};
use crate::format::datetime::{Key, Node, parse_format};

fn bad(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_DATETIME_FORMAT, message)
}

/// The value, and its offset in seconds east of UTC if the template has one.
pub fn read_standard(text: &str, template: &str) -> Result<(Datum, Option<i32>)> {
    for node in template.split('"').step_by(2).flat_map(parse_format) {
        match node {
            Node::Text(c) | Node::Separator(c) if !"-./,':;".contains(c) => {
                return Err(bad(format!("invalid datetime format separator: \"{c}\"")));
            }
            _ => {}
        }
    }
    let nodes = parse_format(template);
    let mut reader = Reader { text, at: 0, fixed: true, extra: 0, found: DateTimeFields::default() };
    let (mut dated, mut timed, mut zoned) = (false, false, false);
    for (i, node) in nodes.iter().enumerate() {
        if reader.rest().is_empty() {
            return Err(bad("input string is too short for datetime format"));
        }
        let (wanted, what) = match node {
            Node::Space => (' ', "separator"),
            Node::Separator(c) => (*c, "separator"),
            Node::Text(c) => (*c, "character"),
            Node::Action { key: Key::Fx, .. } => continue,
            Node::Action { key, fill, ordinal, name, .. } => {
                reader.field(*key, *fill, ordinal.is_some(), name, &nodes[i..])?;
                match name.to_ascii_uppercase().get(..2) {
                    Some("TZ") => zoned = true,
                    Some("HH" | "MI" | "SS" | "MS" | "US" | "FF" | "AM" | "PM") => timed = true,
                    _ if matches!(key, Key::AmDots) => timed = true,
                    _ => dated = true,
                }
                continue;
            }
        };
        if !reader.rest().starts_with(wanted) {
            return Err(bad(format!("unmatched format {what} \"{wanted}\"")));
        }
        reader.skip_char();
    }
    if !reader.rest().trim_start().is_empty() {
        return Err(bad("trailing characters remain in input string after datetime format"));
    }
    reader.finish_zone();
    let civil = reader.found.civil(text)?;
    let east = zoned.then(|| reader.found.zone.unwrap_or(0));
    if east.is_some_and(|east| east.abs() >= 16 * 3600) {
        let message = format!("time zone displacement out of range: \"{text}\"");
        return Err(Error::new(sqlstate::INVALID_TIME_ZONE, message));
    }
    if !(-4800..=5_900_000).contains(&civil.year) {
        return Err(out_of_range());
    }
    let days = super::days_from_civil(civil.year, civil.month, civil.day);
    let moment = || {
        let time = civil.time() - i64::from(east.unwrap_or(0)) * MICROS_PER_SECOND;
        let micros = i64::from(days).checked_mul(MICROS_PER_DAY).and_then(|start| start.checked_add(time));
        micros.filter(|micros| is_timestamp(*micros)).ok_or_else(out_of_range)
    };
    let value = match (dated, timed, east) {
        (true, true, Some(_)) => Datum::TimestampTz(moment()?),
        (true, true, None) => Datum::Timestamp(moment()?),
        (false, true, Some(east)) => Datum::TimeTz(civil.time(), -east),
        (false, true, None) => Datum::Time(civil.time()),
        (true, false, Some(_)) => return Err(bad("datetime format is zoned but not timed")),
        (true, false, None) if is_date(days) => Datum::Date(days),
        (true, false, None) => return Err(out_of_range()),
        (false, false, _) => return Err(bad("datetime format is not dated and not timed")),
    };
    Ok((value, east))
}
