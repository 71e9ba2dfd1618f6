//! [`Services`]: the crates above this one that statements call, such as `backup` and `changefeeds`.
//!
//! Here are their traits, and the types and rows that those take and return. The node holds the services, so a trait may
//! name a session, but not the node or a statement.

pub mod backups;
pub mod changefeeds;
pub mod connections;
pub mod job_rows;
pub mod publisher;
pub mod restore_options;
mod standby;
pub mod subscriptions;

use std::sync::Weak;

use datum::Error;
use datum::error::sqlstate;

use self::backups::Backups;
use self::changefeeds::Changefeeds;
use self::connections::ExternalConnections;
use self::publisher::Publisher;
use self::subscriptions::Subscriptions;

/// The services that the sessions of a node use. A statement whose service is missing or has stopped fails with 57P03.
///
/// The references are weak, because each service holds the node.
#[derive(Default)]
pub struct Services {
    /// Runs BACKUP and RESTORE.
    pub backups: Option<Weak<dyn Backups>>,
    /// Runs changefeeds.
    pub changefeeds: Option<Weak<dyn Changefeeds>>,
    /// Stores external connections.
    pub connections: Option<Weak<dyn ExternalConnections>>,
    /// Keeps replication slots.
    pub publisher: Option<Weak<dyn Publisher>>,
    /// Runs subscriptions.
    pub subscriptions: Option<Weak<dyn Subscriptions>>,
}

/// The error for a missing service. `things` is what the service provides, in the plural.
pub(crate) fn unavailable(things: &str) -> Error {
    Error::new(
        sqlstate::CANNOT_CONNECT_NOW,
        format!("{things} are not available while the node starts or stops"),
    )
}
