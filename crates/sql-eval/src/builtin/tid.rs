//! The functions and operators of tid. The values are defined in [`datum::builtin::tid`].

use datum::builtin::Builtin;
use datum::builtin::tid::to_key;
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
pub const FROM_KEY: &str = "holdfast_key_to_tid";

#[rustfmt::skip]
pub(super) static PART: Part = Part {
    functions: &[
        f(FROM_KEY, 12_901, &[Exact(Type::Record)], false, ReturnType::Exact(Type::Builtin(Builtin::Tid)), true, Immutable, Plain(from_key), None, None),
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

/// An expression for the last value of [`to_key`], or NULL.
pub fn key_column(tid: Expr, types: &[Type]) -> Expr {
    let args = std::iter::once(tid).chain(types.iter().map(|ty| Expr::Const(Datum::Null, *ty))).collect();
    Expr::Call { function: &KEY_COLUMN, args, ty: types.last().copied().unwrap_or(Type::Unknown) }
}

/// Only the optimiser makes calls of it. It counts as stable, so that it is never sent to another node.
static KEY_COLUMN: Function = Function {
    name: "holdfast_tid_to_key",
    oid: 0,
    args: &[ArgType::Any],
    variadic: true,
    ret: ReturnType::Exact(Type::Unknown),
    strict: false,
    volatility: Stable,
    eval: |_, _| Err(Error::internal("a tid is read without the types of its key")),
    typed: Some(last_column),
    comparison: None,
    operator: None,
};

fn last_column(args: &[Datum], types: &[Type], _: &EvalContext<'_>) -> Result<Datum> {
    let key = args.first().zip(types.get(1..)).and_then(|(tid, types)| to_key(tid, types));
    Ok(key.and_then(|mut values| values.pop()).unwrap_or(Datum::Null))
}
