//! `pg_identify_object` and its form that returns arrays.

use datum::{Datum, Result, Type};
use sql::deparse::quote_identifier;

use super::{CatalogCall, CatalogFunction, function, oid, optional, rows_of};
use crate::addresses::Address;

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] =
    &[function("pg_identify_object", identity), function("pg_identify_object_as_address", names)];

fn address(call: &CatalogCall<'_>) -> Result<Option<Address>> {
    let [class, id, column] = call.args()?;
    Ok(Address::find(call.catalog, (oid(class).0, oid(id).0, oid(column).0)))
}

fn identity(call: &CatalogCall<'_>) -> Result<Datum> {
    let row = address(call)?.map_or(vec![Datum::Null; 4], |it| {
        // A column has the name of its table here.
        let name =
            if it.key.2 == 0 { it.names.last().filter(|_| it.has_unique_name) } else { it.names.get(1) };
        let schema =
            it.schema.as_ref().filter(|_| !matches!(it.kind, "trigger" | "policy" | "default value"));
        let [schema, name] = [schema, name].map(|part| optional(part.map(|part| quote_identifier(part))));
        vec![Datum::text(it.kind), schema, name, Datum::text(&it.identity)]
    });
    Ok(rows_of(&[Type::Text; 4], std::iter::once(row)))
}

fn names(call: &CatalogCall<'_>) -> Result<Datum> {
    const TEXTS: Type = Type::Array(&Type::Text);
    let row = address(call)?.map_or(vec![Datum::Null; 3], |it| {
        let [names, args] = it.as_arrays();
        vec![Datum::text(it.kind), names, args]
    });
    Ok(rows_of(&[Type::Text, TEXTS, TEXTS], std::iter::once(row)))
}
