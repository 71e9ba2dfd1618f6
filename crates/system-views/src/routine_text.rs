//! The names and definitions of the routines that users have created, as `pg_get_functiondef` and its family show them.

use std::fmt::Write;

use catalog::names::{quote, split_identifiers};
use catalog::{
    CatalogView, DescriptorId, Mode, Parameter, RoutineDescriptor, RoutineKind, RoutineType, SessionCatalog,
    system,
};
use datum::volatility::Volatility;
use sql::deparse::{self, quote_identifier, quote_string};

use super::definitions::Reader;

/// Whether the search path finds a routine without its schema.
pub(super) fn is_visible(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> bool {
    let types: Vec<u32> = routine.inputs().map(|param| param.ty.oid()).collect();
    let holds = |schema: DescriptorId| match schema {
        system::PG_CATALOG => super::functions_named(&routine.name).iter().any(|(.., args)| *args == types),
        _ => catalog.routines(schema, &routine.name).iter().any(|other| other.has_inputs_of(routine)),
    };
    let mut path = catalog.path.iter().filter(|schema| schema.temporary.is_none());
    path.find(|schema| holds(schema.id)).is_some_and(|schema| schema.id == routine.schema)
}

/// The name of a routine, with its schema unless the search path finds it.
pub fn name(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> String {
    if is_visible(catalog, routine) {
        quote_identifier(&routine.name)
    } else {
        qualified_name(catalog, routine)
    }
}

/// The text of a regproc: a name with overloads has its schema.
pub(super) fn unique_name(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> String {
    let overloads: usize =
        catalog.path.iter().map(|schema| catalog.routines(schema.id, &routine.name).len()).sum();
    if overloads > 1 { qualified_name(catalog, routine) } else { name(catalog, routine) }
}

fn qualified_name(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> String {
    match catalog.snapshot.schema_by_id(routine.schema) {
        Some(schema) if schema.temporary.is_some() => deparse::qualified("pg_temp", &routine.name),
        Some(schema) => deparse::qualified(&schema.name, &routine.name),
        None => quote_identifier(&routine.name),
    }
}

/// The text of a regprocedure: `f(integer,text)`.
pub fn signature(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> String {
    let types: Vec<String> = routine.inputs().map(|param| type_name(catalog, param.ty)).collect();
    format!("{}({})", name(catalog, routine), types.join(","))
}

/// The OID of a declared type in pg_type.
pub(super) fn type_oid(catalog: &SessionCatalog, ty: RoutineType) -> u32 {
    ty.declared().map_or(ty.oid(), |ty| catalog.snapshot.type_oid(ty))
}

pub(super) fn type_name(catalog: &SessionCatalog, ty: RoutineType) -> String {
    super::functions::type_name(catalog, type_oid(catalog, ty)).unwrap_or_else(|| ty.to_string())
}

pub(super) fn default(reader: &Reader<'_>, param: &Parameter) -> Option<String> {
    param.default.as_ref().map(|text| deparse::reprint(text, reader.style(false)))
}

fn parameter(catalog: &SessionCatalog, param: &Parameter) -> String {
    let ty = type_name(catalog, param.ty);
    if param.name.is_empty() { ty } else { format!("{} {ty}", quote_identifier(&param.name)) }
}

pub(super) fn arguments(reader: &Reader<'_>, routine: &RoutineDescriptor, with_defaults: bool) -> String {
    let shown = routine.params.iter().filter_map(|param| {
        let mode = match param.mode {
            Mode::In if routine.kind == RoutineKind::Procedure => "IN ",
            Mode::In => "",
            Mode::Out => "OUT ",
            Mode::InOut => "INOUT ",
            Mode::Variadic => "VARIADIC ",
            Mode::Table => return None,
        };
        let default = default(reader, param).filter(|_| with_defaults);
        let default = default.map_or_else(String::new, |text| format!(" DEFAULT {text}"));
        Some(format!("{mode}{}{default}", parameter(reader.catalog, param)))
    });
    shown.collect::<Vec<_>>().join(", ")
}

pub(super) fn result(catalog: &SessionCatalog, routine: &RoutineDescriptor) -> Option<String> {
    let columns = routine.params.iter().filter(|param| param.mode == Mode::Table);
    let columns: Vec<String> = columns.map(|param| parameter(catalog, param)).collect();
    match routine.kind {
        RoutineKind::Procedure => None,
        _ if !columns.is_empty() => Some(format!("TABLE({})", columns.join(", "))),
        _ if routine.set => Some(format!("SETOF {}", type_name(catalog, routine.returns))),
        _ => Some(type_name(catalog, routine.returns)),
    }
}

pub(super) fn definition(reader: &Reader<'_>, routine: &RoutineDescriptor) -> String {
    let (noun, name) = (routine.kind.noun(), qualified_name(reader.catalog, routine));
    let mut out = format!(
        "CREATE OR REPLACE {} {name}({})\n",
        noun.to_ascii_uppercase(),
        arguments(reader, routine, true)
    );
    if let Some(result) = result(reader.catalog, routine) {
        let _ = writeln!(out, " RETURNS {result}");
    }
    let _ = writeln!(out, " LANGUAGE {}", routine.language.name());
    let options = [
        (routine.volatility == Volatility::Immutable, " IMMUTABLE".to_owned()),
        (routine.volatility == Volatility::Stable, " STABLE".to_owned()),
        (routine.parallel == b's', " PARALLEL SAFE".to_owned()),
        (routine.parallel == b'r', " PARALLEL RESTRICTED".to_owned()),
        (routine.strict, " STRICT".to_owned()),
        (routine.security_definer, " SECURITY DEFINER".to_owned()),
        (routine.leakproof, " LEAKPROOF".to_owned()),
        (routine.cost != 100.0, format!(" COST {}", routine.cost)),
        (routine.set && routine.rows != 1000.0, format!(" ROWS {}", routine.rows)),
    ];
    let options: String = options.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect();
    if !options.is_empty() {
        let _ = writeln!(out, "{options}");
    }
    for (name, value) in &routine.settings {
        let values = if name == "search_path" { split_identifiers(value) } else { vec![value.clone()] };
        let values: Vec<String> = values.iter().map(|value| quote_string(value)).collect();
        let values = if values.is_empty() { "''".to_owned() } else { values.join(", ") };
        let _ = writeln!(out, " SET {} TO {values}", quote(name));
    }
    if routine.has_standard_body {
        return format!("{out}{}\n", reader.definition(sql::StoredDefinition::Body(routine)));
    }
    let mut tag = format!("${noun}");
    while routine.body.contains(&tag) {
        tag.push('x');
    }
    format!("{out}AS {tag}${}{tag}$\n", routine.body)
}
