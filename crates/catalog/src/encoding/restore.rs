//! What only a restore writes: reserved storage, and databases whose large objects have a storage of their own.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::descriptor::{DatabaseDescriptor, Reservation, ReservedZone};

/// Kinds of descriptors.
pub(super) const DATABASE_KIND: u8 = 42;
pub(super) const RESERVATION_KIND: u8 = 43;

impl Writer {
    pub fn restored_database(&mut self, d: &DatabaseDescriptor) {
        self.byte(DATABASE_KIND);
        self.id(d.id);
        self.text(&d.name);
        self.text(&d.owner);
        self.option(d.collation.as_ref(), |w, collation| w.collation(*collation));
        self.uint(u64::from(d.large_objects));
    }

    pub fn reservation(&mut self, d: &Reservation) {
        self.byte(RESERVATION_KIND);
        self.id(d.id);
        self.list(&d.zones, |w, zone| {
            w.uint(u64::from(zone.storage));
            w.option(zone.index.as_ref(), |w, index| w.uint(u64::from(*index)));
            w.pairs(&zone.config.settings());
        });
    }
}

impl Reader<'_> {
    /// Reads a database, after its kind.
    pub fn restored_database(&mut self) -> Result<DatabaseDescriptor> {
        Ok(DatabaseDescriptor {
            id: self.id()?,
            name: self.text()?,
            owner: self.text()?,
            collation: self.option(Reader::collation)?,
            large_objects: self.small()?,
        })
    }

    /// Reads a reservation, after its kind.
    pub fn reservation(&mut self) -> Result<Reservation> {
        let zone = |r: &mut Self| {
            Ok(ReservedZone {
                storage: r.small()?,
                index: r.option(Reader::small)?,
                config: r.zone_config()?,
            })
        };
        Ok(Reservation { id: self.id()?, zones: self.list(zone)? })
    }
}
