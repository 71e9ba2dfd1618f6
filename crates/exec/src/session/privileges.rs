//! The privileges that a statement needs before it starts. DDL has its own rules (`ddl::authorize`).

use catalog::access::Rights;
use catalog::{DescriptorId, system};
use datum::Result;
use exec_state::basics::error::denied;
use sql::{Statement, Uses};

use super::Session;
use super::portal::{Bound, Portal, Progress};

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
        // The directory also has the backups.
        Statement::Copy(copy) if copy.file.is_some() && !user.unrestricted => {
            return Err(denied("must be superuser to COPY from a file")
                .hint("Anyone can COPY from stdin, as psql's \\copy command does."));
        }
        Statement::SplitAt { .. } | Statement::Unsplit { .. } if !user.unrestricted => {
            return Err(denied("must be superuser to change ranges"));
        }
        _ => {}
    }
    uses.tables.iter().try_for_each(|table| table.check(rights))?;
    // Evaluation checks them too, but not at a leaseholder, and not without rows.
    uses.functions.iter().try_for_each(|(oid, name)| rights.require_built_in(*oid, name))
}

/// The roles that a writer's privileges come from. They join its read set, so that it cannot commit after it has lost
/// one of them. A REVOKE on a table changes the table's descriptor, which is in the read set anyway.
pub(super) fn role_reads(rights: &Rights) -> Vec<(DescriptorId, u64)> {
    let is_checked = rights.enforced && rights.user.role.id != system::ROOT;
    rights.user.roles.iter().filter(|_| is_checked).map(|role| (*role, 0)).collect()
}

impl Session {
    /// Before a statement runs, also in a routine: returns 0A000 if rows of the past could decide about the client's rights.
    pub(super) fn check_past_lookups(&self, bound: &Bound) -> Result<()> {
        if bound.past.is_none() && self.tx.as_ref().is_none_or(|tx| !tx.is_as_of()) {
            return Ok(());
        }
        // The routines of an open cursor run at a later fetch.
        let may_go_on =
            |portal: &Portal| matches!(&portal.progress, Progress::Open(rows) if rows.is_running());
        let mut known = self.shared.routines.past_lookups.lock();
        let mut lookups = match self.nesting.depth > 0 || self.portals.values().any(may_go_on) {
            true => known.clone(),
            false => sql::Lookups::default(),
        };
        if let Some(uses) = &bound.past {
            lookups.add(uses, self.nesting.routine);
        }
        lookups.check()?;
        *known = lookups;
        Ok(())
    }
}
