//! Reads at the replicas on this node and in its region.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{Key, NodeId, Span, Timestamp};
use proto::replica_leases::is_global;
use proto::{KvError, RangeDescriptor, Request};
use tokio::time::Instant;

use super::{Answer, Router, note_source};
use crate::source::Seek;

/// The least pause between two searches for a near replica that the cache does not list.
const REFRESH_PAUSE: Duration = Duration::from_millis(250);

impl Router {
    /// Whether the cluster has nodes in other regions than that of this node.
    pub(super) fn has_regions(&self) -> bool {
        self.0.env.topology().has_far_nodes()
    }

    /// The follower that should get a read of global keys. `None` if the leaseholder is as near.
    pub(super) fn near_holder(&self, range: &RangeDescriptor) -> Option<NodeId> {
        let is_led_here = || self.0.cache.leaseholder(range.id).is_some_and(|node| self.is_near(node));
        if !self.has_regions() || is_led_here() { None } else { self.near_replica(range) }
    }

    /// The follower that is likely to serve a read of this key under a replica lease.
    pub(super) fn holder_of(&self, range: &RangeDescriptor, key: &Key) -> Option<NodeId> {
        if self.0.sender.holds_lease(range.id, key) {
            return Some(self.0.here);
        }
        if is_global(key) { self.near_holder(range) } else { None }
    }

    /// Sends a read to a follower with a replica lease. `None`: it must go to the leaseholder.
    pub(super) async fn ask_holder(
        &self,
        node: NodeId,
        range: &RangeDescriptor,
        request: &Request,
    ) -> Option<Answer> {
        self.note_destination(node);
        match self.0.sender.send_to(node, range.id, request.clone()).await {
            Err(KvError::NotLeader { hint, .. }) => self.0.cache.set_leaseholder(range.id, hint),
            Err(KvError::RangeChanged { newer }) if newer.is_empty() => self.refresh_soon(range),
            Err(KvError::Unavailable { .. } | KvError::Unknown(_)) => {}
            answer => {
                if answer.is_ok() {
                    note_source(request, range.id, node);
                }
                return Some(answer);
            }
        }
        None
    }

    /// The replica that reads of the past go to, if it is in this region.
    pub(super) fn near_replica(&self, range: &RangeDescriptor) -> Option<NodeId> {
        let nearest = self.candidates(range, true).pop().filter(|node| self.is_near(*node));
        if nearest.is_none() {
            self.refresh_soon(range);
        }
        nearest
    }

    fn is_near(&self, node: NodeId) -> bool {
        node == self.0.here || (self.0.env.topology().is_near(node) && self.0.view.is_live(node))
    }

    /// Looks the range up in the background. No error tells a gateway that a range has got a replica in its region.
    pub(super) fn refresh_soon(&self, range: &RangeDescriptor) {
        let mut refreshed = self.0.refreshed.lock();
        refreshed.retain(|_, at| at.elapsed() < REFRESH_PAUSE);
        if !self.has_regions() || refreshed.contains_key(&range.id) {
            return;
        }
        refreshed.insert(range.id, Instant::now());
        let (router, seek) = (self.clone(), Seek::At(range.span.start.clone()));
        self.0.env.spawn("range-lookup", async move { drop(router.find(&seek, true).await) });
    }

    /// The newest timestamp at which the replicas in this region can serve their parts of these spans. The other parts do not
    /// count: only a far node can serve them, at any timestamp.
    pub(super) async fn closed_nearby(&self, spans: &[Span]) -> Option<Timestamp> {
        let mut by_node: BTreeMap<NodeId, Vec<Span>> = BTreeMap::new();
        for span in spans {
            // During a cut, no node here may know a range of another region.
            let parts = self.cut(std::slice::from_ref(span), false).await.unwrap_or_default();
            for (range, spans) in parts {
                if let Some(node) = self.near_replica(&range) {
                    by_node.entry(node).or_default().extend(spans);
                }
            }
        }
        let mut calls = Vec::with_capacity(by_node.len());
        for (node, spans) in by_node {
            calls.push(self.0.sender.closed_at(node, spans));
        }
        // A node that has none must not keep the others from serving.
        futures::future::join_all(calls).await.into_iter().flatten().min()
    }

    /// The end of an error about nodes that cannot be reached. Empty in a cluster without regions.
    pub(super) fn regions_of(&self, away: &[NodeId]) -> String {
        let topology = self.0.env.topology();
        let regions: BTreeSet<String> = away.iter().filter_map(|node| topology.region_of(*node)).collect();
        let Some(here) = topology.region().filter(|_| self.has_regions() && !regions.is_empty()) else {
            return String::new();
        };
        let names: Vec<String> = regions.iter().map(|name| format!("region \"{name}\"")).collect();
        format!(" in {} from region \"{here}\"", names.join(" and "))
    }
}
