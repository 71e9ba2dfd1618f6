//! ANALYZE, VACUUM and REINDEX after binding.

use std::sync::Arc;

use catalog::{DescriptorId, TableDescriptor};

/// The relations of ANALYZE or VACUUM.
#[derive(Clone, Debug)]
pub struct Maintained {
    /// The tables that are named, with their partitions; `None` means all tables of the database.
    pub tables: Option<Vec<Arc<TableDescriptor>>>,
    /// The names of those that are not tables.
    pub skipped: Vec<String>,
    /// SKIP_LOCKED: it must not wait for a table. The work needs no lock, so it takes none and skips nothing.
    pub skip_locked: bool,
}

/// REINDEX.
#[derive(Clone, Debug)]
pub struct Reindex {
    /// Whose indexes are built.
    pub target: ReindexTarget,
    /// CONCURRENTLY.
    pub concurrently: bool,
    /// VERBOSE.
    pub verbose: bool,
}

/// What REINDEX names.
#[derive(Clone, Debug)]
pub enum ReindexTarget {
    /// An index of this table, by its OID.
    Index(Arc<TableDescriptor>, DescriptorId),
    /// A table.
    Table(Arc<TableDescriptor>),
    /// A schema.
    Schema(DescriptorId),
    /// The session's database.
    Database,
    /// Its system tables.
    System,
}

impl Reindex {
    /// What messages call the statement, if it must not run in a transaction block.
    pub fn outside_block(&self) -> Option<&'static str> {
        match &self.target {
            _ if self.concurrently => Some("REINDEX CONCURRENTLY"),
            ReindexTarget::Index(table, _) => table.is_partitioned().then_some("REINDEX INDEX"),
            ReindexTarget::Table(table) => table.is_partitioned().then_some("REINDEX TABLE"),
            ReindexTarget::Schema(_) => Some("REINDEX SCHEMA"),
            ReindexTarget::Database => Some("REINDEX DATABASE"),
            ReindexTarget::System => Some("REINDEX SYSTEM"),
        }
    }
}
