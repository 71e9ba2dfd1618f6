//! What the descriptor of a type has besides its name: the fields of a composite type, the rules of a domain, or the
//! subtype of a range type.

use datum::builtin::range::user::{RangeDefinition, TypeIdentity};
use datum::collation::Collation;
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
    /// A range type or a multirange type.
    Range(RangeDescriptor),
}

/// The parts of a range type or a multirange type. They are created and dropped together, and each has a descriptor.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RangeDescriptor {
    /// The type of the bounds: a built-in one.
    pub subtype: Type,
    /// See [`RangeDefinition::collation`].
    pub collation: Option<Collation>,
    /// Which of the two it is.
    pub is_multirange: bool,
    /// The OID of the other one.
    pub partner: DescriptorId,
    /// The OID of the other one's array type.
    pub partner_array: DescriptorId,
}

impl RangeDescriptor {
    /// The type of its values. Without `partner`, the other type has only its OIDs.
    pub(crate) fn ty(&self, own: TypeIdentity, partner: Option<TypeIdentity>) -> Type {
        let partner = partner.unwrap_or_else(|| unnamed(self.partner, self.partner_array));
        let RangeDescriptor { subtype, collation, is_multirange, .. } = *self;
        RangeDefinition { subtype, collation, is_multirange, own, partner }.intern()
    }
}

/// A type of which only the OIDs are known.
pub(crate) fn unnamed(id: DescriptorId, array_id: DescriptorId) -> TypeIdentity {
    let name = format!("type {}", id.0);
    TypeIdentity { oid: id.0, array_oid: array_id.0, shown: name.clone(), name }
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

    /// Its parts, if it is a range type or a multirange type.
    pub fn range(&self) -> Option<&RangeDescriptor> {
        if let TypeKind::Range(found) = &self.kind { Some(found) } else { None }
    }

    pub(crate) fn identity(&self, shown: String) -> TypeIdentity {
        TypeIdentity { oid: self.id.0, array_oid: self.array_id.0, name: self.name.clone(), shown }
    }
}

impl TypeKind {
    /// The types that it is made of: those of its fields, its base type, or its subtype.
    pub fn parts(&self) -> Vec<ColumnType> {
        match self {
            TypeKind::Enum => Vec::new(),
            TypeKind::Composite(composite) => composite.fields.iter().map(|field| field.ty).collect(),
            TypeKind::Domain(domain) => vec![domain.base],
            TypeKind::Range(range) => vec![ColumnType::plain(range.subtype).collated(range.collation)],
        }
    }
}

/// The descriptor that defines a type or its element type: a type, a domain, a table or a view. `None` for built-in
/// types.
pub fn user_type_id(ty: ColumnType) -> Option<DescriptorId> {
    let oid = ty.named_domain().or_else(|| match ty.ty.innermost() {
        Type::Enum(found) => Some(found.definition().oid),
        Type::Composite(found) => Some(found.definition().oid & !ROW_TYPE_BIT),
        Type::Range(found) => Some(found.definition().own.oid),
        _ => None,
    });
    oid.map(DescriptorId)
}
