//! pg_cursors: the session's cursors and portals.

use catalog::DescriptorId;
use catalog::system_tables::pg_catalog::PG_CURSORS;
use datum::{Batch, Datum, Result};

use super::rows::Rows;
use super::{VirtualContext, VirtualTable, virtual_table};

/// The id of pg_cursors in plans.
pub const PG_CURSORS_ID: DescriptorId = DescriptorId(PG_CURSORS.oid);

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_CURSORS, pg_cursors)];

fn pg_cursors(cx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_CURSORS);
    for portal in cx.session.cursors() {
        rows.push([
            ("name", Datum::text(&portal.name)),
            ("statement", Datum::text(&portal.statement)),
            ("is_holdable", Datum::Bool(portal.hold)),
            ("is_binary", Datum::Bool(portal.binary)),
            ("is_scrollable", Datum::Bool(portal.scroll)),
            ("creation_time", Datum::TimestampTz(portal.created)),
        ]);
    }
    Ok(rows.done())
}
