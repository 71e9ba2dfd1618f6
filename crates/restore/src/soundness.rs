//! The descriptors of a backup are input. Once published, one that contradicts itself could stop every node (V5).

use std::collections::{BTreeMap, BTreeSet};

use catalog::access::Access;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::{damaged, describe};

/// Checks that each descriptor of a backup is stored under its own id, and that no part has the id of a descriptor.
pub(super) fn check_ids(backup: &Snapshot, wanted: &BTreeSet<DescriptorId>) -> Result<()> {
    for (id, descriptor) in wanted.iter().filter_map(|id| Some((*id, backup.get(*id)?))) {
        let ids = descriptor.ids();
        let (has_its_id, parts) = match descriptor {
            Descriptor::Access(of, _) => (id == Access::id(*of), &ids[..]),
            Descriptor::Comment(..) | Descriptor::Zone(..) => (true, &ids[..]),
            _ => (ids.first() == Some(&id), ids.get(1..).unwrap_or_default()),
        };
        let is_predefined =
            matches!(descriptor, Descriptor::Database(_) | Descriptor::Schema(_) | Descriptor::Role(_));
        let is_free =
            |part: &DescriptorId| part.0 >= FIRST_USER_ID && (*part == id || backup.get(*part).is_none());
        if !has_its_id
            || !parts.iter().all(is_free)
            || !(is_predefined || ids.is_empty() || id.0 >= FIRST_USER_ID)
        {
            return Err(damaged(&describe(backup, id)));
        }
    }
    Ok(())
}

/// A descriptor as other nodes will read it.
pub(super) fn as_stored(descriptor: &Descriptor) -> Result<Descriptor> {
    encoding::decode(&encoding::encode(descriptor)?)
}

/// Checks the new descriptors in the catalog that will be published.
pub(super) fn check(catalog: &Snapshot, new: &[(DescriptorId, Descriptor)]) -> Result<()> {
    let mut names: BTreeMap<(bool, ObjectName), DescriptorId> = BTreeMap::new();
    for (id, descriptor) in new {
        let is_placed = descriptor.database().is_none_or(|id| catalog.database_by_id(id).is_some())
            && descriptor.schema().is_none_or(|id| catalog.schema_by_id(id).is_some());
        let is_sound = match descriptor {
            Descriptor::Table(table) => is_table(catalog, table),
            Descriptor::Auxiliary(it) => it.dependencies().into_iter().all(|id| catalog.get(id).is_some()),
            Descriptor::Sequence(it) => it.increment != 0 && it.cache > 0 && it.min < it.max,
            Descriptor::Type(ty) => {
                ty.kind.parts().into_iter().all(|part| is_type(catalog, part))
                    && ty.labels.is_sorted_by(|a, b| a.rank < b.rank)
            }
            _ => true,
        };
        if !is_placed || !is_sound {
            return Err(damaged(&describe(catalog, *id)));
        }
        // Tables of several databases can meet in one. Overloads share a name, and so can an enum and a relation.
        let is_shared = |name: &ObjectName| {
            matches!(
                name,
                ObjectName::Routine(..)
                    | ObjectName::Auxiliary(..)
                    | ObjectName::Defaults(..)
                    | ObjectName::Settings(..)
            )
        };
        for name in descriptor.names().into_iter().filter(|name| !is_shared(name)) {
            if names.insert((matches!(descriptor, Descriptor::Type(_)), name), *id).is_some() {
                let message = format!("{} would be restored twice", describe(catalog, *id));
                return Err(
                    Error::new(sqlstate::DUPLICATE_OBJECT, message).hint("Restore one database at a time.")
                );
            }
        }
    }
    check_ancestry(catalog, new)
}

fn is_type(catalog: &Snapshot, ty: datum::ColumnType) -> bool {
    user_type_id(ty).is_none_or(|id| catalog.type_by_id(id).is_some() || catalog.table_by_id(id).is_some())
}

fn is_table(catalog: &Snapshot, table: &TableDescriptor) -> bool {
    let has = |table: &TableDescriptor, columns: &[ColumnId]| {
        columns.iter().all(|id| table.column_ordinal(*id).is_some())
    };
    let is_key = |key: &ForeignKeyDescriptor| {
        let target = catalog.table_by_id(key.target);
        key.columns.len() == key.target_columns.len()
            && has(table, &key.columns)
            && target.is_some_and(|target| has(target, &key.target_columns) && !target.indexes.is_empty())
    };
    let family = &table.inheritance;
    table.indexes.is_empty() != (table.kind == RelationKind::Table)
        && table.indexes.iter().all(|index| index.id != 0 && layout::row_layout(table, index.id).is_some())
        && table.columns.iter().all(|column| is_type(catalog, column.ty))
        && table.row_spans().group == table.shard_group()
        && table.foreign_keys.iter().all(is_key)
        && catalog.children(table).all(|child| child.inheritance.parents.contains(&table.id))
        && (family.bound.is_none() || catalog.partitioned_parent(table).is_some_and(|it| it.is_partitioned()))
}

/// No table is its own ancestor: those without parents are taken away, until none is left.
pub(super) fn check_ancestry(catalog: &Snapshot, new: &[(DescriptorId, Descriptor)]) -> Result<()> {
    let tables = new.iter().filter_map(|(id, _)| catalog.table_by_id(*id));
    let mut left: BTreeMap<DescriptorId, &[DescriptorId]> =
        tables.map(|it| (it.id, &it.inheritance.parents[..])).collect();
    while let Some(first) = left.keys().next().copied() {
        let is_root = |parents: &[DescriptorId]| parents.iter().all(|parent| !left.contains_key(parent));
        let roots: Vec<DescriptorId> =
            left.iter().filter(|(_, parents)| is_root(parents)).map(|(id, _)| *id).collect();
        if roots.is_empty() {
            return Err(damaged(&describe(catalog, first)));
        }
        for root in roots {
            left.remove(&root);
        }
    }
    Ok(())
}
