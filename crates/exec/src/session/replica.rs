//! [`ReplicaSession`]: the session in which a subscription writes what it has received.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::access::Privileges;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use datum::{Datum, Error, Result, Type};
use exec_operators::dml::replica::{self, ReplicaChanges, RowKey};
use exec_state::basics::error::corrupt;
use exec_state::node::Node;
use exec_state::observation::copy_progress::{CopyKind, CopyProgress};
use proto::BoxFuture;
use sql::Statement;
use sql::statement::CopyWhat;
use txn::Transaction;

use super::portal::{Bound, Prepared};
use super::{Block, NullSink, OwnerSession, privileges};

/// These replace the stored settings of the owner and of the database.
const SETTINGS: &[(&str, &str)] = &[
    ("session_replication_role", "replica"),
    ("search_path", ""),
    // The search for deadlocks does not see this session.
    ("lock_timeout", "1s"),
    ("statement_timeout", "0"),
    ("transaction_timeout", "0"),
    ("default_transaction_isolation", "serializable"),
    ("default_transaction_read_only", "off"),
    ("default_transaction_use_follower_reads", "off"),
];

/// An [`OwnerSession`] with `session_replication_role = replica`. Its transactions are never replayed. After any error
/// the caller rolls back. The number is its [origin](ReplicaSession::with_origin).
pub struct ReplicaSession(OwnerSession, Option<u32>);

/// A table and the columns that a publisher sends. It keeps its plan.
pub struct ReplicaTable(Prepared);

impl ReplicaTable {
    /// `copy` is a COPY FROM STDIN with these columns.
    ///
    /// # Errors
    /// If it cannot be parsed.
    pub fn new(copy: &str) -> Result<ReplicaTable> {
        Ok(ReplicaTable(Prepared::new(sql::parse(copy)?.pop(), Vec::new(), copy.to_owned())))
    }
}

impl ReplicaSession {
    /// Opens a session of a role.
    ///
    /// # Errors
    /// If the role or the database does not exist.
    pub fn open(
        node: &Arc<Node>,
        catalog: &Snapshot,
        database: DescriptorId,
        role: DescriptorId,
    ) -> Result<ReplicaSession> {
        let role =
            catalog.role_by_id(role).ok_or_else(|| corrupt("the owner of a subscription does not exist"))?;
        let session = OwnerSession::of_role(node, catalog, database, role, SETTINGS)?;
        session.0.shared.is_subscription.store(true, Ordering::Relaxed);
        Ok(ReplicaSession(session, None))
    }

    /// Replication slots show its transactions as those of the subscription with this id.
    pub fn with_origin(self, subscription: u32) -> ReplicaSession {
        ReplicaSession(self.0, Some(subscription))
    }

    /// `run_as_owner`: the code of tables runs as the role of the session, and not as their owners.
    pub fn keep_role(&self) {
        self.0.0.shared.is_subscription.store(false, Ordering::Relaxed);
    }

    /// Begins a transaction, in place of any that is open. Constraints that can be deferred are.
    pub fn begin(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let session = &mut self.0.0;
            session.rollback();
            session.enter_block();
            session.block = Block::Explicit;
            session.log.bar("the changes of a subscription");
            session.ensure_tx().await?;
            session.parts()?.0.effects.deferred.lock().set(None, true);
            Ok(())
        })
    }

    /// The catalog as the transaction sees it.
    ///
    /// # Errors
    /// If there is no transaction.
    pub fn catalog(&mut self) -> Result<Arc<Snapshot>> {
        Ok(self.0.0.parts()?.0.catalog.clone())
    }

    /// What finds objects by their names, in the catalog of the transaction.
    pub fn names(&mut self) -> Arc<dyn sql_eval::expr::Session> {
        self.0.0.statement_session()
    }

    /// The transaction itself.
    ///
    /// # Errors
    /// If there is none.
    pub fn txn(&mut self) -> Result<&mut Transaction> {
        Ok(self.0.0.parts()?.0.system_keys())
    }

    /// Shows the first copy of a table in pg_stat_progress_copy.
    pub fn show_copy(&self, table: DescriptorId) -> CopyProgress {
        let session = &self.0.0;
        CopyProgress::begin(&session.node, &session.shared, Some(table), CopyKind::FromPublisher)
    }

    /// See [`OwnerSession::run`].
    pub fn run<'a>(
        &'a mut self,
        text: &'a str,
        params: Vec<(Type, Datum)>,
    ) -> BoxFuture<'a, Result<Vec<Vec<Datum>>>> {
        self.0.run(text, params)
    }

    /// Locks a table as a writer does. The transaction commits only if no other one changes this descriptor.
    pub fn lock<'a>(&'a mut self, table: &'a ReplicaTable) -> BoxFuture<'a, Result<Arc<TableDescriptor>>> {
        Box::pin(async move { Ok(self.bind(table).await?.1) })
    }

    /// Makes changes, if the role may. Returns the rows that it has inserted.
    pub fn write<'a>(
        &'a mut self,
        table: &'a ReplicaTable,
        changes: ReplicaChanges,
    ) -> BoxFuture<'a, Result<Vec<RowKey>>> {
        Box::pin(async move {
            let (bound, table) = self.bind(table).await?;
            let session = &mut self.0.0;
            let mut state = session.statement_state(Arc::from([]))?;
            let rights = state.session.rights.clone();
            let needed = match changes {
                ReplicaChanges::Insert(_) => None,
                ReplicaChanges::Update(_) => Some(Privileges::UPDATE),
                ReplicaChanges::Delete(_) => Some(Privileges::DELETE),
            };
            match needed {
                None => bound.check_privileges()?,
                Some(needed) => {
                    rights.require(table.id, needed)?;
                    rights.require(table.id, Privileges::SELECT)?;
                }
            }
            let (tx, _) = session.parts()?;
            tx.add_table_reads(&privileges::role_reads(&rights));
            tx.statements += 1;
            let inserted = replica::write(copy_of(&bound)?, changes, &mut session.cx(&mut state)?).await?;
            session.cx(&mut state)?.keep_notifications();
            session.flush_notices(&mut NullSink).await;
            Ok(inserted)
        })
    }

    /// Commits the transaction.
    pub fn commit(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let session = &mut self.0.0;
            let has_written = session.parts()?.0.statements > 0;
            if let Some(subscription) = self.1 {
                let database = session.shared.database;
                session.parts()?.0.note_origin(database, subscription)?;
            }
            let committed = session.commit_log().await;
            session.flush_notices(&mut NullSink).await;
            if has_written {
                // The node collects only from the sessions that it lists.
                session.node.keep_counts(&session.shared);
            }
            committed
        })
    }

    /// Ends the transaction, if there is one.
    pub fn rollback(&mut self) {
        self.0.rollback();
    }

    /// Begins a statement that writes to a table.
    async fn bind(&mut self, table: &ReplicaTable) -> Result<(Arc<Bound>, Arc<TableDescriptor>)> {
        let session = &mut self.0.0;
        session.record_anew();
        let (tx, _) = session.parts()?;
        tx.begin_statement()?;
        if tx.has_moved() {
            tx.follow_catalog().await?;
        }
        let bound = session.bind_prepared(&table.0).await?;
        session.lock_weakly_to_run(&bound).await?;
        let CopyWhat::From { table, .. } = copy_of(&bound)? else { return Err(no_copy()) };
        let table = table.clone();
        Ok((bound, table))
    }
}

fn copy_of(bound: &Bound) -> Result<&CopyWhat> {
    match &bound.statement {
        Some(Statement::Copy(copy)) => Ok(&copy.what),
        _ => Err(no_copy()),
    }
}

fn no_copy() -> Error {
    Error::internal("the table of a replica is not described by COPY FROM")
}
