//! ANALYZE, VACUUM, REINDEX and CLUSTER.

use super::{Name, QName};

/// A table of ANALYZE or VACUUM.
#[derive(Clone, Debug)]
pub struct MaintainedTable {
    /// Its name.
    pub name: QName,
    /// The columns that are listed after it.
    pub columns: Vec<Name>,
    /// The statement has the option SKIP_LOCKED.
    pub skip_locked: bool,
}

/// REINDEX.
#[derive(Clone, Debug)]
pub struct Reindex {
    /// Whose indexes are built.
    pub target: ReindexTarget,
    /// CONCURRENTLY
    pub concurrently: bool,
    /// VERBOSE
    pub verbose: bool,
    /// The option TABLESPACE.
    pub tablespace: Option<String>,
}

/// What follows REINDEX.
#[derive(Clone, Debug)]
pub enum ReindexTarget {
    /// INDEX
    Index(QName),
    /// TABLE
    Table(QName),
    /// SCHEMA
    Schema(Name),
    /// DATABASE
    Database(Option<Name>),
    /// SYSTEM
    System(Option<Name>),
}
