//! What ANALYZE, VACUUM and a reset note in the counters of a table.

use catalog::{DescriptorId, TableDescriptor};
use system_views::{Counter, CounterReport, Counts};

use crate::node::Node;

/// Who has analyzed a table.
#[derive(Clone, Copy)]
pub enum Analysis {
    Statement,
    Background,
}

impl Node {
    /// An analysis has found so many rows. `before` has the counters from the time of its snapshot.
    pub fn note_analysis(&self, table: &TableDescriptor, by: Analysis, rows: f64, before: &CounterReport) {
        let (runs, last) = match by {
            Analysis::Statement => (Counter::Analyzes, Counter::LastAnalyze),
            Analysis::Background => (Counter::AutoAnalyzes, Counter::LastAutoAnalyze),
        };
        let changes = before.get(table.id, Counter::Changes);
        self.note(table, table.id.0, &[(runs, 1), (last, self.now()), (Counter::ChangesAtAnalyze, changes)]);
        let offset = rows as i64 - before.get(DescriptorId(table.storage_id), Counter::Rows);
        self.note(
            table,
            table.storage_id,
            &[(Counter::RowsKnownAt, self.now()), (Counter::RowsOffset, offset)],
        );
    }

    /// VACUUM has run for a table.
    pub fn note_vacuum(&self, table: &TableDescriptor, before: &CounterReport) {
        let inserted = (Counter::InsertedAtVacuum, before.get(table.id, Counter::Inserted));
        self.note(table, table.id.0, &[(Counter::Vacuums, 1), (Counter::LastVacuum, self.now()), inserted]);
    }

    /// The rows of a table are counted from 0, whatever its statistics say.
    pub(super) fn note_empty_storage(&self, table: &TableDescriptor) {
        self.note(table, table.storage_id, &[(Counter::RowsKnownAt, self.now())]);
    }

    fn note(&self, table: &TableDescriptor, id: u32, values: &[(Counter, i64)]) {
        let mut counts = Counts::default();
        values.iter().for_each(|(counter, value)| counts[*counter] = *value);
        self.totals.totals.lock().add((table.database.0, id), &counts);
    }
}
