//! User-defined types in pg_type and pg_enum, and their names in `format_type` and regtype.

use catalog::names::name_parts;
use catalog::system_tables::pg_catalog::*;
use catalog::{CatalogView, DescriptorId, SessionCatalog, TypeDescriptor};
use datum::{Batch, Datum, Result};
use sql::deparse::{qualified, quote_identifier};

use super::procs::io_function;
use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_ENUM, pg_enum)];

fn pg_enum(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_ENUM);
    for ty in ctx.catalog.snapshot.types(ctx.catalog.database) {
        for label in &ty.labels {
            rows.push([
                ("oid", oid(label.oid)),
                ("enumtypid", oid(ty.id)),
                ("enumsortorder", Datum::Float4(label.sort_order)),
                ("enumlabel", text(&label.name)),
            ]);
        }
    }
    Ok(rows.done())
}

/// Adds the rows of user-defined types to pg_type: for each type one row, and one for its array type.
pub fn type_rows(ctx: &VirtualContext<'_>, rows: &mut Rows) {
    for ty in ctx.catalog.snapshot.types(ctx.catalog.database) {
        let functions = |names: [&str; 4]| {
            let columns = ["typinput", "typoutput", "typreceive", "typsend"];
            columns.into_iter().zip(names.map(io_function))
        };
        let common = [
            ("typnamespace", oid(ty.schema)),
            ("typowner", ctx.role(&ty.owner)),
            ("typisdefined", Datum::Bool(true)),
            ("typdelim", text(",")),
            ("typalign", text("i")),
            ("typtypmod", Datum::Int4(-1)),
        ];
        let own = [
            ("oid", oid(ty.id)),
            ("typname", text(&ty.name)),
            ("typlen", Datum::Int2(4)),
            ("typbyval", Datum::Bool(true)),
            ("typtype", text("e")),
            ("typcategory", text("E")),
            ("typarray", oid(ty.array_id)),
            ("typstorage", text("p")),
            ("typacl", super::acl::of_object(&ctx.catalog.snapshot, ty.id)),
        ];
        let io = functions(["enum_in", "enum_out", "enum_recv", "enum_send"]);
        rows.push(common.clone().into_iter().chain(own).chain(io));
        let array = [
            ("oid", oid(ty.array_id)),
            ("typname", text(array_name(ty))),
            ("typlen", Datum::Int2(-1)),
            ("typtype", text("b")),
            ("typcategory", text("A")),
            ("typelem", oid(ty.id)),
            ("typsubscript", io_function("array_subscript_handler")),
            ("typanalyze", io_function("array_typanalyze")),
            ("typstorage", text("x")),
        ];
        let io = functions(["array_in", "array_out", "array_recv", "array_send"]);
        rows.push(common.into_iter().chain(array).chain(io));
    }
}

fn array_name(ty: &TypeDescriptor) -> String {
    format!("_{}", ty.name)
}

/// Finds a user-defined type by its OID or that of its array type. The flag is true for the latter.
fn find(catalog: &SessionCatalog, id: DescriptorId) -> Option<(&TypeDescriptor, bool)> {
    let found = catalog.snapshot.types(catalog.database).find(|t| t.id == id || t.array_id == id)?;
    Some((&**found, found.array_id == id))
}

fn is_first(catalog: &SessionCatalog, ty: &TypeDescriptor) -> bool {
    let mut path = catalog.path.iter();
    path.find(|schema| catalog.snapshot.user_type(schema.id, &ty.name).is_some())
        .is_some_and(|schema| schema.id == ty.schema)
}

/// pg_type_is_visible; `None` if it is not a user-defined type.
pub fn is_visible(catalog: &SessionCatalog, id: DescriptorId) -> Option<bool> {
    find(catalog, id).map(|(ty, _)| is_first(catalog, ty))
}

/// The result of format_type: with the schema unless the search path finds the type.
pub fn type_name(catalog: &SessionCatalog, id: u32) -> Option<String> {
    let (ty, array) = find(catalog, DescriptorId(id))?;
    let name = match catalog.snapshot.schema_by_id(ty.schema) {
        Some(schema) if !is_first(catalog, ty) => qualified(&schema.name, &ty.name),
        _ => quote_identifier(&ty.name),
    };
    Some(if array { format!("{name}[]") } else { name })
}

/// The OID of a user-defined type for the text of a `::regtype`: `mood`, `s.mood`, `mood[]`, `_mood`.
pub fn type_oid(catalog: &SessionCatalog, name: &str) -> Option<u32> {
    let (element, array) = match name.trim().strip_suffix("[]") {
        Some(element) => (element, true),
        None => (name, false),
    };
    let parts = name_parts(element);
    let find = |name: &str| match parts.as_slice() {
        [_] => catalog.path.iter().find_map(|schema| catalog.snapshot.user_type(schema.id, name)),
        [schema, _] => catalog.snapshot.user_type(catalog.schema(schema)?.id, name),
        _ => None,
    };
    let last = parts.last()?;
    match (find(last), last.strip_prefix('_')) {
        (Some(found), _) => Some(if array { found.array_id.0 } else { found.id.0 }),
        (None, Some(element)) if !array => find(element).map(|found| found.array_id.0),
        _ => None,
    }
}
