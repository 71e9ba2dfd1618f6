//! [`Survey`]: what the nodes report to the planner, and the [`View`] that it makes of that.

use std::collections::BTreeMap;
use std::time::Duration;

use base::{Key, NodeId, RangeId, Span};
use catalog::zone::ZoneMap;
use proto::{KvError, RangeLoad};
use replica::Store;
use tokio::time::Instant;

use super::Limits;
use super::departures::Departures;
use super::groups::Groups;
use super::overview::{LedRange, NodeReport, Overview, Summary};
use super::plan::{NodeView, RangeView, View};
use crate::cluster::calls::Call;
use crate::cluster::peers::Peers;

/// A new leaseholder counts requests anew. Until then, what the previous one has counted is valid.
const LOAD_KNOWN_AFTER: Duration = Duration::from_secs(20);
/// The leadership of a busy range, or of one in a group, does not move again before this time has passed.
const LED_AT_LEAST: Duration = Duration::from_secs(60);

/// The reports of the nodes that have answered.
pub struct Survey(pub BTreeMap<NodeId, NodeReport>);

/// What the planner remembers of earlier surveys.
#[derive(Default)]
pub struct History {
    /// When the leadership of a busy or grouped range was transferred last, and the load of the range at that time.
    pub transferred: BTreeMap<RangeId, (Instant, RangeLoad)>,
    /// Since when a range has had few requests.
    pub quiet_since: BTreeMap<RangeId, Instant>,
    /// The groups of the last plan; `None` until this planner has heard all ties.
    pub groups: Option<Groups>,
}

/// What this node tells the planner.
///
/// # Errors
/// If an engine cannot be read.
pub fn report(store: &Store, peers: &Peers, overview: &Overview) -> Result<NodeReport, KvError> {
    let mut loads: BTreeMap<RangeId, RangeLoad> = store.loads().into_iter().collect();
    let mut led = Vec::new();
    for descriptor in store.led_ranges()? {
        // A merge may have absorbed it by now.
        let Ok(bytes) = store.size(descriptor.id) else { continue };
        let (load, mergeable) =
            (loads.remove(&descriptor.id).unwrap_or_default(), store.is_mergeable(descriptor.id)?);
        led.push(LedRange { descriptor, bytes, load, mergeable });
    }
    let network = peers.network();
    let is_lost =
        |node: &NodeId| network.silent_for(*node).is_some_and(|silent| silent > overview.dead_after());
    let lost = network.nodes().into_iter().map(|entry| entry.node).filter(is_lost).collect();
    Ok(NodeReport { locality: overview.locality().clone(), led, lost })
}

impl Survey {
    /// Asks all live nodes for the ranges that they lead, and tells them what is `known`.
    ///
    /// # Errors
    /// If an engine of this node cannot be read.
    pub async fn take(
        store: &Store,
        peers: &Peers,
        overview: &Overview,
        known: &Summary,
    ) -> Result<Survey, KvError> {
        let call = &Call::Placement(known.clone());
        let asking = peers.live().into_iter().map(|node| async move {
            peers.look_up::<NodeReport>(node, call).await.map(|report| (node, report))
        });
        let mut reports: BTreeMap<_, _> =
            futures::future::join_all(asking).await.into_iter().flatten().collect();
        if !overview.is_draining() {
            reports.insert(store.node(), report(store, peers, overview)?);
        }
        Ok(Survey(reports))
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
            let report = self.0.get(&node);
            let locality =
                report.map(|report| &report.locality).or(known.node(node).map(|node| &node.locality));
            let (locality, leaving) = (locality.cloned().unwrap_or_default(), departures.contains_key(&node));
            view.nodes.insert(node, NodeView { locality, live: report.is_some(), leaving });
        }
        history.transferred.retain(|_, (at, _)| at.elapsed() < LED_AT_LEAST);
        let reported =
            self.0.iter().flat_map(|(node, report)| report.led.iter().map(move |led| (*node, led)));
        for (leader, LedRange { descriptor, bytes, load, mergeable }) in reported {
            if view.ranges.get(&descriptor.id).is_some_and(|known| known.generation >= descriptor.generation)
            {
                // A node that leads no more does not know it yet.
                continue;
            }
            let mut load = load.clone();
            if let Some((at, before)) = history.transferred.get(&descriptor.id) {
                if at.elapsed() < LOAD_KNOWN_AFTER && load.requests < before.requests {
                    load.clone_from(before);
                }
                // It stays where it is.
                load.gateway = Some(leader);
            }
            let quiet_since = history.quiet_since.entry(descriptor.id).or_insert_with(Instant::now);
            if load.requests >= limits.quiet_below() {
                *quiet_since = Instant::now();
            }
            let span = descriptor.span.clone();
            let range = RangeView {
                generation: descriptor.generation,
                voters: descriptor.voters().collect(),
                changing: descriptor.replicas.iter().any(|replica| !replica.voter),
                leader,
                bytes: *bytes,
                load,
                zone: zones.at(&span).clone(),
                quiet: quiet_since.elapsed() >= limits.merge_after && zones.boundary_in(&span).is_none(),
                mergeable: *mergeable,
                group: None,
                moved_recently: history.transferred.contains_key(&descriptor.id),
                span,
            };
            view.ranges.insert(descriptor.id, range);
        }
        view.complete = covers_all(view.ranges.values().map(|range| &range.span).collect());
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
