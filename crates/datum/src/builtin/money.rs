//! money: a number of cents, in the format of the locale C (`$1,234.56`).
//!
//! The stored bytes are the number of cents: 8 bytes, big endian, with the sign bit flipped.

use super::{Builtin, Cast, Definition, Order, at_end, damaged, facts, is_space, take};
use crate::cast::CastContext::Assignment;
use crate::error::{Error, Result, out_of_range, sqlstate};
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::types::TypeFacts;
use crate::{ColumnType, Datum, Numeric, Type, get};

pub const TYPE: Type = Type::Builtin(Builtin::Money);

pub(super) static MONEY: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10047, 2099, "money_ops", "money_ops")),
    casts: &[
        Cast { from: Type::Int4, to: TYPE, context: Assignment, convert: from_number },
        Cast { from: Type::Int8, to: TYPE, context: Assignment, convert: from_number },
        Cast { from: Type::Numeric, to: TYPE, context: Assignment, convert: from_number },
        Cast {
            from: TYPE,
            to: Type::Numeric,
            context: Assignment,
            convert: |value, _, _| Ok(Datum::Numeric(Numeric::from_i128_scaled(cents(value)?.into(), 2))),
        },
    ],
    ..Definition::new(
        TypeFacts {
            len: 8,
            by_value: true,
            align: 'd',
            storage: 'p',
            ..facts(Builtin::Money, "money", 790, 791, 'N', ["cash_in", "cash_out", "cash_recv", "cash_send"])
        },
        |text, _| Ok(stored(parse(text)?).to_vec()),
        output,
        |mut bytes| {
            let cents = i64::from_be_bytes(take(&mut bytes)?);
            at_end(bytes).map(|()| stored(cents).to_vec())
        },
        |bytes, out| read(bytes).map(|cents| out.extend_from_slice(&cents.to_be_bytes())),
    )
};

/// The value of an argument.
pub fn cents(value: &Datum) -> Result<i64> {
    read(get::packed(value)?)
}

fn stored(cents: i64) -> [u8; 8] {
    (cents ^ i64::MIN).to_be_bytes()
}

fn read(bytes: &[u8]) -> Result<i64> {
    Ok(i64::from_be_bytes(bytes.try_into().map_err(|_| damaged())?) ^ i64::MIN)
}

pub fn money(cents: Option<i64>) -> Result<Datum> {
    Ok(Builtin::Money.value(stored(cents.ok_or_else(|| out_of_range("money"))?)))
}

pub fn from_number(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
    let amount = match value {
        Datum::Numeric(amount) => amount.clone(),
        integer => Numeric::from_i64(get::int(integer)?),
    };
    money(Some(amount.mul(&Numeric::from_i64(100))?.to_i64()?))
}

fn parse(text: &str) -> Result<i64> {
    fn skip_symbol(text: &str) -> &str {
        let text = text.trim_start_matches(is_space);
        text.strip_prefix('$').unwrap_or(text).trim_start_matches(is_space)
    }
    let signed = skip_symbol(text);
    let rest = skip_symbol(signed.strip_prefix(['-', '(', '+']).unwrap_or(signed));
    let (number, end) =
        rest.split_at(rest.find(|c| !matches!(c, '0'..='9' | ',' | '.')).unwrap_or(rest.len()));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.contains('.') || !end.chars().all(|c| is_space(c) || matches!(c, ')' | '-' | '+' | '$')) {
        return Err(invalid_syntax("money", text));
    }
    let digit = |b: u8| b.is_ascii_digit().then(|| i128::from(b - b'0'));
    // The value is read in tenths of cents, and then rounded.
    let digits =
        whole.bytes().filter_map(digit).chain(fraction.bytes().filter_map(digit).chain([0; 3]).take(3));
    let cents =
        digits.fold(0i128, |sum, digit| sum.saturating_mul(10).saturating_add(digit)).saturating_add(5) / 10;
    let negative = signed.starts_with(['-', '(']) || end.contains('-');
    i64::try_from(if negative { -cents } else { cents }).map_err(|_| {
        Error::new(
            sqlstate::NUMERIC_VALUE_OUT_OF_RANGE,
            format!("value \"{text}\" is out of range for type money"),
        )
    })
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    let cents = read(bytes)?;
    out.extend_from_slice(if cents < 0 { "-$" } else { "$" }.as_bytes());
    let whole = (cents.unsigned_abs() / 100).to_string();
    out.extend(whole.as_bytes().rchunks(3).rev().collect::<Vec<_>>().join(&b','));
    out.extend_from_slice(format!(".{:02}", cents.unsigned_abs() % 100).as_bytes());
    Ok(())
}
