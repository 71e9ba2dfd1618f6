//! Tables for features that Holdfast does not have: they have PostgreSQL's columns, and are always empty.
//! docs/reference/without-effect.md gives the reason for each.

use catalog::system_tables::information_schema::*;
use catalog::system_tables::pg_catalog::*;
use catalog::system_tables::postgresql_18::{PG_AIOS, PG_SHMEM_ALLOCATIONS_NUMA, PG_STAT_IO, PG_WAIT_EVENTS};
use catalog::system_tables::statistics::*;
use datum::{Batch, Result};

use super::{VirtualContext, VirtualTable, virtual_table};

fn none(_: &VirtualContext<'_>) -> Result<Batch> {
    Ok(Batch::default())
}

/// Tables that are not empty: their rows are stored, and `exec` reads them.
pub static STORED: &[VirtualTable] =
    &[virtual_table(&PG_LARGEOBJECT, none), virtual_table(&PG_LARGEOBJECT_METADATA, none)];

/// The same for the tables whose rows the crate `subscriber` makes.
pub static OF_SUBSCRIPTIONS: &[VirtualTable] = &[
    virtual_table(&HOLDFAST_SUBSCRIPTIONS, none),
    virtual_table(&PG_STAT_SUBSCRIPTION, none),
    virtual_table(&PG_STAT_SUBSCRIPTION_STATS, none),
    virtual_table(&PG_SUBSCRIPTION, none),
    virtual_table(&PG_SUBSCRIPTION_REL, none),
];

/// The tables of this file.
#[rustfmt::skip]
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&IS_COLUMN_OPTIONS, none),
    virtual_table(&IS_FOREIGN_DATA_WRAPPERS, none),
    virtual_table(&IS_FOREIGN_DATA_WRAPPER_OPTIONS, none),
    virtual_table(&IS_FOREIGN_SERVERS, none),
    virtual_table(&IS_FOREIGN_SERVER_OPTIONS, none),
    virtual_table(&IS_FOREIGN_TABLES, none),
    virtual_table(&IS_FOREIGN_TABLE_OPTIONS, none),
    virtual_table(&IS_ROLE_UDT_GRANTS, none),
    virtual_table(&IS_ROUTINE_COLUMN_USAGE, none),
    virtual_table(&IS_ROUTINE_SEQUENCE_USAGE, none),
    virtual_table(&IS_SQL_FEATURES, none),
    virtual_table(&IS_SQL_PARTS, none),
    virtual_table(&IS_SQL_SIZING, none),
    virtual_table(&IS_TRANSFORMS, none),
    virtual_table(&IS_UDT_PRIVILEGES, none),
    virtual_table(&IS_USER_MAPPINGS, none),
    virtual_table(&IS_USER_MAPPING_OPTIONS, none),
    virtual_table(&PG_BACKEND_MEMORY_CONTEXTS, none),
    virtual_table(&PG_CONFIG, none),
    virtual_table(&PG_CONVERSION, none),
    virtual_table(&PG_FILE_SETTINGS, none),
    virtual_table(&PG_FOREIGN_DATA_WRAPPER, none),
    virtual_table(&PG_FOREIGN_SERVER, none),
    virtual_table(&PG_FOREIGN_TABLE, none),
    virtual_table(&PG_HBA_FILE_RULES, none),
    virtual_table(&PG_IDENT_FILE_MAPPINGS, none),
    virtual_table(&PG_PARAMETER_ACL, none),
    virtual_table(&PG_PREPARED_XACTS, none),
    virtual_table(&PG_REPLICATION_ORIGIN, none),
    virtual_table(&PG_REPLICATION_ORIGIN_STATUS, none),
    virtual_table(&PG_RULES, none),
    virtual_table(&PG_SECLABEL, none),
    virtual_table(&PG_SECLABELS, none),
    virtual_table(&PG_SHMEM_ALLOCATIONS, none),
    virtual_table(&PG_SHSECLABEL, none),
    virtual_table(&PG_STATIO_SYS_SEQUENCES, none),
    virtual_table(&PG_STAT_PROGRESS_ANALYZE, none),
    virtual_table(&PG_STAT_PROGRESS_BASEBACKUP, none),
    virtual_table(&PG_STAT_PROGRESS_CLUSTER, none),
    virtual_table(&PG_STAT_PROGRESS_VACUUM, none),
    virtual_table(&PG_STAT_RECOVERY_PREFETCH, none),
    virtual_table(&PG_STAT_SLRU, none),
    virtual_table(&PG_STAT_USER_FUNCTIONS, none),
    virtual_table(&PG_STAT_WAL_RECEIVER, none),
    virtual_table(&PG_STAT_XACT_USER_FUNCTIONS, none),
    virtual_table(&PG_TRANSFORM, none),
    virtual_table(&PG_USER_MAPPING, none),
    virtual_table(&PG_USER_MAPPINGS, none),
    virtual_table(&PG_AIOS, none),
    virtual_table(&PG_SHMEM_ALLOCATIONS_NUMA, none),
    virtual_table(&PG_STAT_IO, none),
    virtual_table(&PG_WAIT_EVENTS, none),
    virtual_table(&PG_AMPROC, none),
    virtual_table(&IS_DATA_TYPE_PRIVILEGES, none),
    virtual_table(&IS_SQL_IMPLEMENTATION_INFO, none),
];
