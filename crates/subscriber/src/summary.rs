//! [`Summary`]: how a subscription is doing.

use std::time::Duration;

use base::NodeId;
use catalog::{DescriptorId, Snapshot};
use exec::Node;
use jobs::JobId;
use proto::BoxFuture;
use txn::Transaction;

use crate::present_catalog;
use crate::records::{self, Stored};

/// How a subscription is doing.
#[derive(Clone, Debug)]
pub struct Summary {
    /// Its OID.
    pub id: u32,
    /// Its name.
    pub name: String,
    /// Its database.
    pub database: DescriptorId,
    /// Its owner.
    pub owner: DescriptorId,
    /// Its job.
    pub job: JobId,
    /// The node that runs the job.
    pub node: Option<NodeId>,
    /// Its state.
    pub state: State,
    /// How long ago the publisher had the state that the tables have now.
    pub lag: Duration,
    /// The error that it has not got past. It may show values of rows.
    pub error: Option<String>,
}

/// The state of a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// A table lacks its first copy.
    Copying,
    /// It applies changes.
    Streaming,
    /// It tries again after an error.
    Failing,
    /// Its job is paused or has ended.
    Disabled,
}

impl State {
    pub(crate) const ALL: [State; 4] = [State::Copying, State::Streaming, State::Failing, State::Disabled];

    /// Its name in views and metrics.
    pub fn name(self) -> &'static str {
        match self {
            State::Copying => "copying",
            State::Streaming => "streaming",
            State::Failing => "failing",
            State::Disabled => "disabled",
        }
    }
}

/// The subscriptions of all databases, by id. It reads their records.
pub fn list(node: &Node) -> BoxFuture<'_, datum::Result<Vec<Summary>>> {
    Box::pin(async move {
        let catalog = present_catalog(node).await.map_err(jobs::Error::into_sql)?;
        let context = (node, catalog);
        let all = node
            .durable_jobs
            .transact(&context, |txn, (node, catalog)| Box::pin(read(node, txn, catalog)))
            .await;
        let all = all.map_err(|error| jobs::Error::from(error).into_sql())?;
        Ok(all.into_iter().map(|(summary, _)| summary).collect())
    })
}

/// The same with the records, without the tables that were dropped. Nothing goes into the read set.
pub(crate) async fn read(
    node: &Node,
    txn: &mut Transaction,
    catalog: &Snapshot,
) -> txn::Result<Vec<(Summary, Stored)>> {
    let (everything, mut all) = (records::everything(txn).await?, Vec::new());
    for mut stored in everything {
        stored.tables.retain(|id, _| catalog.table_by_id(DescriptorId(*id)).is_some());
        let Stored { subscription, progress, tables } = &stored;
        let job = node.durable_jobs.status_in(txn, subscription.job, true).await?;
        let job = job.filter(|job| job.state == jobs::State::Running);
        let state = match (&job, &progress.error) {
            (None, _) => State::Disabled,
            (_, Some(_)) => State::Failing,
            _ if tables.values().any(|table| table.snapshot().is_none()) => State::Copying,
            _ => State::Streaming,
        };
        let lag = u64::try_from(node.now().saturating_sub(progress.current_at)).unwrap_or(0);
        let summary = Summary {
            id: subscription.id,
            name: subscription.name.clone(),
            database: DescriptorId(subscription.database),
            owner: DescriptorId(subscription.owner),
            job: subscription.job,
            node: job.and_then(|job| job.node),
            state,
            lag: Duration::from_micros(lag),
            error: progress.error.as_ref().map(|error| error.text.clone()),
        };
        all.push((summary, stored));
    }
    Ok(all)
}
