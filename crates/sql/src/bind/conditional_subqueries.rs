//! Subqueries in branches of CASE and COALESCE run only where their branch is taken, as in
//! `CASE WHEN n = 0 THEN 0 ELSE (SELECT 1 / n) END`.
//!
//! A subquery runs before the expression that contains it. A subquery in a branch therefore gets a condition, made of
//! the conditions of the CASE. If the subquery cannot fail, has no side effects and can become a join, it gets none.

use datum::volatility::Volatility;
use datum::{Datum, Type};
use sql_eval::Expr;

use super::scope::PendingSubquery;
use crate::logical::{ApplyUse, Rel, volatile};
use crate::stack::with_stack;

/// Gives the subqueries of a CASE their conditions. `starts` holds the index of the first subquery of each part: the
/// first WHEN, its THEN, the second WHEN …, ELSE.
pub(super) fn add_conditions(pending: &mut [PendingSubquery], starts: &[usize], conditions: &[Expr]) {
    for (part, from) in starts.iter().enumerate() {
        let to = starts.get(part + 1).copied().unwrap_or(pending.len());
        let (before, taken) = (part / 2, part % 2 == 1);
        // The first condition is always evaluated.
        if part > 0 && *from < to {
            let holds = if taken { conditions.get(before).cloned() } else { None };
            only_where(&mut pending[*from..to], &conditions[..before], holds.into_iter().collect());
        }
    }
}

/// Makes subqueries run only for rows where none of `refuted` is true and all of `holds` are.
pub(super) fn only_where(pending: &mut [PendingSubquery], refuted: &[Expr], holds: Vec<Expr>) {
    let otherwise = Expr::bool(holds.is_empty());
    let mut whens: Vec<(Expr, Expr)> = refuted.iter().map(|c| (c.clone(), Expr::bool(false))).collect();
    if !holds.is_empty() {
        whens.push((Expr::And(holds), Expr::bool(true)));
    }
    let when = Expr::Case { whens, otherwise: Some(Box::new(otherwise)), ty: Type::Bool };
    // A volatile condition can give another result when it is evaluated again, so it cannot tell which branch is
    // taken. The optimiser makes a column of it, and gives the subquery condition.
    if volatile(&when) {
        return;
    }
    for subquery in pending {
        if !(matches!(subquery.kind, ApplyUse::Scalar(_)) && may_join(&subquery.inner)) {
            subquery.kind = subquery.kind.clone().only_where(when.clone());
        }
    }
}

/// Whether the subquery is an aggregate that gives one row and cannot fail: it may run for all rows at once.
fn may_join(inner: &Rel) -> bool {
    let top: &Rel = if let Rel::Project { input, .. } = inner { input } else { inner };
    matches!(top, Rel::Aggregate { group, sets, .. } if group.is_empty() && sets.len() <= 1) && is_safe(inner)
}

fn is_safe(rel: &Rel) -> bool {
    with_stack(|| {
        !matches!(rel, Rel::Apply { kind: ApplyUse::Scalar(_), .. })
            && !rel.exprs().iter().any(|expr| expr.any(&may_fail))
            && rel.inputs().into_iter().all(is_safe)
    })
}

fn may_fail(part: &Expr) -> bool {
    match part {
        Expr::Call { function, .. } => {
            let total = function.comparison.is_some()
                || matches!(function.name, "numeric_add" | "numeric_sub" | "numeric_mul" | "lower" | "upper");
            !total || function.volatility == Volatility::Volatile
        }
        Expr::Cast { expr, to, .. } => {
            let numbers = |ty: Type| match ty {
                Type::Int2 => 1,
                Type::Int4 => 2,
                Type::Int8 => 3,
                Type::Numeric => 4,
                _ => 0,
            };
            let (from, into) = (numbers(expr.ty()), numbers(to.ty));
            let widens = from > 0 && from < into && to.typmod < 0;
            let text = expr.ty().is_textual() && matches!(to.ty, Type::Text) && to.typmod < 0;
            !(widens || text || matches!(**expr, Expr::Const(Datum::Null, _)))
        }
        Expr::Subscript { .. } | Expr::Slice { .. } | Expr::AnyAll { .. } => true,
        _ => false,
    }
}
