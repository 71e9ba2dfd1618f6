//! [`Task`]: work whose reads are found by a [dry run](super::dry_run), and which then runs for real.

use std::sync::Arc;

use datum::{Batch, Datum, Result};
use exec_state::transaction::kv::WatchedQuery;
use proto::BoxFuture;
use sql::plan::{ApplyKind, Pace, Plan, PlanKind, Query};
use sql_eval::Expr;

use super::dry_run::{DryRuns, Pass, has_effects, stopped};
use super::{BATCHES_MAX, Window, allows_dry_runs, reads_far};
use crate::pipeline::colocation::Colocation;
use crate::{Cx, build};

/// The most batches at the start of a statement, whose operators may never get that far.
const START_BATCHES_MAX: usize = 4;

/// Work whose reads do not depend on those of the other tasks.
pub(crate) enum Task<'a> {
    /// These subqueries for an outer row.
    Row(&'a [Subquery<'a>], &'a [Datum]),
    /// The first rows of each of the [`sources`] of a plan.
    Plan(&'a Plan),
    /// The first rows of one such source.
    Source(&'a Plan),
    /// A query of a routine, with these parameters.
    Query(&'a WatchedQuery, Arc<[Datum]>),
}

impl Task<'_> {
    /// Makes its dry run, with all the work that one may do. Returns whether it has wanted a read.
    async fn want(&self, pass: &mut Pass<'_>) -> bool {
        let has_wanted = self.want_within(&mut pass.cx).await;
        if let Some(run) = &mut pass.cx.state.dry_run {
            run.end_one();
        }
        has_wanted
    }

    /// The same as a part of the dry run that is under way.
    async fn want_within(&self, cx: &mut Cx<'_>) -> bool {
        let misses = cx.tx.txn().dry_run_misses();
        let rows_wanted = cx.state.rows_wanted;
        match self {
            Task::Row(subqueries, row) => {
                for subquery in *subqueries {
                    drop(subquery.run(row, cx).await);
                }
            }
            Task::Plan(plan) => {
                let sources = sources([*plan]);
                want_first_rows(&sources, cx).await;
            }
            Task::Source(plan) => {
                want_first_rows(std::slice::from_ref(plan), cx).await;
            }
            Task::Query(watched, params) => run_query(watched, params, cx).await,
        }
        cx.state.rows_wanted = rows_wanted;
        cx.tx.txn().dry_run_misses() != misses
    }
}

/// Reads ahead for these tasks, as long as at least `lacking_min` of them lack a read. Returns whether a read has got an
/// answer.
pub(crate) fn read_for<'a>(
    mut tasks: Vec<Task<'a>>,
    lacking_min: usize,
    batches_max: usize,
    cx: &'a mut Cx<'_>,
) -> BoxFuture<'a, bool> {
    Box::pin(async move {
        let mut dry_runs = DryRuns::dropped(cx.state);
        let mut passes = dry_runs.passes(batches_max);
        while let Some(mut pass) = passes.next(cx).await {
            let mut lacking = 0;
            for at in 0..tasks.len() {
                // Sources are few. If one of them fills the batch, the others must still be counted.
                let is_tried = matches!(tasks[at], Task::Source(_)) || pass.can_want_more();
                if is_tried && tasks[at].want(&mut pass).await {
                    tasks.swap(lacking, at);
                    lacking += 1;
                }
            }
            if lacking < lacking_min {
                pass.cx.tx.forget_wanted();
                break;
            }
            tasks.truncate(lacking);
        }
        passes.has_answers
    })
}

/// Reads ahead for the parts of a query that read at other nodes and can begin at once. `None` unless there are several.
pub(crate) fn begin_together<'a>(query: &'a Query, cx: &'a mut Cx<'_>) -> Option<BoxFuture<'a, bool>> {
    if !allows_dry_runs(cx) {
        return None;
    }
    let mut found = sources(query.ctes.iter().map(|cte| &cte.plan).chain([&query.root]));
    if found.len() > 1 {
        found.retain(|plan| reads_far(plan, cx));
    }
    if found.len() < 2 {
        return None;
    }
    Some(read_for(found.into_iter().map(Task::Source).collect(), 2, START_BATCHES_MAX, cx))
}

/// The tasks that an operator does one after the other.
#[derive(Clone, Copy)]
pub(crate) enum Tasks<'a> {
    /// Subqueries for each of these rows: that of the operator, and some of operators above it.
    Rows(&'a [Subquery<'a>], &'a Batch),
    Plans(&'a [Plan]),
}

impl<'a> Tasks<'a> {
    fn count(self) -> usize {
        match self {
            Tasks::Rows(_, rows) => rows.len(),
            Tasks::Plans(plans) => plans.len(),
        }
    }

    fn at(self, at: usize) -> Task<'a> {
        match self {
            Tasks::Rows(subqueries, rows) => Task::Row(subqueries, rows.row(at)),
            Tasks::Plans(plans) => Task::Plan(&plans[at]),
        }
    }

    /// Without the subqueries of other operators.
    fn own(self) -> Self {
        match self {
            Tasks::Rows([own, ..], rows) => Tasks::Rows(std::slice::from_ref(own), rows),
            tasks => tasks,
        }
    }
}

/// Reads ahead for a window of the [`Tasks`] of an operator, if they read at other nodes.
#[derive(Default)]
pub(crate) struct TasksAhead {
    pub window: Window,
    is_far: bool,
    /// The tasks so far. Leaseholders become known by reads, so it looks again whenever their number has doubled.
    tasks: u64,
    dry_runs: Option<DryRuns>,
}

impl TasksAhead {
    /// Call this once before each task. Returns whether to call [`TasksAhead::read_ahead`].
    pub fn is_needed(&mut self, tasks: Tasks<'_>, cx: &Cx<'_>) -> bool {
        self.window.advance();
        if !allows_dry_runs(cx) || self.dry_runs.as_ref().is_some_and(DryRuns::are_hopeless) {
            return false;
        }
        self.tasks += 1;
        if !self.is_far && self.tasks.is_power_of_two() {
            self.is_far = cx.state.dry_run.is_some()
                || match tasks {
                    Tasks::Rows(subqueries, _) => subqueries.iter().any(|it| reads_far(it.plan, cx)),
                    Tasks::Plans(plans) => plans.iter().any(|plan| reads_far(plan, cx)),
                };
        }
        self.is_far
    }

    /// Reads ahead until the task at this position needs no request, as far as that is possible.
    ///
    /// # Errors
    /// Only within a dry run, which ends here if the task lacks a read.
    pub async fn read_ahead(&mut self, tasks: Tasks<'_>, at: usize, cx: &mut Cx<'_>) -> Result<()> {
        let available = tasks.count() - at;
        cx.state.reads_in_batches |= matches!(tasks, Tasks::Rows(..)) && available > 1;
        let rows_wanted = cx.state.rows_wanted;
        let current = tasks.own().at(at);
        if cx.state.dry_run.is_some() {
            if !current.want_within(cx).await {
                return Ok(());
            }
            for next in at..at + self.window.miss(available, rows_wanted) {
                tasks.at(next).want_within(cx).await;
            }
            return Err(stopped());
        }
        let dry_runs = self.dry_runs.get_or_insert_with(|| DryRuns::dropped(cx.state));
        let mut passes = dry_runs.passes(BATCHES_MAX.get());
        let mut count = 0;
        while let Some(mut pass) = passes.next(cx).await
            && current.want(&mut pass).await
        {
            if count == 0 {
                count = self.window.miss(available, rows_wanted);
            }
            let mut next = at;
            while next < at + count && pass.can_want_more() {
                tasks.at(next).want(&mut pass).await;
                next += 1;
            }
        }
        Ok(())
    }
}

/// A correlated subquery.
#[derive(Clone, Copy)]
pub(crate) struct Subquery<'p> {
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

/// Gives the state of dropped dry runs what a query of a routine needs.
pub(crate) fn begin_query(watched: &WatchedQuery, params: &Arc<[Datum]>, cx: &mut Cx<'_>) {
    let state = &mut *cx.state;
    (state.params, state.session) = (params.clone(), watched.session.clone());
    (state.ctes, state.subqueries, state.work) = Default::default();
    state.registers = vec![Datum::Null; watched.query.registers as usize];
    (state.rows_wanted, state.reads_in_batches) = (watched.rows_wanted, true);
}

async fn run_query(watched: &WatchedQuery, params: &Arc<[Datum]>, cx: &mut Cx<'_>) {
    begin_query(watched, params, cx);
    let query = &*watched.query;
    if query.ctes.iter().any(|cte| cte.writes) || crate::cte::begin(query, cx).await.is_err() {
        return;
    }
    let sources = sources([&query.root]);
    let is_whole = matches!(sources[..], [only] if std::ptr::eq(only, &query.root));
    if (is_whole || !want_first_rows(&sources, cx).await) && !query.writes {
        let mut operator = build(&query.root);
        let mut rows = 0;
        while rows < watched.rows_wanted
            && let Ok(Some(batch)) = operator.next(cx).await
        {
            rows += batch.len() as u64;
        }
    }
}

/// Returns whether one of these plans has wanted a read.
async fn want_first_rows(plans: &[&Plan], cx: &mut Cx<'_>) -> bool {
    let (before, wanted) = (cx.tx.txn().dry_run_misses(), cx.state.rows_wanted);
    for plan in plans {
        let mut operator = build(plan);
        drop(operator.next(cx).await);
        cx.state.rows_wanted = wanted;
    }
    cx.tx.txn().dry_run_misses() != before
}

/// The most parts of a plan that begin together.
const SOURCES_MAX: usize = 32;

/// The parts of some plans that can begin at once: the longest chains of nodes with one input each.
fn sources<'p>(plans: impl IntoIterator<Item = &'p Plan>) -> Vec<&'p Plan> {
    let mut found = Vec::new();
    add_sources(plans, &mut found);
    found
}

fn add_sources<'p>(plans: impl IntoIterator<Item = &'p Plan>, found: &mut Vec<&'p Plan>) {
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
        // It ends a dry run, and its input needs its candidates.
        PlanKind::VectorSearch(_) => return false,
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
