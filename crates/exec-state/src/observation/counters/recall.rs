//! [`RecallCheck`]: the last measurement of a vector index, which lies among the counters of that index.
//!
//! It is one counter, so that the parts of two nodes' measurements never mix. Its bits are stored and sent:
//!
//! ```text
//!   changes: 32 │ build: 11 │ needs training: 1 │ expected recall: 10 │ recall: 10
//! ```

use catalog::{DescriptorId, IndexDescriptor, TableDescriptor};
use system_views::{Counter, CounterReport};

use crate::node::Node;
use crate::node::totals::CounterFilter;

/// Recalls are stored in thousandths.
const RECALL_SCALE: f64 = 1000.0;
const RECALL_MASK: u64 = (1 << 10) - 1;
const BUILD_MASK: u32 = (1 << 11) - 1;

/// One measurement of a vector index.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RecallCheck {
    /// The share of the true neighbours that searches have found.
    pub recall: f64,
    /// What a new codebook would reach, as far as is known.
    pub expected_recall: f64,
    /// The index should get a new codebook.
    pub needs_training: bool,
    /// The low bits of [`Counter::Changes`] of its table.
    pub changes: u32,
}

impl RecallCheck {
    /// `None` if the index has not been measured since it got its present entries.
    pub fn last(
        report: &CounterReport,
        table: &TableDescriptor,
        index: &IndexDescriptor,
    ) -> Option<RecallCheck> {
        let (build, check) = RecallCheck::unpack(report.get(index.oid, Counter::RECALL_CHECK));
        (report.get(index.oid, Counter::RECALL_KNOWN_AT) != 0 && build == build_of(table, index))
            .then_some(check)
    }

    fn pack(self, build: u32) -> i64 {
        let thousandths = |recall: f64| (recall.clamp(0.0, 1.0) * RECALL_SCALE).round() as u64;
        let bits = (u64::from(self.changes) << 32)
            | (u64::from(build) << 21)
            | (u64::from(self.needs_training) << 20)
            | (thousandths(self.expected_recall) << 10)
            | thousandths(self.recall);
        bits.cast_signed()
    }

    fn unpack(counter: i64) -> (u32, RecallCheck) {
        let bits = counter.cast_unsigned();
        let check = RecallCheck {
            recall: (bits & RECALL_MASK) as f64 / RECALL_SCALE,
            expected_recall: ((bits >> 10) & RECALL_MASK) as f64 / RECALL_SCALE,
            needs_training: (bits >> 20) & 1 == 1,
            changes: (bits >> 32) as u32,
        };
        (((bits >> 21) as u32) & BUILD_MASK, check)
    }
}

/// New entries have a new index id or a new storage. If the number repeats by chance, an older measurement counts
/// until the next one.
fn build_of(table: &TableDescriptor, index: &IndexDescriptor) -> u32 {
    index.id.wrapping_add(table.storage_id) & BUILD_MASK
}

impl Node {
    /// The tables whose rows the sessions of this node have changed since the last call, and those with a vector index
    /// whose definition they have changed.
    pub fn take_touched_tables(&self) -> Vec<DescriptorId> {
        std::mem::take(&mut self.collected_totals().touched).into_iter().map(DescriptorId).collect()
    }

    /// A commit has changed the definitions of these tables, which have vector indexes.
    pub(crate) fn touch_tables(&self, tables: &[DescriptorId]) {
        self.totals.totals.lock().touched.extend(tables.iter().map(|table| table.0));
    }

    /// The sums of all nodes for a table and its indexes.
    pub async fn counters_with_indexes(&self, table: &TableDescriptor) -> CounterReport {
        let ids = table.indexes.iter().map(|index| index.oid.0).chain([table.id.0, table.storage_id]);
        let ids: std::collections::BTreeSet<u32> = ids.collect();
        let filter = CounterFilter { scope: table.database.0, ids: Some(ids.into_iter().collect()) };
        self.sum_counters(filter).await.found
    }

    /// Notes a measurement of a vector index.
    pub fn note_recall(&self, table: &TableDescriptor, index: &IndexDescriptor, check: RecallCheck) {
        let packed = (Counter::RECALL_CHECK, check.pack(build_of(table, index)));
        self.note(table, index.oid.0, &[(Counter::RECALL_KNOWN_AT, self.now()), packed]);
    }
}

#[cfg(test)]
mod tests {
    use super::RecallCheck;

    #[test]
    fn a_check_has_fixed_bits() {
        let check =
            RecallCheck { recall: 0.875, expected_recall: 1.0, needs_training: true, changes: u32::MAX };
        assert_eq!(check.pack(0x7FE).cast_unsigned(), 0xFFFF_FFFF_FFDF_A36B);
        assert_eq!(RecallCheck::unpack(check.pack(0x7FE)), (0x7FE, check));
    }
}
