//! Sections: optional facts that follow the fields of a table's descriptor.
//!
//! A section is a tag byte and its fields. It is written only if the table uses the feature. So a table without new
//! features has the bytes that the first release wrote, and that release refuses all others.

use datum::Result;

use super::collation::{INDEX_COLLATIONS, PARTITION_COLLATIONS};
use super::constraints::{DELETE_COLUMNS, NOT_VALID};
use super::publication::REPLICA_IDENTITY;
use super::reader::Reader;
use super::table_sections::{EXCLUSION, INDEX_METHOD, MATERIALIZED};
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::TableDescriptor;

/// The options of row TTL, as names and values.
const ROW_TTL: u8 = 50;

impl Writer {
    /// Writes the sections that the table needs.
    pub fn sections(&mut self, table: &TableDescriptor) -> Result<()> {
        self.table_sections(table)?;
        self.collation_sections(table);
        self.triggers(&table.triggers);
        self.key_rules(table);
        self.constraint_options(table);
        if table.ttl.is_on() {
            self.byte(ROW_TTL);
            self.pairs(&table.ttl.options);
        }
        self.replica_identity(table.replica_identity);
        Ok(())
    }
}

impl Reader<'_> {
    /// Reads all sections into the table.
    pub fn sections(&mut self, mut table: TableDescriptor) -> Result<TableDescriptor> {
        while !self.is_at_end() {
            let section = self.byte()?;
            self.section_tags.push(section);
            match section {
                tag @ (INDEX_METHOD..=MATERIALIZED | EXCLUSION) => self.table_section(tag, &mut table)?,
                tag @ (INDEX_COLLATIONS | PARTITION_COLLATIONS) => self.collation_section(tag, &mut table)?,
                super::triggers::TRIGGERS => table.triggers = self.triggers()?,
                super::triggers::KEY_RULES => self.key_rules(&mut table)?,
                tag @ (NOT_VALID | DELETE_COLUMNS) => self.constraint_option(tag, &mut table)?,
                ROW_TTL => table.ttl.options = self.pairs()?,
                REPLICA_IDENTITY => table.replica_identity = self.replica_identity()?,
                other => return Err(corrupt(format!("table descriptor has unknown section {other}"))),
            }
        }
        Ok(table)
    }
}
