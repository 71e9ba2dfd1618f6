//! Descriptors of composite types, domains and range types, and references to composite types and range types.

use datum::builtin::range::user::{RangeDefinition, can_be_subtype};
use datum::composite::{CompositeDefinition, Field};
use datum::{Result, Type};

use super::collation::COLLATED;
use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// Kinds of descriptors.
pub(super) const COMPOSITE_KIND: u8 = 22;
pub(super) const DOMAIN_KIND: u8 = 23;
pub(super) const RANGE_KIND: u8 = 27;

/// Markers in place of a type's OID: a composite type, and an array of one. The OIDs of the type and of its array type
/// follow.
pub(super) const COMPOSITE: u32 = 3;
pub(super) const COMPOSITE_ARRAY: u32 = 4;
/// The same for a user's range or multirange type. Its [`RangeDescriptor`] follows the OIDs.
pub(super) const RANGE: u32 = 5;
pub(super) const RANGE_ARRAY: u32 = 6;

impl Writer {
    /// Writes the descriptor of a type that is not an enum, with its kind.
    pub fn type_with_parts(&mut self, d: &TypeDescriptor) {
        self.byte(match d.kind {
            TypeKind::Domain(_) => DOMAIN_KIND,
            TypeKind::Range(_) => RANGE_KIND,
            _ => COMPOSITE_KIND,
        });
        [d.id, d.array_id, d.database, d.schema].into_iter().for_each(|id| self.id(id));
        self.text(&d.name);
        self.text(&d.owner);
        if let Some(composite) = d.composite() {
            self.id(composite.relation);
            self.list(&composite.fields, |w, field| {
                w.uint(u64::from(field.id));
                w.text(&field.name);
                w.column_type(field.ty);
            });
            self.uint(u64::from(composite.next_field_id));
            self.list(&composite.comments, |w, (id, text)| {
                w.uint(u64::from(*id));
                w.text(text);
            });
        }
        if let Some(domain) = d.domain() {
            self.column_type(domain.base);
            self.flag(domain.not_null);
            self.option(domain.default.as_ref(), |w, text| w.text(text));
            self.list(&domain.checks, |w, check| {
                w.id(check.oid);
                w.text(&check.name);
                w.text(&check.expr);
            });
            let not_valid: Vec<_> = domain.checks.iter().filter(|check| check.not_valid).collect();
            self.list(&not_valid, |w, check| w.id(check.oid));
        }
        if let Some(range) = d.range() {
            self.range(range);
        }
    }

    fn range(&mut self, range: &RangeDescriptor) {
        if let Some(collation) = range.collation {
            self.uint(u64::from(COLLATED));
            self.collation(collation);
        }
        self.uint(u64::from(range.subtype.oid()));
        self.flag(range.is_multirange);
        self.id(range.partner);
        self.id(range.partner_array);
    }

    /// Writes a reference to a range type or to its array type, with the marker.
    pub fn range_type(&mut self, definition: &RangeDefinition, is_array: bool) {
        let RangeDefinition { subtype, collation, is_multirange, own, partner } = definition;
        let marker = if is_array { RANGE_ARRAY } else { RANGE };
        [marker, own.oid, own.array_oid].into_iter().for_each(|number| self.uint(u64::from(number)));
        let (partner, partner_array) = (DescriptorId(partner.oid), DescriptorId(partner.array_oid));
        self.range(&RangeDescriptor {
            subtype: *subtype,
            collation: *collation,
            is_multirange: *is_multirange,
            partner,
            partner_array,
        });
    }
}

impl Reader<'_> {
    /// Reads the descriptor of a type that is not an enum, after its kind.
    pub fn type_with_parts(&mut self, kind: u8) -> Result<TypeDescriptor> {
        Ok(TypeDescriptor {
            id: self.id()?,
            array_id: self.id()?,
            database: self.id()?,
            schema: self.id()?,
            name: self.text()?,
            owner: self.text()?,
            labels: Vec::new(),
            kind: match kind {
                DOMAIN_KIND => TypeKind::Domain(self.domain()?),
                RANGE_KIND => TypeKind::Range(self.range()?),
                _ => TypeKind::Composite(CompositeDescriptor {
                    relation: self.id()?,
                    fields: self.list(|r| {
                        Ok(Field { id: r.small()?, name: r.text()?.into(), ty: r.column_type()? })
                    })?,
                    next_field_id: self.small()?,
                    comments: self.list(|r| Ok((r.small()?, r.text()?)))?,
                }),
            },
        })
    }

    fn domain(&mut self) -> Result<DomainDescriptor> {
        let (base, not_null, default) = (self.column_type()?, self.flag()?, self.option(|r| r.text())?);
        let (mut checks, not_valid) = (self.list(|r| r.check())?, self.list(|r| r.id())?);
        checks.iter_mut().for_each(|check| check.not_valid = not_valid.contains(&check.oid));
        Ok(DomainDescriptor { base, not_null, default, checks })
    }

    fn range(&mut self) -> Result<RangeDescriptor> {
        let (collation, oid) = match self.small()? {
            marker if marker == u32::from(COLLATED) => (Some(self.collation()?), self.small()?),
            oid => (None, oid),
        };
        let subtype = Type::from_oid(oid).filter(|ty| can_be_subtype(*ty));
        Ok(RangeDescriptor {
            subtype: subtype.ok_or_else(|| corrupt(format!("descriptor has unknown subtype {oid}")))?,
            collation,
            is_multirange: self.flag()?,
            partner: self.id()?,
            partner_array: self.id()?,
        })
    }

    /// Reads a reference to a range type, after its marker. The type has no names.
    pub fn range_type(&mut self, marker: u32) -> Result<Type> {
        let (id, array_id) = (self.id()?, self.id()?);
        let ty = self.range()?.ty(unnamed(id, array_id), None);
        let ty = if marker == RANGE { Some(ty) } else { ty.array_of() };
        ty.filter(|_| id.0 >= FIRST_USER_ID && array_id.0 >= FIRST_USER_ID)
            .ok_or_else(|| corrupt(format!("descriptor has unknown type {}", id.0)))
    }

    /// Reads a reference to a composite type, after its marker. The type has only its OIDs.
    pub fn composite_type(&mut self, marker: u32) -> Result<Type> {
        let (oid, array_oid) = (self.small()?, self.small()?);
        let name = format!("type {oid}");
        let ty = CompositeDefinition {
            field_oids: Default::default(),
            oid,
            array_oid,
            shown: name.clone(),
            name,
            fields: Default::default(),
        }
        .intern();
        let ty = if marker == COMPOSITE { Some(ty) } else { ty.array_of() };
        ty.filter(|_| oid >= FIRST_USER_ID)
            .ok_or_else(|| corrupt(format!("descriptor has unknown type {oid}")))
    }
}
