//! [`Sharding`]: the distribution column of a table, and the group of shards that has its rows.

use super::{ColumnId, DescriptorId, IndexDescriptor, IndexKeyKind, TableDescriptor};

/// The option of a table that names its distribution column.
pub const DISTRIBUTION_COLUMN: &str = "distribution_column";
/// The option with the number of shards.
pub const SHARD_COUNT: &str = "shard_count";
/// The option with [`Sharding::group`].
pub const COLOCATION_GROUP: &str = "colocation_group";
/// The option that takes the group from another table. It is not stored.
pub const COLOCATE_WITH: &str = "colocate_with";

/// Whether it is one of these options, or one of a locality. All of them choose the places of a table.
pub fn is_sharding_option(name: &str) -> bool {
    [DISTRIBUTION_COLUMN, SHARD_COUNT, COLOCATION_GROUP, COLOCATE_WITH].contains(&name)
        || super::is_locality_option(name)
}

/// How a table's rows are spread over shards. It changes only together with the table's storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sharding {
    /// The distribution column, which is a key of the primary index.
    pub column: ColumnId,
    /// Tells apart the groups of a database that have the same number of shards. The default group has 0.
    pub group: u16,
    /// From 1 to [`datum::Shards::MAX`].
    pub shard_count: u16,
}

impl Sharding {
    /// The greatest number that a user can give a group.
    pub const GROUP_MAX: u16 = 32_767;
    /// The group of the tables that a test has sharded without their options.
    pub const FORCED_GROUP: u16 = u16::MAX;
}

/// The tables that share their shards. A group has no descriptor: these fields are its identity, in the order of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShardGroup {
    /// The database of its tables.
    pub database: DescriptorId,
    /// Their [`Sharding::group`].
    pub number: u16,
    /// The number of its shards.
    pub shard_count: u16,
}

impl TableDescriptor {
    /// Its sharding, if its options ask for that.
    pub fn chosen_sharding(&self) -> Option<Sharding> {
        self.sharding.filter(|sharding| sharding.group != Sharding::FORCED_GROUP)
    }

    /// Its group, if it has a distribution column or a locality.
    pub fn shard_group(&self) -> Option<ShardGroup> {
        if let Some(locality) = self.locality {
            return Some(locality.first_place().group(self.database));
        }
        let Sharding { group, shard_count, .. } = self.sharding?;
        Some(ShardGroup { database: self.database, number: group, shard_count })
    }

    /// Its group, if it has a distribution column. The tables of such a group have one zone.
    pub fn colocation_group(&self) -> Option<ShardGroup> {
        self.sharding.and(self.shard_group())
    }

    /// Whether an index lies in the table's group. With a locality all do.
    pub fn is_in_group(&self, index: &IndexDescriptor) -> bool {
        self.locality.is_some() || self.shard_key(index).is_some()
    }

    /// The position of the distribution column among the keys of an index, if that index lies in the shards.
    pub fn shard_key(&self, index: &IndexDescriptor) -> Option<usize> {
        let column = self.sharding.filter(|_| index.is_ordered())?.column;
        (0..index.keys.len()).find(|at| {
            index.keys[*at].what == IndexKeyKind::Column(column)
                && index.equality(*at) == self.equality(column)
        })
    }

    /// The options that give a new table the same sharding, as `pg_class.reloptions` shows them.
    pub fn sharding_options(&self) -> Vec<(String, String)> {
        let Some(sharding) = self.chosen_sharding() else { return Vec::new() };
        let column = self.columns.iter().find(|column| column.id == sharding.column);
        let options = [
            (DISTRIBUTION_COLUMN, column.map(|column| column.name.clone())),
            (SHARD_COUNT, Some(sharding.shard_count.to_string())),
            (COLOCATION_GROUP, (sharding.group != 0).then(|| sharding.group.to_string())),
        ];
        options.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }
}
