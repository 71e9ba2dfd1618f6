//! Runs a [`VectorSearch`]: VX4 to VX7 in docs/internals/vector-index.md.
//!
//! ```text
//!   ┌─► the next cells ──► the best entries ──► their rows ──► filter ──► joins ──► held rows
//!   └──────────────── too few rows, and another round costs less than the exact plan ◄──┘
//! ```
//! No row leaves before the last round. So a search can always drop its rows and run the exact plan. It does that if it
//! lacks rows or memory, and for a query that the index cannot answer, such as NULL.

mod budget;
mod cells;

use std::sync::Arc;

use base::Key;
use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use exec_state::basics::bounds::Preconditions;
use exec_state::basics::planted::{self, Bug};
use exec_state::node::pushdown;
use exec_state::session::counters::ScanTarget;
use sql::explain::SearchCounts;
use sql::plan::{Plan, VectorSearch};
use sql_eval::Expr;

use self::budget::Budget;
use self::cells::CellScan;
use super::ahead::dry_run;
use super::filter::filter_batch;
use super::scan::CandidateRows;
use super::{BoxOperator, Cx, Next, Operator, batch_bytes, build, node_id};

pub(super) struct Search<'p> {
    node: &'p Plan,
    plan: &'p VectorSearch,
    /// `None` before the start.
    rows: Option<Rows<'p>>,
}

enum Rows<'p> {
    Held { batches: std::vec::IntoIter<Batch>, _memory: Reservation },
    Exact(BoxOperator<'p>),
}

impl<'p> Search<'p> {
    pub fn new(node: &'p Plan, plan: &'p VectorSearch) -> Search<'p> {
        Search { node, plan, rows: None }
    }

    async fn open(&mut self, cx: &mut Cx<'_>) -> Result<Rows<'p>> {
        // Each of its many passes would compute the same estimates again.
        if cx.state.dry_run.is_some() {
            return Err(dry_run::stopped());
        }
        let Some(mut rounds) = Rounds::begin(self.plan, cx)? else {
            return Ok(Rows::Exact(build(&self.plan.exact)));
        };
        let hint = cx.state.rows_wanted;
        let has_answer = rounds.run(cx).await;
        cx.state.rows_wanted = hint;
        cx.state.work.remove(&self.plan.work_table);
        if let Some(profile) = cx.profile_of(node_id(self.node)) {
            profile.search = profile.search.plus(rounds.counts());
        }
        Ok(match has_answer? {
            true => Rows::Held { batches: rounds.held.into_iter(), _memory: rounds.memory },
            false => Rows::Exact(build(&self.plan.exact)),
        })
    }
}

impl Operator for Search<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.rows.is_none() {
                self.rows = Some(self.open(cx).await?);
            }
            match &mut self.rows {
                Some(Rows::Held { batches, .. }) => Ok(batches.next()),
                Some(Rows::Exact(exact)) => exact.next(cx).await,
                None => Ok(None),
            }
        })
    }
}

/// The rounds of one search.
struct Rounds<'p> {
    plan: &'p VectorSearch,
    budget: Budget,
    cells: CellScan,
    rows: CandidateRows,
    target: ScanTarget,
    /// The bounds on the distance of the order, and those on the distance from another vector.
    bounds: Vec<Expr>,
    other_bounds: Vec<Expr>,
    held: Vec<Batch>,
    memory: Reservation,
    rounds: u64,
    candidates: usize,
    /// The rows that have passed all but `bounds`, and those of them that are held.
    passed: usize,
    held_rows: usize,
}

impl<'p> Rounds<'p> {
    /// `None` if the search must be exact. Errors of its values are left to that plan, which may never reach them.
    fn begin(plan: &'p VectorSearch, cx: &Cx<'_>) -> Result<Option<Rounds<'p>>> {
        let value = |expr: &Expr| cx.guess(|cx| expr.eval(&[], &cx.eval()));
        // A cast of a parameter would parse the vector again for each row.
        let fold = |expr: &Expr| pushdown::fold(expr, &cx.eval()).map(|expr| expr.fold(&cx.eval()));
        let filter = plan.filter.as_ref().map(fold).transpose()?;
        if Preconditions::of_scan(&[], filter.as_ref()).exclude_all(&[], &cx.eval())? {
            return Ok(None);
        }
        let Some(index) = plan.table.index(plan.index) else { return Ok(None) };
        let wanted = value(&plan.wanted).and_then(|wanted| usize::try_from(wanted.as_i64()?).ok());
        let Some(budget) = wanted.and_then(|wanted| Budget::of(plan, index, wanted, cx)) else {
            return Ok(None);
        };
        let query = value(&plan.query).unwrap_or(Datum::Null);
        let layout = cx.layout(&plan.table)?;
        let target = ScanTarget::index(&plan.table, index);
        let Some(cells) = CellScan::new(layout.clone(), index, &query, filter.clone(), cx)? else {
            return Ok(None);
        };
        let (mut bounds, mut other_bounds) = (Vec::new(), Vec::new());
        for bound in &plan.bounds {
            let is_of_order = value(&bound.query).is_some_and(|other| other == query);
            if is_of_order { &mut bounds } else { &mut other_bounds }.push(fold(&bound.condition)?);
        }
        let is_cut = plan.keeps_candidates && other_bounds.is_empty();
        let nearest = if is_cut { Some((fold(&plan.distance)?, budget.wanted)) } else { None };
        Ok(Some(Rounds {
            plan,
            budget,
            cells,
            rows: CandidateRows::new(&layout, &plan.output, filter, nearest),
            target,
            bounds,
            other_bounds,
            held: Vec::new(),
            memory: cx.state.memory.reservation(),
            rounds: 0,
            candidates: 0,
            passed: 0,
            held_rows: 0,
        }))
    }

    fn counts(&self) -> SearchCounts {
        SearchCounts {
            rounds: self.rounds,
            cells: self.cells.cells_read() as u64,
            candidates: self.candidates as u64,
        }
    }

    /// Returns whether the held rows are the answer.
    async fn run(&mut self, cx: &mut Cx<'_>) -> Result<bool> {
        cx.counters().scanned(self.target, 1, 0);
        let (wanted, enough) = (self.budget.wanted, self.budget.enough_rows());
        let mut goal = self.budget.first_candidates();
        // Set once only a bound keeps the rows too few. Each round then doubles the candidates and the cells.
        let mut is_widening = false;
        while goal <= self.budget.candidates_max {
            self.rounds += 1;
            let count = match planted::on(Bug::OrderByEstimate) {
                true => wanted.max(1),
                false => goal - self.candidates,
            };
            let cells_min = if is_widening { 2 * self.cells.cells_read() } else { 0 };
            let cells = self.budget.cells_for(goal).max(cells_min);
            let Some(keys) = self.cells.take(count, cells, cx).await? else { return Ok(false) };
            self.candidates += keys.len();
            cx.counters().fetched(self.target, keys.len());
            let held_before = self.held_rows;
            if !self.add_rows(&keys, cx).await? {
                return Ok(false);
            }
            if planted::on(Bug::StopAtFirstBudget) || planted::on(Bug::OrderByEstimate) {
                return Ok(true);
            }
            // Only the exact plan finds the rows whose distance is NaN or NULL (VX5).
            if self.cells.is_exhausted() {
                return Ok(self.held_rows >= wanted);
            }
            // Only a scan of all rows could prove that no other one lies within a bound.
            let gives_up = is_widening && self.held_rows == held_before;
            if self.passed >= enough && (self.held_rows >= wanted || gives_up) {
                return Ok(true);
            }
            is_widening = self.passed >= enough;
            goal = self.budget.next_candidates(self.candidates, self.passed);
        }
        Ok(false)
    }

    /// Holds the rows that these candidates give. Returns false if there is no memory for them.
    async fn add_rows(&mut self, mut keys: &[Key], cx: &mut Cx<'_>) -> Result<bool> {
        while !keys.is_empty() {
            let Some(part) = self.rows.fetch_first(keys, cx).await? else { return Ok(false) };
            keys = &keys[part.keys..];
            self.passed += part.farther_rows;
            if part.rows.is_empty() {
                continue;
            }
            cx.state.work.insert(self.plan.work_table, Arc::new(part.rows));
            let mut operator = build(&self.plan.approximate);
            cx.state.rows_wanted = u64::MAX;
            while let Some(batch) = operator.next(cx).await? {
                let batch = filter_all(batch, &self.other_bounds, cx).await?;
                self.passed += batch.len();
                let batch = filter_all(batch, &self.bounds, cx).await?;
                if self.memory.grow(batch_bytes(&batch)).is_err() {
                    return Ok(false);
                }
                self.held_rows += batch.len();
                self.held.extend((!batch.is_empty()).then_some(batch));
            }
        }
        Ok(true)
    }
}

async fn filter_all(mut batch: Batch, conditions: &[Expr], cx: &mut Cx<'_>) -> Result<Batch> {
    for condition in conditions {
        batch = filter_batch(batch, condition, cx).await?;
    }
    Ok(batch)
}
