//! Functions on privileges and access control lists.

use datum::{Datum, Result, Type};

use super::{CatalogCall, CatalogFunction, function, oid, rows_of};

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("acldefault", acldefault),
    function("aclexplode", aclexplode),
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
    function("pg_has_role", |call| call.inquiry().has_role(call.args)),
    function("row_security_active", row_security_active),
];

fn acldefault(call: &CatalogCall<'_>) -> Result<Datum> {
    let [kind, owner] = call.args()?;
    crate::acl::default(call.snapshot(), kind.as_str().unwrap_or_default(), oid(owner))
}

fn aclexplode(call: &CatalogCall<'_>) -> Result<Datum> {
    let [acl] = call.args()?;
    let rows = crate::acl::explode(call.snapshot(), acl.as_array().map_or(&[][..], |array| &array.items))?;
    Ok(rows_of(&[Type::Oid, Type::Oid, Type::Text, Type::Bool], rows.into_iter()))
}

fn has_privilege(call: &CatalogCall<'_>) -> Result<Datum> {
    let what = call.name.trim_start_matches("has_").trim_end_matches("_privilege");
    call.inquiry().has_privilege(what, call.args)
}

fn row_security_active(call: &CatalogCall<'_>) -> Result<Datum> {
    let [table] = call.args()?;
    call.inquiry().row_security_active(table)
}
