//! Joins with system tables: one input is read first, and its values become keys of the scans in the other.
//!
//! So a join about one table looks up its rows, all of them in one scan. If the first input turns out to be large, the
//! join runs as it would without this. No estimate can make it quadratic.

use std::collections::VecDeque;
use std::sync::Arc;

use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use sql::plan::{Plan, PlanKind};
use system_views::KeyValues;

use super::catalog_keys::{JoinKey, add_values};
use super::catalog_links::{JoinSide, Link, choose, inputs};
use super::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, batch_bytes};

base::threshold! {
    /// In a join of system tables, a first input with at most this many rows gives keys to the second. If it reads a
    /// stored table, the limit is one batch.
    FIRST_ROWS_MAX: usize = 8192, Count "sql.catalog_join_rows", drawn 16..=256;
}

/// A join that reads two operators.
pub(super) trait Join<'p>: Operator {
    /// An input, before the join has started.
    fn input(&mut self, side: JoinSide) -> &mut BoxOperator<'p>;
}

/// The operator for a join's plan. It is the join itself unless a system table is below it.
pub(super) fn with_catalog_keys<'p>(plan: &'p Plan, join: impl Join<'p> + 'p) -> BoxOperator<'p> {
    if reads(plan, |kind| matches!(kind, PlanKind::VirtualScan(..))) {
        Box::new(CatalogJoin { plan, join: Box::new(join), keys: None })
    } else {
        Box::new(join)
    }
}

fn reads(plan: &Plan, is_meant: fn(&PlanKind) -> bool) -> bool {
    is_meant(&plan.kind) || sql::with_stack(|| plan.inputs().into_iter().any(|input| reads(input, is_meant)))
}

struct CatalogJoin<'p> {
    plan: &'p Plan,
    join: Box<dyn Join<'p> + 'p>,
    /// `None` before the start.
    keys: Option<Vec<JoinKey>>,
}

impl CatalogJoin<'_> {
    /// Reads the first input, and gives its rows back to the join.
    async fn start(&mut self, cx: &mut Cx<'_>) -> Result<Vec<JoinKey>> {
        let (Some((left, right, _)), Some((side, links))) = (inputs(self.plan), choose(self.plan, cx)) else {
            return Ok(Vec::new());
        };
        let first = if side == JoinSide::Left { left } else { right };
        let rows_max = if reads(first, is_stored) { BATCH_ROWS.get() } else { FIRST_ROWS_MAX.get() };
        let input = self.join.input(side);
        let (mut batches, mut memory, mut rows) = (VecDeque::new(), cx.state.memory.reservation(), 0);
        let is_complete = loop {
            let Some(batch) = input.next(cx).await? else { break true };
            rows += batch.len();
            let fits = rows <= rows_max && memory.grow(batch_bytes(&batch)).is_ok();
            batches.push_back(batch);
            if !fits {
                break false;
            }
        };
        let keys = if is_complete { join_keys(&links, &batches, cx) } else { Vec::new() };
        let rest = std::mem::replace(input, Box::new(Ended));
        *input = Box::new(Replay { batches, memory, rest: if is_complete { Box::new(Ended) } else { rest } });
        Ok(keys)
    }
}

fn is_stored(kind: &PlanKind) -> bool {
    matches!(kind, PlanKind::Scan(_) | PlanKind::LookupJoin { .. } | PlanKind::VectorSearch(_))
}

/// The keys that all rows of the first input give. A link whose expression fails gives none: the join reports that.
fn join_keys(links: &[Link<'_>], batches: &VecDeque<Batch>, cx: &Cx<'_>) -> Vec<JoinKey> {
    let mut keys = Vec::new();
    for link in links {
        let (mut values, mut pair) = (KeyValues::default(), vec![Datum::Null; link.offset]);
        let is_limited = batches.iter().flat_map(|batch| batch.rows()).all(|row| {
            let row = if link.offset == 0 {
                row
            } else {
                pair.truncate(link.offset);
                pair.extend_from_slice(row);
                &pair[..]
            };
            matches!(add_values(&link.sources, row, cx, &mut values), Ok(true))
        });
        if is_limited {
            let values = Arc::new(values);
            keys.extend(link.targets.iter().map(|&(scan, column)| JoinKey {
                scan,
                column,
                values: values.clone(),
            }));
        }
    }
    keys
}

impl Operator for CatalogJoin<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.keys.is_none() {
                self.keys = Some(self.start(cx).await?);
            }
            let scope = KeyScope::new(cx, self.keys.as_deref().unwrap_or_default());
            self.join.next(&mut *scope.cx).await
        })
    }
}

/// The scans see the keys of a join only while it runs, because its plan may be running for another outer row too.
struct KeyScope<'a, 'e> {
    cx: &'a mut Cx<'e>,
    /// The number of keys of the joins above.
    above: usize,
}

impl<'a, 'e> KeyScope<'a, 'e> {
    fn new(cx: &'a mut Cx<'e>, keys: &[JoinKey]) -> KeyScope<'a, 'e> {
        let running = &mut cx.state.catalog_scans.get_or_insert_default().join_keys;
        let above = running.len();
        running.extend_from_slice(keys);
        KeyScope { cx, above }
    }
}

impl Drop for KeyScope<'_, '_> {
    fn drop(&mut self) {
        if let Some(scans) = &mut self.cx.state.catalog_scans {
            scans.join_keys.truncate(self.above);
        }
    }
}

/// The rows that were read ahead, then the rest of their input.
pub(super) struct Replay<'p> {
    pub batches: VecDeque<Batch>,
    pub memory: Reservation,
    pub rest: BoxOperator<'p>,
}

impl Operator for Replay<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        match self.batches.pop_front() {
            Some(batch) => Box::pin(std::future::ready(Ok(Some(batch)))),
            None => {
                self.memory.clear();
                self.rest.next(cx)
            }
        }
    }
}

/// What takes the place of an input that has been read.
pub(super) struct Ended;

impl Operator for Ended {
    fn next<'a>(&'a mut self, _: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(std::future::ready(Ok(None)))
    }
}
