//! The restore of tables with a distribution column.
//!
//! Their keys contain the id of their database. So the plan chooses that id before any row is written, and the publication
//! must keep to it (V6). A table joins the group of its new database that has the same number and count of shards.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeFrom;

use catalog::{Descriptor, DescriptorId, ShardGroup, Snapshot};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::id_map::IdMap;
use super::{Plan, Restore, Restored, warning};

/// The databases of the backup of which rows in shards are restored.
pub(super) fn databases(restore: &Restore<'_>) -> BTreeSet<DescriptorId> {
    let groups = restore.selection.parts.iter().filter_map(|part| ShardGroup::of_key(&part.span.start));
    groups.map(|group| group.database).collect()
}

/// The ids that [`databases`] will have here.
pub(super) fn database_ids(
    restore: &Restore<'_>,
    plan: &Plan,
    fresh: &mut RangeFrom<u32>,
) -> BTreeMap<DescriptorId, DescriptorId> {
    let mut ids = BTreeMap::new();
    for old in databases(restore) {
        let new = match restore.selection.databases.get(&old).and_then(|name| restore.live.database(name)) {
            Some(live) => Some(live.id),
            None if plan.keeps(old) => Some(old),
            None => fresh.next().map(DescriptorId),
        };
        ids.extend(new.map(|new| (old, new)));
    }
    ids
}

/// Gives the databases that the restore creates the new ids of the plan.
pub(super) fn number_databases(plan: &Plan, wanted: &BTreeSet<DescriptorId>, ids: &mut IdMap) {
    for (old, new) in plan.groups().into_values() {
        if wanted.contains(&old.database) && new.database > plan.reservation() {
            ids.restored.entry(old.database).or_insert(new.database);
        }
    }
}

/// V6: returns 55000 if a table would look for its rows in other shards than they were written to.
pub(super) fn check_groups(plan: &Plan, restored: &Restored) -> Result<()> {
    let groups = plan.groups();
    for descriptor in restored.values() {
        if let Descriptor::Table(table) = descriptor
            && groups.get(&table.storage_id).is_some_and(|(_, new)| table.shard_group() != Some(*new))
        {
            let message = format!(
                "the database for table \"{}\" was created, dropped or renamed during the restore",
                table.name
            );
            return Err(
                Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint("Run RESTORE again.")
            );
        }
    }
    Ok(())
}

/// A table that joins a group of this cluster takes the zone of that group.
pub(super) fn settle_zones(restore: &Restore<'_>, restored: &mut Restored, warnings: &mut Vec<Error>) {
    let live = restore.live;
    let mut joining = BTreeMap::new();
    for descriptor in restored.values() {
        if let Descriptor::Table(table) = descriptor
            && let Some(group) = table.colocation_group()
            && live.tables(group.database).any(|other| other.shard_group() == Some(group))
        {
            joining.insert(table.id, (table.name.clone(), group));
        }
    }
    restored.retain(|_, descriptor| {
        let Descriptor::Zone(of, config) = &*descriptor else { return true };
        let Some((name, group)) = joining.get(of) else { return true };
        let is_same = live.group_zone_config(*group) == Some(&**config);
        if !is_same {
            warnings.push(warning(format!(
                "table \"{name}\" gets the zone settings of the tables that it is colocated with"
            )));
        }
        is_same
    });
}

/// The copies of their group's zone that restored tables lack. Without them the zone would go with the other tables.
pub(super) fn zone_copies(catalog: &Snapshot, restored: &[(DescriptorId, Descriptor)]) -> Vec<Descriptor> {
    let lacking = restored.iter().map(|(id, _)| *id).filter(|id| catalog.zone_config(*id).is_none());
    lacking.filter_map(|id| Some(Descriptor::Zone(id, catalog.own_zone_config(id)?.clone().into()))).collect()
}

/// The stored form of a plan's moves. Those of the first shard stand for all, so a checkpoint does not grow with shards.
pub(super) mod first_shard_only {
    use base::Span;
    use catalog::{KeyOwner, Place};
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    use crate::plan::Move;

    pub fn serialize<S: Serializer>(moves: &[Move], serializer: S) -> Result<S::Ok, S::Error> {
        let is_stored = |moved: &&Move| {
            !matches!(Place::of(moved.from.start.as_bytes()), Some((Place::Shard(_, 1..), _)))
        };
        moves.iter().filter(is_stored).collect::<Vec<&Move>>().serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Move>, D::Error> {
        let mut moves = Vec::new();
        for Move { from, to, is_rows } in Vec::<Move>::deserialize(deserializer)? {
            let pairs = in_each_shard(&from).into_iter().zip(in_each_shard(&to));
            moves.extend(pairs.map(|(from, to)| Move { from, to, is_rows }));
        }
        moves.sort_by(|a, b| a.from.cmp(&b.from));
        Ok(moves)
    }

    fn in_each_shard(span: &Span) -> Vec<Span> {
        match KeyOwner::of(span.start.as_bytes()) {
            Some(KeyOwner { place: Place::Shard(group, _), storage, index, .. }) => {
                group.places().map(|place| Span::prefix(place.prefix(storage, index))).collect()
            }
            _ => vec![span.clone()],
        }
    }
}
