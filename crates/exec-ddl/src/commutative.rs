//! The option `commutative` of a column, and what a table with such a counter must not have.

use catalog::{COMMUTATIVE, ColumnDescriptor, Generated, IndexDescriptor, TableDescriptor, layout};
use datum::error::sqlstate;
use datum::{Error, Result, Type};

use super::Ddl;
use super::alter::ordinal;

impl Ddl<'_> {
    /// SET (commutative = …) and RESET (commutative).
    pub(super) fn set_commutative(&mut self, old: &TableDescriptor, name: &str, is_on: bool) -> Result<()> {
        if old.columns[ordinal(old, name)?].commutative == is_on {
            return Ok(());
        }
        self.change_column(old, name, |column| {
            column.commutative = is_on;
            Ok(())
        })
    }

    /// Each change of a table passes here, so the order of the statements does not matter.
    pub(super) fn check_counters(&self, table: &TableDescriptor) -> Result<()> {
        for (at, column) in table.columns.iter().enumerate().filter(|(_, column)| column.commutative) {
            let name = &column.name;
            let hint = format!("A column is no counter after ALTER COLUMN ... RESET ({COMMUTATIVE}).");
            if !is_number(column) {
                let message = format!("commutative column \"{name}\" must have a numeric type");
                let detail = "The types are smallint, integer, bigint, numeric, real and double precision.";
                return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).detail(detail).hint(hint));
            }
            if column.generated != Generated::No {
                let message =
                    format!("commutative column \"{name}\" cannot be a generated or identity column");
                return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message).hint(hint));
            }
            if let Some(index) = table.indexes.iter().find(|index| self.is_in_index(table, at, index)) {
                let message =
                    format!("commutative column \"{name}\" cannot be used in index \"{}\"", index.name);
                let detail =
                    "The value of a counter is computed at COMMIT, after the index entries of its row.";
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).detail(detail).hint(hint));
            }
        }
        Ok(())
    }

    /// In the middle of a change an expression may not be valid. UPDATE does not rely on this check.
    fn is_in_index(&self, table: &TableDescriptor, at: usize, index: &IndexDescriptor) -> bool {
        let id = table.columns[at].id;
        layout::key_columns(index).contains(&id)
            || index.include.contains(&id)
            || sql::bind_index(table, index, &self.state.session.catalog).is_ok_and(|bound| {
                bound.keys.iter().chain(&bound.predicate).any(|expr| expr.columns().contains(&(at as u32)))
            })
    }
}

fn is_number(column: &ColumnDescriptor) -> bool {
    use Type::{Float4, Float8, Int2, Int4, Int8, Numeric};
    matches!(column.ty.ty, Int2 | Int4 | Int8 | Numeric | Float4 | Float8) && column.ty.domain().is_none()
}
