//! [`Source`] for dumps of MySQL and MariaDB, as mysqldump, mariadb-dump, phpMyAdmin and similar programs write them.

mod blocks;
mod constant;
mod decimal;
mod emit;
mod functions;
mod plan;
mod rows;
mod session;
mod statement;
#[cfg(test)]
mod tests;
mod types;

use anyhow::{Context as _, Result, bail, ensure};

pub use self::blocks::Blocks;
use self::emit::Existing;
use self::session::Session;
use self::statement::StatementClass;
use crate::dump::ddl::{Catalog, DumpName};
use crate::dump::insert::{self, Insert, Row};
use crate::dump::names;
use crate::existing::ExistingColumn;
use crate::input::Input;
use crate::progress::Progress;
use crate::report::Plan;
use crate::scan::{self, Scanner};
use crate::schema::Schema;
use crate::source::{self, Output};
use crate::start::Start;

/// A dump of MySQL or MariaDB as the source of an import.
pub struct Source {
    input: Input,
    /// The schema of the dump, and what is created for it.
    catalog: Catalog,
    schema: Schema,
    /// The columns of the tables that the dump does not create.
    existing: Existing,
    start: Start,
}

impl Source {
    pub fn new(input: Input, start: Start) -> Result<Source> {
        let head = input.head()?;
        if head.trim_ascii_start().starts_with(b"<?xml") {
            bail!("{} is an XML dump. Dump again without --xml", input.name());
        }
        Ok(Source {
            input,
            catalog: Catalog::default(),
            schema: Schema::default(),
            existing: Existing::new(),
            start,
        })
    }
}

impl source::Source for Source {
    fn plan(&mut self, progress: &Progress) -> Result<Plan> {
        let mut planner = plan::Planner::default();
        walk(&self.input, progress, self.start, &mut planner)?;
        let (catalog, plan) = planner.finish();
        (self.catalog, self.schema) = (catalog, plan.schema.clone());
        Ok(plan)
    }

    fn set_existing(&mut self, table: &str, columns: Vec<ExistingColumn>) {
        self.existing.insert(table.to_owned(), columns);
    }

    fn emit(&mut self, progress: &Progress, out: &mut dyn Output) -> Result<()> {
        for statement in self.schema.before() {
            out.statement(statement)?;
        }
        let mut emitter = emit::Emitter::new(&self.catalog, &self.schema, &self.existing, out)?;
        walk(&self.input, progress, self.start, &mut emitter)?;
        for statement in self.schema.after() {
            out.statement(statement)?;
        }
        Ok(())
    }
}

/// Databases of the server itself, which `--all-databases` includes.
const SYSTEM: &[&str] = &["mysql", "sys", "information_schema", "performance_schema"];

/// Takes the statements of a dump.
trait Visitor {
    /// Rows for a table. Returns the first error of a row's syntax.
    fn rows(&mut self, insert: &mut Insert<'_>, row: &mut Row, session: &Session) -> Result<()>;

    /// Another statement.
    fn statement(&mut self, sql: &str, what: StatementClass, line: u64, session: &Session) -> Result<()>;
}

/// Reads a dump from its beginning to its end.
fn walk(input: &Input, progress: &Progress, start: Start, visitor: &mut dyn Visitor) -> Result<()> {
    let mut scanner = Scanner::new(input.read_script(progress)?, scan::MYSQL, Blocks::default())?;
    let (mut text, mut row, mut session) = (Vec::new(), Row::default(), Session::new(start));
    session.is_decoded = input.is_utf_16()?;
    let mut is_system = false;
    while let Some(line) = scanner.statement(&mut text)? {
        let word = names::word(&text);
        if is_system && !word.eq_ignore_ascii_case(b"USE") && !word.eq_ignore_ascii_case(b"SET") {
            continue;
        }
        if word.eq_ignore_ascii_case(b"INSERT") || word.eq_ignore_ascii_case(b"REPLACE") {
            session.check_character_set(&text).with_context(|| format!("line {line}"))?;
            if let Some(values) = insert::set_as_values(&text, session.literals) {
                text = values;
            }
            let Some(mut insert) = Insert::parse(&text, line, session.literals) else {
                bail!(
                    "line {line}: only INSERT … VALUES (…) and INSERT … SET can be imported. Dump the table again with mysqldump"
                );
            };
            visitor.rows(&mut insert, &mut row, &session)?;
            let (rest, line) = insert.rest();
            // A second row with the same key is treated like any other.
            let words = rest.split(|byte| byte.is_ascii_whitespace()).filter(|word| !word.is_empty());
            let words: Vec<Vec<u8>> = words.take(5).map(<[u8]>::to_ascii_uppercase).collect();
            // VALUES (…) AS new ON DUPLICATE KEY UPDATE …
            let after_name = if words.first().is_some_and(|word| word == b"AS") { 2 } else { 0 };
            let is_update = words.iter().skip(after_name).take(3).eq([&b"ON"[..], b"DUPLICATE", b"KEY"]);
            ensure!(
                rest.is_empty() || is_update,
                "line {line}: unexpected text after the rows: {}",
                String::from_utf8_lossy(&rest[..rest.len().min(40)])
            );
            continue;
        }
        let context = || format!("line {line}");
        // A routine or a view keeps the character set in which it was created, and nothing needs its text.
        let mut sql = session.encoding.decode_without_bom_handling(&text).0;
        let mut what = statement::what(&sql);
        match &what {
            StatementClass::Schema => match session.decode_schema(&text) {
                Ok(exact) => sql = exact,
                Err(error) if statement::is_view(&sql) => {
                    what = StatementClass::Unsupported(format!("{}: {error}", statement::short(&sql)));
                }
                Err(error) => return Err(error.context(context())),
            },
            StatementClass::Set => {
                session.set(&sql);
                session.adapt(&mut scanner.syntax);
            }
            StatementClass::Use(database) => {
                is_system = SYSTEM.iter().any(|system| database.eq_ignore_ascii_case(system));
                if is_system {
                    what = StatementClass::Unsupported(format!(
                        "database {database}: it belongs to the server, with its users"
                    ));
                }
            }
            _ => {}
        }
        visitor.statement(&sql, what, line, &session)?;
    }
    Ok(())
}

/// The table and the columns of an INSERT statement.
fn target(
    insert: &Insert<'_>,
    session: &Session,
    database: Option<&String>,
) -> Result<(DumpName, Vec<String>)> {
    let (mut table, columns) = Insert::target(&session.decode(insert.header)?, session.literals.names)?;
    let name = table.pop().unwrap_or_default();
    Ok((DumpName { schema: table.pop().or_else(|| database.cloned()), name }, columns))
}
