//! [`RecallCheck`]: the last measurement of a vector index, which lies among the counters of that index.
//!
//! It is one counter, so that the parts of two nodes' measurements never mix. Its bits are stored and sent:
//!
//! ```text
//!   changes: 32 │ index: 7 │ storage: 7 │ needs training: 1 │ expected recall: 7 │ recall: 10
//! ```

use catalog::{DescriptorId, IndexDescriptor, TableDescriptor};
use proto::BoxFuture;
use system_views::{Counter, CounterReport};

use crate::node::Node;
use crate::node::totals::CounterFilter;

/// The recall is stored in thousandths, and the expected one in hundredths.
const RECALL_SCALE: f64 = 1000.0;
const EXPECTED_SCALE: f64 = 100.0;
/// Ids are stored as remainders of this prime. If one repeats by chance, an older measurement counts until the next one.
const ID_MODULUS: u32 = 127;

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
        let (build, check) = RecallCheck::stored(report, index)?;
        (build == Build::of(table, index)).then_some(check)
    }

    /// [`RecallCheck::expected_recall`] for the present codebook. A rewrite or a refresh keeps that, although it may
    /// bring quite other vectors.
    pub fn expected(report: &CounterReport, table: &TableDescriptor, index: &IndexDescriptor) -> Option<f64> {
        let (build, check) = RecallCheck::stored(report, index)?;
        (build.index == Build::of(table, index).index).then_some(check.expected_recall)
    }

    fn stored(report: &CounterReport, index: &IndexDescriptor) -> Option<(Build, RecallCheck)> {
        let is_known = report.get(index.oid, Counter::RECALL_KNOWN_AT) != 0;
        is_known.then(|| RecallCheck::unpack(report.get(index.oid, Counter::RECALL_CHECK)))
    }

    fn pack(self, build: Build) -> i64 {
        let scaled = |recall: f64, scale: f64| (recall.clamp(0.0, 1.0) * scale).round() as u64;
        let bits = (u64::from(self.changes) << 32)
            | (build.index << 25)
            | (build.storage << 18)
            | (u64::from(self.needs_training) << 17)
            | (scaled(self.expected_recall, EXPECTED_SCALE) << 10)
            | scaled(self.recall, RECALL_SCALE);
        bits.cast_signed()
    }

    fn unpack(counter: i64) -> (Build, RecallCheck) {
        let field = |first: u32, bits: u32| (counter.cast_unsigned() >> first) & ((1 << bits) - 1);
        let check = RecallCheck {
            recall: field(0, 10) as f64 / RECALL_SCALE,
            expected_recall: field(10, 7) as f64 / EXPECTED_SCALE,
            needs_training: field(17, 1) == 1,
            changes: field(32, 32) as u32,
        };
        (Build { index: field(25, 7), storage: field(18, 7) }, check)
    }
}

/// The entries that were measured. A training gives the index a new id, and a rewrite gives it a new storage.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Build {
    index: u64,
    storage: u64,
}

impl Build {
    fn of(table: &TableDescriptor, index: &IndexDescriptor) -> Build {
        Build { index: u64::from(index.id % ID_MODULUS), storage: u64::from(table.storage_id % ID_MODULUS) }
    }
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
    pub fn counters_with_indexes(&self, table: &TableDescriptor) -> BoxFuture<'_, CounterReport> {
        let ids = table.indexes.iter().map(|index| index.oid.0).chain([table.id.0, table.storage_id]);
        let ids: std::collections::BTreeSet<u32> = ids.collect();
        let filter = CounterFilter { scope: table.database.0, ids: Some(ids.into_iter().collect()) };
        Box::pin(async move { self.sum_counters(filter).await.found })
    }

    /// Notes a measurement of a vector index.
    pub fn note_recall(&self, table: &TableDescriptor, index: &IndexDescriptor, check: RecallCheck) {
        let packed = (Counter::RECALL_CHECK, check.pack(Build::of(table, index)));
        self.note(table, index.oid.0, &[(Counter::RECALL_KNOWN_AT, self.now()), packed]);
    }
}

#[cfg(test)]
mod tests {
    use super::{Build, RecallCheck};

    #[test]
    fn a_check_has_fixed_bits() {
        let check =
            RecallCheck { recall: 0.875, expected_recall: 1.0, needs_training: true, changes: u32::MAX };
        let build = Build { index: 126, storage: 125 };
        assert_eq!(check.pack(build).cast_unsigned(), 0xFFFF_FFFF_FDF7_936B);
        assert_eq!(RecallCheck::unpack(check.pack(build)), (build, check));
    }
}
