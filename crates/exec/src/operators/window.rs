//! Window functions: the input is sorted into partitions, and each call returns one value per row.
//!
//! The sort spills. One partition at a time is in memory, unless all calls only count rows ([`Ranks`]).

use base::memory::Reservation;
use datum::window::{self, OrderKey, Partition, Sliding, WindowKind};
use datum::{Batch, Datum, Error, EvalContext, Expr, Result, Type};
use sql::plan::{Frame, FrameBound, FrameExclude, FrameUnit, Plan, SortKey, WindowCall, WindowFunctionKind};

use super::arguments::Arguments;
use super::sort::Sort;
use super::{BATCH_BYTES, BATCH_ROWS, BoxOperator, Cx, Next, Operator, eval_row, row_bytes};
use crate::error::out_of_memory;

pub(super) struct Window<'p> {
    /// Returns the values of PARTITION BY, the values of ORDER BY, and the row.
    sorted: Sort<'p>,
    /// Its current batch, and the next row in it.
    rest: (Batch, usize),
    width: usize,
    partition_width: usize,
    order_by: &'p [SortKey],
    /// Over rows with the further columns of `arguments`.
    calls: Vec<WindowCall>,
    arguments: Arguments,
    ranks: Option<Ranks>,
    open: Option<Open>,
}

/// Computes row_number, rank and dense_rank, which need only the previous row.
struct Ranks {
    kinds: Vec<WindowKind>,
    /// The values of PARTITION BY and ORDER BY in the previous row.
    last: Vec<Datum>,
    row_number: i64,
    rank: i64,
    dense_rank: i64,
}

impl Ranks {
    /// `None` if there are other calls.
    fn new(calls: &[WindowCall]) -> Option<Ranks> {
        let kind = |call: &WindowCall| {
            let WindowFunctionKind::Window(name) = &call.function else { return None };
            let kind = datum::function::window_function(name, &[])?.kind;
            // An offset of the frame must be evaluated, because it may be invalid.
            let has_offset = |bound: &FrameBound| bound.offset().is_some();
            let counts = matches!(kind, WindowKind::RowNumber | WindowKind::Rank | WindowKind::DenseRank);
            (counts && !has_offset(&call.frame.start) && !has_offset(&call.frame.end)).then_some(kind)
        };
        let kinds = calls.iter().map(kind).collect::<Option<_>>()?;
        Some(Ranks { kinds, last: Vec::new(), row_number: 0, rank: 0, dense_rank: 0 })
    }

    /// The values for the next row, which has these keys.
    fn next(&mut self, keys: &[Datum], partition_width: usize) -> impl Iterator<Item = Datum> {
        if self.last.get(..partition_width) != keys.get(..partition_width) {
            (self.row_number, self.dense_rank) = (0, 0);
        }
        self.row_number += 1;
        if self.row_number == 1 || self.last != keys {
            (self.rank, self.dense_rank) = (self.row_number, self.dense_rank + 1);
            keys.clone_into(&mut self.last);
        }
        self.kinds.iter().map(|kind| match kind {
            WindowKind::Rank => Datum::Int8(self.rank),
            WindowKind::DenseRank => Datum::Int8(self.dense_rank),
            _ => Datum::Int8(self.row_number),
        })
    }
}

/// The current partition. Values are computed when their rows are returned, because all of them together can have a
/// size quadratic in that of the partition.
struct Open {
    rows: Batch,
    partition: Partition,
    columns: Vec<Column>,
    at: usize,
    _memory: Reservation,
}

enum Column {
    Aggregate(Sliding, window::Frame),
    Values(std::vec::IntoIter<Datum>),
}

impl<'p> Window<'p> {
    pub fn new(
        input: BoxOperator<'p>,
        plan: &'p Plan,
        partition_by: &'p [Expr],
        order_by: &'p [SortKey],
        calls: &'p [WindowCall],
    ) -> Window<'p> {
        let width = plan.columns.len();
        let ascending = |expr: &Expr| SortKey { expr: expr.clone(), desc: false, nulls_first: false };
        let keys = partition_by.iter().map(ascending).chain(order_by.iter().cloned()).collect();
        let (mut calls, mut arguments) = (calls.to_vec(), Arguments::new(width));
        for call in &mut calls {
            if let WindowFunctionKind::Aggregate(aggregate) = &mut call.function {
                *aggregate = arguments.take_from(aggregate);
            }
        }
        Window {
            sorted: Sort::with_keys(input, width, keys),
            rest: (Batch::default(), 0),
            width,
            partition_width: partition_by.len(),
            order_by,
            ranks: Ranks::new(&calls),
            calls,
            arguments,
            open: None,
        }
    }

    /// The rows of the next partition, and their values of ORDER BY.
    async fn read_partition(&mut self, memory: &mut Reservation, cx: &mut Cx<'_>) -> Result<(Batch, Batch)> {
        let (mut rows, mut orders) =
            (Batch::new(self.width + self.arguments.len()), Batch::new(self.order_by.len()));
        let mut first: Option<Vec<Datum>> = None;
        loop {
            if self.rest.1 >= self.rest.0.len() {
                let Some(batch) = self.sorted.next(cx).await? else { return Ok((rows, orders)) };
                self.rest = (batch, 0);
                cx.yield_point().await?;
            }
            let (batch, at) = &mut self.rest;
            let mut bytes = 0;
            while *at < batch.len() {
                let (partition, rest) = batch.row(*at).split_at(self.partition_width);
                if first.get_or_insert_with(|| partition.to_vec()) != partition {
                    break;
                }
                let (order, row) = rest.split_at(self.order_by.len());
                match self.arguments.len() {
                    0 => rows.push_row(row),
                    _ => rows.push(self.arguments.extend(row, cx).await?),
                }
                orders.push_row(order);
                bytes += row_bytes(rows.row(rows.len() - 1)) + row_bytes(order);
                *at += 1;
            }
            memory.grow(bytes).map_err(out_of_memory)?;
            if *at < batch.len() {
                return Ok((rows, orders));
            }
        }
    }

    /// The next partition.
    async fn partition(&mut self, cx: &mut Cx<'_>) -> Result<Option<Open>> {
        let mut memory = cx.state.memory.reservation();
        let (rows, orders) = self.read_partition(&mut memory, cx).await?;
        if rows.is_empty() {
            return Ok(None);
        }
        let order = match self.order_by {
            [key] => Some(OrderKey {
                values: orders.rows().flatten().cloned().collect(),
                desc: key.desc,
                nulls_first: key.nulls_first,
            }),
            _ => None,
        };
        let partition = Partition::new(rows.len(), |i| orders.row(i) == orders.row(i - 1), order);
        let mut columns = Vec::with_capacity(self.calls.len());
        for call in &self.calls {
            let frame = eval_row(cx, |eval| frame(&call.frame, eval)).await?;
            columns.push(match &call.function {
                WindowFunctionKind::Aggregate(aggregate) => Column::Aggregate(Sliding::new(aggregate), frame),
                WindowFunctionKind::Window(name) => {
                    let types: Vec<Type> = call.args.iter().map(Expr::ty).collect();
                    let function = datum::function::window_function(name, &types)
                        .ok_or_else(|| Error::internal(format!("window function {name} does not exist")))?;
                    let mut args = Vec::with_capacity(call.args.len());
                    for arg in &call.args {
                        args.push(values(arg, &rows, &mut memory, cx).await?);
                    }
                    let computed = window::compute(function.kind, &args, &frame, &partition, &cx.eval())?;
                    Column::Values(computed.into_iter())
                }
            });
        }
        Ok(Some(Open { rows, partition, columns, at: 0, _memory: memory }))
    }
}

/// The values of an expression for each row, with their memory reserved.
async fn values(expr: &Expr, rows: &Batch, memory: &mut Reservation, cx: &mut Cx<'_>) -> Result<Vec<Datum>> {
    let mut out = Vec::with_capacity(rows.len());
    let mut bytes = 0;
    for row in rows.rows() {
        let value = eval_row(cx, |eval| expr.eval(row, eval)).await?;
        bytes += value.memory_size();
        out.push(value);
        if bytes > BATCH_BYTES {
            memory.grow(std::mem::take(&mut bytes) as u64).map_err(out_of_memory)?;
        }
    }
    Ok(out)
}

impl Open {
    /// The next row's values.
    fn next(&mut self, calls: &[WindowCall], eval: &EvalContext<'_>) -> Result<Vec<Datum>> {
        let at = self.at;
        self.at += 1;
        let mut out = Vec::with_capacity(calls.len());
        for (column, call) in self.columns.iter_mut().zip(calls) {
            out.push(match (column, &call.function) {
                (Column::Aggregate(sliding, frame), WindowFunctionKind::Aggregate(call)) => {
                    sliding.next(at, call, &self.rows, frame, &self.partition, eval)?
                }
                (Column::Values(values), _) => values.next().unwrap_or_default(),
                (Column::Aggregate(..), _) => {
                    return Err(Error::internal("a window function call has changed its kind"));
                }
            });
        }
        Ok(out)
    }
}

fn frame(frame: &Frame, eval: &datum::EvalContext<'_>) -> Result<window::Frame> {
    let bound = |bound: &FrameBound| -> Result<window::FrameBound> {
        Ok(match bound {
            FrameBound::UnboundedPreceding => window::FrameBound::UnboundedPreceding,
            FrameBound::Preceding(offset) => window::FrameBound::Preceding(offset.eval(&[], eval)?),
            FrameBound::CurrentRow => window::FrameBound::CurrentRow,
            FrameBound::Following(offset) => window::FrameBound::Following(offset.eval(&[], eval)?),
            FrameBound::UnboundedFollowing => window::FrameBound::UnboundedFollowing,
        })
    };
    Ok(window::Frame {
        unit: match frame.unit {
            FrameUnit::Rows => window::FrameUnit::Rows,
            FrameUnit::Range => window::FrameUnit::Range,
            FrameUnit::Groups => window::FrameUnit::Groups,
        },
        start: bound(&frame.start)?,
        end: bound(&frame.end)?,
        exclude: match frame.exclude {
            FrameExclude::NoOthers => window::FrameExclude::NoOthers,
            FrameExclude::CurrentRow => window::FrameExclude::CurrentRow,
            FrameExclude::Group => window::FrameExclude::Group,
            FrameExclude::Ties => window::FrameExclude::Ties,
        },
    })
}

impl Operator for Window<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let mut out = Batch::new(self.width + self.calls.len());
            if let Some(ranks) = &mut self.ranks {
                let Some(batch) = self.sorted.next(cx).await? else { return Ok(None) };
                for keyed in batch.rows() {
                    let (keys, row) = keyed.split_at(keyed.len() - self.width);
                    out.push(row.iter().cloned().chain(ranks.next(keys, self.partition_width)));
                }
                return Ok(Some(out));
            }
            let mut bytes = 0;
            while out.len() < BATCH_ROWS && bytes < BATCH_BYTES {
                if self.open.as_ref().is_none_or(|open| open.at >= open.rows.len()) {
                    self.open = None;
                    self.open = self.partition(cx).await?;
                }
                let Some(open) = &mut self.open else { break };
                let values = open.next(&self.calls, &cx.eval())?;
                bytes += values.iter().map(Datum::memory_size).sum::<usize>();
                out.push(open.rows.row(open.at - 1)[..self.width].iter().cloned().chain(values));
                // A frame can be as long as the partition, so each row may take long.
                cx.yield_point().await?;
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
