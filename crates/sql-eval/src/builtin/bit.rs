//! The functions and operators of bit strings. The values are defined in [`datum::builtin::bit`].

use datum::Type;
use datum::builtin::Builtin;
use datum::builtin::bit::{Bits, lowest_bits, pack, to_integer};
use datum::error::{Error, Result, invalid, out_of_range, sqlstate};

use crate::functions::scalars;

scalars! {
    bit_and(a: bits, b: bits) => pairwise(a, b, "AND", |a, b| a & b);
    bit_or(a: bits, b: bits) => pairwise(a, b, "OR", |a, b| a | b);
    bitxor(a: bits, b: bits) => pairwise(a, b, "XOR", |a, b| a ^ b);
    bitnot(a: bits) => a.into_iter().map(|bit| !bit).collect::<Bits>();
    bitshiftleft(a: bits, n: int) => shifted(&a, n);
    bitshiftright(a: bits, n: int) => shifted(&a, -n);
    bitcat(a: bits, b: bits) => Builtin::Varbit.value(pack(&[a, b].concat()));
    bitlength(a: bits) => a.len() as i32;
    bit_length_bit(a: bits) => a.len() as i32;
    bitoctetlength(a: bits) => a.len().div_ceil(8) as i32;
    bit_bit_count(a: bits) => a.into_iter().filter(|bit| *bit).count() as i64;
    bitsubstr(a: bits, start: int, count: int) => substring(&a, start, count);
    bitsubstr_no_len(a: bits, start: int) => substring(&a, start, 1 << 40);
    bitposition(a: bits, part: bits) => position(&a, &part);
    bitoverlay(a: bits, new: bits, start: int, count: int) => overlay(&a, &new, start, count);
    bitoverlay_no_len(a: bits, new: bits, start: int) => overlay(&a, &new, start, new.len() as i64);
    bitfromint4(n: int, length: i4) => lowest_bits(n, length);
    bitfromint8(n: int, length: i4) => lowest_bits(n, length);
    bittoint4[ctx](a: any) => to_integer(a, Type::Int4.into(), ctx.settings());
    bittoint8[ctx](a: any) => to_integer(a, Type::Int8.into(), ctx.settings());
    bitgetbit(a: bits, n: int) => index(&a, n).map(|at| i32::from(a[at]));
    bitsetbit(a: bits, n: int, value: int) => with_bit(a, n, value);
}

pub(super) fn pairwise(a: Bits, b: Bits, name: &str, operation: fn(bool, bool) -> bool) -> Result<Bits> {
    if a.len() != b.len() {
        let message = format!("cannot {name} bit strings of different sizes");
        return Err(Error::new(sqlstate::STRING_DATA_LENGTH_MISMATCH, message));
    }
    Ok(a.into_iter().zip(b).map(|(a, b)| operation(a, b)).collect())
}

fn shifted(a: &[bool], left: i64) -> Bits {
    (0..a.len() as i64)
        .map(|i| usize::try_from(i + left).is_ok_and(|from| a.get(from) == Some(&true)))
        .collect()
}

fn negative_length() -> Error {
    Error::new(sqlstate::SUBSTRING_ERROR, "negative substring length not allowed")
}

fn substring(a: &[bool], start: i64, count: i64) -> Result<Bits> {
    if count < 0 {
        return Err(negative_length());
    }
    let at = |position: i64| (position - 1).clamp(0, a.len() as i64) as usize;
    Ok(a[at(start)..at(start + count)].to_vec())
}

fn position(a: &[bool], part: &[bool]) -> i32 {
    // The search in text takes linear time.
    let text = |bits: &[bool]| bits.iter().map(|bit| if *bit { '1' } else { '0' }).collect::<String>();
    text(a).find(&text(part)).filter(|_| !a.is_empty()).map_or(0, |at| at as i32 + 1)
}

fn overlay(a: &[bool], new: &[bool], start: i64, count: i64) -> Result<Bits> {
    if start <= 0 {
        return Err(negative_length());
    }
    i32::try_from(start + count).map_err(|_| out_of_range("integer"))?;
    Ok([&substring(a, 1, start - 1)?[..], new, &substring(a, start + count, 1 << 40)?[..]].concat())
}

fn index(a: &[bool], n: i64) -> Result<usize> {
    usize::try_from(n).ok().filter(|at| *at < a.len()).ok_or_else(|| {
        let message = format!("bit index {n} out of valid range (0..{})", a.len() as i64 - 1);
        Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, message)
    })
}

fn with_bit(mut a: Bits, n: i64, value: i64) -> Result<Bits> {
    let at = index(&a, n)?;
    if !matches!(value, 0 | 1) {
        return Err(invalid("new bit must be 0 or 1"));
    }
    a[at] = value == 1;
    Ok(a)
}
