//! The current versions of user-defined types in a [`Snapshot`].
//!
//! Descriptors store other types by their OIDs only. The definition of a composite type is put together here, from the
//! descriptors of all types and tables that it is made of.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use datum::composite::{CompositeDefinition, Field, ROW_ARRAY_BITS, ROW_TYPE_BIT};
use datum::{ColumnType, Datum, Type, codec};
use sql_eval::deparse::quote_name;

use crate::Snapshot;
use crate::catalog_index::Entry;
use crate::descriptor::*;
use crate::lookups::Lookup;

/// DDL refuses types that are nested half as deep. The limit keeps a damaged catalog from overflowing the stack.
const DEPTH_MAX: usize = 2 * datum::composite::DEPTH_MAX + 2;

impl Snapshot {
    /// The type of the values of a descriptor. That of a domain is its base type.
    pub fn type_of(&self, descriptor: &TypeDescriptor) -> Type {
        Resolver::new(self).of_descriptor(descriptor)
    }

    /// The type of a column that is declared with the type of a descriptor.
    pub fn column_type_of(&self, descriptor: &TypeDescriptor) -> ColumnType {
        descriptor.column_type(self.type_of(descriptor))
    }

    /// The row type of a table or view.
    pub fn row_type(&self, table: &TableDescriptor) -> Type {
        Resolver::new(self).of_table(table)
    }

    /// A type as the catalog has it now: an enum may have new values, and a composite type other fields.
    pub fn present_type(&self, ty: Type) -> Type {
        if is_users(ty) { Resolver::new(self).present(ty) } else { ty }
    }

    /// The table or view whose row type, or whose array of rows, has this OID.
    pub fn table_of_type(&self, oid: u32) -> Option<&TableDescriptor> {
        let id = (oid & ROW_TYPE_BIT != 0).then_some(DescriptorId(oid & !ROW_ARRAY_BITS))?;
        self.table_by_id(id).map(|table| &**table)
    }

    /// Any type by its OID: a built-in one, a user's, or an array type. That of a domain is its base type.
    pub fn type_by_oid(&self, oid: u32) -> Option<Type> {
        self.column_type_by_oid(oid).map(|found| found.ty)
    }

    /// Any type or domain by its OID.
    pub fn column_type_by_oid(&self, oid: u32) -> Option<ColumnType> {
        if let Some(found) = Type::from_oid(oid) {
            return Some(found.into());
        }
        let (found, is_array) = match self.table_of_type(oid) {
            Some(table) => (self.row_type(table).into(), oid & ROW_ARRAY_BITS == ROW_ARRAY_BITS),
            None => match self.type_by_id(DescriptorId(oid)) {
                Some(found) => (self.column_type_of(found), false),
                None => (self.column_type_of(self.type_by_array_id(DescriptorId(oid))?), true),
            },
        };
        Some(if is_array { ColumnType { ty: found.ty.array_of()?, ..found } } else { found })
    }

    /// The OID of a type in pg_type. A domain has its own.
    pub fn type_oid(&self, ty: ColumnType) -> u32 {
        match ty.named_domain().and_then(|oid| self.type_by_id(DescriptorId(oid))) {
            Some(domain) if ty.domain().is_some() => domain.id.0,
            Some(domain) => domain.array_id.0,
            None => ty.ty.oid(),
        }
    }

    /// What SQL calls a type, without a length or a precision. A domain has its own name.
    pub fn type_name(&self, ty: ColumnType) -> String {
        match ty.named_domain().and_then(|oid| self.type_by_id(DescriptorId(oid))) {
            Some(domain) => {
                let brackets = if ty.domain().is_some() { "" } else { "[]" };
                format!("{}{brackets}", self.shown_name(domain.schema, &domain.name))
            }
            None => ty.ty.to_string(),
        }
    }

    /// The base type of a domain, below all other domains. Any other type is its own.
    pub fn base_type(&self, ty: ColumnType) -> ColumnType {
        let below = |ty: &ColumnType| {
            let domain = self.type_by_id(DescriptorId(ty.domain()?))?.domain()?;
            Some(ColumnType { typmod: domain.base.typmod, ..*ty })
        };
        std::iter::successors(Some(ty), below).take(DEPTH_MAX).last().unwrap_or(ty)
    }

    /// The composite type with this OID in pg_class.
    pub fn type_by_relation(
        &self,
        database: DescriptorId,
        relation: DescriptorId,
    ) -> Option<&TypeDescriptor> {
        let is_it =
            |ty: &&Arc<TypeDescriptor>| ty.composite().is_some_and(|found| found.relation == relation);
        let search = self.search_for(Lookup::Name(crate::ObjectName::Part(relation)));
        let id = self.owners(database, &[relation]).types().find(is_it).map(|ty| ty.id);
        drop(search);
        self.type_by_id(id?).map(|ty| &**ty)
    }

    /// A type, table or view, and all that contain values of its type, directly or through others.
    pub fn containers_of(&self, database: DescriptorId, id: DescriptorId) -> BTreeSet<DescriptorId> {
        let (mut found, mut pending) = (BTreeSet::from([id]), vec![id]);
        while let Some(inner) = pending.pop() {
            let _search = self.search_for(Lookup::Containers(inner));
            let users = self.subset(database, self.index.find(Entry::Uses(inner)).collect());
            let is_it = |part: ColumnType| user_type_id(part) == Some(inner);
            let types = users.types().filter(|ty| ty.kind.parts().into_iter().any(is_it));
            let tables = users.tables().filter(|table| table.columns.iter().any(|column| is_it(column.ty)));
            let outer = types.map(|ty| ty.id).chain(tables.map(|table| table.id));
            pending.extend(outer.filter(|outer| found.insert(*outer)));
        }
        found
    }

    /// The name of a type includes the schema unless that is `public`, because stored expressions are parsed under any
    /// search path.
    pub fn shown_name(&self, schema: DescriptorId, name: &str) -> String {
        match self.schema_by_id(schema) {
            Some(schema) if schema.name != "public" => {
                format!("{}.{}", quote_name(&schema.name), quote_name(name))
            }
            _ => quote_name(name),
        }
    }
}

impl TypeDescriptor {
    /// The type of a column that is declared with it, given the type of its values.
    pub fn column_type(&self, values: Type) -> ColumnType {
        match self.domain() {
            Some(domain) => ColumnType::of_domain(self.id.0, values).collated(domain.base.collation),
            None => values.into(),
        }
    }
}

/// Whether the values of a type point to a version of a user's type: rows, and arrays of users' types.
pub fn values_name_type(ty: Type) -> bool {
    is_users(ty) && matches!(ty, Type::Composite(_) | Type::Array(_))
}

/// Converts a value to another version of its type, as storing and reading it would. Bytes are a value that
/// [`crate::encoding`] could not decode without the type's definition.
pub fn renewed_value(value: &Datum, ty: Type) -> datum::Result<Datum> {
    if let Datum::Bytea(bytes) = value {
        return codec::take_datum(&mut &bytes[..], ty);
    }
    let mut bytes = Vec::new();
    codec::put_datum(&mut bytes, value);
    codec::take_datum(&mut bytes.as_slice(), ty)
}

/// The row type of a table, with the types that its columns have in the descriptor.
pub(crate) fn row_definition(table: &TableDescriptor, shown: String) -> CompositeDefinition {
    let field = |c: &ColumnDescriptor| Field { id: c.id, name: c.name.as_str().into(), ty: c.ty };
    let fields = table.columns.iter().filter(|column| !column.hidden).map(field).collect();
    let (oid, array_oid) = (ROW_TYPE_BIT | table.id.0, ROW_ARRAY_BITS | table.id.0);
    CompositeDefinition {
        oid,
        array_oid,
        name: table.name.clone(),
        shown,
        fields,
        field_oids: Arc::default(),
    }
}

/// Looks at each descriptor only once, however often the types contain each other.
struct Resolver<'s> {
    snapshot: &'s Snapshot,
    done: BTreeMap<DescriptorId, Type>,
    depth: usize,
}

impl<'s> Resolver<'s> {
    fn new(snapshot: &'s Snapshot) -> Resolver<'s> {
        Resolver { snapshot, done: BTreeMap::new(), depth: 0 }
    }

    fn present(&mut self, ty: Type) -> Type {
        let Some(id) = user_type_id(ty.into()).filter(|_| self.depth < DEPTH_MAX) else { return ty };
        let found = match self.done.get(&id) {
            Some(found) => *found,
            None => {
                // A type that contains itself ends here. DDL refuses it afterwards.
                self.done.insert(id, ty.innermost());
                self.depth += 1;
                let found = match (self.snapshot.type_by_id(id), self.snapshot.table_by_id(id)) {
                    (Some(descriptor), _) => self.of_descriptor(descriptor),
                    (_, Some(table)) => self.of_table(table),
                    _ => ty.innermost(),
                };
                self.depth -= 1;
                self.done.insert(id, found);
                found
            }
        };
        if matches!(ty, Type::Array(_)) { found.array_of().unwrap_or(ty) } else { found }
    }

    fn of_descriptor(&mut self, descriptor: &TypeDescriptor) -> Type {
        let shown = self.snapshot.shown_name(descriptor.schema, &descriptor.name);
        match &descriptor.kind {
            TypeKind::Enum => descriptor.ty(shown),
            TypeKind::Domain(domain) => self.present(domain.base.ty),
            TypeKind::Range(range) => {
                let partner = self.snapshot.type_by_id(range.partner);
                let partner = partner.map(|ty| ty.identity(self.snapshot.shown_name(ty.schema, &ty.name)));
                range.ty(descriptor.identity(shown), partner)
            }
            TypeKind::Composite(composite) => {
                let (oid, array_oid, name) =
                    (descriptor.id.0, descriptor.array_id.0, descriptor.name.clone());
                let (fields, field_oids) = (composite.fields.as_slice().into(), Arc::default());
                self.complete(CompositeDefinition { oid, array_oid, name, shown, fields, field_oids })
            }
        }
    }

    fn of_table(&mut self, table: &TableDescriptor) -> Type {
        self.complete(row_definition(table, self.snapshot.shown_name(table.schema, &table.name)))
    }

    fn complete(&mut self, mut definition: CompositeDefinition) -> Type {
        for field in Arc::make_mut(&mut definition.fields) {
            field.ty.ty = self.present(field.ty.ty);
        }
        definition.field_oids =
            definition.fields.iter().map(|field| self.snapshot.type_oid(field.ty)).collect();
        definition.intern()
    }
}
