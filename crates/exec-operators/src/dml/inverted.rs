//! Keeps the entries of inverted indexes in step with the rows.

use base::Key;
use bytes::Bytes;
use catalog::{InvertedLayout, TableLayout};
use datum::{Datum, Result};
use sql_eval::EvalContext;

use crate::Cx;

/// An old row and the row that replaces it. One of them is missing for INSERT and DELETE.
pub type RowChange<'r> = (Option<&'r [Datum]>, Option<&'r [Datum]>);

/// The entries of a row, in the order of their keys.
pub fn entries(index: &InvertedLayout, row: &[Datum], eval: &EvalContext<'_>) -> Result<Vec<(Key, Bytes)>> {
    index.values(row, eval)?.map_or_else(|| Ok(Vec::new()), |values| index.entries(row, &values))
}

/// Writes the entries that differ between old and new rows, in all inverted indexes of a table.
pub(crate) fn write<'r>(
    layout: &TableLayout,
    changes: impl Iterator<Item = RowChange<'r>> + Clone,
    cx: &mut Cx<'_>,
) -> Result<()> {
    layout.inverted.iter().try_for_each(|index| write_index(layout, index, changes.clone(), cx))
}

/// The same for indexes whose expressions may call functions that must wait.
pub(crate) async fn write_waiting(
    layout: &TableLayout,
    changes: Vec<RowChange<'_>>,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let mut moved = Vec::new();
    for (old, new) in changes {
        match old.zip(new) {
            Some((a, b)) if layout.key_ordinals.iter().any(|at| a.get(*at) != b.get(*at)) => {
                moved.push((old, new))
            }
            _ => cx.waiting(|cx| write(layout, std::iter::once((old, new)), cx)).await?,
        }
    }
    cx.waiting(|cx| write(layout, moved.iter().copied(), cx)).await
}

/// The same for one index.
pub fn write_index<'r>(
    layout: &TableLayout,
    index: &InvertedLayout,
    changes: impl Iterator<Item = RowChange<'r>>,
    cx: &mut Cx<'_>,
) -> Result<()> {
    // Rows may swap their primary keys. So a row with a new key gets its entries after all deletions.
    let mut moved = Vec::new();
    for (old, new) in changes {
        cx.session().cancel.check()?;
        if let Some(old) = old
            && super::large_values::skips_index(layout, index.position, old, new)?
        {
            continue;
        }
        let of = |row: Option<&[Datum]>, cx: &Cx<'_>| {
            row.map_or(Ok(Vec::new()), |row| entries(index, row, &cx.eval()))
        };
        let before = of(old, cx)?;
        let has_moved = old
            .zip(new)
            .is_some_and(|(old, new)| layout.key_ordinals.iter().any(|at| old.get(*at) != new.get(*at)));
        let after = if has_moved { Vec::new() } else { of(new, cx)? };
        moved.extend(new.filter(|_| has_moved));
        let find = |all: &[(Key, Bytes)], key: &Key| all.binary_search_by(|(own, _)| own.cmp(key)).ok();
        for (key, _) in before.iter().filter(|(key, _)| find(&after, key).is_none()) {
            cx.tx.delete(key.clone())?;
        }
        for entry in after {
            if find(&before, &entry.0).and_then(|at| before.get(at)) != Some(&entry) {
                cx.tx.put(entry.0, entry.1)?;
            }
        }
    }
    for row in moved {
        for (key, value) in entries(index, row, &cx.eval())? {
            cx.tx.put(key, value)?;
        }
    }
    Ok(())
}
