//! Tables whose rows the node computes: pg_catalog and information_schema.
//!
//! Each one is a [`VirtualTable`]: a [`SystemTable`] and a function that returns its rows for a session. [`TABLES`]
//! lists them all.

mod acl;
mod activity;
mod cluster;
mod cursors;
mod default_acls;
mod definitions;
mod depend;
mod descriptions;
mod empty;
mod enums;
mod extensions;
mod functions;
mod grants;
mod information_schema;
mod inheritance;
mod locks;
mod policies;
mod privileges;
mod procs;
mod range_types;
mod relations;
mod routine_text;
mod routines;
mod rows;
mod statements;
mod statistics;
mod text_search;
mod triggers;
mod type_views;
mod types;
mod user_types;
mod viewer;
mod views;

use std::sync::LazyLock;

use base::map::HashMap;
use catalog::system_tables::SystemTable;
use catalog::{DescriptorId, SessionCatalog};
use datum::{Batch, Result};
use proto::SessionStatus;

use crate::node::Node;
use crate::state::OpenPortal;

/// The input for the rows of a virtual table.
pub struct VirtualContext<'a> {
    /// The catalog as the session sees it, including changes of its own transaction.
    pub catalog: &'a SessionCatalog,
    /// The node: sessions, sequences, metrics.
    pub node: &'a Node,
    /// The session's role.
    pub user: &'a str,
    /// The session's own process id.
    pub pid: i32,
    /// The sessions of all nodes, for tables that need them.
    pub sessions: &'a [SessionStatus],
    /// The statement statistics or the jobs of all nodes, for tables that need them.
    pub reported: &'a Reported,
    /// The session's cursors and portals, for pg_cursors.
    pub portals: &'a [OpenPortal],
    /// The value that the query requires in the first column. Rows with another value may be omitted.
    pub first_column: Option<DescriptorId>,
    /// The session, for settings, times, and functions on the catalog (`pg_get_indexdef` …).
    pub session: &'a dyn datum::expr::Session,
}

type RowsOf = fn(&VirtualContext<'_>) -> Result<Batch>;

/// A table whose rows the node computes.
pub struct VirtualTable {
    /// Its name and columns.
    pub table: &'static SystemTable,
    /// Returns its rows, with all columns.
    pub rows: RowsOf,
}

impl VirtualTable {
    /// Whether its rows depend on the sessions.
    pub fn needs_sessions(&self) -> bool {
        matches!(self.table.name, "pg_stat_activity" | "pg_stat_database")
    }
}

const fn virtual_table(table: &'static SystemTable, rows: RowsOf) -> VirtualTable {
    VirtualTable { table, rows }
}

/// The virtual table with this id.
pub(crate) fn by_id(id: DescriptorId) -> Option<&'static VirtualTable> {
    static BY_OID: LazyLock<HashMap<u32, &VirtualTable>> =
        LazyLock::new(|| TABLES.iter().copied().flatten().map(|found| (found.table.oid, found)).collect());
    BY_OID.get(&id.0).copied()
}

/// The lists of virtual tables, one per file.
pub static TABLES: &[&[VirtualTable]] = &[
    activity::TABLES,
    cluster::TABLES,
    cursors::TABLES,
    default_acls::TABLES,
    depend::TABLES,
    empty::TABLES,
    enums::TABLES,
    extensions::TABLES,
    grants::TABLES,
    information_schema::TABLES,
    inheritance::TABLES,
    locks::TABLES,
    policies::TABLES,
    procs::TABLES,
    range_types::TABLES,
    relations::TABLES,
    statements::TABLES,
    statistics::TABLES,
    type_views::TABLES,
    triggers::TABLES,
    text_search::TABLES,
    types::TABLES,
    views::TABLES,
];

pub(crate) use cursors::PG_CURSORS_ID;
pub(crate) use functions::{call, named_object, type_name};
pub(crate) use procs::{function_name, functions_named};
pub(crate) use routine_text::{name as routine_name, signature as routine_signature};
pub use statements::Reported;
pub(crate) use statements::is_reported;

#[cfg(test)]
mod tests;
