//! Keeps the memory for the foreign keys of a large statement small.
//!
//! Checks and actions wait for the end of the statement, or for COMMIT. When there are many, those of a statement go to a
//! temporary file, and a check that passes now does not wait. That is safe because a later change which would fail the
//! check has a check of its own.

use datum::Result;
use datum::error::sqlstate;
use exec_state::transaction::deferred::{Check, RemovedKey, UnreferencedKey};
use txn::{OwnWrites, Read};

use super::backlog::{BlockWriter, WAITING_BYTES_MAX};
use super::foreign_keys::{check_unreferenced, find_targets, foreign_key, target_key, target_of};
use super::referencing::convert;
use crate::{Cx, row_bytes};

base::threshold! {
    /// So many checks or actions of foreign keys wait in memory. Further ones are tried early, or go to a temporary file.
    pub(super) WAITING_MAX: usize = 4096, Count "contention.waiting_references", drawn 8..=64;
}

/// Whether [`spill_deleted`] is due. The last row stands for the size of all.
pub(super) fn has_many_deleted(cx: &Cx<'_>) -> bool {
    let rows = &cx.state.triggers.gone;
    let bytes = rows.len() as u64 * rows.last().map_or(0, |row| row_bytes(&row.old));
    rows.len() > WAITING_MAX.get() || bytes > WAITING_BYTES_MAX.get()
}

/// Moves the oldest deleted rows to a temporary file. One row stays, as a sign that actions wait.
pub(super) async fn spill_deleted(cx: &mut Cx<'_>) -> Result<()> {
    let session = cx.session().shared.clone();
    let triggers = &mut cx.state.triggers;
    let count = triggers.gone.iter().take_while(|row| row.new.is_none()).count().saturating_sub(1);
    if count == 0 {
        return Ok(());
    }
    let mut block = BlockWriter::default();
    block.removed_keys(&triggers.gone[..count])?;
    triggers.gone.drain(..count);
    triggers.earlier_gone.push(block, cx.node, &session).await
}

/// Moves the checks that wait for the end of the statement to a temporary file.
pub(super) async fn spill_checks(cx: &mut Cx<'_>) -> Result<()> {
    let session = cx.session().shared.clone();
    let mut block = BlockWriter::default();
    block.checks(&std::mem::take(&mut cx.state.triggers.checks))?;
    cx.state.triggers.earlier_checks.push(block, cx.node, &session).await
}

/// The next rows whose actions must run: first those in the file, and then those in memory.
pub(super) async fn next_removed(cx: &mut Cx<'_>) -> Result<Vec<RemovedKey>> {
    // The actions so far may have deleted many more.
    if has_many_deleted(cx) {
        spill_deleted(cx).await?;
    }
    let triggers = &mut cx.state.triggers;
    if let Some(mut block) = triggers.earlier_gone.pop(cx.node).await? {
        return block.removed_keys();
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
    let values = cx.tx.get(&keys, Read::Untracked(OwnWrites::All)).await?;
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
