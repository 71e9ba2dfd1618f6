//! A subquery with aggregates that runs for many rows becomes a join, whose pairs are grouped by the outer row.
//!
//! ```text
//!   SELECT u.name, (SELECT count(*) FROM e WHERE e.who = u.id AND e.at > u.joined) FROM u
//!     ──►  SELECT u.name, count(*) FILTER (WHERE e.who IS NOT NULL)
//!          FROM (SELECT *, row_number() OVER () AS n FROM u) u LEFT JOIN e ON e.who = u.id AND e.at > u.joined
//!          GROUP BY n, u.name ORDER BY n
//! ```
//! Unlike a [join with groups](super::subquery), it allows any conditions beside an equation, and aggregates only the rows
//! that an outer row selects. So it also suits few of many keys: their lookups are batched, and may become a key scan.
//! A LATERAL subquery may have a GROUP BY, as the [rescans](super::rescan) of a join with groups do.

use datum::{Result, Type};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::join::equation_keys;

use super::decisions::Topic;
use super::failures::{aggregate_can_fail, can_fail, tree_can_fail};
use super::lateral::is_true;
use super::lower::{ColumnSet, Lowering, Subplan, with_exprs};
use super::lower_join::conjunction;
use super::rescan::{LARGE_TABLE_ROWS, RUN_MAX, stored_rows};
use super::rewrite::Columns;
use super::subquery::{decorrelated, may_fail};
use super::tree_scan::{is_tree_scan, scan_and_filter};
use super::{Planner, filtered};
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, is_null_if, varies};
use crate::plan::{Frame, JoinKind, SortKey, WindowCall, WindowFunctionKind};

/// A pair with equal keys is tested and aggregated.
const PAIR: f64 = 0.5;
/// An outer row is numbered, grouped and sorted.
const OUTER_ROW: f64 = 8.0;
/// Outer rows with the same values share a run, but not their pairs. So each may come at most so many times.
const REPEATS_MAX: f64 = 16.0;

base::threshold! {
    /// A subquery with aggregates that runs for so many rows may become a join that is grouped by these rows. With 0 it
    /// does so whatever that costs, and with the greatest value never.
    RUNS_MIN: u32 = 256, Count "sql.aggregate_join_runs", pinned 0..=u32::MAX;
}

/// The parts of a subquery that can become such a join.
struct Subquery<'r> {
    /// Its table, with the conditions that read no outer row.
    source: Rel,
    on: Vec<Expr>,
    /// Those of `on` that are equations between the two sides, and their sides in `source`.
    equations: Vec<Expr>,
    keys: Vec<Expr>,
    /// An outer row without a match has no result only in an inner join.
    kind: JoinKind,
    group: &'r [(ColId, Expr)],
    aggs: &'r [(ColId, AggregateCall)],
    having: Vec<Expr>,
    results: Vec<(ColId, Expr)>,
}

impl Lowering<'_, '_> {
    /// The join for the subquery `inner`, which would run for all rows of `input`, if that pays.
    pub(super) fn aggregates_by_row(
        &mut self,
        (input, inner, kind): (&Rel, &Rel, &ApplyUse),
        needed: &ColumnSet,
        rows: f64,
    ) -> Result<Option<Subplan>> {
        let settings = &self.planner.settings;
        let is_plain = !self.planner.writes && !self.planner.has_effects;
        if !is_plain || !settings.hashjoin || !settings.hashagg || aggregate_of(inner).is_none() {
            return Ok(None);
        }
        self.attempt(Topic::AggregatesByRow, |own| {
            let is_forced = own.planner.decisions.is_pinned() || RUNS_MIN.get() == 0;
            let is_large = || {
                RUNS_MIN.get() < u32::MAX
                    && own.runs <= 1.0
                    && stored_rows(own.planner, inner) >= LARGE_TABLE_ROWS
                    && own.planner.rows(input) >= f64::from(RUNS_MIN.get())
            };
            if !is_forced && !is_large() {
                return Ok(None);
            }
            let Some(subquery) = Subquery::of(own.planner, inner, kind, &Columns::of(input)) else {
                return Ok(None);
            };
            if !is_forced {
                let each = own.run_cost((input, inner, kind), needed)?;
                if !subquery.pays(own.planner, input, each) {
                    return Ok(None);
                }
            }
            own.planner.combines_rows = true;
            let joined = subquery.into_join(own.planner, input, needed);
            let mut lowered = own.lower(&joined, needed)?;
            lowered.plan.rows = rows;
            Ok(Some(lowered))
        })
    }
}

/// The aggregate of a subquery, below its select list and the conditions on its groups.
fn aggregate_of(inner: &Rel) -> Option<&Rel> {
    let mut below: &Rel = if let Rel::Project { input, .. } = inner { input } else { inner };
    while let Rel::Filter { input, .. } = below {
        below = input;
    }
    matches!(below, Rel::Aggregate { .. }).then_some(below)
}

impl<'r> Subquery<'r> {
    fn of(planner: &Planner<'_>, inner: &'r Rel, kind: &ApplyUse, outer: &Columns) -> Option<Subquery<'r>> {
        let Rel::Aggregate { input, group, sets, aggs, grouping } = aggregate_of(inner)? else { return None };
        let (mut below, mut results): (&Rel, Vec<(ColId, Expr)>) = match inner {
            Rel::Project { input, exprs } => (input, exprs.clone()),
            other => (other, other.cols().into_iter().map(|id| (id, planner.col(id))).collect()),
        };
        let mut having = Vec::new();
        while let Rel::Filter { input, conds } = below {
            having.splice(..0, conds.iter().cloned());
            below = input;
        }
        let keeps_all = match (kind, &mut results[..]) {
            (ApplyUse::Scalar(out), [(id, _)]) if group.is_empty() => {
                *id = *out;
                true
            }
            (ApplyUse::Lateral { outer: is_left, on }, _) if is_true(on.as_ref()) => *is_left,
            _ => return None,
        };
        let has_one_set = sets.len() <= 1 && sets.iter().all(|set| set.len() == group.len());
        // An outer row whose groups all fail a condition would be lost.
        if (keeps_all && !having.is_empty()) || !has_one_set || group.iter().any(|(_, key)| can_fail(key)) {
            return None;
        }
        // The join may change the order of the rows, and it computes all groups before a LIMIT can end the query.
        let fits = |(_, call): &(ColId, AggregateCall)| {
            call.function.partial && call.order_by.is_empty() && !aggregate_can_fail(call)
        };
        let is_table = matches!(scan_and_filter(input).0, Rel::Scan { .. });
        if !is_table || !grouping.is_empty() || !aggs.iter().all(fits) || varies(inner) {
            return None;
        }
        let (source, on) = decorrelated((**input).clone(), outer, false)?;
        if tree_can_fail(&source) || on.iter().any(|cond| may_fail(cond) && can_fail(cond)) {
            return None;
        }
        let own = Columns::of(&source);
        // Such a key is NULL exactly in the rows that have no match.
        let is_column = |part: &Expr| matches!(part, Expr::Column(..));
        let key_of = |cond: &Expr| {
            let (a, b) = equation_keys(cond)?;
            let (key, value) = if own.touches(&a) { (a, b) } else { (b, a) };
            let is_split = own.has_all(&key) && outer.touches(&value) && !own.touches(&value);
            (is_split && is_null_if(&key, &is_column)).then(|| (cond.clone(), key))
        };
        let (equations, keys): (Vec<Expr>, Vec<Expr>) = on.iter().filter_map(key_of).unzip();
        // The join computes its keys for all rows, also where another condition is their guard.
        let has_failing_key = on.iter().any(|cond| equation_keys(cond).is_some() && can_fail(cond));
        (!keys.is_empty() && !has_failing_key).then_some(Subquery {
            source,
            on,
            equations,
            keys,
            kind: if keeps_all || group.is_empty() { JoinKind::Left } else { JoinKind::Inner },
            group,
            aggs,
            having,
            results,
        })
    }

    /// Whether the join probably costs less than a run for each row of `input`, which costs `each`.
    fn pays(&self, planner: &Planner<'_>, input: &Rel, each: f64) -> bool {
        let read: Vec<ColId> = self.on.iter().flat_map(expr_cols).collect();
        let outer = planner.estimate(input, &read);
        let distinct = planner.groups(&outer, read.iter().filter_map(|id| outer.column(*id)));
        let inner = planner.estimate(&self.source, &read);
        let equations: Vec<&Expr> = self.equations.iter().collect();
        let pairs = planner.joined_on(&outer, &inner, JoinKind::Inner, &equations).rows;
        let stored = stored_rows(planner, &self.source);
        let by_scan = planner.costs.scan(stored, inner.rows.min(pairs)) + pairs * PAIR;
        let key_cols: Vec<ColId> = self.keys.iter().flat_map(expr_cols).collect();
        let lookup = planner.keyed_cost(&self.source, &key_cols).filter(|_| !is_tree_scan(&self.source));
        let joining = lookup.map_or(by_scan, |lookup| by_scan.min(outer.rows * lookup));
        // A long run has kernels, which the pairs may lack.
        let has_few_pairs = pairs <= stored + outer.rows * RUN_MAX;
        has_few_pairs
            && distinct * REPEATS_MAX >= outer.rows
            && joining + outer.rows * OUTER_ROW < outer.rows * each
    }

    /// A tree with the needed ones of the columns of `input` and of the results, in the order of `input`.
    fn into_join(self, planner: &mut Planner<'_>, input: &Rel, needed: &ColumnSet) -> Rel {
        let number = planner.new_col("row_number", Type::Int8);
        let function = WindowFunctionKind::Window("row_number");
        let call =
            WindowCall { function, args: Vec::new(), filter: None, frame: Frame::default(), ty: Type::Int8 };
        let numbered = Rel::Window {
            input: Box::new(input.clone()),
            partition: Vec::new(),
            order: Vec::new(),
            calls: vec![(number, call)],
        };
        let (mut aggs, mut own_group, mut results) = (self.aggs.to_vec(), self.group.to_vec(), self.results);
        if let (JoinKind::Left, Some(key)) = (self.kind, self.keys.first()) {
            let has_match = Expr::Not(Box::new(Expr::is_null_value(key.clone())));
            for (_, call) in &mut aggs {
                call.filter =
                    conjunction([has_match.clone()].into_iter().chain(call.filter.take()).collect());
            }
            // With GROUP BY, an outer row without a match has no group, and so gets NULLs.
            if !own_group.is_empty() {
                let is_group = planner.new_col("is_group", Type::Bool);
                own_group.push((is_group, has_match));
                for (_, value) in &mut results {
                    let whens = vec![(planner.col(is_group), value.clone())];
                    *value = Expr::Case { whens, otherwise: None, ty: value.ty() };
                }
            }
        }
        let passed = |wanted: &ColumnSet| -> Vec<(ColId, Expr)> {
            input
                .cols()
                .into_iter()
                .filter(|id| wanted.contains(id))
                .map(|id| (id, planner.col(id)))
                .collect()
        };
        let mut group = vec![(number, planner.col(number))];
        group.extend(passed(&with_exprs(needed, results.iter().map(|(_, expr)| expr).chain(&self.having))));
        group.extend(own_group);
        let mut exprs = passed(needed);
        exprs.extend(results);

        let pairs = Rel::Join {
            left: Box::new(numbered),
            right: Box::new(self.source),
            kind: self.kind,
            on: self.on,
        };
        let sets = vec![(0..group.len()).collect()];
        let groups = Rel::Aggregate { input: Box::new(pairs), group, sets, aggs, grouping: Vec::new() };
        let keys = vec![SortKey { expr: planner.col(number), desc: false, nulls_first: false }];
        let sorted = Rel::Sort { input: Box::new(groups), keys };
        Rel::Project { input: Box::new(filtered(sorted, self.having)), exprs }
    }
}
