//! `normal_rand` of tablefunc. Its other functions run queries, so they are routines (`exec::routines::tablefunc`).

use datum::error::{Result, invalid};
use datum::value_limit::collect_rows;
use datum::volatility::Volatility::Volatile;
use datum::{Datum, Type, get, interrupt};

use crate::builtin::Part;
use crate::expr::EvalContext;
use crate::function::ArgType::{self, Exact};
use crate::function::SetFunction;
use crate::functions::arity;
use crate::functions::declare::{INT, returns, set};
use crate::functions::postgres18::numbers::random_normal;

/// What tablefunc adds to the registry.
pub(crate) static PART: Part = Part { functions: &[], operators: &[], sets: SETS, aggregates: &[] };

const DOUBLE: ArgType = Exact(Type::Float8);

#[rustfmt::skip]
static SETS: &[SetFunction] = &[
    set("normal_rand", 16100, &[INT, DOUBLE, DOUBLE], &[("normal_rand", returns(DOUBLE))], Volatile, normal_rand),
];

fn normal_rand(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let (count, distribution) = args.split_first().ok_or_else(|| arity("normal_rand"))?;
    let count = u32::try_from(get::i4(count)?).map_err(|_| invalid("number of rows cannot be negative"))?;
    collect_rows((0..count).map(|_| {
        interrupt::check()?;
        Ok(vec![random_normal(distribution, ctx)?])
    }))
}
