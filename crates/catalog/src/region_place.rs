//! [`RegionPlace`]: a span of keys that has its home in one region of a database.
//!
//! ```text
//!   04 <database> 8000     0020 <region> <storage> <index> …     the tables that are regional by row
//!   04 <database> 8001     0001 0000     <storage> <index> …     the tables in the primary region
//!   04 <database> 8002     0001 0000     <storage> <index> …     the global tables
//!   04 <database> 8100 + n 0001 0000     <storage> <index> …     the tables in region n
//! ```
//! These are [shards](crate::Place) of groups with reserved numbers. The first group always has 32 shards, so a new region
//! changes no key.

use base::{Key, Span};
use datum::regions::{GLOBAL_GROUP, PRIMARY_GROUP, REGIONS_MAX, ROWS_GROUP, TABLES_GROUP};

use crate::{DescriptorId, IndexId, KeyOwner, Place, ShardGroup};

/// No index has this id. Under it, a table in a place of a region has its [`Marker`]s.
const MARKERS: IndexId = 0;

/// A span of keys that has its home in one region of a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RegionPlace {
    /// The rows of this region, of all tables that are regional by row.
    Rows(u16),
    /// The tables that follow the primary region.
    Primary,
    /// The global tables.
    Global,
    /// The tables that name this region.
    Tables(u16),
}

impl RegionPlace {
    /// The database and the place of a key, if it lies in such a place.
    pub fn of_key(key: &[u8]) -> Option<(DescriptorId, RegionPlace)> {
        let (Place::Shard(group, shard), _) = Place::of(key)? else { return None };
        Some((group.database, RegionPlace::of_shard(group, shard)?))
    }

    /// The place that a shard is, if its group has a reserved number.
    pub fn of_shard(group: ShardGroup, shard: u16) -> Option<RegionPlace> {
        let place = match group.number {
            ROWS_GROUP => RegionPlace::Rows(shard),
            PRIMARY_GROUP => RegionPlace::Primary,
            GLOBAL_GROUP => RegionPlace::Global,
            number => RegionPlace::Tables(number.checked_sub(TABLES_GROUP).filter(|it| *it < REGIONS_MAX)?),
        };
        (shard < group.shard_count).then_some(place)
    }

    /// The places that each region has.
    pub fn of_region(region: u16) -> [RegionPlace; 2] {
        [RegionPlace::Rows(region), RegionPlace::Tables(region)]
    }

    /// Its group in a database.
    pub fn group(self, database: DescriptorId) -> ShardGroup {
        let (number, shard_count) = match self {
            RegionPlace::Rows(_) => (ROWS_GROUP, REGIONS_MAX),
            RegionPlace::Primary => (PRIMARY_GROUP, 1),
            RegionPlace::Global => (GLOBAL_GROUP, 1),
            RegionPlace::Tables(region) => (TABLES_GROUP + region, 1),
        };
        ShardGroup { database, number, shard_count }
    }

    /// Its number in that group.
    pub fn shard(self) -> u16 {
        if let RegionPlace::Rows(region) = self { region } else { 0 }
    }

    /// The same as a shard of a database.
    pub fn in_database(self, database: DescriptorId) -> Place {
        Place::Shard(self.group(database), self.shard())
    }

    /// All its keys in a database.
    pub fn span(self, database: DescriptorId) -> Span {
        self.in_database(database).span()
    }
}

impl ShardGroup {
    /// Whether its shards are places of regions.
    pub fn is_regional(self) -> bool {
        RegionPlace::of_shard(self, 0).is_some()
    }
}

/// A kind of key that transactions use beside the rows of a table. It lies in their place, so that it is as near as they
/// are, and is dropped with them. Backups and streams leave it out.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub enum Marker {
    /// Only deleted: a row has got another key (RC2a).
    Moved = b'm',
    /// A block of values of a serial column has one that was not fresh (MR11).
    Serial = b's',
    /// Only deleted: another region has got a given value of a column with random ones (MR12).
    Random = b'r',
    /// Only locked: transactions take turns here before they lock hot rows.
    Gate = b'g',
}

impl Marker {
    /// The marker with this name in the place and the storage of a key. `None` outside of the places of regions.
    pub fn beside(self, key: &Key, name: &[u8]) -> Option<Key> {
        RegionPlace::of_key(key.as_bytes())?;
        let owner = KeyOwner::of(key.as_bytes())?;
        let prefix = owner.place.prefix(owner.storage, Some(MARKERS));
        Some(Key::from([prefix.as_bytes(), [self as u8].as_slice(), name].concat()))
    }
}
