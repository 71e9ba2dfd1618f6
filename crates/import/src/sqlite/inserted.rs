//! The values of rows in a script, as SQLite would store them.

use anyhow::{Result, anyhow};
use rusqlite::Connection;
use rusqlite::types::{Value, ValueRef};

use super::catalog;
use super::declared::Affinity;
use super::observed::show;
use crate::dump::insert;
use crate::dump::names::{self, Quotes};

/// A column of a table that gets rows.
pub struct Column {
    pub name: String,
    pub affinity: Affinity,
    pub is_generated: bool,
    pub is_rowid: bool,
    /// What rows get that have no value for it.
    pub default: Value,
    /// The default depends on the time or on chance. Rows that have no value for it get the default of the new table.
    pub is_default_volatile: bool,
}

/// What rows need to know about the columns of their table.
pub fn columns(connection: &Connection, columns: &[catalog::Column]) -> Result<Vec<Column>> {
    let column = |column: &catalog::Column| {
        // The result of a function would be another one if the import is continued.
        let is_volatile =
            |text: &String| text.contains('(') || text.to_ascii_uppercase().contains("CURRENT_");
        let is_default_volatile = column.default.as_ref().is_some_and(is_volatile);
        let default = column.default.as_ref().filter(|_| !is_default_volatile);
        let affinity = Affinity::of(&column.declared);
        let default = match default {
            Some(default) if affinity == Affinity::Text => format!("CAST({default} AS TEXT)"),
            Some(default) => default.clone(),
            None => "NULL".to_owned(),
        };
        // As a default, a name is a string.
        let word = || Some(Value::Text(names::name(column.default.as_ref()?.as_bytes(), Quotes::ALL)?.0));
        let default = evaluate(connection, default.as_bytes()).or_else(|why| word().ok_or(anyhow!(why)))?;
        let default = Value::try_from(apply(affinity, ValueRef::from(&default)))?;
        Ok(Column {
            name: column.stored_as.clone(),
            affinity,
            is_generated: column.is_generated,
            is_rowid: column.is_rowid,
            default,
            is_default_volatile,
        })
    };
    columns.iter().map(column).collect()
}

/// The values of a row for all columns, as SQLite would store them. Otherwise the column and what is wrong.
pub fn read<'a>(
    (row, raw): (&'a insert::Row, &[u8]),
    columns: &'a [Column],
    given: &[usize],
    last_id: &mut i64,
    computed: &'a mut Vec<Value>,
    connection: &Connection,
) -> Result<Vec<ValueRef<'a>>, (Option<&'a str>, String)> {
    if row.len() != given.len() {
        return Err((None, format!("the row has {} values instead of {}", row.len(), given.len())));
    }
    computed.clear();
    // `0x10` is a number in SQLite, and bytes in the other dialects.
    let has_bytes = row.iter().any(|value| matches!(value, insert::Value::Bytes(_)));
    let is_computed = has_bytes && raw.windows(2).any(|part| part.eq_ignore_ascii_case(b"0x"));
    if is_computed {
        *computed = evaluate_row(connection, raw, row.len()).map_err(|why| (None, why))?;
    }
    for (value, at) in row.iter().zip(given).filter(|_| !is_computed) {
        let column = &columns[*at];
        let result = match value {
            insert::Value::Expression(sql) => evaluate(connection, sql),
            insert::Value::Number(number) if column.affinity == Affinity::Text => {
                evaluate(connection, format!("CAST({number} AS TEXT)").as_bytes())
            }
            _ => continue,
        };
        computed.push(result.map_err(|why| (Some(&column.name[..]), why))?);
    }
    let mut values: Vec<ValueRef<'_>> = if given.len() == columns.len() {
        vec![ValueRef::Null; columns.len()]
    } else {
        columns.iter().map(|column| ValueRef::from(&column.default)).collect()
    };
    let mut computed = computed.iter();
    for (value, at) in row.iter().zip(given) {
        let affinity = columns[*at].affinity;
        let value = match value {
            _ if is_computed => computed.next().map_or(ValueRef::Null, ValueRef::from),
            insert::Value::Null => ValueRef::Null,
            insert::Value::Boolean(value) => ValueRef::Integer(value.into()),
            insert::Value::Number(number) if affinity != Affinity::Text => parse_number(number),
            insert::Value::Text(text) => ValueRef::Text(text),
            insert::Value::Bytes(bytes) => ValueRef::Blob(bytes),
            insert::Value::Number(_) | insert::Value::Expression(_) => {
                computed.next().map_or(ValueRef::Null, ValueRef::from)
            }
        };
        values[*at] = apply(affinity, value);
    }
    if let Some(at) = columns.iter().position(|column| column.is_rowid) {
        match values[at] {
            ValueRef::Integer(id) => *last_id = id.max(*last_id),
            _ => {
                *last_id = last_id.saturating_add(1);
                values[at] = ValueRef::Integer(*last_id);
            }
        }
    }
    Ok(values)
}

fn parse_number(text: &str) -> ValueRef<'static> {
    match text.parse() {
        Ok(number) => ValueRef::Integer(number),
        // A number beyond the range is infinite, as in SQLite.
        Err(_) => text.parse().map_or(ValueRef::Null, ValueRef::Real),
    }
}

/// Converts a value as SQLite does before it stores it.
fn apply(affinity: Affinity, value: ValueRef<'_>) -> ValueRef<'_> {
    let number = match (affinity, value) {
        (Affinity::Text | Affinity::Blob, _) => return value,
        (_, ValueRef::Text(text)) => match std::str::from_utf8(text.trim_ascii()) {
            Ok(text) if insert::is_number(text.as_bytes()) => parse_number(text),
            _ => return value,
        },
        _ => value,
    };
    match number {
        ValueRef::Integer(number) if affinity == Affinity::Real => ValueRef::Real(number as f64),
        ValueRef::Real(number)
            if affinity != Affinity::Real && number as i64 as f64 == number && number.abs() < 9e18 =>
        {
            ValueRef::Integer(number as i64)
        }
        number => number,
    }
}

/// The message of an error, without the statement.
pub fn reason(error: &rusqlite::Error) -> String {
    match error {
        rusqlite::Error::SqlInputError { msg, .. } => msg.clone(),
        error => error.to_string(),
    }
}

/// Lets SQLite compute an expression without columns.
fn evaluate(connection: &Connection, sql: &[u8]) -> Result<Value, String> {
    let Ok(sql) = std::str::from_utf8(sql) else {
        return Err(format!("{} is not valid UTF-8", show(ValueRef::Text(sql))));
    };
    // Some versions of sqlite3 write infinity like this, but do not read it.
    match sql {
        "Inf" => return Ok(Value::Real(f64::INFINITY)),
        "-Inf" => return Ok(Value::Real(f64::NEG_INFINITY)),
        _ => {}
    }
    let result = connection.query_row(&format!("SELECT {sql}"), [], |row| row.get(0));
    result.map_err(|error| {
        format!("cannot compute {}: {}", show(ValueRef::Text(sql.as_bytes())), reason(&error))
    })
}

/// Lets SQLite compute all values of a row in parentheses.
fn evaluate_row(connection: &Connection, row: &[u8], count: usize) -> Result<Vec<Value>, String> {
    let Ok(row) = std::str::from_utf8(row) else { return Err("the row is not valid UTF-8".to_owned()) };
    let values =
        connection.query_row(&format!("VALUES {row}"), [], |row| (0..count).map(|at| row.get(at)).collect());
    values.map_err(|error| format!("cannot compute the row: {}", reason(&error)))
}
