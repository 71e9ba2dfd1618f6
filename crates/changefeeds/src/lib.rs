//! CREATE CHANGEFEED: the changes of tables as JSON messages. docs/internals/changefeeds.md has the invariants F1 to F8.
//!
//! ```text
//!   change_streams::Reader ─┐                                  ┌─► client: rows of a statement
//!                           ├─► source: messages and positions ┤
//!   scans ──────────────────┘   (`envelope`, `scan`)           └─► delivery: a job ──► dyn Sink ──► checkpoint
//! ```
//! The sink for files is here. Those that open sockets come through [`Sinks`].

mod address;
mod alter;
mod client;
mod delivery;
mod envelope;
mod files;
mod json;
mod options;
pub mod planted;
mod progress;
mod scan;
mod sink;
mod source;
mod spec;
mod statements;
mod tables;
mod units;
mod watch;

use std::sync::Arc;

use change_streams::{now, to_sql};
use datum::Error;
use datum::error::sqlstate;
use exec_state::node::Node;
use external_storage::Stores;
use jobs::Kinds;

pub use crate::sink::{
    Batch, ClientOptions, Endpoint, Host, Mechanism, Message, Protocol, Refusal, Remote, Sasl, Sink, Sinks,
    Tls,
};
use crate::watch::Metrics;
pub use crate::watch::{Feed, list};

/// The kind of its jobs, as SHOW JOBS names it.
const KIND: &str = "CHANGEFEED";

/// What a [`Service`] is built from.
pub struct Parts {
    /// The SQL layer of this node.
    pub node: Arc<Node>,
    /// The id of the cluster.
    pub cluster: u128,
    /// Resolves `external://` URLs.
    pub connections: Arc<external_connections::Service>,
    /// Opens the places of files.
    pub stores: Arc<dyn Stores>,
    /// Opens webhooks and Kafka.
    pub sinks: Option<Arc<dyn Sinks>>,
}

/// Changefeeds at one node: it answers the statements of its sessions, and runs some of the jobs.
pub struct Service {
    parts: Parts,
    metrics: Metrics,
}

impl Service {
    /// Makes the service. The caller runs its [kind](Service::add_kinds) and [`Service::expire`].
    pub fn new(parts: Parts) -> Arc<Service> {
        let service = Arc::new(Service { metrics: Metrics::new(&parts.node.metrics), parts });
        service.parts.connections.add_user(Arc::<Service>::downgrade(&service));
        service
    }

    /// Adds its kind of job.
    pub fn add_kinds(self: &Arc<Self>, kinds: &mut Kinds) {
        kinds.workers.push((KIND, Arc::new(delivery::FeedWorker(self.clone()))));
    }

    fn node(&self) -> &Arc<Node> {
        &self.parts.node
    }
}

#[track_caller]
fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}
