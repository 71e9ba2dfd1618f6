//! pg_replication_slots, pg_stat_replication and pg_stat_replication_slots. The publisher computes their rows.

use catalog::system_tables::SystemTable;
use catalog::system_tables::pg_catalog::PG_REPLICATION_SLOTS;
use catalog::system_tables::statistics::{PG_STAT_REPLICATION, PG_STAT_REPLICATION_SLOTS};
use datum::Batch;

use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_REPLICATION_SLOTS, |ctx| Ok(reported(&PG_REPLICATION_SLOTS, ctx))),
    virtual_table(&PG_STAT_REPLICATION, |ctx| Ok(reported(&PG_STAT_REPLICATION, ctx))),
    virtual_table(&PG_STAT_REPLICATION_SLOTS, |ctx| Ok(reported(&PG_STAT_REPLICATION_SLOTS, ctx))),
];

fn reported(table: &SystemTable, ctx: &VirtualContext<'_>) -> Batch {
    let mut rows = super::rows::Rows::new(table);
    ctx.report.slots.iter().for_each(|row| rows.push_row(row));
    rows.done()
}
