//! [`Candidate`]: when an index is measured, and when it gets a new codebook.
//!
//! Both read all rows, and both wait for changes of a fixed share of the rows. So their cost for each write is constant.

use catalog::{IndexDescriptor, Snapshot, TableDescriptor, VectorCells};
use exec::counters::RecallCheck;
use system_views::{Counter, CounterReport};

base::threshold! {
    /// The recall of a vector index is measured when so many rows and a fifth of its table have changed.
    CHANGES_MIN: u64 = 2_000, Count "vector.check_changes", pinned 1..=2_000;
    /// A vector index with fewer rows is not trained in the background: a search of all its codes is quick.
    ROWS_MIN: u64 = 10_000, Count "vector.background_training_rows", pinned 1..=10_000;
}

/// One of so many rows.
const CHANGED_PART: u64 = 5;
/// A recall below this is worth a rebuild …
const RECALL_MIN: f64 = 0.92;
/// … if a new codebook is expected to be so much better. That is about twice the error of a measurement.
const GAIN_MIN: f64 = 0.03;

/// A vector index, with the counters of its table.
pub(crate) struct Candidate<'a> {
    pub table: &'a TableDescriptor,
    pub index: &'a IndexDescriptor,
    pub cells: &'a VectorCells,
    /// The last measurement of its present entries.
    pub last: Option<RecallCheck>,
    /// The recall that its codebook had when it was new, if that was measured.
    expected_recall: Option<f64>,
    changes: u64,
    table_rows: u64,
    /// This node has trained it on about the present rows. Whatever came of that, another training would be the same.
    is_fresh: bool,
}

/// The state of a table when one of its indexes was trained.
#[derive(Clone, Copy)]
pub(crate) struct Training {
    storage_id: u32,
    changes: u32,
}

impl<'a> Candidate<'a> {
    /// `None` for another kind of index.
    pub(crate) fn new(
        catalog: &Snapshot,
        table: &'a TableDescriptor,
        index: &'a IndexDescriptor,
        counted: &CounterReport,
        training: Option<Training>,
    ) -> Option<Candidate<'a>> {
        let mut candidate = Candidate {
            table,
            index,
            cells: index.cells()?,
            last: RecallCheck::last(counted, table, index),
            expected_recall: RecallCheck::expected(counted, table, index),
            changes: counted.get(table.id, Counter::Changes).max(0).cast_unsigned(),
            table_rows: counted.live_rows(table, catalog).as_i64().unwrap_or(0).cast_unsigned(),
            is_fresh: false,
        };
        candidate.is_fresh = training
            .is_some_and(|it| it.storage_id == table.storage_id && !candidate.has_changed_since(it.changes));
        Some(candidate)
    }

    /// A training on the present rows.
    pub(crate) fn training(&self) -> Training {
        Training { storage_id: self.table.storage_id, changes: self.changes as u32 }
    }

    pub(crate) fn is_check_due(&self) -> bool {
        match self.last {
            Some(last) => self.has_changed_since(last.changes),
            None => self.changes.max(self.table_rows).max(self.cells.trained_rows) >= CHANGES_MIN.get(),
        }
    }

    /// If the counter was reset, the difference is huge.
    fn has_changed_since(&self, changes: u32) -> bool {
        u64::from((self.changes as u32).wrapping_sub(changes))
            >= CHANGES_MIN.get() + self.table_rows / CHANGED_PART
    }

    fn may_gain(&self, rows: u64) -> bool {
        rows >= ROWS_MIN.get() && !self.is_fresh
    }

    /// Whether the indexed rows have doubled, and would get twice the cells. Full cells cost time, not recall.
    pub(crate) fn is_outgrown(&self, rows: u64) -> bool {
        let cells = self.cells;
        self.may_gain(rows)
            && rows / 2 >= cells.trained_rows
            && cells.cells_for(rows) >= 2 * cells.codebook.cells()
    }

    /// What follows from a measurement. Some vectors have a low recall with each codebook. So a recall counts as fallen
    /// only beside the one that the codebook had on the rows of its training.
    pub(crate) fn judge(&self, rows: u64, recall: f64) -> RecallCheck {
        let is_as_trained = rows.abs_diff(self.cells.trained_rows) <= rows / CHANGED_PART;
        let expected_recall = match self.expected_recall {
            Some(expected) => expected,
            None if is_as_trained || self.is_fresh => recall,
            None => 1.0,
        };
        let has_fallen = self.may_gain(rows) && recall < RECALL_MIN && recall + GAIN_MIN < expected_recall;
        let needs_training = has_fallen || self.is_outgrown(rows);
        RecallCheck { recall, expected_recall, needs_training, changes: self.changes as u32 }
    }
}
