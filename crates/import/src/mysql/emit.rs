//! [`Emitter`]: converts the rows of a dump.

use std::collections::BTreeMap;

use anyhow::Result;
use sqlparser::ast::Expr;

use super::constant::Constant;
use super::plan::place_columns;
use super::rows::Conversion;
use super::session::Session;
use super::statement::StatementClass;
use super::{Visitor, target};
use crate::copy_row::CopyRow;
use crate::dump::ddl::Catalog;
use crate::dump::insert::{Insert, Row, Value};
use crate::dump::names::fold_column;
use crate::existing::ExistingColumn;
use crate::schema::Schema;
use crate::source::{self, BadRow, CopyTarget, Kind, Output, Statement};

/// The columns of tables in the database, by the names of the tables in SQL.
pub type Existing = BTreeMap<String, Vec<ExistingColumn>>;

/// Converts the rows of a dump of MySQL to rows for COPY.
pub struct Emitter<'a> {
    catalog: &'a Catalog,
    schema: &'a Schema,
    existing: &'a Existing,
    out: &'a mut dyn Output,
    /// The present database of the dump.
    database: Option<String>,
    last: Option<Last>,
    /// The last value of the AUTO_INCREMENT column of each table.
    last_ids: BTreeMap<usize, i64>,
    values: CopyRow,
    /// A row as a statement of its own, for the file with bad rows.
    raw: Vec<u8>,
}

/// The target of the last INSERT.
struct Last {
    header: Vec<u8>,
    target: CopyTarget,
    /// The column of each value. Empty if the columns are not known.
    columns: Vec<Column>,
    /// For each value, if the dump does not create the table.
    existing: Vec<Conversion>,
    /// The place of the table, and where its AUTO_INCREMENT column gets its value from.
    identity: Option<(usize, Identity)>,
}

/// A column that gets values.
struct Column {
    conversion: Conversion,
    name: String,
    /// What `DEFAULT` stands for.
    default: Option<Expr>,
}

/// A row without a value for any column: `VALUES ()`.
const DEFAULT: Value<'_> = Value::Expression(b"DEFAULT");

/// Where an AUTO_INCREMENT column gets its value from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Identity {
    /// This value of the row, unless it is NULL or 0.
    Row(usize),
    /// The statement does not name the column.
    Next,
}

impl<'a> Emitter<'a> {
    /// Begins to load rows.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn new(
        catalog: &'a Catalog,
        schema: &'a Schema,
        existing: &'a Existing,
        out: &'a mut dyn Output,
    ) -> Result<Emitter<'a>> {
        // For times in tables that the dump does not create.
        out.statement(Statement { sql: "SET TimeZone = 'UTC'".to_owned(), line: 0, kind: Kind::Session })?;
        let (values, raw) = (CopyRow::default(), Vec::new());
        Ok(Emitter {
            catalog,
            schema,
            existing,
            out,
            database: None,
            last: None,
            last_ids: BTreeMap::new(),
            values,
            raw,
        })
    }

    /// The number that MySQL gives the AUTO_INCREMENT column of a row with this value. `None` if the value stays.
    fn next_id(&mut self, table: usize, value: Value<'_>, session: &Session) -> Option<String> {
        let given = match value {
            Value::Null => None,
            Value::Number(text) => Some(text.parse::<i64>().ok()?),
            Value::Text(text) => Some(std::str::from_utf8(text).ok()?.parse::<i64>().ok()?),
            Value::Expression(text) if text.eq_ignore_ascii_case(b"DEFAULT") => None,
            _ => return None,
        };
        let first = self.schema.tables[table].columns.iter().find_map(|column| column.next).unwrap_or(1);
        let last = self.last_ids.entry(table).or_insert(first.saturating_sub(1));
        match given {
            Some(id) if id != 0 || session.stores_zero() => {
                *last = id.max(*last);
                None
            }
            _ => {
                *last = last.saturating_add(1);
                Some(last.to_string())
            }
        }
    }

    /// The conversion of each value for a table that the dump does not create.
    fn conversions(&self, target: &CopyTarget) -> Vec<Conversion> {
        let columns = self.existing.get(&target.table).map_or(&[][..], Vec::as_slice);
        if target.columns.is_empty() {
            return columns
                .iter()
                .filter(|column| !column.is_generated)
                .map(Conversion::of_existing)
                .collect();
        }
        let find = |name: &String| columns.iter().find(|column| column.name == *name);
        target
            .columns
            .iter()
            .map(|name| find(name).map_or(Conversion::Unknown, Conversion::of_existing))
            .collect()
    }

    fn find(&self, insert: &Insert<'_>, session: &Session) -> Result<Last> {
        let (name, names) = target(insert, session, self.database.as_ref())?;
        let header = insert.header.to_vec();
        // They are needed to import the bad rows again.
        let mut settings = format!("SET NAMES {};", session.character_set());
        if let Some(zone) = &session.time_zone {
            settings += &format!("\nSET TIME_ZONE='{zone}';");
        }
        if !session.literals.backslashes {
            settings += "\nSET sql_mode='NO_BACKSLASH_ESCAPES';";
        }
        let Some(at) = self.catalog.find(&name) else {
            let table = self.catalog.target(&name);
            let columns = names.iter().map(|name| fold_column(name)).collect();
            let target = CopyTarget { table: table.to_string(), columns, header: settings.into_bytes() };
            let existing = self.conversions(&target);
            return Ok(Last { header, target, columns: Vec::new(), existing, identity: None });
        };
        let (table, schema) = (&self.catalog.tables[at], &self.schema.tables[at]);
        let places = place_columns(table, &names)?;
        let columns: Vec<Column> = places
            .iter()
            .map(|place| {
                let column = &schema.columns[*place];
                let is_generated = column.generated.is_some();
                let conversion =
                    if is_generated { Conversion::Skip } else { Conversion::of(&table.columns[*place]) };
                let default = table.columns[*place].default.clone();
                Column { conversion, name: column.name.clone(), default }
            })
            .collect();
        let loaded = columns.iter().filter(|column| column.conversion != Conversion::Skip);
        let mut loaded: Vec<String> = loaded.map(|column| column.name.clone()).collect();
        let identity = schema.columns.iter().position(|column| column.identity).map(|column| {
            let given = places.iter().position(|place| *place == column);
            if given.is_none() {
                loaded.push(schema.columns[column].name.clone());
            }
            (at, given.map_or(Identity::Next, Identity::Row))
        });
        let target =
            CopyTarget { table: schema.name.to_string(), columns: loaded, header: settings.into_bytes() };
        Ok(Last { header, target, columns, existing: Vec::new(), identity })
    }
}

impl Visitor for Emitter<'_> {
    fn rows(&mut self, insert: &mut Insert<'_>, row: &mut Row, session: &Session) -> Result<()> {
        let last = match self.last.take().filter(|last| last.header == insert.header) {
            Some(last) => last,
            None => {
                let last = self.find(insert, session)?;
                self.out.copy(&last.target)?;
                last
            }
        };
        while insert.next(row)? {
            session.next_row();
            self.raw.clear();
            for part in [insert.header, b" ", insert.raw(row), b";"] {
                self.raw.extend_from_slice(part);
            }
            self.values.clear();
            let mut wrong = None;
            let count = if row.len() == 0 { last.columns.len() } else { row.len() };
            if !last.columns.is_empty() && count != last.columns.len() {
                let why = format!("the row has {} values for {} columns", row.len(), last.columns.len());
                wrong = Some((None, why));
            } else {
                for at in 0..count {
                    session.begin_value(at);
                    let value = row.get(at).unwrap_or(DEFAULT);
                    let column = last.columns.get(at);
                    let conversion =
                        column.map(|column| column.conversion).or(last.existing.get(at).copied());
                    let conversion = conversion.unwrap_or(Conversion::Unknown);
                    let id = match last.identity {
                        Some((table, Identity::Row(place))) if place == at => {
                            self.next_id(table, value, session)
                        }
                        _ => None,
                    };
                    let value = id.as_deref().map_or(value, Value::Number);
                    let written = match (value, column) {
                        (Value::Expression(text), Some(column)) if text.eq_ignore_ascii_case(b"DEFAULT") => {
                            let default = column.default.as_ref();
                            let default =
                                default.map_or(Ok(Constant::Null), |sql| Constant::of(sql, session));
                            let default =
                                default.map_err(|why| format!("its default cannot be computed: {why}"));
                            default.and_then(|value| conversion.constant(&value, session, &mut self.values))
                        }
                        _ => conversion.write(value, session, &mut self.values),
                    };
                    if let Err(why) = written {
                        let name = column.map(|column| &column.name).or(last.target.columns.get(at));
                        wrong = Some((name.map(String::as_str), why));
                        break;
                    }
                }
            }
            if let (None, Some((table, Identity::Next))) = (&wrong, last.identity)
                && let Some(id) = self.next_id(table, Value::Null, session)
            {
                self.values.text(&id);
            }
            match wrong {
                None => {
                    self.out.row(&source::Row { line: row.line, values: &self.values, raw: &self.raw })?
                }
                Some((column, why)) => {
                    self.out.bad_row(BadRow { line: row.line, column, why, raw: &self.raw })?;
                }
            }
        }
        self.last = Some(last);
        Ok(())
    }

    fn statement(&mut self, _: &str, what: StatementClass, _: u64, _: &Session) -> Result<()> {
        match what {
            StatementClass::Use(database) => {
                self.database = Some(database);
                self.last = None;
            }
            StatementClass::Set => self.last = None,
            _ => {}
        }
        Ok(())
    }
}
