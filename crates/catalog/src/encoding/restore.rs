//! What only a restore writes: reserved storage, and databases whose large objects have a storage of their own.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::descriptor::{DatabaseDescriptor, Reservation, ReservedZone, ShardGroup};

/// Kinds of descriptors.
pub(super) const DATABASE_KIND: u8 = 42;
pub(super) const RESERVATION_KIND: u8 = 43;
/// A reservation with storage in shards. Since cluster version 7.
pub(super) const SHARDED_RESERVATION_KIND: u8 = 45;

impl Writer {
    pub fn restored_database(&mut self, d: &DatabaseDescriptor) {
        self.byte(DATABASE_KIND);
        self.id(d.id);
        self.text(&d.name);
        self.text(&d.owner);
        self.option(d.collation.as_ref(), |w, collation| w.collation(*collation));
        self.uint(u64::from(d.large_objects));
        self.change_order(d.change_order);
    }

    pub fn reservation(&mut self, d: &Reservation) {
        let has_groups = d.zones.iter().any(|zone| zone.group.is_some());
        self.byte(if has_groups { SHARDED_RESERVATION_KIND } else { RESERVATION_KIND });
        self.id(d.id);
        self.list(&d.zones, |w, zone| {
            w.uint(u64::from(zone.storage));
            w.option(zone.index.as_ref(), |w, index| w.uint(u64::from(*index)));
            w.pairs(&zone.config.settings());
            if has_groups {
                w.option(zone.group.as_ref(), |w, group| {
                    w.id(group.database);
                    w.uint(u64::from(group.number));
                    w.uint(u64::from(group.shard_count));
                });
            }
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
            change_order: self.change_order()?,
            regions: None,
            is_template: false,
            logins: crate::LoginRules::default(),
        })
    }

    /// Reads a reservation, after its kind.
    pub fn reservation(&mut self, kind: u8) -> Result<Reservation> {
        let zone = |r: &mut Self| {
            Ok(ReservedZone {
                storage: r.small()?,
                index: r.option(Reader::small)?,
                config: r.zone_config()?,
                group: if kind == SHARDED_RESERVATION_KIND {
                    r.option(Reader::reserved_group)?
                } else {
                    None
                },
            })
        };
        Ok(Reservation { id: self.id()?, zones: self.list(zone)? })
    }

    fn reserved_group(&mut self) -> Result<ShardGroup> {
        let short = |number: u32| {
            u16::try_from(number).map_err(|_| crate::corrupt("a reservation has an invalid group"))
        };
        Ok(ShardGroup {
            database: self.id()?,
            number: short(self.small()?)?,
            shard_count: short(self.small()?)?,
        })
    }
}
