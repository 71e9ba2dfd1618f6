//! Samples of the sessions of this node for its history, and their counts for its metrics.

use std::time::Duration;

use proto::BoxFuture;

use crate::node::Node;
use crate::state::SessionShared;

/// The sessions of a node at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct SessionCounts {
    /// All that are open.
    pub sessions: u32,
    /// Those that run a statement.
    pub active: u32,
    /// Those that wait for a lock.
    pub waiting: u32,
    /// The age of the oldest open transaction.
    pub oldest_transaction: Duration,
    /// The age of the oldest running statement.
    pub oldest_statement: Duration,
    /// The longest of the waits for locks that go on.
    pub longest_lock_wait: Duration,
}

impl Node {
    /// Counts the sessions of this node.
    pub fn session_counts(&self) -> SessionCounts {
        SessionCounts::default()
    }

    /// Records the sessions that run a statement or are idle in a transaction.
    pub fn sample_sessions(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

impl SessionShared {
    /// Who it is, for the history.
    pub fn client(&self) -> history::Client {
        history::Client {
            pid: self.pid,
            role: self.login.session.id.0,
            user: self.login.session.name.clone(),
            database: self.database_name.clone(),
            application: self.change_settings(|it| it.get("application_name")).unwrap_or_default(),
        }
    }

    /// For how long its statements have waited for locks.
    pub fn lock_wait_total(&self) -> Duration {
        Duration::ZERO
    }
}
