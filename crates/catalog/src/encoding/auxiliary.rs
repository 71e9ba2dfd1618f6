//! The stored format of auxiliary objects (cluster version 7).

use datum::Result;
use datum::cast::CastContext;

use super::reader::Reader;
use super::triggers::MODES;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

/// The kind of the descriptor.
pub(super) const AUXILIARY_KIND: u8 = 60;

const CONTEXTS: [CastContext; 3] = [CastContext::Explicit, CastContext::Assignment, CastContext::Implicit];

impl Writer {
    pub fn auxiliary(&mut self, d: &AuxiliaryDescriptor) {
        self.byte(AUXILIARY_KIND);
        self.id(d.id);
        self.id(d.database);
        self.option(d.schema.as_ref(), |w, schema| w.id(*schema));
        self.text(&d.name);
        self.text(&d.owner);
        self.uint(d.kind() as u64);
        match &d.definition {
            Auxiliary::Operator(OperatorDefinition { operands, function, hints }) => {
                self.list(operands, |w, ty| w.routine_type(*ty));
                self.uint(u64::from(*function));
                for other in [&hints.commutator, &hints.negator] {
                    self.option(other.as_ref(), |w, (schema, symbol)| {
                        w.id(*schema);
                        w.text(symbol);
                    });
                }
                self.uint(u64::from(hints.restrict));
                self.uint(u64::from(hints.join));
                self.flag(hints.hashes);
                self.flag(hints.merges);
            }
            Auxiliary::Cast(CastDefinition { types, method, context }) => {
                types.iter().for_each(|ty| self.routine_type(*ty));
                // No function has the OID 0 or 1.
                self.uint(match method {
                    CastMethod::InOut => 0,
                    CastMethod::Binary => 1,
                    CastMethod::Function(oid) => u64::from(*oid),
                });
                self.one_of(&CONTEXTS, context);
            }
            Auxiliary::Configuration(mapping) => self.list(mapping, |w, (kind, dictionary)| {
                w.byte(*kind);
                w.uint(u64::from(*dictionary));
            }),
            Auxiliary::Dictionary(template, options) => {
                self.uint(u64::from(*template));
                self.pairs(options);
            }
            Auxiliary::EventTrigger(EventTriggerDefinition { event, tags, function, mode }) => {
                self.text(event.name());
                self.list(tags, |w, tag| w.text(tag));
                self.id(*function);
                self.one_of(&MODES, mode);
            }
            Auxiliary::Statistics(definition) => self.statistics_definition(definition),
        }
    }
}

impl Reader<'_> {
    /// Reads an auxiliary object, after the kind of its descriptor.
    pub fn auxiliary(&mut self) -> Result<AuxiliaryDescriptor> {
        Ok(AuxiliaryDescriptor {
            id: self.id()?,
            database: self.id()?,
            schema: self.option(|r| r.id())?,
            name: self.text()?,
            owner: self.text()?,
            definition: self.auxiliary_definition()?,
        })
    }

    fn auxiliary_definition(&mut self) -> Result<Auxiliary> {
        let class = self.small()?;
        let kind = AuxiliaryKind::ALL.into_iter().find(|kind| *kind as u32 == class);
        Ok(match kind.ok_or_else(|| corrupt(format!("descriptor has unknown class {class}")))? {
            AuxiliaryKind::Operator => Auxiliary::Operator(OperatorDefinition {
                operands: self.list(|r| r.routine_type())?,
                function: self.small()?,
                hints: OperatorHints {
                    commutator: self.option(|r| Ok((r.id()?, r.text()?)))?,
                    negator: self.option(|r| Ok((r.id()?, r.text()?)))?,
                    restrict: self.small()?,
                    join: self.small()?,
                    hashes: self.flag()?,
                    merges: self.flag()?,
                },
            }),
            AuxiliaryKind::Cast => Auxiliary::Cast(CastDefinition {
                types: [self.routine_type()?, self.routine_type()?],
                method: match self.small()? {
                    0 => CastMethod::InOut,
                    1 => CastMethod::Binary,
                    oid => CastMethod::Function(oid),
                },
                context: self.one_of(&CONTEXTS)?,
            }),
            AuxiliaryKind::Configuration => {
                Auxiliary::Configuration(self.list(|r| Ok((r.byte()?, r.small()?)))?)
            }
            AuxiliaryKind::Dictionary => Auxiliary::Dictionary(self.small()?, self.pairs()?),
            AuxiliaryKind::EventTrigger => Auxiliary::EventTrigger(EventTriggerDefinition {
                event: DatabaseEvent::named(&self.text()?)
                    .ok_or_else(|| corrupt("event trigger has unknown event"))?,
                tags: self.list(|r| r.text())?,
                function: self.id()?,
                mode: self.one_of(&MODES)?,
            }),
            AuxiliaryKind::Statistics => Auxiliary::Statistics(self.statistics_definition()?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::{decode, encode};

    #[test]
    fn auxiliary_objects_keep_their_bytes() {
        let definitions: [(AuxiliaryKind, &[u8]); 5] = [
            (AuxiliaryKind::Operator, b"\xb9\x14\x01\xeb\x11\x07\x01\x03\x01=\x00\x65\x69\x01\x00"),
            (AuxiliaryKind::Cast, b"\xad\x14\xeb\x11\xeb\x11\x07\x02"),
            (AuxiliaryKind::Configuration, b"\x92\x1c\x01\x02\x07"),
            (AuxiliaryKind::Dictionary, b"\x90\x1c\x07\x01\x01k\x01v"),
            (AuxiliaryKind::EventTrigger, b"\x8a\x1b\x08sql_drop\x01\x01T\x07\x03"),
        ];
        for (kind, definition) in definitions {
            let bytes = [&b"\x01\x3c\x01\x02\x01\x03\x01n\x01o"[..], definition].concat();
            let decoded = decode(&bytes).unwrap();
            assert!(
                matches!(&decoded, Descriptor::Auxiliary(it) if it.kind() == kind && it.used_oids() == [7])
            );
            assert_eq!(encode(&decoded).unwrap(), bytes);
        }
    }
}
