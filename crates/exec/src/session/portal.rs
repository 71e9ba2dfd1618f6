//! Prepared statements and portals.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::memory::Reservation;
use base::version::Version;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_operators::RowProgram;
use exec_state::basics::api::{Field, Format};
use exec_state::session::ListedStatement;
use exec_state::session::variable_memory::VariableMemory;
use exec_state::transaction::Tx;
use exec_state::transaction::statement::audited_objects::Objects;
use exec_state::transaction::table_locks::WeakLocks;
use parking_lot::Mutex;
use sql::plan::Query;
use sql::statement::CopyWhat;
use sql::{Parsed, Statement, StatementKind};
use txn::StatementMark;

use super::plan_inputs::PlanInputs;
use super::portal_rows::PortalRows;
use super::statement_cache::Ticket;

/// A prepared statement.
pub(super) struct Prepared {
    /// `None`: the empty statement.
    pub parsed: Option<Parsed>,
    /// The parameter types that the client gave.
    pub hints: Vec<Option<Type>>,
    /// Its text.
    pub text: String,
    /// Part of a simple query: it never gets parameters.
    pub simple: bool,
    /// Its row in pg_prepared_statements, if it has a name.
    pub listed: OnceLock<Arc<ListedStatement>>,
    /// Its part of what the session keeps, if it has a name.
    pub memory: OnceLock<Reservation>,
    /// What the session's cache has for it, and where its plan goes.
    pub cached: Option<Ticket>,
    /// The values of its constants, if it has taken the plan of a template. Its own plan would ignore them.
    pub constants: OnceLock<Arc<[Datum]>>,
    pub custom_tries: super::custom_plan::Tries,
    /// The result of the last binding.
    bound: Mutex<Option<Arc<Bound>>>,
    /// What the first binding returned. It never changes.
    described: OnceLock<Description>,
}

/// The types of a prepared statement's parameters and columns. Clients encode and decode values by them and do not ask
/// again, so they stay the same when tables change.
struct Description {
    params: Vec<Type>,
    fields: Option<Arc<Vec<Field>>>,
}

impl Prepared {
    pub fn new(parsed: Option<Parsed>, hints: Vec<Option<Type>>, text: String) -> Prepared {
        Prepared {
            parsed,
            hints,
            text,
            simple: false,
            listed: OnceLock::new(),
            memory: OnceLock::new(),
            cached: None,
            constants: OnceLock::new(),
            custom_tries: Default::default(),
            bound: Mutex::default(),
            described: OnceLock::new(),
        }
    }

    /// A statement of a simple query.
    pub fn simple(parsed: Parsed, text: String, cached: Option<Ticket>) -> Prepared {
        Prepared { simple: true, cached, ..Prepared::new(Some(parsed), Vec::new(), text) }
    }

    /// Its text in pg_prepared_statements and pg_cursors. As in PostgreSQL, that is the client's whole message.
    pub fn as_sent(&self) -> &str {
        self.parsed.as_ref().filter(|parsed| !parsed.is_cursor).map_or(&self.text, |parsed| parsed.source())
    }

    /// Whether it is a query with AS OF SYSTEM TIME.
    pub fn reads_as_of(&self) -> bool {
        self.parsed.as_ref().is_some_and(|parsed| parsed.kind().needs_snapshot() && parsed.has_system_time())
    }

    /// Whether it writes the rows of a query with AS OF SYSTEM TIME.
    pub fn has_past_source(&self) -> bool {
        self.parsed.as_ref().is_some_and(Parsed::has_past_source)
    }

    pub fn keep(&self, bound: &Arc<Bound>) {
        self.described
            .get_or_init(|| Description { params: bound.params.clone(), fields: bound.fields.clone() });
        *self.bound.lock() = Some(bound.clone());
        self.custom_tries.reset();
    }

    /// The parameter types from when the statement was prepared, if a new binding has failed or found other types.
    pub fn earlier_params(&self, again: &Result<Bound>) -> Option<Vec<Option<Type>>> {
        let params = &self.described.get()?.params;
        let oids = |types: &[Type]| types.iter().map(|ty| ty.oid()).collect::<Vec<_>>();
        let same = again.as_ref().is_ok_and(|bound| oids(params) == oids(&bound.params));
        (!same && !params.is_empty()).then(|| params.iter().copied().map(Some).collect())
    }

    /// Returns 0A000 if a query now has other columns than when it was prepared. A query AS OF SYSTEM TIME checks this
    /// itself, and a simple query is described each time.
    pub fn check_fields(&self, bound: &Bound) -> Result<()> {
        let Some(described) = self.described.get() else { return Ok(()) };
        if self.simple || bound.query.is_none() || self.reads_as_of() {
            return Ok(());
        }
        let columns = |fields: &Option<Arc<Vec<Field>>>| {
            fields.as_ref().map(|fields| {
                let column = |field: &Field| (field.name.clone(), field.ty.ty.oid(), field.ty.typmod);
                fields.iter().map(column).collect::<Vec<_>>()
            })
        };
        if columns(&described.fields) == columns(&bound.fields) {
            return Ok(());
        }
        Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "cached plan must not change result type"))
    }

    /// The result of the last binding, which may be outdated.
    pub fn last_bound(&self) -> Option<Arc<Bound>> {
        self.bound.lock().clone()
    }
}

/// What a binding depends on: the catalog's version, the transaction's own changes of the catalog, the settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BoundVersions {
    pub version: u64,
    pub local: u64,
    /// In a transaction that reads the past: the version of the catalog that decides about privileges. Otherwise
    /// [`Tx::binding_number`].
    pub present: u64,
    /// New statistics may lead to another plan.
    pub analyzed: u64,
    pub settings: u64,
    /// The cluster version, and whether this is the only gateway: costs depend on that. Then the generation of the pins.
    pub cluster: (Version, bool, u64),
}

impl BoundVersions {
    /// Whether one committed catalog decides about names, privileges and rows. Only such plans have [`PlanInputs`].
    pub fn is_committed_present(self) -> bool {
        self.local == 0 && self.present == 0
    }
}

/// A statement that is bound and planned.
pub(super) struct Bound {
    /// Those at which it was last known to hold.
    pub versions: Mutex<BoundVersions>,
    /// Without them it holds at no other versions.
    pub inputs: Option<Box<PlanInputs>>,
    /// The same text may mean something else in the next transaction (PC3).
    pub is_momentary: bool,
    /// `None` for a query: see `query`.
    pub statement: Option<Statement>,
    pub query: Option<Arc<Query>>,
    /// The types of the parameters.
    pub params: Vec<Type>,
    /// Those among them that the client has not given.
    pub inferred_params: Vec<sql::InferredParam>,
    /// The columns, unless it returns no rows.
    pub fields: Option<Arc<Vec<Field>>>,
    /// The privilege or the replica identity that is missing. As in PostgreSQL, a statement can be prepared without it.
    pub denied: Option<Error>,
    /// If it reads the past: see [`sql::Lookups`].
    pub past: Option<Box<sql::PastUses>>,
    /// What it uses, for the audit log.
    pub objects: Objects,
    /// The same query without operators, if that is possible. It is made when the query first runs.
    pub program: OnceLock<Option<Arc<RowProgram>>>,
    /// Its weak table locks. Unless it has `inputs`, they are found when it first takes them.
    pub weak_locks: OnceLock<WeakLocks>,
    /// Used if its query is an outline.
    pub partition_plans: super::partition_plans::PartitionPlans,
    /// The memory that binding and planning have left allocated.
    pub bytes: u64,
}

impl Bound {
    /// A binding without a statement, parameters or columns.
    pub fn empty(versions: BoundVersions) -> Bound {
        Bound {
            versions: Mutex::new(versions),
            inputs: None,
            is_momentary: false,
            statement: None,
            query: None,
            params: Vec::new(),
            inferred_params: Vec::new(),
            fields: None,
            denied: None,
            past: None,
            objects: Objects::default(),
            program: OnceLock::new(),
            weak_locks: OnceLock::new(),
            partition_plans: Default::default(),
            bytes: 0,
        }
    }

    pub fn versions(&self) -> BoundVersions {
        *self.versions.lock()
    }

    /// Returns 42501, or the error about a replica identity, if the statement may not run.
    pub fn check_privileges(&self) -> Result<()> {
        self.denied.clone().map_or(Ok(()), Err)
    }

    /// The plan of the statement, or of the query in it.
    pub fn plan(&self) -> Option<&Query> {
        self.statement.as_ref().map_or(self.query.as_deref(), plan_of)
    }

    /// Whether the current user may not see its plan, whose shape and estimates follow from the values in its tables.
    /// REFRESH and WITH NO DATA need no right to read these.
    pub fn hides_plan(&self) -> bool {
        self.denied.is_some()
            || match &self.statement {
                Some(Statement::Refresh(_)) => true,
                Some(Statement::CreateTableAs(create)) => !create.with_data,
                _ => false,
            }
    }

    /// The number of columns.
    pub fn width(&self) -> usize {
        self.fields.as_ref().map_or(0, |fields| fields.len())
    }

    /// Whether the columns have the same types.
    pub fn gives_the_same(&self, other: &Bound) -> bool {
        let types = |bound: &Bound| {
            bound.fields.as_ref().map(|fields| fields.iter().map(|field| field.ty.ty).collect::<Vec<_>>())
        };
        types(self) == types(other)
    }
}

/// The plan of a statement, or of the query in it.
pub(super) fn plan_of(statement: &Statement) -> Option<&Query> {
    match statement {
        Statement::Explain(explain) => plan_of(&explain.statement),
        Statement::Query(query) => Some(query),
        Statement::DeclareCursor { query, .. } => Some(query),
        Statement::CreateTableAs(create) => Some(&create.query),
        Statement::Refresh(refresh) => Some(&refresh.query),
        Statement::Copy(copy) => match &copy.what {
            CopyWhat::To(query) => Some(query),
            CopyWhat::From { .. } => None,
        },
        _ => None,
    }
}

/// A statement with its parameters, ready to run or running. Made by Bind and by DECLARE: a cursor of SQL is a portal
/// with a name.
pub(super) struct Portal {
    /// The name that the client uses. `None`: a statement of a simple query, which the client cannot refer to.
    pub name: Option<String>,
    pub prepared: Arc<Prepared>,
    pub params: Arc<[Datum]>,
    /// The memory of `params`, if they come from the variables of a routine.
    pub params_memory: Option<Arc<VariableMemory>>,
    /// Its part of what the session keeps, if it has a name.
    pub memory: Option<Arc<Reservation>>,
    /// The formats that Bind gave: none, one for all, or one for each column.
    pub formats: Vec<Format>,
    pub progress: Progress,
    /// The plan that it runs; for FETCH, that of the cursor.
    pub plan: Option<Arc<Query>>,
    /// The transaction in which it reads the past, while it is suspended.
    pub as_of_tx: Option<Box<Tx>>,
    /// Which of its transaction's writes it sees, if not the same as the next statement.
    pub sees: Option<StatementMark>,
    /// For a cursor: see [`Tx::watch_own_moves`].
    pub first_unseen_step: u64,
    /// The number of savepoints when it was made. A rollback to one of them removes the portal.
    pub savepoints: usize,
    /// The log of the transaction contains the step that made it.
    pub logged: bool,
    /// When it was made, for pg_cursors.
    pub created: i64,
    /// For how long it has run so far.
    pub spent: Duration,
    /// It was made by DECLARE.
    pub declared: bool,
    /// DECLARE BINARY.
    pub binary: bool,
    /// DECLARE without NO SCROLL: it can move backward.
    pub scroll: bool,
    pub hold: Hold,
}

/// Whether a portal outlives its transaction: DECLARE … WITH HOLD.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hold {
    No,
    /// It will be held if its transaction commits.
    AtCommit,
    /// It is held.
    Held,
}

/// The progress of a portal.
pub(super) enum Progress {
    /// Not started.
    New,
    /// It has rows.
    Open(Box<PortalRows>),
    /// It has run, and returns no rows.
    Done,
    /// It has failed, or is running now.
    Failed,
}

impl Portal {
    pub fn new(prepared: Arc<Prepared>, params: Arc<[Datum]>, formats: Vec<Format>) -> Portal {
        Portal {
            name: None,
            prepared,
            params,
            params_memory: None,
            memory: None,
            formats,
            progress: Progress::New,
            plan: None,
            as_of_tx: None,
            sees: None,
            first_unseen_step: 0,
            savepoints: 0,
            logged: false,
            created: 0,
            spent: Duration::ZERO,
            declared: false,
            binary: false,
            scroll: false,
            hold: Hold::No,
        }
    }

    /// A copy of this portal that has not started.
    pub fn unstarted_copy(&self) -> Portal {
        Portal {
            name: self.name.clone(),
            prepared: self.prepared.clone(),
            params: self.params.clone(),
            params_memory: self.params_memory.clone(),
            memory: self.memory.clone(),
            formats: self.formats.clone(),
            progress: Progress::New,
            plan: None,
            as_of_tx: None,
            ..*self
        }
    }

    /// A copy of a held cursor with its own position in the same rows. `None` for other portals.
    pub fn fork(&self) -> Option<Portal> {
        if !self.is_held() {
            return None;
        }
        let progress = match &self.progress {
            Progress::Open(rows) => Progress::Open(Box::new(rows.fork())),
            _ => Progress::Failed,
        };
        Some(Portal { progress, plan: self.plan.clone(), ..self.unstarted_copy() })
    }

    /// The values of the parameters in its plan.
    pub fn values(&self) -> &Arc<[Datum]> {
        self.prepared.constants.get().unwrap_or(&self.params)
    }

    pub fn has_begun(&self) -> bool {
        !matches!(self.progress, Progress::New)
    }

    /// Takes the portal out of its place, to run it. The one left there counts as failed until this one is put back.
    pub fn take(&mut self) -> Portal {
        let left = Portal { progress: Progress::Failed, ..self.unstarted_copy() };
        std::mem::replace(self, left)
    }

    /// The kind of its statement. A cursor's rows are those of a SELECT.
    pub fn kind(&self) -> Option<StatementKind> {
        match self.declared {
            true => Some(StatementKind::Select),
            false => self.prepared.parsed.as_ref().map(|parsed| parsed.kind()),
        }
    }

    pub fn is_held(&self) -> bool {
        self.hold == Hold::Held
    }

    /// Before more of its rows are produced: restores which writes of its transaction it sees.
    pub fn resume(&self, tx: Option<&mut Tx>) {
        if let (Some(mark), Progress::Open(rows), Some(tx)) = (self.sees, &self.progress, tx)
            && rows.is_running()
        {
            tx.resume_statement(mark);
        }
    }

    /// After some of its rows were produced: remembers which writes of its transaction it sees.
    pub fn suspend(&mut self, tx: Option<&mut Tx>) {
        if let (None, Progress::Open(rows), Some(tx)) = (self.sees, &self.progress, tx)
            && rows.is_running()
        {
            self.sees = Some(tx.mark_statement());
        }
    }

    /// A cursor opens: WHERE CURRENT OF must find its rows after later statements have changed their keys.
    pub fn watch_own_moves(&mut self, tx: Option<&mut Tx>) {
        if let (Progress::Open(rows), Some(tx)) = (&self.progress, tx)
            && rows.key_width() > 0
        {
            self.first_unseen_step = tx.watch_own_moves();
        }
    }

    /// Error 55000: the portal has failed, or has run already.
    pub fn cannot_run(&self) -> Error {
        let name = self.name.as_deref().unwrap_or_default();
        Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("portal \"{name}\" cannot be run"))
    }

    /// One format per column.
    pub fn formats(&self, columns: usize) -> Vec<Format> {
        formats_of(&self.formats, columns)
    }
}

/// One format per column, from the formats that Bind gave.
pub(super) fn formats_of(formats: &[Format], columns: usize) -> Vec<Format> {
    match formats {
        [] => vec![Format::Text; columns],
        [one] => vec![*one; columns],
        many => (0..columns).map(|i| many.get(i).copied().unwrap_or(Format::Text)).collect(),
    }
}
