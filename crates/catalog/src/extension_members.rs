//! The members of extensions that are descriptors: those of [pg_cron](crate::cron) and [tablefunc](crate::tablefunc).
//! Views, privileges and backups treat them as they treat the objects of users. All other members are built in.
//!
//! An object is a member because of its name and its extension's schema. `exec_ddl` lets only the statements on the
//! extension change these.

use std::sync::Arc;

use crate::{Descriptor, DescriptorId, ExtensionDescriptor, Relation, SchemaDescriptor, Snapshot};

/// The stored members of one extension.
pub(crate) struct MemberNames {
    pub extension: &'static str,
    /// The name of its schema, if that is a member too.
    pub schema: Option<&'static str>,
    /// The tables, and then the sequences.
    pub relations: &'static [&'static str],
    pub routines: &'static [&'static str],
    pub types: &'static [&'static str],
    /// Tells a member from a user's object with the same name in the same schema, such as an overloaded function.
    pub is_member: fn(&Descriptor, &SchemaDescriptor) -> bool,
}

const ALL: [&MemberNames; 2] = [&crate::cron::MEMBERS, &crate::tablefunc::MEMBERS];

impl MemberNames {
    fn has_name_of(&self, object: &Descriptor) -> bool {
        match object {
            Descriptor::Schema(it) => self.schema == Some(it.name.as_str()),
            Descriptor::Table(it) => self.relations.contains(&it.name.as_str()),
            Descriptor::Sequence(it) => self.relations.contains(&it.name.as_str()),
            Descriptor::Routine(it) => self.routines.contains(&it.name.as_str()),
            Descriptor::Type(it) => self.types.contains(&it.name.as_str()),
            _ => false,
        }
    }
}

impl Snapshot {
    /// The extension that an object is a stored member of.
    pub fn extension_of(&self, id: DescriptorId) -> Option<&Arc<ExtensionDescriptor>> {
        let object = self.get(id)?;
        // The name comes first, so that nothing is looked up for other objects.
        let names = ALL.into_iter().find(|names| names.has_name_of(object))?;
        let extension = self.extension(object.database()?, names.extension)?;
        let schema = self.schema_by_id(extension.schema)?;
        (object.schema().unwrap_or(id) == schema.id && (names.is_member)(object, schema)).then_some(extension)
    }

    /// The stored members of an extension, each before those that it may use.
    pub fn members_of(&self, extension: &ExtensionDescriptor) -> Vec<DescriptorId> {
        let Some(names) = ALL.into_iter().find(|names| names.extension == extension.name) else {
            return Vec::new();
        };
        let schema = extension.schema;
        let relations = names.relations.iter().filter_map(|name| self.relation_id(schema, name));
        let routines = names.routines.iter().flat_map(|name| self.routines_named(schema, name));
        let types = names.types.iter().filter_map(|name| self.user_type(schema, name));
        let named = relations.chain(routines.map(|it| it.id)).chain(types.map(|it| it.id)).chain([schema]);
        named.filter(|id| self.extension_of(*id).is_some_and(|it| it.id == extension.id)).collect()
    }

    /// The id of a table or a sequence.
    pub(crate) fn relation_id(&self, schema: DescriptorId, name: &str) -> Option<DescriptorId> {
        match self.relation(schema, name)? {
            Relation::Table(id) | Relation::Sequence(id) => Some(id),
            Relation::Index(..) => None,
        }
    }
}
