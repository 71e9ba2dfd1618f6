//! READ COMMITTED: locks the rows that a statement has found in its snapshot, and evaluates it again on those that have
//! changed since. PostgreSQL calls this EvalPlanQual.
//!
//! ```text
//!   the locked row is         the plan takes its rows from one table         the plan has joins
//!   unchanged                 it is returned                                 it is returned
//!   changed                   the plan runs again on its newest version      the statement runs again
//!   deleted, or has moved     the statement runs again                       the statement runs again
//! ```
//! Subqueries of a recheck read the statement's snapshot. A row that no longer qualifies stays locked.

use base::Key;
use base::map::HashMap;
use bytes::Bytes;
use catalog::TableDescriptor;
use datum::{Batch, Datum, Result};
use proto::LockOptions;
use sql::plan::{ApplyKind, JoinKind, Plan, PlanKind, Scan};

use super::filter::filter_batch;
use super::{BoxOperator, Cx, Next, Operator, build, eval_rows};
use crate::dml::RowWriter;
use crate::error::not_obtained_in;
use crate::planted::{self, Bug};
use crate::{bounds, pushdown};

/// A range refuses locks at some point. A transaction with more than these locks the tables that it changes instead.
pub(crate) const LOCKED_ROWS_MAX: usize = 40_000;

/// Finds the key of a table's row in a row of a plan. `None` on the outer side of a join.
pub(crate) type KeyOf<'p> = Box<dyn Fn(&[Datum], &Cx<'_>) -> Result<Option<Key>> + Send + Sync + 'p>;

/// A table whose rows are locked.
pub(crate) struct LockedTable<'p> {
    pub table: &'p TableDescriptor,
    pub lock: LockOptions,
    pub key: KeyOf<'p>,
}

/// Why rows are locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// FOR UPDATE and similar clauses.
    Hold,
    /// UPDATE and DELETE.
    Change,
}

/// The newest versions of changed rows, and the scans that return them in place of their tables.
pub(crate) struct Substitutes {
    scans: Vec<usize>,
    rows: Vec<(Key, Bytes)>,
}

impl Substitutes {
    pub fn replace(&self, scan: &Scan) -> bool {
        self.scans.contains(&address(scan))
    }
}

fn address(scan: &Scan) -> usize {
    std::ptr::from_ref(scan) as usize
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
    /// It has locked the table, and only guards further rows.
    has_table: bool,
}

impl<'p> LockNewest<'p> {
    pub fn new(plan: &'p Plan, tables: Vec<LockedTable<'p>>, purpose: Purpose) -> LockNewest<'p> {
        LockNewest { plan, input: build(plan), tables, purpose, rest: None, stale: None, has_table: false }
    }

    /// Locks the rows of a batch. Returns them as they are now, unless it sets `stale`.
    async fn lock(&mut self, mut batch: Batch, cx: &mut Cx<'_>) -> Result<Batch> {
        for at in 0..self.tables.len() {
            let table = &self.tables[at];
            let keys = batch.rows().filter_map(|row| (table.key)(row, cx).transpose());
            let keys = keys.collect::<Result<Vec<Key>>>()?;
            if self.purpose == Purpose::Change && cx.txn.locked_rows() > LOCKED_ROWS_MAX && !self.has_table {
                self.has_table = cx.lock_instead_of_rows(table.table.id).await?;
            }
            if self.has_table {
                keys.into_iter().for_each(|key| cx.txn.add_read(base::Span::point(key)));
                continue;
            }
            let changed = cx.txn.lock_and_compare(&keys, table.lock).await;
            let changed = changed.map_err(|error| not_obtained_in(error, &table.table.name))?;
            if changed.is_empty() || self.stale.is_some() || planted::on(Bug::SkipRecheck) {
                continue;
            }
            // Only a new snapshot shows whether a deleted row has another key now.
            let deleted = changed.iter().find(|(_, value)| value.is_none()).filter(|_| cx.state.may_restart);
            let mut scans = Vec::new();
            let can_recheck =
                self.tables.len() == 1 && sources(self.plan, &mut scans) && !locks_rows(self.plan);
            if deleted.is_some() || !can_recheck {
                self.stale = Some(deleted.unwrap_or(&changed[0]).0.clone());
                continue;
            }
            let (before, first) = (batch.len(), changed[0].0.clone());
            batch = Box::pin(recheck(self.plan, table, batch, scans, changed, cx)).await?;
            if batch.len() < before && is_limited(self.plan) {
                // The input lacks the row that takes this one's place.
                self.stale = Some(first);
            }
        }
        Ok(batch)
    }
}

impl Operator for LockNewest<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            // The hint is for this operator, and must not reach the input.
            let wanted = std::mem::replace(&mut cx.state.rows_wanted, u64::MAX);
            let wanted = if self.purpose == Purpose::Hold { wanted } else { u64::MAX };
            loop {
                let batch = match self.rest.take() {
                    None => self.input.next(cx).await?,
                    rest => rest,
                };
                let Some(batch) = batch else { break };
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
            self.stale.take().map_or(Ok(None), |key| Err(cx.txn.conflict_at(key)))
        })
    }
}

/// Replaces the changed rows of a batch by what the plan makes of their newest versions.
async fn recheck(
    plan: &Plan,
    table: &LockedTable<'_>,
    batch: Batch,
    scans: Vec<&Scan>,
    changed: Vec<(Key, Option<Bytes>)>,
    cx: &mut Cx<'_>,
) -> Result<Batch> {
    base::sometimes!("a locked row was evaluated again under READ COMMITTED");
    let mut newest: HashMap<Key, Option<Vec<Datum>>> =
        changed.iter().map(|(key, _)| (key.clone(), None)).collect();
    let rows = changed.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
    let outer =
        cx.state.substitutes.replace(Substitutes { scans: scans.into_iter().map(address).collect(), rows });
    let mut operator = build(plan);
    while let Some(rows) = operator.next(cx).await? {
        for row in rows.into_rows() {
            newest.extend((table.key)(&row, cx)?.map(|key| (key, Some(row))));
        }
    }
    cx.state.substitutes = outer;
    let mut out = Batch::with_capacity(batch.width(), batch.len());
    for row in batch.into_rows() {
        let key = (table.key)(&row, cx)?;
        if let Some(row) = key.and_then(|key| newest.remove(&key)).unwrap_or(Some(row)) {
            out.push(row);
        }
    }
    Ok(out)
}

/// What a scan returns of the [`Substitutes`]: those of its table that lie within its bounds, and pass its filter.
pub(super) async fn substituted(plan: &Scan, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
    let layout = cx.layout(&plan.table)?;
    let filter = plan.filter.as_ref().map(|filter| pushdown::fold(filter, &cx.eval())).transpose()?;
    let inverted = layout.inverted.iter().find(|index| index.id == plan.index);
    let index = layout.index(plan.index).filter(|_| inverted.is_none());
    let spans = match index {
        Some(index) => {
            cx.waiting(|cx| bounds::spans(&index.layout, &plan.bounds, filter.as_ref(), &cx.eval())).await?
        }
        None => Vec::new(),
    };
    let all = cx.state.substitutes.iter().flat_map(|substitutes| &substitutes.rows);
    let own: Vec<_> =
        all.filter(|(key, _)| key.as_bytes().starts_with(&layout.primary.prefix)).cloned().collect();
    let mut rows = Batch::with_capacity(plan.table.columns.len(), own.len());
    for (key, value) in own {
        let mut row = Vec::with_capacity(plan.table.columns.len());
        layout.primary.decoder(None).decode(key.as_bytes(), &value, &mut row)?;
        // The primary key has not changed, so it is still within the bounds.
        let is_found =
            eval_rows(cx, |eval| match (index, inverted.and_then(|index| index.predicate.as_ref())) {
                (Some(index), _) => Ok(RowWriter::entry(index, &row, eval)?
                    .is_some_and(|entry| spans.iter().any(|span| span.contains(entry.key.as_bytes())))),
                (None, Some(predicate)) => predicate.eval_bool(&row, eval),
                (None, None) => Ok(true),
            });
        if is_found.await? {
            rows.push(row);
        }
    }
    if let Some(filter) = &filter {
        rows = filter_batch(rows, filter, cx).await?;
    }
    Ok(Some(rows.pick(&plan.output)).filter(|rows| !rows.is_empty()))
}

/// Whether each row of a plan comes from one row of a scan. Adds these scans.
fn sources<'p>(plan: &'p Plan, scans: &mut Vec<&'p Scan>) -> bool {
    match &plan.kind {
        PlanKind::Scan(scan) => {
            scans.push(scan);
            true
        }
        PlanKind::Filter { input, .. }
        | PlanKind::Project { input, .. }
        | PlanKind::Sort { input, .. }
        | PlanKind::With { input, .. } => sources(input, scans),
        PlanKind::Apply { input, kind, .. } => {
            !matches!(kind, ApplyKind::Lateral { .. }) && sources(input, scans)
        }
        PlanKind::HashJoin { left, kind, .. }
        | PlanKind::LookupJoin { left, kind, .. }
        | PlanKind::NestedLoopJoin { left, kind, .. } => {
            matches!(kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti) && sources(left, scans)
        }
        PlanKind::Append(members) => members.iter().all(|member| sources(member, scans)),
        _ => false,
    }
}

/// Whether a subquery locks rows. It would lock other ones if it ran again.
fn locks_rows(plan: &Plan) -> bool {
    plan.subtree().iter().any(|plan| matches!(plan.kind, PlanKind::LockRows { .. }))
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
