//! A subquery for the first rows of each outer row becomes one scan and a hash join, if its runs would cost more.
//!
//! ```text
//!   u, LATERAL (SELECT * FROM e WHERE e.user = u.id ORDER BY at DESC LIMIT 1)
//!     ──►  u JOIN (SELECT DISTINCT ON (user) * FROM e ORDER BY user, at DESC) e ON e.user = u.id
//! ```
//! A greater limit becomes a condition on `row_number`. In both forms the leaseholders drop most other rows.

use datum::{Datum, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, Comparison};
use sql_parser::stack::with_stack;

use super::decisions::Topic;
use super::equalities::sides;
use super::estimate::sort_cost;
use super::failures::{can_fail, tree_can_fail};
use super::join_method::JoinHint;
use super::lower::{ColumnSet, Lowering, Subplan};
use super::rescan::stored_rows;
use super::rewrite::Columns;
use super::sargs::{is_alike, narrow};
use super::subquery::decorrelated;
use super::{Planner, filtered, padding};
use crate::logical::{ApplyUse, ColId, Rel, varies, volatile};
use crate::plan::{Frame, JoinKind, PlanKind, SortKey, WindowCall, WindowFunctionKind, pays_to_rank};

/// A leaseholder compares a row with the first ones of its key.
const RANK: f64 = 0.3;

/// A subquery for all outer rows at once.
struct FirstOfEach {
    /// Its rows, with the columns of their keys.
    rel: Rel,
    keys: Vec<ColId>,
    /// The equations between these and the outer row.
    on: Vec<Expr>,
    limit: i64,
    cost: f64,
}

impl Lowering<'_, '_> {
    /// The join for the subquery `inner`, which would run for `runs` of the rows of `input`.
    pub(super) fn first_of_each(
        &mut self,
        (input, inner, kind): (&Rel, &Rel, &ApplyUse),
        needed: &ColumnSet,
        rows: f64,
        runs: f64,
    ) -> Result<Option<Subplan>> {
        let (join, on) = match kind {
            ApplyUse::Scalar(_) => (JoinKind::Left, None),
            ApplyUse::Lateral { outer, on } => {
                (if *outer { JoinKind::Left } else { JoinKind::Inner }, on.as_ref())
            }
            _ => return Ok(None),
        };
        if !is_limited(inner) {
            return Ok(None);
        }
        self.attempt(Topic::FirstOfEach, |own| {
            let is_pinned = own.planner.decisions.is_pinned();
            let is_large = runs > 2.0 && own.runs <= 1.0;
            // The join also computes the rows that no outer row asks for.
            let is_harmless = || {
                !varies(inner) && !tree_can_fail(inner) && !on.is_some_and(|on| volatile(on) || can_fail(on))
            };
            if !(is_large || is_pinned) || !own.planner.settings.hashjoin || !is_harmless() {
                return Ok(None);
            }
            let Some(mut all) = for_all_keys(own.planner, inner, &Columns::of(input)) else {
                return Ok(None);
            };
            if !is_pinned && own.run_cost((input, inner, kind), needed)? * runs <= all.cost {
                return Ok(None);
            }
            if let ApplyUse::Scalar(out) = kind {
                let (Some(value), 1) = (inner.cols().first().copied(), all.limit) else { return Ok(None) };
                let exprs = with_keys(own.planner, vec![(*out, own.planner.col(value))], &all.keys);
                all.rel = Rel::Project { input: Box::new(all.rel), exprs };
            }
            all.on.extend(on.cloned());
            own.join((input, &all.rel), join, &all.on, needed, rows, JoinHint::Hashed).map(Some)
        })
    }

    /// The cost of one run of a subquery; 0 if no further plan may be tried.
    pub(super) fn run_cost(
        &mut self,
        (input, inner, kind): (&Rel, &Rel, &ApplyUse),
        needed: &ColumnSet,
    ) -> Result<f64> {
        if !self.may_try(inner) {
            return Ok(0.0);
        }
        let no_rows = Box::new(Rel::Values { cols: input.cols(), rows: Vec::new() });
        let apply = Rel::Apply { input: no_rows, inner: Box::new(inner.clone()), kind: kind.clone() };
        let trial = self.trial(&apply, needed)?;
        Ok(match trial.as_ref().map(|plan| &plan.kind) {
            Some(PlanKind::Apply { inner, .. }) => self.planner.costs.indexed_run() + inner.cost,
            _ => 0.0,
        })
    }
}

/// Whether a subquery ends with a LIMIT.
pub(super) fn is_limited(mut rel: &Rel) -> bool {
    while let Rel::Project { input, .. } | Rel::Filter { input, .. } = rel {
        rel = input;
    }
    matches!(rel, Rel::Limit { offset: None, with_ties: None, .. })
}

/// `None` unless the subquery reads one table, and the outer row only in equations with columns of it.
fn for_all_keys(planner: &mut Planner<'_>, rel: &Rel, outer: &Columns) -> Option<FirstOfEach> {
    if rel.exprs().into_iter().any(|expr| outer.touches(expr)) {
        return None;
    }
    match rel {
        Rel::Project { input, exprs } => {
            let all = with_stack(|| for_all_keys(planner, input, outer))?;
            let exprs = with_keys(planner, exprs.clone(), &all.keys);
            Some(FirstOfEach { rel: Rel::Project { input: Box::new(all.rel), exprs }, ..all })
        }
        Rel::Filter { input, conds } => {
            let all = with_stack(|| for_all_keys(planner, input, outer))?;
            Some(FirstOfEach { rel: filtered(all.rel, conds.clone()), ..all })
        }
        Rel::Limit { input, limit: Some(Expr::Const(limit, _)), offset: None, with_ties: None } => {
            ranked(planner, input, limit.as_i64().filter(|limit| *limit >= 1)?, outer)
        }
        _ => None,
    }
}

/// The first rows of each key of a sort, which may have a select list above it.
fn ranked(planner: &mut Planner<'_>, rel: &Rel, limit: i64, outer: &Columns) -> Option<FirstOfEach> {
    if rel.exprs().into_iter().any(|expr| outer.touches(expr)) {
        return None;
    }
    if let Rel::Project { input, exprs } = rel {
        let all = with_stack(|| ranked(planner, input, limit, outer))?;
        let exprs = with_keys(planner, exprs.clone(), &all.keys);
        return Some(FirstOfEach { rel: Rel::Project { input: Box::new(all.rel), exprs }, ..all });
    }
    let Rel::Sort { input, keys: order } = rel else { return None };
    if input.any(&|node| !matches!(node, Rel::Project { .. } | Rel::Filter { .. } | Rel::Scan { .. })) {
        return None;
    }
    let (source, on) = decorrelated((**input).clone(), outer, false)?;
    let own = Columns::of(&source);
    // An outer row must match the rows of one key, and not those of several.
    let key_of = |cond: &Expr| {
        sides(cond).into_iter().find_map(|(key, value)| match narrow(key) {
            Expr::Column(id, _) if own.contains(*id) && !own.touches(value) => {
                (is_alike(key.ty(), value.ty()) && !padding::has_any_length(planner, key)).then_some(*id)
            }
            _ => None,
        })
    };
    let keys = on.iter().map(key_of).collect::<Option<Vec<ColId>>>().filter(|keys| !keys.is_empty())?;
    let partition: Vec<Expr> = keys.iter().map(|id| planner.col(*id)).collect();
    let cost = cost_of(planner, &source, &keys, limit);
    let rel = if limit == 1 {
        let ascending = |expr: &Expr| SortKey { expr: expr.clone(), desc: false, nulls_first: false };
        let sort_keys = partition.iter().map(ascending).chain(order.iter().cloned()).collect();
        Rel::DistinctOn {
            input: Box::new(Rel::Sort { input: Box::new(source), keys: sort_keys }),
            on: partition,
        }
    } else {
        let number = planner.new_col("row_number", Type::Int8);
        let function = WindowFunctionKind::Window("row_number");
        let call =
            WindowCall { function, args: Vec::new(), filter: None, frame: Frame::default(), ty: Type::Int8 };
        let args = vec![planner.col(number), Expr::Const(Datum::Int8(limit), Type::Int8)];
        let is_first = Expr::call(function::comparison(Comparison::Le, Type::Int8)?, args);
        let calls = vec![(number, call)];
        filtered(
            Rel::Window { input: Box::new(source), partition, order: order.clone(), calls },
            vec![is_first],
        )
    };
    Some(FirstOfEach { rel, keys, on, limit, cost })
}

/// The cost of finding so many first rows for each value of the keys, and of joining them.
fn cost_of(planner: &Planner<'_>, source: &Rel, keys: &[ColId], limit: i64) -> f64 {
    let all = planner.estimate(source, keys);
    let groups = planner.groups(&all, keys.iter().filter_map(|id| all.column(*id)));
    let kept = (groups * limit as f64).min(all.rows);
    let is_tree = source.any(&|node| matches!(node, Rel::Scan { table, .. } if table.is_tree()));
    let sorted = if pays_to_rank(all.rows, kept) && !is_tree { kept } else { all.rows };
    planner.costs.scan(stored_rows(planner, source), sorted)
        + all.rows * RANK
        + sort_cost(sorted)
        + kept * 2.0
}

/// A select list that also passes the keys on.
fn with_keys(planner: &Planner<'_>, mut exprs: Vec<(ColId, Expr)>, keys: &[ColId]) -> Vec<(ColId, Expr)> {
    for key in keys {
        if !exprs.iter().any(|(id, _)| id == key) {
            exprs.push((*key, planner.col(*key)));
        }
    }
    exprs
}
