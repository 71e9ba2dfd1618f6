//! Stores the privileges on objects, and keeps them right when an object is created or gets another owner.

use std::sync::Arc;

use base::version::Version;
use catalog::access::{Access, Acl, Object, ObjectKind};
use catalog::*;
use datum::{Error, Result};
use exec_state::basics::api::Severity;

use super::Ddl;

impl Ddl<'_> {
    /// A mistake that the first release accepted. It is an error where privileges are checked, and else a warning.
    pub(super) fn tolerate(&self, error: Error) -> Result<()> {
        if self.rights().enforced {
            return Err(error);
        }
        self.shared.notice(Severity::Warning, error.hint("A secure node refuses this statement."));
        Ok(())
    }

    /// A copy of what has been set for an object.
    pub(super) fn access(&self, of: DescriptorId) -> Access {
        self.catalog().access(of).cloned().unwrap_or_default()
    }

    /// Writes what has been set for an object.
    pub(super) fn put_access(&mut self, of: DescriptorId, mut access: Access) -> Result<()> {
        access.columns.retain(|(_, acl)| !acl.0.is_empty());
        if access == self.access(of) {
            return Ok(());
        }
        match access == Access::default() {
            true => self.tx.remove(Access::id(of))?,
            false => self.tx.put_descriptor(Access::id(of), Descriptor::Access(of, Arc::new(access)))?,
        }
        // The new version conflicts with transactions that write the table under the old rules.
        if let Some(Descriptor::Table(table)) = self.catalog().get(of) {
            let table = (**table).clone();
            self.tx.put_table(table)?;
        }
        Ok(())
    }

    /// The same for any object. That of a built-in one belongs to the session's database. Nodes before cluster version 9
    /// know only privileges for all databases.
    pub(super) fn put_access_here(&mut self, object: &Object<'_>, mut access: Access) -> Result<()> {
        if !object.is_built_in() || !self.node.version.is_active(Version::RELEASE_0_6) {
            return self.put_access(object.id, access);
        }
        access.columns.retain(|(_, acl)| !acl.0.is_empty());
        let database = self.database();
        let mut of_database = self.access(database);
        if access == Access::default() && self.catalog().access(object.id).is_none() {
            of_database.built_ins.remove(&object.id);
        } else {
            of_database.built_ins.insert(object.id, access);
        }
        self.put_access(database, of_database)
    }

    /// The owner of an object, if it exists.
    pub(super) fn owner_of(&self, id: DescriptorId) -> Option<DescriptorId> {
        self.catalog().object(id).map(|object| object.owner)
    }

    /// After a descriptor was written. `before`: the owner that the object had, unless it is new.
    pub(super) fn follow_owner(&mut self, id: DescriptorId, before: Option<DescriptorId>) -> Result<()> {
        let Some(owner) = self.owner_of(id).filter(|owner| Some(*owner) != before) else { return Ok(()) };
        let Some(before) = before else {
            return self.put_access(id, Access { acl: self.first_acl(id), ..Access::default() });
        };
        let mut access = self.access(id);
        access.acls_mut().for_each(|acl| acl.change_owner(before, owner));
        self.put_access(id, access)?;
        let Some(table) = self.catalog().table_by_id(id).cloned() else { return Ok(()) };
        let linked = |s: &&Arc<SequenceDescriptor>| s.owned_by.is_some_and(|(table, _)| table == id);
        let search = self.catalog().search(id);
        let sequences: Vec<_> =
            self.catalog().users_of(table.database, id).sequences().filter(linked).cloned().collect();
        drop(search);
        sequences.into_iter().try_for_each(|sequence| {
            let sequence = SequenceDescriptor { owner: table.owner.clone(), ..(*sequence).clone() };
            self.put(sequence.id, Descriptor::Sequence(Arc::new(sequence)))
        })
    }

    /// The list of a new object, if ALTER DEFAULT PRIVILEGES has changed it.
    fn first_acl(&self, id: DescriptorId) -> Option<Acl> {
        let object = self.catalog().object(id)?;
        if (object.kind == ObjectKind::Schema && self.is_temporary(id)) || object.noun == "extension" {
            return None;
        }
        let defaults = |schema| {
            let mut all = self.catalog().defaults_of(object.database?, object.owner);
            all.find(|d| (d.kind, d.schema) == (object.kind, schema))
        };
        let plain = object.kind.default_acl(object.owner);
        let mut acl = defaults(None).map_or_else(|| plain.clone(), |global| global.acl.clone());
        for item in object.schema.and_then(|schema| defaults(Some(schema))).iter().flat_map(|d| &d.acl.0) {
            acl.grant(*item);
        }
        Some(acl.sorted()).filter(|acl| *acl != plain.sorted())
    }

    /// Stores this list for a schema that has none. Without one, the name `public` would decide who may use it.
    pub(super) fn pin_schema_acl(&mut self, id: DescriptorId, acl: Acl) -> Result<()> {
        let access = self.access(id);
        self.put_access(id, Access { acl: access.acl.or(Some(acl)), ..access })
    }
}
