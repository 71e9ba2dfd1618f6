//! What a session records about its statements: the audit log, counters, and the log of slow ones.

pub(super) mod audit;
pub(super) mod counted;
pub(super) mod multi_range;
pub(super) mod recording;
