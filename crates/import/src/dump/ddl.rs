//! [`Catalog`]: the schema of a dump, collected from its statements.
//!
//! Names, types and expressions stay those of the dump until [`Catalog::finish`]. Until then a source can change what it
//! learns from the rows: the type of a column, for example.

use anyhow::{Context as _, Result, bail};
use sqlparser::ast::{
    AlterColumnOperation, AlterTableOperation, ColumnDef, ColumnOption, ColumnOptionDef, CommentDef,
    CreateIndex, CreateTable, CreateTableOptions, CreateView, DataType, EnumMember, Expr,
    ForeignKeyConstraint, Ident, IndexColumn, IndexOption, MySQLColumnPosition, ObjectName, ObjectType,
    Query, Spanned as _, SqlOption, Statement, TableConstraint, Value,
};
use sqlparser::tokenizer::Span;

use super::Dialect;
use super::names::fold;
pub use super::parse::{parse, parse_expression, parse_known};
use crate::report::{Note, Plan};
use crate::schema::{Name, Type};

/// What to do with a script that only its own database can run.
const RUN_FIRST: &str = "run the script in its own database, and import a dump of the result";

/// The schema of a dump.
#[derive(Debug, Default)]
pub struct Catalog {
    /// The tables, in the order of their statements. The places are valid until the next statement.
    pub tables: Vec<Table>,
    /// The views.
    pub views: Vec<View>,
    /// The schema of names that have none, as `USE` sets it.
    pub schema: Option<String>,
    /// The schemas whose tables go to the present schema of the target: `dbo`, for example. The others keep theirs.
    pub present: Vec<String>,
    /// What has no equivalent.
    pub notes: Vec<Note>,
    /// See [`Plan::lacks_code`].
    pub lacks_code: bool,
    /// See [`Plan::lost_rows_line`].
    pub lost_rows_line: Option<u64>,
}

/// The name of a table or view in the dump.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DumpName {
    /// Its schema, or its database in MySQL.
    pub schema: Option<String>,
    /// The name itself.
    pub name: String,
}

/// A table of the dump.
#[derive(Clone, Debug)]
pub struct Table {
    pub name: DumpName,
    /// The line of its definition.
    pub line: u64,
    pub columns: Vec<Column>,
    /// The primary key, indexes and unique constraints.
    pub keys: Vec<Key>,
    pub foreign_keys: Vec<ForeignKey>,
    pub checks: Vec<Check>,
    pub comment: Option<String>,
    /// The next value of the identity column, if the dump says it.
    pub next: Option<i64>,
    /// The number of rows, which the source counts.
    pub rows: u64,
}

/// A column of the dump.
#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    /// The line where it is defined.
    pub line: u64,
    /// The type in the dump.
    pub data_type: DataType,
    /// The type in the target.
    pub ty: Type,
    /// The labels, if [`Column::ty`] is an enum.
    pub labels: Vec<String>,
    pub not_null: bool,
    pub default: Option<Expr>,
    /// Whether it gets its values from a sequence.
    pub identity: bool,
    pub generated: Option<Expr>,
    pub comment: Option<String>,
}

/// A key of a table.
#[derive(Clone, Debug)]
pub struct Key {
    pub name: Option<String>,
    pub line: u64,
    pub kind: KeyKind,
    pub parts: Vec<IndexColumn>,
    /// The condition of a partial index.
    pub condition: Option<Expr>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyKind {
    Primary,
    Unique,
    Index,
}

/// A foreign key.
#[derive(Clone, Debug)]
pub struct ForeignKey {
    pub line: u64,
    pub table: DumpName,
    pub constraint: ForeignKeyConstraint,
    pub is_enforced: bool,
}

/// A check constraint.
#[derive(Clone, Debug)]
pub struct Check {
    pub name: Option<String>,
    pub line: u64,
    pub condition: Expr,
    pub is_enforced: bool,
}

/// A view.
#[derive(Clone, Debug)]
pub struct View {
    pub name: DumpName,
    pub line: u64,
    pub columns: Vec<String>,
    pub query: Query,
}

impl Catalog {
    /// Adds a note.
    pub fn note(&mut self, line: u64, what: impl Into<String>) {
        self.notes.push(Note { line, what: what.into() });
    }

    /// The full name of a table or view.
    pub fn name(&self, name: &ObjectName) -> DumpName {
        let mut parts =
            name.0.iter().rev().filter_map(|part| part.as_ident()).map(|ident| ident.value.clone());
        let name = parts.next().unwrap_or_default();
        DumpName { schema: parts.next().or_else(|| self.schema.clone()), name }
    }

    /// The place of a table in [`Catalog::tables`]. Case is ignored if no table has exactly this name.
    pub fn find(&self, name: &DumpName) -> Option<usize> {
        let ignoring_case = |table: &Table| {
            table.name.name.eq_ignore_ascii_case(&name.name)
                && match (&table.name.schema, &name.schema) {
                    (Some(one), Some(other)) => one.eq_ignore_ascii_case(other),
                    (one, other) => self.is_present(one.as_ref()) && self.is_present(other.as_ref()),
                }
        };
        let exact = self.tables.iter().position(|table| table.name == *name);
        exact.or_else(|| self.tables.iter().position(ignoring_case))
    }

    /// Whether tables of this schema go to the present schema.
    pub fn is_present(&self, schema: Option<&String>) -> bool {
        schema.is_none_or(|schema| self.present.iter().any(|present| present.eq_ignore_ascii_case(schema)))
    }

    /// The name in the target, if no other table or view takes it.
    pub fn target(&self, name: &DumpName) -> Name {
        let schema = name.schema.as_ref().filter(|schema| !self.is_present(Some(schema)));
        Name { schema: schema.map(|schema| fold(schema)), name: fold(&name.name) }
    }

    /// Applies a statement that changes the schema. Returns false if it is none of those.
    ///
    /// # Errors
    /// If the statement contradicts those before it. The message does not name the line.
    pub fn apply(&mut self, dialect: &dyn Dialect, statement: Statement, line: u64) -> Result<bool> {
        match statement {
            Statement::CreateTable(table) => self.create_table(dialect, table, line)?,
            Statement::CreateView(view) => self.create_view(view, line),
            Statement::CreateIndex(index) => self.create_index(index, line),
            Statement::AlterTable(alter) => {
                let name = self.name(&alter.name);
                let Some(at) = self.find(&name) else {
                    self.note(
                        line,
                        format!("ALTER TABLE {}: the file does not create this table", name.name),
                    );
                    return Ok(true);
                };
                for operation in alter.operations {
                    self.alter(dialect, at, operation, line)?;
                }
            }
            Statement::Drop { object_type: ObjectType::Table | ObjectType::View, names, .. } => {
                for name in names {
                    let name = self.name(&name);
                    self.views.retain(|view| view.name != name);
                    if let Some(at) = self.tables.iter().position(|table| table.name == name) {
                        if self.tables[at].rows > 0 {
                            bail!("the dump drops the table {} after its rows", name.name);
                        }
                        self.tables.remove(at);
                    }
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn create_table(&mut self, dialect: &dyn Dialect, create: CreateTable, line: u64) -> Result<()> {
        let name = self.name(&create.name);
        if self.tables.iter().any(|table| table.name == name) {
            if create.if_not_exists {
                return Ok(());
            }
            bail!("the dump creates the table {} twice", create.name);
        }
        if create.query.is_some() || create.like.is_some() {
            bail!("the table {} is created from another one, which a dump does not do", create.name);
        }
        let mut table = Table {
            name,
            line,
            columns: Vec::new(),
            keys: Vec::new(),
            foreign_keys: Vec::new(),
            checks: Vec::new(),
            comment: None,
            next: None,
            rows: 0,
        };
        if let CreateTableOptions::Plain(options) = &create.table_options {
            for option in options {
                match option {
                    SqlOption::Comment(CommentDef::WithEq(text) | CommentDef::WithoutEq(text)) => {
                        table.comment = Some(text.clone()).filter(|text| !text.is_empty());
                    }
                    SqlOption::KeyValue { key, value } if is_word(key, "AUTO_INCREMENT") => {
                        table.next = value.to_string().parse().ok();
                    }
                    option => {
                        let text = option.to_string();
                        // The character set is that of the target, and all of its tables have transactions.
                        let is_usual = ["CHARSET", "CHARACTER SET", "COLLATE", "INNODB", "MYISAM", "ARIA"]
                            .iter()
                            .any(|usual| text.to_ascii_uppercase().contains(usual));
                        if !is_usual {
                            self.note(line, format!("table {}: option {text}", table.name.name));
                        }
                    }
                }
            }
        }
        self.tables.push(table);
        let at = self.tables.len() - 1;
        for column in create.columns {
            self.add_column(dialect, at, column, line);
        }
        for constraint in create.constraints {
            self.add_constraint(at, constraint, line);
        }
        Ok(())
    }

    fn add_column(&mut self, dialect: &dyn Dialect, at: usize, column: ColumnDef, line: u64) {
        let line = line_of(line, column.name.span);
        self.tables[at].columns.push(Column {
            name: column.name.value.clone(),
            line,
            data_type: DataType::Text,
            ty: Type::Text,
            labels: Vec::new(),
            not_null: false,
            default: None,
            identity: false,
            generated: None,
            comment: None,
        });
        let column_at = self.tables[at].columns.len() - 1;
        self.set_type(dialect, at, column_at, column.data_type);
        self.set_options(at, column_at, column.options, line);
    }

    fn set_type(&mut self, dialect: &dyn Dialect, at: usize, column_at: usize, data_type: DataType) {
        let table = &mut self.tables[at];
        let column = &mut table.columns[column_at];
        let (ty, note) = dialect.column_type(&data_type);
        (column.ty, column.labels, column.data_type) = (ty, labels(&data_type), data_type);
        if let Some(note) = note {
            let what = format!("column {}.{}: {note}", table.name.name, column.name);
            self.notes.push(Note { line: column.line, what });
        }
    }

    fn set_options(&mut self, at: usize, column_at: usize, options: Vec<ColumnOptionDef>, line: u64) {
        for ColumnOptionDef { name, option } in options {
            let table = &mut self.tables[at];
            let column = &mut table.columns[column_at];
            let part = || {
                vec![IndexColumn {
                    column: Ident::with_quote('"', &column.name).into(),
                    operator_class: None,
                }]
            };
            let name = name.map(|name| name.value);
            match option {
                ColumnOption::Null => column.not_null = false,
                ColumnOption::NotNull => column.not_null = true,
                ColumnOption::Default(Expr::Value(value)) if value.value == Value::Null => {
                    column.default = None
                }
                ColumnOption::Default(default) => column.default = Some(default),
                ColumnOption::Comment(text) => column.comment = Some(text).filter(|text| !text.is_empty()),
                ColumnOption::Identity(_) => column.identity = true,
                ColumnOption::DialectSpecific(tokens) => {
                    let text: Vec<String> = tokens.iter().map(ToString::to_string).collect();
                    let text = text.join(" ");
                    if text.eq_ignore_ascii_case("AUTO_INCREMENT")
                        || text.eq_ignore_ascii_case("AUTOINCREMENT")
                    {
                        column.identity = true;
                    } else {
                        let what = format!("column {}.{}: {text}", table.name.name, column.name);
                        self.note(line, what);
                    }
                }
                ColumnOption::Generated { generation_expr: Some(expression), .. } => {
                    column.generated = Some(expression);
                }
                ColumnOption::Generated { .. } => column.identity = true,
                ColumnOption::PrimaryKey(_) => {
                    column.not_null = true;
                    let parts = part();
                    table.keys.push(Key { name, line, kind: KeyKind::Primary, parts, condition: None });
                }
                ColumnOption::Unique(_) => {
                    let parts = part();
                    table.keys.push(Key { name, line, kind: KeyKind::Unique, parts, condition: None });
                }
                ColumnOption::ForeignKey(mut key) => {
                    key.columns = vec![Ident::with_quote('"', &column.name)];
                    key.name = key.name.or(name.map(Ident::new));
                    let referred = self.name(&key.foreign_table);
                    self.tables[at].foreign_keys.push(ForeignKey {
                        line,
                        table: referred,
                        constraint: key,
                        is_enforced: true,
                    });
                }
                ColumnOption::Check(check) => {
                    let name = check.name.map(|name| name.value).or(name);
                    let is_enforced = check.enforced != Some(false);
                    table.checks.push(Check { name, line, condition: *check.expr, is_enforced });
                }
                // The bytes of the dump are in one character set, and all text is sorted in one way.
                ColumnOption::CharacterSet(_) | ColumnOption::Collation(_) | ColumnOption::OnConflict(_) => {}
                ColumnOption::OnUpdate(_) => {
                    let what = format!(
                        "column {}.{}: ON UPDATE: set the value in the UPDATE statements",
                        table.name.name, column.name
                    );
                    self.note(line, what);
                }
                option => {
                    let what = format!("column {}.{}: {option}", table.name.name, column.name);
                    self.note(line, what);
                }
            }
        }
    }

    fn add_constraint(&mut self, at: usize, constraint: TableConstraint, line: u64) {
        let line = line_of(line, constraint.span());
        let value = |name: Option<Ident>| name.map(|name| name.value);
        let options = match &constraint {
            TableConstraint::PrimaryKey(key) => &key.index_options[..],
            TableConstraint::Unique(key) => &key.index_options,
            TableConstraint::Index(key) => &key.index_options,
            _ => &[],
        };
        if let Some(comment) = options.iter().find(|option| matches!(option, IndexOption::Comment(_))) {
            let what = format!("table {}: {comment} of an index", self.tables[at].name.name);
            self.note(line, what);
        }
        let key = |name, kind, parts| Key { name, line, kind, parts, condition: None };
        match constraint {
            TableConstraint::PrimaryKey(primary) => {
                self.tables[at].keys.push(key(value(primary.name), KeyKind::Primary, primary.columns));
            }
            TableConstraint::Unique(unique) => {
                let name = value(unique.index_name).or(value(unique.name));
                self.tables[at].keys.push(key(name, KeyKind::Unique, unique.columns));
            }
            TableConstraint::Index(index) => {
                self.tables[at].keys.push(key(value(index.name), KeyKind::Index, index.columns));
            }
            TableConstraint::ForeignKey(constraint) => {
                let table = self.name(&constraint.foreign_table);
                self.tables[at].foreign_keys.push(ForeignKey { line, table, constraint, is_enforced: true });
            }
            TableConstraint::Check(check) if check.enforced == Some(false) => {
                let what =
                    format!("table {}: {check}: a check is always enforced here", self.tables[at].name.name);
                self.note(line, what);
            }
            TableConstraint::Check(check) => {
                let check =
                    Check { name: value(check.name), line, condition: *check.expr, is_enforced: true };
                self.tables[at].checks.push(check);
            }
            TableConstraint::FulltextOrSpatial(index) => {
                let kind = if index.fulltext { "full-text" } else { "spatial" };
                let name = value(index.opt_index_name).unwrap_or_default();
                let table = &self.tables[at].name.name;
                self.note(line, format!("index {name} of table {table}: {kind} indexes are not converted"));
            }
            other => {
                let what = format!("table {}: {other}", self.tables[at].name.name);
                self.note(line, what);
            }
        }
    }

    /// Adds a note on a statement that is left out.
    pub fn leave_out(&mut self, sql: &str, line: u64, what: String) {
        if crate::losses::adds_rows(sql) {
            self.lost_rows_line.get_or_insert(line);
        }
        self.note(line, what);
    }

    fn create_index(&mut self, index: CreateIndex, line: u64) {
        let (name, table) = (index.name.map(|name| self.name(&name).name), self.name(&index.table_name));
        let Some(at) = self.find(&table) else {
            let name = name.unwrap_or_default();
            self.note(line, format!("index {name}: {} is no table that the file creates", table.name));
            return;
        };
        let kind = if index.unique { KeyKind::Unique } else { KeyKind::Index };
        self.tables[at].keys.push(Key { name, line, kind, parts: index.columns, condition: index.predicate });
    }

    fn create_view(&mut self, view: CreateView, line: u64) {
        let name = self.name(&view.name);
        // mysqldump first creates each view with constants, because views can use others that follow.
        self.views.retain(|other| other.name != name);
        let columns = view.columns.into_iter().map(|column| column.name.value).collect();
        self.views.push(View { name, line, columns, query: *view.query });
    }

    fn alter(
        &mut self,
        dialect: &dyn Dialect,
        at: usize,
        operation: AlterTableOperation,
        line: u64,
    ) -> Result<()> {
        let text = operation.to_string();
        match operation {
            AlterTableOperation::AddConstraint { constraint, .. } => {
                self.add_constraint(at, constraint, line)
            }
            AlterTableOperation::AddColumn { column_def, column_position, .. }
                if self.tables[at].rows == 0 =>
            {
                self.add_column(dialect, at, column_def, line);
                let last = self.tables[at].columns.len() - 1;
                self.tables[at].move_column(last, column_position)?;
            }
            // Keys and rows use the old name.
            AlterTableOperation::ChangeColumn { old_name, new_name, .. }
                if !old_name.value.eq_ignore_ascii_case(&new_name.value) =>
            {
                bail!("cannot apply {text} to table {}: {RUN_FIRST}", self.tables[at].name.name);
            }
            AlterTableOperation::ModifyColumn { col_name: name, data_type, options, column_position }
            | AlterTableOperation::ChangeColumn {
                old_name: name, data_type, options, column_position, ..
            } => {
                // phpMyAdmin adds AUTO_INCREMENT in this way, and repeats the rest of the column.
                let column_at = self.tables[at].find_column(&name)?;
                let table = &self.tables[at];
                let column = &table.columns[column_at];
                let is_same =
                    dialect.column_type(&data_type).0 == column.ty && labels(&data_type) == column.labels;
                if table.rows > 0 && (!is_same || column_position.is_some()) {
                    bail!("cannot apply {text} to the rows of table {}: {RUN_FIRST}", table.name.name);
                }
                if table.rows == 0 {
                    self.set_type(dialect, at, column_at, data_type);
                }
                let options =
                    options.into_iter().map(|option| ColumnOptionDef { name: None, option }).collect();
                self.set_options(at, column_at, options, line);
                self.tables[at].move_column(column_at, column_position)?;
            }
            AlterTableOperation::AutoIncrement { value, .. } => {
                self.tables[at].next = value.to_string().parse().ok();
            }
            AlterTableOperation::AlterColumn { column_name, op } => {
                let column_at = self.tables[at].find_column(&column_name)?;
                let column = &mut self.tables[at].columns[column_at];
                match op {
                    AlterColumnOperation::SetNotNull => column.not_null = true,
                    AlterColumnOperation::DropNotNull => column.not_null = false,
                    AlterColumnOperation::SetDefault { value } => column.default = Some(value),
                    AlterColumnOperation::DropDefault => column.default = None,
                    _ => bail!("cannot apply {text} to table {}", self.tables[at].name.name),
                }
            }
            _ => {
                let what = format!("table {}: {text}", self.tables[at].name.name);
                self.note(line, what);
            }
        }
        Ok(())
    }

    /// Translates the schema. Its tables are in the order of [`Catalog::tables`], with the same columns.
    pub fn finish(&mut self, dialect: &dyn Dialect, plan: &mut Plan) {
        self.tables.iter_mut().for_each(|table| table.remove_disabled(plan));
        super::target::translate(self, dialect, plan);
        plan.notes.extend(self.notes.iter().cloned());
        plan.lacks_code |= self.lacks_code;
        plan.lost_rows_line = self.lost_rows_line;
    }
}

impl Table {
    /// Turns the foreign key or check with this name on or off; without a name, all of them.
    pub fn set_enforced(&mut self, name: Option<&str>, is_enforced: bool) {
        let keys = self.foreign_keys.iter_mut();
        let keys =
            keys.map(|key| (key.constraint.name.as_ref().map(|name| &name.value), &mut key.is_enforced));
        for (other, flag) in
            keys.chain(self.checks.iter_mut().map(|check| (check.name.as_ref(), &mut check.is_enforced)))
        {
            if name.is_none_or(|name| other.is_some_and(|other| other.eq_ignore_ascii_case(name))) {
                *flag = is_enforced;
            }
        }
    }

    /// Lists and removes the constraints that are turned off, because each constraint is enforced here.
    fn remove_disabled(&mut self, plan: &mut Plan) {
        let table = &self.name.name;
        for key in self.foreign_keys.extract_if(.., |key| !key.is_enforced) {
            let name =
                key.constraint.name.map_or_else(|| format!("to {}", key.table.name), |name| name.value);
            plan.note(
                key.line,
                format!("foreign key {name} of table {table}: it is disabled, so it is left out"),
            );
        }
        for check in self.checks.extract_if(.., |check| !check.is_enforced) {
            let name = check.name.unwrap_or_else(|| check.condition.to_string());
            plan.note(
                check.line,
                format!("check {name} of table {table}: it is disabled, so it is left out"),
            );
        }
    }

    fn find_column(&self, name: &Ident) -> Result<usize> {
        let found = self.columns.iter().position(|column| column.name.eq_ignore_ascii_case(&name.value));
        found.with_context(|| format!("there is no column {name} in table {}", self.name.name))
    }

    /// Applies `FIRST` or `AFTER`. Rows that do not name their columns depend on the order.
    fn move_column(&mut self, from: usize, position: Option<MySQLColumnPosition>) -> Result<()> {
        let Some(position) = position else { return Ok(()) };
        let column = self.columns.remove(from);
        let to = match position {
            MySQLColumnPosition::First => 0,
            MySQLColumnPosition::After(name) => self.find_column(&name)? + 1,
        };
        self.columns.insert(to, column);
        Ok(())
    }
}

/// The labels of an enum. Other types have none.
fn labels(ty: &DataType) -> Vec<String> {
    let DataType::Enum(members, _) = ty else { return Vec::new() };
    members.iter().map(|(EnumMember::Name(name) | EnumMember::NamedValue(name, _))| name.clone()).collect()
}

/// The line of a part of a statement. The parser counts from the beginning of the statement.
fn line_of(statement: u64, part: Span) -> u64 {
    statement + part.start.line.saturating_sub(1)
}

fn is_word(name: &ObjectName, word: &str) -> bool {
    name.to_string().eq_ignore_ascii_case(word)
}
