//! Metrics and their registry, which renders them in Prometheus' text format.
//!
//! Declare a metric next to the code that it measures and register it once. An update takes no lock. Counters and
//! histograms add to the shard of their thread.
//!
//! Register a name without a prefix: it is rendered as `holdfast_NAME`. Follow Prometheus' conventions (seconds and
//! bytes, `_total` for counters), and add a row to `docs/reference/metrics.md`.

mod process;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::shards::Sharded;

/// A value that only grows.
#[derive(Clone, Default, Debug)]
pub struct Counter(Arc<Sharded<AtomicU64>>);

impl Counter {
    /// Adds one.
    pub fn inc(&self) {
        self.add(1);
    }
    /// Adds `by`.
    pub fn add(&self, by: u64) {
        self.0.local().fetch_add(by, Ordering::Relaxed);
    }
    /// Raises the value to a total that is counted elsewhere.
    pub fn raise_to(&self, total: u64) {
        let others = sum_of(self.0.iter().skip(1));
        self.0.first().fetch_max(total.saturating_sub(others), Ordering::Relaxed);
    }
    /// The value.
    pub fn get(&self) -> u64 {
        sum_of(self.0.iter())
    }
}

fn sum_of<'a>(cells: impl Iterator<Item = &'a AtomicU64>) -> u64 {
    cells.map(|cell| cell.load(Ordering::Relaxed)).fold(0, u64::wrapping_add)
}

/// A value that can grow and shrink.
#[derive(Clone, Default, Debug)]
pub struct Gauge(Arc<AtomicI64>);

impl Gauge {
    /// Sets the value.
    pub fn set(&self, to: i64) {
        self.0.store(to, Ordering::Relaxed);
    }
    /// Adds `by`, which may be negative.
    pub fn add(&self, by: i64) {
        self.0.fetch_add(by, Ordering::Relaxed);
    }
    /// The value.
    pub fn get(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// A gauge with a fraction, such as a number of seconds.
#[derive(Clone, Default, Debug)]
pub struct FloatGauge(Arc<AtomicU64>);

impl FloatGauge {
    /// Sets the value.
    pub fn set(&self, to: f64) {
        self.0.store(to.to_bits(), Ordering::Relaxed);
    }
    /// The value.
    pub fn get(&self) -> f64 {
        f64::from_bits(self.0.load(Ordering::Relaxed))
    }
}

/// The last bucket with an upper end reaches to six days.
const BUCKETS: usize = 40;
/// Prometheus gets those up to nine minutes, because each is a series.
const RENDERED_BUCKETS: usize = 30;

#[derive(Debug)]
struct HistogramCells {
    /// The last one has no upper end.
    buckets: [AtomicU64; BUCKETS + 1],
    sum_nanos: AtomicU64,
    longest_micros: AtomicU64,
}

impl Default for HistogramCells {
    fn default() -> HistogramCells {
        HistogramCells {
            buckets: std::array::from_fn(|_| AtomicU64::new(0)),
            sum_nanos: AtomicU64::new(0),
            longest_micros: AtomicU64::new(0),
        }
    }
}

/// Counts durations in buckets, each twice as wide as the one before, from 1 µs on.
#[derive(Clone, Default, Debug)]
pub struct Histogram(Arc<Sharded<HistogramCells>>);

impl Histogram {
    /// Counts one duration.
    pub fn observe(&self, took: Duration) {
        let nanos = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
        let micros = nanos.div_ceil(1000).max(1);
        let bucket = (64 - (micros - 1).leading_zeros() as usize).min(BUCKETS);
        let cells = self.0.local();
        cells.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        cells.sum_nanos.fetch_add(nanos, Ordering::Relaxed);
        if micros > cells.longest_micros.load(Ordering::Relaxed) {
            cells.longest_micros.fetch_max(micros, Ordering::Relaxed);
        }
    }
    /// The longest duration since the last call, in microseconds.
    pub fn take_longest_micros(&self) -> u64 {
        self.0.iter().map(|cells| cells.longest_micros.swap(0, Ordering::Relaxed)).max().unwrap_or(0)
    }
    /// The number of durations counted.
    pub fn count(&self) -> u64 {
        sum_of(self.0.iter().flat_map(|cells| &cells.buckets))
    }
    /// The count of each bucket. Bucket `i` ends at 2^`i` µs, except the last one, which has no upper end.
    pub fn buckets(&self) -> Vec<u64> {
        (0..=BUCKETS).map(|i| sum_of(self.0.iter().map(|cells| &cells.buckets[i]))).collect()
    }
}

#[derive(Clone)]
enum Metric {
    Counter(Counter),
    Gauge(Gauge),
    FloatGauge(FloatGauge),
    Histogram(Histogram),
}

struct Family {
    help: &'static str,
    series: BTreeMap<String, Metric>,
}

/// All metrics of a node. Cheap to clone.
#[derive(Clone, Default)]
pub struct Registry(Arc<Mutex<BTreeMap<&'static str, Family>>>);

impl Registry {
    /// The counter with this name and these labels. The first call creates it.
    pub fn counter(&self, name: &'static str, labels: &[(&str, &str)], help: &'static str) -> Counter {
        match self.series(name, labels, help, || Metric::Counter(Counter::default())) {
            Metric::Counter(c) => c,
            _ => Counter::default(),
        }
    }

    /// The gauge with this name and these labels. The first call creates it.
    pub fn gauge(&self, name: &'static str, labels: &[(&str, &str)], help: &'static str) -> Gauge {
        match self.series(name, labels, help, || Metric::Gauge(Gauge::default())) {
            Metric::Gauge(g) => g,
            _ => Gauge::default(),
        }
    }

    /// The gauge for fractions with this name and these labels. The first call creates it.
    pub fn float_gauge(&self, name: &'static str, labels: &[(&str, &str)], help: &'static str) -> FloatGauge {
        match self.series(name, labels, help, || Metric::FloatGauge(FloatGauge::default())) {
            Metric::FloatGauge(g) => g,
            _ => FloatGauge::default(),
        }
    }

    /// The histogram (in seconds) with this name and these labels. The first call creates it.
    pub fn histogram(&self, name: &'static str, labels: &[(&str, &str)], help: &'static str) -> Histogram {
        match self.series(name, labels, help, || Metric::Histogram(Histogram::default())) {
            Metric::Histogram(h) => h,
            _ => Histogram::default(),
        }
    }

    fn series(
        &self,
        name: &'static str,
        labels: &[(&str, &str)],
        help: &'static str,
        make: impl FnOnce() -> Metric,
    ) -> Metric {
        let mut key = String::new();
        for (label, value) in labels {
            let sep = if key.is_empty() { "" } else { "," };
            let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            let _ = write!(key, "{sep}{label}=\"{value}\"");
        }
        let mut families = self.0.lock();
        let family = families.entry(name).or_insert_with(|| Family { help, series: BTreeMap::new() });
        family.series.entry(key).or_insert_with(make).clone()
    }

    /// All metrics, and the standard metrics of the process, in Prometheus' text format.
    pub fn render(&self) -> String {
        let mut out = String::new();
        for (name, family) in self.0.lock().iter() {
            let kind = match family.series.values().next() {
                Some(Metric::Counter(_)) => "counter",
                Some(Metric::Gauge(_) | Metric::FloatGauge(_)) => "gauge",
                _ => "histogram",
            };
            family.render(&mut out, &format!("holdfast_{name}"), kind);
        }
        process::render(&mut out);
        out
    }
}

impl Family {
    fn render(&self, out: &mut String, name: &str, kind: &str) {
        let _ = writeln!(out, "# HELP {name} {}\n# TYPE {name} {kind}", self.help);
        for (labels, metric) in &self.series {
            let braced = if labels.is_empty() { String::new() } else { format!("{{{labels}}}") };
            match metric {
                Metric::Counter(c) => drop(writeln!(out, "{name}{braced} {}", c.get())),
                Metric::Gauge(g) => drop(writeln!(out, "{name}{braced} {}", g.get())),
                Metric::FloatGauge(g) => drop(writeln!(out, "{name}{braced} {}", g.get())),
                Metric::Histogram(h) => render_histogram(out, name, labels, h),
            }
        }
    }
}

fn render_histogram(out: &mut String, name: &str, labels: &str, h: &Histogram) {
    let sep = if labels.is_empty() { "" } else { "," };
    let mut seen = 0;
    let in_bucket = |i: usize| sum_of(h.0.iter().map(|cells| &cells.buckets[i]));
    for i in 0..RENDERED_BUCKETS {
        seen += in_bucket(i);
        let le = (1u64 << i) as f64 / 1e6;
        let _ = writeln!(out, "{name}_bucket{{{labels}{sep}le=\"{le}\"}} {seen}");
    }
    let count = seen + (RENDERED_BUCKETS..=BUCKETS).map(in_bucket).sum::<u64>();
    let _ = writeln!(out, "{name}_bucket{{{labels}{sep}le=\"+Inf\"}} {count}");
    let braced = if labels.is_empty() { String::new() } else { format!("{{{labels}}}") };
    let sum = sum_of(h.0.iter().map(|cells| &cells.sum_nanos)) as f64 / 1e9;
    let _ = writeln!(out, "{name}_sum{braced} {sum}\n{name}_count{braced} {count}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renders_in_prometheus_text_format() {
        let registry = Registry::default();
        registry.counter("txn_total", &[("path", "1pc")], "Commits.").add(3);
        registry.counter("txn_total", &[("path", "1pc")], "Commits.").inc();
        registry.gauge("sessions", &[], "Open sessions.").set(-2);
        registry.histogram("commit_seconds", &[], "Commit latency.").observe(Duration::from_micros(3));
        registry.float_gauge("offset_seconds", &[], "An offset.").set(-0.25);
        let text = registry.render();
        assert!(
            text.contains("# TYPE holdfast_offset_seconds gauge\nholdfast_offset_seconds -0.25\n"),
            "{text}"
        );
        assert!(
            text.contains("# TYPE holdfast_txn_total counter\nholdfast_txn_total{path=\"1pc\"} 4\n"),
            "{text}"
        );
        assert!(text.contains("sessions -2\n"), "{text}");
        assert!(text.contains("commit_seconds_bucket{le=\"0.000002\"} 0\n"), "{text}");
        assert!(text.contains("commit_seconds_bucket{le=\"0.000004\"} 1\n"), "{text}");
        assert!(text.contains("commit_seconds_count 1\n"), "{text}");
    }

    #[test]
    fn the_shards_of_all_threads_add_up() {
        let registry = Registry::default();
        let counter = registry.counter("calls_total", &[], "Calls.");
        let histogram = registry.histogram("call_seconds", &[], "Their time.");
        std::thread::scope(|scope| {
            for _ in 0..5 {
                scope.spawn(|| {
                    counter.add(2);
                    histogram.observe(Duration::from_secs(60));
                });
            }
        });
        counter.raise_to(7);
        assert_eq!((counter.get(), histogram.count()), (10, 5));
        counter.raise_to(12);
        assert_eq!(counter.get(), 12);
        assert!(
            registry
                .render()
                .contains("{le=\"33.554432\"} 0\nholdfast_call_seconds_bucket{le=\"67.108864\"} 5\n")
        );
        assert!(registry.render().contains("call_seconds_sum 300\nholdfast_call_seconds_count 5\n"));
    }
}
