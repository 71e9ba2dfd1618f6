//! The counters of errors and of private loads, which a node registers when it starts.

use std::time::Duration;

use base::metrics::{Counter, Registry};
use parking_lot::Mutex;

use crate::session::SessionShared;

/// The values of the label `cause`. The last three are the server's fault.
const CAUSES: [&str; 6] = ["client", "conflict", "canceled", "resources", "unavailable", "internal"];

/// What is counted between two readings of the metrics.
pub(crate) struct SessionMetrics {
    pub(crate) errors: [Counter; CAUSES.len()],
    /// For how long the sessions that have ended have waited for locks.
    pub(crate) ended_lock_wait: Mutex<Duration>,
}

impl SessionMetrics {
    pub(crate) fn new(registry: &Registry) -> SessionMetrics {
        let help = "Errors that were sent to clients after their login, by cause.";
        let errors = |cause| registry.counter("sql_errors_shown_total", &[("cause", cause)], help);
        SessionMetrics { errors: CAUSES.map(errors), ended_lock_wait: Mutex::default() }
    }

    /// Call it after the session has left the list of the node, or a reading could count it twice.
    pub(crate) fn end_session(&self, session: &SessionShared) {
        *self.ended_lock_wait.lock() += session.lock_wait_total();
    }
}

/// Metrics of private loads.
pub(crate) struct LoadCounters {
    pub published: Counter,
    pub abandoned: Counter,
}

impl LoadCounters {
    pub fn new(registry: &Registry) -> LoadCounters {
        let help = "Loads of empty tables that have filled private storage.";
        let of = |outcome| registry.counter("sql_private_loads_total", &[("outcome", outcome)], help);
        LoadCounters { published: of("published"), abandoned: of("abandoned") }
    }
}
