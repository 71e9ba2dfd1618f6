//! xid8: the id of a transaction. The stored bytes are the number: 8 bytes, big endian.

use super::{Builtin, Cast, Definition, Order, at_end, damaged, facts, send_as_stored, take};
use crate::cast::CastContext;
use crate::error::Result;
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::types::TypeFacts;
use crate::{Datum, Type, get};

const FUNCTIONS: [&str; 4] = ["xid8in", "xid8out", "xid8recv", "xid8send"];
pub const TYPE: Type = Type::Builtin(Builtin::Xid8);

pub(super) static XID8: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10053, 5067, "xid8_ops", "xid8_ops")),
    casts: &[Cast {
        from: TYPE,
        to: Type::Xid,
        context: CastContext::Explicit,
        convert: |value, _, _| low_half(value),
    }],
    ..Definition::new(
        TypeFacts {
            len: 8,
            by_value: true,
            align: 'd',
            storage: 'p',
            ..facts(Builtin::Xid8, "xid8", 5069, 271, 'U', FUNCTIONS)
        },
        input,
        output,
        |mut bytes| take::<8>(&mut bytes).and_then(|number| at_end(bytes).map(|()| number.to_vec())),
        send_as_stored,
    )
};

/// A value of the type.
pub fn value(id: u64) -> Datum {
    Builtin::Xid8.value(id.to_be_bytes())
}

/// The id in a value of this type, or in a bigint.
pub fn id_of(value: &Datum) -> Result<u64> {
    match value {
        Datum::Int8(id) => Ok(id.cast_unsigned()),
        _ => number(get::packed(value)?),
    }
}

fn number(bytes: &[u8]) -> Result<u64> {
    bytes.try_into().map(u64::from_be_bytes).map_err(|_| damaged())
}

pub fn low_half(value: &Datum) -> Result<Datum> {
    Ok(Datum::Oid(number(get::packed(value)?)? as u32))
}

fn input(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    let digits = text.trim_matches(super::is_space);
    let number = match digits.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok(),
        None => digits.parse().ok().or_else(|| digits.parse().ok().map(i64::cast_unsigned)),
    };
    number.map(|number| number.to_be_bytes().to_vec()).ok_or_else(|| invalid_syntax("xid8", text))
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    out.extend_from_slice(number(bytes)?.to_string().as_bytes());
    Ok(())
}
