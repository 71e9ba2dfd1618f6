//! User-defined types and the row types of tables: their rows in pg_type, pg_class and pg_constraint, and their names in
//! `format_type` and regtype.

use catalog::names::name_parts;
use catalog::{CatalogView, DescriptorId, SessionCatalog, TypeDescriptor, TypeKind};
use datum::composite::{ROW_ARRAY_BITS, ROW_TYPE_BIT};
use datum::{ColumnType, Datum, Type};
use sql::deparse::{qualified, quote_identifier};

use super::VirtualContext;
use super::procs::io_function;
use super::rows::{Rows, oid, optional, text};

type Values = Vec<(&'static str, Datum)>;

/// The name and the OIDs of a type.
struct TypeIdentity<'a> {
    oid: u32,
    array_oid: u32,
    schema: DescriptorId,
    name: &'a str,
    owner: &'a str,
}

impl<'a> TypeIdentity<'a> {
    fn of_type(ty: &'a TypeDescriptor) -> TypeIdentity<'a> {
        TypeIdentity {
            oid: ty.id.0,
            array_oid: ty.array_id.0,
            schema: ty.schema,
            name: &ty.name,
            owner: &ty.owner,
        }
    }

    fn of_table(table: &'a catalog::TableDescriptor) -> TypeIdentity<'a> {
        let (oid, array_oid) = (ROW_TYPE_BIT | table.id.0, ROW_ARRAY_BITS | table.id.0);
        TypeIdentity { oid, array_oid, schema: table.schema, name: &table.name, owner: &table.owner }
    }

    fn by_oid(catalog: &'a SessionCatalog, oid: u32) -> Option<TypeIdentity<'a>> {
        let (snapshot, id) = (&catalog.snapshot, DescriptorId(oid));
        match snapshot.table_of_type(oid) {
            Some(table) => Some(TypeIdentity::of_table(table)),
            None => {
                let found = snapshot.type_by_id(id).or_else(|| snapshot.type_by_array_id(id));
                found.filter(|ty| ty.database == catalog.database).map(|ty| TypeIdentity::of_type(ty))
            }
        }
    }

    fn by_name(catalog: &'a SessionCatalog, schema: DescriptorId, name: &str) -> Option<TypeIdentity<'a>> {
        let found = catalog.snapshot.user_type(schema, name).map(|ty| TypeIdentity::of_type(ty));
        found.or_else(|| catalog.snapshot.table(schema, name).map(|table| TypeIdentity::of_table(table)))
    }

    /// Whether the search path finds it.
    fn is_first(&self, catalog: &SessionCatalog) -> bool {
        let first =
            catalog.path.iter().find_map(|schema| TypeIdentity::by_name(catalog, schema.id, self.name));
        first.is_some_and(|first| first.schema == self.schema)
    }
}

/// Adds the rows of user-defined types and row types to pg_type: for each type one row, and one for its array type.
pub fn type_rows(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    let snapshot = &ctx.catalog.snapshot;
    let composite = |relation| {
        (Type::Record, vec![("typtype", text("c")), ("typcategory", text("C")), ("typrelid", oid(relation))])
    };
    let types = ctx.objects.types().map(|ty| {
        let (like, mut own) = match &ty.kind {
            TypeKind::Enum => (snapshot.type_of(ty), vec![("typtype", text("e"))]),
            TypeKind::Range(range) => {
                (snapshot.type_of(ty), vec![("typtype", text(if range.is_multirange { "m" } else { "r" }))])
            }
            TypeKind::Composite(found) => composite(found.relation),
            TypeKind::Domain(domain) => {
                let base = ColumnType { ty: snapshot.type_of(ty), ..domain.base };
                let own = vec![
                    ("typtype", text("d")),
                    ("typinput", io_function("domain_in")),
                    ("typreceive", io_function("domain_recv")),
                    ("typbasetype", Datum::Oid(snapshot.type_oid(base))),
                    ("typtypmod", Datum::Int4(base.shown_typmod())),
                    (
                        "typndims",
                        Datum::Int4(i32::from(matches!(base.ty, Type::Array(_)) && base.domain().is_none())),
                    ),
                    ("typnotnull", Datum::Bool(domain.not_null)),
                    ("typcollation", Datum::Oid(base.collation_oid())),
                    ("typdefault", optional(domain.default.as_ref())),
                    ("typdefaultbin", optional(domain.default.as_ref())),
                ];
                (base.ty, own)
            }
        };
        own.push(("typacl", super::acl::of_object(ctx.catalog, ty.id)));
        (TypeIdentity::of_type(ty), (like, own))
    });
    let tables = ctx.objects.tables().map(|table| (TypeIdentity::of_table(table), composite(table.id)));
    for (named, (like, own)) in types.chain(tables) {
        push_type(ctx, rows, &named, like, own);
    }
}

/// `like` is the type whose length, alignment and functions it has, unless `own` has others.
fn push_type(ctx: &VirtualContext<'_>, rows: &mut Rows, named: &TypeIdentity<'_>, like: Type, own: Values) {
    const ARRAY_FUNCTIONS: [&str; 4] = ["array_in", "array_out", "array_recv", "array_send"];
    let (facts, is_array) = (like.facts(), matches!(like, Type::Array(_)));
    let functions = |names: [&str; 4]| {
        ["typinput", "typoutput", "typreceive", "typsend"].into_iter().zip(names.map(io_function))
    };
    let common = [
        ("typnamespace", oid(named.schema)),
        ("typowner", ctx.role(named.owner)),
        ("typisdefined", Datum::Bool(true)),
        ("typdelim", text(",")),
        ("typalign", text(if facts.align == 'd' { "d" } else { "i" })),
        ("typtypmod", Datum::Int4(-1)),
        ("typcollation", Datum::Oid(facts.collation)),
    ];
    let scalar = [
        ("oid", Datum::Oid(named.oid)),
        ("typname", text(named.name)),
        ("typlen", Datum::Int2(like.len())),
        ("typbyval", Datum::Bool(facts.by_value && !is_array)),
        ("typcategory", text(like.category().to_string())),
        ("typarray", Datum::Oid(named.array_oid)),
        ("typstorage", text(if is_array { 'x' } else { facts.storage }.to_string())),
    ];
    let io = functions(if is_array { ARRAY_FUNCTIONS } else { facts.functions });
    rows.push(common.clone().into_iter().chain(scalar).chain(io).chain(own));
    let array = [
        ("oid", Datum::Oid(named.array_oid)),
        ("typname", text(datum::text::truncate_name(&format!("_{}", named.name)))),
        ("typlen", Datum::Int2(-1)),
        ("typtype", text("b")),
        ("typcategory", text("A")),
        ("typelem", Datum::Oid(named.oid)),
        ("typsubscript", io_function("array_subscript_handler")),
        ("typanalyze", io_function("array_typanalyze")),
        ("typstorage", text("x")),
    ];
    rows.push(common.into_iter().chain(array).chain(functions(ARRAY_FUNCTIONS)));
}

/// Adds the composite types to pg_class.
pub fn class_rows(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    for ty in ctx.objects.types() {
        let Some(composite) = ty.composite() else { continue };
        rows.push([
            ("oid", oid(composite.relation)),
            ("relname", text(&ty.name)),
            ("relnamespace", oid(ty.schema)),
            ("reltype", oid(ty.id)),
            ("relowner", ctx.role(&ty.owner)),
            ("reltuples", Datum::Float4(-1.0)),
            ("relpersistence", text("p")),
            ("relkind", text("c")),
            ("relnatts", Datum::Int2(composite.fields.last().map_or(0, |field| field.id as i16))),
            ("relispopulated", Datum::Bool(true)),
            ("relreplident", text("n")),
        ]);
    }
}

/// Adds the constraints of domains to pg_constraint.
pub fn constraint_rows(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    for ty in ctx.objects.types() {
        let Some(domain) = ty.domain() else { continue };
        for check in &domain.checks {
            rows.push([
                ("oid", oid(check.oid)),
                ("conname", text(&check.name)),
                ("connamespace", oid(ty.schema)),
                ("contype", text("c")),
                ("convalidated", Datum::Bool(!check.not_valid)),
                ("contypid", oid(ty.id)),
                ("conislocal", Datum::Bool(true)),
                ("confupdtype", text(" ")),
                ("confdeltype", text(" ")),
                ("confmatchtype", text(" ")),
                ("conbin", text(datum::semantics::unmarked(&check.expr))),
            ]);
        }
    }
}

/// The schema and the name of a user-defined type, a row type or an array of one, as pg_type has them.
pub fn schema_and_name(catalog: &SessionCatalog, oid: u32) -> Option<(DescriptorId, String)> {
    let found = TypeIdentity::by_oid(catalog, oid)?;
    Some((found.schema, format!("{}{}", if found.oid == oid { "" } else { "_" }, found.name)))
}

/// The schema and the name of any type, as pg_type has them.
pub fn type_schema_and_name(catalog: &SessionCatalog, ty: ColumnType) -> (DescriptorId, String) {
    schema_and_name(catalog, catalog.snapshot.type_oid(ty)).unwrap_or_else(|| {
        let schema = super::extensions::schema_of(catalog, ty.ty.oid());
        (schema.unwrap_or(catalog::system::PG_CATALOG), ty.ty.pg_name().into_owned())
    })
}

/// pg_type_is_visible; `None` if it is a built-in type.
pub fn is_visible(catalog: &SessionCatalog, id: DescriptorId) -> Option<bool> {
    TypeIdentity::by_oid(catalog, id.0).map(|found| found.is_first(catalog))
}

/// The result of format_type: with the schema unless the search path finds the type.
pub fn type_name(catalog: &SessionCatalog, id: u32) -> Option<String> {
    let found = TypeIdentity::by_oid(catalog, id)?;
    let name = match catalog.snapshot.schema_by_id(found.schema) {
        Some(schema) if !found.is_first(catalog) => qualified(&schema.name, found.name),
        _ => quote_identifier(found.name),
    };
    Some(if found.array_oid == id { format!("{name}[]") } else { name })
}

/// The OID of the type with this name in a schema.
pub fn oid_in(catalog: &SessionCatalog, schema: DescriptorId, name: &str) -> Option<u32> {
    TypeIdentity::by_name(catalog, schema, name).map(|found| found.oid)
}

/// The OID of a user-defined type for the text of a `::regtype`: `mood`, `s.mood`, `mood[]`, `_mood`.
pub fn type_oid(catalog: &SessionCatalog, name: &str) -> Option<u32> {
    let (element, array) = match name.trim().strip_suffix("[]") {
        Some(element) => (element, true),
        None => (name, false),
    };
    let parts = name_parts(element);
    let find = |name: &str| match parts.as_slice() {
        [_] => catalog.path.iter().find_map(|schema| TypeIdentity::by_name(catalog, schema.id, name)),
        [schema, _] => TypeIdentity::by_name(catalog, catalog.schema(schema)?.id, name),
        _ => None,
    };
    let last = parts.last()?;
    match (find(last), last.strip_prefix('_')) {
        (Some(found), _) => Some(if array { found.array_oid } else { found.oid }),
        (None, Some(element)) if !array => find(element).map(|found| found.array_oid),
        _ => None,
    }
}
