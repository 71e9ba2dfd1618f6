//! bit and bit varying: strings of bits.
//!
//! ```text
//!   stored:  groups of up to 7 bits, one in each byte. The byte is the number of bit strings of 0 to 7 bits that sort
//!            before the group: 01 is `0`, 02 is `00`, 80 is `1`, fe is `1111111`. Only the last group may be short.
//! ```
//! These bytes sort as the strings do: bit by bit, then the shorter first.

use super::{
    Builtin, Cast, Definition, Modifier, Order, at_end, bad_binary, damaged, facts, take, too_short,
};
use crate::answer::Answer;
use crate::cast::CastContext::{Explicit, Implicit};
use crate::error::{Error, Result, invalid, out_of_range, sqlstate};
use crate::settings::FormatSettings;
use crate::types::TypeFacts;
use crate::value_limit::{too_large, value_bytes_max};
use crate::{ColumnType, Datum, Type, get};

const BIT_TYPE: Type = Type::Builtin(Builtin::Bit);
const VARBIT_TYPE: Type = Type::Builtin(Builtin::Varbit);
const LENGTH_MAX: i32 = 83_886_080;

pub(super) static BIT: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10002, 423, "bit_ops", "bit_ops")),
    modifier: Some(Modifier {
        parse: |numbers| length_modifier(numbers, "bit"),
        apply: |bytes, length, explicit| fit(bytes, length, explicit, false),
    }),
    casts: &[
        Cast { from: BIT_TYPE, to: VARBIT_TYPE, context: Implicit, convert: relabel },
        Cast { from: VARBIT_TYPE, to: BIT_TYPE, context: Implicit, convert: relabel },
        Cast { from: Type::Int4, to: BIT_TYPE, context: Explicit, convert: from_integer },
        Cast { from: Type::Int8, to: BIT_TYPE, context: Explicit, convert: from_integer },
        Cast { from: BIT_TYPE, to: Type::Int4, context: Explicit, convert: to_integer },
        Cast { from: BIT_TYPE, to: Type::Int8, context: Explicit, convert: to_integer },
    ],
    ..Definition::new(
        facts(Builtin::Bit, "bit", 1560, 1561, 'V', ["bit_in", "bit_out", "bit_recv", "bit_send"]),
        input,
        output,
        receive,
        send,
    )
};

pub(super) static VARBIT: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10043, 2002, "varbit_ops", "varbit_ops")),
    modifier: Some(Modifier {
        parse: |numbers| length_modifier(numbers, "varbit"),
        apply: |bytes, length, explicit| fit(bytes, length, explicit, true),
    }),
    ..Definition::new(
        TypeFacts {
            preferred: true,
            sql_name: "bit varying",
            ..facts(Builtin::Varbit, "varbit", 1562, 1563, 'V', VARBIT_FUNCTIONS)
        },
        input,
        output,
        receive,
        send,
    )
};
const VARBIT_FUNCTIONS: [&str; 4] = ["varbit_in", "varbit_out", "varbit_recv", "varbit_send"];

pub type Bits = Vec<bool>;

impl Answer for Bits {
    fn answer(self) -> Result<Datum> {
        Ok(Builtin::Bit.value(pack(&self)))
    }
}

/// The value of an argument.
pub fn bits(value: &Datum) -> Result<Bits> {
    unpack(get::packed(value)?)
}

pub fn pack(bits: &[bool]) -> Vec<u8> {
    // A 0 skips the string that ends before it. A 1 also skips all strings that have a 0 in its place.
    let rank = |group: &[bool]| {
        group.iter().zip(0u8..).map(|(bit, i)| if *bit { 128u8 >> i } else { 1 }).sum::<u8>()
    };
    bits.chunks(7).map(rank).collect()
}

fn unpack(bytes: &[u8]) -> Result<Bits> {
    if bytes.len() > value_bytes_max() / 7 {
        return Err(too_large());
    }
    let mut bits = Vec::with_capacity(bytes.len() * 7);
    for byte in bytes {
        let (mut rank, mut step) = (*byte, 128);
        while rank > 0 && step > 1 {
            bits.push(rank >= step);
            rank -= if rank >= step { step } else { 1 };
            step /= 2;
        }
        if rank > 0 {
            return Err(damaged());
        }
    }
    Ok(bits)
}

fn input(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    let (digits, width, name) = match text.strip_prefix(['x', 'X']) {
        Some(digits) => (digits, 4, "hexadecimal"),
        None => (text.strip_prefix(['b', 'B']).unwrap_or(text), 1, "binary"),
    };
    if digits.len() > value_bytes_max() / width {
        return Err(too_large());
    }
    let mut bits = Vec::new();
    for c in digits.chars() {
        let digit = c.to_digit(1 << width).ok_or_else(|| {
            Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, format!("\"{c}\" is not a valid {name} digit"))
        })?;
        bits.extend((0..width).rev().map(|i| digit >> i & 1 == 1));
    }
    Ok(pack(&bits))
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    out.extend(unpack(bytes)?.into_iter().map(|bit| b'0' + u8::from(bit)));
    Ok(())
}

fn receive(mut bytes: &[u8]) -> Result<Vec<u8>> {
    let length = usize::try_from(i32::from_be_bytes(take(&mut bytes)?))
        .map_err(|_| bad_binary("invalid length in external bit string"))?;
    let (used, rest) = bytes.split_at_checked(length.div_ceil(8)).ok_or_else(too_short)?;
    at_end(rest)?;
    if length > value_bytes_max() {
        return Err(too_large());
    }
    Ok(pack(&(0..length).map(|i| used[i / 8] << (i % 8) >= 128).collect::<Bits>()))
}

fn send(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    let bits = unpack(bytes)?;
    out.extend_from_slice(&(bits.len() as u32).to_be_bytes());
    let byte =
        |group: &[bool]| group.iter().enumerate().map(|(i, bit)| u8::from(*bit) << (7 - i)).sum::<u8>();
    out.extend(bits.chunks(8).map(byte));
    Ok(())
}

fn length_modifier(numbers: &[i32], name: &str) -> Result<i32> {
    match numbers {
        [..1] => Err(invalid(format!("length for type {name} must be at least 1"))),
        [length @ ..=LENGTH_MAX] => Ok(*length),
        [_] => Err(invalid(format!("length for type {name} cannot exceed {LENGTH_MAX}"))),
        _ => Err(invalid("invalid type modifier")),
    }
}

/// An explicit cast cuts the string, or pads it with zeros. An assignment refuses it.
fn fit(bytes: &[u8], length: i32, explicit: bool, varying: bool) -> Result<Vec<u8>> {
    let (mut bits, wanted) = (unpack(bytes)?, length.clamp(0, LENGTH_MAX) as usize);
    if bits.len() == wanted || varying && bits.len() < wanted {
        return Ok(bytes.to_vec());
    }
    match (explicit, varying) {
        (true, _) => bits.resize(wanted, false),
        (false, true) => {
            let message = format!("bit string too long for type bit varying({length})");
            return Err(Error::new(sqlstate::STRING_DATA_RIGHT_TRUNCATION, message));
        }
        (false, false) => {
            let message = format!("bit string length {} does not match type bit({length})", bits.len());
            return Err(Error::new(sqlstate::STRING_DATA_LENGTH_MISMATCH, message));
        }
    }
    Ok(pack(&bits))
}

fn relabel(value: &Datum, to: ColumnType, _: &FormatSettings) -> Result<Datum> {
    Ok(if to.ty == BIT_TYPE { Builtin::Bit } else { Builtin::Varbit }.value(get::packed(value)?))
}

fn from_integer(value: &Datum, to: ColumnType, _: &FormatSettings) -> Result<Datum> {
    lowest_bits(get::int(value)?, to.typmod).answer()
}

/// The lowest bits of a number, with its sign repeated to the left. A length that is not valid means 1.
pub fn lowest_bits(number: i64, length: i32) -> Bits {
    let length = if (1..=LENGTH_MAX).contains(&length) { length } else { 1 };
    (0..length).rev().map(|i| number >> i.min(63) & 1 == 1).collect()
}

pub fn to_integer(value: &Datum, to: ColumnType, _: &FormatSettings) -> Result<Datum> {
    let bits = bits(value)?;
    let number = bits.iter().fold(0u64, |sum, bit| sum << 1 | u64::from(*bit));
    match to.ty {
        Type::Int4 if bits.len() <= 32 => Ok(Datum::Int4(number as i32)),
        Type::Int8 if bits.len() <= 64 => Ok(Datum::Int8(number as i64)),
        other => Err(out_of_range(&other.to_string())),
    }
}
