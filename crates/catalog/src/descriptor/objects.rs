//! Descriptors of databases, schemas, sequences and types.

use datum::Type;
use datum::composite::CompositeDefinition;
use datum::enums::{EnumDefinition, EnumLabel};

use super::{ColumnId, DescriptorId, TypeKind};

/// A database.
#[derive(Clone, Debug, PartialEq)]
pub struct DatabaseDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// The collation `default`, unless its locale is C.
    pub collation: Option<datum::collation::Collation>,
    /// The storage of its large objects: its own id, unless a restore has filled another one.
    pub large_objects: u32,
    /// What its replication slots get of a transaction.
    pub change_order: ChangeOrder,
    /// Its regions, if it has any.
    pub regions: Option<std::sync::Arc<super::DatabaseRegions>>,
    /// IS_TEMPLATE. `template0` and `template1` are templates without it.
    pub is_template: bool,
    /// Which sessions it accepts.
    pub logins: LoginRules,
}

/// ALLOW_CONNECTIONS and CONNECTION LIMIT of a database. The default accepts all sessions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoginRules {
    /// Nobody may connect, not even a superuser.
    pub is_closed: bool,
    /// The most sessions in the cluster, beyond which only superusers may connect.
    pub limit: Option<u32>,
}

/// Whether the writers of a database note the order of their changes. They do while it has a replication slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeOrder {
    /// They do not. A slot gets the net changes of a transaction.
    Net,
    /// New writers do, but older ones may still commit. A slot still gets net changes.
    Preparing,
    /// Each commit has its notes. The number tells this period from earlier ones.
    Statements(u64),
}

/// A schema.
#[derive(Clone, Debug, PartialEq)]
pub struct SchemaDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// The session whose temporary objects it holds, if it is such a schema.
    pub temporary: Option<TemporaryOwner>,
}

/// The node process that the session of a temporary schema belongs to, and the time when the schema was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TemporaryOwner {
    /// The node.
    pub node: u64,
    /// The incarnation of the node's process. A restart ends all sessions.
    pub process: u64,
    /// Wall nanoseconds.
    pub since: u64,
}

/// Means the session's temporary schema in names of new objects. It may not exist yet.
pub const SESSION_SCHEMA: DescriptorId = DescriptorId(0);

/// The definition of a sequence. Its value is stored under another key.
#[derive(Clone, Debug, PartialEq)]
pub struct SequenceDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// Its schema.
    pub schema: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// Type: smallint, integer or bigint.
    pub ty: Type,
    /// START
    pub start: i64,
    /// INCREMENT
    pub increment: i64,
    /// MINVALUE
    pub min: i64,
    /// MAXVALUE
    pub max: i64,
    /// CYCLE
    pub cycle: bool,
    /// CACHE
    pub cache: i64,
    /// OWNED BY table.column.
    pub owned_by: Option<(DescriptorId, ColumnId)>,
    /// The id in the key of its state: its own at first. A restart assigns a new one, so a rollback returns to the old
    /// state, and no node uses its cached values any more.
    pub counter: DescriptorId,
    /// ORDER: all sessions get its values in the order of their calls, wherever the nodes are.
    pub is_ordered: bool,
}

/// A type made by CREATE TYPE or CREATE DOMAIN.
#[derive(Clone, Debug, PartialEq)]
pub struct TypeDescriptor {
    /// Its id, also its OID in pg_type.
    pub id: DescriptorId,
    /// OID of the type of its arrays.
    pub array_id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// Its schema.
    pub schema: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// The values of an enum in their order.
    pub labels: Vec<LabelDescriptor>,
    /// What it is.
    pub kind: TypeKind,
}

/// A value of an enum type.
#[derive(Clone, Debug, PartialEq)]
pub struct LabelDescriptor {
    /// Its OID in pg_enum.
    pub oid: DescriptorId,
    /// Its name.
    pub name: String,
    /// What rows hold (see [`datum::enums`]); never changes.
    pub rank: i64,
    /// pg_enum.enumsortorder
    pub sort_order: f32,
}

impl TypeDescriptor {
    /// Whether both are one enum, and differ at most in their values.
    pub(crate) fn is_same_apart_from_labels(&self, other: &TypeDescriptor) -> bool {
        let TypeDescriptor { id, array_id, database, schema, name, owner, labels: _, kind } = self;
        matches!((kind, &other.kind), (TypeKind::Enum, TypeKind::Enum))
            && (*id, *array_id, *database, *schema)
                == (other.id, other.array_id, other.database, other.schema)
            && (name, owner) == (&other.name, &other.owner)
    }

    /// The type of its values, with the name that SQL shows. That of a domain is its base type.
    pub fn ty(&self, shown: String) -> Type {
        match &self.kind {
            TypeKind::Enum => {}
            TypeKind::Domain(domain) => return domain.base.ty,
            TypeKind::Range(range) => return range.ty(self.identity(shown), None),
            TypeKind::Composite(composite) => {
                let (name, fields) = (self.name.clone(), composite.fields.as_slice().into());
                return CompositeDefinition {
                    field_oids: Default::default(),
                    oid: self.id.0,
                    array_oid: self.array_id.0,
                    name,
                    shown,
                    fields,
                }
                .intern();
            }
        }
        let labels = self.labels.iter().map(|l| EnumLabel { rank: l.rank, name: l.name.as_str().into() });
        let definition = EnumDefinition {
            oid: self.id.0,
            array_oid: self.array_id.0,
            name: self.name.clone(),
            shown,
            labels: labels.collect(),
        };
        definition.intern()
    }
}

/// Whether a type, or its element type, is an enum, a composite type or a user's range type.
pub fn is_users(ty: Type) -> bool {
    matches!(ty.innermost(), Type::Enum(_) | Type::Composite(_) | Type::Range(_))
}
