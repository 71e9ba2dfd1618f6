//! Functions on privileges and access control lists.

use catalog::system_tables::pg_catalog::{PG_CLASS, PG_DATABASE, PG_NAMESPACE, PG_PROC, PG_TYPE};
use datum::{Datum, Result, Type};

use super::{CatalogCall, CatalogFunction, function, oid, rows_of};

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("acldefault", acldefault),
    function("aclexplode", aclexplode),
    function("aclitemin", aclitemin),
    function("makeaclitem", makeaclitem),
    function("has_table_privilege", has_privilege),
    function("has_schema_privilege", has_privilege),
    function("has_database_privilege", has_privilege),
    function("has_column_privilege", has_privilege),
    function("has_any_column_privilege", has_privilege),
    function("has_sequence_privilege", has_privilege),
    function("has_function_privilege", has_privilege),
    function("has_type_privilege", has_privilege),
    function("has_language_privilege", has_privilege),
    function("has_tablespace_privilege", has_privilege),
    function("has_foreign_data_wrapper_privilege", has_privilege),
    function("has_server_privilege", has_privilege),
    function("has_parameter_privilege", has_privilege),
    function("pg_get_acl", pg_get_acl),
    function("pg_has_role", |call| call.inquiry().has_role(call.args)),
    function("row_security_active", row_security_active),
];

fn acldefault(call: &CatalogCall<'_>) -> Result<Datum> {
    let [kind, owner] = call.args()?;
    crate::acl::default(call.catalog, kind.as_str().unwrap_or_default(), oid(owner))
}

fn aclexplode(call: &CatalogCall<'_>) -> Result<Datum> {
    let [acl] = call.args()?;
    let rows = crate::acl::explode(call.snapshot(), acl)?;
    Ok(rows_of(&[Type::Oid, Type::Oid, Type::Text, Type::Bool], rows.into_iter()))
}

fn aclitemin(call: &CatalogCall<'_>) -> Result<Datum> {
    let [text] = call.args()?;
    crate::acl::read(call.snapshot(), text.as_str().unwrap_or_default())
}

fn makeaclitem(call: &CatalogCall<'_>) -> Result<Datum> {
    let [grantee, grantor, names] = call.args()?;
    let names = names.as_str().unwrap_or_default();
    crate::acl::make(call.snapshot(), [oid(grantee), oid(grantor)], names, call.flag(3))
}

fn pg_get_acl(call: &CatalogCall<'_>) -> Result<Datum> {
    let [class, id, column] = call.args()?;
    let (catalog, id) = (call.catalog, oid(id));
    Ok(match (oid(class).0, oid(column).0) {
        (class, 0) if class == PG_CLASS.oid => crate::acl::of_relation(catalog, id),
        (class, column) if class == PG_CLASS.oid => crate::acl::of_column(catalog, id, column),
        (class, _) if class == PG_NAMESPACE.oid => crate::acl::of_schema(catalog, id),
        (class, _) if class == PG_DATABASE.oid => crate::acl::of_database(catalog, id),
        (class, _) if class == PG_PROC.oid || class == PG_TYPE.oid => crate::acl::of_object(catalog, id),
        _ => Datum::Null,
    })
}

fn has_privilege(call: &CatalogCall<'_>) -> Result<Datum> {
    let what = call.name.trim_start_matches("has_").trim_end_matches("_privilege");
    call.inquiry().has_privilege(what, call.args)
}

fn row_security_active(call: &CatalogCall<'_>) -> Result<Datum> {
    let [table] = call.args()?;
    call.inquiry().row_security_active(table)
}
