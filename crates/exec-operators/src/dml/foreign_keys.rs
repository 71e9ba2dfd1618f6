//! Foreign keys, for both the referencing and the referenced table.
//!
//! Every data modification calls [`inserted`], [`updated`] or [`deleted`]. Target rows in other tables are looked up
//! at once, batch by batch. Checks that the rest of the statement may still satisfy (self references, NO ACTION) and
//! actions on other rows (CASCADE, SET NULL, SET DEFAULT) wait for [`finish`] at the end of the statement. Deferred
//! constraints wait for [`check_deferred`] at COMMIT. The commit validates all these reads, so no other transaction can
//! delete a target row meanwhile.

use std::sync::Arc;

use base::Key;
use base::map::HashSet;
use catalog::*;
use datum::{Datum, Error, Result};
use exec_state::basics::error::corrupt;
use exec_state::basics::expressions;
use exec_state::session::counters::ScanTarget;
use exec_state::transaction::StatementSession;
use exec_state::transaction::deferred::{Check, RemovedKey, UnreferencedKey};
use proto::LockOptions;
use sql::plan::{LockWaitPolicy, RowLock};
use txn::Read;

use super::entry_rows::{self, EntryRows};
use super::references::{self, Reference};
use super::referencing::{Use, Wanted, assigned, convert, find, referencing};
use super::{
    RowWriter, boxed, large_values, late_locks, many_references, periods, postponed, regional_targets,
    routing, target, unique, violation,
};
use crate::homes::HomeSearch;
use crate::scan::lock_options;
use crate::triggers;
use crate::{AsOwner, Cx, eval_rows};

pub(super) fn foreign_key(table: &TableDescriptor, oid: DescriptorId) -> Option<&ForeignKeyDescriptor> {
    table.foreign_keys.iter().find(|key| key.oid == oid)
}

pub fn values_of(table: &TableDescriptor, columns: &[ColumnId], row: &[Datum]) -> Vec<Datum> {
    columns
        .iter()
        .map(|id| table.column_ordinal(*id).map(|ordinal| row[ordinal].clone()).unwrap_or_default())
        .collect()
}

/// Whether keys are equal and also written alike: 1.0 and 1.00 are not, nor are two citext values in different case.
pub fn are_identical(a: &[Datum], b: &[Datum]) -> bool {
    let bytes = |value: &Datum| {
        let mut out = Vec::new();
        datum::codec::put_datum(&mut out, value);
        out
    };
    let has_one_form = |value: &Datum| matches!(value, Datum::Int4(_) | Datum::Int8(_) | Datum::Text(_));
    a == b && a.iter().zip(b).all(|(a, b)| has_one_form(a) || bytes(a) == bytes(b))
}

/// Whether writes to a table check foreign keys and run their actions. DISABLE TRIGGER ALL and
/// `session_replication_role` turn that off.
fn is_enforced(table: &TableDescriptor, cx: &Cx<'_>) -> bool {
    let has_keys = !table.foreign_keys.is_empty() || !table.referenced_by.is_empty();
    has_keys && !table.triggers.keys_disabled && !triggers::is_replica(cx)
}

/// Call this after inserting rows.
pub async fn inserted(table: &Arc<TableDescriptor>, rows: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
    if !is_enforced(table, cx) {
        return Ok(());
    }
    for key in &table.foreign_keys {
        if late_locks::has_late_targets(key, cx) {
            boxed(late_locks::lock_targets(table, key, rows, cx)).await?;
        }
        refers(table, key, rows, cx).await?;
    }
    // The checks of a single row stay, because its caller may move them to the queue of triggers.
    if rows.len() > 1 && cx.state.triggers.checks.len() > many_references::WAITING_MAX.get() {
        boxed(many_references::spill_checks(cx)).await?;
    }
    Ok(())
}

/// Checks the foreign keys of rows, even if they are turned off for writes.
pub async fn validate(table: &Arc<TableDescriptor>, rows: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
    for key in &table.foreign_keys {
        refers(table, key, rows, cx).await?;
    }
    Ok(())
}

/// Whether the check of a foreign key can come after other changes of its row.
fn may_wait(table: &TableDescriptor, key: &ForeignKeyDescriptor, cx: &Cx<'_>) -> bool {
    key.deferrable || table.is_partition() || may_get_target(table, key, cx)
}

/// Whether the statement, a routine, a referential action or a part of its WITH may still write the row that a key refers to.
fn may_get_target(table: &TableDescriptor, key: &ForeignKeyDescriptor, cx: &Cx<'_>) -> bool {
    let statement = &cx.state.triggers;
    key.target == table.id
        || !table.triggers.is_empty()
        || statement.written.is_some()
        || statement.is_acting
        || cx.state.calls.is_one_by_one
}

/// Whether a referential action that waits for the end of the statement may give the target its key. That happens if
/// two tables reference each other with ON UPDATE CASCADE.
fn may_cascade_to_target(key: &ForeignKeyDescriptor, cx: &Cx<'_>) -> bool {
    let sets_key = |other: &ForeignKeyDescriptor| {
        other.acts() && other.columns.iter().any(|id| key.target_columns.contains(id))
    };
    !cx.state.triggers.gone.is_empty()
        && target_of(key, cx.session()).is_ok_and(|target| target.foreign_keys.iter().any(sets_key))
}

/// Checks the foreign keys of rows at once, without reading the rows again.
pub async fn require_targets(
    table: &Arc<TableDescriptor>,
    rows: &[Vec<Datum>],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
    for key in &table.foreign_keys {
        check_present(&checks_of(table, key, &rows, false, cx)?, cx).await?;
    }
    Ok(())
}

/// The same for values of the only foreign key of a table.
pub async fn require_values(table: &Arc<TableDescriptor>, all: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
    let key =
        table.foreign_keys.first().ok_or_else(|| corrupt("the foreign key to be checked does not exist"))?;
    let mut checks = Vec::with_capacity(all.len());
    for values in all {
        if needs_target(table, key, values, cx)? {
            checks.push(Check {
                table: table.clone(),
                constraint: key.oid,
                row: Key::MIN,
                values: values.to_vec(),
            });
        }
    }
    check_present(&checks, cx).await
}

/// Whether no value of a key is NULL. Returns 23503 if MATCH FULL forbids its NULLs.
fn needs_target(
    table: &Arc<TableDescriptor>,
    key: &ForeignKeyDescriptor,
    values: &[Datum],
    cx: &Cx<'_>,
) -> Result<bool> {
    let nulls = values.iter().filter(|v| v.is_null()).count();
    if key.match_full && nulls > 0 && nulls < values.len() {
        return Err(violation::foreign_key_mixed(table, &key.name, cx));
    }
    Ok(nulls == 0)
}

/// The table that the only foreign key of `table` references, or one of its partitions, with the referenced columns.
pub fn referenced_in(
    table: &TableDescriptor,
    member: DescriptorId,
    cx: &Cx<'_>,
) -> Result<(Arc<TableDescriptor>, Vec<ColumnId>)> {
    let found = table.foreign_keys.first().zip(cx.session().catalog.snapshot.table_by_id(member));
    let (key, member) = found.ok_or_else(|| corrupt("the foreign key to be checked does not exist"))?;
    let target = target_of(key, cx.session())?;
    Ok((
        member.clone(),
        key.target_columns.iter().filter_map(|id| member.same_column(&target, *id)).collect(),
    ))
}

/// A row of `table`, if one references these values of [`referenced_in`].
pub async fn first_reference(
    table: &Arc<TableDescriptor>,
    member: DescriptorId,
    values: &[Datum],
    cx: &mut Cx<'_>,
) -> Result<Vec<Vec<Datum>>> {
    let (target, columns) = referenced_in(table, member, cx)?;
    let own = table.foreign_keys.first().map_or(&[][..], |key| &key.columns[..]);
    referencing(values, (&*target, &columns[..]), (table, own), 1, cx).await
}

/// The checks for rows whose key is not NULL. A check that waits is dropped with its row, so it cannot stand for others.
fn checks_of(
    table: &Arc<TableDescriptor>,
    key: &ForeignKeyDescriptor,
    rows: &[&[Datum]],
    may_wait: bool,
    cx: &Cx<'_>,
) -> Result<Vec<Check>> {
    let layout = cx.layout(table)?;
    let mut checks = Vec::new();
    let mut seen: HashSet<Vec<Datum>> = HashSet::default();
    for row in rows {
        let values = values_of(table, &key.columns, row);
        if !needs_target(table, key, &values, cx)? {
            continue;
        }
        if may_wait || seen.replace(values.clone()).is_none_or(|last| !are_identical(&last, &values)) {
            let row = layout.row_key(row)?;
            checks.push(Check { table: table.clone(), constraint: key.oid, row, values });
        }
    }
    Ok(checks)
}

/// Checks rows with new values in the columns of a foreign key.
async fn refers(
    table: &Arc<TableDescriptor>,
    key: &ForeignKeyDescriptor,
    rows: &[&[Datum]],
    cx: &mut Cx<'_>,
) -> Result<()> {
    if key.not_enforced {
        return Ok(());
    }
    let follows_action = may_cascade_to_target(key, cx);
    let mut checks = checks_of(table, key, rows, follows_action || may_wait(table, key, cx), cx)?;
    if checks.is_empty() {
        return Ok(());
    }
    let deferred = cx.session().deferred.clone();
    let waiting = deferred.lock().checks.len() + cx.state.triggers.checks.len();
    if waiting > many_references::WAITING_MAX.get() && !follows_action && may_wait(table, key, cx) {
        checks = boxed(many_references::without_satisfied(checks, cx)).await?;
    }
    if deferred.lock().is_deferred(key) {
        triggers::check_may_defer(cx)?;
        deferred.lock().checks.extend(checks);
    } else if follows_action
        || may_get_target(table, key, cx)
        || cx.session().catalog.snapshot.partitioned_ancestors(table).any(|above| above.id == key.target)
    {
        cx.state.triggers.checks.extend(checks);
    } else {
        check_present(&checks, cx).await?;
    }
    Ok(())
}

/// Call this after updating rows.
pub(crate) async fn updated(
    table: &Arc<TableDescriptor>,
    pairs: &[(&[Datum], &[Datum])],
    cx: &mut Cx<'_>,
) -> Result<()> {
    if !is_enforced(table, cx) && (!table.is_partition() || triggers::is_replica(cx)) {
        return Ok(());
    }
    if table.is_partition() && !table.is_tree() {
        pairs.iter().try_for_each(|(old, new)| routing::note_change(table, old, Some((table, new)), cx))?;
    }
    if !table.referenced_by.is_empty() {
        let keys = referenced_columns(table, cx)?;
        for (old, new) in pairs {
            if keys.iter().any(|columns| {
                !are_identical(&values_of(table, columns, old), &values_of(table, columns, new))
            }) {
                cx.state.triggers.gone.push(RemovedKey {
                    table: table.clone(),
                    old: old.to_vec(),
                    new: Some(new.to_vec()),
                });
            }
        }
    }
    for key in &table.foreign_keys {
        // A check that waits finds its row by the primary key. So a row that moves needs a new one. The check
        // may be one of the statement that has called this routine.
        let may_be_waiting = may_wait(table, key, cx) || cx.state.calls.is_nested();
        let moves = if may_be_waiting { layout::primary_key(table) } else { Vec::new() };
        let differ = |(old, new): &&(&[Datum], &[Datum])| {
            [&key.columns, &moves].iter().any(|ids| values_of(table, ids, old) != values_of(table, ids, new))
        };
        let changed: Vec<&[Datum]> = pairs.iter().filter(differ).map(|(_, new)| *new).collect();
        if !changed.is_empty() {
            if late_locks::has_late_targets(key, cx) {
                boxed(late_locks::lock_targets(table, key, &changed, cx)).await?;
            }
            refers(table, key, &changed, cx).await?;
        }
    }
    Ok(())
}

/// Call this after deleting rows.
pub(crate) async fn deleted(table: &Arc<TableDescriptor>, rows: &[&[Datum]], cx: &mut Cx<'_>) -> Result<()> {
    if table.is_partition() && !table.is_tree() && !triggers::is_replica(cx) {
        rows.iter().try_for_each(|row| routing::note_change(table, row, None, cx))?;
    }
    if !table.referenced_by.is_empty() && is_enforced(table, cx) {
        let gone = rows.iter().map(|row| RemovedKey { table: table.clone(), old: row.to_vec(), new: None });
        cx.state.triggers.gone.extend(gone);
    }
    Ok(())
}

/// The tables that reference this one, as the statement sees them.
pub(super) fn children(table: &TableDescriptor, cx: &Cx<'_>) -> Result<Vec<Arc<TableDescriptor>>> {
    let snapshot = &cx.session().catalog.snapshot;
    table
        .referenced_by
        .iter()
        .map(|id| {
            snapshot
                .table_by_id(*id)
                .cloned()
                .ok_or_else(|| corrupt("a table with a foreign key does not exist"))
        })
        .collect()
}

pub(super) fn referenced_columns(table: &TableDescriptor, cx: &Cx<'_>) -> Result<Vec<Vec<ColumnId>>> {
    Ok(children(table, cx)?
        .iter()
        .flat_map(|child| child.foreign_keys.iter())
        .filter(|key| key.target == table.id)
        .map(|key| key.target_columns.clone())
        .collect())
}

/// At the end of a statement: runs the actions of foreign keys, the remaining checks, and AFTER triggers.
pub async fn finish(cx: &mut Cx<'_>) -> Result<()> {
    act_and_check(cx).await?;
    if !cx.state.triggers.queue.is_empty() {
        boxed(triggers::queue::fire(cx)).await?;
    }
    Ok(())
}

/// Runs the actions of foreign keys that wait, and then the checks.
pub(crate) async fn act_and_check(cx: &mut Cx<'_>) -> Result<()> {
    let mut unreferenced = Vec::new();
    loop {
        let is_large = cx.state.triggers.earlier_gone.is_used();
        let gone = match is_large {
            true => boxed(many_references::next_removed(cx)).await?,
            false => std::mem::take(&mut cx.state.triggers.gone),
        };
        let earlier = unreferenced.len();
        cx.state.triggers.is_acting = !gone.is_empty();
        if gone.is_empty() {
            break;
        }
        for chunk in gone.chunks(references::AHEAD_MAX.get()) {
            let are_locked =
                references::may_go_together(chunk.len(), cx) && boxed(references::prepare(chunk, cx)).await?;
            for gone in chunk {
                boxed(act(gone, are_locked, &mut unreferenced, cx)).await?;
            }
        }
        if is_large {
            boxed(many_references::settle_unreferenced(&mut unreferenced, earlier, cx)).await?;
        }
    }
    unique::finish(cx).await?;
    if cx.state.triggers.earlier_checks.is_used() {
        boxed(check_earlier(cx)).await?;
    }
    let checks = std::mem::take(&mut cx.state.triggers.checks);
    check_present(&live(checks, cx).await?, cx).await?;
    check_unreferenced(&unreferenced, cx).await
}

/// Runs the checks that wait in a temporary file.
async fn check_earlier(cx: &mut Cx<'_>) -> Result<()> {
    loop {
        let Some(mut block) = cx.state.triggers.earlier_checks.pop(cx.node).await? else { return Ok(()) };
        let checks = live(block.checks()?, cx).await?;
        check_present(&checks, cx).await?;
    }
}

/// Runs deferred checks: all of them at COMMIT, else those that SET CONSTRAINTS has made immediate.
pub async fn check_deferred(at_commit: bool, cx: &mut Cx<'_>) -> Result<()> {
    let deferred = cx.session().deferred.clone();
    // Triggers can defer more checks.
    loop {
        let due = if at_commit { deferred.lock().take_all() } else { deferred.lock().take_due() };
        if due.is_empty() {
            return Ok(());
        }
        for pending in &due.unique {
            unique::check_deferred(pending, cx).await?;
        }
        check_present(&live(due.checks, cx).await?, cx).await?;
        let present = |key: UnreferencedKey| {
            let child = cx.session().catalog.snapshot.table_by_id(key.child.id)?.clone();
            Some(UnreferencedKey { child, ..key })
        };
        let unreferenced: Vec<UnreferencedKey> = due.unreferenced.into_iter().filter_map(present).collect();
        check_unreferenced(&unreferenced, cx).await?;
        for event in &due.triggers {
            cx.yield_point().await?;
            boxed(triggers::queue::fire_deferred(event, cx)).await?;
        }
    }
}

/// The checks whose constraints still exist, and whose rows still exist with the same values.
async fn live(checks: Vec<Check>, cx: &mut Cx<'_>) -> Result<Vec<Check>> {
    let mut out = Vec::with_capacity(checks.len());
    for chunk in checks.chunks(1024) {
        let keys: Vec<Key> = chunk.iter().map(|check| check.row.clone()).collect();
        let rows = cx.tx.get(&keys, Read::ConstraintCheck).await?;
        for (check, value) in chunk.iter().zip(rows) {
            let Some(key) = foreign_key(&check.table, check.constraint) else { continue };
            let now = cx.session().catalog.snapshot.table_by_id(check.table.id).cloned();
            let Some(now) = now.filter(|now| foreign_key(now, key.oid).is_some()) else { continue };
            let Some(value) = value else { continue };
            if now.storage_id != check.table.storage_id {
                // The table was truncated or rewritten, so the row has another key, if any.
                let before = (&*check.table, &key.columns[..]);
                let found = boxed(referencing(&check.values, before, (&now, &key.columns), 1, cx)).await?;
                let values = found.first().map(|row| values_of(&now, &key.columns, row));
                out.extend(values.map(|values| Check { table: now, values, ..check.clone() }));
                continue;
            }
            let layout = cx.layout(&check.table)?;
            let (mut row, stored) = (Vec::new(), (&check.row, &value));
            let has_references = datum::apart::has_references(&value);
            let carried =
                if has_references { large_values::all_but(&layout, &key.columns) } else { Vec::new() };
            large_values::decode(&layout, stored, &carried, Read::ConstraintCheck, &mut row, cx).await?;
            if values_of(&check.table, &key.columns, &row) == check.values {
                out.push(check.clone());
            }
        }
    }
    Ok(out)
}

/// The key of the index entry that a foreign key refers to, in its target or in one of the target's partitions.
pub(super) fn target_key(
    target: &Arc<TableDescriptor>,
    columns: &[ColumnId],
    values: &[Datum],
    cx: &Cx<'_>,
) -> Result<Option<(Key, ScanTarget)>> {
    if !target.is_partitioned() {
        return unique_key(&*cx.layout(target)?, columns, values, cx);
    }
    let (holder, columns) = routing::holder_of_key(target, columns, values, cx)?;
    unique_key(&*cx.layout(&holder)?, &columns, values, cx)
}

/// The key of the index entry for these values, in a unique index over exactly these columns. If they leave
/// its region open, it is the gateway's.
fn unique_key(
    layout: &TableLayout,
    columns: &[ColumnId],
    values: &[Datum],
    cx: &Cx<'_>,
) -> Result<Option<(Key, ScanTarget)>> {
    let Some(index) = unique_index(&layout.table, columns) else { return Ok(None) };
    let value = |id: &ColumnId| columns.iter().position(|c| c == id).map(|at| values[at].clone());
    let ordered: Vec<Datum> = layout::key_columns(index).iter().filter_map(value).collect();
    let entries = layout.row_layout(index.id)?;
    let mut key = Key::from(entries.first_key_prefix(&ordered)?);
    if let Some(regions) = entries.unique_across() {
        key = HomeSearch::new(regions.iter(), cx).first_key(&key);
    }
    Ok(Some((key, ScanTarget::index(&layout.table, index))))
}

/// The index in which a foreign key looks up these columns.
pub fn unique_index<'t>(table: &'t TableDescriptor, columns: &[ColumnId]) -> Option<&'t IndexDescriptor> {
    let is_key = |key: &IndexKey| matches!(&key.what, IndexKeyKind::Column(id) if columns.contains(id));
    table.indexes.iter().find(|index| {
        index.unique
            && index.state == IndexState::Public
            && index.keys.len() == columns.len()
            && index.keys.iter().all(is_key)
            && index.predicate.is_none()
            && index.has_equality_of(table)
    })
}

/// The table, the key and the index in which a check looks. Returns 23503 if no key can have its values.
pub(super) fn entry_of(check: &Check, cx: &Cx<'_>) -> Result<(DescriptorId, Key, ScanTarget)> {
    let key = foreign_key(&check.table, check.constraint)
        .ok_or_else(|| corrupt("the foreign key to be checked does not exist"))?;
    let target = target_of(key, cx.session())?;
    let values = convert(&check.values, (&check.table, &key.columns), (&target, &key.target_columns), cx)?;
    let values = values.ok_or_else(|| missing_target(check, cx.session()))?;
    let found = target_key(&target, &key.target_columns, &values, cx)?;
    let (entry, index) = found.ok_or_else(|| corrupt("a foreign key's target has no unique index"))?;
    Ok((target.id, entry, index))
}

/// Checks that the targets of foreign keys exist.
async fn check_present(mut checks: &[Check], cx: &mut Cx<'_>) -> Result<()> {
    let all = checks.len();
    while !checks.is_empty() {
        let count = checks.iter().take(1024).take_while(|check| !periods::has_period(check)).count();
        if count == 0 {
            let with_periods = checks.iter().take_while(|check| periods::has_period(check));
            let (chunk, rest) = checks.split_at(with_periods.take(unique::TOGETHER_MAX.get()).count());
            boxed(periods::check_covered(chunk, all, cx)).await?;
            checks = rest;
            continue;
        }
        let chunk = &checks[..count];
        checks = &checks[count..];
        let (mut keys, mut indexes) = (Vec::with_capacity(chunk.len()), Vec::with_capacity(chunk.len()));
        let mut needs_present = false;
        for check in chunk {
            let (target, entry, index) = entry_of(check, cx)?;
            needs_present |= cx.tx.is_in_newer_index(target, &entry);
            keys.push(entry);
            indexes.push(index);
        }
        let found = match needs_present {
            true => boxed(find_in_present(chunk, &keys, cx)).await?,
            false => find_targets(chunk, &keys, cx).await?,
        };
        let mut rows = found.iter();
        for same in indexes.chunk_by(|a, b| a == b) {
            cx.counters().looked_up(
                same[0],
                same.len(),
                rows.by_ref().take(same.len()).filter(|is| **is).count(),
            );
        }
        if let Some(at) = found.iter().position(|is_present| !is_present) {
            return Err(missing_target(&chunk[at], cx.session()));
        }
    }
    Ok(())
}

/// [`find_targets`] in an index that is newer than the kept snapshot (SI5).
async fn find_in_present(checks: &[Check], keys: &[Key], cx: &mut Cx<'_>) -> Result<Vec<bool>> {
    cx.tx.settle_checks().await?;
    let statement = cx.tx.mark_statement();
    let found = match cx.tx.begin_inner_statement().and_then(|()| cx.tx.work_in_present()) {
        Ok(()) => find_targets(checks, keys, cx).await,
        Err(error) => Err(error.into()),
    };
    cx.tx.return_to_statement(statement);
    found
}

/// The error 23503 of a check.
pub(super) fn missing_target(check: &Check, session: &StatementSession) -> Error {
    let Some(key) = foreign_key(&check.table, check.constraint) else {
        return corrupt("the foreign key to be checked does not exist");
    };
    match target_of(key, session) {
        Ok(target) => violation::foreign_key_missing(
            &check.table,
            &key.name,
            &key.columns,
            &check.values,
            &target,
            session,
        ),
        Err(error) => error,
    }
}

base::threshold! {
    /// The most referenced rows that a serializable statement locks at once: locks would slow a bulk load down. READ
    /// COMMITTED, whose clients do not expect conflicts, has no such limit.
    LOCKED_TARGETS_MAX: usize = 64, Count "contention.locked_parents", drawn 1..=8;
}

/// The lock on so many referenced rows, unless they are too many.
pub(super) fn lock_for_targets(count: usize, cx: &Cx<'_>) -> Option<LockOptions> {
    let are_few = count <= LOCKED_TARGETS_MAX.get()
        || cx.tx.txn().rules().checks_latest
            && cx.tx.txn().locked_rows() < crate::recheck::LOCKED_ROWS_MAX.get();
    are_few.then(|| lock_options(RowLock::KeyShare, LockWaitPolicy::Block, cx))
}

/// Whether the rows or index entries of these keys exist. If there are few of them, they are locked. Then a transaction
/// that wants to delete one waits, and gets a foreign key error, instead of causing a conflict with this one.
/// Those whose check is [postponed] count as found.
pub(super) async fn find_targets(checks: &[Check], keys: &[Key], cx: &mut Cx<'_>) -> Result<Vec<bool>> {
    let mut distinct: Vec<&Key> = keys.iter().collect();
    distinct.sort_unstable();
    distinct.dedup();
    let lock = lock_for_targets(distinct.len(), cx);
    if keys.iter().any(|key| RegionPlace::of_key(key.as_bytes()).is_some()) {
        return boxed(regional_targets::find(checks, keys, lock, cx)).await;
    }
    find_keys(checks, keys, lock, cx).await
}

/// The same for targets that can only have these very keys.
pub(super) async fn find_keys(
    checks: &[Check],
    keys: &[Key],
    lock: Option<LockOptions>,
    cx: &mut Cx<'_>,
) -> Result<Vec<bool>> {
    if cx.tx.postpones(keys)
        && !entry_rows::compares_keys(checks, cx)
        && boxed(postponed::targets(checks, keys, lock.is_some(), cx)).await?
    {
        return Ok(vec![true; keys.len()]);
    }
    lock_targets(checks, keys, lock, cx).await
}

/// Whether the key of each check exists. The lock is taken on those that do, and on their rows.
pub(super) async fn lock_targets(
    checks: &[Check],
    keys: &[Key],
    lock: Option<LockOptions>,
    cx: &mut Cx<'_>,
) -> Result<Vec<bool>> {
    if let Some(lock) = lock
        && let Some(rows) = EntryRows::of(checks, keys, cx)?
    {
        boxed(rows.lock(lock, cx)).await?;
    }
    if !entry_rows::compares_keys(checks, cx) {
        return cx.tx.are_present(keys, lock).await;
    }
    // A row that the transaction has written or locked for an earlier check cannot have changed.
    let mut is_due: Vec<bool> = keys.iter().map(|key| !cx.tx.txn().knows_presence(key)).collect();
    let found = cx.tx.are_present(keys, lock).await?;
    is_due.iter_mut().zip(&found).for_each(|(is_due, is_found)| *is_due &= is_found);
    boxed(entry_rows::compare_keys(checks, keys, &is_due, cx)).await?;
    Ok(found)
}

pub(super) fn target_of(
    key: &ForeignKeyDescriptor,
    session: &StatementSession,
) -> Result<Arc<TableDescriptor>> {
    let snapshot = &session.catalog.snapshot;
    snapshot
        .table_by_id(key.target)
        .cloned()
        .ok_or_else(|| corrupt("the target table of a foreign key does not exist"))
}

/// Checks that no row references keys that were deleted, unless another row has the key again.
pub(super) async fn check_unreferenced(keys: &[UnreferencedKey], cx: &mut Cx<'_>) -> Result<()> {
    for chunk in keys.chunks(references::AHEAD_MAX.get()) {
        let is_many = chunk.len() > 1 && cx.tx.may_batch_far_reads();
        if !(is_many && boxed(references::are_unreferenced(chunk, cx)).await?) {
            let _shared = if is_many { boxed(periods::search_ahead(chunk, cx)).await? } else { None };
            boxed(check_each_unreferenced(chunk, cx)).await?;
        }
    }
    Ok(())
}

async fn check_each_unreferenced(keys: &[UnreferencedKey], cx: &mut Cx<'_>) -> Result<()> {
    for gone in keys {
        let Some(key) = foreign_key(&gone.child, gone.constraint) else { continue };
        if key.period {
            boxed(periods::check_still_covered(gone, key, cx)).await?;
            continue;
        }
        let target = target_of(key, cx.session())?;
        if let Some((entry, index)) = target_key(&target, &key.target_columns, &gone.values, cx)? {
            let entries = regional_targets::successors(entry, &target, key, cx);
            let found = cx.tx.get(&entries, Read::ConstraintCheck).await?.iter().flatten().count();
            cx.counters().looked_up(index, 1, found);
            if found > 0 {
                continue;
            }
        }
        if !referencing(&gone.values, (&target, &key.target_columns), (&gone.child, &key.columns), 1, cx)
            .await?
            .is_empty()
        {
            return Err(violation::foreign_key_referenced(
                &target,
                &key.target_columns,
                &gone.values,
                &gone.child,
                &key.name,
                cx,
            ));
        }
    }
    Ok(())
}

/// Runs the actions of the foreign keys that referenced a row. `are_locked`: see [`references::prepare`].
async fn act(
    gone: &RemovedKey,
    are_locked: bool,
    unreferenced: &mut Vec<UnreferencedKey>,
    cx: &mut Cx<'_>,
) -> Result<()> {
    for reference in references::to(gone, cx)? {
        super::changed::require_same_tables(reference.child.id, cx)?;
        if !are_locked
            && let Some(entry) = reference.secondary_entry(cx)?
            && !reference.is_searched(cx)
        {
            boxed(super::claims::lock_removed_targets(vec![entry], cx)).await?;
        }
        let (Reference { child, position, old, new, .. }, action) = (&reference, reference.action());
        let key = &child.foreign_keys[*position];
        let here = (&*gone.table, &key.target_columns[..]);
        let there = (&**child, &key.columns[..]);
        match action {
            ReferentialAction::NoAction => {
                let what = UnreferencedKey { child: child.clone(), constraint: key.oid, values: old.clone() };
                let deferred = cx.session().deferred.clone();
                if deferred.lock().is_deferred(key) {
                    triggers::check_may_defer(cx)?;
                    deferred.lock().unreferenced.push(what);
                } else {
                    unreferenced.push(what);
                }
            }
            ReferentialAction::Restrict => {
                if !referencing(old, here, (child, &key.columns), 1, cx).await?.is_empty() {
                    return Err(violation::foreign_key_restricts(
                        &gone.table,
                        &key.target_columns,
                        old,
                        child,
                        &key.name,
                        cx,
                    ));
                }
            }
            ReferentialAction::Cascade | ReferentialAction::SetNull | ReferentialAction::SetDefault => {
                let catalog = &cx.session().catalog.snapshot;
                if catalog.has_publications() {
                    let deletes = action == ReferentialAction::Cascade && new.is_none();
                    let change =
                        if deletes { catalog::KeyedChange::Delete } else { catalog::KeyedChange::Update };
                    catalog.check_replica_identity(child, change)?;
                }
                let sets_columns = action != ReferentialAction::Cascade || new.is_some();
                let (columns, lock) = (reference.set_columns(), reference.lock());
                let has_triggers = has_triggers(child, cx);
                let used = if sets_columns || has_triggers { Use::Whole } else { Use::Deletion };
                let wanted = Wanted { max: usize::MAX, lock, periods: &[], used };
                let rows = find(old, here, (child, &key.columns), wanted, cx).await?;
                // Statement triggers fire even if there are no rows.
                if rows.is_empty() && !has_triggers {
                    continue;
                }
                let runs_code = has_triggers
                    || action == ReferentialAction::SetDefault
                    || has_expressions(child, sets_columns, cx)?;
                // In PostgreSQL an action is a trigger. The AFTER triggers of its rows fire when it has ended.
                let _depth = triggers::Depth::enter(cx);
                let mut owner = AsOwner::for_action(child, runs_code, cx);
                let cx = owner.cx();
                let written = if child.is_partitioned() { child.tree() } else { child.clone() };
                let replacement = match (action, new) {
                    (ReferentialAction::Cascade, None) => {
                        delete_rows(&written, &rows, cx).await?;
                        continue;
                    }
                    (ReferentialAction::Cascade, Some(new)) => assigned(new, here, there, cx)?,
                    (ReferentialAction::SetNull, _) => vec![Datum::Null; columns.len()],
                    _ => defaults(child, columns, cx).await?,
                };
                let replacement = checked_columns(child, columns, replacement, cx).await?;
                set_columns(&written, columns, &replacement, &rows, cx).await?;
                // The default may be the key that was deleted, and the new key may have been rounded to it. A
                // trigger may have kept it.
                if action == ReferentialAction::SetDefault
                    || has_triggers
                    || rows.first().is_some_and(|row| values_of(child, columns, row) == replacement)
                {
                    let child = child.clone();
                    unreferenced.push(UnreferencedKey { child, constraint: key.oid, values: old.clone() });
                }
            }
        }
    }
    Ok(())
}

/// Whether a table, or one of its partitions, has triggers.
fn has_triggers(table: &TableDescriptor, cx: &Cx<'_>) -> bool {
    let partitions = || cx.session().catalog.snapshot.with_descendants(table.id);
    !table.triggers.is_empty()
        || table.is_partitioned() && partitions().iter().any(|partition| !partition.triggers.is_empty())
}

/// Whether a change of rows in a table or its partitions evaluates expressions for which the role can matter.
fn has_expressions(table: &TableDescriptor, sets_columns: bool, cx: &Cx<'_>) -> Result<bool> {
    let catalog = &cx.session().catalog.snapshot;
    for part in catalog.with_descendants(table.id) {
        let has_computed_column = || {
            part.columns
                .iter()
                .any(|column| column.ty.has_domains() || matches!(column.generated, Generated::Stored { .. }))
        };
        if sets_columns && (!part.checks.is_empty() || has_computed_column()) {
            return Ok(true);
        }
        if catalog.has_routines() && !part.is_partitioned() {
            let layout = cx.layout(&part)?;
            let ordered =
                layout.secondary.iter().flat_map(|index| index.exprs.iter().chain(&index.predicate));
            let inverted = layout
                .inverted
                .iter()
                .flat_map(|index| index.keys.iter().map(|(key, _)| key).chain(&index.predicate));
            if ordered.chain(inverted).any(sql_eval::Expr::calls_routine) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

async fn delete_rows(table: &Arc<TableDescriptor>, rows: &[Vec<Datum>], cx: &mut Cx<'_>) -> Result<()> {
    if has_triggers(table, cx) {
        return boxed(target::act_on(table, rows, None, cx)).await;
    }
    let writer = RowWriter::new(table, cx)?;
    let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
    writer.delete_all(&rows, cx).await?;
    deleted(table, &rows, cx).await
}

async fn defaults(table: &Arc<TableDescriptor>, columns: &[ColumnId], cx: &mut Cx<'_>) -> Result<Vec<Datum>> {
    let mut out = Vec::with_capacity(columns.len());
    for id in columns {
        let column = table.columns.iter().find(|c| c.id == *id);
        let value = match column.filter(|c| c.default.is_some() || c.ty.domain().is_some()) {
            Some(column) => {
                let expr = sql::bind_column_default(column, &cx.session().catalog)?;
                eval_rows(cx, |eval| expr.eval(&[], eval)).await?
            }
            None => Datum::Null,
        };
        out.push(value);
    }
    Ok(out)
}

async fn set_columns(
    table: &Arc<TableDescriptor>,
    columns: &[ColumnId],
    values: &[Datum],
    rows: &[Vec<Datum>],
    cx: &mut Cx<'_>,
) -> Result<()> {
    if has_triggers(table, cx) {
        return boxed(target::act_on(table, rows, Some((columns, values)), cx)).await;
    }
    let writer = RowWriter::new(table, cx)?;
    let catalog = cx.session().catalog.clone();
    let generated = sql::bind_generated(table, &catalog)?;
    let checks = expressions::checks_of(table, &catalog)?;
    let mut changed = Vec::with_capacity(rows.len());
    for row in rows {
        let mut new = row.clone();
        for (id, value) in columns.iter().zip(values) {
            if let Some(ordinal) = table.column_ordinal(*id) {
                new[ordinal] = value.clone();
            }
        }
        for (ordinal, expr) in &generated {
            new[*ordinal] = cx.waiting(|cx| expr.eval(&new, &cx.eval())).await?;
        }
        if let Some(tree) = &writer.tree {
            boxed(tree.lock_destination(&new, cx)).await?;
        }
        cx.waiting(|cx| writer.check(&new, &checks, cx)).await?;
        changed.push(new);
    }
    let pairs: Vec<(&[Datum], &[Datum])> =
        rows.iter().map(Vec::as_slice).zip(changed.iter().map(Vec::as_slice)).collect();
    writer.update(&pairs, cx).await?;
    updated(table, &pairs, cx).await
}

/// Checks new values of some columns of a table against their domains.
async fn checked_columns(
    table: &TableDescriptor,
    columns: &[ColumnId],
    mut values: Vec<Datum>,
    cx: &mut Cx<'_>,
) -> Result<Vec<Datum>> {
    for (id, value) in columns.iter().zip(&mut values) {
        if let Some(column) = table.columns.iter().find(|c| c.id == *id && c.ty.has_domains()) {
            *value = eval_rows(cx, |eval| sql_eval::domains::checked(value.clone(), column.ty, false, eval))
                .await?;
        }
    }
    Ok(values)
}
