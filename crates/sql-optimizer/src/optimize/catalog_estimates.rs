//! Estimates for system tables, which have no statistics.
//!
//! Their joins exchange keys when they run, so most orders cost the same. Only a join on nothing but the schema must
//! come late: it pairs each object with all others of its schema.

use catalog::system_tables::TableKeys;
use catalog::{ColumnId, DescriptorId};

/// Most objects of a database lie in so few schemas.
const SCHEMAS: f64 = 4.0;

/// The distinct values of a column, if it is the schema in a system table.
pub fn schema_values(table: DescriptorId, column: ColumnId) -> Option<f64> {
    let column = TableKeys::of(table)?.at(column.checked_sub(1)? as usize)?;
    column.key.is_schema().then_some(SCHEMAS)
}
