//! [`Values`]: computes one call for the rows of a partition, one row at a time.

use std::ops::Range;

use datum::{Datum, Error, Result, Type};

use super::partition::{MovingFrame, Partition, PartitionRows, fetch};
use super::{Frame, WindowCall, WindowFunctionKind, WindowKind, ntile};
use crate::aggregate::{Accumulator, AggregateCall};
use crate::expr::Expr;

/// The state of one call in one partition.
#[derive(Clone)]
pub struct Values {
    frame: MovingFrame,
    state: State,
}

#[derive(Clone)]
enum State {
    Aggregate(Sliding),
    /// With the argument in the first row, which is the only one that ntile uses.
    Function(WindowKind, Datum),
}

impl Values {
    /// Before the first row. `frame` is that of the call, with the values of its offsets.
    pub fn new(call: &WindowCall, frame: Frame) -> Result<Values> {
        let state = match &call.function {
            WindowFunctionKind::Aggregate(call) => {
                State::Aggregate(Sliding { state: Accumulator::new(call), covered: 0..0, last: None })
            }
            WindowFunctionKind::Window(name) => {
                let types: Vec<Type> = call.args.iter().map(Expr::ty).collect();
                let function = crate::function::window_function(name, &types)
                    .ok_or_else(|| Error::internal(format!("window function {name} does not exist")))?;
                State::Function(function.kind, Datum::Null)
            }
        };
        Ok(Values { frame: MovingFrame::new(frame), state })
    }

    /// The value for the current row.
    pub async fn next(
        &mut self,
        call: &WindowCall,
        partition: &mut Partition,
        rows: &mut dyn PartitionRows,
    ) -> Result<Datum> {
        let (kind, first) = match (&mut self.state, &call.function) {
            (State::Aggregate(sliding), WindowFunctionKind::Aggregate(call)) => {
                return sliding.next(call, &mut self.frame, partition, rows).await;
            }
            (State::Function(kind, first), _) => (*kind, first),
            _ => return Err(Error::internal("a window function call has changed its kind")),
        };
        let (at, len) = (partition.at, rows.count());
        Ok(match kind {
            WindowKind::RowNumber => Datum::Int8(at as i64 + 1),
            WindowKind::Rank => Datum::Int8(partition.first_peer as i64 + 1),
            WindowKind::DenseRank => Datum::Int8(partition.group + 1),
            WindowKind::PercentRank => Datum::Float8(partition.first_peer as f64 / (len - 1).max(1) as f64),
            WindowKind::CumeDist => Datum::Float8(partition.peers_end(rows).await? as f64 / len as f64),
            WindowKind::Ntile => {
                if at == 0 {
                    *first = argument(call, 0, at, rows).await?;
                }
                ntile(first, at, len)?
            }
            WindowKind::Lag | WindowKind::Lead => {
                let offset = match call.args.len() {
                    1 => Some(1),
                    _ => argument(call, 1, at, rows).await?.as_i64(),
                };
                let Some(offset) = offset else { return Ok(Datum::Null) };
                let step = if kind == WindowKind::Lead { offset } else { offset.saturating_neg() };
                let other = (at as i64).saturating_add(step);
                match usize::try_from(other) {
                    Ok(other) if other < len => argument(call, 0, other, rows).await?,
                    _ => argument(call, 2, at, rows).await?,
                }
            }
            WindowKind::FirstValue | WindowKind::LastValue | WindowKind::NthValue => {
                let mut positions = partition.frame(&mut self.frame, rows).await?.into_iter().flatten();
                let wanted = match kind {
                    WindowKind::FirstValue => positions.next(),
                    WindowKind::LastValue => positions.next_back(),
                    _ => match argument(call, 1, at, rows).await?.as_i64() {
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
                    Some(wanted) => argument(call, 0, wanted, rows).await?,
                    None => Datum::Null,
                }
            }
        })
    }
}

/// The value of an argument in a row. NULL if the call has fewer arguments.
async fn argument(call: &WindowCall, which: usize, at: usize, rows: &mut dyn PartitionRows) -> Result<Datum> {
    let Some(expr) = call.args.get(which) else { return Ok(Datum::Null) };
    fetch(rows, at).await?;
    let error = match expr.eval(rows.row(at)?, &rows.context()) {
        Ok(value) => return Ok(value),
        Err(error) => error,
    };
    rows.resume(error, expr, at).await
}

/// An aggregate over the frames of a partition's rows.
///
/// If frames only grow, rows are added to the state. For sliding frames of counts and integer sums, rows are removed
/// too. In all other cases the aggregate is computed again whenever the frame changes.
#[derive(Clone)]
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
        partition: &mut Partition,
        rows: &mut dyn PartitionRows,
    ) -> Result<Datum> {
        let mut added = partition.frame(frame, rows).await?;
        let (wanted, is_whole) = (added[0].clone(), !frame.excludes_rows());
        if let Some(last) = self.last.as_ref().filter(|_| is_whole && wanted == self.covered) {
            return Ok(last.clone());
        }
        let covered = std::mem::replace(&mut self.covered, wanted.clone());
        let overlaps = is_whole && covered.contains(&wanted.start) && wanted.end >= covered.end;
        if overlaps && (wanted.start == covered.start || self.state.is_invertible()) {
            for at in covered.start..wanted.start {
                fetch(rows, at).await?;
                self.state.take_out(call, rows.row(at)?, &rows.context())?;
            }
            added[0].start = covered.end;
        } else {
            self.state = Accumulator::new(call);
        }
        for at in added.into_iter().flatten() {
            fetch(rows, at).await?;
            self.state.update(call, rows.row(at)?, &rows.context())?;
        }
        Ok(self.last.insert(self.state.finish(call, &rows.context())?).clone())
    }
}
