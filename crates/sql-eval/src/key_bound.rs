//! Bounds of index scans whose values have another type than the key.
//!
//! `id < $1` may compare an integer column with a bigint. Each type has its own key encoding, so the value is replaced
//! by the nearest value of the key's type. No conversion fails: a value outside of the type selects all keys or none.

use std::cmp::Ordering;

use datum::datetime::{self, MICROS_PER_DAY};
use datum::value::compare_f64;
use datum::{Datum, TimeZone, Type};

use crate::functions::compare::moment;

/// How the bounds from values of one type select the keys of another type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fit {
    /// They select the keys for which the comparison is true.
    Exact,
    /// They select some more keys, so a filter must repeat the comparison. [`equal`] does not work.
    Wider,
}

/// An end of a range, in the order of the values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// `key > value`, `key >= value`
    Lower,
    /// `key < value`, `key <= value`
    Upper,
}

/// `None` if values of this type cannot bound such keys.
pub fn fit(value: Type, key: Type) -> Option<Fit> {
    use Type::*;
    match (value, key) {
        // Trailing blanks do not count in comparisons, and do in keys.
        (Bpchar, Bpchar) => Some(Fit::Wider),
        // Where a zone changes its offset, a later local time can be an earlier moment.
        (TimestampTz, Timestamp | Date) => Some(Fit::Wider),
        (Int2 | Int4 | Int8, Int2 | Int4 | Int8)
        | (Float4 | Float8, Float4 | Float8)
        | (Date | Timestamp, Date | Timestamp | TimestampTz)
        | (Text | Varchar | Name, Text | Varchar | Name) => Some(Fit::Exact),
        _ => (value == key).then_some(Fit::Exact),
    }
}

/// Whether the conversion depends on the time zone.
pub fn needs_zone(value: Type, key: Type) -> bool {
    (value == Type::TimestampTz) != (key == Type::TimestampTz)
}

/// The key that equals the value. `None` if there is none, also for NULL.
pub fn equal(value: Datum, key: Type, zone: &TimeZone) -> Option<Datum> {
    let (near, order) = nearest(value, key, zone);
    (order.is_eq() && !near.is_null()).then_some(near)
}

/// A bound that is not NULL as a bound of the key's type: its value, and whether it is inclusive.
pub fn bound(value: Datum, inclusive: bool, end: End, key: Type, zone: &TimeZone) -> (Datum, bool) {
    match (value, key) {
        (Datum::Text(text), Type::Bpchar) => (Datum::text(around_padded(&text, end)), true),
        (Datum::TimestampTz(utc), Type::Timestamp | Type::Date) => {
            bound(Datum::Timestamp(around_local(utc, end, zone)), true, end, key, zone)
        }
        (value, _) => match nearest(value, key, zone) {
            (near, Ordering::Equal) => (near, inclusive),
            (near, order) => (near, order.is_gt() == (end == End::Lower)),
        },
    }
}

/// A value of the key's type, and how it compares with `value`. No key lies between the two.
fn nearest(value: Datum, key: Type, zone: &TimeZone) -> (Datum, Ordering) {
    let int = |wide: i64| match key {
        Type::Int2 => Datum::Int2(wide.clamp(i16::MIN.into(), i16::MAX.into()) as i16),
        Type::Int4 => Datum::Int4(wide.clamp(i32::MIN.into(), i32::MAX.into()) as i32),
        _ => Datum::Int8(wide),
    };
    match (&value, key) {
        (_, Type::Int2 | Type::Int4 | Type::Int8) if let Some(wide) = value.as_i64() => {
            let near = int(wide);
            let order = near.as_i64().cmp(&Some(wide));
            (near, order)
        }
        (Datum::Float8(wide), Type::Float4) => {
            (Datum::Float4(*wide as f32), compare_f64(f64::from(*wide as f32), *wide))
        }
        (Datum::Float4(narrow), Type::Float8) => (Datum::Float8(f64::from(*narrow)), Ordering::Equal),
        (Datum::Date(_), Type::Timestamp) if let Some(at) = moment(&value, None) => {
            (Datum::Timestamp(at), Ordering::Equal)
        }
        (Datum::Date(_) | Datum::Timestamp(_), Type::TimestampTz)
            if let Some(at) = moment(&value, Some(zone)) =>
        {
            (Datum::TimestampTz(at), Ordering::Equal)
        }
        (Datum::Timestamp(at), Type::Date) if let Ok(day) = datetime::timestamp_to_date(*at) => {
            (Datum::Date(day), 0.cmp(&datetime::time_of_day(*at).unwrap_or(0)))
        }
        _ => (value, Ordering::Equal),
    }
}

/// A text that is not above (or not below) any padded form of the texts at and beyond this end.
fn around_padded(text: &str, end: End) -> String {
    let text = text.trim_end_matches(' ');
    match end {
        End::Lower => text.to_owned(),
        // The blanks of a shorter key sort after a control character, and before `!`.
        End::Upper => format!("{}!", &text[..text.find(|c| c < ' ').unwrap_or(text.len())]),
    }
}

/// A local time that is not above (or not below) any local time at and beyond this end.
fn around_local(utc: i64, end: End, zone: &TimeZone) -> i64 {
    if datetime::time_of_day(utc).is_none() {
        return utc;
    }
    // An offset changes by a day at most, and then stays for longer than half a day.
    let near = (-6..=6).map(|halves| utc.saturating_add(halves * MICROS_PER_DAY / 2));
    let offsets = near.map(|at| i64::from(zone.offset_at(at)) * datetime::MICROS_PER_SECOND);
    let offset = if end == End::Lower { offsets.min() } else { offsets.max() };
    utc.saturating_add(offset.unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::{End, Fit, bound, equal, fit};
    use crate::EvalContext;
    use crate::expr::TestSession;
    use crate::function::{self, Comparison};
    use datum::{Datum, FormatSettings, TimeZone, Type, text};

    fn values(ty: Type, settings: &FormatSettings) -> Vec<Datum> {
        let days = [
            "2024-03-09",
            "2024-03-10",
            "2024-11-03",
            "2011-12-29",
            "2011-12-30",
            "2011-12-31",
            "1960-01-01",
        ];
        let times = [
            "00:00",
            "00:00:00.000001",
            "01:00",
            "01:30",
            "02:00",
            "02:30",
            "03:00",
            "03:15",
            "10:00",
            "23:59",
        ];
        let ends = ["infinity", "-infinity", "4713-11-26 BC", "294276-12-30"].map(String::from);
        let words = |all: &str| all.split(',').map(String::from).collect();
        let written: Vec<String> = match ty {
            Type::Int2 => words("-32768,-1,0,7,32767"),
            Type::Int4 => words("-2147483648,-32769,-32768,0,7,32767,32768,2147483647"),
            Type::Int8 => words("-9223372036854775808,-2147483649,0,7,2147483647,2147483648"),
            Type::Float4 => words("-inf,-0,0.1,0.5,16777216,3.4e38,inf,nan"),
            Type::Float8 => words("-inf,-1e300,0,1e-300,0.1,0.5,16777217,1e300,inf,nan"),
            Type::Bpchar => words(",a,a  ,a\t ,a\tb,a b,a \t,a! ,ab ,ab\n,abc,b  , a ,é "),
            Type::Date => days.into_iter().chain(["294277-01-05"]).map(String::from).chain(ends).collect(),
            _ => days.iter().flat_map(|day| times.map(|time| format!("{day} {time}"))).chain(ends).collect(),
        };
        written.iter().map(|one| text::from_text(one, ty.into(), settings).unwrap()).collect()
    }

    /// Compares the keys that each bound selects with those for which the SQL operator is true.
    fn check(types: &[Type], zone: TimeZone) {
        let settings = FormatSettings { timezone: zone.clone(), ..FormatSettings::default() };
        let mut session = TestSession::default();
        session.settings = settings.clone();
        let context = EvalContext::of(&session);
        for (key_type, value_type) in types.iter().flat_map(|a| types.iter().map(move |b| (*a, *b))) {
            let is_exact = fit(value_type, key_type).unwrap() == Fit::Exact;
            for value in values(value_type, &settings) {
                for comparison in
                    [Comparison::Eq, Comparison::Lt, Comparison::Le, Comparison::Gt, Comparison::Ge]
                {
                    let operator =
                        function::operator(comparison.symbol(), Some(key_type), value_type).unwrap();
                    let end =
                        if comparison.holds(std::cmp::Ordering::Less) { End::Upper } else { End::Lower };
                    let inclusive = comparison.holds(std::cmp::Ordering::Equal);
                    let (near, inclusive) = bound(value.clone(), inclusive, end, key_type, &zone);
                    for key in values(key_type, &settings) {
                        let args = [key.clone(), value.clone()];
                        let holds = operator.function.call(&args, &[key_type, value_type], &context).unwrap();
                        let selected = match (comparison, key.compare(&near)) {
                            (Comparison::Eq, _) if is_exact => {
                                equal(value.clone(), key_type, &zone) == Some(key)
                            }
                            (_, std::cmp::Ordering::Equal) => inclusive,
                            (_, order) => order.is_gt() == (end == End::Lower),
                        };
                        let holds = holds == Datum::Bool(true);
                        assert!(
                            selected == holds || (selected && !is_exact),
                            "{args:?} {comparison:?} {zone:?}"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn bounds_of_numbers_select_what_the_comparison_selects() {
        check(&[Type::Int2, Type::Int4, Type::Int8], TimeZone::utc());
        check(&[Type::Float4, Type::Float8], TimeZone::utc());
    }

    #[test]
    fn bounds_of_padded_text_miss_no_key() {
        check(&[Type::Bpchar], TimeZone::utc());
    }

    #[test]
    fn bounds_of_times_miss_no_key_where_the_offset_changes() {
        // Samoa skipped 30 December 2011.
        for zone in ["UTC", "America/New_York", "Pacific/Apia"] {
            check(&[Type::Date, Type::Timestamp, Type::TimestampTz], TimeZone::parse(zone).unwrap());
        }
    }
}
