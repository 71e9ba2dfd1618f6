//! [`Sample`]: the statistics of a table, from all counts and a random sample of its rows.

use std::hash::BuildHasher;

use base::map::HashMap;
use catalog::{Distribution, TableDescriptor, TableStatistics};
use datum::Datum;

/// The sample has at most this many rows, and this many values.
const ROWS_MAX: usize = 30_000;
const VALUES_MAX: usize = 300_000;
/// Larger values are not kept. They count as different from all others.
const VALUE_BYTES_MAX: usize = 128;

pub struct Sample {
    /// `None` stands for a value that is too large.
    rows: Vec<Vec<Option<Datum>>>,
    rows_max: usize,
    seen: u64,
    nulls: Vec<u64>,
}

impl Sample {
    pub fn new(width: usize) -> Sample {
        let rows_max = ROWS_MAX.min(VALUES_MAX / width.max(1));
        Sample { rows: Vec::new(), rows_max, seen: 0, nulls: vec![0; width] }
    }

    /// The size of a row in the sample, in bytes.
    pub fn bytes_of(row: &[Datum]) -> u64 {
        row.iter().map(|value| value.memory_size().min(VALUE_BYTES_MAX) as u64).sum()
    }

    /// Reservoir sampling (Vitter, 1985). Returns whether the sample has grown.
    pub fn add(&mut self, row: &[Datum]) -> bool {
        self.nulls.iter_mut().zip(row).for_each(|(nulls, value)| *nulls += u64::from(value.is_null()));
        self.seen += 1;
        let kept = |value: &Datum| (value.memory_size() <= VALUE_BYTES_MAX).then(|| value.clone());
        if self.rows.len() < self.rows_max {
            self.rows.push(row.iter().map(kept).collect());
            return true;
        }
        // A hash instead of a random number: equal tables get equal statistics, and so equal plans.
        let place = foldhash::quality::FixedState::with_seed(0).hash_one(self.seen) % self.seen;
        if let Some(replaced) = self.rows.get_mut(place as usize) {
            *replaced = row.iter().map(kept).collect();
        }
        false
    }

    /// `taken` is the time at which the scan began.
    pub fn statistics(&self, table: &TableDescriptor, taken: u64) -> TableStatistics {
        let mut statistics = TableStatistics { rows: self.seen as f64, taken, ..TableStatistics::default() };
        for (at, (column, nulls)) in table.columns.iter().zip(&self.nulls).enumerate() {
            let all = self.rows.iter().filter_map(|row| row.get(at));
            let large = all.clone().filter(|value| value.is_none()).count();
            let values: Vec<&Datum> = all.flatten().filter(|value| !value.is_null()).collect();
            let distinct = distinct(&values, large, (self.seen - nulls) as f64);
            statistics.columns.push((column.id, distinct, *nulls as f64 / self.seen.max(1) as f64));
            if Distribution::exists_for(column.ty.ty) && !values.is_empty() {
                let distribution =
                    Distribution::of(column.id, column.ty.ty, values, self.rows.len(), distinct);
                statistics.distributions.push(distribution);
            }
        }
        statistics
    }
}

/// Estimates the distinct values among `total`, from a sample of them (Haas and Stokes, 1998).
fn distinct(values: &[&Datum], large: usize, total: f64) -> f64 {
    let mut counts: HashMap<&Datum, u32> = HashMap::default();
    values.iter().for_each(|value| *counts.entry(value).or_default() += 1);
    let once = (counts.values().filter(|count| **count == 1).count() + large) as f64;
    let (sampled, found) = ((values.len() + large) as f64, (counts.len() + large) as f64);
    if sampled == 0.0 {
        return total;
    }
    (sampled * found / (sampled - once + once * sampled / total)).min(total).round()
}
