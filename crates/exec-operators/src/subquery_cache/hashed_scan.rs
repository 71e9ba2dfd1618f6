//! [`HashedScan`]: the scan of a correlated subquery for `column = outer value`, where no index has that column.
//!
//! The first runs scan the table. When they have read it a few times over, the next run reads it into a hash table, and
//! all later runs look their rows up. These come in the order of the scan, and must pass its whole filter.

use std::sync::Arc;

use base::memory::Reservation;
use datum::error::sqlstate;
use datum::{Batch, Datum, Result};
use sql::effects::volatile;
use sql::plan::{self, Pace, Plan};
use sql_eval::Expr;
use sql_eval::join::{JoinTable, equation_keys};

use super::{conjuncts, is_correlated, is_usable, table_bytes_max};
use crate::filter::filter_batch;
use crate::scan::Scan;
use crate::{BATCH_ROWS, Cx, Next, Operator, eval_count, eval_into, node_id};

/// A scan that is estimated to return more rows gains more from the joins and aggregates at its leaseholders.
const ROWS_MAX: f64 = 1000.0;

base::threshold! {
    /// A correlated scan without an index is hashed when its runs have read the table this many times.
    PASSES: u32 = 4, Count "sql.subquery_scan_passes", drawn 0..=2;
}

/// What the runs of a scan have done so far.
#[derive(Clone)]
pub(super) enum ScanHistory {
    /// They have read so many rows.
    Read(u64),
    Hashed(Arc<HashedRows>),
    /// The table is too large, or a key cannot be computed.
    Unhashable,
}

pub(super) struct HashedRows {
    /// Its rows have the output of the scan, and then the other columns of the filter.
    table: JoinTable,
    outer_keys: Vec<Expr>,
    /// Over these rows.
    filter: Expr,
    _memory: Reservation,
}

pub(crate) struct HashedScan<'p> {
    plan: &'p Plan,
    scan: &'p plan::Scan,
    source: Option<Source<'p>>,
}

enum Source<'p> {
    Table(Box<Scan<'p>>),
    /// With the next row of the key, and the number of rows that the limit of the scan still allows.
    Lookup {
        rows: Arc<HashedRows>,
        next: Option<u32>,
        wanted: usize,
    },
}

/// Whether each run of a scan reads the same rows, and keeps a few that equal an outer value.
pub(crate) fn fits(plan: &Plan, scan: &plan::Scan) -> bool {
    let Some(filter) = scan.filter.as_ref().filter(|filter| is_correlated(filter)) else { return false };
    let is_plain = plan.pace == Pace::Pure
        && !scan.skips_locked
        && !scan.searches()
        && !scan.finds_homes()
        && !scan.keys_only;
    is_plain
        && plan.rows <= ROWS_MAX
        && !scan.bounds.iter().flat_map(plan::KeyBounds::exprs).any(is_correlated)
        && !volatile(filter)
        && conjuncts(filter).iter().any(|part| keys(part).is_some())
}

/// The keys of an equation between the table's row and the outer row, in this order.
fn keys(equation: &Expr) -> Option<(Expr, Expr)> {
    let (a, b) = equation_keys(equation)?;
    let (own, outer) = if a.has_columns() { (a, b) } else { (b, a) };
    let is_split = own.has_columns() && !is_correlated(&own) && is_correlated(&outer) && !outer.has_columns();
    (is_split && !equation.calls_routine() && !own.ty().innermost().is_row()).then_some((own, outer))
}

/// `None` after an error. A condition of the filter may guard the key, so only the scan itself can report that error.
fn try_key(exprs: &[Expr], row: &[Datum], cx: &Cx<'_>) -> Option<Vec<Datum>> {
    let mut key = Vec::with_capacity(exprs.len());
    if eval_into(exprs, row, &cx.eval(), &mut key).is_ok() {
        return Some(key);
    }
    cx.state.session.take_operation();
    None
}

impl<'p> HashedScan<'p> {
    pub(crate) fn new(plan: &'p Plan, scan: &'p plan::Scan) -> HashedScan<'p> {
        HashedScan { plan, scan, source: None }
    }
}

impl Operator for HashedScan<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let source = match &mut self.source {
                Some(source) => source,
                empty => empty.insert(open(self.plan, self.scan, cx).await?),
            };
            match source {
                Source::Table(scan) => {
                    let before = cx.tx.txn().rows_read();
                    let batch = scan.next(cx).await;
                    let read = cx.tx.txn().rows_read().saturating_sub(before);
                    let history = cx.state.subqueries.scans.entry(node_id(self.plan));
                    if let ScanHistory::Read(total) = history.or_insert(ScanHistory::Read(0)) {
                        *total += read;
                    }
                    batch
                }
                Source::Lookup { rows, next, wanted } => {
                    while next.is_some() && *wanted > 0 {
                        let candidates = rows.take(next, BATCH_ROWS.get().min(*wanted));
                        let found = filter_batch(candidates, &rows.filter, cx).await?;
                        *wanted -= found.len();
                        if !found.is_empty() {
                            let output: Vec<usize> = (0..self.scan.output.len()).collect();
                            return Ok(Some(found.pick(&output)));
                        }
                        cx.yield_point().await?;
                    }
                    Ok(None)
                }
            }
        })
    }
}

async fn open<'p>(plan: &Plan, scan: &'p plan::Scan, cx: &mut Cx<'_>) -> Result<Source<'p>> {
    let mut history = cx.state.subqueries.scans.get(&node_id(plan)).filter(|_| is_usable(cx)).cloned();
    let one_pass = scan.early_end.map_or(plan.cost, |end| end.all);
    if matches!(history, Some(ScanHistory::Read(rows)) if rows as f64 > one_pass * f64::from(PASSES.get()))
        && cx.state.dry_run.is_none()
    {
        let loaded = Box::pin(HashedRows::load(scan, cx)).await?;
        let loaded = loaded.map_or(ScanHistory::Unhashable, |rows| ScanHistory::Hashed(Arc::new(rows)));
        cx.state.subqueries.scans.insert(node_id(plan), loaded.clone());
        history = Some(loaded);
    }
    if let Some(ScanHistory::Hashed(rows)) = history
        && let Some(key) = try_key(&rows.outer_keys, &[], cx)
    {
        let limit = match &scan.limit {
            Some(limit) => eval_count(limit, cx, sqlstate::INVALID_ROW_COUNT_IN_LIMIT, "LIMIT").await?,
            None => None,
        };
        let wanted = limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);
        return Ok(Source::Lookup { next: rows.table.first(&key), rows, wanted });
    }
    Ok(Source::Table(Box::new(Scan::new(scan))))
}

impl HashedRows {
    /// Reads the rows that any run of the scan can return.
    async fn load(scan: &plan::Scan, cx: &mut Cx<'_>) -> Result<Option<HashedRows>> {
        let Some(condition) = &scan.filter else { return Ok(None) };
        let whole = for_all_runs(scan, condition);
        let filter = condition.remap_columns(&|column| {
            whole.output.iter().position(|own| *own == column as usize).unwrap_or_default() as u32
        });
        let (own_keys, outer_keys): (Vec<Expr>, Vec<Expr>) =
            conjuncts(&filter).iter().filter_map(keys).unzip();
        let mut table = JoinTable::new(own_keys.len(), whole.output.len());
        let mut memory = cx.state.memory.reservation();
        let bytes_max = table_bytes_max(cx);
        let mut source = Scan::new(&whole);
        while let Some(batch) = source.next(cx).await? {
            for row in batch.rows() {
                let Some(key) = try_key(&own_keys, row, cx) else { return Ok(None) };
                table.insert(&key, row);
            }
            let bytes = table.bytes() as u64;
            if bytes > bytes_max || memory.grow(bytes - memory.bytes()).is_err() {
                return Ok(None);
            }
            cx.yield_point().await?;
        }
        Ok(Some(HashedRows { table, outer_keys, filter, _memory: memory }))
    }

    /// At most so many rows of one key, from `next` on.
    fn take(&self, next: &mut Option<u32>, count: usize) -> Batch {
        let mut rows = Batch::new(self.table.rows().width());
        while let Some(at) = next.filter(|_| rows.len() < count) {
            rows.push_row(self.table.rows().row(at as usize));
            *next = self.table.following(at);
        }
        rows
    }
}

/// The scan without its limit and the conditions that differ between runs or can fail. It also returns their columns.
fn for_all_runs(scan: &plan::Scan, filter: &Expr) -> plan::Scan {
    let mut output = scan.output.clone();
    let tested = filter.columns().into_iter().map(|column| column as usize);
    output.extend(tested.filter(|column| !scan.output.contains(column)));
    let is_common = |part: &&Expr| !is_correlated(part) && sql::is_leakproof(part);
    let common: Vec<Expr> = conjuncts(filter).iter().filter(is_common).cloned().collect();
    let filter = (!common.is_empty()).then_some(Expr::And(common));
    plan::Scan { filter, output, limit: None, first_rows: None, early_end: None, ..scan.clone() }
}
