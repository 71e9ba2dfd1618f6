//! The *key columns* of a table: those that FOR KEY SHARE protects.
//!
//! As in PostgreSQL, they are the columns of the unique indexes without expressions and predicates, whether or not a
//! foreign key refers to them. The region of a row is one too, because it is a part of the row's key.

use base::Key;
use catalog::{IndexDescriptor, IndexKey, IndexKeyKind, Snapshot, TableDescriptor};
use datum::Datum;
use datum::apart::{self, Part};

use crate::basics::table_key::storage_of;

/// Whether the keys of this index are key columns.
pub fn is_key_index(index: &IndexDescriptor) -> bool {
    (index.is_declared_unique() || index.rules.without_overlaps)
        && index.predicate.is_none()
        && index.keys.iter().all(|key| matches!(key.what, IndexKeyKind::Column(_)))
}

/// Whether the column at this position is a key column.
pub fn is_key_column(table: &TableDescriptor, ordinal: usize) -> bool {
    let Some(id) = table.columns.get(ordinal).map(|column| column.id) else { return false };
    let is_it = |key: &IndexKey| key.what == IndexKeyKind::Column(id);
    table.region_column() == Some(id)
        || table.indexes.iter().any(|index| index.keys.iter().any(is_it) && is_key_index(index))
}

/// Whether two stored values of a row have the same key columns. `false` if they cannot be decoded.
pub(crate) fn have_same_keys(catalog: &Snapshot, key: &Key, values: [&[u8]; 2]) -> bool {
    let compare = || {
        let storage = storage_of(key)?;
        let mut tables = catalog.databases().flat_map(|database| catalog.tables(database.id));
        let table = tables.find(|table| table.storage_id == storage && !table.indexes.is_empty())?;
        let layout = std::sync::Arc::new(catalog::layout::row_layout(table, table.indexes[0].id)?);
        let decode = |value: &[u8]| {
            // Large values are compared by their references.
            let value = apart::join(value, |_, _| Part::Carried).ok()?;
            let mut row: Vec<Datum> = Vec::new();
            layout.decoder(None).decode(key.as_bytes(), &value, &mut row).ok().map(|_| row)
        };
        let (old, new) = (decode(values[0])?, decode(values[1])?);
        Some(old.iter().zip(&new).enumerate().all(|(at, (old, new))| old == new || !is_key_column(table, at)))
    };
    compare().unwrap_or(false)
}
