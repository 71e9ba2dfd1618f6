//! holdfast_plan_pins: the pinned plans, and whether they fit.

use catalog::system_tables::statistics::HOLDFAST_PLAN_PINS;
use catalog::{DescriptorId, system};
use datum::{Batch, Datum, Result};

use super::rows::{Rows, optional, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&HOLDFAST_PLAN_PINS, pins)];

/// A pin, as one node knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PinStatus {
    /// The OID of its database.
    pub database: u32,
    /// The fingerprint of its statement.
    pub query_id: u64,
    /// The plan that is pinned.
    pub plan_id: u64,
    /// Why it is ignored.
    pub misfit: Option<String>,
    /// When it was made: microseconds since 2000-01-01 UTC.
    pub pinned_at: i64,
    /// The role that has made it.
    pub pinned_by: String,
}

/// A role sees the pins of the databases that it owns. The others need pg_read_all_stats.
fn pins(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&HOLDFAST_PLAN_PINS);
    let viewer = ctx.viewer()?;
    for pin in ctx.session.plan_pins() {
        let Some(database) = ctx.catalog.snapshot.database_by_id(DescriptorId(pin.database)) else {
            continue;
        };
        if !viewer.owns(database.id) && !viewer.rights.user.has_role(system::READ_ALL_STATS) {
            continue;
        }
        rows.push([
            ("dbid", Datum::Oid(pin.database)),
            ("datname", text(&database.name)),
            ("queryid", Datum::Int8(pin.query_id.cast_signed())),
            ("planid", Datum::Int8(pin.plan_id.cast_signed())),
            ("pinned_at", Datum::TimestampTz(pin.pinned_at)),
            ("pinned_by", text(&pin.pinned_by)),
            ("fits", Datum::Bool(pin.misfit.is_none())),
            ("reason", optional(pin.misfit)),
        ]);
    }
    Ok(rows.done())
}
