//! The functions and operators of access control lists. The values are defined in [`datum::builtin::aclitem`].

use datum::builtin::aclitem::{Item, LIST, TYPE, items};
use datum::error::Result;
use datum::volatility::Volatility::{Immutable, Stable};
use datum::{Datum, Type};

use super::Part;
use crate::EvalContext;
use crate::function::ArgType::{self, Exact};
use crate::function::Comparison;
use crate::functions::declare::{BOOL, TEXT, behind, comparison, f};
use crate::functions::registry::o;
use crate::functions::type_io::{PLAIN, output, read};
use crate::functions::{arity, compare, session};

const ITEM: ArgType = Exact(TYPE);
const OID: ArgType = Exact(Type::Oid);

#[rustfmt::skip]
pub(super) static PART: Part = Part {
    functions: &[
        f("aclitemin", 1031, PLAIN, ITEM, Stable, |args, ctx| read(args, TYPE, ctx)),
        output("aclitemout", 1032, &[ITEM], Stable),
        behind("@>", f("aclcontains", 1037, &[Exact(LIST), ITEM], BOOL, Immutable, contains)),
        comparison("aclitemeq", 1062, &[ITEM, ITEM], Comparison::Eq, compare::eq),
        f("makeaclitem", 1365, &[OID, OID, TEXT, BOOL], ITEM, Stable, session::makeaclitem),
    ],
    operators: &[o("@>", 968, 1037, "", ""), o("=", 974, 1062, "=", "")],
    sets: &[],
    aggregates: &[],
};

fn contains(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let [list, wanted] = args else { return Err(arity("aclcontains")) };
    let wanted = Item::of(wanted)?;
    Ok(Datum::Bool(items(list)?.iter().any(|item| item.contains(&wanted))))
}
