//! READ ONLY transactions: what they may do, and that they stay read-only.

use std::sync::atomic::Ordering;

use catalog::DescriptorId;
use datum::error::sqlstate;
use datum::{Error, Result};
use sql::plan::{Plan, PlanKind, Query};

use super::{SessionShared, StatementSession};
use crate::settings::{Settings, parse_bool};

/// The setting that shows and changes the mode. [`Settings`] does not hold its value, so RESET ALL keeps the mode, and
/// a change of the mode keeps the plans.
pub const SETTING: &str = "transaction_read_only";

/// The error 25006.
pub fn refused(what: &str) -> Error {
    let message = format!("cannot execute {what} in a read-only transaction");
    Error::new(sqlstate::READ_ONLY_SQL_TRANSACTION, message)
}

/// The error 25001 for READ WRITE after a query.
pub fn too_late() -> Error {
    Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, "transaction read-write mode must be set before any query")
}

/// The mode that a value of [`SETTING`] asks for. `None` is RESET.
pub fn parse(value: Option<&str>) -> Result<bool> {
    value.map_or(Some(false), parse_bool).ok_or_else(|| {
        Error::new(
            sqlstate::INVALID_PARAMETER_VALUE,
            format!("parameter \"{SETTING}\" requires a Boolean value"),
        )
    })
}

impl SessionShared {
    /// Whether the transaction is read-only.
    pub fn is_read_only(&self) -> bool {
        self.read_only.load(Ordering::Relaxed)
    }

    /// Sets the mode of the transaction. The caller has checked that it may.
    pub fn set_read_only(&self, read_only: bool) {
        self.read_only.store(read_only, Ordering::Relaxed);
    }

    /// The settings as the client sees them: with the modes of the transaction, and the last commit.
    pub fn shown_settings(&self) -> Settings {
        let mut settings = self.settings();
        if self.is_read_only() {
            settings.force(SETTING, "on");
        }
        settings.overrule(super::isolation::SETTING, self.isolation().name());
        settings.overrule(super::tokens::LAST_COMMIT, &self.shown_last_commit());
        settings
    }
}

impl StatementSession {
    /// Changes [`SETTING`] while a statement runs. It is too late for READ WRITE then.
    pub(super) fn set_mode(&self, value: Option<&str>) -> Result<()> {
        match parse(value)? {
            true => self.shared.set_read_only(true),
            false if self.shared.is_read_only() => return Err(too_late()),
            false => {}
        }
        Ok(())
    }

    /// Whether the transaction may write the rows of a table in this schema.
    pub fn may_write_in(&self, schema: DescriptorId) -> bool {
        // Nothing can be written in the past, or after others have begun to read at the same snapshot.
        let is_present = !self.is_as_of
            && self.snapshot.as_ref().is_none_or(|snapshot| !snapshot.is_exported.load(Ordering::Relaxed));
        let is_temporary =
            || self.catalog.snapshot.schema_by_id(schema).is_some_and(|s| s.temporary.is_some());
        !self.shared.is_read_only() || is_present && is_temporary()
    }

    /// Returns 25006 if the transaction is read-only, and the query writes or locks rows that are not temporary.
    pub fn check_query_is_allowed(&self, query: &Query) -> Result<()> {
        if !query.writes || !self.shared.is_read_only() {
            return Ok(());
        }
        let is_allowed = |plan: &&Plan| match &plan.kind {
            PlanKind::LockRows { targets, .. } => {
                targets.iter().all(|target| self.may_write_in(target.table.schema))
            }
            _ => plan.written_table().is_none_or(|table| self.may_write_in(table.schema)),
        };
        if query.nodes().iter().all(is_allowed) { Ok(()) } else { Err(refused(&command(query))) }
    }
}

/// What messages call a query.
fn command(query: &Query) -> String {
    let name = query.root.subtree().into_iter().find_map(|plan| match &plan.kind {
        PlanKind::Insert { .. } => Some("INSERT".to_owned()),
        PlanKind::Update { .. } => Some("UPDATE".to_owned()),
        PlanKind::Delete { .. } => Some("DELETE".to_owned()),
        PlanKind::Merge { .. } => Some("MERGE".to_owned()),
        PlanKind::LockRows { targets, .. } => Some(format!("SELECT {}", targets.first()?.lock.clause())),
        _ => None,
    });
    name.unwrap_or_else(|| "SELECT".to_owned())
}
