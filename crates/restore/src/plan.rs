//! [`Plan`]: where the rows of a restore go. [`Rewriter`]: their keys and values there.

use std::collections::{BTreeMap, BTreeSet};

use base::{Key, Span};
use bytes::Bytes;
use catalog::backup::PartKind;
use catalog::{DescriptorId, FIRST_USER_ID, KeyOwner, Place, ShardGroup, TableSpans, keys};
use datum::Result;
use exec_state::basics::error::corrupt;
use exec_state::transaction::large_object_store::{self, Metadata};
use serde::{Deserialize, Serialize};

use super::roles::RoleMap;
use super::{Restore, Source, shards};

/// OIDs from here on have bits that mean something else.
const ID_END: u32 = 0x1000_0000;

/// Where the rows of a restore go, and all else that must be decided before they are written. It is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// Sorted by `from`. Outside of shards, and within one group, that is also the order of `to`.
    #[serde(with = "super::shards::first_shard_only")]
    pub moves: Vec<Move>,
    /// The id of its [`catalog::Reservation`].
    reservation: u32,
    /// The storages in the backup, ascending. The new ones are the ids after the reservation.
    storages: Vec<u32>,
    /// Those of them that hold large objects.
    large_objects: Vec<u32>,
    /// The cluster had given out no id from this one on. Objects with such an id keep it.
    kept_from: u32,
    /// The roles of the backup with their ids here, for the owners and privileges of large objects.
    roles: Vec<(u32, u32)>,
    /// The role that takes the place of a missing owner.
    heir: u32,
}

/// The keys of one part of a backup, and their new place.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Move {
    /// The span of the part.
    pub from: Span,
    /// A span that is empty, and that no table names.
    pub to: Span,
    /// The keys are the rows of a table.
    pub is_rows: bool,
}

/// Turns the keys and values of a backup into those of the restore.
pub struct Rewriter {
    moves: Vec<Move>,
    large_objects: BTreeSet<usize>,
    roles: RoleMap,
}

impl Plan {
    /// The rewriter for its moves.
    ///
    /// # Errors
    /// XX001 if the plan is not one of this backup.
    pub fn rewriter(&self, source: &Source) -> Result<Rewriter> {
        let of_databases: BTreeSet<u32> = source.catalog.databases().map(|it| it.large_objects).collect();
        if !self.large_objects.iter().all(|storage| of_databases.contains(storage)) {
            return Err(other_backup());
        }
        let has_them = |at: &usize| self.large_objects.contains(&storage_of(&self.moves[*at].from));
        let large_objects = (0..self.moves.len()).filter(has_them).collect();
        Ok(Rewriter { moves: self.moves.clone(), large_objects, roles: self.roles() })
    }

    /// The number of ids that [`Plan::new`] needs at most.
    pub(super) fn id_count(restore: &Restore<'_>) -> u32 {
        let roles = if restore.is_cluster() { restore.backup().roles().count() } else { 0 };
        u32::try_from(1 + storages(restore, |_| true).len() + shards::databases(restore).len() + roles)
            .unwrap_or(u32::MAX)
    }

    /// The id after all that the backup's cluster had given out, also to large objects.
    pub(super) fn id_end(source: &Source) -> u32 {
        let stored = source.system_keys.get(&keys::next_id()).and_then(|bytes| keys::decode_u64(bytes).ok());
        let ids = source.catalog.descriptors().flat_map(|(id, it)| it.ids().into_iter().chain([id]));
        let ends = ids.map(|id| id.0.saturating_add(1)).chain(stored.and_then(|end| u32::try_from(end).ok()));
        ends.filter(|end| *end < ID_END).max().unwrap_or(FIRST_USER_ID)
    }

    /// A plan with the ids from `first` on. `unused` is the first id that the cluster had never given out before.
    pub(super) fn new(restore: &Restore<'_>, first: u32, unused: u32) -> Plan {
        let mut plan = Plan {
            moves: Vec::new(),
            reservation: first,
            storages: storages(restore, |_| true),
            large_objects: storages(restore, |kind| kind == PartKind::LargeObjects),
            kept_from: if restore.is_cluster() { unused } else { u32::MAX },
            roles: Vec::new(),
            heir: restore.heir().id.0,
        };
        let mut fresh = plan.storage_end()..;
        let databases = shards::database_ids(restore, &plan, &mut fresh);
        for part in &restore.selection.parts {
            let Some(KeyOwner { mut place, storage, index, .. }) = KeyOwner::of(part.span.start.as_bytes())
            else {
                continue;
            };
            if let Place::Shard(group, _) = &mut place {
                group.database = databases.get(&group.database).copied().unwrap_or(group.database);
            }
            let to = Span::prefix(place.prefix(plan.storage(storage).unwrap_or_default(), index));
            let is_rows = matches!(part.kind, PartKind::Rows(_));
            plan.moves.push(Move { from: part.span.clone(), to, is_rows });
        }
        for role in restore.backup().roles() {
            let id = match restore.live_role(role) {
                Some(live) => Some(live.id.0),
                None if !restore.is_cluster() => None,
                None if plan.keeps(role.id) => Some(role.id.0),
                None => fresh.next(),
            };
            plan.roles.extend(id.map(|id| (role.id.0, id)));
        }
        plan
    }

    pub(super) fn reservation(&self) -> DescriptorId {
        DescriptorId(self.reservation)
    }

    /// Whether an object keeps its id.
    pub(super) fn keeps(&self, id: DescriptorId) -> bool {
        (self.kept_from..self.reservation.min(ID_END)).contains(&id.0)
    }

    /// The new storage for one of the backup.
    pub(super) fn storage(&self, old: u32) -> Result<u32> {
        let at = self.storages.binary_search(&old).map_err(|_| other_backup())?;
        Ok(self.reservation + 1 + at as u32)
    }

    /// All new storages.
    pub fn new_storages(&self) -> std::ops::Range<u32> {
        self.reservation + 1..self.storage_end()
    }

    /// The hull of each new index.
    pub(super) fn new_indexes(&self) -> Vec<Span> {
        let hull = |to: &Span| TableSpans::around(&to.start).map_or_else(|| to.clone(), TableSpans::hull);
        let hulls: BTreeSet<Span> = self.moves.iter().map(|moved| hull(&moved.to)).collect();
        hulls.into_iter().collect()
    }

    /// For each new storage in shards: its group in the backup, and here.
    pub(super) fn groups(&self) -> BTreeMap<u32, (ShardGroup, ShardGroup)> {
        let entry =
            |moved: &Move| Some((storage_of(&moved.to), (group_of(&moved.from)?, group_of(&moved.to)?)));
        self.moves.iter().filter_map(entry).collect()
    }

    /// The spans that the chosen ones of the new storages have in shards.
    pub(super) fn spans_in_shards(&self, is_chosen: impl Fn(u32) -> bool) -> Vec<Span> {
        let mut spans = Vec::new();
        for (storage, (_, group)) in self.groups().into_iter().filter(|(storage, _)| is_chosen(*storage)) {
            spans.extend(group.places().map(|place| Span::prefix(place.prefix(storage, None))));
        }
        spans
    }

    /// The new storages of large objects.
    pub(super) fn large_object_storages(&self) -> Result<Vec<u32>> {
        self.large_objects.iter().map(|old| self.storage(*old)).collect()
    }

    /// The roles as the large objects were written with them.
    pub(super) fn roles(&self) -> RoleMap {
        let known: BTreeMap<_, _> =
            self.roles.iter().map(|(old, new)| (DescriptorId(*old), DescriptorId(*new))).collect();
        RoleMap { known, heir: DescriptorId(self.heir) }
    }

    fn storage_end(&self) -> u32 {
        self.reservation + 1 + self.storages.len() as u32
    }
}

impl Move {
    /// The new storage.
    pub fn storage(&self) -> u32 {
        storage_of(&self.to)
    }

    /// The group of the backup in whose shards the part lies.
    pub fn group(&self) -> Option<ShardGroup> {
        group_of(&self.from)
    }
}

impl Rewriter {
    /// The new form of a key and its value in `moves[moved]`. Keys keep their order.
    ///
    /// Rows and index entries have no OID of a type or a collation, so only their prefix changes.
    ///
    /// # Errors
    /// XX001 if the key is not in that span, or a large object is invalid.
    pub fn rewrite(&self, moved: usize, key: &[u8], value: Bytes) -> Result<(Key, Bytes)> {
        let found = self.moves.get(moved).filter(|it| it.from.contains(key));
        let to = &found.ok_or_else(|| corrupt("a key of the backup lies outside of its span"))?.to;
        let key = with_prefix(to.start.as_bytes(), key);
        if !self.large_objects.contains(&moved) || !large_object_store::is_metadata(&key) {
            return Ok((key, value));
        }
        let object = Metadata::decode(large_object_store::numbers(&key)?.0, &value)?;
        Ok((key, self.roles.large_object(object).encode().into()))
    }
}

fn other_backup() -> datum::Error {
    corrupt("the backup has changed since the restore began")
}

fn storages(restore: &Restore<'_>, is_wanted: impl Fn(PartKind) -> bool) -> Vec<u32> {
    let parts = restore.selection.parts.iter().filter(|part| is_wanted(part.kind));
    let mut storages: Vec<u32> = parts.map(|part| storage_of(&part.span)).collect();
    storages.sort_unstable();
    storages.dedup();
    storages
}

fn storage_of(span: &Span) -> u32 {
    KeyOwner::of(span.start.as_bytes()).map_or(0, |owner| owner.storage)
}

fn group_of(span: &Span) -> Option<ShardGroup> {
    ShardGroup::of_key(&span.start)
}

/// A key whose first bytes are replaced.
fn with_prefix(prefix: &[u8], key: &[u8]) -> Key {
    Key::from([prefix, key.get(prefix.len()..).unwrap_or_default()].concat())
}
