//! [`Session`]: the state of one client connection, without the connection itself.
//!
//! ```text
//!   messages ──► Session (this file)
//!                  │ statements and parameters       prepared statements, portals        portal.rs
//!                  ▼
//!                run.rs: execute, send results           planning: plan.rs, after a conflict: replay/
//!                  │ BEGIN … COMMIT: transaction/, locks/    settings, cursors …: statements/
//!                  ▼
//!                operators, dml, ddl, copy
//! ```
//!
//! Outside of BEGIN … COMMIT, a simple query string is one implicit transaction, and so are all messages up to a Sync.

mod custom_plan;
mod event_triggers;
mod frame;
mod kept_memory;
mod limits;
mod locks;
mod nested;
mod observe;
mod output;
mod owner;
mod partition_plans;
mod plan;
mod plan_inputs;
mod portal;
mod portal_rows;
mod prepared_statements;
mod privileges;
pub(crate) mod replay;
mod replica;
mod replica_identity;
mod replication;
mod role_limits;
mod routine_settings;
mod run;
mod statement_cache;
mod statements;
mod transaction;

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;

use advisory_locks::SessionLocks;
use base::map::HashMap;
use base::memory::Account;
use base::read_sources::ReadSources;
use base::{Timestamp, TxnId, trace};
use bytes::Bytes;
use catalog::access::Rights;
use catalog::{SessionCatalog, is_users};
use datum::builtin::tid::{self, TidNumbers};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::basics::api::{Completion, Field, Format, Sink, Startup, TxnStatus, flush_if_full};
use exec_state::node::Node;
use exec_state::node::hot_rows::ReadLocking;
use exec_state::node::login::Login;
use exec_state::node::status::QUERY_BYTES_MAX;
use exec_state::session::SessionShared;
use exec_state::session::cancel::CancelHandle;
use exec_state::session::settings::Settings;
use exec_state::transaction::Tx;
use exec_state::transaction::statement::RecordedValues;
use proto::BoxFuture;
use sql::{Parsed, StatementKind};
use sql_eval::{EvalContext, Expr};
use txn::FirstAttempt;

pub(crate) use self::replay::NullSink;
use crate::copy::from::CopyIn;

pub(crate) use frame::{Frame, Outcome, PlannedStatement};
pub(crate) use nested::NestedSession;
pub(crate) use output::Output;
pub use owner::OwnerSession;
use portal::{Bound, BoundVersions, Portal, Prepared, Progress};
use replay::Log;
pub use replica::{ReplicaSession, ReplicaTable};
use run::Run;
pub(crate) use run::cancellable;
use transaction::as_of::SuspendedTx;

/// The state of one client connection, without the connection itself.
pub struct Session {
    node: Arc<Node>,
    shared: Arc<SessionShared>,
    pub(crate) memory: Account,
    block: Block,
    tx: Option<Tx>,
    /// When the transaction began: microseconds since 2000-01-01 UTC.
    began: i64,
    /// The timestamp of AS OF SYSTEM TIME, if the transaction has one.
    read_at: Option<Timestamp>,
    /// The one that was chosen for a follower read. While `read_at` is that, a token may move it.
    follower_ts: Option<Timestamp>,
    /// The transaction is read-only only because it is [stale](Tx::is_stale).
    is_read_only_by_cut: bool,
    /// See [`Session::serve_client`].
    has_client: bool,
    /// Collects the replicas that answer a statement.
    read_sources: ReadSources,
    /// The isolation level that the transaction has asked for. [`SessionShared::isolation`] is the one in effect.
    isolation: Option<sql::statement::IsolationLevel>,
    /// The session's own transaction, while a statement AS OF SYSTEM TIME uses another.
    suspended: Option<SuspendedTx>,
    /// The query of the current statement, if that writes and the query reads the past.
    past_source: Option<Arc<exec_operators::PastQuery>>,
    /// What the next attempt takes over from the first one of this transaction.
    first_attempt: Option<FirstAttempt>,
    /// The last transaction that has ended: its locks may not have been released yet.
    last: Option<TxnId>,
    statements: Arc<prepared_statements::NamedStatements>,
    unnamed_statement: Option<Arc<Prepared>>,
    cache: statement_cache::StatementCache,
    /// Portals of Bind and cursors of DECLARE, by name.
    portals: HashMap<String, Portal>,
    /// The COPY FROM STDIN under way.
    copy: Option<CopyIn>,
    /// Its job and its statistics. They outlast a retry of the transaction.
    copying: Option<Box<observe::counted::Copying>>,
    /// What the session had done before its current statement.
    earlier_work: observe::counted::Totals,
    writing: observe::multi_range::WritingStatements,
    /// The steps of the transaction, which are replayed after a conflict.
    log: Log,
    /// The non-deterministic values that the current statement got.
    recorded: Arc<RecordedValues>,
    /// The current statement is a transaction of its own, as far as is known.
    autocommit: bool,
    /// The remaining statements of a simple query.
    queue: VecDeque<Parsed>,
    /// The catalog as the session saw it last, and the versions that it belongs to.
    catalog: Option<(BoundVersions, SessionCatalog, Arc<Rights>)>,
    /// What the audit log still needs about the transaction.
    trail: observe::audit::Trail,
    /// Records statements for the slow-statement log and for traces.
    observer: observe::recording::Observer,
    /// The reported settings that the client knows, and the settings' generation at that time.
    reported: (u64, Vec<(&'static str, String)>),
    /// What goes on if the current statement is stopped now.
    outstanding: Option<statements::jobs::Outstanding>,
    /// The routine that it is running.
    nesting: nested::Nesting,
    /// Set if it runs routines for a statement of the client's session. That session logs and replays the statement, so
    /// it decides which rows are locked.
    caller: Option<ReadLocking>,
    /// FORCE ROW LEVEL SECURITY does not apply to its own statements.
    is_unforced: bool,
    /// The job that it works for. It commits writes only while that has its claim (J1).
    claim: Option<::jobs::Saver>,
}

/// The columns of a portal, and the format of each.
type PortalColumns = (Arc<Vec<Field>>, Vec<Format>);

/// The state of a session's transaction block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Block {
    /// No transaction.
    None,
    /// Statements run in an implicit transaction, which ends with the simple query or at Sync.
    Implicit,
    /// After BEGIN.
    Explicit,
    /// A statement after BEGIN has failed.
    Failed,
}

impl Session {
    /// Opens a session for a client that has authenticated. 28000 for an unknown role or one that may not log in, 3D000
    /// for an unknown database, 42501 without the privilege CONNECT, 53300 beyond a CONNECTION LIMIT.
    pub fn open(
        node: Arc<Node>,
        startup: Startup,
        backend_pid: i32,
        secret: i32,
    ) -> BoxFuture<'static, Result<Session>> {
        Box::pin(async move {
            let opened = Session::admit(node.clone(), &startup, backend_pid, secret).await;
            node.note_login(&startup, opened.as_ref().map(|_| backend_pid));
            opened
        })
    }

    async fn admit(node: Arc<Node>, startup: &Startup, backend_pid: i32, secret: i32) -> Result<Session> {
        let Login { database, settings, limits } = node.login(startup).await?;
        let session = Session::logged_in(node, startup, (backend_pid, secret), &database, settings);
        session.node.enter(&session.shared);
        session.node.limit_session(&session.shared, &session.memory);
        // The session is listed before it counts, so two logins at once cannot both take the last place.
        let node = session.node.clone();
        node.check_connections(startup, database.id, limits).await?;
        Ok(session)
    }

    /// A session that its node does not list yet.
    fn logged_in(
        node: Arc<Node>,
        startup: &Startup,
        (backend_pid, secret): (i32, i32),
        database: &catalog::DatabaseDescriptor,
        settings: Settings,
    ) -> Session {
        let reported = (settings.generation, settings.reported());
        let observer = observe::recording::Observer::new(settings.cached());
        let shared = Arc::new(SessionShared::new(
            backend_pid,
            secret,
            database.id,
            database.name.clone(),
            startup,
            node.now(),
            settings,
            SessionLocks::new(node.advisory.clone(), backend_pid),
            ::table_locks::SessionLocks::new(node.table_locks.clone(), backend_pid, database.id.0),
        ));
        let memory = node.session_memory(&shared);
        let tid_memory = memory.child("ctid", node.config.session_bytes_max / 2).reservation();
        let numbers = TidNumbers::new(
            (node.now().cast_unsigned() << 20) ^ u64::from(backend_pid.cast_unsigned()),
            tid_memory,
        );
        shared.change_settings(|settings| settings.set_tid_numbers(numbers));
        let mut session = Session::new(node, shared, memory);
        (session.observer, session.reported) = (observer, reported);
        session
    }

    /// A session without a transaction.
    fn new(node: Arc<Node>, shared: Arc<SessionShared>, memory: base::memory::Account) -> Session {
        let statements = prepared_statements::NamedStatements::of(&shared);
        Session {
            node,
            shared,
            memory,
            block: Block::None,
            tx: None,
            began: 0,
            read_at: None,
            follower_ts: None,
            is_read_only_by_cut: false,
            has_client: false,
            read_sources: ReadSources::default(),
            isolation: None,
            suspended: None,
            past_source: None,
            first_attempt: None,
            last: None,
            statements,
            unnamed_statement: None,
            cache: Default::default(),
            portals: HashMap::default(),
            copy: None,
            copying: None,
            earlier_work: Default::default(),
            writing: Default::default(),
            log: Log::default(),
            recorded: Arc::default(),
            autocommit: false,
            queue: VecDeque::new(),
            catalog: None,
            trail: observe::audit::Trail::default(),
            observer: Default::default(),
            reported: (0, Vec::new()),
            outstanding: None,
            nesting: Default::default(),
            caller: None,
            is_unforced: false,
            claim: None,
        }
    }

    /// Lets it commit writes only while an attempt of a job has its claim (J1).
    pub fn work_for(&mut self, claim: ::jobs::Saver) {
        self.claim = Some(claim);
    }

    /// The settings that the client gets at start-up, as ParameterStatus messages.
    pub fn parameters(&self) -> Vec<(&'static str, String)> {
        self.reported.1.clone()
    }

    /// Transaction status for ReadyForQuery.
    pub fn status(&self) -> TxnStatus {
        match self.block {
            Block::None | Block::Implicit => TxnStatus::Idle,
            Block::Explicit => TxnStatus::InTransaction,
            Block::Failed => TxnStatus::Failed,
        }
    }

    /// Whether no transaction is open, not even an implicit one that waits for Sync.
    pub fn is_outside_transaction(&self) -> bool {
        self.block == Block::None
    }

    /// A handle to stop this session's statements or the session itself (`CancelHandle::ended`), from anywhere.
    /// Cancel requests by (pid, secret) go through [`Node::cancel`].
    pub fn cancel_handle(&self) -> CancelHandle {
        self.shared.cancel.clone()
    }

    /// The part of this session that other sessions may see.
    pub fn shared(&self) -> &Arc<SessionShared> {
        &self.shared
    }

    /// Simple query: runs every statement of the string as one implicit transaction (BEGIN and COMMIT in it work as in
    /// PostgreSQL). Calls `sink.fields`, `rows`, `complete` for each statement. Returns `Done("")` at the end, or
    /// `CopyIn` at a COPY FROM STDIN: then `copy_done` runs the rest of the string, and may return `CopyIn` again.
    /// After an error the rest of the string is skipped. At the end the caller sends ReadyForQuery with
    /// [`Session::status`].
    pub fn simple<'a>(
        &'a mut self,
        sql: &'a str,
        sink: &'a mut dyn Sink,
    ) -> BoxFuture<'a, Result<Completion>> {
        Box::pin(async move {
            (self.copy, self.copying) = (None, None);
            self.portals.remove("");
            self.note_query(sql);
            let began = self.observed_now();
            let ticket = match self.cache.parse(sql, &[], false) {
                Ok((parsed, ticket)) => {
                    self.queue = parsed.into();
                    self.observe_text(sql);
                    self.observe_preparation(None, began, None);
                    ticket
                }
                Err(error) => {
                    self.shared.watched.begin(0);
                    let error = self.fail_to_prepare(sql, error);
                    self.note_idle();
                    return Err(error);
                }
            };
            if self.queue.is_empty() {
                sink.complete(&Completion::Empty);
                flush_if_full(sink).await?;
                self.note_idle();
                return Ok(Completion::Done(String::new()));
            }
            self.run_queue(ticket, sink).await
        })
    }

    /// Runs the remaining statements of a simple query. Only a single one has a ticket.
    async fn run_queue(
        &mut self,
        mut ticket: Option<statement_cache::Ticket>,
        sink: &mut dyn Sink,
    ) -> Result<Completion> {
        while let Some(parsed) = self.queue.pop_front() {
            let text = parsed.text().to_owned();
            let prepared = Arc::new(Prepared::simple(parsed, text, ticket.take()));
            let mut portal = Portal::new(prepared, Arc::from([]), Vec::new());
            let run = Run { commit: self.queue.is_empty(), describe: true, max_rows: 0 };
            match self.execute_portal(&mut portal, run, sink).await {
                Ok(Completion::CopyIn) => return Ok(Completion::CopyIn),
                Ok(completion) => {
                    sink.complete(&completion);
                    flush_if_full(sink).await?;
                }
                Err(error) => {
                    self.queue.clear();
                    self.note_idle();
                    return Err(error);
                }
            }
        }
        let ended = self.end_implicit().await;
        self.note_idle();
        ended?;
        Ok(Completion::Done(String::new()))
    }

    /// Parse: an empty name is the unnamed statement. The types of parameters with OID 0 are inferred.
    pub fn parse<'a>(
        &'a mut self,
        name: &'a str,
        sql: &'a str,
        param_oids: &'a [u32],
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.note_query(sql);
            self.shared.watched.begin(0);
            let made = self.parse_inner(name, sql, param_oids).await;
            made.map_err(|error| self.fail_to_prepare(sql, sql::error_without_secrets(error, sql)))
        })
    }

    async fn parse_inner(&mut self, name: &str, sql: &str, param_oids: &[u32]) -> Result<()> {
        match name {
            "" => self.unnamed_statement = None,
            _ => self.check_statement_name_is_free(name)?,
        }
        let began = self.observed_now();
        let (mut parsed, ticket) = self.cache.parse(sql, param_oids, !name.is_empty())?;
        // A cached tree has those of its last use.
        parsed.iter_mut().for_each(|parsed| parsed.param_domains.clear());
        let parsed_at = self.observed_now();
        if parsed.len() > 1 {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "cannot insert multiple commands into a prepared statement",
            ));
        }
        let mut hints = Vec::with_capacity(param_oids.len());
        for oid in param_oids {
            let known = match Type::from_oid(*oid) {
                None if *oid != 0 => {
                    let found = self.present_catalog().await?.snapshot.column_type_by_oid(*oid);
                    if let (Some(parsed), Some(found)) = (parsed.last_mut(), found) {
                        parsed.declare_param(hints.len(), found);
                    }
                    found.map(|found| found.ty)
                }
                known => known,
            };
            if known.is_none() && *oid != 0 {
                return Err(Error::new(
                    sqlstate::UNDEFINED_OBJECT,
                    format!("type with OID {oid} does not exist"),
                ));
            }
            hints.push(known);
        }
        let mut prepared = Prepared::new(parsed.pop(), hints, sql.to_owned());
        prepared.cached = ticket;
        let prepared = Arc::new(prepared);
        if let Some(parsed) = &prepared.parsed {
            self.check_allowed(parsed.kind())?;
            if self.shared.limits().is_some() && !parsed.kind().is_transaction_control() {
                Box::pin(self.wait_before_planning()).await?;
            }
            if let Err(error) = self.describe_prepared(&prepared).await {
                self.audit_unprepared(&prepared, &error);
                return Err(error);
            }
        }
        self.observe_preparation(Some(&prepared), began, parsed_at);
        self.add_statement(name, prepared, false)
    }

    fn statement(&self, name: &str) -> Result<Arc<Prepared>> {
        self.find_statement(name).ok_or_else(|| {
            let message = if name.is_empty() {
                "unnamed prepared statement does not exist".to_owned()
            } else {
                format!("prepared statement \"{name}\" does not exist")
            };
            Error::new(sqlstate::INVALID_SQL_STATEMENT_NAME, message)
        })
    }

    /// Bind. Formats: none (all text), one for all, or one each, as in the protocol.
    pub fn bind<'a>(
        &'a mut self,
        portal: &'a str,
        statement: &'a str,
        params: &'a [Option<Bytes>],
        param_formats: &'a [Format],
        result_formats: &'a [Format],
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let made = self.bind_inner(portal, statement, params, param_formats, result_formats).await;
            made.map_err(|error| self.fail_to_bind(statement, error))
        })
    }

    async fn bind_inner(
        &mut self,
        name: &str,
        statement: &str,
        params: &[Option<Bytes>],
        param_formats: &[Format],
        result_formats: &[Format],
    ) -> Result<()> {
        let prepared = self.statement(statement)?;
        if param_formats.len() > 1 && param_formats.len() != params.len() {
            return Err(Error::new(
                sqlstate::PROTOCOL_VIOLATION,
                format!(
                    "bind message has {} parameter formats but {} parameters",
                    param_formats.len(),
                    params.len()
                ),
            ));
        }
        if name.is_empty() {
            self.portals.remove("");
        }
        let values = match &prepared.parsed {
            None => {
                self.check_name_is_free(name)?;
                Vec::new()
            }
            Some(parsed) => {
                self.check_allowed(parsed.kind())?;
                // Parameters have the types that Parse has found; the plan is checked at Execute.
                let bound = match prepared.last_bound().filter(|_| parsed.kind() != StatementKind::Fetch) {
                    Some(bound) => bound,
                    None => Box::pin(self.describe_prepared(&prepared)).await?,
                };
                if params.len() != bound.params.len() {
                    return Err(Error::new(
                        sqlstate::PROTOCOL_VIOLATION,
                        format!(
                            "bind message supplies {} parameters, but prepared statement \"{statement}\" requires {}",
                            params.len(),
                            bound.params.len()
                        ),
                    ));
                }
                self.check_name_is_free(name)?;
                let mut types = Cow::Borrowed(&bound.params);
                if types.iter().any(|ty| is_users(*ty)) {
                    // The enum may have new values since then.
                    let catalog = self.present_catalog().await?;
                    types.to_mut().iter_mut().for_each(|ty| *ty = catalog.snapshot.present_type(*ty));
                }
                let values = self.parameters_of(params, param_formats, &types)?;
                check_result_formats(result_formats, &bound)?;
                values
            }
        };
        let portal = Portal::new(prepared, values.into(), result_formats.to_vec());
        self.add_portal(Portal { name: Some(name.to_owned()), ..portal }).await
    }

    /// The catalog of the current transaction, which is begun unless there is one.
    async fn present_catalog(&mut self) -> Result<SessionCatalog> {
        if self.block != Block::Failed {
            self.enter_block();
            self.ensure_tx().await?;
        }
        Ok(self.session_catalog())
    }

    /// The OID of a table, type or other object that the client gives by name.
    fn object_named(&mut self, name: &str, ty: Type) -> Result<Datum> {
        let named = Expr::Const(Datum::text(name), Type::Text);
        let cast = Expr::Cast { expr: Box::new(named), to: ty.into(), explicit: true };
        let session = self.statement_session();
        cast.eval(&[], &EvalContext { params: &[], registers: &[], session: &*session })
    }

    fn parameters_of(
        &mut self,
        params: &[Option<Bytes>],
        formats: &[Format],
        types: &[Type],
    ) -> Result<Vec<Datum>> {
        let (settings, encoding) = self
            .shared
            .change_settings(|settings| (settings.format().clone(), settings.cached().client_encoding));
        let mut values = Vec::with_capacity(params.len());
        for (i, (param, ty)) in params.iter().zip(types).enumerate() {
            let format = match formats {
                [] => Format::Text,
                [one] => *one,
                many => many.get(i).copied().unwrap_or(Format::Text),
            };
            values.push(match (param, format) {
                (None, _) => Datum::Null,
                (Some(bytes), Format::Binary) => {
                    let value = match encoding {
                        None => datum::binary::from_binary(bytes, *ty),
                        Some(encoding) => {
                            datum::binary::from_binary(&encoding.decode_binary(*ty, bytes)?, *ty)
                        }
                    };
                    tid::after_binary(value.map_err(|error| in_parameter(error, i + 1))?, &settings)?
                }
                (Some(bytes), Format::Text) => {
                    let text = match encoding {
                        None => Cow::Borrowed(utf8(bytes)?),
                        Some(encoding) => encoding.decode(bytes)?,
                    };
                    match datum::text::objects::reads_names(*ty) {
                        true => self.object_named(&text, *ty)?,
                        false => datum::text::from_text(&text, (*ty).into(), &settings)?,
                    }
                }
            });
        }
        Ok(values)
    }

    /// Describe of a statement: its parameter types, and its columns unless it returns no rows.
    pub fn describe_statement<'a>(
        &'a mut self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<(Vec<Type>, Option<Vec<Field>>)>> {
        Box::pin(async move {
            let described = match self.statement(name) {
                Ok(prepared) if prepared.parsed.is_none() => Ok((Vec::new(), None)),
                Ok(prepared) => self
                    .describe_prepared(&prepared)
                    .await
                    .map(|bound| (bound.params.clone(), bound.fields.as_ref().map(|fields| fields.to_vec()))),
                Err(error) => Err(error),
            };
            let described = described.and_then(|(params, fields)| {
                if fields.is_some() {
                    self.check_allowed(StatementKind::Select)?;
                }
                Ok((params, fields))
            });
            described.map_err(|error| self.fail_to_bind(name, error))
        })
    }

    /// Describe of a portal: its columns with the formats that Bind asked for.
    pub fn describe_portal<'a>(&'a mut self, name: &'a str) -> BoxFuture<'a, Result<Option<PortalColumns>>> {
        Box::pin(async move {
            let described = self.describe_portal_inner(name).await;
            described.map_err(|error| self.fail_with(error))
        })
    }

    async fn describe_portal_inner(&mut self, name: &str) -> Result<Option<PortalColumns>> {
        if !self.portals.contains_key(name) {
            return Err(no_portal(name));
        }
        // The recorded start time belongs to the last statement.
        self.record_anew();
        let Some(fields) = self.portal_fields(name).await? else { return Ok(None) };
        self.check_allowed(StatementKind::Select)?;
        let formats = self.portals.get(name).ok_or_else(|| no_portal(name))?.formats(fields.len());
        Ok(Some((fields, formats)))
    }

    /// Execute. A `max_rows` of 0 is no limit. `sync_follows` says that the next message is a Sync: then an implicit
    /// transaction can be committed before any result is sent, and retried after a conflict without the client
    /// noticing. Never calls `sink.fields` or `sink.complete`: the completion is returned. `CopyIn`: see
    /// [`Session::copy_data`].
    pub fn execute<'a>(
        &'a mut self,
        portal: &'a str,
        max_rows: usize,
        sync_follows: bool,
        sink: &'a mut dyn Sink,
    ) -> BoxFuture<'a, Result<Completion>> {
        Box::pin(async move {
            if self.portals.get(portal).is_some_and(Portal::is_held) {
                // Its transaction has ended. Begin the next one before the portal is removed from the map.
                self.enter_block();
            }
            let Some(mut running) = self.portals.remove(portal) else {
                self.fail();
                return Err(no_portal(portal));
            };
            self.note_query(&running.prepared.text);
            self.observe_text(&running.prepared.text);
            let had_failed = self.block == Block::Failed;
            // The client may fetch more rows from a named portal before the transaction ends.
            let run = Run { commit: sync_follows && portal.is_empty(), describe: false, max_rows };
            let result = self.execute_portal(&mut running, run, sink).await;
            if result.is_err() && !had_failed {
                running.progress = Progress::Failed;
            }
            // A portal ends with its transaction, unless it is held.
            if self.block != Block::None || running.is_held() {
                self.portals.insert(portal.to_owned(), running);
            }
            result
        })
    }

    /// Close of a portal; no error if there is none.
    pub fn close_portal(&mut self, name: &str) {
        if self.portals.remove(name).is_some_and(|portal| portal.logged) {
            self.note_closed(name);
        }
    }

    /// Sync: ends an implicit transaction. The caller sends an error before ReadyForQuery.
    pub fn sync<'a>(&'a mut self, sink: &'a mut dyn Sink) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            (self.copy, self.copying) = (None, None);
            let round_trips = self.shared.round_trips.clone();
            let ended = round_trips.scope(std::pin::pin!(self.end_implicit())).await;
            self.wait_for_unlock().await;
            self.flush_notices(sink).await;
            self.note_idle();
            ended
        })
    }

    /// CopyData of a COPY FROM STDIN under way. After an error the COPY has ended: the caller drops all messages up to
    /// and including CopyDone or CopyFail.
    pub fn copy_data(&mut self, data: Bytes) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if self.copy.is_none() {
                return Err(Error::new(sqlstate::PROTOCOL_VIOLATION, "no COPY is under way"));
            }
            trace::scope(self.observer.context(), self.take_data(Some(data))).await.map(|_| ())
        })
    }

    /// Up to this size, the COPY under way is faster if it gets the data of several messages in one call.
    pub fn copy_bytes_wanted(&self) -> usize {
        let wanted = self.copy.as_ref().map_or(0, CopyIn::bytes_wanted);
        // A conflict in an early message is retried, even if a later one is too much for the log.
        (wanted as u64).min(self.log.room(self.node.config.replay_bytes_max)) as usize
    }

    /// CopyDone. In a simple query, the statement's completion is sent to the sink and the rest of the string runs
    /// (see [`Session::simple`]). In the extended protocol, the completion is returned.
    pub fn copy_done<'a>(&'a mut self, sink: &'a mut dyn Sink) -> BoxFuture<'a, Result<Completion>> {
        Box::pin(async move {
            let Some(copy) = &self.copy else {
                return Err(Error::new(sqlstate::PROTOCOL_VIOLATION, "no COPY is under way"));
            };
            let simple = copy.simple;
            let rows = trace::scope(self.observer.context(), self.take_data(None)).await;
            self.flush_notices(sink).await;
            let completion = copied(rows?);
            if !simple {
                return Ok(completion);
            }
            if self.queue.is_empty()
                && let Err(error) = self.end_implicit().await
            {
                self.note_idle();
                return Err(error);
            }
            sink.complete(&completion);
            flush_if_full(sink).await?;
            self.run_queue(None, sink).await
        })
    }

    /// CopyFail: ends the COPY with the statement's error, 57014.
    pub fn copy_fail<'a>(&'a mut self, message: &'a str) -> BoxFuture<'a, Error> {
        Box::pin(async move {
            (self.copy, self.copying) = (None, None);
            self.queue.clear();
            self.shared.cancel.end();
            let error = Error::new(sqlstate::QUERY_CANCELED, format!("COPY from stdin failed: {message}"));
            self.audit_copy(Some(&error));
            self.fail();
            self.note_idle();
            error
        })
    }

    /// Resolves when notifications (LISTEN) are waiting. For the gateway's idle loop.
    pub fn notified(&self) -> impl Future<Output = ()> + Send + use<> {
        // Does not borrow the session, so that the session need not be `Sync`.
        let notifications = &self.shared.notifications;
        let mailbox = notifications.listening.if_used().map(|_| notifications.mailbox.clone());
        async move {
            match mailbox {
                Some(mailbox) => mailbox.arrived().await,
                None => std::future::pending().await,
            }
        }
    }

    /// The number of notifications that wait.
    pub fn unread_notifications(&self) -> usize {
        self.shared.notifications.mailbox.count()
    }

    /// Passes the oldest waiting notifications to the sink, but only outside of transactions. Returns their number.
    pub fn deliver_notifications(&mut self, sink: &mut dyn Sink) -> usize {
        if self.status() != TxnStatus::Idle {
            return 0;
        }
        let taken = self.shared.notifications.mailbox.take();
        for notification in taken.iter().map(|unread| &unread.notification) {
            sink.notification(notification.pid, &notification.channel, &notification.payload);
        }
        taken.len()
    }

    /// Ends the session: rolls back its transaction, and removes it from pg_stat_activity.
    pub fn close(mut self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            (self.copy, self.copying) = (None, None);
            self.rollback();
            self.wait_for_unlock().await;
        })
    }

    /// The current transaction, and the node.
    pub(crate) fn parts(&mut self) -> Result<(&mut Tx, &Arc<Node>)> {
        match &mut self.tx {
            Some(tx) => Ok((tx, &self.node)),
            None => Err(Error::internal("a statement runs without a transaction")),
        }
    }

    pub(crate) fn set_copy(&mut self, copy: CopyIn) {
        self.copy = Some(copy);
    }

    /// A COPY FROM STDIN has succeeded.
    pub(crate) fn copy_ended(&mut self) {
        self.shared.cancel.end();
        if let Some(tx) = &mut self.tx {
            tx.statements += 1;
        }
    }

    /// A COPY FROM STDIN has failed.
    pub(crate) fn copy_failed(&mut self) {
        self.shared.cancel.end();
        self.node.counters.errors.inc();
        self.fail_block();
        self.note_idle();
    }

    /// Returns 25P02 for statements that a failed transaction does not allow.
    fn check_allowed(&self, kind: StatementKind) -> Result<()> {
        if self.block == Block::Failed && !kind.allowed_in_failed_transaction() {
            return Err(Error::new(
                sqlstate::IN_FAILED_SQL_TRANSACTION,
                "current transaction is aborted, commands ignored until end of transaction block",
            ));
        }
        Ok(())
    }

    fn note_query(&self, text: &str) {
        let now = self.node.now();
        self.shared.set_activity(|activity| {
            activity.query.clear();
            activity
                .query
                .push_str(text.get(..text.floor_char_boundary(QUERY_BYTES_MAX)).unwrap_or_default());
            activity.query_start = now;
            activity.state_change = now;
            activity.state = "active";
            activity.precedes_transaction = self.block == Block::None;
        });
    }

    fn note_idle(&self) {
        // The commit of an implicit transaction can come after its last statement.
        self.shared.show_build(None);
        let now = self.node.now();
        let state = match self.status() {
            TxnStatus::Idle => "idle",
            TxnStatus::InTransaction => "idle in transaction",
            TxnStatus::Failed => "idle in transaction (aborted)",
        };
        // A failed block without a savepoint holds nothing.
        let has_ended = self.block == Block::None || (self.block == Block::Failed && self.tx.is_none());
        let start = (!has_ended).then_some(self.began);
        self.shared.set_activity(|activity| {
            activity.state_change = now;
            activity.state = state;
            activity.xact_start = start;
            activity.precedes_transaction = false;
        });
    }

    /// Sends collected notices and changed settings to the client.
    async fn flush_notices(&mut self, sink: &mut dyn Sink) {
        for notice in self.shared.take_progress_notices() {
            sink.tell(&notice);
        }
        if let Some(notices) = self.shared.take_notices() {
            Box::pin(notices.send(&self.node.temp_files, sink)).await;
        }
        let generation = self.shared.settings_generation();
        if generation != self.reported.0 {
            let settings = self.shared.settings();
            self.observer.follow(settings.cached());
            settings.apply_to(&self.shared.connection.socket);
            let now = settings.reported();
            for ((name, value), (_, before)) in now.iter().zip(&self.reported.1) {
                if value != before {
                    sink.parameter(name, value);
                }
            }
            self.reported = (settings.generation, now);
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if self.is_nested() {
            return;
        }
        self.audit_transaction(None, false);
        self.node.channels.unlisten_all(self.shared.pid);
        self.node.leave(&self.shared);
    }
}

/// The completion of a COPY.
fn copied(rows: u64) -> Completion {
    Completion::Done(format!("COPY {rows}"))
}

fn no_portal(name: &str) -> Error {
    Error::new(sqlstate::INVALID_CURSOR_NAME, format!("portal \"{name}\" does not exist"))
}

/// Adds the parameter's number to an error about its binary length.
fn in_parameter(mut error: Error, number: usize) -> Error {
    let message = &mut error.fields_mut().message;
    if message == "incorrect binary data format" {
        message.push_str(&format!(" in bind parameter {number}"));
    }
    error
}

/// Checks the number of result formats: none, one for all, or one for each column.
fn check_result_formats(formats: &[Format], bound: &Bound) -> Result<()> {
    match &bound.fields {
        Some(fields) if formats.len() > 1 && formats.len() != fields.len() => Err(Error::new(
            sqlstate::PROTOCOL_VIOLATION,
            format!(
                "bind message has {} result formats but query has {} columns",
                formats.len(),
                fields.len()
            ),
        )),
        _ => Ok(()),
    }
}

/// Checks text from the client.
pub(crate) fn utf8(bytes: &[u8]) -> Result<&str> {
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let bad = &bytes[error.valid_up_to()..];
        let shown: Vec<String> = bad
            .iter()
            .take(error.error_len().unwrap_or(bad.len()).clamp(1, 4))
            .map(|b| format!("0x{b:02x}"))
            .collect();
        Error::new(
            sqlstate::CHARACTER_NOT_IN_REPERTOIRE,
            format!("invalid byte sequence for encoding \"UTF8\": {}", shown.join(" ")),
        )
    })?;
    if text.contains('\0') {
        return Err(Error::new(
            sqlstate::CHARACTER_NOT_IN_REPERTOIRE,
            "invalid byte sequence for encoding \"UTF8\": 0x00",
        ));
    }
    Ok(text)
}
