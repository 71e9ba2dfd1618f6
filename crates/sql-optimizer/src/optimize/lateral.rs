//! A plain LATERAL subquery becomes a join, unless an index finds its rows.
//!
//! ```text
//!   c, LATERAL (SELECT s.n * c.rate FROM s WHERE s.c = c.id)    ──►    SELECT s.n * c.rate FROM c JOIN s ON s.c = c.id
//! ```
//! One with aggregates becomes a join with groups, as a scalar subquery does.

use datum::Datum;
use sql_eval::Expr;

use super::Planner;
use super::decisions::Topic;
use super::equalities::sides;
use super::failures::{can_fail, tree_can_fail};
use super::lower::ColumnSet;
use super::pull_up::{passes_null, read_through};
use super::rewrite::Columns;
use super::subquery::{decorrelated, grouped_results};
use super::tree_scan::scan_and_filter;
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, is_null_if, split_and, varies, volatile};
use crate::plan::JoinKind;

/// The inner or left join of `input` with the subquery `inner`. `None` if the subquery should run for each row.
pub(super) fn as_join(
    planner: &mut Planner<'_>,
    input: &Rel,
    inner: &Rel,
    kind: JoinKind,
    on: Option<&Expr>,
) -> Option<Rel> {
    let Rel::Project { input: source, exprs } = inner else { return None };
    if varies(inner)
        || planner.acts(inner)
        || on.is_some_and(volatile)
        || !planner.decisions.decide(Topic::SubqueryAsJoin, || planner.rows(input) > 2.0)
    {
        return None;
    }
    let outer = Columns::of(input);
    let (source, mut conds) = decorrelated((**source).clone(), &outer, false)?;
    let own = Columns::of(&source);
    for cond in read_through(on.into_iter(), exprs)? {
        split_and(&cond, &mut conds);
    }
    // The join also evaluates these for the rows that no outer row selects.
    if tree_can_fail(&source) || conds.iter().any(|cond| !outer.touches(cond) && can_fail(cond)) {
        return None;
    }
    let equations: Vec<(&Expr, &Expr)> = conds
        .iter()
        .flat_map(sides)
        .filter(|(key, value)| own.has_all(key) && outer.touches(value) && !own.touches(value))
        .collect();
    let key_cols: Vec<ColId> = equations.iter().flat_map(|(key, _)| expr_cols(key)).collect();
    // One condition may be the guard of another one.
    let has_guard = conds.len() > 1 && equations.iter().any(|(key, value)| can_fail(key) || can_fail(value));
    let lacks_index = || planner.keyed_cost(&source, &key_cols).is_none();
    if has_guard || !planner.decisions.decide(Topic::SubqueryAsJoin, lacks_index) {
        return None;
    }
    // Such a key is NULL exactly in the rows that have no match.
    let is_column = |part: &Expr| matches!(part, Expr::Column(..));
    let key = equations.iter().map(|(key, _)| *key).find(|key| is_null_if(key, &is_column))?;
    let has_match = Expr::Not(Box::new(Expr::is_null_value(key.clone())));
    let mut output: Vec<(ColId, Expr)> = input.cols().into_iter().map(|id| (id, planner.col(id))).collect();
    for (id, expr) in exprs {
        let value = match kind == JoinKind::Inner || passes_null(expr, &own) {
            true => expr.clone(),
            false => {
                Expr::Case { whens: vec![(has_match.clone(), expr.clone())], otherwise: None, ty: expr.ty() }
            }
        };
        output.push((*id, value));
    }
    planner.read_through.extend(exprs.iter().flat_map(|(_, expr)| expr_cols(expr)));
    let join = Rel::Join { left: Box::new(input.clone()), right: Box::new(source), kind, on: conds };
    Some(Rel::Project { input: Box::new(join), exprs: output })
}

/// A subquery with aggregates and without GROUP BY: the aggregate, the conditions on its results, and the select list.
pub(super) fn aggregate_of(inner: &Rel) -> Option<(&Rel, &[Expr], &[(ColId, Expr)])> {
    let Rel::Project { input, exprs } = inner else { return None };
    let (aggregate, having) = scan_and_filter(input);
    let is_one_group =
        matches!(aggregate, Rel::Aggregate { group, sets, .. } if group.is_empty() && sets.len() <= 1);
    is_one_group.then_some((aggregate, having, exprs.as_slice()))
}

/// The join with groups for such a LATERAL subquery, if that pays. It would run for `runs` of the rows of `input`.
pub(super) fn with_groups(
    planner: &mut Planner<'_>,
    (input, inner, kind): (&Rel, &Rel, &ApplyUse),
    runs: f64,
) -> Option<Rel> {
    let ApplyUse::Lateral { outer, on } = kind else { return None };
    let (aggregate, having, exprs) = aggregate_of(inner)?;
    // A left join would keep the outer row whose results fail a condition.
    if !is_true(on.as_ref()) || (*outer && !having.is_empty()) || varies(inner) {
        return None;
    }
    let runs_for_most = || runs > 2.0 && 2.0 * runs >= planner.rows(input);
    if !planner.decisions.decide(Topic::LateralAggregates, runs_for_most) {
        return None;
    }
    grouped_results(planner, input, aggregate, (exprs, having), &[])
}

/// Whether a LATERAL subquery gives one row for each outer row, and none of its columns is needed.
pub(super) fn is_unused(inner: &Rel, kind: &ApplyUse, needed: &ColumnSet) -> bool {
    let (ApplyUse::Lateral { on, .. }, Some((aggregate, [], exprs))) = (kind, aggregate_of(inner)) else {
        return false;
    };
    is_true(on.as_ref())
        && !exprs.iter().any(|(id, _)| needed.contains(id))
        && !varies(inner)
        && !tree_can_fail(aggregate)
}

/// Whether the ON of a LATERAL subquery keeps all rows.
pub(super) fn is_true(on: Option<&Expr>) -> bool {
    on.is_none_or(|on| matches!(on, Expr::Const(Datum::Bool(true), _)))
}
