//! Descriptors of composite types and domains, and references to composite types.

use datum::composite::{CompositeDefinition, Field};
use datum::{Result, Type};

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// Kinds of descriptors.
pub(super) const COMPOSITE_KIND: u8 = 22;
pub(super) const DOMAIN_KIND: u8 = 23;

/// Markers in place of a type's OID: a composite type, and an array of one. The OIDs of the type and of its array type
/// follow.
pub(super) const COMPOSITE: u32 = 3;
pub(super) const COMPOSITE_ARRAY: u32 = 4;

impl Writer {
    /// Writes the descriptor of a composite type or a domain, with its kind.
    pub fn type_with_parts(&mut self, d: &TypeDescriptor) {
        self.byte(if d.domain().is_some() { DOMAIN_KIND } else { COMPOSITE_KIND });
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
            self.list(&domain.not_valid, |w, id| w.id(*id));
        }
    }
}

impl Reader<'_> {
    /// Reads the descriptor of a composite type or a domain, after its kind.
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
                DOMAIN_KIND => TypeKind::Domain(DomainDescriptor {
                    base: self.column_type()?,
                    not_null: self.flag()?,
                    default: self.option(|r| r.text())?,
                    checks: self
                        .list(|r| Ok(CheckDescriptor { oid: r.id()?, name: r.text()?, expr: r.text()? }))?,
                    not_valid: self.list(|r| r.id())?,
                }),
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

    /// Reads a reference to a composite type, after its marker. The type has only its OIDs.
    pub fn composite_type(&mut self, marker: u32) -> Result<Type> {
        let (oid, array_oid) = (self.small()?, self.small()?);
        let name = format!("type {oid}");
        let ty = CompositeDefinition {
            field_oids: Vec::new(),
            oid,
            array_oid,
            shown: name.clone(),
            name,
            fields: Vec::new(),
        }
        .intern();
        let ty = if marker == COMPOSITE { Some(ty) } else { ty.array_of() };
        ty.filter(|_| oid >= FIRST_USER_ID)
            .ok_or_else(|| corrupt(format!("descriptor has unknown type {oid}")))
    }
}
