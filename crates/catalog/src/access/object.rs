//! [`Object`]: something that has an owner and privileges.

use std::borrow::Cow;

use datum::Error;
use datum::error::sqlstate;

use super::{Acl, AclItem, PUBLIC, Privileges};
use crate::{Descriptor, DescriptorId, RelationKind, Snapshot, system};

/// System tables that PUBLIC may not read.
const SECRET_TABLES: [&str; 6] = [
    "pg_authid",
    "pg_largeobject",
    "pg_shadow",
    "pg_hba_file_rules",
    "pg_ident_file_mappings",
    "pg_file_settings",
];
/// System tables from this OID on are views in PostgreSQL.
const FIRST_SYSTEM_VIEW: u32 = 12_000;
/// Functions that PUBLIC may not call.
pub(super) const OPERATOR_FUNCTIONS: [&str; 4] =
    ["pg_reload_conf", "pg_stat_reset", "pg_stat_reset_single_table_counters", "pg_stat_statements_reset"];

/// The kinds of objects, as far as their privileges differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// A database.
    Database,
    /// A schema.
    Schema,
    /// A table or view.
    Table,
    /// A sequence.
    Sequence,
    /// A type.
    Type,
    /// A function.
    Function,
}

impl ObjectKind {
    /// The privileges that columns can have.
    pub const ON_COLUMNS: Privileges = Privileges(
        Privileges::INSERT.0 | Privileges::SELECT.0 | Privileges::UPDATE.0 | Privileges::REFERENCES.0,
    );

    /// All kinds, with their letters in pg_default_acl. The letters are stored.
    pub const LETTERS: [(ObjectKind, u8); 6] = [
        (ObjectKind::Database, b'd'),
        (ObjectKind::Schema, b'n'),
        (ObjectKind::Table, b'r'),
        (ObjectKind::Sequence, b'S'),
        (ObjectKind::Type, b'T'),
        (ObjectKind::Function, b'f'),
    ];

    /// Its letter.
    pub fn letter(self) -> u8 {
        ObjectKind::LETTERS.iter().find(|(kind, _)| *kind == self).map_or(0, |(_, letter)| *letter)
    }

    /// ALL PRIVILEGES, without MAINTAIN.
    pub fn privileges(self) -> Privileges {
        use Privileges as P;
        match self {
            ObjectKind::Database => P::CREATE | P::TEMPORARY | P::CONNECT,
            ObjectKind::Schema => P::USAGE | P::CREATE,
            ObjectKind::Table => ObjectKind::ON_COLUMNS | P::DELETE | P::TRUNCATE | P::TRIGGER,
            ObjectKind::Sequence => P::SELECT | P::UPDATE | P::USAGE,
            ObjectKind::Type => P::USAGE,
            ObjectKind::Function => P::EXECUTE,
        }
    }

    /// The privileges on a new object, without ALTER DEFAULT PRIVILEGES.
    pub fn default_acl(self, owner: DescriptorId) -> Acl {
        let to_public = match self {
            ObjectKind::Database => Privileges::TEMPORARY | Privileges::CONNECT,
            ObjectKind::Type | ObjectKind::Function => self.privileges(),
            _ => Privileges::NONE,
        };
        granted(owner, [(PUBLIC, to_public), (owner, self.privileges())])
    }
}

fn granted(grantor: DescriptorId, items: [(DescriptorId, Privileges); 2]) -> Acl {
    let mut acl = Acl::default();
    for (grantee, privileges) in items {
        acl.grant(AclItem { grantee, grantor, privileges, grantable: Privileges::NONE });
    }
    acl
}

/// An object of the catalog that has an owner and privileges.
#[derive(Clone, Copy, Debug)]
pub struct Object<'a> {
    /// Its id.
    pub id: DescriptorId,
    /// Its kind.
    pub kind: ObjectKind,
    /// What messages call it: `table`, `view` …
    pub noun: &'static str,
    /// Its name.
    pub name: &'a str,
    /// Its owner.
    pub owner: DescriptorId,
    /// Its schema, if it is in one.
    pub schema: Option<DescriptorId>,
    /// Its database. `None` for databases, and for what all of them share.
    pub database: Option<DescriptorId>,
}

/// Marks the id of a built-in function, whose OID may also be the id of a descriptor.
const FUNCTION: u32 = 0x2000_0000;

impl<'a> Object<'a> {
    /// A built-in function.
    pub fn function(oid: u32, name: &'a str) -> Object<'a> {
        let (id, kind, schema) =
            (DescriptorId(FUNCTION | oid), ObjectKind::Function, Some(system::PG_CATALOG));
        Object { id, kind, noun: "function", name, owner: system::ROOT, schema, database: None }
    }

    /// The OID of the function with this id, if it is the id of one.
    pub fn function_oid(id: DescriptorId) -> Option<u32> {
        (id.0 & FUNCTION != 0).then_some(id.0 & !FUNCTION)
    }

    /// The error 42501 for a missing privilege.
    pub fn denied(&self) -> Error {
        Error::new(
            sqlstate::INSUFFICIENT_PRIVILEGE,
            format!("permission denied for {} {}", self.noun, self.name),
        )
    }

    /// The error 42501 for a role that is not the owner.
    pub fn not_owned(&self) -> Error {
        Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, format!("must be owner of {} {}", self.noun, self.name))
    }

    /// Whether all databases have it: a built-in function, a system table or a system schema.
    pub fn is_built_in(&self) -> bool {
        self.database.is_none() && self.kind != ObjectKind::Database
    }

    /// Whether it is a schema that all roles may use from the beginning.
    pub fn is_open_schema(&self) -> bool {
        self.kind == ObjectKind::Schema && (self.name == "public" || self.database.is_none())
    }

    /// Its privileges until the first GRANT or REVOKE.
    fn first_acl(&self) -> Acl {
        let to_public = match self.kind {
            ObjectKind::Database if self.is_template() => Privileges::CONNECT,
            ObjectKind::Schema if self.is_open_schema() => Privileges::USAGE,
            ObjectKind::Table if self.database.is_none() && !SECRET_TABLES.contains(&self.name) => {
                Privileges::SELECT
            }
            ObjectKind::Function if self.database.is_none() && OPERATOR_FUNCTIONS.contains(&self.name) => {
                Privileges::NONE
            }
            kind => return kind.default_acl(self.owner),
        };
        granted(self.owner, [(self.owner, self.kind.privileges()), (PUBLIC, to_public)])
    }

    /// Whether it is the database template0 or template1.
    pub fn is_template(&self) -> bool {
        self.kind == ObjectKind::Database && [system::TEMPLATE0, system::TEMPLATE1].contains(&self.id)
    }
}

impl Snapshot {
    /// The database, schema, table, view, sequence or type with this id.
    pub fn object(&self, id: DescriptorId) -> Option<Object<'_>> {
        let (kind, noun, name, owner, schema, database) = if let Some(t) = self.table_by_id(id) {
            let noun = match t.kind {
                RelationKind::View { .. } => "view",
                _ if t.materialized.is_some() => "materialized view",
                RelationKind::Virtual if id.0 >= FIRST_SYSTEM_VIEW => "view",
                _ => "table",
            };
            (ObjectKind::Table, noun, &t.name, &t.owner, Some(t.schema), t.database)
        } else if let Some(s) = self.schema_by_id(id) {
            (ObjectKind::Schema, "schema", &s.name, &s.owner, None, s.database)
        } else {
            match self.get(id)? {
                Descriptor::Database(d) => {
                    (ObjectKind::Database, "database", &d.name, &d.owner, None, DescriptorId(0))
                }
                Descriptor::Routine(r) => {
                    (ObjectKind::Function, r.kind.noun(), &r.name, &r.owner, Some(r.schema), r.database)
                }
                Descriptor::Sequence(s) => {
                    (ObjectKind::Sequence, "sequence", &s.name, &s.owner, Some(s.schema), s.database)
                }
                Descriptor::Type(t) => {
                    (ObjectKind::Type, "type", &t.name, &t.owner, Some(t.schema), t.database)
                }
                // These have an owner, but no privileges. No statement grants any.
                Descriptor::Collation(c) => {
                    (ObjectKind::Type, "collation", &c.name, &c.owner, Some(c.schema), c.database)
                }
                Descriptor::Extension(e) => {
                    (ObjectKind::Type, "extension", &e.name, &e.owner, None, e.database)
                }
                Descriptor::Auxiliary(a) => {
                    (ObjectKind::Type, a.kind().noun(), &a.name, &a.owner, a.schema, a.database)
                }
                Descriptor::Publication(p) => {
                    (ObjectKind::Type, "publication", &p.name, &p.owner, None, p.database)
                }
                _ => return None,
            }
        };
        let owner = self.role(owner).map_or(system::ROOT, |role| role.id);
        Some(Object { id, kind, noun, name, owner, schema, database: Some(database).filter(|id| id.0 != 0) })
    }

    /// The privileges on an object in a database.
    pub fn acl(&self, database: DescriptorId, object: &Object<'_>) -> Cow<'_, Acl> {
        match self.access_in(database, object.id).and_then(|access| access.acl.as_ref()) {
            Some(acl) => Cow::Borrowed(acl),
            None => Cow::Owned(object.first_acl()),
        }
    }
}
