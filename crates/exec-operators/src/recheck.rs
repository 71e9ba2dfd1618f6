//! READ COMMITTED: locks the rows that a statement has found in its snapshot, and evaluates it again on those that have
//! changed since. PostgreSQL calls this EvalPlanQual.
//!
//! ```text
//!   the locked row is         then
//!   unchanged                 it is returned
//!   changed                   mostly the plan runs again on its newest version: see `Strategy`
//!   deleted                   it is left out
//!   moved to another key      the statement runs again
//! ```
//! A recheck reads all other rows at the statement's snapshot. A row that no longer qualifies stays locked.

mod joined;
mod strategy;
mod substitutes;

use base::Key;
use base::map::{HashMap, HashSet};
use bytes::Bytes;
use catalog::TableDescriptor;
use datum::{Batch, Datum, Result};
use exec_state::error::not_obtained_in;
use exec_state::planted::{self, Bug};
use proto::LockOptions;
use sql::plan::{Plan, PlanKind, Scan};

use self::joined::JoinedRows;
use self::strategy::Strategy;
pub(crate) use self::substitutes::{Substitutes, looked_up, substituted};
use super::{BATCH_BYTES, BATCH_ROWS, BoxOperator, Cx, Next, Operator, build};

base::threshold! {
    /// A READ COMMITTED transaction with more row locks than this locks the tables that it changes in bulk, because
    /// row locks take memory.
    pub(crate) LOCKED_ROWS_MAX: usize = 1_000_000, Count "contention.read_committed_row_locks", drawn 4..=512;
    /// After this many rechecks, UPDATE and DELETE collect the changed rows of several batches. Each recheck reads
    /// the other side of a join again.
    PROMPT_RECHECKS_MAX: usize = 2, Count "sql.prompt_rechecks", drawn 0..=1;
}

/// Finds the key of a table's row in a row of a plan. `None` on the outer side of a join.
pub(crate) type KeyOf<'p> = Box<dyn Fn(&[Datum], &Cx<'_>) -> Result<Option<Key>> + Send + Sync + 'p>;

/// A table whose rows are locked.
pub(crate) struct LockedTable<'p> {
    pub table: &'p TableDescriptor,
    pub lock: LockOptions,
    pub key: KeyOf<'p>,
    /// For SELECT … FOR: a column of the plan that comes from the table's primary key.
    pub key_column: Option<usize>,
}

/// Why rows are locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// FOR UPDATE and similar clauses.
    Hold,
    /// UPDATE and DELETE.
    Change,
}

/// The rows of a plan, locked, and as they are then.
pub(crate) struct LockNewest<'p> {
    plan: &'p Plan,
    input: BoxOperator<'p>,
    tables: Vec<LockedTable<'p>>,
    purpose: Purpose,
    /// Rows that are not locked yet.
    rest: Option<Batch>,
    /// A row because of which the statement must run again.
    stale: Option<Key>,
    /// The number of rows that it has got from its input.
    rows_found: usize,
    has_table_lock: bool,
    rechecks: usize,
    /// The newest versions of locked rows that still need their recheck.
    pending: Vec<(Key, Bytes)>,
    is_input_done: bool,
    /// Set once SELECT … FOR with a join has met a changed row.
    joined: Option<JoinedRows<'p>>,
}

impl<'p> LockNewest<'p> {
    pub fn new(plan: &'p Plan, tables: Vec<LockedTable<'p>>, purpose: Purpose) -> LockNewest<'p> {
        LockNewest {
            plan,
            input: build(plan),
            tables,
            purpose,
            rest: None,
            stale: None,
            rows_found: 0,
            has_table_lock: false,
            rechecks: 0,
            pending: Vec::new(),
            is_input_done: false,
            joined: None,
        }
    }

    /// Locks the rows of a batch. Returns them as they are now, unless it sets `stale`.
    async fn lock(&mut self, mut batch: Batch, cx: &mut Cx<'_>) -> Result<Batch> {
        self.rows_found += batch.len();
        // The rows that a join rechecks together, once all its tables are locked.
        let mut updated: HashMap<Key, Bytes> = HashMap::default();
        for at in 0..self.tables.len() {
            let table = &self.tables[at];
            let keys = batch.rows().filter_map(|row| (table.key)(row, cx).transpose());
            let keys = keys.collect::<Result<Vec<Key>>>()?;
            let has_too_many = cx.tx.txn.locked_rows() > LOCKED_ROWS_MAX.get();
            let is_bulk = self.purpose == Purpose::Change && self.rows_found >= BATCH_ROWS.get();
            // Joined guards also cover the rows in between, so any writer of the table could fail the commit.
            if is_bulk && !self.has_table_lock && (has_too_many || cx.tx.txn.is_short_of_guards()) {
                self.has_table_lock = cx.lock_instead_of_rows(table.table.id).await?;
            }
            if self.has_table_lock && has_too_many {
                crate::dml::boxed(cx.tx.txn.require_snapshot_versions(&keys)).await?;
                keys.into_iter().for_each(|key| cx.tx.txn.add_read(base::Span::point(key)));
                continue;
            }
            let changed = cx.tx.lock_and_compare(&keys, table.lock).await;
            let mut changed = changed.map_err(|error| not_obtained_in(error, &table.table.name))?;
            if changed.is_empty() || self.stale.is_some() || planted::on(Bug::SkipRecheck) {
                continue;
            }
            if self.purpose == Purpose::Hold && self.joined.is_none() {
                let scans = strategy::joined_scans(self.plan, &self.tables);
                self.joined = scans.map(|scans| JoinedRows::new(self.plan, scans, cx));
            }
            if self.joined.is_some() {
                updated.extend(changed.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))));
                changed.retain(|(_, value)| value.is_none());
            }
            if !changed.is_empty() {
                batch = Box::pin(self.replace_changed(at, batch, changed, cx)).await?;
            }
        }
        let first = updated.keys().next().filter(|_| self.stale.is_none()).cloned();
        if let (Some(joined), Some(first)) = (&mut self.joined, first) {
            let before = batch.len();
            batch = Box::pin(joined.replace(batch, &self.tables, &updated, cx)).await?;
            if batch.len() < before && is_limited(self.plan) {
                self.stale = Some(first);
            }
        }
        Ok(batch)
    }

    /// Replaces the rows of a batch in which a row of the table at this position has changed, or leaves them out.
    async fn replace_changed(
        &mut self,
        table: usize,
        batch: Batch,
        changed: Vec<(Key, Option<Bytes>)>,
        cx: &mut Cx<'_>,
    ) -> Result<Batch> {
        let first = changed[0].0.clone();
        let mut newest: HashMap<Key, Option<Vec<Datum>>> = HashMap::default();
        let mut gone = Vec::new();
        for (key, value) in changed {
            // A join can return a row several times.
            if newest.insert(key.clone(), None).is_none() {
                match value {
                    Some(value) => self.pending.push((key, value)),
                    None => gone.push(key),
                }
            }
        }
        // Only a new snapshot shows where a row has moved to. A change that cannot restart fails, rather than miss it.
        let follows = cx.state.may_restart || self.purpose == Purpose::Change && cx.tx.all_nodes_mark_rows();
        if follows && cx.tx.may_have_moved(&gone).await? {
            self.stale = gone.pop();
            return Ok(batch);
        }
        if self.purpose == Purpose::Hold || self.rechecks < PROMPT_RECHECKS_MAX.get() {
            let rechecked = self.recheck(cx).await?;
            for row in rechecked.into_rows() {
                newest.extend((self.tables[table].key)(&row, cx)?.map(|key| (key, Some(row))));
            }
        }
        let before = batch.len();
        let mut out = Batch::with_capacity(batch.width(), before);
        for row in batch.into_rows() {
            let key = (self.tables[table].key)(&row, cx)?;
            if let Some(row) = key.and_then(|key| newest.get_mut(&key)).map_or(Some(row), Option::take) {
                out.push(row);
            }
        }
        if out.len() < before && self.purpose == Purpose::Hold && is_limited(self.plan) {
            // The input lacks the row that takes this one's place.
            self.stale = Some(first);
        }
        Ok(out)
    }

    /// What the plan makes of the pending rows: at most one row for each. It may set `stale` instead.
    async fn recheck(&mut self, cx: &mut Cx<'_>) -> Result<Batch> {
        let mut out = Batch::new(self.plan.columns.len());
        let mut rows = std::mem::take(&mut self.pending);
        if rows.is_empty() {
            return Ok(out);
        }
        let scans = match Strategy::of(self.plan, &self.tables, self.purpose) {
            Strategy::Recheck(scans) => scans,
            Strategy::Skip => return Ok(out),
            Strategy::Restart => {
                self.stale = Some(rows.swap_remove(0).0);
                return Ok(out);
            }
        };
        base::sometimes!("a locked row was evaluated again under READ COMMITTED");
        self.rechecks += 1;
        let mut unanswered: HashSet<Key> = rows.iter().map(|(key, _)| key.clone()).collect();
        let outer = cx.state.substitutes.replace(Substitutes::new(&scans, rows));
        let mut operator = build(self.plan);
        while let Some(batch) = operator.next(cx).await? {
            for row in batch.into_rows() {
                if (self.tables[0].key)(&row, cx)?.is_some_and(|key| unanswered.remove(&key)) {
                    out.push(row);
                }
            }
        }
        cx.state.substitutes = outer;
        Ok(out)
    }

    fn is_recheck_due(&self) -> bool {
        !self.pending.is_empty()
            && self.stale.is_none()
            && (self.is_input_done
                || self.pending.len() >= BATCH_ROWS.get()
                || self.pending.iter().map(|(_, value)| value.len()).sum::<usize>() >= BATCH_BYTES.get())
    }
}

impl Operator for LockNewest<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            // The hint is for this operator, and must not reach the input.
            let wanted = std::mem::replace(&mut cx.state.rows_wanted, u64::MAX);
            let wanted = if self.purpose == Purpose::Hold { wanted } else { u64::MAX };
            loop {
                if self.is_recheck_due() {
                    let rechecked = Box::pin(self.recheck(cx)).await?;
                    if !rechecked.is_empty() {
                        return Ok(Some(rechecked));
                    }
                }
                if self.is_input_done {
                    break;
                }
                let batch = match self.rest.take() {
                    None => self.input.next(cx).await?,
                    rest => rest,
                };
                let Some(batch) = batch else {
                    self.is_input_done = true;
                    continue;
                };
                let (now, later) = super::split(batch, usize::try_from(wanted).unwrap_or(usize::MAX).max(1));
                self.rest = later;
                let locked = self.lock(now, cx).await?;
                match self.stale {
                    None if !locked.is_empty() => return Ok(Some(locked)),
                    Some(_) if wanted != u64::MAX => break,
                    // Before a restart the other rows are locked too, or each of them could cause another one.
                    _ => cx.yield_point().await?,
                }
            }
            let rest = self.joined.take().and_then(JoinedRows::into_rest);
            self.stale.take().map_or(Ok(rest), |key| Err(cx.tx.conflict_at(key).into()))
        })
    }
}

/// Whether a LIMIT above the plan has been passed down into it.
fn is_limited(plan: &Plan) -> bool {
    plan.subtree().iter().any(|plan| match &plan.kind {
        PlanKind::Scan(scan) => scan.limit.is_some(),
        PlanKind::Sort { limit, .. } => limit.is_some(),
        _ => false,
    })
}

/// Whether a scan finds rows by their whole primary keys, with no other condition. No change of such a row can make it
/// fail the scan. So [`Scan::locking`](super::scan::Scan::locking) locks and reads it with one request.
pub(crate) fn is_by_key(scan: &Scan) -> bool {
    let width = scan.table.indexes[0].keys.len();
    catalog::layout::is_primary_index(&scan.table, scan.index)
        && scan.filter.is_none()
        && scan.bounds.iter().all(|bound| bound.eq.len() + usize::from(bound.any.is_some()) == width)
}
