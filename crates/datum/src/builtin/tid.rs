//! tid: the type of the system column ctid. Rows have no physical address here, so a value names a row by its primary
//! key. The stored bytes are the key encodings of the key's columns, ascending. The text is these bytes in hexadecimal,
//! in parentheses.
//!
//! A session with [`FormatSettings::tid_numbers`] shows each value as `(page,item)` instead. docs/internals/ctid.md
//! has the invariants.

mod numbers;
mod position;

use std::borrow::Cow;
use std::sync::Arc;

pub use self::numbers::TidNumbers;
use self::position::Position;
use super::{Builtin, Definition, Order, at_end, facts, take};
use crate::error::{Error, Result};
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::{Datum, Type, key};

const FUNCTIONS: [&str; 4] = ["tidin", "tidout", "tidrecv", "tidsend"];

pub(super) static TID: Definition = Definition {
    order: Order::Bytes,
    stable_text: true,
    operator_class: Some((10049, 2789, "tid_ops", "tid_ops")),
    ..Definition::new(facts(Builtin::Tid, "tid", 27, 1010, 'U', FUNCTIONS), input, output, receive, send)
};

/// The values of a primary key with these types, or of its first columns, in a tid. `None` if it has no such values.
pub fn to_key(tid: &Datum, types: &[Type]) -> Option<Vec<Datum>> {
    let Datum::Packed(Builtin::Tid, bytes) = tid else { return None };
    if let Some(position) = Position::decode(bytes) {
        let key = position.integer_below().filter(|key| Position::of_integer(*key) == Some(position))?;
        return Some(vec![match types {
            [Type::Int2] => Datum::Int2(key.try_into().ok()?),
            [Type::Int4] => Datum::Int4(key.try_into().ok()?),
            [Type::Int8] => Datum::Int8(key),
            _ => return None,
        }]);
    }
    let mut input: &[u8] =
        bytes.strip_prefix(Position::FIRST.encode().as_slice()).unwrap_or(bytes.as_slice());
    let mut next = |ty: &Type| key::decode(&mut input, *ty, false, false).ok();
    types.iter().map(|ty| next(ty).filter(|value| !value.is_null())).collect()
}

/// In a session that shows positions: the ctid of a row whose primary key is this integer.
pub fn of_integer(value: &Datum) -> Result<Datum> {
    let Some(number) = value.as_i64() else { return Ok(Datum::Null) };
    if let Some(position) = Position::of_integer(number) {
        return Ok(Builtin::Tid.value(position.encode()));
    }
    let mut bytes = if number < 1 { Position::FIRST.encode() } else { Vec::new() };
    key::encode(value, false, false, &mut bytes)?;
    Ok(Builtin::Tid.value(bytes))
}

/// The greatest integer whose [`of_integer`] is not above this tid, if the tid is a position among such rows.
pub fn integer_below(tid: &Datum) -> Option<i64> {
    let Datum::Packed(Builtin::Tid, bytes) = tid else { return None };
    Position::decode(bytes)?.integer_below()
}

/// A value as it goes into the binary format, which has only room for a position.
pub fn for_binary<'d>(value: &'d Datum, settings: &FormatSettings) -> Result<Cow<'d, Datum>> {
    match &settings.tid_numbers {
        Some(numbers) if has_tids(value) => {
            map_tids(value, &|bytes| Ok(numbers.position(bytes).encode())).map(Cow::Owned)
        }
        _ => Ok(Cow::Borrowed(value)),
    }
}

/// The inverse of [`for_binary`].
pub fn after_binary(value: Datum, settings: &FormatSettings) -> Result<Datum> {
    if !has_tids(&value) {
        return Ok(value);
    }
    let numbers = settings.tid_numbers.as_ref().ok_or_else(no_binary_format)?;
    map_tids(&value, &|bytes| numbers.resolve(Position::decode(bytes).ok_or_else(no_binary_format)?))
}

fn has_tids(value: &Datum) -> bool {
    match value {
        Datum::Array(array) => array.element == Type::Builtin(Builtin::Tid),
        _ => matches!(value, Datum::Packed(Builtin::Tid, _)),
    }
}

fn map_tids(value: &Datum, change: &dyn Fn(&[u8]) -> Result<Vec<u8>>) -> Result<Datum> {
    match value {
        Datum::Packed(Builtin::Tid, bytes) => Ok(Builtin::Tid.value(change(bytes.as_slice())?)),
        Datum::Array(array) => {
            let mut array = Arc::clone(array);
            for item in &mut Arc::make_mut(&mut array).items {
                *item = map_tids(item, change)?;
            }
            Ok(Datum::Array(array))
        }
        _ => Ok(value.clone()),
    }
}

fn receive(mut bytes: &[u8]) -> Result<Vec<u8>> {
    let page = u32::from_be_bytes(take(&mut bytes)?);
    let item = u16::from_be_bytes(take(&mut bytes)?);
    at_end(bytes).map(|()| Position { page, item }.encode())
}

fn send(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    Position::decode(bytes).ok_or_else(no_binary_format)?;
    out.extend_from_slice(&bytes[1..]);
    Ok(())
}

/// Drivers would read the first six bytes as a page and an item.
fn no_binary_format() -> Error {
    Error::unsupported("the binary format of tid").hint("Cast the value to text.")
}

fn input(text: &str, settings: &FormatSettings) -> Result<Vec<u8>> {
    let invalid = || invalid_syntax("tid", text);
    if let Some(numbers) = settings.tid_numbers.as_ref().filter(|_| text.contains(',')) {
        return numbers.resolve(Position::parse(text).ok_or_else(invalid)?);
    }
    let digits = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).ok_or_else(invalid)?;
    if digits.contains(',') {
        return Err(Error::unsupported("a tid with a page and an item number")
            .detail("The ctid of a row is made from its primary key.")
            .hint("Set compatibility to 'postgresql-18'."));
    }
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok();
    digits.as_bytes().chunks(2).map(byte).collect::<Option<_>>().ok_or_else(invalid)
}

fn output(bytes: &[u8], settings: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    if let Some(numbers) = &settings.tid_numbers {
        let Position { page, item } = numbers.position(bytes);
        out.extend_from_slice(format!("({page},{item})").as_bytes());
        return Ok(());
    }
    out.push(b'(');
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    out.extend(digits.map(|digit| if digit < 10 { b'0' + digit } else { b'a' + digit - 10 }));
    out.push(b')');
    Ok(())
}
