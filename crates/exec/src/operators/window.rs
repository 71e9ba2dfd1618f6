//! Window functions: the input is sorted into partitions, and each call returns one value per row.
//!
//! The sort spills, and so does the current partition. None is kept if all calls only count rows ([`Ranks`]).

mod partition;
mod values;

use datum::window::WindowKind;
use datum::{Batch, Datum, Expr, Result};
use partition::{ADDED_COLUMNS, Partition};
use sql::plan::{FrameBound, Plan, SortKey, WindowCall, WindowFunctionKind};
use values::Values;

use super::arguments::Arguments;
use super::kept_rows::KeptRows;
use super::sort::Sort;
use super::{BATCH_BYTES, BATCH_ROWS, BoxOperator, Cx, Next, Operator, row_bytes};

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
    rows: Partition,
    /// One for each call.
    values: Vec<Values>,
    /// The next row.
    at: usize,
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
            } else {
                call.args.iter_mut().for_each(|arg| arguments.replace(arg, None));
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

    /// The rows of the next partition, as [`Partition`] needs them.
    async fn read_partition(&mut self, cx: &mut Cx<'_>) -> Result<KeptRows> {
        let width = self.width + self.arguments.len() + ADDED_COLUMNS;
        let mut rows = KeptRows::new(width, cx.state);
        // The values of PARTITION BY and ORDER BY in the last row, and the number of its group of peers.
        let (mut last, mut group) = (Vec::new(), -1);
        loop {
            if self.rest.1 >= self.rest.0.len() {
                let Some(batch) = self.sorted.next(cx).await? else { return Ok(rows) };
                self.rest = (batch, 0);
                cx.yield_point().await?;
            }
            let (keys, mut row) =
                self.rest.0.row(self.rest.1).split_at(self.partition_width + self.order_by.len());
            if group >= 0 && last.get(..self.partition_width) != keys.get(..self.partition_width) {
                return Ok(rows);
            }
            if group < 0 || last != keys {
                keys.clone_into(&mut last);
                group += 1;
            }
            let extended;
            if self.arguments.len() > 0 {
                extended = self.arguments.extend(row, cx).await?;
                row = &extended;
            }
            let added = [keys.get(self.partition_width).cloned().unwrap_or_default(), Datum::Int8(group)];
            rows.push(row.iter().cloned().chain(added), cx.state.work_mem, cx.node).await?;
            self.rest.1 += 1;
        }
    }

    /// The next partition.
    async fn partition(&mut self, cx: &mut Cx<'_>) -> Result<Option<Open>> {
        let rows = self.read_partition(cx).await?;
        if rows.len() == 0 {
            return Ok(None);
        }
        let mut values = Vec::with_capacity(self.calls.len());
        for call in &self.calls {
            values.push(Values::new(call, cx).await?);
        }
        Ok(Some(Open { rows: Partition::new(rows, self.order_by.first()), values, at: 0 }))
    }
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
            let (mut row, mut bytes) = (Vec::new(), 0);
            while out.len() < BATCH_ROWS && bytes <= (cx.state.work_mem / 8).min(BATCH_BYTES as u64) {
                if self.open.as_ref().is_none_or(|open| open.at >= open.rows.len()) {
                    self.open = None;
                    self.open = self.partition(cx).await?;
                }
                let Some(open) = &mut self.open else { break };
                row.extend_from_slice(&open.rows.move_to(open.at, cx).await?[..self.width]);
                open.at += 1;
                for (values, call) in open.values.iter_mut().zip(&self.calls) {
                    row.push(values.next(call, &mut open.rows, cx).await?);
                }
                bytes += row_bytes(&row);
                out.push(row.drain(..));
                // A frame can be as long as the partition, so each row may take long.
                cx.yield_point().await?;
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
