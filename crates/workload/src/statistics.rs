//! [`Statistics`]: the counts and latencies of transactions, and their columns in the output.

use std::collections::BTreeMap;
use std::time::Duration;

/// Latencies keep this many leading bits, so a percentile is less than 1 % too high.
const PRECISION_BITS: u32 = 8;

#[derive(Clone, Default)]
pub struct Statistics {
    /// The number of completed transactions for each rounded latency in microseconds.
    latencies: BTreeMap<u64, u64>,
    /// Completed transactions that the workload has rolled back on purpose.
    pub rollbacks: u64,
    /// Attempts that ended with a conflict.
    pub retries: u64,
    /// Transactions that an outage has interrupted.
    pub errors: u64,
}

impl Statistics {
    pub fn record(&mut self, latency: Duration) {
        let micros = latency.as_micros() as u64;
        let dropped_bits = (u64::BITS - micros.leading_zeros()).saturating_sub(PRECISION_BITS);
        *self.latencies.entry(micros.next_multiple_of(1_u64 << dropped_bits)).or_default() += 1;
    }

    pub fn merge(&mut self, other: &Statistics) {
        for (micros, count) in &other.latencies {
            *self.latencies.entry(*micros).or_default() += *count;
        }
        self.rollbacks += other.rollbacks;
        self.retries += other.retries;
        self.errors += other.errors;
    }

    pub fn total(parts: &[Statistics]) -> Statistics {
        let mut total = Statistics::default();
        for part in parts {
            total.merge(part);
        }
        total
    }

    pub fn completed(&self) -> u64 {
        self.latencies.values().sum()
    }

    pub fn header(label: &str) -> String {
        let titles =
            ["count", "per_s", "p50_ms", "p90_ms", "p99_ms", "max_ms", "rollbacks", "retries", "errors"];
        columns(label, &titles.map(str::to_owned))
    }

    /// A line below [`Statistics::header`], for transactions that were counted during `period`.
    pub fn line(&self, label: &str, period: Duration) -> String {
        let rate = self.completed() as f64 / period.as_secs_f64();
        let mut cells = vec![self.completed().to_string(), format!("{rate:.1}")];
        for percent in [50, 90, 99, 100] {
            cells.push(match self.percentile_micros(percent) {
                Some(micros) => format!("{:.2}", micros as f64 / 1000.0),
                None => "-".to_owned(),
            });
        }
        cells.extend([self.rollbacks, self.retries, self.errors].map(|count| count.to_string()));
        columns(label, &cells)
    }

    fn percentile_micros(&self, percent: u64) -> Option<u64> {
        let rank = (self.completed() * percent).div_ceil(100);
        let mut seen = 0_u64;
        for (micros, count) in &self.latencies {
            seen += *count;
            if seen >= rank {
                return Some(*micros);
            }
        }
        None
    }
}

fn columns(label: &str, cells: &[String]) -> String {
    cells.iter().fold(format!("{label:<12}"), |line, cell| format!("{line} {cell:>9}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_percentiles_are_within_one_percent() {
        let mut halves = [Statistics::default(), Statistics::default()];
        assert_eq!(halves[0].percentile_micros(50), None);
        for millis in 1..=1000_u64 {
            halves[millis as usize % 2].record(Duration::from_millis(millis));
        }
        let total = Statistics::total(&halves);
        assert_eq!(total.completed(), 1000);
        for percent in [1, 50, 99, 100] {
            let found = total.percentile_micros(percent).unwrap();
            assert!((percent * 10_000..percent * 10_100).contains(&found), "{percent}: {found}");
        }
    }
}
