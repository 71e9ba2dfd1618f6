//! `vector` and `halfvec`: 1 to 16,000 numbers.
//!
//! ```text
//!   text:    [1,2.5,-3]
//!   binary:  dimensions (2 bytes), 0 (2 bytes), the elements in IEEE 754; all big endian
//!   stored:  `builtin::keyed`. The key has the stored elements. The rest has the position of each -0 (2 bytes, big
//!            endian). In the key that element is 0, because both are equal.
//! ```

use super::element::{self, Element, Half, Single};
use super::{ELEMENTS_MAX, check_dimensions, check_unused, expect_dimensions, parse_modifier, type_name};
use crate::builtin::{Builtin, at_end, damaged, is_space, keyed, split_keyed, take, too_short};
use crate::error::Result;
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::{Datum, get};

/// The type of a value that is a `vector` or a `halfvec`.
pub fn type_of(value: &Datum) -> Builtin {
    if matches!(value, Datum::Packed(Builtin::Halfvec, _)) { Builtin::Halfvec } else { Builtin::Vector }
}

/// A value of one of the two types. It rounds the elements.
pub fn value(ty: Builtin, elements: &[f32]) -> Result<Datum> {
    let bytes = if ty == Builtin::Halfvec { pack::<Half>(elements) } else { pack::<Single>(elements) };
    Ok(ty.value(bytes?))
}

/// The elements of a value.
pub fn elements(value: &Datum) -> Result<Vec<f32>> {
    let bytes = get::packed(value)?;
    if type_of(value) == Builtin::Halfvec { unpack::<Half>(bytes) } else { unpack::<Single>(bytes) }
}

/// The same without a copy, for [`Element::load`]. All zeros are positive.
pub fn stored_elements(value: &Datum) -> Result<&[u8]> {
    Ok(split_keyed(get::packed(value)?)?.0)
}

fn pack<E: Element>(elements: &[f32]) -> Result<Vec<u8>> {
    check_dimensions(E::TYPE, elements.len())?;
    let mut key = Vec::with_capacity(elements.len() * E::BYTES);
    let mut negative_zeros: Vec<u8> = Vec::new();
    for (position, number) in (0u16..).zip(elements) {
        let mut number = element::checked(E::TYPE, *number)?;
        if number == 0.0 && number.is_sign_negative() {
            negative_zeros.extend(position.to_be_bytes());
            number = 0.0;
        }
        E::store(number, &mut key);
    }
    Ok(keyed(&key, &negative_zeros))
}

fn unpack<E: Element>(bytes: &[u8]) -> Result<Vec<f32>> {
    let (key, negative_zeros) = split_keyed(bytes)?;
    if !key.len().is_multiple_of(E::BYTES) {
        return Err(damaged());
    }
    let mut elements: Vec<f32> = key.chunks_exact(E::BYTES).map(E::load).collect();
    for position in negative_zeros.as_chunks::<2>().0 {
        *elements.get_mut(usize::from(u16::from_be_bytes(*position))).ok_or_else(damaged)? = -0.0;
    }
    Ok(elements)
}

pub(super) fn input<E: Element>(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    let malformed = || invalid_syntax(type_name(E::TYPE), text);
    let rest = text.trim_matches(is_space).strip_prefix('[');
    let rest = rest.ok_or_else(|| malformed().detail("Vector contents must start with \"[\"."))?;
    let (list, behind) = rest.split_once(']').ok_or_else(malformed)?;
    let mut elements = Vec::new();
    if !list.chars().all(is_space) {
        for written in list.split(',').take(ELEMENTS_MAX + 1) {
            elements.push(element::parse(E::TYPE, written, text)?);
        }
    }
    if !behind.is_empty() {
        return Err(malformed().detail("Junk after closing right brace."));
    }
    pack::<E>(&elements)
}

pub(super) fn output<E: Element>(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    out.push(b'[');
    for (position, number) in unpack::<E>(bytes)?.into_iter().enumerate() {
        if position > 0 {
            out.push(b',');
        }
        element::write(number, out);
    }
    out.push(b']');
    Ok(())
}

pub(super) fn receive<E: Element>(mut input: &[u8]) -> Result<Vec<u8>> {
    let count = usize::try_from(i16::from_be_bytes(take(&mut input)?)).unwrap_or(0);
    check_dimensions(E::TYPE, count)?;
    check_unused(i32::from(i16::from_be_bytes(take(&mut input)?)))?;
    let (list, rest) = input.split_at_checked(count * E::BYTES).ok_or_else(too_short)?;
    at_end(rest)?;
    let elements: Vec<f32> = list.chunks_exact(E::BYTES).map(E::read_bits).map(E::from_bits).collect();
    pack::<E>(&elements)
}

pub(super) fn send<E: Element>(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    let elements = unpack::<E>(bytes)?;
    out.extend((elements.len() as u16).to_be_bytes());
    out.extend(0u16.to_be_bytes());
    for number in elements {
        out.extend_from_slice(&E::to_bits(number).to_be_bytes()[..E::BYTES]);
    }
    Ok(())
}

pub(super) fn modifier<E: Element>(numbers: &[i32]) -> Result<i32> {
    parse_modifier(E::TYPE, numbers)
}

pub(super) fn apply_modifier<E: Element>(bytes: &[u8], dimensions: i32, _: bool) -> Result<Vec<u8>> {
    expect_dimensions(dimensions as usize, split_keyed(bytes)?.0.len() / E::BYTES)?;
    Ok(bytes.to_vec())
}
