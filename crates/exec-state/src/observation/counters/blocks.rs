//! The blocks that the storage engine has read from files, for `blks_read`.
//!
//! The engine knows keys, and neither tables nor sessions. So the node that has read a block counts it, for whichever
//! session of the cluster that was.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use base::map::HashMap;
use catalog::{DescriptorId, KeyOwner, Snapshot, TableDescriptor};
use parking_lot::Mutex;
use system_views::{Counter, Counts};

use crate::node::totals::DATABASES;

/// By storage and index, until a node of this process takes them. Only a read of a file takes the lock.
static READ: Mutex<BTreeMap<(u32, u32), i64>> = Mutex::new(BTreeMap::new());

/// The engine has read so many blocks from files to find a key.
pub fn note_blocks_read(key: &[u8], blocks: u32) {
    if let Some(KeyOwner { storage, index: Some(index), .. }) = KeyOwner::of(key) {
        *READ.lock().entry((storage, index)).or_default() += i64::from(blocks);
    }
}

/// What has been noted since the last call, by scope and OID. The rows of a table are its primary index.
pub(crate) fn take(catalog: &Snapshot) -> Vec<((u32, u32), Counts)> {
    let read = std::mem::take(&mut *READ.lock());
    // A table has the storage of its own id until it is truncated or rewritten.
    let moved = LazyCell::new(|| {
        let tables = catalog.databases().flat_map(|database| catalog.tables(database.id));
        let tables = tables.filter(|table| table.storage_id != table.id.0);
        tables.map(|table| (table.storage_id, &**table)).collect::<HashMap<u32, &TableDescriptor>>()
    });
    let mut found = Vec::new();
    for ((storage, index), blocks) in read {
        let table = catalog.table_by_id(DescriptorId(storage)).map(|table| &**table);
        let Some(table) = table.or_else(|| LazyCell::force(&moved).get(&storage).copied()) else { continue };
        let secondary = table.index(index).filter(|it| !catalog::layout::is_primary_index(table, it.id));
        let (database, relation) = (table.database.0, secondary.map_or(table.id, |it| it.oid).0);
        for (key, counter) in [
            ((database, relation), Counter::BLOCKS_READ),
            ((DATABASES, database), Counter::DATABASE_BLOCKS_READ),
        ] {
            let mut counts = Counts::default();
            counts[counter] = blocks;
            found.push((key, counts));
        }
    }
    found
}
