//! The audit log.

/// Writes a record to the log of the node.
pub fn to_log(record: &str) {
    tracing::info!(target: "audit", "{record}");
}
