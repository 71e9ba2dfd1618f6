//! Moves filters down to the nodes that produce their columns. Outer joins whose unmatched rows are filtered out
//! become inner joins.
//!
//! A condition is moved only if it is not volatile. It does not move into the nullable side of an outer join, because
//! that would change which rows are matched. No condition moves below a limit, a set-returning projection or a lock.
//!
//! A condition that reads no input of a join, such as `$1 <> 0`, may be the guard of another one. It goes to each input
//! that has a condition which can fail. The scans check it before they compute their bounds.

use base::map::{HashMap, HashSet};
use sql_eval::Expr;
use sql_eval::function::Comparison;
use sql_parser::stack::with_stack;

use super::failures::{can_fail, tree_can_fail};
use super::or_conditions::{factor, own_branches};
use super::rescan::risky_columns;
use super::subquery_guards::Guards;
use super::{
    Planner, early_subqueries, equalities, filtered, hashed_exists, join_graph, join_order, lateral, nodes,
    outer_joins, postpone, pull_up, sibling_aggregates, stays_small, subquery, subquery_bounds,
};
use crate::logical::{ApplyUse, ColId, LazyUse, Rel, conjuncts, expr_cols, is_leakproof, strip, volatile};
use crate::plan::JoinKind;

/// Rewrites a tree, and orders its joins.
pub(super) fn rewrite(planner: &mut Planner<'_>, rel: Rel) -> Rel {
    let mut rel = push(planner, rel, Vec::new());
    join_order::reorder(planner, &mut rel);
    rel
}

/// The columns of a tree, as a set.
pub(super) struct Columns(HashSet<ColId>);

impl Columns {
    pub(super) fn of(rel: &Rel) -> Columns {
        Columns(rel.cols().into_iter().collect())
    }

    /// Whether the expression reads any of them.
    pub(super) fn touches(&self, expr: &Expr) -> bool {
        expr_cols(expr).iter().any(|id| self.0.contains(id))
    }

    /// Whether the expression reads some of them, and no others.
    pub(super) fn has_all(&self, expr: &Expr) -> bool {
        let read = expr_cols(expr);
        !read.is_empty() && read.iter().all(|id| self.0.contains(id))
    }

    pub(super) fn contains(&self, id: ColId) -> bool {
        self.0.contains(&id)
    }
}

/// Rewrites `rel`, with `conds` (which hold for its output) moved as far down as they may go.
pub(super) fn push(planner: &mut Planner<'_>, rel: Rel, conds: Vec<Expr>) -> Rel {
    with_stack(|| push_into(planner, rel, conds))
}

fn boxed(planner: &mut Planner<'_>, rel: Box<Rel>, conds: Vec<Expr>) -> Box<Rel> {
    Box::new(push(planner, *rel, conds))
}

fn push_into(planner: &mut Planner<'_>, rel: Rel, conds: Vec<Expr>) -> Rel {
    match rel {
        Rel::Filter { input, conds: own } => {
            let mut all = Vec::new();
            own.into_iter().chain(conds).for_each(|c| factor(c, &mut all));
            push(planner, *input, all)
        }
        Rel::Project { input, exprs } => {
            let read_through = |id: ColId| exprs.iter().find(|(to, _)| *to == id).map(|(_, e)| e.clone());
            let sizes = sizes(&conds, &exprs);
            let (down, up) = split(conds, |c| {
                stays_small(c, &sizes)
                    && !expr_cols(c).iter().any(|id| read_through(*id).is_some_and(|e| volatile(&e)))
            });
            for id in down.iter().flat_map(expr_cols) {
                planner.read_through.extend(read_through(id).iter().flat_map(expr_cols));
            }
            let down = down.iter().map(|c| c.replace_columns(&read_through)).collect();
            let input = boxed(planner, input, down);
            filtered(Rel::Project { input, exprs }, up)
        }
        Rel::Apply { input, inner, kind } => apply(planner, *input, *inner, kind, conds),
        Rel::Join { left, right, kind, on } => {
            let is_explicit =
                !on.is_empty() && matches!(kind, JoinKind::Inner | JoinKind::Left | JoinKind::Right);
            let joined = join(planner, *left, *right, kind, on, conds);
            // The order of joins is not changed across a barrier.
            if is_explicit && !planner.settings.reorders_joins {
                Rel::Barrier { input: Box::new(joined) }
            } else {
                joined
            }
        }
        Rel::Aggregate { input, group, sets, aggs, grouping } => {
            let plain = sets.len() <= 1 && !group.is_empty();
            let group_of = |id: ColId| group.iter().find(|(to, _)| *to == id).map(|(_, e)| e.clone());
            let made = |id: &ColId| aggs.iter().any(|a| a.0 == *id) || grouping.iter().any(|g| g.0 == *id);
            let sizes = sizes(&conds, &group);
            let (down, up) = split(conds, |c| {
                let columns = expr_cols(c);
                plain
                    && stays_small(c, &sizes)
                    && !columns.iter().any(made)
                    && columns.iter().all(|id| group_of(*id).is_none_or(|e| !volatile(&e)))
            });
            let down = down.iter().map(|c| c.replace_columns(&group_of)).collect();
            let input = boxed(planner, input, down);
            filtered(Rel::Aggregate { input, group, sets, aggs, grouping }, up)
        }
        Rel::Window { input, partition, order, calls } => {
            // A condition that reads only PARTITION BY columns keeps or drops whole partitions.
            let parts: Vec<ColId> = partition
                .iter()
                .filter_map(|e| match e {
                    Expr::Column(id, _) => Some(*id),
                    _ => None,
                })
                .collect();
            let own = Columns::of(&input);
            let (down, up) = split(conds, |c| {
                expr_cols(c)
                    .iter()
                    .all(|id| parts.contains(id) || (!own.contains(*id) && !calls.iter().any(|k| k.0 == *id)))
            });
            let input = boxed(planner, input, down);
            filtered(Rel::Window { input, partition, order, calls }, up)
        }
        Rel::Sort { input, keys } => {
            let (down, up) = split(conds, |_| true);
            let input = boxed(planner, input, down);
            filtered(Rel::Sort { input, keys }, up)
        }
        Rel::Distinct { input } => {
            let (down, up) = split(conds, |_| true);
            let input = boxed(planner, input, down);
            filtered(Rel::Distinct { input }, up)
        }
        Rel::DistinctOn { input, on } => {
            // A condition that reads only these columns keeps or drops whole groups.
            let own = Columns::of(&input);
            let is_key = |id: &ColId| on.iter().any(|key| matches!(key, Expr::Column(own, _) if own == id));
            let (down, up) = split(conds, |c| {
                is_leakproof(c) && expr_cols(c).iter().all(|id| is_key(id) || !own.contains(*id))
            });
            let input = boxed(planner, input, down);
            filtered(Rel::DistinctOn { input, on }, up)
        }
        Rel::Barrier { input } => {
            planner.has_barriers = true;
            // A comparison can fail after all if its column is a cast. Below a join it would see hidden rows.
            let mut risky = Vec::new();
            if !is_one_table(&input) {
                risky_columns(&input, &mut risky);
            }
            let (down, up) =
                split(conds, |c| is_leakproof(c) && !expr_cols(c).iter().any(|id| risky.contains(id)));
            let input = boxed(planner, input, down);
            // Without a condition above it, nothing has to be kept apart: joins can look up rows in the input.
            // But the input's own joins hide rows, so no other table may be joined before them.
            if up.is_empty() && !join_graph::is_open(&input) {
                *input
            } else {
                filtered(Rel::Barrier { input }, up)
            }
        }
        Rel::Append { inputs, cols } => {
            let (down, up) = split(conds, |_| true);
            let inputs = inputs
                .into_iter()
                .map(|input| {
                    let own = input.cols();
                    let of_input = |id: ColId| {
                        let at = cols.iter().position(|c| *c == id)?;
                        Some(planner.col(*own.get(at)?))
                    };
                    let down = down.iter().map(|c| c.replace_columns(&of_input)).collect();
                    push(planner, input, down)
                })
                .collect();
            filtered(Rel::Append { inputs, cols }, up)
        }
        mut other => {
            for input in other.inputs_mut() {
                let taken = input.take();
                *input = push(planner, taken, Vec::new());
            }
            filtered(other, conds)
        }
    }
}

/// Whether all conditions of a tree end up in the filter of one scan, where those that come from above are the last.
fn is_one_table(mut rel: &Rel) -> bool {
    loop {
        rel = match rel {
            Rel::Project { input, .. } | Rel::Filter { input, .. } | Rel::Sort { input, .. } => input,
            other => return matches!(other, Rel::Scan { .. }),
        };
    }
}

/// The sizes of the expressions that define columns. Empty if there are no conditions to move.
fn sizes(conds: &[Expr], exprs: &[(ColId, Expr)]) -> HashMap<ColId, usize> {
    if conds.is_empty() {
        return HashMap::default();
    }
    exprs.iter().map(|(id, expr)| (*id, nodes(expr))).collect()
}

/// Splits conditions into those that may move down (not volatile, and `may` is true) and those that stay.
fn split(conds: Vec<Expr>, may: impl Fn(&Expr) -> bool) -> (Vec<Expr>, Vec<Expr>) {
    conds.into_iter().partition(|c| !volatile(c) && may(c))
}

fn apply(planner: &mut Planner<'_>, input: Rel, inner: Rel, kind: ApplyUse, mut conds: Vec<Expr>) -> Rel {
    let own = Columns::of(&input);
    if let Some(guards) = Guards::of(planner, (&input, &own), (&inner, &kind), &conds) {
        // A subquery that can fail by itself must not run earlier than it would without the guard.
        let may_run_first = |out: ColId| {
            !tree_can_fail(&inner) || is_compared(&inner, out, &own, &conds, |how, _| how != Comparison::Ne)
        };
        if guards.test_no_row() || matches!(kind, ApplyUse::Scalar(out) if may_run_first(out)) {
            return result_first(planner, input, inner, kind, conds);
        }
        // As in PostgreSQL, a plain IN becomes a join, and guards nothing.
        let is_join = |cond: &Expr| matches!(cond, Expr::Column(id, _) if Some(*id) == kind.result());
        let held = if conds.iter().any(is_join) { Vec::new() } else { guards.hold_back(&mut conds) };
        if !held.is_empty() {
            return filtered(apply(planner, input, inner, kind, conds), held);
        }
    }
    let appended: Vec<ColId> = kind.result().map_or_else(|| inner.cols(), |id| vec![id]);
    let (down, mut up) = split(conds, |c| !expr_cols(c).iter().any(|id| appended.contains(id)));
    if is_gate(planner, &inner, &kind, &own, &up) {
        return result_first(planner, input, inner, kind, [down, up].concat());
    }
    match kind {
        ApplyUse::Exists(_) | ApplyUse::Any { .. } => {
            match subquery::semi_join(planner, &mut up, inner, kind, &own) {
                Ok((mut inner, kind, mut on)) => {
                    if kind != JoinKind::NullAwareAnti {
                        pull_up::out_of_subquery(&mut inner, &mut on);
                    }
                    // The join has every column that the conditions read, so they can still move to its left side.
                    let mut exprs: Vec<(ColId, Expr)> =
                        input.cols().into_iter().map(|id| (id, planner.col(id))).collect();
                    let mut joined = Rel::Join { left: Box::new(input), right: Box::new(inner), kind, on };
                    if let [out] = appended.as_slice()
                        && planner.read_through.contains(out)
                    {
                        // A projection above reads the result too. It is constant for the remaining rows.
                        exprs.push((*out, Expr::bool(kind == JoinKind::Semi)));
                        joined = Rel::Project { input: Box::new(joined), exprs };
                    }
                    up.extend(down);
                    push(planner, joined, up)
                }
                Err((inner, kind)) => {
                    match subquery_bounds::in_as_array(planner, &input, (&inner, &kind), &mut up, &down) {
                        Some((inner, kind)) => result_first(planner, input, inner, kind, [down, up].concat()),
                        None => without_join(planner, input, inner, kind, [down, up]),
                    }
                }
            }
        }
        ApplyUse::Lateral { outer, on } => {
            let free = inner.free_cols().iter().any(|id| own.contains(*id));
            let kind = if outer { JoinKind::Left } else { JoinKind::Inner };
            if !free {
                let mut parts = Vec::new();
                on.into_iter().for_each(|c| conjuncts(c, &mut parts));
                up.extend(down);
                let joined = Rel::Join { left: Box::new(input), right: Box::new(inner), kind, on: parts };
                return push(planner, joined, up);
            }
            if let Some(joined) = lateral::as_join(planner, &input, &inner, kind, on.as_ref()) {
                return push(planner, joined, [down, up].concat());
            }
            let (into, up) = if outer { (Vec::new(), up) } else { split(up, |_| true) };
            let input = Box::new(push(planner, input, down));
            let inner = Box::new(push(planner, inner, into));
            filtered(Rel::Apply { input, inner, kind: ApplyUse::Lateral { outer, on } }, up)
        }
        ApplyUse::Scalar(out)
            if early_subqueries::is_extreme(&inner)
                && let Some(joined) =
                    early_subqueries::below_join(planner, &input, &inner, out, [&up, &down]) =>
        {
            push(planner, joined, [down, up].concat())
        }
        ApplyUse::Scalar(out)
            if let Some((input, inner)) =
                sibling_aggregates::merged(planner, &input, (&inner, out), [&down, &up]) =>
        {
            let conds = [down, up].concat();
            let joined = match &inner {
                Rel::Project { input: aggregate, exprs } => {
                    subquery::grouped_results(planner, &input, aggregate, (exprs, &[]), &conds)
                }
                _ => None,
            };
            let kind = ApplyUse::Lateral { outer: true, on: None };
            let per_row = || Rel::Apply { input: Box::new(input), inner: Box::new(inner), kind };
            push(planner, joined.unwrap_or_else(per_row), conds)
        }
        ApplyUse::Scalar(out) => match subquery::grouped_join(planner, input, inner, (out, None), &down) {
            Ok(joined) => {
                up.extend(down);
                push(planner, joined, up)
            }
            Err((input, inner))
                if let Some(joined) =
                    early_subqueries::below_join(planner, &input, &inner, out, [&up, &down]) =>
            {
                push(planner, joined, [down, up].concat())
            }
            Err((input, inner)) if finds_rows(&inner, out, &own, &up) => {
                // `WHERE id = (SELECT …)`: the subquery gives one row. Joined with the table, it allows an index
                // lookup.
                let row = Rel::Apply {
                    input: Box::new(Rel::unit()),
                    inner: Box::new(inner),
                    kind: ApplyUse::Scalar(out),
                };
                up.extend(down);
                join(planner, row, input, JoinKind::Inner, Vec::new(), up)
            }
            Err((input, inner)) if limits_rows(planner, &inner, out, &own, &up, &down) => {
                result_first(planner, input, inner, ApplyUse::Scalar(out), [down, up].concat())
            }
            Err((input, inner)) => {
                let input = Box::new(push(planner, input, down));
                let inner = Box::new(push(planner, inner, Vec::new()));
                filtered(Rel::Apply { input, inner, kind: ApplyUse::Scalar(out) }, up)
            }
        },
        ApplyUse::Lazy { out, what: LazyUse::Scalar, when } => {
            match subquery::grouped_join(planner, input, inner, (out, Some(&when)), &down) {
                Ok(joined) => push(planner, joined, [down, up].concat()),
                Err((input, inner)) => {
                    let input = Box::new(push(planner, input, down));
                    let inner = Box::new(push(planner, inner, Vec::new()));
                    let kind = ApplyUse::Lazy { out, what: LazyUse::Scalar, when };
                    filtered(Rel::Apply { input, inner, kind }, up)
                }
            }
        }
        kind @ ApplyUse::Array(out, _) if limits_rows(planner, &inner, out, &own, &up, &down) => {
            result_first(planner, input, inner, kind, [down, up].concat())
        }
        kind @ (ApplyUse::Array(..) | ApplyUse::Lazy { .. }) => {
            without_join(planner, input, inner, kind, [down, up])
        }
    }
}

/// A subquery that stays one. The conditions `down` move below it, and `up` stay above it.
fn without_join(
    planner: &mut Planner<'_>,
    input: Rel,
    inner: Rel,
    kind: ApplyUse,
    [down, up]: [Vec<Expr>; 2],
) -> Rel {
    if let Some(hashed) = hashed_exists::as_in(planner, &input, &inner, &kind, &down) {
        return filtered(push(planner, hashed, down), up);
    }
    let input = Box::new(push(planner, input, down));
    let inner = Box::new(push(planner, inner, Vec::new()));
    filtered(Rel::Apply { input, inner, kind }, up)
}

/// Whether a subquery with an effect decides about all rows at once, as in `WHERE (SELECT pg_try_advisory_lock(1))`. It
/// then runs before the rows are read, and also if there are none.
fn is_gate(planner: &Planner<'_>, inner: &Rel, kind: &ApplyUse, own: &Columns, conds: &[Expr]) -> bool {
    kind.result().is_some()
        && planner.acts(inner)
        && !own.0.is_empty()
        && conds.iter().any(|cond| !volatile(cond) && !own.touches(cond))
        && !kind.exprs().into_iter().any(|expr| volatile(expr) || own.touches(expr))
        && !inner.free_cols().iter().any(|id| own.contains(*id))
}

/// Whether an uncorrelated subquery is compared by `=` with a column of the rows.
fn finds_rows(inner: &Rel, out: ColId, own: &Columns, conds: &[Expr]) -> bool {
    is_compared(inner, out, own, conds, |comparison, array| comparison == Comparison::Eq && !array)
}

/// The same for any comparison that can bound an index scan.
fn limits_rows(
    planner: &Planner<'_>,
    inner: &Rel,
    out: ColId,
    own: &Columns,
    conds: &[Expr],
    others: &[Expr],
) -> bool {
    is_compared(inner, out, own, conds, |comparison, _| comparison != Comparison::Ne)
        || subquery_bounds::helps(planner, inner, out, own, [conds, others])
}

fn is_compared(
    inner: &Rel,
    out: ColId,
    own: &Columns,
    conds: &[Expr],
    how: impl Fn(Comparison, bool) -> bool,
) -> bool {
    let is_result = |e: &Expr| matches!(strip(e), Expr::Column(id, _) if *id == out);
    let compares = |cond: &Expr| {
        let (function, a, b, array) = match cond {
            Expr::Call { function, args, .. } => match &args[..] {
                [a, b] => (function, a, b, false),
                _ => return false,
            },
            Expr::AnyAll { left, function, array, all: false } => (function, &**left, &**array, true),
            _ => return false,
        };
        function.comparison.is_some_and(|comparison| how(comparison, array))
            && (is_result(a) && own.touches(b) || is_result(b) && own.touches(a))
    };
    conds.iter().any(compares) && !inner.free_cols().iter().any(|id| own.contains(*id))
}

/// `WHERE at > (SELECT …)`: the subquery runs first, so that its result can bound the scan.
fn result_first(planner: &mut Planner<'_>, input: Rel, inner: Rel, kind: ApplyUse, conds: Vec<Expr>) -> Rel {
    let (mut into, up) = split(conds, |_| true);
    if let Some(out) = kind.result() {
        guards_first(&mut into, out, &input);
    }
    let result = Rel::Apply { input: Box::new(Rel::unit()), inner: Box::new(inner), kind };
    let result = Box::new(push(planner, result, Vec::new()));
    let inner = Box::new(push(planner, input, into));
    let kind = ApplyUse::Lateral { outer: false, on: None };
    filtered(Rel::Apply { input: result, inner, kind }, up)
}

/// Moves the plain comparisons with the result `out` of a subquery before the first condition on `input` that can fail.
/// They may be its guards, as in `n > (SELECT …) AND 100 / n > 1`.
fn guards_first(conds: &mut Vec<Expr>, out: ColId, input: &Rel) {
    let mut risky = Vec::new();
    risky_columns(input, &mut risky);
    let reads_risky = |cond: &Expr| expr_cols(cond).iter().any(|id| risky.contains(id));
    let Some(first) = conds.iter().position(|cond| can_fail(cond) || reads_risky(cond)) else { return };
    let is_guard = |cond: &Expr| expr_cols(cond).contains(&out) && is_leakproof(cond) && !reads_risky(cond);
    let (guards, others) = split(conds.split_off(first), is_guard);
    conds.extend(guards);
    conds.extend(others);
}

fn join(
    planner: &mut Planner<'_>,
    mut left: Rel,
    mut right: Rel,
    kind: JoinKind,
    on: Vec<Expr>,
    conds: Vec<Expr>,
) -> Rel {
    let mut parts = Vec::new();
    on.into_iter().for_each(|c| factor(c, &mut parts));
    let on = parts;
    let kind = outer_joins::narrowed(kind, &left, &right, conds.iter());
    match kind {
        JoinKind::Inner => {
            let (mut leaves, mut all) = (Vec::new(), Vec::new());
            flatten(planner, left, &mut leaves, &mut all);
            flatten(planner, right, &mut leaves, &mut all);
            all.extend(on);
            all.extend(conds);
            match postpone::subqueries(planner, &mut leaves, &all) {
                Some(moved) => push(planner, moved, Vec::new()),
                None => inner(planner, leaves, all),
            }
        }
        // Columns have ids, so the sides can be swapped.
        JoinKind::Right => join(planner, right, left, JoinKind::Left, on, conds),
        JoinKind::Left => {
            let (l, r) = (Columns::of(&left), Columns::of(&right));
            let (mut down, up) = split(conds, |c| !r.touches(c));
            down.extend(implied_by_ors(&up, &l));
            let (mut into_right, on) = split(on, |c| !l.touches(c));
            into_right.extend(implied_on_right(&on, &down, &l, &r));
            add_guards(&mut into_right, &on, &down, &l);
            let left = Box::new(push(planner, left, down));
            let right = Box::new(push(planner, right, into_right));
            filtered(Rel::Join { left, right, kind, on }, up)
        }
        JoinKind::Full | JoinKind::RightSemi | JoinKind::RightAnti => {
            let left = Box::new(push(planner, left, Vec::new()));
            let right = Box::new(push(planner, right, Vec::new()));
            filtered(Rel::Join { left, right, kind, on }, conds)
        }
        JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti => {
            if let Some(moved) = postpone::past_semi_join(planner, &mut left, &mut right, kind, &on, &conds) {
                return push(planner, moved, Vec::new());
            }
            let l = Columns::of(&left);
            let (down, up) = split(conds, |_| true);
            let (into_right, on) = if kind == JoinKind::NullAwareAnti {
                (Vec::new(), on)
            } else {
                let (mut into_right, on) = split(on, |c| !l.touches(c));
                into_right.extend(implied_on_right(&on, &down, &l, &Columns::of(&right)));
                add_guards(&mut into_right, &on, &down, &l);
                (into_right, on)
            };
            let left = Box::new(push(planner, left, down));
            let right = Box::new(push(planner, right, into_right));
            filtered(Rel::Join { left, right, kind, on }, up)
        }
    }
}

/// Puts the conditions of the left side that read none of its columns before those of the right side, if one of these
/// or of the join can fail.
fn add_guards(right: &mut Vec<Expr>, on: &[Expr], left: &[Expr], l: &Columns) {
    if !right.iter().chain(on).all(is_leakproof) {
        right.splice(..0, left.iter().filter(|cond| !l.touches(cond)).cloned());
    }
}

/// What the matching right rows satisfy, if all left rows satisfy `known`.
fn implied_on_right(on: &[Expr], known: &[Expr], l: &Columns, r: &Columns) -> Vec<Expr> {
    let mut implied = equalities::implied(on, known, &|id| l.contains(id) || r.contains(id));
    implied.retain(|cond| !l.touches(cond));
    implied.extend(implied_by_ors(on, r));
    implied
}

/// What the ORs among these conditions say about one side of a join alone.
fn implied_by_ors(conds: &[Expr], side: &Columns) -> Vec<Expr> {
    let ors = conds.iter().filter(|cond| matches!(cond, Expr::Or(_)) && !volatile(cond));
    ors.filter_map(|cond| own_branches(cond, &|part| side.has_all(part))).collect()
}

/// Flattens a tree of inner joins, and filters between them, into leaves and conditions.
fn flatten(planner: &Planner<'_>, rel: Rel, leaves: &mut Vec<Rel>, conds: &mut Vec<Expr>) {
    with_stack(|| match rel {
        Rel::Join { left, right, kind: JoinKind::Inner, on }
            if on.is_empty() || planner.settings.reorders_joins =>
        {
            flatten(planner, *left, leaves, conds);
            flatten(planner, *right, leaves, conds);
            on.into_iter().for_each(|c| factor(c, conds));
        }
        Rel::Filter { input, conds: own } if matches!(*input, Rel::Join { kind: JoinKind::Inner, .. }) => {
            flatten(planner, *input, leaves, conds);
            own.into_iter().for_each(|c| factor(c, conds));
        }
        other => leaves.push(other),
    });
}

/// Joins the leaves from left to right. [`join_order`] finds a better order later.
fn inner(planner: &mut Planner<'_>, leaves: Vec<Rel>, mut conds: Vec<Expr>) -> Rel {
    let columns: Vec<Columns> = leaves.iter().map(Columns::of).collect();
    let mut own: Vec<Vec<Expr>> = leaves.iter().map(|_| Vec::new()).collect();
    // By the last leaf that they read.
    let mut between: Vec<Vec<Expr>> = leaves.iter().map(|_| Vec::new()).collect();
    let mut up = Vec::new();
    let is_input = |id: ColId| columns.iter().any(|leaf| leaf.contains(id));
    conds.extend(equalities::implied(&conds, &conds, &is_input));
    let failing: Vec<&Expr> = conds.iter().filter(|cond| !is_leakproof(cond)).collect();
    let guarded: Vec<usize> = (0..columns.len())
        .filter(|at| {
            *at == 0 || planner.acts(&leaves[*at]) || failing.iter().any(|cond| columns[*at].touches(cond))
        })
        .collect();
    for cond in conds {
        if volatile(&cond) {
            up.push(cond);
            continue;
        }
        let touched: Vec<usize> = (0..columns.len()).filter(|i| columns[*i].touches(&cond)).collect();
        match &touched[..] {
            [one] => own[*one].push(cond),
            [] => guarded.iter().for_each(|at| own[*at].push(cond.clone())),
            several @ [.., last] => {
                for leaf in several {
                    let is_own =
                        |part: &Expr| several.iter().all(|i| columns[*i].touches(part) == (i == leaf));
                    own[*leaf].extend(own_branches(&cond, &is_own));
                }
                between[*last].push(cond);
            }
        }
    }
    let mut tree: Option<Rel> = None;
    for ((leaf, conds), on) in leaves.into_iter().zip(own).zip(between) {
        let right = push(planner, leaf, conds);
        tree = Some(match tree {
            Some(left) => {
                Rel::Join { left: Box::new(left), right: Box::new(right), kind: JoinKind::Inner, on }
            }
            None => right,
        });
    }
    filtered(tree.unwrap_or_else(Rel::unit), up)
}
