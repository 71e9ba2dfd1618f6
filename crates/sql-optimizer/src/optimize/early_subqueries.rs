//! Moves a scalar subquery to an earlier place, where its result is of more use.
//!
//! ```text
//!   d JOIN s ON s.id = (SELECT … WHERE device = d.id LIMIT 1)    it runs for each d, and its result is a key of the join
//!   ORDER BY v <-> (SELECT v FROM t WHERE id = 1) LIMIT 5        it runs first, so that the ranges can compute the key
//! ```

use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::Planner;
use super::cardinality::parts;
use super::decisions::Topic;
use super::equalities::sides;
use super::failures::subquery_can_fail;
use super::lower_order::keys_below;
use super::rewrite::Columns;
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, varies, volatile};
use crate::plan::{JoinKind, SortKey};

/// A subquery moves below a join that has at least so many rows for each row of the input which the subquery reads.
const FAN_OUT_MIN: f64 = 4.0;

/// The join `input`, with the subquery `inner` at the input whose columns it reads. `out` is the result of the subquery.
/// `conds` may read that result, and `others` do not.
pub(super) fn below_join(
    planner: &Planner<'_>,
    input: &Rel,
    inner: &Rel,
    out: ColId,
    [conds, others]: [&[Expr]; 2],
) -> Option<Rel> {
    let all = Columns::of(input);
    let read: Vec<ColId> = inner.free_cols().into_iter().filter(|id| all.contains(*id)).collect();
    let mut path = Vec::new();
    let mut source = input;
    while let Some((at, below)) = input_with(source, &read) {
        path.push(at);
        source = below;
    }
    if read.is_empty() || path.is_empty() || varies(inner) || planner.acts(inner) {
        return None;
    }
    let own = Columns::of(source);
    let is_foreign = |expr: &Expr| all.touches(expr) && !own.touches(expr);
    if !conds.iter().flat_map(sides).any(|(result, key)| expr_cols(result).contains(&out) && is_foreign(key))
    {
        return None;
    }
    // In a product, the subquery gets the same outer rows at both places.
    let is_product = path.len() == 1
        && matches!(input, Rel::Join { kind: JoinKind::Inner, on, .. } if on.is_empty())
        && others.iter().all(|cond| own.has_all(cond) || is_foreign(cond));
    let kind = ApplyUse::Scalar(out);
    if !is_product && subquery_can_fail(inner, &kind) {
        return None;
    }
    let runs =
        planner.estimate_where(source, parts(others.iter().filter(|cond| own.has_all(cond))), &[]).rows;
    let fans_out = || planner.estimate_where(input, parts(others), &[]).rows >= FAN_OUT_MIN * runs;
    if !is_product && !planner.decisions.decide(Topic::EarlySubquery, fans_out) {
        return None;
    }
    let moved = Rel::Apply { input: Box::new(source.clone()), inner: Box::new(inner.clone()), kind };
    let mut joined = input.clone();
    replace(&mut joined, &path, moved, &(out, planner.col(out)));
    Some(joined)
}

/// Whether a subquery is a `min` or `max` of one table. With an index, a few runs cost less than a join with all groups.
pub(super) fn is_extreme(inner: &Rel) -> bool {
    let aggregate: &Rel = if let Rel::Project { input, .. } = inner { input } else { inner };
    let Rel::Aggregate { input, aggs, .. } = aggregate else { return false };
    aggs.iter().all(|(_, call)| matches!(call.function.name, "min" | "max"))
        && !input.any(&|node| matches!(node, Rel::Join { .. }))
}

/// The input that has all these columns and is never filled with NULLs, and its position.
fn input_with<'r>(rel: &'r Rel, read: &[ColId]) -> Option<(usize, &'r Rel)> {
    let keeps =
        |(id, expr): &(ColId, Expr)| !read.contains(id) || matches!(expr, Expr::Column(own, _) if own == id);
    let count = match rel {
        Rel::Join { kind: JoinKind::Inner, .. } => 2,
        Rel::Join { kind: JoinKind::Left, .. } | Rel::Filter { .. } | Rel::Apply { .. } => 1,
        Rel::Project { exprs, .. } if exprs.iter().all(keeps) => 1,
        _ => return None,
    };
    if !rel.any(&|node| matches!(node, Rel::Join { .. })) {
        return None;
    }
    rel.inputs().into_iter().take(count).enumerate().find(|(_, input)| {
        let cols = input.cols();
        read.iter().all(|id| cols.contains(id))
    })
}

/// Replaces the node at the end of a path. The projections on the path pass its new column on.
fn replace(rel: &mut Rel, path: &[usize], new: Rel, column: &(ColId, Expr)) {
    let Some((at, rest)) = path.split_first() else {
        *rel = new;
        return;
    };
    if let Rel::Project { exprs, .. } = rel {
        exprs.push(column.clone());
    }
    let below = rel.inputs_mut().swap_remove(*at);
    with_stack(|| replace(below, rest, new, column));
}

/// The sort of `input`, after a subquery whose result is a part of the keys and is the same for all rows.
pub(super) fn before_sort(planner: &Planner<'_>, input: &Rel, keys: &[SortKey]) -> Option<Rel> {
    let Rel::Project { input: below, exprs } = input else { return None };
    let Rel::Apply { input: rows, inner, kind } = &**below else { return None };
    let ApplyUse::Scalar(out) = kind else { return None };
    let own = Columns::of(rows);
    let is_key = keys_below(keys, exprs).iter().any(|key| expr_cols(&key.expr).contains(out));
    // It will also run if there are no rows.
    let is_harmless = !subquery_can_fail(inner, kind)
        && !varies(inner)
        && !planner.acts(input)
        && !inner.any(&|node| matches!(node, Rel::CteScan { .. }));
    if !is_key
        || !is_harmless
        || exprs.iter().any(|(id, expr)| id == out || volatile(expr))
        || inner.free_cols().iter().any(|id| own.contains(*id))
    {
        return None;
    }
    let result = Rel::Apply { input: Box::new(Rel::unit()), inner: inner.clone(), kind: kind.clone() };
    let projected = Rel::Project { input: rows.clone(), exprs: exprs.clone() };
    Some(Rel::Apply {
        input: Box::new(result),
        inner: Box::new(Rel::Sort { input: Box::new(projected), keys: keys.to_vec() }),
        kind: ApplyUse::Lateral { outer: false, on: None },
    })
}
