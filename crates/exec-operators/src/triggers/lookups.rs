//! Reads ahead for row triggers. The first row shows which rows a trigger looks up by primary key. Where such a key has
//! the values of that row, the keys with the values of the other rows are read together.
//!
//! ```text
//!   first row (7, 42)   its trigger reads item/42   ──►  for (8, 13), (9, 5), …: item/13, item/5, …
//! ```
//! A wrong guess costs time, and changes no result: what is read ahead counts only when a statement uses it.

use base::Key;
use datum::Datum;
use exec_state::table_key::TableKey;

use crate::Cx;

/// If several columns of the first row have a value of the key, so many of them are tried.
const GUESSES_MAX: usize = 3;

/// The reads of a first row are being noted. It keeps those of an outer statement.
pub(crate) struct FirstRow(Option<Vec<Key>>);

/// Call this before the triggers of the first row. Under READ COMMITTED each of their statements has its own snapshot.
pub(crate) fn watch(cx: &mut Cx<'_>) -> Option<FirstRow> {
    let pays = cx.tx.may_batch_far_reads() && cx.tx.txn.rules().moves_snapshot();
    pays.then(|| FirstRow(cx.tx.reads.first_keys.replace(Vec::new())))
}

/// Call this after them, with all rows.
pub(crate) async fn read_ahead(watch: FirstRow, rows: &[&[Datum]], cx: &mut Cx<'_>) {
    let read = std::mem::replace(&mut cx.tx.reads.first_keys, watch.0).unwrap_or_default();
    let keys: Vec<Key> = read.iter().flat_map(|key| alike(key, rows, cx).unwrap_or_default()).collect();
    if !keys.is_empty() {
        keys.iter().for_each(|key| cx.tx.txn.want_row(key));
        let has_answers = cx.tx.txn.read_ahead().await;
        cx.tx.reads.has_guessed_keys |= has_answers;
    }
}

/// The keys that are to the other rows what this one is to the first.
fn alike(key: &Key, rows: &[&[Datum]], cx: &Cx<'_>) -> Option<Vec<Key>> {
    let (first, others) = rows.split_first().filter(|_| cx.tx.is_far(key, key))?;
    let catalog = &cx.session().catalog;
    let TableKey { table, index, values, .. } = TableKey::decode(key, catalog)?;
    if index?.id != table.indexes.first()?.id {
        return None;
    }
    let layout = cx.layout(catalog.snapshot.table_by_id(table.id)?).ok()?;
    // For each value of the key, the columns that have it. One that no column has is taken for a constant.
    let sources: Vec<Vec<usize>> = values
        .iter()
        .map(|(value, _)| (0..first.len()).filter(|at| first[*at] == *value).collect())
        .collect();
    let mut keys = Vec::new();
    for guess in 0..sources.iter().map(Vec::len).max()?.min(GUESSES_MAX) {
        for row in others {
            let mut guessed = Vec::with_capacity(values.len());
            for ((value, _), columns) in values.iter().zip(&sources) {
                let column = columns.get(guess).or(columns.first());
                guessed.push(column.and_then(|at| row.get(*at)).unwrap_or(value).clone());
            }
            let has_types = guessed.iter().zip(&values).all(|(guessed, (value, _))| {
                std::mem::discriminant(guessed) == std::mem::discriminant(value)
            });
            keys.extend(has_types.then(|| layout.key_of(&guessed).ok()).flatten());
        }
    }
    Some(keys)
}
