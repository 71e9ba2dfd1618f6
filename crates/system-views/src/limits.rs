//! holdfast_limits: the limits of roles and databases, and what each node has counted for them.

use catalog::system_tables::statistics::HOLDFAST_LIMITS;
use datum::{Batch, Result};

use super::rows::Rows;
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&HOLDFAST_LIMITS, limits)];

fn limits(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&HOLDFAST_LIMITS);
    ctx.report.limits.iter().for_each(|row| rows.push_row(row));
    Ok(rows.done())
}
