//! Counts the waits for other regions that a request costs its session ([`base::round_trips`]).

use base::NodeId;
use base::round_trips::FarWait;
use proto::Request;

use super::Router;
use crate::source::Seek;

impl Router {
    /// For a request that is about to go to `node`: one wait if that is far, one if it announces a write of global keys,
    /// and one if it needs a far quorum.
    pub(super) fn far_wait(&self, node: NodeId, request: &Request) -> Option<FarWait> {
        let topology = self.0.env.topology();
        topology.region()?;
        let is_replicated = matches!(
            request,
            Request::Commit(_)
                | Request::DeferredCommit(_)
                | Request::Update(_)
                | Request::Prepare(_)
                | Request::Record(_)
        );
        let key = request.route_key().filter(|_| is_replicated);
        let range = key.and_then(|key| self.0.cache.get(&Seek::At(key.clone())));
        let voters: Vec<NodeId> = range.map(|range| range.voters().collect()).unwrap_or_default();
        let is_announced = self.has_regions()
            && key.is_some_and(proto::replica_leases::is_global)
            && !matches!(request, Request::Record(_));
        let waits = [topology.is_far(node), is_announced, topology.has_far_quorum(node, &voters)];
        FarWait::begin(waits.into_iter().map(u64::from).sum())
    }
}
