//! [`Ties`]: which ranges transactions use together, and how often.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::GroupId;
use serde::{Deserialize, Serialize};

/// The rates are averaged over about this time.
pub(crate) const AVERAGED_OVER: Duration = Duration::from_secs(30);
/// A transaction with more ranges ties none of them: it gains from the work of several nodes.
pub const RANGES_MAX: usize = 16;
/// Only so many ties are kept, the strongest.
const TIES_MAX: usize = 4_096;
/// A tie with fewer transactions per second is forgotten.
const RATE_MIN: f64 = 0.05;

/// For two ranges, the lower id first: the transactions per second that use both.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Ties(pub BTreeMap<(GroupId, GroupId), f64>);

impl Ties {
    /// Adds those of another gateway.
    pub fn add(&mut self, other: Ties) {
        for (pair, rate) in other.0 {
            *self.0.entry(pair).or_default() += rate;
        }
    }

    /// Averages in a sample of the `transactions` of the time that has `passed`.
    pub fn update(&mut self, sample: &[BTreeSet<GroupId>], transactions: u64, passed: Duration) {
        let seconds = passed.as_secs_f64().max(0.001);
        let old = (-seconds / AVERAGED_OVER.as_secs_f64()).exp();
        self.0.values_mut().for_each(|rate| *rate *= old);
        let each = transactions as f64 / sample.len().max(1) as f64 / seconds * (1.0 - old);
        for ranges in sample.iter().filter(|ranges| ranges.len() <= RANGES_MAX) {
            for (at, low) in ranges.iter().enumerate() {
                for high in ranges.iter().skip(at + 1) {
                    *self.0.entry((*low, *high)).or_default() += each;
                }
            }
        }
        self.0.retain(|_, rate| *rate >= RATE_MIN);
        if self.0.len() > TIES_MAX {
            self.0 = self.strongest_first().into_iter().take(TIES_MAX).collect();
        }
    }

    /// All ties. Equal ones are in the order of their ranges.
    pub fn strongest_first(&self) -> Vec<((GroupId, GroupId), f64)> {
        let mut all: Vec<_> = self.0.iter().map(|(pair, rate)| (*pair, *rate)).collect();
        all.sort_by(|a, b| b.1.total_cmp(&a.1));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ranges(ids: impl IntoIterator<Item = u64>) -> BTreeSet<GroupId> {
        ids.into_iter().map(GroupId).collect()
    }

    #[test]
    fn rates_do_not_depend_on_how_often_the_planner_asks() {
        let sample = [ranges([1, 2, 3]), ranges([1, 2]), ranges([4]), ranges(1..=17)];
        for seconds in [1, 5, 15] {
            let mut ties = Ties::default();
            for _ in 0..300 / seconds {
                ties.update(&sample, 100 * seconds, Duration::from_secs(seconds));
            }
            let rates: Vec<_> = ties.0.iter().map(|((a, b), rate)| (a.0, b.0, rate.round() as u64)).collect();
            assert_eq!(rates, [(1, 2, 50), (1, 3, 25), (2, 3, 25)]);
            ties.update(&[], 0, Duration::from_secs(300));
            assert!(ties.0.is_empty());
        }
    }

    #[test]
    fn only_the_strongest_ties_are_kept() {
        let mut sample: Vec<_> = (0..100).map(|n| ranges(n * 16..n * 16 + 16)).collect();
        sample.push(ranges([1_598, 1_599]));
        let mut ties = Ties::default();
        ties.update(&sample, 100_000, Duration::from_secs(5));
        assert_eq!(ties.0.len(), TIES_MAX);
        assert!(ties.0.contains_key(&(GroupId(1_598), GroupId(1_599))));
    }
}
