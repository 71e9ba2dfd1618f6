//! `f(…, VARIADIC array)` for a built-in function: the elements of the array become arguments when the call runs.
//!
//! Such a call is an [`Expr::Call`] whose first argument is the name of the function. It is never sent to a leaseholder.

use datum::error::{Error, Result};
use datum::types::Type;
use datum::value::Datum;
use datum::volatility::Volatility;

use crate::expr::{EvalContext, Expr};
use crate::function::{ArgType, Function, ReturnType, functions, return_type};

static SPREAD: Function = Function {
    name: "variadic call",
    oid: 9989,
    args: &[ArgType::Any],
    variadic: true,
    ret: ReturnType::Exact(Type::Unknown),
    strict: false,
    volatility: Volatility::Stable,
    eval: |_, _| Err(Error::internal("VARIADIC is evaluated without the types of its arguments")),
    typed: Some(spread),
    comparison: None,
    operator: None,
};

/// The call of a variadic function whose last argument is an array.
pub fn call(function: &'static Function, args: Vec<Expr>) -> Expr {
    let ty = return_type(function.ret, &[], &[]).unwrap_or(Type::Text);
    let name = Expr::Const(Datum::text(function.name), Type::Text);
    Expr::Call { function: &SPREAD, args: [name].into_iter().chain(args).collect(), ty }
}

/// The name of the function, its first arguments and the array, if the expression is such a call.
pub fn parts(expr: &Expr) -> Option<(&str, &[Expr], &Expr)> {
    match expr {
        Expr::Call { function, args, .. } if std::ptr::eq(*function, &SPREAD) => match args.as_slice() {
            [Expr::Const(Datum::Text(name), _), first @ .., array] => Some((name.as_str(), first, array)),
            _ => None,
        },
        _ => None,
    }
}

fn spread(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let malformed = || Error::internal("a call with VARIADIC has no function or no array");
    let ([Datum::Text(name), first @ .., array], [_, first_types @ .., array_type]) = (args, types) else {
        return Err(malformed());
    };
    let function = functions(name).iter().find(|function| function.variadic).ok_or_else(malformed)?;
    let items = match array.as_array() {
        Some(array) => &array.items[..],
        None if function.name == "format" => &[],
        None => return Ok(Datum::Null),
    };
    let element = array_type.element().ok_or_else(malformed)?;
    let types: Vec<Type> = first_types.iter().copied().chain(items.iter().map(|_| element)).collect();
    ctx.session.semantics().scope(|| function.call(&[first, items].concat(), &types, ctx))
}
