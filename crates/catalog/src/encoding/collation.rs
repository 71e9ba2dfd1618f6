//! Collations in descriptors. A reference to one has its OID and its whole definition.

use datum::Result;
use datum::collation::{Collation, Definition};

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// Kinds of descriptors: a collation, and a database that is followed by its collation.
pub(super) const COLLATION_KIND: u8 = 40;
pub(super) const DATABASE_KIND: u8 = 41;

/// A marker before a type, which the type's collation follows. No type has this OID.
pub(super) const COLLATED: u8 = 15;

/// The tags of the sections with the collations of an index, and with those of the partition key.
pub(super) const INDEX_COLLATIONS: u8 = 40;
pub(super) const PARTITION_COLLATIONS: u8 = 41;

impl Writer {
    pub fn collation(&mut self, collation: Collation) {
        self.uint(u64::from(collation.oid()));
        self.text(collation.rules().tag());
    }

    pub fn collation_descriptor(&mut self, d: &CollationDescriptor) {
        self.byte(COLLATION_KIND);
        [d.id, d.database, d.schema].into_iter().for_each(|id| self.id(id));
        [&d.name, &d.owner, &d.definition.tag()].into_iter().for_each(|text| self.text(text));
        self.option(d.version.as_ref(), |w, version| w.text(version));
    }

    /// Writes those of the two sections that the table needs. They follow the methods and the partition key.
    pub fn collation_sections(&mut self, table: &TableDescriptor) {
        for index in table.indexes.iter().filter(|index| !index.method.collations.keys.is_empty()) {
            self.byte(INDEX_COLLATIONS);
            self.uint(u64::from(index.id));
            self.key_collations(&index.method.collations);
        }
        if let Some(key) = table.inheritance.key.as_ref().filter(|key| !key.collations.keys.is_empty()) {
            self.byte(PARTITION_COLLATIONS);
            self.key_collations(&key.collations);
        }
    }

    fn key_collations(&mut self, collations: &KeyCollations) {
        self.list(&collations.keys, |w, key| {
            w.option(key.as_ref(), |w, key| {
                w.collation(key.collation);
                w.flag(key.is_written);
            });
        });
        self.text(&collations.version);
    }
}

impl Reader<'_> {
    pub fn collation(&mut self) -> Result<Collation> {
        let (oid, definition) = (self.small()?, self.definition()?);
        Collation::new(oid, &definition).map_err(|_| corrupt("descriptor has an unknown locale"))
    }

    fn definition(&mut self) -> Result<Definition> {
        Definition::from_tag(&self.text()?).ok_or_else(|| corrupt("descriptor has an invalid collation"))
    }

    /// Reads the descriptor of a collation, after its kind.
    pub fn collation_descriptor(&mut self) -> Result<CollationDescriptor> {
        Ok(CollationDescriptor {
            id: self.id()?,
            database: self.id()?,
            schema: self.id()?,
            name: self.text()?,
            owner: self.text()?,
            definition: self.definition()?,
            version: self.option(|r| r.text())?,
        })
    }

    /// Reads the section with this tag into the table.
    pub fn collation_section(&mut self, tag: u8, table: &mut TableDescriptor) -> Result<()> {
        let collations = if tag == INDEX_COLLATIONS {
            let id = self.small()?;
            table.indexes.iter_mut().find(|index| index.id == id).map(|index| &mut index.method.collations)
        } else {
            table.inheritance.key.as_mut().map(|key| &mut key.collations)
        };
        let key = |r: &mut Self| Ok(KeyCollation { collation: r.collation()?, is_written: r.flag()? });
        *collations.ok_or_else(|| corrupt("descriptor has the collations of an unknown key"))? =
            KeyCollations { keys: self.list(|r| r.option(key))?, version: self.text()? };
        Ok(())
    }
}
