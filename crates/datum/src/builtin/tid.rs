//! tid: the type of the system column ctid. Rows have no physical address here, so a value names a row by its primary
//! key. The stored bytes are the key encodings of the key's columns, ascending. The text is these bytes in hexadecimal,
//! in parentheses.

use super::{Builtin, Definition, Order, Part, facts};
use crate::error::{Error, Result};
use crate::function::ArgType::Exact;
use crate::function::Volatility::{Immutable, Stable};
use crate::function::{ArgType, Function, ReturnType};
use crate::functions::registry::Code::Plain;
use crate::functions::registry::f;
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::{Datum, EvalContext, Expr, Type, key};

/// The name of the function that makes the ctid of a row from a record of its primary key.
pub const FROM_KEY: &str = "holdfast_key_to_tid";

const FUNCTIONS: [&str; 4] = ["tidin", "tidout", "tidrecv", "tidsend"];

pub(super) static TID: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10049, 2789, "tid_ops", "tid_ops")),
    ..Definition::new(
        facts(Builtin::Tid, "tid", 27, 1010, 'U', FUNCTIONS),
        input,
        output,
        |_| Err(no_binary_format()),
        |_, _| Err(no_binary_format()),
    )
};

#[rustfmt::skip]
pub(super) static PART: Part = Part {
    functions: &[
        f(FROM_KEY, 12_901, &[Exact(Type::Record)], false, ReturnType::Exact(Type::Builtin(Builtin::Tid)), true, Immutable, Plain(from_key), None, None),
    ],
    operators: &[],
    sets: &[],
    aggregates: &[],
};

/// NULL if the key is: an outer join has no row there.
fn from_key(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let Some(Datum::Record(record)) = args.first() else { return Ok(Datum::Null) };
    let mut bytes = Vec::new();
    for column in record.fields.iter() {
        if column.is_null() {
            return Ok(Datum::Null);
        }
        key::encode(column, false, false, &mut bytes)?;
    }
    Ok(Builtin::Tid.value(bytes))
}

/// The values of a primary key with these types, or of its first columns, in a tid. `None` if it has no such values.
pub fn to_key(tid: &Datum, types: &[Type]) -> Option<Vec<Datum>> {
    let Datum::Packed(Builtin::Tid, bytes) = tid else { return None };
    let mut input: &[u8] = bytes;
    let mut next = |ty: &Type| key::decode(&mut input, *ty, false, false).ok();
    types.iter().map(|ty| next(ty).filter(|value| !value.is_null())).collect()
}

/// An expression for the last value of [`to_key`], or NULL.
pub fn key_column(tid: Expr, types: &[Type]) -> Expr {
    let args = std::iter::once(tid).chain(types.iter().map(|ty| Expr::Const(Datum::Null, *ty))).collect();
    Expr::Call { function: &KEY_COLUMN, args, ty: types.last().copied().unwrap_or(Type::Unknown) }
}

/// Only the optimiser makes calls of it. It counts as stable, so that it is never sent to another node.
static KEY_COLUMN: Function = Function {
    name: "holdfast_tid_to_key",
    oid: 0,
    args: &[ArgType::Any],
    variadic: true,
    ret: ReturnType::Exact(Type::Unknown),
    strict: false,
    volatility: Stable,
    eval: |_, _| Err(Error::internal("a tid is read without the types of its key")),
    typed: Some(last_column),
    comparison: None,
    operator: None,
};

fn last_column(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let key = args.first().zip(types.get(1..)).and_then(|(tid, types)| to_key(tid, types));
    Ok(key.and_then(|mut values| values.pop()).unwrap_or(Datum::Null))
}

/// Drivers would read the first six bytes as a page and an item.
fn no_binary_format() -> Error {
    Error::unsupported("the binary format of tid").hint("Cast the value to text.")
}

fn input(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    let invalid = || invalid_syntax("tid", text);
    let digits = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).ok_or_else(invalid)?;
    if digits.contains(',') {
        return Err(Error::unsupported("a tid with a page and an item number")
            .detail("The ctid of a row is made from its primary key."));
    }
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok();
    digits.as_bytes().chunks(2).map(byte).collect::<Option<_>>().ok_or_else(invalid)
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    out.push(b'(');
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    out.extend(digits.map(|digit| if digit < 10 { b'0' + digit } else { b'a' + digit - 10 }));
    out.push(b')');
    Ok(())
}
