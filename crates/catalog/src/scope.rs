//! [`Scope`]: the part of the catalog that a descriptor belongs to. DDL in different databases does not conflict.

use crate::descriptor::{Descriptor, DescriptorId, TableDescriptor, constraint_of};
use crate::snapshot::Snapshot;

/// The part of the catalog that a descriptor belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// An object in this database.
    Inside(DescriptorId),
    /// This database itself, or its settings.
    Database(DescriptorId),
    /// Something that all databases share, such as a role.
    Cluster,
}

impl Scope {
    /// Whether a change in this scope is independent of the objects in a database.
    pub fn is_apart_from(self, database: DescriptorId) -> bool {
        matches!(self, Scope::Inside(other) | Scope::Database(other) if other != database)
    }
}

impl Snapshot {
    /// The scope of a descriptor, if it exists. Comments, zones and privileges have that of their object.
    pub fn scope(&self, id: DescriptorId) -> Option<Scope> {
        Some(match self.get(id)? {
            Descriptor::Database(database) => Scope::Database(database.id),
            Descriptor::Schema(schema) => Scope::Inside(schema.database),
            Descriptor::Table(table) => Scope::Inside(table.database),
            Descriptor::Sequence(sequence) => Scope::Inside(sequence.database),
            Descriptor::Routine(routine) => Scope::Inside(routine.database),
            Descriptor::Collation(collation) => Scope::Inside(collation.database),
            Descriptor::Type(ty) => Scope::Inside(ty.database),
            Descriptor::Extension(extension) => Scope::Inside(extension.database),
            Descriptor::DefaultPrivileges(defaults) => Scope::Inside(defaults.database),
            Descriptor::Settings(settings) => settings.database.map_or(Scope::Cluster, Scope::Database),
            Descriptor::Role(_) => Scope::Cluster,
            Descriptor::Comment(on, _) | Descriptor::Zone(on, _) | Descriptor::Access(on, _) => {
                self.scope(*on).or_else(|| self.scope_of_part(*on)).unwrap_or(Scope::Cluster)
            }
        })
    }

    /// The scope of an index, a constraint or a trigger of a table.
    fn scope_of_part(&self, oid: DescriptorId) -> Option<Scope> {
        let has_it = |table: &TableDescriptor| {
            table.indexes.iter().any(|index| index.oid == oid || constraint_of(index.oid) == oid)
                || table.checks.iter().any(|check| check.oid == oid)
                || table.foreign_keys.iter().any(|key| key.oid == oid)
                || table.triggers.list.iter().any(|trigger| trigger.oid == oid)
        };
        self.descriptors().find_map(|(_, descriptor)| match descriptor {
            Descriptor::Table(table) if has_it(table) => Some(Scope::Inside(table.database)),
            _ => None,
        })
    }
}
