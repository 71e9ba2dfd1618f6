//! The rows of the view holdfast_limits.

use catalog::system;
use datum::{Datum, Result};

use crate::session::limits::Meter;
use crate::transaction::StatementSession;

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
