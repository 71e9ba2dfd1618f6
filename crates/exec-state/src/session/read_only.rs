//! The mode READ ONLY of a transaction, and its errors. All transactions of a standby cluster have it.

use std::sync::atomic::Ordering;

use datum::error::sqlstate;
use datum::{Error, Result};

use super::SessionShared;
use crate::session::cancel::Reason;
use crate::session::settings::{LAST_COMMIT, Settings, parse_bool};

/// The setting that shows and changes the mode. [`Settings`] does not hold its value, so RESET ALL keeps the mode, and
/// a change of the mode keeps the plans.
pub const SETTING: &str = "transaction_read_only";

/// The error 25006.
pub fn refused(what: &str) -> Error {
    let message = format!("cannot execute {what} in a read-only transaction");
    Error::new(sqlstate::READ_ONLY_SQL_TRANSACTION, message)
}

/// The setting that tells drivers of a standby.
pub const IN_HOT_STANDBY: &str = "in_hot_standby";

/// The error 25006 for a write that the mode of a transaction has not stopped.
pub fn refused_on_standby() -> Error {
    Error::new(sqlstate::READ_ONLY_SQL_TRANSACTION, "cannot write, because this cluster is a standby")
}

/// CO4: the error 57P03 for a write or a lock in a transaction that began while its node was cut off.
pub fn refused_on_stale_snapshot() -> Error {
    let message = "cannot write or lock in a transaction that began at a node that is cut off";
    Error::new(sqlstate::CANNOT_CONNECT_NOW, message)
        .detail("The transaction reads a stale snapshot, as cut_off_max_staleness allows.")
        .hint("Run the transaction again at a node that has a quorum.")
}

/// The error for READ WRITE on a standby, as in PostgreSQL.
pub fn never_on_standby() -> Error {
    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "cannot set transaction read-write mode during recovery")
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

    /// Whether the cluster was a standby when the transaction began.
    #[inline]
    pub fn is_on_standby(&self) -> bool {
        self.on_standby.load(Ordering::Relaxed)
    }

    /// Between two transactions: the cluster has got another role.
    #[cold]
    pub fn set_on_standby(&self, is_standby: bool) {
        if is_standby {
            self.end_at_demotion();
        }
        self.on_standby.store(is_standby, Ordering::Relaxed);
        self.change_settings(|settings| {
            settings.show(IN_HOT_STANDBY, if is_standby { "on" } else { "off" });
            settings.generation += 1;
        });
    }

    /// SB9: ends a session that began at a primary, so that its client looks for the new one.
    pub(crate) fn end_at_demotion(&self) {
        if !self.is_on_standby() && !self.changes_role.load(Ordering::Relaxed) {
            self.cancel.terminate(Reason::Demoted);
        }
    }

    /// The session is about to change the role of the cluster. Its client must get the answer.
    pub fn outlast_demotion(&self) {
        self.changes_role.store(true, Ordering::Relaxed);
    }

    /// The settings as the client sees them: with the modes of the transaction, and the last commit.
    pub fn shown_settings(&self) -> Settings {
        let mut settings = self.settings();
        if self.is_read_only() {
            settings.force(SETTING, "on");
        }
        settings.overrule(super::isolation::SETTING, self.isolation().name());
        settings.overrule(LAST_COMMIT, &self.shown_last_commit());
        settings
    }
}
