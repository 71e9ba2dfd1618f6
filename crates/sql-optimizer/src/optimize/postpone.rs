//! Moves the subqueries in the select list of a derived table above its join. There are two reasons to do so:
//!
//! - A subquery can fail. It must not run for the rows that the join drops.
//! - The join reads the rows of a recursive query. It runs again in each iteration, and usually keeps few rows of the
//!   derived table. Below the join, the subqueries would run for all of its rows each time.

use sql_eval::Expr;

use super::failures::subquery_can_fail;
use super::{Planner, filtered};
use crate::logical::{ColId, Rel, expr_cols, varies};
use crate::plan::JoinKind;

/// The inner join of the leaves, with the subqueries of one leaf above it. `None`, and nothing is changed, if no leaf
/// has subqueries that can wait.
pub(super) fn subqueries(planner: &Planner<'_>, leaves: &mut [Rel], conds: &[Expr]) -> Option<Rel> {
    let is_repeated = leaves.iter().any(|leaf| matches!(leaf, Rel::WorkScan { .. }));
    let should_wait = |leaf: &Rel| is_repeated || has_failing_subquery(leaf);
    if !leaves.iter().any(should_wait) {
        return None;
    }
    let read: Vec<ColId> = conds.iter().flat_map(expr_cols).collect();
    let (at, late) = leaves
        .iter()
        .enumerate()
        .filter(|(_, leaf)| should_wait(leaf))
        .find_map(|(at, leaf)| Some((at, late_columns(leaf, &read)?)))?;
    let join = |left, right| Rel::Join {
        left: Box::new(left),
        right: Box::new(right),
        kind: JoinKind::Inner,
        on: Vec::new(),
    };
    lift(planner, leaves, at, &late, |leaves| {
        Some(filtered(leaves.iter_mut().map(Rel::take).reduce(join)?, conds.to_vec()))
    })
}

/// The same for the left side of a semi-join or an anti-join, which `conds` filter.
pub(super) fn past_semi_join(
    planner: &Planner<'_>,
    left: &mut Rel,
    right: &mut Rel,
    kind: JoinKind,
    on: &[Expr],
    conds: &[Expr],
) -> Option<Rel> {
    if !has_failing_subquery(left) {
        return None;
    }
    let read: Vec<ColId> = on.iter().chain(conds).flat_map(expr_cols).collect();
    let late = late_columns(left, &read)?;
    lift(planner, std::slice::from_mut(left), 0, &late, |leaves| {
        let left = Box::new(leaves.first_mut()?.take());
        Some(filtered(
            Rel::Join { left, right: Box::new(right.take()), kind, on: on.to_vec() },
            conds.to_vec(),
        ))
    })
}

/// Takes the columns `late` and their subqueries out of a leaf, and computes them above what `join` makes of the leaves.
fn lift(
    planner: &Planner<'_>,
    leaves: &mut [Rel],
    at: usize,
    late: &[(ColId, Expr)],
    join: impl FnOnce(&mut [Rel]) -> Option<Rel>,
) -> Option<Rel> {
    let value = |id| {
        (id, late.iter().find(|(late, _)| *late == id).map_or_else(|| planner.col(id), |(_, e)| e.clone()))
    };
    let output: Vec<(ColId, Expr)> = leaves.iter().flat_map(Rel::cols).map(value).collect();

    let Rel::Project { input, exprs } = &mut leaves[at] else { return None };
    let mut needed: Vec<ColId> = late.iter().flat_map(|(_, expr)| expr_cols(expr)).collect();
    let mut applies = Vec::new();
    while let Rel::Apply { input: below, kind, .. } = &mut **input
        && kind.result().is_some()
    {
        let below = below.take();
        let apply = std::mem::replace(&mut **input, below);
        needed.extend(apply.free_cols());
        applies.push(apply);
    }
    exprs.retain(|(id, _)| !late.iter().any(|(late, _)| late == id));
    // The subqueries and the late columns read columns of the input.
    for id in input.cols() {
        if needed.contains(&id) && !exprs.iter().any(|(own, _)| *own == id) {
            exprs.push((id, planner.col(id)));
        }
    }

    let mut rel = join(leaves)?;
    for mut apply in applies.into_iter().rev() {
        if let Rel::Apply { input, .. } = &mut apply {
            **input = rel;
        }
        rel = apply;
    }
    Some(Rel::Project { input: Box::new(rel), exprs: output })
}

/// The columns of a leaf that need its subqueries. `None` if it has none, or if the join reads one of these columns.
fn late_columns(leaf: &Rel, read: &[ColId]) -> Option<Vec<(ColId, Expr)>> {
    let Rel::Project { input, exprs } = leaf else { return None };
    let (mut below, mut results) = (&**input, Vec::new());
    while let Rel::Apply { input, kind, .. } = below
        && let Some(id) = kind.result()
    {
        results.push(id);
        below = input;
    }
    let is_late = |(_, expr): &&(ColId, Expr)| expr_cols(expr).iter().any(|id| results.contains(id));
    let late: Vec<(ColId, Expr)> = exprs.iter().filter(is_late).cloned().collect();
    (!late.is_empty() && !late.iter().any(|(id, _)| read.contains(id)) && !varies(leaf)).then_some(late)
}

/// Whether the select list of a leaf has a correlated subquery that can fail.
fn has_failing_subquery(leaf: &Rel) -> bool {
    let Rel::Project { input, .. } = leaf else { return false };
    let mut below = &**input;
    while let Rel::Apply { input, inner, kind } = below
        && kind.result().is_some()
    {
        if subquery_can_fail(inner, kind) && !inner.free_cols().is_empty() {
            return true;
        }
        below = &**input;
    }
    false
}
