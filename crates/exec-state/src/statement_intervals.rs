//! The statistics of statements for each interval and plan.

use std::time::Duration;

use crate::node::Node;

impl Node {
    /// Records the calls that have ended since the last call.
    pub fn close_statement_interval(&self, _interval: Duration) {}
}
