//! The helper functions of `information_schema`, with which tools compute the lengths and precisions of columns.

use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};

use super::{CatalogCall, CatalogFunction, function};
use crate::information_schema::{Measures, measures};

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("_pg_char_max_length", |call| measure(call, |it| it.characters)),
    function("_pg_char_octet_length", |call| measure(call, |it| it.octets)),
    function("_pg_datetime_precision", |call| measure(call, |it| it.datetime)),
    function("_pg_numeric_precision", |call| measure(call, |it| it.precision)),
    function("_pg_numeric_precision_radix", |call| measure(call, |it| it.radix)),
    function("_pg_numeric_scale", |call| measure(call, |it| it.scale)),
    function("_pg_truetypid", |call| below_domain(call, ["atttypid", "typbasetype"], Type::Oid)),
    function("_pg_truetypmod", |call| below_domain(call, ["atttypmod", "typtypmod"], Type::Int4)),
];

/// The arguments are a type and its modifier.
fn measure(call: &CatalogCall<'_>, pick: fn(Measures) -> Option<i32>) -> Result<Datum> {
    let [_, modifier] = call.args::<2>()?;
    let modifier = datum::get::i4(modifier)?.max(-1);
    let found =
        Type::from_oid(call.id().0).and_then(|ty| pick(measures(ColumnType::with_typmod(ty, modifier))));
    Ok(found.map_or(Datum::Null, Datum::Int4))
}

/// The arguments are rows of pg_attribute and pg_type. The result is a field of the second if that is a domain.
fn below_domain(call: &CatalogCall<'_>, [of_column, of_domain]: [&str; 2], result: Type) -> Result<Datum> {
    let [column, ty] = call.args::<2>()?;
    let is_domain = matches!(field(ty, "typbasetype", Type::Oid), Some(Datum::Oid(1..)));
    let found = if is_domain { field(ty, of_domain, result) } else { field(column, of_column, result) };
    found.cloned().ok_or_else(|| {
        Error::new(
            sqlstate::DATATYPE_MISMATCH,
            format!("{} takes rows of pg_attribute and pg_type", call.name),
        )
    })
}

fn field<'a>(row: &'a Datum, name: &str, ty: Type) -> Option<&'a Datum> {
    let Datum::Record(row) = row else { return None };
    let at =
        (0..row.fields.len()).find(|at| row.name(*at).as_str() == name && row.types.get(*at) == Some(&ty))?;
    row.fields.get(at)
}
