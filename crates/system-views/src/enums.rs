//! pg_enum.

use catalog::system_tables::pg_catalog::*;
use datum::{Batch, Datum, Result};

use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_ENUM, pg_enum)];

fn pg_enum(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_ENUM);
    for ty in ctx.objects.types() {
        for label in &ty.labels {
            rows.push([
                ("oid", oid(label.oid)),
                ("enumtypid", oid(ty.id)),
                ("enumsortorder", Datum::Float4(label.sort_order)),
                ("enumlabel", text(&label.name)),
            ]);
        }
    }
    Ok(rows.done())
}
