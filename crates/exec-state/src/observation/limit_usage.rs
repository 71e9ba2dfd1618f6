//! What the nodes have counted for the limits of roles and databases, and the waits for limits that only another node knows.

use admission::RateUsage;
use base::NodeId;
use proto::SessionStatus;

use crate::node::{Gathered, Node};
use crate::session::limits::{CPU_WAIT, Limit, LimitKind, LimitUsage, Meter, WAIT_TYPE};

impl Node {
    /// What this node has counted for each limit that it knows.
    pub fn limits_here(&self) -> Vec<LimitUsage> {
        let usage = |limit: &Limit| {
            let (rate, bytes, refusals) = match &limit.meter {
                Meter::Share => (self.shares.usage(limit.id.0), 0, 0),
                Meter::Rate(rate) => (rate.usage(), 0, 0),
                Meter::Quota(quota) => (RateUsage::default(), quota.used(), quota.refusals()),
                Meter::Storage(storage) => (RateUsage::default(), 0, storage.refusals()),
            };
            let RateUsage { per_second, waiting, waits, waited } = rate;
            let used = bytes + per_second.round() as u64;
            LimitUsage { id: limit.id.0, kind: limit.kind, used, waiting, waits, waited, refusals }
        };
        self.catalog.limits.all().iter().map(|limit| usage(limit)).collect()
    }

    pub(crate) async fn limits_of_nodes(&self) -> Gathered<Vec<(NodeId, Vec<LimitUsage>)>> {
        let mut all = match self.gateways.get() {
            Some(gateways) => gateways.limits().await,
            None => Gathered { found: Vec::new(), missing: Vec::new() },
        };
        all.found.push((self.coordinator.node(), self.limits_here()));
        all.found.sort_by_key(|(node, _)| *node);
        all
    }

    /// Marks the sessions whose scans wait for their share at another node.
    pub(crate) async fn add_remote_limit_waits(&self, sessions: &mut [SessionStatus]) {
        if !self.catalog.limits.all().iter().any(|limit| limit.kind == LimitKind::CpuShare) {
            return;
        }
        let all = self.limits_of_nodes().await.found.into_iter().flat_map(|(_, usages)| usages);
        let waiting: base::map::HashSet<i32> =
            all.filter(|usage| usage.kind == LimitKind::CpuShare).flat_map(|usage| usage.waiting).collect();
        for session in sessions.iter_mut().filter(|it| it.wait.is_none() && waiting.contains(&it.pid)) {
            session.wait = Some((WAIT_TYPE.to_owned(), CPU_WAIT.to_owned()));
        }
    }
}
