//! How statements reach the [`Services`] of their node.

use std::sync::{Arc, Weak};

use datum::Result;

use crate::node::Node;
use crate::services::backups::Backups;
use crate::services::changefeeds::Changefeeds;
use crate::services::connections::ExternalConnections;
use crate::services::publisher::Publisher;
use crate::services::subscriptions::Subscriptions;
use crate::services::{Services, unavailable};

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
