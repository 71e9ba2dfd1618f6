//! [`Schema`]: the tables and other objects that an import creates, and the statements for them.

use std::fmt::{self, Display, Write as _};
use std::iter;

use crate::source::{Kind, Statement};

/// What an import creates.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    /// Schemas besides the present one.
    pub schemas: Vec<String>,
    /// Enum types.
    pub enums: Vec<EnumType>,
    /// Tables.
    pub tables: Vec<Table>,
    /// Statements that run after all rows are loaded, in this order: views, for example.
    pub later: Vec<Statement>,
}

/// An enum type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnumType {
    /// Its name.
    pub name: Name,
    /// Its labels, in order.
    pub labels: Vec<String>,
}

/// The name of a table, type or view.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    /// The schema; `None` for the present one.
    pub schema: Option<String>,
    /// The name itself.
    pub name: String,
}

/// A table.
#[derive(Clone, Debug)]
pub struct Table {
    /// Its name.
    pub name: Name,
    /// The line in the file where it is defined; 0 if there is none.
    pub line: u64,
    /// Its columns.
    pub columns: Vec<Column>,
    /// The columns of the primary key; empty if there is none.
    pub primary_key: Vec<String>,
    /// Indexes and unique constraints.
    pub indexes: Vec<Index>,
    /// Foreign keys.
    pub foreign_keys: Vec<ForeignKey>,
    /// Check constraints.
    pub checks: Vec<Check>,
    /// The comment.
    pub comment: Option<String>,
}

/// A column.
#[derive(Clone, Debug)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Its type.
    pub ty: Type,
    /// Whether it refuses NULL.
    pub not_null: bool,
    /// The default, as an expression of PostgreSQL.
    pub default: Option<String>,
    /// Whether it gets its values from a sequence. The next value is given by [`Column::next`].
    pub identity: bool,
    /// The next value of the sequence, if the file says it. It is never below the greatest value in the table.
    pub next: Option<i64>,
    /// The expression of a generated column.
    pub generated: Option<String>,
    /// The comment.
    pub comment: Option<String>,
}

/// A type of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    Boolean,
    SmallInt,
    Integer,
    BigInt,
    /// With precision and scale.
    Numeric(Option<(u32, u32)>),
    Real,
    Double,
    Text,
    Varchar(u32),
    Char(u32),
    Bytea,
    Date,
    Time,
    Timestamp,
    TimestampTz,
    Interval,
    Uuid,
    Jsonb,
    Enum(Name),
}

/// An index or a unique constraint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Index {
    /// Its name in the file. Names are made unique in the schema, because PostgreSQL needs that.
    pub name: Option<String>,
    /// The line in the file; 0 if there is none.
    pub line: u64,
    /// Whether its keys are unique.
    pub unique: bool,
    /// The columns and expressions, as PostgreSQL writes them: `"name" DESC`, `(lower("name"))`.
    pub keys: Vec<String>,
    /// The condition of a partial index.
    pub condition: Option<String>,
}

/// A foreign key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignKey {
    /// Its name.
    pub name: Option<String>,
    /// The line in the file; 0 if there is none.
    pub line: u64,
    /// The columns of this table.
    pub columns: Vec<String>,
    /// The table that they refer to.
    pub table: Name,
    /// The columns of that table; empty for its primary key.
    pub referred: Vec<String>,
    /// `ON DELETE …`, `ON UPDATE …` and `DEFERRABLE …`, or nothing.
    pub actions: String,
}

/// A check constraint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// Its name.
    pub name: Option<String>,
    /// The line in the file; 0 if there is none.
    pub line: u64,
    /// The condition, as an expression of PostgreSQL.
    pub condition: String,
}

/// Quotes an identifier.
pub fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a text as a literal of PostgreSQL.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn list<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    names.into_iter().map(|name| quote(name)).collect::<Vec<_>>().join(", ")
}

impl Name {
    /// A name in the present schema.
    pub fn plain(name: impl Into<String>) -> Name {
        Name { schema: None, name: name.into() }
    }
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(schema) = &self.schema {
            write!(f, "{}.", quote(schema))?;
        }
        f.write_str(&quote(&self.name))
    }
}

impl Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self {
            Type::Numeric(Some((precision, scale))) => return write!(f, "numeric({precision},{scale})"),
            Type::Varchar(length) => return write!(f, "varchar({length})"),
            Type::Char(length) => return write!(f, "char({length})"),
            Type::Enum(name) => return write!(f, "{name}"),
            Type::Boolean => "boolean",
            Type::SmallInt => "smallint",
            Type::Integer => "integer",
            Type::BigInt => "bigint",
            Type::Numeric(None) => "numeric",
            Type::Real => "real",
            Type::Double => "double precision",
            Type::Text => "text",
            Type::Bytea => "bytea",
            Type::Date => "date",
            Type::Time => "time",
            Type::Timestamp => "timestamp",
            Type::TimestampTz => "timestamptz",
            Type::Interval => "interval",
            Type::Uuid => "uuid",
            Type::Jsonb => "jsonb",
        };
        f.write_str(name)
    }
}

impl Column {
    /// A column that can be NULL.
    pub fn new(name: impl Into<String>, ty: Type) -> Column {
        Column {
            name: name.into(),
            ty,
            not_null: false,
            default: None,
            identity: false,
            next: None,
            generated: None,
            comment: None,
        }
    }
}

impl Table {
    /// A table without keys.
    pub fn new(name: Name, line: u64, columns: Vec<Column>) -> Table {
        Table {
            name,
            line,
            columns,
            primary_key: Vec::new(),
            indexes: Vec::new(),
            foreign_keys: Vec::new(),
            checks: Vec::new(),
            comment: None,
        }
    }

    /// Whether a generated column is added to the empty table. If PostgreSQL refuses its expression, the rest of the table
    /// is still loaded.
    fn is_added(&self, column: &Column) -> bool {
        column.generated.is_some() && !self.primary_key.contains(&column.name)
    }

    /// `CREATE TABLE` with what is needed to load the rows.
    fn create(&self) -> String {
        let mut sql = format!("CREATE TABLE {} (", self.name);
        for (at, column) in self.columns.iter().filter(|column| !self.is_added(column)).enumerate() {
            let comma = if at == 0 { "" } else { "," };
            let _ = write!(sql, "{comma}\n    {} {}", quote(&column.name), column.ty);
            if column.not_null {
                sql.push_str(" NOT NULL");
            }
            if column.identity {
                sql.push_str(" GENERATED BY DEFAULT AS IDENTITY");
            } else if let Some(expression) = &column.generated {
                let _ = write!(sql, " GENERATED ALWAYS AS ({expression}) STORED");
            }
        }
        if !self.primary_key.is_empty() {
            let _ = write!(sql, ",\n    PRIMARY KEY ({})", list(&self.primary_key));
        }
        sql.push_str("\n)");
        sql
    }

    /// `ALTER TABLE` for the generated columns.
    fn add_generated(&self) -> impl Iterator<Item = String> {
        self.columns.iter().filter(|column| self.is_added(column)).map(|column| {
            let expression = column.generated.as_deref().unwrap_or_default();
            let not_null = if column.not_null { " NOT NULL" } else { "" };
            let (table, name, ty) = (&self.name, quote(&column.name), &column.ty);
            format!("ALTER TABLE {table} ADD COLUMN {name} {ty}{not_null} GENERATED ALWAYS AS ({expression}) STORED")
        })
    }

    /// `ALTER TABLE` for the defaults. They are not part of `CREATE TABLE`, because the import continues if one fails.
    fn set_defaults(&self) -> impl Iterator<Item = String> {
        self.columns.iter().filter_map(|column| {
            let (table, name, default) = (&self.name, quote(&column.name), column.default.as_ref()?);
            Some(format!("ALTER TABLE {table} ALTER COLUMN {name} SET DEFAULT {default}"))
        })
    }
}

impl Schema {
    /// The statements that run before the rows are loaded.
    pub fn before(&self) -> Vec<Statement> {
        let needed = |sql, line| Statement { sql, line, kind: Kind::Needed };
        let schemas =
            self.schemas.iter().map(|name| needed(format!("CREATE SCHEMA IF NOT EXISTS {}", quote(name)), 0));
        let enums = self.enums.iter().map(|ty| {
            let labels: Vec<String> = ty.labels.iter().map(|label| literal(label)).collect();
            needed(format!("CREATE TYPE {} AS ENUM ({})", ty.name, labels.join(", ")), 0)
        });
        let tables = self.tables.iter().flat_map(|table| {
            let optional = |sql| Statement { sql, line: table.line, kind: Kind::Optional };
            // Rows without a value for a column get its default.
            let later = table.add_generated().chain(table.set_defaults());
            iter::once(needed(table.create(), table.line)).chain(later.map(optional))
        });
        schemas.chain(enums).chain(tables).collect()
    }

    /// The statements that run after the rows are loaded: indexes first, because foreign keys need them.
    pub fn after(&self) -> Vec<Statement> {
        let mut out = Vec::new();
        let mut optional = |sql, line| out.push(Statement { sql, line, kind: Kind::Optional });
        for table in &self.tables {
            for column in &table.columns {
                let (name, column_name) = (&table.name, quote(&column.name));
                if column.identity {
                    let next = column.next.unwrap_or(1);
                    let sequence = format!(
                        "pg_get_serial_sequence({}, {})",
                        literal(&name.to_string()),
                        literal(&column.name)
                    );
                    let sql = format!(
                        "SELECT setval({sequence}, greatest(max({column_name}) + 1, {next}), false) FROM {name}"
                    );
                    optional(sql, table.line);
                }
                if let Some(comment) = &column.comment {
                    let sql = format!("COMMENT ON COLUMN {name}.{column_name} IS {}", literal(comment));
                    optional(sql, table.line);
                }
            }
            if let Some(comment) = &table.comment {
                optional(format!("COMMENT ON TABLE {} IS {}", table.name, literal(comment)), table.line);
            }
            for index in &table.indexes {
                let unique = if index.unique { "UNIQUE " } else { "" };
                let name = index.name.as_ref().map(|name| format!("{} ", quote(name))).unwrap_or_default();
                let condition = index.condition.as_ref().map(|c| format!(" WHERE {c}")).unwrap_or_default();
                let keys = index.keys.join(", ");
                let sql = format!("CREATE {unique}INDEX {name}ON {} ({keys}){condition}", table.name);
                optional(sql, index.line);
            }
            for check in &table.checks {
                let name = constraint(check.name.as_ref());
                optional(
                    format!("ALTER TABLE {} ADD {name}CHECK ({})", table.name, check.condition),
                    check.line,
                );
            }
        }
        for table in &self.tables {
            for key in &table.foreign_keys {
                let referred = match &key.referred[..] {
                    [] => String::new(),
                    columns => format!(" ({})", list(columns)),
                };
                let actions =
                    if key.actions.is_empty() { String::new() } else { format!(" {}", key.actions) };
                let sql = format!(
                    "ALTER TABLE {} ADD {}FOREIGN KEY ({}) REFERENCES {}{referred}{actions}",
                    table.name,
                    constraint(key.name.as_ref()),
                    list(&key.columns),
                    key.table,
                );
                optional(sql, key.line);
            }
        }
        out.extend(self.later.iter().cloned());
        out
    }
}

fn constraint(name: Option<&String>) -> String {
    name.map(|name| format!("CONSTRAINT {} ", quote(name))).unwrap_or_default()
}
