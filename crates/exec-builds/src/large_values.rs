//! [`Divider`]: a rewrite stores large values [apart](datum::apart) again.
//!
//! A step fetches those of its source, so its rows are whole. A rewrite divides a row only when it writes it, so a row and its
//! values always change together (LV1).

use base::Key;
use bytes::Bytes;
use catalog::{ColumnId, KeyOwner};
use datum::{Result, apart};
use exec_state::session::builds::records::Step;
use txn::Entries;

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
        if self.columns.is_empty() {
            return Ok(vec![(key, value)]);
        }
        let (row, mut stored) = apart::divide(&key, value, |column| self.columns.contains(&column))?;
        stored.insert(0, (key, row));
        Ok(stored)
    }

    /// The same for a page.
    pub fn divide_all(&self, entries: Entries) -> Result<Entries> {
        if self.columns.is_empty() || entries.iter().all(|(_, value)| value.len() < apart::BYTES_MIN.get()) {
            return Ok(entries);
        }
        let mut stored = Entries::default();
        for (key, value) in entries.iter() {
            let Some((row, values)) = apart::split(value, |column| self.columns.contains(&column))? else {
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
}
