//! The values that lie [apart](datum::apart): a step fetches those of its source, and a rewrite stores its own.
//!
//! In between, rows are whole. A rewrite divides a row only when it writes it, so a row and its values always change
//! together (LV1).

use base::{Key, Timestamp};
use bytes::Bytes;
use catalog::{ColumnId, KeyOwner};
use datum::{Result, apart};
use exec_state::node::Node;
use exec_state::session::builds::records::Step;
use txn::{Entries, OwnWrites, Read, WantedValues};

/// Replaces the references in rows that were read at this timestamp (LV3).
pub(super) async fn fetch(
    node: &Node,
    rows: &mut [(Key, Bytes)],
    wanted: &WantedValues,
    read_ts: Timestamp,
) -> Result<()> {
    if rows.iter().any(|(_, value)| apart::has_references(value)) {
        let mut txn = node.coordinator.read_at(read_ts).await?;
        txn.fetch_values(rows, wanted, Read::Untracked(OwnWrites::All)).await?;
    }
    Ok(())
}

/// Takes the large values out of the rows that a step writes.
pub(super) struct Divider {
    /// Those whose values are targets of the step. Only a rewrite has any.
    columns: Vec<ColumnId>,
}

impl Divider {
    pub fn new(step: &Step) -> Divider {
        let indexes = step.targets.iter().filter_map(|span| KeyOwner::of(span.start.as_bytes())?.index);
        Divider { columns: indexes.filter_map(apart::column_of).collect() }
    }

    /// What to store for a whole row or an entry.
    pub fn divide(&self, key: Key, value: Bytes) -> Result<Vec<(Key, Bytes)>> {
        let Some((row, values)) = self.split(&value)? else { return Ok(vec![(key, value)]) };
        let mut stored = vec![(key.clone(), Bytes::from(row))];
        stored.extend(values.into_iter().map(|(column, value)| (apart::key(key.as_bytes(), column), value)));
        Ok(stored)
    }

    /// The same for a page.
    pub fn divide_all(&self, entries: Entries) -> Result<Entries> {
        if self.columns.is_empty() || entries.iter().all(|(_, value)| value.len() < apart::BYTES_MIN.get()) {
            return Ok(entries);
        }
        let mut stored = Entries::default();
        for (key, value) in entries.iter() {
            let Some((row, values)) = self.split(value)? else {
                stored.push(key, value);
                continue;
            };
            stored.push(key, &row);
            for (column, value) in values {
                stored.push(apart::key(key, column).as_bytes(), &value);
            }
        }
        Ok(stored)
    }

    fn split(&self, value: &[u8]) -> Result<Option<(Vec<u8>, Vec<(ColumnId, Bytes)>)>> {
        if self.columns.is_empty() {
            return Ok(None);
        }
        apart::split(value, |column| self.columns.contains(&column))
    }
}
