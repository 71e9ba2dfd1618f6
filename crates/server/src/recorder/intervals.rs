//! [`Intervals`]: makes the [`Metrics`] of each interval from totals that only grow.

use std::time::Duration;

use base::env::CpuReading;
use history::{Metrics, Record};
use storage::EngineStats;
use tokio::time::Instant;

use crate::worse_plans::PlanWatch;

/// The interval that is open.
pub struct Intervals {
    /// The node has refused writes for lack of space in it.
    pub was_full: bool,
    /// The last measurement of the disk.
    pub disk: EngineStats,
    /// What the plans have cost in the earlier intervals.
    pub plans: PlanWatch,
    start: Totals,
}

struct Totals {
    taken: Instant,
    statements: u64,
    errors: u64,
    retries: u64,
    latency_buckets: Vec<u64>,
    cpu: CpuReading,
}

impl Intervals {
    /// Begins the first interval.
    pub fn new(sql: &exec::Node) -> Intervals {
        Intervals {
            was_full: false,
            disk: EngineStats::default(),
            plans: PlanWatch::default(),
            start: Totals::of(sql),
        }
    }

    /// When the open interval has begun.
    pub fn begun(&self) -> Instant {
        self.start.taken
    }

    /// Records the open interval, and begins the next one.
    pub fn close(&mut self, sql: &exec::Node) {
        let start = std::mem::replace(&mut self.start, Totals::of(sql));
        let end = &self.start;
        let length = end.taken.duration_since(start.taken);
        let buckets = end.latency_buckets.iter().zip(&start.latency_buckets);
        let latencies: Vec<u64> = buckets.map(|(end, start)| end.saturating_sub(*start)).collect();
        let longest_us = sql.counters.seconds.take_longest_micros();
        let sessions = sql.session_counts();
        let memory = base::heap::resident().unwrap_or_default();
        let statements = sql.close_statement_interval(length);
        statements.iter().for_each(|interval| self.plans.add(interval));
        for worse in statements.iter().filter_map(|interval| self.plans.judge(interval)) {
            sql.record(Record::Event(worse.to_event()));
        }
        sql.record(Record::Metrics(Metrics {
            at: sql.now(),
            interval_us: micros(length),
            statements: end.statements.saturating_sub(start.statements),
            errors: end.errors.saturating_sub(start.errors),
            retries: end.retries.saturating_sub(start.retries),
            latency_p50_us: quantile_us(&latencies, longest_us, 0.5),
            latency_p99_us: quantile_us(&latencies, longest_us, 0.99),
            cpu_us: micros(end.cpu.used.saturating_sub(start.cpu.used)),
            cpus: end.cpu.cores,
            memory_bytes: memory.anonymous + memory.of_files,
            disk_bytes: self.disk.volume_used_bytes.saturating_add(self.disk.volume_free_bytes),
            disk_free_bytes: self.disk.volume_free_bytes,
            is_disk_full: std::mem::take(&mut self.was_full),
            sessions: sessions.sessions,
            active_sessions: sessions.active,
            waiting_sessions: sessions.waiting,
            oldest_transaction_us: micros(sessions.oldest_transaction),
        }));
    }
}

impl Totals {
    fn of(sql: &exec::Node) -> Totals {
        Totals {
            taken: Instant::now(),
            statements: sql.counters.statements.get(),
            errors: sql.counters.errors.get(),
            retries: sql.counters.retries.get(),
            latency_buckets: sql.counters.seconds.buckets(),
            cpu: sql.env.cpu().reading(),
        }
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// Estimates a quantile from [buckets](base::metrics::Histogram::buckets), as Prometheus does: the values are taken to be
/// spread evenly in their bucket. The bucket of the longest value ends with it. Without values it is 0.
fn quantile_us(buckets: &[u64], longest_us: u64, quantile: f64) -> u64 {
    let mut rank = buckets.iter().sum::<u64>() as f64 * quantile;
    for (index, count) in buckets.iter().enumerate().filter(|(_, count)| **count > 0) {
        let count = *count as f64;
        if rank <= count {
            let start = (1_u64 << index) / 2;
            let end = 1_u64 << index;
            let end = if longest_us > start { end.min(longest_us) } else { end };
            return start + ((end - start) as f64 * rank / count).round() as u64;
        }
        rank -= count;
    }
    0
}

#[cfg(test)]
mod tests {
    use base::metrics::Histogram;

    use super::*;

    #[test]
    fn quantiles_are_estimated_within_their_buckets() {
        let histogram = Histogram::default();
        assert_eq!(quantile_us(&histogram.buckets(), 0, 0.5), 0);
        for micros in [vec![100; 80], vec![3000; 19], vec![600_000_000]].concat() {
            histogram.observe(Duration::from_micros(micros));
        }
        let (buckets, longest_us) = (histogram.buckets(), histogram.take_longest_micros());
        assert_eq!(quantile_us(&buckets, longest_us, 0.5), 64 + 40);
        assert!((2048..=4096).contains(&quantile_us(&buckets, longest_us, 0.9)));
        assert_eq!(quantile_us(&buckets, longest_us, 1.0), 600_000_000);
        assert_eq!(histogram.take_longest_micros(), 0);
    }
}
