//! The regions of a database, and the locality of a table. Since cluster version 7.

use std::sync::Arc;

use datum::Result;
use datum::regions::{REGIONS_MAX, RegionSet};

use super::reader::Reader;
use super::restore::DATABASE_KIND;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::{DatabaseDescriptor, DatabaseRegions, Locality, Region};

/// The kind of a database with regions. Its regions come first, and then the database in its longest form.
pub(super) const REGIONAL_DATABASE_KIND: u8 = 70;
/// The section of a table with a locality.
pub(super) const LOCALITY_SECTION: u8 = 70;

impl Writer {
    pub fn regional_database(&mut self, database: &DatabaseDescriptor) {
        if let Some(all) = &database.regions {
            self.byte(REGIONAL_DATABASE_KIND);
            for list in [&all.regions, &all.dropped] {
                self.list(list, |w, region| {
                    w.uint(u64::from(region.number));
                    w.text(&region.name);
                });
            }
            self.uint(u64::from(all.primary));
            self.flag(all.survives_region);
            self.flag(all.is_restricted);
            self.id(all.enum_type);
        }
        self.restored_database(database);
    }

    pub fn locality(&mut self, locality: Locality) {
        self.byte(LOCALITY_SECTION);
        match locality {
            Locality::Primary => self.byte(0),
            Locality::Global => self.byte(1),
            Locality::Region(region) => {
                self.byte(2);
                self.uint(u64::from(region));
            }
            Locality::Rows { column, regions } => {
                self.byte(3);
                self.uint(u64::from(column));
                self.uint(u64::from(regions.0));
            }
        }
    }
}

impl Reader<'_> {
    /// Reads a database, after its kind.
    pub fn regional_database(&mut self) -> Result<DatabaseDescriptor> {
        let all = DatabaseRegions {
            regions: self.list(Reader::region)?,
            dropped: self.list(Reader::region)?,
            primary: self.region_number()?,
            survives_region: self.flag()?,
            is_restricted: self.flag()?,
            enum_type: self.id()?,
        };
        if !all.numbers().contains(all.primary) || self.byte()? != DATABASE_KIND {
            return Err(corrupt("database descriptor has invalid regions"));
        }
        Ok(DatabaseDescriptor { regions: Some(Arc::new(all)), ..self.restored_database()? })
    }

    pub fn locality(&mut self) -> Result<Locality> {
        Ok(match self.byte()? {
            0 => Locality::Primary,
            1 => Locality::Global,
            2 => Locality::Region(self.region_number()?),
            3 => Locality::Rows { column: self.small()?, regions: RegionSet(self.small()?) },
            other => return Err(corrupt(format!("table descriptor has unknown locality {other}"))),
        })
    }

    fn region(&mut self) -> Result<Region> {
        Ok(Region { number: self.region_number()?, name: self.text()? })
    }

    fn region_number(&mut self) -> Result<u16> {
        let number = u16::try_from(self.uint()?).ok().filter(|number| *number < REGIONS_MAX);
        number.ok_or_else(|| corrupt("descriptor has an invalid number of a region"))
    }
}

#[cfg(test)]
mod tests {
    use datum::regions::{RegionSet, global_span, home_of};

    use crate::encoding::{decode, encode};
    use crate::{Descriptor, DescriptorId, Locality, RegionPlace};

    #[test]
    fn regions_keep_their_bytes() {
        let bytes = b"\x01\x46\x01\x03\x02eu\x01\x00\x02us\x03\x00\x01\x09\x2a\x07\x01n\x01o\x00\x07";
        let decoded = decode(bytes).unwrap();
        assert_eq!(encode(&decoded).unwrap(), bytes);
        let Descriptor::Database(database) = decoded else { panic!("it is a database") };
        let all = database.regions.as_deref().unwrap();
        assert_eq!((all.name_of(all.primary), all.name_of(0), all.is_restricted), ("eu", "us", true));
    }

    #[test]
    fn localities_and_their_keys_keep_their_bytes() {
        let mut table = crate::testing::table();
        let plain = encode(&Descriptor::Table(table.clone().into())).unwrap();
        let cases: [(Locality, &[u8], [u8; 4]); 4] = [
            (Locality::Primary, b"\x46\x00", [0x80, 1, 0, 1]),
            (Locality::Global, b"\x46\x01", [0x80, 2, 0, 1]),
            (Locality::Region(5), b"\x46\x02\x05", [0x81, 5, 0, 1]),
            (Locality::Rows { column: 1, regions: RegionSet(5) }, b"\x46\x03\x01\x05", [0x80, 0, 0, 32]),
        ];
        for (locality, section, group) in cases {
            table.locality = Some(locality);
            let bytes = [plain.as_slice(), section].concat();
            assert_eq!(encode(&Descriptor::Table(table.clone().into())).unwrap(), bytes);
            assert!(
                matches!(decode(&bytes).unwrap(), Descriptor::Table(it) if it.locality == Some(locality))
            );
            assert_eq!(table.row_spans().start().as_bytes()[5..9], group);
        }
        let global = RegionPlace::Global.span(DescriptorId(7));
        assert_eq!(global_span(global.start.as_bytes()).as_ref(), Some(&global));
        assert_eq!(home_of(RegionPlace::Rows(3).span(DescriptorId(7)).start.as_bytes()), Some(3));
    }
}
