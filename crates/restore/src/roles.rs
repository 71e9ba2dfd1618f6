//! [`RoleMap`]: the roles of a backup in this cluster, and what becomes of an object whose role is missing.
//!
//! The restoring role takes the place of a missing owner. It is a superuser, so nothing may run with its rights for that
//! reason, and no missing role may free others from a policy (V4).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use catalog::access::{Acl, AclItem, PUBLIC, Policy};
use catalog::{Descriptor, DescriptorId, RelationKind, SECURITY_INVOKER};
use datum::Error;
use exec_state::transaction::large_object_store::Metadata;

use super::{Plan, Restore, Restored, describe, warning};

/// The ids that the roles of a backup have in this cluster.
pub(super) struct RoleMap {
    /// Without the missing ones.
    pub known: BTreeMap<DescriptorId, DescriptorId>,
    /// The role that takes the place of a missing owner.
    pub heir: DescriptorId,
}

impl RoleMap {
    /// Roles are found by name, and for a copy by id. Only the restore of a cluster creates the others.
    pub fn new(restore: &Restore<'_>, plan: &Plan) -> RoleMap {
        let planned = plan.roles();
        let known = restore.backup().roles().filter_map(|role| {
            let created = || planned.get(role.id).filter(|_| restore.is_cluster());
            Some((role.id, restore.live_role(role).map(|live| live.id).or_else(created)?))
        });
        RoleMap { known: known.collect(), heir: restore.heir().id }
    }

    pub fn get(&self, role: DescriptorId) -> Option<DescriptorId> {
        if role == PUBLIC { Some(PUBLIC) } else { self.known.get(&role).copied() }
    }

    /// The privileges on an object of this owner. What a missing role has granted stays, as a grant of the owner.
    pub fn acl(&self, old: &Acl, owner: DescriptorId) -> Acl {
        let (new_owner, mut new) = (self.get(owner).unwrap_or(self.heir), Acl::default());
        for AclItem { grantee, grantor, privileges, grantable } in old.0.iter().copied() {
            if let Some(grantee) = self.get(grantee).or((grantee == owner).then_some(new_owner)) {
                new.grant(AclItem {
                    grantee,
                    grantor: self.get(grantor).unwrap_or(new_owner),
                    privileges,
                    grantable,
                });
            }
        }
        new
    }

    /// The roles of a policy. The members of a missing role are not known, so what has restricted them restricts all.
    pub fn of_policy(&self, policy: &Policy) -> Vec<DescriptorId> {
        let known: Vec<DescriptorId> = policy.roles.iter().filter_map(|role| self.get(*role)).collect();
        match policy.permissive {
            _ if known.len() == policy.roles.len() => known,
            false => vec![PUBLIC],
            true if known.is_empty() => vec![self.heir],
            true => known,
        }
    }

    pub fn large_object(&self, object: Metadata) -> Metadata {
        let Metadata { oid, owner, size, acl } = object;
        Metadata {
            oid,
            owner: self.get(owner).unwrap_or(self.heir),
            size,
            acl: acl.map(|acl| self.acl(&acl, owner)),
        }
    }

    /// The names of the backup's roles that are missing.
    pub fn missing(
        &self,
        restore: &Restore<'_>,
        roles: impl Iterator<Item = DescriptorId>,
    ) -> BTreeSet<String> {
        let missing = roles.filter(|role| self.get(*role).is_none());
        missing.filter_map(|role| Some(restore.backup().role_by_id(role)?.name.clone())).collect()
    }
}

/// Takes from views and routines the rights of an owner that they did not have, and reports all missing roles.
pub(super) fn settle(
    restore: &Restore<'_>,
    roles: &RoleMap,
    wanted: &BTreeSet<DescriptorId>,
    restored: &mut Restored,
    warnings: &mut Vec<Error>,
) {
    let (backup, heir) = (restore.backup(), restore.heir().name.clone());
    for name in roles.missing(restore, wanted.iter().flat_map(|id| backup.roles_in(*id))) {
        warnings.push(warning(format!("role \"{name}\" does not exist")).detail(format!(
            "Its objects belong to \"{heir}\". Its privileges, default privileges and settings are not restored."
        )));
    }
    for (id, new) in restored {
        let Some(old) = backup.get(*id) else { continue };
        let is_renamed = old.owner().and_then(|name| roles.get(backup.role(name)?.id)).is_some();
        let has_heir = old.owner() != new.owner() && !is_renamed;
        let as_invoker = || {
            warning(format!(
                "{} runs with the rights of its user, because its owner is missing",
                describe(backup, *id)
            ))
        };
        match (old, new) {
            (_, Descriptor::Routine(routine)) if has_heir && routine.security_definer => {
                Arc::make_mut(routine).security_definer = false;
                warnings
                    .push(as_invoker().hint("Give it an owner, and then make it SECURITY DEFINER again."));
            }
            (_, Descriptor::Table(view))
                if has_heir
                    && matches!(view.kind, RelationKind::View { .. })
                    && !view.is_on(SECURITY_INVOKER) =>
            {
                let options = &mut Arc::make_mut(view).options;
                options.retain(|(name, _)| name != SECURITY_INVOKER);
                options.push((SECURITY_INVOKER.to_owned(), "true".to_owned()));
                warnings.push(
                    as_invoker()
                        .hint("Give it an owner, and then use ALTER VIEW … RESET (security_invoker)."),
                );
            }
            (Descriptor::Access(table, access), _) => {
                for policy in
                    access.policies.iter().filter(|it| it.roles.iter().any(|role| roles.get(*role).is_none()))
                {
                    let now = if policy.permissive {
                        "no longer applies to that role"
                    } else {
                        "restricts all roles"
                    };
                    let (name, table) = (&policy.name, describe(backup, *table));
                    let message = format!("policy \"{name}\" of {table} names a missing role, and {now}");
                    warnings.push(warning(message).hint("Create the role, and then use ALTER POLICY … TO."));
                }
            }
            _ => {}
        }
    }
}
