//! [`Emitter`]: converts the rows of a script.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};

use super::dialect::is_row_version;
use super::schema::Script;
use super::value::{self, Constant};
use super::{Visitor, table_name, target};
use crate::copy_row::CopyRow;
use crate::dump::ddl::{Catalog, Column, DumpName};
use crate::dump::insert::{Insert, Row, Value};
use crate::dump::names::{fold, fold_column};
use crate::schema::{Name, Schema, Type};
use crate::source::{self, BadRow, CopyTarget, Output};
use crate::start::Start;

/// The file for bad rows begins like a script, so that its format is recognized.
const REJECTED_HEADER: &[u8] = b"SET NOCOUNT ON\nGO";

/// Converts the rows of a script of SQL Server to rows for COPY.
pub struct Emitter<'a> {
    script: &'a Script,
    schema: &'a Schema,
    start: Start,
    /// The number of values so far, for random ones.
    values_written: u64,
    out: &'a mut dyn Output,
    last: Option<Mapping>,
    /// The last value of the identity column of each table.
    last_ids: BTreeMap<usize, i64>,
    values: CopyRow,
    scratch: String,
    raw: Vec<u8>,
}

/// How the values of an INSERT statement go to the columns of its table.
struct Mapping {
    /// The statement up to VALUES.
    header: Vec<u8>,
    copy: CopyTarget,
    /// The place of the table; `None` if the script does not create it.
    table: Option<usize>,
    /// The columns of the target. Empty if the table is not known.
    columns: Vec<Target>,
    /// The number of values in a row.
    given: usize,
    /// `DEFAULT VALUES`
    is_default: bool,
    /// The place of the identity column among the values.
    identity: Option<usize>,
}

/// A column of the target.
struct Target {
    ty: Type,
    from: From,
    /// The expression that `DEFAULT` stands for.
    default: Option<String>,
}

/// Where a value comes from.
enum From {
    /// The place in the row.
    Row(usize),
    /// A default that is a constant.
    Default(String),
    /// The identity column, with its first value and its increment.
    Identity(i64, i64),
}

/// The name of a table that the script does not create.
pub fn existing(catalog: &Catalog, name: &DumpName) -> Name {
    let schema = name.schema.as_ref().filter(|schema| !catalog.is_present(Some(schema)));
    Name { schema: schema.map(|schema| fold(schema)), name: fold(&name.name) }
}

/// Whether this is the word `DEFAULT`.
fn is_default(value: Value<'_>) -> bool {
    matches!(value, Value::Expression(sql) if sql.eq_ignore_ascii_case(b"DEFAULT"))
}

/// Whether a row has no value for this column, because the server computes it.
fn is_filled(column: &Column) -> bool {
    column.generated.is_some() || is_row_version(&column.data_type)
}

impl<'a> Emitter<'a> {
    /// Begins to load rows.
    pub fn new(script: &'a Script, schema: &'a Schema, start: Start, out: &'a mut dyn Output) -> Emitter<'a> {
        let (last_ids, values, scratch, raw) =
            (BTreeMap::new(), CopyRow::default(), String::new(), Vec::new());
        Emitter { script, schema, start, values_written: 0, out, last: None, last_ids, values, scratch, raw }
    }

    fn mapping(&self, insert: &Insert<'_>) -> Result<Mapping> {
        let (table, names) = target(insert)?;
        let name = table_name(&table);
        let header = insert.header.to_vec();
        let copy = |table: String, columns| CopyTarget { table, columns, header: REJECTED_HEADER.to_vec() };
        let Some(place) = self.script.catalog.find(&name) else {
            let columns = names.iter().map(|name| fold_column(name)).collect();
            let copy = copy(existing(&self.script.catalog, &name).to_string(), columns);
            return Ok(Mapping {
                header,
                copy,
                table: None,
                columns: Vec::new(),
                given: names.len(),
                is_default: false,
                identity: None,
            });
        };
        let (table, new) = (&self.script.catalog.tables[place], &self.schema.tables[place]);
        let given: Vec<usize> = if names.is_empty() {
            let has_value = |at: &usize| !is_filled(&table.columns[*at]) && !table.columns[*at].identity;
            (0..table.columns.len()).filter(has_value).collect()
        } else {
            let place = |name: &String| {
                let place = table.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
                place.with_context(|| format!("table {} has no column {name}", table.name.name))
            };
            names.iter().map(place).collect::<Result<_>>()?
        };
        let (mut columns, mut loaded) = (Vec::new(), Vec::new());
        for (at, (column, new)) in table.columns.iter().zip(&new.columns).enumerate() {
            if new.generated.is_some() {
                continue;
            }
            let key = (table.name.name.to_ascii_lowercase(), column.name.to_ascii_lowercase());
            let default = || match Constant::read(column.default.as_ref()?.to_string().as_bytes()) {
                Ok(Constant::Number(text) | Constant::Text(text)) => Some(From::Default(text.into_owned())),
                _ => None,
            };
            let from = match given.iter().position(|given| *given == at) {
                Some(place) => Some(From::Row(place)),
                None if column.identity => {
                    let (first, step) = self.script.identities.get(&key).copied().unwrap_or((1, 1));
                    Some(From::Identity(first, step))
                }
                None => default(),
            };
            if let Some(from) = from {
                let default = column.default.as_ref().map(ToString::to_string);
                columns.push(Target { ty: new.ty.clone(), from, default });
                loaded.push(new.name.clone());
            }
        }
        let identity = given.iter().position(|at| table.columns[*at].identity);
        let copy = copy(new.name.to_string(), loaded);
        let (given, is_default) = (given.len(), insert.is_default);
        Ok(Mapping { header, copy, table: Some(place), columns, given, is_default, identity })
    }

    /// Converts a row. Otherwise returns the place of the column and what is wrong.
    fn convert(&mut self, mapping: &Mapping, row: &Row) -> Result<(), (Option<usize>, String)> {
        self.values.clear();
        let (values, scratch) = (&mut self.values, &mut self.scratch);
        if mapping.given > 0 && row.len() != mapping.given && !mapping.is_default {
            return Err((None, format!("the row has {} values instead of {}", row.len(), mapping.given)));
        }
        let Some(table) = mapping.table else {
            for (at, value) in row.iter().enumerate() {
                self.values_written += 1;
                let computed = value::now_or_new(value, None, &self.start, self.values_written);
                values.is_computed |= computed.is_some();
                let value = computed.as_ref().map_or(value, |text| Value::Text(text.as_bytes()));
                value::write(values, None, value, scratch).map_err(|why| (Some(at), why))?;
            }
            return Ok(());
        };
        if let Some(Value::Number(id)) = mapping.identity.and_then(|at| row.get(at))
            && let Ok(id) = id.parse::<i64>()
        {
            let last = self.last_ids.entry(table).or_insert(id);
            *last = id.max(*last);
        }
        for (at, Target { ty, from, default }) in mapping.columns.iter().enumerate() {
            let number;
            let value = match from {
                From::Row(place) => match row.get(*place) {
                    Some(value) if !is_default(value) => value,
                    _ => default.as_ref().map_or(Value::Null, |sql| Value::Expression(sql.as_bytes())),
                },
                From::Default(text) => Value::Text(text.as_bytes()),
                From::Identity(first, step) => {
                    let next = self.last_ids.get(&table).map_or(*first, |last| last.saturating_add(*step));
                    self.last_ids.insert(table, next);
                    number = next.to_string();
                    Value::Number(&number)
                }
            };
            self.values_written += 1;
            let computed = value::now_or_new(value, Some(ty), &self.start, self.values_written);
            values.is_computed |= computed.is_some();
            let value = computed.as_ref().map_or(value, |text| Value::Text(text.as_bytes()));
            value::write(values, Some(ty), value, scratch).map_err(|why| (Some(at), why))?;
        }
        Ok(())
    }
}

impl Visitor for Emitter<'_> {
    fn rows(&mut self, insert: &mut Insert<'_>, row: &mut Row) -> Result<()> {
        let mapping = match self.last.take().filter(|last| last.header == insert.header) {
            Some(last) => last,
            None => {
                let mapping = self.mapping(insert)?;
                self.out.copy(&mapping.copy)?;
                mapping
            }
        };
        while insert.next(row)? {
            self.raw.clear();
            self.raw.extend_from_slice(insert.header);
            self.raw.push(b' ');
            self.raw.extend_from_slice(insert.raw(row));
            match self.convert(&mapping, row) {
                Ok(()) => {
                    self.out.row(&source::Row { line: row.line, values: &self.values, raw: &self.raw })?;
                }
                Err((column, why)) => {
                    let column = column.and_then(|at| mapping.copy.columns.get(at)).map(|name| &name[..]);
                    self.out.bad_row(BadRow { line: row.line, column, why, raw: &self.raw })?;
                }
            }
        }
        self.last = Some(mapping);
        Ok(())
    }

    fn statement(&mut self, _: &str, _: u64) -> Result<()> {
        Ok(())
    }
}
