//! [`Groups`]: the groups of one grouping set, within work_mem.
//!
//! Once the groups exceed work_mem, no further group is created. The rows of other groups go to [`Partitions`], and are
//! aggregated when the groups in memory have been returned.
//! The rows that aggregates keep for sorting go to [`SortedStates`] first, so a single group may have any number of them.

use datum::{Batch, Datum, Result};
use sql_eval::aggregate::AggregateCall;
use sql_eval::grouping::Grouping;

use super::partitions::{Budget, Partition, Partitions};
use super::sorted_states::{Results, SortedStates};
use super::{Cx, Operator};

/// What is added to the groups.
#[derive(Clone, Copy)]
pub(super) enum Input {
    /// Rows of the input.
    Rows,
    /// Rows that consist of a key and partial states.
    States,
}

pub(super) struct Groups {
    calls: Vec<AggregateCall>,
    key_width: usize,
    input: Input,
    /// `None` once it has been returned.
    table: Option<Grouping>,
    budget: Budget,
    overflow: Option<Partitions>,
    pending: Vec<Partition>,
    sorted: SortedStates,
    /// The size of the table when its kept rows were last counted.
    counted_at: u64,
    /// The kept rows go to disk before the next row is added.
    has_rows_to_write: bool,
    results: Option<Results>,
}

impl Groups {
    pub fn new(key_width: usize, calls: &[AggregateCall], input: Input, cx: &Cx<'_>) -> Groups {
        let (table, budget) = (Some(Grouping::new(key_width, calls.to_vec())), Budget::new(cx, 0));
        Groups {
            calls: calls.to_vec(),
            key_width,
            input,
            table,
            budget,
            overflow: None,
            pending: Vec::new(),
            sorted: SortedStates::default(),
            counted_at: 0,
            has_rows_to_write: false,
            results: None,
        }
    }

    /// Adds a row to its group. Returns `false` if there is no room for it: then call [`Groups::spill`].
    #[inline]
    pub fn add(&mut self, key: &[Datum], row: &[Datum], cx: &Cx<'_>) -> Result<bool> {
        let Some(table) = &mut self.table else { return Ok(false) };
        if self.has_rows_to_write || (self.overflow.is_some() && !table.contains(key)) {
            return Ok(false);
        }
        match self.input {
            Input::Rows => table.update(key, row, &cx.eval())?,
            Input::States => table.merge(row)?,
        }
        let bytes = table.memory_estimate() as u64;
        if self.budget.is_exceeded_by(bytes)? {
            // Counting visits all groups, and small runs are not worth a file.
            if bytes > self.counted_at + cx.state.work_mem / 8 {
                self.counted_at = bytes;
                self.has_rows_to_write = table.kept_bytes() as u64 > cx.state.work_mem / 16;
            }
            if !self.has_rows_to_write && self.overflow.is_none() {
                self.overflow = Some(Partitions::new(cx, self.budget.level));
            }
        }
        Ok(true)
    }

    /// Makes room for a row and adds it, or keeps it for later.
    pub async fn spill(&mut self, key: &[Datum], row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        if std::mem::take(&mut self.has_rows_to_write)
            && let Some(table) = &mut self.table
        {
            Box::pin(self.sorted.take_from(table, &self.calls, cx)).await?;
            self.counted_at = table.memory_estimate() as u64;
            if self.add(key, row, cx)? {
                return Ok(());
            }
        }
        let overflow = self.overflow.get_or_insert_with(|| Partitions::new(cx, self.budget.level));
        match self.input {
            Input::Rows => overflow.push(key, &[key, row].concat(), cx).await,
            Input::States => overflow.push(key, row, cx).await,
        }
    }

    /// After the last row: some of the groups, each with its key and its results. `None` at the end.
    pub async fn next(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        if let Some(groups) = self.next_results(cx).await? {
            return Ok(Some(groups));
        }
        if self.table.is_none() {
            let Some(mut partition) = self.pending.pop() else { return Ok(None) };
            self.table = Some(Grouping::new(self.key_width, self.calls.clone()));
            self.budget = Budget::new(cx, partition.level);
            (self.counted_at, self.has_rows_to_write) = (0, false);
            while let Some(batch) = partition.next(cx).await? {
                for whole in batch.rows() {
                    let (key, rest) = whole.split_at(self.key_width);
                    let row = if matches!(self.input, Input::Rows) { rest } else { whole };
                    if !self.add(key, row, cx)? {
                        self.spill(key, row, cx).await?;
                    }
                }
            }
        }
        if let Some(overflow) = self.overflow.take() {
            self.pending.extend(overflow.finish(cx).await?.into_iter().filter(|rows| !rows.is_empty()));
        }
        let Some(table) = self.table.take() else { return Ok(None) };
        if self.sorted.is_empty() {
            return table.finish(&cx.eval()).map(Some);
        }
        self.results = Some(Box::pin(std::mem::take(&mut self.sorted).finish(table, &self.calls, cx)).await?);
        self.next_results(cx).await
    }

    async fn next_results(&mut self, cx: &Cx<'_>) -> Result<Option<Batch>> {
        let Some(results) = &mut self.results else { return Ok(None) };
        let groups = Box::pin(results.next(&self.calls, &mut self.budget, cx)).await?;
        if groups.is_none() {
            self.results = None;
        }
        Ok(groups)
    }
}
