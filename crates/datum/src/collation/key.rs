//! Collation keys: values that compare, hash and group as their texts do in a collation.
//!
//! ```text
//!   compared: ff · sort key        kept beside it: the text
//! ```
//! A key has the form of a `citext`, which also is compared by other bytes than it shows. So it needs no operators or
//! formats of its own. No text begins with `ff`, which tells the two apart. The key of an array or a row is an array or
//! a row of keys.

use std::sync::Arc;

use super::Rules;
use crate::builtin::{Builtin, damaged, keyed, split_keyed};
use crate::error::{Error, Result};
use crate::extensions::citext;
use crate::{Datum, Type};

/// The type of the key of a text.
pub const TYPE: Type = Type::Builtin(Builtin::Citext);
const MARK: u8 = 0xff;

/// The type of the keys of a type's values.
pub fn type_for(ty: Type) -> Type {
    match ty {
        Type::Array(element) if element.is_row() => Type::Array(&Type::Record),
        Type::Array(_) if ty.is_collatable() => Type::Array(&TYPE),
        _ if ty.is_row() => Type::Record,
        _ if ty.is_collatable() => TYPE,
        other => other,
    }
}

/// The bytes that a key is compared by, if the value is the key of a text.
pub(crate) fn compared_bytes(value: &Datum) -> Option<&[u8]> {
    let Datum::Packed(Builtin::Citext, bytes) = value else { return None };
    split_keyed(bytes).ok()?.0.strip_prefix(&[MARK])
}

/// Whether a value is the key of a text, or an array of such.
pub fn is_key(value: &Datum) -> bool {
    match value {
        Datum::Array(array) => array.element == TYPE && array.items.iter().any(is_key),
        _ => compared_bytes(value).is_some(),
    }
}

/// The key of a value of this type. A key is its own key.
pub fn of(value: &Datum, ty: Type, rules: &Rules) -> Result<Datum> {
    let made = |compared: &str, text: &str| {
        let mut key = Vec::with_capacity(3 * compared.len() + 8);
        key.push(MARK);
        rules.sort_key(compared, &mut key);
        Builtin::Citext.value(keyed(&key, text.as_bytes()))
    };
    Ok(match value {
        Datum::Text(text) if ty == Type::Bpchar => made(text.trim_end_matches(' '), text),
        Datum::Text(text) if ty.is_collatable() => made(text, text),
        Datum::Packed(Builtin::Citext, bytes) if compared_bytes(value).is_none() => {
            let lower_case = std::str::from_utf8(split_keyed(bytes)?.0).map_err(|_| damaged())?;
            made(lower_case, &citext::spelling(bytes)?)
        }
        _ => return of_parts(value, ty, &|_, part, ty| of(part, ty, rules)),
    })
}

/// The key of a value in the collations that a constant names: the [tag](Rules::tag) of one collation for all texts, a
/// row with a constant for each field, or NULL for the order of the bytes.
pub fn in_collations(value: &Datum, ty: Type, collations: &Datum) -> Result<Datum> {
    match collations {
        Datum::Text(tag) => of(value, ty, rules_of(tag)?),
        Datum::Record(fields) => of_parts(value, ty, &|at, part, ty| match at {
            Some(at) => in_collations(part, ty, fields.fields.get(at).unwrap_or(&Datum::Null)),
            None => in_collations(part, ty, collations),
        }),
        _ => of(value, ty, rules_of("cd|C|C|")?),
    }
}

pub fn rules_of(tag: &str) -> Result<&'static Rules> {
    Rules::from_tag(tag).ok_or_else(|| Error::internal(format!("unknown collation {tag}")))
}

/// An array or a row with the keys that `key` makes of its parts. It gets the position of a field, and none for an
/// element.
fn of_parts(
    value: &Datum,
    ty: Type,
    key: &dyn Fn(Option<usize>, &Datum, Type) -> Result<Datum>,
) -> Result<Datum> {
    Ok(match value {
        Datum::Array(array) if array.element.is_row() || array.element.is_collatable() => {
            // The elements of a cast array may still name the type before the cast.
            let element = ty.element().unwrap_or(array.element);
            let items = array.items.iter().map(|item| key(None, item, element)).collect::<Result<_>>()?;
            Datum::Array(Arc::new(array.with_items(type_for(element), items)))
        }
        Datum::Record(row) => {
            let fields = row.fields.iter().zip(&row.types).enumerate();
            let fields =
                fields.map(|(at, (field, ty))| crate::stack::with_stack(|| key(Some(at), field, *ty)));
            let types = row.types.iter().map(|ty| type_for(*ty)).collect();
            Datum::named_record(fields.collect::<Result<_>>()?, types, row.names.clone())
        }
        other => other.clone(),
    })
}

/// The inverse of [`of`]: the value of this type that a key was made of. Any other value stays as it is.
pub fn value(key: &Datum, ty: Type) -> Datum {
    match key {
        Datum::Packed(_, bytes) if compared_bytes(key).is_some() => {
            text_value(split_keyed(bytes).map_or(&[][..], |(_, text)| text), ty)
        }
        Datum::Array(array) if array.element == TYPE || array.element.is_row() => {
            let element = ty.element().unwrap_or(Type::Text);
            let items = array.items.iter().map(|item| value(item, element)).collect();
            Datum::Array(Arc::new(array.with_items(element, items)))
        }
        Datum::Record(row) => {
            // The fields of a row without a type become text, whichever type of text they had.
            let plain = |ty: &Type| match *ty {
                Type::Array(element) if *element == TYPE => Type::Array(&Type::Text),
                other if other == TYPE => Type::Text,
                other => other,
            };
            let types: Vec<Type> = match ty.composite() {
                Some(composite) => composite.fields().iter().map(|field| field.ty.ty).collect(),
                None => row.types.iter().map(plain).collect(),
            };
            let field = |(field, ty): (&Datum, &Type)| crate::stack::with_stack(|| value(field, *ty));
            let fields = row.fields.iter().zip(&types).map(field).collect();
            match ty.composite() {
                Some(composite) => composite.value(fields),
                None => Datum::named_record(fields, types, row.names.clone()),
            }
        }
        other => other.clone(),
    }
}

fn text_value(text: &[u8], ty: Type) -> Datum {
    let text = String::from_utf8_lossy(text);
    if ty == TYPE { Builtin::Citext.value(citext::pack(&text)) } else { Datum::text(text) }
}

/// The value of a key that an index has given back, without the text beside it. A deterministic collation has the text
/// in its sort key. In any other, the key stands for all equal texts, and stays as it is.
pub(crate) fn from_index(key: Datum, ty: Type, rules: &Rules) -> Datum {
    match &key {
        _ if !rules.definition().is_deterministic => key,
        Datum::Array(array) => {
            let items = array.items.iter().map(|item| from_index(item.clone(), ty.innermost(), rules));
            Datum::Array(Arc::new(array.with_items(ty.innermost(), items.collect())))
        }
        _ => match compared_bytes(&key).and_then(|bytes| bytes.splitn(2, |byte| *byte == 0).nth(1)) {
            Some(text) => text_value(text, ty),
            None => key,
        },
    }
}
