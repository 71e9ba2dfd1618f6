//! The rows of pg_catalog and information_schema, and the built-in functions that read the catalog.
//!
//! Each table is a [`VirtualTable`]: a [`SystemTable`] and a function that returns its rows for a session. [`TABLES`]
//! lists them all, and [`FUNCTIONS`] lists the functions.
//!
//! The crate is synchronous and does no I/O. Most rows come from a snapshot of the catalog. A table that shows the
//! session or its node asks a [`SessionState`]. For a table that shows all nodes, the caller first gathers the
//! [`ClusterReport`] that [`VirtualTable::topics`] names. With [`ScanKeys`], it computes only the rows of some objects.

mod acl;
mod activity;
mod addresses;
mod auxiliaries;
mod cluster;
mod collations;
mod copies;
mod counters;
mod cursors;
mod default_acls;
mod definitions;
mod depend;
mod descriptions;
mod empty;
mod enums;
mod extended_statistics;
mod extensions;
mod functions;
mod grants;
mod index_builds;
mod information_schema;
mod inheritance;
mod key_values;
mod legacy_objects;
mod limits;
mod locks;
mod past;
mod plan_pins;
mod policies;
mod postgresql_18;
mod prepared;
mod privileges;
mod procs;
mod publications;
mod range_types;
mod relations;
mod review;
mod routine_text;
mod routines;
mod rows;
mod rule_action;
mod scan_keys;
mod shared_depend;
mod slots;
mod state;
mod statements;
mod statistics;
mod text_search;
mod triggers;
mod type_views;
mod types;
mod usage;
mod user_types;
mod viewer;
mod views;

use std::sync::LazyLock;

use base::map::HashMap;
use catalog::system_tables::SystemTable;
use catalog::{DescriptorId, SessionCatalog, Subset};
use datum::{Batch, Result};

pub use acl::shown as shown_acl;
pub use activity::{WALSENDER_WAIT, split_peer};
pub use addresses::{Address, addresses};
pub use auxiliaries::describe as describe_auxiliary;
pub use cluster::TABLESPACES;
pub use copies::{CopyCounts, CopyKind, CopyStatus};
pub use counters::{Counter, CounterReport, Counts};
pub use cursors::PG_CURSORS_ID;
pub use definitions::expression_text;
pub use empty::OF_SUBSCRIPTIONS as SUBSCRIPTION_TABLES;
pub use empty::TABLES as EMPTY_TABLES;
pub use functions::{CatalogCall, CatalogFunction, FUNCTIONS, named_object, type_name, type_name_with};
pub use index_builds::IndexBuild;
pub use key_values::KeyValues;
pub use legacy_objects::{LegacyObject, legacy_objects};
pub use past::history_kind;
pub use plan_pins::PinStatus;
pub use procs::{function_name, functions_named};
pub use routine_text::{name as routine_name, signature as routine_signature};
pub use scan_keys::{ScanKeys, best_key};
pub use state::{
    ClusterReport, Connection, Cursor, JobStatus, Lock, LockTarget, PreparedStatement, SessionState, Setting,
    SlotView, StatementStatistics, StoredJob, Topic,
};
pub use statements::HIDDEN;
pub use user_types::type_schema_and_name;

/// The input for the rows of a virtual table.
pub struct VirtualContext<'a> {
    /// The catalog as the session sees it, including changes of its own transaction.
    pub catalog: &'a SessionCatalog,
    /// The session's role.
    pub user: &'a str,
    /// What all nodes have reported on the table's topics.
    pub report: &'a ClusterReport,
    /// What the query requires of the table's keys. Other rows may be omitted.
    pub keys: &'a ScanKeys,
    /// The objects that these select. A table with keys lists objects only through this.
    pub objects: &'a Subset<'a>,
    /// The session and its node.
    pub session: &'a dyn SessionState,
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
    /// Computes its rows, with the key words of the session's version.
    pub fn compute(&self, ctx: &VirtualContext<'_>) -> Result<Batch> {
        sql_eval::keywords::scope(catalog::CatalogView::compatibility(ctx.catalog).is_18(), || {
            (self.rows)(ctx)
        })
    }

    /// Adds the missing columns to rows that another crate has made.
    pub fn complete(&self, partial: &Batch) -> Batch {
        let mut rows = rows::Rows::new(self.table);
        partial.rows().for_each(|row| rows.push_row(row));
        rows.done()
    }

    /// What must be gathered before its rows are computed. `used`: the positions of the columns that the query uses.
    pub fn topics(&self, used: &[usize]) -> &'static [Topic] {
        let uses = |name| used.iter().any(|at| self.table.columns.get(*at).is_some_and(|it| it.0 == name));
        match self.table.name {
            "pg_class" if uses("relpages") => &[Topic::Sizes],
            "pg_sequences" if uses("last_value") => &[Topic::Sequences],
            "holdfast_limits" => &[Topic::Limits],
            "pg_locks" => &[Topic::Locks],
            "pg_replication_slots" => &[Topic::Slots(SlotView::Slots)],
            "pg_stat_replication" => &[Topic::Slots(SlotView::Senders)],
            "pg_stat_replication_slots" => &[Topic::Slots(SlotView::Totals)],
            "pg_stat_activity" => match (uses("wait_event_type") || uses("wait_event"), uses("query_id")) {
                (true, true) => &[Topic::WaitingSessions, Topic::QueryIds],
                (true, false) => &[Topic::WaitingSessions],
                (false, true) => &[Topic::Sessions, Topic::QueryIds],
                (false, false) => &[Topic::Sessions],
            },
            "pg_stat_gssapi" => &[Topic::Sessions],
            "pg_stat_progress_copy" => &[Topic::Copies],
            "pg_stat_progress_create_index" => &[Topic::IndexBuilds],
            "pg_stat_database" => &[Topic::Sessions, Topic::DatabaseCounters],
            "pg_stat_all_tables" | "pg_stat_user_tables" | "pg_stat_all_indexes" | "pg_stat_user_indexes" => {
                &[Topic::RelationCounters]
            }
            "pg_statio_all_tables" | "pg_statio_user_tables" => &[Topic::RelationCounters],
            "pg_statio_all_indexes" | "pg_statio_user_indexes" => &[Topic::RelationCounters],
            "pg_stat_xact_all_tables" | "pg_stat_xact_user_tables" => &[Topic::TransactionCounters],
            "pg_stat_statements" | "pg_stat_statements_info" => &[Topic::Statements],
            "holdfast_multi_range_statements" => &[Topic::Statements],
            "holdfast_jobs" => &[Topic::Jobs],
            "holdfast_schedules" => &[Topic::Schedules],
            "holdfast_standby" => &[Topic::Standby],
            _ => &[],
        }
    }
}

const fn virtual_table(table: &'static SystemTable, rows: RowsOf) -> VirtualTable {
    VirtualTable { table, rows }
}

/// The virtual table with this id.
pub fn by_id(id: DescriptorId) -> Option<&'static VirtualTable> {
    static BY_OID: LazyLock<HashMap<u32, &VirtualTable>> =
        LazyLock::new(|| TABLES.iter().copied().flatten().map(|found| (found.table.oid, found)).collect());
    BY_OID.get(&id.0).copied()
}

/// The lists of virtual tables, one per file.
pub static TABLES: &[&[VirtualTable]] = &[
    activity::TABLES,
    auxiliaries::TABLES,
    cluster::TABLES,
    collations::TABLES,
    cursors::TABLES,
    default_acls::TABLES,
    depend::TABLES,
    empty::OF_SUBSCRIPTIONS,
    empty::STORED,
    empty::TABLES,
    enums::TABLES,
    extended_statistics::TABLES,
    extensions::TABLES,
    grants::TABLES,
    index_builds::TABLES,
    copies::TABLES,
    information_schema::TABLES,
    inheritance::TABLES,
    limits::TABLES,
    locks::TABLES,
    past::TABLES,
    plan_pins::TABLES,
    policies::TABLES,
    prepared::TABLES,
    procs::TABLES,
    publications::TABLES,
    range_types::TABLES,
    relations::TABLES,
    review::TABLES,
    shared_depend::TABLES,
    slots::TABLES,
    statements::TABLES,
    statistics::TABLES,
    type_views::TABLES,
    triggers::TABLES,
    text_search::TABLES,
    types::TABLES,
    usage::TABLES,
    views::TABLES,
];
