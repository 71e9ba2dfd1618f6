//! The transaction of a session: it is begun at the first statement, and has its own view of the catalog and its
//! savepoints.

use std::sync::Arc;

use base::map::{HashMap, HashSet};
use base::{Span, Timestamp};
use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Error, Result};
use parking_lot::Mutex;
use proto::Notification;
use txn::{FailureKind, FirstAttempt, RetryPolicy, TxnOptions};

use super::builds::Online;
use super::deferred::Deferred;
use super::open_objects::OpenObjects;
use super::own_catalog::{OwnCatalog, SavedCatalog};
use super::statement_order::StatementOrder;
use super::{Dependence, SessionShared, SettingsFrame};
use crate::error::from_txn;
use crate::kv::Txn;
use crate::node::Node;
use crate::settings::Settings;
use crate::stored_catalog::StoredCatalog;

/// The timestamp at which a transaction reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadsAt {
    /// The time when it begins. It may move forward.
    Now,
    /// A timestamp in the past, from AS OF SYSTEM TIME.
    AsOf(Timestamp),
    /// The timestamp of an earlier attempt whose results the client has seen.
    Shown(Timestamp),
}

/// A transaction of a session.
pub struct Tx {
    pub txn: Txn,
    /// It reads AS OF SYSTEM TIME.
    pub is_as_of: bool,
    /// It belongs to a build, and only evaluates expressions. It takes no locks.
    pub is_detached: bool,
    /// The catalog as this transaction sees it, including its own changes.
    pub catalog: Arc<Snapshot>,
    /// The committed catalog.
    pub(super) stored: Arc<StoredCatalog>,
    /// What `catalog` is made of.
    pub(super) own: OwnCatalog,
    /// Databases whose sessions end at the commit.
    pub dropped_databases: Vec<DescriptorId>,
    /// The objects whose descriptors the commit validates, and how much of each.
    pub(super) planned: HashMap<DescriptorId, Dependence>,
    /// The written tables among them, whose foreign keys have been followed.
    pub(super) linked: HashSet<DescriptorId>,
    /// It writes as a role whose privileges are checked: see [`Dependence::Granted`].
    pub(super) needs_grants: bool,
    /// The tables whose barriers are in the read set (K5).
    pub(crate) guarded: HashSet<u32>,
    /// A statement that only reads may have run without taking its table locks.
    pub(crate) skipped_table_locks: bool,
    /// The commit follows the client's current statement at once, and a conflict would be retried.
    pub is_last_statement: bool,
    pub deferred: Arc<Mutex<Deferred>>,
    /// Spans whose rows are dropped: they are deleted once no reader needs them any more.
    pub discarded: Vec<Span>,
    /// The storage that its commit publishes.
    pub(crate) private_storage: Option<Box<crate::private_load::PrivateStorage>>,
    /// Its last COPY FROM, which pg_stat_progress_copy shows again during a private load.
    pub last_copy: Option<Box<system_views::CopyStatus>>,
    pub online: Online,
    pub savepoints: Vec<SavepointFrame>,
    pub notifications: Vec<Notification>,
    /// The number of statements that have succeeded.
    pub statements: u64,
    /// The number of cursor names that routines have generated. A replay generates the same names.
    pub unnamed_cursors: u64,
    pub(super) order: StatementOrder,
    pub open_objects: OpenObjects,
    pub has_used_large_objects: bool,
    /// It may have changed the record of a job, so its commit makes all nodes look.
    pub wakes_jobs: bool,
    /// Set if it has changed the regions of a database.
    pub places: Option<Box<crate::regions::PendingPlaces>>,
}

/// A named savepoint, and the state that it restores.
pub struct SavepointFrame {
    pub name: String,
    savepoint: txn::Savepoint,
    catalog: SavedCatalog,
    deferred: Deferred,
    discarded: usize,
    online: Online,
    settings: Settings,
    frame: Option<SettingsFrame>,
    notifications: usize,
    read_only: bool,
    changes: crate::counters::SavedChanges,
    /// The position to restore in [`SessionLocks`](advisory_locks::SessionLocks).
    pub advisory: usize,
}

/// The state before a DDL statement that may have to run again.
pub struct DdlMark {
    savepoint: txn::Savepoint,
    catalog: SavedCatalog,
    discarded: usize,
    builds: usize,
}

/// How often a transaction is begun that meets a conflict before its first statement.
const BEGIN_MAX: u32 = 10;

/// Begins a transaction, and loads the catalog as of its snapshot.
pub async fn begin(stored: &StoredCatalog, options: TxnOptions) -> Result<(Txn, Arc<Snapshot>)> {
    begin_with(stored, options, false).await
}

/// The same with exactly the temporary tables of that time, which costs a request.
pub(crate) async fn begin_exactly(
    stored: &StoredCatalog,
    options: TxnOptions,
) -> Result<(Txn, Arc<Snapshot>)> {
    begin_with(stored, options, true).await
}

async fn begin_with(
    stored: &StoredCatalog,
    options: TxnOptions,
    is_exact: bool,
) -> Result<(Txn, Arc<Snapshot>)> {
    let is_present = options.read_at.or(options.stay_at).is_none();
    let mut attempts = stored.coordinator().attempts(RetryPolicy::at_once(BEGIN_MAX));
    loop {
        let connections = stored.coordinator().connections();
        let txn = stored.coordinator().wait_begin(options.clone()).await;
        let mut txn = Txn::new(txn.map_err(|error| from_txn(&error))?);
        txn.begin_statement()?;
        let found = if is_exact { stored.exactly_at(&mut txn).await } else { stored.at(&mut txn).await };
        let failure = match &found {
            Err(error) => FailureKind::from(error),
            // The other nodes may have given this one up, and then its snapshot may lie below a commit that has waited (G1).
            Ok(_) if is_present && stored.coordinator().connections() != connections => {
                FailureKind::Conflict(None)
            }
            Ok(_) => return Ok((txn, found?)),
        };
        if !attempts.retry_after(failure).await {
            return Ok((txn, found?));
        }
    }
}

impl Tx {
    /// Begins a transaction and takes its snapshot. `first`: data of the first attempt, if this is a retry.
    pub async fn begin(
        stored: &Arc<StoredCatalog>,
        memory: &base::memory::Account,
        first: Option<FirstAttempt>,
        moment: ReadsAt,
    ) -> Result<Tx> {
        let memory = Some(memory.clone());
        let (read_at, stay_at) = match moment {
            ReadsAt::Now => (None, None),
            ReadsAt::AsOf(at) => (Some(at), None),
            ReadsAt::Shown(at) => (None, Some(at)),
        };
        let options = TxnOptions { first_attempt: first, read_at, stay_at, memory, ..TxnOptions::default() };
        let (txn, catalog) = begin(stored, options).await?;
        Ok(Tx::new(txn, catalog, stored, read_at.is_some()))
    }

    /// [`Tx::begin`] for the present, if that needs no waiting: this node knows that its catalog is the newest.
    pub fn begin_at_once(
        stored: &Arc<StoredCatalog>,
        memory: &base::memory::Account,
        first: Option<FirstAttempt>,
    ) -> Option<Tx> {
        let options =
            TxnOptions { first_attempt: first, memory: Some(memory.clone()), ..TxnOptions::default() };
        let mut txn = Txn::new(stored.coordinator().begin(options).ok()?);
        txn.begin_statement().ok()?;
        let catalog = stored.known_at(txn.read_ts())?;
        Some(Tx::new(txn, catalog, stored, false))
    }

    /// A transaction that is never used: it takes the place of this one while that is lent to a routine.
    pub fn vacant(&self) -> Result<Tx> {
        let txn = self.stored.coordinator().begin(TxnOptions::default()).map_err(|error| from_txn(&error))?;
        Ok(Tx::new(Txn::new(txn), self.catalog.clone(), &self.stored, false))
    }

    /// A transaction that reads at exactly this timestamp, with this catalog.
    pub async fn detached(stored: &Arc<StoredCatalog>, at: Timestamp, catalog: Arc<Snapshot>) -> Result<Tx> {
        let options = TxnOptions { read_at: Some(at), ..TxnOptions::default() };
        let mut txn =
            Txn::new(stored.coordinator().wait_begin(options).await.map_err(|error| from_txn(&error))?);
        txn.begin_statement()?;
        Ok(Tx { is_detached: true, ..Tx::new(txn, catalog, stored, false) })
    }

    fn new(txn: Txn, catalog: Arc<Snapshot>, stored: &Arc<StoredCatalog>, is_as_of: bool) -> Tx {
        let own = OwnCatalog::new(catalog.clone(), txn.read_ts());
        Tx {
            txn,
            is_as_of,
            is_detached: false,
            stored: stored.clone(),
            own,
            catalog,
            dropped_databases: Vec::new(),
            planned: HashMap::default(),
            linked: HashSet::default(),
            needs_grants: false,
            guarded: HashSet::default(),
            skipped_table_locks: false,
            is_last_statement: false,
            deferred: Arc::default(),
            discarded: Vec::new(),
            private_storage: None,
            last_copy: None,
            online: Online::default(),
            savepoints: Vec::new(),
            notifications: Vec::new(),
            statements: 0,
            unnamed_cursors: 0,
            order: StatementOrder::default(),
            open_objects: OpenObjects::default(),
            has_used_large_objects: false,
            wakes_jobs: false,
            places: None,
        }
    }

    /// Whether it has done nothing yet that COMMIT or ROLLBACK would have to handle.
    pub fn is_untouched(&self) -> bool {
        self.statements == 0 && !self.txn.has_writes() && !self.has_ddl()
    }

    /// Whether a new transaction at the same snapshot would see and hold the same.
    pub fn has_only_read(&self) -> bool {
        !self.is_as_of && !self.txn.has_writes() && !self.txn.has_locks() && !self.has_ddl()
    }

    /// Whether a statement has used or changed a table.
    pub fn has_used(&self, table: DescriptorId) -> bool {
        self.planned.contains_key(&table) || self.has_changed(table)
    }

    /// Whether a statement has used a table, a view or a large object.
    pub fn has_used_a_table(&self) -> bool {
        self.has_used_large_objects || self.planned.keys().any(|id| self.catalog.table_by_id(*id).is_some())
    }

    /// Before a DDL statement. [`Tx::keep_ddl`] or [`Tx::undo_ddl`] must follow, unless the statement is stopped.
    pub fn mark_ddl(&mut self) -> DdlMark {
        let (discarded, builds) = (self.discarded.len(), self.online.builds.len());
        DdlMark { savepoint: self.txn.savepoint(), catalog: self.save_catalog(), discarded, builds }
    }

    pub fn keep_ddl(&mut self, mark: DdlMark) {
        self.txn.release(mark.savepoint);
    }

    /// Takes back what the statement has written. Its locks stay.
    pub fn undo_ddl(&mut self, mark: DdlMark) {
        self.txn.rollback_to(mark.savepoint);
        self.txn.release(mark.savepoint);
        self.discarded.truncate(mark.discarded);
        self.online.builds.truncate(mark.builds);
        self.restore_catalog(mark.catalog);
    }

    /// SAVEPOINT.
    pub fn set_savepoint(&mut self, name: &str, shared: &SessionShared) {
        let savepoint = self.txn.savepoint();
        shared.transaction_ids.lock().enter(self.savepoints.len());
        shared.table_locks.set_savepoints(self.savepoints.len() + 1);
        self.savepoints.push(SavepointFrame {
            name: name.to_owned(),
            savepoint,
            catalog: self.save_catalog(),
            deferred: self.deferred.lock().clone(),
            discarded: self.discarded.len(),
            online: self.online.clone(),
            settings: shared.settings(),
            frame: shared.frame.lock().clone(),
            notifications: self.notifications.len(),
            read_only: shared.is_read_only(),
            changes: shared.counters.savepoint(),
            advisory: shared.advisory.mark(),
        });
    }

    fn find(&self, name: &str) -> Result<usize> {
        self.savepoints.iter().rposition(|frame| frame.name == name).ok_or_else(|| {
            Error::new(sqlstate::INVALID_SAVEPOINT, format!("savepoint \"{name}\" does not exist"))
        })
    }

    /// ROLLBACK TO SAVEPOINT. Returns the savepoint's position, counted from the first.
    pub fn rollback_to(&mut self, name: &str, shared: &SessionShared) -> Result<usize> {
        let at = self.find(name)?;
        self.savepoints.truncate(at + 1);
        shared.transaction_ids.lock().enter(at);
        self.open_objects.close_where(|object| object.depth > at);
        let Some(frame) = self.savepoints.last() else { return Ok(at) };
        self.txn.rollback_to(frame.savepoint);
        self.txn.unlock_since(frame.savepoint);
        let catalog = frame.catalog.clone();
        *self.deferred.lock() = frame.deferred.clone();
        let mut settings = frame.settings.clone();
        shared.change_settings(|now| {
            settings.generation = now.generation + 1;
            *now = settings;
        });
        *shared.frame.lock() = frame.frame.clone();
        self.discarded.truncate(frame.discarded);
        self.online = frame.online.clone();
        self.notifications.truncate(frame.notifications);
        shared.advisory.rollback_to(frame.advisory);
        shared.table_locks.rollback_to(at + 1);
        shared.set_read_only(frame.read_only);
        shared.counters.rollback_to(&frame.changes);
        self.restore_catalog(catalog);
        Ok(at)
    }

    /// After a statement has failed: frees the row locks that were taken since the last savepoint.
    pub fn unlock_since_savepoint(&mut self) {
        if let Some(frame) = self.savepoints.last() {
            self.txn.unlock_since(frame.savepoint);
        }
    }

    /// RELEASE SAVEPOINT. Returns the savepoint's position, counted from the first.
    pub fn release(&mut self, name: &str, shared: &SessionShared) -> Result<usize> {
        let at = self.find(name)?;
        shared.transaction_ids.lock().leave(at);
        shared.table_locks.set_savepoints(at);
        self.open_objects.release(at);
        for frame in self.savepoints.drain(at..).rev() {
            self.txn.release(frame.savepoint);
            shared.set_read_only(frame.read_only);
        }
        Ok(at)
    }

    /// Whether COMMIT has nothing to write or to send.
    pub fn changes_nothing(&self) -> bool {
        !self.txn.has_writes()
            && !self.has_ddl()
            && self.discarded.is_empty()
            && self.notifications.is_empty()
    }

    /// COMMIT, after deferred constraints have been checked. An error comes with its cause, as from [`Txn::commit`].
    pub async fn commit(mut self, node: &Arc<Node>) -> Result<txn::Committed> {
        let mut published = None;
        for (key, value) in crate::dropped_data::notes(node, &self.discarded) {
            self.txn.put(key, value)?;
        }
        let (mut has_schedules, mut lacks_choices) = (false, false);
        if self.has_ddl() {
            self.check_cluster_version(node)?;
            let lacks = |descriptor| crate::older_definitions::lacks_choices(&self.catalog, descriptor);
            lacks_choices = self.changed().filter_map(|id| self.catalog.get(id)).any(lacks);
            published = Some(Box::pin(self.publish(node)).await?);
            let written = Box::pin(crate::row_ttl::write_schedules(&mut self, node)).await;
            has_schedules = written.map_err(crate::error::from_operation)?;
        }
        let temporary = published.as_ref().filter(|it| it.shared_version < it.version).map(|it| it.version);
        let temporary = self.own.session.take().zip(temporary);
        let Tx { txn, notifications, dropped_databases, wakes_jobs, private_storage, .. } = self;
        let outgoing = node.channels.admit(notifications)?;
        if let Some((session, version)) = &temporary {
            session.temporary_commits.begin_commit(*version);
        }
        let committed = txn.commit().await;
        if let Some((session, _)) = &temporary {
            session.temporary_commits.end_commit(committed.as_ref().err());
        }
        if has_schedules || wakes_jobs {
            // Also after an unknown outcome.
            node.durable_jobs.announce().await;
        }
        let committed = committed?;
        if private_storage.is_some() {
            node.counters.loads.published.inc();
        }
        if let Some(catalog) = published {
            node.catalog.keep(&catalog);
            node.garbage.notify_one();
            if lacks_choices {
                node.older_definitions.notify_one();
            }
            // Sessions may have logged in since DROP DATABASE looked for them.
            for database in dropped_databases {
                node.terminate(&node.sessions_in(database).await).await;
            }
        }
        if let Some(outgoing) = outgoing {
            node.notify(outgoing);
        }
        Ok(committed)
    }
}
