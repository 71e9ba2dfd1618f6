//! Sections: optional facts that follow the fields of a table's descriptor.
//!
//! A section is a tag byte and its fields. It is written only if the table uses the feature. So a table without new
//! features has the bytes that the first release wrote.

use datum::Result;

use super::collation::{INDEX_COLLATIONS, PARTITION_COLLATIONS};
use super::constraints::{NOT_NULL, NOT_VALID};
use super::publication::REPLICA_IDENTITY;
use super::reader::Reader;
use super::table_sections::{EXCLUSION, INDEX_METHOD, MATERIALIZED};
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::{ColumnId, Sharding, TableDescriptor};

/// The options of row TTL, as names and values.
const ROW_TTL: u8 = 50;
/// The ids of the commutative columns.
const COUNTERS: u8 = 55;
/// The id of the distribution column, the number of the group, and the number of shards.
const SHARDING: u8 = 60;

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
        let counters: Vec<ColumnId> = table.columns.iter().filter(|c| c.commutative).map(|c| c.id).collect();
        if !counters.is_empty() {
            self.byte(COUNTERS);
            self.list(&counters, |w, id| w.uint(u64::from(*id)));
        }
        if let Some(sharding) = table.sharding {
            self.byte(SHARDING);
            self.uint(u64::from(sharding.column));
            self.uint(u64::from(sharding.group));
            self.uint(u64::from(sharding.shard_count));
        }
        if let Some(locality) = table.locality {
            self.locality(locality);
        }
        Ok(())
    }
}

impl Reader<'_> {
    /// Reads all sections into the table.
    pub fn sections(&mut self, mut table: TableDescriptor) -> Result<TableDescriptor> {
        while !self.is_at_end() {
            let section = self.byte()?;
            match section {
                tag @ (INDEX_METHOD..=MATERIALIZED | EXCLUSION) => self.table_section(tag, &mut table)?,
                tag @ (INDEX_COLLATIONS | PARTITION_COLLATIONS) => self.collation_section(tag, &mut table)?,
                super::triggers::TRIGGERS => table.triggers = self.triggers()?,
                super::triggers::KEY_RULES => self.key_rules(&mut table)?,
                tag @ NOT_VALID..=NOT_NULL => self.constraint_option(tag, &mut table)?,
                ROW_TTL => table.ttl.options = self.pairs()?,
                REPLICA_IDENTITY => table.replica_identity = self.replica_identity()?,
                super::regions::LOCALITY_SECTION => table.locality = Some(self.locality()?),
                SHARDING => table.sharding = Some(self.sharding()?),
                COUNTERS => {
                    for id in self.list(|r| r.small())? {
                        let column = table.columns.iter_mut().find(|column| column.id == id);
                        column.ok_or_else(|| corrupt("descriptor has an unknown counter"))?.commutative =
                            true;
                    }
                }
                other => return Err(corrupt(format!("table descriptor has unknown section {other}"))),
            }
        }
        Ok(table)
    }

    fn sharding(&mut self) -> Result<Sharding> {
        let column = self.small()?;
        match (u16::try_from(self.uint()?), u16::try_from(self.uint()?)) {
            (Ok(group), Ok(shard_count @ 1..=datum::Shards::MAX)) => {
                Ok(Sharding { column, group, shard_count })
            }
            _ => Err(corrupt("descriptor has an invalid group of shards")),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::descriptor::Descriptor;
    use crate::encoding::{decode, encode};
    use crate::testing::table;

    #[test]
    fn a_distribution_column_and_its_keys_keep_their_bytes() {
        let mut table = table();
        table.indexes[0].keys[0].what = crate::IndexKeyKind::Column(1);
        let plain = encode(&Descriptor::Table(table.clone().into())).unwrap();
        table.sharding = Some(crate::Sharding { column: 1, group: 2, shard_count: 64 });
        let bytes = [&plain[..], &b"\x3c\x01\x02\x40"[..]].concat();
        assert_eq!(encode(&Descriptor::Table(table.into())).unwrap(), bytes);
        let Descriptor::Table(table) = decode(&bytes).unwrap() else { panic!("it is a table") };
        let layout = crate::layout::row_layout(&table, 1).unwrap();
        let key = layout.encode_key(&[datum::Datum::text("acme")]).unwrap();
        assert_eq!(key[..19], [4, 0, 0, 0, 5, 0, 2, 0, 64, 0, 60, 0, 0, 0x40, 2, 0, 0, 0, 1]);
        assert!(table.row_spans().contains(&key));
        assert_eq!(crate::TableSpans::within(&table.row_spans().hull()), layout.spans());
    }

    #[test]
    fn a_counter_is_a_section_that_the_second_release_lacks() {
        let mut table = table();
        let plain = encode(&Descriptor::Table(table.clone().into())).unwrap();
        table.columns[0].commutative = true;
        let changed = Descriptor::Table(table.into());
        let bytes = encode(&changed).unwrap();
        assert_eq!(bytes, [&plain[..], &b"\x37\x01\x01"[..]].concat());
        assert!(matches!(decode(&bytes).unwrap(), Descriptor::Table(table) if table.columns[0].commutative));
    }
}
