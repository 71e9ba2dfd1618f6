//! Rows of expressions: VALUES, or the single row of a SELECT without FROM.

use datum::Batch;
use sql::plan::Pace;
use sql_eval::Expr;

use super::project::project_row;
use super::{BATCH_BYTES, BATCH_ROWS, Cx, Next, Operator, eval_rows};

pub(super) struct Values<'p> {
    width: usize,
    rows: &'p [Vec<Expr>],
    at: usize,
    pace: Pace,
}

impl<'p> Values<'p> {
    pub fn new(width: usize, rows: &'p [Vec<Expr>], pace: Pace) -> Values<'p> {
        Values { width, rows, at: 0, pace }
    }
}

impl Operator for Values<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let mut out = Batch::with_capacity(self.width, (self.rows.len() - self.at).min(BATCH_ROWS.get()));
            let mut memory = cx.state.memory.reservation();
            let mut bytes = 0;
            if self.rows.len() - self.at > 1 {
                let rows_max = cx.state.calls.batch_rows().min(cx.batch_rows(self.pace));
                let exprs = self.rows[self.at..].iter().take(rows_max).flatten();
                let taking = cx.state.session.take_values_ahead(exprs, 1);
                if let Some(taking) = taking {
                    taking.await?;
                }
            }
            while let Some(row) = self.rows.get(self.at) {
                if out.len() >= cx.state.calls.batch_rows().min(cx.batch_rows(self.pace))
                    || bytes >= BATCH_BYTES.get()
                {
                    break;
                }
                let mut values = Vec::with_capacity(row.len());
                bytes += eval_rows(cx, |eval| {
                    values.clear();
                    project_row(row, &[], eval, &mut memory, &mut values)
                })
                .await?;
                out.push(values);
                self.at += 1;
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
