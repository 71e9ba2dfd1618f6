//! Where rows of tables and indexes are stored: the [`RowLayout`] of each index, and the prefixes of keys.
//!
//! ```text
//!   01 …                         routing: range descriptors
//!   02 …                         system tables: nodes, users, descriptors, statistics, sequences, jobs
//!   03 storage_id index_id …     user tables: u32 and u32, big endian, then the key columns
//!   04 place storage_id …        the same in a shard: see `table_spans`
//! ```
//! A decoded row has the table's columns in order; the row of an index with expression keys has one more column for
//! each of them, in order of the keys.

use bytes::{BufMut, Bytes, BytesMut};
use datum::row::{KeyCollation, KeyColumn, ValueColumn};
use datum::{Buckets, Datum, RowLayout, Shards};

use crate::{ColumnId, IndexDescriptor, IndexId, IndexKey, IndexKeyKind, TableDescriptor};

/// First byte of system keys.
pub const SYSTEM_PREFIX: u8 = 0x02;
/// First byte of user tables' keys.
pub const TABLE_PREFIX: u8 = datum::apart::UNSHARDED_KEY_BYTE;
/// First byte of their keys in shards.
pub const SHARD_PREFIX: u8 = Shards::FIRST_KEY_BYTE;

/// The prefix of all keys of an index outside of shards.
pub fn index_prefix(storage_id: u32, index: IndexId) -> Bytes {
    let mut out = BytesMut::with_capacity(9);
    out.put_u8(TABLE_PREFIX);
    out.put_u32(storage_id);
    out.put_u32(index);
    out.freeze()
}

/// The prefix of all keys of a storage outside of shards.
pub fn table_prefix(storage_id: u32) -> Bytes {
    let mut out = BytesMut::with_capacity(5);
    out.put_u8(TABLE_PREFIX);
    out.put_u32(storage_id);
    out.freeze()
}

/// Ids of the columns of the primary index, in key order. A table without a primary key has its hidden rowid here.
/// Together they find a row, so the region follows them in a table that is regional by row.
pub fn primary_key(table: &TableDescriptor) -> Vec<ColumnId> {
    let mut key = table.indexes.first().map(key_columns).unwrap_or_default();
    let region = table.region_column().filter(|region| !key.contains(region));
    key.extend(region);
    key
}

/// The same as positions in `table.columns`, and without a region that the key does not name.
pub fn declared_key_ordinals(table: &TableDescriptor) -> Vec<usize> {
    let key = table.indexes.first().map(key_columns).unwrap_or_default();
    key.into_iter().filter_map(|id| table.column_ordinal(id)).collect()
}

/// Positions of the columns of the primary index in `table.columns`.
pub fn primary_key_ordinals(table: &TableDescriptor) -> Vec<usize> {
    primary_key(table).into_iter().filter_map(|id| table.column_ordinal(id)).collect()
}

/// Ids of the columns among an index's keys (expressions left out).
pub fn key_columns(index: &IndexDescriptor) -> Vec<ColumnId> {
    index
        .keys
        .iter()
        .filter_map(|k| match &k.what {
            IndexKeyKind::Column(id) => Some(*id),
            IndexKeyKind::Expression(..) => None,
        })
        .collect()
}

/// The keys by which the entries of an ordered index are sorted: its own, then the other columns of the primary key.
pub fn sort_keys(table: &TableDescriptor, index: &IndexDescriptor) -> Vec<IndexKey> {
    // A key in a nondeterministic collation does not tell all values of its column apart.
    let has = |id: ColumnId| {
        let is_it = |(at, key): (usize, &IndexKey)| {
            key.what == IndexKeyKind::Column(id) && index.equality(at).is_none()
        };
        is_primary_index(table, index.id) || index.keys.iter().enumerate().any(is_it)
    };
    let rest = primary_key(table).into_iter().filter(|id| !has(*id));
    let rest = rest.map(|id| IndexKey { what: IndexKeyKind::Column(id), desc: false, nulls_first: false });
    index.keys.iter().cloned().chain(rest).collect()
}

/// Positions in `table.columns` of all columns that an entry of the index carries (key, INCLUDE, primary key).
pub fn covered_columns(table: &TableDescriptor, index: &IndexDescriptor) -> Vec<usize> {
    if is_primary_index(table, index.id) {
        return (0..table.columns.len()).collect();
    }
    if !index.is_ordered() {
        return Vec::new();
    }
    let mut out: Vec<usize> = key_columns(index)
        .into_iter()
        .chain(index.include.iter().copied())
        .chain(primary_key(table))
        .filter_map(|id| table.column_ordinal(id))
        .collect();
    out.sort_unstable();
    out.dedup();
    out
}

/// Whether it is the primary index, which holds the rows.
pub fn is_primary_index(table: &TableDescriptor, index: IndexId) -> bool {
    table.indexes.first().is_some_and(|first| first.id == index)
}

/// How an index of the table encodes rows in keys and values. `None` if there is no such index.
pub fn row_layout(table: &TableDescriptor, index: IndexId) -> Option<RowLayout> {
    let descriptor = table.index(index)?;
    let primary = is_primary_index(table, index);
    let mut width = table.columns.len() as u32;
    let mut key = Vec::with_capacity(descriptor.keys.len());
    if descriptor.is_inverted() {
        // The term takes the place of all keys.
        key.push(KeyColumn::plain(width, datum::Type::Bytea));
        width += 1;
    }
    let mut value = Vec::new();
    if descriptor.cells().is_some() {
        key.push(KeyColumn::plain(crate::cell_ordinal(table), datum::Type::Int4));
        let ordinal = crate::code_ordinal(table);
        value.push(ValueColumn { ordinal, id: crate::CODE_ID, ty: datum::Type::Bytea, missing: Datum::Null });
        width = ordinal + 1;
    }
    let stores_keys = key.is_empty();
    for (at, part) in descriptor.keys.iter().enumerate().filter(|_| stores_keys) {
        let (ordinal, ty) = match &part.what {
            IndexKeyKind::Column(id) => {
                let ordinal = table.column_ordinal(*id)?;
                (ordinal as u32, table.columns[ordinal].ty.ty)
            }
            IndexKeyKind::Expression(_, ty) => {
                width += 1;
                (width - 1, ty.ty)
            }
        };
        let is_current = descriptor.method.collations.is_current();
        let order =
            descriptor.order(at).map(|collation| KeyCollation { rules: collation.rules(), is_current });
        key.push(KeyColumn { ordinal, ty, desc: part.desc, nulls_first: part.nulls_first, order });
    }
    if descriptor.is_exclusion() {
        // The keys that are compared with `=` come first, so that rows that can conflict are neighbours.
        let mut keys: Vec<_> = key.into_iter().zip(&descriptor.method.exclusion).collect();
        keys.sort_by_key(|(_, symbol)| *symbol != "=");
        key = keys.into_iter().map(|(column, _)| column).collect();
    }
    let mut unique_prefix = None;
    if primary {
        if let Some(region) = table.region_ordinal().filter(|at| key.iter().all(|k| k.ordinal != *at as u32))
        {
            // So equal keys of two regions differ only in their place.
            unique_prefix = Some(key.len() as u32);
            key.push(KeyColumn::plain(region as u32, table.columns[region].ty.ty));
        }
        for (ordinal, column) in table.columns.iter().enumerate() {
            if !key.iter().any(|k| k.ordinal == ordinal as u32) {
                value.push(ValueColumn {
                    ordinal: ordinal as u32,
                    id: column.id,
                    ty: column.ty.ty,
                    missing: column.missing.clone(),
                });
            }
        }
    } else {
        if descriptor.unique {
            unique_prefix = Some(key.len() as u32);
        }
        for ordinal in primary_key_ordinals(table) {
            if !key.iter().any(|k| k.ordinal == ordinal as u32 && !k.is_nondeterministic()) {
                let ty = table.columns[ordinal].ty.ty;
                key.push(KeyColumn::plain(ordinal as u32, ty));
            }
        }
        for id in descriptor.include.iter().filter(|_| !descriptor.is_inverted()) {
            let ordinal = table.column_ordinal(*id)? as u32;
            if !key.iter().any(|k| k.ordinal == ordinal)
                && !value.iter().any(|v: &ValueColumn| v.ordinal == ordinal)
            {
                let column = &table.columns[ordinal as usize];
                value.push(ValueColumn { ordinal, id: *id, ty: column.ty.ty, missing: Datum::Null });
            }
        }
    }
    let columns = descriptor.keys.len() as u32;
    let buckets = descriptor.buckets.map(|count| Buckets { count, columns });

    Some(RowLayout {
        prefix: table.index_spans(index).start().bytes().clone(),
        shards: shards(table, descriptor, &key),
        buckets,
        key,
        unique_prefix,
        value,
        width,
    })
}

fn shards(table: &TableDescriptor, index: &IndexDescriptor, key: &[KeyColumn]) -> Option<Shards> {
    if let Some(region) = table.region_ordinal() {
        let column = key.iter().position(|column| column.ordinal == region as u32)? as u32;
        return Some(Shards { count: datum::regions::REGIONS_MAX, column, regions: table.row_regions() });
    }
    Some(Shards { count: table.sharding?.shard_count, column: table.shard_key(index)? as u32, regions: None })
}
