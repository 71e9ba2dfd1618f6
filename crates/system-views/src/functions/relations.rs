//! Functions on the properties of tables, indexes, sequences and schemas.

use catalog::access::Privileges;
use catalog::names::quote;
use catalog::*;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};

use super::{CatalogCall, CatalogFunction, function, missing_relation, oid};
use crate::relations::file_node;
use crate::rows::Relation as Listed;

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("pg_column_is_updatable", pg_column_is_updatable),
    function("pg_get_publication_tables", crate::publications::pg_get_publication_tables),
    function("pg_get_replica_identity_index", pg_get_replica_identity_index),
    function("pg_get_serial_sequence", pg_get_serial_sequence),
    function("pg_index_column_has_property", pg_index_column_has_property),
    function("pg_index_has_property", pg_index_has_property),
    function("pg_indexam_has_property", pg_indexam_has_property),
    function("pg_is_other_temp_schema", pg_is_other_temp_schema),
    function("pg_my_temp_schema", |call| Ok(Datum::Oid(call.catalog.temporary.map_or(0, |schema| schema.0)))),
    function("pg_relation_filenode", pg_relation_filenode),
    function("pg_relation_is_publishable", pg_relation_is_publishable),
    function("pg_relation_is_updatable", pg_relation_is_updatable),
    function("pg_sequence_parameters", pg_sequence_parameters),
];

fn pg_column_is_updatable(call: &CatalogCall<'_>) -> Result<Datum> {
    let [id, column, _] = call.args()?;
    Ok(Datum::Bool(call.snapshot().table_by_id(oid(id)).is_some_and(|table| {
        let columns = sql::updatable_columns(table, call.catalog, call.flag(2));
        is_stored(table) || columns.iter().any(|id| Some(i64::from(*id)) == column.as_i64())
    })))
}

fn pg_get_replica_identity_index(call: &CatalogCall<'_>) -> Result<Datum> {
    let index = call.snapshot().table_by_id(call.id()).and_then(|table| table.identity_index());
    Ok(index.map_or(Datum::Null, |index| Datum::Oid(index.oid.0)))
}

fn pg_get_serial_sequence(call: &CatalogCall<'_>) -> Result<Datum> {
    let [table, column] = call.args()?;
    let (name, column) = (table.as_str().unwrap_or_default(), column.as_str().unwrap_or_default());
    let found = super::names::relation(call, name)?.and_then(|id| call.catalog.table_by_id(id));
    let table = found.ok_or_else(|| missing_relation(name))?;
    let column = table.columns.iter().find(|c| c.name == column).ok_or_else(|| {
        Error::new(
            sqlstate::UNDEFINED_COLUMN,
            format!("column \"{column}\" of relation \"{}\" does not exist", table.name),
        )
    })?;
    let sequence = call.snapshot().owned_sequences(&table, Some(column.id)).pop();
    let sequence = sequence.and_then(|id| call.snapshot().sequence_by_id(id));
    Ok(match sequence {
        Some(sequence) => {
            let schema = call.snapshot().schema_by_id(sequence.schema);
            let schema = schema.map(|s| quote(&s.name)).unwrap_or_default();
            Datum::text(format!("{schema}.{}", quote(&sequence.name)))
        }
        None => Datum::Null,
    })
}

fn pg_index_column_has_property(call: &CatalogCall<'_>) -> Result<Datum> {
    let [id, column, property] = call.args()?;
    let (column, property) = (column.as_i64().unwrap_or(0), property.as_str().unwrap_or(""));
    Ok(index_column_property(call.snapshot(), oid(id), column, property))
}

fn pg_index_has_property(call: &CatalogCall<'_>) -> Result<Datum> {
    let [id, property] = call.args()?;
    Ok(match (call.snapshot().index_by_oid(oid(id)), property.as_str()) {
        (Some(_), Some("index_scan" | "backward_scan")) => Datum::Bool(true),
        (Some(_), Some("clusterable" | "bitmap_scan")) => Datum::Bool(false),
        _ => Datum::Null,
    })
}

fn pg_indexam_has_property(call: &CatalogCall<'_>) -> Result<Datum> {
    let [_, property] = call.args()?;
    Ok(match property.as_str() {
        Some("can_order" | "can_unique" | "can_multi_col" | "can_include") => Datum::Bool(true),
        Some("can_exclude") => Datum::Bool(false),
        _ => Datum::Null,
    })
}

fn pg_is_other_temp_schema(call: &CatalogCall<'_>) -> Result<Datum> {
    let schema = call.snapshot().schema_by_id(call.id()).filter(|schema| schema.temporary.is_some());
    Ok(Datum::Bool(schema.is_some_and(|schema| Some(schema.id) != call.catalog.temporary)))
}

fn pg_relation_filenode(call: &CatalogCall<'_>) -> Result<Datum> {
    let (snapshot, id) = (call.snapshot(), call.id());
    let relation = snapshot
        .table_by_id(id)
        .map(|table| Listed::Table(table))
        .or_else(|| snapshot.index_by_oid(id).map(|(table, index)| Listed::Index(table, index)))
        .or_else(|| snapshot.sequence_by_id(id).map(|sequence| Listed::Sequence(sequence)));
    Ok(relation.as_ref().and_then(file_node).map_or(Datum::Null, Datum::Oid))
}

fn pg_relation_is_publishable(call: &CatalogCall<'_>) -> Result<Datum> {
    let (snapshot, id) = (call.snapshot(), call.id());
    Ok(match snapshot.table_by_id(id) {
        Some(table) => Datum::Bool(snapshot.is_publishable(table) && !table.is_unlogged()),
        None if snapshot.index_by_oid(id).is_some() || snapshot.sequence_by_id(id).is_some() => {
            Datum::Bool(false)
        }
        None => Datum::Null,
    })
}

/// The bits for insert, update and delete.
fn pg_relation_is_updatable(call: &CatalogCall<'_>) -> Result<Datum> {
    Ok(Datum::Int4(match call.snapshot().table_by_id(call.id()) {
        Some(table) if is_stored(table) => 28,
        Some(view) => {
            let writes = sql::view_writes(view, call.catalog, call.flag(1));
            let bits = [(TriggerEvent::Update, 4), (TriggerEvent::Insert, 8), (TriggerEvent::Delete, 16)];
            bits.iter().filter(|(event, _)| writes.contains(event)).map(|(_, bit)| bit).sum()
        }
        None => 0,
    }))
}

fn pg_sequence_parameters(call: &CatalogCall<'_>) -> Result<Datum> {
    call.rights.require(call.id(), Privileges::SELECT | Privileges::UPDATE | Privileges::USAGE)?;
    let Some(s) = call.snapshot().sequence_by_id(call.id()) else { return Ok(Datum::Null) };
    Ok(Datum::record(
        vec![
            Datum::Int8(s.start),
            Datum::Int8(s.min),
            Datum::Int8(s.max),
            Datum::Int8(s.increment),
            Datum::Bool(s.cycle),
            Datum::Int8(s.cache),
            Datum::Oid(s.ty.oid()),
        ],
        vec![Type::Int8, Type::Int8, Type::Int8, Type::Int8, Type::Bool, Type::Int8, Type::Oid],
    ))
}

fn is_stored(table: &TableDescriptor) -> bool {
    table.kind == RelationKind::Table
}

fn index_column_property(snapshot: &Snapshot, id: DescriptorId, column: i64, property: &str) -> Datum {
    let Some((_, index)) = snapshot.index_by_oid(id) else { return Datum::Null };
    let Some(at) = usize::try_from(column - 1).ok() else { return Datum::Null };
    let key = index.keys.get(at);
    if key.is_none() && at >= index.keys.len() + index.include.len() {
        return Datum::Null;
    }
    match (property, key) {
        ("asc", Some(key)) => Datum::Bool(!key.desc),
        ("desc", Some(key)) => Datum::Bool(key.desc),
        ("nulls_first", Some(key)) => Datum::Bool(key.nulls_first),
        ("nulls_last", Some(key)) => Datum::Bool(!key.nulls_first),
        ("orderable", key) => Datum::Bool(key.is_some()),
        ("distance_orderable", _) => Datum::Bool(false),
        ("returnable" | "search_array" | "search_nulls", key) => {
            Datum::Bool(key.is_some() || property == "returnable")
        }
        ("asc" | "desc" | "nulls_first" | "nulls_last", None) => Datum::Bool(false),
        _ => Datum::Null,
    }
}
