//! The sections of a table's descriptor for the options of constraints.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::{CheckKind, NotNull, TableDescriptor};

/// The tag of a constraint that is NOT VALID.
pub(super) const NOT_VALID: u8 = 3;
/// The tag of the columns that ON DELETE of a foreign key sets.
const DELETE_COLUMNS: u8 = 4;
/// The tags of a constraint that is NOT ENFORCED, of a CHECK that stands for NOT NULL, of a constraint with a period, and
/// of a stored NOT NULL constraint. Since cluster version 7.
const NOT_ENFORCED: u8 = 5;
const NOT_NULL_CHECK: u8 = 6;
const PERIOD: u8 = 7;
pub(super) const NOT_NULL: u8 = 8;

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
        let mut marks = Vec::new();
        for check in &table.checks {
            match check.kind {
                CheckKind::Enforced => {}
                CheckKind::NotEnforced => marks.push((NOT_ENFORCED, check.oid)),
                CheckKind::NotNull => marks.push((NOT_NULL_CHECK, check.oid)),
            }
        }
        for key in &table.foreign_keys {
            marks.extend(key.not_enforced.then_some((NOT_ENFORCED, key.oid)));
            marks.extend(key.period.then_some((PERIOD, key.oid)));
        }
        marks.extend(table.indexes.iter().filter(|it| it.rules.without_overlaps).map(|it| (PERIOD, it.oid)));
        for (tag, oid) in marks {
            self.byte(tag);
            self.id(oid);
        }
        for constraint in &table.not_nulls {
            self.byte(NOT_NULL);
            self.uint(u64::from(constraint.column));
            self.text(&constraint.name);
            self.flag(constraint.is_local);
            self.flag(constraint.no_inherit);
            self.option(constraint.comment.as_ref(), |w, text| w.text(text));
        }
    }
}

impl Reader<'_> {
    /// Reads the section with this tag into the table.
    pub fn constraint_option(&mut self, tag: u8, table: &mut TableDescriptor) -> Result<()> {
        if tag == NOT_NULL {
            table.not_nulls.push(NotNull {
                column: self.small()?,
                name: self.text()?,
                is_local: self.flag()?,
                no_inherit: self.flag()?,
                comment: self.option(|r| r.text())?,
            });
            return Ok(());
        }
        let oid = self.id()?;
        if let Some(index) = table.indexes.iter_mut().find(|index| tag == PERIOD && index.oid == oid) {
            index.rules.without_overlaps = true;
            return Ok(());
        }
        let check = table.checks.iter_mut().find(|check| check.oid == oid);
        match (tag, check, table.foreign_keys.iter_mut().find(|key| key.oid == oid)) {
            (NOT_VALID, Some(check), _) => check.not_valid = true,
            (NOT_VALID, _, Some(key)) => key.not_valid = true,
            (NOT_ENFORCED, Some(check), _) => check.kind = CheckKind::NotEnforced,
            (NOT_NULL_CHECK, Some(check), _) => check.kind = CheckKind::NotNull,
            (NOT_ENFORCED, _, Some(key)) => key.not_enforced = true,
            (PERIOD, _, Some(key)) => key.period = true,
            (DELETE_COLUMNS, _, Some(key)) => key.delete_columns = self.list(|r| r.small())?,
            _ => return Err(corrupt("descriptor has an option of an unknown constraint")),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::encoding::{decode, encode};
    use crate::{CheckKind, Descriptor};

    #[test]
    fn the_formats_of_postgresql_18s_constraints_do_not_change() {
        let plain = encode(&Descriptor::Table(crate::testing::table().into())).unwrap();
        let bytes = [&plain[..], &b"\x06\x09\x05\x0a\x07\x0a\x08\x01\x01n\x01\x00\x01\x01c"[..]].concat();
        let decoded = decode(&bytes).unwrap();
        let Descriptor::Table(table) = &decoded else { panic!("{decoded:?}") };
        assert_eq!(table.checks[0].kind, CheckKind::NotNull);
        assert!(table.foreign_keys[0].not_enforced && table.foreign_keys[0].period);
        assert_eq!(
            (table.not_nulls[0].name.as_str(), table.not_nulls[0].comment.as_deref()),
            ("n", Some("c"))
        );
        assert_eq!(encode(&decoded).unwrap(), bytes);
    }
}
