//! [`BuildContext`]: the catalog, settings, roles and time of a statement, at any node and without its transaction.

use std::sync::Arc;

use base::Timestamp;
use base::memory::Account;
use catalog::access::Rights;
use catalog::{DescriptorId, SessionCatalog, Snapshot, encoding};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::{Calls, Cx, RoutineRunner, StatementState, TxHandle};
use exec_state::basics::api::Startup;
use exec_state::node::Node;
use exec_state::node::hot_rows::ReadLocking;
use exec_state::session::builds::records::{Details, Origin};
use exec_state::session::settings::{Identity, Settings};
use exec_state::session::{FixedRole, SessionShared};
use exec_state::transaction::{StatementSession, Tx};
use proto::BoxFuture;

/// The setting with the number of rows or keys in one transaction of a build.
const BATCH_ROWS: &str = "schema_change_batch_rows";
/// The errors of a function that uses a temporary object or `currval`. If they have another cause, the session meets
/// them again.
const MISSING_IN_JOB: [&str; 5] = [
    sqlstate::UNDEFINED_TABLE,
    sqlstate::UNDEFINED_FUNCTION,
    sqlstate::UNDEFINED_OBJECT,
    sqlstate::INVALID_SCHEMA_NAME,
    sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
];

/// What the steps of a job are evaluated in.
pub struct BuildContext {
    pub node: Arc<Node>,
    pub details: Arc<Details>,
    /// The committed catalog with the changes of the transaction.
    pub(super) catalog: Snapshot,
    pub(super) batch_rows: usize,
    pub(super) shared: Arc<SessionShared>,
    /// The statement may have run in a function of another role, whose caller is the session user.
    _role: FixedRole,
    pub(super) memory: Account,
    runner: &'static dyn RoutineRunner,
}

/// Reads at one timestamp, and evaluates expressions.
pub(super) struct View<'c> {
    node: &'c Arc<Node>,
    tx: Option<Tx>,
    state: StatementState,
}

/// The state of a session like the one that has started a job. No node lists it.
pub fn session_of(origin: &Origin, node: &Node, catalog: &Snapshot) -> Result<Arc<SessionShared>> {
    let gone = || {
        Error::new(sqlstate::UNDEFINED_OBJECT, "the role or the database of the schema change was dropped")
    };
    let role = |id: u32| catalog.role_by_id(DescriptorId(id)).map(|role| (&**role).into()).ok_or_else(gone);
    let database = catalog.database_by_id(DescriptorId(origin.database)).ok_or_else(gone)?;
    let mut settings = Settings::with_chosen(&origin.settings)?;
    settings.set_identity(Identity {
        session: role(origin.roles.0)?,
        role: origin.roles.1.map(role).transpose()?,
    });
    // They are limits for a client that waits.
    for limit in ["statement_timeout", "transaction_timeout", "lock_timeout"] {
        settings.set(limit, Some("0"))?;
    }
    let pid = node.background_pid();
    Ok(Arc::new(SessionShared::new(
        pid,
        node.env.rng().next_u64() as i32,
        database.id,
        database.name.clone(),
        &Startup::default(),
        node.now(),
        settings,
        advisory_locks::SessionLocks::new(node.advisory.clone(), pid),
        ::table_locks::SessionLocks::new(node.table_locks.clone(), pid, database.id.0),
    )))
}

impl BuildContext {
    /// If a committed descriptor that matters has changed since the statement, its transaction conflicts.
    pub async fn open(
        node: &Arc<Node>,
        details: Arc<Details>,
        runner: &'static dyn RoutineRunner,
    ) -> Result<BuildContext> {
        let committed = node.newest_catalog().await?;
        let mut own = Vec::with_capacity(details.descriptors.len());
        for (id, bytes) in &details.descriptors {
            own.push((DescriptorId(*id), bytes.as_deref().map(encoding::decode).transpose()?));
        }
        let own: Vec<_> = own.iter().map(|(id, descriptor)| (*id, descriptor.as_ref())).collect();
        let mut catalog = committed.with_descriptors(&own);
        catalog.local = 1;
        let shared = session_of(&details.origin, node, &catalog)?;
        let batch_rows = super::number(&shared, BATCH_ROWS).unwrap_or(1).max(1) as usize;
        let memory = node.memory.child("schema change", node.config.session_bytes_max);
        let _role = FixedRole::current(&shared);
        Ok(BuildContext { node: node.clone(), details, catalog, batch_rows, shared, _role, memory, runner })
    }

    /// Runs work of the job within the limits of the session that has started it (RL9).
    pub async fn limited<T>(&self, mut work: BoxFuture<'_, T>) -> T {
        self.node.limit_session(&self.shared, &self.memory);
        std::future::poll_fn(|cx| self.shared.metered(|| work.as_mut().poll(cx))).await
    }

    pub(super) async fn view(&self, at: Timestamp, catalog: &Arc<Snapshot>) -> Result<View<'_>> {
        let tx = Tx::detached(&self.node.catalog, at, catalog.clone()).await?;
        let (began, begun) = self.details.origin.times;
        let (fast, identity, format) = self.shared.change_settings(|settings| {
            (settings.cached().clone(), settings.identity().clone(), settings.format_at(began))
        });
        let (user, database) = (identity.current(), self.shared.database);
        let rights =
            Rights::new(catalog.clone(), None, database, (user.id, &user.name), fast.enforce_privileges);
        let rights = Arc::new(rights);
        let names = SessionCatalog::new(catalog.clone(), database, &user.name, &fast.search_path, None);
        let session = StatementSession::new(
            &self.node,
            &self.shared,
            names.with_rights(rights.clone()),
            rights,
            tx.effects.deferred.clone(),
            format,
            began,
            begun,
            ReadLocking::Nothing,
            Arc::default(),
        );
        let (session, calls) = (Arc::new(session), Calls::new(self.runner, 0));
        let state = StatementState::new(Arc::from([]), session, self.memory.clone(), calls, fast.work_mem);
        Ok(View { node: &self.node, tx: Some(tx), state })
    }
}

impl Drop for BuildContext {
    fn drop(&mut self) {
        self.shared.advisory.end_session();
        self.node.end_limits(&self.shared);
    }
}

impl View<'_> {
    pub fn cx(&mut self) -> Cx<'_> {
        let tx = TxHandle::alone(&mut self.tx).expect("a view has a transaction");
        Cx::new(tx, &mut self.state, self.node)
    }

    /// The result of an evaluation, unless a function has needed the transaction of the statement (S8).
    pub fn checked<T>(&self, result: Result<T>) -> Result<T> {
        let session = &self.state.session;
        session.shared.notices.lock().clear();
        let has_written = self.tx.iter().any(|tx| !tx.effects.notifications.is_empty())
            || !session.notifications.lock().is_empty()
            || result.as_ref().is_err_and(|error| error.code() == sqlstate::READ_ONLY_SQL_TRANSACTION);
        if result.as_ref().is_err_and(|error| MISSING_IN_JOB.contains(&error.code())) {
            return Err(super::needs_session());
        }
        match has_written || self.tx.iter().any(Tx::has_used_a_table) {
            true => Err(super::needs_blocking("It calls a function that reads or writes tables.")),
            false => result,
        }
    }
}
