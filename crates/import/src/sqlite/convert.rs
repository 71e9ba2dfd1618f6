//! Writes values of SQLite as PostgreSQL reads them.

use std::fmt::Write as _;

use rusqlite::types::ValueRef;

use super::observed::{is_text, show, truth};
use crate::copy_row::CopyRow;
use crate::schema::Type;

/// Adds a value to a row. The type is one that [`ValueProfile::choose`](super::observed::ValueProfile::choose)
/// has found for the column, so a value that does not fit is rare: a text that is not valid.
///
/// # Errors
/// Says what is wrong with the value.
pub fn write(row: &mut CopyRow, ty: &Type, value: ValueRef<'_>, scratch: &mut String) -> Result<(), String> {
    scratch.clear();
    match (value, ty) {
        (ValueRef::Null, _) => row.null(),
        (ValueRef::Integer(number @ (0 | 1)), Type::Boolean) => row.text(if number == 1 { "t" } else { "f" }),
        (ValueRef::Text(text), Type::Boolean) => match truth(text) {
            Some(true) => row.text("t"),
            Some(false) => row.text("f"),
            None => return Err(format!("{} is not a truth value", show(value))),
        },
        (ValueRef::Integer(number), _) => {
            let _ = write!(scratch, "{number}");
            number_text(row, ty, scratch);
        }
        (ValueRef::Real(number), _) => {
            if number.is_infinite() {
                scratch.push_str(if number > 0.0 { "Infinity" } else { "-Infinity" });
            } else {
                let _ = write!(scratch, "{number:?}");
            }
            number_text(row, ty, scratch);
        }
        (ValueRef::Text(bytes) | ValueRef::Blob(bytes), Type::Bytea) => row.bytes(bytes),
        (ValueRef::Text(bytes) | ValueRef::Blob(bytes), _) => {
            let Some(text) = std::str::from_utf8(bytes).ok().filter(|_| is_text(bytes)) else {
                return Err(if std::str::from_utf8(bytes).is_ok() {
                    format!("{} has a zero byte, which PostgreSQL does not store in text", show(value))
                } else {
                    format!("{} is not valid UTF-8", show(value))
                });
            };
            match ty {
                Type::Date => row.text(text.get(..10).unwrap_or(text)),
                Type::TimestampTz if !has_offset(text) => {
                    scratch.push_str(text);
                    // A date needs a time before the offset.
                    scratch.push_str(if text.len() == 10 { " 00:00Z" } else { "Z" });
                    row.text(scratch);
                }
                _ => row.text(text),
            }
        }
    }
    Ok(())
}

fn number_text(row: &mut CopyRow, ty: &Type, number: &str) {
    match ty {
        Type::Bytea => row.bytes(number.as_bytes()),
        _ => row.text(number),
    }
}

/// Whether a valid timestamp ends with an offset from UTC.
fn has_offset(text: &str) -> bool {
    text.ends_with(['Z', 'z']) || text.get(10..).is_some_and(|time| time.contains(['+', '-']))
}

/// Adds a value as a literal of SQLite.
pub fn literal(out: &mut Vec<u8>, value: ValueRef<'_>, scratch: &mut String) {
    scratch.clear();
    match value {
        ValueRef::Null => out.extend_from_slice(b"NULL"),
        ValueRef::Integer(number) => {
            let _ = write!(scratch, "{number}");
            out.extend_from_slice(scratch.as_bytes());
        }
        ValueRef::Real(number) if number.is_infinite() => {
            out.extend_from_slice(if number > 0.0 { b"9.0e+999" } else { b"-9.0e+999" });
        }
        ValueRef::Real(number) => {
            let _ = write!(scratch, "{number:?}");
            out.extend_from_slice(scratch.as_bytes());
        }
        ValueRef::Text(mut text) => {
            out.push(b'\'');
            while let Some(at) = memchr::memchr(b'\'', text) {
                out.extend_from_slice(&text[..=at]);
                out.push(b'\'');
                text = &text[at + 1..];
            }
            out.extend_from_slice(text);
            out.push(b'\'');
        }
        ValueRef::Blob(bytes) => {
            const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
            out.extend_from_slice(b"X'");
            out.extend(bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).map(|d| DIGITS[usize::from(d)]));
            out.push(b'\'');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_values_for_copy() {
        let (mut row, mut scratch) = (CopyRow::default(), String::new());
        for (value, ty, expected) in [
            (ValueRef::Integer(1), Type::Boolean, "t"),
            (ValueRef::Text(b"False"), Type::Boolean, "f"),
            (ValueRef::Integer(i64::MIN), Type::BigInt, "-9223372036854775808"),
            (ValueRef::Integer(7), Type::Bytea, "\\\\x37"),
            (ValueRef::Real(f64::NEG_INFINITY), Type::Double, "-Infinity"),
            (ValueRef::Real(1e300), Type::Double, "1e300"),
            (ValueRef::Real(0.1 + 0.2), Type::Numeric(None), "0.30000000000000004"),
            (ValueRef::Text(b"2026-01-31 00:00:00"), Type::Date, "2026-01-31"),
            (ValueRef::Text(b"2026-01-31"), Type::TimestampTz, "2026-01-31 00:00Z"),
            (ValueRef::Text(b"2026-01-31 10:00"), Type::TimestampTz, "2026-01-31 10:00Z"),
            (ValueRef::Text(b"2026-01-31 10:00-03"), Type::TimestampTz, "2026-01-31 10:00-03"),
            (ValueRef::Blob(b"a\\"), Type::Text, "a\\\\"),
            (ValueRef::Text(b"a\0"), Type::Bytea, "\\\\x6100"),
        ] {
            row.clear();
            write(&mut row, &ty, value, &mut scratch).unwrap();
            assert_eq!(row.as_bytes(), expected.as_bytes(), "{value:?} as {ty}");
        }
        for (text, expected) in [
            (&b"M\xfcller"[..], "\"M\\xfcller\" is not valid UTF-8"),
            (b"a\0b", "\"a\\0b\" has a zero byte, which PostgreSQL does not store in text"),
        ] {
            let error = write(&mut row, &Type::Text, ValueRef::Text(text), &mut scratch).unwrap_err();
            assert_eq!(error, expected);
        }
    }

    #[test]
    fn writes_literals() {
        let (mut out, mut scratch) = (Vec::new(), String::new());
        for value in [
            ValueRef::Null,
            ValueRef::Integer(-1),
            ValueRef::Real(f64::INFINITY),
            ValueRef::Text(b"it's"),
            ValueRef::Blob(&[0xab, 1]),
        ] {
            literal(&mut out, value, &mut scratch);
            out.push(b' ');
        }
        assert_eq!(out, b"NULL -1 9.0e+999 'it''s' X'AB01' ");
    }
}
