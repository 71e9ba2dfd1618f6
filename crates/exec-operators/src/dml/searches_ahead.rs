//! At the weaker levels: the searches for the rows that reference many removed keys, in two requests (W7 in
//! docs/internals/round-trips.md).
//!
//! ```text
//!   all parents are locked ──► one new snapshot: search for all ──► try to lock all rows ──► actions, one by one
//!                                                                      └─ refused: each action searches and waits alone
//! ```

use base::map::HashMap;
use base::{Key, Span};
use bytes::Bytes;
use datum::Result;
use datum::error::sqlstate;
use exec_state::basics::error::is_retryable;
use exec_state::basics::planted::{self, Bug};
use proto::ScanRows;
use sql::plan::{LockWaitPolicy, RowLock};
use txn::Read;

use super::referencing::ReferenceScan;
use crate::Cx;
use crate::scan::lock_options;

base::threshold! {
    /// At READ COMMITTED, no further removed key joins a batch of searches that has found so many rows.
    ROWS_MAX: usize = 4096, Count "sql.reference_batch_rows", drawn 1..=8;
}

/// The searches that no action has used yet, by their spans.
#[derive(Default)]
pub(crate) struct Searched(HashMap<Span, Found>);

/// All rows that a span of an index refers to.
pub(super) struct Found {
    pub keys: Vec<Key>,
    /// Their newest versions, read with this lock.
    pub values: Vec<Option<Bytes>>,
    lock: RowLock,
}

impl Searched {
    pub(super) fn has(&self, span: &Span) -> bool {
        self.0.contains_key(span)
    }
}

/// The result of a search that was made ahead, unless the transaction has changed it since.
pub(super) fn take(span: &Span, lock: RowLock, cx: &mut Cx<'_>) -> Option<Found> {
    let found = cx.state.triggers.searched.0.remove(span)?;
    let is_changed = cx.tx.txn().has_writes_in(span)
        || found.keys.iter().any(|key| !matches!(cx.tx.txn().own_write(key), Ok(None)));
    let holds = !is_changed || planted::on(Bug::SearchAheadIgnoresWrites);
    (holds && (found.keys.is_empty() || found.lock == lock)).then_some(found)
}

/// Makes these searches, each with the lock of its action. All their removed keys must be locked.
pub(super) async fn search(scans: &[(ReferenceScan, RowLock)], cx: &mut Cx<'_>) -> Result<()> {
    let trial = cx.tx.begin_lock_trial().await?;
    match search_and_lock(scans, cx).await {
        Ok(Some(all)) => {
            base::sometimes!("the rows that reference several keys were locked together");
            cx.tx.keep_lock_trial(trial);
            cx.state.triggers.searched.0.extend(all);
            Ok(())
        }
        refused => {
            cx.tx.undo_lock_trial(trial).await;
            refused.map(drop)
        }
    }
}

async fn search_and_lock(
    scans: &[(ReferenceScan, RowLock)],
    cx: &mut Cx<'_>,
) -> Result<Option<Vec<(Span, Found)>>> {
    if !planted::on(Bug::SearchAheadInOldSnapshot) {
        cx.tx.begin_check()?;
    }
    let all = find_keys(scans, cx).await;
    cx.tx.end_check();
    let mut all = all?;
    for lock in [RowLock::Update, RowLock::NoKeyUpdate] {
        let of_lock = all.iter().filter(|(_, found)| found.lock == lock);
        let keys: Vec<Key> = of_lock.flat_map(|(_, found)| found.keys.iter().cloned()).collect();
        let Some(values) = try_locks(&keys, lock, cx).await? else { return Ok(None) };
        let mut values = values.into_iter();
        for (_, found) in all.iter_mut().filter(|(_, found)| found.lock == lock) {
            found.values.extend(values.by_ref().take(found.keys.len()));
        }
    }
    Ok(Some(all))
}

/// The searches that one batch answers whole. A check that finds a row is left to wait for it alone.
async fn find_keys(scans: &[(ReferenceScan, RowLock)], cx: &mut Cx<'_>) -> Result<Vec<(Span, Found)>> {
    for (scan, _) in scans {
        cx.tx.want_scan(&scan.span, &scan.options);
    }
    cx.tx.read_ahead().await;
    let (mut all, mut rows) = (Vec::with_capacity(scans.len()), 0);
    for (scan, lock) in scans {
        if rows >= ROWS_MAX.get() || !cx.tx.knows_scan(&scan.span, &scan.options) {
            continue;
        }
        let (mark, mut stream) =
            (cx.tx.txn().guard_mark(), cx.tx.scan(scan.span.clone(), scan.options.clone()));
        match cx.tx.next_page(&mut stream).await? {
            Some(ScanRows::Program(entries))
                if stream.remaining().is_none() && (entries.is_empty() || *lock != RowLock::KeyShare) =>
            {
                let keys =
                    entries.rows().map(|entry| scan.layout.key_of(entry)).collect::<Result<Vec<Key>>>()?;
                rows += keys.len();
                all.push((scan.span.clone(), Found { keys, values: Vec::new(), lock: *lock }));
            }
            _ => cx.tx.forget_guards(mark),
        }
    }
    Ok(all)
}

/// The newest versions of these rows. `None` if one is held, gone or too new for the snapshot, or if they are too large.
async fn try_locks(keys: &[Key], lock: RowLock, cx: &mut Cx<'_>) -> Result<Option<Vec<Option<Bytes>>>> {
    if keys.is_empty() {
        return Ok(Some(Vec::new()));
    }
    let (lock, refusal) = (lock_options(lock, LockWaitPolicy::NoWait, cx), cx.tx.refuse_wide_reads());
    match cx.tx.get(keys, Read::LockingCheck(lock)).await {
        Ok(values) => Ok(values.iter().all(Option::is_some).then_some(values)),
        Err(error) if error.code() == sqlstate::LOCK_NOT_AVAILABLE || is_retryable(&error) => Ok(None),
        Err(_) if refusal.has_happened() => Ok(None),
        Err(error) => Err(error),
    }
}
