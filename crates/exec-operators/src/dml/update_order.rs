//! Notes a batch of updates for replication slots, in an order that a consumer can apply one by one (N5).
//!
//! Unique keys are checked for a whole batch, so `SET position = position + 1` succeeds here. A consumer checks them for
//! each row, and must get the last position first.

use base::Key;
use catalog::{IndexLayout, TableDescriptor, TableLayout};
use datum::regions::in_region;
use datum::{Datum, Result};
use exec_state::basics::unique_order::{self, KeyMoves, Order};
use exec_state::transaction::RowWrite;

use super::exclusion::Probe;
use super::{RowWriter, unique};
use crate::Cx;

/// The old and the new key of each update in one index.
type KeyPairs = Vec<(Option<Key>, Option<Key>)>;

/// Call it before the rows are written. `frees_keys`: one of the updates gives up a key of some index.
pub(super) async fn note_updates(
    layout: &TableLayout,
    pairs: &[(&[Datum], &[Datum])],
    frees_keys: bool,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let mut keys = Vec::with_capacity(pairs.len());
    for (old, new) in pairs {
        keys.push((layout.row_key(old)?, layout.row_key(new)?));
    }
    let Order { updates, split } = if frees_keys && pairs.len() > 1 {
        unique_order::order(&super::boxed(key_moves(layout, pairs, &keys, cx)).await?)
    } else {
        Order { updates: (0..pairs.len()).collect(), split: Vec::new() }
    };
    let deletes = split.iter().map(|at| RowWrite::SplitDelete(&keys[*at].0));
    let updates = updates.iter().map(|at| RowWrite::Update { from: &keys[*at].0, to: &keys[*at].1 });
    let inserts = split.iter().map(|at| RowWrite::SplitInsert(&keys[*at].1));
    deletes.chain(updates).chain(inserts).try_for_each(|write| cx.tx.note_row(&layout.table, write))
}

async fn key_moves(
    layout: &TableLayout,
    pairs: &[(&[Datum], &[Datum])],
    row_keys: &[(Key, Key)],
    cx: &mut Cx<'_>,
) -> Result<Vec<KeyMoves>> {
    let table = &*layout.table;
    let mut all: Vec<KeyMoves> = pairs.iter().map(|_| KeyMoves::default()).collect();
    add_moves(row_keys.iter().map(|(old, new)| (Some(old.clone()), Some(new.clone()))).collect(), &mut all);
    for index in &layout.secondary {
        let declared = &table.indexes[index.position];
        if declared.rules.deferrable || !(declared.is_declared_unique() || declared.is_exclusion()) {
            continue;
        }
        let mut keys = KeyPairs::with_capacity(pairs.len());
        for (old, new) in pairs {
            let old = checked_key(table, index, old, cx).await?;
            keys.push((old, checked_key(table, index, new, cx).await?));
        }
        if declared.is_exclusion() {
            add_overlaps(table, index, &keys, &mut all, cx).await?;
        }
        add_moves(keys, &mut all);
    }
    Ok(all)
}

/// The key with which a row can be in the way of another one, whatever their regions are.
async fn checked_key(
    table: &TableDescriptor,
    index: &IndexLayout,
    row: &[Datum],
    cx: &mut Cx<'_>,
) -> Result<Option<Key>> {
    if let Some(prefix) = unique::prefix(table, index, row, cx).await? {
        return Ok(Some(in_region(&prefix, 0)));
    }
    let entry = cx.waiting(|cx| RowWriter::entry(index, row, &cx.eval())).await?;
    Ok(entry.filter(|entry| entry.unique).map(|entry| entry.key))
}

fn add_moves(keys: KeyPairs, all: &mut [KeyMoves]) {
    for ((old, new), moves) in keys.into_iter().zip(all) {
        let [old, new] = [old, new].map(|key| key.map(|key| in_region(&key, 0)));
        if old != new {
            moves.gives.extend(old.map(|key| key.as_bytes().to_vec()));
            moves.takes.extend(new.map(|key| key.as_bytes().to_vec()));
        }
    }
}

/// Under an exclusion constraint, an update takes each old entry of another row that conflicts with its new one.
async fn add_overlaps(
    table: &TableDescriptor,
    index: &IndexLayout,
    keys: &KeyPairs,
    all: &mut [KeyMoves],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let mut freed: Vec<Key> = keys.iter().filter(|it| it.0 != it.1).filter_map(|it| it.0.clone()).collect();
    freed.sort_unstable();
    for (at, (old, new)) in keys.iter().enumerate() {
        cx.yield_point().await?;
        let Some(new) = new else { continue };
        let Some(probe) = Probe::new(table, index, new)? else { continue };
        let is_by_neighbours = probe.is_by_neighbours();
        let [start, end] = [&probe.span.start, &probe.span.end].map(|key| in_region(key, 0));
        let mut first = freed.partition_point(|key| *key < start);
        if is_by_neighbours {
            first = first.max(freed.partition_point(|key| key < new).saturating_sub(1));
        }
        for other in freed[first..].iter().take_while(|key| **key < end) {
            if !probe.conflicts_with(other, cx)? {
                if is_by_neighbours && other > new {
                    break;
                }
            } else if old.as_ref() != Some(other) {
                all[at].takes.push(other.as_bytes().to_vec());
            }
        }
    }
    Ok(())
}
