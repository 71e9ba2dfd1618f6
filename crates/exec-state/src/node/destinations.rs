//! The operator's rules for the connections of subscriptions and changefeeds.

use datum::error::sqlstate;
use datum::{Error, Result};
use outbound::{Destinations, Dialer, Host};

use crate::node::Node;

impl Node {
    /// The dialer for hosts that a statement has named. Without a list of allowed destinations, a secure node allows
    /// no host, and an insecure node allows all.
    pub fn dialer(&self) -> Dialer {
        let config = &self.config;
        let allowed =
            config.allowed_destinations.clone().or_else(|| config.secure.then(Destinations::default));
        Dialer { env: self.env.clone(), allowed, proxy: config.outbound_proxy.clone() }
    }

    /// Checks that the operator allows a connection from this node.
    ///
    /// # Errors
    /// 42501 if [`Node::dialer`] would refuse the destination.
    pub fn check_destination(&self, host: &str, port: u16) -> Result<()> {
        check_destination(&self.dialer(), &Host { name: host.to_owned(), port })
    }
}

/// Checks a host as the dialer does, and gives the error for SQL.
///
/// # Errors
/// 42501 if the dialer would refuse it.
pub fn check_destination(dialer: &Dialer, host: &Host) -> Result<()> {
    let hint = "An operator can add the destination to --allowed-destinations of all nodes.";
    dialer
        .check(host)
        .map_err(|error| Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, error.to_string()).hint(hint))
}
