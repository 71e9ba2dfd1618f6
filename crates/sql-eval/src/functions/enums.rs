//! enum_first, enum_last, enum_range: the values of an enum type. Any value of the type selects it, even NULL.

use datum::enums::EnumType;
use datum::error::{Error, Result};
use datum::types::Type;
use datum::value::Datum;

use crate::expr::EvalContext;

fn enum_type(types: &[Type]) -> Result<&'static EnumType> {
    types
        .iter()
        .find_map(|ty| if let Type::Enum(found) = ty { Some(*found) } else { None })
        .ok_or_else(|| Error::internal("an enum function without an enum type"))
}

fn rank(at: Option<&datum::enums::EnumLabel>) -> Datum {
    at.map_or(Datum::Null, |label| Datum::Int8(label.rank))
}

pub(crate) fn enum_first(_args: &[Datum], types: &[Type], _ctx: &EvalContext<'_>) -> Result<Datum> {
    Ok(rank(enum_type(types)?.labels().first()))
}

pub(crate) fn enum_last(_args: &[Datum], types: &[Type], _ctx: &EvalContext<'_>) -> Result<Datum> {
    Ok(rank(enum_type(types)?.labels().last()))
}

pub(crate) fn enum_range_all(_args: &[Datum], types: &[Type], _ctx: &EvalContext<'_>) -> Result<Datum> {
    range(enum_type(types)?, &Datum::Null, &Datum::Null)
}

pub(crate) fn enum_range_bounds(args: &[Datum], types: &[Type], _ctx: &EvalContext<'_>) -> Result<Datum> {
    let [lower, upper] = args else { return Err(super::arity("enum_range")) };
    range(enum_type(types)?, lower, upper)
}

/// The values from one to another; NULL is no bound.
fn range(ty: &'static EnumType, lower: &Datum, upper: &Datum) -> Result<Datum> {
    let inside = |value: &Datum| (lower.is_null() || value >= lower) && (upper.is_null() || value <= upper);
    let values = ty.labels().iter().map(|label| Datum::Int8(label.rank)).filter(inside);
    Ok(Datum::array(Type::Enum(ty), values.collect()))
}
