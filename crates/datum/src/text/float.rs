//! Text formats of real and double precision.

use std::fmt::LowerExp;
use std::io::Write;
use std::str::FromStr;

use num_traits::Float;

use super::invalid_syntax;
use super::scalar::trim;
use crate::error::{Error, Result, sqlstate};
use crate::semantics::is_legacy;

fn out_of_range(text: &str, name: &str) -> Error {
    Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, format!("\"{text}\" is out of range for type {name}"))
}

fn has_nonzero_digit(text: &str) -> bool {
    text.bytes().take_while(|b| !matches!(b, b'e' | b'E')).any(|b| matches!(b, b'1'..=b'9'))
}

/// double precision. 22003 for what overflows, or is not 0 and becomes 0.
pub fn parse_f64(text: &str) -> Result<f64> {
    let trimmed = trim(text);
    let value: f64 = trimmed.parse().map_err(|_| invalid_syntax("double precision", text))?;
    let digits = trimmed.bytes().any(|b| b.is_ascii_digit());
    if (value.is_infinite() && digits) || (value == 0.0 && has_nonzero_digit(trimmed)) {
        return Err(out_of_range(trimmed, "double precision"));
    }
    Ok(value)
}

/// real. 22003 for what overflows, or is not 0 and becomes 0.
pub fn parse_f32(text: &str) -> Result<f32> {
    let trimmed = trim(text);
    let value: f32 = trimmed.parse().map_err(|_| invalid_syntax("real", text))?;
    let digits = trimmed.bytes().any(|b| b.is_ascii_digit());
    if (value.is_infinite() && digits) || (value == 0.0 && has_nonzero_digit(trimmed)) {
        return Err(out_of_range(trimmed, "real"));
    }
    Ok(value)
}

/// Appends double precision: the shortest form that reads back exactly, or, with `extra_digits` of 0 and below,
/// 15 + extra digits.
pub fn write_f64(value: f64, extra_digits: i32, out: &mut Vec<u8>) {
    if write_special(value, out) {
        return;
    }
    if extra_digits > 0 {
        layout(shortest(value, f64::MANTISSA_DIGITS).text(), 15, out);
    } else {
        let mut buffer = Buffer::default();
        let digits = (15 + extra_digits).max(1) as usize;
        let _ = write!(buffer, "{value:.*e}", digits - 1);
        layout_general(buffer.text(), digits, out);
    }
}

/// Appends real: the shortest form that reads back exactly, or, with `extra_digits` of 0 and below, 6 + extra
/// digits.
pub fn write_f32(value: f32, extra_digits: i32, out: &mut Vec<u8>) {
    if write_special(f64::from(value), out) {
        return;
    }
    if extra_digits > 0 {
        layout(shortest(value, f32::MANTISSA_DIGITS).text(), 6, out);
    } else {
        let mut buffer = Buffer::default();
        let digits = (6 + extra_digits).max(1) as usize;
        let _ = write!(buffer, "{:.*e}", digits - 1, f64::from(value));
        layout_general(buffer.text(), digits, out);
    }
}

fn write_special(value: f64, out: &mut Vec<u8>) -> bool {
    let text: &[u8] = if value.is_nan() {
        b"NaN"
    } else if value == f64::INFINITY {
        b"Infinity"
    } else if value == f64::NEG_INFINITY {
        b"-Infinity"
    } else if value == 0.0 {
        if value.is_sign_negative() { b"-0" } else { b"0" }
    } else {
        return false;
    };
    out.extend_from_slice(text);
    true
}

/// The shortest form of a finite value other than 0, whose type has a mantissa of `bits` bits. PostgreSQL's differs from
/// Rust's in two cases:
///
/// - Of two forms that are equally near it takes the even one: `1952591681843381.2` for `….25`.
/// - It takes more digits where the form lies halfway between two floats: `9.999999999999999e22` for `1e23`.
fn shortest<F: Float + LowerExp + FromStr>(value: F, bits: u32) -> Buffer {
    let mut buffer = Buffer::default();
    let _ = write!(buffer, "{value:e}");
    let (mantissa, exponent, _) = value.integer_decode();
    let lowest_bit = i32::from(exponent) + mantissa.trailing_zeros().cast_signed();
    // Only a float whose neighbours are 2 or more away can have a form that lies halfway.
    if exponent <= 0 && !may_be_tie(-lowest_bit, -i32::from(exponent)) {
        return buffer;
    }
    let Some(form) = Decimal::of(buffer.text()) else { return buffer };
    let decimals = form.digits.checked_ilog10().unwrap_or(0) as usize;
    let tried = if form.is_halfway(bits) {
        decimals + 1..17
    } else if lowest_bit == form.exponent - 1 {
        // The exact value has one more digit, and that is a 5.
        decimals..decimals + 1
    } else {
        return buffer;
    };
    let is_legacy_case = || bits == f64::MANTISSA_DIGITS && form.is_halfway(bits) && form.is_below_2_127();
    if is_legacy() && !is_legacy_case() {
        return buffer;
    }
    // With a precision, Rust rounds a tie to the even digit.
    let rounded = tried.map(|decimals| {
        let mut rounded = Buffer::default();
        let _ = write!(rounded, "{value:.decimals$e}");
        rounded
    });
    let mut exact = rounded.filter(|rounded| rounded.text().parse::<F>().is_ok_and(|read| read == value));
    exact.find(|exact| Decimal::of(exact.text()).is_some_and(|form| !form.is_halfway(bits))).unwrap_or(buffer)
}

/// Whether a value with so many binary `places`, and as many decimal ones, can lie between two shortest forms. The
/// floats around it are 2^-`precision` apart. One decimal place less must read back, and two less must not always do so.
/// A decimal place takes between 3 and 4 bits, so this leaves very few values to check.
fn may_be_tie(places: i32, precision: i32) -> bool {
    (3 * (places - 2) - 1..=4 * (places - 1)).contains(&precision)
}

/// The size of a number: `digits` × 10^`exponent`.
#[derive(Clone, Copy)]
struct Decimal {
    digits: u64,
    exponent: i32,
}

impl Decimal {
    /// Reads Rust's `d.ddde±x` with up to 17 digits.
    fn of(text: &str) -> Option<Decimal> {
        let (figures, exponent) = split(text)?;
        let mut decimal = Decimal { digits: 0, exponent: exponent + 1 };
        for digit in figures.bytes().filter(u8::is_ascii_digit) {
            decimal.digits = decimal.digits * 10 + u64::from(digit - b'0');
            decimal.exponent -= 1;
        }
        Some(decimal)
    }

    /// Whether it is an integer that needs exactly one bit more than a mantissa has. A fraction between two floats is
    /// longer than both, so it is never a shortest form.
    fn is_halfway(self, bits: u32) -> bool {
        let odd = self.digits.unbounded_shr(self.digits.trailing_zeros());
        let fives = u32::try_from(self.exponent).ok().and_then(|exponent| 5u64.checked_pow(exponent));
        fives.and_then(|fives| fives.checked_mul(odd)).and_then(u64::checked_ilog2) == Some(bits)
    }

    /// Releases up to 0.5.0 lengthened only doubles of this size.
    fn is_below_2_127(self) -> bool {
        let scale = u32::try_from(self.exponent).ok().and_then(|exponent| 10i128.checked_pow(exponent));
        scale.and_then(|scale| scale.checked_mul(i128::from(self.digits))).is_some()
    }
}

fn split(text: &str) -> Option<(&str, i32)> {
    let (digits, exponent) = text.split_once('e')?;
    Some((digits, exponent.parse().ok()?))
}

/// Rust's `d.ddde±x` as PostgreSQL lays it out: with an exponent below 1e-4 and from 10^`limit` on.
fn layout(text: &str, limit: i32, out: &mut Vec<u8>) {
    let Some((mut digits, exponent)) = split(text) else { return };
    if let Some(rest) = digits.strip_prefix('-') {
        out.push(b'-');
        digits = rest;
    }
    let bytes = digits.as_bytes();
    let (first, fraction) = (bytes[0], bytes.get(2..).unwrap_or_default());
    if exponent < -4 || exponent >= limit {
        out.extend_from_slice(bytes);
        let _ = write!(out, "e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs());
    } else if exponent < 0 {
        out.extend_from_slice(b"0.");
        out.resize(out.len() + (-exponent - 1) as usize, b'0');
        out.push(first);
        out.extend_from_slice(fraction);
    } else {
        out.push(first);
        let whole = exponent as usize;
        if fraction.len() <= whole {
            out.extend_from_slice(fraction);
            out.resize(out.len() + whole - fraction.len(), b'0');
        } else {
            out.extend_from_slice(&fraction[..whole]);
            out.push(b'.');
            out.extend_from_slice(&fraction[whole..]);
        }
    }
}

/// As C's %g does: without zeros at the end.
fn layout_general(text: &str, digits: usize, out: &mut Vec<u8>) {
    let Some((figures, exponent)) = text.split_once('e') else { return };
    let figures =
        if figures.contains('.') { figures.trim_end_matches('0').trim_end_matches('.') } else { figures };
    let mut buffer = Buffer::default();
    let _ = write!(buffer, "{figures}e{exponent}");
    layout(buffer.text(), digits as i32, out);
}

/// Room for any float in scientific form.
#[derive(Default)]
struct Buffer {
    bytes: [u8; 32],
    len: usize,
}

impl Buffer {
    fn text(&self) -> &str {
        std::str::from_utf8(&self.bytes[..self.len]).unwrap_or_default()
    }
}

impl Write for Buffer {
    fn write(&mut self, text: &[u8]) -> std::io::Result<usize> {
        let n = text.len().min(self.bytes.len() - self.len);
        self.bytes[self.len..self.len + n].copy_from_slice(&text[..n]);
        self.len += n;
        Ok(n)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
