//! The numbers of a database's regions, and where keys have them.
//!
//! The places of regions are groups of shards with reserved numbers. `catalog::RegionPlace` has their layout.

use base::{Key, Span};

use crate::Shards;

/// The most regions of a database. Stored keys contain this number.
pub const REGIONS_MAX: u16 = 32;
/// The group of the tables that are regional by row. It has a shard for each number of a region.
pub const ROWS_GROUP: u16 = 0x8000;
/// The group of the tables in the primary region.
pub const PRIMARY_GROUP: u16 = 0x8001;
/// The group of the global tables.
pub const GLOBAL_GROUP: u16 = 0x8002;
/// The group of the tables in region 0. Those of the other regions follow it.
pub const TABLES_GROUP: u16 = 0x8100;

/// Numbers of regions: one bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegionSet(pub u32);

impl RegionSet {
    /// Whether it has this region.
    pub fn contains(self, region: u16) -> bool {
        region < REGIONS_MAX && self.0 & (1 << region) != 0
    }

    /// Its regions, in ascending order.
    pub fn iter(self) -> impl Iterator<Item = u16> + Clone + Send {
        (0..REGIONS_MAX).filter(move |region| self.contains(*region))
    }

    /// The number of its regions.
    pub fn count(self) -> u16 {
        self.0.count_ones() as u16
    }
}

/// The region that a value of the type `crdb_internal_region` stands for. So keys need no catalog.
pub fn region_of_rank(rank: i64) -> u16 {
    rank.rem_euclid(i64::from(REGIONS_MAX)) as u16
}

/// The region of a key, if its table is regional by row.
pub fn home_of(key: &[u8]) -> Option<u16> {
    group_and_shard(key).filter(|(group, _)| *group == ROWS_GROUP).map(|(_, shard)| shard)
}

/// The same key in another region, if its table is regional by row. Other keys stay as they are.
pub fn in_region(key: &Key, region: u16) -> Key {
    if home_of(key.as_bytes()).is_none_or(|home| home == region) {
        return key.clone();
    }
    let mut bytes = key.as_bytes().to_vec();
    bytes[Shards::KEY_BYTES].copy_from_slice(&region.to_be_bytes());
    Key::from(bytes)
}

/// Whether two keys of a table that is regional by row differ at most in their regions.
pub fn are_twins(a: &[u8], b: &[u8]) -> bool {
    let rest = Shards::KEY_BYTES.end;
    home_of(a).and(home_of(b)).is_some() && a[rest..] == b[rest..]
}

/// Whether a key belongs to a global table.
#[inline]
pub fn is_global(key: &[u8]) -> bool {
    group_and_shard(key) == Some((GLOBAL_GROUP, 0))
}

/// For a key of a global table: the keys of all global tables of its database.
pub fn global_span(key: &[u8]) -> Option<Span> {
    is_global(key).then(|| Span::prefix(Key::from(key[..Shards::KEY_BYTES.end].to_vec())))
}

#[inline]
fn group_and_shard(key: &[u8]) -> Option<(u16, u16)> {
    let head = key.first_chunk::<11>().filter(|head| head[0] == Shards::FIRST_KEY_BYTE)?;
    Some((u16::from_be_bytes([head[5], head[6]]), u16::from_be_bytes([head[9], head[10]])))
}
