//! DISTINCT ON: returns the first row of each group of sorted input.

use datum::{Batch, Datum};
use sql_eval::Expr;

use super::{BoxOperator, Cx, Next, Operator, eval_into, eval_row};

pub(super) struct DistinctOn<'p> {
    input: BoxOperator<'p>,
    on: &'p [Expr],
    last: Option<Vec<Datum>>,
}

impl<'p> DistinctOn<'p> {
    pub fn new(input: BoxOperator<'p>, on: &'p [Expr]) -> DistinctOn<'p> {
        DistinctOn { input, on, last: None }
    }
}

impl Operator for DistinctOn<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let mut keys = Vec::new();
            while let Some(batch) = self.input.next(cx).await? {
                let mut out = Batch::new(batch.width());
                for row in batch.rows() {
                    eval_row(cx, |eval| eval_into(self.on, row, eval, &mut keys)).await?;
                    if self.last.as_ref() != Some(&keys) {
                        out.push_row(row);
                        self.last = Some(std::mem::take(&mut keys));
                    }
                }
                if !out.is_empty() {
                    return Ok(Some(out));
                }
            }
            Ok(None)
        })
    }
}
