//! [`Services`]: the crates above this one that statements call.

use std::sync::{Arc, Weak};

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::backups::Backups;
use crate::changefeeds::Changefeeds;
use crate::connections::ExternalConnections;
use crate::node::Node;
use crate::publisher::Publisher;
use crate::subscriptions::Subscriptions;

/// The services that the sessions of a node use. A statement whose service is missing or has stopped fails with 57P03.
///
/// The references are weak, because each service holds the [`Node`].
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

impl Node {
    /// Gives the sessions their services. Only the first call counts.
    pub fn set_services(&self, services: Services) {
        self.services.get_or_init(|| services);
    }

    pub fn backups(&self) -> Result<Arc<dyn Backups>> {
        self.service(|all| &all.backups).ok_or_else(|| unavailable("backups"))
    }

    pub fn changefeeds(&self) -> Result<Arc<dyn Changefeeds>> {
        self.service(|all| &all.changefeeds).ok_or_else(|| unavailable("changefeeds"))
    }

    pub fn external_connections(&self) -> Result<Arc<dyn ExternalConnections>> {
        self.service(|all| &all.connections).ok_or_else(|| unavailable("external connections"))
    }

    pub fn publisher(&self) -> Option<Arc<dyn Publisher>> {
        self.service(|all| &all.publisher)
    }

    pub fn subscriptions(&self) -> Option<Arc<dyn Subscriptions>> {
        self.service(|all| &all.subscriptions)
    }

    fn service<T: ?Sized>(&self, choose: fn(&Services) -> &Option<Weak<T>>) -> Option<Arc<T>> {
        choose(self.services.get()?).as_ref()?.upgrade()
    }
}

/// The error for a missing service. `things` is what the service provides, in the plural.
pub(crate) fn unavailable(things: &str) -> Error {
    Error::new(
        sqlstate::CANNOT_CONNECT_NOW,
        format!("{things} are not available while the node starts or stops"),
    )
}
