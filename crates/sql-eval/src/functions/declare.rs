//! Short forms for the tables of functions that are not generated.

use datum::types::Type;
use datum::volatility::Volatility;

use crate::function::ArgType::{self, Exact};
use crate::function::{Comparison, Function, ReturnType, ScalarFn, SetFn, SetFunction};

pub(crate) const BOOL: ArgType = Exact(Type::Bool);
pub(crate) const INT: ArgType = Exact(Type::Int4);
pub(crate) const FLOAT: ArgType = Exact(Type::Float4);
pub(crate) const TEXT: ArgType = Exact(Type::Text);
pub(crate) const TEXTS: ArgType = Exact(Type::Array(&Type::Text));
pub(crate) const JSON: ArgType = Exact(Type::Json);
pub(crate) const JSONB: ArgType = Exact(Type::Jsonb);
pub(crate) const DICTIONARY: ArgType = Exact(Type::RegDictionary);

/// The type of a parameter as a result type.
pub(crate) const fn returns(ty: ArgType) -> ReturnType {
    match ty {
        Exact(ty) => ReturnType::Exact(ty),
        ArgType::AnyArray => ReturnType::AnyArray,
        _ => ReturnType::AnyElement,
    }
}

/// A strict function.
pub(crate) const fn f(
    name: &'static str,
    oid: u32,
    args: &'static [ArgType],
    result: ArgType,
    volatility: Volatility,
    eval: ScalarFn,
) -> Function {
    let ret = returns(result);
    Function {
        name,
        oid,
        args,
        variadic: false,
        ret,
        strict: true,
        volatility,
        eval,
        typed: None,
        comparison: None,
        operator: None,
    }
}

/// A function that is also called with NULL.
pub(crate) const fn lax(function: Function) -> Function {
    Function { strict: false, ..function }
}

/// A function that is shown as this operator.
pub(crate) const fn behind(symbol: &'static str, function: Function) -> Function {
    Function { operator: Some(symbol), ..function }
}

/// A comparison in the default order of a type.
pub(crate) const fn comparison(
    name: &'static str,
    oid: u32,
    args: &'static [ArgType],
    comparison: Comparison,
    eval: ScalarFn,
) -> Function {
    let function = behind(comparison.symbol(), f(name, oid, args, BOOL, Volatility::Immutable, eval));
    Function { comparison: Some(comparison), ..function }
}

/// A strict set-returning function.
pub(crate) const fn set(
    name: &'static str,
    oid: u32,
    args: &'static [ArgType],
    columns: &'static [(&'static str, ReturnType)],
    volatility: Volatility,
    eval: SetFn,
) -> SetFunction {
    SetFunction { name, oid, args, variadic: false, columns, strict: true, volatility, eval }
}
