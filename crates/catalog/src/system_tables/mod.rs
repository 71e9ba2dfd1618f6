//! The tables of pg_catalog and information_schema: names, OIDs and columns as in PostgreSQL 15.
//! [`postgresql_18`] has the differences of that version.
//!
//! Columns of these types are text: xid8, inet, anyarray, and pg_lsn in views that are always empty.

#[macro_use]
mod table;
pub mod information_schema;
mod keys;
pub mod pg_catalog;
pub mod postgresql_18;
pub mod statistics;

pub use keys::{Key, KeyColumn, Reach, TableKeys};
pub use table::SystemTable;

/// All system tables.
pub fn all() -> impl Iterator<Item = &'static SystemTable> {
    [pg_catalog::TABLES, statistics::TABLES, information_schema::TABLES, postgresql_18::TABLES]
        .into_iter()
        .flatten()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn system_tables_have_distinct_oids_and_names() {
        let oids: BTreeSet<u32> = all().map(|table| table.oid).collect();
        assert_eq!(oids.len(), all().count());
        let names: BTreeSet<_> = all().map(|table| (table.schema, table.name)).collect();
        assert_eq!(names.len(), all().count());
        assert!(all().all(|table| !table.columns.is_empty() && table.oid < crate::FIRST_USER_ID));
    }
}
