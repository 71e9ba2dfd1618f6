//! The functions and operators of tid. The values are defined in [`datum::builtin::tid`].

use datum::builtin::Builtin;
use datum::builtin::tid::{integer_below, of_integer, to_key};
use datum::error::{Error, Result};
use datum::volatility::Volatility::{Immutable, Stable};
use datum::{Datum, Type, key};

use super::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::{Function, ReturnType};
use crate::functions::registry::Code::Plain;
use crate::functions::registry::f;
use crate::{EvalContext, Expr};

/// The name of the function that makes the ctid of a row from a record of its primary key.
const FROM_KEY: &str = "holdfast_key_to_tid";
/// The same for a key of one integer, in a session that shows a tid as `(page,item)`.
pub const FROM_INTEGER: &str = "holdfast_integer_to_tid";

/// Whether the function with this name makes the ctid of a row.
pub fn makes_ctid(name: &str) -> bool {
    name == FROM_KEY || name == FROM_INTEGER
}

/// The ctid of the row whose key is this record. `shows_positions`: the session shows a tid as `(page,item)`.
pub fn of_key(key: Expr, shows_positions: bool) -> Expr {
    let ty = Type::Builtin(Builtin::Tid);
    if let Expr::Row(fields, _) = &key {
        let is_position = shows_positions && matches!(&fields[..], [only] if is_integer(only.ty()));
        let name = if is_position { FROM_INTEGER } else { FROM_KEY };
        if let Some(function) = crate::function::function(name, &[Type::Record]) {
            return Expr::Call { function, args: vec![key], ty };
        }
    }
    Expr::Call { function: &FROM_MEMBER_KEY, args: vec![key, Expr::bool(shows_positions)], ty }
}

/// The record of the key, if the expression is the ctid of a table with descendants. Their keys may differ.
pub fn member_key(expr: &Expr) -> Option<&Expr> {
    match expr {
        Expr::Call { function, args, .. } if std::ptr::eq(*function, &FROM_MEMBER_KEY) => args.first(),
        _ => None,
    }
}

/// Such a ctid as that of one descendant, once its key is a list of columns. Other expressions stay.
pub fn in_member(expr: Expr) -> Expr {
    if let (Some(key), Expr::Call { args, .. }) = (member_key(&expr), &expr) {
        return of_key(key.clone(), matches!(args.get(1), Some(Expr::Const(Datum::Bool(true), _))));
    }
    expr
}

static FROM_MEMBER_KEY: Function = Function {
    ret: ReturnType::Exact(Type::Builtin(Builtin::Tid)),
    strict: true,
    eval: from_member_key,
    ..of_optimizer("holdfast_member_key_to_tid")
};

fn from_member_key(args: &[Datum], context: &EvalContext<'_>) -> Result<Datum> {
    match args {
        [Datum::Record(key), Datum::Bool(true)] if matches!(&key.types[..], [only] if is_integer(*only)) => {
            from_integer(args, context)
        }
        _ => from_key(args, context),
    }
}

fn is_integer(ty: Type) -> bool {
    matches!(ty, Type::Int2 | Type::Int4 | Type::Int8)
}

#[rustfmt::skip]
pub(super) static PART: Part = Part {
    functions: &[
        f(FROM_KEY, 12_901, &[Exact(Type::Record)], false, ReturnType::Exact(Type::Builtin(Builtin::Tid)), true, Immutable, Plain(from_key), None, None),
        f(FROM_INTEGER, 12_907, &[Exact(Type::Record)], false, ReturnType::Exact(Type::Builtin(Builtin::Tid)), true, Immutable, Plain(from_integer), None, None),
    ],
    operators: &[],
    sets: &[],
    aggregates: &[],
};

/// NULL if the key is: an outer join has no row there.
fn from_key(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let Some(Datum::Record(record)) = args.first() else { return Ok(Datum::Null) };
    let mut bytes = Vec::new();
    for column in record.fields.iter() {
        if column.is_null() {
            return Ok(Datum::Null);
        }
        key::encode(column, false, false, &mut bytes)?;
    }
    Ok(Builtin::Tid.value(bytes))
}

fn from_integer(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let Some(Datum::Record(record)) = args.first() else { return Ok(Datum::Null) };
    record.fields.first().map_or(Ok(Datum::Null), of_integer)
}

/// An expression for an inclusive bound on an integer key of this type, which follows from such a bound on its ctid.
pub fn key_bound(tid: Expr, ty: Type, is_upper: bool) -> Expr {
    let args = vec![tid, Expr::Const(Datum::Null, ty), Expr::Const(Datum::Bool(is_upper), Type::Bool)];
    Expr::Call { function: &KEY_BOUND, args, ty: Type::Int8 }
}

static KEY_BOUND: Function = Function { typed: Some(bound), ..of_optimizer("holdfast_tid_to_bound") };

fn bound(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let ([tid, _, Datum::Bool(is_upper)], [_, ty, _]) = (args, types) else { return Ok(Datum::Null) };
    // (0,0) lies below the keys up to 0.
    let near = integer_below(tid).filter(|key| *key > 0 || *is_upper);
    let exact = || {
        let key = to_key(tid, &[*ty])?.pop()?;
        key.as_i64().filter(|_| of_integer(&key).is_ok_and(|own| own == *tid))
    };
    Ok(Datum::Int8(near.or_else(exact).unwrap_or(if *is_upper { i64::MAX } else { i64::MIN })))
}

/// An expression for the last value of [`to_key`], or NULL.
pub fn key_column(tid: Expr, types: &[Type]) -> Expr {
    let args = std::iter::once(tid).chain(types.iter().map(|ty| Expr::Const(Datum::Null, *ty))).collect();
    Expr::Call { function: &KEY_COLUMN, args, ty: types.last().copied().unwrap_or(Type::Unknown) }
}

static KEY_COLUMN: Function = Function { typed: Some(last_column), ..of_optimizer("holdfast_tid_to_key") };

/// A function that no statement can name. It counts as stable, so that it is never sent to another node.
const fn of_optimizer(name: &'static str) -> Function {
    Function {
        name,
        oid: 0,
        args: &[ArgType::Any],
        variadic: true,
        ret: ReturnType::Exact(Type::Unknown),
        strict: false,
        volatility: Stable,
        eval: |_, _| Err(Error::internal("a tid is read without the types of its key")),
        typed: None,
        comparison: None,
        operator: None,
    }
}

fn last_column(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let key = args.first().zip(types.get(1..)).and_then(|(tid, types)| to_key(tid, types));
    Ok(key.and_then(|mut values| values.pop()).unwrap_or(Datum::Null))
}
