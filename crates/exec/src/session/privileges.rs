//! The privileges that a statement needs before it starts. DDL has its own rules (`ddl::authorize`).

use catalog::access::{Object, Privileges, Rights};
use catalog::{DescriptorId, system};
use datum::Result;
use proto::SessionSignal;
use sql::{Statement, Uses};

use super::StatementSession;
use crate::error::denied;

/// Returns 42501 if the current user may not run a statement.
pub(super) fn check(statement: &Statement, uses: &Uses, rights: &Rights) -> Result<()> {
    let user = &rights.user;
    let operator = |role: DescriptorId, name: &str, what: &str| match user.has_role(role) {
        true => Ok(()),
        false => Err(denied(format!("must be superuser or have privileges of {name} to {what}"))),
    };
    match statement {
        // They only store a query. It is checked when it runs.
        Statement::CreateView(_) | Statement::Policy(_) => return Ok(()),
        Statement::CreateTableAs(create) if !create.with_data => return Ok(()),
        Statement::Refresh(refresh) if !refresh.with_data => return Ok(()),
        Statement::Nothing("CHECKPOINT") => operator(system::CHECKPOINT, "pg_checkpoint", "do CHECKPOINT")?,
        // The bounds of ranges are keys of rows.
        Statement::ShowRanges { .. } | Statement::ShowRangeLog => {
            operator(system::READ_ALL_STATS, "pg_read_all_stats", "show ranges")?;
        }
        Statement::ShowZone(_) => operator(system::READ_ALL_SETTINGS, "pg_read_all_settings", "show zones")?,
        Statement::SplitAt { .. } | Statement::Unsplit { .. } if !user.unrestricted => {
            return Err(denied("must be superuser to change ranges"));
        }
        _ => {}
    }
    uses.tables.iter().try_for_each(|table| table.check(rights))?;
    let mut functions = uses.functions.iter().map(|(oid, name)| Object::function(*oid, name));
    match functions.find(|function| !rights.privileges(user, function).0.has(Privileges::EXECUTE)) {
        Some(function) => Err(function.denied()),
        None => Ok(()),
    }
}

/// The roles that a writer's privileges come from. They join its read set, so that it cannot commit after it has lost
/// one of them. A REVOKE on a table changes the table's descriptor, which is in the read set anyway.
pub(super) fn role_reads(rights: &Rights) -> Vec<(DescriptorId, u64)> {
    let is_checked = rights.enforced && rights.user.role.id != system::ROOT;
    rights.user.roles.iter().filter(|_| is_checked).map(|role| (*role, 0)).collect()
}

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
    pub(crate) fn check_signal(&self, session: &proto::SessionStatus, signal: SessionSignal) -> Result<()> {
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
