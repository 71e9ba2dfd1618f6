//! The mode READ ONLY of a transaction, and its errors.

use std::sync::atomic::Ordering;

use datum::error::sqlstate;
use datum::{Error, Result};

use super::SessionShared;
use crate::session::settings::{LAST_COMMIT, Settings, parse_bool};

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
        settings.overrule(LAST_COMMIT, &self.shown_last_commit());
        settings
    }
}
