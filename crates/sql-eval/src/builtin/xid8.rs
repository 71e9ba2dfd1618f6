//! The functions and operators of transaction ids. The values are defined in [`datum::builtin::xid8`].

use datum::builtin::xid8::{TYPE, low_half};
use datum::error::Result;
use datum::volatility::Volatility::{Immutable, Stable};
use datum::{Datum, Type, codec};

use super::Part;
use crate::EvalContext;
use crate::aggregate::{AggregateFunction, AggregateKind};
use crate::function::ArgType::{self, Exact};
use crate::function::Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
use crate::functions::declare::{INT, comparison, f, returns};
use crate::functions::registry::o;
use crate::functions::{arity, compare, misc, session};
use crate::inverted::{FNV_START, fnv};

/// The name of the function that gives the xmin of the rows that the statement writes.
pub const WRITTEN_XMIN: &str = "holdfast_written_xmin";

/// The name of the function that gives the xmin of a row of a system table: a hash of a record of its columns.
pub const CATALOG_XMIN: &str = "holdfast_catalog_xmin";

const ONE: ArgType = Exact(TYPE);
const TWO: &[ArgType] = &[ONE, ONE];
const XID: ArgType = Exact(Type::Xid);

#[rustfmt::skip]
pub(super) static PART: Part = Part {
    functions: &[
        comparison("xid8eq", 5084, TWO, Eq, compare::eq),
        comparison("xid8ne", 5085, TWO, Ne, compare::ne),
        comparison("xid8lt", 5034, TWO, Lt, compare::lt),
        comparison("xid8gt", 5035, TWO, Gt, compare::gt),
        comparison("xid8le", 5036, TWO, Le, compare::le),
        comparison("xid8ge", 5037, TWO, Ge, compare::ge),
        f("xid8cmp", 5096, TWO, INT, Immutable, misc::cmp),
        f("xid8_larger", 5097, TWO, ONE, Immutable, misc::larger),
        f("xid8_smaller", 5098, TWO, ONE, Immutable, misc::smaller),
        f("xid", 5071, &[ONE], XID, Immutable, xid),
        f("pg_current_xact_id", 5059, &[], ONE, Stable, session::pg_current_xact_id),
        f("pg_current_xact_id_if_assigned", 5060, &[], ONE, Stable, session::pg_current_xact_id_if_assigned),
        f(WRITTEN_XMIN, 12_950, &[], XID, Stable, session::holdfast_written_xmin),
        f(CATALOG_XMIN, 12_951, &[Exact(Type::Record)], XID, Immutable, catalog_xmin),
    ],
    operators: &[
        o("=", 5068, 5084, "=", "<>"),
        o("<>", 5072, 5085, "<>", "="),
        o("<", 5073, 5034, ">", ">="),
        o(">", 5074, 5035, "<", "<="),
        o("<=", 5075, 5036, ">=", ">"),
        o(">=", 5076, 5037, "<=", "<"),
    ],
    sets: &[],
    aggregates: &[
        AggregateFunction { name: "max", oid: 5099, args: &[ONE], ret: returns(ONE), partial: true, kind: AggregateKind::Max },
        AggregateFunction { name: "min", oid: 5100, args: &[ONE], ret: returns(ONE), partial: true, kind: AggregateKind::Min },
    ],
};

fn xid(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    low_half(args.first().ok_or_else(|| arity("xid"))?)
}

fn catalog_xmin(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let mut bytes = Vec::new();
    codec::put_entry(&mut bytes, 0, args.first().ok_or_else(|| arity(CATALOG_XMIN))?);
    let hash = fnv(FNV_START, 0, &bytes);
    // Like any xmin it fits an integer. The ids below 3 have special meanings.
    Ok(Datum::Oid((((hash ^ (hash >> 32)) % (1 << 31)) as u32).max(3)))
}
