//! [`IdMap`]: what the ids of a backup mean in this cluster, also inside of types and texts.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::backup::{Named, edited, is_system_object};
use catalog::{
    Auxiliary, AuxiliaryDescriptor, CastDefinition, CastMethod, Choices, DescriptorId, FIRST_USER_ID,
    RoutineType, TableStatistics, constraint_of,
};
use datum::builtin::range::user::{RangeDefinition, TypeIdentity};
use datum::collation::Collation;
use datum::composite::{CompositeDefinition, ROW_ARRAY_BITS};
use datum::enums::EnumDefinition;
use datum::{ColumnType, Type};

/// The ids of objects and of their parts. Roles have a [map of their own](super::roles::RoleMap).
pub(super) struct IdMap {
    /// What is restored.
    pub restored: BTreeMap<DescriptorId, DescriptorId>,
    /// What the cluster has already.
    pub reused: BTreeMap<DescriptorId, DescriptorId>,
    /// The id of nothing, for all others. Their own ids could mean unrelated objects here.
    pub void: DescriptorId,
}

impl IdMap {
    /// The new id of something that is restored.
    pub fn own(&self, id: DescriptorId) -> Option<DescriptorId> {
        self.restored.get(&id).copied()
    }

    /// The id of something that is restored or reused.
    pub fn get(&self, id: DescriptorId) -> Option<DescriptorId> {
        self.own(id).or_else(|| self.reused.get(&id).copied())
    }

    /// The id of any object. The default databases and their schemas have low ids, like built-in objects.
    pub fn object(&self, id: DescriptorId) -> DescriptorId {
        let key_constraints = constraint_of(DescriptorId(0)).0;
        match self.get(id) {
            Some(new) => new,
            None if id.0 & key_constraints != 0 => {
                constraint_of(self.object(DescriptorId(id.0 & !key_constraints)))
            }
            None if is_system_object(id) => id,
            None => self.void,
        }
    }

    /// The OID of a type, a routine, a collation or a relation. A low one is built in, whatever else has that id.
    pub fn oid(&self, oid: u32) -> u32 {
        let row_type = oid & ROW_ARRAY_BITS;
        if oid & !row_type < FIRST_USER_ID {
            return oid;
        }
        row_type | self.get(DescriptorId(oid & !row_type)).unwrap_or(self.void).0
    }

    /// The same for an id.
    pub fn id(&self, id: DescriptorId) -> DescriptorId {
        DescriptorId(self.oid(id.0))
    }

    /// A stored text. It loses its choices if one of them has no counterpart here, and is then bound like an older text.
    pub fn text(&self, text: &str) -> String {
        let new = edited(Choices::unmarked(text), |named| match named {
            Named::Id(id) if id.0 >= FIRST_USER_ID => Some(self.oid(id.0).to_string()),
            _ => None,
        });
        let marked = Choices::of_text(text).and_then(|Choices { objects, doubts, keeps_domains }| {
            let objects = objects.into_iter().map(|id| self.get(id)).collect::<Option<_>>()?;
            Some(Choices { objects, doubts, keeps_domains }.mark(&new))
        });
        marked.unwrap_or(new)
    }

    pub fn collation(&self, collation: Collation) -> Collation {
        Collation::with_rules(self.oid(collation.oid()), collation.rules())
    }

    /// An auxiliary object, still with its old owner.
    pub fn auxiliary(&self, old: &AuxiliaryDescriptor) -> AuxiliaryDescriptor {
        let mut new = old.clone();
        (new.id, new.database) = (self.object(old.id), self.object(old.database));
        new.schema = old.schema.map(|schema| self.object(schema));
        new.types_mut().iter_mut().for_each(|ty| *ty = self.routine_type(*ty));
        match &mut new.definition {
            Auxiliary::Operator(operator) => {
                operator.function = self.oid(operator.function);
                for (schema, _) in operator.hints.commutator.iter_mut().chain(&mut operator.hints.negator) {
                    *schema = self.object(*schema);
                }
            }
            Auxiliary::Cast(CastDefinition { method: CastMethod::Function(oid), .. }) => {
                *oid = self.oid(*oid)
            }
            Auxiliary::Configuration(mapping) => {
                mapping.iter_mut().for_each(|(_, oid)| *oid = self.oid(*oid))
            }
            Auxiliary::EventTrigger(trigger) => trigger.function = self.id(trigger.function),
            Auxiliary::Statistics(statistics) => {
                statistics.table = self.id(statistics.table);
                statistics.uses.iter_mut().for_each(|oid| *oid = self.oid(*oid));
                statistics.expressions.iter_mut().for_each(|text| *text = self.text(text));
            }
            Auxiliary::Cast(_) | Auxiliary::Dictionary(..) => {}
        }
        new
    }

    /// The statistics of a table. The findings for an object that is not restored get the id of nothing.
    pub fn statistics(&self, statistics: &mut TableStatistics) {
        statistics.distributions.iter_mut().for_each(|it| it.ty = self.value_type(it.ty));
        for extended in &mut statistics.extended {
            let extended = Arc::make_mut(extended);
            extended.object = self.id(extended.object);
            extended.types.iter_mut().flatten().for_each(|ty| *ty = self.value_type(*ty));
            self.statistics(Arc::make_mut(&mut extended.keys));
        }
    }

    pub fn routine_type(&self, ty: RoutineType) -> RoutineType {
        match ty {
            RoutineType::Exact(ty) => RoutineType::Exact(self.column_type(ty)),
            RoutineType::Trigger | RoutineType::EventTrigger | RoutineType::Polymorphic(_) => ty,
        }
    }

    pub fn column_type(&self, old: ColumnType) -> ColumnType {
        let ColumnType { ty, typmod, collation } = old;
        let ty = self.value_type(ty);
        let base = if old.domain().is_some() { ty } else { ty.innermost() };
        ColumnType {
            ty,
            typmod: old
                .named_domain()
                .map_or(typmod, |oid| ColumnType::of_domain(self.oid(oid), base).typmod),
            collation: collation.map(|collation| self.collation(collation)),
        }
    }

    /// As after decoding, a user's type has only its OIDs. The catalog adds the rest.
    pub fn value_type(&self, ty: Type) -> Type {
        let identity = |oid: u32, array_oid: u32| {
            let name = format!("type {}", self.oid(oid));
            TypeIdentity { oid: self.oid(oid), array_oid: self.oid(array_oid), shown: name.clone(), name }
        };
        let element = match ty.innermost() {
            Type::Enum(old) => {
                let TypeIdentity { oid, array_oid, name, shown } =
                    identity(old.definition().oid, old.definition().array_oid);
                EnumDefinition { oid, array_oid, name, shown, labels: Default::default() }.intern()
            }
            Type::Composite(old) => {
                let TypeIdentity { oid, array_oid, name, shown } =
                    identity(old.definition().oid, old.definition().array_oid);
                CompositeDefinition {
                    oid,
                    array_oid,
                    name,
                    shown,
                    fields: Default::default(),
                    field_oids: Default::default(),
                }
                .intern()
            }
            Type::Range(old) => {
                let RangeDefinition { subtype, collation, is_multirange, own, partner } = old.definition();
                let collation = collation.map(|collation| self.collation(collation));
                let (own, partner) =
                    (identity(own.oid, own.array_oid), identity(partner.oid, partner.array_oid));
                RangeDefinition { subtype: *subtype, collation, is_multirange: *is_multirange, own, partner }
                    .intern()
            }
            _ => return ty,
        };
        if matches!(ty, Type::Array(_)) { element.array_of().unwrap_or(element) } else { element }
    }
}
