//! The text of `regclass` and its relatives, and the input of `aclitem`, also inside of arrays and rows. The caller
//! knows the catalog.

use super::{array, composite};
use crate::builtin::aclitem;
use crate::error::Result;
use crate::settings::FormatSettings;
use crate::{ColumnType, Datum, Type};

/// Whether the text of a type has names of objects. The type `record` does not say: see [`value_has_names`].
pub fn has_names(ty: Type) -> bool {
    has_part(ty, Type::is_object)
}

/// Whether the input of a type looks up names.
pub fn reads_names(ty: Type) -> bool {
    has_part(ty, |part| part.is_object() || part == aclitem::TYPE)
}

fn has_part(ty: Type, is_wanted: fn(Type) -> bool) -> bool {
    match ty {
        Type::Array(element) => has_part(*element, is_wanted),
        Type::Composite(found) => found.fields().iter().any(|field| has_part(field.ty.ty, is_wanted)),
        other => is_wanted(other),
    }
}

/// Whether the text of some values of a type has names of objects.
pub fn may_have_names(ty: Type) -> bool {
    ty.innermost() == Type::Record || has_names(ty)
}

/// Whether the text of this value has names of objects.
pub fn value_has_names(value: &Datum, ty: Type) -> bool {
    match value {
        Datum::Oid(_) => ty.is_object(),
        Datum::Array(array) if array.element == Type::Record => {
            array.items.iter().any(|item| value_has_names(item, Type::Record))
        }
        Datum::Array(array) => has_names(array.element),
        Datum::Record(record) => record.fields.iter().zip(&record.types).any(|(field, ty)| {
            if ty.innermost() == Type::Record { value_has_names(field, *ty) } else { has_names(*ty) }
        }),
        _ => false,
    }
}

/// [`super::from_text`], where `find` gives the OID for the name of an object, and reads an `aclitem`.
pub fn from_text(
    text: &str,
    ty: ColumnType,
    settings: &FormatSettings,
    find: &dyn Fn(&str, Type) -> Result<Datum>,
) -> Result<Datum> {
    let part = |text: &str, ty: ColumnType| from_text(text, ty, settings, find);
    match ty.ty {
        other if !reads_names(other) => super::from_text(text, ty, settings),
        Type::Array(element) => array::parse(text, ColumnType::with_typmod(*element, ty.typmod), &part),
        Type::Composite(found) => composite::parse(text, found, &part),
        _ if text == "-" || text.trim().parse::<u32>().is_ok() => super::from_text(text, ty, settings),
        object => find(text, object),
    }
}

/// The value with the result of `name` in place of the OID of each object. It serves only to be written as text.
pub fn with_names(value: &Datum, ty: Type, name: &dyn Fn(u32, Type) -> Result<Datum>) -> Result<Datum> {
    match value {
        Datum::Oid(oid) if ty.is_object() => name(*oid, ty),
        Datum::Array(array) if has_names(ty) || value_has_names(value, ty) => {
            let element = ty.element().unwrap_or(array.element);
            let items = array.items.iter().map(|item| with_names(item, element, name));
            let shown = if element.is_object() { Type::Text } else { Type::Record };
            Ok(array.with_items(shown, items.collect::<Result<Vec<Datum>>>()?).into())
        }
        Datum::Record(record) if value_has_names(value, ty) => {
            let fields =
                record.fields.iter().zip(&record.types).map(|(field, ty)| with_names(field, *ty, name));
            Ok(Datum::record(fields.collect::<Result<Vec<Datum>>>()?, record.types.clone()))
        }
        other => Ok(other.clone()),
    }
}
