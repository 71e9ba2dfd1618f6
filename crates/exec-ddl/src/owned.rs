//! What depends on a role: REASSIGN OWNED, DROP OWNED, and the reasons why DROP ROLE refuses.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::access::{Access, Acl, DefaultPrivileges, Object, ObjectKind};
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::denied;
use sql::statement::{Drop, DropObject};

use super::Ddl;
use super::grants::Editor;
use super::roles::is_required;

impl Ddl<'_> {
    /// The descriptor of an object with another owner.
    pub(super) fn with_owner(&self, id: DescriptorId, owner: &str) -> Option<Descriptor> {
        let owner = owner.to_owned();
        Some(match self.catalog().get(id)? {
            Descriptor::Table(t) => {
                let version = self.node.catalog.next_version();
                Descriptor::Table(Arc::new(TableDescriptor { owner, version, ..(**t).clone() }))
            }
            Descriptor::Routine(r) => {
                Descriptor::Routine(Arc::new(RoutineDescriptor { owner, ..(**r).clone() }))
            }
            Descriptor::Sequence(s) => {
                Descriptor::Sequence(Arc::new(SequenceDescriptor { owner, ..(**s).clone() }))
            }
            Descriptor::Type(t) => Descriptor::Type(Arc::new(TypeDescriptor { owner, ..(**t).clone() })),
            Descriptor::Collation(c) => {
                Descriptor::Collation(Arc::new(CollationDescriptor { owner, ..(**c).clone() }))
            }
            Descriptor::Auxiliary(a) if a.owner.is_empty() => return None,
            Descriptor::Auxiliary(a) => {
                Descriptor::Auxiliary(Arc::new(catalog::AuxiliaryDescriptor { owner, ..(**a).clone() }))
            }
            Descriptor::Extension(e) => {
                Descriptor::Extension(Arc::new(ExtensionDescriptor { owner, ..(**e).clone() }))
            }
            Descriptor::Publication(p) => {
                Descriptor::Publication(Arc::new(PublicationDescriptor { owner, ..(**p).clone() }))
            }
            Descriptor::Schema(s) => {
                Descriptor::Schema(Arc::new(SchemaDescriptor { owner, ..(**s).clone() }))
            }
            Descriptor::Database(d) => {
                Descriptor::Database(Arc::new(DatabaseDescriptor { owner, ..(**d).clone() }))
            }
            _ => return None,
        })
    }

    /// An object that can have privileges, built-in functions too.
    fn any_object(&self, id: DescriptorId) -> Option<Object<'_>> {
        match Object::function_oid(id) {
            Some(oid) => Some(Object::function(oid, system_views::function_name(oid)?)),
            None => self.catalog().object(id),
        }
    }

    /// The objects of a role that this session can change: those of its database, and databases.
    fn owned_here(&self, role: DescriptorId) -> Vec<DescriptorId> {
        let is_here = |object: Object<'_>| {
            let is_foreign = |schema| self.is_temporary(schema) && Some(schema) != self.shared.temporary();
            object.database.is_none_or(|id| id == self.database())
                && !self.is_temporary(object.id)
                && !object.schema.is_some_and(is_foreign)
        };
        self.catalog()
            .owned_by(role)
            .into_iter()
            .filter(|id| self.catalog().object(*id).is_some_and(is_here))
            .collect()
    }

    /// The roles of REASSIGN OWNED or DROP OWNED.
    fn owners(&self, names: &[String], verb: &str, what: &str) -> Result<Vec<DescriptorId>> {
        let owner = |name: &String| {
            let role = self.role(name)?;
            if !self.rights().user.has_role(role.id) {
                return Err(denied(format!("permission denied to {verb} objects")));
            }
            if is_required(&role) {
                let message = format!(
                    "cannot {what} objects owned by role {name} because they are required by the database system"
                );
                return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message));
            }
            Ok(role.id)
        };
        names.iter().map(owner).collect()
    }

    /// REASSIGN OWNED.
    pub(super) async fn reassign_owned(&mut self, roles: &[String], new_owner: &str) -> Result<()> {
        let (roles, owner, rights) =
            (self.owners(roles, "reassign", "reassign ownership of")?, self.role(new_owner)?, self.rights());
        if !rights.user.has_role(owner.id) {
            return Err(denied("permission denied to reassign objects"));
        }
        for role in &roles {
            self.reassign_large_objects(*role, owner.id).await?;
        }
        self.reassign_subscriptions(&roles, &owner.name).await?;
        let mut owned: Vec<_> = roles.into_iter().flat_map(|role| self.owned_here(role)).collect();
        // The new owner needs CREATE on a schema before it can own what is in it.
        owned.sort_by_key(|id| self.catalog().object(*id).is_some_and(|object| object.schema.is_some()));
        for id in owned {
            self.authorize_owner(id, new_owner)?;
            self.check_trigger_owner(id, new_owner)?;
            if let Some(descriptor) = self.with_owner(id, new_owner) {
                self.put(id, descriptor)?;
            }
            self.refresh();
        }
        Ok(())
    }

    /// DROP OWNED.
    pub(super) async fn drop_owned(&mut self, roles: &[String], cascade: bool) -> Result<()> {
        let mut owned = Vec::new();
        for role in self.owners(roles, "drop", "drop")? {
            self.revoke_everything(role, Some(self.database()))?;
            self.drop_large_objects(role).await?;
            owned.extend(self.owned_here(role).into_iter().filter_map(|id| self.catalog().get(id).cloned()));
        }
        let mut objects: Vec<DropObject> = Vec::new();
        let mut extensions = Vec::new();
        for descriptor in owned {
            objects.push(match descriptor {
                Descriptor::Table(table) => DropObject::Table(table),
                Descriptor::Routine(routine) => DropObject::Routine(routine),
                Descriptor::Sequence(sequence) => DropObject::Sequence(sequence),
                Descriptor::Type(ty) => DropObject::Type(ty),
                Descriptor::Collation(collation) => DropObject::Collation(collation),
                Descriptor::Auxiliary(object) => DropObject::Auxiliary(object.id),
                Descriptor::Schema(schema) => DropObject::Schema(schema.name.clone()),
                Descriptor::Publication(publication) => {
                    self.remove(publication.id)?;
                    continue;
                }
                Descriptor::Extension(extension) => {
                    extensions.push(extension.name.clone());
                    continue;
                }
                _ => continue,
            });
        }
        // An object goes before those that it may depend on.
        objects.sort_by_key(|object| {
            (
                matches!(object, DropObject::Schema(_)),
                matches!(object, DropObject::Collation(_)),
                matches!(object, DropObject::Type(_)),
            )
        });
        let is_one = objects.len() == 1;
        self.drop(&Drop { objects, if_exists: false, skipped: Vec::new(), cascade, concurrently: false })
            .await
            .map_err(|mut error| {
                if !is_one && error.code() == sqlstate::DEPENDENT_OBJECTS_STILL_EXIST {
                    error.fields_mut().message =
                        "cannot drop desired object(s) because other objects depend on them".into();
                }
                error
            })?;
        // Those in a dropped schema have gone with it.
        extensions.retain(|name| self.catalog().extension(self.database(), name).is_some());
        self.change_extension(&sql::statement::ExtensionChange::Drop {
            names: extensions,
            if_exists: false,
            cascade,
        })
        .await
    }

    /// Removes a role from privileges, policies and default privileges: in one database and in what all of them share,
    /// or (`None`) everywhere.
    pub(super) fn revoke_everything(
        &mut self,
        role: DescriptorId,
        database: Option<DescriptorId>,
    ) -> Result<()> {
        let (catalog, rights) = (self.tx.catalog.clone(), self.rights());
        let _search = catalog.search(role);
        let is_meant = |of: Option<DescriptorId>| database.zip(of).is_none_or(|(wanted, of)| wanted == of);
        for (id, access) in catalog.accesses_naming(role) {
            let Some(object) = self.any_object(id).filter(|object| is_meant(object.database)) else {
                continue;
            };
            let (mut access, owner) = (access.clone(), object.owner);
            let editor = Editor { rights: &rights, owner, above: &Acl::default() };
            revoke_from(role, &mut access, &editor)?;
            for built_in in access.built_ins.values_mut().filter(|_| is_meant(Some(id))) {
                revoke_from(role, built_in, &Editor { owner: system::ROOT, ..editor })?;
            }
            // A member of the role must not lift a restriction for it on the table of another owner.
            let owns = rights.user.has_role(owner);
            for policy in access.policies.iter_mut().filter(|policy| policy.permissive || owns) {
                policy.roles.retain(|id| *id != role);
            }
            access.policies.retain(|policy| !policy.roles.is_empty());
            self.put_access(id, access)?;
        }
        for defaults in catalog.default_privileges().filter(|defaults| is_meant(Some(defaults.database))) {
            if defaults.role == role {
                self.tx.remove(defaults.id)?;
            } else if defaults.acl.names(role) {
                let items = defaults.acl.0.iter().filter(|item| item.grantee != role);
                self.put_defaults(DefaultPrivileges {
                    acl: Acl(items.copied().collect()),
                    ..(**defaults).clone()
                })?;
            }
        }
        Ok(())
    }

    /// The lines of the error of DROP ROLE.
    pub(super) fn role_dependents(&self, role: DescriptorId) -> Vec<String> {
        let catalog = self.catalog();
        let _search = catalog.search(role);
        let mut found: Vec<(DescriptorId, Option<DescriptorId>, String)> = Vec::new();
        let describe = |object: &Object<'_>| match object.database {
            Some(_) => self.describe(object.id),
            None => format!("{} {}", object.noun, object.name),
        };
        for object in catalog
            .owned_by(role)
            .into_iter()
            .filter(|id| !self.is_temporary(*id))
            .filter_map(|id| catalog.object(id))
        {
            found.push((object.id, object.database, format!("owner of {}", describe(&object))));
        }
        let mut accesses = Vec::new();
        for (id, access) in catalog.accesses_naming(role) {
            accesses.push((id, None, access));
            accesses.extend(access.built_ins.iter().map(|(built_in, own)| (*built_in, Some(id), own)));
        }
        for (id, database, access) in accesses {
            let Some(object) = self.any_object(id) else { continue };
            let database = database.or(object.database);
            let mut add = |what: &str| found.push((id, database, format!("{what} {}", describe(&object))));
            if object.owner != role && access.acl.as_ref().is_some_and(|acl| acl.names(role)) {
                add("privileges for");
            }
            for column in catalog
                .table_by_id(id)
                .filter(|_| object.owner != role)
                .iter()
                .flat_map(|table| &table.columns)
            {
                if access.column(column.id).is_some_and(|acl| acl.names(role)) {
                    add(&format!("privileges for column {} of", column.name));
                }
            }
            for policy in access.policies.iter().filter(|policy| policy.roles.contains(&role)) {
                add(&format!("target of policy {} on", policy.name));
            }
        }
        for defaults in catalog.default_privileges().filter(|d| d.role == role || d.acl.names(role)) {
            let how = if defaults.role == role { "owner of" } else { "privileges for" };
            found.push((
                defaults.id,
                Some(defaults.database),
                format!("{how} {}", describe_defaults(catalog, defaults)),
            ));
        }
        found.sort_by_key(|(id, ..)| *id);
        let (mut lines, mut elsewhere) = (Vec::new(), BTreeMap::new());
        for (_, database, line) in found {
            match database.filter(|id| *id != self.database()).and_then(|id| catalog.database_by_id(id)) {
                Some(other) => *elsewhere.entry(&other.name).or_insert(0) += 1,
                None => lines.push(line),
            }
        }
        let counted =
            |(name, count)| format!("{count} object{} in database {name}", if count == 1 { "" } else { "s" });
        lines.into_iter().chain(elsewhere.into_iter().map(counted)).collect()
    }
}

/// Takes from the lists of an object what a role has got or has granted, unless it is the owner.
fn revoke_from(role: DescriptorId, access: &mut Access, editor: &Editor<'_>) -> Result<()> {
    for acl in access.acls_mut().filter(|_| editor.owner != role) {
        for item in acl.0.clone().into_iter().filter(|item| item.grantee == role || item.grantor == role) {
            editor.revoke(acl, item, true)?;
        }
    }
    Ok(())
}

fn describe_defaults(catalog: &Snapshot, defaults: &DefaultPrivileges) -> String {
    let kind = match defaults.kind {
        ObjectKind::Table => "relation",
        kind => super::grants::noun_of(kind),
    };
    let role = catalog.role_by_id(defaults.role).map_or("", |role| &role.name);
    let schema = defaults.schema.and_then(|id| catalog.schema_by_id(id));
    let schema = schema.map(|schema| format!(" in schema {}", schema.name)).unwrap_or_default();
    format!("default privileges on new {kind}s belonging to role {role}{schema}")
}
