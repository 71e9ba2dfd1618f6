//! [`Frame`]: one call of a routine, and the statements that it runs.
//!
//! Each statement of a volatile routine sees all earlier writes of the transaction, including those that the calling
//! statement has made so far. All statements of other routines see what the calling statement sees, and cannot write.
//! The calling statement never sees the writes of a routine.

mod execute;
mod rounds;
mod values;

use std::any::Any;
use std::sync::Arc;

use base::TxnId;
use base::memory::Account;
use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Batch, Datum, Error, Result, Type};
use exec_operators::{StatementState, TxHandle, batch_bytes};
use exec_state::basics::api::{Completion, Field, Severity};
use exec_state::basics::error::{is_retryable, out_of_memory};
use exec_state::basics::planted::{self, Bug};
use exec_state::session::Invocation;
use exec_state::session::variable_memory::VariableMemory;
use exec_state::transaction::kv::{CheckScope, SuspendedScope};
use exec_state::transaction::{AsyncOperation, StatementSession};
use sql::plan::PlanKind;
use sql::statement::FetchDirection;
use sql::{Parsed, Statement, StatementKind, Variables};
use sql_eval::{EvalContext, Expr};
use txn::StatementMark;

use super::Session;
use super::nested::Nesting;
use super::output::Output;
use super::portal::{Bound, BoundVersions, Hold, Portal, Prepared, Progress};
use super::replay::{NullSink, Recorder};
use super::routine_settings::SavedSettings;
use super::run::Run;

/// How deep routines can call each other.
const DEPTH_MAX: u32 = 1000;
/// Most open cursors. No memory account knows them, and a loop could open them without end.
const CURSORS_MAX: usize = 10_000;
/// The name of the savepoints of subtransactions. No statement can name it.
const UNNAMED: &str = "";
const INVALID_TRANSACTION_TERMINATION: &str = "2D000";

/// One call of a routine.
pub(crate) struct Frame<'a> {
    session: &'a mut Session,
    /// What the calling statement sees. `None` after the transaction has ended.
    caller: Option<StatementMark>,
    volatile: bool,
    outer: Nesting,
    saved: Option<SavedSettings>,
    /// The number of savepoints at the call.
    savepoints: usize,
    /// For expressions, as long as these versions stand.
    state: Option<(BoundVersions, StatementState)>,
}

/// A statement of a routine, bound and planned.
#[derive(Clone)]
pub(crate) struct PlannedStatement {
    prepared: Arc<Prepared>,
    bound: Arc<Bound>,
    kind: StatementKind,
    /// Changes of the catalog that are not committed belong to this transaction.
    txn: TxnId,
    is_pinned: bool,
}

/// The result of a statement.
pub(crate) struct Outcome {
    /// `None` if it returns no rows.
    pub columns: Option<Arc<Vec<Field>>>,
    pub rows: Vec<Vec<Datum>>,
    /// The number of rows that it has returned or changed.
    pub count: u64,
}

/// A subtransaction: the position of its savepoint.
pub(crate) struct Subtransaction(usize);

impl PlannedStatement {
    pub fn kind(&self) -> StatementKind {
        self.kind
    }

    /// A pinned statement is bound again after each change of the catalog. That is for one whose variables have row
    /// types which neither its plan nor its routine has looked up.
    pub fn pinned_if(self, is_pinned: bool) -> PlannedStatement {
        PlannedStatement { is_pinned: is_pinned && !planted::on(Bug::PlanIgnoresVariables), ..self }
    }

    pub fn is_pinned(&self) -> bool {
        self.is_pinned
    }

    /// Whether it is a SELECT that locks or changes rows.
    pub fn is_locking_select(&self) -> bool {
        self.kind == StatementKind::Select && self.bound.query.as_ref().is_some_and(|query| query.writes)
    }

    /// Its columns, unless it returns no rows.
    pub fn columns(&self) -> Option<&[Field]> {
        self.bound.fields.as_ref().map(|fields| fields.as_slice())
    }

    /// The statement, unless it is a query.
    pub fn utility(&self) -> Option<&Statement> {
        self.bound.statement.as_ref()
    }

    pub fn param_count(&self) -> usize {
        self.bound.params.len()
    }

    /// The procedure, if it is a CALL.
    pub fn called(&self) -> Option<Arc<catalog::RoutineDescriptor>> {
        match &self.bound.statement {
            Some(Statement::Call(call)) => Some(call.routine.clone()),
            _ => None,
        }
    }

    /// The expression of a SELECT that consists of nothing else.
    pub fn expression(&self) -> Option<&Expr> {
        let query = self.bound.query.as_ref()?;
        if self.bound.denied.is_some() || !query.ctes.is_empty() || query.registers > 0 || query.is_outline()
        {
            return None;
        }
        // Only a statement is checked for these.
        if self.bound.past.as_ref().is_some_and(|past| !past.is_empty()) {
            return None;
        }
        let exprs = match &query.root.kind {
            PlanKind::Values(rows) if rows.len() == 1 => rows.first()?,
            PlanKind::Project { input, exprs } => match &input.kind {
                PlanKind::Values(rows) if rows.len() == 1 && rows.iter().all(Vec::is_empty) => exprs,
                _ => return None,
            },
            _ => return None,
        };
        exprs.first().filter(|_| exprs.len() == 1)
    }

    /// Whether it is a query that may read tables at its snapshot.
    fn may_read(&self, catalog: &Snapshot) -> bool {
        let Some(query) = &self.bound.query else { return false };
        query.depends_on.iter().any(|(id, _)| shares_snapshot(*id, catalog))
            || query.nodes().iter().any(|plan| match &plan.kind {
                PlanKind::ByRow { plans, .. } => !plans.is_empty(),
                _ => plan.reads_table(),
            })
    }
}

/// Returns 0A000 for a statement that needs a transaction of its own.
pub(super) fn check_kind(parsed: &Parsed) -> Result<()> {
    if parsed.kind().is_transaction_control() {
        return Err(Error::unsupported(format!("{} in a function", parsed.kind().command_tag())));
    }
    if parsed.has_system_time() || parsed.has_past_source() {
        return Err(Error::unsupported("AS OF SYSTEM TIME in a function"));
    }
    Ok(())
}

/// Whether this is a routine that reads at the snapshot of its caller.
fn shares_snapshot(id: DescriptorId, catalog: &Snapshot) -> bool {
    catalog.routine_by_id(id).is_some_and(|routine| routine.volatility != Volatility::Volatile)
}

impl<'a> Frame<'a> {
    /// Begins a call: takes the routine's role and settings. Dropping the frame ends the call.
    pub fn enter(session: &'a mut Session, call: &Invocation<'_>) -> Result<Frame<'a>> {
        let routine = &call.routine;
        if session.nesting.depth >= DEPTH_MAX {
            return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
                .hint(format!("Functions and procedures can call each other to a depth of {DEPTH_MAX}.")));
        }
        let (tx, _) = session.parts()?;
        if routine.id.0 != 0 {
            tx.add_table_reads(&[(routine.id, 0)]);
        }
        let saved = session.take_settings_of(routine)?;
        let (tx, _) = session.parts()?;
        let (caller, savepoints) = (Some(tx.mark_statement()), tx.savepoints.len());
        let nesting = Nesting {
            depth: session.nesting.depth + 1,
            routine: session.nesting.routine.filter(|_| routine.id.0 == 0).or(Some(routine.id)),
            standard_body: routine.has_standard_body.then(|| routine.clone()),
            tables: call.trigger.map(|trigger| trigger.tables.clone()).unwrap_or_default(),
            may_commit: session.nesting.may_commit && saved.is_none(),
            shares_snapshot: routine.volatility != Volatility::Volatile,
            semantics: call.semantics,
        };
        let outer = std::mem::replace(&mut session.nesting, nesting);
        let volatile = routine.volatility == Volatility::Volatile;
        Ok(Frame { session, caller, volatile, outer, saved, savepoints, state: None })
    }

    /// The session as expressions see it now.
    pub fn session(&mut self) -> Arc<StatementSession> {
        match &self.state {
            Some((versions, state)) if *versions == self.session.versions() => state.session.clone(),
            _ => self.session.statement_session(),
        }
    }

    /// Loads the catalog again if the snapshot has moved. Every method that can move the snapshot ends with this, so
    /// that [`Frame::is_current`] need not wait.
    pub async fn follow_catalog(&mut self) -> Result<()> {
        self.session.parts()?.0.follow_catalog().await
    }

    async fn followed<T>(&mut self, result: Result<T>) -> Result<T> {
        if result.as_ref().err().is_none_or(|error| self.may_catch(error)) {
            self.follow_catalog().await?;
        }
        result
    }

    /// Binds and plans a statement.
    pub async fn prepare(
        &mut self,
        parsed: &Parsed,
        params: &[Option<Type>],
        variables: Option<&(dyn Variables + Sync)>,
    ) -> Result<PlannedStatement> {
        check_kind(parsed)?;
        if self.volatile {
            self.session.next_snapshot().await?;
        }
        self.follow_catalog().await?;
        // DDL is prepared anew each time that it runs.
        if self.volatile
            && let Some(tag) = parsed.event_tag()
        {
            self.session.announce_start(tag).await?;
        }
        let bound = loop {
            let versions = self.session.versions();
            let bound = self.session.bind_with(parsed, params, versions, variables).await?;
            let is_outdated = self.session.lock_weakly(&bound).await?
                || self.volatile && exec_operators::dml::boxed(self.session.lock_for(&bound)).await?;
            if !is_outdated {
                break Arc::new(bound);
            }
        };
        self.planned(parsed, bound)
    }

    /// Binds a statement that will not run. That takes no lock, and fires no event trigger.
    pub async fn bind_only(
        &mut self,
        parsed: &Parsed,
        params: &[Option<Type>],
        variables: Option<&(dyn Variables + Sync)>,
    ) -> Result<PlannedStatement> {
        check_kind(parsed)?;
        let versions = self.session.versions();
        let bound = self.session.bind_with(parsed, params, versions, variables).await?;
        self.planned(parsed, Arc::new(bound))
    }

    fn planned(&mut self, parsed: &Parsed, bound: Arc<Bound>) -> Result<PlannedStatement> {
        let prepared = Arc::new(Prepared::new(Some(parsed.clone()), Vec::new(), parsed.text().to_owned()));
        prepared.keep(&bound);
        Ok(PlannedStatement {
            prepared,
            bound,
            kind: parsed.kind(),
            txn: self.session.parts()?.0.txn().id(),
            is_pinned: false,
        })
    }

    /// Whether a statement would be bound to the same plan now.
    pub fn is_current(&mut self, planned: &PlannedStatement) -> bool {
        let versions = self.session.versions();
        let known = planned.bound.versions();
        (known == versions
            || (!planned.is_pinned || known == BoundVersions { settings: known.settings, ..versions })
                && self.session.still_holds(&planned.bound, versions))
            && !matches!(planned.kind, StatementKind::Fetch | StatementKind::Execute | StatementKind::Ddl(_))
            && (versions.local == 0
                || self.session.tx.as_ref().is_some_and(|tx| tx.txn().id() == planned.txn))
    }

    /// Whether it was called so that it can end the transaction.
    pub fn may_commit(&self) -> bool {
        self.session.nesting.may_commit
    }

    /// It changes with each setting.
    pub fn settings_generation(&self) -> u64 {
        self.session.shared.settings_generation()
    }

    /// Runs a statement. A query stops after `max_rows`; a statement that writes always runs to its end.
    pub async fn run(
        &mut self,
        planned: &PlannedStatement,
        params: Arc<[Datum]>,
        max_rows: u64,
    ) -> Result<Outcome> {
        let target = match planned.kind {
            StatementKind::Execute => Some(Box::pin(self.target_of_execute(planned, &params)).await?),
            _ => None,
        };
        let (planned, params) =
            target.as_ref().map_or((planned, params), |(own, values)| (own, values.clone()));
        let result = self.run_to(planned, params, max_rows).await;
        self.session.audit_in_routine(&planned.prepared, result.as_ref().err());
        self.followed(result).await
    }

    async fn run_to(
        &mut self,
        planned: &PlannedStatement,
        params: Arc<[Datum]>,
        max_rows: u64,
    ) -> Result<Outcome> {
        let mut portal = Portal::new(planned.prepared.clone(), params, Vec::new());
        let mut outcome = Outcome { columns: planned.bound.fields.clone(), rows: Vec::new(), count: 0 };
        if let Some(Completion::Done(tag)) = self.open(planned, &mut portal).await? {
            outcome.count = tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0);
        }
        let Progress::Open(rows) = &mut portal.progress else { return Ok(outcome) };
        let session = &mut *self.session;
        let mut memory = session.memory.reservation();
        // The rows of a statement that has ended are all counted.
        let wanted = if rows.is_running() { max_rows } else { u64::MAX };
        while outcome.count < wanted {
            let tx = TxHandle::of(&mut session.tx, &mut session.portals);
            let Some(batch) = rows.next(wanted - outcome.count, tx, &session.node).await? else { break };
            memory.grow(batch_bytes(&batch)).map_err(out_of_memory)?;
            let room = usize::try_from(max_rows.saturating_sub(outcome.count)).unwrap_or(usize::MAX);
            outcome.count += batch.len() as u64;
            outcome.rows.extend(batch.into_rows().take(room));
        }
        if let Some(tx) = TxHandle::of(&mut session.tx, &mut session.portals) {
            rows.stop(tx, &session.node).await?;
        }
        Ok(outcome)
    }

    /// Starts a statement. Returns its completion, unless its rows wait in the portal.
    async fn open(&mut self, planned: &PlannedStatement, portal: &mut Portal) -> Result<Option<Completion>> {
        self.check_allowed(planned)?;
        self.yield_point().await?;
        if let Some(tx) = self.session.tx.as_mut().filter(|tx| tx.txn().has_old_locks_ahead()) {
            tx.end_locks_ahead().await;
        }
        // Other statements than queries have savepoints and transactions of their own.
        let suspended = if planned.bound.query.is_none() { self.suspend_checks().await? } else { None };
        if planned.bound.query.is_none() {
            self.session.parts()?.0.end_shared_snapshot();
        }
        if self.checks_before_snapshot(|catalog| planned.may_read(catalog)) {
            self.session.parts()?.0.settle_checks().await?;
        }
        self.begin_statement()?;
        if self.volatile && !self.session.parts()?.0.txn().rules().moves_snapshot() {
            Box::pin(self.follow_snapshot(planned)).await?;
        }
        let may_commit = self.session.nesting.may_commit;
        self.session.nesting.may_commit = may_commit && !self.is_in_subtransaction();
        let mut null = NullSink;
        let mut recorder = Recorder::stopped(&mut null, self.session.node.digest_key);
        let mut output = Output::new(&mut recorder, false, &self.session.memory);
        let run = Run { commit: false, describe: false, max_rows: 0 };
        let opened = match self.session.bind_partitions(&planned.bound, portal.values()) {
            Ok(chosen) => {
                let bound = chosen.unwrap_or_else(|| planned.bound.clone());
                self.session.open_bound(portal, planned.kind, bound, run, &mut output).await
            }
            Err(error) => Err(error),
        };
        self.session.nesting.may_commit = may_commit;
        self.resume_checks(suspended);
        if may_commit {
            // A procedure may have ended the transaction.
            self.state = None;
        }
        opened
    }

    /// Under READ COMMITTED a statement takes its snapshot after it was bound. Loads the catalog of that time, and
    /// returns 40001 if the binding is wrong in it.
    async fn follow_snapshot(&mut self, planned: &PlannedStatement) -> Result<()> {
        let (tx, _) = self.session.parts()?;
        let before = tx.catalog.clone();
        tx.follow_catalog().await?;
        let Some(query) = planned.bound.query.as_ref().filter(|_| before.version != tx.catalog.version)
        else {
            return Ok(());
        };
        let changed: Vec<_> = before.changes_to(&tx.catalog).iter().map(|change| change.id).collect();
        match query.depends_on.iter().find(|(id, _)| changed.contains(id)) {
            Some((id, _)) => Err(tx.conflict_at(catalog::keys::descriptor(*id)).into()),
            None => Ok(()),
        }
    }

    /// Returns 0A000 or 42501 if the routine may not run a statement.
    pub fn check_allowed(&self, planned: &PlannedStatement) -> Result<()> {
        if let Some(statement) = &planned.bound.statement {
            self.session.shared.check_restriction(statement)?;
        }
        let refused = |message: String| Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        let tag = planned.kind.command_tag().trim_end_matches(" 0");
        match &planned.bound.statement {
            Some(Statement::Copy(copy)) if copy.file.is_some() => {
                return refused("COPY from a file in a function is not supported".to_owned());
            }
            Some(Statement::Copy(_)) => {
                return refused("cannot COPY to/from client in a function".to_owned());
            }
            Some(Statement::Discard(_) | Statement::SetTransaction { .. }) => {
                return refused(format!("{tag} in a function is not supported"));
            }
            _ => {}
        }
        let reads = planned.bound.query.as_ref().is_some_and(|query| !query.writes);
        if self.volatile || reads || matches!(planned.kind, StatementKind::Fetch | StatementKind::Move) {
            return Ok(());
        }
        let what = if planned.kind == StatementKind::Select { "SELECT FOR UPDATE" } else { tag };
        refused(format!("{what} is not allowed in a non-volatile function"))
    }

    /// Whether postponed checks must be made before the next statement begins. Under READ COMMITTED their locks may serve
    /// as a mutex, so a later statement that reads must see what the last holder has committed (W4).
    fn checks_before_snapshot(&self, may_read: impl FnOnce(&Snapshot) -> bool) -> bool {
        let Some(tx) = self.session.tx.as_ref().filter(|_| self.volatile) else { return false };
        tx.checks_before_reading() && may_read(&tx.catalog)
    }

    fn begin_statement(&mut self) -> Result<()> {
        let (tx, _) = self.session.parts()?;
        match self.caller.filter(|_| !self.volatile) {
            Some(mark) => tx.resume_statement(mark),
            None => tx.begin_routine_statement()?,
        }
        Ok(())
    }

    /// Evaluates an expression without columns.
    pub async fn eval(&mut self, expr: &Expr, params: &[Datum]) -> Result<Datum> {
        let versions = self.session.versions();
        let mut state = match self.state.take() {
            Some((known, state)) if known == versions => state,
            _ => self.session.statement_state(Arc::from([]))?,
        };
        let session = state.session.clone();
        session.row_done();
        // The state outlasts the statement, and a loop may wait until a lock is gone.
        session.forget_measurements();
        let mut result = expr.eval(&[], &EvalContext { params, registers: &[], session: &*session });
        if result.is_err()
            && let Some(operation) = session.take_operation()
        {
            result = Box::pin(self.eval_waiting(operation, expr, params, &mut state)).await;
        }
        if let Some(tx) = &mut self.session.tx {
            tx.effects.notifications.append(&mut session.notifications.lock());
        }
        self.state = Some((versions, state));
        result
    }

    async fn eval_waiting(
        &mut self,
        operation: AsyncOperation,
        expr: &Expr,
        params: &[Datum],
        state: &mut StatementState,
    ) -> Result<Datum> {
        let may_read = |catalog: &Snapshot| {
            expr.any(&|part| {
                sql_eval::routine::called(part).is_some_and(|id| shares_snapshot(DescriptorId(id), catalog))
            })
        };
        if self.checks_before_snapshot(may_read) {
            self.session.parts()?.0.settle_checks().await?;
        }
        self.begin_statement()?;
        let mut cx = self.session.cx(state)?;
        let result = cx.resume(operation, |cx| expr.eval(&[], &EvalContext { params, ..cx.eval() })).await;
        self.followed(result).await
    }

    /// Opens a cursor over the rows of a statement. It stays open after the routine has returned.
    pub async fn open_cursor(
        &mut self,
        name: &str,
        planned: &PlannedStatement,
        params: Arc<[Datum]>,
        scroll: Option<bool>,
    ) -> Result<()> {
        if planned.columns().is_none() {
            let tag = planned.kind.command_tag().trim_end_matches(" 0");
            return Err(Error::new("42P11", format!("cannot open {tag} query as cursor")));
        }
        self.session.check_name_is_free(name)?;
        if self.session.portals.len() >= CURSORS_MAX {
            let message = format!("a routine cannot open more than {CURSORS_MAX} cursors at a time");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let target = match planned.kind {
            StatementKind::Execute => Some(Box::pin(self.target_of_execute(planned, &params)).await?),
            _ => None,
        };
        let (planned, params) =
            target.as_ref().map_or((planned, params), |(own, values)| (own, values.clone()));
        // The cursor keeps the values when their variables change.
        let mut params_memory = VariableMemory::new(self.session.shared.clone());
        for (at, value) in params.iter().enumerate() {
            params_memory.assign(at, value, &self.session.memory)?;
        }
        let mut portal = Portal::new(planned.prepared.clone(), params, Vec::new());
        portal.params_memory = Some(Arc::new(params_memory));
        portal.memory = Some(Arc::new(self.session.reserve_portal(&portal)?));
        let opened = self.open(planned, &mut portal).await;
        self.session.audit_in_routine(&planned.prepared, opened.as_ref().err());
        let locks = planned.bound.query.as_ref().is_some_and(|query| query.writes);
        if let (Ok(_), Progress::Open(rows)) = (&opened, &mut portal.progress) {
            portal.scroll = scroll != Some(false) && !locks && rows.is_running();
            if portal.scroll {
                rows.keep();
            }
            portal.suspend(self.session.tx.as_mut());
            portal.watch_own_moves(self.session.tx.as_mut());
            portal.savepoints = self.session.parts()?.0.savepoints.len();
            (portal.name, portal.declared, portal.logged) = (Some(name.to_owned()), true, true);
            portal.created = self.session.node.now();
            self.session.portals.insert(name.to_owned(), portal);
        }
        self.followed(opened.map(drop)).await
    }

    /// A name that no cursor has, and that the transaction has not generated before.
    pub fn new_cursor_name(&mut self) -> Result<String> {
        loop {
            let (tx, _) = self.session.parts()?;
            tx.unnamed_cursors += 1;
            let name = format!("<unnamed portal {}>", tx.unnamed_cursors);
            if !self.has_cursor(&name) {
                return Ok(name);
            }
        }
    }

    pub fn has_cursor(&self, name: &str) -> bool {
        self.session.portals.contains_key(name)
    }

    /// Keeps a cursor open when the transaction ends: for the query of a loop that commits.
    pub fn hold_cursor(&mut self, name: &str) {
        if let Some(portal) = self.session.portals.get_mut(name).filter(|portal| !portal.is_held()) {
            portal.hold = Hold::AtCommit;
        }
    }

    pub fn close_cursor(&mut self, name: &str) -> Result<()> {
        self.session.close_cursor(Some(name))
    }

    /// FETCH and MOVE.
    pub async fn fetch(&mut self, name: &str, direction: FetchDirection, only_move: bool) -> Result<Outcome> {
        self.yield_point().await?;
        let fetched = self.session.fetch_rows(name, direction, only_move).await;
        let (columns, batches, count) = self.followed(fetched).await?;
        Ok(Outcome { columns, rows: batches.into_iter().flat_map(Batch::into_rows).collect(), count })
    }

    /// See [`exec_state::transaction::Tx::begin_checks`].
    pub fn begin_checks(&mut self) -> Option<CheckScope> {
        let shared = &self.session.shared;
        self.session.tx.as_mut()?.begin_checks(|| shared.routines.call_stack.depth())
    }

    /// See [`exec_state::transaction::Tx::end_checks`].
    pub async fn end_checks(&mut self, scope: CheckScope, failure: Option<Error>) -> Result<()> {
        let Some(tx) = &mut self.session.tx else { return Ok(()) };
        tx.end_checks(scope, failure).await
    }

    /// See [`exec_state::transaction::Tx::suspend_checks`].
    pub async fn suspend_checks(&mut self) -> Result<Option<SuspendedScope>> {
        let Some(tx) = &mut self.session.tx else { return Ok(None) };
        tx.suspend_checks().await.map(Some)
    }

    pub fn resume_checks(&mut self, suspended: Option<SuspendedScope>) {
        if let (Some(tx), Some(suspended)) = (&mut self.session.tx, suspended) {
            tx.resume_checks(suspended);
        }
    }

    /// Begins a subtransaction. Call [`Frame::suspend_checks`] first.
    pub fn savepoint(&mut self) -> Result<Subtransaction> {
        let tx = self.session.tx.as_mut().ok_or_else(no_transaction)?;
        let at = tx.savepoints.len();
        tx.set_savepoint(UNNAMED, &self.session.shared);
        Ok(Subtransaction(at))
    }

    /// Ends a subtransaction and discards its changes.
    pub fn rollback_to(&mut self, subtransaction: Subtransaction) -> Result<()> {
        let tx = self.session.tx.as_mut().ok_or_else(no_transaction)?;
        tx.savepoints.truncate(subtransaction.0 + 1);
        let at = tx.rollback_to(UNNAMED, &self.session.shared)?;
        self.session.end_savepoint(at, true);
        self.release(subtransaction)
    }

    /// Ends a subtransaction and keeps its changes.
    pub fn release(&mut self, subtransaction: Subtransaction) -> Result<()> {
        let tx = self.session.tx.as_mut().ok_or_else(no_transaction)?;
        while tx.savepoints.len() > subtransaction.0 {
            tx.release(UNNAMED, &self.session.shared)?;
        }
        self.session.end_savepoint(subtransaction.0, false);
        Ok(())
    }

    fn is_in_subtransaction(&self) -> bool {
        self.session.tx.as_ref().is_some_and(|tx| tx.savepoints.len() > self.savepoints)
    }

    /// Whether the transaction can continue after this error. After a conflict it must be retried as a whole.
    pub fn may_catch(&self, error: &Error) -> bool {
        self.session.tx.is_some()
            && !is_retryable(error)
            && !sql::Lookups::is_refusal(error)
            && (error.code() != sqlstate::STATEMENT_COMPLETION_UNKNOWN || error.fields().is_raised)
            && self.session.shared.cancel.check().is_ok()
    }

    /// COMMIT or ROLLBACK in a procedure or DO block. The next transaction begins at once.
    pub async fn end_transaction(&mut self, commit: bool, chain: bool) -> Result<()> {
        if !self.session.nesting.may_commit {
            return Err(Error::new(INVALID_TRANSACTION_TERMINATION, "invalid transaction termination"));
        }
        if self.is_in_subtransaction() {
            let what = if commit { "commit" } else { "roll back" };
            let message = format!("cannot {what} while a subtransaction is active");
            return Err(Error::new(INVALID_TRANSACTION_TERMINATION, message));
        }
        let suspended = self.suspend_checks().await?;
        (self.caller, self.state) = (None, None);
        let session = &mut *self.session;
        let level = session.shared.isolation();
        let (read_only, cursors) =
            (session.shared.is_read_only(), session.portals.values().any(|p| p.hold == Hold::AtCommit));
        if commit {
            session.note_usage();
            if let Err(error) = Box::pin(session.commit()).await {
                session.escalate(&error);
                return Err(error.without_cause());
            }
        } else {
            if cursors {
                session.hold_cursors().await?;
                session.end_portals(true);
            }
            session.rollback();
        }
        session.enter_block();
        if chain {
            session.shared.set_isolation(level);
        }
        if chain && read_only {
            session.shared.set_read_only(true);
        }
        // A retry of the client's statement would repeat what is committed.
        session.log.bar("a procedure that has ended a transaction");
        session.recorded.forget_published();
        session.ensure_tx().await?;
        session.keep_snapshot(StatementKind::Select).await?;
        self.resume_checks(suspended);
        Ok(())
    }

    pub fn notice(&self, severity: Severity, notice: Error) {
        self.session.shared.notice(severity, notice);
    }

    /// Whether it is time for [`Frame::spill_notices`].
    pub fn has_many_notices(&self) -> bool {
        self.session.shared.notices.lock().should_spill()
    }

    /// Moves the notices that wait for the end of the client's statement to a temporary file.
    pub async fn spill_notices(&mut self) -> Result<()> {
        let shared = self.session.shared.clone();
        let node = self.session.node.clone();
        let memory = self.session.memory.clone();
        shared.spill_notices(&node.temp_files, &memory).await
    }

    /// Returns an error if the statement was cancelled, and yields to other tasks from time to time.
    pub fn yield_point(&self) -> impl Future<Output = Result<()>> + Send + use<> {
        // Does not borrow the session, which is not `Sync`.
        let checked = self.session.shared.cancel.check();
        async move {
            checked?;
            exec_operators::yield_point().await;
            Ok(())
        }
    }

    /// The session's memory.
    pub fn memory(&self) -> &Account {
        &self.session.memory
    }

    /// What a language keeps of a routine between calls. `make` runs again for another version of the routine, other
    /// types, or another trigger.
    pub fn cached<T: Any + Send + Sync>(
        &mut self,
        call: &Invocation<'_>,
        make: impl FnOnce() -> Result<T>,
    ) -> Result<Arc<T>> {
        self.session.shared.routines.compiled.get(call, make)
    }
}

impl Drop for Frame<'_> {
    fn drop(&mut self) {
        self.session.nesting = std::mem::take(&mut self.outer);
        if let Some(saved) = self.saved.take() {
            saved.restore(&self.session.shared);
        }
        // After a procedure has committed, the mark is of another transaction. Its caller has ended then too.
        if let (Some(mark), Some(tx)) = (self.caller, &mut self.session.tx)
            && !self.session.nesting.may_commit
        {
            tx.return_to_statement(mark);
        }
    }
}

fn no_transaction() -> Error {
    Error::internal("a routine runs without a transaction")
}
