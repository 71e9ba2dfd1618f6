//! Deletes the rows that have expired. docs/internals/row-ttl.md has the invariants L1 to L3.
//!
//! ```text
//!   DDL (`exec_state::transaction::row_ttl`) ──► schedule ──► job ──► plan: reads keys ──► deleter: SQL, as the table's owner
//!                                ▲  └──► metrics                 │
//!                                └─── oldest: when the first row expires
//! ```
//! A database with idempotency keys has such a schedule too. A node reads nothing for this while there is no schedule.

mod deleter;
mod idempotency_keys;
mod job;
mod metrics;
mod oldest;
mod order;
mod plan;
pub mod planted;
mod schedule;

use std::sync::Arc;

use base::Timestamp;
use catalog::Snapshot;
use exec::job_rows::ROW_TTL_KIND;
use jobs::Kinds;

use crate::metrics::Metrics;

base::threshold! {
    /// Whether row TTL deletes expired rows. When it is switched off, the job of a table ends after its current batch.
    IS_ENABLED: bool = true, Switch "sql.ttl.job.enabled", settable false..=true;
}

/// Row TTL at one node.
pub struct Service {
    node: Arc<exec::Node>,
    metrics: Metrics,
}

impl Service {
    /// Makes the service. The caller runs its [kinds](Service::add_kinds) and [`Service::measure`].
    pub fn new(node: Arc<exec::Node>) -> Arc<Service> {
        Arc::new(Service { metrics: Metrics::new(&node.metrics), node })
    }

    /// Adds its kind of job and of schedule.
    pub fn add_kinds(self: &Arc<Self>, kinds: &mut Kinds) {
        kinds.workers.push((ROW_TTL_KIND, Arc::new(job::TtlWorker(self.clone()))));
        kinds.planners.push((ROW_TTL_KIND, Arc::new(schedule::TtlPlanner)));
    }

    /// A timestamp to read at.
    async fn now(&self) -> jobs::Result<Timestamp> {
        Ok(self.node.coordinator.clock().wait_now().await.map_err(txn::Error::from)?)
    }

    /// The time by this node's own clock. It never waits.
    fn wall(&self) -> Timestamp {
        Timestamp::new(self.node.env.clock().wall(), 0)
    }

    async fn catalog(&self) -> jobs::Result<Arc<Snapshot>> {
        let now = self.now().await?;
        Ok(self.node.catalog_at(now).await?)
    }
}

/// The value of an option that is a number.
fn number(ttl: &catalog::RowTtl, option: &str) -> Option<u64> {
    ttl.get(option)?.parse().ok()
}
