//! The calls of each statement with each of its plans, for each interval of the history.
//!
//! The counts are a part of the entries of [`crate::node::statement_stats`], so a call needs no second lookup. The end of an
//! interval takes them, and visits only the shards that had a call. An entry that is reset or evicted before that
//! leaves its counts in [`Closed`].

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use history::StatementInterval;

use crate::node::statement_stats::{Sample, StatementKey};

/// An interval has records for so many plans, those that took the most time. One more record sums up the others.
const RECORDS_MAX: usize = 128;
/// The text of that record.
pub const OTHER_STATEMENTS: &str = "<other statements>";
/// A statement keeps so many plans. If it runs more of them in one interval, the further ones count as plan 0.
const PLANS_MAX: usize = 16;
/// The same for the texts and outlines of all plans in a shard.
const SHARD_BYTES_MAX: usize = 1 << 20;

/// What a run of a portal has done, beside its [`Sample`].
pub struct Work<'a> {
    /// 0 without a plan.
    pub plan_id: u64,
    /// It is called only for a plan that the statement has not had before.
    pub describe: &'a dyn Fn() -> PlanDescription,
    pub has_failed: bool,
    pub rows_read: u64,
    pub round_trips: u64,
    pub retries: u64,
    pub lock_wait: Duration,
}

/// What the records say about a plan.
#[derive(Default)]
pub struct PlanDescription {
    /// Without constants.
    pub text: String,
    /// See [`crate::node::plan_pins::outline`]. It is empty if the plan cannot be pinned.
    pub outline: Vec<u8>,
}

/// The calls of a statement with one plan in the open interval.
#[derive(Default)]
pub(crate) struct PlanCounts {
    pub(crate) id: u64,
    pub(crate) description: Arc<PlanDescription>,
    /// A portal that is fetched in pieces has several runs for one call.
    later_runs: AtomicU64,
    calls: AtomicU64,
    errors: AtomicU64,
    nanos: AtomicU64,
    max_nanos: AtomicU64,
    rows: AtomicU64,
    rows_read: AtomicU64,
    round_trips: AtomicU64,
    retries: AtomicU64,
    lock_wait_nanos: AtomicU64,
}

pub(crate) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl PlanCounts {
    pub(crate) fn new(id: u64, work: &Work<'_>) -> PlanCounts {
        let description = if id == 0 { PlanDescription::default() } else { (work.describe)() };
        PlanCounts { id, description: Arc::new(description), ..PlanCounts::default() }
    }

    pub(crate) fn add(&self, sample: Sample, work: &Work<'_>) {
        let add = |counter: &AtomicU64, amount: u64| {
            if amount > 0 {
                counter.fetch_add(amount, Relaxed);
            }
        };
        add(if sample.earlier.is_none() { &self.calls } else { &self.later_runs }, 1);
        add(&self.errors, u64::from(work.has_failed));
        add(&self.nanos, nanos(sample.took));
        add(&self.rows, sample.rows);
        add(&self.rows_read, work.rows_read);
        add(&self.round_trips, work.round_trips);
        add(&self.retries, work.retries);
        add(&self.lock_wait_nanos, nanos(work.lock_wait));
        let whole = nanos(sample.earlier.unwrap_or_default().saturating_add(sample.took));
        if whole > self.max_nanos.load(Relaxed) {
            self.max_nanos.fetch_max(whole, Relaxed);
        }
    }

    /// Whether it has run in the open interval.
    pub(crate) fn is_used(&self) -> bool {
        self.calls.load(Relaxed) > 0 || self.later_runs.load(Relaxed) > 0
    }

    pub(crate) fn bytes(&self) -> usize {
        self.description.text.len() + self.description.outline.len()
    }

    /// Takes the counts, if there are any.
    pub(crate) fn take(&mut self, key: StatementKey, text: &Arc<str>) -> Option<Taken> {
        if !self.is_used() {
            return None;
        }
        let take = |counter: &mut AtomicU64| std::mem::take(counter.get_mut());
        take(&mut self.later_runs);
        let total_us = take(&mut self.nanos) / 1000;
        let counts = StatementInterval {
            role: key.role,
            database: key.database,
            query_id: key.query_id,
            plan_id: self.id,
            calls: take(&mut self.calls),
            errors: take(&mut self.errors),
            total_us,
            max_us: take(&mut self.max_nanos) / 1000,
            rows: take(&mut self.rows),
            rows_read: take(&mut self.rows_read),
            round_trips: take(&mut self.round_trips),
            retries: take(&mut self.retries),
            // Waits are sampled, so a short one can count as more than its call.
            lock_wait_us: (take(&mut self.lock_wait_nanos) / 1000).min(total_us),
            ..StatementInterval::default()
        };
        Some(Taken { counts, text: text.clone(), plan: self.description.clone() })
    }
}

/// Whether a statement with the plans `own` may get another one, in a shard with the plans `all`.
pub(crate) fn has_room<'p>(own: &[PlanCounts], all: impl Iterator<Item = &'p PlanCounts>) -> bool {
    own.iter().filter(|plan| plan.is_used()).count() < PLANS_MAX
        && !is_too_large(all.filter(|plan| plan.is_used()))
}

/// Whether a shard with these plans must drop those that are not used.
pub(crate) fn is_too_large<'p>(all: impl Iterator<Item = &'p PlanCounts>) -> bool {
    all.map(PlanCounts::bytes).sum::<usize>() > SHARD_BYTES_MAX
}

/// Gives a statement a plan, unless another session has just done so.
pub(crate) fn add_plan(plans: &mut Vec<PlanCounts>, new: PlanCounts) {
    if plans.iter().any(|plan| plan.id == new.id) {
        return;
    }
    if plans.len() >= PLANS_MAX
        && let Some(oldest) = plans.iter().position(|plan| !plan.is_used())
    {
        plans.remove(oldest);
    }
    // Most statements have one plan.
    plans.reserve_exact(1);
    plans.push(new);
}

/// A record whose texts are not copied yet.
pub(crate) struct Taken {
    counts: StatementInterval,
    text: Arc<str>,
    plan: Arc<PlanDescription>,
}

impl Taken {
    fn key(&self) -> (u32, u32, u64, u64) {
        (self.counts.role, self.counts.database, self.counts.query_id, self.counts.plan_id)
    }
}

/// The counts of the open interval that were taken from their entries.
#[derive(Default)]
pub(crate) struct Closed {
    taken: Vec<Taken>,
    others: Option<StatementInterval>,
}

impl Closed {
    pub(crate) fn add(&mut self, taken: Vec<Taken>) {
        self.taken.extend(taken);
        if self.taken.len() > 8 * RECORDS_MAX {
            self.keep_heaviest(4 * RECORDS_MAX);
        }
    }

    /// The outline of a plan among these.
    pub(crate) fn outline(&self, database: u32, query_id: u64, plan_id: u64) -> Option<Vec<u8>> {
        let is_it = |it: &&Taken| {
            (it.counts.database, it.counts.query_id, it.counts.plan_id) == (database, query_id, plan_id)
        };
        self.taken.iter().find(is_it).map(|it| it.plan.outline.clone())
    }

    fn keep_heaviest(&mut self, count: usize) {
        self.taken.sort_by_key(Taken::key);
        self.taken.dedup_by(|later, first| {
            let is_same = later.key() == first.key();
            if is_same {
                sum_up(&mut first.counts, &later.counts);
            }
            is_same
        });
        self.taken.sort_by_key(|it| Reverse(it.counts.total_us));
        for light in self.taken.drain(count.min(self.taken.len())..) {
            sum_up(self.others.get_or_insert_default(), &light.counts);
        }
    }

    pub(crate) fn into_records(mut self) -> Vec<StatementInterval> {
        self.keep_heaviest(RECORDS_MAX);
        let others = self.others.map(|sum| StatementInterval { text: OTHER_STATEMENTS.to_owned(), ..sum });
        let complete = |Taken { counts, text, plan }: Taken| StatementInterval {
            text: text.to_string(),
            plan: plan.text.clone(),
            outline: plan.outline.clone(),
            ..counts
        };
        self.taken.into_iter().map(complete).chain(others).collect()
    }
}

fn sum_up(sum: &mut StatementInterval, other: &StatementInterval) {
    sum.calls += other.calls;
    sum.errors += other.errors;
    sum.total_us += other.total_us;
    sum.max_us = sum.max_us.max(other.max_us);
    sum.rows = sum.rows.saturating_add(other.rows);
    sum.rows_read += other.rows_read;
    sum.round_trips += other.round_trips;
    sum.retries += other.retries;
    sum.lock_wait_us += other.lock_wait_us;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::statement_stats::StatementStats;

    fn run(stats: &StatementStats, query_id: u64, plan_id: u64, millis: u64) {
        let describe = || PlanDescription { text: format!("plan {plan_id}"), outline: vec![1] };
        let work = Work {
            plan_id,
            describe: &describe,
            has_failed: false,
            rows_read: 2,
            round_trips: 0,
            retries: 0,
            lock_wait: Duration::ZERO,
        };
        let sample = Sample { earlier: None, took: Duration::from_millis(millis), rows: 1 };
        stats.add(StatementKey { role: 10, database: 5, query_id }, sample, Some(&work), String::new);
    }

    #[test]
    fn the_heaviest_of_many_statements_are_kept_and_no_call_is_lost() {
        let stats = StatementStats::new(0);
        // It has one call, so it is among the first that are evicted.
        run(&stats, 1, 7, 5_000);
        (2..20_000).for_each(|id| run(&stats, id, 7, 1));
        let records = stats.close_interval();
        assert_eq!(records.len(), RECORDS_MAX + 1);
        assert_eq!((records[0].query_id, records[0].max_us, &records[0].plan[..]), (1, 5_000_000, "plan 7"));
        assert_eq!((records[RECORDS_MAX].query_id, &records[RECORDS_MAX].text[..]), (0, OTHER_STATEMENTS));
        assert_eq!(records.iter().map(|it| it.calls).sum::<u64>(), 19_999);
        assert_eq!(records.iter().map(|it| it.rows_read).sum::<u64>(), 2 * 19_999);
        assert!(stats.close_interval().is_empty());
    }

    #[test]
    fn further_plans_of_a_statement_count_as_plan_0_until_the_interval_ends() {
        let stats = StatementStats::new(0);
        (1..=20).for_each(|plan_id| run(&stats, 1, plan_id, 1));
        let records = stats.close_interval();
        assert_eq!(records.len(), PLANS_MAX + 1);
        assert_eq!((records[0].plan_id, records[0].calls), (0, 4));
        run(&stats, 1, 20, 1);
        assert_eq!(stats.close_interval()[0].plan, "plan 20");
    }
}
