//! [`ValueProfile`]: what the values of a column are, and which type holds all of them.

use std::fmt::Write as _;

use rusqlite::types::ValueRef;

use super::declared::Declared;
use super::moment::Moment;
use crate::schema::Type;

/// An integer column gets the type `integer` only if its values leave room to grow: a column of Unix times does not.
pub const INTEGER_MAX: i64 = 1 << 30;
/// Greater integers are not exact in `double precision`.
const EXACT_IN_DOUBLE: i64 = 1 << 53;

/// What the values of a column are.
#[derive(Debug)]
pub struct ValueProfile {
    declared: Declared,
    /// The first NULL.
    pub null: Option<u64>,
    integer: Option<Example>,
    min: i64,
    max: i64,
    real: Option<Example>,
    /// The most digits before and after the decimal point. Known for `DECIMAL(p, s)` only.
    whole: u32,
    scale: u32,
    has_infinity: bool,
    text: Option<Example>,
    /// The first text that is not what the declared type says.
    other_text: Option<Example>,
    /// The first text that PostgreSQL cannot store as text.
    binary_text: Option<Example>,
    chars: usize,
    moments: Moments,
    blob: Option<Example>,
    /// Whether all blobs are texts.
    blobs_are_text: bool,
    scratch: String,
}

/// The first value of some kind.
#[derive(Clone, Debug)]
struct Example {
    row: u64,
    value: String,
}

/// Which dates and times a column has.
#[derive(Debug, Default)]
struct Moments {
    /// A time that is not 0:00.
    has_time: bool,
    has_offset: bool,
    lacks_offset: bool,
    is_finer: bool,
}

/// A type that holds all values.
#[derive(Debug, PartialEq, Eq)]
pub struct Choice {
    pub ty: Type,
    /// Why it is not the declared type.
    pub why: Option<String>,
}

impl ValueProfile {
    /// Begins with no values.
    pub fn new(declared: Declared) -> ValueProfile {
        ValueProfile {
            declared,
            null: None,
            integer: None,
            min: 0,
            max: 0,
            real: None,
            whole: 0,
            scale: 0,
            has_infinity: false,
            text: None,
            other_text: None,
            binary_text: None,
            chars: 0,
            moments: Moments::default(),
            blob: None,
            blobs_are_text: true,
            scratch: String::new(),
        }
    }

    /// Looks at the value of a row.
    pub fn add(&mut self, row: u64, value: ValueRef<'_>) {
        let first = |example: &mut Option<Example>| {
            if example.is_none() {
                *example = Some(Example { row, value: show(value) });
            }
        };
        match value {
            ValueRef::Null => _ = self.null.get_or_insert(row),
            ValueRef::Integer(number) => {
                first(&mut self.integer);
                self.min = self.min.min(number);
                self.max = self.max.max(number);
            }
            ValueRef::Real(number) => {
                first(&mut self.real);
                if number.is_infinite() {
                    self.has_infinity = true;
                } else if matches!(self.declared, Declared::Numeric(Some(_))) {
                    self.scratch.clear();
                    let _ = write!(self.scratch, "{}", number.abs());
                    let (whole, fraction) = self.scratch.split_once('.').unwrap_or((&self.scratch, ""));
                    let whole = whole.trim_start_matches('0');
                    self.whole = self.whole.max(u32::try_from(whole.len()).unwrap_or(u32::MAX));
                    self.scale = self.scale.max(u32::try_from(fraction.len()).unwrap_or(u32::MAX));
                }
            }
            ValueRef::Text(text) => {
                first(&mut self.text);
                if !is_text(text) {
                    first(&mut self.binary_text);
                } else if text.len() > self.chars {
                    let chars = text.iter().filter(|byte| **byte & 0xc0 != 0x80).count();
                    self.chars = self.chars.max(chars);
                }
                if self.other_text.is_none() && !self.is_expected(text) {
                    first(&mut self.other_text);
                }
            }
            ValueRef::Blob(bytes) => {
                first(&mut self.blob);
                self.blobs_are_text = self.blobs_are_text && is_text(bytes);
            }
        }
    }

    /// Whether a text is what the declared type says.
    fn is_expected(&mut self, text: &[u8]) -> bool {
        match self.declared {
            Declared::Date | Declared::Timestamp => match Moment::read(text) {
                Some(Moment::Date) => {
                    self.moments.lacks_offset = true;
                    true
                }
                Some(Moment::Timestamp { has_offset, is_midnight, is_finer }) => {
                    self.moments.has_time |= !is_midnight || has_offset;
                    self.moments.has_offset |= has_offset;
                    self.moments.lacks_offset |= !has_offset;
                    self.moments.is_finer |= is_finer;
                    true
                }
                _ => false,
            },
            Declared::Time => Moment::read(text) == Some(Moment::Time),
            Declared::Boolean => truth(text).is_some(),
            Declared::Uuid => is_uuid(text),
            Declared::Json => is_json(text),
            _ => true,
        }
    }

    /// The type that holds all values. `row` is what a row is called in messages: `row` or `line`.
    pub fn choose(&self, row: &str) -> Choice {
        let plain = |ty| Choice { ty, why: None };
        let (numbers, texts) =
            (self.integer.is_some() || self.real.is_some(), self.text.is_some() || self.blob.is_some());
        let has_other = self.other_text.is_some() || self.blob.is_some();
        match self.declared {
            _ if !numbers && !texts => return plain(self.declared.empty_type()),
            Declared::Any => return plain(self.by_values()),
            Declared::Boolean if self.real.is_none() && !has_other && self.min >= 0 && self.max <= 1 => {
                return plain(Type::Boolean);
            }
            Declared::SmallInt | Declared::Integer | Declared::BigInt if self.real.is_none() && !texts => {
                let is_small = i16::try_from(self.min).is_ok() && i16::try_from(self.max).is_ok();
                return plain(match self.declared {
                    Declared::SmallInt if is_small => Type::SmallInt,
                    Declared::BigInt => Type::BigInt,
                    _ => self.integer_type(),
                });
            }
            Declared::Real if !texts && self.integers_fit_double() => return plain(Type::Double),
            Declared::Numeric(None) if !texts => return plain(Type::Numeric(None)),
            Declared::Numeric(Some((precision, scale))) if !texts => {
                let whole = self.whole.max(digits(self.min).max(digits(self.max)));
                if scale <= precision
                    && whole <= precision - scale
                    && self.scale <= scale
                    && !self.has_infinity
                {
                    return plain(Type::Numeric(Some((precision, scale))));
                }
                let why = format!("some values do not fit into numeric({precision},{scale})");
                return Choice { ty: Type::Numeric(None), why: Some(why) };
            }
            Declared::Date | Declared::Timestamp if !numbers && !has_other => return self.moment_type(),
            Declared::Time if !numbers && !has_other => return plain(Type::Time),
            Declared::Uuid if !numbers && !has_other => return plain(Type::Uuid),
            Declared::Json if !numbers && !has_other => return plain(Type::Jsonb),
            Declared::Text(length) if !numbers && self.blob.is_none() => {
                return match length {
                    Some(length) if self.chars <= length as usize => plain(Type::Varchar(length)),
                    Some(length) => {
                        let why = format!("some values are longer than {length} characters");
                        Choice { ty: Type::Text, why: Some(why) }
                    }
                    None => plain(Type::Text),
                };
            }
            Declared::Blob if !numbers && self.text.is_none() => return plain(Type::Bytea),
            _ => {}
        }
        // The values are not what the declared type says.
        let unexpected = match self.declared {
            Declared::Text(_) => [&self.blob, &self.integer, &self.real],
            Declared::Blob => [&self.text, &self.integer, &self.real],
            Declared::SmallInt | Declared::Integer | Declared::BigInt => [&self.text, &self.blob, &self.real],
            Declared::Real | Declared::Numeric(_) => [&self.text, &self.blob, &self.integer],
            Declared::Boolean if self.other_text.is_none() && self.blob.is_none() => {
                return Choice {
                    ty: self.by_values(),
                    why: Some("it holds other values than 0 and 1".to_owned()),
                };
            }
            _ => [&self.other_text, &self.blob, self.integer.as_ref().map_or(&self.real, |_| &self.integer)],
        };
        let why = unexpected.into_iter().flatten().next().map(|example| {
            let hint = match self.declared {
                Declared::Date | Declared::Timestamp if !texts => {
                    ", a Unix time or a Julian day; to_timestamp() converts Unix times"
                }
                _ => "",
            };
            format!("{row} {} holds {}{hint}", example.row, example.value)
        });
        Choice { ty: self.by_values(), why }
    }

    /// A text that cannot be stored in a column of this type.
    pub fn binary_text(&self, ty: &Type) -> Option<(u64, &str)> {
        let example = self.binary_text.as_ref().filter(|_| *ty != Type::Bytea)?;
        Some((example.row, &example.value))
    }

    /// The smallest type for the values, whatever the declared type is.
    fn by_values(&self) -> Type {
        let has_numbers = self.integer.is_some() || self.real.is_some();
        match (&self.text, &self.blob) {
            (_, Some(_)) if !self.blobs_are_text || (self.text.is_none() && !has_numbers) => Type::Bytea,
            (None, None) if self.real.is_none() => self.integer_type(),
            (None, None) if self.integers_fit_double() => Type::Double,
            (None, None) => Type::Numeric(None),
            // Without a declared type, texts that are not valid are data of another kind.
            _ if self.binary_text.is_some() && !matches!(self.declared, Declared::Text(_)) => Type::Bytea,
            _ => Type::Text,
        }
    }

    fn integer_type(&self) -> Type {
        if self.min >= -INTEGER_MAX && self.max <= INTEGER_MAX { Type::Integer } else { Type::BigInt }
    }

    fn integers_fit_double(&self) -> bool {
        self.min >= -EXACT_IN_DOUBLE && self.max <= EXACT_IN_DOUBLE
    }

    fn moment_type(&self) -> Choice {
        let moments = &self.moments;
        let ty = match self.declared {
            Declared::Date if !moments.has_time => Type::Date,
            _ if moments.has_offset => Type::TimestampTz,
            _ => Type::Timestamp,
        };
        let why = if self.declared == Declared::Date && ty != Type::Date {
            Some("some values have a time")
        } else if moments.has_offset && moments.lacks_offset {
            Some("some values have no offset from UTC; they are read as UTC, as SQLite does")
        } else if moments.is_finer {
            Some("the values are rounded to microseconds")
        } else {
            None
        };
        Choice { ty, why: why.map(str::to_owned) }
    }
}

impl Declared {
    /// The type of a column without values.
    pub fn empty_type(self) -> Type {
        match self {
            Declared::Any | Declared::Text(None) => Type::Text,
            Declared::Text(Some(length)) => Type::Varchar(length),
            Declared::Boolean => Type::Boolean,
            Declared::SmallInt => Type::SmallInt,
            Declared::Integer => Type::Integer,
            Declared::BigInt => Type::BigInt,
            Declared::Real => Type::Double,
            Declared::Numeric(Some((precision, scale))) if scale > precision => Type::Numeric(None),
            Declared::Numeric(limits) => Type::Numeric(limits),
            Declared::Date => Type::Date,
            Declared::Time => Type::Time,
            Declared::Timestamp => Type::Timestamp,
            Declared::Uuid => Type::Uuid,
            Declared::Json => Type::Jsonb,
            Declared::Blob => Type::Bytea,
        }
    }
}

/// Whether PostgreSQL can store this as text: valid UTF-8 without a zero byte.
pub fn is_text(text: &[u8]) -> bool {
    std::str::from_utf8(text).is_ok() && memchr::memchr(0, text).is_none()
}

/// The truth value that a text says.
pub fn truth(text: &[u8]) -> Option<bool> {
    if text.eq_ignore_ascii_case(b"true") || text.eq_ignore_ascii_case(b"t") {
        Some(true)
    } else if text.eq_ignore_ascii_case(b"false") || text.eq_ignore_ascii_case(b"f") {
        Some(false)
    } else {
        None
    }
}

/// A value for a message, as a literal of SQLite, cut if it is long.
pub fn show(value: ValueRef<'_>) -> String {
    let cut = |bytes: &[u8], length: usize| if bytes.len() > length { "…" } else { "" };
    match value {
        ValueRef::Null => "NULL".to_owned(),
        ValueRef::Integer(number) => number.to_string(),
        ValueRef::Real(number) => format!("{number:?}"),
        ValueRef::Text(text) => {
            // Not in the middle of a character.
            let end = (37..=40).rev().find(|at| text.get(*at).is_some_and(|byte| byte & 0xc0 != 0x80));
            let end = end.unwrap_or(text.len().min(40));
            let mut out = String::from("\"");
            for chunk in text[..end].utf8_chunks() {
                chunk.valid().chars().for_each(|c| match c {
                    '"' | '\'' => out.push(c),
                    c => out.extend(c.escape_debug()),
                });
                chunk.invalid().iter().for_each(|byte| _ = write!(out, "\\x{byte:02x}"));
            }
            out + "\"" + cut(text, end)
        }
        ValueRef::Blob(bytes) => {
            let digits: String = bytes.iter().take(16).map(|byte| format!("{byte:02x}")).collect();
            format!("x'{digits}{}'", cut(bytes, 16))
        }
    }
}

fn digits(number: i64) -> u32 {
    number.unsigned_abs().checked_ilog10().map_or(0, |log| log + 1)
}

fn is_uuid(text: &[u8]) -> bool {
    let inner = text.strip_prefix(b"{").and_then(|text| text.strip_suffix(b"}")).unwrap_or(text);
    match inner.len() {
        32 => inner.iter().all(u8::is_ascii_hexdigit),
        36 => inner.iter().enumerate().all(|(at, byte)| match at {
            8 | 13 | 18 | 23 => *byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        }),
        _ => false,
    }
}

/// Whether `jsonb` accepts this.
fn is_json(text: &[u8]) -> bool {
    if memchr::memmem::find(text, b"\\u").is_none() {
        return serde_json::from_slice::<serde::de::IgnoredAny>(text).is_ok();
    }
    // Half pairs and zero characters are refused.
    memchr::memmem::find(text, b"\\u0000").is_none()
        && serde_json::from_slice::<serde_json::Value>(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> ValueRef<'_> {
        ValueRef::Text(text.as_bytes())
    }

    #[test]
    fn chooses_a_type_that_holds_all_values() {
        use ValueRef::{Blob, Integer, Null, Real};
        let cases: &[(&str, &[ValueRef<'_>], Type, Option<&str>)] = &[
            ("INTEGER", &[Integer(1), Null], Type::Integer, None),
            ("INTEGER", &[Integer(1_766_000_000)], Type::BigInt, None),
            ("INTEGER", &[Integer(1), text("n/a")], Type::Text, Some("row 2 holds \"n/a\"")),
            ("INTEGER", &[Real(1.5)], Type::Double, Some("row 1 holds 1.5")),
            ("INTEGER", &[Real(1.5), Integer(i64::MAX)], Type::Numeric(None), Some("row 1 holds 1.5")),
            ("smallint", &[Integer(40_000)], Type::Integer, None),
            ("BOOLEAN", &[Integer(0), Integer(1), text("True")], Type::Boolean, None),
            ("BOOLEAN", &[Integer(0), Integer(2)], Type::Integer, Some("it holds other values than 0 and 1")),
            ("BOOLEAN", &[Integer(0), text("maybe")], Type::Text, Some("row 2 holds \"maybe\"")),
            ("DECIMAL(5,2)", &[Real(123.45), Integer(-999)], Type::Numeric(Some((5, 2))), None),
            (
                "DECIMAL(5,2)",
                &[Real(0.125)],
                Type::Numeric(None),
                Some("some values do not fit into numeric(5,2)"),
            ),
            (
                "DECIMAL(5,2)",
                &[Integer(1000)],
                Type::Numeric(None),
                Some("some values do not fit into numeric(5,2)"),
            ),
            ("DATE", &[text("2026-01-31"), text("2026-01-31 00:00:00")], Type::Date, None),
            ("DATE", &[text("2026-01-31 01:00:00")], Type::Timestamp, Some("some values have a time")),
            ("DATE", &[text("31.01.2026")], Type::Text, Some("row 1 holds \"31.01.2026\"")),
            ("DATETIME", &[text("2026-01-31"), text("2026-01-31T12:00:00")], Type::Timestamp, None),
            ("DATETIME", &[text("2026-01-31 12:00:00Z")], Type::TimestampTz, None),
            (
                "DATETIME",
                &[text("2026-01-31 12:00:00Z"), text("2026-01-31 12:00:00")],
                Type::TimestampTz,
                Some("some values have no offset from UTC; they are read as UTC, as SQLite does"),
            ),
            (
                "DATETIME",
                &[Integer(1_766_000_000)],
                Type::BigInt,
                Some(
                    "row 1 holds 1766000000, a Unix time or a Julian day; to_timestamp() converts Unix times",
                ),
            ),
            ("VARCHAR(3)", &[text("äöü")], Type::Varchar(3), None),
            ("VARCHAR(3)", &[text("äöüß")], Type::Text, Some("some values are longer than 3 characters")),
            ("TEXT", &[text("a"), Blob(b"b")], Type::Text, Some("row 2 holds x'62'")),
            ("TEXT", &[text("a"), Blob(b"\xff")], Type::Bytea, Some("row 2 holds x'ff'")),
            ("TEXT", &[ValueRef::Text(b"M\xfcller")], Type::Text, None),
            ("BLOB", &[text("a")], Type::Text, Some("row 1 holds \"a\"")),
            ("BLOB", &[Blob(b"a")], Type::Bytea, None),
            ("", &[Blob(b"a")], Type::Bytea, None),
            ("", &[Blob(b"a"), Integer(1)], Type::Text, None),
            ("", &[ValueRef::Text(b"a\0b")], Type::Bytea, None),
            ("", &[], Type::Text, None),
            ("UUID", &[text("0C9A6B2E-3F0D-4C4E-8A5B-0123456789ab")], Type::Uuid, None),
            ("JSON", &[text("{\"a\": [1, null]}")], Type::Jsonb, None),
            ("JSON", &[text("\"\\ud800\"")], Type::Text, Some("row 1 holds \"\"\\\\ud800\"\"")),
        ];
        for (declared, values, ty, why) in cases {
            let mut observed = ValueProfile::new(Declared::read(declared));
            values.iter().zip(1..).for_each(|(value, row)| observed.add(row, *value));
            let expected = Choice { ty: ty.clone(), why: why.map(str::to_owned) };
            assert_eq!(observed.choose("row"), expected, "{declared} {values:?}");
        }
    }

    #[test]
    fn shows_values() {
        assert_eq!(show(ValueRef::Text(b"M\xfcller\n")), "\"M\\xfcller\\n\"");
        assert_eq!(show(ValueRef::Text("ä".repeat(30).as_bytes())), format!("\"{}\"…", "ä".repeat(20)));
        assert_eq!(show(ValueRef::Blob(&[0; 17])), format!("x'{}…'", "00".repeat(16)));
    }
}
