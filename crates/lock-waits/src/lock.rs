//! [`Lock`]: what a wait is for, in the terms of PostgreSQL's messages.

use std::fmt;

use base::Key;
use serde::{Deserialize, Serialize};

/// What a wait is for.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Lock {
    /// What is locked.
    pub object: Object,
    /// How.
    pub mode: Mode,
}

/// What can be locked.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Object {
    /// A table or another relation.
    Relation {
        /// The OID of its database.
        database: u32,
        /// Its OID.
        relation: u32,
    },
    /// A number whose meaning the application defines.
    Advisory {
        /// The OID of its database.
        database: u32,
        /// classid, objid and objsubid of pg_locks.
        key: (u32, u32, i16),
    },
    /// A row, or a key of a unique index.
    Row(Key),
}

/// PostgreSQL's modes of locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Mode {
    /// ACCESS SHARE; of a row, FOR KEY SHARE.
    AccessShare,
    /// ROW SHARE; of a row, FOR SHARE.
    RowShare,
    /// ROW EXCLUSIVE
    RowExclusive,
    /// SHARE UPDATE EXCLUSIVE
    ShareUpdateExclusive,
    /// SHARE
    Share,
    /// SHARE ROW EXCLUSIVE
    ShareRowExclusive,
    /// EXCLUSIVE; of a row, FOR NO KEY UPDATE.
    Exclusive,
    /// ACCESS EXCLUSIVE; of a row, FOR UPDATE.
    AccessExclusive,
}

impl Mode {
    /// The name in pg_locks and messages.
    pub fn name(self) -> &'static str {
        match self {
            Mode::AccessShare => "AccessShareLock",
            Mode::RowShare => "RowShareLock",
            Mode::RowExclusive => "RowExclusiveLock",
            Mode::ShareUpdateExclusive => "ShareUpdateExclusiveLock",
            Mode::Share => "ShareLock",
            Mode::ShareRowExclusive => "ShareRowExclusiveLock",
            Mode::Exclusive => "ExclusiveLock",
            Mode::AccessExclusive => "AccessExclusiveLock",
        }
    }
}

impl Object {
    /// The `wait_event` of pg_stat_activity.
    pub fn wait_event(&self) -> &'static str {
        match self {
            Object::Relation { .. } => "relation",
            Object::Advisory { .. } => "advisory",
            Object::Row(_) => "tuple",
        }
    }
}

impl fmt::Display for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on ", self.mode.name())?;
        match self.object {
            Object::Relation { database, relation } => {
                write!(f, "relation {relation} of database {database}")
            }
            Object::Advisory { database, key: (class, object, sub) } => {
                write!(f, "advisory lock [{database},{class},{object},{sub}]")
            }
            // The reader of the message may have no right to see the key.
            Object::Row(_) => write!(f, "a row"),
        }
    }
}
