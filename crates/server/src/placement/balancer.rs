//! [`Balancer`]: keeps the cluster even. Only the planner does something here: the leaseholder of the first range.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{GroupId, Key, NodeId, ProcessId};
use catalog::zone::ZoneMap;
use futures::stream::{FuturesUnordered, StreamExt as _};
use placement_planner::alignment::AlignedIndexes;
use placement_planner::forced_regrouping::{ForcedRegrouping, IS_FORCED};
use placement_planner::plan::{Change, Cut, Division, Move, Reason, View, plan, relief};
use placement_planner::queue::{MoveQueue, QUEUED_MAX};
use placement_planner::raft_groups::{self, Half, Regrouping};
use placement_planner::slices::Slicer;
use placement_planner::ties::Ties;
use placement_planner::trials::Trials;
use placement_planner::{cohorts, cuts, large_values};
use proto::{BoxFuture, RangeEvent};
use replica::KeySample;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use txn::Coordinator;

use super::departures::{self, Departure, Departures};
use super::failed_move::FailedMove;
use super::mover::Mover;
use super::overview::{NodeSummary, Summary};
use super::range_log::Action;
use super::survey::{self, ANSWERED_WITHIN, History, Survey};
use super::{Limits, PLAN_EVERY, splitter};
use crate::peers::calls::Call;
use crate::peers::range_status::RangeStatuses;
use crate::ranges::{FIRST_RANGE, Ranges};

/// The interval between two plans while a trial has moves left, or Raft groups change.
const PLAN_TRIAL_EVERY: Duration = Duration::from_secs(1);
/// A plan looks at each range. If it has nothing to do, the next one comes later by this much for each range …
const DELAY_PER_RANGE: Duration = Duration::from_millis(5);
/// … up to this.
const DELAY_MAX: Duration = Duration::from_secs(10);
/// When a move is complete, the next plan follows after this pause. The new leaseholder has begun by then.
const PLAN_AFTER_MOVE: Duration = Duration::from_millis(200);
/// That pause is at least so many times as long as the last plan took, without its waits for other nodes.
const PAUSE_PER_PLAN: u32 = 10;
/// A large replica needs minutes if `--rebalance-rate` is low.
const MOVE_MAX: Duration = Duration::from_secs(1800);
/// A move ends if its target has been silent for longer.
const GONE_AFTER: Duration = Duration::from_secs(5);

/// The task that keeps the cluster even. It acts only on the leaseholder of the first range.
pub struct Balancer {
    /// This node's replicas and overview, and the other nodes.
    pub here: RangeStatuses,
    /// Reads and writes the record of nodes that leave.
    pub coordinator: Arc<Coordinator>,
    /// Splits ranges.
    pub ranges: Arc<Ranges>,
    /// When ranges are merged.
    pub limits: Limits,
}

type Running = FuturesUnordered<BoxFuture<'static, (Move, Result<(), String>)>>;

/// What the planner remembers between two plans.
#[derive(Default)]
struct Memory {
    running: Running,
    queue: MoveQueue,
    /// Splits and leaves.
    dividing: Option<AbortOnDropHandle<()>>,
    failed: Vec<FailedMove>,
    survey: Survey,
    history: History,
    trials: Trials,
    regrouping: Regrouping,
    forced: ForcedRegrouping,
    /// Whether the last plan has changed Raft groups, or expects to change them soon.
    is_regrouping: bool,
    ties: Ties,
    replaced: BTreeMap<NodeId, ProcessId>,
    /// How long the last plan took.
    took: Duration,
    /// The next plan comes later by this much, because the last one had nothing to do.
    delay: Duration,
}

impl Balancer {
    /// Runs until `stop`.
    pub async fn run(self, stop: CancellationToken) {
        let planning = async {
            let mut memory = Memory::default();
            loop {
                self.wait(&mut memory).await;
                memory.queue.clear_waiting();
                if !self.here.store.is_leading(FIRST_RANGE) {
                    // Another planner begins with the ranges as they are. Moves that have begun are completed.
                    (memory.survey, memory.history, memory.trials, memory.replaced) = Default::default();
                    continue;
                }
                if let Err(error) = self.pass(&mut memory).await {
                    tracing::debug!(%error, "cannot plan the placement of ranges now");
                }
            }
        };
        stop.run_until_cancelled(planning).await;
    }

    /// Waits for the next plan. Meanwhile moves are carried out.
    async fn wait(&self, memory: &mut Memory) {
        let pause = PLAN_AFTER_MOVE.max(memory.took * PAUSE_PER_PLAN).min(PLAN_EVERY);
        let is_busy = memory.trials.is_moving() || std::mem::take(&mut memory.is_regrouping);
        let interval = if is_busy { PLAN_TRIAL_EVERY.max(pause) } else { PLAN_EVERY };
        let interval = interval + std::mem::take(&mut memory.delay);
        let mut next =
            Instant::now() + interval.min(self.limits.with_settings().merge_after.max(PLAN_AFTER_MOVE));
        let live = self.here.peers.live();
        loop {
            // The plan has relied on these nodes, and the loss of one changes no generation.
            if self.here.peers.live() != live {
                memory.queue.clear_waiting();
            }
            while let Some((leader, step)) = memory.queue.start() {
                tracing::info!(range = %step.range, change = %step.change, why = step.reason.text(), "begins");
                memory.running.push(self.carry_out(leader, step));
            }
            tokio::select! {
                biased;
                Some((step, done)) = memory.running.next() => {
                    let has_successor = memory.queue.end(&step);
                    if done.is_ok() && !has_successor {
                        next = next.min(Instant::now() + pause);
                    }
                    self.ended(step, done, memory);
                }
                () = tokio::time::sleep_until(next) => return,
            }
        }
    }

    fn ended(&self, step: Move, done: Result<(), String>, memory: &mut Memory) {
        match &done {
            Ok(()) => tracing::info!(range = %step.range, change = %step.change, "done"),
            Err(why) => {
                tracing::info!(range = %step.range, change = %step.change, %why, "failed");
                if let Change::Merge { right, .. } = step.change {
                    memory.history.failed_merges.insert(right, Instant::now());
                }
                if let Change::Join { right, .. } = step.change {
                    memory.regrouping.join_has_failed(right, Instant::now());
                }
                memory.failed.push(FailedMove::new(step.clone(), why));
            }
        }
        let action = match step.change {
            Change::Replica { .. } => Action::MoveReplica,
            Change::Leader { .. } => Action::MoveLeader,
            Change::Merge { .. } | Change::Join { .. } => Action::Merge,
        };
        self.here.overview.log().add(
            action,
            RangeEvent {
                at: self.here.store.wall_time(),
                node: self.here.store.node(),
                range: step.range.home_range(),
                change: step.change.to_string(),
                key: None,
                reason: step.reason.text().to_owned(),
                error: done.err(),
            },
        );
    }

    async fn pass(&self, memory: &mut Memory) -> Result<(), String> {
        let RangeStatuses { peers, overview, .. } = &self.here;
        let zones = overview.zones().ok_or("the zones are not known yet")?;
        let known = overview.summary();
        overview.apply(peers.network(), &known);
        let nodes: Vec<NodeId> = peers.network().nodes().into_iter().map(|entry| entry.node).collect();
        // An idle node that is alone reads and writes nothing.
        let departures = match nodes.len() {
            1 if known.nodes.len() <= 1 => known.left.iter().map(|node| (*node, Departure::Left)).collect(),
            _ => departures::update(&self.coordinator, |_| Ok(())).await?,
        };
        let surveying = memory.survey.update(&self.here, &known, self.coordinator.commits());
        surveying.await.map_err(|error| error.to_string())?;
        let begun = Instant::now();
        let limits = self.limits.with_settings();
        let mut view =
            memory.survey.view(nodes.into_iter(), &known, &departures, &zones, &limits, &mut memory.history);
        for (id, node) in &mut view.nodes {
            // A node that stays in spite of its full disk gets neither replicas nor leaderships.
            node.live &= !self.here.peers.network().is_sick(*id);
        }
        view.moving = memory.queue.running().to_vec();
        view.queued_max = QUEUED_MAX.get();
        view.shares_groups = raft_groups::ENABLED.get();
        overview
            .set_costs(view.ranges.iter().filter_map(|(id, range)| Some((*id, range.cost?.lead))).collect());
        memory.took = begun.elapsed();
        if view.complete {
            let departures = self.remove_empty(&view, &known, departures).await?;
            self.forget_replaced(&view, memory);
            overview.set(summary(&view, &departures, memory));
        } else {
            // Some ranges are not counted, so the earlier counts are better.
            let mut now = summary(&view, &departures, memory);
            for node in &mut now.nodes {
                let Some(before) = known.node(node.node) else { continue };
                (node.replicas, node.leaders, node.bytes) = (before.replicas, before.leaders, before.bytes);
            }
            overview.set(now);
        }
        self.assign_cohorts(&mut view, memory).await;
        self.advance_trials(&mut view, memory).await;
        let mut divisions = self.regroup(&mut view, &zones, memory).await;
        // The part of a split should join as soon as its ties show.
        let awaits_ties = view.shares_groups && !view.just_split.is_empty();
        memory.is_regrouping = awaits_ties
            || !divisions.is_empty()
            || view.moving.iter().any(|step| step.reason == Reason::Join);
        divisions.extend(view.divisions());
        self.divide(divisions, memory);
        let begun = Instant::now();
        memory.failed.retain(|failed| begun < failed.until);
        let mut is_idle = view.moving.is_empty() && !memory.trials.is_active() && !memory.is_regrouping;
        for step in plan(&view) {
            let Some(range) = view.ranges.get(&step.range) else { continue };
            if memory.failed.iter().any(|failed| failed.holds_back(&step)) {
                continue;
            }
            let should_stay = range.is_busy() || range.cohort.is_some() || step.reason == Reason::Join;
            if matches!(step.change, Change::Leader { .. }) && should_stay {
                memory.history.transferred.insert(step.range, (Instant::now(), range.load.clone()));
                if range.cost().is_hot && view.usage(range.leader).is_full() {
                    memory.trials.measure_anew();
                }
            }
            memory.is_regrouping |= step.reason == Reason::Join;
            memory.queue.push(range.leader, step);
            is_idle = false;
        }
        memory.took += begun.elapsed();
        let is_steady = view.complete && view.nodes.values().all(|node| node.live && !node.leaving);
        if is_steady && is_idle && memory.failed.is_empty() {
            let ranges = u32::try_from(view.ranges.len()).unwrap_or(u32::MAX);
            memory.delay = (DELAY_PER_RANGE * ranges).min(DELAY_MAX);
        }
        Ok(())
    }

    /// Begins or judges a trial, and gives the view its targets.
    async fn advance_trials(&self, view: &mut View, memory: &mut Memory) {
        if tracing::enabled!(tracing::Level::DEBUG) && view.usages().any(|(_, usage)| usage.is_full()) {
            let nodes: Vec<_> = view.usages().collect();
            let hot = view.ranges.iter().filter(|(_, range)| range.cost().is_hot);
            let hot: Vec<_> =
                hot.map(|(id, range)| (id, range.leader, &range.voters, range.cost())).collect();
            tracing::debug!(view.complete, "a node is full: {nodes:.3?}; hot ranges: {hot:.3?}");
        }
        if memory.trials.observe(view, &memory.ties, Instant::now()) {
            let candidates = relief::split_candidates(view, &memory.trials.barred(view));
            let slicers = self.slicers(view, candidates).await;
            memory.trials.begin(view, &memory.ties, &slicers, Instant::now());
        }
        memory.trials.mark(view);
    }

    /// Begins these splits and leaves, unless earlier ones still run.
    fn divide(&self, divisions: Vec<Division>, memory: &mut Memory) {
        if divisions.is_empty() || memory.dividing.as_ref().is_some_and(|task| !task.is_finished()) {
            return;
        }
        let (RangeStatuses { store, overview, .. }, ranges) = (self.here.clone(), self.ranges.clone());
        let task = tokio::spawn(async move {
            for Division { range, cut, reason } in divisions {
                if let Err(error) =
                    splitter::divide(&store, &ranges, &overview, range, cut, reason.to_owned()).await
                {
                    tracing::info!(%range, %error, "cannot split a range now");
                    return;
                }
            }
        });
        memory.dividing = Some(AbortOnDropHandle::new(task));
    }

    /// Notes which Raft groups should join, and returns what must leave them.
    async fn regroup(&self, view: &mut View, zones: &ZoneMap, memory: &mut Memory) -> Vec<Division> {
        if let Some(catalog) = self.here.overview.catalog() {
            view.primary_indexes = large_values::primary_indexes(view, &catalog);
        }
        let forced = IS_FORCED.get().then(|| memory.forced.ties(view, &memory.ties));
        let (ties, idle_after) =
            (forced.as_ref().unwrap_or(&memory.ties), self.limits.with_settings().merge_after);
        let mut advice = memory.regrouping.advise(view, (zones, ties), idle_after, Instant::now());
        if forced.is_some() {
            let leaves = memory.forced.leaves(view, &self.here.overview.ties().footprints().concat());
            for groups in &mut view.joins {
                groups.retain(|id| leaves.iter().all(|leave| leave.range != id.home_range()));
            }
            advice.divisions.extend(leaves);
        }
        let slicers = self.slicers(view, advice.halves.iter().map(|half| half.group).collect()).await;
        for Half { group, by_value, reason } in advice.halves {
            let half = slicers.get(&group).map(|slicer| Cut::Leave(slicer.half(by_value)));
            advice.divisions.extend(half.map(|cut| Division { range: group.home_range(), cut, reason }));
        }
        advice.divisions
    }

    /// Asks the leaseholders which keys the requests to these ranges use.
    async fn slicers(&self, view: &View, ids: Vec<GroupId>) -> BTreeMap<GroupId, Slicer> {
        let aligned = &match view.shares_groups && !ids.is_empty() {
            true => AlignedIndexes::of(&self.footprints().await),
            false => AlignedIndexes::default(),
        };
        let asking = ids.into_iter().map(|id| async move {
            let range = view.ranges.get(&id)?;
            let samples: Vec<KeySample> = if range.leader == self.here.store.node() {
                survey::key_samples(&self.here, id)
            } else {
                let call = Call::key_samples(id);
                let asking = self.here.peers.call_around(range.leader, &call);
                tokio::time::timeout(ANSWERED_WITHIN, asking).await.ok()?.ok()?
            };
            let aligned = if raft_groups::allows_groups(&range.zone) { aligned.clone() } else { AlignedIndexes::default() };
            let slicer = Slicer::new(range, &samples, aligned, cuts::profile);
            tracing::debug!(range = %id, samples = samples.len(), halves = ?slicer.slices(2), "a range may be split");
            Some((id, slicer))
        });
        futures::future::join_all(asking).await.into_iter().flatten().collect()
    }

    /// Those of the nodes that answer.
    async fn footprints(&self) -> Vec<Vec<Key>> {
        let RangeStatuses { peers, overview, .. } = &self.here;
        let call = &Call::footprints();
        let asking = peers.live().into_iter().map(|node| async move {
            tokio::time::timeout(ANSWERED_WITHIN, peers.call_around(node, call)).await.ok()?.ok()
        });
        let answers = futures::future::join_all(asking).await;
        answers.into_iter().flatten().flatten().chain(overview.ties().footprints()).collect()
    }

    /// Notes the cohort of each range. While a range or an answer is missing, the cohorts stay as they were (GR2).
    async fn assign_cohorts(&self, view: &mut View, memory: &mut Memory) {
        let history = &mut memory.history;
        if view.complete
            && !memory.trials.is_moving()
            && (view.nodes.len() > 1 || view.shares_groups)
            // The ties of one range are empty, but the gateways note their footprints when they are asked.
            && (view.ranges.len() > 1 || (view.shares_groups && relief::is_needed(view)))
            && let Some(ties) = self.ties(view).await
        {
            history.cohorts = Some(cohorts::assign(view, &ties, history.cohorts.as_ref()));
            memory.ties = ties;
        }
        for (id, cohort) in history.cohorts.iter().flatten() {
            view.ranges.entry(*id).and_modify(|range| range.cohort = Some(*cohort));
        }
    }

    /// The ties of all live nodes; `None` if one does not answer.
    async fn ties(&self, view: &View) -> Option<Ties> {
        let RangeStatuses { store, peers, overview } = &self.here;
        let mut others: Vec<NodeId> = view.nodes.keys().copied().collect();
        others.retain(|node| *node != store.node() && view.nodes[node].live);
        let call = &Call::ties();
        let asking = others.into_iter().map(|node| async move {
            tokio::time::timeout(ANSWERED_WITHIN, peers.call_around(node, call)).await
        });
        let answers = futures::future::join_all(asking).await;
        let mut all = overview.ties().report(&self.coordinator).await;
        for answer in answers {
            all.add(answer.ok()?.ok()?);
        }
        Some(all)
    }

    /// Removes nodes from the cluster that were leaving and have no replicas any more. Returns the new record.
    async fn remove_empty(
        &self,
        view: &View,
        known: &Summary,
        all: Departures,
    ) -> Result<Departures, String> {
        // In the last survey too. So every leaseholder has heard that they leave, and gives them no new replica.
        let was_empty =
            |node: NodeId| known.node(node).is_some_and(|known| known.leaving && known.replicas == 0);
        let leaving = all.iter().filter(|(_, departure)| **departure == Departure::Leaving);
        let empty: Vec<NodeId> = leaving
            .map(|(node, _)| *node)
            .filter(|node| was_empty(*node) && !has_replicas(view, *node))
            .collect();
        if empty.is_empty() {
            return Ok(all);
        }
        tracing::info!(nodes = ?empty, "these nodes have no replicas any more, and leave the cluster");
        let leave = move |all: &mut Departures| {
            // An operator may have taken it back meanwhile.
            all.iter_mut()
                .filter(|(node, _)| empty.contains(node))
                .for_each(|(_, state)| *state = Departure::Left);
            Ok(())
        };
        departures::update(&self.coordinator, leave).await
    }

    /// Finds nodes that were lost and whose replicas have been replaced.
    fn forget_replaced(&self, view: &View, memory: &mut Memory) {
        let survey = &memory.survey;
        memory.replaced.retain(|node, _| survey.answered().all(|(other, _)| other != *node));
        for entry in self.here.peers.network().nodes() {
            let lost = survey.answered().all(|(_, report)| report.lost.contains(&entry.node));
            // A founder that has never started has no process yet. It may still come.
            if lost && entry.process != ProcessId(0) && !has_replicas(view, entry.node) {
                memory.replaced.insert(entry.node, entry.process);
            }
        }
    }

    /// Sends a move to the leaseholder, and waits until it is complete.
    fn carry_out(&self, leader: NodeId, step: Move) -> BoxFuture<'static, (Move, Result<(), String>)> {
        let (here, same) = (self.here.clone(), step.clone());
        let to = match step.change {
            Change::Replica { to, .. } | Change::Leader { to } => to,
            Change::Merge { .. } | Change::Join { .. } => leader,
        };
        // In a task, so that it continues while the next plan is made.
        let task = tokio::spawn(async move {
            let moving = async {
                if leader == here.store.node() {
                    return Mover::new(&here).execute(&step).await;
                }
                let answer = here.peers.call(leader, &Call::carry_out(step.clone())).await;
                answer.unwrap_or_else(|error| Err(error.to_string()))
            };
            let gone = async {
                while here.peers.network().silent_for(to).is_none_or(|silent| silent <= GONE_AFTER) {
                    tokio::time::sleep(GONE_AFTER / 5).await;
                }
            };
            tokio::select! {
                biased;
                done = moving => done,
                () = gone => Err(format!("node {} does not respond", to.0)),
                () = tokio::time::sleep(MOVE_MAX) => Err("it takes too long".to_owned()),
            }
        });
        let task = AbortOnDropHandle::new(task);
        Box::pin(async move { (same, task.await.unwrap_or_else(|error| Err(error.to_string()))) })
    }
}

fn has_replicas(view: &View, node: NodeId) -> bool {
    // While a range changes, it can have replicas that are not voters.
    view.ranges.values().any(|range| range.changing || range.is_on(node))
}

fn summary(view: &View, departures: &Departures, memory: &Memory) -> Summary {
    let nodes = view.nodes.iter().map(|(node, seen)| {
        let here = view.ranges.values().filter(|range| range.is_on(*node));
        let (replicas, bytes) = here.fold((0, 0), |(count, bytes), range| (count + 1, bytes + range.bytes));
        let leaders = view.ranges.values().filter(|range| range.leader == *node).count() as u64;
        let locality = seen.locality.clone();
        NodeSummary { node: *node, locality, replicas, leaders, bytes, leaving: seen.leaving }
    });
    let left = departures.iter().filter(|(_, departure)| **departure == Departure::Left);
    let left = left.map(|(node, _)| *node).collect();
    let replaced = memory.replaced.iter().map(|(node, process)| (*node, *process)).collect();
    Summary { nodes: nodes.collect(), left, replaced }
}
