//! [`DryRuns`]: plans run against the read cache, and their misses go out as one batch (RA5, RA7 in
//! docs/internals/read-ahead.md).
//!
//! ```text
//!   ┌─► a pass: one dry run for each task ──► no miss: the real run needs no request
//!   │        │ misses
//!   └──── one batch ──► no answer: the real run reads by itself
//! ```
//! A dry run ends at the first read that is not in the cache, and that read is wanted. It also ends where it would
//! write, lock, wait, or call a function that may have an effect. Its errors are dropped: the real run meets them again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use datum::{Error, Result};
use exec_state::session::counters::SessionCounters;
use exec_state::transaction::table_usage::TableUsage;
use sql::plan::{Plan, PlanKind};
use txn::DryRunKind;

use crate::subquery_batch::Feed;
use crate::{Calls, Cx, StatementState};

/// The work of a call of an operator beside its rows, and that between two yield points.
pub(crate) const STEP_WORK: u64 = 16;

base::threshold! {
    /// About how many rows the operators of a dry run may return. Its real run may never happen, and may be endless.
    WORK_MAX: u64 = 50_000, Count "read_ahead.dry_run_rows", drawn 16..=1024;
}

/// The dry runs of one operator.
pub(crate) struct DryRuns {
    /// The state in which they run, unless that is the statement's own.
    copy: Option<Box<StatementState>>,
    /// During a pass it is in that state.
    run: Option<Box<DryRun>>,
}

impl DryRuns {
    /// They have a state and a session of their own, which are dropped with all that they have computed (RA5).
    pub fn dropped(real: &StatementState) -> DryRuns {
        let session = Arc::new(real.session.for_dry_run());
        let calls = Calls::new(real.calls.runner, real.calls.depth);
        let copy =
            StatementState::new(real.params.clone(), session, real.memory.clone(), calls, real.work_mem);
        let run = DryRun { counters: Some(SessionCounters::new(0)), ..DryRun::default() };
        DryRuns { copy: Some(Box::new(copy)), run: Some(Box::new(run)) }
    }

    /// They run in the statement's state and their reads count, so their rows may be used (RA7).
    pub fn counted() -> DryRuns {
        DryRuns { copy: None, run: Some(Box::new(DryRun { is_counted: true, ..DryRun::default() })) }
    }

    /// Passes with at most so many batches.
    pub fn passes(&mut self, batches_max: usize) -> Passes<'_> {
        Passes { dry_runs: self, batches_left: batches_max, has_begun: false, has_answers: false }
    }

    /// One pass, which sends nothing. It sees what the real run sees now.
    pub fn pass<'a>(&'a mut self, real: &'a mut Cx<'_>) -> Pass<'a> {
        let (state, kind, usage) = match self.copy.as_deref_mut() {
            Some(copy) => {
                copy.registers.clone_from(&real.state.registers);
                copy.ctes.clone_from(&real.state.ctes);
                copy.subqueries.clone_from(&real.state.subqueries);
                copy.work.clone_from(&real.state.work);
                copy.rows_wanted = real.state.rows_wanted;
                copy.reads_in_batches = real.state.reads_in_batches;
                (copy, DryRunKind::Dropped, Some(std::mem::take(&mut real.tx.usage)))
            }
            None => (&mut *real.state, DryRunKind::Counted, None),
        };
        state.dry_run = self.run.take();
        real.tx.begin_dry_run(kind);
        Pass { cx: Cx::new(real.tx.reborrow(), state, real.node), run: &mut self.run, usage }
    }

    /// See [`DryRun::is_hopeless`].
    pub fn are_hopeless(&self) -> bool {
        self.run.as_ref().is_some_and(|run| run.is_hopeless())
    }
}

/// Alternates passes and batches. The caller stops as soon as a pass has found no miss that is worth a batch.
pub(crate) struct Passes<'r> {
    dry_runs: &'r mut DryRuns,
    batches_left: usize,
    has_begun: bool,
    /// A batch has got an answer.
    pub has_answers: bool,
}

impl Passes<'_> {
    /// Sends the misses of the previous pass, and begins another one. `None` after the last batch, and after one without
    /// an answer.
    pub async fn next<'a>(&'a mut self, real: &'a mut Cx<'_>) -> Option<Pass<'a>> {
        if std::mem::replace(&mut self.has_begun, true) {
            if !real.tx.read_ahead().await {
                return None;
            }
            self.has_answers = true;
        }
        self.batches_left = self.batches_left.checked_sub(1)?;
        Some(self.dry_runs.pass(real))
    }
}

/// All that runs in its context is a dry run. The real run goes on when it is dropped, also if the statement is.
pub(crate) struct Pass<'a> {
    pub cx: Cx<'a>,
    run: &'a mut Option<Box<DryRun>>,
    /// That of the real run, if the reads of the pass are dropped.
    usage: Option<TableUsage>,
}

impl Pass<'_> {
    /// Whether another dry run is likely to add reads to the next batch.
    pub fn can_want_more(&self) -> bool {
        self.cx.tx.txn().can_want_more()
            && !self.cx.state.dry_run.as_ref().is_some_and(|run| run.is_hopeless())
    }
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        self.cx.tx.end_dry_run();
        *self.run = self.cx.state.dry_run.take();
        if let Some(usage) = self.usage.take() {
            self.cx.tx.usage = usage;
        }
    }
}

/// What a [`StatementState`] has only during a pass.
#[derive(Default)]
pub struct DryRun {
    /// Takes the place of the session's counters. A counted run has them only if it may be repeated halfway.
    pub(crate) counters: Option<SessionCounters>,
    /// See [`DryRuns::counted`].
    pub(crate) is_counted: bool,
    /// Rows that take the place of a node.
    pub(crate) feed: Option<Feed>,
    work: AtomicU64,
    /// How many there were, and how many of them were too much work.
    runs: (u64, u64),
}

impl DryRun {
    /// Counts work. Fails if that was too much.
    pub(crate) fn spend(&self, work: u64) -> Result<()> {
        if self.work.fetch_add(work, Ordering::Relaxed) < WORK_MAX.get() { Ok(()) } else { Err(stopped()) }
    }

    /// The next one may do all the work that is allowed.
    pub(crate) fn end_one(&mut self) {
        self.runs.0 += 1;
        self.runs.1 += u64::from(std::mem::take(self.work.get_mut()) >= WORK_MAX.get());
    }

    /// Whether so many were too much work that further ones will not pay.
    fn is_hopeless(&self) -> bool {
        let (all, overruns) = self.runs;
        overruns > 4 && overruns * 8 > all
    }
}

/// The error that ends a dry run. No client gets it.
pub(crate) fn stopped() -> Error {
    Error::internal("a dry run cannot go on")
}

/// Whether a node of a plan does more than read stored tables and compute.
pub(crate) fn has_effects(plan: &Plan) -> bool {
    plan.written_table().is_some()
        || matches!(plan.kind, PlanKind::ByRow { .. } | PlanKind::LockRows { .. } | PlanKind::VirtualScan(..))
}
