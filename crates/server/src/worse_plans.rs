//! [`WorsePlan`]: a statement has got a much slower plan. `PlanWatch` notices that at each node.
//!
//! The event outlasts the records of the quicker plan, so the console can name the problem for as long as the slower
//! plan runs. It has only ids and times, and it is an event of the node: only those who see all statements see it.

use std::collections::BTreeMap;

use history::{Event, StatementInterval};

const KIND: &str = "worse plan";
/// A plan is worse than another one if a call takes so many times as long, and so many milliseconds more.
const WORSE_TIMES: f64 = 2.0;
const WORSE_MILLIS: f64 = 1.0;
/// Fewer calls say nothing about a plan.
pub const CALLS_MIN: u64 = 3;
/// A node watches the statements that it has run last, and their last plans. They take about 1 MB.
const STATEMENTS_MAX: usize = 4096;
const PLANS_MAX: usize = 4;
/// Plans may take turns all day, so each is reported at most once in this time.
const REPORT_PAUSE_US: i64 = 3_600_000_000;

/// Whether the mean times of two plans differ enough to be a problem.
pub fn is_much_slower(new_millis: f64, old_millis: f64) -> bool {
    new_millis >= (old_millis * WORSE_TIMES).max(old_millis + WORSE_MILLIS)
}

/// A change to a much slower plan.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WorsePlan {
    /// The end of the first interval with the slower plan.
    pub since: i64,
    /// The database of the statement.
    pub database: u32,
    /// Its fingerprint.
    pub query_id: u64,
    /// The slower plan.
    pub plan_id: u64,
    /// The quicker plan.
    pub earlier_plan_id: u64,
    /// The mean time of a call with the earlier plan, without waits for locks.
    pub earlier_work_us: u64,
}

impl WorsePlan {
    /// Its record. [`WorsePlan::of_event`] reads the numbers in this order, also from the files of earlier releases.
    pub fn to_event(self) -> Event {
        let detail = format!(
            "plan {} of statement {} in database {} is much slower than plan {} with {} µs for a call",
            self.plan_id.cast_signed(),
            self.query_id.cast_signed(),
            self.database,
            self.earlier_plan_id.cast_signed(),
            self.earlier_work_us
        );
        Event { at: self.since, kind: KIND.to_owned(), detail, client: None }
    }

    /// `None` for an event of another kind.
    pub fn of_event(event: &Event) -> Option<WorsePlan> {
        if event.kind != KIND {
            return None;
        }
        let mut numbers = event.detail.split(' ').filter_map(|word| word.parse::<i64>().ok());
        Some(WorsePlan {
            since: event.at,
            plan_id: numbers.next()?.cast_unsigned(),
            query_id: numbers.next()?.cast_unsigned(),
            database: u32::try_from(numbers.next()?).ok()?,
            earlier_plan_id: numbers.next()?.cast_unsigned(),
            earlier_work_us: u64::try_from(numbers.next()?).ok()?,
        })
    }
}

/// What the plans of the statements of one node have cost.
#[derive(Default)]
pub(crate) struct PlanWatch {
    /// By database and fingerprint.
    statements: BTreeMap<(u32, u64), Watched>,
}

#[derive(Default)]
struct Watched {
    /// The last one is in use.
    plans: Vec<PlanCost>,
    /// The first interval and the calls of that plan since another one was used.
    since: i64,
    calls: u64,
    seen_at: i64,
}

#[derive(Default)]
struct PlanCost {
    id: u64,
    calls: u64,
    work_us: u64,
    /// [`Watched::since`] at its last report.
    reported_since: Option<i64>,
}

impl PlanCost {
    fn mean_us(&self) -> u64 {
        self.work_us / self.calls.max(1)
    }
}

impl PlanWatch {
    /// Counts an interval. They must come by time.
    pub fn add(&mut self, interval: &StatementInterval) {
        if interval.plan_id == 0 {
            return;
        }
        if self.statements.len() >= STATEMENTS_MAX {
            let mut times: Vec<i64> = self.statements.values().map(|watched| watched.seen_at).collect();
            let median = *times.select_nth_unstable(STATEMENTS_MAX / 2).1;
            self.statements.retain(|_, watched| watched.seen_at > median);
        }
        let watched = self.statements.entry((interval.database, interval.query_id)).or_default();
        if watched.plans.last().is_none_or(|plan| plan.id != interval.plan_id) {
            watched.since = interval.at;
            watched.calls = 0;
        }
        let mut plan = match watched.plans.iter().position(|plan| plan.id == interval.plan_id) {
            Some(place) => watched.plans.remove(place),
            None => PlanCost { id: interval.plan_id, ..PlanCost::default() },
        };
        plan.calls = plan.calls.saturating_add(interval.calls);
        plan.work_us = plan.work_us.saturating_add(interval.total_us.saturating_sub(interval.lock_wait_us));
        if watched.plans.len() == PLANS_MAX {
            watched.plans.remove(0);
        }
        watched.plans.push(plan);
        watched.calls = watched.calls.saturating_add(interval.calls);
        watched.seen_at = interval.at;
    }

    /// Says once that the statement of an interval has got a worse plan. Add all intervals of that moment first.
    pub fn judge(&mut self, interval: &StatementInterval) -> Option<WorsePlan> {
        let (database, query_id) = (interval.database, interval.query_id);
        let watched = self.statements.get_mut(&(database, query_id))?;
        let since = watched.since;
        let (plan, others) = watched.plans.split_last_mut()?;
        // The interval of a change has both plans, in any order. So only the next one tells which has stayed.
        let has_stayed = watched.seen_at > since && watched.calls >= CALLS_MIN;
        let is_reported =
            plan.reported_since.is_some_and(|then| since < then.saturating_add(REPORT_PAUSE_US));
        if !has_stayed || is_reported {
            return None;
        }
        let millis = |plan: &PlanCost| plan.mean_us() as f64 / 1e3;
        let new_millis = millis(plan);
        let earlier =
            others.iter().rfind(|old| old.calls >= CALLS_MIN && is_much_slower(new_millis, millis(old)))?;
        plan.reported_since = Some(since);
        Some(WorsePlan {
            since,
            database,
            query_id,
            plan_id: plan.id,
            earlier_plan_id: earlier.id,
            earlier_work_us: earlier.mean_us(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is reported for intervals with ten calls: their moment, their plan, and the milliseconds of a call.
    fn reports(intervals: &[(i64, u64, u64)]) -> Vec<WorsePlan> {
        let mut watch = PlanWatch::default();
        let report = |&(at, plan_id, millis): &(i64, u64, u64)| {
            let interval = StatementInterval {
                at,
                plan_id,
                query_id: u64::MAX,
                calls: 10,
                total_us: millis * 10_000,
                ..StatementInterval::default()
            };
            watch.add(&interval);
            watch.judge(&interval)
        };
        intervals.iter().filter_map(report).collect()
    }

    #[test]
    fn a_slow_plan_that_stays_is_reported_once() {
        let found = reports(&[(1, 7, 1), (2, 8, 50), (3, 8, 50), (4, 8, 50), (5, 7, 1), (6, 7, 1)]);
        assert_eq!(found.len(), 1);
        assert_eq!((found[0].since, found[0].plan_id, found[0].earlier_work_us), (2, 8, 1000));
        assert_eq!(WorsePlan::of_event(&found[0].to_event()), Some(found[0]));
    }

    #[test]
    fn a_quicker_plan_is_not_reported() {
        assert!(reports(&[(1, 8, 50), (2, 7, 1), (2, 8, 50), (3, 7, 1), (4, 7, 1)]).is_empty());
    }
}
