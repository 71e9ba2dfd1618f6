//! FOR UPDATE and similar clauses: locks rows by their primary keys, but no more of them than are needed.
//!
//! ```text
//!   rows of one table, all or by key     the scan locks the rows that it finds, and returns their newest versions
//!   joins, sorted rows, LIMIT            rows are read first, and locked here when the client fetches them
//!   SKIP LOCKED                          the same, but rows that are locked or have changed are skipped; these and
//!                                        other rows that the scan has examined do not go into the read set
//! ```
//!
//! If a row has changed since it was read, the transaction's snapshot moves past the change, provided that everything
//! it has read is unchanged there. Otherwise the statement conflicts and is retried. READ COMMITTED [evaluates the row
//! again](super::recheck) instead.

use base::{Key, Timestamp};
use catalog::TableLayout;
use datum::{Batch, Datum, Result};
use exec_state::basics::error::not_obtained_in;
use proto::LockWait;
use sql::plan::{LockTarget, LockWaitPolicy, Pace, Plan, PlanKind, Scan};
use txn::Read;

use super::context::Monitor;
use super::dml::changed::is_superseded;
use super::project::Project;
use super::recheck::{KeyOf, LockNewest, LockedTable, Purpose, is_by_key, is_rechecked};
use super::scan::{self, lock_options};
use super::{BoxOperator, Cx, Next, Operator, build};

pub(super) struct LockRows<'p> {
    plan: &'p Plan,
    targets: &'p [LockTarget],
    stage: Stage<'p>,
}

enum Stage<'p> {
    Unopened,
    /// The input locks its rows itself.
    Direct(BoxOperator<'p>),
    Open {
        input: BoxOperator<'p>,
        /// Rows that are not locked yet.
        rest: Option<Batch>,
        /// The snapshot at which they were read, or an earlier one.
        as_of: Timestamp,
    },
}

impl<'p> LockRows<'p> {
    pub fn new(input: &'p Plan, targets: &'p [LockTarget]) -> LockRows<'p> {
        LockRows { plan: input, targets, stage: Stage::Unopened }
    }
}

async fn open<'p>(
    plan: &'p Plan,
    targets: &'p [LockTarget],
    wanted: u64,
    cx: &mut Cx<'_>,
) -> Result<Stage<'p>> {
    if is_rechecked(plan, cx) {
        return Ok(Stage::Direct(build(plan)));
    }
    let skips = targets.iter().any(|target| target.wait == LockWaitPolicy::SkipLocked);
    if !skips && cx.tx.txn().rules().rechecks_after_wait {
        return newest_rows(plan, targets, wanted, cx).map(Stage::Direct);
    }
    if let [target] = targets
        && !skips
        && let Some(input) = locking(plan, target, wanted, cx)
    {
        return Ok(Stage::Direct(input));
    }
    if skips && !cx.tx.reads.is_watched {
        cx.tx.catch_up_if_possible().await?;
    }
    Ok(Stage::Open { input: build(plan), rest: None, as_of: cx.tx.read_ts() })
}

/// The locked rows under READ COMMITTED.
fn newest_rows<'p>(
    plan: &'p Plan,
    targets: &'p [LockTarget],
    wanted: u64,
    cx: &Cx<'_>,
) -> Result<BoxOperator<'p>> {
    let mut bottom = plan;
    while let PlanKind::Project { input, .. } = &bottom.kind {
        bottom = input;
    }
    if let ([target], PlanKind::Scan(scan)) = (targets, &bottom.kind)
        && is_by_key(scan)
        && let Some(input) = locking(plan, target, wanted, cx)
    {
        return Ok(input);
    }
    let mut tables = Vec::with_capacity(targets.len());
    for target in targets {
        let layout = (!target.table.is_tree()).then(|| cx.layout(&target.table)).transpose()?;
        let key: KeyOf<'p> = Box::new(move |row, cx| row_key(row, target, layout.as_deref(), cx));
        let lock = lock_options(target.lock, target.wait, cx).with_purpose(proto::LockPurpose::Hold);
        tables.push(LockedTable { table: &target.table, lock, key, key_column: target.key.last().copied() });
    }
    Ok(Box::new(LockNewest::new(plan, tables, Purpose::Hold)))
}

/// Converts the input to an operator that locks the rows it reads. `None` unless it is a scan of the target table that
/// reads no more rows than are needed.
fn locking<'p>(plan: &'p Plan, target: &LockTarget, wanted: u64, cx: &Cx<'_>) -> Option<BoxOperator<'p>> {
    match &plan.kind {
        PlanKind::Project { input, exprs } => {
            let input = locking(input, target, wanted, cx)?;
            Some(Box::new(Monitor::new(plan, Box::new(Project::new(input, exprs, plan.pace)))))
        }
        PlanKind::Scan(scan) if scan.table.id == target.table.id && !target.table.is_tree() => {
            // A transaction with writes of its own filters rows at the gateway, and would lock rows that the filter
            // then drops.
            let all =
                wanted == u64::MAX && scan.limit.is_none() && !scan.reverse && !cx.tx.txn().has_writes();
            // A search also finds rows that the filter drops.
            let all = all && !scan.searches();
            // A merge would lock a page of one shard after the other, in an order that depends on the rows.
            let all = all && (!scan.merges_shards() || is_by_key(scan));
            if !is_one_row(scan) && !all {
                return None;
            }
            let scan = scan::Scan::holding(scan, target.lock, target.wait);
            Some(Box::new(Monitor::new(plan, Box::new(scan))))
        }
        _ => None,
    }
}

fn is_one_row(scan: &Scan) -> bool {
    matches!(scan.bounds.as_slice(), [bound] if bound.eq.len() == scan.table.indexes[0].keys.len())
        && catalog::layout::is_primary_index(&scan.table, scan.index)
}

/// Whether each batch comes from a single snapshot: then that is the transaction's snapshot after the batch was read.
fn is_one_snapshot(plan: &Plan) -> bool {
    match &plan.kind {
        // The snapshot can move while rows wait for their calls.
        _ if plan.pace != Pace::Pure => false,
        PlanKind::Project { input, .. } => is_one_snapshot(input),
        // A merge keeps rows of earlier pages.
        PlanKind::Scan(scan) if super::shards::is_merged(scan) => false,
        PlanKind::Scan(scan) => catalog::layout::is_primary_index(&scan.table, scan.index),
        _ => false,
    }
}

impl Operator for LockRows<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            // This operator's caller sets the number of rows; the hint must not reach the inputs.
            let wanted = std::mem::replace(&mut cx.state.rows_wanted, u64::MAX);
            if let Stage::Unopened = self.stage {
                self.stage = open(self.plan, self.targets, wanted, cx).await?;
            }
            let (input, rest, as_of) = match &mut self.stage {
                Stage::Unopened => return Ok(None),
                Stage::Direct(input) => loop {
                    if cx.tx.txn().rules().rechecks_after_wait {
                        cx.state.rows_wanted = wanted;
                    }
                    let rows = input.next(cx).await;
                    cx.state.rows_wanted = u64::MAX;
                    let Some(rows) = rows? else { return Ok(None) };
                    let rows = hold(rows, self.targets, cx)?;
                    if !rows.is_empty() {
                        return Ok(Some(rows));
                    }
                    cx.yield_point().await?;
                },
                Stage::Open { input, rest, as_of } => (input, rest, as_of),
            };
            loop {
                let batch = match rest.take() {
                    Some(batch) => batch,
                    None => {
                        let Some(batch) = input.next(cx).await? else { return Ok(None) };
                        if is_one_snapshot(self.plan) {
                            *as_of = cx.tx.read_ts();
                        }
                        batch
                    }
                };
                let chunk = usize::try_from(wanted).unwrap_or(usize::MAX).max(1);
                let (locked, later) = match self.targets {
                    [target] if batch.len() > chunk && target.wait == LockWaitPolicy::SkipLocked => {
                        lock_first_free(batch, target, chunk, *as_of, cx).await?
                    }
                    targets => {
                        let (now, later) = super::split(batch, chunk);
                        (lock(now, targets, *as_of, cx).await?, later)
                    }
                };
                *rest = later;
                let locked = hold(locked, self.targets, cx)?;
                if !locked.is_empty() {
                    return Ok(Some(locked));
                }
                cx.yield_point().await?;
            }
        })
    }
}

/// Tells the transaction that the client relies on the locks of these rows. Returns them without those that are
/// [superseded](is_superseded).
fn hold(rows: Batch, targets: &[LockTarget], cx: &mut Cx<'_>) -> Result<Batch> {
    let may_skip = cx.state.only_locks && cx.tx.txn().has_writes();
    let mut keep = vec![true; rows.len()];
    for target in targets {
        let layout = (!target.table.is_tree()).then(|| cx.layout(&target.table)).transpose()?;
        let mut keys = Vec::with_capacity(rows.len());
        for (row, keep) in rows.rows().zip(&mut keep) {
            match row_key(row, target, layout.as_deref(), cx)? {
                Some(key) if may_skip && is_superseded(&key, cx)? => *keep = false,
                key => keys.extend(key),
            }
        }
        cx.tx.note_holds(&keys)?;
    }
    Ok(retain(rows, keep))
}

/// The key of a row of a partition or child, from the OID of that table and a record of the primary key.
fn member_key(values: &[Datum], cx: &Cx<'_>) -> Result<Key> {
    if let [Datum::Oid(table), Datum::Record(key)] = values
        && let Some(table) = cx.session().catalog.snapshot.table_by_id(catalog::DescriptorId(*table))
    {
        return cx.layout(table)?.key_of(&key.fields);
    }
    Err(datum::Error::internal("a row to be locked does not come from a table"))
}

/// SKIP LOCKED: locks at most `wanted` rows of a batch. Returns them, and the rows that it has not tried.
async fn lock_first_free(
    batch: Batch,
    target: &LockTarget,
    wanted: usize,
    as_of: Timestamp,
    cx: &mut Cx<'_>,
) -> Result<(Batch, Option<Batch>)> {
    let layout = (!target.table.is_tree()).then(|| cx.layout(&target.table)).transpose()?;
    let mut keys = Vec::new();
    for row in batch.rows().take(wanted.saturating_add(txn::SKIPPED_MAX.get())) {
        let Some(key) = row_key(row, target, layout.as_deref(), cx)? else { break };
        keys.push(key);
    }
    if keys.is_empty() {
        // This row needs no lock.
        return Ok(super::split(batch, 1));
    }
    let strength = lock_options(target.lock, target.wait, cx).strength;
    let keep = cx.tx.lock_unchanged(&keys, strength, as_of, wanted).await?;
    let (tried, later) = super::split(batch, keep.len());
    Ok((retain(tried, keep), later))
}

/// The key of the target's row in a row of the input. `None` on the outer side of a join, if that is NULL.
fn row_key(
    row: &[Datum],
    target: &LockTarget,
    layout: Option<&TableLayout>,
    cx: &Cx<'_>,
) -> Result<Option<Key>> {
    let values: Vec<Datum> = target.key.iter().map(|c| row[*c].clone()).collect();
    if values.iter().any(Datum::is_null) {
        return Ok(None);
    }
    layout.map_or_else(|| member_key(&values, cx), |layout| layout.key_of(&values)).map(Some)
}

/// Locks the rows of a batch. Returns those that were not skipped.
async fn lock(batch: Batch, targets: &[LockTarget], as_of: Timestamp, cx: &mut Cx<'_>) -> Result<Batch> {
    let mut keep = vec![true; batch.len()];
    for target in targets {
        let layout = (!target.table.is_tree()).then(|| cx.layout(&target.table)).transpose()?;
        let lock = lock_options(target.lock, target.wait, cx).with_purpose(proto::LockPurpose::Hold);
        let mut keys: Vec<Key> = Vec::with_capacity(batch.len());
        let mut of_row = Vec::with_capacity(batch.len());
        for (row, keep) in batch.rows().zip(&keep) {
            let key = if *keep { row_key(row, target, layout.as_deref(), cx)? } else { None };
            of_row.push(key.is_some().then_some(keys.len()));
            keys.extend(key);
        }
        if keys.is_empty() {
            continue;
        }
        if lock.wait == LockWait::SkipLocked {
            let locked = cx.tx.lock_unchanged(&keys, lock.strength, as_of, keys.len()).await?;
            for (keep, at) in keep.iter_mut().zip(&of_row) {
                *keep &= at.is_none_or(|at| locked[at]);
            }
        } else {
            let locked = cx.tx.get(&keys, Read::Lock(lock)).await;
            locked.map_err(|error| not_obtained_in(error, &target.table.name))?;
        }
    }
    Ok(retain(batch, keep))
}

fn retain(batch: Batch, keep: Vec<bool>) -> Batch {
    if keep.iter().all(|keep| *keep) {
        return batch;
    }
    let mut out = Batch::with_capacity(batch.width(), batch.len());
    for (row, keep) in batch.into_rows().zip(keep) {
        if keep {
            out.push(row);
        }
    }
    out
}
