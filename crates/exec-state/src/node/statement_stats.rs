//! [`StatementStats`]: how often each statement has run at this node, and for how long.
//!
//! A statement that is known takes the read lock of one shard, and adds to atomic counters. Only a new one takes the
//! write lock. A full shard drops the statements that were used least. Nothing is stored on disk.
//!
//! An entry also has the counts for the history: see [`crate::node::statement_intervals`].

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::time::Duration;

use base::map::HashMap;
use history::StatementInterval;
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};

use crate::node::statement_intervals::{Closed, PlanCounts, Taken, Work, add_plan, has_room, is_too_large};

const SHARDS: usize = 40;
/// A node keeps 5,000 statements, as PostgreSQL does.
const SHARD_ENTRIES_MAX: usize = 125;
/// A full shard drops this many at once.
const EVICTED: usize = 12;
/// At each eviction, earlier calls lose weight. So statements that no longer run leave in the end.
const DECAY: f64 = 0.95;
/// Longer texts are cut.
pub const TEXT_BYTES_MAX: usize = 2048;

/// What the calls of a row have in common. In a filter, 0 matches all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StatementKey {
    /// The OID of the current role.
    pub role: u32,
    /// The OID of the database.
    pub database: u32,
    /// See [`sql::Parsed::fingerprint`].
    pub query_id: u64,
}

impl StatementKey {
    fn matches(&self, key: &StatementKey) -> bool {
        [0, key.role].contains(&self.role)
            && [0, key.database].contains(&self.database)
            && [0, key.query_id].contains(&self.query_id)
    }
}

/// The statistics of one statement. Times are in milliseconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StatementRow {
    /// Which statement.
    pub key: StatementKey,
    /// Its text without constants.
    pub text: String,
    /// How often it has succeeded.
    pub calls: u64,
    /// The rows that it has returned or changed.
    pub rows: u64,
    /// The time of all calls.
    pub total_ms: f64,
    /// The shortest call.
    pub min_ms: f64,
    /// The longest call.
    pub max_ms: f64,
    /// The sum of the squared times.
    squares: f64,
    /// Not a part of the message, which older versions understand: see [`StatementReport::with_multi_range`].
    #[serde(skip)]
    pub multi_range: MultiRangeCalls,
}

/// The calls of a statement that have written in a transaction which then committed in several ranges.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct MultiRangeCalls {
    /// Their number.
    pub calls: u64,
    /// The sum of the ranges of their commits.
    ranges: u64,
    /// The most ranges of one commit.
    pub ranges_max: u64,
}

impl MultiRangeCalls {
    /// The mean number of ranges of their commits.
    pub fn mean_ranges(&self) -> f64 {
        // A call that is being counted must not move it past the maximum.
        (self.ranges as f64 / self.calls.max(1) as f64).min(self.ranges_max as f64)
    }

    fn add(&mut self, other: MultiRangeCalls) {
        self.calls = self.calls.saturating_add(other.calls);
        self.ranges = self.ranges.saturating_add(other.ranges);
        self.ranges_max = self.ranges_max.max(other.ranges_max);
    }
}

impl StatementRow {
    /// The mean time of a call.
    pub fn mean_ms(&self) -> f64 {
        // Rounding, or a call that is being counted, must not move it past these.
        (self.total_ms / self.calls.max(1) as f64).max(self.min_ms).min(self.max_ms)
    }

    /// The standard deviation of the times.
    pub fn stddev_ms(&self) -> f64 {
        match self.calls {
            0 | 1 => 0.0,
            calls => (self.squares / calls as f64 - self.mean_ms().powi(2)).max(0.0).sqrt(),
        }
    }

    pub(crate) fn add(&mut self, other: &StatementRow) {
        self.calls = self.calls.saturating_add(other.calls);
        self.rows = self.rows.saturating_add(other.rows);
        self.total_ms += other.total_ms;
        self.squares += other.squares;
        self.multi_range.add(other.multi_range);
        self.min_ms = self.min_ms.min(other.min_ms);
        self.max_ms = self.max_ms.max(other.max_ms);
    }
}

/// The statistics of one node, or of several.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StatementReport {
    /// The statements.
    pub rows: Vec<StatementRow>,
    /// How often statements were dropped for lack of room.
    pub evictions: u64,
    /// The last full reset or start of a node: microseconds since 2000-01-01 UTC.
    pub since: i64,
}

impl StatementReport {
    /// The form in which the report keeps [`StatementRow::multi_range`] on the way to another node.
    pub fn with_multi_range(self) -> (StatementReport, Vec<MultiRangeCalls>) {
        let counts = self.rows.iter().map(|row| row.multi_range).collect();
        (self, counts)
    }

    /// The inverse of [`StatementReport::with_multi_range`].
    pub fn received((mut report, counts): (StatementReport, Vec<MultiRangeCalls>)) -> StatementReport {
        for (row, multi_range) in report.rows.iter_mut().zip(counts) {
            row.multi_range = multi_range;
        }
        report
    }
}

/// One run of a portal.
#[derive(Clone, Copy)]
pub struct Sample {
    /// The time of its earlier runs, if the client fetches its rows in pieces. They all are one call.
    pub earlier: Option<Duration>,
    pub took: Duration,
    pub rows: u64,
}

#[derive(Default)]
struct Entry {
    text: Arc<str>,
    plans: Vec<PlanCounts>,
    /// pg_stat_statements shows the entry once a call has succeeded.
    calls: AtomicU64,
    rows: AtomicU64,
    nanos: AtomicU64,
    min_nanos: AtomicU64,
    max_nanos: AtomicU64,
    /// The bits of an `f64`, in squared milliseconds.
    squares: AtomicU64,
    /// The three fields of [`MultiRangeCalls`].
    multi_range_calls: AtomicU64,
    ranges: AtomicU64,
    ranges_max: AtomicU64,
    /// The weight of its calls at the last eviction, and their number then.
    usage: (f64, u64),
}

fn millis(nanos: u64) -> f64 {
    nanos as f64 / 1e6
}

impl Entry {
    fn add(&self, Sample { earlier, took, rows }: Sample) {
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let before = earlier.map_or(0, nanos);
        let whole = before.saturating_add(nanos(took));
        if earlier.is_none() {
            self.calls.fetch_add(1, Relaxed);
        }
        self.nanos.fetch_add(nanos(took), Relaxed);
        if rows > 0 {
            self.rows.fetch_add(rows, Relaxed);
        }
        if whole < self.min_nanos.load(Relaxed) {
            self.min_nanos.fetch_min(whole, Relaxed);
        }
        if whole > self.max_nanos.load(Relaxed) {
            self.max_nanos.fetch_max(whole, Relaxed);
        }
        let more = millis(whole).powi(2) - millis(before).powi(2);
        self.squares.update(Relaxed, Relaxed, |sum| (f64::from_bits(sum) + more).to_bits());
    }

    /// Takes the counts of the open interval.
    fn take_plans(&mut self, key: StatementKey, taken: &mut Vec<Taken>) {
        let text = &self.text;
        taken.extend(self.plans.iter_mut().filter_map(|plan| plan.take(key, text)));
    }

    fn row(&self, key: StatementKey) -> StatementRow {
        StatementRow {
            key,
            text: self.text.to_string(),
            calls: self.calls.load(Relaxed),
            rows: self.rows.load(Relaxed),
            total_ms: millis(self.nanos.load(Relaxed)),
            min_ms: millis(self.min_nanos.load(Relaxed)),
            max_ms: millis(self.max_nanos.load(Relaxed)),
            squares: f64::from_bits(self.squares.load(Relaxed)),
            multi_range: MultiRangeCalls {
                calls: self.multi_range_calls.load(Relaxed),
                ranges: self.ranges.load(Relaxed),
                ranges_max: self.ranges_max.load(Relaxed),
            },
        }
    }
}

/// Aligned, so that two locks do not share a cache line.
#[derive(Default)]
#[repr(align(64))]
struct Shard {
    entries: RwLock<HashMap<StatementKey, Entry>>,
    /// A plan in it has run in the open interval.
    is_used: AtomicBool,
}

impl Shard {
    /// Counts a run in one of its entries. Returns `false`, and counts nothing, if the entry lacks the plan.
    fn count(&self, entry: &Entry, plan_id: u64, sample: Sample, work: Option<&Work<'_>>) -> bool {
        if let Some(work) = work {
            let Some(plan) = entry.plans.iter().find(|plan| plan.id == plan_id) else { return false };
            plan.add(sample, work);
            if !self.is_used.load(Relaxed) {
                self.is_used.store(true, Relaxed);
            }
        }
        // The beginning of this call may have been reset or evicted.
        let is_orphan = sample.earlier.is_some() && entry.calls.load(Relaxed) == 0;
        if !is_orphan && !work.is_some_and(|work| work.has_failed) {
            entry.add(sample);
        }
        true
    }
}

/// The counters and times of the statements that have run at this node, in shards.
pub struct StatementStats {
    shards: Vec<Shard>,
    evictions: AtomicU64,
    since: AtomicI64,
    /// It is locked after a shard.
    closed: Mutex<Closed>,
}

impl StatementStats {
    pub(crate) fn new(now: i64) -> StatementStats {
        let shards = std::iter::repeat_with(Shard::default).take(SHARDS).collect();
        StatementStats {
            shards,
            evictions: AtomicU64::new(0),
            since: AtomicI64::new(now),
            closed: Mutex::default(),
        }
    }

    /// Counts a run, and with `work` also for the history. `text` is called only for a new statement.
    pub fn add(
        &self,
        key: StatementKey,
        sample: Sample,
        work: Option<&Work<'_>>,
        text: impl FnOnce() -> String,
    ) {
        let shard = self.shard(key);
        let mut plan_id = work.map_or(0, |work| work.plan_id);
        let known_text = {
            let entries = shard.entries.read();
            let known = entries.get(&key);
            if known.is_some_and(|entry| shard.count(entry, plan_id, sample, work)) {
                return;
            }
            let own = known.map(|entry| entry.plans.as_slice()).unwrap_or_default();
            if plan_id != 0 && !has_room(own, entries.values().flat_map(|entry| &entry.plans)) {
                plan_id = 0;
                if known.is_some_and(|entry| shard.count(entry, plan_id, sample, work)) {
                    return;
                }
            }
            known.map(|entry| entry.text.clone())
        };
        let text = known_text.unwrap_or_else(|| text().into());
        let plan = work.map(|work| PlanCounts::new(plan_id, work));
        let mut entries = shard.entries.write();
        if entries.len() >= SHARD_ENTRIES_MAX && !entries.contains_key(&key) {
            let taken = evict(&mut entries);
            self.closed.lock().add(taken);
            self.evictions.fetch_add(1, Relaxed);
        }
        if plan_id != 0 && is_too_large(entries.values().flat_map(|entry| &entry.plans)) {
            entries.values_mut().for_each(|entry| entry.plans.retain(PlanCounts::is_used));
        }
        let new = || Entry { text, min_nanos: AtomicU64::new(u64::MAX), ..Entry::default() };
        let entry = entries.entry(key).or_insert_with(new);
        if let Some(plan) = plan {
            add_plan(&mut entry.plans, plan);
        }
        shard.count(entry, plan_id, sample, work);
    }

    /// Ends the open interval. Returns its records, without their times.
    pub(crate) fn close_interval(&self) -> Vec<StatementInterval> {
        let mut taken = Vec::new();
        for shard in self.shards.iter().filter(|shard| shard.is_used.load(Relaxed)) {
            // With the write lock, all counts of a call fall into one interval.
            let mut entries = shard.entries.write();
            shard.is_used.store(false, Relaxed);
            entries.iter_mut().for_each(|(key, entry)| entry.take_plans(*key, &mut taken));
        }
        let mut closed = std::mem::take(&mut *self.closed.lock());
        closed.add(taken);
        closed.into_records()
    }

    /// The outline of a plan that a statement has had, for any role.
    pub(crate) fn outline(&self, database: u32, query_id: u64, plan_id: u64) -> Option<Vec<u8>> {
        let of_shard = |shard: &Shard| {
            let entries = shard.entries.read();
            let own = entries.iter().filter(|(key, _)| (key.database, key.query_id) == (database, query_id));
            let plan = own.flat_map(|(_, entry)| &entry.plans).find(|plan| plan.id == plan_id)?;
            Some(plan.description.outline.clone())
        };
        self.shards
            .iter()
            .find_map(of_shard)
            .or_else(|| self.closed.lock().outline(database, query_id, plan_id))
    }

    /// So many counted calls of a statement have written in a transaction that has committed in several ranges.
    pub fn add_multi_range(&self, key: StatementKey, calls: u64, ranges: u32) {
        let ranges_max = u64::from(ranges);
        if let Some(entry) = self.shard(key).entries.read().get(&key) {
            if ranges_max > entry.ranges_max.load(Relaxed) {
                entry.ranges_max.fetch_max(ranges_max, Relaxed);
            }
            entry.ranges.fetch_add(calls * ranges_max, Relaxed);
            entry.multi_range_calls.fetch_add(calls, Relaxed);
        }
    }

    fn shard(&self, key: StatementKey) -> &Shard {
        let mixed = key.query_id ^ u64::from(key.role) << 8 ^ u64::from(key.database) << 32;
        &self.shards[(mixed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize % SHARDS]
    }

    /// The statements that have succeeded.
    pub(crate) fn report(&self) -> StatementReport {
        let mut rows = Vec::new();
        for shard in &self.shards {
            let entries = shard.entries.read();
            let shown = entries.iter().filter(|(_, entry)| entry.calls.load(Relaxed) > 0);
            rows.extend(shown.map(|(key, entry)| entry.row(*key)));
        }
        StatementReport { rows, evictions: self.evictions.load(Relaxed), since: self.since.load(Relaxed) }
    }

    /// Forgets the statements that match a filter.
    pub(crate) fn reset(&self, filter: StatementKey, now: i64) {
        for shard in &self.shards {
            let mut taken = Vec::new();
            shard.entries.write().retain(|key, entry| {
                if filter.matches(key) {
                    entry.take_plans(*key, &mut taken);
                }
                !filter.matches(key)
            });
            self.closed.lock().add(taken);
        }
        if filter == StatementKey::default() {
            self.evictions.store(0, Relaxed);
            self.since.store(now, Relaxed);
        }
    }
}

/// Returns what the entries that leave have counted in the open interval.
fn evict(entries: &mut HashMap<StatementKey, Entry>) -> Vec<Taken> {
    let mut by_usage = Vec::with_capacity(entries.len());
    for (key, entry) in entries.iter_mut() {
        let (calls, (weight, counted)) = (*entry.calls.get_mut(), entry.usage);
        entry.usage = (weight * DECAY + (calls - counted) as f64, calls);
        by_usage.push((entry.usage.0, *key));
    }
    by_usage.sort_unstable_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1)));
    let mut taken = Vec::new();
    for (_, key) in by_usage.iter().take(EVICTED) {
        if let Some(mut entry) = entries.remove(key) {
            entry.take_plans(*key, &mut taken);
        }
    }
    taken
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(query_id: u64) -> StatementKey {
        StatementKey { role: 10, database: 5, query_id }
    }

    fn sample(millis: u64) -> Sample {
        Sample { earlier: None, took: Duration::from_millis(millis), rows: 1 }
    }

    #[test]
    fn the_times_of_two_nodes_add_up() {
        let row = |times: &[u64]| {
            let entry = Entry { min_nanos: AtomicU64::new(u64::MAX), ..Entry::default() };
            times.iter().for_each(|time| entry.add(sample(*time)));
            entry.row(key(1))
        };
        let mut sum = row(&[4, 4, 4, 9]);
        sum.add(&row(&[5, 5, 7, 2]));
        assert_eq!((sum.calls, sum.total_ms, sum.min_ms, sum.max_ms), (8, 40.0, 2.0, 9.0));
        assert_eq!((sum.mean_ms(), sum.stddev_ms()), (5.0, 2.0));
    }

    #[test]
    fn many_rare_statements_do_not_evict_a_frequent_one() {
        let stats = StatementStats::new(0);
        (0..100).for_each(|_| stats.add(key(0), sample(1), None, String::new));
        (1..30_000).for_each(|id| stats.add(key(id), sample(1), None, String::new));
        let kept: usize = stats.shards.iter().map(|shard| shard.entries.read().len()).sum();
        assert!((4_000..=5_000).contains(&kept), "{kept}");
        let calls = stats
            .shards
            .iter()
            .find_map(|shard| Some(shard.entries.read().get(&key(0))?.calls.load(Relaxed)));
        assert_eq!(calls, Some(100));
    }
}
