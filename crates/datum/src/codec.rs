//! A compact encoding of values, quick to read and to skip. The bytes do not sort like the values. It is used for row
//! values, and wherever rows are written to disk or sent.
//!
//! An entry is a header and a body. The header is a varint: a number that the caller chooses (the distance to the last
//! column id, or 0) times 8, plus the *kind* of the body. The kind is enough to skip the body:
//!
//! ```text
//! 0 NULL          1 zigzag varint              2 eight bytes          3 length · bytes
//! 4 16 bytes      5 scale · zigzag varint (a small numeric)
//! 6 a reference to a value that lies apart     7 the same for a decoder, never stored
//! ```
//!
//! What the body means follows from the type, which the reader knows.

use std::sync::Arc;

use base::encoding::{DecodeError, take};
use num_bigint::BigInt;
use smol_str::SmolStr;

use crate::apart::{NOT_FETCHED, Reference};
use crate::composite::Field;
use crate::error::Result;
use crate::numeric::SCALE_MAX;
use crate::value::Array;
use crate::{Datum, Interval, Jsonb, Numeric, Type};

type Decoded<T> = std::result::Result<T, DecodeError>;

pub const NULL: u64 = 0;
pub const VARINT: u64 = 1;
pub const EIGHT: u64 = 2;
pub const BYTES: u64 = 3;
pub const SIXTEEN: u64 = 4;
pub const DECIMAL: u64 = 5;
pub const REFERENCE: u64 = 6;
pub const CARRIED: u64 = 7;

/// In eight bytes of varints, the bits that say that another byte follows.
const CONTINUES: u64 = 0x8080_8080_8080_8080;

/// A bit in the lower bound of an array: more dimensions follow the elements. The first release finds the bound out of
/// range, so it fails and does not read the array as one dimension.
const SEVERAL_DIMENSIONS: u64 = 1 << 40;

/// Most levels of nested values, such as a document within rows.
const DEPTH_MAX: usize = crate::json::DEPTH_MAX + 200;

/// Appends an unsigned varint.
pub fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// The inverse of [`put_varint`].
#[inline(always)]
pub fn take_varint(input: &mut &[u8]) -> Decoded<u64> {
    // Most varints are short.
    let value;
    (value, *input) = match *input {
        [first @ ..0x80, rest @ ..] => (u64::from(*first), rest),
        long => split_varint(long)?,
    };
    Ok(value)
}

/// A varint, and the bytes after it. No branch depends on its length, which the processor could not predict.
#[inline(always)]
fn split_varint(input: &[u8]) -> Decoded<(u64, &[u8])> {
    let word = word_at(input, 0);
    let ends = !word & CONTINUES;
    match input.get(ends.trailing_zeros() as usize / 8 + 1..) {
        Some(rest) if ends != 0 => {
            // Joins groups of 7 bits to groups of 14, 28 and 56.
            let bits = word & (ends ^ (ends - 1));
            let bits = (bits & 0x007f_007f_007f_007f) | ((bits & 0x7f00_7f00_7f00_7f00) >> 1);
            let bits = (bits & 0x0000_3fff_0000_3fff) | ((bits & 0x3fff_0000_3fff_0000) >> 2);
            Ok(((bits & 0x0fff_ffff) | ((bits & 0x0fff_ffff_0000_0000) >> 4), rest))
        }
        _ => split_long_varint(input),
    }
}

/// The eight bytes from `at` on, little endian. Zeros stand for those beyond the end.
#[inline(always)]
pub(crate) fn word_at(bytes: &[u8], at: usize) -> u64 {
    let rest = bytes.get(at..).unwrap_or(&[]);
    match rest.first_chunk() {
        Some(word) => u64::from_le_bytes(*word),
        None => short_word(rest),
    }
}

/// Up to seven bytes as a number. The parts that it reads may overlap.
#[inline]
fn short_word(bytes: &[u8]) -> u64 {
    let len = bytes.len();
    match (bytes.first_chunk(), bytes.last_chunk()) {
        (Some(low), Some(high)) => {
            u64::from(u32::from_le_bytes(*low)) | (u64::from(u32::from_le_bytes(*high)) << (8 * (len - 4)))
        }
        _ if len == 0 => 0,
        _ => {
            let byte = |at: usize| u64::from(bytes[at]) << (8 * at);
            byte(0) | byte(len / 2) | byte(len - 1)
        }
    }
}

fn split_long_varint(input: &[u8]) -> Decoded<(u64, &[u8])> {
    let mut value = 0u64;
    for (i, byte) in input.iter().enumerate().take(10) {
        value |= u64::from(byte & 0x7f) << (7 * i);
        if byte & 0x80 == 0 {
            return Ok((value, &input[i + 1..]));
        }
    }
    Err(DecodeError("varint is too long"))
}

#[inline]
pub fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

#[inline]
pub fn unzigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

/// Appends a value by itself; [`take_datum`] reads it back, given the type.
pub fn put_datum(out: &mut Vec<u8>, datum: &Datum) {
    put_entry(out, 0, datum);
}

/// The inverse of [`put_datum`]. XX001 if the bytes are invalid.
pub fn take_datum(input: &mut &[u8], ty: Type) -> Result<Datum> {
    let decode = |input: &mut &[u8]| {
        let header = take_varint(input)?;
        take_body(input, header & 7, ty, 0)
    };
    decode(input).map_err(crate::key::corrupt)
}

/// Appends an entry with a number in its header.
pub fn put_entry(out: &mut Vec<u8>, number: u64, datum: &Datum) {
    let head = |out: &mut Vec<u8>, kind: u64| put_varint(out, number << 3 | kind);
    match datum {
        Datum::Null => head(out, NULL),
        Datum::Bool(b) => {
            head(out, VARINT);
            put_varint(out, u64::from(*b));
        }
        Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_) | Datum::Oid(_) => {
            head(out, VARINT);
            put_varint(out, zigzag(datum.as_i64().unwrap_or_default()));
        }
        Datum::Date(d) => {
            head(out, VARINT);
            put_varint(out, zigzag(i64::from(*d)));
        }
        Datum::Float4(f) => {
            head(out, VARINT);
            put_varint(out, u64::from(f.to_bits().swap_bytes()));
        }
        Datum::Float8(f) => {
            head(out, EIGHT);
            out.extend_from_slice(&f.to_bits().to_le_bytes());
        }
        Datum::Time(t) | Datum::Timestamp(t) | Datum::TimestampTz(t) => {
            head(out, EIGHT);
            out.extend_from_slice(&t.to_le_bytes());
        }
        Datum::TimeTz(t, zone) => {
            head(out, SIXTEEN);
            out.extend_from_slice(&t.to_le_bytes());
            out.extend_from_slice(&i64::from(*zone).to_le_bytes());
        }
        Datum::Interval(i) => {
            head(out, SIXTEEN);
            out.extend_from_slice(&i.micros.to_le_bytes());
            out.extend_from_slice(&i.days.to_le_bytes());
            out.extend_from_slice(&i.months.to_le_bytes());
        }
        Datum::Uuid(u) => {
            head(out, SIXTEEN);
            out.extend_from_slice(u);
        }
        Datum::Apart(reference) => {
            head(out, REFERENCE);
            out.extend_from_slice(&reference.to_bytes());
        }
        Datum::Numeric(Numeric::Small { mantissa, scale }) => {
            head(out, DECIMAL);
            put_varint(out, u64::from(*scale));
            put_varint(out, zigzag(*mantissa));
        }
        Datum::Text(s) => {
            head(out, BYTES);
            put_bytes(out, s.as_bytes());
        }
        Datum::Json(s) => {
            head(out, BYTES);
            put_bytes(out, s.as_bytes());
        }
        Datum::Packed(_, b) => {
            head(out, BYTES);
            put_bytes(out, b);
        }
        Datum::Bytea(b) => {
            head(out, BYTES);
            put_bytes(out, b);
        }
        Datum::Numeric(n) => {
            head(out, BYTES);
            put_bytes(out, &big_numeric(n));
        }
        Datum::Jsonb(j) => {
            head(out, BYTES);
            let mut body = Vec::new();
            put_jsonb(&mut body, j);
            put_bytes(out, &body);
        }
        Datum::Array(array) => {
            head(out, BYTES);
            let mut body = Vec::new();
            let mark = if array.inner.is_empty() { 0 } else { SEVERAL_DIMENSIONS };
            put_varint(&mut body, zigzag(i64::from(array.lower)) | mark);
            put_varint(&mut body, array.items.len() as u64);
            array.items.iter().for_each(|item| put_entry(&mut body, 0, item));
            for dimension in &array.inner {
                put_varint(&mut body, zigzag(i64::from(dimension.lower)));
                put_varint(&mut body, dimension.len as u64);
            }
            put_bytes(out, &body);
        }
        Datum::Record(record) => {
            head(out, BYTES);
            let mut body = Vec::new();
            if let Some(composite) = record.composite {
                // A count of 0, then the fields that are not NULL, each with its id.
                put_varint(&mut body, 0);
                let fields =
                    record.fields.iter().zip(composite.fields()).filter(|(value, _)| !value.is_null());
                fields.for_each(|(value, field)| put_entry(&mut body, u64::from(field.id), value));
                return put_bytes(out, &body);
            }
            put_varint(&mut body, record.fields.len() as u64);
            for (field, ty) in record.fields.iter().zip(&record.types) {
                put_entry(&mut body, u64::from(ty.oid()), field);
            }
            for name in record.names.iter().flat_map(|names| names.iter()) {
                put_bytes(&mut body, name.as_bytes());
            }
            put_bytes(out, &body);
        }
    }
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

#[inline(always)]
pub fn take_slice<'a>(input: &mut &'a [u8]) -> Decoded<&'a [u8]> {
    let len = usize::try_from(take_varint(input)?).map_err(|_| DecodeError("too long"))?;
    take(input, len)
}

#[inline(always)]
fn take_array<const N: usize>(input: &mut &[u8]) -> Decoded<[u8; N]> {
    take(input, N)?.try_into().map_err(|_| DecodeError("too short"))
}

/// Skips the body of an entry.
#[inline(always)]
pub(crate) fn skip_body(input: &mut &[u8], kind: u64) -> Decoded<()> {
    match kind {
        NULL => {}
        VARINT => {
            take_varint(input)?;
        }
        EIGHT => {
            take(input, 8)?;
        }
        BYTES => {
            take_slice(input)?;
        }
        SIXTEEN | REFERENCE | CARRIED => {
            take(input, 16)?;
        }
        DECIMAL => {
            take_varint(input)?;
            take_varint(input)?;
        }
        _ => return Err(DecodeError("unknown kind of value")),
    }
    Ok(())
}

/// The header and the length of the entry at `at`. The length may reach beyond the bytes.
#[inline(always)]
pub(crate) fn measure_entry(bytes: &[u8], at: usize) -> Decoded<(u64, usize)> {
    // Mostly the header is one byte, and the first eight bytes show where the entry ends.
    let word = word_at(bytes, at);
    let (header, kind) = (word & 0x7f, word & 0x87);
    if kind & !4 == VARINT {
        let ends = !word & (CONTINUES << 8);
        // A decimal ends with its second varint.
        let ends = ends & ends.wrapping_sub(u64::from(kind == DECIMAL));
        if ends != 0 {
            return Ok((header, ends.trailing_zeros() as usize / 8 + 1));
        }
    } else if word & 0x8087 == BYTES {
        return Ok((header, 2 + usize::from((word >> 8) as u8)));
    } else if matches!(kind, NULL | EIGHT | SIXTEEN) {
        return Ok((header, 1 + 4 * kind as usize));
    }
    measure_long_entry(bytes.get(at..).unwrap_or(&[]))
}

#[inline(never)]
fn measure_long_entry(entry: &[u8]) -> Decoded<(u64, usize)> {
    let mut rest = entry;
    let header = take_varint(&mut rest)?;
    skip_body(&mut rest, header & 7)?;
    Ok((header, entry.len() - rest.len()))
}

/// Reads the body of an entry as a value of the type.
#[inline]
pub fn take_body(input: &mut &[u8], kind: u64, ty: Type, depth: usize) -> Decoded<Datum> {
    match kind {
        NULL => Ok(Datum::Null),
        VARINT => from_varint(take_varint(input)?, ty),
        BYTES => from_slice(take_slice(input)?, ty, depth),
        EIGHT => {
            let bytes: [u8; 8] = take_array(input)?;
            let value = i64::from_le_bytes(bytes);
            Ok(match ty {
                Type::Float8 => Datum::Float8(f64::from_bits(value as u64)),
                Type::Time => Datum::Time(value),
                Type::Timestamp => Datum::Timestamp(value),
                Type::TimestampTz => Datum::TimestampTz(value),
                _ => return Err(mismatch()),
            })
        }
        SIXTEEN => {
            let bytes: [u8; 16] = take_array(input)?;
            let both = u128::from_le_bytes(bytes);
            let (low, high) = (both as u64 as i64, (both >> 64) as u64 as i64);
            Ok(match ty {
                Type::Uuid => Datum::Uuid(bytes),
                Type::Interval => {
                    Datum::Interval(Interval { micros: low, days: high as i32, months: (high >> 32) as i32 })
                }
                // Input refuses zones of 16 hours or more, but `AT TIME ZONE` and the session's zone give them.
                Type::TimeTz => Datum::TimeTz(low, high as i32),
                _ => return Err(mismatch()),
            })
        }
        DECIMAL if ty == Type::Numeric => {
            let (mantissa, scale) = take_decimal(input)?;
            Ok(Datum::Numeric(Numeric::Small { mantissa, scale }))
        }
        REFERENCE => Err(DecodeError(NOT_FETCHED)),
        _ => Err(mismatch()),
    }
}

/// The mantissa and the scale of a small numeric.
#[inline(always)]
pub fn take_decimal(input: &mut &[u8]) -> Decoded<(i64, u16)> {
    let scale = take_varint(input)?;
    let mantissa = unzigzag(take_varint(input)?);
    if scale > u64::from(SCALE_MAX) {
        return Err(DecodeError("scale out of range"));
    }
    Ok((mantissa, scale as u16))
}

/// An integer or a date.
#[inline(always)]
pub fn take_i32(input: &mut &[u8]) -> Decoded<i32> {
    i32::try_from(unzigzag(take_varint(input)?)).or(Err(DecodeError("integer out of range")))
}

/// Reads the entry at the start of the bytes into a value that exists. The most common types need no call.
#[inline(always)]
pub(crate) fn read_entry_over(mut entry: &[u8], ty: Type, value: &mut Datum) -> Decoded<()> {
    let input = &mut entry;
    match (take_varint(input)? & 7, ty) {
        (VARINT, Type::Int8) => value.set(Datum::Int8(unzigzag(take_varint(input)?))),
        (VARINT, Type::Int4) => value.set(Datum::Int4(take_i32(input)?)),
        (VARINT, Type::Date) => value.set(Datum::Date(take_i32(input)?)),
        (DECIMAL, Type::Numeric) => {
            let (mantissa, scale) = take_decimal(input)?;
            value.set(Datum::Numeric(Numeric::Small { mantissa, scale }));
        }
        (BYTES, Type::Text | Type::Varchar | Type::Bpchar) => {
            value.set(Datum::Text(SmolStr::new(text(take_slice(input)?)?)));
        }
        (CARRIED, _) => value.set(Datum::Apart(Reference::from_bytes(take_array(input)?))),
        (kind, _) => {
            // The call gets a copy, so that the other cases can keep `input` in registers.
            let mut rest = *input;
            value.set(take_body(&mut rest, kind, ty, 0)?);
        }
    }
    Ok(())
}

fn mismatch() -> DecodeError {
    DecodeError("a value is not of its column's type")
}

#[inline]
fn from_varint(raw: u64, ty: Type) -> Decoded<Datum> {
    let value = unzigzag(raw);
    let narrow = || i32::try_from(value).map_err(|_| DecodeError("integer out of range"));
    Ok(match ty {
        Type::Bool => Datum::Bool(raw != 0),
        Type::Int4 => Datum::Int4(narrow()?),
        Type::Int8 | Type::Enum(_) => Datum::Int8(value),
        Type::Int2 => Datum::Int2(i16::try_from(value).map_err(|_| DecodeError("integer out of range"))?),
        Type::Date => Datum::Date(narrow()?),
        Type::Float4 => {
            let bits = u32::try_from(raw).map_err(|_| DecodeError("float out of range"))?;
            Datum::Float4(f32::from_bits(bits.swap_bytes()))
        }
        other if other.is_oid() => {
            Datum::Oid(u32::try_from(value).map_err(|_| DecodeError("integer out of range"))?)
        }
        _ => return Err(mismatch()),
    })
}

#[inline]
fn text(bytes: &[u8]) -> Decoded<&str> {
    std::str::from_utf8(bytes).map_err(|_| DecodeError("text is not valid UTF-8"))
}

fn from_slice(mut bytes: &[u8], ty: Type, depth: usize) -> Decoded<Datum> {
    if depth > DEPTH_MAX {
        return Err(DecodeError("a value is nested too deep"));
    }
    let input = &mut bytes;
    Ok(match ty {
        other if other.is_textual() => Datum::Text(SmolStr::new(text(input)?)),
        Type::Bytea => Datum::Bytea((*input).into()),
        // No column has this type. The scan of a DELETE uses it to learn only of references.
        Type::Void => Datum::Null,
        Type::Builtin(found) => found.value(*input),
        Type::Range(found) => found.tag().value(*input),
        Type::Json => Datum::Json(Arc::from(text(input)?)),
        Type::Numeric => Datum::Numeric(big_numeric_from(input)?),
        Type::Jsonb => Datum::Jsonb(Arc::new(take_jsonb(input, depth)?)),
        Type::Array(_) | Type::Int2Vector | Type::OidVector => {
            let element = ty.element().unwrap_or(Type::Unknown);
            let first = take_varint(input)?;
            let lower = i32::try_from(unzigzag(first & !SEVERAL_DIMENSIONS))
                .map_err(|_| DecodeError("bound out of range"))?;
            let count = take_varint(input)?;
            let mut items = Vec::with_capacity(count.min(input.len() as u64) as usize);
            for _ in 0..count {
                let header = take_varint(input)?;
                items.push(take_body(input, header & 7, element, depth + 1)?);
            }
            let mut inner = Vec::new();
            while first & SEVERAL_DIMENSIONS != 0 && !input.is_empty() {
                let (lower, len) = (unzigzag(take_varint(input)?), take_varint(input)?);
                let both = i32::try_from(lower).ok().zip(usize::try_from(len).ok());
                let (lower, len) = both.ok_or(DecodeError("bound out of range"))?;
                inner.push(crate::arrays::Dimension { lower, len });
            }
            Array::checked(element, lower, inner, items)
                .ok_or(DecodeError("invalid array dimensions"))?
                .into()
        }
        Type::Composite(composite) => {
            let by_position = take_varint(input)?;
            let mut fields = vec![Datum::Null; composite.fields().len()];
            let mut next = 0;
            while !input.is_empty() && (by_position == 0 || (next as u64) < by_position) {
                let header = take_varint(input)?;
                // A row without a type has the OIDs of its fields' types in place of ids.
                let is_meant = |field: &Field| by_position > 0 || u64::from(field.id) == header >> 3;
                match composite.fields().iter().enumerate().skip(next).find(|(_, field)| is_meant(field)) {
                    Some((at, field)) => {
                        fields[at] = take_body(input, header & 7, field.ty.ty, depth + 1)?;
                        next = at + 1;
                    }
                    // The field was dropped.
                    None => skip_body(input, header & 7)?,
                }
            }
            composite.value(fields)
        }
        Type::Record => {
            let count = take_varint(input)?;
            let (mut fields, mut types) = (Vec::new(), Vec::new());
            for _ in 0..count {
                let header = take_varint(input)?;
                let oid = u32::try_from(header >> 3).map_err(|_| DecodeError("unknown type"))?;
                let ty = Type::from_oid(oid).or_else(|| crate::enums::met(oid));
                let ty = ty.ok_or(DecodeError("unknown type"))?;
                fields.push(take_body(input, header & 7, ty, depth + 1)?);
                types.push(ty);
            }
            let names = match input.is_empty() {
                true => None,
                false => {
                    let name = |_| Ok(SmolStr::new(text(take_slice(input)?)?));
                    Some((0..fields.len()).map(name).collect::<Decoded<Arc<[SmolStr]>>>()?)
                }
            };
            Datum::named_record(fields, types, names)
        }
        _ => return Err(mismatch()),
    })
}

/// Class · scale · mantissa in two's complement.
fn big_numeric(n: &Numeric) -> Vec<u8> {
    let mut out = vec![match n {
        Numeric::NaN => 1,
        Numeric::Infinity => 2,
        Numeric::NegInfinity => 3,
        _ => 0,
    }];
    if let Some((mantissa, scale)) = n.parts() {
        out.extend_from_slice(&scale.to_le_bytes());
        out.extend_from_slice(&mantissa.to_signed_bytes_le());
    }
    out
}

fn big_numeric_from(input: &[u8]) -> Decoded<Numeric> {
    match input {
        [1] => Ok(Numeric::NaN),
        [2] => Ok(Numeric::Infinity),
        [3] => Ok(Numeric::NegInfinity),
        [0, low, high, mantissa @ ..] => {
            let scale = u16::from_le_bytes([*low, *high]);
            if u32::from(scale) > SCALE_MAX {
                return Err(DecodeError("scale out of range"));
            }
            Ok(Numeric::from_parts(BigInt::from_signed_bytes_le(mantissa), scale))
        }
        _ => Err(DecodeError("unknown form of numeric")),
    }
}

fn put_jsonb(out: &mut Vec<u8>, value: &Jsonb) {
    out.push(value.order_class(false));
    match value {
        Jsonb::Null | Jsonb::Bool(_) => {}
        Jsonb::Number(n) => put_entry(out, 0, &Datum::Numeric(n.clone())),
        Jsonb::String(s) => put_bytes(out, s.as_bytes()),
        Jsonb::Array(items) => {
            put_varint(out, items.len() as u64);
            items.iter().for_each(|item| put_jsonb(out, item));
        }
        Jsonb::Object(fields) => {
            put_varint(out, fields.len() as u64);
            for (key, value) in fields {
                put_bytes(out, key.as_bytes());
                put_jsonb(out, value);
            }
        }
    }
}

pub(crate) fn take_jsonb(input: &mut &[u8], depth: usize) -> Decoded<Jsonb> {
    if depth > DEPTH_MAX {
        return Err(DecodeError("jsonb is nested too deep"));
    }
    let class = base::encoding::take_u8(input)?;
    Ok(match class {
        Jsonb::CLASS_NULL => Jsonb::Null,
        Jsonb::CLASS_FALSE => Jsonb::Bool(false),
        Jsonb::CLASS_TRUE => Jsonb::Bool(true),
        Jsonb::CLASS_NUMBER => {
            let header = take_varint(input)?;
            match take_body(input, header & 7, Type::Numeric, depth)? {
                Datum::Numeric(n) => Jsonb::Number(n),
                _ => return Err(mismatch()),
            }
        }
        Jsonb::CLASS_STRING => Jsonb::String(SmolStr::new(text(take_slice(input)?)?)),
        Jsonb::CLASS_ARRAY => {
            let count = take_varint(input)?;
            (0..count).map(|_| take_jsonb(input, depth + 1)).collect::<Decoded<_>>().map(Jsonb::Array)?
        }
        Jsonb::CLASS_OBJECT => {
            let count = take_varint(input)?;
            let field = |_| Ok((SmolStr::new(text(take_slice(input)?)?), take_jsonb(input, depth + 1)?));
            (0..count).map(field).collect::<Decoded<_>>().map(Jsonb::Object)?
        }
        _ => return Err(DecodeError("unknown class of jsonb")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn varints_and_entries_of_any_length_are_read_at_any_distance_from_the_end() {
        let values = (0..64).flat_map(|bit| [(1_u64 << bit) - 1, 1 << bit, u64::MAX >> bit]);
        for (value, tail) in values.flat_map(|value| (0..10).map(move |tail| (value, vec![0xff; tail]))) {
            let mut bytes = Vec::new();
            put_varint(&mut bytes, value);
            assert!(take_varint(&mut &bytes[..bytes.len() - 1]).is_err(), "{value}");
            bytes.extend(&tail);
            let mut input = &bytes[..];
            assert_eq!((take_varint(&mut input), input), (Ok(value), &tail[..]));

            let decimal = Numeric::Small { mantissa: value as i64, scale: (value % 300) as u16 };
            let text = Datum::text("x".repeat((value % 300) as usize));
            let others = [Datum::Null, Datum::Float8(0.5), Datum::Uuid([0xff; 16])];
            for datum in others.into_iter().chain([Datum::Int8(value as i64), Datum::Numeric(decimal), text])
            {
                for distance in [1, 15, 16] {
                    let mut entry = Vec::new();
                    put_entry(&mut entry, distance, &datum);
                    let (header, len) = measure_entry(&[&entry[..], &tail].concat(), 0).unwrap();
                    assert_eq!((header >> 3, len), (distance, entry.len()), "{datum:?}");
                }
            }
        }
    }
}
