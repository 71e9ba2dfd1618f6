//! What SHOW BACKUP HISTORY lists: changes of objects, and the largest transactions of each table.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use backup_files::{Entry, Event};
use base::Timestamp;
use catalog::{Descriptor, DescriptorId, RelationKind, ShardGroup, Snapshot};
use serde::{Deserialize, Serialize};

/// An increment lists so many changes of objects, and so many transactions.
const CHANGES_MAX: usize = 10_000;
const TRANSACTIONS_MAX: usize = 256;
/// Of one table it lists so many transactions, if they have at least so many rows.
const OF_TABLE_MAX: usize = 8;
const ROWS_MIN: u64 = 10;
/// If a table has at most so many transactions in an increment, each is listed.
const QUIET: usize = 3;
/// The transactions that are counted at once. Beyond that the smaller half is forgotten.
const COUNTED_MAX: usize = 1 << 16;

/// The kind of an object, and the parts of its name.
pub fn name_of(id: DescriptorId, catalog: &Snapshot) -> Option<(&'static str, Vec<String>)> {
    let descriptor = catalog.get(id)?;
    let (kind, name) = match descriptor {
        Descriptor::Database(database) => ("database", &database.name),
        Descriptor::Schema(schema) => ("schema", &schema.name),
        Descriptor::Table(table) if table.materialized.is_some() => ("materialized view", &table.name),
        Descriptor::Table(table) if table.kind == RelationKind::Table => ("table", &table.name),
        Descriptor::Table(view) => ("view", &view.name),
        Descriptor::Sequence(sequence) => ("sequence", &sequence.name),
        Descriptor::Routine(routine) => ("routine", &routine.name),
        Descriptor::Type(user_type) => ("type", &user_type.name),
        Descriptor::Role(role) => ("role", &role.name),
        Descriptor::Extension(extension) => ("extension", &extension.name),
        Descriptor::Publication(publication) => ("publication", &publication.name),
        Descriptor::Auxiliary(object) if !object.name.is_empty() => (object.kind().noun(), &object.name),
        _ => return None,
    };
    let database =
        descriptor.database().and_then(|id| catalog.database_by_id(id)).map(|database| &database.name);
    let schema = descriptor.schema().and_then(|id| catalog.schema_by_id(id)).map(|schema| &schema.name);
    Some((kind, database.into_iter().chain(schema).chain([name]).cloned().collect()))
}

/// The event of a descriptor that a commit has written. An object has the name that it had before.
pub fn of_change(at: Timestamp, id: DescriptorId, before: &Snapshot, after: &Snapshot) -> Option<Event> {
    let is_replaced = match (before.table_by_id(id), after.table_by_id(id)) {
        (Some(old), Some(new)) => old.storage_id != new.storage_id,
        _ => false,
    };
    let (verb, (kind, object)) = match (name_of(id, before), name_of(id, after)) {
        (None, new) => ("CREATE", new?),
        (Some(old), None) => ("DROP", old),
        (Some(old), Some(_)) if is_replaced => ("TRUNCATE or rewrite of", old),
        (Some(old), Some(_)) => ("ALTER", old),
    };
    Some(Event { at, what: format!("{verb} {}", kind.to_ascii_uppercase()), object, rows: None })
}

/// If there are too many, those that destroy nothing go first.
pub fn within_limit(events: impl Iterator<Item = Event>) -> Vec<Event> {
    let mut events: Vec<Event> = events.collect();
    events.sort_by_key(|event| event.what.starts_with("CREATE"));
    events.truncate(CHANGES_MAX);
    events
}

/// What one transaction has done to one table, or to a part of it.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct TableWrite {
    table: u32,
    at: Timestamp,
    written: u64,
    deleted: u64,
}

fn keep_largest(writes: &mut Vec<TableWrite>, count: usize) {
    writes.sort_by_key(|write| Reverse(write.written + write.deleted));
    writes.truncate(count);
}

/// Counts the rows of each transaction, table by table. The tables in shards come in turns, and are counted together.
#[derive(Default)]
pub struct Tally {
    table: u32,
    counts: BTreeMap<(u32, Timestamp), TableWrite>,
}

impl Tally {
    pub fn add(&mut self, DescriptorId(table): DescriptorId, row: &Entry, notable: &mut Vec<TableWrite>) {
        if table != self.table && ShardGroup::of_key(&row.key).is_none() {
            self.flush(notable);
            self.table = table;
        }
        if self.counts.len() >= COUNTED_MAX {
            let mut writes: Vec<TableWrite> = std::mem::take(&mut self.counts).into_values().collect();
            keep_largest(&mut writes, COUNTED_MAX / 2);
            self.counts = writes.into_iter().map(|write| ((write.table, write.at), write)).collect();
        }
        let at = row.commit_ts;
        let write =
            self.counts.entry((table, at)).or_insert(TableWrite { table, at, written: 0, deleted: 0 });
        *(if row.value.is_some() { &mut write.written } else { &mut write.deleted }) += 1;
    }

    pub fn flush(&mut self, notable: &mut Vec<TableWrite>) {
        let all: Vec<TableWrite> = std::mem::take(&mut self.counts).into_values().collect();
        for of_table in all.chunk_by(|a, b| a.table == b.table) {
            let mut writes = of_table.to_vec();
            if writes.len() > QUIET {
                writes.retain(|write| write.written + write.deleted >= ROWS_MIN);
            }
            keep_largest(&mut writes, OF_TABLE_MAX);
            notable.extend(writes);
        }
        if notable.len() > 2 * TRANSACTIONS_MAX {
            keep_largest(notable, TRANSACTIONS_MAX);
        }
    }
}

/// Joins what the pieces have counted.
pub fn of_transactions(
    pieces: Vec<Vec<TableWrite>>,
    names: &BTreeMap<DescriptorId, Vec<String>>,
) -> Vec<Event> {
    let mut joined: BTreeMap<(Timestamp, u32), TableWrite> = BTreeMap::new();
    for write in pieces.into_iter().flatten() {
        let all =
            joined.entry((write.at, write.table)).or_insert(TableWrite { written: 0, deleted: 0, ..write });
        all.written += write.written;
        all.deleted += write.deleted;
    }
    let mut writes: Vec<TableWrite> = joined.into_values().collect();
    keep_largest(&mut writes, TRANSACTIONS_MAX);
    let event = |write: TableWrite| {
        let object = names.get(&DescriptorId(write.table))?.clone();
        Some(Event {
            at: write.at,
            what: "transaction".to_owned(),
            object,
            rows: Some((write.written, write.deleted)),
        })
    };
    writes.into_iter().filter_map(event).collect()
}
