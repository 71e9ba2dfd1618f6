//! Writes and deletes the values that lie [apart](datum::apart) from their rows (LV2, LV4).
//!
//! An old row has each such value either whole, or as a [`Datum::Apart`] if the statement only *carries* it:
//!
//! | the old value | the new value | the writer |
//! |---|---|---|
//! | carried | the same | copies the reference |
//! | whole | the same | reads the row again, and copies its reference if it has one |
//! | any | another large one, or the row gets another key | writes the value |
//! | carried or large | none under that key | deletes the value |

use base::Key;
use bytes::Bytes;
use catalog::TableLayout;
use datum::apart::{self, Reference};
use datum::planted::{self, Bug};
use datum::{Datum, Result};
use txn::{Read, WantedValues};

use super::foreign_keys::are_identical;
use crate::Cx;

/// [`apart::divide`] for a row of a statement. The limit on the size of a row includes its large values.
pub(super) fn divide(
    layout: &TableLayout,
    key: &Key,
    value: Bytes,
    cx: &mut Cx<'_>,
) -> Result<(Bytes, Vec<(Key, Bytes)>)> {
    if value.len() < apart::BYTES_MIN.get() && !apart::has_references(&value) {
        return Ok((value, Vec::new()));
    }
    cx.tx.admit_row(apart::whole_len(&value), value.len())?;
    if !cx.node.stores_values_apart() {
        return Ok((value, Vec::new()));
    }
    apart::divide(key, value, |column| layout.table.may_store_apart(column))
}

fn is_carried(value: &Datum) -> bool {
    matches!(value, Datum::Apart(_))
}

/// Whether a row has a value that was not fetched.
pub(super) fn has_carried(layout: &TableLayout, row: &[Datum]) -> bool {
    layout.apart.iter().any(|at| row.get(*at).is_some_and(is_carried))
}

/// Whether the value of an old row must be deleted with it. A row of an older release may have it inside.
///
/// Below cluster version 9 no key of a value may be written. But another node may have learnt that version first.
fn needs_deletion(old: &Datum, cx: &Cx<'_>) -> bool {
    let may_be_apart = cx.node.stores_values_apart() || cx.node.coordinator.has_fetched_values();
    (is_carried(old) || (may_be_apart && apart::is_large(old))) && !planted::on(Bug::LargeValueNotDeleted)
}

/// The keys of the large values of a row that is deleted.
pub(super) fn keys_of(layout: &TableLayout, key: &Key, row: &[Datum], cx: &Cx<'_>) -> Vec<Key> {
    let large = layout.apart.iter().filter(|at| needs_deletion(&row[**at], cx));
    large.map(|at| apart::key(key.as_bytes(), layout.table.columns[*at].id)).collect()
}

/// Whether the index at this position of the table's indexes reads a carried value, and so keeps its entries.
///
/// # Errors
/// XX000 if it reads one, and its entries may change.
pub(super) fn skips_index(
    layout: &TableLayout,
    position: usize,
    old: &[Datum],
    new: Option<&[Datum]>,
) -> Result<bool> {
    if !has_carried(layout, old) {
        return Ok(false);
    }
    let inputs = layout.index_inputs(&layout.table.indexes[position]);
    if !inputs.iter().any(|at| is_carried(&old[*at])) {
        return Ok(false);
    }
    let stays = |at: &usize| new.is_some_and(|new| are_identical(&old[*at..=*at], &new[*at..=*at]));
    if inputs.iter().chain(&layout.key_ordinals).all(stays) { Ok(true) } else { Err(apart::not_fetched()) }
}

/// Whether a new value, which is `stored` so, has the bytes of the old one.
fn is_unchanged(old: &Datum, new: &Datum, stored: &[u8]) -> bool {
    match (old, new) {
        (Datum::Text(old), Datum::Text(new)) => old == new,
        (Datum::Json(old), Datum::Json(new)) => old == new,
        (Datum::Bytea(old), Datum::Bytea(new)) => old == new,
        // Equal documents and arrays may differ, as 1.0 and 1.00 do.
        _ => apart::stored(old) == stored,
    }
}

/// What a batch of updates does to large values.
#[derive(Default)]
pub(super) struct ValueChanges {
    deletes: Vec<Key>,
    puts: Vec<(Key, Bytes)>,
    /// Values that equal the old ones, each after the key of its row. The stored row may still have them inside.
    unchanged: Vec<(Key, (Key, Bytes))>,
}

impl ValueChanges {
    pub fn is_empty(&self) -> bool {
        self.deletes.is_empty() && self.puts.is_empty() && self.unchanged.is_empty()
    }

    /// Adds the update of a row. `value` is the encoded new row. Returns what to store under its key.
    pub fn add(
        &mut self,
        layout: &TableLayout,
        (old_key, old): (&Key, &[Datum]),
        (new_key, new): (&Key, &[Datum]),
        value: Bytes,
        cx: &mut Cx<'_>,
    ) -> Result<Bytes> {
        let (value, mut written) = divide(layout, new_key, value, cx)?;
        let keeps_key = old_key == new_key;
        for &at in &layout.apart {
            let (column, old, new) = (layout.table.columns[at].id, &old[at], &new[at]);
            if is_carried(new) {
                if !keeps_key || old != new {
                    return Err(apart::not_fetched());
                }
                continue;
            }
            let found = written.iter().position(|it| apart::column_of_key(it.0.as_bytes()) == Some(column));
            if (!keeps_key || found.is_none()) && needs_deletion(old, cx) {
                self.deletes.push(apart::key(old_key.as_bytes(), column));
            }
            let Some(put) = found.map(|position| written.swap_remove(position)) else { continue };
            if keeps_key && is_unchanged(old, new, &put.1) {
                self.unchanged.push((old_key.clone(), put));
            } else if keeps_key || !planted::on(Bug::NewKeyKeepsReference) {
                self.puts.push(put);
            }
        }
        Ok(value)
    }

    /// Whether the planted bug of LV1 leaves out the row that was added last.
    pub fn omits_row(&self, row: &Key) -> bool {
        let is_of_row = |(key, _): &(Key, Bytes)| {
            apart::column_of_key(key.as_bytes())
                .is_some_and(|column| apart::key(row.as_bytes(), column) == *key)
        };
        planted::on(Bug::ValueWithoutRow) && self.puts.last().is_some_and(is_of_row)
    }

    /// Call it after the notes for slots (LV6), and before the rows are written.
    pub async fn write(mut self, cx: &mut Cx<'_>) -> Result<()> {
        if !self.unchanged.is_empty() {
            let mut keys: Vec<Key> = self.unchanged.iter().map(|(row, _)| row.clone()).collect();
            keys.sort_unstable();
            keys.dedup();
            // The rows are locked or validated, so these are the versions that the old values came from.
            let rows = cx.tx.get(&keys, Read::ConstraintCheck).await?;
            for (row, (key, stored)) in self.unchanged {
                let row = keys.binary_search(&row).ok().and_then(|at| rows[at].as_deref());
                let wanted = apart::column_of_key(key.as_bytes()).map(|it| (it, Reference::of(&stored)));
                if !apart::references(row.unwrap_or_default())?.into_iter().any(|it| Some(it) == wanted) {
                    self.puts.push((key, stored));
                }
            }
        }
        // Rows may swap their keys.
        self.deletes.into_iter().try_for_each(|key| cx.tx.delete(key))?;
        self.puts.into_iter().try_for_each(|(key, stored)| cx.tx.put(key, stored))
    }
}

/// Lets stored rows be decoded with all columns. It fetches their large values, except those at the positions
/// `carried`. `read` is how the rows were read.
pub(super) async fn fetch(
    layout: &TableLayout,
    keys: &[Key],
    values: &mut [Option<Bytes>],
    carried: &[usize],
    read: Read,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let found = keys.iter().zip(values.iter()).filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
    let mut rows: Vec<(Key, Bytes)> = found.collect();
    let wanted = WantedValues::new(&layout.primary, |_| true, carried);
    cx.tx.fetch_values(&mut rows, &wanted, read).await?;
    for (value, (_, joined)) in values.iter_mut().flatten().zip(rows) {
        *value = joined;
    }
    Ok(())
}

/// Decodes one row after a [`fetch`].
pub(super) async fn decode(
    layout: &TableLayout,
    (key, value): (&Key, &Bytes),
    carried: &[usize],
    read: Read,
    row: &mut Vec<Datum>,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let mut joined = [None];
    if apart::has_references(value) {
        joined = [Some(value.clone())];
        super::boxed(fetch(layout, std::slice::from_ref(key), &mut joined, carried, read, cx)).await?;
    }
    layout.primary.decoder(None).decode(key.as_bytes(), joined[0].as_ref().unwrap_or(value), row)
}

/// The positions of the columns that can be carried by a reader that looks only at these.
pub(super) fn all_but(layout: &TableLayout, columns: &[catalog::ColumnId]) -> Vec<usize> {
    layout.apart.iter().copied().filter(|at| !columns.contains(&layout.table.columns[*at].id)).collect()
}

/// The new row of an update that is not written yet, with the values that it carries.
pub(super) async fn whole(layout: &TableLayout, row: &[Datum], cx: &mut Cx<'_>) -> Result<Vec<Datum>> {
    let (key, mut value, mut out) = (layout.row_key(row)?, Vec::new(), Vec::new());
    layout.primary.encode_update_into(row, &mut value)?;
    decode(layout, (&key, &Bytes::from(value)), &[], Read::ConstraintCheck, &mut out, cx).await?;
    Ok(out)
}
