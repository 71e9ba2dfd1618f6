//! The functions, types and system relations that are newer than version 0.3.0.
//!
//! Below cluster version 7 they are neither sent to a leaseholder nor stored in the catalog. A user may have had a
//! routine with the name of such a function before, so the binder prefers that routine. The list names what is old:
//! whatever has another OID counts as recent without a change here.

use std::sync::LazyLock;

use datum::builtin::{Builtin, jsonpath};
use datum::{Datum, Type};

use crate::released::OidLists;
use crate::{Expr, function};

/// The OIDs of what version 0.3.0 can evaluate, with all its extensions.
static RELEASED: LazyLock<OidLists> =
    LazyLock::new(|| OidLists::parse(include_str!("released_oids_0_3.txt")));

/// Whether version 0.3.0 lacks this function, aggregate or window function. Those without an OID count as old.
pub fn is_function(oid: u32) -> bool {
    oid != 0 && !RELEASED.contains("functions", oid)
}

/// Whether a user's routine of the same name comes before this function. A member of an extension has its place in
/// the search path instead.
pub fn yields_to_routines(oid: u32) -> bool {
    is_function(oid) && datum::extensions::of_member(oid).is_none()
}

/// The OIDs of all functions and aggregates with this name.
pub fn overloads(name: &str) -> impl Iterator<Item = u32> + use<> {
    let scalars = function::functions(name).iter().map(|f| f.oid);
    let sets = function::set_functions(name).iter().map(|f| f.oid);
    scalars.chain(sets).chain(function::aggregates(name).iter().map(|f| f.oid))
}

/// Whether it lacks this type, or one that it is made of.
pub fn is_type(ty: Type) -> bool {
    match ty {
        Type::Array(element) => is_type(*element),
        Type::Enum(_) => false,
        Type::Composite(composite) => composite.fields().iter().any(|field| is_type(field.ty.ty)),
        Type::Range(range) => is_type(range.definition().subtype),
        built_in => !RELEASED.contains("types", built_in.oid()),
    }
}

/// Whether it lacks this system table or view.
pub fn is_relation(oid: u32) -> bool {
    !RELEASED.contains("relations", oid)
}

/// Whether a leaseholder of version 0.3.0 lacks a part of an expression.
pub fn is_expression(expr: &Expr) -> bool {
    expr.any(&|part| is_type(part.ty()) || is_node(part))
}

/// Whether it lacks the function, the cast or the constant at the top of an expression.
pub fn is_node(node: &Expr) -> bool {
    match node {
        Expr::Call { function, .. } | Expr::AnyAll { function, .. } => {
            is_function(function.oid)
                || crate::sql_json::parts(node).is_some()
                || crate::collation::calls::has_recent_case(node)
        }
        Expr::Cast { expr, to, .. } => {
            let types = [expr.ty().innermost(), to.ty.innermost()];
            types.contains(&Type::Bytea) && types.into_iter().any(Type::is_numeric)
        }
        Expr::Const(value, _) => is_value(value),
        _ => false,
    }
}

/// Whether it would misread a value of a type that it has: an infinite interval, or a path with a newer method.
pub fn is_value(value: &Datum) -> bool {
    match value {
        Datum::Interval(interval) => interval.is_infinite(),
        Datum::Packed(Builtin::JsonPath, bytes) => {
            let methods = jsonpath::methods(bytes.as_slice());
            jsonpath::CONVERSIONS
                .iter()
                .any(|(name, _)| methods.iter().any(|method| method.as_str() == *name))
        }
        Datum::Array(array) => array.items.iter().any(is_value),
        Datum::Record(record) => datum::stack::with_stack(|| record.fields.iter().any(is_value)),
        _ => false,
    }
}
