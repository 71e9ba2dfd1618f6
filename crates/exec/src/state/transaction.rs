//! The transaction of a session: it is begun at the first statement, and has its own view of the catalog and its
//! savepoints.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::map::HashSet;
use base::version::Version;
use base::{Span, Timestamp};
use catalog::{
    Descriptor, DescriptorId, RelationKind, Scope, Snapshot, TableDescriptor, TableStatistics, encoding,
};
use datum::error::sqlstate;
use datum::{Error, Result};
use parking_lot::Mutex;
use proto::Notification;
use sql::plan::Query;
use txn::{FirstAttempt, TxnOptions};

use super::deferred::Deferred;
use super::open_objects::OpenObjects;
use super::{SessionShared, SettingsFrame};
use crate::error::{from_txn, is_retryable};
use crate::kv::Txn;
use crate::node::Node;
use crate::settings::Settings;
use crate::stored_catalog::{self, StoredCatalog};

/// The timestamp at which a transaction reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadsAt {
    /// The time when it begins. It may move forward.
    Now,
    /// A timestamp in the past, from AS OF SYSTEM TIME.
    AsOf(Timestamp),
    /// The timestamp of an earlier attempt whose results the client has seen.
    Shown(Timestamp),
}

/// A transaction of a session.
pub(crate) struct Tx {
    pub txn: Txn,
    /// It reads AS OF SYSTEM TIME.
    pub is_as_of: bool,
    /// The catalog as this transaction sees it, including its own changes.
    pub catalog: Arc<Snapshot>,
    /// The committed catalog.
    stored: Arc<StoredCatalog>,
    /// The version of the committed catalog that `catalog` is based on.
    base_version: u64,
    /// The timestamp of `catalog`.
    catalog_ts: Timestamp,
    /// Descriptors that the transaction has changed.
    changed: BTreeSet<DescriptorId>,
    /// The changed descriptors of temporary objects, which only its own session sees.
    private: BTreeSet<DescriptorId>,
    /// The part of the catalog that its changes depend on. A rollback to a savepoint does not narrow it.
    scope: Option<Scope>,
    /// Databases whose sessions end at the commit.
    pub dropped_databases: Vec<DescriptorId>,
    /// Tables whose descriptors are in the read set.
    planned: HashSet<DescriptorId>,
    /// The written tables among them, whose foreign keys have been followed.
    linked: HashSet<DescriptorId>,
    pub deferred: Arc<Mutex<Deferred>>,
    /// Spans whose rows are dropped: they are deleted once no reader needs them any more.
    pub discarded: Vec<Span>,
    pub savepoints: Vec<SavepointFrame>,
    pub notifications: Vec<Notification>,
    /// The number of statements that have succeeded.
    pub statements: u64,
    /// The number of cursor names that routines have generated. A replay generates the same names.
    pub unnamed_cursors: u64,
    pub open_objects: OpenObjects,
}

/// A named savepoint, and the state that it restores.
pub(crate) struct SavepointFrame {
    pub name: String,
    savepoint: txn::Savepoint,
    catalog: Arc<Snapshot>,
    base_version: u64,
    catalog_ts: Timestamp,
    changed: BTreeSet<DescriptorId>,
    private: BTreeSet<DescriptorId>,
    deferred: Deferred,
    discarded: usize,
    settings: Settings,
    frame: Option<SettingsFrame>,
    notifications: usize,
    read_only: bool,
    changes: crate::counters::SavedChanges,
    /// The position to restore in [`SessionLocks`](crate::advisory::SessionLocks).
    pub advisory: usize,
}

/// How often a transaction is begun that meets a conflict before its first statement.
const BEGIN_MAX: u32 = 10;

/// Begins a transaction, and loads the catalog as of its snapshot.
pub(crate) async fn begin(stored: &StoredCatalog, options: TxnOptions) -> Result<(Txn, Arc<Snapshot>)> {
    let mut tries = 1;
    loop {
        let txn = stored.coordinator().wait_begin(options.clone()).await;
        let mut txn = Txn::new(txn.map_err(|error| from_txn(&error))?);
        txn.begin_statement()?;
        match stored.at(&mut txn, false).await {
            Err(error) if is_retryable(&error) && tries < BEGIN_MAX => tries += 1,
            found => return Ok((txn, found?)),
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

    fn new(txn: Txn, catalog: Arc<Snapshot>, stored: &Arc<StoredCatalog>, is_as_of: bool) -> Tx {
        let catalog_ts = txn.read_ts();
        Tx {
            txn,
            is_as_of,
            base_version: catalog.version,
            stored: stored.clone(),
            catalog_ts,
            catalog,
            changed: BTreeSet::new(),
            private: BTreeSet::new(),
            scope: None,
            dropped_databases: Vec::new(),
            planned: HashSet::default(),
            linked: HashSet::default(),
            deferred: Arc::default(),
            discarded: Vec::new(),
            savepoints: Vec::new(),
            notifications: Vec::new(),
            statements: 0,
            unnamed_cursors: 0,
            open_objects: OpenObjects::default(),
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

    /// Whether it has changed the catalog.
    pub fn has_ddl(&self) -> bool {
        !self.changed.is_empty()
    }

    /// The descriptors that it has changed.
    pub fn changed(&self) -> impl Iterator<Item = DescriptorId> {
        self.changed.iter().copied()
    }

    /// Whether it has changed a part of the catalog that other sessions see.
    fn has_shared_ddl(&self) -> bool {
        self.changed.len() > self.private.len()
    }

    /// Whether the snapshot has moved since the catalog was read.
    pub fn has_moved(&self) -> bool {
        self.catalog_ts != self.txn.read_ts()
    }

    /// Before a statement is bound: if the snapshot has moved since the catalog was read, loads the catalog again.
    /// Descriptors that earlier statements used are in the read set and have not changed; others may have. If this
    /// transaction has executed DDL, a change by another transaction can be a conflict, here and at the commit
    /// ([`Tx::rebase`]). Temporary objects cannot conflict, and are copied to the new catalog.
    pub async fn follow_catalog(&mut self) -> Result<()> {
        while self.has_moved() {
            let (as_of, changing) = (self.txn.read_ts(), self.has_ddl());
            if self.has_shared_ddl() {
                let version = self.stored.version_at(&mut self.txn).await?;
                self.rebase(version).await?;
            } else {
                let catalog = self.stored.at(&mut self.txn, changing).await?;
                if catalog.version != self.base_version {
                    self.base_version = catalog.version;
                    self.catalog = self.with_private(catalog);
                }
            }
            self.catalog_ts = as_of;
        }
        Ok(())
    }

    /// Bases its DDL on this version of the catalog. Returns 40001 unless its own changes are inside of one database,
    /// and those of other transactions outside of it.
    async fn rebase(&mut self, version: u64) -> Result<()> {
        if version == self.base_version {
            return Ok(());
        }
        let Some(Scope::Inside(database)) = self.scope else {
            return Err(stored_catalog::changed_concurrently());
        };
        let next = stored_catalog::rebase(&self.catalog, database, &self.changed, version, &mut self.txn);
        self.catalog = Arc::new(Box::pin(next).await?);
        self.base_version = version;
        Ok(())
    }

    /// Records that it has read the catalog beyond its own database. Then its DDL conflicts with all other DDL.
    pub fn read_all_databases(&mut self) {
        self.scope = Some(Scope::Cluster);
    }

    /// Widens the scope to that of a descriptor.
    fn note_scope(&mut self, id: DescriptorId) {
        match (self.scope, self.catalog.scope(id)) {
            (None, scope) => self.scope = scope,
            (Some(known), Some(scope)) if known != scope => self.scope = Some(Scope::Cluster),
            _ => {}
        }
    }

    /// Copies this transaction's changes of temporary objects to another version of the catalog.
    fn with_private(&self, catalog: Arc<Snapshot>) -> Arc<Snapshot> {
        if self.private.is_empty() {
            return catalog;
        }
        let mut next = (*catalog).clone();
        next.local = self.catalog.local + 1;
        for id in &self.private {
            match self.catalog.get(*id) {
                Some(descriptor) => next.put(*id, descriptor.clone()),
                None => {
                    next.remove(*id);
                }
            }
            if let Some(statistics) = self.catalog.statistics(*id) {
                next.put_statistics(*id, statistics);
            }
        }
        Arc::new(next)
    }

    /// Records a change of a descriptor. `private`: no other session can use it.
    fn note_change(&mut self, id: DescriptorId, private: bool) {
        let first = self.changed.insert(id);
        if !private {
            self.private.remove(&id);
        } else if first {
            self.private.insert(id);
        }
    }

    /// Whether a descriptor belongs to a temporary object that depends on nothing but types. These are added to the
    /// read set.
    fn is_private(&mut self, descriptor: &Descriptor) -> bool {
        let temporary = |schema: DescriptorId| {
            self.catalog.schema_by_id(schema).is_some_and(|schema| schema.temporary.is_some())
        };
        match descriptor {
            Descriptor::Schema(schema) => schema.temporary.is_some(),
            Descriptor::Routine(routine) if temporary(routine.schema) => {
                for id in routine.dependencies() {
                    self.txn.add_read(stored_catalog::read_span(id));
                }
                true
            }
            Descriptor::Sequence(sequence) => temporary(sequence.schema),
            Descriptor::Table(table)
                if table.kind == RelationKind::Table
                    && temporary(table.schema)
                    && table.triggers.is_empty() =>
            {
                for column in &table.columns {
                    if let Some(ty) = catalog::user_type_id(column.ty) {
                        self.txn.add_read(stored_catalog::read_span(ty));
                    }
                }
                true
            }
            _ => false,
        }
    }

    /// Whether a statement has used or changed a table.
    pub fn has_used(&self, table: DescriptorId) -> bool {
        self.planned.contains(&table) || self.changed.contains(&table)
    }

    /// Adds the descriptors that a query depends on to the read set.
    pub fn add_plan_reads(&mut self, query: &Query) {
        match query.writes {
            true => self.add_written_table_reads(&query.depends_on),
            false => self.add_table_reads(&query.depends_on),
        }
    }

    /// Adds the descriptors of these tables to the read set.
    pub fn add_table_reads(&mut self, tables: &[(DescriptorId, u64)]) {
        for (table, _) in tables {
            // System tables never change.
            if catalog::system::table_by_id(*table).is_none() && self.planned.insert(*table) {
                self.txn.add_read_with(stored_catalog::read_span(*table), &self.stored.version);
                if let Some(parent) =
                    self.catalog.table_by_id(*table).filter(|table| !table.inheritance.children.is_empty())
                {
                    let children: Vec<_> = parent.inheritance.children.iter().map(|id| (*id, 0)).collect();
                    self.add_table_reads(&children);
                }
            }
        }
    }

    /// Like `add_table_reads`, for tables that are written. Also adds the tables that their foreign keys lead to, because rows
    /// are looked up there: no other transaction may move these rows to another storage meanwhile.
    pub fn add_written_table_reads(&mut self, tables: &[(DescriptorId, u64)]) {
        self.add_table_reads(tables);
        let catalog = self.catalog.clone();
        let mut written: Vec<DescriptorId> = tables.iter().map(|(table, _)| *table).collect();
        while let Some(id) = written.pop() {
            let Some(table) = catalog.table_by_id(id) else { continue };
            let is_linked = !table.foreign_keys.is_empty() || !table.referenced_by.is_empty();
            let has_family = table.is_partition() || !table.inheritance.children.is_empty();
            if !(is_linked || has_family) || !self.linked.insert(id) {
                continue;
            }
            written.extend(&table.inheritance.children);
            written.extend(
                catalog
                    .partitioned_ancestors(table)
                    .filter(|above| !above.referenced_by.is_empty())
                    .map(|above| above.id),
            );
            let targets = table.foreign_keys.iter().map(|key| key.target);
            let others: Vec<_> =
                targets.chain(table.referenced_by.iter().copied()).map(|id| (id, 0)).collect();
            self.add_table_reads(&others);
            // A referential action also writes the referencing table.
            written.extend(table.referenced_by.iter().copied().filter(|child| {
                let keys = catalog.table_by_id(*child).map(|child| child.foreign_keys.as_slice());
                keys.unwrap_or_default().iter().any(|key| key.target == id && key.acts())
            }));
        }
    }

    /// Writes a descriptor.
    pub fn put(&mut self, id: DescriptorId, descriptor: Descriptor) -> Result<()> {
        stored_catalog::write(&mut self.txn, id, Some(&descriptor))?;
        let private = self.is_private(&descriptor);
        self.note_change(id, private);
        let snapshot = Arc::make_mut(&mut self.catalog);
        snapshot.local += 1;
        snapshot.put(id, descriptor);
        self.note_scope(id);
        Ok(())
    }

    /// Writes a table's descriptor as its next version.
    pub fn put_table(&mut self, mut table: TableDescriptor) -> Result<Arc<TableDescriptor>> {
        table.version = self.stored.next_version();
        let table = Arc::new(table);
        self.put(table.id, Descriptor::Table(table.clone()))?;
        Ok(table)
    }

    /// Removes a descriptor.
    pub fn remove(&mut self, id: DescriptorId) -> Result<()> {
        stored_catalog::write(&mut self.txn, id, None)?;
        let private = match self.catalog.get(id).cloned() {
            Some(descriptor) => self.is_private(&descriptor),
            None => false,
        };
        self.note_change(id, private);
        self.note_scope(id);
        let snapshot = Arc::make_mut(&mut self.catalog);
        snapshot.local += 1;
        snapshot.remove(id);
        Ok(())
    }

    /// Writes a table's statistics, which become visible with the next version of the catalog.
    pub fn put_statistics(&mut self, id: DescriptorId, statistics: TableStatistics) -> Result<()> {
        self.txn.put(catalog::keys::statistics(id), encoding::encode_statistics(&statistics)?)?;
        let private = match self.catalog.get(id).cloned() {
            Some(descriptor) => self.is_private(&descriptor),
            None => false,
        };
        self.note_change(id, private);
        self.note_scope(id);
        let snapshot = Arc::make_mut(&mut self.catalog);
        snapshot.local += 1;
        snapshot.put_statistics(id, Arc::new(statistics));
        Ok(())
    }

    /// SAVEPOINT.
    pub fn set_savepoint(&mut self, name: &str, shared: &SessionShared) {
        let savepoint = self.txn.savepoint();
        shared.transaction_ids.lock().enter(self.savepoints.len());
        self.savepoints.push(SavepointFrame {
            name: name.to_owned(),
            savepoint,
            catalog: self.catalog.clone(),
            base_version: self.base_version,
            catalog_ts: self.catalog_ts,
            changed: self.changed.clone(),
            private: self.private.clone(),
            deferred: self.deferred.lock().clone(),
            discarded: self.discarded.len(),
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
        // The snapshot may have moved since then: the next statement loads the catalog again.
        self.catalog = frame.catalog.clone();
        (self.base_version, self.catalog_ts) = (frame.base_version, frame.catalog_ts);
        self.changed = frame.changed.clone();
        self.private = frame.private.clone();
        *self.deferred.lock() = frame.deferred.clone();
        let mut settings = frame.settings.clone();
        shared.change_settings(|now| {
            settings.generation = now.generation + 1;
            *now = settings;
        });
        *shared.frame.lock() = frame.frame.clone();
        self.discarded.truncate(frame.discarded);
        self.notifications.truncate(frame.notifications);
        shared.advisory.rollback_to(frame.advisory);
        shared.set_read_only(frame.read_only);
        shared.counters.rollback_to(&frame.changes);
        Ok(at)
    }

    /// RELEASE SAVEPOINT. Returns the savepoint's position, counted from the first.
    pub fn release(&mut self, name: &str, shared: &SessionShared) -> Result<usize> {
        let at = self.find(name)?;
        shared.transaction_ids.lock().leave(at);
        self.open_objects.release(at);
        for frame in self.savepoints.drain(at..).rev() {
            self.txn.release(frame.savepoint);
            shared.set_read_only(frame.read_only);
        }
        Ok(at)
    }

    /// During an upgrade, the catalog must stay readable for the nodes of earlier releases.
    fn check_cluster_version(&self, node: &Node) -> Result<()> {
        if node.version.is_active(Version::RELEASE_0_3) {
            return Ok(());
        }
        for descriptor in self.changed.iter().filter_map(|id| self.catalog.get(*id)) {
            if let Some(feature) = encoding::unknown_to_second_release(descriptor)? {
                node.require_version(Version::RELEASE_0_3, feature)?;
            }
            if let Some(feature) = encoding::unknown_to_first_release(descriptor)? {
                node.require_version(Version::PLACEMENT, feature)?;
            }
        }
        Ok(())
    }

    /// Whether COMMIT has nothing to write or to send.
    pub fn changes_nothing(&self) -> bool {
        !self.txn.has_writes()
            && !self.has_ddl()
            && self.discarded.is_empty()
            && self.notifications.is_empty()
    }

    /// Writes its changes of the catalog as the next version, and returns that version.
    async fn publish(&mut self) -> Result<u64> {
        let version = stored_catalog::lock_version(&mut self.txn).await?;
        if self.has_shared_ddl() {
            self.rebase(version).await?;
        }
        stored_catalog::publish(&mut self.txn, version, &self.changed)
    }

    /// COMMIT, after deferred constraints have been checked. Returns the commit timestamp, or the read timestamp if
    /// nothing was written. An error comes with the conflict that a retry should wait for.
    pub async fn commit(
        mut self,
        node: &Arc<Node>,
    ) -> std::result::Result<Timestamp, (Error, Option<txn::Error>)> {
        let (mut version, read_ts) = (None, self.txn.read_ts());
        for span in &self.discarded {
            let (key, value) = crate::dropped_data::note(node, span);
            self.txn.put(key, value).map_err(|error| (error, None))?;
        }
        if self.has_ddl() {
            self.check_cluster_version(node).map_err(|error| (error, None))?;
            match Box::pin(self.publish()).await {
                Ok(published) => version = Some(published),
                Err(error) => {
                    let conflict = self.txn.take_conflict();
                    return Err((error, conflict));
                }
            }
        }
        let Tx { txn, mut catalog, base_version, notifications, dropped_databases, .. } = self;
        let commit_ts = txn.commit().await?;
        if let Some(version) = version {
            if version == base_version + 1 {
                // No other transaction has changed the catalog meanwhile.
                let snapshot = Arc::make_mut(&mut catalog);
                snapshot.version = version;
                snapshot.local = 0;
                node.catalog.keep(&catalog);
            }
            node.garbage.notify_one();
            // Sessions may have logged in since DROP DATABASE looked for them.
            for database in dropped_databases {
                Box::pin(async { node.terminate(&node.sessions_in(database).await).await }).await;
            }
        }
        if !notifications.is_empty() {
            node.notify(notifications);
        }
        Ok(commit_ts.unwrap_or(read_ts))
    }
}
