//! Functions between the names and the OIDs of objects: regclass and similar types, `format_type`, and
//! `pg_…_is_visible`.

use base::unicode;
use catalog::access::Privileges;
use catalog::names::{name_parts, regclass, regclass_name, split_identifiers, without_spaces};
use catalog::*;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql::deparse::quote_identifier;

use super::definitions::argument_list;
use super::{CatalogCall, CatalogFunction, function, missing, missing_relation, oid, optional};
use crate::procs::{PROCS, proc_by_oid};
use crate::types::PSEUDO_TYPES;

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("format_type", formatted_type),
    function("oidvectortypes", oidvectortypes),
    function("pg_get_userbyid", pg_get_userbyid),
    // The input of a type fails for an unknown name, where `to_reg…` returns NULL.
    function("regclassin", regclassin),
    function("regcollationin", regcollationin),
    function("regconfigin", |call| text_search_object(call, Type::RegConfig)),
    function("regdictionaryin", |call| text_search_object(call, Type::RegDictionary)),
    function("regnamespacein", regnamespacein),
    function("regoperatorin", regoperin),
    function("regoperin", regoperin),
    function("regprocedurein", regprocedurein),
    function("regprocin", regprocin),
    function("regrolein", regrolein),
    function("regtypein", regtypein),
    function("to_regclass", regclassin),
    function("to_regcollation", |call| null_if_unknown(regcollationin(call))),
    function("to_regnamespace", regnamespacein),
    function("to_regoper", |call| null_if_unknown(regoperin(call))),
    function("to_regoperator", |call| null_if_unknown(regoperin(call))),
    function("to_regproc", regprocin),
    function("to_regprocedure", regprocedurein),
    function("to_regrole", |call| null_if_unknown(regrolein(call))),
    function("to_regtype", regtypein),
    function("regclassout", |call| output(call, Type::RegClass)),
    function("regnamespaceout", |call| output(call, Type::RegNamespace)),
    function("regcollationout", |call| output(call, Type::RegCollation)),
    function("regconfigout", |call| output(call, Type::RegConfig)),
    function("regdictionaryout", |call| output(call, Type::RegDictionary)),
    function("regoperatorout", |call| output(call, Type::RegOperator)),
    function("regoperout", |call| output(call, Type::RegOper)),
    function("regprocedureout", |call| output(call, Type::RegProcedure)),
    function("regprocout", |call| output(call, Type::RegProc)),
    function("regroleout", |call| output(call, Type::RegRole)),
    function("regtypeout", |call| output(call, Type::RegType)),
    function("pg_table_is_visible", visibility),
    function("pg_type_is_visible", visibility),
    function("pg_function_is_visible", visibility),
    function("pg_operator_is_visible", visibility),
    function("pg_opclass_is_visible", visibility),
    function("pg_opfamily_is_visible", visibility),
    function("pg_collation_actual_version", pg_collation_actual_version),
    function("pg_database_collation_actual_version", |call| Ok(database_version(call, call.id()))),
    function("pg_collation_is_visible", visibility),
    function("pg_conversion_is_visible", visibility),
    function("pg_statistics_obj_is_visible", visibility),
    function("pg_ts_config_is_visible", visibility),
    function("pg_ts_dict_is_visible", visibility),
    function("pg_ts_parser_is_visible", visibility),
    function("pg_ts_template_is_visible", visibility),
    function(sql_eval::search::definitions::SESSION_FUNCTION, text_search_definition),
];

fn formatted_type(call: &CatalogCall<'_>) -> Result<Datum> {
    let [ty, typmod] = call.args()?;
    Ok(optional(format_type(call.catalog, ty, typmod)))
}

fn oidvectortypes(call: &CatalogCall<'_>) -> Result<Datum> {
    let [types] = call.args()?;
    let types = types.as_array().map_or(&[][..], |array| &array.items);
    let names: Vec<String> =
        types.iter().filter_map(|ty| format_type(call.catalog, ty, &Datum::Null)).collect();
    Ok(Datum::text(names.join(", ")))
}

fn pg_get_userbyid(call: &CatalogCall<'_>) -> Result<Datum> {
    Ok(Datum::text(match call.snapshot().role_by_id(call.id()) {
        Some(role) => role.name.clone(),
        None => format!("unknown (OID={})", call.id().0),
    }))
}

/// Whether the call is one of `to_reg…`, which returns NULL for an unknown name.
fn is_lenient(call: &CatalogCall<'_>) -> bool {
    call.name.starts_with("to_")
}

fn null_if_unknown(found: Result<Datum>) -> Result<Datum> {
    found.or_else(|error| match error.code() {
        sqlstate::UNDEFINED_OBJECT | sqlstate::UNDEFINED_FUNCTION => Ok(Datum::Null),
        _ => Err(error),
    })
}

fn regclassin(call: &CatalogCall<'_>) -> Result<Datum> {
    let [name] = call.args()?;
    let name = name.as_str().unwrap_or_default();
    match relation(call, name)? {
        Some(id) => Ok(Datum::Oid(id.0)),
        None if is_lenient(call) => Ok(Datum::Null),
        None => Err(missing_relation(name)),
    }
}

/// The relation with this name. A name with a schema needs USAGE on the schema.
pub(super) fn relation(call: &CatalogCall<'_>, name: &str) -> Result<Option<DescriptorId>> {
    let found = regclass(call.catalog, name);
    if name.contains('.')
        && let Some(schema) = found.and_then(|id| call.rights.object(id)?.schema)
        && Some(schema) != call.catalog.temporary
    {
        call.rights.require(schema, Privileges::USAGE)?;
    }
    Ok(found)
}

fn regcollationin(call: &CatalogCall<'_>) -> Result<Datum> {
    let [text] = call.args()?;
    let (catalog, parts) = (call.catalog, catalog::names::name_parts(text.as_str().unwrap_or_default()));
    let found = match parts.as_slice() {
        [name] => catalog.path.iter().find_map(|schema| catalog.collation(schema.id, name)),
        [schema, name] => {
            let schema = catalog.schema(schema).map(|schema| schema.id);
            if let Some(schema) = schema.filter(|id| Some(*id) != catalog.temporary) {
                call.rights.require(schema, Privileges::USAGE)?;
            }
            schema.and_then(|schema| catalog.collation(schema, name))
        }
        _ => None,
    };
    found.map(|found| Datum::Oid(found.id.0)).ok_or_else(|| {
        let message = format!("collation \"{}\" for encoding \"UTF8\" does not exist", parts.join("."));
        Error::new(sqlstate::UNDEFINED_OBJECT, message)
    })
}

/// The version of the sort keys that this program makes for a collation.
fn pg_collation_actual_version(call: &CatalogCall<'_>) -> Result<Datum> {
    let id = call.id();
    if id.0 == datum::collation::DEFAULT_OID {
        return Ok(database_version(call, call.catalog.database));
    }
    let found = call.catalog.collation_by_id(id).ok_or_else(|| {
        Error::new(sqlstate::UNDEFINED_OBJECT, format!("collation with OID {} does not exist", id.0))
    })?;
    Ok(optional(found.definition.version()))
}

fn database_version(call: &CatalogCall<'_>, id: DescriptorId) -> Datum {
    optional(call.snapshot().database_by_id(id).and_then(|own| own.collation?.rules().definition().version()))
}

fn text_search_object(call: &CatalogCall<'_>, ty: Type) -> Result<Datum> {
    let [text] = call.args()?;
    let Some(text) = text.as_str() else { return Ok(Datum::Null) };
    catalog::text_search::require_usage(call.catalog, text)?;
    catalog::text_search::find(call.catalog, &call.catalog.path, ty, text).map(Datum::Oid)
}

/// See [`sql_eval::search::definitions`].
fn text_search_definition(call: &CatalogCall<'_>) -> Result<Datum> {
    let bytes = catalog::text_search::encode(call.catalog, call.catalog.auxiliary(call.id()).as_slice())?;
    Ok(Datum::Bytea(bytes.into()))
}

fn regnamespacein(call: &CatalogCall<'_>) -> Result<Datum> {
    let [name] = call.args()?;
    let text = name.as_str().unwrap_or_default();
    match split_identifiers(text).first().and_then(|name| call.catalog.schema(name)) {
        Some(schema) => Ok(Datum::Oid(schema.id.0)),
        None if is_lenient(call) => Ok(Datum::Null),
        None if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) => {
            Ok(Datum::Oid(text.parse().unwrap_or(0)))
        }
        None => Err(missing(sqlstate::INVALID_SCHEMA_NAME, "schema", name)),
    }
}

fn regoperin(call: &CatalogCall<'_>) -> Result<Datum> {
    let [text] = call.args()?;
    let written = text.as_str().unwrap_or_default();
    let found = super::operators::find(call.catalog, written);
    found.map(Datum::Oid).ok_or_else(|| missing(sqlstate::UNDEFINED_FUNCTION, "operator", text))
}

fn regprocedurein(call: &CatalogCall<'_>) -> Result<Datum> {
    let [name] = call.args()?;
    let text = name.as_str().unwrap_or_default();
    if text.trim_end().ends_with(')')
        && let Some(found) = user_routine(call, text)?
    {
        return Ok(found);
    }
    match crate::extensions::procedure(call.catalog, text) {
        Some(found) => Ok(Datum::Oid(found)),
        None if is_lenient(call) => Ok(Datum::Null),
        None => Err(missing(sqlstate::UNDEFINED_FUNCTION, "function", name)),
    }
}

fn regprocin(call: &CatalogCall<'_>) -> Result<Datum> {
    let [name] = call.args()?;
    let text = name.as_str().unwrap_or_default();
    if !text.trim_end().ends_with(')')
        && let Some(found) = user_routine(call, text)?
    {
        return Ok(found);
    }
    let plain = unicode::to_lowercase(text.strip_prefix("pg_catalog.").unwrap_or(text).trim_matches('"'));
    match crate::extensions::functions_found(call.catalog, text).as_slice() {
        [one] => Ok(Datum::Oid(one.oid)),
        _ if is_lenient(call) => Ok(Datum::Null),
        _ if plain == "-" => Ok(Datum::Oid(0)),
        [] => Err(missing(sqlstate::UNDEFINED_FUNCTION, "function", name)),
        _ => {
            Err(Error::new(sqlstate::AMBIGUOUS_FUNCTION, format!("more than one function named \"{plain}\"")))
        }
    }
}

/// The result for a text that names a user's routine. `None` if the built-in functions must be searched.
fn user_routine(call: &CatalogCall<'_>, text: &str) -> Result<Option<Datum>> {
    if !call.snapshot().has_routines() {
        return Ok(None);
    }
    match sql::routine_of_text(text, call.catalog) {
        Err(_) if is_lenient(call) => Ok(Some(Datum::Null)),
        found => Ok(found?.map(|routine| Datum::Oid(routine.id.0))),
    }
}

fn regrolein(call: &CatalogCall<'_>) -> Result<Datum> {
    let [text] = call.args()?;
    let parts = name_parts(text.as_str().unwrap_or_default());
    let folded = parts.first().filter(|_| parts.len() == 1).and_then(|name| call.snapshot().role(name));
    // Earlier versions took the name as it is written.
    let role = folded.or_else(|| call.snapshot().role(&plain_name(text)));
    role.map(|role| Datum::Oid(role.id.0)).ok_or_else(|| missing(sqlstate::UNDEFINED_OBJECT, "role", text))
}

fn regtypein(call: &CatalogCall<'_>) -> Result<Datum> {
    let [name] = call.args()?;
    call.inquiry().require_schema_of(name)?;
    match type_oid(call.catalog, name) {
        Some(found) => Ok(Datum::Oid(found)),
        None if is_lenient(call) => Ok(Datum::Null),
        None => Err(missing(sqlstate::UNDEFINED_OBJECT, "type", name)),
    }
}

fn output(call: &CatalogCall<'_>, ty: Type) -> Result<Datum> {
    Ok(Datum::text(object_name(call.catalog, ty, call.id())))
}

fn visibility(call: &CatalogCall<'_>) -> Result<Datum> {
    Ok(is_visible(call.catalog, call.name.trim_end_matches("_is_visible"), call.id()))
}

/// Whether the search path finds an object without its schema; NULL if the OID is unknown.
fn is_visible(catalog: &SessionCatalog, object: &str, id: DescriptorId) -> Datum {
    if let Some(visible) = crate::extensions::is_visible(catalog, id.0) {
        return Datum::Bool(visible);
    }
    let snapshot = &catalog.snapshot;
    match object {
        "pg_table" => {
            let found = if let Some(table) = snapshot.table_by_id(id) {
                Some((table.schema, table.name.as_str()))
            } else if let Some((table, index)) = snapshot.index_by_oid(id) {
                Some((table.schema, index.name.as_str()))
            } else if let Some(sequence) = snapshot.sequence_by_id(id) {
                Some((sequence.schema, sequence.name.as_str()))
            } else {
                snapshot.type_by_relation(catalog.database, id).map(|ty| (ty.schema, ty.name.as_str()))
            };
            let Some((schema, name)) = found else { return Datum::Null };
            let holds = |schema: DescriptorId| {
                snapshot.relation(schema, name).is_some()
                    || system::table(schema, name).is_some()
                    || snapshot.user_type(schema, name).is_some_and(|ty| ty.composite().is_some())
            };
            Datum::Bool(catalog.path.iter().find(|s| holds(s.id)).is_some_and(|s| s.id == schema))
        }
        "pg_collation" => catalog.collation_by_id(id).map_or(Datum::Null, |own| {
            let first = catalog.path.iter().find_map(|schema| catalog.collation(schema.id, &own.name));
            Datum::Bool(first.is_some_and(|first| first.id == id))
        }),
        "pg_type" => {
            if let Some(visible) = crate::user_types::is_visible(catalog, id) {
                Datum::Bool(visible)
            } else if system_type_name(id.0).is_some() {
                Datum::Bool(true)
            } else {
                Datum::Null
            }
        }
        "pg_function" => {
            if let Some(routine) = catalog.routine_by_id(id) {
                Datum::Bool(crate::routine_text::is_visible(catalog, &routine))
            } else if proc_by_oid(id.0).is_some() {
                Datum::Bool(true)
            } else {
                Datum::Null
            }
        }
        // What is built in lies in pg_catalog, which is always searched.
        _ => {
            Datum::Bool(catalog.auxiliary(id).is_none_or(|own| crate::auxiliaries::is_visible(catalog, &own)))
        }
    }
}

/// The name of a type, built-in or user-defined.
pub fn type_name(catalog: &SessionCatalog, id: u32) -> Option<String> {
    crate::extensions::member_name(catalog, id)
        .or_else(|| system_type_name(id))
        .or_else(|| crate::user_types::type_name(catalog, id))
}

pub(super) fn system_type_name(id: u32) -> Option<String> {
    match Type::from_oid(id) {
        Some(ty) => Some(ty.to_string()),
        None => PSEUDO_TYPES.iter().find(|(oid, ..)| *oid == id).map(|(_, name, ..)| quote_identifier(name)),
    }
}

/// format_type(oid, typmod)
fn format_type(catalog: &SessionCatalog, ty: &Datum, typmod: &Datum) -> Option<String> {
    if ty.is_null() {
        return None;
    }
    let id = oid(ty).0;
    if id == 0 {
        return Some("-".to_owned());
    }
    Some(type_name_with(catalog, id, typmod.as_i64().and_then(|n| i32::try_from(n).ok())))
}

/// The result of format_type.
pub fn type_name_with(catalog: &SessionCatalog, id: u32, modifier: Option<i32>) -> String {
    match (Type::from_oid(id), modifier) {
        (Some(known), Some(typmod)) if datum::extensions::of_member(id).is_none() => {
            ColumnType::with_typmod(known, typmod).to_string()
        }
        // The type of an extension may need its schema: `tools.vector(3)[]`.
        (Some(known), Some(typmod @ 0..)) if let Some(name) = type_name(catalog, known.innermost().oid()) => {
            format!("{name}({typmod}){}", if known.element().is_some() { "[]" } else { "" })
        }
        _ => type_name(catalog, id).unwrap_or_else(|| "???".to_owned()),
    }
}

/// The built-in type for the text of a `::regtype`, with or without pg_catalog and a modifier.
fn named_type(name: &Datum) -> Option<Type> {
    let text = without_spaces(name.as_str()?);
    if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
        return Type::from_oid(text.parse().ok()?);
    }
    let lower = unicode::to_lowercase(&text);
    let known = ["pg_catalog.", "\"pg_catalog\"."].iter().find_map(|schema| lower.strip_prefix(schema));
    let mut plain = known.unwrap_or(&lower).to_owned();
    if let (Some(open), Some(close)) = (plain.find('('), plain.find(')'))
        && open < close
    {
        plain.replace_range(open..=close, "");
    }
    let words: Vec<&str> = plain.split_whitespace().collect();
    let plain = words.join(" ");
    Type::from_name(&plain).or_else(|| Type::from_name(plain.trim_matches('"')))
}

/// The OID of a type by name, including pseudo-types and user-defined types.
pub(crate) fn type_oid(catalog: &SessionCatalog, name: &Datum) -> Option<u32> {
    system_type_oid(name)
        .or_else(|| crate::extensions::type_oid(catalog, name.as_str()?))
        .or_else(|| crate::user_types::type_oid(catalog, name.as_str()?))
}

fn system_type_oid(name: &Datum) -> Option<u32> {
    if let Some(ty) = named_type(name) {
        return Some(ty.oid());
    }
    let wanted = unicode::to_lowercase(&plain_name(name));
    PSEUDO_TYPES.iter().find(|(_, name, ..)| *name == wanted).map(|(oid, ..)| *oid)
}

/// A name without pg_catalog and quotes.
fn plain_name(name: &Datum) -> String {
    let text = without_spaces(name.as_str().unwrap_or_default());
    text.strip_prefix("pg_catalog.").unwrap_or(&text).trim_matches('"').to_owned()
}

/// Finds a function by `name(type, …)`.
pub(crate) fn procedure(text: &str) -> Option<u32> {
    let (name, args) = text.trim().strip_suffix(')')?.split_once('(')?;
    let name = unicode::to_lowercase(&plain_name(&Datum::text(name)));
    // Functions that only types refer to are not overloaded.
    if let Datum::Oid(oid @ 1..) = crate::procs::io_function(&name) {
        return Some(oid);
    }
    let args = types_of(args)?;
    PROCS.iter().find(|p| p.name == name && p.args == args).map(|p| p.oid)
}

fn types_of(list: &str) -> Option<Vec<u32>> {
    if list.trim().is_empty() {
        return Some(Vec::new());
    }
    list.split(',').map(|ty| system_type_oid(&Datum::text(ty))).collect()
}

/// A value of regclass or a similar type as text, also within arrays and rows.
pub fn named_object(catalog: &SessionCatalog, ty: Type, value: &Datum) -> Datum {
    let name = |oid: u32, ty: Type| -> datum::Result<Datum> {
        Ok(Datum::text(object_name(catalog, ty, DescriptorId(oid))))
    };
    datum::text::objects::with_names(value, ty, &name).unwrap_or_else(|_| value.clone())
}

/// The output of regclass and similar types.
pub(super) fn object_name(catalog: &SessionCatalog, ty: Type, id: DescriptorId) -> String {
    let snapshot = &catalog.snapshot;
    if id.0 == 0 {
        return if matches!(ty, Type::RegOper | Type::RegOperator) { "0" } else { "-" }.to_owned();
    }
    let found = match ty {
        Type::RegClass => Some(regclass_name(catalog, id)),
        Type::RegType => type_name(catalog, id.0),
        Type::RegNamespace => snapshot.schema_by_id(id).map(|schema| quote_identifier(&schema.name)),
        Type::RegRole => snapshot.role_by_id(id).map(|role| quote_identifier(&role.name)),
        Type::RegProc | Type::RegProcedure if snapshot.routine_by_id(id).is_some() => {
            let show = if ty == Type::RegProc {
                crate::routine_text::unique_name
            } else {
                crate::routine_text::signature
            };
            snapshot.present_routine(id).map(|routine| show(catalog, &routine))
        }
        Type::RegProc => proc_by_oid(id.0).map(|p| {
            // Most recent overloads are those of PostgreSQL 16 to 18.
            let exists = |oid: u32| catalog.compatibility.is_18() || !sql_eval::recent::is_function(oid);
            let is_other = |oid: u32| {
                oid != 0 && oid != id.0 && exists(oid) && datum::extensions::of_member(oid).is_none()
            };
            let is_overloaded = datum::extensions::of_member(id.0).is_none()
                && sql_eval::recent::overloads(p.name).any(is_other);
            // As in PostgreSQL, a name that does not tell the function has its schema.
            format!("{}{}", if is_overloaded { "pg_catalog." } else { "" }, quote_identifier(p.name))
        }),
        Type::RegProcedure => proc_by_oid(id.0)
            .map(|p| format!("{}({})", quote_identifier(p.name), argument_list(p).replace(", ", ","))),
        Type::RegOper | Type::RegOperator | Type::RegConfig | Type::RegDictionary
            if id.0 >= FIRST_USER_ID =>
        {
            let show = if ty == Type::RegOperator {
                crate::auxiliaries::signature
            } else {
                crate::auxiliaries::name
            };
            catalog.auxiliary(id).map(|object| show(catalog, &object))
        }
        Type::RegDictionary if id.0 == datum::search::names::DICTIONARY_OID => {
            crate::extensions::member_name(catalog, id.0)
        }
        Type::RegOper | Type::RegOperator => super::operators::built_in_name(catalog, ty, id.0),
        Type::RegConfig | Type::RegDictionary => datum::search::names::object_name(ty, id.0),
        Type::RegCollation => catalog.collation_name(id),
        _ => None,
    };
    found.unwrap_or_else(|| id.0.to_string())
}
