//! Outer joins become narrower where a condition above them drops the rows that they would fill with NULLs.
//!
//! ```text
//!   a FULL JOIN b ON … WHERE b.id = 5                     ──►   a RIGHT JOIN b
//!   (a LEFT JOIN b ON …) JOIN c ON c.id = b.c             ──►   (a JOIN b) JOIN c
//! ```

use datum::Datum;
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::rewrite::Columns;
use super::{nodes, stays_small};
use crate::logical::{ColId, Rel, is_null_if, volatile};
use crate::plan::JoinKind;

/// Narrows all joins of a tree.
pub(super) fn narrow(rel: &mut Rel) {
    narrow_for(rel, &[]);
}

/// Rows of `rel` matter only if they satisfy `conds`.
fn narrow_for(rel: &mut Rel, conds: &[&Expr]) {
    if !has_outer_join(rel) {
        return;
    }
    with_stack(|| match rel {
        Rel::Filter { input, conds: own } => {
            narrow_for(input, &conds.iter().copied().chain(own.iter()).collect::<Vec<_>>());
        }
        Rel::Project { input, exprs } if !exprs.iter().any(|(_, expr)| volatile(expr)) => {
            let sizes = exprs.iter().map(|(id, expr)| (*id, nodes(expr))).collect();
            let value = |id: ColId| exprs.iter().find(|(to, _)| *to == id).map(|(_, expr)| expr.clone());
            let small = conds.iter().filter(|cond| stays_small(cond, &sizes));
            let below: Vec<Expr> = small.map(|cond| cond.replace_columns(&value)).collect();
            narrow_for(input, &below.iter().collect::<Vec<_>>());
        }
        Rel::Apply { input, inner, .. } => {
            narrow_for(input, conds);
            narrow(inner);
        }
        Rel::Join { left, right, kind, on } => {
            *kind = narrowed(*kind, left, right, conds.iter().copied());
            let both: Vec<&Expr> = conds.iter().copied().chain(on.iter()).collect();
            let (above, own) = both.split_at(conds.len());
            let (for_left, for_right) = match *kind {
                JoinKind::Inner | JoinKind::Semi => (&both[..], &both[..]),
                JoinKind::Left | JoinKind::Anti => (above, own),
                JoinKind::Right => (own, above),
                JoinKind::NullAwareAnti => (above, &both[..0]),
                JoinKind::Full | JoinKind::RightSemi | JoinKind::RightAnti => (&both[..0], &both[..0]),
            };
            narrow_for(left, for_left);
            narrow_for(right, for_right);
        }
        other => other.inputs_mut().into_iter().for_each(narrow),
    });
}

fn is_outer(kind: JoinKind) -> bool {
    matches!(kind, JoinKind::Left | JoinKind::Right | JoinKind::Full)
}

fn has_outer_join(rel: &Rel) -> bool {
    matches!(rel, Rel::Join { kind, .. } if is_outer(*kind))
        || with_stack(|| rel.inputs().into_iter().any(has_outer_join))
}

/// The kind of join that gives the same rows after these conditions.
pub(super) fn narrowed<'e>(
    kind: JoinKind,
    left: &Rel,
    right: &Rel,
    conds: impl Iterator<Item = &'e Expr> + Clone,
) -> JoinKind {
    if !is_outer(kind) {
        return kind;
    }
    let may_be_missing = |side: &Rel| {
        let side = Columns::of(side);
        !conds.clone().any(|cond| rejects_nulls(cond, &side))
    };
    match (kind != JoinKind::Left && may_be_missing(left), kind != JoinKind::Right && may_be_missing(right)) {
        (true, true) => JoinKind::Full,
        (true, false) => JoinKind::Right,
        (false, true) => JoinKind::Left,
        (false, false) => JoinKind::Inner,
    }
}

/// Whether the condition cannot be true for a row whose columns of that side are all NULL.
fn rejects_nulls(cond: &Expr, side: &Columns) -> bool {
    with_stack(|| match cond {
        Expr::And(parts) => parts.iter().any(|p| rejects_nulls(p, side)),
        Expr::Or(parts) => !parts.is_empty() && parts.iter().all(|p| rejects_nulls(p, side)),
        Expr::Not(inner) => match &**inner {
            Expr::IsNull(e) => null_with(e, side),
            other => null_with(other, side),
        },
        Expr::Const(Datum::Bool(false) | Datum::Null, _) => true,
        // For an empty array the result is false.
        Expr::AnyAll { left, array, all: false, .. } => null_with(left, side) || null_with(array, side),
        Expr::IsDistinct { left, right, negated: true } => match &**right {
            Expr::Const(Datum::Bool(true), _) => rejects_nulls(left, side),
            Expr::Const(value, _) => !value.is_null() && null_with(left, side),
            _ => false,
        },
        other => null_with(other, side),
    })
}

/// Whether the expression is NULL for such a row.
fn null_with(expr: &Expr, side: &Columns) -> bool {
    is_null_if(expr, &|part| matches!(part, Expr::Column(id, _) if side.contains(*id)))
}
