//! What ANALYZE, VACUUM and a reset note in the counters of a table, and which tables may need an analysis.

use base::map::HashMap;
use catalog::{DescriptorId, TableDescriptor};
use datum::Result;
use system_views::{Counter, CounterReport, Counts};

use crate::node::Node;

/// Who has analyzed a table.
#[derive(Clone, Copy)]
pub enum Analysis {
    Statement,
    Background,
}

impl Node {
    /// The tables whose rows the sessions of this node have changed since the last call.
    pub(crate) fn take_changed_tables(&self) -> Vec<DescriptorId> {
        let changed = std::mem::take(&mut self.collected_totals().changed);
        changed.into_keys().map(|(_, id)| DescriptorId(id)).collect()
    }

    /// The tables with changes since their last analysis, by what all nodes have saved.
    pub(crate) async fn tables_with_saved_changes(&self) -> Result<Vec<DescriptorId>> {
        let mut sums: HashMap<u32, Counts> = HashMap::default();
        for entry in self.saved_counters(None).await? {
            sums.entry(entry.id).or_default().add(&entry.counts);
        }
        sums.retain(|_, sum| sum[Counter::Changes] > sum[Counter::ChangesAtAnalyze]);
        Ok(sums.into_keys().map(DescriptorId).collect())
    }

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

    pub(super) fn note(&self, table: &TableDescriptor, id: u32, values: &[(Counter, i64)]) {
        let mut counts = Counts::default();
        values.iter().for_each(|(counter, value)| counts[*counter] = *value);
        self.totals.totals.lock().add((table.database.0, id), &counts);
    }
}
