//! Returns the rows for which a condition is true.

use datum::join::ColumnFilter;
use datum::{Batch, Expr};

use super::key_filters::have_no_effect;
use super::pipeline::{Offer, extend};
use super::{BoxOperator, Cx, Next, Operator, eval_row};

pub(super) struct Filter<'p> {
    input: BoxOperator<'p>,
    condition: &'p Expr,
}

impl<'p> Filter<'p> {
    pub fn new(input: BoxOperator<'p>, condition: &'p Expr) -> Filter<'p> {
        Filter { input, condition }
    }
}

impl Operator for Filter<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            while let Some(batch) = self.input.next(cx).await? {
                let kept = filter_batch(batch, self.condition, cx).await?;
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
    let mut keep = Vec::with_capacity(batch.len());
    for row in batch.rows() {
        keep.push(eval_row(cx, |eval| condition.eval_bool(row, eval)).await?);
    }
    batch.retain(|row| keep[row]);
    Ok(batch)
}
