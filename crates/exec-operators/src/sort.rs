//! ORDER BY: sorts in memory up to work_mem, and beyond that merges sorted runs on disk. With a limit, keeps only the
//! first rows. An input that is sorted by the first keys is sorted chunk by chunk.

use std::borrow::Cow;
use std::cmp::Ordering;

use base::memory::Reservation;
use datum::error::sqlstate;
use datum::interrupt::{checkpoint, stoppable};
use datum::{Batch, Datum, Result};
use sql::plan::SortKey;
pub(crate) use sql_eval::program::sort_order as compare;
use sql_eval::{EvalContext, Expr};

use super::chunks::Chunks;
use super::runs::{Merge, Order, Run, Runs};
use super::{BATCH_ROWS, BoxOperator, Cx, Next, Operator, eval_count, eval_into, eval_row, row_bytes};

/// The fewest rows that are sorted at once, if the input is sorted by the first keys.
const CHUNK_ROWS: usize = 8;

/// The order of two rows' sort keys.
pub(crate) fn compare_keys(a: &[Datum], b: &[Datum], keys: &[SortKey]) -> Ordering {
    for ((a, b), key) in a.iter().zip(b).zip(keys) {
        match compare(a, b, key.desc, key.nulls_first) {
            Ordering::Equal => {}
            order => return order,
        }
    }
    Ordering::Equal
}

/// The values of sort keys over a row.
pub(crate) fn eval_keys(keys: &[SortKey], row: &[Datum], eval: &EvalContext<'_>) -> Result<Vec<Datum>> {
    keys.iter().map(|key| key.expr.eval(row, eval)).collect()
}

/// The values of a row's sort keys, followed by the row.
type KeyedRow = Vec<Datum>;

pub(super) struct Sort<'p> {
    input: Chunks<'p>,
    width: usize,
    keys: Cow<'p, [SortKey]>,
    /// The values of the keys are returned too, before each row.
    returns_keys: bool,
    limit: Option<&'p Expr>,
    output: Option<Output>,
}

enum Output {
    Memory { rows: std::vec::IntoIter<KeyedRow>, memory: Reservation },
    Merge(Merge),
}

impl<'p> Sort<'p> {
    pub fn new(
        input: BoxOperator<'p>,
        width: usize,
        keys: &'p [SortKey],
        presorted: usize,
        limit: Option<&'p Expr>,
    ) -> Sort<'p> {
        let input = Chunks::new(input, &keys[..presorted], CHUNK_ROWS);
        Sort { input, width, keys: Cow::Borrowed(keys), returns_keys: false, limit, output: None }
    }

    /// A sort that returns the values of the keys before each row.
    pub fn with_keys(input: BoxOperator<'p>, width: usize, keys: Vec<SortKey>) -> Sort<'p> {
        let (input, width) = (Chunks::new(input, &[], 0), keys.len() + width);
        Sort { input, width, keys: Cow::Owned(keys), returns_keys: true, limit: None, output: None }
    }

    /// Sorts the current chunk.
    async fn open(&mut self, cx: &mut Cx<'_>) -> Result<Output> {
        let limit = match self.limit {
            Some(limit) => eval_count(limit, cx, sqlstate::INVALID_ROW_COUNT_IN_LIMIT, "LIMIT")
                .await?
                .map(|n| usize::try_from(n).unwrap_or(usize::MAX)),
            None => None,
        };
        let keys = &*self.keys;
        let order = |a: &KeyedRow, b: &KeyedRow| {
            checkpoint();
            compare_keys(a, b, keys)
        };
        let mut memory = cx.state.memory.reservation();
        let mut rows: Vec<KeyedRow> = Vec::new();
        let mut runs = Runs::default();
        // The keys of the last row within the limit, once there are enough rows.
        let mut last: Option<KeyedRow> = None;
        let mut keyed = Vec::new();
        // A sort needs all rows of its input.
        cx.state.rows_wanted = u64::MAX;
        while let Some(batch) = self.input.next(cx).await? {
            let mut bytes = 0;
            for row in batch.rows() {
                eval_row(cx, |eval| eval_into(keys.iter().map(|key| &key.expr), row, eval, &mut keyed))
                    .await?;
                if last.as_ref().is_some_and(|last| order(&keyed, last).is_ge()) {
                    continue;
                }
                let mut whole = Vec::with_capacity(keyed.len() + row.len());
                whole.append(&mut keyed);
                whole.extend_from_slice(row);
                bytes += row_bytes(&whole) + 24;
                rows.push(whole);
            }
            let grown = memory.grow(bytes);
            if let Some(limit) = limit
                && rows.len() >= limit.saturating_mul(2).saturating_add(BATCH_ROWS.get())
            {
                stoppable(|| rows.sort_by(order))?;
                rows.truncate(limit);
                last = rows.last().map(|row| row[..keys.len()].to_vec());
                let kept: u64 = rows.iter().map(|row| row_bytes(row) + 24).sum();
                let held = memory.bytes();
                memory.shrink(held.saturating_sub(kept));
            }
            if memory.bytes() > cx.state.work_mem || grown.is_err() {
                stoppable(|| rows.sort_by(order))?;
                write_run(std::mem::take(&mut rows), &mut runs, &|a, b| compare_keys(a, b, keys), cx).await?;
                memory.clear();
            }
            cx.yield_point().await?;
        }
        stoppable(|| rows.sort_by(order))?;
        if let Some(limit) = limit {
            rows.truncate(limit);
        }
        if runs.is_empty() {
            return Ok(Output::Memory { rows: rows.into_iter(), memory });
        }
        write_run(rows, &mut runs, &|a, b| compare_keys(a, b, keys), cx).await?;
        runs.merge(&|a, b| compare_keys(a, b, keys), cx).await.map(Output::Merge)
    }
}

async fn write_run(rows: Vec<KeyedRow>, runs: &mut Runs, order: Order<'_>, cx: &Cx<'_>) -> Result<()> {
    let mut run = Run::new();
    for row in rows {
        run.push(&row, cx).await?;
    }
    runs.add(run, order, cx).await
}

impl Output {
    /// The next rows, without their first `skipped` values.
    async fn next(
        &mut self,
        keys: &[SortKey],
        skipped: usize,
        out: &mut Batch,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let mut bytes = 0;
        match self {
            Output::Memory { rows, memory } => {
                for keyed in rows.by_ref().take(BATCH_ROWS.get()) {
                    bytes += row_bytes(&keyed) + 24;
                    out.push(keyed.into_iter().skip(skipped));
                }
                memory.shrink(bytes);
            }
            Output::Merge(merge) => {
                while out.len() < BATCH_ROWS.get()
                    && bytes <= cx.state.work_mem / 8
                    && let Some(keyed) = merge.next(&|a, b| compare_keys(a, b, keys), cx).await?
                {
                    bytes += row_bytes(&keyed);
                    out.push(keyed.into_iter().skip(skipped));
                }
            }
        }
        Ok(())
    }
}

impl Operator for Sort<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let skipped = if self.returns_keys { 0 } else { self.keys.len() };
            let mut out = Batch::new(self.width);
            loop {
                if let Some(output) = &mut self.output {
                    output.next(&self.keys, skipped, &mut out, cx).await?;
                }
                if !out.is_empty() || !self.input.advance() {
                    return Ok((!out.is_empty()).then_some(out));
                }
                self.output = Some(self.open(cx).await?);
            }
        })
    }
}
