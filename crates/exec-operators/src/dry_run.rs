//! Dry runs: a plan runs only to find out what it would read (RA5 in docs/internals/round-trips.md).
//!
//! A dry run has a [`StatementState`] and a session of its own, which are dropped with all that it has computed. It ends
//! at the first read that is not in the transaction's memory, and that read is wanted. It also ends where it would
//! write, lock, wait, or call a function that may have an effect. Its errors are dropped: the real run meets them again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::Key;
use datum::{Batch, Datum, Error, Result};
use exec_state::bounds;
use exec_state::counters::SessionCounters;
use exec_state::kv::WatchedQuery;
use exec_state::table_usage::TableUsage;
use sql::plan::{ApplyKind, Pace, Plan, PlanKind};
use sql_eval::Expr;

use super::pipeline::colocation::Colocation;
use super::subquery_batch::Feed;
use super::{Calls, Cx, StatementState, build};

/// The work of a call of an operator beside its rows, and that between two yield points.
pub(super) const STEP_WORK: u64 = 16;

base::threshold! {
    /// About how many rows the operators of a dry run may return. Its real run may never happen, and may be endless.
    WORK_MAX: u64 = 50_000, Count "read_ahead.dry_run_rows", drawn 16..=1024;
}

/// What a [`StatementState`] has only in dry runs.
#[derive(Default)]
pub struct DryRun {
    /// Takes the place of the session's counters. An attempt has them only if it may be repeated halfway.
    pub counters: Option<SessionCounters>,
    /// Its results are used: see [`super::subquery_batch`].
    is_attempt: bool,
    /// In an attempt: rows that take the place of a node.
    pub(crate) feed: Option<Feed>,
    work: AtomicU64,
    /// How many there were, and how many of them were too much work.
    runs: (u64, u64),
}

impl DryRun {
    pub(super) fn attempt() -> Box<DryRun> {
        Box::new(DryRun { is_attempt: true, ..DryRun::default() })
    }

    fn dropped() -> Box<DryRun> {
        Box::new(DryRun { counters: Some(SessionCounters::new(0)), ..DryRun::default() })
    }

    /// Whether its results are used.
    pub(super) fn is_attempt(&self) -> bool {
        self.is_attempt
    }

    /// The next one may do all the work that is allowed.
    pub(super) fn end_one(&mut self) {
        self.runs.0 += 1;
        self.runs.1 += u64::from(std::mem::take(self.work.get_mut()) >= WORK_MAX.get());
    }

    /// Counts work. Fails if that was too much.
    pub fn spend(&self, work: u64) -> Result<()> {
        if self.work.fetch_add(work, Ordering::Relaxed) < WORK_MAX.get() { Ok(()) } else { Err(stopped()) }
    }

    /// Whether so many were too much work that further ones will not pay.
    pub(super) fn is_hopeless(&self) -> bool {
        let (all, overruns) = self.runs;
        overruns > 4 && overruns * 8 > all
    }
}

/// The error that ends a dry run. No client gets it.
pub(super) fn stopped() -> Error {
    Error::internal("a dry run cannot go on")
}

/// Whether a node of a plan does more than read stored tables and compute.
pub(super) fn has_effects(plan: &Plan) -> bool {
    plan.written_table().is_some()
        || matches!(plan.kind, PlanKind::ByRow { .. } | PlanKind::LockRows { .. } | PlanKind::VirtualScan(..))
}

/// A correlated subquery.
#[derive(Clone, Copy)]
pub(super) struct Subquery<'p> {
    pub plan: &'p Plan,
    pub kind: &'p ApplyKind,
    /// The columns of the outer row, and their registers.
    pub bind: &'p [(usize, u32)],
    /// That of its Apply.
    pub pace: Pace,
}

impl<'p> Subquery<'p> {
    /// That of an Apply.
    pub fn of(plan: &'p Plan) -> Option<Subquery<'p>> {
        let PlanKind::Apply { inner, kind, bind, .. } = &plan.kind else { return None };
        Some(Subquery { plan: inner, kind, bind, pace: plan.pace })
    }

    /// Its condition if it lies in a branch of CASE, and what it returns.
    pub fn parts(&self) -> (Option<&'p Expr>, &'p ApplyKind) {
        match self.kind {
            ApplyKind::Lazy { kind, when } => (Some(when), &**kind),
            kind => (None, kind),
        }
    }

    /// Whether it needs only the first columns of the outer row.
    pub fn needs_only(&self, width: usize) -> bool {
        self.bind.iter().all(|(column, _)| *column < width)
            && self
                .parts()
                .0
                .is_none_or(|when| when.columns().iter().all(|column| (*column as usize) < width))
    }

    async fn run(&self, row: &[Datum], cx: &mut Cx<'_>) -> Result<()> {
        let (when, kind) = self.parts();
        if let Some(when) = when
            && !cx.waiting(|cx| when.eval_bool(row, &cx.eval())).await?
        {
            return Ok(());
        }
        for (column, register) in self.bind {
            cx.state.registers[*register as usize] = row[*column].clone();
        }
        let is_exists = matches!(kind, ApplyKind::Exists);
        cx.state.rows_wanted = if is_exists { 1 } else { u64::MAX };
        let sources = sources([self.plan]);
        if sources.len() > 1 && want_first_rows(&sources, cx).await {
            return Ok(());
        }
        let mut operator = build(self.plan);
        while operator.next(cx).await?.is_some() && !is_exists {}
        Ok(())
    }
}

/// Things that an operator does one after the other, and whose reads do not depend on each other.
#[derive(Clone, Copy)]
pub(super) enum Tasks<'a> {
    /// Subqueries for each of these rows: that of the operator, and some of operators above it.
    Rows(&'a [Subquery<'a>], &'a Batch),
    /// The first rows of each of these plans.
    Plans(&'a [Plan]),
    /// The same for plans that [`sources`] has found.
    Sources(&'a [&'a Plan]),
}

impl Tasks<'_> {
    pub fn count(self) -> usize {
        match self {
            Tasks::Rows(_, rows) => rows.len(),
            Tasks::Plans(plans) => plans.len(),
            Tasks::Sources(plans) => plans.len(),
        }
    }

    /// Without the subqueries of other operators.
    pub fn own(self) -> Self {
        match self {
            Tasks::Rows([own, ..], rows) => Tasks::Rows(std::slice::from_ref(own), rows),
            tasks => tasks,
        }
    }

    /// Runs one of them in a dry run. Returns whether it has wanted a read.
    pub async fn want(self, at: usize, cx: &mut Cx<'_>) -> bool {
        match self {
            Tasks::Rows(subqueries, rows) => {
                let (before, wanted) = (cx.tx.txn.dry_run_misses(), cx.state.rows_wanted);
                for subquery in subqueries {
                    drop(subquery.run(rows.row(at), cx).await);
                    cx.state.rows_wanted = wanted;
                }
                cx.tx.txn.dry_run_misses() != before
            }
            Tasks::Plans(plans) => {
                let sources = sources([&plans[at]]);
                want_first_rows(&sources, cx).await
            }
            Tasks::Sources(plans) => want_first_rows(&plans[at..=at], cx).await,
        }
    }
}

async fn want_first_rows(plans: &[&Plan], cx: &mut Cx<'_>) -> bool {
    let (before, wanted) = (cx.tx.txn.dry_run_misses(), cx.state.rows_wanted);
    for plan in plans {
        let mut operator = build(plan);
        drop(operator.next(cx).await);
        cx.state.rows_wanted = wanted;
    }
    cx.tx.txn.dry_run_misses() != before
}

/// The most parts of a plan that begin together.
const SOURCES_MAX: usize = 32;

/// The parts of some plans that can begin at once: the longest chains of nodes with one input each.
pub(super) fn sources<'p>(plans: impl IntoIterator<Item = &'p Plan>) -> Vec<&'p Plan> {
    let mut found = Vec::new();
    add_sources(plans.into_iter().collect(), &mut found);
    found
}

fn add_sources<'p>(plans: Vec<&'p Plan>, found: &mut Vec<&'p Plan>) {
    for plan in plans {
        if found.len() < SOURCES_MAX && is_chain(plan, found) {
            found.push(plan);
        }
    }
}

/// If the plan is no chain, this adds its sources.
fn is_chain<'p>(plan: &'p Plan, found: &mut Vec<&'p Plan>) -> bool {
    let inputs: Vec<&Plan> = match &plan.kind {
        // Their other input depends on this one.
        PlanKind::Apply { input, bind, .. } if !bind.is_empty() => vec![&**input],
        PlanKind::Recursive { start, .. } => vec![&**start],
        PlanKind::Insert { .. } | PlanKind::ByRow { .. } => plan.inputs(),
        // The others lock what their inputs read, so they would ask again.
        _ if has_effects(plan) => return false,
        // Its leaseholders read its inputs.
        _ if Colocation::of_rows(plan).is_some() => return false,
        _ => plan.inputs(),
    };
    sql::with_stack(|| match inputs.len() {
        0 => true,
        1 if !has_effects(plan) => is_chain(inputs[0], found),
        _ => {
            add_sources(inputs, found);
            false
        }
    })
}

/// The state in which dry runs for a statement take place.
pub(super) struct Stage(Box<StatementState>);

impl Stage {
    pub fn new(real: &StatementState) -> Stage {
        let (session, calls) =
            (Arc::new(real.session.for_dry_run()), Calls::new(real.calls.runner, real.calls.depth));
        let mut state =
            StatementState::new(real.params.clone(), session, real.memory.clone(), calls, real.work_mem);
        state.dry_run = Some(DryRun::dropped());
        Stage(Box::new(state))
    }

    /// See [`DryRun::is_hopeless`].
    pub fn is_hopeless(&self) -> bool {
        is_hopeless(&self.0)
    }

    /// Dry runs see what the real run sees now. They last until the result is dropped, also if the statement is.
    pub fn enter<'a>(&'a mut self, real: &'a mut Cx<'_>) -> Entered<'a> {
        let state = &mut *self.0;
        state.registers.clone_from(&real.state.registers);
        state.ctes.clone_from(&real.state.ctes);
        state.subqueries.clone_from(&real.state.subqueries);
        state.work.clone_from(&real.state.work);
        (state.rows_wanted, state.reads_in_batches) = (real.state.rows_wanted, real.state.reads_in_batches);
        let usage = std::mem::take(&mut real.tx.usage);
        real.tx.txn.begin_dry_run();
        Entered { cx: Cx::new(real.tx.reborrow(), state, real.node), usage }
    }
}

/// See [`Stage::enter`].
pub(super) struct Entered<'a> {
    cx: Cx<'a>,
    /// That of the real run.
    usage: TableUsage,
}

impl<'a> Entered<'a> {
    /// [`Tasks::want`], with all the work that a dry run may do.
    pub async fn want(&mut self, tasks: Tasks<'_>, at: usize) -> bool {
        let has_wanted = tasks.want(at, &mut self.cx).await;
        if let Some(run) = &mut self.cx.state.dry_run {
            run.end_one();
        }
        has_wanted
    }

    /// The same for a query of a routine, with these parameters.
    pub async fn want_query(&mut self, watched: &WatchedQuery, params: &Arc<[Datum]>) -> bool {
        self.begin_query(watched, params);
        let (cx, query) = (&mut self.cx, &*watched.query);
        let before = cx.tx.txn.dry_run_misses();
        if query.ctes.iter().all(|cte| !cte.writes) && super::cte::begin(query, cx).await.is_ok() {
            let sources = sources([&query.root]);
            let is_whole = matches!(sources[..], [only] if std::ptr::eq(only, &query.root));
            if (is_whole || !want_first_rows(&sources, cx).await) && !query.writes {
                let (mut operator, mut rows) = (build(&query.root), 0);
                while rows < watched.rows_wanted
                    && let Ok(Some(batch)) = operator.next(cx).await
                {
                    rows += batch.len() as u64;
                }
            }
        }
        if let Some(run) = &mut cx.state.dry_run {
            run.end_one();
        }
        cx.tx.txn.dry_run_misses() != before
    }

    /// The whole primary keys that the scans of such a query name. `None` if they cannot be computed.
    pub fn named_keys(&mut self, watched: &WatchedQuery, params: &Arc<[Datum]>) -> Option<Vec<Key>> {
        self.begin_query(watched, params);
        let mut all = Vec::new();
        for plan in watched.query.nodes() {
            if let PlanKind::Scan(scan) = &plan.kind
                && catalog::layout::is_primary_index(&scan.table, scan.index)
                && !scan.finds_homes()
            {
                let keys = self.cx.guess(|cx| {
                    let layout = cx.layout(&scan.table)?;
                    bounds::points(&layout.primary, &scan.bounds, scan.filter.as_ref(), &cx.eval())
                });
                all.extend(keys?.unwrap_or_default());
            }
        }
        Some(all)
    }

    /// The values of expressions for a row. One that cannot be computed is NULL.
    pub fn values(&self, exprs: &[&Expr], row: &[Datum]) -> Vec<Datum> {
        exprs.iter().map(|expr| self.cx.guess(|cx| expr.eval(row, &cx.eval())).unwrap_or_default()).collect()
    }

    /// The context in which the expressions of such a query are evaluated.
    pub fn context_of(&mut self, watched: &WatchedQuery) -> &mut Cx<'a> {
        self.begin_query(watched, &watched.params);
        &mut self.cx
    }

    fn begin_query(&mut self, watched: &WatchedQuery, params: &Arc<[Datum]>) {
        let state = &mut *self.cx.state;
        (state.params, state.session) = (params.clone(), watched.session.clone());
        (state.ctes, state.subqueries, state.work) = Default::default();
        state.registers = vec![Datum::Null; watched.query.registers as usize];
        (state.rows_wanted, state.reads_in_batches) = (watched.rows_wanted, true);
    }

    /// Whether another dry run is likely to add reads to the next batch.
    pub fn can_want_more(&mut self) -> bool {
        self.cx.tx.txn.can_want_more() && !is_hopeless(self.cx.state)
    }
}

fn is_hopeless(state: &StatementState) -> bool {
    state.dry_run.as_ref().is_some_and(|run| run.is_hopeless())
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        self.cx.tx.txn.end_dry_run();
        self.cx.tx.usage = std::mem::take(&mut self.usage);
    }
}
