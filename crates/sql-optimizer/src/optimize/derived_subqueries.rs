//! Lets a query read the subqueries of its derived table directly, if it does not need them for each row.
//!
//! ```text
//!   SELECT CASE WHEN a > 0 THEN b END FROM (SELECT a, (SELECT 1 / a) AS b FROM t) s
//!     ──►  SELECT CASE WHEN a > 0 THEN (SELECT 1 / a) END FROM t
//! ```
//! Then they get [conditions](super::subquery_conditions), and fail only where PostgreSQL's do. The same holds
//! for a column such as `1 / a`.

use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::failures::{can_fail, subquery_can_fail};
use super::filtered;
use super::pull_up::read_through;
use crate::logical::{ColId, Rel, expr_cols, split_and, varies, volatile};

/// Rewrites the top of a tree, if that is a projection or an aggregate.
pub(super) fn pull_up(rel: &mut Rel) {
    let Some((subqueries, columns)) = flat_input(rel) else { return };
    let mut own = rel.exprs_mut();
    let Some(values) = read_through(own.iter().map(|expr| &**expr), &columns) else { return };
    for (expr, value) in own.iter_mut().zip(values) {
        **expr = value;
    }
    if let Some(input) = rel.inputs_mut().pop() {
        *input = subqueries;
    }
}

/// The input of a node without its projections, and the columns that these have computed.
fn flat_input(reader: &Rel) -> Option<(Rel, Vec<(ColId, Expr)>)> {
    let (Rel::Project { input: top, .. } | Rel::Aggregate { input: top, .. }) = reader else { return None };
    let mut subqueries: &Rel = top;
    let mut lowest: Option<&Rel> = None;
    while let Rel::Project { input, .. } | Rel::Filter { input, .. } = subqueries {
        if matches!(subqueries, Rel::Project { .. }) {
            lowest = Some(subqueries);
        }
        subqueries = input;
    }
    let lowest = lowest?;
    let (results, has_failing_subquery) = chain(subqueries)?;
    let below = std::iter::successors(Some(&**top), |node| node.inputs().pop());
    let nodes: Vec<&Rel> = below.take_while(|node| !std::ptr::eq(*node, subqueries)).collect();
    // PostgreSQL computes the columns of other derived tables for all their rows.
    let is_simple = !results.is_empty()
        || matches!(
            subqueries,
            Rel::Scan { .. } | Rel::Join { .. } | Rel::Functions { .. } | Rel::CteScan { .. }
        );
    let is_select_list = nodes.last().is_some_and(|last| std::ptr::eq(*last, lowest));
    let needs_guard = (has_failing_subquery && is_select_list)
        || (is_simple && nodes.iter().any(|node| has_guarded_column(node)));
    let mut above = nodes.iter().take_while(|node| !std::ptr::eq(**node, lowest));
    let is_fixed = |expr: &Expr| volatile(expr) || expr.calls_routine();
    if !needs_guard
        || !(has_branches(reader) || above.any(|node| has_branches(node)))
        || nodes.iter().any(|node| node.exprs().into_iter().any(is_fixed))
    {
        return None;
    }
    let mut columns: Vec<(ColId, Expr)> = Vec::new();
    let mut conds = Vec::new();
    for node in nodes.into_iter().rev() {
        let values = read_through(node.exprs().into_iter(), &columns)?;
        match node {
            Rel::Project { exprs, .. } => columns = exprs.iter().map(|(id, _)| *id).zip(values).collect(),
            _ => values.iter().for_each(|cond| split_and(cond, &mut conds)),
        }
    }
    let reads_result = |cond: &Expr| expr_cols(cond).iter().any(|id| results.contains(id));
    let (late, early): (Vec<Expr>, Vec<Expr>) = conds.into_iter().partition(reads_result);
    let mut input = subqueries.clone();
    filter_below(&mut input, results.len(), early);
    Some((filtered(input, late), columns))
}

/// The results of the subqueries at the top of a tree. Also whether one of them can fail. `None` if one is volatile.
fn chain(mut rel: &Rel) -> Option<(Vec<ColId>, bool)> {
    let mut results = Vec::new();
    let mut is_failing = false;
    while let Rel::Apply { input, inner, kind } = rel
        && let Some(result) = kind.result()
    {
        if varies(inner) || kind.exprs().into_iter().any(volatile) {
            return None;
        }
        is_failing |= subquery_can_fail(inner, kind);
        results.push(result);
        rel = input;
    }
    Some((results, is_failing))
}

/// Whether a projection divides, or casts a text. Queries guard these with CASE, and they are cheap to repeat.
fn has_guarded_column(node: &Rel) -> bool {
    let fails = |part: &Expr| match part {
        Expr::Call { function, .. } => matches!(function.operator, Some("/" | "%")) && can_fail(part),
        Expr::Cast { expr, to, .. } => expr.ty().is_textual() && !to.ty.is_textual(),
        _ => false,
    };
    matches!(node, Rel::Project { exprs, .. } if exprs.iter().any(|(_, value)| value.any(&fails)))
}

/// Whether a node evaluates some parts of its expressions only for some rows.
fn has_branches(node: &Rel) -> bool {
    let branches =
        |part: &Expr| matches!(part, Expr::Case { .. } | Expr::Coalesce(..) | Expr::Or(_) | Expr::And(_));
    matches!(node, Rel::Aggregate { aggs, .. } if aggs.iter().any(|(_, call)| call.filter.is_some()))
        || node.exprs().into_iter().any(|expr| expr.any(&branches))
}

/// Adds a filter below so many subqueries.
fn filter_below(rel: &mut Rel, count: usize, conds: Vec<Expr>) {
    if count == 0 {
        *rel = filtered(rel.take(), conds);
    } else if let Rel::Apply { input, .. } = rel {
        with_stack(|| filter_below(input, count - 1, conds));
    }
}
