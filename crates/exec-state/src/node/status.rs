//! The status of sessions on all nodes, for pg_stat_activity.

use std::sync::Arc;

use proto::{BoxFuture, SessionStatus};

use crate::node::Node;
use crate::session::SessionShared;

/// The text of a statement in a status is cut at this length.
pub const QUERY_BYTES_MAX: usize = 1024;

impl Node {
    /// The sessions of this node, by process id. Their statements lose their secrets only here, where few look.
    pub fn statuses_here(&self) -> Vec<SessionStatus> {
        self.statuses_of(self.sessions())
    }

    /// The same for some of them, in their order.
    pub(crate) fn statuses_of(&self, sessions: Vec<Arc<SessionShared>>) -> Vec<SessionStatus> {
        let catalog = self.catalog.latest();
        let status = |session: Arc<SessionShared>| {
            let activity = session.activity();
            let is_active = activity.state == "active";
            let wait = match self.waits.wait_event(session.pid, session.txn().filter(|_| is_active)) {
                Some(event) => Some(("Lock", event)),
                None if let Some(wait) = session.limit_wait() => Some(wait),
                None if activity.awaits_job => Some(("IPC", "JobCompletion")),
                None if session.connection.is_replication => Some(system_views::WALSENDER_WAIT),
                None => (!is_active).then_some(("Client", "ClientRead")),
            };
            SessionStatus {
                pid: session.pid,
                database: session.database.0,
                database_name: session.database_name.clone(),
                user: session.shown_user(&catalog),
                application_name: session.settings().get("application_name"),
                peer: session.connection.peer.clone(),
                started: session.started,
                xact_start: activity.xact_start,
                query_start: activity.query_start,
                state_change: activity.state_change,
                state: activity.state.to_owned(),
                query: sql::without_secrets(&activity.query).into_owned(),
                wait: wait.map(|(kind, name)| (kind.to_owned(), name.to_owned())),
            }
        };
        sessions.into_iter().map(status).collect()
    }

    /// The sessions of all nodes that answer.
    pub fn statuses(&self) -> BoxFuture<'_, Vec<SessionStatus>> {
        Box::pin(async move {
            let mut all = self.statuses_here();
            if let Some(gateways) = self.gateways.get() {
                all.extend(gateways.sessions().await);
            }
            all.sort_by_key(|session| session.pid);
            all
        })
    }
}
