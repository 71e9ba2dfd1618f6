//! Joins that run their inner input once for each outer row, with the conditions of the join moved into it.
//!
//! A lookup join needs one table as its inner input. This works for any: partitions, joins, groups, a UNION.

use datum::{Result, Type};
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::inverted::stores_hashes;
use super::join_method::JoinMethod;
use super::lower::{ColumnSet, Lowering, Subplan};
use super::lower_order::Request;
use super::tree_scan::{is_tree_scan, scan_and_filter};
use super::{Planner, filtered, join_order, rewrite};
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, is_leakproof, varies, volatile};
use crate::plan::{JoinKind, KeyBound, KeyBounds, Plan, PlanKind};

/// One run must cost at most this, and this part of the whole input: there may be far more outer rows than estimated.
pub(super) const RUN_MAX: f64 = 1000.0;
const RUN_PART_MAX: f64 = 0.1;
/// A table with partitions or children is always scanned again for so few outer rows, if that narrows the scan.
const FEW_ROWS: f64 = 200.0;
/// The subqueries of a smaller table cost too little for the rules that read all its rows at once.
pub(super) const LARGE_TABLE_ROWS: f64 = 5000.0;
/// A range whose ends both come from the outer row has this share of the rows that two independent bounds would leave.
const BAND_SHARE: f64 = 0.045;

/// The inner input of a join, for one outer row.
pub(super) struct Rescan {
    inner: Rel,
    kind: ApplyUse,
    /// What the result of EXISTS must satisfy.
    conds: Vec<Expr>,
    /// The cost of one run.
    pub(super) each: f64,
    /// The outer row gives both ends of a range of an index.
    pub(super) reads_band: bool,
    /// The cost of the input without the conditions of the join.
    whole: f64,
}

impl Rescan {
    fn after(&self, outer: Rel) -> Rel {
        let (inner, kind) = (Box::new(self.inner.clone()), self.kind.clone());
        Rel::Apply { input: Box::new(outer), inner, kind }
    }
}

impl Lowering<'_, '_> {
    /// The join with rescans, if that costs less than a hash join (with `has_equality`) or nested loops. Those cost
    /// `joining`, beside their inputs.
    pub(super) fn join_by_rescans(
        &mut self,
        (left, right): (&Rel, &Rel),
        kind: JoinKind,
        on: &[Expr],
        needed: &ColumnSet,
        has_equality: bool,
        joining: f64,
    ) -> Result<Option<Subplan>> {
        // The order of inner joins is chosen already.
        let may_turn = kind == JoinKind::Inner && !matches!(left, Rel::Join { kind: JoinKind::Inner, .. });
        let start = self.planner.decisions.mark();
        for (outer, inner) in [(left, right)].into_iter().chain(may_turn.then_some((right, left))) {
            // For an equality, a lookup join has been tried. But that cannot read an index of hashes.
            if has_equality
                && matches!(scan_and_filter(inner).0, Rel::Scan { table, .. } if !table.is_tree() && !table.indexes.iter().any(stores_hashes))
            {
                continue;
            }
            let rows = self.planner.rows(outer);
            let is_few = is_tree_scan(inner) && rows <= FEW_ROWS;
            if (is_few || rows * self.planner.costs.run < stored_rows(self.planner, inner) + joining)
                && let Some(rescan) = self.rescan(outer, inner, kind, on, needed)?
                && (is_few || rows * rescan.each < rescan.whole + joining)
            {
                self.planner.decisions.note_join(start, JoinMethod::Rescan, !std::ptr::eq(outer, left));
                return self.rescan_join(outer, &rescan, needed, Request::default()).map(Some);
            }
            self.planner.decisions.forget_since(start);
        }
        Ok(None)
    }

    /// `None` unless the conditions make the inner input much cheaper.
    pub(super) fn rescan(
        &mut self,
        outer: &Rel,
        inner: &Rel,
        kind: JoinKind,
        on: &[Expr],
        needed: &ColumnSet,
    ) -> Result<Option<Rescan>> {
        let is_table = matches!(scan_and_filter(inner).0, Rel::Scan { .. });
        // The barriers around conditions that hide rows are gone by now. So nothing may move that could show a row.
        let leaks = self.planner.has_barriers && !(is_table && on.iter().all(is_leakproof));
        let is_possible = matches!(kind, JoinKind::Inner | JoinKind::Left | JoinKind::Semi | JoinKind::Anti);
        if leaks || !is_possible || on.iter().any(volatile) || varies(inner) {
            return Ok(None);
        }
        // A condition that can fail must not see the rows that a join inside of the input removes.
        let mut risky = Vec::new();
        risky_columns(inner, &mut risky);
        let is_safe =
            |cond: &Expr| is_leakproof(cond) && !expr_cols(cond).iter().any(|id| risky.contains(id));
        let (moved, kept): (Vec<Expr>, Vec<Expr>) =
            on.iter().cloned().partition(|cond| is_table || is_safe(cond));
        if moved.is_empty() || stored_rows(self.planner, inner) == 0.0 || !self.may_try(inner) {
            return Ok(None);
        }
        let whole = self.trial(inner, needed)?.map_or(f64::INFINITY, |plan| plan.cost);
        let mut narrowed = filtered(rewrite::push(self.planner, inner.clone(), moved), kept);
        join_order::reorder(self.planner, &mut narrowed);
        // A semi-join also reads all of these rows, if none matches.
        let all_rows = ApplyUse::Lateral { outer: kind == JoinKind::Left, on: None };
        let mut rescan = Rescan {
            inner: narrowed,
            kind: all_rows,
            conds: Vec::new(),
            each: 0.0,
            reads_band: false,
            whole,
        };
        let trial =
            self.trial(&rescan.after(Rel::Values { cols: outer.cols(), rows: Vec::new() }), needed)?;
        let one_run = match trial.as_ref().map(|plan| &plan.kind) {
            Some(PlanKind::Apply { inner, .. }) if is_band_scan(inner) => {
                rescan.reads_band = true;
                (inner.cost * BAND_SHARE).max(inner.cost.min(RUN_MAX * BAND_SHARE))
            }
            Some(PlanKind::Apply { inner, .. }) => inner.cost,
            Some(_) => return Ok(None),
            None => 0.0,
        };
        rescan.each = self.planner.costs.run + one_run;
        if matches!(kind, JoinKind::Semi | JoinKind::Anti) {
            let out = self.planner.new_col("exists", Type::Bool);
            let exists = self.planner.col(out);
            rescan.kind = ApplyUse::Exists(out);
            rescan.conds.push(if kind == JoinKind::Semi { exists } else { Expr::Not(Box::new(exists)) });
        }
        let run_max = if is_tree_scan(inner) { whole } else { RUN_MAX.min(whole * RUN_PART_MAX) };
        Ok((one_run < run_max).then_some(rescan))
    }

    /// A plan that is only made for its cost. A pin needs none.
    pub(super) fn trial(&mut self, rel: &Rel, needed: &ColumnSet) -> Result<Option<Plan>> {
        if self.planner.decisions.is_pinned() {
            return Ok(None);
        }
        let start = self.planner.decisions.mark();
        let lowered = self.lower(rel, needed)?;
        self.planner.decisions.forget_since(start);
        Ok(Some(lowered.plan))
    }

    pub(super) fn rescan_join(
        &mut self,
        outer: &Rel,
        rescan: &Rescan,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Subplan> {
        self.lower_for(&filtered(rescan.after(outer.clone()), rescan.conds.clone()), needed, request)
    }
}

/// Whether a plan is a scan of a range whose ends both depend on an outer row.
fn is_band_scan(plan: &Plan) -> bool {
    let is_outer = |end: &KeyBound| end.value.any(&|part| matches!(part, Expr::Register(..)));
    let is_band = |part: &KeyBounds| part.lower.iter().any(is_outer) && part.upper.iter().any(is_outer);
    match &plan.kind {
        PlanKind::Project { input, .. } => is_band_scan(input),
        PlanKind::Scan(scan) => matches!(&scan.bounds[..], [part] if is_band(part)),
        _ => false,
    }
}

/// Adds the columns of a tree whose computation can fail.
pub(super) fn risky_columns(rel: &Rel, out: &mut Vec<ColId>) {
    with_stack(|| rel.inputs().into_iter().for_each(|input| risky_columns(input, out)));
    match rel {
        Rel::Project { exprs, .. } | Rel::Aggregate { group: exprs, .. } => {
            for (id, expr) in exprs {
                if !is_leakproof(expr) || expr_cols(expr).iter().any(|read| out.contains(read)) {
                    out.push(*id);
                }
            }
        }
        Rel::Append { inputs, cols } => {
            for (own, id) in inputs.iter().flat_map(|input| input.cols().into_iter().zip(cols)) {
                if out.contains(&own) {
                    out.push(*id);
                }
            }
        }
        _ => {}
    }
}

/// The rows of all tables that a tree reads.
pub(super) fn stored_rows(planner: &Planner<'_>, rel: &Rel) -> f64 {
    match rel {
        Rel::Scan { table, .. } => planner.table_rows(table),
        _ => with_stack(|| rel.inputs().into_iter().map(|input| stored_rows(planner, input)).sum()),
    }
}
