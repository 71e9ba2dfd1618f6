//! Evaluates expressions for each row.

use std::ops::Range;

use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use exec_state::basics::error::out_of_memory;
use sql::effects::volatile;
use sql::plan::Pace;
use sql_eval::join::ColumnFilter;
use sql_eval::{EvalContext, Expr};

use super::calls_ahead::{self, CallsAhead};
use super::held_error::HeldError;
use super::key_filters::key_column;
use super::pipeline::{Offer, extend};
use super::{BATCH_BYTES, BoxOperator, Cx, Next, Operator, eval_rows};

pub(crate) struct Project<'p> {
    input: BoxOperator<'p>,
    exprs: &'p [Expr],
    /// It contains volatile functions such as random, which run only for rows that are needed.
    volatile: bool,
    /// It calls a user's volatile function, which must see what the statement has done with the rows before.
    may_write: bool,
    pace: Pace,
    error: HeldError,
    /// The current input batch, and its next row.
    rest: Option<(Batch, usize)>,
    calls_ahead: CallsAhead,
}

impl<'p> Project<'p> {
    pub fn new(input: BoxOperator<'p>, exprs: &'p [Expr], pace: Pace) -> Project<'p> {
        let volatile = exprs.iter().any(volatile);
        let may_write = volatile && exprs.iter().any(Expr::may_write);
        let (error, calls_ahead) = Default::default();
        Project { input, exprs, volatile, may_write, pace, error, rest: None, calls_ahead }
    }

    /// [`project`], with reads ahead for the routines that it calls.
    async fn project_calls(
        &mut self,
        input: &Batch,
        rows: Range<usize>,
        out: &mut Batch,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let mut bytes = 0;
        for at in rows.clone() {
            self.calls_ahead.before_row(input.len() - at - 1, cx.tx.tx());
            project(input, rows.start..at + 1, self.exprs, out, cx).await?;
            if self.calls_ahead.is_watching() {
                let later: Vec<&[Datum]> = input.rows().skip(at + 1).collect();
                self.calls_ahead.read_ahead_of(self.exprs, input.row(at), &later, cx).await;
            }
            bytes += out.row(at - rows.start).iter().map(Datum::memory_size).sum::<usize>();
            if bytes >= BATCH_BYTES.get() {
                break;
            }
        }
        Ok(())
    }
}

impl Operator for Project<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            self.error.release()?;
            let wanted = if self.volatile { cx.state.rows_wanted.max(1) } else { u64::MAX };
            let wanted = if self.may_write || cx.is_stepwise(self.pace) { 1 } else { wanted };
            let (input, from) = match self.rest.take() {
                Some(rest) => rest,
                None => match self.input.next(cx).await? {
                    Some(batch) => (batch, 0),
                    None => return Ok(None),
                },
            };
            let upto = input.len().min(from.saturating_add(usize::try_from(wanted).unwrap_or(usize::MAX)));
            if self.volatile
                && upto - from > 1
                && let Some(taking) = cx.state.session.take_values_ahead(self.exprs.iter(), upto - from)
            {
                taking.await?;
            }
            let mut out = Batch::with_capacity(self.exprs.len(), upto - from);
            let projected = match calls_ahead::may_pay(self.exprs, cx) {
                true => Box::pin(self.project_calls(&input, from..upto, &mut out, cx)).await,
                false => project(&input, from..upto, self.exprs, &mut out, cx).await,
            };
            if let Err(error) = projected {
                self.error.hold(error, out.len(), cx)?;
            }
            let next = from + out.len();
            if next < input.len() {
                self.rest = Some((input, next));
            }
            Ok(Some(out))
        })
    }

    fn add_key_filter(&mut self, filter: ColumnFilter) {
        if let Some(column) = self.exprs.get(filter.column).and_then(key_column).filter(|_| !self.volatile) {
            self.input.add_key_filter(filter.at(column));
        }
    }

    fn pipeline<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Offer<'a> {
        let exprs = self.exprs;
        Box::pin(extend(&mut self.input, cx, move |pipeline, cx| pipeline.add_projection(exprs, cx)))
    }
}

/// Evaluates expressions over these rows of a batch. Stops early if the values become large.
async fn project(
    input: &Batch,
    rows: Range<usize>,
    exprs: &[Expr],
    out: &mut Batch,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let mut row = Vec::with_capacity(exprs.len());
    let session = cx.state.session.clone();
    let mut memory = cx.state.memory.reservation();
    let mut bytes = 0;
    eval_rows(cx, |eval| {
        while out.len() < rows.len() && bytes < BATCH_BYTES.get() {
            row.clear();
            bytes += project_row(exprs, input.row(rows.start + out.len()), eval, &mut memory, &mut row)?;
            out.push(row.drain(..));
            session.row_done();
        }
        Ok(())
    })
    .await
}

/// Evaluates expressions over one row. Returns the size of the values in bytes. A row cannot be returned in parts, so
/// its values so far are reserved before the next one is made.
pub(super) fn project_row(
    exprs: &[Expr],
    input: &[Datum],
    eval: &EvalContext<'_>,
    memory: &mut Reservation,
    out: &mut Vec<Datum>,
) -> Result<usize> {
    let mut bytes = 0;
    for expr in exprs {
        if bytes > BATCH_BYTES.get() {
            memory.clear();
            memory.grow(bytes as u64).map_err(out_of_memory)?;
        }
        let value = expr.eval(input, eval)?;
        bytes += value.memory_size();
        out.push(value);
    }
    Ok(bytes)
}
