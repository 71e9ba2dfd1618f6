//! Which followers hold replica leases, as the leaseholders of their ranges know it. It is only shown to people.

use std::collections::BTreeMap;
use std::time::Duration;

use base::{GroupId, NodeId, RangeId, Span};
use futures::future::join_all;
use proto::{LeaseHolders, RangeStatus};
use replica::Store;

use super::measurement::Measurement;
use super::range_status::RangeStatuses;

/// A list of ranges does not wait longer for a leaseholder.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// For each of some ranges, its Raft group and the keys of interest.
pub(super) type Parts = Vec<(GroupId, Vec<Span>)>;

/// See [`Measurement::LeaseHolders`].
pub(super) fn find_here(store: &Store, parts: &Parts) -> Vec<Vec<NodeId>> {
    parts.iter().map(|(group, spans)| store.replica_lease_holders(*group, spans)).collect()
}

impl RangeStatuses {
    /// See [`proto::RangeAdmin::lease_holders`].
    pub async fn lease_holders(&self, ranges: &[RangeStatus], spans: &[Span]) -> LeaseHolders {
        let mut by_node: BTreeMap<NodeId, (Vec<RangeId>, Parts)> = BTreeMap::new();
        for RangeStatus { descriptor, leaseholder, .. } in ranges {
            let Some(node) = leaseholder else { continue };
            let (ids, parts) = by_node.entry(*node).or_default();
            ids.push(descriptor.range_id());
            parts.push((
                descriptor.id,
                spans.iter().filter_map(|span| descriptor.span.intersect(span)).collect(),
            ));
        }
        let asking = by_node.into_iter().map(|(node, (ids, parts))| self.lease_holders_at(node, ids, parts));
        join_all(asking).await.into_iter().flatten().collect()
    }

    /// Empty if the node does not answer.
    async fn lease_holders_at(&self, node: NodeId, ids: Vec<RangeId>, parts: Parts) -> LeaseHolders {
        let holders = if node == self.store.node() {
            find_here(&self.store, &parts)
        } else {
            let call = Measurement::lease_holders(parts);
            let answer = tokio::time::timeout(ANSWER_WITHIN, self.peers.call(node, &call)).await;
            answer.ok().and_then(Result::ok).unwrap_or_default()
        };
        ids.into_iter().zip(holders).collect()
    }
}
