//! Moves the subqueries in the select list of a derived table above its join with the rows of a recursive query.
//!
//! The join runs again in each iteration, and usually keeps few rows of the derived table. Below the join, the
//! subqueries would run for all of its rows each time.

use datum::Expr;

use super::{Planner, filtered};
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, varies};
use crate::plan::JoinKind;

/// The inner join of the leaves, with the subqueries of one leaf above it. `None`, and nothing is changed, if no leaf
/// has subqueries that can wait.
pub(super) fn subqueries(planner: &Planner<'_>, leaves: &mut Vec<Rel>, conds: &[Expr]) -> Option<Rel> {
    if !leaves.iter().any(|leaf| matches!(leaf, Rel::WorkScan { .. })) {
        return None;
    }
    let read: Vec<ColId> = conds.iter().flat_map(expr_cols).collect();
    let (at, late) =
        leaves.iter().enumerate().find_map(|(at, leaf)| Some((at, late_columns(leaf, &read)?)))?;
    let value = |id| {
        (id, late.iter().find(|(late, _)| *late == id).map_or_else(|| planner.col(id), |(_, e)| e.clone()))
    };
    let output: Vec<(ColId, Expr)> = leaves.iter().flat_map(Rel::cols).map(value).collect();

    let Rel::Project { input, exprs } = &mut leaves[at] else { return None };
    let mut needed: Vec<ColId> = late.iter().flat_map(|(_, expr)| expr_cols(expr)).collect();
    let mut applies = Vec::new();
    while let Rel::Apply { input: below, kind, .. } = &mut **input
        && result(kind).is_some()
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

    let join = |left, right| Rel::Join {
        left: Box::new(left),
        right: Box::new(right),
        kind: JoinKind::Inner,
        on: Vec::new(),
    };
    let mut rel = filtered(leaves.drain(..).reduce(join)?, conds.to_vec());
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
        && let Some(id) = result(kind)
    {
        results.push(id);
        below = input;
    }
    let is_late = |(_, expr): &&(ColId, Expr)| expr_cols(expr).iter().any(|id| results.contains(id));
    let late: Vec<(ColId, Expr)> = exprs.iter().filter(is_late).cloned().collect();
    (!late.is_empty() && !late.iter().any(|(id, _)| read.contains(id)) && !varies(leaf)).then_some(late)
}

/// The column that a subquery in an expression adds to each row.
fn result(kind: &ApplyUse) -> Option<ColId> {
    match kind {
        ApplyUse::Scalar(id) | ApplyUse::Exists(id) | ApplyUse::Array(id, _) => Some(*id),
        ApplyUse::Any { out, .. } | ApplyUse::Lazy { out, .. } => Some(*out),
        ApplyUse::Lateral { .. } => None,
    }
}
