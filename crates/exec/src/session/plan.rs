//! Planning: binds prepared statements, and keeps the result as long as it is valid.
//!
//! ```text
//!   bind_prepared      at the time of AS OF SYSTEM TIME, if there is one
//!     └ bind_here      in the current transaction, unless its last plan or that of the cache still holds
//!         └ bind_with  with the parameter types that the client knows
//! ```

use std::sync::Arc;

use base::trace::{self, Kind};
use base::version::Version;
use catalog::access::Rights;
use catalog::{PlanReads, SessionCatalog};
use datum::{Datum, Error, Result, Type};
use exec_state::basics::api::Field;
use exec_state::basics::conflict::newer_storage;
use exec_state::basics::error::is_retryable;
use exec_state::services::job_rows;
use exec_state::session::settings;
use exec_state::transaction::table_locks::WeakLocks;
use exec_state::transaction::{StatementSession, Tx};
use sql::plan::Plan;
use sql::{Statement, StatementKind};

use super::plan_inputs::PlanInputs;
use super::portal::{Bound, BoundVersions, Portal, Prepared, plan_of};
use super::{Block, Session, privileges};

/// What the binder has made of a statement.
struct Binding {
    statement: Statement,
    uses: sql::Uses,
    /// Those with which it runs.
    rights: Arc<Rights>,
    /// See [`Bound::bytes`].
    bytes: u64,
}

impl Session {
    /// Like [`Session::bind_prepared`], when no statement runs: for Parse, Describe and Bind.
    pub(super) async fn describe_prepared(&mut self, prepared: &Prepared) -> Result<Arc<Bound>> {
        if prepared.reads_as_of() || prepared.has_past_source() {
            // The recorded start time belongs to the last statement.
            self.record_anew();
        }
        loop {
            let renewed = if self.block == Block::Explicit { self.next_snapshot().await } else { Ok(()) };
            let bound = match renewed {
                Ok(()) => self.bind_prepared(prepared).await,
                Err(error) => Err(error),
            };
            match bound {
                Err(error) if is_retryable(&error) && self.block == Block::Explicit => {
                    Box::pin(self.replay_between_statements(error)).await?;
                }
                bound => return bound,
            }
        }
    }

    /// Binds a prepared statement under the current settings, with the catalog of the time that it will read, as far as
    /// that is known.
    pub(super) async fn bind_prepared(&mut self, prepared: &Prepared) -> Result<Arc<Bound>> {
        if prepared.has_past_source() {
            return self.bind_with_past_source(prepared, None).await;
        }
        let has_snapshot =
            self.suspended.is_some() || !(prepared.reads_as_of() || self.may_lack_quorum(prepared));
        match has_snapshot {
            true => self.bind_here(prepared).await,
            false => Box::pin(self.bind_as_of(prepared)).await,
        }
    }

    async fn bind_as_of(&mut self, prepared: &Prepared) -> Result<Arc<Bound>> {
        let bound = match self.enter_as_of_to_bind(prepared).await {
            Ok(()) => self.bind_here(prepared).await,
            Err(error) => Err(error),
        };
        self.leave_as_of(None);
        bound
    }

    /// Binds a prepared statement under the settings and the catalog of the current transaction, and takes its weak
    /// table locks.
    pub(super) async fn bind_here(&mut self, prepared: &Prepared) -> Result<Arc<Bound>> {
        let Some(parsed) = &prepared.parsed else {
            return Err(Error::internal("an empty statement cannot be bound"));
        };
        if prepared.simple && parsed.kind() != StatementKind::Session("PREPARE") {
            parsed.refuse_params()?;
        }
        if parsed.kind().needs_snapshot() && self.block != Block::Failed {
            self.enter_block();
            self.ensure_tx_for(parsed.kind()).await?;
        }
        let versions = self.versions();
        // The columns of FETCH depend on its cursor, and DDL must note its lookups.
        if versions.local == 0 && !matches!(parsed.kind(), StatementKind::Fetch | StatementKind::Ddl(_)) {
            let own = prepared.last_bound();
            let is_own = own.is_some();
            if let Some(bound) = own.or_else(|| prepared.cached.as_ref()?.plan())
                && self.still_holds(&bound, versions)
                && !self.lock_weakly(&bound).await?
                && (is_own || self.adopt_cached_plan(prepared, &bound))
            {
                return Ok(bound);
            }
        }
        // A statement that a trigger function prepares outlasts the transition tables, so it cannot see them.
        let hidden = (!self.is_binding_past_source()).then(|| std::mem::take(&mut self.nesting.tables));
        let bound = Box::pin(self.bind_anew(prepared, parsed)).await;
        if let Some(tables) = hidden {
            self.nesting.tables = tables;
        }
        bound
    }

    /// Binds a prepared statement, takes its weak table locks, and keeps the result.
    async fn bind_anew(&mut self, prepared: &Prepared, parsed: &sql::Parsed) -> Result<Arc<Bound>> {
        let reparsed = prepared.cached.as_ref().map_or(Ok(None), |ticket| ticket.own_tree(parsed))?;
        let parsed = reparsed.as_ref().unwrap_or(parsed);
        let mut bound = self.bind_once(prepared, parsed).await?;
        // The client is told the columns only after the wait, which may be for DDL.
        while self.lock_weakly(&bound).await? {
            bound = self.bind_once(prepared, parsed).await?;
        }
        prepared.check_fields(&bound)?;
        let bound = self.cache_plan(prepared, parsed, Arc::new(bound)).await?;
        prepared.keep(&bound);
        Ok(bound)
    }

    async fn bind_once(&mut self, prepared: &Prepared, parsed: &sql::Parsed) -> Result<Bound> {
        let mut versions = self.versions();
        let _span = trace::span(Kind::Plan);
        let hints = self.hints(prepared)?;
        let mut bound = self.bind_with(parsed, &hints, versions, None).await;
        if let Err(error) = &bound
            && Box::pin(self.find_newer_catalog(error.code())).await?
        {
            versions = self.versions();
            bound = self.bind_with(parsed, &hints, versions, None).await;
        }
        if let Some(params) = prepared.earlier_params(&bound) {
            // The client sends values of the types that it was told, even if a column has another type now.
            bound = self.bind_with(parsed, &params, versions, None).await;
        }
        bound
    }

    /// After binding has failed with this code: returns whether the transaction has a newer catalog now.
    ///
    /// In PostgreSQL, a transaction finds objects that others have created since it began. So if a name is unknown, the
    /// snapshot moves to the present. It stays if something that the transaction has read has changed. A kept
    /// snapshot stays too, and only the catalog moves.
    async fn find_newer_catalog(&mut self, code: &str) -> Result<bool> {
        use datum::error::sqlstate::{
            INVALID_SCHEMA_NAME, UNDEFINED_COLUMN, UNDEFINED_FUNCTION, UNDEFINED_OBJECT, UNDEFINED_TABLE,
        };
        let unknown =
            [UNDEFINED_TABLE, UNDEFINED_COLUMN, UNDEFINED_FUNCTION, UNDEFINED_OBJECT, INVALID_SCHEMA_NAME];
        let may_move = self.block == Block::Explicit && self.nesting.depth == 0 && unknown.contains(&code);
        let Some(tx) = self.tx.as_mut().filter(|_| may_move) else { return Ok(false) };
        let before = tx.catalog.version;
        match tx.txn().reads_kept_snapshot() {
            true => tx.take_present_catalog().await?,
            false => tx.catch_up_if_possible().await?,
        }
        tx.follow_catalog().await?;
        Ok(tx.catalog.version != before)
    }

    /// Binds a statement with these parameter types, as far as they are known.
    pub(super) async fn bind_with(
        &mut self,
        parsed: &sql::Parsed,
        hints: &[Option<Type>],
        versions: BoundVersions,
        variables: Option<&(dyn sql::Variables + Sync)>,
    ) -> Result<Bound> {
        if matches!(parsed.kind(), StatementKind::Ddl(_)) {
            exec_operators::dml::boxed(self.load_temporary_tables()).await?;
        }
        let _recording = self.record_binding(parsed.kind());
        let session = self.statement_session();
        let kind = parsed.kind();
        let is_beside_snapshot = self.tx.as_ref().is_some_and(Tx::may_differ_from_snapshot);
        if versions.is_committed_present() && may_be_kept(kind) && !is_beside_snapshot {
            let planning = || -> Result<_> {
                PlanInputs::note_session(&session);
                let binding = self.bind_in((&session.catalog, true), &session, parsed, hints, variables)?;
                let (statement, bound) = self.check_binding(binding, &session, versions);
                // Foreign keys lead them to tables that the binder has not read.
                if let Statement::Query(query) = &statement {
                    let owner = self.shared.table_locks.owner();
                    bound
                        .weak_locks
                        .get_or_init(|| WeakLocks::of_query(query, &session.catalog.snapshot, owner));
                }
                Ok((statement, bound))
            };
            let ((planned, of_catalog), of_session) = session.record_reads(|| PlanReads::record(planning));
            let (statement, bound) = planned?;
            let is_momentary = of_session.is_momentary;
            let inputs = PlanInputs::new(&session, of_catalog, of_session);
            return self.describe(statement, kind, Bound { inputs, is_momentary, ..bound }).await;
        }
        let began = (kind == StatementKind::Explain).then(|| self.node.env.clock().monotonic());
        let mut binding = self.bind_in((&session.catalog, false), &session, parsed, hints, variables)?;
        if let Some(tx) = self.tx.as_mut().filter(|_| is_beside_snapshot)
            && let Some(query) = plan_of(&binding.statement)
        {
            tx.probe_storages_of(query).await?;
            if let Some(snapshot) = tx.readable_catalog(query)? {
                let readable = SessionCatalog { snapshot, ..session.catalog.clone() };
                binding = match self.bind_in((&readable, false), &session, parsed, hints, variables) {
                    // It needs a column that only the new storage has.
                    Err(error) if error.code().starts_with("42") => return Err(newer_storage()),
                    binding => binding?,
                };
            }
        }
        if let (Statement::Explain(explain), Some(began)) = (&mut binding.statement, began) {
            self.complete_explain(explain, self.node.env.clock().monotonic().saturating_sub(began));
        }
        let (statement, bound) = self.check_binding(binding, &session, versions);
        self.describe(statement, kind, bound).await
    }

    /// Checks the privileges. [`Session::describe`] puts the two results together.
    fn check_binding(
        &mut self,
        Binding { mut statement, uses, rights, bytes }: Binding,
        session: &StatementSession,
        versions: BoundVersions,
    ) -> (Statement, Bound) {
        self.node.counters.plans.inc();
        let denied = privileges::check(&statement, &uses, &rights);
        let denied =
            denied.and_then(|()| super::replica_identity::check(&statement, &session.catalog.snapshot)).err();
        let objects = self.audit_objects(&statement, &uses, session);
        if let Statement::Query(query) = &mut statement
            && query.writes
        {
            query.depends_on.extend(privileges::role_reads(&session.rights));
        }
        let (inferred_params, past) = (uses.inferred_params, uses.past);
        (statement, Bound { denied, past, objects, bytes, inferred_params, ..Bound::empty(versions) })
    }

    fn bind_in(
        &self,
        (catalog, takes_outline): (&SessionCatalog, bool),
        session: &StatementSession,
        parsed: &sql::Parsed,
        hints: &[Option<Type>],
        variables: Option<&(dyn sql::Variables + Sync)>,
    ) -> Result<Binding> {
        // The enum may have new values since the client named it.
        let snapshot = &session.catalog.snapshot;
        let hints: Vec<Option<Type>> =
            hints.iter().map(|hint| hint.map(|ty| snapshot.present_type(ty))).collect();
        let context = session.bind_context(&hints);
        let heap_before = base::heap::thread_bytes();
        let (statement, uses) = {
            let tables =
                self.nesting.tables.iter().map(|table| (table.name.as_str(), table.columns.as_slice()));
            let names = sql::RoutineNames {
                variables,
                tables: tables.collect(),
                is_qualified: false,
                standard_body: self.nesting.standard_body.as_deref(),
                is_before_version_9: !self.node.version.is_active(Version::RELEASE_0_6),
                inlines: true,
                takes_outline,
                pin: self.node.pinned_plan(self.shared.database, parsed).filter(|_| variables.is_none()),
            };
            self.cancellable(|| sql::bind_in_routine(parsed, catalog, &context, &names))?
        };
        let bytes = base::heap::growth_since(heap_before);
        let as_owner = super::statements::refresh::bind_as_owner(&statement, session, catalog)?;
        let (statement, uses, rights) = as_owner.unwrap_or((statement, uses, session.rights.clone()));
        Ok(Binding { statement, uses, rights, bytes })
    }

    /// The parameter types that are known before the statement is bound. Parameters in AS OF SYSTEM TIME are not part
    /// of the plan, so their types come from here.
    pub(super) fn hints(&mut self, prepared: &Prepared) -> Result<Vec<Option<Type>>> {
        Ok(self.system_time(prepared)?.map_or_else(|| prepared.hints.clone(), |time| time.params))
    }

    /// The versions that a binding depends on, as they are now.
    pub(super) fn versions(&self) -> BoundVersions {
        let settings = self.shared.settings_generation();
        let cluster =
            (self.node.version.get(), self.node.is_sole_gateway(), self.node.plan_pins_generation());
        let own = &self.shared.temporary_commits;
        match &self.tx {
            Some(tx) => {
                let present = match tx.is_as_of() {
                    true => own.plan_version(&self.node.catalog.latest()),
                    false => tx.binding_number(),
                };
                let (version, local, analyzed) =
                    (own.plan_version(&tx.catalog), tx.catalog.local, tx.catalog.analyzed);
                BoundVersions { version, local, present, analyzed, settings, cluster }
            }
            None => {
                let latest = self.node.catalog.latest();
                let (version, local, analyzed) = (own.plan_version(&latest), latest.local, latest.analyzed);
                BoundVersions { version, local, present: 0, analyzed, settings, cluster }
            }
        }
    }

    /// Gives a binding its statement, with the parameters and columns of that.
    async fn describe(&mut self, statement: Statement, kind: StatementKind, bound: Bound) -> Result<Bound> {
        let text = |name: &str| vec![Field::computed(name, Type::Text.into())];
        let (fields, params) = match &statement {
            Statement::Query(query) => {
                let rows = kind == StatementKind::Select || !query.root.columns.is_empty();
                (rows.then(|| fields_of(&query.root, &self.session_catalog())), query.params.clone())
            }
            Statement::Explain(explain) => {
                let params = match &explain.statement {
                    Statement::Query(query) => query.params.clone(),
                    Statement::CreateTableAs(create) => create.query.params.clone(),
                    Statement::DeclareCursor { query, .. } => query.params.clone(),
                    _ => Vec::new(),
                };
                (Some(vec![Field::computed("QUERY PLAN", explain.format.ty().into())]), params)
            }
            Statement::Show(None) => {
                let names = ["name", "setting", "description"];
                (Some(names.iter().flat_map(|name| text(name)).collect()), Vec::new())
            }
            Statement::Show(Some(name)) if name == sql::statement::REQUESTED_ISOLATION => {
                (Some(text("transaction_isolation")), Vec::new())
            }
            Statement::Show(Some(name)) => {
                let name = settings::definition(name).map_or(name.as_str(), |d| d.name);
                (Some(text(name)), Vec::new())
            }
            Statement::SplitAt { .. }
            | Statement::Unsplit { .. }
            | Statement::ShowRanges { .. }
            | Statement::ShowRangeLog
            | Statement::ShowRegions(_)
            | Statement::ShowZone(_) => (Some(super::statements::ranges::fields(&statement)), Vec::new()),
            Statement::Job(job) => (job_rows::fields(&job.command), job.params.clone()),
            Statement::Fetch { name, only_move: false, .. } => {
                (Box::pin(self.portal_fields(name)).await?.map(Arc::unwrap_or_clone), Vec::new())
            }
            Statement::Execute { name, args } if !args.creates_table() => {
                let target = self.statement_to_execute(name)?;
                match &target.parsed {
                    Some(parsed) if parsed.kind() != StatementKind::Execute => {
                        let bound = Box::pin(self.bind_prepared(&target)).await?;
                        (bound.fields.as_ref().map(|fields| fields.to_vec()), Vec::new())
                    }
                    _ => (None, Vec::new()),
                }
            }
            Statement::Copy(copy) => match &copy.what {
                sql::statement::CopyWhat::To(query) => (None, query.params.clone()),
                sql::statement::CopyWhat::From { .. } => (None, Vec::new()),
            },
            Statement::Call(call) => {
                let field = |(name, ty): &(String, _)| Field::computed(name, *ty);
                (
                    call.columns.as_ref().map(|columns| columns.iter().map(field).collect()),
                    call.params.clone(),
                )
            }
            Statement::CreateTableAs(create) => (None, create.query.params.clone()),
            Statement::DeclareCursor { query, .. } => (None, query.params.clone()),
            _ => (None, Vec::new()),
        };
        let fields = fields.map(Arc::new);
        let (statement, query) = match statement {
            Statement::Query(query) => (None, Some(Arc::new(*query))),
            statement => (Some(statement), None),
        };
        Ok(Bound { statement, query, params, fields, ..bound })
    }

    /// EXECUTE: replaces the portal's statement by the prepared one.
    pub(super) async fn resolve_execute(&mut self, portal: &mut Portal) -> Result<()> {
        let bound = self.bind_prepared(&portal.prepared).await?;
        let Some(Statement::Execute { name, args }) = &bound.statement else { return Ok(()) };
        let (target, params) = self.execute_target(name, args, &portal.params).await?;
        portal.prepared = match args.table_from(target.parsed.as_ref())? {
            Some(create) => {
                let types = self.bind_prepared(&target).await?.params.iter().copied().map(Some).collect();
                Arc::new(Prepared::new(Some(create), types, portal.prepared.text.clone()))
            }
            None => target,
        };
        portal.params = params;
        // The log would name the EXECUTE, and the name may belong to another prepared statement at a replay.
        portal.logged = false;
        Ok(())
    }

    /// The prepared statement that an EXECUTE names. Returns 0A000 in a routine that cannot run it.
    fn statement_to_execute(&self, name: &str) -> Result<Arc<Prepared>> {
        let target = self.statement(name)?;
        if let Some(parsed) = target.parsed.as_ref().filter(|_| self.nesting.depth > 0) {
            super::frame::check_kind(parsed)?;
        }
        Ok(target)
    }

    /// The prepared statement that an EXECUTE names, and the values of its arguments.
    pub(super) async fn execute_target(
        &mut self,
        name: &str,
        args: &sql::ExecuteArgs,
        params: &Arc<[Datum]>,
    ) -> Result<(Arc<Prepared>, Arc<[Datum]>)> {
        let target = self.statement_to_execute(name)?;
        let types = match &target.parsed {
            Some(_) => self.bind_prepared(&target).await?.params.clone(),
            None => Vec::new(),
        };
        let session = self.statement_session();
        let context = session.bind_context(&[]);
        let exprs = sql::bind_execute(args, name, &types, &session.catalog, &context)?;
        self.ensure_tx().await?;
        Ok((target, self.evaluate(&exprs, params.clone()).await?.into()))
    }
}

/// Whether applications repeat statements of this kind, and their plans depend on nothing but their [`PlanInputs`].
pub(super) fn may_be_kept(kind: StatementKind) -> bool {
    use StatementKind::{Begin, Commit, Delete, Insert, Merge, Rollback, Select, StartTransaction, Update};
    matches!(kind, Select | Insert | Update | Delete | Merge | Begin | StartTransaction | Commit | Rollback)
}

/// The columns of a plan as the client sees them.
pub(super) fn fields_of(plan: &Plan, catalog: &SessionCatalog) -> Vec<Field> {
    plan.columns
        .iter()
        .take(plan.columns.len() - plan.cursor_keys().len())
        .map(|column| {
            let (table_oid, column_id) = match column.origin {
                Some((table, id)) => (table.0, u16::try_from(id).unwrap_or(0)),
                None => (0, 0),
            };
            let shown_typmod = catalog.snapshot.base_type(column.ty).shown_typmod();
            Field { name: column.name.clone(), table_oid, column_id, ty: column.ty, shown_typmod }
        })
        .collect()
}
