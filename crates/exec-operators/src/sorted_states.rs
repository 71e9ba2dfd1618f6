//! [`SortedStates`]: the rows that aggregates with DISTINCT, ORDER BY or WITHIN GROUP keep, in sorted runs on disk.
//!
//! Each row begins with the number of its accumulator in the table of groups. So the merge returns the rows of one
//! accumulator after the other, each in the order that it needs.

use std::cmp::Ordering;

use datum::{Batch, Datum, Result};
use sql_eval::aggregate::AggregateCall;
use sql_eval::grouping::Grouping;

use super::partitions::Budget;
use super::runs::{Merge, Run, Runs};
use super::{BATCH_ROWS, Cx, row_bytes};

#[derive(Default)]
pub(super) struct SortedStates {
    runs: Runs,
}

fn state_of(row: &[Datum]) -> usize {
    row.first().and_then(Datum::as_i64).unwrap_or_default() as usize
}

fn kept(row: &[Datum]) -> &[Datum] {
    row.get(1..).unwrap_or_default()
}

fn compare(calls: &[AggregateCall], a: &[Datum], b: &[Datum]) -> Ordering {
    let state = state_of(a);
    state.cmp(&state_of(b)).then_with(|| calls[state % calls.len()].compare_kept(kept(a), kept(b)))
}

impl SortedStates {
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Moves all kept rows of the table to a new run.
    pub async fn take_from(
        &mut self,
        table: &mut Grouping,
        calls: &[AggregateCall],
        cx: &Cx<'_>,
    ) -> Result<()> {
        let (mut run, mut numbered) = (Run::new(), Vec::new());
        for state in 0..table.len() * calls.len() {
            for row in table.take_kept(state) {
                numbered.clear();
                numbered.push(Datum::Int8(state as i64));
                numbered.extend(row);
                run.push(&numbered, cx).await?;
            }
        }
        self.runs.add(run, &|a, b| compare(calls, a, b), cx).await
    }

    /// After the last row: begins to compute the results of the table's groups.
    pub async fn finish(
        mut self,
        mut table: Grouping,
        calls: &[AggregateCall],
        cx: &Cx<'_>,
    ) -> Result<Results> {
        self.take_from(&mut table, calls, cx).await?;
        let merge = self.runs.merge(&|a, b| compare(calls, a, b), cx).await?;
        Ok(Results { table, merge, group: 0 })
    }
}

/// Returns the groups of a table whose kept rows are on disk.
pub(super) struct Results {
    table: Grouping,
    merge: Merge,
    /// The next group.
    group: usize,
}

impl Results {
    /// Some of the groups, each with its key and its results. `None` at the end.
    pub async fn next(
        &mut self,
        calls: &[AggregateCall],
        budget: &mut Budget,
        cx: &Cx<'_>,
    ) -> Result<Option<Batch>> {
        let (mut out, mut bytes) = (None, 0);
        let last = self.table.len().min(self.group + BATCH_ROWS.get());
        while self.group < last && bytes <= cx.state.work_mem / 8 {
            let (key, states) = self.table.group_at(self.group);
            let mut row = key.to_vec();
            for ((state, call), number) in states.iter().zip(calls).zip(self.group * calls.len()..) {
                let Some(mut input) = state.sorted_input(call) else {
                    row.push(state.finish(call, &cx.eval())?);
                    continue;
                };
                while self.merge.peek().is_some_and(|row| state_of(row) == number)
                    && let Some(next) = self.merge.next(&|a, b| compare(calls, a, b), cx).await?
                {
                    input.add(kept(&next), &cx.eval())?;
                    // The result itself may be large, as that of array_agg.
                    budget.reserve((self.table.memory_estimate() + input.memory_size()) as u64)?;
                }
                row.push(input.finish(&cx.eval())?);
            }
            bytes += row_bytes(&row);
            out.get_or_insert_with(|| Batch::new(row.len())).push(row);
            self.group += 1;
        }
        Ok(out)
    }
}
