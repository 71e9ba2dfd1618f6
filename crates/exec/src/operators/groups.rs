//! [`Groups`]: the groups of one grouping set, within work_mem.
//!
//! Once the groups exceed work_mem, no further group is created. The rows of other groups go to [`Partitions`], and are
//! aggregated when the groups in memory have been returned. A single group must fit into memory.

use datum::aggregate::AggregateCall;
use datum::grouping::Grouping;
use datum::{Batch, Datum, Result};

use super::partitions::{Budget, Partition, Partitions};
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
}

impl Groups {
    pub fn new(key_width: usize, calls: &[AggregateCall], input: Input, cx: &Cx<'_>) -> Groups {
        let (table, budget) = (Some(Grouping::new(key_width, calls.to_vec())), Budget::new(cx, 0));
        Groups { calls: calls.to_vec(), key_width, input, table, budget, overflow: None, pending: Vec::new() }
    }

    /// Adds a row to its group. Returns `false` if there is no room for a new group: then call [`Groups::spill`].
    #[inline]
    pub fn add(&mut self, key: &[Datum], row: &[Datum], cx: &Cx<'_>) -> Result<bool> {
        let Some(table) = &mut self.table else { return Ok(false) };
        if self.overflow.is_some() && !table.contains(key) {
            return Ok(false);
        }
        match self.input {
            Input::Rows => table.update(key, row, &cx.eval())?,
            Input::States => table.merge(row)?,
        }
        if self.budget.is_exceeded_by(table.memory_estimate() as u64)? && self.overflow.is_none() {
            self.overflow = Some(Partitions::new(cx, self.budget.level));
        }
        Ok(true)
    }

    /// Keeps a row for later.
    pub async fn spill(&mut self, key: &[Datum], row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        let overflow = self.overflow.get_or_insert_with(|| Partitions::new(cx, self.budget.level));
        match self.input {
            Input::Rows => overflow.push(key, &[key, row].concat(), cx).await,
            Input::States => overflow.push(key, row, cx).await,
        }
    }

    /// After the last row: some of the groups, each with its key and its results. `None` at the end.
    pub async fn next(&mut self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        if self.table.is_none() {
            let Some(mut partition) = self.pending.pop() else { return Ok(None) };
            self.table = Some(Grouping::new(self.key_width, self.calls.clone()));
            self.budget = Budget::new(cx, partition.level);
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
        self.table.take().map(|table| table.finish(&cx.eval())).transpose()
    }
}
