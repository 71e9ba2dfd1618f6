//! Moves the select lists of views and subqueries above their joins.
//!
//! The join then has the tables themselves as inputs. It can look up their rows, and choose the order of all tables.

use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::rewrite::Columns;
use super::{Planner, derived_subqueries, filtered, nodes, stays_small};
use crate::logical::{ColId, Rel, volatile};
use crate::plan::JoinKind;

/// Rewrites all joins of a tree, and the readers of [derived subqueries](derived_subqueries).
pub(super) fn projections(planner: &Planner<'_>, rel: &mut Rel) {
    with_stack(|| rel.inputs_mut().into_iter().for_each(|input| projections(planner, input)));
    derived_subqueries::pull_up(rel);
    let Rel::Join { left, right, kind, on } = rel else { return };
    let (left_is_nullable, right_is_nullable) = match kind {
        JoinKind::Inner => (false, false),
        JoinKind::Left => (false, true),
        JoinKind::Right => (true, false),
        _ => return,
    };
    let mut output = Vec::new();
    let mut is_changed = false;
    for (side, is_nullable) in [(left, left_is_nullable), (right, right_is_nullable)] {
        // A row without a match needs NULL in each column.
        let may_move = |expr: &Expr, below: &Columns| !is_nullable || passes_null(expr, below);
        let stays = !planner.settings.merges_subqueries && has_join(side);
        let taken = if stays { None } else { take_projection(side, on, &may_move) };
        is_changed |= taken.is_some();
        output.extend(
            taken.unwrap_or_else(|| side.cols().into_iter().map(|id| (id, planner.col(id))).collect()),
        );
    }
    if is_changed {
        *rel = Rel::Project { input: Box::new(rel.take()), exprs: output };
    }
}

/// Whether the rows of a select list come from a join.
pub(super) fn has_join(mut rel: &Rel) -> bool {
    while let Rel::Project { input, .. } | Rel::Filter { input, .. } | Rel::Apply { input, .. } = rel {
        rel = &**input;
    }
    matches!(rel, Rel::Join { .. })
}

/// Removes the select list of the subquery of a semi-join, if it only names columns. `on` then reads these.
pub(super) fn out_of_subquery(inner: &mut Rel, on: &mut [Expr]) {
    take_projection(inner, on, &|expr, _| matches!(super::sargs::narrow(expr), Expr::Column(..)));
}

/// Removes the projections at the top of a tree, and rewrites `on` for their input. Returns the expressions of the
/// former output, or `None` if nothing has changed.
fn take_projection(
    side: &mut Rel,
    on: &mut [Expr],
    may_move: &dyn Fn(&Expr, &Columns) -> bool,
) -> Option<Vec<(ColId, Expr)>> {
    merge(side);
    let Rel::Project { input, exprs } = side else { return None };
    let below = Columns::of(input);
    if !is_movable(input, exprs) || !exprs.iter().all(|(_, expr)| may_move(expr, &below)) {
        return None;
    }
    on.clone_from_slice(&read_through(on.iter(), exprs)?);
    let exprs = std::mem::take(exprs);
    *side = input.take();
    Some(exprs)
}

/// Turns filters and projections above a projection into one projection at the top.
fn merge(rel: &mut Rel) {
    let (Rel::Filter { input: below, .. } | Rel::Project { input: below, .. }) = rel else { return };
    with_stack(|| merge(below));
    let Rel::Project { input, exprs } = &**below else { return };
    if !is_movable(input, exprs) {
        return;
    }
    let exprs = exprs.clone();
    let Some(merged) = read_through(rel.exprs().into_iter(), &exprs) else { return };
    let (Rel::Filter { input: below, .. } | Rel::Project { input: below, .. }) = rel else { return };
    let Rel::Project { input, .. } = &mut **below else { return };
    let input = input.take();
    *rel = match rel {
        Rel::Project { exprs: own, .. } => Rel::Project {
            input: Box::new(input),
            exprs: own.iter().map(|(id, _)| *id).zip(merged).collect(),
        },
        _ => Rel::Project { input: Box::new(filtered(input, merged)), exprs },
    };
}

/// Whether an expression is NULL, and computes nothing, if all columns of a side are NULL.
pub(super) fn passes_null(expr: &Expr, side: &Columns) -> bool {
    with_stack(|| match expr {
        Expr::Column(id, _) => side.contains(*id),
        Expr::Cast { expr, .. } => passes_null(expr, side),
        Expr::Call { function, args, .. } if function.strict => {
            let mut computed =
                args.iter().filter(|arg| !matches!(arg, Expr::Const(..) | Expr::Param(..))).peekable();
            computed.peek().is_some() && computed.all(|arg| passes_null(arg, side))
        }
        _ => false,
    })
}

/// Whether these expressions over a table or a join may be evaluated later, and more or less often.
fn is_movable(input: &Rel, exprs: &[(ColId, Expr)]) -> bool {
    let mut source = input;
    while let Rel::Filter { input, conds } = source
        && !conds.iter().any(volatile)
    {
        source = input;
    }
    matches!(source, Rel::Scan { .. } | Rel::Join { .. })
        && !exprs.iter().any(|(_, expr)| volatile(expr) || expr.calls_routine())
}

/// Expressions over the output of a projection as expressions over its input. `None` if one would become too large.
pub(super) fn read_through<'e>(
    readers: impl Iterator<Item = &'e Expr>,
    exprs: &[(ColId, Expr)],
) -> Option<Vec<Expr>> {
    let sizes = exprs.iter().map(|(id, expr)| (*id, nodes(expr))).collect();
    let value = |id: ColId| exprs.iter().find(|(to, _)| *to == id).map(|(_, expr)| expr.clone());
    readers.map(|reader| stays_small(reader, &sizes).then(|| reader.replace_columns(&value))).collect()
}
