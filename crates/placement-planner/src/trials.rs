//! [`Trials`]: changes the placement for the sake of CPU time, measures the result, and undoes what has not helped.
//! No I/O. The rules PL1 to PL6 are in docs/internals/placement.md.
//!
//! ```text
//!   watch ──► a steady load needs a change ──► move ──► measure ─┬─ the cluster does more ──► watch
//!                                                                └─ it does not ──► move back ──► watch
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{GroupId, NodeId};
use tokio::time::Instant;

use crate::plan::{Change, Reason, Target, View, rejoin, relief};
use crate::settings::REBALANCES;
use crate::slices::Slicer;
use crate::ties::Ties;
use crate::usage::WINDOW;

/// Moves are given up when none has succeeded for so long.
const STALLED_AFTER: Duration = Duration::from_secs(60);
/// PL5: how long the result of a trial holds.
const HOLDS_FOR: Duration = Duration::from_secs(300);
/// Two rates of commits within this factor belong to one steady load.
const STEADY_WITHIN: f64 = 1.5;
/// A rate that differs by more than this factor belongs to another load.
const SAME_LOAD_WITHIN: f64 = 2.0;
/// Rates within this factor count as equal.
const EQUAL_WITHIN: f64 = 1.05;
/// Fewer commits in a window are too few to compare.
const COMMITS_MIN: f64 = 10.0;
/// A change that shows no gain is measured so many times …
const MEASUREMENTS_MAX: usize = 5;
/// … unless the rate has fallen by this factor, beyond what chance explains.
const CLEARLY_SLOWER: f64 = 1.1;
/// At an equal rate, the busiest node must come down to this share of its utilization.
const RELIEVED: f64 = 0.9;

/// The trial in progress, and the results of earlier ones.
#[derive(Default)]
pub struct Trials {
    running: Option<Trial>,
    /// When a change was first seen to be needed, and the rate of commits then.
    needed: Option<(Instant, f64)>,
    results: Vec<TrialResult>,
}

struct Trial {
    targets: Vec<Target>,
    /// The same keys as they lay before.
    earlier: Vec<Target>,
    is_rejoin: bool,
    is_undone: bool,
    before: Measurement,
    after: Vec<Measurement>,
    phase: Phase,
    /// When the phase began, or last made progress.
    since: Instant,
}

#[derive(Clone, Copy)]
enum Phase {
    /// So many steps were left at best.
    Moving(usize),
    Measuring,
}

#[derive(Clone, Copy, Debug, Default)]
struct Measurement {
    nodes: usize,
    /// Those with a replica of the trial.
    involved: usize,
    /// Of the whole cluster, per second.
    commits: f64,
    /// The highest utilization among the nodes of the trial.
    peak: f64,
    is_full: bool,
}

struct TrialResult {
    targets: Vec<Target>,
    /// The load under which the change has not helped.
    failed_under: Option<Measurement>,
    at: Instant,
}

impl Trials {
    /// Takes the next view. Returns whether it is time for [`Trials::begin`].
    pub fn observe(&mut self, view: &View, ties: &Ties, now: Instant) -> bool {
        if !view.is_measured || !REBALANCES.get() {
            *self = Trials::default();
            return false;
        }
        self.results.retain(|result| now - result.at < HOLDS_FOR);
        if !view.complete {
            return false;
        }
        if let Some(trial) = &mut self.running {
            if let Some(has_failed) = trial.advance(view, now) {
                if has_failed || !trial.is_rejoin {
                    let failed_under = has_failed.then_some(trial.before);
                    self.results.push(TrialResult { targets: trial.targets.clone(), failed_under, at: now });
                }
                self.running = None;
            }
            return false;
        }
        if !relief::is_needed(view) && rejoin::propose(view, ties, &BTreeSet::new()).is_none() {
            self.needed = None;
            return false;
        }
        let (since, rate) = *self.needed.get_or_insert((now, commits(view)));
        if now - since < WINDOW.get() {
            return false;
        }
        let is_steady = is_within(rate, commits(view), STEADY_WITHIN);
        if !is_steady {
            self.needed = Some((now, commits(view)));
        }
        is_steady
    }

    /// Another goal moves work off a full node, so what was measured no longer holds.
    pub fn measure_anew(&mut self) {
        self.needed = None;
    }

    /// PL5: the ranges for which a trial has failed under this load, with these nodes.
    pub fn barred(&self, view: &View) -> BTreeSet<GroupId> {
        let is_same = |then: Measurement| {
            then.nodes == view.usages().count() && is_within(then.commits, commits(view), SAME_LOAD_WITHIN)
        };
        let failed = self.results.iter().filter(|result| result.failed_under.is_some_and(is_same));
        failed.flat_map(|result| view.ranges_of(&result.targets)).collect()
    }

    /// Begins a trial, if one is expected to help. Only ranges with `slicers` are split.
    pub fn begin(&mut self, view: &View, ties: &Ties, slicers: &BTreeMap<GroupId, Slicer>, now: Instant) {
        let Some((_, first_rate)) = self.needed.take() else { return };
        let barred = self.barred(view);
        let rejoined = rejoin::propose(view, ties, &barred);
        let is_rejoin = rejoined.is_some();
        let targets = match rejoined {
            Some(target) => vec![target],
            None if relief::is_needed(view) => relief::propose(view, slicers, &barred),
            None => return,
        };
        if targets.is_empty() {
            return;
        }
        let ranges = view.ranges_of(&targets).into_iter().filter_map(|id| view.ranges.get(&id));
        let mut trial = Trial {
            earlier: ranges.map(|range| Target::of(range, Reason::Undo)).collect(),
            targets,
            is_rejoin,
            is_undone: false,
            before: Measurement::default(),
            after: Vec::new(),
            phase: Phase::Moving(usize::MAX),
            since: now,
        };
        trial.before = Measurement { commits: first_rate.midpoint(commits(view)), ..trial.measure(view) };
        tracing::info!(
            target: crate::LOG_TARGET, from = trial.earlier.len(),
            to = trial.targets.len(),
            "trying another placement of ranges"
        );
        tracing::debug!(target: crate::LOG_TARGET, targets = ?trial.targets, before = ?trial.before, "the trial");
        self.running = Some(trial);
    }

    /// Gives the view the targets of the trial, and keeps other goals from undoing this trial or a recent one.
    pub fn mark(&self, view: &mut View) {
        view.targets = self.running.as_ref().map(|trial| trial.targets.clone()).unwrap_or_default();
        let recent = self.results.iter().flat_map(|result| &result.targets);
        let all: Vec<Target> = recent.chain(&view.targets).cloned().collect();
        if all.is_empty() {
            return;
        }
        for id in view.ranges_of(&all) {
            view.ranges.entry(id).and_modify(|range| {
                range.is_tried = true;
                range.load.gateway = Some(range.leader);
            });
        }
    }

    /// Whether a trial runs, or may begin soon.
    pub fn is_active(&self) -> bool {
        self.running.is_some() || self.needed.is_some()
    }

    /// Whether a trial has moves left.
    pub fn is_moving(&self) -> bool {
        self.running.as_ref().is_some_and(|trial| matches!(trial.phase, Phase::Moving(_)))
    }
}

impl Trial {
    /// When the trial is over, returns whether it has failed, and is not to be repeated soon.
    fn advance(&mut self, view: &View, now: Instant) -> Option<bool> {
        let waited = now - self.since;
        if self.is_undone && view.usages().count() > self.before.nodes {
            // The verdict does not hold for more nodes, and they should not wait for the merges.
            return Some(true);
        }
        let stalled_after = if self.is_undone { STALLED_AFTER / 2 } else { STALLED_AFTER };
        let next = match self.phase {
            Phase::Moving(least) => match view.distance(&self.targets) {
                left if left > 0 && left < least => Phase::Moving(left),
                left if left > 0 && (waited < stalled_after || is_copying(view)) => return None,
                // Parts that could not be merged are worst on one node, so the next trial may spread them.
                left if self.is_undone => return Some(left == 0 || self.is_rejoin),
                left if left > 0 && self.is_rejoin => return Some(true),
                _ => Phase::Measuring,
            },
            Phase::Measuring if waited < WINDOW.get() => return None,
            // Without all nodes the rates cannot be compared.
            Phase::Measuring if view.usages().count() < self.before.nodes => {
                return (waited >= STALLED_AFTER).then_some(false);
            }
            Phase::Measuring => {
                self.after.push(self.measure(view));
                self.since = now;
                let after = self.outcome()?;
                let is_kept = self.is_kept(after);
                tracing::info!(target: crate::LOG_TARGET, before = ?self.before, ?after, is_kept, "another placement of ranges was tried");
                if is_kept {
                    return Some(false);
                }
                std::mem::swap(&mut self.targets, &mut self.earlier);
                self.is_undone = true;
                Phase::Moving(usize::MAX)
            }
        };
        (self.phase, self.since) = (next, now);
        None
    }

    fn measure(&self, view: &View) -> Measurement {
        let all = self.targets.iter().chain(&self.earlier);
        let nodes: BTreeSet<NodeId> = all.flat_map(|target| target.voters.iter().copied()).collect();
        Measurement {
            nodes: view.usages().count(),
            involved: nodes.len(),
            commits: commits(view),
            peak: nodes.iter().map(|node| view.usage(*node).utilization).fold(0.0, f64::max),
            is_full: nodes.iter().any(|node| view.usage(*node).is_full()),
        }
    }

    /// The mean of the measurements after the change; `None` if more are needed.
    fn outcome(&self) -> Option<Measurement> {
        let counted = match self.after.as_slice() {
            [] | [_] => return None,
            both @ [_, _] => both,
            // The first one still has transactions that the moves have held up.
            [_, later @ ..] => later,
        };
        let mean = |of: fn(&Measurement) -> f64| counted.iter().map(of).sum::<f64>() / counted.len() as f64;
        let last = *counted.last()?;
        let after = Measurement { commits: mean(|one| one.commits), peak: mean(|one| one.peak), ..last };
        // Two standard deviations of the ratio of two counts, each of two windows.
        let chance = 2.0 / (self.before.commits * WINDOW.get().as_secs_f64()).sqrt();
        let is_clear = self.is_kept(after) || after.commits * (CLEARLY_SLOWER + chance) < self.before.commits;
        (is_clear || self.after.len() >= MEASUREMENTS_MAX).then_some(after)
    }

    /// PL3 and PL4.
    fn is_kept(&self, after: Measurement) -> bool {
        let before = self.before;
        let is_slower = after.commits * EQUAL_WITHIN < before.commits;
        if self.is_rejoin {
            return !(is_slower && after.is_full);
        }
        // Then the trial says nothing. Quiet ranges are merged anyway.
        let has_load_ended =
            after.commits * SAME_LOAD_WITHIN < before.commits && after.peak * SAME_LOAD_WITHIN < before.peak;
        // A few nodes of a large cluster add little to its commits.
        let part = before.involved as f64 / before.nodes.max(1) as f64;
        has_load_ended
            || after.commits > before.commits * EQUAL_WITHIN.powf(part)
            || (!is_slower && after.peak <= before.peak * RELIEVED)
    }
}

fn commits(view: &View) -> f64 {
    let rate: f64 = view.nodes.values().map(|node| node.usage.commits).sum();
    rate.max(COMMITS_MIN / WINDOW.get().as_secs_f64())
}

fn is_within(a: f64, b: f64, factor: f64) -> bool {
    a.max(b) <= a.min(b) * factor
}

/// Whether a replica moves for a trial. A large one takes long.
fn is_copying(view: &View) -> bool {
    view.moving.iter().any(|step| step.reason.is_trial() && matches!(step.change, Change::Replica { .. }))
}
