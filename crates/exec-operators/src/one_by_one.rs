//! Rows one by one, for a statement that writes and calls a volatile routine.
//!
//! Such a routine sees the rows that the statement has written so far. So a row must be written before the routine is
//! called for the next one, and the operators that call or write handle one row at a time. Other statements, and the
//! other operators, keep their batches.

use catalog::Snapshot;
use datum::Batch;
use datum::volatility::Volatility;
use sql::plan::Query;

use super::{BoxOperator, Cx, Next, Operator};

/// Whether a query has to handle its rows one by one.
pub(super) fn is_needed(query: &Query, catalog: &Snapshot) -> bool {
    let mut routines = query.depends_on.iter().filter_map(|(id, _)| catalog.routine_by_id(*id));
    query.writes
        && routines.any(|routine| routine.volatility == Volatility::Volatile)
        && query.nodes().iter().any(|plan| plan.written_table().is_some())
}

/// The rows of a batch that have not been handed out.
#[derive(Default)]
pub(super) struct PendingRows(Option<(Batch, usize)>);

impl PendingRows {
    pub fn new(batch: Batch) -> PendingRows {
        PendingRows((!batch.is_empty()).then_some((batch, 0)))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// A batch with the next row.
    pub fn next_row(&mut self) -> Option<Batch> {
        let (batch, at) = self.0.take()?;
        let mut one = Batch::with_capacity(batch.width(), 1);
        one.push_row(batch.row(at));
        self.0 = (at + 1 < batch.len()).then_some((batch, at + 1));
        Some(one)
    }
}

/// The input of an operator. It gives one row at a time if the statement needs that.
pub(crate) struct OneByOne<'p> {
    input: BoxOperator<'p>,
    pending: PendingRows,
}

impl<'p> OneByOne<'p> {
    pub fn new(input: BoxOperator<'p>) -> OneByOne<'p> {
        OneByOne { input, pending: PendingRows::default() }
    }
}

impl Operator for OneByOne<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        if !cx.state.calls.is_one_by_one {
            return self.input.next(cx);
        }
        Box::pin(async move {
            while self.pending.is_empty() {
                let Some(batch) = self.input.next(cx).await? else { return Ok(None) };
                self.pending = PendingRows::new(batch);
            }
            Ok(self.pending.next_row())
        })
    }
}
