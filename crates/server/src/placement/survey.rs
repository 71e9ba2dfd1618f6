//! [`Survey`]: what the nodes report to the planner, and the [`View`] that it makes of that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{GroupId, Key, NodeId, Span};
use catalog::zone::ZoneMap;
use placement_planner::cohorts::Cohorts;
use placement_planner::plan::{NodeView, RangeView, View};
use placement_planner::usage::Usage;
use placement_planner::{Locality, cost, fit};
use proto::{KvError, RangeLoad};
use replica::{KeySample, Members};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::Limits;
use super::departures::Departures;
use super::overview::{LedRange, Summary};
use super::reporter::{Changes, Cursor, LedRanges};
use crate::peers::ask::NoAnswer;
use crate::peers::calls::Call;
use crate::peers::range_status::RangeStatuses;

/// A full node answers late, and needs the planner most.
pub(super) const ANSWERED_WITHIN: Duration = Duration::from_secs(2);
/// A new leaseholder counts requests anew. Until then, what the previous one has counted is valid.
const LOAD_KNOWN_AFTER: Duration = Duration::from_secs(20);
/// The leadership of a busy range, of one in a cohort, or of one that has moved for a join does not move again before this time has passed.
pub(super) const LED_AT_LEAST: Duration = Duration::from_secs(60);

/// What the nodes have reported.
#[derive(Default)]
pub struct Survey {
    nodes: BTreeMap<NodeId, Surveyed>,
    /// Load is CPU time.
    is_measured: bool,
}

/// The sum of the reports of one node.
#[derive(Default)]
pub struct Surveyed {
    /// Nodes that have been silent for so long that their replicas are replaced.
    pub lost: Vec<NodeId>,
    has_answered: bool,
    locality: Locality,
    usage: Usage,
    cursor: Option<Cursor>,
    led: LedRanges,
}

/// What a node tells the planner.
#[derive(Serialize, Deserialize)]
pub struct Report {
    locality: Locality,
    lost: Vec<NodeId>,
    usage: Usage,
    changes: Changes,
}

/// What the planner remembers of earlier surveys.
#[derive(Default)]
pub struct History {
    /// When the leadership of a range that is busy, in a cohort or joining was transferred last, and its load at that time.
    pub transferred: BTreeMap<GroupId, (Instant, RangeLoad)>,
    /// Since when a range has had few requests.
    pub quiet_since: BTreeMap<GroupId, Instant>,
    /// When the merge of a range into its left neighbour has failed.
    pub failed_merges: BTreeMap<GroupId, Instant>,
    /// The cohorts of the last plan; `None` until this planner has heard all ties.
    pub cohorts: Option<Cohorts>,
}

/// Learns the planner's summary, and makes a report for it.
pub(crate) fn answer(
    here: &RangeStatuses,
    summary: Summary,
    since: Option<Cursor>,
    commits: u64,
) -> Result<Report, NoAnswer> {
    here.overview.learn(here.peers.network(), summary);
    if here.overview.is_draining() {
        return Err(NoAnswer::NoEffect);
    }
    report(here, since, commits).map_err(|error| {
        tracing::warn!(%error, "cannot report the ranges of this node");
        NoAnswer::Failed
    })
}

/// The report of this node, which has had so many `commits`, for a planner that has the report `since`.
///
/// # Errors
/// If an engine cannot be read.
fn report(here: &RangeStatuses, since: Option<Cursor>, commits: u64) -> Result<Report, KvError> {
    let reporter = here.overview.reporter();
    let changes = reporter.changes(&here.store, here.peers.me().process, since)?;
    let usage = reporter.measure(commits);
    Ok(Report { locality: here.overview.locality().clone(), lost: lost(here), usage, changes })
}

/// Recent requests to a range that is led here, if the planner may split it.
pub fn key_samples(here: &RangeStatuses, group: GroupId) -> Vec<KeySample> {
    match here.store.led_range(group) {
        Ok(Some(led)) if here.overview.reporter().limits().splits_by_cpu() => {
            here.store.key_samples(group, &led.hull())
        }
        _ => Vec::new(),
    }
}

fn lost(here: &RangeStatuses) -> Vec<NodeId> {
    let (network, dead_after) = (here.peers.network(), here.overview.dead_after());
    let is_lost = |node: &NodeId| network.silent_for(*node).is_some_and(|silent| silent > dead_after);
    network.nodes().into_iter().map(|entry| entry.node).filter(is_lost).collect()
}

impl Surveyed {
    async fn ask(&mut self, here: &RangeStatuses, node: NodeId, known: &Summary) {
        let call = Call::placement_changes(known.clone(), self.cursor);
        if let Ok(Ok(report)) =
            tokio::time::timeout(ANSWERED_WITHIN, here.peers.call_around(node, &call)).await
        {
            self.add(report);
        }
    }

    fn add(&mut self, Report { locality, lost, usage, changes }: Report) {
        let (mut led, cursor) = (std::mem::take(&mut self.led), Some(changes.cursor));
        changes.apply(&mut led);
        *self = Surveyed { has_answered: true, locality, lost, usage, cursor, led };
    }
}

impl Survey {
    /// Asks all live nodes what has changed, and tells them what is `known`. This node has had so many `commits`.
    ///
    /// # Errors
    /// If an engine of this node cannot be read.
    pub async fn update(
        &mut self,
        here: &RangeStatuses,
        known: &Summary,
        commits: u64,
    ) -> Result<(), KvError> {
        self.is_measured = here.overview.reporter().limits().measures_cpu();
        let mut before = std::mem::take(&mut self.nodes);
        let mut asking = Vec::new();
        for node in here.peers.live() {
            let mut surveyed = before.remove(&node).unwrap_or_default();
            surveyed.has_answered = false;
            asking.push(async move {
                surveyed.ask(here, node, known).await;
                (node, surveyed)
            });
        }
        self.nodes = futures::future::join_all(asking).await.into_iter().collect();
        if !here.overview.is_draining() {
            let mut own = before.remove(&here.store.node()).unwrap_or_default();
            own.add(report(here, own.cursor, commits)?);
            self.nodes.insert(here.store.node(), own);
        }
        Ok(())
    }

    /// The nodes that have answered the last time.
    pub fn answered(&self) -> impl Iterator<Item = (NodeId, &Surveyed)> {
        self.nodes.iter().filter(|(_, node)| node.has_answered).map(|(id, node)| (*id, node))
    }

    /// The cluster with these nodes. A node that has not answered is where it was `known` to be.
    pub fn view(
        &self,
        nodes: impl Iterator<Item = NodeId>,
        known: &Summary,
        departures: &Departures,
        zones: &ZoneMap,
        limits: &Limits,
        history: &mut History,
    ) -> View {
        let mut view = View { range_load: limits.range_load(), ..View::default() };
        for node in nodes {
            let report = self.nodes.get(&node).filter(|report| report.has_answered);
            let usage = report.map(|report| report.usage).unwrap_or_default();
            let locality =
                report.map(|report| &report.locality).or(known.node(node).map(|node| &node.locality));
            let (locality, leaving) = (locality.cloned().unwrap_or_default(), departures.contains_key(&node));
            view.nodes.insert(node, NodeView { locality, live: report.is_some(), leaving, usage });
        }
        history.transferred.retain(|_, (at, _)| at.elapsed() < LED_AT_LEAST);
        history.failed_merges.retain(|_, at| at.elapsed() < limits.merge_after);
        view.failed_merges = history.failed_merges.keys().copied().collect();
        let reported =
            self.answered().flat_map(|(node, report)| report.led.values().map(move |led| (node, led)));
        let mut measured = BTreeMap::new();
        for (leader, (LedRange { descriptor, bytes, load, mergeable }, cpu)) in reported {
            if view.ranges.get(&descriptor.id).is_some_and(|known| known.generation >= descriptor.generation)
            {
                // A node that leads no more does not know it yet.
                continue;
            }
            let (mut gateway, mut load) = (load.gateway, load.clone());
            if let Some((at, before)) = history.transferred.get(&descriptor.id) {
                if at.elapsed() < LOAD_KNOWN_AFTER && load.requests < before.requests {
                    load.clone_from(before);
                }
                // It stays where it is.
                (gateway, load.gateway) = (before.gateway, Some(leader));
            }
            let quiet_since = history.quiet_since.entry(descriptor.id).or_insert_with(Instant::now);
            if load.requests >= limits.quiet_below() {
                *quiet_since = Instant::now();
            }
            let span = descriptor.span.clone();
            let place = |node: NodeId| view.nodes.get(&node).map(|node| &node.locality);
            let zone = zones.at(&span).clone();
            let Members { voters, non_voters } = Members::of(descriptor);
            let by_region = fit::regions_without(&zone, voters.iter().copied().filter_map(place)).len();
            let changing = non_voters.len() > by_region.max(fit::counted_non_voters(&zone));
            let range = RangeView {
                generation: descriptor.generation,
                voters,
                non_voters: if changing { BTreeSet::new() } else { non_voters },
                changing,
                leader,
                bytes: *bytes,
                load,
                zone,
                quiet: quiet_since.elapsed() >= limits.merge_after
                    && zones.boundary_in(&span).is_none()
                    && !descriptor.is_grouped(),
                mergeable: *mergeable && !descriptor.is_grouped(),
                cohort: None,
                cost: None,
                is_with_clients: gateway == Some(leader),
                moved_recently: history.transferred.contains_key(&descriptor.id),
                is_tried: false,
                span,
                guests: descriptor.guests().cloned().collect(),
            };
            measured.insert(descriptor.id, *cpu);
            view.ranges.insert(descriptor.id, range);
            match descriptor.is_grouped() {
                true => view.raft_groups.insert(descriptor.id, descriptor.clone()),
                false => view.raft_groups.remove(&descriptor.id),
            };
        }
        if self.is_measured {
            cost::assign(&mut view, &measured);
            let hot = view.ranges.iter().filter(|(_, range)| range.cost().is_hot);
            history.quiet_since.extend(hot.map(|(id, _)| (*id, Instant::now())));
        }
        view.complete = covers_all(view.ranges.values().flat_map(RangeView::spans).collect());
        if view.complete {
            history.quiet_since.retain(|range, _| view.ranges.contains_key(range));
        }
        view
    }
}

fn covers_all(mut spans: Vec<&Span>) -> bool {
    spans.sort();
    let mut at = &Key::MIN;
    for span in spans {
        if span.start > *at {
            return false;
        }
        at = at.max(&span.end);
    }
    *at >= Key::MAX
}
