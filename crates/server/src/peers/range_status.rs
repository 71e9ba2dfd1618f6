//! [`RangeStatuses`]: how well the ranges of the cluster are served.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key, NodeId, Span};
use catalog::zone::Zone;
use placement_planner::{Locality, fit};
use proto::{ClusterView, KvError, RangeDescriptor, RangeEvent, RangeLoad, RangeMode, RangeStatus};
use replica::Store;

use super::Peers;
use super::calls::Call;
use crate::placement::overview::Overview;
use crate::placement::replication::plan::NodeCondition;
use crate::placement::replication::{look, next_members};

/// The status of ranges. Cheap to clone.
#[derive(Clone)]
pub struct RangeStatuses {
    /// The other nodes.
    pub peers: Peers,
    /// The replicas of this node.
    pub store: Store,
    /// Knows where the nodes are.
    pub overview: Overview,
}

impl RangeStatuses {
    /// The status of the ranges that overlap with this span, in key order.
    ///
    /// # Errors
    /// If they cannot be read here.
    pub async fn all(&self, span: &Span) -> Result<Vec<RangeStatus>, KvError> {
        let mut all = self.without_loads(span).await?;
        self.add_loads(&mut all).await;
        self.add_localities(&mut all);
        Ok(all)
    }

    /// [`RangeStatuses::all`] without loads and localities. Its cost follows the ranges in the span.
    ///
    /// # Errors
    /// If they cannot be read here.
    pub async fn without_loads(&self, span: &Span) -> Result<Vec<RangeStatus>, KvError> {
        let here = self.store.node();
        let mut all = self.local(span).await?;
        // Other nodes know more about ranges that this node does not lead: only a leaseholder knows whether its
        // followers keep up, and a replica that lags behind may not know of a split.
        if !covers(&all, span) || !all.iter().all(|range| range.leaseholder == Some(here)) {
            let mut known: Vec<(NodeId, RangeStatus)> = all.into_iter().map(|range| (here, range)).collect();
            let call = &Call::statuses(span.clone());
            let ask = |node: NodeId| async move { (node, self.peers.look_up(node, call).await) };
            for (node, there) in futures::future::join_all(self.peers.live().into_iter().map(ask)).await {
                known.extend(there.into_iter().flatten().map(|range| (node, range)));
            }
            // For each Raft group, the answer with the newest descriptor counts; among equals that of the leaseholder, then
            // one that names the leaseholder.
            known.sort_by_key(|(node, range)| {
                let is_leaseholder = range.leaseholder == Some(*node);
                (range.descriptor.id, range.descriptor.generation, is_leaseholder, range.leaseholder, *node)
            });
            known.reverse();
            known.dedup_by(|(node, range), (best, kept)| {
                range.descriptor.id == kept.descriptor.id && node != best
            });
            all = known.into_iter().map(|(_, range)| range).collect();
            // A node may still have the replica of a range that was merged away.
            let start = |range: &RangeStatus| range.descriptor.span.start.clone();
            all.sort_by_key(|range| (start(range), std::cmp::Reverse(range.descriptor.generation)));
            all.dedup_by(|later, earlier| earlier.descriptor.supersedes(&later.descriptor));
        }
        Ok(all)
    }

    /// The last changes of ranges that the live nodes decided on, the oldest first.
    pub async fn events(&self) -> Vec<RangeEvent> {
        let call = Call::range_log();
        let others = self.peers.live().into_iter().map(|node| self.peers.look_up(node, &call));
        let others = futures::future::join_all(others).await;
        let mut events = self.overview.log().events();
        events.extend(others.into_iter().flatten().flatten());
        events.sort_by_key(|event| event.at);
        events
    }

    /// Where the nodes are.
    pub async fn localities(&self) -> Vec<Locality> {
        let known = self.overview.summary();
        let nodes = self.peers.network().nodes().into_iter().map(|entry| entry.node);
        let asking = nodes.map(|node| {
            let known = known.node(node).map(|known| known.locality.clone());
            async move {
                if node == self.store.node() {
                    return self.overview.locality().clone();
                }
                if let Some(greeted) = Locality::greeted(self.peers.network().topology(), node) {
                    return greeted;
                }
                // The planner may not have seen the node yet.
                self.peers.look_up(node, &Call::locality()).await.or(known).unwrap_or_default()
            }
        });
        futures::future::join_all(asking).await
    }

    /// Asks the leaseholders for the load of their ranges.
    async fn add_loads(&self, ranges: &mut [RangeStatus]) {
        let mut loads: BTreeMap<GroupId, RangeLoad> = self.store.loads().into_iter().collect();
        let others: BTreeSet<NodeId> = ranges.iter().filter_map(|range| range.leaseholder).collect();
        let others: Vec<NodeId> = others.into_iter().filter(|node| *node != self.store.node()).collect();
        let call = Call::loads();
        let ask = |node: NodeId| self.peers.look_up(node, &call);
        for there in futures::future::join_all(others.into_iter().map(ask)).await {
            loads.extend(there.into_iter().flatten());
        }
        for range in ranges {
            range.load = loads.get(&range.descriptor.id).cloned();
        }
    }

    fn add_localities(&self, ranges: &mut [RangeStatus]) {
        let known = self.overview.summary().nodes;
        let known: BTreeMap<NodeId, String> =
            known.into_iter().map(|node| (node.node, node.locality.to_string())).collect();
        for range in ranges {
            let greeted =
                |node| Locality::greeted(self.peers.network().topology(), node).map(|at| at.to_string());
            let at = range
                .descriptor
                .voters()
                .map(|node| greeted(node).or_else(|| known.get(&node).cloned()).unwrap_or_default());
            range.localities = at.collect();
        }
    }

    /// The status of the ranges that have a replica on this node, as this node knows it.
    ///
    /// # Errors
    /// If they cannot be read.
    pub async fn local(&self, span: &Span) -> Result<Vec<RangeStatus>, KvError> {
        let mut all = self.store.statuses(span).await?;
        let nodes = &look(self.peers.network(), &self.overview, &BTreeMap::new());
        for range in &mut all {
            let behind = self.store.behind(range.descriptor.id);
            range.mode = self.mode(&range.descriptor, range.leaseholder.is_some(), &behind, nodes);
        }
        Ok(all)
    }

    /// The number of ranges in each mode, in the order of [`RangeMode::ALL`]. Counts the ranges that this node leads, and
    /// those without a leader of which it has a replica.
    pub fn modes(&self) -> [usize; RangeMode::ALL.len()] {
        let mut counts = [0; RangeMode::ALL.len()];
        let nodes = &look(self.peers.network(), &self.overview, &BTreeMap::new());
        let led = self.store.led_ranges().unwrap_or_default();
        let led = led.iter().map(|range| self.mode(range, true, &self.store.behind(range.id), nodes));
        for mode in led.chain(self.store.leaderless().iter().map(|_| RangeMode::Floor)) {
            counts[RangeMode::ALL.iter().position(|other| *other == mode).unwrap_or_default()] += 1;
        }
        counts
    }

    /// The number of voters that the zone of a range asks for.
    pub(crate) fn configured_replicas(&self, range: &RangeDescriptor) -> usize {
        let zone = self.overview.zones().filter(|zones| zones.boundary_in(&range.span).is_none());
        zone.map_or(Zone::default().num_replicas, |zones| match zones.at(&range.span) {
            // Its region may have fewer nodes than the cluster.
            zone if zone.is_restricted() => {
                let network = self.peers.network();
                let places = network
                    .nodes()
                    .into_iter()
                    .filter_map(|entry| network.topology().locality_of(entry.node));
                places.filter(|at| zone.admits(at)).count().min(zone.voters())
            }
            zone => zone.voters(),
        })
    }

    /// `behind` are the voters that do not keep up.
    fn mode(
        &self,
        range: &RangeDescriptor,
        is_led: bool,
        behind: &BTreeSet<NodeId>,
        nodes: &[NodeCondition],
    ) -> RangeMode {
        let all = range.voters().count();
        let serves = |node: NodeId| self.peers.is_live(node) && !behind.contains(&node);
        let live = range.voters().filter(|node| serves(*node)).count();
        // In the middle of a change of voters, the descriptor lacks one.
        let has_quorum = || self.store.voters(range.id).is_some_and(|voters| voters.has_quorum(serves));
        let is_incomplete =
            || match self.overview.zones().filter(|zones| fit::has_roles(zones.at(&range.span))) {
                Some(zones) => {
                    self.store.is_leading(range.id)
                        && next_members(&self.store, range, Some(&*zones), nodes).is_some()
                }
                None => {
                    let live = nodes.iter().filter(|seen| seen.live).count();
                    all < fit::wanted(self.configured_replicas(range), live) || range.replicas.len() > all
                }
            };
        if !is_led || (live < all / 2 + 1 && !has_quorum()) {
            RangeMode::Floor
        } else if live < all {
            RangeMode::Degraded
        } else if is_incomplete() {
            RangeMode::Recovery
        } else {
            RangeMode::Target
        }
    }
}

impl ClusterView for RangeStatuses {
    fn is_live(&self, node: NodeId) -> bool {
        self.peers.is_live(node)
    }

    fn is_relayed(&self, node: NodeId) -> bool {
        !self.peers.is_live(node) && self.peers.network().running().contains(&node)
    }

    fn closeness(&self, node: NodeId) -> u32 {
        let greeted = Locality::greeted(self.peers.network().topology(), node);
        greeted.map_or_else(|| self.overview.closeness(node), |at| at.closeness(self.overview.locality()))
    }
}

/// Whether these ranges, in key order, contain all keys of the span.
pub fn covers(ranges: &[RangeStatus], span: &Span) -> bool {
    let mut at: &Key = &span.start;
    for range in ranges {
        if range.descriptor.span.start > *at {
            return false;
        }
        at = at.max(&range.descriptor.span.end);
    }
    *at >= span.end
}
