//! The catalog beside a kept snapshot (SI5). It follows the present, so it can name keys that the snapshot lacks.
//!
//! | since the snapshot a table has got | reads | writes |
//! |---|---|---|
//! | columns, constraints, partitions | use the present descriptor | the same |
//! | an index | do without it | maintain it |
//! | its storage from another transaction, and the snapshot has no rows in the old or the new one | find no rows | succeed |
//! | such a storage otherwise | use the old storage | get 40001 |
//!
//! [`Tx::catalog`] always has the true descriptors. Only plans get the changed ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Key;
use catalog::{
    ColumnDescriptor, Descriptor, DescriptorId, IndexId, IndexState, KeyOwner, Snapshot, TableDescriptor,
};
use datum::Result;
use proto::BoxFuture;
use sql::plan::{PlanKind, Query};
use txn::{ScanOptions, TxnOptions};

use crate::basics::conflict::{newer_storage, serialization_failure};
use crate::node::stored_catalog;
use crate::session::builds::ONLINE_INDEX_IDS;
use crate::transaction::Tx;
use crate::transaction::table_locks::{WeakLocks, is_shared};

/// The committed catalog at a kept snapshot.
pub(crate) struct KeptCatalog {
    catalog: Arc<Snapshot>,
    /// See [`Tx::binding_number`].
    number: u64,
    /// For storages that others have published since: whether the table is empty at the snapshot, before and after.
    is_empty: BTreeMap<u32, bool>,
}

impl KeptCatalog {
    pub fn new(catalog: Arc<Snapshot>, number: u64) -> KeptCatalog {
        KeptCatalog { catalog, number, is_empty: BTreeMap::new() }
    }
}

/// What the kept snapshot has of a table.
enum AtSnapshot<'a> {
    /// Its rows, and the indexes of this descriptor.
    Rows(&'a TableDescriptor),
    /// The transaction has filled the storage itself.
    OwnRows,
    /// Not its rows. They may be in the storage of this descriptor.
    OtherStorage(Option<&'a TableDescriptor>),
}

impl AtSnapshot<'_> {
    /// Whether the snapshot lacks the entries of a secondary index.
    fn lacks(&self, index: IndexId) -> bool {
        match self {
            AtSnapshot::Rows(old) => old.index(index).is_none(),
            AtSnapshot::OwnRows => index & ONLINE_INDEX_IDS != 0,
            AtSnapshot::OtherStorage(_) => true,
        }
    }

    /// Whether a row of the snapshot may have NULL in a column that has become NOT NULL since.
    fn may_lack_value(&self, column: &ColumnDescriptor) -> bool {
        let AtSnapshot::Rows(old) = self else { return false };
        let before = old.columns.iter().find(|it| it.id == column.id);
        !column.nullable && before.map_or(column.missing.is_null(), |it| it.nullable)
    }
}

impl Tx {
    /// Takes the kept snapshot, and the catalog of that time. See [`txn::Transaction::keep_snapshot`].
    pub fn keep_snapshot(&mut self, is_alone: bool) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.txn.keep_snapshot(is_alone).await?;
            self.own.kept = None;
            self.follow_catalog().await
        })
    }

    /// Whether it keeps its snapshot, and its catalog is not known to be that of the present.
    pub fn may_lag_behind_catalog(&self) -> bool {
        if !self.txn.keeps_snapshot() {
            return false;
        }
        let present = self.stored.coordinator().clock().now().ok().and_then(|now| self.stored.known_at(now));
        present.is_none_or(|present| present.shared_version != self.catalog.shared_version)
    }

    /// Takes the catalog of the present. The kept snapshot stays.
    pub fn take_present_catalog(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let (present, committed) = stored_catalog::begin(&self.stored, TxnOptions::default()).await?;
            self.follow(committed, present.snapshot_ts())
        })
    }

    fn kept_catalog(&self) -> Option<&KeptCatalog> {
        self.own.kept.as_deref().filter(|_| self.txn.keeps_snapshot())
    }

    /// Whether its catalog has commits that its kept snapshot lacks.
    pub fn has_newer_catalog(&self) -> bool {
        self.kept_catalog().is_some()
    }

    /// The same, or it has changes of its own.
    pub fn may_differ_from_snapshot(&self) -> bool {
        self.txn.keeps_snapshot() && (self.own.kept.is_some() || self.has_ddl())
    }

    /// 0, unless it [has a newer catalog](Tx::has_newer_catalog). Its plans then hold for no other transaction, and no
    /// other one has this number.
    pub fn binding_number(&self) -> u64 {
        // A plan for the kept snapshot does not hold for the present, where DDL and its functions work.
        self.kept_catalog().map_or(0, |kept| kept.number ^ (u64::from(self.txn.has_left_snapshot()) << 63))
    }

    /// The catalog that the system tables show, if that is not [`Tx::catalog`]. Their rows are read like any others.
    pub fn catalog_of_system_tables(&self) -> Option<Arc<Snapshot>> {
        let kept = self.kept_catalog().filter(|_| self.txn.reads_kept_snapshot())?;
        Some(Arc::new(self.with_own_changes(&kept.catalog, &self.catalog)))
    }

    /// `None` if the table is as the snapshot has it, or only this session has rows in it.
    fn at_snapshot(&self, table: &Arc<TableDescriptor>) -> Option<AtSnapshot<'_>> {
        let (kept, base) = (self.kept_catalog(), self.committed_catalog());
        let old = kept.map_or(base, |kept| &*kept.catalog).table_by_id(table.id);
        let is_same = old.is_some_and(|old| Arc::ptr_eq(old, table));
        if is_same || table.indexes.is_empty() || !is_shared(&self.catalog, table.id) {
            return None;
        }
        let Some(committed) = base.table_by_id(table.id).filter(|it| it.storage_id == table.storage_id)
        else {
            return Some(AtSnapshot::OwnRows);
        };
        let rows = committed.row_spans();
        Some(match old {
            Some(old) if old.row_spans().iter().all(|span| rows.contains(span.start.as_bytes())) => {
                AtSnapshot::Rows(old)
            }
            _ if kept.is_some_and(|kept| kept.is_empty.get(&table.storage_id) == Some(&true)) => {
                AtSnapshot::Rows(committed)
            }
            _ => AtSnapshot::OtherStorage(old.map(|old| &**old)),
        })
    }

    /// The tables that a plan may read.
    fn tables_of(&self, query: &Query) -> Vec<Arc<TableDescriptor>> {
        let all = query.depends_on.iter().flat_map(|(id, _)| self.catalog.with_descendants(*id));
        let by_id: BTreeMap<DescriptorId, _> = all.map(|table| (table.id, table)).collect();
        by_id.into_values().collect()
    }

    /// Call this before [`Tx::readable_catalog`].
    pub fn probe_storages_of(&mut self, query: &Query) -> BoxFuture<'_, Result<()>> {
        let tables = self.tables_of(query);
        Box::pin(async move {
            for table in &tables {
                self.probe_storage(table).await?;
            }
            Ok(())
        })
    }

    /// Finds out whether a table with another storage is empty at the snapshot. The new storage need not be: a job or
    /// a load fills it before it is published.
    async fn probe_storage(&mut self, table: &Arc<TableDescriptor>) -> Result<()> {
        let is_known = self.kept_catalog().is_none_or(|kept| kept.is_empty.contains_key(&table.storage_id));
        let (false, Some(AtSnapshot::OtherStorage(old))) = (is_known, self.at_snapshot(table)) else {
            return Ok(());
        };
        let mut is_empty = old.is_none_or(|old| !old.is_unpopulated());
        let mut spans = old.map_or_else(Vec::new, |old| old.row_spans().to_vec());
        spans.extend(table.spans().iter());
        let options = TxnOptions { read_at: self.txn.kept_ts(), read_only: true, ..TxnOptions::default() };
        let mut past = self.stored.coordinator().wait_begin(options).await?;
        past.begin_statement()?;
        let first = ScanOptions { row_limit: 1, ..ScanOptions::default() };
        for (at, span) in spans.iter().enumerate() {
            if is_empty {
                past.read_spans_ahead(&spans[at..], at, &first).await;
                is_empty = past.scan_keys(span.clone(), first.clone()).await?.is_empty();
            }
        }
        if let Some(kept) = &mut self.own.kept {
            kept.is_empty.insert(table.storage_id, is_empty);
        }
        Ok(())
    }

    /// The catalog in which a query must be planned again, so that it reads only what the kept snapshot has. `None` if
    /// its plan holds. Returns 40001 if there is no such catalog.
    pub fn readable_catalog(&self, query: &Query) -> Result<Option<Arc<Snapshot>>> {
        if !self.may_differ_from_snapshot() {
            return Ok(None);
        }
        let is_in_present = self.txn.has_left_snapshot();
        let nodes = if query.writes { query.nodes() } else { Vec::new() };
        let reads_rows = !is_in_present && nodes.iter().any(|node| node.reads_table());
        let mut changed = Vec::new();
        for table in self.tables_of(query) {
            let writers =
                || nodes.iter().filter(|node| node.written_table().is_some_and(|it| it.id == table.id));
            let is_written = writers().next().is_some();
            let makes_rows = writers().any(|node| !matches!(node.kind, PlanKind::Delete { .. }));
            let readable = match self.at_snapshot(&table) {
                None => None,
                Some(AtSnapshot::OtherStorage(_)) if is_in_present => None,
                Some(AtSnapshot::OtherStorage(old)) => {
                    let readable = old.filter(|_| !is_written).and_then(|old| with_old_storage(&table, old));
                    Some(readable.ok_or_else(newer_storage)?)
                }
                // Its new rows need the NOT NULL on which its reads must not rely.
                Some(at) if makes_rows && reads_rows && self.has_newer_not_null(&table, &at) => {
                    return Err(serialization_failure());
                }
                Some(at) => without_newer_parts(&table, &at, makes_rows),
            };
            // Layouts are cached by version.
            let renewed = readable.map(|it| TableDescriptor { version: self.stored.next_version(), ..it });
            changed.extend(renewed.map(|it| (table.id, Descriptor::Table(Arc::new(it)))));
        }
        let changed: Vec<_> = changed.iter().map(|(id, table)| (*id, Some(table))).collect();
        Ok((!changed.is_empty()).then(|| Arc::new(self.catalog.with_descriptors(&changed))))
    }

    /// Whether another transaction has made a column NOT NULL since the kept snapshot.
    fn has_newer_not_null(&self, table: &TableDescriptor, at: &AtSnapshot<'_>) -> bool {
        let committed = self.committed_catalog().table_by_id(table.id);
        committed.is_some_and(|table| table.columns.iter().any(|column| at.may_lack_value(column)))
    }

    /// Before a statement runs: returns 40001 if it could write, lock or look up rows that the kept snapshot has in
    /// another storage, or not at all.
    pub fn require_present_storage<'a>(&'a mut self, weak: &'a WeakLocks) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let tables: Vec<Arc<TableDescriptor>> =
                weak.reached().iter().filter_map(|(id, _)| self.catalog.table_by_id(id).cloned()).collect();
            for table in &tables {
                self.probe_storage(table).await?;
                if matches!(self.at_snapshot(table), Some(AtSnapshot::OtherStorage(_))) {
                    return Err(newer_storage());
                }
            }
            Ok(())
        })
    }

    /// Whether a key of a table, or of one of its partitions, lies in an index that the kept snapshot lacks.
    pub fn is_in_newer_index(&self, table: DescriptorId, key: &Key) -> bool {
        if !self.may_differ_from_snapshot() || !self.txn.reads_kept_snapshot() {
            return false;
        }
        let Some(KeyOwner { storage, index: Some(index), .. }) = KeyOwner::of(key.as_bytes()) else {
            return false;
        };
        let members = self.catalog.with_descendants(table);
        let member = members.iter().find(|member| member.storage_id == storage);
        member.and_then(|member| self.at_snapshot(member)).is_some_and(|at| at.lacks(index))
    }
}

/// A table whose newer indexes are not read, and whose newer NOT NULL constraints the planner does not rely on. A write
/// must check these. `None` if it has neither.
fn without_newer_parts(
    table: &TableDescriptor,
    at: &AtSnapshot<'_>,
    is_written: bool,
) -> Option<TableDescriptor> {
    let may_be_null = |column: &ColumnDescriptor| !is_written && at.may_lack_value(column);
    if !table.indexes.iter().skip(1).any(|index| at.lacks(index.id)) && !table.columns.iter().any(may_be_null)
    {
        return None;
    }
    let mut readable = table.clone();
    for index in readable.indexes.iter_mut().skip(1).filter(|index| at.lacks(index.id)) {
        index.state = IndexState::WriteOnly;
    }
    for column in &mut readable.columns {
        column.nullable |= may_be_null(column);
    }
    Some(readable)
}

/// The old form of a table, in its present place in the catalog. `None` if it would show a dropped column, or not
/// fit its parents or children.
fn with_old_storage(table: &TableDescriptor, old: &TableDescriptor) -> Option<TableDescriptor> {
    let columns = |of: &TableDescriptor| -> Vec<_> {
        of.columns.iter().map(|column| (column.id, column.name.clone(), column.ty)).collect()
    };
    let has_family = !table.inheritance.parents.is_empty() || !table.inheritance.children.is_empty();
    let has_dropped = old.columns.iter().any(|it| !it.hidden && table.column_ordinal(it.id).is_none());
    (!has_dropped && (!has_family || columns(table) == columns(old))).then(|| TableDescriptor {
        name: table.name.clone(),
        schema: table.schema,
        owner: table.owner.clone(),
        inheritance: table.inheritance.clone(),
        ..old.clone()
    })
}
