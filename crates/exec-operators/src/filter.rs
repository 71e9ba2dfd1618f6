//! Returns the rows for which a condition is true.

use datum::{Batch, Datum};
use sql::plan::Pace;
use sql_eval::Expr;
use sql_eval::join::ColumnFilter;

use super::calls_ahead::{self, CallsAhead};
use super::held_error::HeldError;
use super::key_filters::have_no_effect;
use super::one_by_one::PendingRows;
use super::pipeline::{Offer, extend};
use super::{BoxOperator, Cx, Next, Operator, eval_row};

pub(super) struct Filter<'p> {
    input: BoxOperator<'p>,
    condition: &'p Expr,
    pace: Pace,
    /// The input rows that a stepwise filter has not tested yet.
    pending: PendingRows,
    error: HeldError,
    calls_ahead: CallsAhead,
}

impl<'p> Filter<'p> {
    pub fn new(input: BoxOperator<'p>, condition: &'p Expr, pace: Pace) -> Filter<'p> {
        let (pending, error, calls_ahead) = Default::default();
        Filter { input, condition, pace, pending, error, calls_ahead }
    }

    /// The rows to test next.
    async fn candidates(&mut self, cx: &mut Cx<'_>) -> datum::Result<Option<Batch>> {
        if self.pending.is_empty() {
            match self.input.next(cx).await? {
                Some(batch) if batch.len() > 1 && cx.is_stepwise(self.pace) => {
                    self.pending = PendingRows::new(batch)
                }
                batch => return Ok(batch),
            }
        }
        Ok(self.pending.next_row())
    }
}

impl Operator for Filter<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            self.error.release()?;
            while let Some(mut kept) = self.candidates(cx).await? {
                if let Err(error) =
                    retain(&mut kept, self.condition, (&mut self.calls_ahead, &self.pending), cx).await
                {
                    self.error.hold(error, kept.len(), cx)?;
                }
                if !kept.is_empty() {
                    return Ok(Some(kept));
                }
                cx.yield_point().await?;
            }
            Ok(None)
        })
    }

    fn add_key_filter(&mut self, filter: ColumnFilter) {
        if have_no_effect([self.condition]) {
            self.input.add_key_filter(filter);
        }
    }

    fn pipeline<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Offer<'a> {
        let condition = self.condition;
        Box::pin(extend(&mut self.input, cx, move |pipeline, cx| pipeline.add_filter(condition, cx)))
    }
}

/// The rows of a batch for which a condition is true.
pub(crate) async fn filter_batch(
    mut batch: Batch,
    condition: &Expr,
    cx: &mut Cx<'_>,
) -> datum::Result<Batch> {
    retain(&mut batch, condition, (&mut CallsAhead::default(), &PendingRows::default()), cx).await?;
    Ok(batch)
}

/// Drops the rows for which a condition is not true. After an error, only those before the failed one are left.
async fn retain(
    batch: &mut Batch,
    condition: &Expr,
    (ahead, pending): (&mut CallsAhead, &PendingRows),
    cx: &mut Cx<'_>,
) -> datum::Result<()> {
    let mut keep = Vec::with_capacity(batch.len());
    let (mut result, has_calls) = (Ok(()), calls_ahead::may_pay(std::slice::from_ref(condition), cx));
    for (at, row) in batch.rows().enumerate() {
        if has_calls {
            ahead.before_row(batch.len() - at - 1 + pending.len(), cx.tx.tx());
        }
        match eval_row(cx, |eval| condition.eval_bool(row, eval)).await {
            Ok(holds) => keep.push(holds),
            Err(error) => {
                result = Err(error);
                break;
            }
        }
        if ahead.is_watching() {
            let later: Vec<&[Datum]> = batch.rows().skip(at + 1).chain(pending.rows()).collect();
            Box::pin(ahead.read_ahead_of(std::slice::from_ref(condition), row, &later, cx)).await;
        }
    }
    batch.retain(|row| keep.get(row) == Some(&true));
    result
}
