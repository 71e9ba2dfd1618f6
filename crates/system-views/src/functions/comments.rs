//! Functions that return the comment on an object, or describe the object.

use catalog::*;
use datum::{Datum, Result, Type};
use sql::deparse::quote_identifier;

use super::definitions::argument_list;
use super::names::{object_name, type_name};
use super::{CatalogCall, CatalogFunction, function, oid, optional, table_of_rule};
use crate::definitions::relation_name;
use crate::descriptions::{BUILT_IN, OPERATOR_CLASS, PROC_CLASS};
use crate::postgresql_18::not_null_by_oid;
use crate::procs::proc_by_oid;
use crate::publications::{self, MEMBER_CLASS, PUBLICATION_CLASS, SCHEMA_MEMBER_CLASS};
use crate::rows::{shown_columns, shown_indexes};

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("col_description", col_description),
    function("obj_description", obj_description),
    function("pg_describe_object", pg_describe_object),
    function("shobj_description", shobj_description),
];

const CLASS_CLASS: u32 = 1259;
const NAMESPACE_CLASS: u32 = 2615;
const DATABASE_CLASS: u32 = 1262;
const ROLE_CLASS: u32 = 1260;
const ATTRDEF_CLASS: u32 = 2604;
const CONSTRAINT_CLASS: u32 = 2606;
const REWRITE_CLASS: u32 = 2618;

fn col_description(call: &CatalogCall<'_>) -> Result<Datum> {
    let [id, column] = call.args()?;
    let snapshot = call.snapshot();
    Ok(optional(column.as_i64().and_then(|column| {
        let column = u32::try_from(column).ok().filter(|n| *n > 0)?;
        let comments = match snapshot.table_by_id(oid(id)) {
            Some(table) => &table.comments,
            None => &snapshot.type_by_relation(call.catalog.database, oid(id))?.composite()?.comments,
        };
        comments.iter().find(|(on, _)| *on == column).map(|(_, text)| text)
    })))
}

fn obj_description(call: &CatalogCall<'_>) -> Result<Datum> {
    if call.args.get(1).and_then(Datum::as_str) == Some("pg_constraint")
        && let Some((_, not_null)) = not_null_by_oid(call.catalog, call.id())
        && not_null.is_valid
    {
        return Ok(optional(not_null.constraint.comment));
    }
    if let Some(object) = call.catalog.auxiliary(call.id()) {
        let own = system::table_by_id(DescriptorId(object.kind() as u32));
        let is_meant = call
            .args
            .get(1)
            .and_then(Datum::as_str)
            .is_none_or(|class| own.is_some_and(|own| own.name == class));
        return Ok(optional(call.snapshot().comment(object.id).filter(|_| is_meant).map(|(_, text)| text)));
    }
    Ok(match call.args.get(1).and_then(Datum::as_str) {
        Some("pg_ts_config") => optional(
            sql_eval::search::language::Language::with_oid(call.id().0).map(crate::text_search::description),
        ),
        class => optional(description(call.snapshot(), call.id(), class)),
    })
}

fn pg_describe_object(call: &CatalogCall<'_>) -> Result<Datum> {
    let [class, id, column] = call.args()?;
    Ok(optional(describe_object(call.catalog, oid(class).0, oid(id), column.as_i64().unwrap_or(0))))
}

fn shobj_description(call: &CatalogCall<'_>) -> Result<Datum> {
    let [id, class] = call.args()?;
    let snapshot = call.snapshot();
    let exists = match class.as_str() {
        Some("pg_database") => snapshot.database_by_id(oid(id)).is_some(),
        Some("pg_authid") => snapshot.role_by_id(oid(id)).is_some(),
        _ => false,
    };
    Ok(optional(snapshot.comment(oid(id)).filter(|_| exists).map(|(_, text)| text)))
}

/// The comment on an object of pg_class, pg_namespace …
fn description<'a>(snapshot: &'a Snapshot, id: DescriptorId, class: Option<&str>) -> Option<&'a str> {
    let of_table = || {
        let table = snapshot.table_by_id(id)?;
        table.comments.iter().find(|(column, _)| *column == 0).map(|(_, text)| text.as_str())
    };
    let other = || snapshot.comment(id).map(|(_, text)| text);
    match class {
        Some("pg_class") => of_table().or_else(other),
        Some("pg_proc") if id.0 < catalog::FIRST_USER_ID => BUILT_IN.get(&(PROC_CLASS, id.0)).copied(),
        Some("pg_proc") => snapshot.routine_by_id(id).and_then(|_| other()),
        Some("pg_extension") => {
            snapshot.object(id).filter(|object| object.noun == "extension").and_then(|_| other())
        }
        Some("pg_namespace") => snapshot.schema_by_id(id).and_then(|_| other()),
        Some("pg_publication") => snapshot.publication_by_id(id).and_then(|_| other()),
        Some("pg_collation") => snapshot.collation_by_id(id).and_then(|_| other()),
        Some("pg_type") => snapshot.type_by_id(id).and_then(|_| other()),
        Some("pg_constraint") if snapshot.index_by_oid(id).is_some() => {
            snapshot.comment(constraint_of(id)).map(|(_, text)| text)
        }
        Some("pg_constraint" | "pg_trigger") => other(),
        Some("pg_operator") => BUILT_IN.get(&(OPERATOR_CLASS, id.0)).copied(),
        None => of_table().or_else(other),
        Some(_) => None,
    }
}

fn describe_object(catalog: &SessionCatalog, class: u32, id: DescriptorId, column: i64) -> Option<String> {
    let snapshot = &catalog.snapshot;
    if let Some(object) = catalog.auxiliary(id).filter(|object| object.kind() as u32 == class) {
        return Some(crate::auxiliaries::describe(catalog, &object));
    }
    if let Some(routine) = catalog.routine_by_id(id).filter(|_| class == PROC_CLASS) {
        return Some(format!("function {}", crate::routine_text::signature(catalog, &routine)));
    }

    match class {
        CLASS_CLASS => {
            if let Some(table) = snapshot.table_by_id(id) {
                let word = match table.kind {
                    RelationKind::View { .. } => "view",
                    _ if table.materialized.is_some() => "materialized view",
                    _ => "table",
                };
                let name = relation_name(catalog, table.schema, &table.name);
                let column = table.columns.iter().find(|c| i64::from(c.id) == column);
                return Some(match column {
                    Some(column) => format!("column {} of {word} {name}", column.name),
                    None => format!("{word} {name}"),
                });
            }
            if let Some((table, index)) = snapshot.index_by_oid(id) {
                return Some(format!("index {}", relation_name(catalog, table.schema, &index.name)));
            }
            let sequence = snapshot.sequence_by_id(id)?;
            Some(format!("sequence {}", relation_name(catalog, sequence.schema, &sequence.name)))
        }
        2617 => Some(format!("operator {}", object_name(catalog, Type::RegOperator, id))),
        3600 => Some(format!("text search dictionary {}", object_name(catalog, Type::RegDictionary, id))),
        3764 => sql_eval::search::dictionary::TEMPLATES
            .iter()
            .find(|(own, _)| *own == id.0)
            .map(|(_, name)| format!("text search template {name}")),
        crate::extensions::EXTENSION_CLASS => crate::extensions::installed(catalog)
            .find(|e| e.id == id)
            .map(|e| format!("extension {}", e.extension.name)),
        crate::collations::COLLATION_CLASS => {
            catalog.collation_name(id).map(|name| format!("collation {name}"))
        }
        PUBLICATION_CLASS | MEMBER_CLASS | SCHEMA_MEMBER_CLASS => publications::describe(catalog, id),
        NAMESPACE_CLASS => snapshot.schema_by_id(id).map(|s| format!("schema {}", s.name)),
        DATABASE_CLASS => snapshot.database_by_id(id).map(|d| format!("database {}", d.name)),
        ROLE_CLASS => snapshot.role_by_id(id).map(|r| format!("role {}", r.name)),
        1255 => {
            proc_by_oid(id.0).map(|p| format!("function {}({})", quote_identifier(p.name), argument_list(p)))
        }
        ATTRDEF_CLASS => {
            let (table, column) = attrdef_column(snapshot, catalog.database, id)?;
            let table = relation_name(catalog, table.schema, &table.name);
            Some(format!("default value for column {} of table {table}", column.name))
        }
        CONSTRAINT_CLASS => {
            let not_null = not_null_by_oid(catalog, id);
            let named = not_null.as_ref().map(|(table, it)| (*table, it.constraint.name.as_str()));
            let (table, name) = named.or_else(|| constraint_name(snapshot, catalog.database, id))?;
            let table = relation_name(catalog, table.schema, &table.name);
            Some(format!("constraint {name} on table {table}"))
        }
        crate::triggers::TRIGGER_CLASS => {
            let (table, trigger) = crate::triggers::by_oid(catalog, id)?;
            let kind = if matches!(table.kind, RelationKind::View { .. }) { "view" } else { "table" };
            Some(format!(
                "trigger {} on {kind} {}",
                trigger.name,
                relation_name(catalog, table.schema, &table.name)
            ))
        }
        REWRITE_CLASS => {
            let view = table_of_rule(catalog, id)?;
            Some(format!("rule _RETURN on view {}", relation_name(catalog, view.schema, &view.name)))
        }
        1247 => type_name(catalog, id.0).map(|name| format!("type {name}")),

        crate::depend::POLICY => snapshot.accesses().find_map(|(of, access)| {
            let (policy, table) = (access.policies.iter().find(|it| it.id == id)?, snapshot.table_by_id(of)?);
            Some(format!(
                "policy {} on table {}",
                policy.name,
                relation_name(catalog, table.schema, &table.name)
            ))
        }),
        _ => None,
    }
}

/// The table and column of a row in pg_attrdef.
fn attrdef_column(
    snapshot: &Snapshot,
    database: DescriptorId,
    id: DescriptorId,
) -> Option<(&TableDescriptor, &ColumnDescriptor)> {
    snapshot.owners(database, &[id]).tables().find_map(|table| {
        let mut columns = shown_columns(table);
        let found = columns.find(|c| crate::relations::attrdef_oid(table, c.id) == Datum::Oid(id.0))?;
        Some((&**table, found))
    })
}

/// The table and the name of a constraint.
fn constraint_name(
    snapshot: &Snapshot,
    database: DescriptorId,
    id: DescriptorId,
) -> Option<(&TableDescriptor, &str)> {
    snapshot.owners(database, &[id]).tables().find_map(|table| {
        let checks = table.checks.iter().map(|check| (check.oid, &check.name));
        let keys = table.foreign_keys.iter().map(|key| (key.oid, &key.name));
        let indexes = shown_indexes(table).filter(|i| i.constraint || i.primary).map(|i| (i.oid, &i.name));
        let (_, name) = checks.chain(keys).chain(indexes).find(|(oid, _)| *oid == id)?;
        Some((&**table, name.as_str()))
    })
}
