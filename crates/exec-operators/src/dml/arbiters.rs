//! [`Arbiters`]: the keys that ON CONFLICT checks for a batch of rows. If another node has them, they are claimed ahead,
//! many in one request. Each row is still handled alone, and finds its answer in the transaction.

pub(crate) mod guessed;

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::{IndexId, TableLayout};
use datum::{Datum, Result};
use exec_state::transaction::kv::TrySize;
use proto::{LockOptions, LockPurpose};
use sql::plan::{OnConflict, RowLock};
use txn::{WantedLocks, WantedRows};

use super::insert::{arbiter_keys, arbiter_of};
use super::{RowWriter, claims, key_locks, unique};
use crate::Cx;

/// The keys that ON CONFLICT checks for a batch of rows.
pub(super) struct Arbiters {
    rows: Vec<Vec<ArbiterKey>>,
    /// The action is DO UPDATE.
    updates: bool,
    /// How that locks its rows.
    lock: RowLock,
    /// The rows before this position need nothing more.
    ready: usize,
    size: TrySize,
}

struct ArbiterKey {
    key: Key,
    index: EntryIndex,
}

/// For an entry of a secondary index: its table, and the position in `layout.secondary`.
type EntryIndex = Option<(Arc<TableLayout>, usize)>;

impl Arbiters {
    /// `None` if claims ahead would not pay. A row whose keys cannot be computed yet has none here.
    pub fn of<'r>(
        writer: &RowWriter,
        rows: impl Iterator<Item = &'r [Datum]>,
        conflict: &OnConflict,
        cx: &Cx<'_>,
    ) -> Option<Box<Arbiters>> {
        let (arbiter, updates) = (arbiter_of(conflict), matches!(conflict, OnConflict::Update { .. }));
        let mut all = Vec::new();
        for row in rows {
            let keys = cx.guess(|cx| keys_of(writer, row, arbiter, cx)).unwrap_or_default();
            if all.is_empty() && !keys.iter().any(|it| cx.tx.may_claim_ahead(&it.key)) {
                return None;
            }
            all.push(keys);
        }
        let lock = key_locks::on_conflict(writer.table(), conflict);
        Some(Box::new(Arbiters { rows: all, updates, lock, ready: 0, size: TrySize::all() }))
    }

    /// Call this before the row at this position is written, and [`Arbiters::end`] after the last one.
    pub async fn before_row(&mut self, position: usize, cx: &mut Cx<'_>) -> Result<()> {
        while self.ready <= position {
            let count = self.size.of(self.rows.len() - position);
            // A single row makes its own claim, and waits if it must.
            if count == 1 || super::boxed(self.claim(position, count, cx)).await? {
                self.ready = position + count;
                self.size.advanced();
            } else {
                self.size.refused(count);
            }
        }
        Ok(())
    }

    pub fn end(cx: &mut Cx<'_>) {
        cx.tx.forget_claims_ahead();
    }

    /// The same locks as [`super::insert::conflicting_row`] takes for each of these rows.
    async fn claim(&self, first: usize, count: usize, cx: &mut Cx<'_>) -> Result<bool> {
        let all = self.rows[first..first + count].iter().flatten();
        let all: BTreeMap<Key, EntryIndex> = all.map(|it| (it.key.clone(), it.index.clone())).collect();
        let wanted = wanted_claims(all, self.lock, self.updates, cx);
        cx.tx.claim_ahead(&wanted).await
    }
}

/// The locks that ON CONFLICT takes for these keys, and for the rows of the index entries among them.
fn wanted_claims(all: BTreeMap<Key, EntryIndex>, lock: RowLock, updates: bool, cx: &Cx<'_>) -> WantedLocks {
    let keys = all.keys().cloned().collect();
    let has_entries = all.values().any(Option::is_some);
    let lock = claim_options(lock, updates, has_entries, cx);
    let row_of = move |key: &Key, value: &Bytes| {
        let (layout, index) = all.get(key)?.as_ref()?;
        claims::row_of_entry(layout, *index, key, value).ok()
    };
    let purpose = if updates { LockPurpose::ClaimOrLock } else { LockPurpose::Await };
    let rows = has_entries.then(|| WantedRows { lock: lock.with_purpose(purpose), row_of: Box::new(row_of) });
    WantedLocks { lock, keys, rows }
}

/// The lock for the keys of ON CONFLICT. Below SERIALIZABLE, DO UPDATE locks only the row of an index entry.
pub(super) fn claim_options(lock: RowLock, updates: bool, has_entries: bool, cx: &Cx<'_>) -> LockOptions {
    let locks_keys = updates && !(has_entries && cx.tx.txn().rules().checks_latest);
    claims::options(lock, cx).with_purpose(if locks_keys {
        LockPurpose::ClaimOrLock
    } else {
        LockPurpose::Claim
    })
}

fn keys_of(
    writer: &RowWriter,
    row: &[Datum],
    arbiter: Option<IndexId>,
    cx: &Cx<'_>,
) -> Result<Vec<ArbiterKey>> {
    if let Some(tree) = &writer.tree {
        let member = tree.destination(row, cx)?;
        let arbiter = arbiter.map(|index| tree.index_in(&member, index, cx)).transpose()?;
        return keys_of(&member.writer, &tree.stored(&member, row, cx)?, arbiter, cx);
    }
    // Such a table needs a scan for each row, which must precede the claim.
    if unique::is_needed(writer.table()) {
        return Ok(Vec::new());
    }
    // A guess lacks the values that are drawn later.
    let has_key = writer.layout.key_ordinals.iter().all(|at| !row[*at].is_null());
    let mut keys = arbiter_keys(writer, row, arbiter, cx)?;
    keys.retain(|(_, index)| has_key || index.is_some());
    let twins = super::regional_keys::arbiter_twins(&writer.layout, &keys, cx)?;
    Ok(keys
        .into_iter()
        .chain(twins)
        .map(|(key, index)| ArbiterKey { key, index: index.map(|at| (writer.layout.clone(), at)) })
        .collect())
}
