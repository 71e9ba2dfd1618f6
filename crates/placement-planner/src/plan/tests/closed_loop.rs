//! Trials against a model of a cluster whose clients send as much as its busiest node can take.
//!
//! The planner sees what real nodes report: a part of each range's CPU time, samples of keys, and totals with noise.

use std::time::Duration;

use replica::{KeySample, RangeCpu};
use tokio::time::Instant;

use super::*;
use crate::alignment::AlignedIndexes;
use crate::cost;
use crate::cuts::Profile;
use crate::slices::Slicer;
use crate::ties::Ties;
use crate::trials::Trials;

/// Transactions choose evenly among so many keys.
const KEYS: u64 = 64;

/// The microseconds that a transaction takes on its gateway, its leaseholder, and each follower.
#[derive(Clone, Copy)]
struct Workload {
    gateway: f64,
    lead: f64,
    follow: f64,
    /// The factor for the last two if there are several ranges.
    when_split: f64,
    /// Each transaction also writes the last key.
    is_tied: bool,
}

const READS: Workload = Workload { gateway: 90.0, lead: 50.0, follow: 0.0, when_split: 1.0, is_tied: false };
const UPDATES: Workload =
    Workload { gateway: 350.0, lead: 130.0, follow: 26.0, when_split: 2.2, is_tied: false };
const ORDERS: Workload =
    Workload { gateway: 1_300.0, lead: 420.0, follow: 100.0, when_split: 14.0, is_tied: true };

struct Model {
    view: View,
    trials: Trials,
    now: Instant,
    rng: Rng,
    cores: f64,
    /// All nodes run on the same cores.
    is_shared: bool,
    /// Row locks make each merge fail.
    is_locked: bool,
    /// The reason of each split and move.
    changes: Vec<Reason>,
}

fn key(n: u64) -> Key {
    Key::from(vec![n as u8])
}

fn keys(range: &RangeView) -> std::ops::Range<u64> {
    let number = |key: &Key| key.as_bytes().first().map_or(0, |n| u64::from(*n).min(KEYS));
    number(&range.span.start)..number(&range.span.end)
}

fn share(range: &RangeView) -> f64 {
    keys(range).count() as f64 / KEYS as f64
}

impl Model {
    fn new(nodes: usize, cores: f64, seed: u64) -> Model {
        let mut view = cluster(&vec![""; nodes], Vec::new());
        view.ranges.insert(GroupId(1), range(&[1, 2, 3], 1, 0));
        let (trials, now, rng) = (Trials::default(), Instant::now(), Rng::new(seed));
        Model { view, trials, now, rng, cores, is_shared: false, is_locked: false, changes: Vec::new() }
    }

    /// The CPU seconds of one transaction on each node.
    fn seconds(&self, work: Workload) -> Vec<f64> {
        let mut micros = vec![work.gateway / self.view.nodes.len() as f64; self.view.nodes.len()];
        let dearer = if self.view.ranges.len() > 1 { work.when_split } else { 1.0 };
        for range in self.view.ranges.values() {
            for node in &range.voters {
                let each = if *node == range.leader { work.lead } else { work.follow };
                micros[node.0 as usize - 1] += each * dearer * share(range);
            }
        }
        micros.into_iter().map(|micros| micros / 1e6).collect()
    }

    /// Transactions per second.
    fn rate(&self, work: Workload) -> f64 {
        let seconds = self.seconds(work).into_iter();
        self.cores / if self.is_shared { seconds.sum::<f64>() } else { seconds.fold(0.0, f64::max) }
    }

    fn mean_utilization(&self, work: Workload) -> f64 {
        self.seconds(work).iter().sum::<f64>() * self.rate(work) / self.cores / self.view.nodes.len() as f64
    }

    /// What the planner learns from a survey.
    fn survey(&self, work: Workload) -> (View, Ties) {
        let (mut view, rate) = (self.view.clone(), self.rate(work));
        let noisy = |value: f64| value * (0.97 + 0.06 * self.rng.next_f64());
        for (node, seconds) in view.nodes.values_mut().zip(self.seconds(work)) {
            let used = noisy(seconds * rate);
            let utilization = if self.is_shared { noisy(0.97) } else { used / self.cores };
            let commits = noisy(rate / self.view.nodes.len() as f64);
            node.usage = Usage { cores: self.cores, used, utilization, commits };
        }
        let (mut measured, mut ties) = (BTreeMap::new(), Ties::default());
        let last = view.ordered().last().expect("a range").0;
        let divided = if work.is_tied && view.ranges.len() > 1 { 0.8 } else { 0.0 };
        for (id, range) in &view.ranges {
            let cpu = noisy(work.lead / 8e6 * rate * share(range));
            let writes = if work.follow > 0.0 { cpu } else { 0.0 };
            measured.insert(*id, RangeCpu { reads: cpu - writes, writes, divided });
            if work.is_tied && *id != last {
                ties.0.insert((last.min(*id), last.max(*id)), rate * share(range));
            }
        }
        cost::assign(&mut view, &measured);
        (view, ties)
    }

    fn profile(&self, range: &RangeView, work: Workload) -> Slicer {
        let sample = |_| {
            let first = key(keys(range).start + self.rng.below(keys(range).count() as u64));
            let last = if work.is_tied { key(KEYS - 1) } else { first.clone() };
            KeySample { first, last, is_write: work.follow > 0.0, cpu_ns: 1_000 }
        };
        let profile =
            |span: &Span, samples: &[KeySample]| Profile::new(&span.start, samples, |key| Some(key.clone()));
        Slicer::new(range, &(0..600).map(sample).collect::<Vec<_>>(), AlignedIndexes::default(), profile)
    }

    /// Plans as the balancer does. A step takes two seconds. Returns the rate at the end.
    fn run(&mut self, work: Workload, seconds: u64) -> f64 {
        let end = self.now + Duration::from_secs(seconds);
        while self.now < end {
            self.now += Duration::from_secs(if self.trials.is_moving() { 2 } else { 5 });
            let (mut view, ties) = self.survey(work);
            if self.trials.observe(&view, &ties, self.now) {
                let ids = relief::split_candidates(&view, &self.trials.barred(&view)).into_iter();
                let profiles: BTreeMap<_, _> =
                    ids.map(|id| (id, self.profile(&view.ranges[&id], work))).collect();
                self.trials.begin(&view, &ties, &profiles, self.now);
            }
            self.trials.mark(&mut view);
            for step in plan(&view) {
                if self.is_locked && matches!(step.change, Change::Merge { .. }) {
                    continue;
                }
                execute(&mut self.view, &step);
                self.changes.push(step.reason);
            }
            for division in view.divisions() {
                self.changes.push(view.targets[0].reason);
                divide(&mut self.view, division, GroupId(1 + self.changes.len() as u64));
            }
        }
        self.rate(work)
    }
}

#[test]
fn one_range_comes_to_keep_nine_nodes_of_any_size_busy_within_a_minute() {
    for (seed, cores) in (0..).zip([0.01, 0.15, 2.0, 64.0]) {
        for work in [READS, UPDATES] {
            let mut model = Model::new(9, cores, seed);
            let before = model.rate(work);
            let (after, busy) = (model.run(work, 60), model.mean_utilization(work));
            assert!(after > 1.6 * before && busy > 0.8, "{cores} cores: {before} to {after}, {busy} busy");
            model.run(work, 60);
            model.changes.clear();
            assert!(model.run(work, 900) > 0.97 * after);
            assert!(model.changes.len() < 10, "{cores} cores: {:?}", model.changes);
        }
    }
}

#[test]
fn background_work_leaves_no_node_without_a_part() {
    let model = Model::new(9, 0.15, 1);
    let (mut view, _) = model.survey(UPDATES);
    for node in view.nodes.values_mut().skip(3).take(3) {
        node.usage.used += 0.3 * model.cores;
        node.usage.utilization += 0.3;
    }
    let profiles = BTreeMap::from([(GroupId(1), model.profile(&view.ranges[&GroupId(1)], UPDATES))]);
    let targets = relief::propose(&view, &profiles, &BTreeSet::new());
    assert_eq!(targets.iter().map(|target| target.leader).collect::<BTreeSet<_>>().len(), 9, "{targets:?}");
}

#[test]
fn three_nodes_do_not_get_slower() {
    for work in [READS, UPDATES, ORDERS] {
        let mut model = Model::new(3, 0.15, 1);
        let before = model.rate(work);
        assert!(model.run(work, 60) >= before, "{:?}", model.changes);
    }
}

#[test]
fn a_split_that_does_not_help_is_undone_and_not_repeated_soon() {
    let (mut model, work) = (Model::new(9, 0.15, 1), Workload { when_split: 9.0, ..UPDATES });
    let before = model.rate(work);
    assert_eq!(model.run(work, 90), before);
    assert!(model.view.ranges.len() == 1 && model.changes.contains(&Reason::Undo), "{:?}", model.changes);
    model.changes.clear();
    model.run(work, 200);
    assert_eq!(model.changes, []);
    // Another load gets its own trial.
    model.run(READS, 60);
    assert!(model.mean_utilization(READS) > 0.8);
}

#[test]
fn parts_that_cannot_be_merged_do_not_stay_on_one_node() {
    let work = Workload { when_split: 9.0, ..UPDATES };
    let mut model = Model { is_locked: true, ..Model::new(9, 0.15, 1) };
    model.run(work, 180);
    assert!(
        model.changes.contains(&Reason::Undo) && model.mean_utilization(work) > 0.6,
        "{:?}",
        model.changes
    );
}

#[test]
fn transactions_over_a_whole_range_leave_it_whole() {
    let mut model = Model::new(9, 0.15, 1);
    model.run(ORDERS, 120);
    assert_eq!(model.changes, []);
}

#[test]
fn splits_for_reads_are_undone_when_they_divide_commits() {
    for nodes in [3, 9] {
        let mut model = Model::new(nodes, 0.15, 1);
        let before = model.rate(ORDERS);
        model.run(READS, 120);
        assert!(model.rate(ORDERS) < 0.9 * before);
        assert_eq!(model.run(ORDERS, 60), before, "{:?}", model.changes);
        assert_eq!(model.run(ORDERS, 600), before);
    }
}

#[test]
fn nodes_on_the_same_cores_split_nothing() {
    let mut model = Model { is_shared: true, ..Model::new(3, 2.0, 1) };
    model.run(READS, 300);
    assert_eq!(model.changes, []);
}

#[test]
fn new_nodes_raise_the_rate() {
    for work in [READS, UPDATES] {
        let mut model = Model::new(3, 0.15, 1);
        let before = model.run(work, 90);
        model.view.nodes.extend((4..=9).map(|id| (NodeId(id), node(""))));
        let (after, busy) = (model.run(work, 60), model.mean_utilization(work));
        assert!(after > 2.0 * before && busy > 0.75, "{before} to {after}, {busy} busy");
    }
}

#[test]
fn a_trial_keeps_to_the_zone() {
    let mut model = Model::new(9, 0.15, 1);
    for (id, seen) in &mut model.view.nodes {
        *seen = node(if id.0 <= 6 { "region=eu" } else { "region=us" });
    }
    let first = model.view.ranges.get_mut(&GroupId(1)).expect("a range");
    first.zone = Arc::new(zone(&[("constraints", "[+region=eu]")]));
    model.run(READS, 120);
    let used: BTreeSet<NodeId> = model.view.ranges.values().flat_map(|range| range.voters.clone()).collect();
    assert_eq!(used, (1..=6).map(NodeId).collect::<BTreeSet<_>>());
}

#[test]
fn a_cohort_is_gathered_only_on_a_node_with_room() {
    for (used, moves) in [(0.3, 1), (0.6, 0)] {
        let cost = Some(Cost { lead: 0.2, is_hot: true, ..Cost::default() });
        let member = |leader| RangeView { cohort: Some(GroupId(1)), cost, ..range(&[1, 2, 3], leader, 0) };
        let mut view = View { is_measured: true, ..cluster(&[""; 3], vec![member(1), member(2)]) };
        for node in view.nodes.values_mut() {
            node.usage = Usage { cores: 1.0, used, utilization: used, commits: 0.0 };
        }
        assert_eq!(plan(&view).len(), moves);
    }
}
