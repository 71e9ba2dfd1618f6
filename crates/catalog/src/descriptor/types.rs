//! What the descriptor of a type has besides its name: the fields of a composite type, or the rules of a domain.

use datum::composite::{Field, ROW_TYPE_BIT};
use datum::{ColumnType, Type};

use super::{CheckDescriptor, ColumnId, DescriptorId, TypeDescriptor};

/// Which kind of type a [`TypeDescriptor`] is.
#[derive(Clone, Debug, PartialEq)]
pub enum TypeKind {
    /// An enum: see [`TypeDescriptor::labels`].
    Enum,
    /// A composite type.
    Composite(CompositeDescriptor),
    /// A domain.
    Domain(DomainDescriptor),
}

/// The parts of a composite type.
#[derive(Clone, Debug, PartialEq)]
pub struct CompositeDescriptor {
    /// Its OID in pg_class.
    pub relation: DescriptorId,
    /// Its fields. Their user-defined types may be outdated: [`crate::Snapshot::type_of`] gives the current ones.
    pub fields: Vec<Field>,
    /// The id of the next field.
    pub next_field_id: ColumnId,
    /// COMMENT ON COLUMN, by field id.
    pub comments: Vec<(ColumnId, String)>,
}

/// The parts of a domain.
#[derive(Clone, Debug, PartialEq)]
pub struct DomainDescriptor {
    /// Its base type, which can be another domain. A user-defined type may be outdated.
    pub base: ColumnType,
    /// NOT NULL
    pub not_null: bool,
    /// DEFAULT, as SQL text.
    pub default: Option<String>,
    /// CHECK constraints, ordered by name. Their expressions call the value `VALUE`.
    pub checks: Vec<CheckDescriptor>,
    /// The OIDs of the constraints that are NOT VALID.
    pub not_valid: Vec<DescriptorId>,
}

impl TypeDescriptor {
    /// Its parts, if it is a composite type.
    pub fn composite(&self) -> Option<&CompositeDescriptor> {
        if let TypeKind::Composite(found) = &self.kind { Some(found) } else { None }
    }

    /// Its parts, if it is a domain.
    pub fn domain(&self) -> Option<&DomainDescriptor> {
        if let TypeKind::Domain(found) = &self.kind { Some(found) } else { None }
    }
}

impl TypeKind {
    /// The types that it is made of: those of its fields, or its base type.
    pub fn parts(&self) -> Vec<ColumnType> {
        match self {
            TypeKind::Enum => Vec::new(),
            TypeKind::Composite(composite) => composite.fields.iter().map(|field| field.ty).collect(),
            TypeKind::Domain(domain) => vec![domain.base],
        }
    }
}

/// The descriptor that defines a type or its element type: a type, a domain, a table or a view. `None` for built-in
/// types.
pub fn user_type_id(ty: ColumnType) -> Option<DescriptorId> {
    let oid = ty.named_domain().or_else(|| match ty.ty.innermost() {
        Type::Enum(found) => Some(found.definition().oid),
        Type::Composite(found) => Some(found.definition().oid & !ROW_TYPE_BIT),
        _ => None,
    });
    oid.map(DescriptorId)
}
