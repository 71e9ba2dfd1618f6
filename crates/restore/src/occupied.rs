//! What the restore of a cluster or of databases finds in their place.
//!
//! A new cluster has databases, schemas and roles already, and sessions use them. So the backup's objects of the same
//! names replace them under their ids. Anything that a user has created is in the way.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use catalog::{DatabaseDescriptor, Descriptor, DescriptorId, FIRST_USER_ID, RoleDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::{Restore, Restored, describe, warning};

/// The objects of the cluster that a restore replaces.
#[derive(Default)]
pub(super) struct Occupied {
    /// The databases that must have no large objects.
    pub databases: Vec<Arc<DatabaseDescriptor>>,
    /// The databases and schemas of the backup that replace one, with its id.
    pub replaced: BTreeMap<DescriptorId, DescriptorId>,
    /// The schemas `public` that the backup does not have.
    dropped: Vec<DescriptorId>,
}

impl Occupied {
    /// Returns 42P04 or 55000 if something is in the way.
    pub fn find(restore: &Restore<'_>) -> Result<Occupied> {
        let (live, mut occupied) = (restore.live, Occupied::default());
        if restore.is_cluster() {
            if let Some(id) = users_object(restore, None) {
                return Err(in_the_way(restore, None, &describe(live, id)));
            }
            occupied.databases.extend(live.databases().cloned());
        }
        for (old, name) in &restore.selection.databases {
            let Some(database) = live.database(name) else { continue };
            if restore.copy().is_some() {
                let message = format!("database \"{name}\" already exists");
                return Err(Error::new(sqlstate::DUPLICATE_DATABASE, message));
            }
            if !restore.is_cluster() {
                if database.id.0 >= FIRST_USER_ID {
                    return Err(exists(name));
                }
                if let Some(id) = users_object(restore, Some(database.id)) {
                    return Err(in_the_way(restore, Some(name), &describe(live, id)));
                }
                occupied.databases.push(database.clone());
            }
            occupied.replaced.insert(*old, database.id);
            match (restore.backup().schema(*old, "public"), live.schema(database.id, "public")) {
                (Some(old), Some(public)) => occupied.replaced.extend([(old.id, public.id)]),
                (None, Some(public)) => occupied.dropped.push(public.id),
                (_, None) => {}
            }
        }
        Ok(occupied)
    }

    /// Keeps the passwords and zones that the operator has set for this cluster. Returns the descriptors to remove.
    pub fn settle(
        &self,
        restore: &Restore<'_>,
        restored: &mut Restored,
        warnings: &mut Vec<Error>,
    ) -> Vec<DescriptorId> {
        if self.databases.is_empty() {
            return Vec::new();
        }
        let live = restore.live;
        let mut replaced: BTreeSet<DescriptorId> = self.replaced.values().copied().collect();
        let mut removed: BTreeSet<DescriptorId> = self.dropped.iter().copied().collect();
        restored.retain(|_, new| {
            match new {
                Descriptor::Role(role) => {
                    let Some(own) = live.role_by_id(role.id) else { return true };
                    replaced.insert(own.id);
                    if own.password.is_some() && role.password != own.password {
                        let message =
                            format!("role \"{}\" keeps the password that it has in this cluster", own.name);
                        warnings.extend(role.password.is_some().then(|| warning(message)));
                        *role =
                            Arc::new(RoleDescriptor { password: own.password.clone(), ..(**role).clone() });
                    }
                }
                Descriptor::Zone(of, config) => {
                    let Some((_, own)) = live.zone_config(*of) else { return true };
                    let message =
                        || format!("{} keeps the zone settings of this cluster", describe(live, *of));
                    warnings.extend((*own != **config).then(|| warning(message())));
                    return false;
                }
                Descriptor::Settings(new) => {
                    removed.extend(live.settings_of(new.database, new.role).map(|it| it.id))
                }
                Descriptor::Comment(on, _) => removed.extend(live.comment(*on).map(|(id, _)| id)),
                _ => {}
            }
            true
        });
        let attached = replaced.iter().chain(&self.dropped).flat_map(|id| live.attached(*id));
        removed.extend(attached.filter(|id| !matches!(live.get(*id), Some(Descriptor::Zone(..)))));
        if restore.is_cluster() {
            let is_global = |it: &Descriptor| matches!(it, Descriptor::Database(_) | Descriptor::Role(_));
            for (id, _) in live.descriptors().filter(|(id, it)| is_global(it) && !replaced.contains(id)) {
                warnings.push(warning(format!("{} is not in the backup, and stays", describe(live, id))));
            }
        }
        removed.into_iter().collect()
    }
}

/// The error for an object in a database that is restored, or in the cluster.
pub(super) fn in_the_way(restore: &Restore<'_>, database: Option<&str>, what: &str) -> Error {
    match database.filter(|_| !restore.is_cluster()) {
        Some(name) => exists(name).detail(format!("It is not empty: it has {what}.")),
        None => Error::new(
            sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
            format!("the cluster is not empty: it has {what}"),
        )
        .hint("Restore into a new cluster, or use RESTORE DATABASE or RESTORE TABLE."),
    }
}

fn exists(database: &str) -> Error {
    Error::new(sqlstate::DUPLICATE_DATABASE, format!("database \"{database}\" already exists"))
        .hint("Drop it, or restore it WITH new_db_name = '…'.")
}

/// The first object that a user has created in a database, or in the cluster.
fn users_object(restore: &Restore<'_>, database: Option<DescriptorId>) -> Option<DescriptorId> {
    let is_users = |id: DescriptorId, descriptor: &Descriptor| match descriptor {
        Descriptor::Database(_) => id.0 >= FIRST_USER_ID,
        Descriptor::Role(role) => id.0 >= FIRST_USER_ID && role.name != restore.options.role,
        Descriptor::Schema(schema) => schema.name != "public",
        Descriptor::Table(_)
        | Descriptor::Sequence(_)
        | Descriptor::Routine(_)
        | Descriptor::Type(_)
        | Descriptor::Extension(_)
        | Descriptor::Publication(_)
        | Descriptor::Collation(_)
        | Descriptor::Auxiliary(_)
        | Descriptor::DefaultPrivileges(_) => true,
        Descriptor::Comment(..)
        | Descriptor::Settings(_)
        | Descriptor::Zone(..)
        | Descriptor::Access(..)
        | Descriptor::Reservation(_) => false,
    };
    let mut all =
        restore.live.descriptors().filter(|(_, it)| database.is_none() || it.database() == database);
    all.find(|(id, it)| is_users(*id, it) && !restore.live.is_temporary(it)).map(|(id, _)| id)
}
