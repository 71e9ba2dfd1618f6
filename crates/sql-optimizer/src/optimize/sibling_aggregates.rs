//! Scalar subqueries that aggregate the same rows become one subquery, so that these rows are read once.
//!
//! ```text
//!   (SELECT count(*) FROM e WHERE e.user = u.id), (SELECT sum(amount) FROM e WHERE e.user = u.id AND kind = 'buy')
//!     ──►  LATERAL (SELECT count(*), sum(amount) FILTER (WHERE kind = 'buy') FROM e WHERE e.user = u.id)
//! ```
//! A condition that an index could serve never becomes a FILTER, because the merged subquery would read more.

use catalog::TableDescriptor;
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;

use super::cardinality::parts;
use super::decisions::Topic;
use super::failures::{aggregate_can_fail, can_fail};
use super::join_order::may_be_indexed;
use super::lower_join::conjunction;
use super::rescan::LARGE_TABLE_ROWS;
use super::subquery::may_fail;
use super::{Planner, filtered};
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, same_expr, varies};

/// Subqueries that run for fewer rows stay apart.
const OUTER_ROWS_MIN: f64 = 32.0;
/// A subquery is compared with at most so many others.
const CHAIN_MAX: usize = 32;

/// A subquery that aggregates rows of one table.
struct Sibling<'r> {
    scan: &'r Rel,
    table: &'r TableDescriptor,
    cols: &'r [ColId],
    /// The conditions that read the outer row, that an index could serve, or that fit no FILTER.
    finding: Vec<Expr>,
    others: Vec<Expr>,
    aggs: Vec<(ColId, AggregateCall)>,
    /// Its column, over the aggregates.
    result: (ColId, Expr),
}

/// Merges the subquery `inner`, whose result is `out`, with those at the top of `input`. `conds` will filter the rows.
/// Returns the input without them, and a subquery with all their results.
pub(super) fn merged(
    planner: &mut Planner<'_>,
    input: &Rel,
    (inner, out): (&Rel, ColId),
    conds: [&[Expr]; 2],
) -> Option<(Rel, Rel)> {
    // Under READ COMMITTED, a statement that writes evaluates each subquery again for a changed row.
    if planner.writes || planner.has_effects || !matches!(input, Rel::Apply { kind: ApplyUse::Scalar(_), .. })
    {
        return None;
    }
    let first = Sibling::of(planner, inner, out, None)?;
    let (scan, table) = (first.scan, first.table);
    let pays = || {
        planner.table_rows(table) >= LARGE_TABLE_ROWS
            && planner.estimate_where(input, parts(conds[0]), &[]).rows >= OUTER_ROWS_MIN
    };
    if !planner.decisions.decide(Topic::SiblingAggregates, pays) {
        return None;
    }
    let (mut chain, mut below) = (Vec::new(), input);
    while let Rel::Apply { input, inner, kind: ApplyUse::Scalar(out) } = below
        && chain.len() < CHAIN_MAX
    {
        chain.push((&**inner, *out));
        below = input;
    }
    let reads_result = |inner: &Rel| inner.free_cols().iter().any(|id| chain.iter().any(|own| own.1 == *id));
    if reads_result(inner) || chain.iter().any(|own| reads_result(own.0)) {
        return None;
    }
    let (mut siblings, mut apart) = (Vec::new(), Vec::new());
    for &(inner, out) in chain.iter().rev() {
        match Sibling::of(planner, inner, out, Some(&first)) {
            Some(sibling) => siblings.push(sibling),
            None => apart.push((inner, out)),
        }
    }
    siblings.push(first);
    // The ends of an index may give these without reading the other rows.
    let is_extreme = |(_, call): &(ColId, AggregateCall)| matches!(call.function.name, "min" | "max");
    if siblings.len() < 2 || siblings.iter().all(|sibling| sibling.aggs.iter().all(is_extreme)) {
        return None;
    }
    // A condition on one result may be the guard of another one.
    let read: Vec<ColId> = conds.into_iter().flatten().flat_map(expr_cols).collect();
    let is_tested = siblings.iter().any(|sibling| read.contains(&sibling.result.0));
    if is_tested && siblings.iter().any(|sibling| can_fail(&sibling.result.1)) {
        return None;
    }
    let apply = |input: Rel, (inner, out): (&Rel, ColId)| Rel::Apply {
        input: Box::new(input),
        inner: Box::new(inner.clone()),
        kind: ApplyUse::Scalar(out),
    };
    Some((apart.into_iter().fold(below.clone(), apply), one_subquery(planner, scan, siblings)))
}

fn one_subquery(planner: &mut Planner<'_>, scan: &Rel, siblings: Vec<Sibling<'_>>) -> Rel {
    let mut conds = siblings[0].finding.clone();
    let is_shared = |cond: &&Expr| siblings.iter().all(|sibling| contains(&sibling.others, cond));
    conds.extend(siblings[0].others.iter().filter(is_shared).cloned());
    let (mut aggs, mut exprs) = (Vec::new(), Vec::new());
    for mut sibling in siblings {
        sibling.others.retain(|cond| !contains(&conds, cond));
        for (id, mut call) in sibling.aggs {
            call.filter = conjunction(sibling.others.iter().cloned().chain(call.filter.take()).collect());
            call.exprs().for_each(|expr| planner.count_reads(expr));
            aggs.push((id, call));
        }
        exprs.push(sibling.result);
    }
    let input = Box::new(filtered(scan.clone(), conds));
    let aggregate =
        Rel::Aggregate { input, group: Vec::new(), sets: vec![Vec::new()], aggs, grouping: Vec::new() };
    Rel::Project { input: Box::new(aggregate), exprs }
}

impl<'r> Sibling<'r> {
    /// `None` for other subqueries. With `first`, it must find the same rows as that one, and then reads its columns.
    fn of(
        planner: &Planner<'_>,
        inner: &'r Rel,
        out: ColId,
        first: Option<&Sibling<'r>>,
    ) -> Option<Sibling<'r>> {
        let (result, aggregate) = match inner {
            Rel::Project { input, exprs } => (exprs.first()?.1.clone(), &**input),
            other => (planner.col(*other.cols().first()?), other),
        };
        let Rel::Aggregate { input, group, sets, aggs, grouping } = aggregate else { return None };
        let Rel::Filter { input: scan, conds } = &**input else { return None };
        let Rel::Scan { table, cols, .. } = &**scan else { return None };
        let is_plain = group.is_empty() && sets.len() <= 1 && grouping.is_empty() && !aggs.is_empty();
        // Any other call would keep all of them from becoming a join, or from running in the scan.
        let fits = |(_, call): &(ColId, AggregateCall)| call.has_partial() && !call.exprs().any(may_fail);
        let can_fail_for_row = aggs.iter().any(|(_, call)| aggregate_can_fail(call))
            || parts(conds).into_iter().any(|cond| can_fail(cond) && !is_outer_bound(cond, cols));
        if !is_plain || !aggs.iter().all(fits) || varies(inner) || can_fail_for_row {
            return None;
        }
        if first.is_some_and(|first| first.table.id != table.id || first.cols.len() != cols.len()) {
            return None;
        }
        let shared = first.map_or(&cols[..], |first| first.cols);
        let rename = |expr: &Expr| {
            expr.replace_columns(&|id| Some(planner.col(shared[cols.iter().position(|own| *own == id)?])))
        };
        let has_partial_index = table.indexes.iter().any(|index| index.predicate.is_some());
        let finds = |id: &ColId| match shared.iter().position(|own| own == id) {
            Some(at) => table.is_tree() || has_partial_index || may_be_indexed(table, at),
            None => true,
        };
        let (finding, others): (Vec<Expr>, Vec<Expr>) = parts(conds)
            .into_iter()
            .map(rename)
            .partition(|cond| may_fail(cond) || expr_cols(cond).iter().any(finds));
        let is_correlated = finding.iter().flat_map(expr_cols).any(|id| !shared.contains(&id));
        let includes = |all: &[Expr], some: &[Expr]| some.iter().all(|cond| contains(all, cond));
        let is_same =
            |first: &Sibling<'_>| includes(&first.finding, &finding) && includes(&finding, &first.finding);
        if !is_correlated || !first.is_none_or(is_same) {
            return None;
        }
        let mut aggs = aggs.clone();
        for (_, call) in &mut aggs {
            call.args.iter_mut().chain(&mut call.filter).for_each(|expr| *expr = rename(expr));
        }
        Some(Sibling { scan, table, cols: shared, finding, others, aggs, result: (out, result) })
    }
}

/// Whether a condition compares one of these columns with a value of the outer row that can only overflow, as
/// `at < u.joined + interval '7 days'` does. All siblings would compute that value.
fn is_outer_bound(cond: &Expr, cols: &[ColId]) -> bool {
    let Expr::Call { function, args, .. } = cond else { return false };
    let is_harmless = |side: &Expr| {
        !can_fail(side) || (side.has_columns() && !expr_cols(side).iter().any(|id| cols.contains(id)))
    };
    function.comparison.is_some() && !may_fail(cond) && args.iter().all(is_harmless)
}

fn contains(conds: &[Expr], cond: &Expr) -> bool {
    conds.iter().any(|own| same_expr(own, cond))
}
