//! The errors for rows that violate a constraint which is added to their table.

use std::sync::Arc;

use catalog::{IndexId, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::basics::error::corrupt;
use exec_state::basics::table_key;

use super::RowWriter;
use super::violation::{self, schema_name};
use crate::Cx;

/// The error 23502.
pub fn contains_nulls(table: &TableDescriptor, column: &str, cx: &Cx<'_>) -> Error {
    let message = format!("column \"{column}\" of relation \"{}\" contains null values", table.name);
    Error::new(sqlstate::NOT_NULL_VIOLATION, message)
        .table(schema_name(table, cx.session()), &table.name)
        .column(column)
}

/// The error 23514 for a CHECK constraint.
pub fn violate_check(table: &TableDescriptor, name: &str, cx: &Cx<'_>) -> Error {
    if let Some(at) = table.checks.iter().find(|it| it.name == name).and_then(|it| table.not_null_column(it))
    {
        return contains_nulls(table, &table.columns[at].name, cx);
    }
    let message =
        format!("check constraint \"{name}\" of relation \"{}\" is violated by some row", table.name);
    Error::new(sqlstate::CHECK_VIOLATION, message)
        .table(schema_name(table, cx.session()), &table.name)
        .constraint(name)
}

/// The error 23514 for the bounds of a partition.
pub fn outside_partition(table: &TableDescriptor, message: &str, cx: &Cx<'_>) -> Error {
    Error::new(sqlstate::CHECK_VIOLATION, message).table(schema_name(table, cx.session()), &table.name)
}

/// The error 23505 for rows that have the same key in a new unique index.
pub fn duplicated(table: &Arc<TableDescriptor>, index: IndexId, row: &[Datum], cx: &Cx<'_>) -> Result<Error> {
    let layout = cx.layout(table)?;
    let descriptor = table.index(index).ok_or_else(|| corrupt("the new index does not exist"))?;
    let exprs = match layout.index(index) {
        Some(index) => RowWriter::expression_values(index, row, &cx.eval())?,
        None => Vec::new(),
    };
    let key = violation::index_key(table, descriptor, row, &exprs, cx.eval().settings());
    let key = table_key::with_routine_names(key, &cx.session().catalog);
    let mut error = violation::unique(table, descriptor, row, &exprs, cx.session());
    let fields = error.fields_mut();
    fields.message = format!("could not create unique index \"{}\"", descriptor.name);
    fields.detail = Some(match fields.detail {
        Some(_) => format!("Key {key} is duplicated."),
        None => "Duplicate keys exist.".to_owned(),
    });
    Ok(error)
}

/// Rewords the error 23505 for a duplicate that is an existing row, not a new one.
pub fn as_existing_duplicate(mut error: Error) -> Error {
    if error.code() == sqlstate::UNIQUE_VIOLATION {
        let fields = error.fields_mut();
        let name = fields.constraint.clone().unwrap_or_default();
        fields.message = format!("could not create unique index \"{name}\"");
        fields.detail =
            fields.detail.take().map(|detail| detail.replace(" already exists.", " is duplicated."));
    }
    error
}
