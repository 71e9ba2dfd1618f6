//! A foreign key that refers to a secondary index locks the row of the entry too. So it meets FOR UPDATE and each change
//! of a key, as one that refers to the primary key does. At REPEATABLE READ, the other keys of that row are compared.

use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::{TableLayout, layout};
use datum::Result;
use exec_state::basics::key_columns::is_key_index;
use exec_state::transaction::deferred::Check;
use proto::LockOptions;
use txn::{OwnWrites, Read};

use super::foreign_keys::{foreign_key, target_of, unique_index};
use super::referencing::convert;
use super::{claims, routing};
use crate::Cx;

/// Finds the rows of the keys that some checks look for.
pub(super) struct EntryRows {
    keys: Vec<Key>,
    /// See [`index_of`].
    indexes: Vec<Option<(Arc<TableLayout>, usize)>>,
}

impl EntryRows {
    /// Each check has one key. `None` if they are all keys of rows.
    pub fn of(checks: &[Check], keys: &[Key], cx: &Cx<'_>) -> Result<Option<EntryRows>> {
        let mut constraints = checks.chunk_by(|a, b| a.constraint == b.constraint);
        if !constraints.any(|same| has_entry(&same[0], cx) == Some(true)) {
            return Ok(None);
        }
        let indexes = checks.iter().map(|check| index_of(check, cx)).collect::<Result<_>>()?;
        Ok(Some(EntryRows { keys: keys.to_vec(), indexes }))
    }

    /// See [`txn::RowOf`].
    pub fn row_of(&self, at: usize, value: &Bytes) -> Option<Key> {
        let (layout, index) = self.indexes[at].as_ref()?;
        claims::row_of_entry(layout, *index, &self.keys[at], value).ok()
    }

    pub async fn lock(&self, lock: LockOptions, cx: &mut Cx<'_>) -> Result<()> {
        let positions: Vec<usize> = (0..self.keys.len()).filter(|at| self.indexes[*at].is_some()).collect();
        let entries: Vec<Key> = positions.iter().map(|at| self.keys[*at].clone()).collect();
        cx.tx.lock_rows_of(&entries, lock, &|at, value| self.row_of(positions[at], value)).await
    }
}

/// Whether the checks need [`compare_keys`]: they read a kept snapshot, and a target may have a second unique key.
pub(super) fn compares_keys(checks: &[Check], cx: &Cx<'_>) -> bool {
    let has_second_key = |check: &Check| {
        let key = foreign_key(&check.table, check.constraint)?;
        let members = cx.session().catalog.snapshot.with_descendants(key.target);
        Some(members.iter().any(|member| member.indexes.iter().skip(1).any(is_key_index)))
    };
    cx.tx.txn().reads_kept_snapshot()
        && checks
            .chunk_by(|a, b| a.constraint == b.constraint)
            .any(|same| has_second_key(&same[0]) == Some(true))
}

/// Fails with a conflict if the row of a key that `is_due` has got another unique key since the kept snapshot.
pub(super) async fn compare_keys(
    checks: &[Check],
    keys: &[Key],
    is_due: &[bool],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let entries = EntryRows::of(checks, keys, cx)?;
    let is_entry = |at: &usize| entries.as_ref().is_some_and(|entries| entries.indexes[*at].is_some());
    let (of_entries, of_rows): (Vec<usize>, Vec<usize>) =
        (0..keys.len()).filter(|at| is_due[*at]).partition(is_entry);
    let keys_at =
        |positions: &[usize]| -> Vec<Key> { positions.iter().map(|at| keys[*at].clone()).collect() };
    let mut rows = keys_at(&of_rows);
    if let Some(entries) = entries.as_ref().filter(|_| !of_entries.is_empty()) {
        let values = cx.tx.get(&keys_at(&of_entries), Read::Untracked(OwnWrites::All)).await?;
        rows.extend(of_entries.iter().zip(values).filter_map(|(at, value)| entries.row_of(*at, &value?)));
    }
    rows.sort_unstable();
    rows.dedup();
    cx.tx.require_same_keys(&rows).await
}

fn has_entry(check: &Check, cx: &Cx<'_>) -> Option<bool> {
    let key = foreign_key(&check.table, check.constraint)?;
    let target = cx.session().catalog.snapshot.table_by_id(key.target)?;
    Some(!layout::is_primary_index(target, unique_index(target, &key.target_columns)?.id))
}

/// The table or partition in which a check looks, and the position of its index in `secondary`.
fn index_of(check: &Check, cx: &Cx<'_>) -> Result<Option<(Arc<TableLayout>, usize)>> {
    let Some(key) = foreign_key(&check.table, check.constraint) else { return Ok(None) };
    let (mut table, mut columns) = (target_of(key, cx.session())?, key.target_columns.clone());
    if table.is_partitioned() {
        let Some(values) = convert(&check.values, (&check.table, &key.columns), (&table, &columns), cx)?
        else {
            return Ok(None);
        };
        (table, columns) = routing::holder_of_key(&table, &columns, &values, cx)?;
    }
    let Some(index) = unique_index(&table, &columns) else { return Ok(None) };
    let layout = cx.layout(&table)?;
    Ok(layout.secondary.iter().position(|it| it.id == index.id).map(|at| (layout.clone(), at)))
}
