//! Translates the tables of a SQLite database to those that the import creates.

use std::collections::BTreeMap;

use sqlparser::ast::{Expr, ObjectName, Statement as Parsed};
use sqlparser::dialect::SQLiteDialect;
use sqlparser::parser::Parser;

use super::catalog::{self, Catalog};
use super::declared::Declared;
use super::definition;
use super::dialect::Sqlite;
use super::observed::{INTEGER_MAX, ValueProfile};
use crate::dump::expr::{Relations, Sql, Translator};
use crate::dump::names::{Names, fold, fold_column};
use crate::report::Plan;
use crate::schema::{Check, Column, ForeignKey, Index, Name, Table, Type, quote};
use crate::source::{CopyTarget, Kind, Statement};

/// The file for bad rows begins like a dump, so that its format is recognized.
const REJECTED_HEADER: &[u8] = b"PRAGMA foreign_keys=OFF;";

/// What the values of a table are.
#[derive(Debug)]
pub struct Values {
    pub rows: u64,
    /// In the order of [`catalog::Table::columns`].
    pub columns: Vec<ValueProfile>,
}

/// Where the rows of a table go.
#[derive(Clone, Debug)]
pub struct Target {
    pub copy: CopyTarget,
    /// For each column of the target: which of [`catalog::Table::columns`] it is, and its type.
    pub columns: Vec<(usize, Type)>,
}

impl Values {
    /// Begins with no rows.
    pub fn new(columns: &[catalog::Column]) -> Values {
        let columns = columns.iter().map(|column| ValueProfile::new(Declared::read(&column.declared)));
        Values { rows: 0, columns: columns.collect() }
    }
}

impl Target {
    fn new(table: &Name, columns: impl Iterator<Item = (usize, String, Type)>) -> Target {
        let (mut names, mut types) = (Vec::new(), Vec::new());
        for (at, name, ty) in columns {
            names.push(name);
            types.push((at, ty));
        }
        let copy = CopyTarget { table: table.to_string(), columns: names, header: REJECTED_HEADER.to_vec() };
        Target { copy, columns: types }
    }

    /// The target for a table that exists already.
    pub fn existing<'a>(table: &str, columns: impl Iterator<Item = &'a str>, values: &Values) -> Target {
        let columns = columns.zip(&values.columns).enumerate();
        let columns = columns.map(|(at, (column, values))| (at, fold_column(column), values.choose("").ty));
        Target::new(&Name::plain(fold(table)), columns)
    }

    /// The beginning of an INSERT statement for the file with bad rows, with values for these source columns.
    pub fn insert(&self, given: &[usize]) -> String {
        let name = |at: &usize| {
            let place = self.columns.iter().position(|(column, _)| column == at)?;
            Some(quote(&self.copy.columns[place]))
        };
        if given.is_empty() {
            return format!("INSERT INTO {} DEFAULT VALUES", self.copy.table);
        }
        let columns: Vec<String> = given.iter().filter_map(name).collect();
        format!("INSERT INTO {}({}) VALUES", self.copy.table, columns.join(","))
    }
}

/// Finds tables by their names in SQLite.
struct Tables<'a> {
    names: &'a BTreeMap<String, Name>,
    tables: &'a [Table],
}

impl Relations for Tables<'_> {
    fn find(&self, name: &ObjectName) -> (Name, Option<&Table>) {
        let last = name.0.last().and_then(|part| part.as_ident()).map_or("", |name| &name.value);
        let name =
            self.names.get(&last.to_ascii_lowercase()).cloned().unwrap_or_else(|| Name::plain(fold(last)));
        let table = self.tables.iter().find(|table| table.name == name);
        (name, table)
    }
}

/// Translates the schema. `row` is what a row is called in notes: `row` or `line`.
pub fn translate(catalog: &Catalog, values: &[Values], row: &str, plan: &mut Plan) -> Vec<Target> {
    let mut names = Names::default();
    let mut relations = BTreeMap::new();
    for name in
        catalog.tables.iter().map(|table| &table.name).chain(catalog.views.iter().map(|(name, _)| name))
    {
        let new = names.take(name);
        note_renamed(name, &new, &format!("name {name}"), catalog.line(name), plan);
        relations.insert(name.to_ascii_lowercase(), Name::plain(new));
    }
    let mut tables = Vec::new();
    let mut column_names = Vec::new();
    for (table, values) in catalog.tables.iter().zip(values) {
        let name = relations[&table.name.to_ascii_lowercase()].clone();
        let (table, names) = columns(catalog, table, values, name, row, plan);
        tables.push(table);
        column_names.push(names);
    }
    let finished: Vec<Table> = tables
        .iter()
        .enumerate()
        .map(|(at, table)| {
            let known = Tables { names: &relations, tables: &tables };
            let mut parts =
                Parts { catalog, at, known, column_names: &column_names, names: &mut names, plan };
            parts.finish(table.clone())
        })
        .collect();
    let mut targets = Vec::new();
    for (table, values) in finished.iter().zip(values) {
        plan.tables.push((table.name.to_string(), values.rows));
        let columns = table.columns.iter().enumerate().filter(|(_, column)| column.generated.is_none());
        let columns = columns.map(|(at, column)| (at, column.name.clone(), column.ty.clone()));
        targets.push(Target::new(&table.name, columns));
    }
    plan.schema.tables = finished;

    let known = Tables { names: &relations, tables: &plan.schema.tables };
    let mut views = Vec::new();
    let mut notes = Vec::new();
    for (name, sql) in &catalog.views {
        match view(&known, name, sql) {
            Ok(sql) => views.push(Statement { sql, line: catalog.line(name), kind: Kind::Optional }),
            Err(why) => notes.push((catalog.line(name), format!("view {name}: {why} has no equivalent"))),
        }
    }
    plan.schema.later.extend(views);
    notes.into_iter().for_each(|(line, note)| plan.note(line, note));
    for (name, table) in &catalog.triggers {
        plan.note(catalog.line(name), format!("trigger {name} on table {table}: triggers are not converted"));
    }
    for table in catalog.tables.iter().filter(|table| table.stored_in != table.name) {
        let what = format!("table {}: it has no search index any more, so MATCH does not work", table.name);
        plan.note(catalog.line(&table.name), what);
    }
    for (name, why) in &catalog.skipped {
        plan.note(catalog.line(name), format!("table {name}: {why}"));
    }
    targets
}

/// Notes it if programs have to use another name than before.
fn note_renamed(name: &str, new: &str, title: &str, line: u64, plan: &mut Plan) {
    if new != name.to_ascii_lowercase() {
        plan.note(line, format!("{title}: renamed to {new}, because its name is taken or too long"));
    }
}

/// The table with its columns and its primary key, and the new names of the columns.
fn columns(
    catalog: &Catalog,
    table: &catalog::Table,
    values: &Values,
    name: Name,
    row: &str,
    plan: &mut Plan,
) -> (Table, BTreeMap<String, String>) {
    let line = catalog.line(&table.name);
    let (mut names, mut renamed, mut columns) = (Names::default(), BTreeMap::new(), Vec::new());
    for (column, values) in table.columns.iter().zip(&values.columns) {
        let choice = values.choose(row);
        let title = format!("column {}.{}", table.name, column.name);
        if let Some(why) = choice.why {
            let declared = &column.declared;
            plan.note(
                line,
                format!("{title} was declared {declared}, and has the type {} now: {why}", choice.ty),
            );
        }
        if let Some((number, text)) = values.binary_text(&choice.ty) {
            plan.note(
                line,
                format!("{title}: {row} {number} holds {text}, which PostgreSQL does not store as text"),
            );
        }
        let ty = match choice.ty {
            // Deleted rows had greater values.
            Type::Integer if column.is_rowid && table.sequence.is_some_and(|last| last > INTEGER_MAX) => {
                Type::BigInt
            }
            ty => ty,
        };
        let mut new = Column::new(names.take(&fold_column(&column.name)), ty);
        note_renamed(&column.name, &new.name, &title, line, plan);
        renamed.insert(column.name.to_ascii_lowercase(), new.name.clone());
        new.not_null = column.not_null && values.null.is_none();
        new.identity = column.is_rowid;
        new.next = table.sequence.filter(|_| column.is_rowid).and_then(|last| last.checked_add(1));
        columns.push(new);
    }
    let mut new = Table::new(name, line, columns);
    let mut keys: Vec<usize> = (0..table.columns.len()).filter(|at| table.columns[*at].key > 0).collect();
    keys.sort_by_key(|at| table.columns[*at].key);
    let has_null = keys.iter().any(|at| values.columns[*at].null.is_some() && !table.columns[*at].is_rowid);
    let key_names = keys.iter().map(|at| new.columns[*at].name.clone());
    if has_null {
        plan.note(
            line,
            format!("the primary key of table {} is a unique index now: it has NULL", table.name),
        );
        let keys = key_names.map(|name| quote(&name)).collect();
        new.indexes.push(Index { name: None, line, unique: true, keys, condition: None });
    } else {
        new.primary_key = key_names.collect();
    }
    (new, renamed)
}

fn view(tables: &Tables<'_>, name: &str, sql: &str) -> Result<String, String> {
    let mut statements =
        Parser::parse_sql(&SQLiteDialect {}, sql).map_err(|error| format!("its query ({error})"))?;
    let Some(Parsed::CreateView(view)) = statements.pop() else { return Err("its query".to_owned()) };
    let translator = Translator { dialect: &Sqlite, relations: tables, tables: Vec::new() };
    let columns: Vec<String> =
        view.columns.iter().map(|column| quote(&fold_column(&column.name.value))).collect();
    let columns = if columns.is_empty() { String::new() } else { format!(" ({})", columns.join(", ")) };
    let name = &tables.names[&name.to_ascii_lowercase()];
    Ok(format!("CREATE VIEW {name}{columns} AS {}", translator.query(&view.query)?))
}

/// Adds what needs the types of the columns: defaults, constraints and indexes.
struct Parts<'a> {
    catalog: &'a Catalog,
    /// Which table it is.
    at: usize,
    known: Tables<'a>,
    column_names: &'a [BTreeMap<String, String>],
    names: &'a mut Names,
    plan: &'a mut Plan,
}

impl Parts<'_> {
    fn finish(&mut self, mut table: Table) -> Table {
        let old = &self.catalog.tables[self.at];
        let line = table.line;
        for (at, column) in old.columns.iter().enumerate() {
            let title = format!("column {}.{}", old.name, column.name);
            if let Some(expression) = old.definition.generated.get(&column.name.to_ascii_lowercase()) {
                match self.generated(expression, &table.columns[at].ty) {
                    Ok(sql) => table.columns[at].generated = Some(sql),
                    Err(why) => {
                        self.plan.lacks_code = true;
                        let values = match self.catalog.lines.is_empty() {
                            true => "keeps its values",
                            false => "is NULL, because the script does not have its values",
                        };
                        let what = format!(
                            "{title} is not generated any more, and {values}: {why} has no equivalent"
                        );
                        self.plan.note(line, what);
                    }
                }
            }
            let Some(default) = column.default.as_ref().filter(|_| !column.is_rowid) else { continue };
            match self.default(default, &table.columns[at].ty) {
                Ok(sql) => table.columns[at].default = sql,
                Err(why) => {
                    self.plan.lost_defaults.push((table.name.to_string(), table.columns[at].name.clone()));
                    self.plan.note(line, format!("{title}: its default {default}: {why} has no equivalent"))
                }
            }
        }
        for (name, check) in &old.definition.checks {
            let name = name.as_ref().map(|name| fold(name));
            match self.translator().condition(check) {
                Ok(sql) => table.checks.push(Check { name, line, condition: sql.text }),
                Err(why) => {
                    self.plan
                        .note(line, format!("table {}: CHECK ({check}): {why} has no equivalent", old.name));
                }
            }
        }
        for what in &old.definition.unknown {
            self.plan.note(line, format!("table {}: cannot read {what}", old.name));
        }
        for action in &old.definition.conflict_actions {
            let what =
                format!("table {}: ON CONFLICT {action}: a violated constraint is an error here", old.name);
            self.plan.note(line, what);
        }
        for index in &old.indexes {
            let line = index.name.as_ref().map_or(line, |name| self.catalog.line(name));
            match self.index(index, &table, line) {
                Ok(index) => table.indexes.push(index),
                Err(why) => {
                    let name = index.name.as_deref().unwrap_or_default();
                    self.plan
                        .note(line, format!("index {name} on table {}: {why} has no equivalent", old.name));
                }
            }
        }
        self.foreign_keys(old, &mut table);
        let ignores_case: Vec<&str> =
            old.columns.iter().filter(|column| column.ignores_case).map(|column| &column.name[..]).collect();
        if !ignores_case.is_empty() {
            let columns = ignores_case.join(", ");
            self.plan.note(
                line,
                format!(
                    "table {}: comparisons of {columns} do not ignore case any more; use lower()",
                    old.name
                ),
            );
        }
        table
    }

    fn translator(&self) -> Translator<'_> {
        let table = &self.known.tables[self.at];
        let tables = vec![(fold(&self.catalog.tables[self.at].name), table)];
        Translator { dialect: &Sqlite, relations: &self.known, tables }
    }

    /// Translates a default. `None` for NULL.
    fn default(&self, default: &str, ty: &Type) -> Result<Option<String>, String> {
        let expression = definition::expression(default).ok_or("the expression")?;
        let sql = match &expression {
            // A word is a string.
            Expr::Identifier(word) => Sql::string(&word.value),
            expression => Translator { dialect: &Sqlite, relations: &self.known, tables: Vec::new() }
                .expression(expression)?,
        };
        let truth = |text: &str| match text.to_ascii_lowercase().as_str() {
            "0" | "f" | "false" => Some("false"),
            "1" | "t" | "true" => Some("true"),
            _ => None,
        };
        Ok(match (ty, &sql.literal) {
            _ if sql.text == "NULL" => None,
            (Type::Boolean, Some(value)) => {
                Some(truth(value).ok_or("a default that is not 0 or 1")?.to_owned())
            }
            (Type::Text | Type::Varchar(_), Some(value)) => Some(crate::schema::literal(value)),
            (Type::Text | Type::Varchar(_), None) => Some(sql.as_text()),
            (Type::TimestampTz, None) if sql.ty == Some(Type::Timestamp) => {
                Some(format!("{} AT TIME ZONE 'UTC'", sql.part()))
            }
            _ if sql.ty == Some(Type::Boolean) => Some(sql.as_number().text),
            // A text that is computed: a random UUID, for example.
            (_, None) if matches!(sql.ty, Some(Type::Text | Type::Varchar(_))) => {
                Some(format!("{}::{ty}", sql.part()))
            }
            _ => Some(sql.text),
        })
    }

    /// Translates the expression of a generated column. PostgreSQL accepts only functions whose result never changes, and
    /// no other generated columns.
    fn generated(&self, expression: &Expr, ty: &Type) -> Result<String, String> {
        let sql = self.translator().expression(expression)?;
        let is_number = |ty: &Type| {
            matches!(
                ty,
                Type::SmallInt | Type::Integer | Type::BigInt | Type::Numeric(_) | Type::Real | Type::Double
            )
        };
        let is_text = |ty: &Type| matches!(ty, Type::Text | Type::Varchar(_));
        let table = &self.known.tables[self.at];
        let old = &self.catalog.tables[self.at];
        for (column, old) in table.columns.iter().zip(&old.columns) {
            if sql.text.contains(&quote(&column.name))
                && (old.is_generated
                    || !(is_number(&column.ty) || is_text(&column.ty) || column.ty == Type::Boolean))
            {
                return Err(format!("an expression with the column {}", column.name));
            }
        }
        if ["now()", "LOCALTIMESTAMP", "to_char", "timestamp", "random"]
            .iter()
            .any(|part| sql.text.contains(part))
        {
            return Err("a function of time".to_owned());
        }
        match &sql.ty {
            Some(found)
                if found == ty || (is_number(found) && is_number(ty)) || (is_text(found) && is_text(ty)) =>
            {
                Ok(sql.text)
            }
            _ => Err("an expression of another type".to_owned()),
        }
    }

    fn index(&mut self, index: &catalog::Index, table: &Table, line: u64) -> Result<Index, String> {
        let has_expression = index.keys.iter().any(|key| key.column.is_none());
        let mut parsed = None;
        if let Some(sql) = index.sql.as_ref().filter(|_| has_expression || index.is_partial) {
            match Parser::parse_sql(&SQLiteDialect {}, sql).ok().and_then(|mut statements| statements.pop()) {
                Some(Parsed::CreateIndex(index)) => parsed = Some(index),
                _ => return Err("its expression".to_owned()),
            }
        }
        let columns = &self.column_names[self.at];
        let mut keys = Vec::new();
        for (at, key) in index.keys.iter().enumerate() {
            let order = if key.descending { " DESC" } else { "" };
            let Some(column) = &key.column else {
                let expression =
                    parsed.as_ref().and_then(|index| index.columns.get(at)).ok_or("its expression")?;
                keys.push(format!(
                    "({}){order}",
                    self.translator().expression(&expression.column.expr)?.text
                ));
                continue;
            };
            let name = columns.get(&column.to_ascii_lowercase()).ok_or("its column")?;
            let ty = table.columns.iter().find(|column| column.name == *name).map(|column| &column.ty);
            let is_text = matches!(ty, Some(Type::Text | Type::Varchar(_)));
            keys.push(if is_text && key.collation.eq_ignore_ascii_case("NOCASE") {
                format!("lower({}){order}", quote(name))
            } else {
                format!("{}{order}", quote(name))
            });
        }
        let condition = match parsed.as_ref().and_then(|index| index.predicate.as_ref()) {
            Some(condition) => Some(self.translator().condition(condition)?.text),
            None => None,
        };
        let name = index.name.as_ref().map(|name| self.names.take(name));
        Ok(Index { name, line, unique: index.unique, keys, condition })
    }

    fn foreign_keys(&mut self, old: &catalog::Table, table: &mut Table) {
        for key in &old.foreign_keys {
            let title = format!("foreign key {}({})", old.name, key.columns.join(", "));
            if let Some(rows) = &key.violations {
                let what = format!("{title} to {}: it is violated by {rows}", key.table);
                self.plan.note(table.line, what);
                continue;
            }
            let referred =
                self.catalog.tables.iter().position(|other| other.name.eq_ignore_ascii_case(&key.table));
            let new_names = |table: usize, columns: &[String]| -> Option<Vec<String>> {
                let names = &self.column_names[table];
                columns.iter().map(|column| names.get(&column.to_ascii_lowercase()).cloned()).collect()
            };
            let names = referred.and_then(|other| {
                Some((other, new_names(self.at, &key.columns)?, new_names(other, &key.referred)?))
            });
            let Some((other, columns, referred)) = names else {
                self.plan.note(table.line, format!("{title}: {} does not exist", key.table));
                continue;
            };
            let action = |event: &str, action: &str| match action {
                "NO ACTION" => None,
                action => Some(format!("ON {event} {action}")),
            };
            let own = key.columns.iter().map(|column| column.to_ascii_lowercase()).collect();
            let is_deferred = old.definition.deferred_keys.contains(&(own, key.table.to_ascii_lowercase()));
            let timing = is_deferred.then(|| "DEFERRABLE INITIALLY DEFERRED".to_owned());
            let actions = [action("DELETE", &key.on_delete), action("UPDATE", &key.on_update), timing];
            table.foreign_keys.push(ForeignKey {
                name: None,
                line: table.line,
                columns,
                table: self.known.tables[other].name.clone(),
                referred,
                actions: actions.into_iter().flatten().collect::<Vec<_>>().join(" "),
            });
        }
    }
}
