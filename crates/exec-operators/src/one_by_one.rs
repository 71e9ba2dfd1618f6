//! Rows one by one, for a statement that writes and calls a volatile routine.
//!
//! Such a routine sees the rows that the statement has written so far. So a row must be written before the routine is
//! called for the next one, and the operators that call or write handle one row at a time. Other statements, and the
//! other operators, keep their batches.

use catalog::Snapshot;
use datum::volatility::Volatility;
use datum::{Batch, Datum};
use sql::plan::Query;

use super::calls_ahead::{self, CallsAhead};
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

    pub fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |(batch, at)| batch.len() - at)
    }

    pub fn rows(&self) -> impl Iterator<Item = &[Datum]> {
        self.0.iter().flat_map(|(batch, at)| batch.rows().skip(*at))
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
    calls_ahead: CallsAhead,
}

impl<'p> OneByOne<'p> {
    pub fn new(input: BoxOperator<'p>) -> OneByOne<'p> {
        OneByOne { input, pending: PendingRows::default(), calls_ahead: CallsAhead::default() }
    }
}

impl Operator for OneByOne<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        if !cx.state.calls.is_one_by_one {
            return self.input.next(cx);
        }
        Box::pin(async move {
            if self.calls_ahead.is_watching()
                && let Some((batch, at)) = &self.pending.0
            {
                let later: Vec<&[Datum]> = self.pending.rows().collect();
                Box::pin(self.calls_ahead.read_ahead(batch.row(at - 1), &later, cx)).await;
            }
            calls_ahead::end_row(cx);
            while self.pending.is_empty() {
                let Some(batch) = self.input.next(cx).await? else { return Ok(None) };
                self.pending = PendingRows::new(batch);
            }
            if cx.tx.may_batch_far_reads() {
                self.calls_ahead.before_row(self.pending.len() - 1, cx.tx.tx());
            }
            Ok(self.pending.next_row())
        })
    }
}
