//! Window functions: the input is sorted into partitions, and each call returns one value per row.
//!
//! The sort spills, and so does the current partition. None is kept if all calls only count rows ([`Ranks`]). A row is
//! returned as soon as the rows that its calls need have been read, so a sorted input is read no further than that.

mod rows;
mod source;

use datum::{Batch, Datum, Result};
use rows::{ADDED_COLUMNS, Rows};
use source::Source;
use sql::plan::{FrameBound, Lookahead, Plan, SortKey, WindowCall, WindowFlow, WindowFunctionKind};
use sql_eval::Expr;
use sql_eval::program::Rank;
use sql_eval::window::{Partition, PartitionRows as _, Values};

use super::arguments::Arguments;
use super::kept_rows::{KeptRows, PageCache};
use super::{BATCH_BYTES, BATCH_ROWS, Cx, Next, Operator, eval_row, row_bytes};

pub(super) struct Window<'p> {
    source: Source<'p>,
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
    flow: &'p WindowFlow,
    /// A row has failed the run condition.
    is_stopped: bool,
}

/// Computes row_number, rank and dense_rank, which need only the previous row.
struct Ranks {
    kinds: Vec<Rank>,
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
            // An offset of the frame must be evaluated, because it may be invalid.
            let has_offset = |bound: &FrameBound| bound.offset().is_some();
            call.rank().filter(|_| !has_offset(&call.frame.start) && !has_offset(&call.frame.end))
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
            Rank::RowNumber => Datum::Int8(self.row_number),
            Rank::Sparse => Datum::Int8(self.rank),
            Rank::Dense => Datum::Int8(self.dense_rank),
        })
    }
}

/// The current partition. Values are computed when their rows are returned, because all of them together can have a
/// size quadratic in that of the partition.
struct Open {
    rows: KeptRows,
    cache: PageCache,
    partition: Partition,
    /// One for each call.
    values: Vec<Values>,
    /// The next row.
    at: usize,
    /// The values of PARTITION BY and ORDER BY in the last row that was read.
    last: Vec<Datum>,
    /// The number of its group of peers, and the position of the first of them.
    group: i64,
    first_peer: usize,
    /// All rows have been read.
    is_complete: bool,
}

impl Open {
    /// Whether the values of the next row can be computed.
    fn is_ready(&self, lookahead: Option<Lookahead>) -> bool {
        let has_read = |ahead: Lookahead| {
            self.rows.len() - self.at > ahead.rows && (!ahead.peers || self.first_peer > self.at)
        };
        self.at < self.rows.len() && (self.is_complete || lookahead.is_some_and(has_read))
    }
}

impl<'p> Window<'p> {
    pub fn new(
        input: &'p Plan,
        partition_by: &'p [Expr],
        order_by: &'p [SortKey],
        calls: &'p [WindowCall],
        flow: &'p WindowFlow,
    ) -> Window<'p> {
        let width = input.columns.len();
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
            source: Source::new(input, keys, flow),
            rest: (Batch::default(), 0),
            width,
            partition_width: partition_by.len(),
            order_by,
            ranks: Ranks::new(&calls),
            calls,
            arguments,
            open: None,
            flow,
            is_stopped: false,
        }
    }

    /// Reads until a row is ready. Returns false at the end, or if that needs another batch and `may_read` is false.
    async fn prepare_row(&mut self, may_read: bool, cx: &mut Cx<'_>) -> Result<bool> {
        loop {
            match &self.open {
                Some(open) if open.is_ready(self.flow.lookahead) => return Ok(true),
                Some(open) if open.is_complete => self.open = None,
                _ => {}
            }
            if self.rest.1 < self.rest.0.len() {
                self.take_row(cx).await?;
                continue;
            }
            if !may_read {
                return Ok(false);
            }
            match (self.source.next(cx).await?, &mut self.open) {
                (Some(batch), _) => self.rest = (batch, 0),
                (None, Some(open)) => open.is_complete = true,
                (None, None) => return Ok(false),
            }
            cx.yield_point().await?;
        }
    }

    /// Adds the next row to the current partition, as [`Rows`] needs it, unless it belongs to another one.
    async fn take_row(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        if self.open.is_none() {
            self.open = Some(self.new_partition(cx).await?);
        }
        let Some(open) = &mut self.open else { return Ok(()) };
        let (keys, mut row) =
            self.rest.0.row(self.rest.1).split_at(self.partition_width + self.order_by.len());
        if open.group >= 0 && open.last.get(..self.partition_width) != keys.get(..self.partition_width) {
            open.is_complete = true;
            return Ok(());
        }
        if open.group < 0 || open.last != keys {
            keys.clone_into(&mut open.last);
            (open.group, open.first_peer) = (open.group + 1, open.rows.len());
        }
        let extended;
        if self.arguments.len() > 0 {
            extended = self.arguments.extend(row, cx).await?;
            row = &extended;
        }
        let added = [keys.get(self.partition_width).cloned().unwrap_or_default(), Datum::Int8(open.group)];
        open.rows.push(row.iter().cloned().chain(added), cx.state.work_mem, cx.node).await?;
        self.rest.1 += 1;
        Ok(())
    }

    async fn new_partition(&mut self, cx: &mut Cx<'_>) -> Result<Open> {
        let mut values = Vec::with_capacity(self.calls.len());
        for call in &self.calls {
            let frame = eval_row(cx, |eval| call.frame.try_map(|offset| offset.eval(&[], eval))).await?;
            values.push(Values::new(call, frame)?);
        }
        let rows = KeptRows::new(self.width + self.arguments.len() + ADDED_COLUMNS, cx.state);
        let direction = self.order_by.first().map_or((false, false), |key| (key.desc, key.nulls_first));
        let (cache, partition) = (PageCache::default(), Partition::new(direction));
        Ok(Open {
            rows,
            cache,
            partition,
            values,
            at: 0,
            last: Vec::new(),
            group: -1,
            first_peer: 0,
            is_complete: false,
        })
    }

    /// The next rows with their values; none at the end.
    async fn next_rows(&mut self, cx: &mut Cx<'_>) -> Result<Batch> {
        let mut out = Batch::new(self.width + self.calls.len());
        if let Some(ranks) = &mut self.ranks {
            let Some(batch) = self.source.next(cx).await? else { return Ok(out) };
            for keyed in batch.rows() {
                let (keys, row) = keyed.split_at(keyed.len() - self.width);
                out.push(row.iter().cloned().chain(ranks.next(keys, self.partition_width)));
            }
            return Ok(out);
        }
        let (mut row, mut bytes) = (Vec::new(), 0);
        while out.len() < BATCH_ROWS.get() && bytes <= (cx.state.work_mem / 8).min(BATCH_BYTES.get() as u64) {
            // The reader may need no more than the rows so far.
            let may_read = out.is_empty() || !self.flow.is_presorted;
            if !self.prepare_row(may_read, cx).await? {
                break;
            }
            let Some(open) = &mut self.open else { break };
            let mut rows = Rows { kept: &open.rows, cache: &mut open.cache, cx: &mut *cx };
            open.partition.move_to(open.at, &mut rows).await?;
            row.extend_from_slice(&rows.row(open.at)?[..self.width]);
            open.at += 1;
            for (values, call) in open.values.iter_mut().zip(&self.calls) {
                row.push(values.next(call, &mut open.partition, &mut rows).await?);
            }
            bytes += row_bytes(&row);
            out.push(row.drain(..));
            // A frame can be as long as the partition, so each row may take long.
            cx.yield_point().await?;
        }
        Ok(out)
    }
}

impl Operator for Window<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.is_stopped {
                return Ok(None);
            }
            let mut out = self.next_rows(cx).await?;
            if let Some(condition) = &self.flow.run_condition {
                let mut kept = 0;
                while kept < out.len()
                    && eval_row(cx, |eval| condition.eval_bool(out.row(kept), eval)).await?
                {
                    kept += 1;
                }
                self.is_stopped = kept < out.len();
                out.truncate(kept);
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
