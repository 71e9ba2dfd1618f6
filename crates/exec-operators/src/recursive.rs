//! WITH RECURSIVE: runs the recursive term over the rows of the previous round, until a round returns no new rows.

use std::sync::Arc;

use base::map::HashSet;
use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use exec_state::basics::error::out_of_memory;
use sql::plan::Plan;

use super::past_scan::PastScan;
use super::row_keys::RowKeys;
use super::{BoxOperator, Cx, Next, Operator, build, cte::piece, row_bytes};

pub(super) struct Recursive<'p> {
    id: u32,
    step: &'p Plan,
    union_all: bool,
    current: Option<BoxOperator<'p>>,
    /// The rows of the previous round.
    work: Option<Arc<Batch>>,
    /// The rows of this round so far: the input of the next one.
    round: Batch,
    round_memory: Option<Reservation>,
    /// UNION: all rows so far.
    seen: HashSet<Vec<Datum>>,
    keys: RowKeys,
    seen_memory: Option<Reservation>,
}

impl<'p> Recursive<'p> {
    pub fn new(plan: &Plan, id: u32, start: &'p Plan, step: &'p Plan, union_all: bool) -> Recursive<'p> {
        Recursive {
            id,
            step,
            union_all,
            current: Some(build(start)),
            work: None,
            round: Batch::new(start.columns.len()),
            round_memory: None,
            seen: HashSet::default(),
            keys: RowKeys::new(plan),
            seen_memory: None,
        }
    }

    fn take(&mut self, batch: Batch, cx: &Cx<'_>) -> Result<Batch> {
        let fresh = if self.union_all {
            batch
        } else {
            let memory = self.seen_memory.get_or_insert_with(|| cx.state.memory.reservation());
            let mut fresh = Batch::new(batch.width());
            for row in batch.rows() {
                let key = self.keys.of(row);
                if !self.seen.contains(&*key) {
                    memory.grow(row_bytes(row) + 32).map_err(out_of_memory)?;
                    self.seen.insert(key.into_owned());
                    fresh.push_row(row);
                }
            }
            fresh
        };
        let memory = self.round_memory.get_or_insert_with(|| cx.state.memory.reservation());
        memory.grow(super::batch_bytes(&fresh)).map_err(out_of_memory)?;
        self.round.append(fresh.clone());
        Ok(fresh)
    }
}

impl Operator for Recursive<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            loop {
                let Some(current) = &mut self.current else { return Ok(None) };
                // Two copies of an inlined query have one id, and may run in turns.
                cx.state.work.extend(self.work.clone().map(|rows| (self.id, rows)));
                if let Some(batch) = current.next(cx).await? {
                    let fresh = self.take(batch, cx)?;
                    if !fresh.is_empty() {
                        return Ok(Some(fresh));
                    }
                    continue;
                }
                cx.yield_point().await?;
                if self.round.is_empty() {
                    (self.current, self.work) = (None, None);
                    cx.state.work.remove(&self.id);
                    return Ok(None);
                }
                let width = self.round.width();
                let round = std::mem::replace(&mut self.round, Batch::new(width));
                self.round_memory = None;
                self.work = Some(Arc::new(round));
                self.current = Some(build(self.step));
            }
        })
    }
}

/// Returns the rows of the previous round.
pub(super) struct WorkScan {
    id: u32,
    rows: Option<Arc<Batch>>,
    at: usize,
    past: Option<Box<PastScan>>,
}

impl WorkScan {
    pub fn new(id: u32) -> WorkScan {
        WorkScan { id, rows: None, at: 0, past: None }
    }
}

impl Operator for WorkScan {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if let Some(source) =
                cx.state.past_source.clone().filter(|_| self.id == sql::transition_table_id(0))
            {
                let scan = self.past.get_or_insert_with(|| Box::new(PastScan::new(&source, cx.state)));
                return scan.next(cx).await;
            }
            if self.rows.is_none() {
                self.rows = cx.state.work.get(&self.id).cloned();
            }
            Ok(self.rows.as_ref().and_then(|rows| piece(rows, &mut self.at)))
        })
    }
}
