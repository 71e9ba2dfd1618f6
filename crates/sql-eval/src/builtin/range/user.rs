//! The constructor functions of the types that CREATE TYPE … AS RANGE defines.

use datum::builtin::range::Shape;
use datum::builtin::range::user::RangeType;
use datum::error::{Error, Result};
use datum::volatility::Volatility::Immutable;
use datum::{Datum, Type};

use super::functions;
use crate::builtin::Part;
use crate::expr::{EvalContext, Expr};
use crate::function::ArgType::{AnyElement, AnyMultirange, AnyRange, Exact};
use crate::function::{self, ReturnType};
use crate::functions::arity;
use crate::functions::registry::Code::Typed;
use crate::functions::registry::f;

/// The function behind the constructors. Its first argument is a NULL of the type that it makes. Stored expressions
/// have this form, which no other function can hide.
pub const CONSTRUCTOR: &str = "range_of_type";

#[rustfmt::skip]
pub(crate) static PART: Part = Part {
    functions: &[
        f(CONSTRUCTOR, 12_902, &[AnyRange, AnyElement, AnyElement], false, ReturnType::AnyRange, false, Immutable, Typed(construct), None, None),
        f(CONSTRUCTOR, 12_903, &[AnyRange, AnyElement, AnyElement, Exact(Type::Text)], false, ReturnType::AnyRange, false, Immutable, Typed(construct), None, None),
        f(CONSTRUCTOR, 12_904, &[AnyMultirange, AnyRange], true, ReturnType::AnyMultirange, false, Immutable, Typed(construct), None, None),
    ],
    operators: &[],
    sets: &[],
    aggregates: &[],
};

fn construct(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let (Some((_, args)), Some(ty)) = (args.split_first(), types.first()) else {
        return Err(arity(CONSTRUCTOR));
    };
    let shape = match ty {
        Type::Range(found) => found.shape(),
        Type::Builtin(tag) => Shape::built_in(*tag)?,
        _ => return Err(Error::internal("a constructor has no range type")),
    };
    functions::make(shape, args)
}

/// The types of the parameters of a type's constructor with so many arguments, if there is one.
pub fn constructor_parameters(ty: &RangeType, count: usize) -> Option<Vec<Type>> {
    let subtype = ty.definition.subtype;
    match count {
        _ if ty.definition.is_multirange => Some(vec![ty.partner(); count]),
        2 => Some(vec![subtype, subtype]),
        3 => Some(vec![subtype, subtype, Type::Text]),
        _ => None,
    }
}

/// The call of a type's constructor. The arguments have the types of [`constructor_parameters`].
pub fn constructor_call(ty: Type, mut args: Vec<Expr>) -> Option<Expr> {
    args.insert(0, Expr::Const(Datum::Null, ty));
    let types: Vec<Type> = args.iter().map(Expr::ty).collect();
    Some(Expr::Call { function: function::function(CONSTRUCTOR, &types)?, args, ty })
}
