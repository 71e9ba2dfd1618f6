//! Unique keys of new rows: the check that waits for uncommitted rows with the same keys, and then claims the keys.
//!
//! docs/internals/row-locks.md has the protocol, and [`txn::Transaction::claim`] its messages.

use base::{Key, Span};
use bytes::Bytes;
use catalog::TableLayout;
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::transaction::StatementSession;
use exec_state::transaction::kv::Locking;
use proto::{LockOptions, LockPurpose};
use sql::plan::{LockWaitPolicy, RowLock};
use sql_eval::EvalContext;
use txn::Read;

use super::{RowWriter, boxed, postponed, violation};
use crate::Cx;
use crate::scan::lock_options;

/// Where a unique key comes from. The least one that is taken is reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KeySource {
    /// The position of the row.
    pub row: usize,
    /// The position of the index in `layout.secondary`; `None`: the primary index.
    pub index: Option<usize>,
}

impl KeySource {
    /// Whether it is a primary key that the table draws, unless a statement gives one.
    pub fn is_drawn(self, layout: &TableLayout) -> bool {
        let columns = || layout.key_ordinals.iter().map(|at| &layout.table.columns[*at]);
        self.index.is_none()
            && (columns().any(|column| column.owned_sequence.is_some() || column.hidden)
                || columns().all(|column| column.default.is_some()))
    }
}

pub(super) fn options(lock: RowLock, cx: &Cx<'_>) -> LockOptions {
    lock_options(lock, LockWaitPolicy::Block, cx)
}

/// The values of unique keys, each of which belongs to one of `indexes`. See [`txn::Transaction::claim`].
pub(super) async fn find(
    layout: &TableLayout,
    keys: &[Key],
    indexes: &[Option<usize>],
    (purpose, lock): (LockPurpose, RowLock),
    cx: &mut Cx<'_>,
) -> Result<Vec<Option<Bytes>>> {
    let lock = options(lock, cx).with_purpose(purpose);
    let row_of = |at: usize, value: &Bytes| row_of_entry(layout, indexes[at]?, &keys[at], value).ok();
    cx.tx.claim(keys, lock, &row_of).await
}

/// [`find`] for a caller that locks the row of an entry itself. A lock on the entry too would be a deadlock with a
/// transaction that has locked the row to delete it.
pub(super) async fn find_entries(keys: &[Key], cx: &mut Cx<'_>) -> Result<Vec<Option<Bytes>>> {
    let lock = options(RowLock::NoKeyUpdate, cx).with_purpose(LockPurpose::Claim);
    cx.tx.claim(keys, lock, &|_, _| None).await
}

/// The key of the row that an entry of the index at this position in `layout.secondary` refers to.
pub(super) fn row_of_entry(layout: &TableLayout, index: usize, key: &Key, value: &Bytes) -> Result<Key> {
    let mut entry = Vec::new();
    layout.secondary[index].layout.decoder(None).decode(key.as_bytes(), value, &mut entry)?;
    let values: Vec<Datum> = layout.key_ordinals.iter().map(|ordinal| entry[*ordinal].clone()).collect();
    layout.key_of(&values)
}

/// Under snapshot isolation: returns 40001 unless the snapshot has the row that ON CONFLICT has found with this key.
pub(super) async fn require_visible(
    layout: &TableLayout,
    index: Option<usize>,
    key: &Key,
    value: &Bytes,
    cx: &mut Cx<'_>,
) -> Result<()> {
    if !cx.tx.txn().keeps_snapshot() || cx.tx.txn().has_claimed(std::slice::from_ref(key), LockPurpose::Claim)
    {
        return Ok(());
    }
    let row = index.and_then(|index| row_of_entry(layout, index, key, value).ok());
    let keys = [row.unwrap_or_else(|| key.clone())];
    Ok(cx.tx.require_snapshot_versions(&keys).await?)
}

/// The error 23505 for a row and one of its indexes (a position in `layout.secondary`; `None`: the primary index).
pub(super) fn duplicate(
    layout: &TableLayout,
    row: &[Datum],
    index: Option<usize>,
    session: &StatementSession,
) -> Result<Error> {
    let table = &layout.table;
    let Some(index) = index.map(|at| &layout.secondary[at]) else {
        return Ok(violation::unique(table, &table.indexes[0], row, &[], session));
    };
    let exprs = RowWriter::expression_values(index, row, &EvalContext::of(session))?;
    Ok(violation::unique(table, &table.indexes[index.position], row, &exprs, session))
}

/// Claims the unique keys of rows. Returns 23505 if one of them is taken, now or [later](super::postponed).
pub(super) async fn require_absent(
    writer: &RowWriter,
    keys: &[Key],
    sources: &[KeySource],
    rows: &[&[Datum]],
    cx: &mut Cx<'_>,
) -> Result<()> {
    if cx.tx.may_use_locks_ahead() {
        use_guesses(&writer.layout, keys, sources, cx)?;
    }
    if cx.tx.postpones(keys)
        && !writer.is_filling()
        && boxed(postponed::unique_keys(&writer.layout, keys, sources, rows, cx)).await?
    {
        return Ok(());
    }
    let indexes: Vec<Option<usize>> = sources.iter().map(|source| source.index).collect();
    let found = match writer.is_filling() {
        true => cx.tx.get(keys, Read::ConstraintCheck).await,
        false => find(&writer.layout, keys, &indexes, (LockPurpose::Claim, RowLock::NoKeyUpdate), cx).await,
    };
    let found = match found {
        Ok(found) => found,
        Err(error) => {
            // In a routine the conflict stays one: its handler for 23505 would have run (K2).
            if error.code() == sqlstate::SERIALIZATION_FAILURE
                && !cx.state.calls.is_nested()
                && let Some(at) = super::boxed(cx.tx.taken_since(keys, txn::OwnWrites::All)).await
            {
                let KeySource { row, index } = sources[at];
                *cx.tx.duplicate() = writer.unique_violation(rows[row], index, cx).ok();
            }
            return Err(error);
        }
    };
    let taken =
        sources.iter().zip(&found).filter(|(_, value)| value.is_some()).map(|(source, _)| *source).min();
    let Some(KeySource { row, index }) = taken else { return Ok(()) };
    Err(cx.waiting(|cx| writer.unique_violation(rows[row], index, cx)).await?)
}

/// Absent keys that were [claimed ahead](super::arbiters::guessed) need no check. A drawn one is seldom among them.
fn use_guesses(layout: &TableLayout, keys: &[Key], sources: &[KeySource], cx: &mut Cx<'_>) -> Result<()> {
    let lock = options(RowLock::NoKeyUpdate, cx).with_purpose(LockPurpose::Claim);
    if cx.tx.use_locks_ahead(keys, lock)?.is_some() {
        return Ok(());
    }
    let given = keys.iter().zip(sources).filter(|(_, source)| !source.is_drawn(layout));
    let given: Vec<Key> = given.map(|(key, _)| key.clone()).collect();
    cx.tx.use_locks_ahead(&given, lock).map(drop)
}

/// See [`txn::Transaction::announce`].
pub(super) async fn announce(key: &Key, span: Span, cx: &mut Cx<'_>) -> proto::BoxFuture<'static, Vec<Key>> {
    let lock = options(RowLock::Update, cx);
    cx.tx.announce(key.clone(), span, lock).await
}

/// Waits for the transactions that have announced keys which conflict with `key`, and moves the snapshot past them.
pub(super) async fn wait_for_rivals(key: &Key, rivals: &[Key], cx: &mut Cx<'_>) -> Result<()> {
    let lock = options(RowLock::Update, cx);
    if rivals.contains(key) {
        // The announcement could not take it.
        cx.tx.lock(std::slice::from_ref(key), lock, Locking::Plain).await?;
    }
    cx.tx.wait_for_claims(rivals, lock).await?;
    // Under READ COMMITTED the next check reads the latest commits anyway.
    if cx.tx.txn().rules().checks_latest { Ok(()) } else { Ok(cx.tx.catch_up_unless_kept().await?) }
}

/// Locks entries of secondary indexes that foreign keys refer to, and that the transaction has removed. The check of a
/// referencing row locks such an entry FOR KEY SHARE.
pub(super) async fn lock_removed_targets(mut entries: Vec<Key>, cx: &mut Cx<'_>) -> Result<()> {
    entries.sort_unstable();
    entries.dedup();
    if cx.tx.reserve_unpacked(entries.len()) {
        let lock = options(RowLock::Update, cx);
        cx.tx.get(&entries, Read::LockingCheck(lock)).await?;
    }
    Ok(())
}
