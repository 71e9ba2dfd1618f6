//! [`Values`]: computes one call for the rows of a partition, one row at a time.

use std::ops::Range;

use datum::{Datum, Error, Result, Type};
use sql::plan::{WindowCall, WindowFunctionKind};
use sql_eval::Expr;
use sql_eval::aggregate::{Accumulator, AggregateCall};
use sql_eval::window::{WindowKind, ntile};

use super::partition::{MovingFrame, Partition};
use crate::{Cx, eval_row};

pub(super) struct Values {
    frame: MovingFrame,
    state: State,
}

enum State {
    Aggregate(Sliding),
    /// With the argument in the first row, which is the only one that ntile uses.
    Function(WindowKind, Datum),
}

impl Values {
    /// Before the first row.
    pub async fn new(call: &WindowCall, cx: &mut Cx<'_>) -> Result<Values> {
        let frame = eval_row(cx, |eval| call.frame.try_map(|offset| offset.eval(&[], eval))).await?;
        let state = match &call.function {
            WindowFunctionKind::Aggregate(call) => {
                State::Aggregate(Sliding { state: Accumulator::new(call), covered: 0..0, last: None })
            }
            WindowFunctionKind::Window(name) => {
                let types: Vec<Type> = call.args.iter().map(Expr::ty).collect();
                let function = sql_eval::function::window_function(name, &types)
                    .ok_or_else(|| Error::internal(format!("window function {name} does not exist")))?;
                State::Function(function.kind, Datum::Null)
            }
        };
        Ok(Values { frame: MovingFrame::new(frame), state })
    }

    /// The value for the current row.
    pub async fn next(&mut self, call: &WindowCall, rows: &mut Partition, cx: &mut Cx<'_>) -> Result<Datum> {
        let (kind, first) = match (&mut self.state, &call.function) {
            (State::Aggregate(sliding), WindowFunctionKind::Aggregate(call)) => {
                return sliding.next(call, &mut self.frame, rows, cx).await;
            }
            (State::Function(kind, first), _) => (*kind, first),
            _ => return Err(Error::internal("a window function call has changed its kind")),
        };
        let (at, len) = (rows.at, rows.len());
        Ok(match kind {
            WindowKind::RowNumber => Datum::Int8(at as i64 + 1),
            WindowKind::Rank => Datum::Int8(rows.first_peer as i64 + 1),
            WindowKind::DenseRank => Datum::Int8(rows.group + 1),
            WindowKind::PercentRank => Datum::Float8(rows.first_peer as f64 / (len - 1).max(1) as f64),
            WindowKind::CumeDist => Datum::Float8(rows.peers_end(cx).await? as f64 / len as f64),
            WindowKind::Ntile => {
                if at == 0 {
                    *first = argument(call, 0, at, rows, cx).await?;
                }
                ntile(first, at, len)?
            }
            WindowKind::Lag | WindowKind::Lead => {
                let offset = match call.args.len() {
                    1 => Some(1),
                    _ => argument(call, 1, at, rows, cx).await?.as_i64(),
                };
                let Some(offset) = offset else { return Ok(Datum::Null) };
                let other = at as i64 + if kind == WindowKind::Lead { offset } else { -offset };
                match usize::try_from(other) {
                    Ok(other) if other < len => argument(call, 0, other, rows, cx).await?,
                    _ => argument(call, 2, at, rows, cx).await?,
                }
            }
            WindowKind::FirstValue | WindowKind::LastValue | WindowKind::NthValue => {
                let mut positions = rows.frame(&mut self.frame, cx).await?.into_iter().flatten();
                let wanted = match kind {
                    WindowKind::FirstValue => positions.next(),
                    WindowKind::LastValue => positions.next_back(),
                    _ => match argument(call, 1, at, rows, cx).await?.as_i64() {
                        None => None,
                        Some(n @ 1..) => positions.nth(n as usize - 1),
                        Some(_) => {
                            return Err(Error::new(
                                "22016",
                                "argument of nth_value must be greater than zero",
                            ));
                        }
                    },
                };
                match wanted {
                    Some(wanted) => argument(call, 0, wanted, rows, cx).await?,
                    None => Datum::Null,
                }
            }
        })
    }
}

/// The value of an argument in a row. NULL if the call has fewer arguments.
async fn argument(
    call: &WindowCall,
    which: usize,
    at: usize,
    rows: &mut Partition,
    cx: &mut Cx<'_>,
) -> Result<Datum> {
    let Some(expr) = call.args.get(which) else { return Ok(Datum::Null) };
    let row = rows.row(at, cx).await?;
    eval_row(cx, |eval| expr.eval(row, eval)).await
}

/// An aggregate over the frames of a partition's rows.
///
/// If frames only grow, rows are added to the state. For sliding frames of counts and integer sums, rows are removed
/// too. In all other cases the aggregate is computed again whenever the frame changes.
struct Sliding {
    state: Accumulator,
    /// The rows in `state`.
    covered: Range<usize>,
    last: Option<Datum>,
}

impl Sliding {
    async fn next(
        &mut self,
        call: &AggregateCall,
        frame: &mut MovingFrame,
        rows: &mut Partition,
        cx: &Cx<'_>,
    ) -> Result<Datum> {
        let mut added = rows.frame(frame, cx).await?;
        let (wanted, is_whole) = (added[0].clone(), !frame.excludes_rows());
        if let Some(last) = self.last.as_ref().filter(|_| is_whole && wanted == self.covered) {
            return Ok(last.clone());
        }
        let covered = std::mem::replace(&mut self.covered, wanted.clone());
        let overlaps = is_whole && covered.contains(&wanted.start) && wanted.end >= covered.end;
        if overlaps && (wanted.start == covered.start || self.state.is_invertible()) {
            for at in covered.start..wanted.start {
                self.state.take_out(call, rows.row(at, cx).await?, &cx.eval())?;
            }
            added[0].start = covered.end;
        } else {
            self.state = Accumulator::new(call);
        }
        for at in added.into_iter().flatten() {
            self.state.update(call, rows.row(at, cx).await?, &cx.eval())?;
            if at.is_multiple_of(crate::BATCH_ROWS.get()) {
                cx.yield_point().await?;
            }
        }
        Ok(self.last.insert(self.state.finish(call, &cx.eval())?).clone())
    }
}
