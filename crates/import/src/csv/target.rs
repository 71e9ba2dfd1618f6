//! [`ExistingTable`]: the table of the database that a file is loaded into.

use anyhow::{Context as _, Result, bail, ensure};
use tokio_postgres::Client;

use crate::csv::column::ExistingType;
use crate::csv::names;
use crate::existing::{self, ExistingColumn};
use crate::schema::{Column, Name, Table, Type};

/// A table that exists already.
#[derive(Debug)]
pub struct ExistingTable {
    columns: Vec<ExistingColumn>,
    /// Whether an interrupted import of the same file has created it.
    pub is_continued: bool,
}

/// What a column of the file is loaded into.
#[derive(Clone, Debug)]
pub enum Destination {
    /// This column.
    Column(ExistingColumn),
    /// Nothing, because the server computes the column with this name.
    Generated(String),
    /// Nothing, because the column has no name. It must be empty.
    Unnamed,
}

/// The record of an import that has run a statement, which can only be the one that creates the table.
const IS_CONTINUED: &str = "\
SELECT EXISTS (SELECT FROM holdfast_import.files
    WHERE (id = $1 OR (file = $2 AND file <> 'standard input')) AND finished IS NULL AND position > rows + bad_rows
    AND (first_table IS NULL OR to_regclass(first_table)::oid = first_oid))";

impl ExistingTable {
    /// Finds a table. `id` and `file` are those of the journal.
    ///
    /// # Errors
    /// If the database does not answer, or the name belongs to something else.
    pub async fn find(client: &Client, table: &Name, id: &str, file: &str) -> Result<Option<ExistingTable>> {
        let name = table.to_string();
        let kind = client
            .query_opt("SELECT relkind::text FROM pg_class WHERE oid = to_regclass($1)::oid", &[&name])
            .await?;
        let Some(kind) = kind else { return Ok(None) };
        let kind: String = kind.try_get(0)?;
        ensure!(kind == "r" || kind == "p", "{name} exists and is not a table. Name another one by --table");
        let columns = existing::columns(client, &name).await?;
        let has_journal =
            client.query_one("SELECT to_regclass('holdfast_import.files') IS NOT NULL", &[]).await?;
        let is_continued =
            has_journal.try_get(0)? && client.query_one(IS_CONTINUED, &[&id, &file]).await?.try_get(0)?;
        Ok(Some(ExistingTable { columns, is_continued }))
    }

    /// Finds the column for each name in the header. Case, spaces and signs do not matter, unless columns of the table
    /// differ only in them.
    ///
    /// # Errors
    /// If a column does not exist, or gets two columns of the file.
    pub fn match_names(&self, table: &Name, names: &[String]) -> Result<Vec<Destination>> {
        if self.is_continued {
            // The import has made these names itself.
            let find = |name: &String| self.columns.iter().find(|column| column.name == *name);
            let names = names::unique(names);
            let columns = names.iter().map(|name| find(name).cloned());
            return Ok(columns
                .map(|column| column.map_or(Destination::Unnamed, Destination::Column))
                .collect());
        }
        let mut out: Vec<Destination> = Vec::new();
        for name in names {
            if name.is_empty() {
                out.push(Destination::Unnamed);
                continue;
            }
            let column = self.find_column(name).with_context(|| {
                format!(
                    "the table {table} has no column \"{name}\". Its columns are: {}. Add --skip-column \"{name}\", or \
                     --no-header if the file has no header",
                    self.list()
                )
            })?;
            let is_taken = out
                .iter()
                .any(|other| matches!(other, Destination::Column(other) if other.name == column.name));
            ensure!(!is_taken, "two columns of the file have the name \"{}\"", column.name);
            out.push(if column.is_generated {
                Destination::Generated(column.name.clone())
            } else {
                Destination::Column(column.clone())
            });
        }
        Ok(out)
    }

    fn find_column(&self, name: &str) -> Option<&ExistingColumn> {
        let exact = self.columns.iter().find(|column| column.name == name);
        let folded = names::folded(name);
        let mut similar = self.columns.iter().filter(|column| names::folded(&column.name) == folded);
        exact.or_else(|| similar.next().filter(|_| similar.next().is_none()))
    }

    /// The columns for a file without a header, in the order of the table. Further values must be empty.
    ///
    /// # Errors
    /// If there are more than `width`.
    pub fn match_positions(&self, table: &Name, width: usize) -> Result<Vec<Destination>> {
        let columns = self.columns.iter().filter(|column| !column.is_generated);
        let mut columns: Vec<Destination> = columns.cloned().map(Destination::Column).collect();
        if columns.len() > width {
            bail!(
                "the rows have {width} values, but the table {table} has {} columns: {}. Add a header to the file",
                columns.len(),
                self.list()
            );
        }
        columns.resize(width, Destination::Unnamed);
        Ok(columns)
    }

    fn list(&self) -> String {
        self.columns.iter().map(|column| &column.name[..]).collect::<Vec<_>>().join(", ")
    }

    /// The table as an interrupted import has created it.
    pub fn definition(&self, name: &Name) -> Table {
        let columns = self.columns.iter().map(|column| Column::new(&column.name, proposed_type(&column.ty)));
        Table::new(name.clone(), 0, columns.collect())
    }

    #[cfg(test)]
    pub fn for_test(columns: &[(&str, &str)]) -> ExistingTable {
        let columns = columns.iter().map(|(name, ty)| ExistingColumn {
            name: (*name).to_owned(),
            ty: (*ty).to_owned(),
            is_not_null: name.starts_with("needed"),
            is_generated: name.starts_with("generated"),
        });
        ExistingTable { columns: columns.collect(), is_continued: false }
    }
}

/// The types that are proposed for new tables, by their names in the server. Others cannot occur in such a table.
fn proposed_type(name: &str) -> Type {
    match name {
        "boolean" => Type::Boolean,
        "integer" => Type::Integer,
        "bigint" => Type::BigInt,
        "numeric" => Type::Numeric(None),
        "double precision" => Type::Double,
        "date" => Type::Date,
        "time without time zone" => Type::Time,
        "timestamp without time zone" => Type::Timestamp,
        "timestamp with time zone" => Type::TimestampTz,
        "uuid" => Type::Uuid,
        "jsonb" => Type::Jsonb,
        _ => Type::Text,
    }
}

impl ExistingColumn {
    /// The type of its values.
    pub fn known(&self) -> ExistingType {
        ExistingType::new(&self.ty, self.is_not_null)
    }
}
