//! [`Source`] for scripts of SQL Server with data, as Management Studio and mssql-scripter write them.
//!
//! ```text
//!   Scanner: text up to `;` or GO ──► batch: statements ──► Planner: schema::Script, number of rows
//!                                                       └─► Emitter: rows for COPY
//! ```

mod batch;
mod clean;
mod dialect;
mod rows;
mod schema;
#[cfg(test)]
mod tests;
mod value;

use anyhow::{Context as _, Result, bail};

pub use self::batch::Batch;
use self::batch::Condition;
use self::rows::Emitter;
use self::schema::{Script, short};
use crate::dump::ddl::DumpName;
use crate::dump::insert::{Insert, Literals, Row, newlines};
use crate::dump::names::{self, Quotes};
use crate::input::Input;
use crate::progress::Progress;
use crate::report::Plan;
use crate::scan::{self, Scanner};
use crate::schema::Schema;
use crate::source::{self, Output};
use crate::start::Start;

const LITERALS: Literals = Literals { backslashes: false, names: Quotes::BRACKETS };

/// A script of SQL Server as the source of an import.
pub struct Source {
    input: Input,
    script: Script,
    schema: Schema,
    start: Start,
}

/// Takes the statements of a script that run in an empty database.
trait Visitor {
    /// Reads all rows of an INSERT statement.
    fn rows(&mut self, insert: &mut Insert<'_>, row: &mut Row) -> Result<()>;

    /// Another statement.
    fn statement(&mut self, sql: &str, line: u64) -> Result<()>;
}

impl Source {
    /// Prepares to read a script.
    ///
    /// # Errors
    /// None at present.
    pub fn new(input: Input, start: Start) -> Result<Source> {
        Ok(Source { input, script: Script::new(), schema: Schema::default(), start })
    }
}

impl source::Source for Source {
    fn plan(&mut self, progress: &Progress) -> Result<Plan> {
        let mut planner =
            Planner { script: Script::new(), header: Vec::new(), table: Err(0), unknown: Vec::new() };
        read(&self.input, progress, &mut planner)?;
        let Planner { mut script, unknown, .. } = planner;
        let mut plan = Plan::default();
        script.finish(&mut plan);
        let tables = plan.schema.tables.iter().zip(&script.catalog.tables);
        plan.tables = tables.map(|(target, table)| (target.name.to_string(), table.rows)).collect();
        for (name, rows) in unknown {
            plan.note(0, format!("table {}: the script does not create it, so it must exist", name.name));
            plan.tables.push((rows::existing(&script.catalog, &name).to_string(), rows));
        }
        (self.script, self.schema) = (script, plan.schema.clone());
        Ok(plan)
    }

    fn emit(&mut self, progress: &Progress, out: &mut dyn Output) -> Result<()> {
        for statement in self.schema.before() {
            out.statement(statement)?;
        }
        read(&self.input, progress, &mut Emitter::new(&self.script, &self.schema, self.start, out))?;
        for statement in self.schema.after() {
            out.statement(statement)?;
        }
        Ok(())
    }
}

/// Collects the schema, and counts the rows.
struct Planner {
    script: Script,
    /// The beginning of the last INSERT statement.
    header: Vec<u8>,
    /// Its table, or its place in `unknown`.
    table: Result<usize, usize>,
    /// Tables that get rows, but are not created, with their numbers of rows.
    unknown: Vec<(DumpName, u64)>,
}

impl Visitor for Planner {
    fn rows(&mut self, insert: &mut Insert<'_>, row: &mut Row) -> Result<()> {
        if self.header != insert.header {
            self.header = insert.header.to_vec();
            let name = table_name(&target(insert)?.0);
            self.table = self.script.catalog.find(&name).ok_or_else(|| {
                let known = self.unknown.iter().position(|(other, _)| *other == name);
                known.unwrap_or_else(|| {
                    self.unknown.push((name, 0));
                    self.unknown.len() - 1
                })
            });
        }
        let rows = match self.table {
            Ok(place) => &mut self.script.catalog.tables[place].rows,
            Err(place) => &mut self.unknown[place].1,
        };
        while insert.next(row)? {
            *rows += 1;
        }
        Ok(())
    }

    fn statement(&mut self, sql: &str, line: u64) -> Result<()> {
        self.header.clear();
        self.script.apply(sql, line)
    }
}

/// The names of the table and the columns of an INSERT statement.
fn target(insert: &Insert<'_>) -> Result<(Vec<String>, Vec<String>)> {
    let header = std::str::from_utf8(insert.header).context("the script is neither UTF-16 nor UTF-8");
    let target = header.and_then(|header| Insert::target(header, LITERALS.names));
    target.with_context(|| format!("line {}", insert.rest().1))
}

/// The name of a table, from its parts.
fn table_name(parts: &[String]) -> DumpName {
    let mut parts = parts.iter().rev().cloned();
    let name = parts.next().unwrap_or_default();
    DumpName { schema: parts.next(), name }
}

/// Reads a script.
fn read(input: &Input, progress: &Progress, visitor: &mut impl Visitor) -> Result<()> {
    let mut scanner = Scanner::new(input.read_script(progress)?, scan::MSSQL, Batch)?;
    let (mut text, mut row, mut last_condition) = (Vec::new(), Row::default(), Condition::True);
    while let Some(line) = scanner.statement(&mut text)? {
        statements(&text, line, visitor, &mut row, &mut last_condition)?;
    }
    Ok(())
}

/// Gives the statements of a text, which need no separators. `last_condition` is that of an IF whose body was just skipped.
fn statements(
    mut text: &[u8],
    mut line: u64,
    visitor: &mut impl Visitor,
    row: &mut Row,
    last_condition: &mut Condition,
) -> Result<()> {
    loop {
        let space = text.iter().take_while(|byte| byte.is_ascii_whitespace() || **byte == b';').count();
        line += newlines(&text[..space]);
        text = &text[space..];
        if text.is_empty() {
            return Ok(());
        }
        let (word, before) = (names::word(text), std::mem::replace(last_condition, Condition::True));
        if word.eq_ignore_ascii_case(b"INSERT")
            && let Some(mut insert) = Insert::parse(text, line, LITERALS)
        {
            visitor.rows(&mut insert, row)?;
            (text, line) = insert.rest();
            continue;
        }
        let (condition, head) = match &word.to_ascii_uppercase()[..] {
            b"IF" => batch::condition(text),
            b"WHILE" => (Condition::Unknown, batch::condition(text).1),
            b"ELSE" => (before.negated(), word.len()),
            // No statement of the script fails.
            b"BEGIN" if batch::is_catch(text) => (Condition::False, 0),
            _ => {
                let length = batch::statement_len(text);
                visitor
                    .statement(&decode(&text[..length], line)?, line)
                    .with_context(|| format!("line {line}"))?;
                (Condition::True, length)
            }
        };
        let body = if condition == Condition::True {
            &[][..]
        } else {
            &text[head..][..batch::body_len(&text[head..])]
        };
        let length = head + body.len();
        match condition {
            Condition::Unknown if batch::has_insert(body) => {
                let sql = short(&String::from_utf8_lossy(text));
                bail!(
                    "line {line}: cannot tell whether \"{sql}\" runs. Remove the condition from the script"
                );
            }
            Condition::Unknown => visitor.statement(&decode(&text[..length], line)?, line)?,
            // `IF EXISTS` asks for the constraint that the script has just created.
            Condition::False if batch::switches_constraint(body) => {
                visitor.statement(decode(body, line)?.trim_start(), line)?;
            }
            _ => {}
        }
        if word.eq_ignore_ascii_case(b"IF") {
            *last_condition = condition;
        }
        line += newlines(&text[..length]);
        text = &text[length..];
    }
}

fn decode(text: &[u8], line: u64) -> Result<String> {
    let text = text.trim_ascii_end();
    let text = text.strip_suffix(b";").unwrap_or(text).to_vec();
    String::from_utf8(text).ok().with_context(|| {
        format!("line {line}: the script is neither UTF-16 nor UTF-8. Save it as Unicode, or convert it with iconv")
    })
}
