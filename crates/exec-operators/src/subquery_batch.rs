//! Correlated subqueries for many outer rows at once (RA7 in docs/internals/read-ahead.md).
//!
//! ```text
//!   outer rows ─► scan posts ─► subquery: scan comments ─► json_agg ─► json_agg ─► answers ─► Apply
//!                     ▲                        ▲
//!                  batch 1                  batch 2
//! ```
//! A subquery is cut into [stages](stages) before each node that reads. A stage runs for all outer rows before the next
//! one begins. Each run is a [counted dry run](DryRuns::counted). The reads that the runs of all stages lack go out as
//! one batch, and then these runs are repeated.
//!
//! If a run fails for another reason than a missing read, its outer row gets no answer. The Apply then runs the subquery
//! in the ordinary way, if it ever reaches that row.

mod list;
mod run;
mod stages;

use std::ops::Range;
use std::sync::Arc;

use base::map::HashMap;
use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use sql::plan::Pace;

pub(crate) use self::list::Feed;
use self::run::{Run, advance_all};
use super::ahead::dry_run::DryRuns;
use super::ahead::tasks::Subquery;
use super::ahead::{reads_far, reads_plainly};
use super::spill::put_row;
use super::{Cx, subquery_cache};

base::threshold! {
    /// A correlated subquery runs for at least so many outer rows at once, or else row by row.
    ROWS_MIN: usize = 4, Count "sql.subquery_batch_rows", drawn 1..=3;
}

/// The rows of a subquery for some outer values.
pub(crate) struct Answers {
    /// The registers of further outer queries whose values differ among them.
    outer_registers: Vec<u32>,
    /// The position of each [`key`].
    positions: HashMap<Vec<u8>, usize>,
    /// `None` if a dry run has failed. It ends early if the rows were too large.
    rows: Vec<Option<Arc<Batch>>>,
    _memory: Reservation,
}

impl Answers {
    /// Those for an outer row; `None` if they were not tried.
    pub fn of(&self, bind: &[(usize, u32)], row: &[Datum], cx: &Cx<'_>) -> Option<&Option<Arc<Batch>>> {
        self.rows.get(*self.positions.get(&key(&values(&self.outer_registers, bind, row, cx))?)?)
    }
}

/// All values on which one run of a subquery depends.
fn values(outer_registers: &[u32], bind: &[(usize, u32)], row: &[Datum], cx: &Cx<'_>) -> Vec<Datum> {
    let outer = outer_registers.iter().map(|register| &cx.state.registers[*register as usize]);
    outer.chain(bind.iter().map(|(column, _)| &row[*column])).cloned().collect()
}

/// Equal values are not enough: a subquery can tell 1.0 from 1.00.
fn key(values: &[Datum]) -> Option<Vec<u8>> {
    let mut key = Vec::with_capacity(32);
    put_row(values, &mut key).ok().map(|()| key)
}

/// Runs the subquery of an Apply, together with those above it.
#[derive(Default)]
pub(super) struct Batches<'p> {
    /// Made on first use. Empty if its own subquery does not fit, or has failed too often.
    runs: Option<Vec<Run<'p>>>,
    dry_runs: Option<DryRuns>,
}

impl<'p> Batches<'p> {
    /// Whether the first of these subqueries can run for so many rows now.
    pub fn may_run(&mut self, subqueries: &[Subquery<'p>], rows: usize, cx: &Cx<'_>) -> bool {
        let is_plain = || {
            cx.state.dry_run.is_none()
                && reads_plainly(cx)
                && subquery_cache::is_usable(cx)
                && !cx.state.reruns.keeps_any()
        };
        let plan = || {
            let Some(own) = subqueries.first().and_then(|own| Run::new(*own, &[], cx)) else {
                return Vec::new();
            };
            // An effect between the two could change a setting that the other one reads.
            let above = subqueries[1..].iter().filter(|above| above.pace == Pace::Pure);
            [own].into_iter().chain(above.filter_map(|above| Run::new(*above, &[], cx))).collect()
        };
        // Row by row, its scans are plain calls.
        let is_near_and_short = |own: &Subquery<'_>| {
            stages::is_one_short_scan(own.plan) && !(cx.tx.may_batch_far_reads() && reads_far(own.plan, cx))
        };
        rows >= ROWS_MIN.get()
            && is_plain()
            && !subqueries.first().is_some_and(is_near_and_short)
            && !self.runs.get_or_insert_with(plan).is_empty()
    }

    /// How many of the subqueries it runs.
    pub fn count(&self) -> usize {
        self.runs.as_ref().map_or(0, Vec::len)
    }

    /// Puts their [`Answers`] for these outer rows into the statement's [`subquery_cache::SubqueryCache`].
    pub async fn run(&mut self, rows: &Batch, window: Range<usize>, cx: &mut Cx<'_>) -> Result<()> {
        let Some(runs) = &mut self.runs else { return Ok(()) };
        cx.state.reads_in_batches = true;
        for run in runs.iter_mut() {
            run.reset();
            window.clone().for_each(|at| run.add(rows.row(at), at, cx));
        }
        let dry_runs = self.dry_runs.get_or_insert_with(DryRuns::counted);
        // Each stage limits its own batches.
        let mut passes = dry_runs.passes(usize::MAX);
        let mut is_done = false;
        while !is_done && let Some(mut pass) = passes.next(cx).await {
            is_done = advance_all(runs, true, &mut pass.cx).await?;
        }
        if !is_done {
            advance_all(runs, false, &mut dry_runs.pass(cx).cx).await?;
        }
        cx.tx.forget_wanted();
        runs.iter_mut().for_each(|run| run.publish(cx));
        if runs[0].is_hopeless() || dry_runs.are_hopeless() {
            runs.clear();
        }
        Ok(())
    }
}
