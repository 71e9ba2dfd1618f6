//! Subscriptions: copies tables from a PostgreSQL or another Holdfast, and then applies their changes, each once.
//! docs/internals/subscriptions.md has the invariants U1 to U6.
//!
//! ```text
//!   `statements` ──► `records` ──► a job: `worker` ◄── `remote`, `stream` ◄── `client` ◄══ the publisher
//!                       │                    └──► `rows` ──► exec::ReplicaSession
//!                       └──► `views`, `metrics`
//! ```

mod client;
mod metrics;
mod pgoutput;
pub mod planted;
mod records;
mod remote;
mod rows;
mod statements;
mod stream;
mod summary;
pub mod testing;
mod views;
mod worker;

use std::sync::Arc;

use catalog::{DescriptorId, Snapshot};
use datum::{Batch, Result};
use exec::Node;
use exec::subscriptions::{Caller, Subscriptions};
use jobs::Kinds;
use proto::BoxFuture;
use sql::statement::SubscriptionChange;

use crate::metrics::Metrics;
pub use crate::summary::{State, Summary, list};

/// The kind of its jobs, as SHOW JOBS names it.
const KIND: &str = "SUBSCRIPTION";

/// Subscriptions at one node.
pub struct Service {
    node: Arc<Node>,
    metrics: Metrics,
}

impl Service {
    /// Makes the service. The caller runs its [kinds](Service::add_kinds) and [`Service::measure`].
    pub fn new(node: Arc<Node>) -> Arc<Service> {
        Arc::new(Service { metrics: Metrics::new(&node.metrics), node })
    }

    /// Adds its kind of job.
    pub fn add_kinds(self: &Arc<Self>, kinds: &mut Kinds) {
        kinds.workers.push((KIND, Arc::new(worker::SubscriptionJob(self.clone()))));
    }
}

impl Subscriptions for Service {
    fn change<'a>(
        &'a self,
        caller: Caller<'a>,
        change: &'a SubscriptionChange,
        in_block: Option<&'static str>,
    ) -> BoxFuture<'a, Result<()>> {
        let statement = statements::Statement { node: &self.node, caller, in_block };
        Box::pin(async move { statement.run(change).await.map_err(jobs::Error::into_sql) })
    }

    fn rows<'a>(
        &'a self,
        caller: Caller<'a>,
        view: &'a str,
        used: &'a [usize],
    ) -> BoxFuture<'a, Result<Batch>> {
        Box::pin(
            async move { views::rows(&self.node, caller, view, used).await.map_err(jobs::Error::into_sql) },
        )
    }

    fn dependents<'a>(&'a self, caller: Caller<'a>, of: DescriptorId) -> BoxFuture<'a, Result<Vec<String>>> {
        Box::pin(async move {
            let all = records::subscriptions(caller.txn).await;
            let mut all = all.map_err(|error| jobs::Error::from(error).into_sql())?;
            all.retain(|it| it.database == of.0 || it.owner == of.0);
            Ok(all.into_iter().map(|it| it.name).collect())
        })
    }

    fn names_in<'a>(
        &'a self,
        txn: &'a mut txn::Transaction,
        database: DescriptorId,
    ) -> BoxFuture<'a, Result<Vec<String>>> {
        Box::pin(async move {
            let all =
                records::subscriptions(txn).await.map_err(|error| jobs::Error::from(error).into_sql())?;
            Ok(all.into_iter().filter(|it| it.database == database.0).map(|it| it.name).collect())
        })
    }

    fn reassign<'a>(
        &'a self,
        caller: Caller<'a>,
        from: &'a [DescriptorId],
        to: &'a str,
    ) -> BoxFuture<'a, Result<()>> {
        let statement = statements::Statement { node: &self.node, caller, in_block: None };
        Box::pin(async move { statement.reassign(from, to).await.map_err(jobs::Error::into_sql) })
    }
}

async fn present_catalog(node: &Node) -> jobs::Result<Arc<Snapshot>> {
    let now = node.coordinator.clock().wait_now().await.map_err(txn::Error::from)?;
    Ok(node.catalog_at(now).await?)
}
