//! COPY: its table or query, and its options.

mod input_options;

use catalog::RelationKind;
use catalog::access::Privileges;
use datum::charset::Encoding;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;

use super::collation::column_types;
use super::errors::{duplicate_column, missing_column};
use super::scope::Clause;
use super::{Binder, Bound};
use crate::logical::{BoundQuery, Rel};
use crate::parse::ast::{self, CopyValue, Statement as Ast};
use crate::statement::{Copy, CopyFormat, CopyOptions, CopyWhat, Statement};

impl Binder<'_> {
    pub(super) fn copy(&mut self, copy: &ast::Copy) -> Result<Bound> {
        if copy.is_program || (copy.file.is_some() && !copy.from) {
            let what = if copy.is_program { "COPY with a program" } else { "COPY to a file on the server" };
            return Err(Error::unsupported(what).hint("Use STDIN or STDOUT, or psql's \\copy command."));
        }
        let Some(name) = &copy.table else {
            let (options, _) = copy_options(copy, &[])?;
            let rel = match copy.query.as_deref() {
                Some(Ast::Query(query)) => self.query(query)?,
                Some(Ast::Insert(insert)) => self.insert(insert)?,
                Some(Ast::Update(update)) => self.update(update)?,
                Some(Ast::Delete(delete)) => self.delete(delete)?,
                Some(Ast::Merge(merge)) => self.merge(merge)?,
                _ => return Err(Error::internal("COPY without a table or query")),
            };
            if rel.cols().is_empty() && !matches!(copy.query.as_deref(), Some(Ast::Query(_))) {
                return Err(Error::new(
                    sqlstate::FEATURE_NOT_SUPPORTED,
                    "COPY query must have a RETURNING clause",
                ));
            }
            let names: Vec<String> =
                rel.cols().iter().map(|id| self.cols[*id as usize].name.clone()).collect();
            let (_, forced) = copy_options(copy, &names)?;
            let options = CopyOptions { force_quote: forced.force_quote, ..options };
            return Ok(copy_to(self.finish(rel)?, None, options));
        };
        let table = self.table(name)?;
        if (table.materialized.is_some() && copy.from) || (table.is_partitioned() && !copy.from) {
            let what = if table.is_partitioned() { "partitioned table" } else { "materialized view" };
            let error = |direction| {
                Error::new(
                    sqlstate::WRONG_OBJECT_TYPE,
                    format!("cannot copy {direction} {what} \"{}\"", table.name),
                )
            };
            return Err(if copy.from {
                error("to")
            } else {
                error("from").hint("Try the COPY (SELECT ...) TO variant.")
            });
        }
        let table = if table.is_partitioned() { table.tree() } else { table };
        let is_view = matches!(table.kind, RelationKind::View { .. });
        let has_trigger = copy.from
            && table
                .triggers
                .has_row_trigger(catalog::TriggerTiming::InsteadOf, catalog::TriggerEvent::Insert);
        if !has_trigger && (is_view || (copy.from && !matches!(table.kind, RelationKind::Table))) {
            let direction = if copy.from { "to" } else { "from" };
            let what = if is_view { "view" } else { "system catalog" };
            let mut error = Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("cannot copy {direction} {what} \"{}\"", table.name),
            );
            if !copy.from {
                error = error.hint("Try the COPY (SELECT ...) TO variant.");
            } else if is_view {
                error = error.hint("To enable copying to a view, provide an INSTEAD OF INSERT trigger.");
            }
            return Err(error);
        }
        let generated = |i: usize| matches!(table.columns[i].generated, catalog::Generated::Stored { .. });
        let mut columns = Vec::new();
        for column in &copy.columns {
            let found =
                table.columns.iter().position(|c| c.name == column.text.as_str() && c.is_addressable());
            let Some(i) = found else {
                return Err(missing_column(&column.text, &table.name));
            };
            if columns.contains(&i) {
                return Err(duplicate_column(&column.text));
            }
            if generated(i) {
                return Err(Error::new(
                    sqlstate::INVALID_COLUMN_REFERENCE,
                    format!("column \"{}\" is a generated column", column.text),
                )
                .detail("Generated columns cannot be used in COPY."));
            }
            columns.push(i);
        }
        if copy.columns.is_empty() {
            columns =
                (0..table.columns.len()).filter(|i| !table.columns[*i].hidden && !generated(*i)).collect();
        }
        let names: Vec<String> = columns.iter().map(|i| table.columns[*i].name.clone()).collect();
        let (mut options, _) = copy_options(copy, &names)?;
        options.reads_past_end_marker = options.format == CopyFormat::Csv && self.compatibility().is_18();
        if !copy.from {
            let (scan, ids) = self.read(&table)?;
            self.seen.extend(columns.iter().map(|i| (ids[*i], ast::NO_POS)));
            let exprs = columns.iter().map(|i| (ids[*i], self.column(ids[*i]))).collect();
            let query = self.finish(Rel::Project { input: Box::new(scan), exprs })?;
            return Ok(copy_to(query, Some(table.id), options));
        }
        self.note_use(table.id, Privileges::INSERT)
            .need(Privileges::INSERT, columns.iter().map(|i| table.columns[*i].id));
        if self.policies(&table, None)?.is_some() {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "COPY FROM not supported with row-level security",
            )
            .hint("Use INSERT statements instead."));
        }
        self.writes = true;
        // Expressions for a complete row, over the values of one line of input.
        let mut row: Vec<Expr> = Vec::with_capacity(table.columns.len());
        for (i, column) in table.columns.iter().enumerate() {
            row.push(match columns.iter().position(|c| *c == i) {
                Some(at) if column.ty.has_domains() => {
                    let value = Expr::Column(at as u32, column.ty.ty);
                    sql_eval::domains::check_call(value, column.ty, false, &self.catalog.type_name(column.ty))
                }
                Some(at) => Expr::Column(at as u32, column.ty.ty),
                None if generated(i) || (column.hidden && column.default.is_none()) => {
                    crate::bind::call::null_of(column.ty.ty)
                }
                None => self.default_in(&table, column)?,
            });
        }
        if options.default.is_some() {
            self.defaults_for_marked(&table, &columns, &mut row)?;
        }
        for i in 0..table.columns.len() {
            if generated(i) {
                row[i] = self.generated_value(&table, i, &row)?;
            }
        }
        let ids: Vec<u32> = (0..table.columns.len() as u32).collect();
        let mut checks = self.checks(&table, &ids)?;
        for value in &mut row {
            let marks = columns.iter().map(|_| datum::ColumnType::plain(Type::Bool));
            *value =
                self.evaluated(value.clone(), columns.iter().map(|at| table.columns[*at].ty).chain(marks))?;
        }
        for (_, condition) in &mut checks {
            *condition = self.evaluated(condition.clone(), column_types(&table))?;
        }
        let filter = match &copy.filter {
            Some(e) => {
                let known: Vec<_> = table.columns.iter().map(|c| ((&*c.name).into(), c.ty)).collect();
                let bound = self.over_row(&table.name, &known, e, Clause::CopyWhere)?;
                let bound = self.coerce_bool(bound, e.pos, "WHERE")?;
                self.note_functions_in(&bound);
                Some(self.evaluated(bound, column_types(&table))?)
            }
            None => None,
        };
        let id = table.id;
        let what = CopyWhat::From { table, columns, row, checks, filter };
        let file = copy.file.clone();
        Ok(Bound::Complete(Statement::Copy(Box::new(Copy { what, table: Some(id), options, file }))))
    }

    /// Makes each copied column of a row take its default where the line has the marker of [`CopyOptions::default`].
    fn defaults_for_marked(
        &mut self,
        table: &catalog::TableDescriptor,
        columns: &[usize],
        row: &mut [Expr],
    ) -> Result<()> {
        for (at, ordinal) in columns.iter().enumerate() {
            let column = &table.columns[*ordinal];
            let is_marked = Expr::Column((columns.len() + at) as u32, Type::Bool);
            let otherwise = Some(Box::new(row[*ordinal].clone()));
            row[*ordinal] = Expr::Case {
                whens: vec![(is_marked, self.default_of(column)?)],
                otherwise,
                ty: column.ty.ty,
            };
        }
        Ok(())
    }
}

fn copy_to(query: BoundQuery, table: Option<catalog::DescriptorId>, options: CopyOptions) -> Bound {
    Bound::query(query, move |plan| {
        Statement::Copy(Box::new(Copy { what: CopyWhat::To(plan), table, options, file: None }))
    })
}

/// COPY's options, with FORCE_… as positions in the copied columns.
fn copy_options(copy: &ast::Copy, columns: &[String]) -> Result<(CopyOptions, CopyOptions)> {
    let bad = |message: String| Error::new(sqlstate::INVALID_PARAMETER_VALUE, message);
    let unsupported = |message: &str| Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message.to_owned());
    let mut format = None;
    let (mut delimiter, mut null, mut quote, mut escape) = (None, None, None, None);
    let (mut header, mut header_match) = (false, false);
    let mut seen: Vec<&str> = Vec::new();
    let (mut force_quote, mut force_not_null, mut force_null) = (None, None, None);
    let mut encoding = None;
    for (name, value, pos) in &copy.options {
        if seen.contains(&name.as_str()) {
            return Err(
                Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options").at(*pos as usize)
            );
        }
        seen.push(name);
        let text = || match value {
            CopyValue::Text(text) => Ok(text.clone()),
            _ => Err(Error::new(sqlstate::SYNTAX_ERROR, format!("{name} requires a parameter"))),
        };
        let flag = || match value {
            CopyValue::None => Ok(true),
            CopyValue::Text(t) => match t.to_ascii_lowercase().as_str() {
                "true" | "on" | "1" => Ok(true),
                "false" | "off" | "0" => Ok(false),
                _ => Err(Error::new(sqlstate::SYNTAX_ERROR, format!("{name} requires a Boolean value"))),
            },
            _ => Err(Error::new(sqlstate::SYNTAX_ERROR, format!("{name} requires a Boolean value"))),
        };
        match name.as_str() {
            "format" => {
                format = Some(match text()?.as_str() {
                    "text" => CopyFormat::Text,
                    "csv" => CopyFormat::Csv,
                    "binary" => CopyFormat::Binary,
                    other => {
                        return Err(bad(format!("COPY format \"{other}\" not recognized")).at(*pos as usize));
                    }
                });
            }
            "delimiter" => delimiter = Some(text()?),
            "null" => null = Some(text()?),
            "quote" => quote = Some(text()?),
            "escape" => escape = Some(text()?),
            "header" => match value {
                CopyValue::Text(t) if t.eq_ignore_ascii_case("match") => {
                    if !copy.from {
                        return Err(Error::new(
                            sqlstate::FEATURE_NOT_SUPPORTED,
                            "cannot use \"match\" with HEADER in COPY TO",
                        ));
                    }
                    header = true;
                    header_match = true;
                }
                _ => header = flag()?,
            },
            "freeze" => {
                flag()?;
            }
            "encoding" => {
                let found = Encoding::named(&text()?).ok_or_else(|| {
                    bad("argument to option \"encoding\" must be a valid encoding name".into())
                        .at(*pos as usize)
                })?;
                if !found.is_supported() {
                    let message = format!("conversion between {} and UTF8 is not supported", found.name);
                    return Err(unsupported(&message).at(*pos as usize));
                }
                encoding = Some(found);
            }
            "force_quote" => force_quote = Some(value),
            "force_not_null" => force_not_null = Some(value),
            "force_null" => force_null = Some(value),
            other if input_options::NAMES.contains(&other) => {}
            other => {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, format!("option \"{other}\" not recognized"))
                    .at(*pos as usize));
            }
        }
    }
    let format = format.unwrap_or(CopyFormat::Text);
    let csv = format == CopyFormat::Csv;
    if format == CopyFormat::Binary {
        for (given, name) in [(delimiter.is_some(), "DELIMITER"), (null.is_some(), "NULL")] {
            if given {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("cannot specify {name} in BINARY mode"),
                ));
            }
        }
        if header {
            return Err(unsupported("cannot specify HEADER in BINARY mode"));
        }
    }
    let one_byte = |value: Option<String>, default: u8, what: &str| -> Result<u8> {
        match value {
            None => Ok(default),
            Some(text) => match text.as_bytes() {
                [only] => Ok(*only),
                _ => Err(unsupported(&format!("COPY {what} must be a single one-byte character"))),
            },
        }
    };
    if !csv {
        for (given, what) in [
            (quote.is_some(), "quote"),
            (escape.is_some(), "escape"),
            (force_quote.is_some(), "force quote"),
            (force_not_null.is_some(), "force not null"),
            (force_null.is_some(), "force null"),
        ] {
            if given {
                return Err(unsupported(&format!("COPY {what} available only in CSV mode")));
            }
        }
    }
    if force_quote.is_some() && copy.from {
        return Err(unsupported("COPY force quote only available using COPY TO"));
    }
    if (force_not_null.is_some() || force_null.is_some()) && !copy.from {
        let what = if force_not_null.is_some() { "force not null" } else { "force null" };
        return Err(unsupported(&format!("COPY {what} only available using COPY FROM")));
    }
    let delimiter = one_byte(delimiter, if csv { b',' } else { b'\t' }, "delimiter")?;
    let quote = one_byte(quote, b'"', "quote")?;
    let escape = one_byte(escape, quote, "escape")?;
    let null = null.unwrap_or_else(|| if csv { String::new() } else { "\\N".to_owned() });
    if matches!(delimiter, b'\n' | b'\r') {
        return Err(bad("COPY delimiter cannot be newline or carriage return".into()));
    }
    if null.contains(['\n', '\r']) {
        return Err(bad("COPY null representation cannot use newline or carriage return".into()));
    }
    if !csv
        && (delimiter == b'\\'
            || delimiter == b'.'
            || delimiter.is_ascii_lowercase()
            || delimiter.is_ascii_digit())
    {
        return Err(bad(format!("COPY delimiter cannot be \"{}\"", delimiter as char)));
    }
    if csv && delimiter == quote {
        return Err(bad("COPY delimiter and quote must be different".into()));
    }
    if format != CopyFormat::Binary && null.as_bytes().contains(&delimiter) {
        return Err(bad("COPY delimiter must not appear in the NULL specification".into()));
    }
    if csv && null.as_bytes().contains(&quote) {
        return Err(bad("CSV quote character must not appear in the NULL specification".into()));
    }
    let positions = |value: Option<&CopyValue>, what: &str| -> Result<Vec<usize>> {
        match value {
            None => Ok(Vec::new()),
            Some(CopyValue::Star) => Ok((0..columns.len()).collect()),
            Some(CopyValue::Columns(names)) => names
                .iter()
                .map(|name| {
                    columns.iter().position(|c| *c == name.text.as_str()).ok_or_else(|| {
                        Error::new(
                            sqlstate::INVALID_COLUMN_REFERENCE,
                            format!("{what} column \"{}\" not referenced by COPY", name.text),
                        )
                    })
                })
                .collect(),
            Some(_) => Err(Error::new(
                sqlstate::INVALID_PARAMETER_VALUE,
                format!(
                    "argument to option \"{}\" must be a list of column names",
                    what.to_ascii_lowercase().replace(' ', "_")
                ),
            )),
        }
    };
    let plain = CopyOptions {
        format,
        delimiter,
        null,
        header,
        header_match,
        quote,
        escape,
        force_quote: Vec::new(),
        force_not_null: Vec::new(),
        force_null: Vec::new(),
        encoding,
        default: None,
        skipping: None,
        reads_past_end_marker: false,
    };
    let plain = input_options::add(copy, plain)?;
    // The query is not bound yet: the names of its columns are looked up in a second call.
    if columns.is_empty() {
        return Ok((plain.clone(), plain));
    }
    let full = CopyOptions {
        force_quote: positions(force_quote, "FORCE_QUOTE")?,
        force_not_null: positions(force_not_null, "FORCE_NOT_NULL")?,
        force_null: positions(force_null, "FORCE_NULL")?,
        ..plain
    };
    Ok((full.clone(), full))
}
