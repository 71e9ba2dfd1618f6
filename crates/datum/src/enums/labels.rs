//! [`EnumLabels`]: the values of an enum type, in runs that all its versions share.
//!
//! The process keeps each version of a type. With a copy of the names in each, adding n values one by one would take
//! memory for n² / 2 of them. A run ends at ranks that a hash chooses, so a change makes new runs only where it happens.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use super::EnumLabel;

/// One rank in 2 to the power of this ends a run.
const RUN_BITS: u32 = 5;

static RUNS: Mutex<BTreeSet<&'static [EnumLabel]>> = Mutex::new(BTreeSet::new());

/// The values of an enum type in their order. Equal lists compare as equal; the order of others has no meaning.
#[derive(Clone, Debug, Default)]
pub struct EnumLabels(Box<[&'static [EnumLabel]]>);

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

    /// Equal runs are kept once, so their addresses tell them apart.
    fn addresses(&self) -> impl Iterator<Item = usize> {
        self.0.iter().map(|run| run.as_ptr().addr())
    }
}

impl FromIterator<EnumLabel> for EnumLabels {
    fn from_iter<I: IntoIterator<Item = EnumLabel>>(labels: I) -> EnumLabels {
        let labels: Vec<EnumLabel> = labels.into_iter().collect();
        let mut known = RUNS.lock().unwrap_or_else(PoisonError::into_inner);
        let mut runs: Vec<&'static [EnumLabel]> = Vec::new();
        for run in labels.split_inclusive(ends_run) {
            let kept: &'static [EnumLabel] = match known.get(run).copied() {
                Some(kept) => kept,
                None => {
                    let kept: &'static [EnumLabel] = Box::leak(run.to_vec().into_boxed_slice());
                    known.insert(kept);
                    kept
                }
            };
            runs.push(kept);
        }
        EnumLabels(runs.into_boxed_slice())
    }
}

fn ends_run(label: &EnumLabel) -> bool {
    const MIX: u64 = 0x9e37_79b9_7f4a_7c15;
    let mixed = label.rank.cast_unsigned().wrapping_mul(MIX);
    (mixed ^ (mixed >> 32)).wrapping_mul(MIX).leading_zeros() >= RUN_BITS
}

impl PartialEq for EnumLabels {
    fn eq(&self, other: &EnumLabels) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for EnumLabels {}

impl PartialOrd for EnumLabels {
    fn partial_cmp(&self, other: &EnumLabels) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for EnumLabels {
    fn cmp(&self, other: &EnumLabels) -> Ordering {
        self.addresses().cmp(other.addresses())
    }
}
