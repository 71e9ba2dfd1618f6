//! [`Epoch`]: the tables that a reader follows between two changes of the catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use base::{Key, Timestamp};
use catalog::{DescriptorId, KeyOwner, Snapshot, TableDescriptor, TableSpans};
use datum::Result;

use crate::event::Row;
use crate::table::Table;

/// Chooses the tables of a stream. Positions count their changes, so the choice may depend on the catalog alone (N2).
pub trait Selection: Send + Sync + 'static {
    /// The tables that are followed while this catalog holds. They [can be published](Snapshot::is_publishable). A partitioned one
    /// does not stand for its partitions: only its TRUNCATE is seen.
    fn tables(&self, catalog: &Snapshot, database: DescriptorId) -> Vec<Arc<TableDescriptor>>;

    /// Whether a table is one of [`Selection::tables`].
    fn follows(&self, catalog: &Snapshot, table: &Arc<TableDescriptor>) -> bool {
        self.tables(catalog, table.database).iter().any(|followed| followed.id == table.id)
    }

    /// The key by which the consumer knows a row of a table, if that need not be the stored one. A delete and an insert of one
    /// transaction with the same key are then one change. The selection of a slot is not asked.
    fn consumer_key(&self, _table: &Table, _row: &Row) -> Option<Vec<u8>> {
        None
    }

    /// Learns that a commit has given an empty table a new storage only to load it, before it learns of that catalog.
    /// The reader hands out the rows as inserts. The selection of a slot is not told.
    fn note_load(&self, _commit_ts: Timestamp, _table: DescriptorId) {}

    /// Learns of each commit of DDL once and in order, before the reader hands out any event of that time.
    fn note_catalog(&self, _commit_ts: Timestamp, _catalog: &Arc<Snapshot>) {}
}

/// All tables of the database that can be streamed and are not unlogged.
pub struct AllTables;

impl Selection for AllTables {
    fn tables(&self, catalog: &Snapshot, database: DescriptorId) -> Vec<Arc<TableDescriptor>> {
        catalog.tables(database).filter(|table| self.follows(catalog, table)).cloned().collect()
    }

    fn follows(&self, catalog: &Snapshot, table: &Arc<TableDescriptor>) -> bool {
        catalog.is_publishable(table) && !table.is_unlogged()
    }
}

/// The tables of a stream from one commit of DDL to the next.
pub(crate) struct Epoch {
    /// The first commit timestamp that belongs to it.
    pub since: Timestamp,
    pub catalog: Arc<Snapshot>,
    /// By their storage.
    members: BTreeMap<u32, Member>,
}

/// A table of an epoch.
pub(crate) struct Member {
    pub descriptor: Arc<TableDescriptor>,
    /// Higher than that of the tables which it refers to, unless they refer to it too.
    pub rank: u32,
    /// Most tables have no change in most epochs.
    table: OnceLock<Arc<Table>>,
}

impl Epoch {
    pub fn new(since: Timestamp, catalog: Arc<Snapshot>, tables: Vec<Arc<TableDescriptor>>) -> Epoch {
        let ranks = ranks(&catalog, tables.iter().map(|table| table.id).collect());
        let member = |descriptor: Arc<TableDescriptor>| {
            let rank = ranks.get(&descriptor.id).copied().unwrap_or_default();
            (descriptor.storage_id, Member { descriptor, rank, table: OnceLock::new() })
        };
        Epoch { since, members: tables.into_iter().map(member).collect(), catalog }
    }

    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// The primary indexes that have rows.
    pub fn indexes(&self) -> impl Iterator<Item = TableSpans> {
        let stored = self.members.values().filter(|member| !member.descriptor.is_partitioned());
        stored
            .filter(|member| !member.descriptor.indexes.is_empty())
            .map(|member| member.descriptor.row_spans())
    }

    /// The table of which this is the key of a row.
    pub fn owner_of(&self, key: &Key) -> Option<&Member> {
        let owner = KeyOwner::of(key.as_bytes())?;
        let member = self.members.get(&owner.storage)?;
        (member.descriptor.indexes.first()?.id == owner.index?).then_some(member)
    }

    pub fn member(&self, table: DescriptorId) -> Option<&Member> {
        self.members.get(&self.catalog.table_by_id(table)?.storage_id)
    }

    pub fn table(&self, member: &Member) -> Result<Arc<Table>> {
        if let Some(table) = member.table.get() {
            return Ok(table.clone());
        }
        let table = Arc::new(Table::new(member.descriptor.clone(), self.catalog.clone())?);
        Ok(member.table.get_or_init(|| table).clone())
    }
}

/// Numbers tables in the order of their ids, but each after those that its foreign keys refer to.
fn ranks(catalog: &Snapshot, tables: BTreeSet<DescriptorId>) -> BTreeMap<DescriptorId, u32> {
    let (mut ranks, mut entered) = (BTreeMap::new(), BTreeSet::new());
    // A table is on it twice: to be entered, and below its targets to be numbered.
    let mut pending: Vec<(DescriptorId, bool)> = tables.into_iter().rev().map(|id| (id, false)).collect();
    while let Some((id, is_due)) = pending.pop() {
        if is_due {
            ranks.insert(id, ranks.len() as u32);
        } else if entered.insert(id) {
            pending.push((id, true));
            let keys = catalog.table_by_id(id).into_iter().flat_map(|table| &table.foreign_keys);
            let targets = keys.flat_map(|key| catalog.with_descendants(key.target));
            pending.extend(targets.map(|target| (target.id, false)));
        }
    }
    ranks
}
