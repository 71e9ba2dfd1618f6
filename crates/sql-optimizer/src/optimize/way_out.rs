//! Gives a [`WayOut`] to plans that depend on finding their rows early.
//!
//! `WHERE total = 5 ORDER BY id LIMIT 10` can read the table in order until it has 10 rows. The estimate assumes that
//! they are spread evenly. If they are at the end or missing, another index would have been far better.
//!
//! The early plan may spend half of what the other one costs. If the other one searches an inverted index, its cost is
//! a guess too. Then the two take turns, with a limit that grows each time.

use catalog::{IndexKeyKind, layout};
use datum::Result;
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::Planner;
use super::decisions::Topic;
use super::lower::{ColumnSet, Lowering, Subplan};
use super::lower_order::Request;
use crate::logical::{ApplyUse, ColId, Rel, varies};
use crate::plan::{ApplyKind, EarlyEnd, JoinKind, KeyBounds, Plan, PlanKind, Scan, SortKey, WayOut};

/// A scan of no more rows may run to its end.
const ROWS_MIN: f64 = 1000.0;
/// The early plan may always pass so many rows. It is also the limit of the first turn.
const TRIED_MIN: f64 = 500.0;
/// The limit of each turn, compared with the one before.
const GROWTH: f64 = 4.0;

/// The plan that reads all matching rows. [`WayOut`] describes the fields. Without rounds it replaces the early plan.
struct Whole {
    plan: Subplan,
    rounds: Vec<u64>,
    is_tried: bool,
}

impl Lowering<'_, '_> {
    /// `early` gives the rows of `rel` in the whole order of the request. Returns it with a way out if it needs one, or
    /// the other plan if that costs little more.
    pub(super) fn with_way_out(
        &mut self,
        early: Subplan,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Subplan> {
        let Some(wanted) = request.rows else { return Ok(early) };
        let found = self.attempt(Topic::WayOut, |own| own.whole_plan(&early, rel, needed, request))?;
        let Some(Whole { plan: whole, rounds, is_tried: tries_whole }) = found else { return Ok(early) };
        if rounds.is_empty() {
            return Ok(whole);
        }
        let cols: Vec<ColId> = early.cols.iter().copied().filter(|id| needed.contains(id)).collect();
        let (sorted, rows, cost) = (early.sorted, early.plan.rows, early.plan.cost);
        let (early, whole) = (self.shaped(early, &cols)?, self.shaped(whole, &cols)?);
        let plans = WayOut { early, whole, rows_wanted: wanted.ceil() as u64, rounds, tries_whole };
        Ok(Subplan { sorted, ..self.done(PlanKind::WayOut(Box::new(plans)), cols, rows, cost) })
    }

    /// `None` if the early plan stays as it is.
    fn whole_plan(
        &mut self,
        early: &Subplan,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Option<Whole>> {
        let Some(scan) = early.plan.leading_scan() else { return Ok(None) };
        let end = scan.early_end.filter(|end| end.all > ROWS_MIN);
        if end.is_none() && !self.planner.decisions.is_pinned() {
            return Ok(None);
        }
        // A locked row may be evaluated again in its plan, and a subquery must stay fit for batches.
        let may_run_twice =
            !self.planner.locks_rows && !varies(rel) && !self.planner.acts(rel) && rel.free_cols().is_empty();
        // The ORDER BY within `rel` has had its turn.
        let has_own_order = request.order.is_empty() && scan.ordered;
        if !may_run_twice || has_own_order || !drops_rows(&early.plan) || !self.may_try(rel) {
            return Ok(None);
        }
        let (mut rel, mut order, table) = (rel.clone(), request.order.to_vec(), scan.table.id);
        if !order.is_empty() {
            let Some(ties) = expose_keys(self.planner, &mut rel, scan) else { return Ok(None) };
            order.extend(ties);
        }
        let whole =
            self.sort(&rel, needed, Request { order: &order, limit: request.limit, ..Request::default() })?;
        let whole = Subplan { sorted: early.sorted, ..whole };
        let tries_whole = (self.planner.settings.sort || order.is_empty())
            && whole.plan.leading_scan().is_some_and(|own| own.table.id == table && own.is_guess());
        if let Some(rounds) = self.planner.decisions.pinned_list(Topic::Rounds) {
            return Ok(Some(Whole { plan: whole, rounds, is_tried: tries_whole }));
        }
        let Some(end) = end else { return Ok(None) };
        let whole_cost = cost_with_pushed_filters(self.planner, &whole.plan);
        let mut rounds = rounds(end, whole_cost / 2.0 / early.plan.cost.max(1.0), tries_whole);
        if rounds.is_empty() || whole.plan.leading_scan().is_some_and(|own| reads_alike(own, scan)) {
            return Ok(None);
        }
        if !tries_whole && whole_cost < 2.0 * early.plan.cost {
            rounds.clear();
        }
        self.planner.decisions.note_list(Topic::Rounds, &rounds);
        Ok(Some(Whole { plan: whole, rounds, is_tried: tries_whole }))
    }
}

/// The cost of a plan, if the leaseholders drop the rows that its scans of whole tables do not keep. A scan's own cost
/// counts each row in full, which makes indexes win among the paths to one table.
fn cost_with_pushed_filters(planner: &Planner<'_>, plan: &Plan) -> f64 {
    let saved = |node: &Plan| match &node.kind {
        PlanKind::Scan(scan) if scan.filter.is_some() && reads_whole_table(scan) => {
            let stored = planner.table_rows(&scan.table);
            (stored - planner.costs.scan(stored, node.rows)).max(0.0)
        }
        _ => 0.0,
    };
    // A statement that writes conflicts over all rows that it reads, however quickly it reads them.
    let saved: f64 = if planner.writes { 0.0 } else { plan.subtree().into_iter().map(saved).sum() };
    (plan.cost - saved).max(1.0)
}

fn reads_whole_table(scan: &Scan) -> bool {
    layout::is_primary_index(&scan.table, scan.index)
        && scan.search.is_none()
        && scan.early_end.is_none()
        && scan.bounds.iter().any(KeyBounds::is_whole)
}

/// The limits of the tries. The early plan may cost `times` as much as expected. None if its worst case is bearable.
fn rounds(end: EarlyEnd, times: f64, takes_turns: bool) -> Vec<u64> {
    let limits: Vec<f64> = match takes_turns {
        true => {
            let growing = std::iter::successors(Some(TRIED_MIN), |rows| Some(rows * GROWTH));
            growing.take_while(|rows| *rows < end.all).collect()
        }
        false => Some((end.passed * times).max(TRIED_MIN))
            .filter(|rows| rows * GROWTH < end.all)
            .into_iter()
            .collect(),
    };
    limits.into_iter().map(|rows| rows as u64).collect()
}

fn reads_alike(a: &Scan, b: &Scan) -> bool {
    let part = |scan: &Scan| {
        (scan.table.id, scan.index, scan.searches(), scan.bounds.iter().map(KeyBounds::depth).min())
    };
    part(a) == part(b)
}

/// Whether a row of the leading scan may give no row of the result.
fn drops_rows(plan: &Plan) -> bool {
    plan.subtree().iter().any(|node| match &node.kind {
        PlanKind::Scan(scan) => scan.filter.is_some(),
        PlanKind::LookupJoin { kind, .. } => *kind != JoinKind::Left,
        PlanKind::Apply { input, kind: ApplyKind::Lateral { outer, .. }, .. } => {
            !*outer && !input.is_one_row()
        }
        PlanKind::Filter { .. } => true,
        _ => false,
    })
}

/// Makes a tree return the columns by which the index of one of its scans is sorted. Returns that order. With it as
/// further sort keys, another plan gives rows that tie in the same order as the scan.
fn expose_keys(planner: &Planner<'_>, rel: &mut Rel, scan: &Scan) -> Option<Vec<SortKey>> {
    with_stack(|| match rel {
        Rel::Scan { table, cols, .. } if table.id == scan.table.id => {
            let mut keys = layout::sort_keys(table, table.index(scan.index)?);
            keys.rotate_left(scan.merged_keys);
            let columns = keys.into_iter().filter_map(|key| {
                let IndexKeyKind::Column(id) = key.what else { return None };
                let expr = planner.col(*cols.get(table.column_ordinal(id)?)?);
                Some(SortKey {
                    expr,
                    desc: key.desc != scan.reverse,
                    nulls_first: key.nulls_first != scan.reverse,
                })
            });
            Some(columns.collect())
        }
        Rel::Project { input, exprs } => {
            let keys = expose_keys(planner, input, scan)?;
            for key in &keys {
                if let Expr::Column(id, _) = key.expr
                    && !exprs.iter().any(|(own, _)| *own == id)
                {
                    exprs.push((id, key.expr.clone()));
                }
            }
            Some(keys)
        }
        Rel::Join { left: input, right: other, kind: JoinKind::Inner, .. }
        | Rel::Apply { input, inner: other, kind: ApplyUse::Lateral { outer: false, .. } } => {
            expose_keys(planner, input, scan).or_else(|| expose_keys(planner, other, scan))
        }
        Rel::Filter { input, .. }
        | Rel::Barrier { input }
        | Rel::Apply { input, .. }
        | Rel::Join { left: input, .. } => expose_keys(planner, input, scan),
        _ => None,
    })
}
