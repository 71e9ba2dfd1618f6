//! Pinned plans.

use crate::node::Node;

/// A pin, as this node knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PinStatus {
    /// The OID of its database.
    pub database: u32,
    /// The fingerprint of its statement.
    pub query_id: u64,
    /// The plan that is pinned.
    pub plan_id: u64,
    /// Why it is ignored.
    pub misfit: Option<String>,
}

impl Node {
    /// The pins of all databases. It needs no quorum.
    pub fn plan_pins_known(&self) -> Vec<PinStatus> {
        Vec::new()
    }
}
