//! [`Draft`]: all that the publication of a restore changes in one version of the catalog. Making it needs no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use catalog::access::Access;
use catalog::backup::{is_system_object, with_members};
use catalog::zone::{self, ZoneConfig};
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use exec_state::node::stored_catalog;

use super::dependencies::Dependencies;
use super::descriptors::Mapper;
use super::id_map::IdMap;
use super::names::Names;
use super::occupied::Occupied;
use super::roles::{self, RoleMap};
use super::{
    Failure, Plan, Request, Restore, Restored, callees, describe, foreign_keys, left_out, shards, soundness,
    streams, texts, warning,
};

pub(super) struct Draft {
    /// The restored descriptors. Tables have no version yet.
    pub restored: Vec<(DescriptorId, Descriptor)>,
    /// The tables of the cluster that they reference, in their new form.
    pub referenced: Vec<TableDescriptor>,
    pub removed: Vec<DescriptorId>,
    /// The databases of the cluster that must have no large objects.
    pub emptied: Vec<Arc<DatabaseDescriptor>>,
    /// The catalog with all of these changes.
    pub catalog: Arc<Snapshot>,
    pub ids: IdMap,
    /// The number of new ids that it has used.
    pub id_count: u32,
    pub roles: RoleMap,
    pub warnings: Vec<Error>,
}

impl Draft {
    /// New objects get the ids from `first` on.
    pub fn new(restore: &Restore<'_>, plan: &Plan, first: u32) -> Result<Draft> {
        let (mut selection, mut skipped) = (restore.selection.clone(), Vec::new());
        loop {
            let Failure { view, error } =
                match Draft::of_all(&Restore { selection: &selection, ..*restore }, plan, first) {
                    Ok(mut draft) => {
                        draft.warnings.extend(skipped);
                        super::template::forget_oid_warnings(restore, &mut draft);
                        return Ok(draft);
                    }
                    Err(failure) => failure,
                };
            let Some(view) = view.filter(|view| selection.named.remove(view).is_some()) else {
                return Err(error);
            };
            if !restore.options.skip_missing_views {
                return Err(
                    error.hint("Restore what it reads too, or leave it out: WITH skip_missing_views.")
                );
            }
            selection.objects =
                with_members(restore.backup(), &selection.named.keys().copied().collect::<Vec<_>>());
            let message = format!("{} is not restored", describe(restore.backup(), view));
            skipped.push(warning(message).detail(error.fields().message.clone()));
        }
    }

    fn of_all(restore: &Restore<'_>, plan: &Plan, first: u32) -> std::result::Result<Draft, Failure> {
        let (backup, mut warnings, void) = (restore.backup(), Vec::new(), DescriptorId(first));
        let is_tables = matches!(restore.options.request, Request::Tables { .. });
        let (occupied, Dependencies { missing, reused }) = if is_tables {
            check_targets(restore)?;
            (Occupied::default(), Dependencies::find(restore, void, &mut warnings)?)
        } else {
            (Occupied::find(restore)?, Dependencies::default())
        };
        let objects = restore.selection.objects.iter().chain(&missing);
        let wanted: BTreeSet<DescriptorId> =
            objects.flat_map(|id| backup.attached(*id).into_iter().chain([*id])).collect();
        soundness::check_ids(backup, &wanted)?;

        let roles = RoleMap::new(restore, plan);
        let mut ids = IdMap { restored: occupied.replaced.clone(), reused, void };
        if restore.is_cluster() {
            ids.restored.extend(&roles.known);
        }
        shards::number_databases(plan, &wanted, &mut ids);
        let mut id_count = number(backup, &wanted, plan, &mut ids)?;
        let names =
            if is_tables { Names::choose(restore, &missing, &ids, &mut warnings)? } else { Names::default() };
        let mapper = Mapper { restore, plan, ids: &ids, roles: &roles, renamed: &names.renamed };
        let mut restored = Restored::new();
        for (id, old) in wanted.iter().filter_map(|id| Some((*id, backup.get(*id)?))) {
            if let Some(new) = mapper.descriptor(old)? {
                restored.insert(id, soundness::as_stored(&new)?);
            }
        }

        shards::check_groups(plan, &restored)?;
        super::regions::join_databases(restore, &mut restored)?;
        shards::settle_zones(restore, &mut restored, &mut warnings);
        roles::settle(restore, &roles, &wanted, &mut restored, &mut warnings);
        super::template::settle_database(restore, &ids, &roles, &mut restored);
        super::cron::settle(restore, &mut restored, &mut warnings);
        left_out::settle(restore, &ids, &mut restored, &mut warnings);
        let mut removed = occupied.settle(restore, &mut restored, &mut warnings);
        if !names.renamed.is_empty() {
            let catalog = changed(restore.live, &by_new_id(&ids, &restored), &[], &[]);
            // Nothing is bound over descriptors that contradict themselves. Their foreign keys are not linked yet.
            soundness::check_ancestry(&catalog, &by_new_id(&ids, &restored))?;
            texts::rename(&catalog, &ids, &names.renamed, &mut restored);
        }
        names.apply(restore, &mut restored);
        let referenced = foreign_keys::link(restore, &ids, &names.copies, &mut restored, &mut warnings);
        super::built_ins::adopt_cluster_wide(&mapper, &mut restored);
        remove_orphans(&ids, &mut restored);

        let new = by_new_id(&ids, &restored);
        removed.retain(|id| new.binary_search_by_key(id, |(id, _)| *id).is_err());
        let catalog = changed(restore.live, &new, &referenced, &removed);
        soundness::check(&catalog, &new)?;
        if is_tables {
            texts::check(restore, &catalog, &mut restored, &mut warnings)?;
            callees::check(restore, &catalog, &ids, &mut warnings)?;
            warnings.extend(streams::publications(restore, &catalog, &ids, &names.copies));
            warnings.extend(streams::renamed_originals(restore, &names.copies));
            warnings.extend(left_out::views(restore, &names.copies));
            warnings.extend(left_out::dependents(restore, &names.copies, &restored));
            warnings.extend(left_out::large_objects(restore));
            warnings.extend(names.copies.iter().filter_map(|id| firing_copy(&catalog, ids.own(*id)?)));
        }
        if ids
            .restored
            .iter()
            .any(|(old, new)| old != new && backup.get(*old).is_some_and(|it| it.owner().is_some()))
        {
            warnings.extend(new.iter().filter_map(|(id, _)| stored_oids(&catalog, *id)));
        }
        warnings.extend(new.iter().filter_map(|(id, _)| paused_ttl(&catalog, *id)));
        let (mut restored, emptied) = (by_new_id(&ids, &restored), occupied.databases);
        for zone in shards::zone_copies(&catalog, &restored) {
            restored.push((DescriptorId(first + id_count), zone));
            id_count += 1;
        }
        Ok(Draft { restored, referenced, removed, emptied, catalog, ids, id_count, roles, warnings })
    }

    /// The zones of the new storage. Outside of shards there are none if the default zone covers all of it.
    pub fn zones(&self) -> Vec<ReservedZone> {
        let config = |of: DescriptorId| self.catalog.own_zone_config(of).cloned().unwrap_or_default();
        let mut zones = Vec::new();
        let mut groups = BTreeMap::new();
        for table in
            self.tables().filter(|table| table.kind == RelationKind::Table && table.locality.is_none())
        {
            let own = config(table.id).or(&config(table.database)).or(&config(zone::DEFAULT));
            if let Some(group) = table.row_spans().group {
                groups.insert(
                    group,
                    ReservedZone {
                        storage: table.storage_id,
                        index: None,
                        group: Some(group),
                        config: own.clone(),
                    },
                );
            }
            let unsharded = table.zone_starts().into_iter().filter(|(_, it)| table.shard_key(it).is_none());
            zones.extend(unsharded.enumerate().map(|(at, (id, index))| ReservedZone {
                storage: table.storage_id,
                index: (at > 0).then_some(id),
                group: None,
                config: config(index.oid).or(&own),
            }));
        }
        zones.sort_by_key(|zone| (zone.storage, zone.index));
        zones.dedup_by(|later, earlier| later.config == earlier.config);
        if zones.first().is_some_and(|zone| zone.config == ZoneConfig::default()) {
            zones.remove(0);
        }
        zones.extend(groups.into_values());
        zones
    }

    /// The restored tables and views.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<TableDescriptor>> {
        self.restored
            .iter()
            .filter_map(|(_, it)| if let Descriptor::Table(table) = it { Some(table) } else { None })
    }
}

/// A database that has another name than in the backup is never created for its tables: the name may be mistyped.
fn check_targets(restore: &Restore<'_>) -> Result<()> {
    let is_explicit = matches!(restore.options.request, Request::Tables { into_database: Some(_), .. });
    for (id, name) in &restore.selection.databases {
        let is_own =
            !is_explicit && restore.backup().database_by_id(*id).is_some_and(|old| old.name == *name);
        if !is_own && restore.live.database(name).is_none() {
            return Err(Error::new(
                sqlstate::INVALID_CATALOG_NAME,
                format!("database \"{name}\" does not exist"),
            ));
        }
    }
    Ok(())
}

/// Gives all wanted objects and their parts new ids, in their old order. Returns the number of ids from `ids.void` on.
fn number(backup: &Snapshot, wanted: &BTreeSet<DescriptorId>, plan: &Plan, ids: &mut IdMap) -> Result<u32> {
    let mut all = BTreeSet::new();
    for (id, descriptor) in wanted.iter().filter_map(|id| Some((*id, backup.get(*id)?))) {
        all.extend(descriptor.ids());
        all.extend((!matches!(descriptor, Descriptor::Access(..))).then_some(id));
    }
    let mut last = ids.void.0;
    for old in all {
        if ids.restored.contains_key(&old) {
            continue;
        }
        if !plan.keeps(old) {
            last = last.checked_add(1).ok_or_else(stored_catalog::no_ids_left)?;
        }
        ids.restored.insert(old, if plan.keeps(old) { old } else { DescriptorId(last) });
    }
    Ok(last - ids.void.0 + 1)
}

/// The descriptors with their new ids, in that order.
fn by_new_id(ids: &IdMap, restored: &Restored) -> Vec<(DescriptorId, Descriptor)> {
    let with_id = |(old, new): (&DescriptorId, &Descriptor)| match new {
        Descriptor::Access(of, _) => (Access::id(*of), new.clone()),
        _ => (ids.object(*old), new.clone()),
    };
    let mut all: Vec<_> = restored.iter().map(with_id).collect();
    all.sort_by_key(|(id, _)| *id);
    all
}

fn changed(
    live: &Snapshot,
    new: &[(DescriptorId, Descriptor)],
    referenced: &[TableDescriptor],
    removed: &[DescriptorId],
) -> Arc<Snapshot> {
    let referenced: Vec<_> =
        referenced.iter().map(|it| (it.id, Descriptor::Table(Arc::new(it.clone())))).collect();
    let written = new.iter().chain(&referenced).map(|(id, descriptor)| (*id, Some(descriptor)));
    Arc::new(live.with_descriptors(&written.chain(removed.iter().map(|id| (*id, None))).collect::<Vec<_>>()))
}

/// Removes the comments on constraints and triggers that were left out, and the links to them.
fn remove_orphans(ids: &IdMap, restored: &mut Restored) {
    let present: BTreeSet<DescriptorId> =
        restored.values().flat_map(Descriptor::ids).flat_map(|id| [id, constraint_of(id)]).collect();
    restored.retain(|_, it| {
        it.attached_to().is_none_or(|of| of != ids.void && (present.contains(&of) || is_system_object(of)))
    });
    for descriptor in restored.values_mut() {
        if let Descriptor::Table(table) = descriptor {
            let is_whole = |(own, parent): &(DescriptorId, DescriptorId)| {
                present.contains(own) && present.contains(parent)
            };
            Arc::make_mut(table).inheritance.links.retain(is_whole);
        }
    }
}

/// A warning that the triggers of a copy act on the tables of the cluster.
fn firing_copy(catalog: &Snapshot, id: DescriptorId) -> Option<Error> {
    catalog.table_by_id(id).filter(|table| !table.triggers.is_empty() && !table.is_partition())?;
    let warning = warning(format!("{} has the triggers of its original", describe(catalog, id)));
    Some(warning.detail("They fire when it is changed, and their functions may change other tables."))
}

/// A warning that the expired rows of a table are not deleted.
fn paused_ttl(catalog: &Snapshot, id: DescriptorId) -> Option<Error> {
    catalog.table_by_id(id).filter(|table| table.ttl.is_on())?;
    let warning = warning(format!("the row TTL of {} is paused", describe(catalog, id)));
    Some(warning.detail("Expired rows are deleted again after ALTER TABLE ... RESET (ttl_pause)."))
}

/// A warning if the rows of a table hold the OIDs of objects.
pub(super) fn stored_oids(catalog: &Snapshot, id: DescriptorId) -> Option<Error> {
    fn has_oids(ty: Type, seen: &mut BTreeMap<u32, bool>) -> bool {
        use Type::{RegClass, RegCollation, RegNamespace, RegProc, RegProcedure, RegRole, RegType};
        let Some(row) = ty.innermost().composite() else {
            return matches!(
                ty.innermost(),
                RegClass | RegCollation | RegNamespace | RegProc | RegProcedure | RegRole | RegType
            );
        };
        let oid = row.definition().oid;
        let found =
            seen.get(&oid).copied().unwrap_or_else(|| row.fields().iter().any(|it| has_oids(it.ty.ty, seen)));
        seen.insert(oid, found);
        found
    }
    let table =
        catalog.table_by_id(id).filter(|table| table.kind == RelationKind::Table && !table.is_partition())?;
    // What text search has built in keeps its OIDs.
    let may_be_users = |ty: Type| {
        AuxiliaryKind::named_by(ty.innermost())
            .is_some_and(|kind| !catalog.auxiliaries(table.database, kind, None).is_empty())
    };
    let column = table
        .columns
        .iter()
        .find(|column| has_oids(column.ty.ty, &mut BTreeMap::new()) || may_be_users(column.ty.ty))?;
    let message =
        format!("column \"{}\" of {} holds the OIDs of objects", column.name, describe(catalog, id));
    Some(
        warning(message)
            .detail("The restored objects have new OIDs, and the values in the rows are unchanged."),
    )
}
