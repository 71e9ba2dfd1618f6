//! The metrics of all readers of a node.

use base::metrics::{Counter, Registry};

pub(crate) struct Metrics {
    pub changes: Counter,
    pub windows_shortened: Counter,
}

/// Makes the series exist before the first reader does.
pub fn register_metrics(registry: &Registry) {
    Metrics::new(registry);
}

impl Metrics {
    pub fn new(registry: &Registry) -> Metrics {
        let changes = "Changes that the streams of this node have read.";
        let shortened =
            "Windows of change streams that were too large to sort, and were read again in parts.";
        Metrics {
            changes: registry.counter("stream_changes_total", &[], changes),
            windows_shortened: registry.counter("stream_windows_shortened_total", &[], shortened),
        }
    }
}
