//! [`Reservation`]: storage that a restore fills, and that no table names yet.

use super::{DescriptorId, IndexId, ShardGroup};
use crate::zone::ZoneConfig;

/// The id of the reservation that makes a cluster a standby: a restore that has not ended.
pub const STANDBY: DescriptorId = DescriptorId(8);

/// Storage that a restore fills. It exists from the beginning of the restore until its publication or its end, so
/// exactly one of the two happens.
#[derive(Clone, Debug, PartialEq)]
pub struct Reservation {
    /// Its id. The storage has the ids after it.
    pub id: DescriptorId,
    /// Where its zones begin, in the order of keys. Before the first one, the storage has the default zone.
    pub zones: Vec<ReservedZone>,
}

/// The beginning of a zone in reserved storage.
#[derive(Clone, Debug, PartialEq)]
pub struct ReservedZone {
    /// The storage of a table.
    pub storage: u32,
    /// An index, or `None` for the whole storage.
    pub index: Option<IndexId>,
    /// If set, the storage lies in these shards. They have this zone until a table is published there.
    pub group: Option<ShardGroup>,
    /// The settings that it does not inherit from the default zone.
    pub config: ZoneConfig,
}
