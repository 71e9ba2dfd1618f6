//! [`Element`]: a number in a vector, as a float of 32 or 16 bits.
//!
//! A stored element is big endian. A positive one has its sign bit set, and a negative one has all bits inverted. So
//! the bytes sort as the numbers do.

use super::{bad_data, type_name};
use crate::builtin::{Builtin, is_space};
use crate::error::{Error, Result, sqlstate};
use crate::text::invalid_syntax;

const SIGN: u32 = 1 << 31;

/// The precision of the elements of a type. Its bits are the highest ones of a `u32`.
pub trait Element {
    /// The dense type that has such elements.
    const TYPE: Builtin;
    /// The size of one element.
    const BYTES: usize;

    /// The IEEE 754 bits of the nearest number with this precision, which may be infinite.
    fn to_bits(number: f32) -> u32;

    /// The number with these IEEE 754 bits. It ignores the bits that the precision lacks.
    fn from_bits(bits: u32) -> f32;

    /// The first [`Element::BYTES`] bytes as bits.
    fn read_bits(bytes: &[u8]) -> u32;

    /// The stored element with which `bytes` begins.
    #[inline(always)]
    fn load(bytes: &[u8]) -> f32 {
        let stored = Self::read_bits(bytes);
        Self::from_bits(stored ^ (sign_mask(!stored) | SIGN))
    }

    /// Appends a number as a stored element.
    fn store(number: f32, out: &mut Vec<u8>) {
        let bits = Self::to_bits(number);
        out.extend_from_slice(&(bits ^ (sign_mask(bits) | SIGN)).to_be_bytes()[..Self::BYTES]);
    }
}

/// All ones if the highest bit is set, and otherwise 0.
#[inline(always)]
fn sign_mask(bits: u32) -> u32 {
    ((bits as i32) >> 31) as u32
}

/// The elements of `vector` and `sparsevec`.
pub struct Single;

impl Element for Single {
    const TYPE: Builtin = Builtin::Vector;
    const BYTES: usize = 4;

    fn to_bits(number: f32) -> u32 {
        number.to_bits()
    }

    #[inline(always)]
    fn from_bits(bits: u32) -> f32 {
        f32::from_bits(bits)
    }

    #[inline(always)]
    fn read_bits(bytes: &[u8]) -> u32 {
        bytes.first_chunk::<4>().map_or(0, |bytes| u32::from_be_bytes(*bytes))
    }
}

/// The elements of `halfvec`: a sign, 5 bits of exponent and 10 bits of fraction.
pub struct Half;

impl Half {
    /// The difference of the biases of both exponents, at its place in an `f32`.
    const BIAS: u32 = (127 - 15) << 23;
    /// The bits of the least normal number. Those below it count steps of 2<sup>-24</sup>.
    const NORMAL_MIN: u32 = 0x400;
    const STEP: f32 = 1.0 / (1u32 << 24) as f32;
    const INFINITY: u32 = 0x7c00;
}

impl Element for Half {
    const TYPE: Builtin = Builtin::Halfvec;
    const BYTES: usize = 2;

    fn to_bits(number: f32) -> u32 {
        let steps = number.abs() / Half::STEP;
        let magnitude = if steps < Half::NORMAL_MIN as f32 {
            steps.round_ties_even() as u32
        } else {
            // 13 bits are dropped, with ties to even. A carry raises the exponent.
            let bits = number.abs().to_bits() - Half::BIAS;
            ((bits + 0xfff + ((bits >> 13) & 1)) >> 13).min(Half::INFINITY)
        };
        (number.to_bits() & SIGN) | (magnitude << 16)
    }

    #[inline(always)]
    fn from_bits(bits: u32) -> f32 {
        let magnitude = (bits & !SIGN) >> 16;
        let subnormal = (magnitude as i32 as f32 * Half::STEP).to_bits();
        let bias = if magnitude < Half::INFINITY { Half::BIAS } else { 2 * Half::BIAS };
        let wide = if magnitude < Half::NORMAL_MIN { subnormal } else { (magnitude << 13) + bias };
        f32::from_bits((bits & SIGN) | wide)
    }

    #[inline(always)]
    fn read_bits(bytes: &[u8]) -> u32 {
        bytes.first_chunk::<2>().map_or(0, |bytes| u32::from(u16::from_be_bytes(*bytes)) << 16)
    }
}

/// The nearest element of a type, or an infinity.
pub fn round(ty: Builtin, number: f32) -> f32 {
    if ty == Builtin::Halfvec { Half::from_bits(Half::to_bits(number)) } else { number }
}

/// The nearest element of a type. It is an error if there is none.
pub(super) fn checked(ty: Builtin, number: f32) -> Result<f32> {
    if !number.is_finite() {
        let what = if number.is_nan() { "NaN" } else { "infinite value" };
        return Err(bad_data(format!("{what} not allowed in {}", type_name(ty))));
    }
    let rounded = round(ty, number);
    if rounded.is_infinite() {
        let mut written = Vec::new();
        write(number, &mut written);
        return Err(out_of_range(ty, &String::from_utf8_lossy(&written)));
    }
    Ok(rounded)
}

/// Reads an element. `literal` is the text of the whole vector.
pub(super) fn parse(ty: Builtin, written: &str, literal: &str) -> Result<f32> {
    let written = written.trim_matches(is_space);
    let number: f32 = written.parse().map_err(|_| invalid_syntax(type_name(ty), literal))?;
    let overflows = round(ty, number).is_infinite() && written.contains(|c: char| c.is_ascii_digit());
    // A sparse vector would lose the element.
    let underflows = ty == Builtin::Sparsevec && number == 0.0 && crate::text::parse_f32(written).is_err();
    if overflows || underflows { Err(out_of_range(ty, written)) } else { checked(ty, number) }
}

/// Appends the shortest text that reads back exactly, whatever `extra_float_digits` says.
pub(super) fn write(number: f32, out: &mut Vec<u8>) {
    crate::text::write_f32(number, 1, out);
}

fn out_of_range(ty: Builtin, written: &str) -> Error {
    let message = format!("\"{written}\" is out of range for type {}", type_name(ty));
    Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_half_keeps_its_bits_and_ties_round_to_even() {
        for magnitude in 0..Half::INFINITY - 1 {
            let (low, high) = (Half::from_bits(magnitude << 16), Half::from_bits((magnitude + 1) << 16));
            assert!(low < high);
            assert_eq!(Half::to_bits(-low), SIGN | (magnitude << 16));
            assert_eq!(Half::to_bits(low.midpoint(high)) >> 16, magnitude.next_multiple_of(2));
        }
        assert_eq!(round(Builtin::Halfvec, 65_519.0), 65_504.0);
        assert_eq!(round(Builtin::Halfvec, 65_520.0), f32::INFINITY);
    }
}
