//! Reads scripts for SQLite: the output of `.dump` and `.recover`, and scripts that are written by hand.
//!
//! The schema is created in an empty database in memory, so SQLite itself reads it. Rows are not stored there. They are
//! read from the bytes of the script, and SQLite computes only values that are not literals: `replace('a\n','\n',char(10))`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, anyhow, bail};
use rusqlite::Connection;
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;

use super::catalog::{self, Catalog, Table};
use super::inserted::{self, Column, read, reason};
use super::target::{self, Target, Values};
use super::text::{beginning, created, has_word, remove_unknown, unquote_names};
use super::{Triggers, convert};
use crate::copy_row::CopyRow;
use crate::dump::insert::{self, Insert, Literals};
use crate::dump::names::{self, Quotes};
use crate::input::Input;
use crate::progress::Progress;
use crate::report::Plan;
use crate::scan::{self, Scanner};
use crate::source::{BadRow, CopyTarget, Output, Row};

const LITERALS: Literals = Literals { backslashes: false, names: Quotes::ALL };
const NOT_UTF8: &str = "the script is not valid UTF-8. Convert it with `iconv -f WINDOWS-1252 -t UTF-8`";
/// What to do with a script that only SQLite can run.
const ADVICE: &str = "run the script with `sqlite3 new.db < SCRIPT`, and import new.db";

/// A script, and what its first pass has found out.
pub struct Script {
    /// Has the schema, but no rows.
    connection: Connection,
    /// The lines where tables and other objects are created, by their names in lower case.
    lines: BTreeMap<String, u64>,
    /// The tables that get rows.
    tables: Vec<Rows>,
    notes: Vec<(u64, String)>,
    /// See [`Plan::lost_rows_line`].
    lost_rows_line: Option<u64>,
}

/// The rows of a table.
struct Rows {
    /// The name of the table in lower case.
    name: String,
    columns: Vec<Column>,
    /// The number of columns before the first row, and now. `ALTER TABLE` can add some between rows.
    first_width: usize,
    width: usize,
    /// The greatest rowid so far, for rows that are inserted without one.
    last_id: i64,
    values: Values,
    target: Option<Target>,
}

/// A row of the script.
struct ScriptRow<'a> {
    line: u64,
    /// A value for each column of the table, or what is wrong.
    values: Result<&'a [ValueRef<'a>], (Option<&'a str>, String)>,
    /// The row in parentheses.
    raw: &'a [u8],
    /// Whether SQLite has computed a value, such as `datetime('now')`.
    is_computed: bool,
}

/// Takes the rows of a script.
trait Take {
    /// The next rows are for this table, and have values for the columns at these places.
    fn begin(&mut self, rows: &Rows, given: &[usize]) -> Result<()>;

    fn row(&mut self, rows: &mut Values, target: Option<&Target>, row: ScriptRow<'_>) -> Result<()>;
}

/// Looks at the values.
struct Observe;

impl Take for Observe {
    fn begin(&mut self, _: &Rows, _: &[usize]) -> Result<()> {
        Ok(())
    }

    fn row(&mut self, rows: &mut Values, _: Option<&Target>, row: ScriptRow<'_>) -> Result<()> {
        rows.rows += 1;
        for (column, value) in rows.columns.iter_mut().zip(row.values.unwrap_or_default()) {
            column.add(row.line, *value);
        }
        Ok(())
    }
}

/// Gives the rows to the loader.
struct Emit<'a> {
    out: &'a mut dyn Output,
    values: CopyRow,
    scratch: String,
    raw: Vec<u8>,
    /// The length of the part of `raw` that all rows have.
    header: usize,
    /// The places of columns that the rows leave to the new table's defaults.
    omitted: Vec<usize>,
}

impl Take for Emit<'_> {
    fn begin(&mut self, rows: &Rows, given: &[usize]) -> Result<()> {
        let Some(target) = &rows.target else { return Ok(()) };
        self.raw.clear();
        self.raw.extend_from_slice(target.insert(given).as_bytes());
        self.header = self.raw.len();
        let columns = rows.columns.iter().enumerate();
        let omitted = columns.filter(|(at, column)| column.is_default_volatile && !given.contains(at));
        self.omitted = omitted.map(|(at, _)| at).collect();
        if self.omitted.is_empty() {
            return self.out.copy(&target.copy);
        }
        let columns = target.copy.columns.iter().zip(&target.columns);
        let copied = columns.filter(|(_, (at, _))| !self.omitted.contains(at)).map(|(name, _)| name.clone());
        self.out.copy(&CopyTarget { columns: copied.collect(), ..target.copy.clone() })
    }

    fn row(&mut self, _: &mut Values, target: Option<&Target>, row: ScriptRow<'_>) -> Result<()> {
        let Some(target) = target else { return Ok(()) };
        self.raw.truncate(self.header);
        self.raw.extend_from_slice(row.raw);
        self.raw.push(b';');
        self.values.clear();
        self.values.is_computed = row.is_computed;
        let mut bad = None;
        match row.values {
            Ok(values) => {
                for (column, (at, ty)) in target.copy.columns.iter().zip(&target.columns) {
                    if self.omitted.contains(at) {
                        continue;
                    }
                    if let Err(why) = convert::write(&mut self.values, ty, values[*at], &mut self.scratch) {
                        bad.get_or_insert((Some(&column[..]), why));
                    }
                }
            }
            Err(why) => bad = Some(why),
        }
        if !self.omitted.is_empty() && self.omitted.len() == target.columns.len() {
            let why = "the row has only defaults that depend on the time. Write a value for a column";
            bad = Some((None, why.to_owned()));
        }
        match bad {
            Some((column, why)) => self.out.bad_row(BadRow { line: row.line, column, why, raw: &self.raw }),
            None => self.out.row(&Row { line: row.line, values: &self.values, raw: &self.raw }),
        }
    }
}

impl Script {
    /// Begins with an empty schema.
    ///
    /// # Errors
    /// Those of SQLite.
    pub fn new() -> Result<Script> {
        let connection = Connection::open_in_memory()?;
        connection.execute_batch("PRAGMA foreign_keys = OFF; PRAGMA trusted_schema = OFF")?;
        // No statement of a script may write to a file.
        connection.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 0)?;
        Ok(Script {
            connection,
            lines: BTreeMap::new(),
            tables: Vec::new(),
            notes: Vec::new(),
            lost_rows_line: None,
        })
    }

    /// See [`Source::plan`](crate::source::Source::plan).
    ///
    /// # Errors
    /// If the script is not valid.
    pub fn plan(&mut self, input: &Input, progress: &Progress) -> Result<Plan> {
        self.run(input, progress, &mut Observe, true)?;
        let mut plan = Plan { lost_rows_line: self.lost_rows_line, ..Plan::default() };
        self.notes.iter().for_each(|(line, note)| plan.note(*line, &**note));
        let inserted = self.tables.iter().map(|rows| rows.name.clone()).collect();
        let mut catalog = Catalog::read(&self.connection, Some(&inserted))?;
        catalog.lines = std::mem::take(&mut self.lines);
        let mut values: Vec<Values> =
            catalog.tables.iter().map(|table| Values::new(&table.columns)).collect();
        let mut places = Vec::new();
        for (table, values) in catalog.tables.iter().zip(&mut values) {
            let place = self.tables.iter().position(|rows| table.stored_in.eq_ignore_ascii_case(&rows.name));
            if let Some(rows) = place.map(|place| &mut self.tables[place]) {
                values.rows = rows.values.rows;
                for (column, values) in table.columns.iter().zip(&mut values.columns) {
                    let found = rows.columns.iter().position(|other| other.name == column.stored_as);
                    if let Some(found) = found {
                        std::mem::swap(values, &mut rows.values.columns[found]);
                    }
                }
                // Columns may have been added after the rows.
                rows.columns = inserted::columns(&self.connection, &table.columns)?;
            }
            places.push(place);
        }
        let targets = target::translate(&catalog, &values, "line", &mut plan);
        for (place, target) in places.into_iter().zip(targets) {
            if let Some(place) = place {
                self.tables[place].target = Some(target);
            }
        }
        for rows in &mut self.tables {
            if rows.target.is_none() && !is_shadow_table(&self.connection, &rows.name) {
                plan.note(0, format!("table {}: the script does not create it, so it must exist", rows.name));
                let names = rows.columns.iter().map(|column| &column.name[..]);
                let target = Target::existing(&rows.name, names, &rows.values);
                plan.tables.push((target.copy.table.clone(), rows.values.rows));
                rows.target = Some(target);
            }
        }
        Ok(plan)
    }

    /// Gives the rows.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn emit(&mut self, input: &Input, progress: &Progress, out: &mut dyn Output) -> Result<()> {
        let (values, scratch, raw) = (CopyRow::default(), String::new(), Vec::new());
        self.tables.iter_mut().for_each(|rows| (rows.last_id, rows.width) = (0, rows.first_width));
        self.run(
            input,
            progress,
            &mut Emit { out, values, scratch, raw, header: 0, omitted: Vec::new() },
            false,
        )
    }

    fn run(
        &mut self,
        input: &Input,
        progress: &Progress,
        take: &mut impl Take,
        is_first: bool,
    ) -> Result<()> {
        let mut scanner = Scanner::new(input.read_script(progress)?, scan::SQLITE, Triggers)?;
        let (mut text, mut row, mut computed) = (Vec::new(), insert::Row::default(), Vec::new());
        let (mut header, mut place, mut given) = (Vec::new(), 0, Vec::new());
        let mut is_in_transaction = false;
        while let Some(line) = scanner.statement(&mut text)? {
            if text.starts_with(b".") {
                // `.recover` begins with a command for sqlite3: `.dbconfig defensive off`.
                if is_first && [&b"import"[..], b"read", b"restore"].contains(&names::word(&text[1..])) {
                    let command = beginning(&String::from_utf8_lossy(&text));
                    self.notes.push((line, format!("{command}: for its rows, {ADVICE}")));
                    self.lost_rows_line.get_or_insert(line);
                }
                continue;
            }
            unquote_names(&mut text);
            let Some(mut insert) = Insert::parse(&text, line, LITERALS) else {
                match &names::word(&text).to_ascii_uppercase()[..] {
                    b"BEGIN" => is_in_transaction = true,
                    b"COMMIT" | b"END" | b"ROLLBACK" => is_in_transaction = false,
                    _ => {}
                }
                if is_first {
                    self.define(&mut text, line)?;
                }
                self.widen(&text, is_first)?;
                header.clear();
                continue;
            };
            if insert.header != header {
                let target = std::str::from_utf8(insert.header).context(NOT_UTF8);
                let target = target.and_then(|header| Insert::target(header, LITERALS.names));
                let (table, columns) = target.with_context(|| format!("line {line}"))?;
                let table = table.last().map(|name| name.to_ascii_lowercase()).unwrap_or_default();
                if table.starts_with("sqlite_") {
                    if is_first {
                        self.internal(&table, &text, insert, line)?;
                    }
                    continue;
                }
                place = self.place(&table, &columns, line)?;
                given = match insert.is_default {
                    true => Vec::new(),
                    false => self.tables[place].given(&columns).with_context(|| format!("line {line}"))?,
                };
                header = insert.header.to_vec();
                take.begin(&self.tables[place], &given)?;
            }
            let Rows { columns, last_id, values, target, .. } = &mut self.tables[place];
            while insert.next(&mut row)? {
                let raw = insert.raw(&row);
                let found = read((&row, raw), columns, &given, last_id, &mut computed, &self.connection);
                let found = match &found {
                    Ok(values) => Ok(&values[..]),
                    Err((column, why)) => Err((*column, why.clone())),
                };
                let is_computed = row.iter().any(|value| matches!(value, insert::Value::Expression(_)));
                let row = ScriptRow { line: row.line, values: found, raw, is_computed };
                take.row(values, target.as_ref(), row)?;
            }
            let (rest, line) = insert.rest();
            if !rest.is_empty() {
                bail!("line {line}: cannot import rows with \"{}\": {ADVICE}", String::from_utf8_lossy(rest));
            }
        }
        if is_in_transaction {
            bail!("line {}: {}", scanner.line_number(), scan::incomplete("COMMIT;"));
        }
        Ok(())
    }

    /// The place of a table that gets rows.
    fn place(&mut self, table: &str, columns: &[String], line: u64) -> Result<usize> {
        if let Some(place) = self.tables.iter().position(|rows| rows.name == table) {
            return Ok(place);
        }
        let mut known = Table::read(&self.connection, table.to_owned(), "", false)?.columns;
        if known.is_empty() {
            // The table exists already: the script is a file with bad rows, for example.
            if columns.is_empty() {
                bail!(
                    "line {line}: the script does not create the table {table}, and does not name its columns"
                );
            }
            known = columns.iter().map(|name| catalog::Column::new(name)).collect();
        }
        let width = known.iter().filter(|column| !column.is_generated).count();
        self.tables.push(Rows {
            name: table.to_owned(),
            columns: inserted::columns(&self.connection, &known)?,
            first_width: width,
            width,
            last_id: 0,
            values: Values::new(&known),
            target: None,
        });
        Ok(self.tables.len() - 1)
    }

    /// Follows `ALTER TABLE … ADD COLUMN`, after which rows have more values.
    fn widen(&mut self, text: &[u8], is_first: bool) -> Result<()> {
        if !names::word(text).eq_ignore_ascii_case(b"ALTER") || !has_word(text, b"ADD") {
            return Ok(());
        }
        let table = created(text).map(|(name, _)| name).unwrap_or_default();
        let Some(rows) = self.tables.iter_mut().find(|rows| rows.name == table) else { return Ok(()) };
        if is_first {
            let known = Table::read(&self.connection, table, "", false)?.columns;
            let added = known.get(rows.columns.len()..).unwrap_or_default();
            rows.values.columns.extend(Values::new(added).columns);
            rows.columns = inserted::columns(&self.connection, &known)?;
        }
        let is_generated = text.to_ascii_uppercase().windows(4).any(|part| part == b" AS ");
        rows.width += usize::from(!is_generated);
        Ok(())
    }

    /// Rows for SQLite's own tables: the last values of AUTOINCREMENT, and virtual tables.
    fn internal(&mut self, table: &str, text: &[u8], mut insert: Insert<'_>, line: u64) -> Result<()> {
        match table {
            // It exists only with a table that has AUTOINCREMENT.
            "sqlite_sequence" if self.connection.prepare("SELECT 1 FROM sqlite_sequence").is_ok() => {
                let text = String::from_utf8_lossy(text);
                self.connection.execute_batch(&text).with_context(|| format!("line {line}"))
            }
            "sqlite_schema" | "sqlite_master" => {
                let mut row = insert::Row::default();
                while insert.next(&mut row)? {
                    let Some(insert::Value::Text(sql)) =
                        row.len().checked_sub(1).and_then(|last| row.get(last))
                    else {
                        continue;
                    };
                    let sql = String::from_utf8_lossy(sql);
                    self.lines.extend(created(sql.as_bytes()).map(|(name, _)| (name, line)));
                    if let Err(error) = self.connection.execute_batch(&sql) {
                        self.notes.push((line, format!("{}: {}", beginning(&sql), reason(&error))));
                    }
                }
                Ok(())
            }
            // Statistics for the planner.
            _ => Ok(()),
        }
    }

    /// Runs a statement that changes the schema.
    fn define(&mut self, text: &mut Vec<u8>, line: u64) -> Result<()> {
        let word = names::word(text).to_ascii_uppercase();
        match &word[..] {
            b"CREATE" | b"ALTER" | b"DROP" => {}
            b"PRAGMA" | b"BEGIN" | b"COMMIT" | b"END" | b"SAVEPOINT" | b"RELEASE" | b"ANALYZE"
            | b"VACUUM" | b"REINDEX" | b"SELECT" => return Ok(()),
            b"ROLLBACK" => {
                // `.dump` writes this after an error.
                let what = "the script ends with ROLLBACK, because sqlite3 could not read the whole database";
                self.notes.push((line, what.to_owned()));
                return Ok(());
            }
            // The last values of AUTOINCREMENT follow.
            b"DELETE" if created(text).is_some_and(|(name, _)| name.starts_with("sqlite_")) => return Ok(()),
            b"DELETE" if self.tables.iter().all(|rows| rows.values.rows == 0) => return Ok(()),
            _ => {
                let text = String::from_utf8_lossy(text);
                bail!("line {line}: cannot import \"{}\": {ADVICE}", beginning(&text));
            }
        }
        let (name, is_from_query) = created(text).map_or((None, false), |(name, rest)| {
            (Some(name), names::word(&rest[names::space(rest)..]).eq_ignore_ascii_case(b"AS"))
        });
        let is_reserved = name.as_ref().is_some_and(|name| name.starts_with("sqlite_"));
        let table = name.clone().unwrap_or_default();
        let changes_rows = match &word[..] {
            b"CREATE" => is_from_query && has_word(text, b"TABLE"),
            b"ALTER" => !has_word(text, b"ADD"),
            _ => self.tables.iter().any(|rows| rows.name == table && rows.values.rows > 0),
        };
        if changes_rows {
            bail!("line {line}: cannot import \"{}\": {ADVICE}", beginning(&String::from_utf8_lossy(text)));
        }
        if is_reserved {
            return Ok(());
        }
        loop {
            let sql = std::str::from_utf8(text).map_err(|_| anyhow!("line {line}: {NOT_UTF8}"))?;
            let Err(error) = self.connection.execute_batch(sql) else { break };
            let message = reason(&error);
            if is_shadow_table(&self.connection, &table) {
                // It was created together with its virtual table.
                break;
            } else if sql.get(..12).is_some_and(|begin| begin.eq_ignore_ascii_case("CREATE TABLE")) {
                let Some(clause) = remove_unknown(text, &message) else { bail!("line {line}: {message}") };
                self.notes
                    .push((line, format!("table {table}: {} is left out: {message}", beginning(&clause))));
            } else {
                self.notes.push((line, format!("{}: {message}", beginning(sql))));
                return Ok(());
            }
        }
        if word == b"CREATE" {
            self.lines.extend(name.map(|name| (name, line)));
        }
        Ok(())
    }
}

impl Rows {
    /// The places of the columns for which a statement has values.
    fn given(&self, names: &[String]) -> Result<Vec<usize>> {
        if names.is_empty() {
            let stored = (0..self.columns.len()).filter(|at| !self.columns[*at].is_generated);
            return Ok(stored.take(self.width).collect());
        }
        let place = |name: &String| {
            let place = self.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
            let advice = if name == "rowid" { ". Dump again without --preserve-rowids" } else { "" };
            place.with_context(|| format!("there is no column {name} in table {}{advice}", self.name))
        };
        names.iter().map(place).collect()
    }
}

/// Whether this is a table in which a virtual table stores its data.
fn is_shadow_table(connection: &Connection, name: &str) -> bool {
    let sql = "SELECT 1 FROM pragma_table_list WHERE lower(name) = ?1 AND type = 'shadow'";
    connection.query_row(sql, [name], |_| Ok(())).is_ok()
}
