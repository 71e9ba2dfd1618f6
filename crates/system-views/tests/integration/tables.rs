//! Checks that each system table has its rows, once.

use std::collections::BTreeSet;

use catalog::system;
use system_views::TABLES;

#[test]
fn each_system_table_has_one_source_of_rows() {
    let with_rows: Vec<u32> = TABLES.iter().copied().flatten().map(|found| found.table.oid).collect();
    let described: BTreeSet<u32> = system::tables().map(|table| table.id.0).collect();
    assert_eq!(with_rows.iter().copied().collect::<BTreeSet<_>>(), described);
    assert_eq!(with_rows.len(), described.len());
}
