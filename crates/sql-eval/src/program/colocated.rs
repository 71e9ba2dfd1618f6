//! [`ColocatedJoin`]: hash joins of tables whose rows lie in one range. Since cluster version 7.
//!
//! The gateway sends no tables for these joins. The leaseholder builds them, by scans of its own:
//!
//! ```text
//!   lines ⋈ (orders ⋈ customers)      scan customers               tables: customers
//!                                     scan orders, one probe       tables: orders ⋈ customers
//!                                     scan lines, one probe        the answer
//! ```
//! Since cluster version 8, [stages](Stage) may follow a scan, and a probe may bring a small table from the gateway.

use std::sync::Arc;

use base::Span;
use datum::batch::Batch;
use datum::error::{Error, Result};
use datum::row::RowLayout;
use datum::value::Datum;

use super::{JoinCounts, Joins, Output, Program, Stage, StageBudget, Step};
use crate::expr::Expr;
use crate::join::JoinTable;

/// Scans that run one after the other. The probes of each take the outputs of the latest scans that no probe has taken.
/// The rows of such an output begin with their keys.
///
/// The answer is the output of the last scan, with [`JoinCounts`]. For each scan these have the rows that it has
/// examined, then its own counts, and then the rows after each of its stages.
#[derive(Clone, Debug)]
pub struct ColocatedJoin {
    /// The scans, in their order.
    pub scans: Vec<ColocatedScan>,
}

/// A scan of a [`ColocatedJoin`].
#[derive(Clone, Debug)]
pub struct ColocatedScan {
    /// What it reads. They do not overlap.
    pub spans: Vec<Span>,
    /// See [`Program::layout`].
    pub layout: Arc<RowLayout>,
    /// See [`Program::filter`].
    pub filter: Option<Expr>,
    /// Its steps and its output. A probe whose table is empty takes the output of a scan, with these widths.
    pub joins: Arc<Joins>,
    /// What becomes of that output.
    pub stages: Arc<[Stage]>,
}

impl ColocatedScan {
    /// See [`Output::width`].
    pub(super) fn width(&self) -> usize {
        self.stages.iter().fold(self.joins.output.width(), |input, stage| stage.width(input))
    }
}

impl ColocatedJoin {
    /// The bytes of a batch limit the hash tables. The answers go into one message, so each of their bytes counts this
    /// many times.
    pub const ANSWER_WEIGHT: u64 = 8;

    /// The spans of all scans.
    pub fn spans(&self) -> impl Iterator<Item = &Span> {
        self.scans.iter().flat_map(|scan| &scan.spans)
    }
}

/// A [`ColocatedJoin`] at work.
#[derive(Debug, Default)]
pub struct ColocatedRunner {
    outputs: Vec<Batch>,
    counts: JoinCounts,
}

impl ColocatedRunner {
    /// The program of the next scan. `None` if its tables have too many rows for one key.
    pub fn begin_scan(&mut self, scan: &ColocatedScan) -> Result<Option<Program>> {
        let mut joins = Joins { is_counted: true, ..Joins::clone(&scan.joins) };
        for step in joins.steps.iter_mut().rev() {
            let Step::Probe(probe) = step else { continue };
            if !probe.table.rows().is_empty() {
                continue;
            }
            let (key_width, width) = (probe.keys.len(), probe.table.rows().width());
            let entries = self.outputs.pop().filter(|entries| entries.width() == key_width + width);
            let entries = entries.ok_or_else(no_output)?;
            let mut table = JoinTable::new(key_width, width);
            for entry in entries.rows() {
                let (key, row) = entry.split_at(key_width);
                if !key.iter().any(Datum::is_null) {
                    table.insert(key, row);
                }
            }
            probe.table = Arc::new(table);
        }
        if !joins.is_bounded() {
            return Ok(None);
        }
        let output = Output::Joined(Arc::new(joins));
        Ok(Some(Program { layout: scan.layout.clone(), filter: scan.filter.clone(), output }))
    }

    /// Takes all that this program has returned for the spans of its scan.
    pub fn end_scan(&mut self, output: Batch, examined: u64) -> Result<()> {
        let (rows, counts) = JoinCounts::take_from(output)?;
        self.counts.rows.push(examined);
        self.counts.rows.extend(counts.rows);
        self.outputs.push(rows);
        Ok(())
    }

    /// Runs the stages of the scan that has just ended. Returns the size of their output in bytes.
    pub async fn run_stages(&mut self, stages: &[Stage], budget: &mut StageBudget) -> Result<u64> {
        let mut rows = self.outputs.pop().ok_or_else(no_output)?;
        for stage in stages {
            rows = stage.run(rows, budget).await?;
            self.counts.rows.push(rows.len() as u64);
        }
        let bytes = rows.values().iter().map(Datum::memory_size).sum::<usize>() + rows.len();
        self.outputs.push(rows);
        Ok(bytes as u64)
    }

    /// The answer, after the last scan.
    pub fn finish(mut self) -> Result<Batch> {
        let rows = self.outputs.pop().ok_or_else(no_output)?;
        Ok(self.counts.append_to(&rows))
    }
}

fn no_output() -> Error {
    Error::internal("a colocated join lacks the rows of a scan")
}
