//! WHERE CURRENT OF: the primary keys of the row that a cursor is on.

use catalog::{ColumnId, DescriptorId};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};

use super::StatementSession;

/// What WHERE CURRENT OF needs to know about a portal.
#[derive(Clone, Debug)]
pub enum CursorPosition {
    /// Held from an earlier transaction, or a portal of the protocol.
    Untracked,
    /// The key columns of its tables, and their values if it is on a row.
    Keys(Vec<(DescriptorId, ColumnId)>, Option<Vec<Datum>>),
}

impl StatementSession {
    /// The value of a key column in the current row of a cursor.
    pub(crate) fn current_of(&self, name: &str, table: DescriptorId, column: ColumnId) -> Result<Datum> {
        let portals = self.portals.lock();
        let error = |code, what: &str| Err(Error::new(code, format!("cursor \"{name}\" {what}")));
        let Some(portal) = portals.iter().find(|portal| portal.name == name) else {
            return error(sqlstate::INVALID_CURSOR_NAME, "does not exist");
        };
        let CursorPosition::Keys(columns, values) = &portal.position else {
            return Err(Error::unsupported(
                "WHERE CURRENT OF with a held cursor or a portal of the protocol",
            ));
        };
        match (columns.iter().position(|key| *key == (table, column)), values) {
            (None, _) => {
                let table = self.catalog.snapshot.table_by_id(table).map_or("", |table| &table.name);
                error(
                    sqlstate::INVALID_CURSOR_STATE,
                    &format!("is not a simply updatable scan of table \"{table}\""),
                )
            }
            (_, None) => error(sqlstate::INVALID_CURSOR_STATE, "is not positioned on a row"),
            (Some(at), Some(values)) => Ok(values.get(at).cloned().unwrap_or_default()),
        }
    }
}
