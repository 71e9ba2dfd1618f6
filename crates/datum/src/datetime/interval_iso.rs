//! Reads intervals in the forms of ISO 8601: with units (`P1Y2M3DT4H5M6.7S`), with separators (`P0001-02-03T04:05:06`),
//! and as runs of digits (`P00010203T040506`). The date and the time may have different forms.

use super::interval::Interval;
use super::interval_text::{Parsed, Sum, Unit, decimal};
use super::parse::ParseError;
use crate::semantics::is_legacy;

/// How the part before or after the `T` is written.
struct Part {
    /// The letter after the number of each unit.
    letters: &'static [(char, Unit)],
    /// The units of the forms without letters.
    units: [Unit; 3],
    separator: char,
    /// The length of the run of digits.
    digits: usize,
}

const DATE: Part = Part {
    letters: &[('Y', Unit::Year), ('M', Unit::Month), ('W', Unit::Week), ('D', Unit::Day)],
    units: [Unit::Year, Unit::Month, Unit::Day],
    separator: '-',
    digits: 8,
};

const TIME: Part = Part {
    letters: &[('H', Unit::Hour), ('M', Unit::Minute), ('S', Unit::Second)],
    units: [Unit::Hour, Unit::Minute, Unit::Second],
    separator: ':',
    digits: 6,
};

pub(super) fn decode_iso(text: &str) -> Parsed<Interval> {
    let text = text.strip_prefix('P').filter(|rest| !rest.is_empty()).ok_or(ParseError::Format)?;
    let mut sum = Sum::default();
    for (at, part) in text.split('T').enumerate().filter(|(_, part)| !part.is_empty()) {
        let form = if at == 0 { &DATE } else { &TIME };
        if part.ends_with(|c: char| c.is_ascii_alphabetic()) {
            form.with_letters(part, &mut sum)?;
        } else {
            form.without_letters(part, &mut sum)?;
        }
    }
    sum.finish(false)
}

impl Part {
    fn with_letters(&self, mut text: &str, sum: &mut Sum) -> Parsed<()> {
        while !text.is_empty() {
            let (value, fraction) = number(&mut text)?;
            let unit = self.letters.iter().find(|(letter, _)| text.starts_with(*letter));
            sum.add(value, fraction, unit.ok_or(ParseError::Format)?.1)?;
            text = &text[1..];
        }
        Ok(())
    }

    fn without_letters(&self, mut text: &str, sum: &mut Sum) -> Parsed<()> {
        let digits = text.trim_start_matches('-').bytes().take_while(u8::is_ascii_digit).count();
        let (mut value, mut fraction) = number(&mut text)?;
        if text.is_empty() && digits == self.digits {
            sum.add(value / 10_000, 0.0, self.units[0])?;
            sum.add(value / 100 % 100, 0.0, self.units[1])?;
            return sum.add(value % 100, fraction, self.units[2]);
        }
        for unit in self.units {
            sum.add(value, fraction, unit)?;
            if text.is_empty() {
                return Ok(());
            }
            text = text.strip_prefix(self.separator).ok_or(ParseError::Format)?;
            (value, fraction) = number(&mut text)?;
        }
        Err(ParseError::Format)
    }
}

/// Takes a number from the front of the text: its integer and its fraction.
fn number(text: &mut &str) -> Parsed<(i64, f64)> {
    let length = |text: &str| {
        let sign = usize::from(text.starts_with(['+', '-']));
        sign + text[sign..].bytes().take_while(|b| b.is_ascii_digit() || *b == b'.').count()
    };
    let (mantissa, rest) = text.split_at(length(text));
    if !mantissa.contains(|c: char| c.is_ascii_digit()) {
        return Err(ParseError::Format);
    }
    let exponent = rest.strip_prefix(['e', 'E']).map_or(0, |exponent| 1 + length(exponent));
    if exponent == 0 && is_legacy() {
        *text = rest;
        return decimal(mantissa.trim_start_matches(['+', '-']), mantissa.starts_with('-'));
    }
    // PostgreSQL reads a float here. Its fraction is inexact, so `P2.3M` has 8 days and 24 hours.
    let (whole, rest) = text.split_at(mantissa.len() + exponent);
    *text = rest;
    match whole.parse::<f64>().map_err(|_| ParseError::Format)? {
        value if value.abs() <= 1e15 => Ok((value.trunc() as i64, value.fract())),
        _ => Err(ParseError::Overflow),
    }
}
