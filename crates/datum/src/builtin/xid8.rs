//! xid8: the id of a transaction, and the functions that return such ids. The stored bytes are the number: 8 bytes,
//! big endian.

use super::{Builtin, Cast, Definition, Order, Part, at_end, damaged, facts, send_as_stored, take};
use crate::aggregate::{AggregateFunction, AggregateKind};
use crate::cast::CastContext;
use crate::error::Result;
use crate::function::ArgType::{self, Exact};
use crate::function::Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
use crate::function::Volatility::{Immutable, Stable};
use crate::functions::declare::{INT, comparison, f, returns};
use crate::functions::registry::o;
use crate::functions::{arity, compare, get, misc, session};
use crate::inverted::{FNV_START, fnv};
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::types::TypeFacts;
use crate::{Datum, EvalContext, Type, codec};

/// The name of the function that gives the xmin of the rows that the statement writes.
pub const WRITTEN_XMIN: &str = "holdfast_written_xmin";

/// The name of the function that gives the xmin of a row of a system table: a hash of a record of its columns.
pub const CATALOG_XMIN: &str = "holdfast_catalog_xmin";

const FUNCTIONS: [&str; 4] = ["xid8in", "xid8out", "xid8recv", "xid8send"];
const TYPE: Type = Type::Builtin(Builtin::Xid8);
const ONE: ArgType = Exact(TYPE);
const TWO: &[ArgType] = &[ONE, ONE];
const XID: ArgType = Exact(Type::Xid);

pub(super) static XID8: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10053, 5067, "xid8_ops", "xid8_ops")),
    casts: &[Cast {
        from: TYPE,
        to: Type::Xid,
        context: CastContext::Explicit,
        convert: |value, _, _| low_half(value),
    }],
    ..Definition::new(
        TypeFacts {
            len: 8,
            by_value: true,
            align: 'd',
            storage: 'p',
            ..facts(Builtin::Xid8, "xid8", 5069, 271, 'U', FUNCTIONS)
        },
        input,
        output,
        |mut bytes| take::<8>(&mut bytes).and_then(|number| at_end(bytes).map(|()| number.to_vec())),
        send_as_stored,
    )
};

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

/// A value of the type.
pub fn value(id: u64) -> Datum {
    Builtin::Xid8.value(id.to_be_bytes())
}

fn number(bytes: &[u8]) -> Result<u64> {
    bytes.try_into().map(u64::from_be_bytes).map_err(|_| damaged())
}

fn low_half(value: &Datum) -> Result<Datum> {
    Ok(Datum::Oid(number(get::packed(value)?)? as u32))
}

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

fn input(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    let digits = text.trim_matches(super::is_space);
    let number = match digits.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok(),
        None => digits.parse().ok().or_else(|| digits.parse().ok().map(i64::cast_unsigned)),
    };
    number.map(|number| number.to_be_bytes().to_vec()).ok_or_else(|| invalid_syntax("xid8", text))
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    out.extend_from_slice(number(bytes)?.to_string().as_bytes());
    Ok(())
}
