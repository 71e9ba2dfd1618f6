//! The sections of a table's descriptor for the options of CHECK constraints and foreign keys.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::TableDescriptor;

/// The tag of a constraint that is NOT VALID.
pub(super) const NOT_VALID: u8 = 3;
/// The tag of the columns that ON DELETE of a foreign key sets.
pub(super) const DELETE_COLUMNS: u8 = 4;

impl Writer {
    /// Writes a section for each option of a constraint.
    pub fn constraint_options(&mut self, table: &TableDescriptor) {
        let checks = table.checks.iter().filter(|check| check.not_valid).map(|check| check.oid);
        for oid in checks.chain(table.foreign_keys.iter().filter(|key| key.not_valid).map(|key| key.oid)) {
            self.byte(NOT_VALID);
            self.id(oid);
        }
        for key in table.foreign_keys.iter().filter(|key| !key.delete_columns.is_empty()) {
            self.byte(DELETE_COLUMNS);
            self.id(key.oid);
            self.list(&key.delete_columns, |w, id| w.uint(u64::from(*id)));
        }
    }
}

impl Reader<'_> {
    /// Reads the section with this tag into the table.
    pub fn constraint_option(&mut self, tag: u8, table: &mut TableDescriptor) -> Result<()> {
        let oid = self.id()?;
        let check = table.checks.iter_mut().find(|check| check.oid == oid);
        match (tag, check, table.foreign_keys.iter_mut().find(|key| key.oid == oid)) {
            (NOT_VALID, Some(check), _) => check.not_valid = true,
            (NOT_VALID, _, Some(key)) => key.not_valid = true,
            (_, _, Some(key)) => key.delete_columns = self.list(|r| r.small())?,
            _ => return Err(corrupt("descriptor has an option of an unknown constraint")),
        }
        Ok(())
    }
}
