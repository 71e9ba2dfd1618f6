//! What DDL on databases and roles does about their subscriptions.

use catalog::{DatabaseDescriptor, DescriptorId};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::services::subscriptions::Caller;

use super::Ddl;

impl Ddl<'_> {
    /// The names of the subscriptions of a database or a role.
    pub(super) async fn subscriptions_of(&mut self, id: DescriptorId) -> Result<Vec<String>> {
        let Some(subscriptions) = self.node.subscriptions() else { return Ok(Vec::new()) };
        subscriptions.dependents(Caller::new(self.tx.system_keys(), &self.state.session), id).await
    }

    /// Returns 55006 if a database has subscriptions.
    pub(super) async fn refuse_subscribed(&mut self, database: &DatabaseDescriptor) -> Result<()> {
        let detail = match self.subscriptions_of(database.id).await?.len() {
            0 => return Ok(()),
            1 => "There is 1 subscription.".to_owned(),
            count => format!("There are {count} subscriptions."),
        };
        let message =
            format!("database \"{}\" is being used by logical replication subscription", database.name);
        Err(Error::new(sqlstate::OBJECT_IN_USE, message).detail(detail))
    }

    pub(super) async fn reassign_subscriptions(&mut self, from: &[DescriptorId], to: &str) -> Result<()> {
        let Some(subscriptions) = self.node.subscriptions() else { return Ok(()) };
        subscriptions.reassign(Caller::new(self.tx.system_keys(), &self.state.session), from, to).await
    }
}
