//! [`Reader`]: finds out in which ways a value can be read, and converts it.
//!
//! Each way is a bit, so the ways that are left for a column are the intersection of those of its values.

use base::unicode;

use crate::csv::moment::{self, DateOrder, Moment};
use crate::csv::number::{self, Number};

/// Ways to read a value, as bits.
pub type Readings = u32;

pub const SMALLINT: Readings = 1;
pub const INTEGER: Readings = 1 << 1;
pub const BIGINT: Readings = 1 << 2;
pub const NUMERIC: Readings = 1 << 3;
pub const DOUBLE: Readings = 1 << 4;
/// All numbers with a decimal point. Shifted by [`COMMA_SHIFT`], the same with a decimal comma.
pub const POINT: Readings = SMALLINT | INTEGER | BIGINT | NUMERIC | DOUBLE;
pub const COMMA_SHIFT: u32 = 5;
pub const COMMA: Readings = POINT << COMMA_SHIFT;
pub const DATE: Readings = 1 << 10;
pub const TIMESTAMP: Readings = 1 << 11;
pub const TIMESTAMPTZ: Readings = 1 << 12;
/// All dates with the day first. Shifted by [`order_shift`], the same in another order.
pub const DMY: Readings = DATE | TIMESTAMP | TIMESTAMPTZ;
pub const MDY: Readings = DMY << 3;
pub const YMD: Readings = DMY << 6;
pub const TIME: Readings = 1 << 19;
pub const UUID: Readings = 1 << 20;
pub const JSON: Readings = 1 << 21;
pub const BOOLEAN: Readings = 1 << 22;
const ALL: Readings = (1 << 23) - 1;

/// What was noticed about a value, as bits.
pub type Signs = u8;

/// Differs between decimal point and decimal comma.
pub const AMBIGUOUS_NUMBER: Signs = 1;
/// Differs between day first and month first.
pub const AMBIGUOUS_DATE: Signs = 2;
/// A number, not infinity or NaN.
pub const IS_NUMBER: Signs = 4;
/// A number with spaces between groups of digits. If all are like that, they are rather telephone numbers.
pub const HAS_SPACES: Signs = 8;
/// A number below 1000, or with a fraction.
pub const IS_AMOUNT: Signs = 16;
/// `t`, which is a boolean only if there is an `f` too, and the reverse.
pub const IS_T: Signs = 32;
pub const IS_F: Signs = 64;

/// What is found out about a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ValueReadings {
    /// The ways in which it can be read.
    pub ways: Readings,
    /// What was noticed.
    pub signs: Signs,
    /// The unit, if it is a number with one.
    pub unit: Option<&'static str>,
}

/// Reads values with the options of the command.
#[derive(Clone, Debug, Default)]
pub struct Reader {
    /// The words for true and false, in lower case.
    pub booleans: Option<(String, String)>,
    /// The decimal separator, if it is given.
    pub decimal: Option<u8>,
    /// The order of dates, if it is given.
    pub date_order: Option<DateOrder>,
}

/// How far the shape of a value counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strictness {
    /// To propose a type. `0123`, `+49…`, `(12)` and `yes` stay text.
    Propose,
    /// For a column whose type is known. Everything counts that can only mean one value.
    Known,
}

/// The distance of the bits for an order from those for [`DateOrder::Dmy`].
pub fn order_shift(order: DateOrder) -> u32 {
    match order {
        DateOrder::Dmy => 0,
        DateOrder::Mdy => 3,
        DateOrder::Ymd => 6,
    }
}

impl Reader {
    /// The ways that the options leave.
    pub fn all(&self) -> Readings {
        let numbers = match self.decimal {
            Some(b',') => COMMA,
            Some(_) => POINT,
            None => POINT | COMMA,
        };
        let dates = self.date_order.map_or(DMY | MDY, |order| DMY << order_shift(order));
        ALL & !(POINT | COMMA | DMY | MDY | YMD) | numbers | dates
    }

    /// The ways among `wanted` in which a value can be read. `out` is for temporary text.
    pub fn readings(
        &self,
        value: &str,
        wanted: Readings,
        strictness: Strictness,
        out: &mut String,
    ) -> ValueReadings {
        let Some(&first) = value.as_bytes().first() else { return ValueReadings::default() };
        let ValueReadings { ways: mut found, mut signs, unit } =
            if wanted & (POINT | COMMA) != 0 && may_be_number(first) {
                numbers(value, wanted, strictness, out)
            } else {
                ValueReadings::default()
            };
        if wanted & (DMY | MDY | YMD) != 0 && first.is_ascii_alphanumeric() {
            let (dates, more) = dates(value, wanted, strictness, out);
            (found, signs) = (found | dates, signs | more);
        }
        if wanted & TIME != 0 && first.is_ascii_digit() && moment::time(value, out).is_some() {
            found |= TIME;
        }
        if wanted & UUID != 0 && is_uuid(value) {
            found |= UUID;
        }
        if wanted & JSON != 0 && is_json(value, strictness) {
            found |= JSON;
        }
        if wanted & BOOLEAN != 0
            && let Some((_, more)) = self.boolean(value, strictness)
        {
            (found, signs) = (found | BOOLEAN, signs | more);
        }
        ValueReadings { ways: found & wanted, signs, unit }
    }

    /// Reads a boolean.
    pub fn boolean(&self, value: &str, strictness: Strictness) -> Option<(bool, Signs)> {
        if let Some((yes, no)) = &self.booleans {
            let lower = unicode::to_lowercase(value);
            if lower == *yes || lower == *no {
                return Some((lower == *yes, 0));
            }
        }
        let is = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(value));
        let is_known = strictness == Strictness::Known;
        match value.len() {
            1 if is(&["t"]) => Some((true, IS_T)),
            1 if is(&["f"]) => Some((false, IS_F)),
            4 if is(&["true"]) => Some((true, IS_T | IS_F)),
            5 if is(&["false"]) => Some((false, IS_T | IS_F)),
            1..=3 if is_known && is(&["yes", "y", "on", "1"]) => Some((true, 0)),
            1..=3 if is_known && is(&["no", "n", "off", "0"]) => Some((false, 0)),
            _ => None,
        }
    }
}

fn may_be_number(first: u8) -> bool {
    // NaN, infinity, the typographic minus sign and units are possible too.
    matches!(first, b'0'..=b'9' | b'-' | b'+' | b'.' | b',' | b'(' | b'$' | 0x80..)
        || matches!(
            first,
            b'N' | b'n' | b'I' | b'i' | b'C' | b'E' | b'G' | b'U' | b'R' | b'S' | b'D' | b'P' | b'K' | b'k'
        )
}

fn numbers(value: &str, wanted: Readings, strictness: Strictness, out: &mut String) -> ValueReadings {
    let is_known = strictness == Strictness::Known;
    if special_number(value).is_some() {
        let found = if is_known { NUMERIC | DOUBLE } else { DOUBLE };
        return ValueReadings { ways: found | found << COMMA_SHIFT, ..ValueReadings::default() };
    }
    let (mut signs, mut unit) = (0, None);
    let mut read = |decimal, out: &mut String| {
        let Some(number) = number::parse(value, decimal, out) else { return 0 };
        signs |= IS_NUMBER;
        unit = number.unit;
        if number.has_spaces {
            signs |= HAS_SPACES;
        }
        if number.has_decimal || number.digits <= 3 {
            signs |= IS_AMOUNT;
        }
        number_types(&number, out, strictness)
    };
    if !value.bytes().any(|byte| matches!(byte, b'.' | b',')) {
        let found = read(b'.', out);
        return ValueReadings { ways: found | found << COMMA_SHIFT, signs, unit };
    }
    let point = if wanted & POINT != 0 { read(b'.', out) } else { 0 };
    let comma = if wanted & COMMA != 0 { read(b',', out) } else { 0 };
    if point != 0 && comma != 0 {
        signs |= AMBIGUOUS_NUMBER;
    }
    ValueReadings { ways: point | comma << COMMA_SHIFT, signs, unit }
}

/// The types that can hold a number.
fn number_types(number: &Number, text: &str, strictness: Strictness) -> Readings {
    let is_known = strictness == Strictness::Known;
    if number.is_unusual && !is_known {
        return 0;
    }
    let is_whole = if is_known { !number.has_fraction } else { !number.has_decimal && !number.has_exponent };
    let mut types = 0;
    if is_whole {
        match whole(text).parse::<i64>() {
            Ok(value) => {
                types |= BIGINT;
                types |= if i32::try_from(value).is_ok() { INTEGER } else { 0 };
                types |= if i16::try_from(value).is_ok() { SMALLINT } else { 0 };
            }
            // Such long numbers are names of something.
            Err(_) if !is_known => return 0,
            Err(_) => {}
        }
    }
    if is_known || !number.has_exponent {
        types |= NUMERIC;
    }
    // A double holds 17 digits at most. Programs that write an exponent compute with doubles, whatever they add.
    if is_known || number.has_exponent || number.digits <= 17 {
        types |= DOUBLE;
    }
    types
}

/// A number without its fraction.
fn whole(text: &str) -> &str {
    text.split_once('.').map_or(text, |(whole, _)| whole)
}

/// Infinity and NaN, as PostgreSQL writes them.
fn special_number(value: &str) -> Option<&'static str> {
    if value.len() > 9 || !matches!(value.as_bytes().last(), Some(b'n' | b'N' | b'f' | b'F' | b'y' | b'Y')) {
        return None;
    }
    let is = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(value));
    match () {
        () if is(&["nan"]) => Some("NaN"),
        () if is(&["inf", "infinity", "+inf"]) => Some("Infinity"),
        () if is(&["-inf", "-infinity"]) => Some("-Infinity"),
        () => None,
    }
}

fn dates(value: &str, wanted: Readings, strictness: Strictness, out: &mut String) -> (Readings, Signs) {
    let read = |order, out: &mut String| {
        let Some(found) = moment::parse(value, order, out) else { return 0 };
        moment_types(found, out, strictness)
    };
    let head = value.as_bytes().get(..4).unwrap_or_default();
    // A year at the beginning, or points.
    if head.iter().all(u8::is_ascii_digit) || wanted & YMD == 0 && head.contains(&b'.') {
        let found = read(DateOrder::Dmy, out);
        return (found | found << 3 | found << 6, 0);
    }
    let (mut found, mut signs, mut day_first) = (0, 0, String::new());
    for order in [DateOrder::Dmy, DateOrder::Mdy, DateOrder::Ymd] {
        let shift = order_shift(order);
        if wanted & (DMY << shift) == 0 {
            continue;
        }
        let types = read(order, out);
        found |= types << shift;
        match order {
            DateOrder::Dmy if types != 0 => day_first.push_str(out),
            DateOrder::Mdy if types != 0 && !day_first.is_empty() && day_first != *out => {
                signs |= AMBIGUOUS_DATE
            }
            _ => {}
        }
    }
    (found, signs)
}

/// The types that can hold a date or a timestamp without loss.
fn moment_types(found: Moment, text: &str, strictness: Strictness) -> Readings {
    let is_known = strictness == Strictness::Known;
    match found {
        Moment::Date if is_known => DATE | TIMESTAMP | TIMESTAMPTZ,
        Moment::Date => DATE | TIMESTAMP,
        Moment::Timestamp if !is_known => TIMESTAMP,
        // Spreadsheets add midnight to a date.
        Moment::Timestamp if text.ends_with(" 00:00:00") => DATE | TIMESTAMP | TIMESTAMPTZ,
        Moment::Timestamp => TIMESTAMP | TIMESTAMPTZ,
        // A column without a time zone usually contains UTC.
        Moment::TimestampTz if is_known && text.ends_with("+00") => TIMESTAMP | TIMESTAMPTZ,
        Moment::TimestampTz => TIMESTAMPTZ,
    }
}

fn is_uuid(value: &str) -> bool {
    let is_hyphen = |at| matches!(at, 8 | 13 | 18 | 23);
    value.len() == 36
        && value.bytes().enumerate().all(
            |(at, byte)| {
                if is_hyphen(at) { byte == b'-' } else { byte.is_ascii_hexdigit() }
            },
        )
}

fn is_json(value: &str, strictness: Strictness) -> bool {
    // `jsonb` cannot store a NUL.
    (strictness == Strictness::Known || value.starts_with(['{', '[']))
        && serde_json::from_str::<serde::de::IgnoredAny>(value).is_ok()
        && !value.contains("\\u0000")
}

/// How the values of a column are converted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conversion {
    /// As they are, up to this number of characters.
    Text(Option<usize>),
    /// As they are: the server reads them.
    Server,
    Boolean,
    /// To one of the number types, with this decimal separator and unit.
    Number(Readings, u8, Option<&'static str>),
    /// To one of the types for dates.
    Moment(Readings, DateOrder),
    Time,
    Uuid,
    Json,
}

impl Conversion {
    /// Whether values such as `NA` are NULL.
    pub fn has_missing(self) -> bool {
        !matches!(self, Conversion::Text(_) | Conversion::Server | Conversion::Json)
    }
}

impl Reader {
    /// Converts a value to text that PostgreSQL reads, in `out` or unchanged. Returns nothing if it is not possible.
    pub fn convert<'a>(
        &self,
        value: &'a str,
        conversion: Conversion,
        strictness: Strictness,
        out: &'a mut String,
    ) -> Option<&'a str> {
        match conversion {
            Conversion::Server => Some(value),
            // PostgreSQL cuts spaces at the end.
            Conversion::Text(max) => max
                .is_none_or(|max| value.len() <= max || value.trim_end_matches(' ').chars().count() <= max)
                .then_some(value),
            Conversion::Boolean => {
                self.boolean(value, strictness).map(|(is_true, _)| if is_true { "t" } else { "f" })
            }
            Conversion::Number(ty, decimal, unit) => {
                if let Some(special) = special_number(value) {
                    return (ty & (NUMERIC | DOUBLE) != 0).then_some(special);
                }
                if number::is_dash(value) && unit.is_some_and(number::is_currency) {
                    return Some("0");
                }
                let number = number::parse(value, decimal, out)?;
                let types = number_types(&number, out, strictness);
                let is_integer = ty & (SMALLINT | INTEGER | BIGINT) != 0;
                (types & ty != 0 && number.unit == unit)
                    .then(|| if is_integer { whole(out) } else { &out[..] })
            }
            Conversion::Moment(ty, order) => {
                let found = moment::parse(value, order, out)?;
                if moment_types(found, out, strictness) & ty == 0 {
                    return None;
                }
                Some(match ty {
                    DATE => &out[..10],
                    TIMESTAMP => out.strip_suffix("+00").unwrap_or(out),
                    _ => out,
                })
            }
            Conversion::Time => moment::time(value, out).map(|()| &out[..]),
            Conversion::Uuid => is_uuid(value).then_some(value),
            Conversion::Json => is_json(value, strictness).then_some(value),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(value: &str, strictness: Strictness) -> ValueReadings {
        let reader = Reader::default();
        reader.readings(value, reader.all(), strictness, &mut String::new())
    }

    #[test]
    fn proposes_types() {
        let with_comma = |types: Readings| types | types << COMMA_SHIFT;
        let dates = |types: Readings| types | types << 3;
        let cases = [
            ("12", with_comma(POINT)),
            ("99999", with_comma(POINT & !SMALLINT)),
            ("9999999999", with_comma(BIGINT | NUMERIC | DOUBLE)),
            ("99999999999999999999", 0),
            ("12.5", NUMERIC | DOUBLE),
            ("12,5", (NUMERIC | DOUBLE) << COMMA_SHIFT),
            ("1.234", NUMERIC | DOUBLE | (POINT << COMMA_SHIFT)),
            ("1e+5", with_comma(DOUBLE)),
            ("1e5", 0),
            ("0123", 0),
            ("+4930", 0),
            ("12 %", with_comma(POINT)),
            ("12 kg", 0),
            ("2026-12-31", dates(DATE | TIMESTAMP)),
            ("12/31/2026", (DATE | TIMESTAMP) << 3),
            ("31.12.2026 10:00", dates(TIMESTAMP)),
            ("2026-12-31T10:00:00Z", dates(TIMESTAMPTZ)),
            ("10:00", TIME),
            ("6ba7b810-9dad-11d1-80b4-00c04fd430c8", UUID),
            ("{\"a\": [1]}", JSON),
            ("[draft]", 0),
            ("true", BOOLEAN),
            ("yes", 0),
            ("Nina", 0),
        ];
        for (value, expected) in cases {
            assert_eq!(read(value, Strictness::Propose).ways, expected, "{value}");
        }
    }

    #[test]
    fn notices_ambiguous_values() {
        let signs = |value| read(value, Strictness::Propose).signs & (AMBIGUOUS_NUMBER | AMBIGUOUS_DATE);
        assert_eq!(signs("1.234"), AMBIGUOUS_NUMBER);
        assert_eq!(signs("0.234"), 0);
        assert_eq!(signs("03/04/2026"), AMBIGUOUS_DATE);
        assert_eq!(signs("04/04/2026"), 0);
        assert_eq!(signs("03.04.2026"), 0);
    }

    #[test]
    fn converts_for_known_types() {
        let reader = Reader { booleans: Some(("ja".into(), "nein".into())), ..Reader::default() };
        let cases = [
            ("12.0", Conversion::Number(INTEGER, b'.', None), Some("12")),
            ("12.5", Conversion::Number(INTEGER, b'.', None), None),
            ("70000", Conversion::Number(SMALLINT, b'.', None), None),
            ("1.5E+03", Conversion::Number(SMALLINT, b'.', None), Some("1500")),
            ("15E-1", Conversion::Number(SMALLINT, b'.', None), None),
            ("0123", Conversion::Number(INTEGER, b'.', None), Some("0123")),
            ("1.234,5-", Conversion::Number(NUMERIC, b',', None), Some("-1234.5")),
            ("nan", Conversion::Number(DOUBLE, b',', None), Some("NaN")),
            ("nan", Conversion::Number(INTEGER, b',', None), None),
            ("31.12.2026 00:00:00", Conversion::Moment(DATE, DateOrder::Dmy), Some("2026-12-31")),
            ("31.12.2026 10:00", Conversion::Moment(DATE, DateOrder::Dmy), None),
            (
                "2026-12-31T10:00:00Z",
                Conversion::Moment(TIMESTAMP, DateOrder::Dmy),
                Some("2026-12-31 10:00:00"),
            ),
            ("2026-12-31T10:00:00+02", Conversion::Moment(TIMESTAMP, DateOrder::Dmy), None),
            ("Ja", Conversion::Boolean, Some("t")),
            ("no", Conversion::Boolean, Some("f")),
            ("äöü", Conversion::Text(Some(3)), Some("äöü")),
            ("äöüß", Conversion::Text(Some(3)), None),
        ];
        for (value, conversion, expected) in cases {
            let mut out = String::new();
            let found = reader.convert(value, conversion, Strictness::Known, &mut out);
            assert_eq!(found, expected, "{value} {conversion:?}");
        }
    }
}
