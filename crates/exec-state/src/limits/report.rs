//! The view holdfast_limits, and the waits for limits that only another node knows.

use std::time::Duration;

use admission::RateUsage;
use base::NodeId;
use catalog::system;
use datum::{Datum, Result};
use proto::SessionStatus;
use serde::{Deserialize, Serialize};

use super::{CPU_WAIT, Limit, LimitKind, Meter, WAIT_TYPE};
use crate::gateways::Gathered;
use crate::node::Node;
use crate::state::StatementSession;

/// What a node has counted for one limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitUsage {
    id: u32,
    kind: LimitKind,
    /// In the unit of the limit. Stored bytes are measured by the node that asks.
    used: u64,
    /// The process ids of the sessions that wait there.
    waiting: Vec<i32>,
    waits: u64,
    waited: Duration,
    refusals: u64,
}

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

    async fn limits_of_nodes(&self) -> Gathered<Vec<(NodeId, Vec<LimitUsage>)>> {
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

/// The rows of holdfast_limits. Without pg_read_all_stats, a role sees its own limits and those of its session's database.
pub(crate) async fn rows(session: &StatementSession) -> Result<Vec<Vec<Datum>>> {
    let (node, user, catalog) = (&session.node, &session.rights.user, &session.catalog.snapshot);
    let mut limits = node.catalog.limits.all();
    limits.retain(|limit| {
        user.has_role(system::READ_ALL_STATS)
            || limit.role.map_or(limit.database == Some(session.shared.database), |role| user.has_role(role))
    });
    if limits.is_empty() {
        return Ok(Vec::new());
    }
    let nodes = node.limits_of_nodes().await;
    session.warn_of(&nodes.missing, "its rows are missing");
    let int8 = |value: u64| Datum::Int8(i64::try_from(value).unwrap_or(i64::MAX));
    let mut rows = Vec::new();
    for limit in limits {
        let stored = match &limit.meter {
            Meter::Storage(storage) => Some(storage.bytes(node, &limit).await?),
            _ => None,
        };
        let role = limit.role.and_then(|id| catalog.role_by_id(id));
        let database = limit.database.and_then(|id| catalog.database_by_id(id));
        for (at, usages) in &nodes.found {
            // A node lists its limits in this order.
            let found = usages.binary_search_by_key(&(limit.id.0, limit.kind), |it| (it.id, it.kind));
            let Some(usage) = found.ok().and_then(|position| usages.get(position)) else { continue };
            rows.push(vec![
                role.map_or(Datum::Null, |it| Datum::text(&it.name)),
                database.map_or(Datum::Null, |it| Datum::text(&it.name)),
                Datum::text(limit.kind.name()),
                int8(limit.value),
                int8(at.0),
                int8(stored.unwrap_or(usage.used)),
                int8(usage.waiting.len() as u64),
                int8(usage.waits),
                Datum::Float8(usage.waited.as_secs_f64()),
                int8(usage.refusals),
            ]);
        }
    }
    Ok(rows)
}
