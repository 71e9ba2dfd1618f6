//! A join that only asks whether a group has a later row needs only the latest row of each group.
//!
//! ```text
//!   NOT EXISTS (SELECT FROM s n WHERE n.device = s.device AND n.at > s.at)
//!     ──►  the same over  SELECT DISTINCT ON (device) * FROM s ORDER BY device, at DESC NULLS LAST
//! ```
//! Otherwise the join would compare all pairs of rows within each group.

use datum::Type;
use sql_eval::Expr;
use sql_eval::function::Comparison;

use super::cardinality::parts;
use super::decisions::Topic;
use super::estimate::sort_cost;
use super::rewrite::Columns;
use super::tree_scan::scan_and_filter;
use super::{Planner, filtered};
use crate::logical::{Rel, is_leakproof, same_expr, varies, volatile};
use crate::plan::{JoinKind, SortKey};

/// A join that compares at most so many pairs stays as it is.
const PAIRS_MAX: f64 = 1e6;
/// So does one whose pairs cost less than so many sorts. A search for a match often ends early.
const SORTS_MAX: f64 = 16.0;

/// A semi-join, an anti-join or `LEFT JOIN … WHERE right.key IS NULL`, with fewer rows on its right side.
pub(super) fn reduced(planner: &Planner<'_>, rel: &Rel) -> Option<Rel> {
    let (join, conds): (&Rel, &[Expr]) = match rel {
        Rel::Filter { input, conds } => (&**input, conds.as_slice()),
        other => (other, &[]),
    };
    let Rel::Join { left, right, kind, on } = join else { return None };
    let ignores_matches = match kind {
        JoinKind::Semi | JoinKind::Anti => true,
        JoinKind::Left => parts(conds).into_iter().any(|cond| drops_matches(cond, right, on)),
        _ => false,
    };
    if !ignores_matches
        || matches!(**right, Rel::DistinctOn { .. })
        || on.iter().chain(conds).any(volatile)
        || varies(right)
    {
        return None;
    }
    let own = Columns::of(right);
    let mut keys: Vec<SortKey> = Vec::new();
    let mut tests: Vec<&Expr> = Vec::new();
    for cond in parts(on).into_iter().filter(|cond| own.touches(cond)) {
        match compared(cond, &own) {
            Some((key, Comparison::Eq, _)) => {
                keys.push(SortKey { expr: key.clone(), desc: false, nulls_first: false })
            }
            _ => tests.push(cond),
        }
    }
    let order = match tests[..] {
        [test] => best_first(test, &own)?,
        // `(a, b) > (x, y)` comes with `a >= x`. The first row of the longer order is also a first one of the shorter.
        [bound, test] => {
            let (start, order) = (best_first(bound, &own)?, best_first(test, &own)?);
            let ([only], [first, ..]) = (&start[..], &order[..]) else { return None };
            if only.desc != first.desc || !same_expr(&only.expr, &first.expr) {
                return None;
            }
            order
        }
        _ => return None,
    };
    let rows = planner.rows(right);
    let pairs = planner.rows(left) * planner.ties(rows, &keys);
    if !planner.decisions.decide(Topic::GroupExtremes, || pairs > PAIRS_MAX.max(SORTS_MAX * sort_cost(rows)))
    {
        return None;
    }
    let mut group: Vec<Expr> = keys.iter().map(|key| key.expr.clone()).collect();
    if group.is_empty() {
        group.push(Expr::bool(true));
    }
    keys.extend(order);
    let best = Rel::DistinctOn { input: Box::new(Rel::Sort { input: right.clone(), keys }), on: group };
    let join = Rel::Join { left: left.clone(), right: Box::new(best), kind: *kind, on: on.clone() };
    Some(filtered(join, conds.to_vec()))
}

/// Whether a condition is `column IS NULL`, for a column that no matching row of `right` has a NULL in.
fn drops_matches(cond: &Expr, right: &Rel, on: &[Expr]) -> bool {
    let Expr::IsNull(tested) = cond else { return false };
    let Expr::Column(id, ty) = **tested else { return false };
    let is_declared = match scan_and_filter(right).0 {
        Rel::Scan { table, cols, .. } if !table.is_tree() || table.is_partitioned() => {
            cols.iter().zip(&table.columns).any(|(own, column)| *own == id && !column.nullable)
        }
        _ => false,
    };
    let own = Columns::of(right);
    let is_compared = |cond: &Expr| compared(cond, &own).is_some_and(|(key, ..)| same_expr(key, tested));
    !ty.is_row() && (is_declared || parts(on).into_iter().any(is_compared))
}

/// A comparison of a value of the rows `own` with another value, in this order.
fn compared<'e>(cond: &'e Expr, own: &Columns) -> Option<(&'e Expr, Comparison, &'e Expr)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let (Some(comparison), [a, b]) = (function.comparison, args.as_slice()) else { return None };
    let (key, comparison, value) =
        if own.has_all(a) { (a, comparison, b) } else { (b, comparison.commuted(), a) };
    // A sort must order the values as the comparison does.
    let sorts_alike = super::sargs::is_alike(a.ty(), b.ty()) && a.ty().innermost() != Type::Bpchar;
    (sorts_alike && own.has_all(key) && !own.touches(value) && is_leakproof(key))
        .then_some((key, comparison, value))
}

/// An order whose first row satisfies the condition if any row does. The condition is `a > x`, or it breaks ties as
/// `a > x OR (a = x AND b > y)` does.
fn best_first(mut cond: &Expr, own: &Columns) -> Option<Vec<SortKey>> {
    let sort_key = |key: &Expr, comparison: Comparison| {
        let desc = matches!(comparison, Comparison::Gt | Comparison::Ge);
        let is_order = !matches!(comparison, Comparison::Eq | Comparison::Ne);
        is_order.then(|| SortKey { expr: key.clone(), desc, nulls_first: false })
    };
    let mut order = Vec::new();
    while let Expr::Or(branches) = cond {
        let [first, Expr::And(tie)] = branches.as_slice() else { return None };
        let [equation, rest] = tie.as_slice() else { return None };
        let (key, comparison, value) = compared(first, own)?;
        let (tied_key, tied, tied_value) = compared(equation, own)?;
        if tied != Comparison::Eq || !same_expr(key, tied_key) || !same_expr(value, tied_value) {
            return None;
        }
        order.push(sort_key(key, comparison)?);
        cond = rest;
    }
    let (key, comparison, _) = compared(cond, own)?;
    order.push(sort_key(key, comparison)?);
    Some(order)
}
