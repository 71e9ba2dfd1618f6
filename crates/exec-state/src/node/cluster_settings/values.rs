//! The values of cluster settings as text: `off`, `500`, `32MiB`, `1m30s`.

use base::thresholds::{Entry, Unit};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};

/// Reads a value in the unit of the setting. Returns 22023 if the setting does not allow it.
pub(super) fn parse(entry: &Entry, text: &str) -> Result<u64> {
    let name = entry.name;
    let text = text.trim();
    let magnitude = text.strip_prefix('-').filter(|_| entry.unit != Unit::Switch).unwrap_or(text);
    let (value, hint) = match entry.unit {
        Unit::Switch => (catalog::option_flag(text).map(u64::from), "Give true or false."),
        Unit::Count => (count(magnitude), "Give a whole number."),
        Unit::Bytes => {
            (byte_size::parse(magnitude), "Give a size such as '64MB'. The units are B, kB, MB, GB and TB.")
        }
        Unit::Time => (millis(magnitude), "Give a time such as '90s'. The units are ms, s, min, h and d."),
    };
    let invalid = |message: String| Error::new(sqlstate::INVALID_PARAMETER_VALUE, message);
    let value = value.ok_or_else(|| {
        invalid(format!("invalid value for cluster setting \"{name}\": \"{text}\"")).hint(hint)
    })?;
    if magnitude == text && entry.settable.as_ref().is_some_and(|range| range.contains(&value)) {
        return Ok(value);
    }
    Err(invalid(format!(
        "{text} is outside the valid range for cluster setting \"{name}\" ({})",
        allowed(entry)
    )))
}

/// The values that an operator may set.
pub(super) fn allowed(entry: &Entry) -> String {
    match (entry.unit, &entry.settable) {
        (Unit::Switch, _) => "true, false".to_owned(),
        (unit, Some(range)) => format!("{} .. {}", unit.show(*range.start()), unit.show(*range.end())),
        (_, None) => String::new(),
    }
}

/// A new value for the log. `None` is a reset.
pub(super) fn show_change(entry: &Entry, value: Option<u64>) -> String {
    value.map_or_else(|| "DEFAULT".to_owned(), |value| entry.unit.show(value))
}

/// CockroachDB's letter for the type of a setting.
pub(super) fn type_letter(unit: Unit) -> &'static str {
    match unit {
        Unit::Switch => "b",
        Unit::Count => "i",
        Unit::Bytes => "z",
        Unit::Time => "d",
    }
}

fn count(text: &str) -> Option<u64> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().unwrap_or(u64::MAX))
}

/// Fractions are rounded up, because 0 can mean "off".
fn millis(text: &str) -> Option<u64> {
    let nanos = base::duration::parse(text).map(|time| time.as_nanos()).or_else(|| interval_nanos(text))?;
    Some(u64::try_from(nanos.div_ceil(1_000_000)).unwrap_or(u64::MAX))
}

/// An SQL interval arrives as text, such as `00:05:00`. A number without a unit is refused, because it is ambiguous.
fn interval_nanos(text: &str) -> Option<u128> {
    match datum::text::from_text(text, Type::Interval.into(), datum::settings::default_settings()) {
        Ok(Datum::Interval(interval)) if text.parse::<f64>().is_err() => {
            let days = i128::from(interval.months) * 30 + i128::from(interval.days);
            u128::try_from((days * 86_400_000_000 + i128::from(interval.micros)) * 1_000).ok()
        }
        _ => None,
    }
}
