//! [`Balancer`]: keeps the cluster even. Only the planner does something here: the leaseholder of the first range.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{Key, NodeId, ProcessId, RangeId, Span};
use futures::stream::{FuturesUnordered, StreamExt as _};
use proto::{BoxFuture, ClusterView as _, KvError, RangeEvent, RangeLoad};
use replica::Store;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use txn::Coordinator;

use super::departures::{self, Departure, Departures};
use super::mover::Mover;
use super::overview::{LedRange, NodeReport, NodeSummary, Overview, Summary};
use super::plan::{Change, Move, NodeView, RangeView, View, plan};
use crate::cluster::calls::Call;
use crate::cluster::peers::Peers;
use crate::ranges::FIRST_RANGE;

/// Interval between two plans.
const PLAN_EVERY: Duration = Duration::from_secs(5);
/// A large replica needs minutes if `--rebalance-rate` is low.
const MOVE_MAX: Duration = Duration::from_secs(1800);
/// A move ends if its target has been silent for longer.
const GONE_AFTER: Duration = Duration::from_secs(5);
/// A new leaseholder counts requests anew. Until then, what the previous one has counted is valid.
const LOAD_KNOWN_AFTER: Duration = Duration::from_secs(20);
/// A leadership does not move again before this time has passed.
const LED_AT_LEAST: Duration = Duration::from_secs(60);

/// See the module.
pub struct Balancer {
    /// The replicas of this node.
    pub store: Store,
    /// The other nodes.
    pub peers: Peers,
    /// Reads and writes the record of nodes that leave.
    pub coordinator: Arc<Coordinator>,
    /// What all nodes know.
    pub overview: Overview,
}

type Running = FuturesUnordered<BoxFuture<'static, (Move, Result<(), String>)>>;

/// What the planner remembers between two plans.
#[derive(Default)]
struct Memory {
    running: Running,
    moving: Vec<Move>,
    /// When the leadership of a range was transferred last, and the load of the range at that time.
    transferred: BTreeMap<RangeId, (Instant, RangeLoad)>,
    replaced: BTreeMap<NodeId, ProcessId>,
}

impl Balancer {
    /// Runs until `stop`.
    pub async fn run(self, stop: CancellationToken) {
        let planning = async {
            let mut memory = Memory::default();
            loop {
                self.wait(&mut memory).await;
                if self.peers.network().nodes().len() < 2 || !self.store.is_leading(FIRST_RANGE) {
                    // Another planner begins with the ranges as they are.
                    memory = Memory::default();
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
        let pause = tokio::time::sleep(PLAN_EVERY);
        tokio::pin!(pause);
        loop {
            tokio::select! {
                biased;
                () = &mut pause => return,
                Some((step, done)) = memory.running.next() => {
                    memory.moving.retain(|other| *other != step);
                    match &done {
                        Ok(()) => tracing::info!(range = %step.range, change = %step.change, "done"),
                        Err(why) => tracing::info!(range = %step.range, change = %step.change, %why, "failed"),
                    }
                    self.overview.log().add(RangeEvent {
                        at: self.store.wall_time(),
                        node: self.store.node(),
                        range: step.range,
                        change: step.change.to_string(),
                        key: None,
                        reason: step.reason.text().to_owned(),
                        error: done.err(),
                    });
                }
            }
        }
    }

    async fn pass(&self, memory: &mut Memory) -> Result<(), KvError> {
        let unavailable = |why: String| KvError::Unavailable { range: FIRST_RANGE, why };
        let departures = departures::read(&self.coordinator).await.map_err(|e| unavailable(e.to_string()))?;
        let known = self.overview.summary();
        let reports = self.reports(&known).await?;
        // Only now, because these nodes must be told too.
        self.overview.apply(self.peers.network(), &known);
        let mut view = self.view(&departures, &reports, memory);
        view.moving.clone_from(&memory.moving);
        if is_complete(&reports) {
            self.remove_empty(&view, &departures).await.map_err(|e| unavailable(e.to_string()))?;
            self.forget_replaced(&view, &reports, memory);
        }
        self.overview.set(summary(&view, &departures, memory));
        for step in plan(&view) {
            let Some(range) = view.ranges.get(&step.range) else { continue };
            tracing::info!(range = %step.range, change = %step.change, why = step.reason.text(), "begins");
            if let Change::Leader { .. } = step.change {
                memory.transferred.insert(step.range, (Instant::now(), range.load.clone()));
            }
            memory.moving.push(step.clone());
            memory.running.push(self.carry_out(range.leader, step));
        }
        Ok(())
    }

    /// Asks all live nodes for the ranges that they lead, and tells them what is known.
    async fn reports(&self, known: &Summary) -> Result<BTreeMap<NodeId, NodeReport>, KvError> {
        let asking = self.peers.live().into_iter().map(|node| {
            let call = Call::Placement(known.clone());
            async move { self.peers.look_up::<NodeReport>(node, &call).await.map(|report| (node, report)) }
        });
        let mut reports: BTreeMap<NodeId, NodeReport> =
            futures::future::join_all(asking).await.into_iter().flatten().collect();
        reports.insert(self.store.node(), report(&self.store, &self.peers, &self.overview)?);
        Ok(reports)
    }

    fn view(
        &self,
        departures: &Departures,
        reports: &BTreeMap<NodeId, NodeReport>,
        memory: &mut Memory,
    ) -> View {
        let mut view = View::default();
        for entry in self.peers.network().nodes() {
            let report = reports.get(&entry.node);
            let node = NodeView {
                locality: report.map(|report| report.locality.clone()).unwrap_or_default(),
                live: report.is_some(),
                leaving: departures.contains_key(&entry.node),
            };
            view.nodes.insert(entry.node, node);
        }
        memory.transferred.retain(|_, (at, _)| at.elapsed() < LED_AT_LEAST);
        for (leader, LedRange { descriptor, bytes, load }) in
            reports.iter().flat_map(|(node, report)| report.led.iter().map(move |range| (*node, range)))
        {
            let known = view.ranges.get(&descriptor.id);
            if known.is_some_and(|known| known.generation >= descriptor.generation) {
                // A node that leads no more does not know it yet.
                continue;
            }
            let mut load = load.clone();
            if let Some((at, before)) = memory.transferred.get(&descriptor.id) {
                if at.elapsed() < LOAD_KNOWN_AFTER && load.requests < before.requests {
                    load.clone_from(before);
                }
                // It stays where it is.
                load.gateway = Some(leader);
            }
            let range = RangeView {
                generation: descriptor.generation,
                voters: descriptor.voters().collect(),
                changing: descriptor.replicas.iter().any(|replica| !replica.voter),
                leader,
                bytes: *bytes,
                load,
            };
            view.ranges.insert(descriptor.id, range);
        }
        view
    }

    /// Removes nodes from the cluster that were leaving and have no replicas any more.
    async fn remove_empty(&self, view: &View, departures: &Departures) -> Result<(), txn::Error> {
        let leaving = departures.iter().filter(|(_, departure)| **departure == Departure::Leaving);
        let empty: Vec<NodeId> =
            leaving.map(|(node, _)| *node).filter(|node| !has_replicas(view, *node)).collect();
        if !empty.is_empty() {
            tracing::info!(nodes = ?empty, "these nodes have left the cluster");
            departures::change(&self.coordinator, &empty, Some(Departure::Left)).await?;
        }
        Ok(())
    }

    /// Finds nodes that were lost and whose replicas have been replaced.
    fn forget_replaced(&self, view: &View, reports: &BTreeMap<NodeId, NodeReport>, memory: &mut Memory) {
        for entry in self.peers.network().nodes() {
            let lost = reports.values().all(|report| report.lost.contains(&entry.node));
            // A founder that has never started has no process yet. It may still come.
            if lost && entry.process != ProcessId(0) && !has_replicas(view, entry.node) {
                memory.replaced.insert(entry.node, entry.process);
            }
        }
    }

    /// Sends a move to the leaseholder, and waits until it is complete.
    fn carry_out(&self, leader: NodeId, step: Move) -> BoxFuture<'static, (Move, Result<(), String>)> {
        let (peers, mover) =
            (self.peers.clone(), Mover { store: self.store.clone(), overview: self.overview.clone() });
        let (Change::Replica { to, .. } | Change::Leader { to }) = step.change;
        Box::pin(async move {
            let moving = async {
                if leader == mover.store.node() {
                    return mover.execute(&step).await;
                }
                let answer = peers.call::<Result<(), String>>(leader, &Call::Move(step.clone())).await;
                answer.unwrap_or_else(|error| Err(error.to_string()))
            };
            let gone = async {
                while !peers.network().silent_for(to).is_some_and(|silent| silent > GONE_AFTER) {
                    tokio::time::sleep(GONE_AFTER / 5).await;
                }
            };
            let done = tokio::select! {
                biased;
                done = moving => done,
                () = gone => Err(format!("node {} does not respond", to.0)),
                () = tokio::time::sleep(MOVE_MAX) => Err("it takes too long".to_owned()),
            };
            (step, done)
        })
    }
}

fn has_replicas(view: &View, node: NodeId) -> bool {
    // While a range changes, it can have replicas that are not voters.
    view.ranges.values().any(|range| range.changing || range.voters.contains(&node))
}

/// Whether the reported ranges contain all keys.
fn is_complete(reports: &BTreeMap<NodeId, NodeReport>) -> bool {
    let mut spans: Vec<&Span> =
        reports.values().flat_map(|report| &report.led).map(|range| &range.descriptor.span).collect();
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

fn summary(view: &View, departures: &Departures, memory: &Memory) -> Summary {
    let nodes = view.nodes.iter().map(|(node, seen)| {
        let here = view.ranges.values().filter(|range| range.voters.contains(node));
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

/// What this node tells the planner.
///
/// # Errors
/// If an engine cannot be read.
pub fn report(store: &Store, peers: &Peers, overview: &Overview) -> Result<NodeReport, KvError> {
    let loads: BTreeMap<RangeId, RangeLoad> = store.loads().into_iter().collect();
    let led = store.led_ranges()?.into_iter().map(|descriptor| {
        let bytes = store.size(descriptor.id)?;
        let load = loads.get(&descriptor.id).cloned().unwrap_or_default();
        Ok(LedRange { descriptor, bytes, load })
    });
    let network = peers.network();
    let is_lost =
        |node: &NodeId| network.silent_for(*node).is_some_and(|silent| silent > overview.dead_after());
    Ok(NodeReport {
        locality: overview.locality().clone(),
        led: led.collect::<Result<_, KvError>>()?,
        lost: network.nodes().into_iter().map(|entry| entry.node).filter(is_lost).collect(),
    })
}
