//! [`ExistingColumn`]: a column of a table that the database has before an import.

use anyhow::Result;
use tokio_postgres::Client;

const COLUMNS: &str = "\
SELECT attname::text, format_type(atttypid, atttypmod), attnotnull, attgenerated <> '' FROM pg_attribute
WHERE attrelid = to_regclass($1)::oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum";

/// A column of a table that exists before the import.
#[derive(Clone, Debug)]
pub struct ExistingColumn {
    pub name: String,
    /// The type as `format_type` writes it.
    pub ty: String,
    /// Whether it refuses NULL.
    pub is_not_null: bool,
    /// Whether it is computed from other columns.
    pub is_generated: bool,
}

/// The columns of a table, whose name is written as in SQL. Empty if there is no such table.
///
/// # Errors
/// If the database does not answer.
pub async fn columns(client: &Client, table: &str) -> Result<Vec<ExistingColumn>> {
    let mut columns = Vec::new();
    for row in client.query(COLUMNS, &[&table]).await? {
        columns.push(ExistingColumn {
            name: row.try_get(0)?,
            ty: row.try_get(1)?,
            is_not_null: row.try_get(2)?,
            is_generated: row.try_get(3)?,
        });
    }
    Ok(columns)
}
