//! Which subqueries can raise an error for some data. Such a subquery must not run for a row that the query excludes.
//!
//! The limits of numeric and double precision, and of the size of a value, do not count. Otherwise no sum could be
//! computed in advance.

use catalog::layout::declared_key_ordinals;
use datum::{Datum, Type};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;

use super::cardinality::parts;
use super::equalities::sides;
use super::sargs::narrow;
use crate::logical::{ApplyUse, LazyUse, Rel, expr_cols};

/// Whether a subquery can fail: by itself, in its comparison, or because it returns a second row.
pub(super) fn subquery_can_fail(inner: &Rel, kind: &ApplyUse) -> bool {
    may_have_too_many_rows(inner, kind) || kind.exprs().into_iter().any(can_fail) || tree_can_fail(inner)
}

/// Whether any node of a tree can fail.
pub(super) fn tree_can_fail(rel: &Rel) -> bool {
    rel.any(&|node| {
        node.exprs().into_iter().any(can_fail)
            || match node {
                Rel::Functions { .. } | Rel::ProjectSet { .. } | Rel::Recursive { .. } => true,
                Rel::Limit { limit, offset, .. } => limit.iter().chain(offset).any(Expr::has_columns),
                Rel::Aggregate { aggs, .. } => aggs.iter().any(|(_, call)| aggregate_can_fail(call)),
                Rel::Apply { inner, kind, .. } => may_have_too_many_rows(inner, kind),
                _ => false,
            }
    })
}

/// Whether an aggregate or one of its arguments can fail.
pub(super) fn aggregate_can_fail(call: &AggregateCall) -> bool {
    let ty = call.args.first().map_or(Type::Unknown, Expr::ty);
    let refuses_values = match call.function.name {
        // A key is NULL, or is repeated.
        name if name.contains("_object_agg") => true,
        // Opposite infinities have no sum.
        "sum" | "avg" if ty == Type::Interval => true,
        // The arrays or the bit strings have different lengths.
        "array_agg" => ty.element().is_some(),
        "bit_and" | "bit_or" | "bit_xor" => !ty.is_numeric(),
        // Vectors have different dimensions.
        "sum" | "avg" if datum::extensions::VECTOR.has(call.function.oid) => true,
        "sum" => ty == Type::Float4,
        _ => false,
    };
    refuses_values || call.exprs().any(can_fail)
}

/// Whether an expression can fail, also by an overflow of integers.
pub fn can_fail(expr: &Expr) -> bool {
    expr.any(&|part| match part {
        Expr::Call { function, args, ty } => match (function.operator, &args[..]) {
            _ if function.comparison.is_some() => false,
            (Some("+" | "-" | "*"), _) => match ty {
                Type::Numeric | Type::Float8 => false,
                Type::Int8 => args.iter().any(|arg| !is_small_integer(arg)),
                // `now() - interval '1 day'` is the same for all rows.
                _ => ty.is_numeric() || part.has_columns(),
            },
            (Some("/" | "%"), [_, Expr::Const(divisor, _)]) => !is_positive(divisor),
            (Some("->" | "->>"), [value, _]) => value.ty() != Type::Jsonb,
            (Some("~~" | "!~~" | "~~*" | "!~~*"), [_, pattern]) => pattern.has_columns(),
            _ => !matches!(function.name, "collation_key" | "lower" | "now" | "textcat" | "upper"),
        },
        Expr::AnyAll { function, .. } => function.comparison.is_none(),
        Expr::Cast { expr, to, .. } => {
            use Type::{Float8, Int2, Int4, Int8, Numeric};
            let widens = matches!((expr.ty(), to.ty), (Int2, Int4) | (Int2 | Int4, Int8))
                || (expr.ty().is_numeric() && matches!(to.ty, Numeric | Float8));
            to.typmod >= 0 || !(widens || to.ty.is_textual())
        }
        Expr::Array(items, _) => items.iter().any(|item| item.ty().element().is_some()),
        _ => false,
    })
}

fn is_positive(number: &Datum) -> bool {
    match number {
        Datum::Float8(number) => *number > 0.0,
        Datum::Numeric(number) => number.to_f64_lossy() > 0.0,
        other => other.as_i64() > Some(0),
    }
}

fn is_small_integer(expr: &Expr) -> bool {
    matches!(narrow(expr).ty(), Type::Int2 | Type::Int4)
}

fn may_have_too_many_rows(inner: &Rel, kind: &ApplyUse) -> bool {
    matches!(kind, ApplyUse::Scalar(_) | ApplyUse::Lazy { what: LazyUse::Scalar, .. })
        && !has_at_most_one_row(inner)
}

fn has_at_most_one_row(mut rel: &Rel) -> bool {
    loop {
        rel = match rel {
            Rel::Values { rows, .. } => return rows.len() <= 1,
            Rel::Aggregate { group, sets, .. } => return group.is_empty() && sets.len() <= 1,
            Rel::Limit { limit: Some(Expr::Const(rows, _)), with_ties: None, .. } => {
                return rows.as_i64() == Some(1);
            }
            Rel::Filter { input, conds } if fixes_primary_key(input, conds) => return true,
            Rel::Filter { input, .. } | Rel::Project { input, .. } | Rel::Sort { input, .. } => &**input,
            _ => return false,
        };
    }
}

fn fixes_primary_key(scan: &Rel, conds: &[Expr]) -> bool {
    let Rel::Scan { table, cols, .. } = scan else { return false };
    let is_fixed = |at: usize| {
        parts(conds).into_iter().flat_map(sides).any(|(key, value)| {
            matches!(narrow(key), Expr::Column(id, _) if cols.get(at) == Some(id))
                && !expr_cols(value).iter().any(|id| cols.contains(id))
        })
    };
    !table.is_tree() && declared_key_ordinals(table).into_iter().all(is_fixed)
}
