//! Functions that return the definition of an object as SQL text, and those on trees of partitions.

use std::sync::Arc;

use catalog::{CatalogView, RoutineDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use sql::deparse::{self, quote_identifier};

use super::names::system_type_name;
use super::{CatalogCall, CatalogFunction, function, missing_relation, oid, optional, table_of_rule};
use crate::definitions::relation_name;
use crate::extended_statistics::StatisticsObject;
use crate::procs::{Proc, proc_by_oid};
use crate::{inheritance, routine_text};

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("pg_get_constraintdef", pg_get_constraintdef),
    function("pg_get_expr", pg_get_expr),
    function("pg_get_function_arg_default", pg_get_function_arg_default),
    function("pg_get_function_arguments", |call| arguments(call, true)),
    function("pg_get_function_identity_arguments", |call| arguments(call, false)),
    function("pg_get_function_result", pg_get_function_result),
    function("pg_get_function_sqlbody", pg_get_function_sqlbody),
    function("pg_get_functiondef", pg_get_functiondef),
    function("pg_get_indexdef", pg_get_indexdef),
    function("pg_get_partition_constraintdef", |call| {
        Ok(inheritance::partition_constraint(call.snapshot(), call.id()))
    }),
    function("pg_get_partkeydef", pg_get_partkeydef),
    function("pg_get_ruledef", pg_get_ruledef),
    function("pg_get_statisticsobjdef", |call| {
        Ok(optional(StatisticsObject::find(call.catalog, call.id()).map(|it| it.statement(call.reader()))))
    }),
    function("pg_get_statisticsobjdef_columns", |call| {
        Ok(optional(StatisticsObject::find(call.catalog, call.id()).map(|it| it.keys(call.reader()))))
    }),
    function("pg_get_statisticsobjdef_expressions", |call| {
        Ok(StatisticsObject::find(call.catalog, call.id())
            .map_or(Datum::Null, |it| it.expressions(call.reader())))
    }),
    function("pg_get_triggerdef", pg_get_triggerdef),
    function("pg_get_viewdef", pg_get_viewdef),
    function("pg_partition_ancestors", |call| {
        Ok(inheritance::partition_ancestors(call.snapshot(), call.id()))
    }),
    function("pg_partition_root", |call| Ok(inheritance::partition_root(call.snapshot(), call.id()))),
    function("pg_partition_tree", |call| Ok(inheritance::partition_tree(call.snapshot(), call.id()))),
];

fn pg_get_constraintdef(call: &CatalogCall<'_>) -> Result<Datum> {
    Ok(optional(call.reader().constraint(call.id(), call.flag(1))))
}

fn pg_get_expr(call: &CatalogCall<'_>) -> Result<Datum> {
    let [text, _] = call.args()?;
    Ok(optional(text.as_str().map(|text| deparse::reprint(text, call.reader().style(call.flag(2))))))
}

fn pg_get_indexdef(call: &CatalogCall<'_>) -> Result<Datum> {
    let (reader, pretty) = (call.reader(), call.flag(2));
    let column = call.args.get(1).map_or(Some(0), |column| usize::try_from(column.as_i64()?).ok());
    Ok(optional(call.snapshot().index_by_oid(call.id()).and_then(|(table, index)| match column? {
        0 => Some(reader.index(table, index, pretty)),
        n => Some(deparse::index_column(table, index, n, reader.style(pretty)).unwrap_or_default()),
    })))
}

fn pg_get_partkeydef(call: &CatalogCall<'_>) -> Result<Datum> {
    let table = call.snapshot().table_by_id(call.id());
    Ok(optional(table.and_then(|table| deparse::partition::key(table, call.reader().style(false)))))
}

fn pg_get_ruledef(call: &CatalogCall<'_>) -> Result<Datum> {
    Ok(optional(table_of_rule(call.catalog, call.id()).and_then(|table| {
        let definition = call.reader().view(table, call.flag(1))?;
        let name = relation_name(call.catalog, table.schema, &table.name);
        Some(format!("CREATE RULE \"_RETURN\" AS\n    ON SELECT TO {name} DO INSTEAD {definition}"))
    })))
}

fn pg_get_triggerdef(call: &CatalogCall<'_>) -> Result<Datum> {
    Ok(optional(crate::triggers::definition(&call.reader(), call.id(), call.flag(1))))
}

fn pg_get_viewdef(call: &CatalogCall<'_>) -> Result<Datum> {
    let id = match call.args()? {
        [Datum::Text(name)] => {
            catalog::names::regclass(call.catalog, name).ok_or_else(|| missing_relation(name))?
        }
        [id] => oid(id),
    };
    // A wrap width (an int4 in one variant) also means pretty.
    let pretty = call.flag(1) || matches!(call.args.get(1), Some(Datum::Int4(_)));
    let table = call.snapshot().table_by_id(id);
    Ok(optional(
        table.map(|table| call.reader().view(table, pretty).unwrap_or_else(|| "Not a view".to_owned())),
    ))
}

/// The user's routine whose OID is the first argument.
fn user_routine(call: &CatalogCall<'_>) -> Option<Arc<RoutineDescriptor>> {
    call.snapshot().has_routines().then(|| call.catalog.routine_by_id(call.id()))?
}

fn arguments(call: &CatalogCall<'_>, with_defaults: bool) -> Result<Datum> {
    Ok(optional(match user_routine(call) {
        Some(routine) => Some(routine_text::arguments(&call.reader(), &routine, with_defaults)),
        None => proc_by_oid(call.id().0).map(function_arguments),
    }))
}

fn pg_get_function_arg_default(call: &CatalogCall<'_>) -> Result<Datum> {
    let at = call.args.get(1).and_then(Datum::as_i64).and_then(|n| usize::try_from(n).ok()?.checked_sub(1));
    Ok(optional(
        user_routine(call)
            .and_then(|routine| routine_text::default(&call.reader(), routine.params.get(at?)?)),
    ))
}

fn pg_get_function_result(call: &CatalogCall<'_>) -> Result<Datum> {
    Ok(optional(match user_routine(call) {
        Some(routine) => routine_text::result(call.catalog, &routine),
        None => proc_by_oid(call.id().0).map(function_result),
    }))
}

fn pg_get_function_sqlbody(call: &CatalogCall<'_>) -> Result<Datum> {
    let routine = user_routine(call).filter(|routine| routine.has_standard_body);
    Ok(optional(routine.map(|routine| call.reader().definition(sql::StoredDefinition::Body(&routine)))))
}

fn pg_get_functiondef(call: &CatalogCall<'_>) -> Result<Datum> {
    match user_routine(call) {
        Some(routine) if routine.aggregate.is_some() => {
            let message = format!("\"{}\" is an aggregate function", routine.name);
            Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message))
        }
        Some(routine) => Ok(Datum::text(routine_text::definition(&call.reader(), &routine))),
        None => Ok(optional(proc_by_oid(call.id().0).map(function_definition))),
    }
}

pub(super) fn argument_list(proc: &Proc) -> String {
    let last = proc.args.len().saturating_sub(1);
    let names = proc.args.iter().enumerate().map(|(i, ty)| {
        let name = system_type_name(*ty).unwrap_or_else(|| ty.to_string());
        if proc.variadic && i == last { format!("VARIADIC {name}") } else { name }
    });
    names.collect::<Vec<_>>().join(", ")
}

fn function_arguments(proc: &Proc) -> String {
    let mut out = argument_list(proc);
    for (name, ret) in proc.columns {
        let ty = match ret {
            sql_eval::function::ReturnType::Exact(ty) => ty.to_string(),
            sql_eval::function::ReturnType::AnyElement => "anyelement".to_owned(),
            sql_eval::function::ReturnType::AnyArray => "anyarray".to_owned(),
            sql_eval::function::ReturnType::AnyRange => "anyrange".to_owned(),
            sql_eval::function::ReturnType::AnyMultirange => "anymultirange".to_owned(),
        };
        if !out.is_empty() {
            out.push_str(", ");
        }
        out.push_str(&format!("OUT {} {ty}", quote_identifier(name)));
    }
    out
}

fn function_result(proc: &Proc) -> String {
    let name = system_type_name(proc.result).unwrap_or_else(|| proc.result.to_string());
    if proc.set { format!("SETOF {name}") } else { name }
}

fn function_definition(proc: &Proc) -> String {
    format!(
        "CREATE OR REPLACE FUNCTION pg_catalog.{}({})\n RETURNS {}\n LANGUAGE internal\nAS $function${}$function$\n",
        quote_identifier(proc.name),
        function_arguments(proc),
        function_result(proc),
        proc.name
    )
}
