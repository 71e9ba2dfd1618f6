//! `JSON_TABLE`, a set-returning function. Its arguments are the document, a row of the variables, and the top level.
//!
//! ```text
//!   level  = ROW(header, path, column …, nested level …)
//!   column = ROW(header, path, default ON EMPTY, default ON ERROR), or ROW(header) FOR ORDINALITY
//! ```
//! Each item of a level's path gives the rows of its nested levels, one level after the other. If these have no rows, it
//! gives one row in which their columns are NULL.

use datum::stack::with_stack;
use datum::value_limit::BuildMemory;
use datum::{Datum, Jsonb, Result};

use super::query::{Query, document};
use super::{Behavior, Form, Header, malformed};
use crate::builtin::jsonpath::passing::Passing;
use crate::{EvalContext, Expr};

/// The name of the function in plans.
pub const NAME: &str = "JSON_TABLE";

/// The headers of all columns of a level, in the order of the result.
pub fn columns(level: &Expr) -> Vec<Header<'_>> {
    let Expr::Row(fields, _) = level else { return Vec::new() };
    let Some(Expr::Const(header, _)) = fields.first() else { return Vec::new() };
    match Header::read(header) {
        Some(header) if !matches!(header.clauses.form, Form::Table | Form::Nested) => vec![header],
        _ => with_stack(|| fields.iter().flat_map(columns).collect()),
    }
}

pub(super) fn rows(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let [input, variables, top] = args else { return Err(malformed()) };
    let (header, operands) = split(top)?;
    let mut width = 0;
    let top = Level::new(operands, &mut width)?;
    let mut table = Table {
        variables: Passing::new(variables, ctx)?,
        raises_errors: header.clauses.on_error == Behavior::Error,
        row: vec![Datum::Null; width],
        rows: Vec::new(),
        memory: BuildMemory::default(),
    };
    let document = document(input)?;
    table.add_rows(&top, &document, ctx)?;
    Ok(table.rows)
}

fn split(row: &Datum) -> Result<(Header<'_>, &[Datum])> {
    let Datum::Record(row) = row else { return Err(malformed()) };
    let (header, operands) = row.fields.split_first().ok_or_else(malformed)?;
    Ok((Header::read(header).ok_or_else(malformed)?, operands))
}

/// A path with its `COLUMNS`.
struct Level<'a> {
    path: &'a Datum,
    /// Each with its position in the result. `None` is `FOR ORDINALITY`.
    columns: Vec<(usize, Option<Query<'a>>)>,
    nested: Vec<Level<'a>>,
}

impl<'a> Level<'a> {
    /// `width` counts the columns of the result.
    fn new(operands: &'a [Datum], width: &mut usize) -> Result<Level<'a>> {
        let (path, members) = operands.split_first().ok_or_else(malformed)?;
        let mut level = Level { path, columns: Vec::new(), nested: Vec::new() };
        for member in members {
            let (header, operands) = split(member)?;
            if header.clauses.form == Form::Nested {
                level.nested.push(with_stack(|| Level::new(operands, width))?);
                continue;
            }
            let query = (header.clauses.form != Form::Ordinality).then(|| Query::new(header, operands));
            level.columns.push((*width, query.transpose()?));
            *width += 1;
        }
        Ok(level)
    }
}

/// The result while it is made.
struct Table {
    variables: Passing,
    /// `ERROR ON ERROR`, which concerns only the paths of levels.
    raises_errors: bool,
    /// The values of the levels that are at an item. The other columns are NULL.
    row: Vec<Datum>,
    rows: Vec<Vec<Datum>>,
    memory: BuildMemory,
}

impl Table {
    fn add_rows(&mut self, level: &Level<'_>, parent: &Jsonb, ctx: &EvalContext<'_>) -> Result<()> {
        let items = self.variables.items(parent, level.path, ctx.settings())?;
        let items = if self.raises_errors { items? } else { items.unwrap_or_default() };
        for (item, number) in items.iter().zip(1..) {
            for (at, query) in &level.columns {
                self.row[*at] = match query {
                    Some(query) => query.apply(&item.json, &self.variables, ctx)?,
                    None => Datum::Int4(number),
                };
            }
            let before = self.rows.len();
            for nested in &level.nested {
                with_stack(|| self.add_rows(nested, &item.json, ctx))?;
            }
            if self.rows.len() == before {
                let bytes: usize = self.row.iter().map(Datum::memory_size).sum();
                self.memory.grow(size_of::<Vec<Datum>>() + bytes)?;
                self.rows.push(self.row.clone());
            }
        }
        for (at, _) in &level.columns {
            self.row[*at] = Datum::Null;
        }
        Ok(())
    }
}
