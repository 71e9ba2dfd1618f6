//! What a session records about its statements: the audit log, counters, and those that were slow or have failed.

pub(super) mod audit;
pub(super) mod counted;
mod executions;
pub(super) mod multi_range;
pub(super) mod recording;
