//! [`Conversion`]: how the values of a column of MySQL are written for COPY, and [`Watch`]: what the plan learns from them.

use encoding_rs::{Encoding, UTF_8};
use sqlparser::ast::DataType;

use super::constant::Constant;
use super::session::Session;
use super::types::is_spatial;
use crate::copy_row::CopyRow;
use crate::dump::ddl::Column;
use crate::dump::insert::Value;
use crate::existing::ExistingColumn;
use crate::schema::Type;

/// The SRID before each spatial value.
const SRID_BYTES: usize = 4;

/// What the rows can tell about the type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watch {
    /// Whether all values of a `tinyint(1)` are 0 or 1.
    Boolean,
    /// Whether all values of a `bigint unsigned` fit into `bigint`.
    Unsigned,
    /// Whether there are dates such as `0000-00-00`.
    Date,
    /// Whether all values of a `time` are within a day.
    Time,
    /// Whether there is the empty value, which MySQL stores for a wrong one.
    Enum,
}

/// What was found in the rows.
#[derive(Clone, Copy, Debug, Default)]
pub struct ValueFindings {
    /// The line of the first value that the narrower type cannot hold; for dates, that becomes NULL.
    pub exception: Option<u64>,
    /// The line of the first date with a year, but without a month or a day.
    pub partial_date: Option<u64>,
}

impl Watch {
    /// What to look for in a column.
    pub fn of(column: &Column) -> Option<Watch> {
        match &column.data_type {
            DataType::TinyInt(Some(1))
            | DataType::TinyIntUnsigned(Some(1))
            | DataType::Bool
            | DataType::Boolean => Some(Watch::Boolean),
            DataType::BigIntUnsigned(_) | DataType::Int8Unsigned(_) => Some(Watch::Unsigned),
            DataType::Zerofill(inner) if matches!(**inner, DataType::BigIntUnsigned(_)) => {
                Some(Watch::Unsigned)
            }
            DataType::Date | DataType::Datetime(_) | DataType::Timestamp(..) => Some(Watch::Date),
            DataType::Time(..) => Some(Watch::Time),
            DataType::Enum(..) => Some(Watch::Enum),
            _ => None,
        }
    }

    /// Looks at a value.
    pub fn see(self, value: Value<'_>, line: u64, found: &mut ValueFindings) {
        let text = match value {
            Value::Number(number) => number.as_bytes(),
            Value::Text(text) => text,
            _ => return,
        };
        let is_exception = match self {
            Watch::Boolean => !matches!(text, b"0" | b"1"),
            Watch::Unsigned => {
                // 9223372036854775807 has 19 digits.
                text.len() >= 19 && std::str::from_utf8(text).is_ok_and(|text| text.parse::<i64>().is_err())
            }
            Watch::Date => {
                if is_zero_date(text) && !text.starts_with(b"0000") {
                    found.partial_date = found.partial_date.or(Some(line));
                }
                is_zero_date(text)
            }
            Watch::Time => {
                let hours = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
                hours != 2 || text >= &b"24"[..]
            }
            Watch::Enum => text.is_empty(),
        };
        if is_exception {
            found.exception = found.exception.or(Some(line));
        }
    }
}

/// Whether the year, the month or the day is 0: there is no such date in PostgreSQL.
fn is_zero_date(text: &[u8]) -> bool {
    matches!(text, [b'0', b'0', b'0', b'0', b'-', ..])
        || matches!(
            text,
            [_, _, _, _, b'-', b'0', b'0', b'-', ..] | [_, _, _, _, b'-', _, _, b'-', b'0', b'0', ..]
        )
}

/// How the values of a column are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conversion {
    /// A generated column: PostgreSQL computes it.
    Skip,
    /// As it is.
    Plain,
    /// `1` and `0`, also as a byte.
    Boolean,
    /// `bit(n)`: bytes or a number.
    Bits,
    Bytes,
    Spatial,
    /// Zero dates become NULL, and a time after a date is cut.
    Day,
    /// Zero dates become NULL.
    Date,
    /// The same, with the time zone of the dump.
    TimestampTz,
    /// A table that the dump does not create.
    Unknown,
}

impl Conversion {
    /// That of a column with its final type, unless it is generated.
    pub fn of(column: &Column) -> Conversion {
        match column.ty {
            Type::Boolean => Conversion::Boolean,
            Type::Bytea if is_spatial(&column.data_type) => Conversion::Spatial,
            Type::Bytea => Conversion::Bytes,
            Type::Date => Conversion::Day,
            Type::Timestamp => Conversion::Date,
            Type::TimestampTz => Conversion::TimestampTz,
            _ if matches!(column.data_type, DataType::Bit(_)) => Conversion::Bits,
            _ => Conversion::Plain,
        }
    }

    /// That of a column that the dump does not create.
    pub fn of_existing(column: &ExistingColumn) -> Conversion {
        match &column.ty[..] {
            "boolean" => Conversion::Boolean,
            "bytea" => Conversion::Bytes,
            "date" => Conversion::Day,
            ty if ty.starts_with("timestamp") && ty.ends_with("with time zone") => Conversion::TimestampTz,
            ty if ty.starts_with("timestamp") && ty.ends_with("without time zone") => Conversion::Date,
            ty if ty == "text" || ty.starts_with("character") => Conversion::Plain,
            _ => Conversion::Unknown,
        }
    }

    /// Adds a value to a row.
    ///
    /// # Errors
    /// Why the value cannot be loaded.
    pub fn write(self, value: Value<'_>, session: &Session, row: &mut CopyRow) -> Result<(), String> {
        match (self, value) {
            (Conversion::Skip, _) => {}
            (_, Value::Null) => row.null(),
            (_, Value::Expression(expression)) => {
                let constant = Constant::read(expression, session)
                    .map_err(|why| format!("{} cannot be computed: {why}", show(value)))?;
                self.constant(&constant, session, row)?;
            }
            (Conversion::Boolean, value) => row.text(match value {
                Value::Boolean(true)
                | Value::Number("1")
                | Value::Text(b"1" | b"\x01")
                | Value::Bytes([1]) => "1",
                Value::Boolean(false)
                | Value::Number("0")
                | Value::Text(b"0" | b"\0" | b"")
                | Value::Bytes([0]) => "0",
                value => return Err(format!("{} is not 0 or 1", show(value))),
            }),
            (_, Value::Boolean(value)) => row.text(if value { "1" } else { "0" }),
            (Conversion::Bits, Value::Text(bytes) | Value::Bytes(bytes)) => {
                let number = bytes
                    .iter()
                    .try_fold(0_u64, |number, byte| Some(number.checked_mul(256)? + u64::from(*byte)));
                let Some(number) = number else {
                    return Err(format!("{} has more than 64 bits", show(value)));
                };
                row.text(&number.to_string());
            }
            (Conversion::Bytes, Value::Text(bytes) | Value::Bytes(bytes)) => row.bytes(bytes),
            (Conversion::Bytes, Value::Number(number)) => row.bytes(number.as_bytes()),
            (Conversion::Spatial, Value::Text(bytes) | Value::Bytes(bytes)) => {
                match bytes.get(SRID_BYTES..) {
                    Some(wkb) => row.bytes(wkb),
                    None => return Err(format!("{} is not a spatial value", show(value))),
                }
            }
            (Conversion::Day | Conversion::Date | Conversion::TimestampTz, Value::Text(text))
                if is_zero_date(text) =>
            {
                row.null();
            }
            // MySQL reads `10-11-12` with the year first, and PostgreSQL with the month first.
            (Conversion::Day | Conversion::Date | Conversion::TimestampTz, Value::Text(text))
                if text.iter().take_while(|byte| byte.is_ascii_digit()).count() < 4 =>
            {
                return Err(format!("{} does not begin with a year of four digits", show(value)));
            }
            (Conversion::Day, Value::Text([day @ .., b' ' | b'T', _, _, b':', _, _, b':', _, _]))
                if day.len() == 10 =>
            {
                self.write(Value::Text(day), session, row)?;
            }
            (Conversion::TimestampTz, Value::Text(day)) if day.len() == "2026-12-31".len() => {
                self.write(Value::Text(&[day, b" 00:00:00"].concat()), session, row)?;
            }
            (Conversion::TimestampTz, Value::Text(text)) => {
                let Ok(text) = std::str::from_utf8(text) else {
                    return Err(format!("{} is no time", show(value)));
                };
                row.joined(text, session.time_zone.as_deref().unwrap_or("+00:00"));
            }
            (_, Value::Number(number)) => row.text(number),
            (Conversion::Unknown, Value::Text(b"0000-00-00" | b"0000-00-00 00:00:00")) => row.null(),
            (Conversion::Unknown, Value::Bytes(bytes)) => row.bytes(bytes),
            (Conversion::Unknown, Value::Text(bytes))
                if session.encoding == UTF_8
                    && (std::str::from_utf8(bytes).is_err() || bytes.contains(&0)) =>
            {
                row.bytes(bytes);
            }
            (_, Value::Text(text) | Value::Bytes(text)) => self::text(text, session.encoding, row)?,
        }
        Ok(())
    }
}

impl Conversion {
    /// Adds a value that was computed.
    ///
    /// # Errors
    /// Why the value cannot be loaded.
    pub fn constant(self, constant: &Constant, session: &Session, row: &mut CopyRow) -> Result<(), String> {
        row.is_computed = true;
        let session = session.with_utf8();
        constant.with(|value| self.write(value, &session, row))
    }
}

fn text(text: &[u8], encoding: &'static Encoding, row: &mut CopyRow) -> Result<(), String> {
    if memchr::memchr(0, text).is_some() {
        return Err(format!(
            "{} contains the character NUL, which PostgreSQL's text cannot hold",
            show(Value::Text(text))
        ));
    }
    if encoding == UTF_8 {
        match std::str::from_utf8(text) {
            Ok(text) => row.text(text),
            Err(_) => {
                return Err(format!(
                    "{} is not valid UTF-8. If the file has another character set, name it in its first line: SET NAMES \
                     latin1;",
                    show(Value::Text(text))
                ));
            }
        }
        return Ok(());
    }
    match encoding.decode_without_bom_handling_and_without_replacement(text) {
        Some(text) => row.text(&text),
        None => return Err(format!("{} is not valid {}", show(Value::Text(text)), encoding.name())),
    }
    Ok(())
}

/// A value for a message, shortened.
fn show(value: Value<'_>) -> String {
    let text = match value {
        Value::Number(number) => number.as_bytes(),
        Value::Text(text) | Value::Expression(text) => text,
        Value::Bytes(bytes) => {
            let digits: String = bytes.iter().take(20).map(|byte| format!("{byte:02x}")).collect();
            return format!("0x{digits}{}", if bytes.len() > 20 { "…" } else { "" });
        }
        Value::Null => b"NULL",
        Value::Boolean(true) => b"TRUE",
        Value::Boolean(false) => b"FALSE",
    };
    let shown: String = String::from_utf8_lossy(&text[..text.len().min(200)]).chars().take(40).collect();
    let more = if shown.len() < text.len() { "…" } else { "" };
    format!("\"{}{more}\"", shown.escape_debug())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::start::Start;

    fn write(conversion: Conversion, value: Value<'_>) -> Result<String, String> {
        let mut session = Session::new(Start::fixed());
        session.set("SET time_zone = '+02:00'");
        let mut row = CopyRow::default();
        conversion.write(value, &session, &mut row)?;
        Ok(String::from_utf8(row.as_bytes().to_vec()).unwrap())
    }

    #[test]
    fn converts_values() {
        for (conversion, value, expected) in [
            (Conversion::Date, Value::Text(b"0000-00-00"), "\\N"),
            (Conversion::Date, Value::Text(b"2024-00-10"), "\\N"),
            (Conversion::Date, Value::Text(b"2024-10-10"), "2024-10-10"),
            (Conversion::TimestampTz, Value::Text(b"2024-10-10 01:02:03"), "2024-10-10 01:02:03+02:00"),
            (Conversion::Bits, Value::Text(b"\x01\x00"), "256"),
            (Conversion::Bits, Value::Bytes(&[0xff; 8]), "18446744073709551615"),
            (Conversion::Boolean, Value::Bytes(b"\0"), "0"),
            (Conversion::Spatial, Value::Bytes(b"\0\0\0\0\x01\x02"), "\\\\x0102"),
            (Conversion::Bytes, Value::Text(b"\xff'"), "\\\\xff27"),
            (Conversion::Plain, Value::Expression(b"_utf8mb4'a\\'b' "), "a'b"),
            (Conversion::Unknown, Value::Text(b"\xff"), "\\\\xff"),
        ] {
            assert_eq!(write(conversion, value).as_deref(), Ok(expected), "{conversion:?} {value:?}");
        }
    }

    #[test]
    fn names_the_value_that_is_wrong() {
        for (conversion, value, expected) in [
            (Conversion::Boolean, Value::Number("2"), "\"2\" is not 0 or 1"),
            (
                Conversion::Plain,
                Value::Expression(b"VERSION()"),
                "\"VERSION()\" cannot be computed: the function version is unknown",
            ),
        ] {
            assert_eq!(write(conversion, value).unwrap_err(), expected);
        }
        assert!(write(Conversion::Plain, Value::Text(b"a\0")).unwrap_err().contains("NUL"));
        let error = write(Conversion::Plain, Value::Text(b"a\xff")).unwrap_err();
        assert!(error.starts_with("\"a\u{fffd}\" is not valid UTF-8. "), "{error}");
    }

    #[test]
    fn sees_what_a_type_cannot_hold() {
        let found = |watch: Watch, texts: &[&str]| {
            let mut found = ValueFindings::default();
            texts
                .iter()
                .zip(1..)
                .for_each(|(text, line)| watch.see(Value::Text(text.as_bytes()), line, &mut found));
            (found.exception, found.partial_date)
        };
        assert_eq!(found(Watch::Boolean, &["0", "1", "2", "3"]), (Some(3), None));
        assert_eq!(found(Watch::Unsigned, &["9223372036854775807", "9223372036854775808"]), (Some(2), None));
        assert_eq!(
            found(Watch::Date, &["2024-01-01", "0000-00-00 00:00:00", "2024-05-00"]),
            (Some(2), Some(3))
        );
        assert_eq!(found(Watch::Time, &["23:59:59.9", "24:00:00"]), (Some(2), None));
        assert_eq!(found(Watch::Time, &["-01:00:00"]), (Some(1), None));
        assert_eq!(found(Watch::Time, &["838:59:59"]), (Some(1), None));
    }
}
