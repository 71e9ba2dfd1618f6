//! Subqueries to joins: EXISTS and IN to semi-joins, NOT EXISTS to anti-joins, correlated scalar aggregates to joins
//! with groups (Galindo-Legaria and Joshi, "Orthogonal Optimization of Subqueries and Aggregation", 2001).
//!
//! Other subqueries stay an Apply, which works for all of them.

use datum::{Datum, Type};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::function::Comparison;
use sql_parser::stack::with_stack;

use super::cardinality::parts;
use super::decisions::Topic;
use super::failures::{aggregate_can_fail, can_fail, subquery_can_fail, tree_can_fail};
use super::or_conditions::factor;
use super::pull_up::has_join;
use super::rescan::{RUN_MAX, stored_rows};
use super::rewrite::Columns;
use super::sargs::{implicit, narrow};
use super::{Planner, filtered, gathered};
use crate::logical::{ApplyUse, ColId, Rel, conjuncts, expr_cols, varies, volatile};
use crate::plan::{JoinKind, SortKey};

/// If one of `conds` is the subquery's result or its negation, and nothing else reads the result: gives the inner tree
/// without correlation, the kind of join, and the join condition, and removes the condition from `conds`.
#[allow(clippy::result_large_err)] // The error is what was given.
pub(super) fn semi_join(
    planner: &mut Planner<'_>,
    conds: &mut Vec<Expr>,
    inner: Rel,
    kind: ApplyUse,
    outer: &Columns,
) -> Result<(Rel, JoinKind, Vec<Expr>), (Rel, ApplyUse)> {
    let out = match &kind {
        ApplyUse::Exists(out) => *out,
        ApplyUse::Any { out, all: false, .. } => *out,
        _ => return Err((inner, kind)),
    };
    // A join would evaluate the test for other pairs of rows, and would read an uncorrelated EXISTS to its end.
    let stops_early = matches!(kind, ApplyUse::Exists(_))
        && planner.acts(&inner)
        && !inner.free_cols().iter().any(|id| outer.contains(*id));
    if stops_early || kind.exprs().into_iter().any(volatile) {
        return Err((inner, kind));
    }
    let at = conds.iter().position(|c| wanted(c, out).is_some());
    let (Some(at), Some(1)) = (at, planner.uses.get(&out).copied()) else { return Err((inner, kind)) };
    let negated = wanted(&conds[at], out) == Some(false);
    let (join, on) = match &kind {
        ApplyUse::Any { test, .. } if negated => {
            // NOT IN becomes a join only in its plain form: the join handles NULLs on both sides.
            let plain =
                matches!(test, Expr::Call { function, .. } if function.comparison == Some(Comparison::Eq));
            if !plain || inner.free_cols().iter().any(|id| outer.contains(*id)) {
                return Err((inner, kind));
            }
            (JoinKind::NullAwareAnti, vec![test.clone()])
        }
        ApplyUse::Any { test, .. } => {
            let mut on = Vec::new();
            conjuncts(test.clone(), &mut on);
            (JoinKind::Semi, on)
        }
        _ if negated => (JoinKind::Anti, Vec::new()),
        _ => (JoinKind::Semi, Vec::new()),
    };
    let exists = matches!(kind, ApplyUse::Exists(_));
    match decorrelated(inner.clone(), outer, exists) {
        Some((inner, mut correlated)) => {
            conds.remove(at);
            correlated.extend(on);
            Ok((inner, join, correlated))
        }
        None => Err((inner, kind)),
    }
}

/// `Some(true)` if the condition is the column, `Some(false)` if it is its negation.
fn wanted(cond: &Expr, out: ColId) -> Option<bool> {
    match cond {
        Expr::Column(id, _) if *id == out => Some(true),
        Expr::Not(inner) => wanted(inner, out).map(|positive| !positive),
        _ => None,
    }
}

/// The tree without the conditions that read outer columns, and those conditions. `None` if outer columns are read
/// elsewhere. With `exists` only whether there are rows matters.
pub(super) fn decorrelated(rel: Rel, outer: &Columns, exists: bool) -> Option<(Rel, Vec<Expr>)> {
    with_stack(|| {
        if !rel.free_cols().iter().any(|id| outer.contains(*id)) && !exists {
            return Some((rel, Vec::new()));
        }
        match rel {
            Rel::Filter { input, conds } => {
                // The filter depends on which rows there are, and on their columns.
                let (input, mut correlated) = decorrelated(*input, outer, false)?;
                if conds.iter().any(|c| outer.touches(c) && volatile(c)) {
                    return None;
                }
                let own = take_correlated(conds, outer, &mut correlated);
                Some((filtered(input, own), correlated))
            }
            Rel::Project { input, exprs } => {
                if exprs.iter().any(|(_, e)| volatile(e) || (!exists && (outer.touches(e) || may_fail(e)))) {
                    return None;
                }
                let (input, correlated) = decorrelated(*input, outer, exists)?;
                let mut kept: Vec<(ColId, Expr)> = if exists { Vec::new() } else { exprs };
                let made = input.cols();
                for id in correlated.iter().flat_map(expr_cols) {
                    if made.contains(&id) && !kept.iter().any(|(to, _)| *to == id) {
                        let ty = correlated.iter().find_map(|c| column_type(c, id))?;
                        kept.push((id, Expr::Column(id, ty)));
                    }
                }
                Some((Rel::Project { input: Box::new(input), exprs: kept }, correlated))
            }
            Rel::Sort { input, .. } | Rel::Distinct { input } if exists => {
                decorrelated(*input, outer, exists)
            }
            Rel::Limit { input, limit, offset: None, .. } if exists && at_least_one(limit.as_ref()) => {
                decorrelated(*input, outer, exists)
            }
            Rel::Join { left, right, kind: JoinKind::Inner, on } => {
                let (left, mut correlated) = decorrelated(*left, outer, false)?;
                let (right, more) = decorrelated(*right, outer, false)?;
                correlated.extend(more);
                let own = take_correlated(on, outer, &mut correlated);
                let joined = Rel::Join {
                    left: Box::new(left),
                    right: Box::new(right),
                    kind: JoinKind::Inner,
                    on: own,
                };
                Some((joined, correlated))
            }
            other if other.free_cols().iter().any(|id| outer.contains(*id)) => None,
            other => Some((other, Vec::new())),
        }
    })
}

/// Moves the parts of conditions that read outer columns to `correlated`, and returns the others.
fn take_correlated(conds: Vec<Expr>, outer: &Columns, correlated: &mut Vec<Expr>) -> Vec<Expr> {
    let mut own = Vec::new();
    for cond in conds {
        if !outer.touches(&cond) {
            own.push(cond);
            continue;
        }
        let mut parts = Vec::new();
        factor(cond, &mut parts);
        // A part that can fail stays behind the correlated ones, which may be its guards.
        let (theirs, others): (Vec<Expr>, Vec<Expr>) =
            parts.into_iter().partition(|part| outer.touches(part) || may_fail(part) || volatile(part));
        correlated.extend(theirs);
        own.extend(others);
    }
    own
}

/// Whether ordinary data can make the expression fail. A join would compute it for rows that no outer row selects.
/// An overflow in `+`, `-` or `*`, or a broken pattern of LIKE, is too rare to give up a semi-join for, which
/// PostgreSQL makes too. [`can_fail`] is the strict test.
pub(super) fn may_fail(expr: &Expr) -> bool {
    expr.any(&|part| match part {
        Expr::Call { function, .. } => {
            function.comparison.is_none()
                && !matches!(function.operator, Some("+" | "-" | "*" | "~~" | "!~~"))
        }
        Expr::Cast { expr, to, .. } => {
            let (from, to) = (expr.ty(), to.ty);
            !(to.is_textual() || (from.is_numeric() && to.is_numeric()))
        }
        _ => false,
    })
}

fn column_type(expr: &Expr, wanted: ColId) -> Option<Type> {
    let mut found = None;
    expr.walk(&mut |e| {
        if let Expr::Column(id, ty) = e
            && *id == wanted
        {
            found = Some(*ty);
        }
    });
    found
}

fn at_least_one(limit: Option<&Expr>) -> bool {
    match limit {
        None => true,
        Some(Expr::Const(Datum::Int8(n), _)) => *n > 0,
        Some(_) => false,
    }
}

/// `(SELECT f(agg(x)) FROM t WHERE t.k = outer.k)` as a left join with `SELECT k, agg(x) FROM t GROUP BY k`.
/// `out` is its result, `when` its subquery condition, and `conds` will filter the input.
#[allow(clippy::result_large_err)] // The error is what was given.
pub(super) fn grouped_join(
    planner: &mut Planner<'_>,
    input: Rel,
    inner: Rel,
    (out, when): (ColId, Option<&Expr>),
    conds: &[Expr],
) -> Result<Rel, (Rel, Rel)> {
    let Some((groups, on, result)) = grouped(planner, &input, &inner, when.is_some(), conds) else {
        return Err((input, inner));
    };
    let mut exprs: Vec<(ColId, Expr)> = input.cols().into_iter().map(|id| (id, planner.col(id))).collect();
    let mut joined = left_join(planner, input, groups, on);
    let value = match (result, when.cloned()) {
        (GroupResult::Value(value), None) => value,
        (GroupResult::Value(value), Some(when)) => {
            Expr::Case { ty: value.ty(), whens: vec![(when, value)], otherwise: None }
        }
        (GroupResult::Subquery(inner), when) => {
            let kind = when.into_iter().fold(ApplyUse::Scalar(out), ApplyUse::only_where);
            joined = Rel::Apply { input: Box::new(joined), inner: Box::new(inner), kind };
            planner.col(out)
        }
    };
    exprs.push((out, value));
    Ok(Rel::Project { input: Box::new(joined), exprs })
}

/// The join that takes the place of a subquery. A hash join may change the order of the rows, so that is restored.
fn left_join(planner: &Planner<'_>, mut input: Rel, groups: Rel, on: Vec<Expr>) -> Rel {
    let keys = order_of(&input).map(<[SortKey]>::to_vec);
    // Only a volatile call can tell in which order the rows reach the join.
    if keys.is_some() && !varies(&input) && !planner.acts(&input) {
        remove_sort(&mut input);
    }
    let joined = Rel::Join { left: Box::new(input), right: Box::new(groups), kind: JoinKind::Left, on };
    match keys {
        Some(keys) => Rel::Sort { input: Box::new(joined), keys },
        None => joined,
    }
}

/// Removes the sort that [`order_of`] has found.
fn remove_sort(rel: &mut Rel) {
    match rel {
        Rel::Apply { input, .. } | Rel::Project { input, .. } => with_stack(|| remove_sort(input)),
        Rel::Sort { input, .. } => *rel = std::mem::replace(&mut **input, Rel::unit()),
        _ => {}
    }
}

/// The keys by which the input of a subquery is sorted. With ORDER BY and LIMIT, the subqueries of the select list run
/// between the two, so the result depends on that order.
pub(super) fn order_of(input: &Rel) -> Option<&[SortKey]> {
    let mut below = input;
    while let Rel::Apply { input, .. } | Rel::Project { input, .. } = below {
        below = input;
    }
    let Rel::Sort { keys, .. } = below else { return None };
    let own = input.cols();
    let is_kept = |id: &ColId| own.contains(id) || !below.cols().contains(id);
    keys.iter().all(|key| expr_cols(&key.expr).iter().all(is_kept)).then_some(keys.as_slice())
}

/// Whether it would show if the subqueries above such a sort ran for all its rows.
fn needs_limit(planner: &Planner<'_>, input: &Rel) -> bool {
    let (mut below, mut shows) = (input, false);
    while let Rel::Apply { input, inner, kind } = below {
        shows |= subquery_can_fail(inner, kind) || planner.acts(inner);
        below = input;
    }
    shows
}

/// The same for a subquery with several results. `exprs` are these, over the `aggregate`, and the rows stay for which
/// `having` holds.
pub(super) fn grouped_results(
    planner: &mut Planner<'_>,
    input: &Rel,
    aggregate: &Rel,
    (exprs, having): (&[(ColId, Expr)], &[Expr]),
    conds: &[Expr],
) -> Option<Rel> {
    let (mut groups, on, GroupResult::Value(_)) = grouped(planner, input, aggregate, false, conds)? else {
        return None;
    };
    let Rel::Aggregate { aggs, .. } = &mut groups else { return None };
    // A result may have the id of its aggregate, and differs from that for an empty group.
    let mut renamed: Vec<(ColId, Expr)> = Vec::new();
    for (id, _) in aggs.iter_mut() {
        let copy = planner.copy_col(*id);
        renamed.push((std::mem::replace(id, copy), planner.col(copy)));
    }
    let new_column = |read: ColId| renamed.iter().find(|(id, _)| *id == read).map(|(_, copy)| copy.clone());
    let aggs = aggs.clone();
    let over_groups = |expr: &Expr| with_zero_counts(expr.replace_columns(&new_column), &aggs);
    let mut output: Vec<(ColId, Expr)> = input.cols().into_iter().map(|id| (id, planner.col(id))).collect();
    output.extend(exprs.iter().map(|(id, expr)| (*id, over_groups(expr))));
    let kept =
        filtered(left_join(planner, input.clone(), groups, on), having.iter().map(over_groups).collect());
    Some(Rel::Project { input: Box::new(kept), exprs: output })
}

/// How the result of a subquery follows from the group that a row was joined with.
enum GroupResult {
    Value(Expr),
    /// See [`gathered`].
    Subquery(Rel),
}

fn grouped(
    planner: &mut Planner<'_>,
    input: &Rel,
    inner: &Rel,
    is_conditional: bool,
    conds: &[Expr],
) -> Option<(Rel, Vec<Expr>, GroupResult)> {
    let outer = &Columns::of(input);
    let (result, aggregate) = match inner {
        Rel::Project { input, exprs } => match &exprs[..] {
            [(_, expr)] => (Some(expr.clone()), &**input),
            _ => return None,
        },
        other => (None, other),
    };
    let Rel::Aggregate { input: source, group, sets, aggs, grouping } = aggregate else { return None };
    if !group.is_empty() || sets.len() > 1 || !grouping.is_empty() || aggs.is_empty() {
        return None;
    }
    let result = match result {
        Some(expr) => expr,
        None => planner.col(aggs.first()?.0),
    };
    let reads_outer = |e: &Expr| outer.touches(e);
    let own_exprs =
        aggs.iter().flat_map(|(_, a)| a.args.iter().chain(&a.filter).chain(a.order_by.iter().map(|o| &o.0)));
    if own_exprs.clone().any(|e| reads_outer(e) || may_fail(e)) || reads_outer(&result) || varies(inner) {
        return None;
    }
    if !inner.free_cols().iter().any(|id| outer.contains(*id)) {
        return None; // Runs once as it is.
    }
    if order_of(input).is_some() && needs_limit(planner, input) {
        return None;
    }
    let (mut source, correlated) = decorrelated((**source).clone(), outer, false)?;
    let own = Columns::of(&source);
    let mut keys = Vec::new();
    for cond in &correlated {
        let Expr::Call { function, args, .. } = cond else { return None };
        let (Some(Comparison::Eq), [a, b]) = (function.comparison, &args[..]) else { return None };
        let key = match (own.touches(a), own.touches(b), outer.touches(a), outer.touches(b)) {
            (true, false, false, true) => a,
            (false, true, true, false) => b,
            _ => return None,
        };
        keys.push((cond, key.clone()));
    }
    // Keys that differ only in trailing blanks would make several groups for one outer row.
    let is_padded = keys.iter().any(|(_, key)| super::padding::has_any_length(planner, key));
    // One equation may be the guard of another one.
    let has_guard = keys.len() > 1 && keys.iter().any(|(_, key)| may_fail(key));
    let pays = || worth_it(planner, input, conds, &source, &keys, aggs);
    if keys.is_empty() || is_padded || has_guard || !planner.decisions.decide(Topic::SubqueryAsJoin, pays) {
        return None;
    }
    // The join also computes the groups that no outer row asks for. An index leads to only the others.
    let key_cols = key_columns(&keys);
    let fits_join = aggs.iter().all(|(_, call)| !aggregate_can_fail(call) && is_known_on_empty(call));
    if (!fits_join || tree_can_fail(&source)) && planner.keyed_cost(&source, &key_cols).is_some() {
        return None;
    }
    let failing = gathered::take_failing(&mut source);
    if is_conditional && (tree_can_fail(&source) || correlated.iter().any(can_fail) || planner.acts(&source))
    {
        return None;
    }
    let mut group = Vec::new();
    let mut on = Vec::new();
    for (cond, key) in keys {
        let (cond, key) = with_exact_key(cond, key)?;
        let id = planner.new_col("key", key.ty());
        let column = planner.col(id);
        on.push(replace_expr(&cond, &key, &column));
        group.push((id, key));
    }
    let (aggs, result) = if fits_join && failing.is_empty() {
        (aggs.clone(), GroupResult::Value(with_zero_counts(result, aggs)))
    } else {
        if !gathered::fits(planner, &source, &group) {
            return None;
        }
        let (call, inner) = gathered::split(planner, &own, failing, aggs, result)?;
        (vec![call], GroupResult::Subquery(inner))
    };
    let sets = vec![(0..group.len()).collect()];
    let groups = Rel::Aggregate { input: Box::new(source), group, sets, aggs, grouping: Vec::new() };
    Some((groups, on, result))
}

/// An equation and its key, such that an outer value equals at most one value of the key. Where the clocks go forward,
/// two local times are the same instant, so they are grouped as instants.
fn with_exact_key(cond: &Expr, key: Expr) -> Option<(Expr, Expr)> {
    let instant = cond.children().into_iter().find(|side| side.ty() == Type::TimestampTz);
    let Some(instant) = instant.filter(|_| key.ty() != Type::TimestampTz) else {
        return Some((cond.clone(), key));
    };
    let key = implicit(&key, Type::TimestampTz);
    let equal = sql_eval::function::comparison(Comparison::Eq, Type::TimestampTz)?;
    Some((Expr::call(equal, vec![key.clone(), instant.clone()]), key))
}

/// An outer row without matches has an empty group: counts are 0, all other aggregates are NULL.
fn with_zero_counts(result: Expr, aggs: &[(ColId, AggregateCall)]) -> Expr {
    result.replace_columns(&|read| {
        let (_, call) = aggs.iter().find(|(id, call)| *id == read && call.function.name == "count")?;
        Some(Expr::Coalesce(vec![Expr::Column(read, call.ty), Expr::Const(Datum::Int8(0), call.ty)], call.ty))
    })
}

/// Whether [`with_zero_counts`] gives the aggregate of an empty input.
fn is_known_on_empty(call: &AggregateCall) -> bool {
    call.function.name != "regr_count" && !call.function.is_hypothetical()
}

/// The keys that are plain columns.
fn key_columns(keys: &[(&Expr, Expr)]) -> Vec<ColId> {
    let column = |(_, key): &(&Expr, Expr)| match narrow(key) {
        Expr::Column(id, _) => Some(*id),
        _ => None,
    };
    keys.iter().filter_map(column).collect()
}

/// Whether the join probably costs less than a run of the subquery for each row. `keys` are the equations, each with its
/// side in `source`.
fn worth_it(
    planner: &Planner<'_>,
    input: &Rel,
    conds: &[Expr],
    source: &Rel,
    keys: &[(&Expr, Expr)],
    aggs: &[(ColId, AggregateCall)],
) -> bool {
    let own = key_columns(keys);
    // Without an index each run reads everything, which is too much to risk on the estimate of a filter.
    let Some(keyed) = planner.keyed_cost(source, &own) else { return planner.rows(input) > 2.0 };
    // Between ORDER BY and LIMIT, the subquery runs only for the rows of the page. A join would come before the sort.
    if order_of(input).is_some() {
        return false;
    }
    let read: Vec<ColId> = keys.iter().flat_map(|(cond, _)| expr_cols(cond)).collect();
    let outer = planner.estimate_where(input, parts(conds), &read);
    let ends: Option<f64> = aggs.iter().map(|(_, call)| index_end_cost(planner, source, &own, call)).sum();
    let each =
        planner.costs.run + ends.filter(|_| own.len() == keys.len()).map_or(keyed, |ends| ends.min(keyed));
    // The join can run the subquery too, and may do so before another join repeats the keys.
    let distinct = planner.groups(&outer, read.iter().filter_map(|id| outer.column(*id)));
    let runs_less = has_join(input) && distinct * 4.0 < outer.rows && each < RUN_MAX && !planner.has_barriers;
    let whole = planner.costs.scan(stored_rows(planner, source), planner.rows(source));
    runs_less || whole + outer.rows < outer.rows * each
}

/// The cost of a `min` or `max` for given values of `keys`, if an index has its result at one end of their entries.
fn index_end_cost(planner: &Planner<'_>, source: &Rel, keys: &[ColId], call: &AggregateCall) -> Option<f64> {
    let Rel::Scan { table, cols, .. } = source else { return None };
    let ("min" | "max", [value], None) = (call.function.name, &call.args[..], &call.filter) else {
        return None;
    };
    let Expr::Column(value, _) = narrow(value) else { return None };
    let column = |key: &catalog::IndexKey| match key.what {
        catalog::IndexKeyKind::Column(id) => cols.get(table.column_ordinal(id)?).copied(),
        catalog::IndexKeyKind::Expression(..) => None,
    };
    let index = table.indexes.iter().find(|index| {
        let prefix: Vec<ColId> = index.keys.iter().take(keys.len()).map_while(column).collect();
        index.state == catalog::IndexState::Public
            && index.is_ordered()
            && index.predicate.is_none()
            && index.buckets.is_none()
            && keys.iter().all(|key| prefix.contains(key))
            && index.keys.get(keys.len()).and_then(column) == Some(*value)
    })?;
    Some(planner.costs.run * f64::from(crate::plan::shards_searched(table, index, keys.len())))
}

/// `cond` with the tree `what` replaced.
fn replace_expr(cond: &Expr, what: &Expr, by: &Expr) -> Expr {
    if crate::logical::same_expr(cond, what) {
        return by.clone();
    }
    cond.map_children(&mut |child| replace_expr(child, what, by))
}
