//! [`ObjectName`]: a name in the catalog, with its namespace.

use crate::{Descriptor, DescriptorId};

/// A name in the catalog, or another key by which a descriptor is found.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectName {
    /// A database.
    Database(String),
    /// A role.
    Role(String),
    /// A schema of a database.
    Schema(DescriptorId, String),
    /// An extension of a database.
    Extension(DescriptorId, String),
    /// A publication of a database.
    Publication(DescriptorId, String),
    /// A table, view, sequence, index or type in a schema. Each table is also a type.
    Relation(DescriptorId, String),
    /// The routines of this name in a schema.
    Routine(DescriptorId, String),
    /// A collation in a schema.
    Collation(DescriptorId, String),
    /// The OID of an index, of an array type, or of a composite type in pg_class.
    Part(DescriptorId),
    /// The comment on an object.
    Comment(DescriptorId),
    /// The zone settings of an object.
    Zone(DescriptorId),
    /// The defaults of settings for a database and a role.
    Settings(Option<DescriptorId>, Option<DescriptorId>),
    /// The default privileges in a database for the objects of a role.
    Defaults(DescriptorId, DescriptorId),
    /// The auxiliary objects of this kind and name, in all schemas of a database.
    Auxiliary(DescriptorId, crate::AuxiliaryKind, String),
}

impl Descriptor {
    /// The names by which it is found.
    pub fn names(&self) -> Vec<ObjectName> {
        use ObjectName as N;
        match self {
            Descriptor::Database(d) => vec![N::Database(d.name.clone())],
            Descriptor::Role(d) => vec![N::Role(d.name.clone())],
            Descriptor::Schema(d) => vec![N::Schema(d.database, d.name.clone())],
            Descriptor::Extension(d) => vec![N::Extension(d.database, d.name.clone())],
            Descriptor::Publication(d) => vec![N::Publication(d.database, d.name.clone())],
            Descriptor::Table(d) => {
                let indexes = d.indexes.iter().filter(|index| !index.name.is_empty());
                let parts =
                    indexes.flat_map(|index| [N::Relation(d.schema, index.name.clone()), N::Part(index.oid)]);
                parts.chain([N::Relation(d.schema, d.name.clone())]).collect()
            }
            Descriptor::Sequence(d) => vec![N::Relation(d.schema, d.name.clone())],
            Descriptor::Type(d) => {
                let mut names = vec![N::Relation(d.schema, d.name.clone()), N::Part(d.array_id)];
                names.extend(d.composite().map(|composite| N::Part(composite.relation)));
                names
            }
            Descriptor::Routine(d) => vec![N::Routine(d.schema, d.name.clone())],
            Descriptor::Collation(d) => vec![N::Collation(d.schema, d.name.clone())],
            Descriptor::Auxiliary(d) => vec![N::Auxiliary(d.database, d.kind(), d.name.clone())],
            Descriptor::Comment(on, _) => vec![N::Comment(*on)],
            Descriptor::Zone(of, _) => vec![N::Zone(*of)],
            Descriptor::Settings(d) => vec![N::Settings(d.database, d.role)],
            Descriptor::DefaultPrivileges(d) => vec![N::Defaults(d.database, d.role)],
            // Its id follows from that of its object.
            Descriptor::Access(..) => Vec::new(),
            Descriptor::Reservation(_) => Vec::new(),
        }
    }
}
