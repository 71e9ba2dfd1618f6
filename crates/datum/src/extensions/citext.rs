//! citext: text that is compared without case. A value has its lower case as its key, and keeps its spelling.

use crate::builtin::{Builtin, Cast, Definition, Order, damaged, facts, keyed, split_keyed};
use crate::cast::CastContext::{self, Assignment, Implicit};
use crate::error::Result;
use crate::get;
use crate::settings::FormatSettings;
use crate::text::lower;
use crate::types::{ColumnType, Type, TypeFacts};
use crate::value::Datum;

const TYPE: Type = Type::Builtin(Builtin::Citext);

pub(crate) static CITEXT: Definition = Definition {
    order: Order::Keyed,
    binary_text_at: Some(0),
    operator_class: Some((14_497, 14_496, "citext_ops", "citext_ops")),
    casts: &[
        to(Type::Text, Implicit),
        to(Type::Varchar, Implicit),
        to(Type::Bpchar, Assignment),
        from(Type::Text),
        from(Type::Varchar),
        from(Type::Bpchar),
        from(Type::Bool),
    ],
    ..Definition::new(
        TypeFacts {
            collation: crate::collation::DEFAULT_OID,
            ..facts(
                Builtin::Citext,
                "citext",
                14_498,
                14_499,
                'S',
                ["citextin", "citextout", "citextrecv", "citextsend"],
            )
        },
        |text, _| Ok(pack(text)),
        |bytes, _, out| write(bytes, out),
        |bytes| Ok(pack(crate::binary::from_binary(bytes, Type::Text)?.as_str().unwrap_or_default())),
        write,
    )
};

const fn to(to: Type, context: CastContext) -> Cast {
    fn convert(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
        Ok(Datum::text(spelling(get::packed(value)?)?))
    }
    Cast { from: TYPE, to, context, convert }
}

const fn from(from: Type) -> Cast {
    fn convert(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
        Ok(Builtin::Citext.value(match value {
            Datum::Bool(truth) => pack(&truth.to_string()),
            _ => pack(get::txt(value)?),
        }))
    }
    fn unpadded(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
        Ok(Builtin::Citext.value(pack(get::bp(value)?)))
    }
    Cast {
        from,
        to: TYPE,
        context: Assignment,
        convert: if matches!(from, Type::Bpchar) { unpadded } else { convert },
    }
}

pub fn pack(text: &str) -> Vec<u8> {
    keyed(lower(text).as_bytes(), text.as_bytes())
}

/// The text of a value, as it was written.
pub fn spelling(bytes: &[u8]) -> Result<String> {
    let (key, rest) = split_keyed(bytes)?;
    String::from_utf8(if rest.is_empty() { key } else { rest }.to_vec()).map_err(|_| damaged())
}

fn write(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    out.extend_from_slice(spelling(bytes)?.as_bytes());
    Ok(())
}
