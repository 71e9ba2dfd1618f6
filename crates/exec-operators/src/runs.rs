//! Sorted runs of rows in temporary files, and their merge. Rows that compare as equal keep the order in which they
//! were written.

use std::cmp::Ordering;

use datum::{Datum, Result};

use super::Cx;
use super::spill::{SpillFile, block_bytes, corrupt, put_row, take_row};

/// The number of blocks that are written at once.
const WRITTEN_BLOCKS: usize = 4;

base::threshold! {
    /// The runs of a spilled sort that are merged into one. This limits open files and their buffers.
    FAN_IN: usize = 32, Count "spill.merged_runs", drawn 2..=8;
}

/// The order of two rows.
pub(super) type Order<'o> = &'o (dyn Fn(&[Datum], &[Datum]) -> Ordering + Sync);

/// Rows in a temporary file. They are first written, then read once.
pub(super) struct Run {
    file: SpillFile,
    /// Encoded rows that are not yet written, or not yet returned from `at` on.
    buffer: Vec<u8>,
    at: usize,
    /// The number of bytes that have been read from the file.
    read: u64,
    /// How often its rows have been merged.
    level: u32,
}

impl Run {
    pub fn new() -> Run {
        Run { file: SpillFile::new("sort"), buffer: Vec::new(), at: 0, read: 0, level: 0 }
    }

    /// Appends a row, which must not sort before the last one.
    pub async fn push(&mut self, row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        put_row(row, &mut self.buffer)?;
        if self.buffer.len() >= WRITTEN_BLOCKS * block_bytes(cx.state.work_mem) {
            self.flush(cx).await?;
        }
        Ok(())
    }

    async fn flush(&mut self, cx: &Cx<'_>) -> Result<()> {
        self.file
            .append(
                std::mem::take(&mut self.buffer),
                &cx.node.temp_files,
                &cx.state.session.shared,
                cx.counters(),
            )
            .await?;
        cx.yield_point().await
    }

    async fn next(&mut self, cx: &Cx<'_>) -> Result<Option<Vec<Datum>>> {
        loop {
            let rest = &self.buffer[self.at..];
            let length = rest.first_chunk::<4>().map_or(0, |length| u32::from_le_bytes(*length) as usize);
            if let Some(row) = rest.get(4..4 + length) {
                self.at += 4 + length;
                return take_row(row).map(Some);
            }
            let left = self.file.size() - self.read;
            if left == 0 {
                return if rest.is_empty() { Ok(None) } else { Err(corrupt()) };
            }
            let wanted = left.min(block_bytes(cx.state.work_mem).max(length) as u64);
            let block = Box::pin(self.file.read(self.read, wanted as usize, &cx.node.temp_files)).await?;
            (self.buffer, self.at) = ([rest, &block].concat(), 0);
            self.read += wanted;
            cx.yield_point().await?;
        }
    }
}

/// The runs of one sort, the oldest first.
#[derive(Default)]
pub(super) struct Runs(Vec<Run>);

impl Runs {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a run that has all of its rows.
    pub async fn add(&mut self, mut run: Run, order: Order<'_>, cx: &Cx<'_>) -> Result<()> {
        loop {
            run.flush(cx).await?;
            let level = run.level;
            self.0.push(run);
            if self.0.iter().filter(|run| run.level == level).count() < FAN_IN.get() {
                return Ok(());
            }
            let mut merge = Runs(self.0.split_off(self.0.len() - FAN_IN.get())).merge(order, cx).await?;
            run = Run { level: level + 1, ..Run::new() };
            while let Some(row) = merge.next(order, cx).await? {
                run.push(&row, cx).await?;
            }
        }
    }

    /// Begins to read the rows of all runs in their order.
    pub async fn merge(self, order: Order<'_>, cx: &Cx<'_>) -> Result<Merge> {
        let mut merge = Merge { runs: self.0, heads: Vec::new() };
        for run in 0..merge.runs.len() {
            merge.advance(run, order, cx).await?;
        }
        Ok(merge)
    }
}

/// Merges sorted runs.
pub(super) struct Merge {
    runs: Vec<Run>,
    /// The next row of each run that has one, with the number of the run. The least row is last.
    heads: Vec<(Vec<Datum>, usize)>,
}

impl Merge {
    /// The row that [`Merge::next`] will return.
    pub fn peek(&self) -> Option<&[Datum]> {
        self.heads.last().map(|(row, _)| row.as_slice())
    }

    pub async fn next(&mut self, order: Order<'_>, cx: &Cx<'_>) -> Result<Option<Vec<Datum>>> {
        let Some((row, run)) = self.heads.pop() else { return Ok(None) };
        self.advance(run, order, cx).await?;
        Ok(Some(row))
    }

    async fn advance(&mut self, run: usize, order: Order<'_>, cx: &Cx<'_>) -> Result<()> {
        if let Some(row) = self.runs[run].next(cx).await? {
            let at =
                self.heads.partition_point(|(head, other)| order(head, &row).then(other.cmp(&run)).is_gt());
            self.heads.insert(at, (row, run));
        }
        Ok(())
    }
}
