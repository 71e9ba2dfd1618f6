//! [`Cx`]: the context of a running statement.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::map::HashMap;
use base::memory::Account;
use datum::{Batch, Datum, Result};
use exec_state::basics::error::is_retryable;
use exec_state::node::Node;
use exec_state::session::counters::SessionCounters;
use exec_state::transaction::table_locks::Locker;
use exec_state::transaction::{AsyncOperation, StatementSession};
use sql::explain::ReadCounts;
use sql::plan::{ApplyKind, Plan, PlanKind};
use sql_eval::EvalContext;
use sql_eval::join::ColumnFilter;

use super::ahead::dry_run::{self, DryRun, STEP_WORK};
use super::pipeline::Offer;
use super::{BoxOperator, Calls, Next, Operator, TxHandle};

/// The state of one execution of a statement. It stays when the portal is suspended.
pub struct StatementState {
    /// Parameters.
    pub params: Arc<[Datum]>,
    /// Registers: columns of outer queries.
    pub registers: Vec<Datum>,
    /// The session as expressions see it.
    pub session: Arc<StatementSession>,
    /// The memory account of this statement.
    pub memory: Account,
    /// The WITH queries, by the number in `CteScan`.
    pub ctes: HashMap<usize, Arc<super::cte::RunningCte>>,
    /// What the runs of correlated subqueries share.
    pub(crate) subqueries: super::subquery_cache::SubqueryCache,
    /// The caller may stop before the last row, as a cursor does.
    pub is_fetched_in_parts: bool,
    /// The query locks rows, and changes none itself.
    pub only_locks: bool,
    /// An expression has been stopped in the middle of its row.
    pub is_row_waiting: bool,
    /// Rows of the last round of recursive queries, by id.
    pub work: HashMap<u32, Arc<Batch>>,
    /// The query of INSERT or CREATE TABLE AS, if it reads the past. The plan reads it as the first transition table.
    pub past_source: Option<Arc<super::PastQuery>>,
    /// What the scans of virtual tables share, once one needs it.
    pub catalog_scans: Option<Box<super::CatalogScans>>,
    /// The state for calls of user functions.
    pub calls: Calls,
    /// The number of rows that the top node of the statement has written or deleted.
    pub affected: u64,
    /// Checks and actions of foreign keys for the end of the statement.
    pub triggers: crate::dml::Triggers,
    /// The measurements of EXPLAIN ANALYZE by plan node; `None` for other statements.
    pub profile: Option<HashMap<usize, Profile>>,
    /// Set in the state of [dry runs](dry_run).
    pub dry_run: Option<Box<DryRun>>,
    /// It has read ahead for several outer rows. So a row that it reads by key is one of many, and needs no queue.
    pub reads_in_batches: bool,
    /// The sum of [`Profile::reads`].
    pub profiled_reads: ReadCounts,
    /// Memory that sorts and hashes may use before they write to disk, in bytes.
    pub work_mem: u64,
    /// What a hash table may use instead, as long as memory is not short. It is at least `work_mem`.
    pub hash_mem: u64,
    /// How many rows the caller needs. Operators that lock rows lock no more than that. A hint for one call.
    pub rows_wanted: u64,
    /// READ COMMITTED: after a conflict the statement would run again, because no row has left it yet.
    pub may_restart: bool,
    /// READ COMMITTED: set while changed rows are evaluated again.
    pub substitutes: Option<super::recheck::Substitutes>,
    /// READ COMMITTED: what such an evaluation needs of the first one.
    pub(crate) reruns: super::recheck::Reruns,
    /// Set while a plan with a way out is tried.
    pub trial: Option<Box<super::way_out::Trial>>,
    /// Set while a plan for shards runs at the gateway: its scans leave out all other shards.
    pub only_shards: Option<Arc<BTreeSet<u16>>>,
    /// The [`node_id`] of a scan whose rows could not be sent to shards. The joins below the one that tried do not try again.
    pub(crate) unsent_table: Option<usize>,
}

impl StatementState {
    pub fn new(
        params: Arc<[Datum]>,
        session: Arc<StatementSession>,
        memory: Account,
        calls: Calls,
        work_mem: u64,
    ) -> StatementState {
        StatementState {
            params,
            registers: Vec::new(),
            session,
            memory,
            ctes: Default::default(),
            subqueries: Default::default(),
            is_fetched_in_parts: false,
            only_locks: false,
            is_row_waiting: false,
            catalog_scans: None,
            work: Default::default(),
            past_source: None,
            calls,
            affected: 0,
            triggers: Default::default(),
            profile: None,
            dry_run: None,
            reads_in_batches: false,
            profiled_reads: ReadCounts::default(),
            work_mem,
            hash_mem: work_mem,
            rows_wanted: u64::MAX,
            may_restart: false,
            substitutes: None,
            reruns: Default::default(),
            trial: None,
            only_shards: None,
            unsent_table: None,
        }
    }
}

/// The measurements of EXPLAIN ANALYZE for a plan node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Profile {
    /// The total number of returned rows.
    pub rows: u64,
    /// How often it was started.
    pub(crate) loops: u64,
    /// Time until the first batch of the first run.
    pub first: Duration,
    /// Total time, including its inputs.
    pub total: Duration,
    /// Its reads, without those of its inputs.
    pub reads: ReadCounts,
    /// The rows of a scan that the key filters of joins have dropped.
    pub(crate) removed_by_keys: u64,
    /// The rows of a scan that its ranges have left out for ORDER BY with LIMIT.
    pub(crate) removed_by_top: u64,
    /// It has run as a part of the program of a scan.
    pub(crate) is_in_scan: bool,
    /// The shards whose leaseholders have run this join, window or aggregation.
    pub(crate) joined_shards: u64,
    /// The keys of a lookup join whose rows a scan has found.
    pub(crate) scanned_keys: u64,
    /// The work of a vector search.
    pub(crate) search: sql::explain::SearchCounts,
}

impl Profile {
    /// Adds a call that has returned so many rows. The first one begins a run.
    pub(crate) fn add_call(&mut self, rows: u64, took: Duration, is_first: bool) {
        self.loops += u64::from(is_first);
        if is_first && self.loops == 1 {
            self.first += took;
        }
        self.total += took;
        self.rows += rows;
    }
}

/// Measures a call for EXPLAIN ANALYZE.
pub(super) struct Stopwatch {
    started: Duration,
    reads: ReadCounts,
}

impl Stopwatch {
    pub fn start(cx: &Cx<'_>) -> Stopwatch {
        Stopwatch { started: cx.node.env.clock().monotonic(), reads: cx.unprofiled_reads() }
    }

    /// Returns the time. The reads that no other node has got go to the one with this [`node_id`].
    pub fn stop(self, node: usize, cx: &mut Cx<'_>) -> Duration {
        let reads = cx.unprofiled_reads().since(self.reads);
        cx.state.profiled_reads = cx.state.profiled_reads.plus(reads);
        if let Some(profile) = cx.profile_of(node) {
            profile.reads = profile.reads.plus(reads);
        }
        cx.node.env.clock().monotonic().saturating_sub(self.started)
    }
}

/// The context of operators: the statement, its transaction, its node.
pub struct Cx<'e> {
    /// The transaction.
    pub tx: TxHandle<'e>,
    /// The statement.
    pub state: &'e mut StatementState,
    /// The node.
    pub node: &'e Arc<Node>,
}

impl<'e> Cx<'e> {
    pub fn new(tx: TxHandle<'e>, state: &'e mut StatementState, node: &'e Arc<Node>) -> Cx<'e> {
        Cx { tx, state, node }
    }

    /// The context for evaluating expressions.
    pub fn eval(&self) -> EvalContext<'_> {
        EvalContext {
            params: &self.state.params,
            registers: &self.state.registers,
            session: &*self.state.session,
        }
    }

    /// The layout of a table's rows and index entries.
    pub fn layout(&self, table: &Arc<catalog::TableDescriptor>) -> Result<Arc<catalog::TableLayout>> {
        self.node.layouts.get(table, &self.state.session.catalog)
    }

    /// The session as the statement sees it.
    pub fn session(&self) -> &Arc<StatementSession> {
        &self.state.session
    }

    /// Hands the notifications that the statement has sent so far to its transaction.
    pub fn keep_notifications(&mut self) {
        if let Some(mut sent) = self.state.session.notifications.if_used() {
            self.tx.effects.notifications.append(&mut sent);
        }
    }

    /// The measurements of the node with this [`node_id`], under EXPLAIN ANALYZE.
    pub(crate) fn profile_of(&mut self, node: usize) -> Option<&mut Profile> {
        self.state.profile.as_mut().map(|profiles| profiles.entry(node).or_default())
    }

    /// Notes that a node has become a part of the program of a scan.
    pub(crate) fn note_in_scan(&mut self, plan: &Plan) {
        if let Some(profile) = self.profile_of(node_id(plan)) {
            profile.is_in_scan = true;
        }
    }

    /// The session's counters of tables and indexes.
    pub fn counters(&self) -> &SessionCounters {
        let dropped = self.state.dry_run.as_ref().and_then(|run| run.counters.as_ref());
        dropped.unwrap_or(&self.state.session.shared.counters)
    }

    /// The reads so far that EXPLAIN ANALYZE has not counted for a node.
    fn unprofiled_reads(&self) -> ReadCounts {
        let round_trips = self.state.session.shared.round_trips.count();
        let far_round_trips = self.state.session.shared.round_trips.far_count();
        let dead_entries = proto::ScanCounter::current_dead_entries();
        let cached_rows = proto::ScanCounter::current_cached_rows();
        let rows = self.tx.txn().rows_read();
        ReadCounts { rows, cached_rows, dead_entries, round_trips, far_round_trips, ..ReadCounts::default() }
            .since(self.state.profiled_reads)
    }

    /// Returns an error if the statement was cancelled, and yields to other tasks from time to time.
    pub async fn yield_point(&self) -> Result<()> {
        self.state.session.cancel.check()?;
        if let Some(run) = &self.state.dry_run {
            run.spend(STEP_WORK)?;
        }
        crate::stack::yield_point().await;
        Ok(())
    }
}

/// Evaluates expressions. If an expression has to wait (for values of a sequence, for example), this waits and calls
/// `f` again. `f` must continue where it stopped: expressions get the same non-deterministic values again as since the
/// last [`StatementSession::row_done`].
pub async fn eval_rows<T>(cx: &mut Cx<'_>, mut f: impl FnMut(&EvalContext<'_>) -> Result<T>) -> Result<T> {
    // Values from earlier evaluations are final.
    cx.state.session.row_done();
    loop {
        let error = match f(&cx.eval()) {
            Ok(value) => {
                cx.state.session.row_done();
                return Ok(value);
            }
            Err(error) => error,
        };
        let operation = cx.state.session.take_operation().ok_or(error)?;
        cx.wait(operation).await?;
    }
}

impl Cx<'_> {
    /// [`eval_row`] for work that needs the whole context.
    #[inline]
    pub async fn waiting<T>(&mut self, mut work: impl FnMut(&mut Self) -> Result<T>) -> Result<T> {
        self.begin_row();
        let operation = match work(self) {
            Err(error) => self.state.session.take_operation().ok_or(error)?,
            done => return done,
        };
        Box::pin(self.resume(operation, work)).await
    }

    /// Completes an evaluation that was stopped for an operation. `work` begins again after each wait, and gets the
    /// results of the calls that it has made before.
    pub async fn resume<T>(
        &mut self,
        mut operation: AsyncOperation,
        mut work: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<T> {
        loop {
            self.wait(operation).await?;
            operation = match work(self) {
                Ok(value) => {
                    self.state.session.row_done();
                    return Ok(value);
                }
                Err(error) => self.state.session.take_operation().ok_or(error)?,
            };
        }
    }

    /// Makes the values of earlier evaluations final, unless this one is a part of what a row waits for.
    #[inline]
    fn begin_row(&self) {
        if !self.state.is_row_waiting {
            self.state.session.row_done();
        }
    }

    /// The result of an evaluation that nothing depends on. `None` if it fails or would have to wait.
    pub(crate) fn guess<T>(&self, work: impl FnOnce(&Self) -> Result<T>) -> Option<T> {
        let result = work(self).ok();
        if result.is_none() && self.state.session.take_operation().is_some() {
            self.state.session.row_done();
        }
        result
    }

    /// Does what an evaluation was stopped for, and prepares the next evaluation of its row.
    async fn wait(&mut self, operation: AsyncOperation) -> Result<()> {
        let outer = std::mem::replace(&mut self.state.is_row_waiting, true);
        let result = self.perform(operation).await;
        self.state.is_row_waiting = outer;
        result
    }

    async fn perform(&mut self, operation: AsyncOperation) -> Result<()> {
        if self.state.dry_run.is_none()
            && !matches!(operation, AsyncOperation::Routine | AsyncOperation::Next(_))
        {
            // It may wait, or do what no rollback undoes (W4).
            self.tx.before_wait().await?;
        }
        if !matches!(
            operation,
            AsyncOperation::Routine | AsyncOperation::Sleep(_) | AsyncOperation::Measure(_)
        ) {
            // It takes a lock, or uses state that writers change, such as a sequence (S10).
            self.session().shared.table_locks.keep_locks();
        }
        match operation {
            _ if self.state.dry_run.is_some() => return Err(dry_run::stopped()),
            AsyncOperation::Routine => self.state.calls.runner.call_function(self).await?,
            AsyncOperation::CheckRoutine => self.state.calls.runner.check_routine(self).await?,
            AsyncOperation::LargeObject => {
                self.tx.open_objects.is_used = true;
                crate::large_objects::call(self).await?;
            }
            AsyncOperation::LockSequence(id) => {
                let shared = self.session().shared.clone();
                let mut locker = Locker { node: self.node, shared: &shared, tx: self.tx.tx() };
                Box::pin(locker.lock_sequence_to_use(id)).await?;
            }
            AsyncOperation::Message => super::messages::emit(self).await?,
            AsyncOperation::ExactlyOnce => super::exactly_once::call(self).await?,
            AsyncOperation::Measure(_) => {
                match self.session().perform(operation).await {
                    // pg_current_snapshot() needs a later snapshot. Under READ COMMITTED the statement can take one.
                    Err(error) if is_retryable(&error) => {
                        return Err(error.caused_by(self.tx.conflict_at(catalog::keys::gateway_roll())));
                    }
                    measured => measured?,
                };
            }
            operation => {
                self.session().perform(operation).await?;
                // Under READ COMMITTED the next statement sees what the last holder has committed.
                if matches!(operation, AsyncOperation::Advisory(call) if call.takes())
                    && self.tx.txn().rules().moves_snapshot()
                {
                    self.tx.catch_up_unless_kept().await?;
                }
            }
        }
        self.state.session.rewind();
        Ok(())
    }
}

/// [`eval_rows`] for one row, in places where expressions seldom wait: it costs nothing unless one does. `f` must be
/// repeatable.
#[inline]
pub(crate) async fn eval_row<T>(
    cx: &mut Cx<'_>,
    mut f: impl FnMut(&EvalContext<'_>) -> Result<T>,
) -> Result<T> {
    cx.begin_row();
    let operation = match f(&cx.eval()) {
        Err(error) => cx.state.session.take_operation().ok_or(error)?,
        done => return done,
    };
    Box::pin(cx.resume(operation, move |cx| f(&cx.eval()))).await
}

/// Wraps every operator: checks for cancellation at each batch, limits dry runs, and measures for EXPLAIN ANALYZE.
pub(crate) struct Monitor<'p> {
    plan: &'p Plan,
    inner: BoxOperator<'p>,
    begun: bool,
    /// `inner` keeps its rows for a recheck, or returns kept ones.
    is_kept: bool,
}

impl<'p> Monitor<'p> {
    pub fn new(plan: &'p Plan, inner: BoxOperator<'p>) -> Monitor<'p> {
        Monitor { plan, inner, begun: false, is_kept: false }
    }

    /// The next rows, under EXPLAIN ANALYZE.
    async fn measure(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        cx.yield_point().await?;
        let stopwatch = Stopwatch::start(cx);
        let out = crate::stack::with_room(self.inner.next(cx)).await;
        let took = stopwatch.stop(node_id(shown_node(self.plan)), cx);
        if let Some(profile) = cx.profile_of(node_id(self.plan)) {
            let rows = if let Ok(Some(batch)) = &out { batch.len() as u64 } else { 0 };
            profile.add_call(rows, took, !self.begun);
        }
        self.begun = true;
        out
    }
}

/// The identity of a plan node while the plan runs.
pub(crate) fn node_id(plan: &Plan) -> usize {
    std::ptr::from_ref(plan) as usize
}

/// The node at which EXPLAIN shows the reads of this one. It shows neither projections nor the operator of a subquery.
fn shown_node(plan: &Plan) -> &Plan {
    let mut plan = if let PlanKind::Apply { inner, .. } = &plan.kind { &**inner } else { plan };
    loop {
        plan = match &plan.kind {
            PlanKind::Apply { kind: ApplyKind::Lateral { .. }, .. } => return plan,
            PlanKind::Project { input, .. }
            | PlanKind::Apply { input, .. }
            | PlanKind::With { input, .. } => &**input,
            _ => return plan,
        };
    }
}

impl Operator for Monitor<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        if let Some(run) = &mut cx.state.dry_run {
            if let Some(feed) = run.feed.as_mut().filter(|feed| feed.replaces(self.plan)) {
                return Box::pin(std::future::ready(feed.next()));
            }
            return Box::pin(async move {
                if dry_run::has_effects(self.plan) {
                    return Err(dry_run::stopped());
                }
                let out = match cx.state.profile {
                    Some(_) => Box::pin(self.measure(cx)).await?,
                    None => {
                        cx.yield_point().await?;
                        crate::stack::with_room(self.inner.next(cx)).await?
                    }
                };
                if let (Some(run), Some(batch)) = (&cx.state.dry_run, &out) {
                    run.spend(batch.len() as u64)?;
                }
                Ok(out)
            });
        }
        if cx.state.reruns.keeps(self.plan) && !std::mem::replace(&mut self.is_kept, true) {
            super::recheck::keep_or_replay(self.plan, &mut self.inner, cx);
        }
        if cx.state.profile.is_none() {
            return match cx.state.session.cancel.check() {
                Ok(()) => crate::stack::with_room(self.inner.next(cx)),
                Err(error) => Box::pin(std::future::ready(Err(error))),
            };
        }
        Box::pin(self.measure(cx))
    }

    fn add_key_filter(&mut self, filter: ColumnFilter) {
        self.inner.add_key_filter(filter);
    }

    fn pipeline<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Offer<'a> {
        if cx.state.reruns.keeps(self.plan) {
            return Box::pin(std::future::ready(Ok(None)));
        }
        if cx.state.profile.is_none() {
            return self.inner.pipeline(cx);
        }
        Box::pin(async move {
            let stopwatch = Stopwatch::start(cx);
            let mut pipeline = self.inner.pipeline(cx).await?;
            let took = stopwatch.stop(node_id(shown_node(self.plan)), cx);
            if let Some(profile) = cx.profile_of(node_id(self.plan)) {
                profile.total += took;
                if profile.loops == 0 {
                    profile.first += took;
                }
            }
            if let Some(pipeline) = &mut pipeline {
                pipeline.measure(self.plan);
            }
            Ok(pipeline)
        })
    }
}
