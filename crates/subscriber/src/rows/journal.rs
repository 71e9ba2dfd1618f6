//! The keys of the rows that one commit of a copy has written, so that exactly these can be removed again (U5).
//!
//! An entry has for each table or partition its keys in order, each as the length that it shares with the one before,
//! and its rest. The keys lack the prefix of their storage, so they stay valid when the table is rewritten.

use base::Key;
use bytes::Bytes;
use catalog::{DescriptorId, Snapshot, layout};
use datum::Result;
use exec::RowKey;

type Entry = Vec<(u32, Vec<(usize, Vec<u8>)>)>;

fn prefix(catalog: &Snapshot, table: DescriptorId) -> Option<Bytes> {
    let table = catalog.table_by_id(table)?;
    Some(layout::index_prefix(table.storage_id, table.indexes.first()?.id))
}

pub(crate) fn encode(catalog: &Snapshot, mut rows: Vec<RowKey>) -> Bytes {
    rows.sort_unstable();
    let mut entry = Entry::new();
    for rows in rows.chunk_by(|a, b| a.table == b.table) {
        let start = prefix(catalog, rows[0].table).map_or(0, |prefix| prefix.len());
        let (mut keys, mut previous): (Vec<(usize, Vec<u8>)>, &[u8]) = (Vec::new(), &[]);
        for row in rows {
            let key = row.key.as_bytes().get(start..).unwrap_or_default();
            let shared = key.iter().zip(previous).take_while(|(a, b)| a == b).count();
            keys.push((shared, key[shared..].to_vec()));
            previous = key;
        }
        entry.push((rows[0].table.0, keys));
    }
    jobs::encode(&entry)
}

/// The rows of an entry that would still belong to the table `root`.
pub(crate) fn decode(catalog: &Snapshot, root: DescriptorId, bytes: &[u8]) -> Result<Vec<RowKey>> {
    let (entry, members) = (jobs::decode::<Entry>(bytes)?, catalog.with_descendants(root));
    let mut rows = Vec::new();
    for (table, keys) in entry {
        let table = DescriptorId(table);
        let Some(prefix) = prefix(catalog, table).filter(|_| members.iter().any(|it| it.id == table)) else {
            continue;
        };
        let mut key = prefix.to_vec();
        for (shared, rest) in keys {
            key.truncate(prefix.len().saturating_add(shared));
            key.extend(rest);
            rows.push(RowKey { table, key: Key::from(key.clone()) });
        }
    }
    Ok(rows)
}
