//! Who may cancel or terminate another session.

use catalog::system;
use datum::Result;
use proto::SessionSignal;

use super::StatementSession;
use crate::basics::error::denied;

impl StatementSession {
    /// Whether to send a signal. Returns 42501 if the current user may not signal the session.
    pub(super) async fn may_signal(&self, pid: i32, signal: SessionSignal) -> Result<bool> {
        if self.rights.user.unrestricted {
            return Ok(true);
        }
        match self.node.statuses().await.iter().find(|session| session.pid == pid) {
            Some(session) => self.check_signal(session, signal).map(|()| true),
            // A node that has not answered may have the session, so it must not get the signal.
            None => Ok(false),
        }
    }

    /// Returns 42501 if the current user may not signal the session.
    pub fn check_signal(&self, session: &proto::SessionStatus, signal: SessionSignal) -> Result<()> {
        let (user, role) = (&self.rights.user, self.catalog.snapshot.role(&session.user));
        let (verb, done, what) = match signal {
            SessionSignal::Terminate => ("terminate", "terminated", "process"),
            _ => ("cancel", "canceled", "query"),
        };
        match role {
            _ if user.unrestricted => Ok(()),
            Some(role) if role.superuser => {
                Err(denied(format!("must be a superuser to {verb} superuser {what}")))
            }
            Some(role) if user.has_role(role.id) || user.has_role(system::SIGNAL_BACKEND) => Ok(()),
            _ => Err(denied(format!(
                "must be a member of the role whose {what} is being {done} or member of pg_signal_backend"
            ))),
        }
    }
}
