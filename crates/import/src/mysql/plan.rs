//! [`Planner`]: collects the schema of a dump, and looks at the values that decide on types.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use sqlparser::ast::{
    ColumnOption, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Statement, Value as Literal,
};

use super::constant::Constant;
use super::rows::{ValueFindings, Watch};
use super::session::{INVALID, Session};
use super::statement::{StatementClass, prepare};
use super::types::Mysql;
use super::{Visitor, target};
use crate::dump::ddl::{Catalog, Column, DumpName, Table, parse};
use crate::dump::insert::{Insert, Row, Value};
use crate::report::Plan;
use crate::schema::Type;

/// Collects the schema of a dump, and the facts about its values that decide on types.
#[derive(Default)]
pub struct Planner {
    catalog: Catalog,
    /// What was found, for each column of each table.
    found: Vec<(DumpName, Vec<ValueFindings>)>,
    /// The tables that get rows, but are not created, with their numbers of rows.
    unknown: Vec<(DumpName, u64)>,
    /// The target of the last INSERT.
    last: Option<Last>,
    has_time_zone: bool,
}

struct Last {
    header: Vec<u8>,
    /// The table, or its place in [`Planner::unknown`].
    table: Result<usize, usize>,
    /// The values to look at: their places in a row, and in the table.
    watched: Vec<(usize, usize, Watch)>,
}

impl Planner {
    fn find(&mut self, insert: &Insert<'_>, session: &Session) -> Result<Last> {
        let (name, columns) = target(insert, session, self.catalog.schema.as_ref())?;
        let header = insert.header.to_vec();
        let Some(at) = self.catalog.find(&name) else {
            let known = self.unknown.iter().position(|(other, _)| *other == name);
            let at = known.unwrap_or_else(|| {
                self.unknown.push((name, 0));
                self.unknown.len() - 1
            });
            return Ok(Last { header, table: Err(at), watched: Vec::new() });
        };
        let table = &self.catalog.tables[at];
        let watched = place_columns(table, &columns)?;
        let watched = watched.into_iter().enumerate().filter_map(|(place, column)| {
            Watch::of(&table.columns[column]).map(|watch| (place, column, watch))
        });
        Ok(Last { header, table: Ok(at), watched: watched.collect() })
    }

    /// What was found in a table.
    fn found(&mut self, at: usize) -> &mut Vec<ValueFindings> {
        let table = &self.catalog.tables[at];
        let place = self.found.iter().position(|(name, _)| *name == table.name).unwrap_or_else(|| {
            self.found.push((table.name.clone(), vec![ValueFindings::default(); table.columns.len()]));
            self.found.len() - 1
        });
        &mut self.found[place].1
    }

    /// Decides on types and schemas, and translates the schema.
    pub fn finish(mut self) -> (Catalog, Plan) {
        let mut plan = Plan::default();
        for at in 0..self.catalog.tables.len() {
            let found = self.found(at).clone();
            let table = &mut self.catalog.tables[at];
            json_columns(table);
            let name = &table.name.name;
            for (column, found) in table.columns.iter_mut().zip(found) {
                for note in narrow(column, found) {
                    plan.note(column.line, format!("column {name}.{}: {note}", column.name));
                }
            }
        }
        let names = self.catalog.tables.iter().map(|table| &table.name);
        let schemas: BTreeSet<Option<String>> =
            names.chain(self.unknown.iter().map(|(name, _)| name)).map(|name| name.schema.clone()).collect();
        // A single database goes to the present schema.
        if schemas.len() == 1 {
            self.catalog.present.extend(schemas.into_iter().flatten());
        }
        self.catalog.schema = None;
        let columns = || self.catalog.tables.iter().flat_map(|table| &table.columns);
        if columns().any(|column| matches!(column.ty, Type::Text | Type::Varchar(_))) {
            plan.note(
                0,
                "collations: text is compared by its characters, but most collations of MySQL ignore case",
            );
        }
        let is_narrowed =
            |column: &Column| column.ty == Type::BigInt && Watch::of(column) == Some(Watch::Unsigned);
        if columns().any(is_narrowed) {
            plan.note(0, "bigint unsigned: the columns become bigint, because all values fit");
        }
        if columns().any(|column| column.ty == Type::Boolean) {
            plan.note(
                0,
                "tinyint(1) and bit(1) with only 0 and 1 become boolean: compare them with true and false",
            );
        }
        if columns().any(|column| column.ty == Type::TimestampTz) && !self.has_time_zone {
            plan.note(0, "the file does not say the time zone of its TIMESTAMP values; they are read as UTC");
        }
        let has_rows = !self.unknown.is_empty() || self.catalog.tables.iter().any(|table| table.rows > 0);
        if !has_rows && !self.catalog.tables.is_empty() {
            plan.note(
                0,
                "the file has no rows. If it was written by mysqldump --tab, load the .txt files with psql: \
                 \\copy table FROM 'table.txt'",
            );
        }
        self.catalog.finish(&Mysql, &mut plan);
        let tables = plan.schema.tables.iter().zip(&self.catalog.tables);
        plan.tables = tables.map(|(target, table)| (target.name.to_string(), table.rows)).collect();
        for (name, rows) in &self.unknown {
            plan.note(
                0,
                format!(
                    "table {}: the file does not create it, so it must exist. Its zero dates become NULL",
                    name.name
                ),
            );
            let table = self.catalog.target(name).to_string();
            plan.existing.push(table.clone());
            plan.tables.push((table, *rows));
        }
        // The rows need only the defaults.
        self.catalog.views.clear();
        for table in &mut self.catalog.tables {
            table.checks.clear();
            table.keys.clear();
            table.columns.iter_mut().for_each(|column| column.generated = None);
        }
        (self.catalog, plan)
    }
}

impl Visitor for Planner {
    fn rows(&mut self, insert: &mut Insert<'_>, row: &mut Row, session: &Session) -> Result<()> {
        let last = match self.last.take().filter(|last| last.header == insert.header) {
            Some(last) => last,
            None => self.find(insert, session)?,
        };
        let mut rows = 0;
        let mut nothing = Vec::new();
        let found = match last.table {
            Ok(at) => self.found(at),
            Err(_) => &mut nothing,
        };
        while insert.next(row)? {
            rows += 1;
            session.next_row();
            for (place, column, watch) in &last.watched {
                let (Some(value), Some(found)) = (row.get(*place), found.get_mut(*column)) else { continue };
                match value {
                    // If it cannot be computed, the row is refused later.
                    Value::Expression(sql) => {
                        session.begin_value(*place);
                        if let Ok(constant) = Constant::read(sql, session) {
                            constant.with(|value| watch.see(value, row.line, found));
                        }
                    }
                    value => watch.see(value, row.line, found),
                }
            }
        }
        match last.table {
            Ok(at) => self.catalog.tables[at].rows += rows,
            Err(at) => self.unknown[at].1 += rows,
        }
        self.last = Some(last);
        Ok(())
    }

    fn statement(&mut self, sql: &str, what: StatementClass, line: u64, session: &Session) -> Result<()> {
        match what {
            StatementClass::Rows | StatementClass::Nothing => {}
            StatementClass::Set => self.has_time_zone |= session.time_zone.is_some(),
            StatementClass::Use(database) => {
                self.catalog.schema = Some(database);
                self.last = None;
            }
            StatementClass::Unsupported(what) => self.catalog.leave_out(sql, line, what),
            StatementClass::Routine(what) => {
                self.catalog.lacks_code = true;
                self.catalog.note(line, what);
            }
            StatementClass::Schema => {
                self.last = None;
                let (sql, mut removed) = prepare(sql, session.literals);
                let mut statement = match parse(&Mysql, &sql) {
                    Ok((statement, unknown)) => {
                        removed.extend(unknown);
                        statement
                    }
                    Err(error) if is_table(&sql) => {
                        let begin: String = sql.split_whitespace().take(3).collect::<Vec<_>>().join(" ");
                        bail!("line {line}: cannot read {begin}: {error}. Remove this part from the file");
                    }
                    Err(error) => {
                        let begin: String = sql.split_whitespace().take(6).collect::<Vec<_>>().join(" ");
                        self.catalog.note(line, format!("{begin}: {error}"));
                        return Ok(());
                    }
                };
                if sql.contains(INVALID) {
                    for note in remove_binary_defaults(&mut statement) {
                        self.catalog.lacks_code = true;
                        self.catalog.note(line, note);
                    }
                    ensure!(
                        !statement.to_string().contains(INVALID),
                        "line {line}: the text is not valid UTF-8. Name its character set before it: SET NAMES latin1;"
                    );
                }
                let name = match &statement {
                    Statement::CreateTable(table) => format!("table {}", table.name),
                    Statement::CreateView(view) => format!("view {}", view.name),
                    _ => "table".to_owned(),
                };
                for removed in removed {
                    self.catalog.note(line, format!("{}: {removed}", name.replace('`', "")));
                }
                self.catalog.apply(&Mysql, statement, line).with_context(|| format!("line {line}"))?;
            }
        }
        Ok(())
    }
}

fn is_table(sql: &str) -> bool {
    let mut words = sql.split_whitespace();
    words.next().is_some_and(|word| word.eq_ignore_ascii_case("CREATE"))
        && words.next().is_some_and(|word| word.eq_ignore_ascii_case("TABLE"))
}

/// The columns that the values of a row belong to.
///
/// # Errors
/// If the table does not have one of them.
pub fn place_columns(table: &Table, names: &[String]) -> Result<Vec<usize>> {
    if names.is_empty() {
        return Ok((0..table.columns.len()).collect());
    }
    let place = |name: &String| {
        let found = table.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
        found.with_context(|| format!("table {} has no column {name}", table.name.name))
    };
    names.iter().map(place).collect()
}

/// Removes defaults that are no text. Returns a note for each.
fn remove_binary_defaults(statement: &mut Statement) -> Vec<String> {
    let Statement::CreateTable(table) = statement else { return Vec::new() };
    let mut notes = Vec::new();
    for column in &mut table.columns {
        let before = column.options.len();
        column.options.retain(|option| {
            !matches!(&option.option, ColumnOption::Default(value) if value.to_string().contains(INVALID))
        });
        if column.options.len() < before {
            notes.push(format!("column {}: its default is not a text, so there is none", column.name.value));
        }
    }
    notes
}

/// MariaDB's JSON is a text with a check.
fn json_columns(table: &mut Table) {
    let columns = &mut table.columns;
    table.checks.retain(|check| {
        let column = checked_json(&check.condition)
            .and_then(|name| columns.iter_mut().find(|column| column.name.eq_ignore_ascii_case(&name)));
        if let Some(column) = column {
            column.ty = Type::Jsonb;
            return false;
        }
        true
    });
}

/// The column in `json_valid(column)`.
fn checked_json(condition: &Expr) -> Option<String> {
    let Expr::Function(function) = condition else { return None };
    let FunctionArguments::List(list) = &function.args else { return None };
    let [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Identifier(column)))] = &list.args[..] else {
        return None;
    };
    function.name.to_string().eq_ignore_ascii_case("json_valid").then(|| column.value.clone())
}

/// Chooses the type of a column after all its values were seen. Returns what has to be noted.
fn narrow(column: &mut Column, found: ValueFindings) -> Vec<String> {
    let mut notes = Vec::new();
    let exception = found.exception;
    match (Watch::of(column), exception) {
        (Some(Watch::Boolean), None) if !column.identity => column.ty = Type::Boolean,
        (Some(Watch::Unsigned), None) => column.ty = Type::BigInt,
        (Some(Watch::Unsigned), Some(line)) if column.identity => {
            notes.push(format!(
                "the value in line {line} is too large for a bigint, which an identity column needs"
            ));
            column.ty = Type::BigInt;
        }
        (Some(Watch::Time), Some(line)) => {
            notes.push(format!("line {line} has a time outside of a day, so the type is interval"));
            column.ty = Type::Interval;
        }
        (Some(Watch::Enum), Some(_)) if !column.labels.iter().any(String::is_empty) => {
            notes.push("the empty value, which stands for a wrong one, is added to the enum".to_owned());
            column.labels.push(String::new());
        }
        (Some(Watch::Date), Some(line)) => {
            let not_null = if column.not_null { ", and the column can be NULL" } else { "" };
            notes.push(format!("zero dates become NULL, first in line {line}{not_null}"));
            column.not_null = false;
        }
        _ => {}
    }
    if let Some(line) = found.partial_date {
        notes.push(format!("dates without a month or a day become NULL, first in line {line}"));
    }
    let has_zero_default = matches!(&column.default, Some(Expr::Value(value))
        if matches!(&value.value, Literal::SingleQuotedString(text) if text.starts_with("0000-00-00")));
    if has_zero_default {
        column.default = None;
        notes.push("the default is a zero date, so there is none".to_owned());
    }
    notes
}
