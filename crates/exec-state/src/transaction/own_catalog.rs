//! The catalog of a transaction: a committed snapshot, and its own changes on top of it.
//!
//! ```text
//!   committed   v41 ───────── others commit ─────────► v44 ──────────────► v45: its own commit
//!                │ own changes                          │ the same changes
//!   Tx::catalog  ▼ ── rebase, unless they depend on ──► ▼
//!                     what differs between v41 and v44
//! ```
//! docs/internals/catalog-changes.md has the invariants C1 to C8.

pub(crate) mod ddl_events;
pub(crate) mod dependence;
mod kept_catalog;
pub(crate) mod older_definitions;
mod standby;
mod stream_notes;
mod temporary_catalog;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span, Timestamp};
use catalog::{
    Change, Descriptor, DescriptorId, Lookups, Recording, RelationKind, Reliance, Snapshot, TableDescriptor,
    TableStatistics, encoding, keys,
};
use datum::Result;
use parking_lot::Mutex;
use proto::{BoxFuture, LockOptions, LockStrength, LockWait};
use txn::TxnOptions;

pub use self::dependence::Dependence;
use self::kept_catalog::KeptCatalog;
use self::temporary_catalog::is_confined;
use super::{StatementSession, Tx};
use crate::basics::planted::{self, Bug};
use crate::node::stored_catalog::{self, changed_concurrently};
use crate::session::SessionShared;
use crate::transaction::kv::Locking;

/// What [`Tx::catalog`] is made of.
pub(crate) struct OwnCatalog {
    /// The committed catalog that it is based on.
    base: Arc<Snapshot>,
    /// The timestamp at which that was read.
    base_ts: Timestamp,
    /// The base at a kept snapshot, once it has a newer one.
    pub kept: Option<Box<KeptCatalog>>,
    changes: OwnChanges,
    /// The id of each descriptor that it has written or removed, in that order. A rollback leaves them.
    written: Vec<DescriptorId>,
    /// By position in `written`: the weakest dependence that the write breaks, if its statement has said so.
    broken: BTreeMap<usize, Dependence>,
    /// The last number for [`Snapshot::local`]. None is used twice, not even after a rollback to a savepoint.
    last_local: u64,
    /// What its DDL has read, from the first such statement on.
    lookups: Option<Arc<Lookups>>,
    /// The keys of the names that it has given, and has not locked yet.
    unclaimed: Vec<Key>,
    /// The ids that it has given to new objects.
    new_ids: Mutex<BTreeSet<DescriptorId>>,
    /// The earlier bases on which the client has queried the catalog.
    queried: Vec<Arc<Snapshot>>,
    /// It has locked the version, and `base` is the newest catalog.
    is_newest: bool,
    /// The snapshot at which it has last loaded the temporary tables of all sessions.
    temporary_ts: Option<Timestamp>,
    /// The temporary schemas that no other transaction uses: that of its session, or those of sessions that have ended.
    schemas: Vec<DescriptorId>,
    /// The session for which it commits DDL, if that has a temporary schema.
    pub session: Option<Arc<SessionShared>>,
    /// It applies a layer of the primary, so it may change the catalog of a standby.
    is_applying: bool,
}

#[derive(Clone, Default)]
struct OwnChanges {
    descriptors: BTreeSet<DescriptorId>,
    /// Those of them that belong to temporary objects, which only its own session sees.
    private: BTreeSet<DescriptorId>,
    /// The tables with new statistics. They never conflict.
    analyzed: BTreeSet<DescriptorId>,
}

/// What a savepoint restores.
#[derive(Clone)]
pub(super) struct SavedCatalog {
    catalog: Arc<Snapshot>,
    changes: OwnChanges,
}

impl OwnCatalog {
    pub fn new(base: Arc<Snapshot>, base_ts: Timestamp) -> OwnCatalog {
        OwnCatalog {
            base,
            base_ts,
            kept: None,
            changes: OwnChanges::default(),
            written: Vec::new(),
            broken: BTreeMap::new(),
            last_local: 0,
            lookups: None,
            unclaimed: Vec::new(),
            new_ids: Mutex::default(),
            queried: Vec::new(),
            is_newest: false,
            temporary_ts: None,
            schemas: Vec::new(),
            session: None,
            is_applying: false,
        }
    }

    fn has_written_any(&self, changes: &[Change<'_>]) -> bool {
        changes.iter().any(|change| self.changes.descriptors.contains(&change.id))
    }
}

fn for_update(wait: Duration) -> LockOptions {
    LockOptions::new(LockStrength::Update, LockWait::Wait(wait))
}

impl Tx {
    /// Whether it has changed the catalog.
    pub fn has_ddl(&self) -> bool {
        !self.own.changes.descriptors.is_empty() || !self.own.changes.analyzed.is_empty()
    }

    /// The committed catalog on which its own changes lie.
    pub fn committed_catalog(&self) -> &Snapshot {
        &self.own.base
    }

    /// The same, if it has changes.
    pub fn catalog_below_changes(&self) -> Option<Arc<Snapshot>> {
        (self.catalog.local != 0).then(|| self.own.base.clone())
    }

    /// The descriptors that it has changed.
    pub fn changed(&self) -> impl Iterator<Item = DescriptorId> {
        self.own.changes.descriptors.iter().copied()
    }

    /// The descriptors that it has written or removed, in that order. The list only grows.
    pub fn written_descriptors(&self) -> &[DescriptorId] {
        &self.own.written
    }

    /// After a statement: notes the weakest dependence that each of its writes breaks. They begin at position `first` of
    /// [`Tx::written_descriptors`]. A statement inside of it has noted its own writes before.
    pub fn note_impact(&mut self, first: usize, broken_by: &dyn Fn(DescriptorId) -> Dependence) {
        for (at, id) in self.own.written.iter().enumerate().skip(first) {
            if self.own.base.get(*id).is_some() {
                self.own.broken.entry(at).or_insert_with(|| broken_by(*id));
            }
        }
    }

    /// Makes the commit conflict with the READ COMMITTED transactions that its DDL invalidates (RC7).
    fn break_dependences(&mut self) -> Result<()> {
        let mut broken = BTreeSet::new();
        for (at, id) in self.own.written.iter().enumerate() {
            let is_shared = self.own.base.get(*id).is_some() && !self.own.changes.private.contains(id);
            if is_shared && self.has_changed(*id) {
                broken.insert((*id, self.own.broken.get(&at).copied().unwrap_or(Dependence::Lookup)));
            }
        }
        broken.into_iter().try_for_each(|(id, weakest)| self.break_dependence(id, weakest))
    }

    /// Whether it has changed this descriptor.
    pub fn has_changed(&self, id: DescriptorId) -> bool {
        self.own.changes.descriptors.contains(&id)
    }

    /// The same for a descriptor that other sessions can see.
    pub(super) fn has_shared_change(&self, id: DescriptorId) -> bool {
        self.has_changed(id) && !self.own.changes.private.contains(&id)
    }

    /// Whether it has changed a part of the catalog that other sessions see.
    pub(super) fn has_shared_ddl(&self) -> bool {
        self.own.changes.descriptors.len() > self.own.changes.private.len()
    }

    /// A number that grows with each change of the catalog by this transaction.
    pub fn catalog_writes(&self) -> u64 {
        self.own.last_local
    }

    /// Whether the snapshot has moved on since the catalog was read. Under READ COMMITTED, that of a cursor or of an
    /// outer statement may be older.
    pub fn has_moved(&self) -> bool {
        self.own.base_ts < self.read_ts()
    }

    /// Before a statement is bound: if the snapshot has moved since the catalog was read, loads the catalog again, and
    /// keeps the transaction's own changes. Descriptors that earlier queries used are in the read set and have not
    /// changed. Returns 40001 if its earlier DDL depends on one that has.
    pub async fn follow_catalog(&mut self) -> Result<()> {
        while self.has_moved() {
            let as_of = self.read_ts();
            let committed = self.stored.at(&mut self.txn).await?;
            self.follow(committed, as_of)?;
        }
        Ok(())
    }

    /// Takes the committed catalog of a later time.
    pub(super) fn follow(&mut self, committed: Arc<Snapshot>, as_of: Timestamp) -> Result<()> {
        // C7: the node may know fewer temporary tables than this transaction.
        let base = &self.own.base;
        if committed.shared_version != base.shared_version || committed.version > base.version {
            self.rebase(committed)?;
        }
        self.own.base_ts = as_of;
        Ok(())
    }

    /// Makes the commit validate a part of the catalog. Beside a kept snapshot, that has a timestamp of its own.
    pub(crate) fn add_catalog_read(&mut self, span: Span) {
        match self.txn.keeps_snapshot() {
            true => self.txn.add_later_read(span, &self.stored.version, self.own.base_ts),
            false => self.txn.add_read_with(span, &self.stored.version),
        }
    }

    /// The same in the middle of a statement, whose catalog can be newer than its snapshot under READ COMMITTED too.
    pub(crate) fn add_late_catalog_read(&mut self, span: Span) {
        match self.txn.rules().validates_reads {
            true => self.txn.add_read_with(span, &self.stored.version),
            false => self.txn.add_later_read(span, &self.stored.version, self.own.base_ts),
        }
    }

    /// The timestamp at which its catalog was read.
    pub(crate) fn catalog_ts(&self) -> Timestamp {
        self.own.base_ts
    }

    /// Brings the temporary tables of all sessions up to date, for work that depends on them. The snapshot and the rest of
    /// the catalog stay as they are.
    pub fn load_temporary_tables(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let read_ts = self.own.base_ts;
            if self.own.temporary_ts == Some(read_ts) {
                return Ok(());
            }
            let shared_version = self.own.base.shared_version;
            let past = TxnOptions { read_at: Some(read_ts), ..TxnOptions::default() };
            // Only a read of the present sees the commits of nodes whose clocks are ahead.
            let options = if self.is_as_of() { past.clone() } else { TxnOptions::default() };
            let mut exact = stored_catalog::begin_exactly(&self.stored, options).await?.1;
            if exact.shared_version != shared_version {
                exact = stored_catalog::begin_exactly(&self.stored, past).await?.1;
            }
            if exact.shared_version == shared_version
                && (self.is_as_of() || exact.version > self.own.base.version)
            {
                self.rebase(exact)?;
            }
            self.own.temporary_ts = Some(read_ts);
            Ok(())
        })
    }

    /// Before the commit of a session's DDL.
    pub fn set_session(&mut self, session: &Arc<SessionShared>) {
        if let Some(schema) = session.temporary() {
            self.own.schemas = vec![schema];
            self.own.session = Some(session.clone());
        }
    }

    /// The session of this temporary schema has ended, so nobody needs to be told of its changes.
    pub(crate) fn note_abandoned(&mut self, schema: DescriptorId) {
        self.own.schemas.push(schema);
    }

    /// C6: whether no other transaction can use these descriptors, in their old form or in that of `next`.
    fn are_confined(&self, ids: &BTreeSet<DescriptorId>, next: &Snapshot) -> bool {
        let schemas = &self.own.schemas;
        let holds_in = |catalog: &Snapshot| {
            ids.iter().filter_map(|id| catalog.get(*id)).all(|form| is_confined(form, schemas, catalog))
        };
        !schemas.is_empty()
            && (planted::on(Bug::SharedChangeKeepsLeases) || (holds_in(&self.own.base) && holds_in(next)))
    }

    /// The committed catalog of the present, if that is newer than its base. The snapshot stays.
    async fn newer_catalog(&mut self) -> Result<Option<Arc<Snapshot>>> {
        let (_, newest) = stored_catalog::begin(&self.stored, TxnOptions::default()).await?;
        Ok((newest.version > self.own.base.version).then_some(newest))
    }

    /// [`Tx::catch_up`], and the catalog follows the snapshot.
    pub fn move_to_present(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if matches!(self.txn.pin(), Some(txn::Pin::Exported { .. })) && !self.txn.keeps_snapshot() {
                return Err(datum::Error::unsupported("this statement at an exported snapshot")
                    .detail("It must see the latest commits, and an exported snapshot cannot move."));
            }
            self.catch_up().await?;
            self.follow_catalog().await
        })
    }

    /// The objects that other transactions have changed since its snapshot.
    pub async fn changed_by_others(&mut self) -> Result<Vec<DescriptorId>> {
        let Some(newest) = self.newer_catalog().await? else { return Ok(Vec::new()) };
        Ok(self.own.base.changes_to(&newest).iter().map(|change| change.id).collect())
    }

    /// Whether no object has changed since its snapshot, apart from temporary ones.
    pub async fn has_present_catalog(&mut self) -> Result<bool> {
        let Some(newest) = self.newer_catalog().await? else { return Ok(true) };
        let base = &self.own.base;
        let changes = base.changes_to(&newest);
        Ok(changes.iter().all(|change| {
            change.old.is_none_or(|old| base.is_temporary(old))
                && change.new.is_none_or(|new| newest.is_temporary(new))
        }))
    }

    /// Bases its catalog on another committed one (C3).
    fn rebase(&mut self, committed: Arc<Snapshot>) -> Result<()> {
        let has_own = self.has_ddl() || self.own.lookups.is_some();
        let version = self.own.base.version;
        if committed.version == version || has_own && committed.version < version {
            return Ok(());
        }
        // SB3: the transaction began at a primary, so it is not read-only.
        if committed.is_standby() && !self.own.base.is_standby() {
            return Err(changed_concurrently());
        }
        if has_own {
            let changes = self.own.base.changes_to(&committed);
            if self.own.has_written_any(&changes) {
                return Err(changed_concurrently());
            }
            self.own.lookups.iter().for_each(|lookups| lookups.follow(&changes, &committed));
            self.check_lookups()?;
            base::sometimes!("DDL followed a change of the catalog");
        }
        let former = std::mem::replace(&mut self.own.base, committed);
        if self.own.kept.is_none() && self.txn.kept_ts().is_some_and(|kept_ts| kept_ts <= self.own.base_ts) {
            self.own.kept = Some(Box::new(KeptCatalog::new(former.clone(), self.stored.next_version())));
        }
        if self.snapshot.catalog_queries.lock().has_version(version) {
            self.own.queried.push(former);
        }
        self.lay_changes_on_base(&self.catalog.clone());
        Ok(())
    }

    /// Temporary objects need nothing but their types, which are in the read set.
    fn check_lookups(&self) -> Result<()> {
        let is_stale = self.own.lookups.as_ref().is_some_and(|lookups| lookups.is_stale());
        if is_stale && self.has_shared_ddl() { Err(changed_concurrently()) } else { Ok(()) }
    }

    /// Makes its catalog from the base, and from its own changes as `source` has them.
    fn lay_changes_on_base(&mut self, source: &Snapshot) {
        if !self.has_ddl() && self.own.lookups.is_none() {
            self.catalog = self.own.base.clone();
            return;
        }
        let mut next = self.with_own_changes(&self.own.base, source);
        next.lookups = self.own.lookups.clone();
        self.catalog = Arc::new(next);
        self.change_catalog();
    }

    /// A committed catalog with its own changes, as `source` has them.
    pub(super) fn with_own_changes(&self, committed: &Snapshot, source: &Snapshot) -> Snapshot {
        let own: Vec<_> = self.changed().map(|id| (id, source.get(id))).collect();
        let mut next = committed.with_descriptors(&own);
        for id in &self.own.changes.analyzed {
            source.statistics(*id).into_iter().for_each(|statistics| next.put_statistics(*id, statistics));
        }
        next
    }

    /// Its catalog, to be changed. No binding for the catalog so far is used again.
    fn change_catalog(&mut self) -> &mut Snapshot {
        self.own.last_local += 1;
        let snapshot = Arc::make_mut(&mut self.catalog);
        snapshot.local = self.own.last_local;
        snapshot
    }

    /// Notes what is read of its catalog, until the result is dropped: while a DDL statement is bound (`None`), or runs.
    pub fn record_lookups(&mut self, reliance: Option<Reliance>) -> Recording {
        let lookups = self.own.lookups.get_or_insert_default().clone();
        if self.catalog.lookups.is_none() {
            self.change_catalog().lookups = Some(lookups.clone());
        }
        lookups.record(reliance)
    }

    /// Takes an id for a new object. Returns `false` if this attempt has used it.
    pub fn take_id(&self, id: DescriptorId) -> bool {
        self.own.new_ids.lock().insert(id)
    }

    /// Records a change of a descriptor. `private`: no other session can use it.
    fn note_change(&mut self, id: DescriptorId, descriptor: &Descriptor, private: bool) {
        self.own.written.push(id);
        let changes = &mut self.own.changes;
        let first = changes.descriptors.insert(id);
        if !private {
            changes.private.remove(&id);
        } else if first {
            changes.private.insert(id);
        }
        self.own.lookups.iter().for_each(|lookups| lookups.note_write(descriptor));
    }

    /// Whether a descriptor belongs to a temporary object that depends on nothing but types. These are added to the
    /// read set.
    fn is_private(&mut self, descriptor: &Descriptor) -> bool {
        if !self.catalog.is_temporary(descriptor) {
            return false;
        }
        let types: Vec<DescriptorId> = match descriptor {
            Descriptor::Schema(_) | Descriptor::Sequence(_) => Vec::new(),
            Descriptor::Routine(routine) => routine.dependencies(),
            Descriptor::Table(table) if table.kind == RelationKind::Table && table.triggers.is_empty() => {
                table.columns.iter().filter_map(|column| catalog::user_type_id(column.ty)).collect()
            }
            _ => return false,
        };
        for span in types.into_iter().map(stored_catalog::read_span) {
            if self.txn.keeps_snapshot() { self.add_catalog_read(span) } else { self.txn.add_read(span) }
        }
        true
    }

    /// Writes a descriptor.
    pub fn put_descriptor(&mut self, id: DescriptorId, descriptor: Descriptor) -> Result<()> {
        self.put(keys::descriptor(id), encoding::encode(&descriptor)?)?;
        let private = self.is_private(&descriptor);
        self.note_change(id, &descriptor, private);
        if !self.catalog.is_temporary(&descriptor) {
            let had = self.catalog.get(id).map(Descriptor::names).unwrap_or_default();
            let new = descriptor.names().into_iter().filter(|name| !had.contains(name));
            self.own.unclaimed.extend(new.filter_map(|name| keys::name_lock(&name, &descriptor)));
        }
        self.change_catalog().put(id, descriptor);
        Ok(())
    }

    /// Writes descriptors that may need each other in any order. The caller locks their names.
    pub fn put_all(&mut self, descriptors: Vec<(DescriptorId, Descriptor)>) -> Result<()> {
        for (id, descriptor) in &descriptors {
            self.put(keys::descriptor(*id), encoding::encode(descriptor)?)?;
            self.note_change(*id, descriptor, false);
        }
        self.change_catalog().put_all(descriptors);
        Ok(())
    }

    /// Writes a table's descriptor as its next version.
    pub fn put_table(&mut self, mut table: TableDescriptor) -> Result<Arc<TableDescriptor>> {
        table.version = self.stored.next_version();
        let table = Arc::new(table);
        self.put_descriptor(table.id, Descriptor::Table(table.clone()))?;
        Ok(table)
    }

    /// Removes a descriptor, and the statistics of a table.
    pub fn remove(&mut self, id: DescriptorId) -> Result<()> {
        let Some(descriptor) = self.catalog.get(id).cloned() else { return Ok(()) };
        self.delete(keys::descriptor(id))?;
        let private = self.is_private(&descriptor);
        self.note_change(id, &descriptor, private);
        self.change_catalog().remove(id);
        if self.catalog.statistics(id).is_some() {
            self.delete(keys::statistics(id))?;
            self.change_catalog().remove_statistics(id);
        }
        Ok(())
    }

    /// Writes a table's statistics, which become visible with the next version of the catalog.
    pub fn put_statistics(&mut self, id: DescriptorId, statistics: TableStatistics) -> Result<()> {
        self.put(keys::statistics(id), encoding::encode_statistics(&statistics)?)?;
        self.own.changes.analyzed.insert(id);
        self.change_catalog().put_statistics(id, Arc::new(statistics));
        Ok(())
    }

    pub(super) fn save_catalog(&self) -> SavedCatalog {
        SavedCatalog { catalog: self.catalog.clone(), changes: self.own.changes.clone() }
    }

    /// Takes back the changes since a savepoint. The base stays: the lookups have been tested up to it.
    pub(super) fn restore_catalog(&mut self, saved: SavedCatalog) {
        self.own.changes = saved.changes;
        self.own.unclaimed.clear();
        match saved.catalog.version == self.own.base.version {
            true => self.catalog = saved.catalog,
            false => self.lay_changes_on_base(&saved.catalog),
        }
    }

    /// After a DDL statement, before its client is answered: locks the names that it has given, so that of two
    /// transactions that create the same name, one waits here. Returns 40001 if the commit would find a conflict. A
    /// replay then meets the other's object, and the client gets the answer for that.
    pub fn claim_names(&mut self, wait: Duration) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.check_lookups()?;
            let mut names = std::mem::take(&mut self.own.unclaimed);
            if names.is_empty() {
                return Ok(());
            }
            names.sort();
            names.dedup();
            self.lock(&names, for_update(wait), Locking::Plain).await?;
            // The snapshot stays, because moving it would validate all rows that the statement has read.
            let Some(newest) = self.newer_catalog().await? else { return Ok(()) };
            let changes = self.own.base.changes_to(&newest);
            let is_stale = self.own.lookups.as_ref().is_some_and(|own| own.would_be_stale(&changes, &newest));
            if is_stale || self.own.has_written_any(&changes) { Err(changed_concurrently()) } else { Ok(()) }
        })
    }

    /// The keys of the changed descriptors that other transactions may be changing too, without a table lock.
    pub fn contested_keys(&self) -> Vec<Key> {
        let is_contested = |id: &DescriptorId| match self.own.base.get(*id) {
            Some(descriptor) => !matches!(descriptor, Descriptor::Table(_)),
            // The id of an object's first privileges is the same in all transactions.
            None => {
                matches!(self.catalog.get(*id), Some(Descriptor::Access(of, _)) if self.own.base.get(*of).is_some())
            }
        };
        let changes = &self.own.changes;
        changes
            .descriptors
            .difference(&changes.private)
            .copied()
            .filter(is_contested)
            .map(keys::descriptor)
            .collect()
    }

    /// Waits for the other transactions that change these descriptors. A replay does so before its DDL, so it wins.
    pub async fn queue_at(&mut self, contested: &[Key], wait: Duration) -> Result<()> {
        self.lock(contested, for_update(wait), Locking::Plain).await.map(drop)
    }

    /// Before its DDL is committed: waits for others that commit DDL, and bases its changes on the newest catalog (C4).
    pub fn lock_catalog(&mut self, wait: Duration) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.before_lock().await?;
            let version = stored_catalog::lock_version_within(&mut self.txn, wait).await?;
            self.rebase_on_locked(version).await
        })
    }

    async fn rebase_on_locked(&mut self, version: u64) -> Result<()> {
        if version != self.own.base.version {
            let newest = self.stored.locked(version, self.read_ts()).await?;
            self.rebase(newest)?;
        }
        self.check_lookups()?;
        self.own.is_newest = true;
        Ok(())
    }

    /// After [`Tx::lock_catalog`]: returns 40001 if a client's query of the catalog has another result there (C5).
    pub fn check_catalog_queries(&self, session: &StatementSession) -> Result<()> {
        let queries = std::mem::take(&mut *self.snapshot.catalog_queries.lock());
        let holds = |former: &Arc<Snapshot>| queries.hold(former, &self.own.base, session);
        let is_valid = !self.has_shared_ddl() || self.own.queried.iter().all(holds);
        if is_valid { Ok(()) } else { Err(changed_concurrently()) }
    }

    /// Writes its changes of the catalog as the next version. Returns the catalog of that version.
    pub(crate) fn publish(&mut self) -> BoxFuture<'_, Result<Arc<Snapshot>>> {
        Box::pin(async move {
            if !self.own.is_newest {
                self.before_lock().await?;
                let version = stored_catalog::lock_version(&mut self.txn).await?;
                self.rebase_on_locked(version).await?;
            }
            self.check_standby_changes()?;
            self.break_dependences()?;
            let ids = self.own.changes.descriptors.union(&self.own.changes.analyzed).copied().collect();
            let mut next = self.catalog.with_descriptors(&[]);
            let version = self.own.base.version;
            if self.are_confined(&ids, &next) {
                base::sometimes!("a change of temporary tables left the read leases alone");
                next.version =
                    stored_catalog::publish_at(&mut self.txn, keys::temporary_version(), version, &ids)?;
            } else {
                next.version = stored_catalog::publish(&mut self.txn, version, &ids)?;
                next.shared_version = next.version;
            }
            next.local = 0;
            Ok(Arc::new(next))
        })
    }
}
