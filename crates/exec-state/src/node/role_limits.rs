//! The accounts of memory that a node gives to its sessions, and how it makes them subject to their [limits](crate::session::limits).

use base::memory::Account;
use proto::Notification;

use crate::basics::error::out_of_memory;
use crate::node::Node;
use crate::session::SessionShared;
use crate::session::limits::SessionLimits;

/// A small statement of a superuser may exceed the memory of its node by this much, or by a sixteenth if that is less.
const OVERDRAFT_BYTES_MAX: u64 = 16 << 20;

impl Node {
    /// The memory account of a new session. With that of a superuser, an operator can always look and cancel (RL8).
    pub fn session_memory(&self, session: &SessionShared) -> Account {
        let overdraft_bytes = match self.is_superusers(session) {
            true => OVERDRAFT_BYTES_MAX.min(self.memory.bytes_max() / 16),
            false => 0,
        };
        self.memory.session(self.config.session_bytes_max, overdraft_bytes, session.temp_disk.clone())
    }

    /// An account for the notifications of a session's transaction.
    fn notify_memory(&self) -> Account {
        self.memory.child("NOTIFY in one transaction", self.config.session_bytes_max)
    }

    /// Makes a client's session subject to the present and future limits of its database and of the role that has logged in.
    pub fn limit_session(&self, session: &SessionShared, memory: &Account) {
        if self.is_superusers(session) {
            return;
        }
        let limits = session
            .limits
            .get_or_init(|| SessionLimits::new(session, &self.shares, memory, self.notify_memory()));
        self.catalog.limits.enter(session.pid, limits);
    }

    /// Undoes [`Node::limit_session`] for a session that the node does not list.
    pub fn end_limits(&self, session: &SessionShared) {
        self.catalog.limits.leave(session);
    }

    fn is_superusers(&self, session: &SessionShared) -> bool {
        self.catalog.latest().role_by_id(session.login.session.id).is_some_and(|role| role.superuser)
    }

    /// A notification from a session on a channel of its database. Its memory counts until the transaction ends.
    pub fn notification(
        &self,
        session: &SessionShared,
        channel: &str,
        payload: &str,
    ) -> datum::Result<Notification> {
        let first = || match session.limits.get() {
            Some(limits) => limits.notify_memory.reservation(),
            None => self.notify_memory().reservation(),
        };
        let bytes = (size_of::<Notification>() + channel.len() + payload.len()) as u64;
        session
            .notifications
            .notification_memory
            .lock()
            .get_or_insert_with(first)
            .grow(bytes)
            .map_err(out_of_memory)?;
        Ok(Notification {
            pid: session.pid,
            database: session.database.0,
            channel: channel.to_owned(),
            payload: payload.to_owned(),
        })
    }
}
