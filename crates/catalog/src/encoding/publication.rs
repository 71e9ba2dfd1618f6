//! Publications, and the section of a table with its replica identity.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// The kind of the descriptor.
pub(super) const PUBLICATION_KIND: u8 = 44;
/// The tag of the section. A table with the default identity has none.
pub(super) const REPLICA_IDENTITY: u8 = 51;

impl Writer {
    pub fn publication(&mut self, d: &PublicationDescriptor) {
        self.byte(PUBLICATION_KIND);
        self.id(d.id);
        self.id(d.database);
        self.text(&d.name);
        self.text(&d.owner);
        let PublishedActions { insert, update, delete, truncate } = d.actions;
        for flag in [d.all_tables, insert, update, delete, truncate, d.via_root] {
            self.flag(flag);
        }
        self.uint(d.tables.len() as u64);
        for (table, member) in &d.tables {
            self.id(*table);
            self.id(member.oid);
            self.option(member.columns.as_ref(), |w, ids| w.list(ids, |w, id| w.uint(u64::from(*id))));
            self.option(member.filter.as_ref(), |w, text| w.text(text));
            self.list(&member.filter_columns, |w, id| w.uint(u64::from(*id)));
        }
        self.uint(d.schemas.len() as u64);
        for (schema, oid) in &d.schemas {
            self.id(*schema);
            self.id(*oid);
        }
        // Since cluster version 7.
        if d.sends_generated {
            self.flag(true);
        }
    }

    /// Writes the section, if the table needs it.
    pub fn replica_identity(&mut self, identity: ReplicaIdentity) {
        if identity != ReplicaIdentity::Default {
            self.byte(REPLICA_IDENTITY);
            self.byte(identity.letter());
        }
        if let ReplicaIdentity::Index(oid) = identity {
            self.id(oid);
        }
    }
}

impl Reader<'_> {
    /// Reads a publication, after its kind.
    pub fn publication(&mut self) -> Result<PublicationDescriptor> {
        Ok(PublicationDescriptor {
            id: self.id()?,
            database: self.id()?,
            name: self.text()?,
            owner: self.text()?,
            all_tables: self.flag()?,
            actions: PublishedActions {
                insert: self.flag()?,
                update: self.flag()?,
                delete: self.flag()?,
                truncate: self.flag()?,
            },
            via_root: self.flag()?,
            tables: self.list(|r| Ok((r.id()?, r.publication_member()?)))?.into_iter().collect(),
            schemas: self.list(|r| Ok((r.id()?, r.id()?)))?.into_iter().collect(),
            sends_generated: !self.is_at_end() && self.flag()?,
        })
    }

    fn publication_member(&mut self) -> Result<PublicationMember> {
        Ok(PublicationMember {
            oid: self.id()?,
            columns: self.option(|r| r.list(|r| r.small()))?,
            filter: self.option(|r| r.text())?,
            filter_columns: self.list(|r| r.small())?,
        })
    }

    /// Reads the section, after its tag.
    pub fn replica_identity(&mut self) -> Result<ReplicaIdentity> {
        match self.byte()? {
            b'n' => Ok(ReplicaIdentity::Nothing),
            b'f' => Ok(ReplicaIdentity::Full),
            b'i' => self.id().map(ReplicaIdentity::Index),
            other => Err(corrupt(format!("table descriptor has unknown replica identity {other}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::encoding::{decode, encode};
    use crate::testing::table;
    use crate::{Descriptor, DescriptorId, ReplicaIdentity, TableDescriptor};

    #[test]
    fn the_format_of_a_publication_does_not_change() {
        let bytes =
            b"\x01\x2c\x07\x06\x01p\x01o\0\x01\0\x01\0\x01\x01\x08\x09\x01\x02\x01\x03\x01\x01a\x01\x01\x01\x0a\x0b";
        let decoded = decode(bytes).expect("decodes");
        let Descriptor::Publication(publication) = &decoded else { panic!("{decoded:?}") };
        let member = &publication.tables[&DescriptorId(8)];
        assert_eq!((&member.columns, member.filter.as_deref()), (&Some(vec![1, 3]), Some("a")));
        assert!(publication.actions.delete && !publication.actions.update && publication.via_root);
        assert_eq!(publication.schemas[&DescriptorId(10)], DescriptorId(11));
        assert_eq!(encode(&decoded).expect("encodes"), bytes);
        let longer = [bytes.as_slice(), &[1]].concat();
        let decoded = decode(&longer).expect("decodes");
        assert!(matches!(&decoded, Descriptor::Publication(it) if it.sends_generated));
        assert_eq!(encode(&decoded).expect("encodes"), longer);
    }

    #[test]
    fn a_replica_identity_is_a_section_that_the_second_release_lacks() {
        let plain = encode(&Descriptor::Table(table().into())).expect("encodes");
        let replica_identity = ReplicaIdentity::Index(DescriptorId(9));
        let changed = Descriptor::Table(TableDescriptor { replica_identity, ..table() }.into());
        let bytes = encode(&changed).expect("encodes");
        assert_eq!(bytes, [&plain[..], &b"\x33i\x09"[..]].concat());
        let decoded = decode(&bytes).expect("decodes");
        assert!(matches!(decoded, Descriptor::Table(table) if table.replica_identity == replica_identity));
    }
}
