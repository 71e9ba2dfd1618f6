//! Reads dates, times and timestamps: `31.12.2026`, `12/31/2026 1:05 PM`, `31 Dec 2026`, `2026-12-31T10:00:00Z`.

use crate::csv::month;

/// The order of day, month and year in dates that do not begin with a year of four digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum DateOrder {
    /// Day, month, year.
    Dmy,
    /// Month, day, year.
    Mdy,
    /// Year, month, day.
    Ymd,
}

/// What a text contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    Date,
    Timestamp,
    TimestampTz,
}

/// Reads a date or a timestamp. Writes it to `out` as ISO 8601.
///
/// A date with points has the day first, because no country writes it otherwise. So `order` matters only for `/` and `-`.
pub fn parse(text: &str, order: DateOrder, out: &mut String) -> Option<Moment> {
    out.clear();
    let bytes = text.as_bytes();
    if bytes.len() < 6 {
        return None;
    }
    let (year, month, day, rest) = match named_month(text) {
        Some(found) => found,
        None => numeric(text, order)?,
    };
    let date = jiff::civil::Date::new(year, i8::try_from(month).ok()?, i8::try_from(day).ok()?).ok()?;
    if date.year() < 1 {
        return None;
    }
    push(out, "", year.unsigned_abs(), 4);
    push(out, "-", month, 2);
    push(out, "-", day, 2);
    if rest.is_empty() {
        return Some(Moment::Date);
    }
    let rest = rest.strip_prefix(['T', 't']).unwrap_or_else(|| rest.trim_start_matches([',', ' ']));
    out.push(' ');
    let rest = clock(rest, out)?.trim_start();
    if out.get(11..13) == Some("24") {
        // The end of the day is the beginning of the next one.
        let next = date.tomorrow().ok()?;
        out.clear();
        out.push_str(&format!("{next} 00:00:00"));
    }
    if rest.is_empty() {
        return Some(Moment::Timestamp);
    }
    zone(rest, out)?;
    Some(Moment::TimestampTz)
}

/// Whether a date such as `26-03-14` or `26/03/14` is valid with the year first. `out` is for temporary text.
pub fn may_begin_with_year(text: &str, out: &mut String) -> bool {
    matches!(text.as_bytes(), [_, _, b'-' | b'/', b'0'..=b'9', ..])
        && parse(text, DateOrder::Ymd, out).is_some()
}

/// Reads a time of the day. Writes it to `out` as ISO 8601.
pub fn time(text: &str, out: &mut String) -> Option<()> {
    out.clear();
    clock(text, out)?.is_empty().then_some(())
}

/// Year, month and day, and the text after them.
fn numeric(text: &str, order: DateOrder) -> Option<(i16, u16, u16, &str)> {
    let (first, first_digits, rest) = number(text)?;
    let separator = *rest.as_bytes().first().filter(|byte| matches!(byte, b'-' | b'/' | b'.'))?;
    let (second, second_digits, rest) = number(&rest[1..])?;
    if rest.as_bytes().first() != Some(&separator) {
        return None;
    }
    let (third, third_digits, rest) = number(&rest[1..])?;
    if second_digits > 2 {
        return None;
    }
    if first_digits == 4 && third_digits <= 2 {
        return Some((first.cast_signed(), second, third, rest));
    }
    if first_digits > 2 || !matches!(third_digits, 2 | 4) {
        return None;
    }
    let has_points = separator == b'.' && (third_digits == 4 || order != DateOrder::Ymd);
    let (year, month, day) = match order {
        _ if has_points => (third, second, first),
        DateOrder::Dmy => (third, second, first),
        DateOrder::Mdy => (third, first, second),
        DateOrder::Ymd if third_digits == 2 => (first, second, third),
        DateOrder::Ymd => return None,
    };
    if third_digits == 4 {
        return Some((year.cast_signed(), month, day, rest));
    }
    // `1.2.10` is rather a version or a section.
    if first_digits != 2 || second_digits != 2 {
        return None;
    }
    Some((century(year), month, day, rest))
}

/// `31 Dec 2026`, `31-Dez-26`, `Dec 31, 2026`, `31 de diciembre de 2026`.
fn named_month(text: &str) -> Option<(i16, u16, u16, &str)> {
    // `31. März 2026`
    if !text.as_bytes().iter().take(5).any(u8::is_ascii_alphabetic) {
        return None;
    }
    let skip = |text: &'_ str| -> usize {
        let rest = text.trim_start_matches([' ', '-', ',', '.', '/']);
        text.len() - rest.strip_prefix("de ").filter(|_| text.starts_with(' ')).unwrap_or(rest).len()
    };
    let (day, month, rest) = if text.starts_with(|c: char| c.is_ascii_digit()) {
        let (day, _, rest) = number(text)?;
        let (month, rest) = month::read(&rest[skip(rest)..])?;
        (day, month, rest)
    } else {
        let (month, rest) = month::read(text)?;
        let (day, _, rest) = number(&rest[skip(rest)..])?;
        (day, month, rest)
    };
    if skip(rest) == 0 {
        return None;
    }
    let (year, digits, rest) = number(&rest[skip(rest)..])?;
    match digits {
        4 => Some((year.cast_signed(), month, day, rest)),
        2 => Some((century(year), month, day, rest)),
        _ => None,
    }
}

/// The year of two digits, as PostgreSQL reads it.
fn century(year: u16) -> i16 {
    year.cast_signed() + if year < 70 { 2000 } else { 1900 }
}

/// Up to four digits: their value, their number, and the text after them.
fn number(text: &str) -> Option<(u16, usize, &str)> {
    let mut value = 0;
    let mut count = 0;
    for byte in text.bytes().take_while(u8::is_ascii_digit) {
        count += 1;
        if count > 4 {
            return None;
        }
        value = value * 10 + u16::from(byte - b'0');
    }
    (count > 0).then(|| (value, count, &text[count..]))
}

/// `10:00`, `10:00:30,5`, `1:05 PM`. Returns the text after it.
fn clock<'a>(text: &'a str, out: &mut String) -> Option<&'a str> {
    let (mut hour, hour_digits, rest) = number(text)?;
    let (minute, minute_digits, mut rest) = number(rest.strip_prefix(':')?)?;
    if hour_digits > 2 || minute_digits != 2 || minute > 59 {
        return None;
    }
    let (mut second, mut fraction) = (0, "");
    if let Some(after) = rest.strip_prefix(':') {
        let digits;
        (second, digits, rest) = number(after)?;
        if digits != 2 || second > 59 {
            return None;
        }
        if let Some(after) = rest.strip_prefix(['.', ',']) {
            let count = after.bytes().take_while(u8::is_ascii_digit).count();
            if count == 0 {
                return None;
            }
            (fraction, rest) = after.split_at(count);
        }
    }
    let half = rest.trim_start();
    if let Some(name) =
        half.get(..2).filter(|name| name.eq_ignore_ascii_case("am") || name.eq_ignore_ascii_case("pm"))
    {
        if !(1..=12).contains(&hour) {
            return None;
        }
        hour = hour % 12 + if name.eq_ignore_ascii_case("pm") { 12 } else { 0 };
        rest = &half[2..];
    }
    // `24:00` is the end of the day.
    if hour > 23 && (hour, minute, second, fraction.trim_matches('0')) != (24, 0, 0, "") {
        return None;
    }
    push(out, "", hour, 2);
    push(out, ":", minute, 2);
    push(out, ":", second, 2);
    if !fraction.is_empty() {
        out.push('.');
        // The server would round the rest: 23:59:59.9999999 to the next day.
        out.push_str(&fraction[..fraction.len().min(6)]);
    }
    Some(rest)
}

/// `Z`, `UTC`, `+01`, `+0100`, `+01:00`
fn zone(text: &str, out: &mut String) -> Option<()> {
    if matches!(text, "Z" | "z" | "UTC" | "GMT") {
        out.push_str("+00");
        return Some(());
    }
    let (first, digits, rest) = number(text.strip_prefix(['+', '-'])?)?;
    let (hour, minute, rest) = match (digits, rest.strip_prefix(':')) {
        (2, None) => (first, 0, rest),
        (4, None) => (first / 100, first % 100, rest),
        (2, Some(minutes)) => {
            let (minute, digits, rest) = number(minutes)?;
            (first, if digits == 2 { minute } else { 60 }, rest)
        }
        _ => return None,
    };
    push(out, &text[..1], hour, 2);
    push(out, ":", minute, 2);
    (rest.is_empty() && hour <= 15 && minute < 60).then_some(())
}

/// Adds a separator, and a number with this many digits.
fn push(out: &mut String, separator: &str, value: u16, digits: u32) {
    out.push_str(separator);
    for at in (0..digits).rev() {
        let digit = value / 10_u16.pow(at) % 10;
        out.push(char::from_digit(digit.into(), 10).unwrap_or('0'));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_dates() {
        let cases = [
            ("2026-12-31", "2026-12-31", "2026-12-31"),
            ("2026/1/2", "2026-01-02", "2026-01-02"),
            ("31.12.2026", "2026-12-31", "2026-12-31"),
            ("1.2.2026", "2026-02-01", "2026-02-01"),
            ("12/31/2026", "-", "2026-12-31"),
            ("03/04/2026", "2026-04-03", "2026-03-04"),
            ("03-04-26", "2026-04-03", "2026-03-04"),
            ("31.12.99", "1999-12-31", "1999-12-31"),
            ("1.2.10", "-", "-"),
            ("29.02.2025", "-", "-"),
            ("31 Dec 2026", "2026-12-31", "2026-12-31"),
            ("31-DEC-26", "2026-12-31", "2026-12-31"),
            ("December 31, 2026", "2026-12-31", "2026-12-31"),
            ("31 Decay 2026", "-", "-"),
            ("24-Dez-2026", "2026-12-24", "2026-12-24"),
            ("24. März 2026", "2026-03-24", "2026-03-24"),
            ("1 août 2026 10:00", "2026-08-01 10:00:00", "2026-08-01 10:00:00"),
            ("24 déc. 2026", "2026-12-24", "2026-12-24"),
            ("24 de diciembre de 2026", "2026-12-24", "2026-12-24"),
            ("24-set-26", "2026-09-24", "2026-09-24"),
            ("24 mei 2026", "2026-05-24", "2026-05-24"),
            ("2026-12-31 24:00", "2027-01-01 00:00:00", "2027-01-01 00:00:00"),
            ("2026-12-31 24:00:00Z", "2027-01-01 00:00:00+00", "2027-01-01 00:00:00+00"),
            ("2026-12-31 24:01", "-", "-"),
            ("2026-12-31T10:00:00Z", "2026-12-31 10:00:00+00", "2026-12-31 10:00:00+00"),
            ("2026-12-31 10:00:00.5+01:00", "2026-12-31 10:00:00.5+01:00", "2026-12-31 10:00:00.5+01:00"),
            ("2026-12-31 10:00 -0530", "2026-12-31 10:00:00-05:30", "2026-12-31 10:00:00-05:30"),
            ("12/31/2026 1:05 PM", "-", "2026-12-31 13:05:00"),
            ("31.12.2026, 10:00", "2026-12-31 10:00:00", "2026-12-31 10:00:00"),
            ("31.12.2026 25:00", "-", "-"),
            ("2026-12-31x", "-", "-"),
            ("192.168.10.20", "-", "-"),
            ("123456789", "-", "-"),
            ("äöüäöü", "-", "-"),
        ];
        let mut out = String::new();
        let mut read = |text: &str, order| match parse(text, order, &mut out) {
            Some(_) => out.clone(),
            None => "-".to_owned(),
        };
        for (text, dmy, mdy) in cases {
            let found = (read(text, DateOrder::Dmy), read(text, DateOrder::Mdy));
            assert_eq!((&found.0[..], &found.1[..]), (dmy, mdy), "{text}");
        }
        assert_eq!(read("26/12/31", DateOrder::Ymd), "2026-12-31");
    }

    #[test]
    fn reads_times() {
        let mut out = String::new();
        for (text, expected) in [
            ("8:05", Some("08:05:00")),
            ("12:00 am", Some("00:00:00")),
            ("10:00:30,25", Some("10:00:30.25")),
            ("36:15", None),
            ("24:00", Some("24:00:00")),
            ("24:00:01", None),
            ("3:1", None),
        ] {
            assert_eq!(time(text, &mut out).map(|()| &out[..]), expected, "{text}");
        }
    }
}
