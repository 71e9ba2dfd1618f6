//! [`Tx`]: one attempt of a session's transaction. It is begun at the first statement, and has its own view of the catalog.
//!
//! Here is all that needs a `Tx` or a [`StatementSession`](statement::StatementSession): reads and writes ([`kv`]), locks,
//! built-in functions, the commit, and the background work that runs in such transactions ([`analyzer`], [`garbage`]).

pub mod analyzer;
mod change_order;
mod cron;
pub mod deferred;
mod effects;
mod fixed_reads;
pub mod garbage;
pub mod idempotency;
pub mod kv;
pub mod large_object_store;
mod limit_checks;
pub mod open_objects;
pub mod own_catalog;
pub mod placing;
pub mod private_load;
pub mod row_ttl;
mod savepoints;
pub mod statement;
mod statement_order;
pub mod table_locks;
pub mod table_usage;
pub mod temporary;
mod unpublished;

use std::sync::Arc;

use base::Timestamp;
use base::map::HashSet;
use catalog::{DescriptorId, Snapshot};
use datum::{Error, Result};
use txn::{FirstAttempt, Pin, Transaction, TxnOptions};

use self::effects::Effects;
pub use self::effects::{EffectsMark, Undo};
use self::kv::{Postponed, Reads, RowLocks, SharedSnapshot, SnapshotNotes, Writes};
use self::open_objects::OpenObjects;
use self::own_catalog::OwnCatalog;
use self::own_catalog::dependence::Dependences;
use self::savepoints::SavepointFrame;
pub use self::statement::{AsyncOperation, OpenPortal, StatementSession};
pub use self::statement_order::RowWrite;
use self::statement_order::StatementOrder;
use self::table_usage::TableUsage;
use crate::basics::error::from_commit;
use crate::node::stored_catalog::{self, StoredCatalog};
use crate::node::{Node, dropped_data};
use crate::session::limits::Committing;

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

/// A transaction of a session: the transaction on keys, and all that SQL adds to it.
pub struct Tx {
    /// Only the methods of `Tx` use it. Other code has [`Tx::txn`] and the methods beside that.
    txn: Transaction,
    /// The read timestamp, shared with the session's functions.
    pub snapshot: Arc<SharedSnapshot>,
    /// It only evaluates expressions or reads one fixed snapshot, for example for a build. It takes no locks.
    pub is_detached: bool,
    /// The catalog as this transaction sees it, including its own changes.
    pub catalog: Arc<Snapshot>,
    /// The committed catalog.
    stored: Arc<StoredCatalog>,
    /// What `catalog` is made of.
    own: OwnCatalog,
    dependences: Dependences,
    pub reads: Reads,
    pub writes: Writes,
    /// What the client's current statement has read and written.
    pub usage: TableUsage,
    pub(crate) postponed: Postponed,
    pub row_locks: RowLocks,
    pub table_locks: TableLockNotes,
    pub effects: Effects,
    pub savepoints: Vec<SavepointFrame>,
    /// The number of statements that have succeeded.
    pub statements: u64,
    /// The number of cursor names that routines have generated. A replay generates the same names.
    pub unnamed_cursors: u64,
    order: StatementOrder,
    pub open_objects: OpenObjects,
    /// Its last COPY FROM, which pg_stat_progress_copy shows again during a private load.
    pub last_copy: Option<Box<system_views::CopyStatus>>,
    /// Set once the limits of its session have admitted its commit.
    pub committing: Option<Box<Committing>>,
}

/// What a transaction notes about its table locks. The locks themselves belong to its session.
#[derive(Default)]
pub struct TableLockNotes {
    /// The tables whose barriers are in the read set (K5).
    pub(crate) guarded: HashSet<u32>,
    /// A statement that only reads may have run without taking its table locks.
    pub(crate) are_skipped: bool,
    /// The commit follows the client's current statement at once, and a conflict would be retried.
    pub is_last_statement: bool,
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
        let (txn, catalog) = stored_catalog::begin(stored, options).await?;
        Ok(Tx::new(txn, catalog, stored))
    }

    /// [`Tx::begin`] for the present, if that needs no waiting: this node knows that its catalog is the newest.
    pub fn begin_at_once(
        stored: &Arc<StoredCatalog>,
        memory: &base::memory::Account,
        first: Option<FirstAttempt>,
    ) -> Option<Tx> {
        let options =
            TxnOptions { first_attempt: first, memory: Some(memory.clone()), ..TxnOptions::default() };
        let mut txn = stored.coordinator().begin(options).ok()?;
        txn.begin_statement().ok()?;
        let catalog = stored.known_at(txn.snapshot_ts())?;
        Some(Tx::new(txn, catalog, stored))
    }

    /// A transaction that reads at exactly this timestamp, with this catalog.
    pub async fn detached(stored: &Arc<StoredCatalog>, at: Timestamp, catalog: Arc<Snapshot>) -> Result<Tx> {
        Ok(Tx::detached_from(stored.coordinator().read_at(at).await?, catalog, stored))
    }

    /// A detached transaction, from one that reads at a fixed timestamp and has begun a statement.
    pub(crate) fn detached_from(txn: Transaction, catalog: Arc<Snapshot>, stored: &Arc<StoredCatalog>) -> Tx {
        Tx { is_detached: true, ..Tx::new(txn, catalog, stored) }
    }

    fn new(mut txn: Transaction, catalog: Arc<Snapshot>, stored: &Arc<StoredCatalog>) -> Tx {
        Tx {
            snapshot: txn.share_view(SnapshotNotes::default()),
            own: OwnCatalog::new(catalog.clone(), txn.snapshot_ts()),
            txn,
            is_detached: false,
            catalog,
            stored: stored.clone(),
            dependences: Dependences::default(),
            reads: Reads::default(),
            writes: Writes::default(),
            usage: TableUsage::default(),
            postponed: Postponed::default(),
            row_locks: RowLocks::default(),
            table_locks: TableLockNotes::default(),
            effects: Effects::default(),
            savepoints: Vec::new(),
            statements: 0,
            unnamed_cursors: 0,
            order: StatementOrder::default(),
            open_objects: OpenObjects::default(),
            last_copy: None,
            committing: None,
        }
    }

    /// Whether it reads AS OF SYSTEM TIME.
    pub fn is_as_of(&self) -> bool {
        self.txn.pin() == Some(Pin::Historical) && !self.is_detached
    }

    /// Whether it reads the past only because its node was cut off when it began.
    #[inline]
    pub fn is_stale(&self) -> bool {
        self.snapshot.is_stale.load(std::sync::atomic::Ordering::Relaxed)
    }

    /// Whether it has done nothing yet that COMMIT or ROLLBACK would have to handle.
    pub fn is_untouched(&self) -> bool {
        self.statements == 0 && !self.txn.has_writes() && !self.has_ddl()
    }

    /// Whether a new transaction at the same snapshot would see and hold the same.
    pub fn has_only_read(&self) -> bool {
        !self.is_as_of() && !self.txn.has_writes() && !self.has_locks() && !self.has_ddl()
    }

    /// Whether a statement has used or changed a table.
    pub fn has_used(&self, table: DescriptorId) -> bool {
        self.dependences.planned.contains_key(&table) || self.has_changed(table)
    }

    /// Whether a statement has used a table, a view or a large object.
    pub fn has_used_a_table(&self) -> bool {
        self.open_objects.is_used
            || self.dependences.planned.keys().any(|id| self.catalog.table_by_id(*id).is_some())
    }

    /// Whether COMMIT has nothing to write or to send.
    pub fn changes_nothing(&self) -> bool {
        !self.txn.has_writes()
            && !self.has_ddl()
            && self.effects.discarded.is_empty()
            && self.effects.notifications.is_empty()
    }

    /// Makes jobs and schedules follow the roles that it has created, renamed or dropped (J8). The catalog is locked.
    /// Returns whether there are such roles.
    async fn rename_job_users(&mut self, node: &Node) -> txn::Result<bool> {
        // For each name: what replaces it, in the records that were created before a time.
        let mut names = std::collections::BTreeMap::new();
        for id in self.changed() {
            let old = self.committed_catalog().role_by_id(id).map(|role| &role.name);
            let new = self.catalog.role_by_id(id).map(|role| &role.name);
            if old == new {
                continue;
            }
            if let Some(old) = old {
                names.insert(old.clone(), (self.catalog.present_role_name(id, old), base::Timestamp::MAX));
            }
            if let Some(new) = new {
                // A node of 0.5.0 leaves the name in the records when it drops or renames a role.
                let dropped = catalog::RoleDescriptor::name_after_drop(new);
                names.entry(new.clone()).or_insert((dropped, self.txn.age()));
            }
        }
        if names.is_empty() {
            return Ok(false);
        }
        let renamed = |user: &str, created: base::Timestamp| {
            names.get(user).filter(|(_, before)| created < *before).map(|(name, _)| name.clone())
        };
        node.durable_jobs.rename_users(&mut self.txn, &renamed).await?;
        Ok(true)
    }

    /// COMMIT, after deferred constraints have been checked. An error comes with its cause, see [`from_commit`].
    pub async fn commit(mut self, node: &Arc<Node>) -> Result<txn::Committed> {
        let mut published = None;
        for (key, value) in dropped_data::notes(node, &self.effects.discarded) {
            self.put(key, value)?;
        }
        let (mut has_schedules, mut lacks_choices) = (false, false);
        let mut limits_before = 0;
        let mut has_role_names = false;
        let mut vector_tables = Vec::new();
        if self.has_ddl() {
            let tables = self.changed().filter_map(|id| self.catalog.table_by_id(id));
            let has_cells =
                |table: &&Arc<catalog::TableDescriptor>| table.indexes.iter().any(|it| it.cells().is_some());
            vector_tables.extend(tables.filter(has_cells).map(|table| table.id));
            limits_before = node.catalog.limits.generation();
            let lacks = |descriptor| own_catalog::older_definitions::lacks_choices(&self.catalog, descriptor);
            lacks_choices = self.changed().filter_map(|id| self.catalog.get(id)).any(lacks);
            published = Some(self.publish().await?);
            has_role_names = self.rename_job_users(node).await?;
            let written = row_ttl::write_schedules(&mut self, node).await;
            has_schedules = written?;
        }
        if self.has_ddl() || self.effects.changed_cron.is_some() {
            has_schedules |= cron::write_schedules(&mut self, node).await?;
        }
        let temporary = published.as_ref().filter(|it| it.shared_version < it.version).map(|it| it.version);
        let temporary = self.own.session.take().zip(temporary);
        if self.has_postponed() {
            return Err(Error::internal("a transaction commits before the checks of its keys"));
        }
        let Tx { txn, effects, .. } = self;
        let Effects { notifications, dropped_databases, ddl_events, wakes_jobs, private_storage, .. } =
            effects;
        let outgoing = node.channels.admit(notifications)?;
        let _notifying = if outgoing.is_some() { node.prepare_to_notify().await? } else { None };
        if let Some((session, version)) = &temporary {
            session.temporary_commits.begin_commit(*version);
        }
        let committed = txn.commit().await.map_err(from_commit);
        if let Some((session, _)) = &temporary {
            session.temporary_commits.end_commit(committed.as_ref().err());
        }
        if has_schedules || has_role_names || wakes_jobs {
            // Also after an unknown outcome.
            node.durable_jobs.announce().await;
        }
        let committed = committed?;
        if private_storage.is_some() {
            node.counters.loads.published.inc();
        }
        for event in ddl_events {
            node.record_event(event.kind, event.detail, Some(event.client));
        }
        if let Some(catalog) = published {
            node.catalog.keep(&catalog);
            node.touch_tables(&vector_tables);
            if (has_role_names || node.catalog.limits.generation() != limits_before)
                && let Some(gateways) = node.gateways.get()
            {
                // A node whose statements are all long would not read the catalog by itself (RL1). Nor would
                // an idle one, which must not show its sessions under a name that another role may get.
                gateways.refresh_limits().await;
            }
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
