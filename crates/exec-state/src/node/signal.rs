//! Signals to sessions: cancel requests, pg_cancel_backend, pg_terminate_backend. They reach a session at any gateway,
//! because a load balancer may send a cancel request to any of them. Notifications reach the sessions of all nodes,
//! too.

use std::sync::Arc;

use base::version::Version;
use catalog::DescriptorId;
use proto::{BoxFuture, Notification, SessionSignal, SessionStatus};

use crate::basics::error::from_repeatable;
use crate::node::Node;
use crate::node::gateways::Gateways;
use crate::session::cancel::Reason;
use crate::session::notify::{CommitGuard, Outgoing};

impl Node {
    /// Sets how signals reach the sessions of other nodes. Call it once.
    pub fn set_gateways(&self, gateways: Arc<dyn Gateways>) {
        self.advisory.set_announcer(Arc::<dyn Gateways>::downgrade(&gateways));
        // A second call is ignored, because it would reach the same sessions.
        let _ = self.gateways.set(gateways);
    }

    /// A cancel request from a client: stops the statement of its session on any node, if the secret is right.
    pub fn cancel(&self, pid: i32, secret: i32) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.signal(pid, SessionSignal::CancelRequest { secret }).await;
        })
    }

    /// Signals a session on any node. Returns whether the session exists.
    pub(crate) async fn signal(&self, pid: i32, signal: SessionSignal) -> bool {
        if self.signal_here(pid, signal) {
            return true;
        }
        match self.gateways.get() {
            Some(gateways) => gateways.signal(pid, signal).await,
            None => false,
        }
    }

    /// The sessions of a database on all nodes.
    pub fn sessions_in(&self, database: DescriptorId) -> BoxFuture<'_, Vec<SessionStatus>> {
        Box::pin(async move {
            self.statuses().await.into_iter().filter(|session| session.database == database.0).collect()
        })
    }

    /// Ends sessions on any node, without waiting for them.
    pub fn terminate<'a>(&'a self, sessions: &'a [SessionStatus]) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            for session in sessions {
                self.signal(session.pid, SessionSignal::Terminate).await;
            }
        })
    }

    /// Signals a session of this node. Returns whether the session exists.
    pub fn signal_here(&self, pid: i32, signal: SessionSignal) -> bool {
        let Some(session) = self.session(pid) else { return false };
        match signal {
            SessionSignal::CancelRequest { secret } if secret != session.secret => return false,
            SessionSignal::CancelRequest { .. } | SessionSignal::Cancel => session.cancel.cancel(),
            SessionSignal::Terminate => {
                session.cancel.terminate(Reason::Terminate);
                // Now, because the session may be waiting for a client that does not read.
                self.channels.unlisten_all(pid);
                session.notifications.mailbox.keep(&[]);
            }
        }
        true
    }

    /// Before a commit with notifications: see [`Gateways::prepare_to_notify`].
    pub(crate) fn prepare_to_notify(&self) -> BoxFuture<'_, datum::Result<Option<CommitGuard>>> {
        Box::pin(async move {
            let is_needed = !self.is_sole_gateway() && self.version.is_active(Version::RELEASE_0_6);
            let Some(gateways) = self.gateways.get().filter(|_| is_needed) else { return Ok(None) };
            let prepared = gateways.prepare_to_notify(&self.coordinator).await;
            prepared.map(Some).map_err(|error| from_repeatable(&error))
        })
    }

    /// Sends the notifications of a committed transaction.
    pub(crate) fn notify(&self, outgoing: Outgoing) {
        self.channels.send(outgoing.notifications());
        if let Some(gateways) = self.gateways.get() {
            gateways.notify(outgoing);
        }
    }

    /// Before the node stops: see [`Gateways::flush_notifications`].
    pub fn flush_notifications(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(gateways) = self.gateways.get() {
                gateways.flush_notifications(&self.coordinator).await;
            }
        })
    }

    /// Delivers notifications of another node to the sessions of this one. Returns false, and delivers none, if these
    /// have too many unread ones.
    pub fn notify_here(&self, notifications: &[Notification]) -> bool {
        let has_room = self.channels.has_room_for(notifications);
        if has_room {
            self.channels.send(notifications);
        }
        has_room
    }

    /// Whether a session of this node listens.
    pub fn has_listeners(&self) -> bool {
        self.channels.has_listeners()
    }

    /// Ends the sessions of this node that listen, because they may have missed notifications. Returns their number.
    pub fn end_listeners(&self) -> usize {
        let pids = self.channels.remove_listeners();
        for session in pids.iter().filter_map(|pid| self.session(*pid)) {
            session.cancel.terminate(Reason::MissedNotifications);
        }
        pids.len()
    }
}
