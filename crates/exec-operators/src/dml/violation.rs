//! Errors for violated constraints, with PostgreSQL's wording. They show only values that the user may read.

use std::fmt;

use catalog::{ColumnId, IndexDescriptor, IndexKeyKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, FormatSettings};
use exec_state::basics::table_key::{self, may_see_index, show};
use exec_state::transaction::StatementSession;
use sql_eval::EvalContext;

use crate::Cx;

/// Longer values are cut in the description of a failing row.
const VALUE_CHARS_MAX: usize = 64;

/// The name of the schema of a table.
pub(crate) fn schema_name(table: &TableDescriptor, session: &StatementSession) -> String {
    let catalog = &session.catalog.snapshot;
    catalog.schema_by_id(table.schema).map(|s| s.name.clone()).unwrap_or_default()
}

pub fn with_failing_row(error: Error, table: &TableDescriptor, row: &[Datum], cx: &Cx<'_>) -> Error {
    let all: Vec<_> = table.columns.iter().zip(row).filter(|(column, _)| !column.hidden).collect();
    let (mut names, mut values) = (Vec::new(), Vec::new());
    for (column, datum) in
        all.iter().filter(|(column, _)| cx.session().rights.may_see(table.id, &[column.id]))
    {
        let text = show(datum, column.ty.ty, cx.eval().settings());
        names.push(column.name.as_str());
        values.push(match text.char_indices().nth(VALUE_CHARS_MAX) {
            Some((at, _)) => format!("{}...", &text[..at]),
            None => text,
        });
    }
    let detail = match names.len() {
        shown if shown == all.len() => format!("Failing row contains ({}).", values.join(", ")),
        0 => return error,
        _ => format!("Failing row contains ({}) = ({}).", names.join(", "), values.join(", ")),
    };
    error.detail(detail).caused_by(FailingRow)
}

/// The cause of an error whose detail shows a row.
#[derive(Debug)]
struct FailingRow;

impl fmt::Display for FailingRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a row violates a constraint")
    }
}

impl std::error::Error for FailingRow {}

/// Whether an error has the detail of [`with_failing_row`], and does not come from a routine.
pub(super) fn has_failing_row(error: &Error) -> bool {
    error.fields().context.is_none() && error.cause_as::<FailingRow>().is_some()
}

/// The error 23502.
pub(crate) fn not_null(table: &TableDescriptor, ordinal: usize, row: &[Datum], cx: &Cx<'_>) -> Error {
    let column = &table.columns[ordinal].name;
    let error = Error::new(
        sqlstate::NOT_NULL_VIOLATION,
        format!(
            "null value in column \"{column}\" of relation \"{}\" violates not-null constraint",
            table.name
        ),
    );
    with_failing_row(error, table, row, cx)
        .table(schema_name(table, cx.session()), &table.name)
        .column(column)
}

/// The error 23514.
pub(crate) fn check(table: &TableDescriptor, constraint: &str, row: &[Datum], cx: &Cx<'_>) -> Error {
    if let Some(at) =
        table.checks.iter().find(|it| it.name == constraint).and_then(|it| table.not_null_column(it))
    {
        return not_null(table, at, row, cx);
    }
    let error = Error::new(
        sqlstate::CHECK_VIOLATION,
        format!("new row for relation \"{}\" violates check constraint \"{constraint}\"", table.name),
    );
    with_failing_row(error, table, row, cx)
        .table(schema_name(table, cx.session()), &table.name)
        .constraint(constraint)
}

/// The error 44000.
pub(crate) fn check_option(table: &TableDescriptor, view: &str, row: &[Datum], cx: &Cx<'_>) -> Error {
    let message = format!("new row violates check option for view \"{view}\"");
    with_failing_row(Error::new(sqlstate::WITH_CHECK_OPTION_VIOLATION, message), table, row, cx)
}

/// The text `(a, b)=(1, 2)` for a row's key in an index. `exprs` are the values of the index's expressions.
pub(crate) fn index_key(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    row: &[Datum],
    exprs: &[Datum],
    settings: &FormatSettings,
) -> String {
    let mut exprs = exprs.iter();
    let values = index.keys.iter().map(|key| match &key.what {
        IndexKeyKind::Column(id) => {
            let at = table.column_ordinal(*id);
            at.map(|at| show(&row[at], table.columns[at].ty.ty, settings)).unwrap_or_default()
        }
        IndexKeyKind::Expression(_, ty) => {
            exprs.next().map(|value| show(value, ty.ty, settings)).unwrap_or_default()
        }
    });
    table_key::index_key(table, index, values)
}

/// The error 23505.
pub fn unique(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    row: &[Datum],
    exprs: &[Datum],
    session: &StatementSession,
) -> Error {
    let key = index_key(table, index, row, exprs, EvalContext::of(session).settings());
    let key = table_key::with_routine_names(key, &session.catalog);
    let error = Error::new(
        sqlstate::UNIQUE_VIOLATION,
        format!("duplicate key value violates unique constraint \"{}\"", index.name),
    )
    .table(schema_name(table, session), &table.name)
    .constraint(&index.name);
    match may_see_index(table, index, &session.rights) {
        true => error.detail(format!("Key {key} already exists.")),
        false => error,
    }
}

/// The text `Key (a, b)=(1, 2)` for some columns, or only `Key`.
fn columns_key(
    table: &TableDescriptor,
    columns: &[ColumnId],
    values: &[Datum],
    session: &StatementSession,
) -> String {
    if !session.rights.may_see(table.id, columns) {
        return "Key".to_owned();
    }
    let eval = EvalContext::of(session);
    let settings = eval.settings();
    let columns: Vec<_> =
        columns.iter().filter_map(|id| table.columns.iter().find(|c| c.id == *id)).collect();
    let names: Vec<&str> = columns.iter().map(|c| c.name.as_str()).collect();
    let values: Vec<String> = columns.iter().zip(values).map(|(c, v)| show(v, c.ty.ty, settings)).collect();
    format!("Key ({})=({})", names.join(", "), values.join(", "))
}

/// The error 23503 for a row whose foreign key has no target.
pub(crate) fn foreign_key_missing(
    table: &TableDescriptor,
    constraint: &str,
    columns: &[ColumnId],
    values: &[Datum],
    target: &TableDescriptor,
    session: &StatementSession,
) -> Error {
    let key = columns_key(table, columns, values, session);
    Error::new(
        sqlstate::FOREIGN_KEY_VIOLATION,
        format!(
            "insert or update on table \"{}\" violates foreign key constraint \"{constraint}\"",
            table.name
        ),
    )
    .detail(format!("{key} is not present in table \"{}\".", target.name))
    .table(schema_name(table, session), &table.name)
    .constraint(constraint)
}

/// The error 23503 for a row with some NULL columns in a foreign key with MATCH FULL.
pub(crate) fn foreign_key_mixed(table: &TableDescriptor, constraint: &str, cx: &Cx<'_>) -> Error {
    Error::new(
        sqlstate::FOREIGN_KEY_VIOLATION,
        format!(
            "insert or update on table \"{}\" violates foreign key constraint \"{constraint}\"",
            table.name
        ),
    )
    .detail("MATCH FULL does not allow mixing of null and nonnull key values.")
    .table(schema_name(table, cx.session()), &table.name)
    .constraint(constraint)
}

/// The error 23503 for a row that is still referenced.
pub(crate) fn foreign_key_referenced(
    target: &TableDescriptor,
    columns: &[ColumnId],
    values: &[Datum],
    table: &TableDescriptor,
    constraint: &str,
    cx: &Cx<'_>,
) -> Error {
    still_referenced((target, columns, values), table, constraint, false, cx)
}

/// The same for ON DELETE RESTRICT and ON UPDATE RESTRICT. In PostgreSQL 18 that is 23001.
pub(crate) fn foreign_key_restricts(
    target: &TableDescriptor,
    columns: &[ColumnId],
    values: &[Datum],
    table: &TableDescriptor,
    constraint: &str,
    cx: &Cx<'_>,
) -> Error {
    let has_own_code = cx.session().catalog.compatibility.is_18();
    still_referenced((target, columns, values), table, constraint, has_own_code, cx)
}

fn still_referenced(
    (target, columns, values): (&TableDescriptor, &[ColumnId], &[Datum]),
    table: &TableDescriptor,
    constraint: &str,
    is_restrict: bool,
    cx: &Cx<'_>,
) -> Error {
    let (code, rule, still) = match is_restrict {
        true => (sqlstate::RESTRICT_VIOLATION, "RESTRICT setting of ", ""),
        false => (sqlstate::FOREIGN_KEY_VIOLATION, "", "still "),
    };
    let key = columns_key(target, columns, values, cx.session());
    // The foreign key of a partition is named by the table that it was added to.
    let above = cx.session().catalog.snapshot.partitioned_ancestors(table);
    let table = above
        .take_while(|above| above.foreign_keys.iter().any(|key| key.name == constraint))
        .last()
        .map_or(table, |top| &**top);
    Error::new(
        code,
        format!(
            "update or delete on table \"{}\" violates {rule}foreign key constraint \"{constraint}\" on table \"{}\"",
            target.name, table.name
        ),
    )
    .detail(format!("{key} is {still}referenced from table \"{}\".", table.name))
    .table(schema_name(table, cx.session()), &table.name)
    .constraint(constraint)
}
