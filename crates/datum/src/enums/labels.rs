//! [`EnumLabels`]: the values of an enum type, in runs that all its versions share.
//!
//! The process keeps each version of a type. With a copy of the names in each, adding n values one by one would take
//! memory for n² / 2 of them. A run ends at ranks that a hash chooses, so a change makes new runs only where it happens.

use super::EnumLabel;
use crate::interner::Interner;

/// One rank in 2 to the power of this ends a run.
const RUN_BITS: u32 = 5;

static RUNS: Interner<[EnumLabel]> = Interner::new();
static LISTS: Interner<[&'static [EnumLabel]]> = Interner::new();

/// The values of an enum type in their order.
#[derive(Clone, Debug, Default)]
pub struct EnumLabels(&'static [&'static [EnumLabel]]);

impl EnumLabels {
    /// All values.
    pub fn iter(&self) -> impl Iterator<Item = &'static EnumLabel> {
        self.0.iter().copied().flatten()
    }

    /// The lowest value.
    pub fn first(&self) -> Option<&'static EnumLabel> {
        self.0.first().copied()?.first()
    }

    /// The highest value.
    pub fn last(&self) -> Option<&'static EnumLabel> {
        self.0.last().copied()?.last()
    }

    /// The number of values.
    pub fn len(&self) -> usize {
        self.0.iter().map(|run| run.len()).sum()
    }

    /// Whether there is no value.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn with_rank(&self, rank: i64) -> Option<&'static EnumLabel> {
        let at = self.0.partition_point(|run| run.last().is_some_and(|last| last.rank < rank));
        let run: &'static [EnumLabel] = self.0.get(at).copied()?;
        run.get(run.binary_search_by_key(&rank, |label| label.rank).ok()?)
    }

    /// Equal lists are kept once, so this tells them apart.
    pub(super) fn address(&self) -> Option<usize> {
        (!self.is_empty()).then_some(self.0.as_ptr().addr())
    }
}

impl FromIterator<EnumLabel> for EnumLabels {
    fn from_iter<I: IntoIterator<Item = EnumLabel>>(labels: I) -> EnumLabels {
        let labels: Vec<EnumLabel> = labels.into_iter().collect();
        let runs: Vec<&'static [EnumLabel]> = labels
            .split_inclusive(ends_run)
            .map(|run| RUNS.intern(run, |kept, run| kept.cmp(run), |run| run.to_vec().into_boxed_slice()))
            .collect();
        EnumLabels(LISTS.intern(
            runs,
            |kept, runs| addresses(kept).cmp(addresses(runs)),
            Vec::into_boxed_slice,
        ))
    }
}

fn addresses(runs: &[&'static [EnumLabel]]) -> impl Iterator<Item = usize> {
    runs.iter().map(|run| run.as_ptr().addr())
}

fn ends_run(label: &EnumLabel) -> bool {
    const MIX: u64 = 0x9e37_79b9_7f4a_7c15;
    let mixed = label.rank.cast_unsigned().wrapping_mul(MIX);
    (mixed ^ (mixed >> 32)).wrapping_mul(MIX).leading_zeros() >= RUN_BITS
}
