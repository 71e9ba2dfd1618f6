//! [`Cost`]: the sums of the intervals of a statement or a plan, and the changes of plans that they show.

use std::collections::BTreeMap;

use base::NodeId;
use history::StatementInterval;
use server::worse_plans::{CALLS_MIN, is_much_slower};

use super::past::micros;

/// Each plan is compared with each other one, and a statement can have a plan for each of thousands of schemas.
pub const PLANS_MAX: usize = 100;

/// The sums of some intervals.
pub struct Cost<'a> {
    /// The intervals by time. There is at least one.
    pub intervals: Vec<&'a StatementInterval>,
    pub first: &'a StatementInterval,
    pub last: &'a StatementInterval,
}

impl<'a> Cost<'a> {
    /// One for each key, the highest total time first.
    pub fn by<K: Ord>(
        intervals: impl Iterator<Item = &'a StatementInterval>,
        key: fn(&StatementInterval) -> K,
    ) -> Vec<Cost<'a>> {
        let mut all: BTreeMap<K, Cost<'a>> = BTreeMap::new();
        for interval in intervals {
            let new = Cost { intervals: Vec::new(), first: interval, last: interval };
            let cost = all.entry(key(interval)).or_insert(new);
            cost.intervals.push(interval);
            cost.last = interval;
        }
        let mut all: Vec<Cost<'a>> = all.into_values().collect();
        all.sort_by_cached_key(|cost| std::cmp::Reverse(cost.sum(|it| it.total_us)));
        all
    }

    pub fn sum(&self, of: fn(&StatementInterval) -> u64) -> u64 {
        self.intervals.iter().fold(0, |sum: u64, interval| sum.saturating_add(of(interval)))
    }

    pub fn calls(&self) -> u64 {
        self.sum(|it| it.calls)
    }

    pub fn per_call(&self, of: fn(&StatementInterval) -> u64) -> f64 {
        self.sum(of) as f64 / self.calls().max(1) as f64
    }

    /// The mean time in milliseconds without the waits for locks, which are not the fault of a plan.
    pub fn work_millis(&self) -> f64 {
        self.per_call(|it| it.total_us.saturating_sub(it.lock_wait_us)) / 1e3
    }

    /// Whether this plan has taken the place of an earlier one that was much quicker.
    pub fn is_worse_than(&self, earlier: &Cost<'_>) -> bool {
        let (new, old) = (self.work_millis(), earlier.work_millis());
        let (from, to) = (self.first.at, self.last.at - micros(self.last.interval_us));
        // Plans that are used side by side belong to different parameters.
        let beside =
            earlier.intervals.iter().filter(|it| it.at - micros(it.interval_us) >= from && it.at <= to);
        self.first.database == earlier.first.database
            && earlier.first.at < self.first.at
            && self.calls().min(earlier.calls()) >= CALLS_MIN
            && is_much_slower(new, old)
            && beside.map(|it| it.calls).sum::<u64>() < self.calls()
    }
}

/// The plans in the intervals of one statement, in the order in which they came. Of more than [`PLANS_MAX`], those
/// with the highest total time.
pub fn plans<'a>(intervals: impl Iterator<Item = &'a StatementInterval>) -> Vec<Cost<'a>> {
    let mut plans = Cost::by(intervals.filter(|it| it.plan_id != 0), |it| (it.database, it.plan_id));
    plans.truncate(PLANS_MAX);
    plans.sort_by_key(|plan| plan.first.at);
    plans
}

/// A node has begun to use another plan for most calls of a statement.
pub struct PlanChange<'a> {
    pub node: NodeId,
    pub before: &'a StatementInterval,
    pub after: &'a StatementInterval,
}

/// The changes in the intervals of one statement, by time.
pub fn plan_changes(intervals: &[(NodeId, StatementInterval)]) -> Vec<PlanChange<'_>> {
    let mut most_used: BTreeMap<(i64, NodeId, u32), &StatementInterval> = BTreeMap::new();
    for (node, interval) in intervals.iter().filter(|(_, it)| it.plan_id != 0) {
        let known = most_used.entry((interval.at, *node, interval.database)).or_insert(interval);
        if interval.calls > known.calls {
            *known = interval;
        }
    }
    let mut at_node: BTreeMap<(NodeId, u32), &StatementInterval> = BTreeMap::new();
    let mut anywhere: BTreeMap<u32, &StatementInterval> = BTreeMap::new();
    let mut changes = Vec::new();
    for ((_, node, database), after) in most_used {
        // A client may have come from another node.
        let elsewhere = anywhere.insert(database, after);
        let before = at_node.insert((node, database), after).or(elsewhere);
        if let Some(before) = before.filter(|before| before.plan_id != after.plan_id) {
            changes.push(PlanChange { node, before, after });
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Intervals with ten calls: their second, their plan, and the milliseconds of a call.
    fn intervals(all: &[(i64, u64, u64)]) -> Vec<(NodeId, StatementInterval)> {
        let interval = |&(second, plan_id, millis): &(i64, u64, u64)| StatementInterval {
            at: second * 1_000_000,
            interval_us: 1_000_000,
            plan_id,
            calls: 10,
            total_us: millis * 10_000,
            ..StatementInterval::default()
        };
        all.iter().map(|it| (NodeId(1), interval(it))).collect()
    }

    fn is_second_plan_worse(all: &[(NodeId, StatementInterval)]) -> bool {
        let plans = plans(all.iter().map(|(_, it)| it));
        plans[1].is_worse_than(&plans[0])
    }

    #[test]
    fn a_slow_plan_that_displaces_a_quick_one_is_worse() {
        let mended = intervals(&[(1, 7, 1), (2, 8, 50), (3, 8, 50), (4, 7, 1)]);
        assert!(is_second_plan_worse(&mended));
        let changes: Vec<_> =
            plan_changes(&mended).iter().map(|it| (it.after.at, it.after.plan_id)).collect();
        assert_eq!(changes, [(2_000_000, 8), (4_000_000, 7)]);
        assert!(!is_second_plan_worse(&intervals(&[(1, 7, 50), (2, 8, 1)])));
    }

    #[test]
    fn of_very_many_plans_the_dearest_are_kept() {
        let many: Vec<(i64, u64, u64)> = (1..=150_u64).map(|plan| (plan.cast_signed(), plan, plan)).collect();
        let all = intervals(&many);
        let kept: Vec<u64> = plans(all.iter().map(|(_, it)| it)).iter().map(|it| it.first.plan_id).collect();
        assert_eq!(kept, (51..=150_u64).collect::<Vec<u64>>());
    }

    #[test]
    fn plans_that_are_used_side_by_side_are_not_compared() {
        let both = intervals(&[(1, 7, 1), (2, 8, 50), (3, 7, 1), (4, 7, 1), (5, 7, 1), (6, 8, 50)]);
        assert!(!is_second_plan_worse(&both));
    }
}
