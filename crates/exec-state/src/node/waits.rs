//! The sessions of this node in the cluster's graph of waits ([`lock_waits`]).

use std::time::Duration;

use base::TxnId;
use base::map::HashMap;
use datum::Error;
use datum::error::sqlstate;
use lock_waits::{Blocked, Owner};
use proto::{BoxFuture, SessionStatus};

use crate::basics::time::from_postgres;
use crate::node::Node;
use crate::node::gateways::Gathered;
use crate::session::SessionShared;

/// The error 40P01. `detail` has the waits of the cycle.
pub(crate) fn deadlock_detected(detail: impl Into<String>) -> Error {
    Error::new(sqlstate::DEADLOCK_DETECTED, "deadlock detected").detail(detail.into())
}

impl lock_waits::Sessions for Node {
    fn owners(&self) -> Vec<Owner> {
        let owner = |session: &SessionShared| {
            let (is_active, began) = session.busy_since()?;
            let patience = is_active
                .then(|| session.table_locks.patience().unwrap_or_else(|| session.deadlock_timeout()));
            Some(Owner { pid: session.pid, txn: session.txn(), age: from_postgres(began), patience })
        };
        self.sessions().iter().filter_map(|session| owner(session)).collect()
    }
}

impl SessionShared {
    /// The setting deadlock_timeout.
    pub(crate) fn deadlock_timeout(&self) -> Duration {
        self.change_settings(|settings| settings.timeout("deadlock_timeout"))
            .unwrap_or(Duration::from_secs(1))
    }
}

impl Node {
    /// What each waiting session of the cluster waits for, by process id.
    pub fn cluster_blockers(&self) -> BoxFuture<'_, Gathered<HashMap<i32, Blocked>>> {
        Box::pin(async move {
            let (graph, missing) = self.waits.graph(None).await;
            Gathered { found: graph.blocked(), missing }
        })
    }

    /// Marks the sessions that wait at another node. Their own node does not know that. `asking` is the session that
    /// wants to know.
    pub(crate) async fn add_remote_waits(&self, sessions: &mut [SessionStatus], asking: i32) {
        let is_running = |session: &SessionStatus| session.wait.is_none() && session.pid != asking;
        if !sessions.iter().any(is_running) {
            return;
        }
        let blocked = self.cluster_blockers().await.found;
        for session in sessions.iter_mut().filter(|session| is_running(session)) {
            let event = blocked.get(&session.pid).map(|blocked| blocked.lock.object.wait_event());
            session.wait = event.map(|event| ("Lock".to_owned(), event.to_owned()));
        }
    }

    /// Puts the waits of the cycle before the DETAIL, if a leaseholder has failed `victim` with this error. The answer
    /// of the leaseholder does not have them, because most victims are replayed. The others of the cycle still wait as
    /// long as the victim has its locks.
    pub fn with_cycle(&self, mut error: Error, victim: Option<TxnId>) -> BoxFuture<'_, Error> {
        Box::pin(async move {
            if let Some(victim) = victim.filter(|_| error.code() == sqlstate::DEADLOCK_DETECTED)
                && let Some(cycle) = self.waits.graph(Some(victim)).await.0.cycle_of(victim)
            {
                let detail = &mut error.fields_mut().detail;
                *detail = Some(detail.take().map_or_else(|| cycle.clone(), |row| format!("{cycle}\n{row}")));
            }
            error
        })
    }
}
