//! Keeps the memory for the foreign keys of a large statement small.
//!
//! Checks and actions wait for the end of the statement, or for COMMIT. When there are many, the deleted rows go to a
//! temporary file, and a check that passes now does not wait. That is safe because a later change which would fail the
//! check has a check of its own.

use std::collections::VecDeque;
use std::sync::Arc;

use catalog::TableDescriptor;
use datum::Result;
use datum::error::sqlstate;
use exec_state::state::deferred::{Check, RemovedKey, UnreferencedKey};

use super::foreign_keys::{check_unreferenced, find_targets, foreign_key, target_key, target_of};
use super::referencing::convert;
use crate::Cx;
use crate::spill::{self, SpillFile};

base::threshold! {
    /// So many checks or actions of foreign keys wait in memory. Further ones are tried early, or go to a temporary file.
    pub(super) WAITING_MAX: usize = 4096, Count "contention.waiting_references", drawn 8..=64;
    /// Deleted rows that wait for the actions of their foreign keys go to a temporary file above this size.
    DELETED_BYTES_MAX: usize = 4 << 20, Bytes "spill.deleted_parent_bytes", drawn (1 << 10)..=(16 << 10);
}

/// Deleted rows whose actions come before those of the rows in memory.
pub(crate) struct SpilledRows {
    file: SpillFile,
    blocks: VecDeque<Block>,
}

struct Block {
    table: Arc<TableDescriptor>,
    width: usize,
    offset: u64,
    len: usize,
}

/// Whether [`spill_deleted`] is due. The last row stands for the size of all.
pub(super) fn has_many_deleted(cx: &Cx<'_>) -> bool {
    let rows = &cx.state.triggers.gone;
    let row_bytes: usize = rows.last().map_or(0, |row| row.old.iter().map(datum::Datum::memory_size).sum());
    rows.len() > WAITING_MAX.get() || rows.len() * row_bytes > DELETED_BYTES_MAX.get()
}

/// Moves the oldest deleted rows to a temporary file. One row stays, as a sign that actions wait.
pub(super) async fn spill_deleted(cx: &mut Cx<'_>) -> Result<()> {
    let session = cx.session().shared.clone();
    let triggers = &mut cx.state.triggers;
    let count = triggers.gone.iter().take_while(|row| row.new.is_none()).count().saturating_sub(1);
    let mut blocks = Vec::new();
    for rows in
        triggers.gone[..count].chunk_by(|a, b| Arc::ptr_eq(&a.table, &b.table) && a.old.len() == b.old.len())
    {
        let mut bytes = Vec::new();
        rows.iter().try_for_each(|row| spill::put_row(&row.old, &mut bytes))?;
        blocks.push((rows[0].table.clone(), rows[0].old.len(), bytes));
    }
    triggers.gone.drain(..count);
    let empty = || Box::new(SpilledRows { file: SpillFile::new("deleted"), blocks: VecDeque::new() });
    let spilled = triggers.spilled.get_or_insert_with(empty);
    for (table, width, bytes) in blocks {
        spilled.blocks.push_back(Block { table, width, offset: spilled.file.size(), len: bytes.len() });
        spilled.file.append(bytes, cx.node, &session.counters).await?;
    }
    Ok(())
}

/// The next rows whose actions must run: first those in the file, and then those in memory.
pub(super) async fn next_removed(cx: &mut Cx<'_>) -> Result<Vec<RemovedKey>> {
    // The actions so far may have deleted many more.
    if has_many_deleted(cx) {
        spill_deleted(cx).await?;
    }
    let triggers = &mut cx.state.triggers;
    if let Some(spilled) = &mut triggers.spilled
        && let Some(block) = spilled.blocks.pop_front()
    {
        let bytes = spilled.file.read(block.offset, block.len, cx.node).await?;
        let rows = spill::take_rows(&bytes, block.width)?.into_rows();
        return Ok(rows.map(|old| RemovedKey { table: block.table.clone(), old, new: None }).collect());
    }
    Ok(std::mem::take(&mut triggers.gone))
}

/// Forgets the keys from position `first` on, if no row references them.
pub(super) async fn settle_unreferenced(
    keys: &mut Vec<UnreferencedKey>,
    first: usize,
    cx: &mut Cx<'_>,
) -> Result<()> {
    match check_unreferenced(&keys[first..], cx).await {
        Ok(()) => keys.truncate(first),
        // A later action may still delete that row.
        Err(error) if error.code() == sqlstate::FOREIGN_KEY_VIOLATION => {}
        Err(error) => return Err(error),
    }
    Ok(())
}

/// The checks whose targets do not exist yet. The transaction depends on the others' targets from now on.
pub(super) async fn without_satisfied(checks: Vec<Check>, cx: &mut Cx<'_>) -> Result<Vec<Check>> {
    let Some(keys) = checks.iter().map(|check| key_of_target(check, cx)).collect::<Option<Vec<_>>>() else {
        return Ok(checks);
    };
    // A missing target must stay out of the read set, because another transaction may still insert it.
    let values = cx.txn.peek(&keys).await?;
    let mut waiting = Vec::new();
    let mut satisfied = Vec::new();
    let mut targets = Vec::new();
    for ((check, key), value) in checks.into_iter().zip(keys).zip(values) {
        if value.is_some() {
            satisfied.push(check);
            targets.push(key);
        } else {
            waiting.push(check);
        }
    }
    if !targets.is_empty() {
        let found = find_targets(&satisfied, &targets, cx).await?;
        waiting.extend(
            satisfied.into_iter().zip(found).filter(|(_, is_found)| !is_found).map(|(check, _)| check),
        );
    }
    Ok(waiting)
}

/// `None` after any error, which the check reports at its usual time.
fn key_of_target(check: &Check, cx: &Cx<'_>) -> Option<base::Key> {
    let key = foreign_key(&check.table, check.constraint)?;
    let target = target_of(key, cx.session()).ok()?;
    let values =
        convert(&check.values, (&check.table, &key.columns), (&target, &key.target_columns), cx).ok()??;
    Some(target_key(&target, &key.target_columns, &values, cx).ok()??.0)
}
