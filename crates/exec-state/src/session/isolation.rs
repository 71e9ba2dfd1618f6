//! The isolation level of a transaction, and the setting that says whether a requested level is honoured.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use datum::Error;
use datum::error::sqlstate;
use sql::statement::IsolationLevel;

use super::SessionShared;

/// The setting that shows the level in effect. [`Settings`](crate::session::settings::Settings) does not hold its value.
pub const SETTING: &str = "transaction_isolation";

const LEVELS: [IsolationLevel; 4] = [
    IsolationLevel::Serializable,
    IsolationLevel::RepeatableRead,
    IsolationLevel::ReadCommitted,
    IsolationLevel::ReadUncommitted,
];

/// The level of a transaction, and how it is served.
#[derive(Default)]
pub(crate) struct Isolation {
    /// A position in [`LEVELS`].
    level: AtomicUsize,
    /// Without `compatibility`, REPEATABLE READ runs as SERIALIZABLE.
    runs_as_serializable: AtomicBool,
}

/// What a level means in PostgreSQL, and so what a client expects that asks for it.
pub fn expected_rules(level: IsolationLevel) -> txn::Rules {
    meaning(level).rules()
}

fn meaning(level: IsolationLevel) -> txn::Isolation {
    match level {
        IsolationLevel::ReadUncommitted | IsolationLevel::ReadCommitted => txn::Isolation::ReadCommitted,
        IsolationLevel::RepeatableRead => txn::Isolation::Snapshot,
        IsolationLevel::Serializable => txn::Isolation::Serializable,
    }
}

/// The error 25001 for another level after a query.
pub fn too_late() -> Error {
    let message = "SET TRANSACTION ISOLATION LEVEL must be called before any query";
    Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, message)
}

impl SessionShared {
    /// The level of the current transaction, or of the last one.
    pub fn isolation(&self) -> IsolationLevel {
        LEVELS[self.isolation.level.load(Ordering::Relaxed)]
    }

    /// The level at which that is served.
    pub fn isolation_in_effect(&self) -> txn::Isolation {
        match self.isolation.runs_as_serializable.load(Ordering::Relaxed) {
            true => txn::Isolation::Serializable,
            false => meaning(self.isolation()),
        }
    }

    /// The rules of that level. They are known before the transaction begins.
    pub fn rules(&self) -> txn::Rules {
        self.isolation_in_effect().rules()
    }

    /// Sets the level. The caller has checked that it may.
    pub fn set_isolation(&self, level: IsolationLevel) {
        let is_raised = level == IsolationLevel::RepeatableRead
            && !self.change_settings(|settings| settings.cached().compatibility.is_18());
        self.isolation.runs_as_serializable.store(is_raised, Ordering::Relaxed);
        self.isolation.level.store(LEVELS.iter().position(|it| *it == level).unwrap_or(0), Ordering::Relaxed);
    }

    /// The level of a transaction that asks for none. `None` if all levels run as SERIALIZABLE.
    pub fn default_isolation(&self) -> Option<IsolationLevel> {
        self.change_settings(|settings| settings.cached().default_isolation)
    }
}
