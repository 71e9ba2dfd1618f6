//! Reads the values in rows of SQL Server scripts: literals, and `CAST(0x0000A80D00BAF340 AS DateTime)`.

use std::borrow::Cow;
use std::fmt::Write as _;

use jiff::Span;
use jiff::civil::Date;
use jiff::tz::Offset;

use crate::copy_row::{CopyRow, in_microseconds};
use crate::dump::insert::{self, Value};
use crate::dump::names;
use crate::schema::Type;
use crate::start::Start;

/// Adds a value to a row, for a column of this type. `None` if the type is not known.
///
/// # Errors
/// Says what is wrong with the value.
pub fn write(
    row: &mut CopyRow,
    ty: Option<&Type>,
    value: Value<'_>,
    scratch: &mut String,
) -> Result<(), String> {
    match value {
        Value::Expression(sql) => match Constant::read(sql)? {
            Constant::Null => row.null(),
            Constant::Number(number) => add(row, ty, Value::Number(&number), scratch)?,
            Constant::Text(text) => add(row, ty, Value::Text(text.as_bytes()), scratch)?,
            Constant::Bytes(bytes, cast) => match moment(&bytes, &cast, scratch) {
                Some(()) => row.text(&in_microseconds(scratch)),
                None => add(row, ty, Value::Bytes(&bytes), scratch)?,
            },
        },
        value => add(row, ty, value, scratch)?,
    }
    Ok(())
}

/// The result of a function that gives the present time or a new UUID, if the value is one of them. `place` is that of the
/// value among all.
pub fn now_or_new(value: Value<'_>, ty: Option<&Type>, start: &Start, place: u64) -> Option<String> {
    let Value::Expression(sql) = value else { return None };
    let mut sql = sql.trim_ascii();
    while let Some(inner) = sql.strip_prefix(b"(").and_then(|sql| sql.strip_suffix(b")")) {
        sql = inner.trim_ascii();
    }
    let name = names::word(sql);
    let arguments: Vec<u8> =
        sql[name.len()..].iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let name = name.to_ascii_lowercase();
    let has_fraction = match (&name[..], &arguments[..]) {
        (b"newid" | b"newsequentialid", b"()") => return Some(start.uuid(place)),
        (b"getdate" | b"getutcdate", b"()") | (b"current_timestamp", b"") => false,
        (b"sysdatetime" | b"sysutcdatetime" | b"sysdatetimeoffset", b"()") => true,
        _ => return None,
    };
    let moment = Offset::UTC.to_datetime(start.time);
    let digits = if has_fraction { 1000 } else { 1_000_000 };
    let nanosecond = moment.subsec_nanosecond() / digits * digits;
    let moment = moment.with().subsec_nanosecond(nanosecond).build().unwrap_or(moment);
    Some(match ty {
        Some(Type::Date) => moment.date().to_string(),
        Some(Type::Time) => moment.time().to_string(),
        Some(Type::TimestampTz) => format!("{} {}Z", moment.date(), moment.time()),
        _ => format!("{} {}", moment.date(), moment.time()),
    })
}

fn add(row: &mut CopyRow, ty: Option<&Type>, value: Value<'_>, scratch: &mut String) -> Result<(), String> {
    match (value, ty) {
        (Value::Null, _) => row.null(),
        (Value::Number(number), Some(Type::Boolean)) => {
            // Every number other than 0 is true.
            let is_zero = number.bytes().all(|byte| matches!(byte, b'0' | b'.' | b'-'));
            row.text(if is_zero { "f" } else { "t" });
        }
        (Value::Number(number), Some(Type::SmallInt | Type::Integer | Type::BigInt)) => {
            // SQL Server cuts the fraction: CAST(1.00 AS Decimal(5, 2)) in an integer column.
            row.text(if number.contains(['e', 'E']) {
                number
            } else {
                number.split('.').next().unwrap_or(number)
            });
        }
        (Value::Number(number), _) => row.text(number),
        (Value::Boolean(value), _) => row.text(if value { "t" } else { "f" }),
        (Value::Text(bytes), Some(Type::Bytea)) => row.bytes(bytes),
        (Value::Text(bytes), _) => {
            let Ok(text) = std::str::from_utf8(bytes) else {
                return Err(format!("{} is not valid UTF-8", shown(bytes)));
            };
            if memchr::memchr(0, bytes).is_some() {
                return Err(format!(
                    "{} has a zero character, which PostgreSQL does not store",
                    shown(bytes)
                ));
            }
            let is_date = matches!(ty, Some(Type::Date | Type::Timestamp | Type::TimestampTz));
            let is_time = is_date || ty == Some(&Type::Time);
            let text = &*if is_time { in_microseconds(text) } else { Cow::Borrowed(text) };
            match last_century(text).filter(|_| is_date) {
                Some(at) => row.text(&format!("{}19{}", &text[..at], &text[at..])),
                None => row.text(text),
            }
        }
        (Value::Bytes(bytes), Some(Type::Bytea) | None) => row.bytes(bytes),
        (Value::Bytes(bytes), Some(ty @ (Type::SmallInt | Type::Integer | Type::BigInt | Type::Boolean)))
            if bytes.len() <= 8 =>
        {
            let number = bytes.iter().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
            scratch.clear();
            let _ = match ty {
                Type::Boolean => write!(scratch, "{}", number != 0),
                _ => write!(scratch, "{}", number.cast_signed()),
            };
            row.text(scratch);
        }
        (Value::Bytes(bytes), Some(ty)) => {
            let digits: String = bytes.iter().take(20).map(|byte| format!("{byte:02x}")).collect();
            return Err(format!("0x{digits} is no value of type {ty}"));
        }
        (Value::Expression(sql), _) => return Err(format!("cannot compute {}", shown(sql))),
    }
    Ok(())
}

/// The place of the year in a date such as `12/31/55`, if SQL Server reads it as 1955. PostgreSQL begins that century with
/// 70, not with 50.
fn last_century(text: &str) -> Option<usize> {
    let date = text.split(' ').next().filter(|date| date.len() <= "12/31/55".len())?;
    let (rest, year) = date.rsplit_once(['/', '-', '.'])?;
    let (month, _) = rest.split_once(['/', '-', '.'])?;
    (month.len() <= 2 && matches!(year.as_bytes(), [b'5'..=b'9', b'0'..=b'9'])).then_some(rest.len() + 1)
}

fn shown(text: &[u8]) -> String {
    let cut = if text.len() > 40 { "…" } else { "" };
    format!("\"{}\"{cut}", text[..text.len().min(40)].escape_ascii())
}

/// The value of an expression without columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Constant<'a> {
    Null,
    Number(Cow<'a, str>),
    Text(Cow<'a, str>),
    /// With the type to which they are cast, in lower case.
    Bytes(Vec<u8>, String),
}

impl<'a> Constant<'a> {
    /// Computes an expression.
    ///
    /// # Errors
    /// If it has other parts than literals, casts, `+` between texts, and characters by their codes.
    pub fn read(sql: &'a [u8]) -> Result<Constant<'a>, String> {
        let error = || format!("cannot compute {}", shown(sql));
        let (mut value, mut rest) = Constant::term(sql).ok_or_else(error)?;
        while let Some(next) = skip(rest).strip_prefix(b"+") {
            let (right, after) = Constant::term(next).ok_or_else(error)?;
            value = match (value, right) {
                (Constant::Text(left), Constant::Text(right)) => Constant::Text(left + right),
                (Constant::Null, _) | (_, Constant::Null) => Constant::Null,
                _ => return Err(error()),
            };
            rest = after;
        }
        if skip(rest).is_empty() { Ok(value) } else { Err(error()) }
    }

    /// Reads one part of a sum, and returns what follows it.
    fn term(sql: &'a [u8]) -> Option<(Constant<'a>, &'a [u8])> {
        let sql = skip(sql);
        let word = names::word(sql);
        let after = &sql[word.len()..];
        match sql.first()? {
            b'(' => {
                let (value, rest) = Constant::sum(&sql[1..])?;
                return Some((value, skip(rest).strip_prefix(b")")?));
            }
            b'\'' => return string(sql),
            b'N' | b'n' if word.len() == 1 && after.starts_with(b"'") => return string(after),
            b'0' if matches!(sql.get(1), Some(b'x' | b'X')) => {
                let digits = &sql[2..];
                let length = digits.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
                return Some((Constant::Bytes(hex(&digits[..length])?, String::new()), &digits[length..]));
            }
            b'-' if skip(&sql[1..]).starts_with(b"(") => {
                let (Constant::Number(number), rest) = Constant::term(&sql[1..])? else { return None };
                let number = match number.strip_prefix('-') {
                    Some(number) => number.to_owned(),
                    None => format!("-{number}"),
                };
                return Some((Constant::Number(number.into()), rest));
            }
            b'0'..=b'9' | b'.' | b'-' | b'+' | b'$' => return number(sql),
            _ => {}
        }
        if word.eq_ignore_ascii_case(b"NULL") {
            return Some((Constant::Null, after));
        }
        let inner = skip(after).strip_prefix(b"(")?;
        if word.eq_ignore_ascii_case(b"CAST") {
            let (value, rest) = Constant::sum(inner)?;
            let rest = skip(rest);
            let rest = rest.get(2..).filter(|_| names::word(rest).eq_ignore_ascii_case(b"AS"))?;
            let (ty, rest) = type_name(rest)?;
            return Some((value.cast(ty)?, skip(rest).strip_prefix(b")")?));
        }
        if word.eq_ignore_ascii_case(b"CONVERT") {
            // With a style, the text would be read in another way.
            let (ty, rest) = type_name(inner)?;
            let (value, rest) = Constant::sum(skip(rest).strip_prefix(b",")?)?;
            return Some((value.cast(ty)?, skip(rest).strip_prefix(b")")?));
        }
        if word.eq_ignore_ascii_case(b"CHAR") || word.eq_ignore_ascii_case(b"NCHAR") {
            let (Constant::Number(code), rest) = Constant::sum(inner)? else { return None };
            let code: u32 = code.parse().ok()?;
            // The codes of CHAR from 128 depend on the collation.
            let c = char::from_u32(code).filter(|c| c.is_ascii() || word.len() == 5)?;
            return Some((Constant::Text(c.to_string().into()), skip(rest).strip_prefix(b")")?));
        }
        None
    }

    /// Reads a sum of texts in parentheses.
    fn sum(sql: &'a [u8]) -> Option<(Constant<'a>, &'a [u8])> {
        let (mut value, mut rest) = Constant::term(sql)?;
        while let Some(next) = skip(rest).strip_prefix(b"+") {
            let (Constant::Text(right), after) = Constant::term(next)? else { return None };
            let Constant::Text(left) = value else { return None };
            (value, rest) = (Constant::Text(left + right), after);
        }
        Some((value, rest))
    }

    fn cast(self, ty: String) -> Option<Constant<'a>> {
        Some(match self {
            Constant::Bytes(bytes, _) => Constant::Bytes(bytes, ty),
            // The type of the column may not be known.
            Constant::Text(text) if matches!(&ty[..], "datetime2" | "datetimeoffset" | "time") => {
                Constant::Text(in_microseconds(&text).into_owned().into())
            }
            value => value,
        })
    }
}

fn skip(text: &[u8]) -> &[u8] {
    &text[names::space(text)..]
}

fn string(sql: &[u8]) -> Option<(Constant<'_>, &[u8])> {
    let length = names::quoted_len(sql)?;
    let text = std::str::from_utf8(&sql[1..length - 1]).ok()?;
    let text = if text.contains('\'') { Cow::Owned(text.replace("''", "'")) } else { Cow::Borrowed(text) };
    Some((Constant::Text(text), &sql[length..]))
}

fn number(sql: &[u8]) -> Option<(Constant<'_>, &[u8])> {
    let is_part = |at: usize| match sql[at] {
        b'0'..=b'9' | b'.' | b'e' | b'E' => true,
        b'-' | b'+' => at == 0 || matches!(sql[at - 1], b'e' | b'E'),
        b'$' => at <= 1,
        _ => false,
    };
    let length = (0..sql.len()).take_while(|at| is_part(*at)).count();
    let text = std::str::from_utf8(&sql[..length]).ok()?;
    // Money: $1.50
    let text = if text.contains('$') { Cow::Owned(text.replace('$', "")) } else { Cow::Borrowed(text) };
    insert::is_number(text.as_bytes()).then_some((Constant::Number(text), &sql[length..]))
}

fn hex(digits: &[u8]) -> Option<Vec<u8>> {
    let digits = std::str::from_utf8(digits).ok()?;
    let (first, pairs) = digits.split_at(digits.len() % 2);
    let pairs = (0..pairs.len()).step_by(2).map(|at| &pairs[at..at + 2]);
    let first = Some(first).filter(|first| !first.is_empty());
    first.into_iter().chain(pairs).map(|pair| u8::from_str_radix(pair, 16).ok()).collect()
}

/// The name of a type in lower case, without brackets and arguments.
fn type_name(sql: &[u8]) -> Option<(String, &[u8])> {
    let (name, mut rest) = names::name(sql, names::Quotes::BRACKETS)?;
    if let Some(arguments) = skip(rest).strip_prefix(b"(") {
        rest = &arguments[memchr::memchr(b')', arguments)? + 1..];
    }
    Some((name.to_ascii_lowercase(), rest))
}

/// Writes a date or time that is given by its bytes, as SQL Server stores it. `None` if it is something else.
fn moment(bytes: &[u8], ty: &str, out: &mut String) -> Option<()> {
    out.clear();
    let big = |bytes: &[u8]| bytes.iter().fold(0_i64, |number, byte| number << 8 | i64::from(*byte));
    let little = |bytes: &[u8]| bytes.iter().rev().fold(0_i64, |number, byte| number << 8 | i64::from(*byte));
    let (from_1900, from_1) = (Date::constant(1900, 1, 1), Date::constant(1, 1, 1));
    let mut day = |begin: Date, days: i64| {
        let date = begin.checked_add(Span::new().try_days(days).ok()?).ok()?;
        write!(out, "{date}").ok()
    };
    match (ty, bytes.len()) {
        // Days, and 300th parts of seconds.
        ("datetime", 8) => {
            day(from_1900, i64::from(big(&bytes[..4]) as i32))?;
            let ticks = big(&bytes[4..]);
            // SQL Server shows milliseconds.
            time(out, " ", (ticks * 10 + 1) / 3, 3)
        }
        ("smalldatetime", 4) => {
            day(from_1900, big(&bytes[..2]))?;
            time(out, " ", big(&bytes[2..]) * 60, 0)
        }
        ("date", 3 | 4) => day(from_1, little(bytes)),
        ("time", 4..=6) => time(out, "", little(&bytes[1..]), bytes[0].into()),
        ("datetime2", 7..=9) => {
            let (ticks, days) = bytes[1..].split_at(bytes.len() - 4);
            day(from_1, little(days))?;
            time(out, " ", little(ticks), bytes[0].into())
        }
        ("datetimeoffset", 9..=11) => {
            // The time is in UTC. The offset of the original follows.
            let (ticks, days) = bytes[1..bytes.len() - 2].split_at(bytes.len() - 6);
            day(from_1, little(days))?;
            time(out, " ", little(ticks), bytes[0].into())?;
            out.push('Z');
            Some(())
        }
        _ => None,
    }
}

/// Writes a time that is given in parts of a second: 10 to the power of `digits`.
fn time(out: &mut String, separator: &str, ticks: i64, digits: u32) -> Option<()> {
    let parts = 10_i64.checked_pow(digits).filter(|_| digits <= 7)?;
    let (seconds, part) = (ticks / parts, ticks % parts);
    if !(0..86_400).contains(&seconds) {
        return None;
    }
    let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    write!(out, "{separator}{hour:02}:{minute:02}:{second:02}").ok()?;
    if part > 0 {
        write!(out, ".{part:0width$}", width = digits as usize).ok()?;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(sql: &str, ty: &Type) -> Result<String, String> {
        let mut row = CopyRow::default();
        write(&mut row, Some(ty), Value::Expression(sql.as_bytes()), &mut String::new())?;
        Ok(String::from_utf8(row.as_bytes().to_vec()).unwrap())
    }

    #[test]
    fn gives_the_present_time() {
        for (sql, ty, expected) in [
            ("GETDATE()", Type::Timestamp, Some("2026-01-02 03:04:05")),
            ("(getdate ( ))", Type::Date, Some("2026-01-02")),
            ("SYSDATETIMEOFFSET()", Type::TimestampTz, Some("2026-01-02 03:04:05Z")),
            ("CURRENT_TIMESTAMP", Type::Time, Some("03:04:05")),
            ("(1)+(2)", Type::Integer, None),
            ("DATEADD(day, 1, GETDATE())", Type::Date, None),
        ] {
            let found = now_or_new(Value::Expression(sql.as_bytes()), Some(&ty), &Start::fixed(), 1);
            assert_eq!(found.as_deref(), expected, "{sql}");
        }
    }

    #[test]
    fn computes_constants() {
        for (sql, ty, expected) in [
            ("CAST(N'2026-01-01T00:00:00.000' AS DateTime)", Type::Timestamp, "2026-01-01T00:00:00.000"),
            ("CAST(0x0000A80D00BAF340 AS DateTime)", Type::Timestamp, "2017-10-15 11:20:39.893"),
            ("CAST(0x0000000000000000 AS DateTime)", Type::Timestamp, "1900-01-01 00:00:00"),
            ("CAST(0xFFFFFFFF018B81FF AS datetime)", Type::Timestamp, "1899-12-31 23:59:59.997"),
            ("CAST(0xA80D02D0 AS SmallDateTime)", Type::Timestamp, "2017-10-15 12:00:00"),
            ("CAST(0x5B950A00 AS Date)", Type::Date, "1900-01-01"),
            ("CAST(0x0700A8E76F4B AS Time)", Type::Time, "09:00:00"),
            ("CAST(0x0707BC1ACF683E490B AS DateTime2)", Type::Timestamp, "2026-01-31 12:30:15.123456"),
            ("CAST(0x00D7AF003E490B AS DateTime2)", Type::Timestamp, "2026-01-31 12:30:15"),
            (
                "CAST(0x0707BC1ACF683E490B3C00 AS DateTimeOffset)",
                Type::TimestampTz,
                "2026-01-31 12:30:15.123456Z",
            ),
            ("CAST(1.50 AS Decimal(10, 2))", Type::Numeric(Some((10, 2))), "1.50"),
            ("cast(1.00 as [numeric](5,2))", Type::Integer, "1"),
            ("(-5)", Type::Integer, "-5"),
            ("-(-(3))", Type::Integer, "3"),
            ("-$1.25", Type::Numeric(None), "-1.25"),
            ("N'it''s' + CHAR(10) + nchar(228)", Type::Text, "it's\\nä"),
            ("CAST(N'<a/>' AS Xml)", Type::Text, "<a/>"),
            ("CONVERT(bit, 1)", Type::Boolean, "t"),
            ("CAST(0x01FF AS VarBinary(max))", Type::Bytea, "\\\\x01ff"),
            ("CAST(NULL AS int)", Type::Integer, "\\N"),
        ] {
            assert_eq!(written(sql, &ty).as_deref(), Ok(expected), "{sql}");
        }
        for (sql, expected) in [
            ("getdate()", "cannot compute \"getdate()\""),
            (
                "CONVERT(datetime, '01.02.2026', 104)",
                "cannot compute \"CONVERT(datetime, \\'01.02.2026\\', 104)\"",
            ),
            ("0x0102", "0x0102 is no value of type text"),
        ] {
            assert_eq!(written(sql, &Type::Text).unwrap_err(), expected);
        }
    }
}
