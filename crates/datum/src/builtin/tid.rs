//! tid: the type of the system column ctid. Rows have no physical address here, so a value names a row by its primary
//! key. The stored bytes are the key encodings of the key's columns, ascending. The text is these bytes in hexadecimal,
//! in parentheses.

use super::{Builtin, Definition, Order, facts};
use crate::error::{Error, Result};
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::{Datum, Type, key};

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

/// The values of a primary key with these types, or of its first columns, in a tid. `None` if it has no such values.
pub fn to_key(tid: &Datum, types: &[Type]) -> Option<Vec<Datum>> {
    let Datum::Packed(Builtin::Tid, bytes) = tid else { return None };
    let mut input: &[u8] = bytes;
    let mut next = |ty: &Type| key::decode(&mut input, *ty, false, false).ok();
    types.iter().map(|ty| next(ty).filter(|value| !value.is_null())).collect()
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
