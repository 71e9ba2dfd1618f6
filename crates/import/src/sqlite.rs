//! [`Source`] for SQLite: database files, and scripts such as the output of `.dump`.
//!
//! A column of SQLite can hold any value, whatever type was declared. So the first pass looks at all values ([`observed`])
//! and chooses a type that holds them.

mod catalog;
mod convert;
mod declared;
mod definition;
mod dialect;
mod file;
mod inserted;
mod moment;
mod observed;
mod script;
mod target;
#[cfg(test)]
mod tests;
mod text;

use anyhow::{Result, bail};
use rusqlite::Connection;
use tempfile::NamedTempFile;

use self::catalog::Catalog;
use self::script::Script;
use self::target::Target;
pub use self::text::Triggers;
use crate::detect::SQLITE_MAGIC;
use crate::input::{Input, Unpacked};
use crate::progress::Progress;
use crate::report::Plan;
use crate::schema::Schema;
use crate::source::{self, Output};

/// A database file or a script of SQLite as the source of an import.
pub struct Source {
    input: Input,
    content: Content,
    schema: Schema,
}

enum Content {
    Database(Database),
    Script(Script),
}

/// An open database file, and where its rows go.
struct Database {
    connection: Connection,
    /// The size of the file, for the progress bar.
    size: u64,
    catalog: Catalog,
    targets: Vec<Target>,
    _unpacked: Option<NamedTempFile>,
}

impl Source {
    /// Opens the file.
    ///
    /// # Errors
    /// If it is neither a database nor a script.
    pub fn new(input: Input) -> Result<Source> {
        let head = input.head()?;
        let content = if head.starts_with(SQLITE_MAGIC) {
            let (connection, size, unpacked) = match input.unpacked()? {
                Unpacked::File(path, copy) => {
                    (file::open(&path, input.name())?, path.metadata()?.len(), copy)
                }
                Unpacked::Memory(bytes) => (file::open_bytes(&bytes)?, bytes.len() as u64, None),
            };
            let (catalog, targets) = (Catalog::default(), Vec::new());
            Content::Database(Database { connection, size, catalog, targets, _unpacked: unpacked })
        } else if !head.starts_with(b"\xff\xfe") && !head.starts_with(b"\xfe\xff") && head.contains(&0) {
            bail!(
                "{} is neither a SQLite database nor a script. An encrypted database must be decrypted first",
                input.name()
            );
        } else {
            Content::Script(Script::new()?)
        };
        Ok(Source { input, content, schema: Schema::default() })
    }
}

impl source::Source for Source {
    fn plan(&mut self, progress: &Progress) -> Result<Plan> {
        let plan = match &mut self.content {
            Content::Database(database) => database.plan(self.input.name(), progress)?,
            Content::Script(script) => script.plan(&self.input, progress)?,
        };
        self.schema = plan.schema.clone();
        Ok(plan)
    }

    fn emit(&mut self, progress: &Progress, out: &mut dyn Output) -> Result<()> {
        for statement in self.schema.before() {
            out.statement(statement)?;
        }
        match &mut self.content {
            Content::Database(database) => database.emit(self.input.name(), progress, out)?,
            Content::Script(script) => script.emit(&self.input, progress, out)?,
        }
        for statement in self.schema.after() {
            out.statement(statement)?;
        }
        Ok(())
    }
}

impl Database {
    fn plan(&mut self, name: &str, progress: &Progress) -> Result<Plan> {
        let mut plan = Plan::default();
        progress.begin(self.size);
        self.catalog = file::catalog(&self.connection, name)?;
        for table in &mut self.catalog.tables {
            table.check_foreign_keys(&self.connection);
        }
        let values = file::observe(&self.connection, name, &self.catalog, progress)?;
        self.targets = target::translate(&self.catalog, &values, "row", &mut plan);
        Ok(plan)
    }

    fn emit(&mut self, name: &str, progress: &Progress, out: &mut dyn Output) -> Result<()> {
        progress.begin(self.size);
        for (table, target) in self.catalog.tables.iter().zip(&self.targets) {
            file::emit(&self.connection, name, table, target, progress, out)?;
        }
        Ok(())
    }
}
