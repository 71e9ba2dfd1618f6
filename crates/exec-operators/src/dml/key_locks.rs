//! A row whose [key columns](exec_state::basics::key_columns) change is locked FOR UPDATE, and so waits for FOR KEY SHARE.
//!
//! The values decide, because many programs assign all columns. They are known only after the row was locked FOR NO KEY
//! UPDATE, so the [`RowWriter`] strengthens that lock. But the transaction that it then waits for may want to update the
//! row, which would be a deadlock. So statements take the strong lock earlier where they can:
//!
//! | statement | locks FOR UPDATE |
//! |---|---|
//! | UPDATE | after a look at the new keys. It frees the weak locks of its first batch before it waits. Below SERIALIZABLE it also looks before it waits for a weak lock |
//! | MERGE | at once, if it deletes or changes the key of any row of a batch |
//! | these with a BEFORE trigger; ON CONFLICT; the action of a foreign key | at once, if it assigns a key column |

use std::sync::Arc;

use base::Key;
use catalog::{Generated, TableDescriptor, TriggerEvent, TriggerTiming};
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Batch, Datum, Result};
use exec_state::basics::key_columns::is_key_column;
use exec_state::transaction::kv::Locking;
use exec_state::transaction::table_locks::Mode;
use proto::LockOptions;
use sql::plan::{MergeAction, OnConflict, Pace, Plan, PlanKind, RowLock};
use sql_eval::Expr;

use super::foreign_keys::are_identical;
use super::{RowWriter, TargetRows, build_target, claims};
use crate::recheck::may_vary;
use crate::{BoxOperator, Cx, Next, Operator, build};

/// Whether this is a key column that statements assign. Only the [`RowWriter`] finds out whether a generated one changes.
fn is_assignable_key(table: &TableDescriptor, ordinal: usize) -> bool {
    is_key_column(table, ordinal) && !matches!(table.columns[ordinal].generated, Generated::Stored { .. })
}

/// The lock for a change of the columns at these positions, whatever their values are.
pub(crate) fn to_assign(table: &TableDescriptor, mut ordinals: impl Iterator<Item = usize>) -> RowLock {
    if ordinals.any(|at| is_assignable_key(table, at)) { RowLock::Update } else { RowLock::NoKeyUpdate }
}

/// The lock on a row that ON CONFLICT finds.
pub(super) fn on_conflict(table: &TableDescriptor, conflict: &OnConflict) -> RowLock {
    match conflict {
        OnConflict::Nothing(_) => RowLock::NoKeyUpdate,
        OnConflict::Update { set, .. } => to_assign(table, set.iter().map(|(at, _)| *at)),
    }
}

/// Whether these assignments give a row another key. A value that cannot be computed yet counts as new.
pub(crate) fn changes_key(
    table: &TableDescriptor,
    set: &[(usize, Expr)],
    row: &[Datum],
    cx: &Cx<'_>,
) -> bool {
    set.iter().filter(|(at, _)| is_assignable_key(table, *at)).any(|(at, value)| {
        let is_known = value.volatility() != Volatility::Volatile;
        let new = is_known.then(|| cx.guess(|cx| value.eval(row, &cx.eval()))).flatten();
        new.is_none_or(|new| !are_identical(&[new], &row[*at..=*at]))
    })
}

pub(crate) fn locks_for_trigger(table: &TableDescriptor, set: &[(usize, Expr)]) -> bool {
    table.triggers.has_row_trigger(TriggerTiming::Before, TriggerEvent::Update)
        && set.iter().any(|(at, _)| is_assignable_key(table, *at))
}

/// The rows that MERGE locks together: in one request, and so with the strongest lock that one of them needs.
#[derive(Default)]
pub(super) struct MergeLocks {
    pub keys: Vec<Key>,
    is_strong: bool,
}

impl MergeLocks {
    pub fn add(&mut self, key: Key, is_strong: bool) {
        self.is_strong |= is_strong;
        self.keys.push(key);
    }

    /// Adds the row that an UPDATE or DELETE action changes for this row of the input.
    pub fn add_for(
        &mut self,
        key: Key,
        table: &TableDescriptor,
        (action, input): (&MergeAction, &[Datum]),
        cx: &Cx<'_>,
    ) {
        let is_strong = match action {
            MergeAction::Update(set) => locks_for_trigger(table, set) || changes_key(table, set, input, cx),
            _ => true,
        };
        self.add(key, is_strong);
    }

    pub fn options(&self, cx: &Cx<'_>) -> LockOptions {
        claims::options(if self.is_strong { RowLock::Update } else { RowLock::NoKeyUpdate }, cx)
    }

    /// Call this when all keys are locked. Returns them.
    pub fn granted(self, cx: &mut Cx<'_>) -> Vec<Key> {
        if self.is_strong {
            note_locked(self.keys.clone(), cx);
        }
        self.keys
    }
}

/// Whether two versions of a row differ in a key column.
pub(super) fn differ(table: &TableDescriptor, old: &[Datum], new: &[Datum]) -> bool {
    (0..old.len()).any(|at| old[at] != new[at] && is_assignable_key(table, at))
}

/// Notes that the statement has locked these rows FOR UPDATE, so that [`lock`] needs no request for them.
pub(super) fn note_locked(mut keys: Vec<Key>, cx: &mut Cx<'_>) {
    keys.sort_unstable();
    cx.state.triggers.locked_for_update = keys;
}

/// Locks rows of a table FOR UPDATE, because their keys are about to change.
pub(super) async fn lock(table: &TableDescriptor, mut keys: Vec<Key>, cx: &mut Cx<'_>) -> Result<()> {
    keys.retain(|key| cx.state.triggers.locked_for_update.binary_search(key).is_err());
    if keys.is_empty() {
        return Ok(());
    }
    keys.sort_unstable();
    keys.dedup();
    let lock = claims::options(RowLock::Update, cx);
    let is_excluded =
        |table: &TableDescriptor| cx.session().shared.table_locks.holds(table.id.0, Mode::Exclusive);
    if is_excluded(table)
        || cx.session().catalog.snapshot.partitioned_ancestors(table).any(|it| is_excluded(it))
    {
        // A mass change has no memory for row locks. Its table lock keeps new holders out, but there may be earlier ones.
        let trial = cx.tx.begin_lock_trial().await?;
        let locked = cx.tx.lock(&keys, lock, Locking::Strengthen).await.map(drop);
        cx.tx.undo_lock_trial(trial).await;
        return locked;
    }
    cx.tx.lock(&keys, lock, Locking::Strengthen).await.map(drop)
}

/// Locks rows FOR UPDATE, unless that needs a wait.
pub(crate) async fn try_lock(keys: &[Key], cx: &mut Cx<'_>) -> Result<bool> {
    let lock = claims::options(RowLock::Update, cx);
    let is_locked = !cx.tx.lock(keys, lock, Locking::Try).await?.is_refused;
    if is_locked {
        note_locked(keys.to_vec(), cx);
    }
    Ok(is_locked)
}

async fn lock_and_note(table: &TableDescriptor, keys: Vec<Key>, cx: &mut Cx<'_>) -> Result<()> {
    lock(table, keys.clone(), cx).await?;
    note_locked(keys, cx);
    Ok(())
}

/// [`build_target`] for UPDATE. It also returns the lock that the caller takes on rows that are not locked yet.
pub(super) fn build_updated<'p>(
    plan: &'p Plan,
    table: &'p Arc<TableDescriptor>,
    set: &'p [(usize, Expr)],
) -> (BoxOperator<'p>, TargetRows, RowLock) {
    let assigns_key = to_assign(table, set.iter().map(|(at, _)| *at)) == RowLock::Update;
    // A plan that cannot begin again would keep its weak locks, and a primary key is seldom assigned its own value.
    let assigns_primary = || {
        let primary = catalog::layout::primary_key_ordinals(table);
        set.iter().any(|(at, _)| primary.contains(at))
    };
    let is_strong =
        assigns_key && (locks_for_trigger(table, set) || !is_repeatable(plan) && assigns_primary());
    let lock = if is_strong { RowLock::Update } else { RowLock::NoKeyUpdate };
    let (input, found) = build_target(plan, table, lock);
    if !assigns_key {
        return (input, found, lock);
    }
    let may_begin_again = !is_strong;
    (Box::new(KeyChanges { plan, table, set, input, found, may_begin_again, writer: None }), found, lock)
}

/// The input of an UPDATE that assigns key columns. The rows in which it changes them are locked FOR UPDATE.
struct KeyChanges<'p> {
    plan: &'p Plan,
    table: &'p Arc<TableDescriptor>,
    set: &'p [(usize, Expr)],
    input: BoxOperator<'p>,
    found: TargetRows,
    /// The input takes weak locks, and has not returned a row.
    may_begin_again: bool,
    /// Finds the keys of rows.
    writer: Option<RowWriter>,
}

/// The outcome of [`KeyChanges::try_first`].
enum First {
    Locked(Option<Batch>),
    /// Another transaction is in the way of the strong locks on these rows.
    Refused(Vec<Key>),
    /// Another transaction is in the way of a weak lock.
    Busy,
}

impl KeyChanges<'_> {
    /// The keys of the rows whose key columns change, in order.
    fn changed(&mut self, batch: &Batch, cx: &Cx<'_>) -> Result<Vec<Key>> {
        let (table, set) = (self.table, self.set);
        let mut keys = Vec::new();
        for row in batch.rows() {
            if changes_key(table, set, row, cx) {
                let writer = match self.writer.take() {
                    Some(writer) => writer,
                    None => RowWriter::new(table, cx)?,
                };
                keys.push(self.writer.insert(writer).key(&row[..table.columns.len()], cx)?);
            }
        }
        keys.sort_unstable();
        keys.dedup();
        Ok(keys)
    }

    /// The first batch, with its locks. It keeps none otherwise.
    async fn try_first(&mut self, may_wait: bool, cx: &mut Cx<'_>) -> Result<First> {
        let trial = cx.tx.begin_lock_trial().await?;
        let refusal = (!may_wait).then(|| cx.tx.refuse_lock_waits());
        let first = match self.lock_first(cx).await {
            Err(error) if !may_wait && error.code() == sqlstate::LOCK_NOT_AVAILABLE => Ok(First::Busy),
            first => first,
        };
        drop(refusal);
        if matches!(first, Ok(First::Refused(_) | First::Busy)) {
            cx.tx.undo_lock_trial(trial).await;
            self.input = build_target(self.plan, self.table, RowLock::NoKeyUpdate).0;
        } else {
            cx.tx.keep_lock_trial(trial);
        }
        first
    }

    async fn lock_first(&mut self, cx: &mut Cx<'_>) -> Result<First> {
        let Some(batch) = self.input.next(cx).await? else { return Ok(First::Locked(None)) };
        let keys = self.changed(&batch, cx)?;
        if !keys.is_empty() && !try_lock(&keys, cx).await? {
            return Ok(First::Refused(keys));
        }
        Ok(First::Locked(Some(batch)))
    }

    /// The first batch. If it cannot get its strong locks at once, it gives up the weak ones and begins again.
    async fn first(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        let mut may_wait = !looks_before_wait(cx);
        loop {
            match self.try_first(may_wait, cx).await? {
                First::Locked(batch) => return Ok(batch),
                First::Refused(keys) => {
                    base::sometimes!("an update freed its weak locks before it waited for strong ones");
                    lock_and_note(self.table, keys, cx).await?;
                    return self.next_locked(cx).await;
                }
                First::Busy => {
                    // Of several rows, it would lock some before an earlier one, which could be a deadlock.
                    if let Some(unlocked) = build(self.plan).next(cx).await?.filter(|batch| batch.len() == 1)
                    {
                        let keys = self.changed(&unlocked, cx)?;
                        lock_and_note(self.table, keys, cx).await?;
                    }
                    may_wait = true;
                }
            }
        }
    }

    /// The next batch. It keeps the weak locks while it waits for the strong ones.
    async fn next_locked(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        let Some(batch) = self.input.next(cx).await? else { return Ok(None) };
        let keys = self.changed(&batch, cx)?;
        if !keys.is_empty() {
            lock_and_note(self.table, keys, cx).await?;
        }
        Ok(Some(batch))
    }
}

/// Whether an UPDATE of one row reads it before it waits, so that it queues for the lock that it needs. With the
/// weak one, a later FOR KEY SHARE would be granted at the same moment, and so go first. Under SERIALIZABLE that read
/// would conflict with the holder.
pub(crate) fn looks_before_wait(cx: &Cx<'_>) -> bool {
    !cx.tx.txn().rules().validates_reads
}

/// Whether nothing can tell that a plan has run twice.
fn is_repeatable(plan: &Plan) -> bool {
    let has_state = |node: &Plan| {
        matches!(node.kind, PlanKind::LockRows { .. } | PlanKind::With { .. } | PlanKind::CteScan(_))
    };
    plan.pace == Pace::Pure && !plan.subtree().into_iter().any(|node| has_state(node) || may_vary(node))
}

impl Operator for KeyChanges<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let has_locks = self.found == TargetRows::Locked || cx.tx.txn().rules().rechecks_after_wait;
            if std::mem::take(&mut self.may_begin_again) && has_locks && is_repeatable(self.plan) {
                return self.first(cx).await;
            }
            self.next_locked(cx).await
        })
    }
}
