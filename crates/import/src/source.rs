//! [`Source`]: what each format implements.

use anyhow::Result;

use crate::copy_row::CopyRow;
use crate::existing::ExistingColumn;
use crate::progress::Progress;
use crate::report::Plan;

/// A file of one format.
pub trait Source: Send {
    /// Reads the whole file once. Finds out what will be created, and what has no equivalent.
    ///
    /// # Errors
    /// If the file is not valid, or a choice is left to the user. The message says what to do.
    fn plan(&mut self, progress: &Progress) -> Result<Plan>;

    /// Takes the columns of a table of [`Plan::existing`], before the rows are given.
    fn set_existing(&mut self, _table: &str, _columns: Vec<ExistingColumn>) {}

    /// Gives all statements and rows, always in the same order: an interrupted import skips as many as it has loaded.
    ///
    /// # Errors
    /// Those of `out`, unchanged, and errors of the file.
    fn emit(&mut self, progress: &Progress, out: &mut dyn Output) -> Result<()>;
}

/// Takes the statements and rows of a [`Source`].
pub trait Output {
    /// Runs a statement after all rows and statements before it.
    ///
    /// # Errors
    /// If the import must stop.
    fn statement(&mut self, statement: Statement) -> Result<()>;

    /// Loads a row into the table of the last [`Output::copy`].
    ///
    /// # Errors
    /// If the import must stop.
    fn row(&mut self, row: &Row<'_>) -> Result<()>;

    /// The rows that follow are for these columns.
    ///
    /// # Errors
    /// If the import must stop.
    fn copy(&mut self, target: &CopyTarget) -> Result<()>;

    /// A row cannot be converted. Counts as a row.
    ///
    /// # Errors
    /// Unless bad rows are skipped.
    fn bad_row(&mut self, bad: BadRow<'_>) -> Result<()>;
}

/// A table, and the columns in the order of the values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyTarget {
    /// The table, quoted, with its schema if it needs one.
    pub table: String,
    /// The names of the columns, not quoted.
    pub columns: Vec<String>,
    /// The header of the file for bad rows, in the format of the source. Empty if it has none.
    pub header: Vec<u8>,
}

/// A row.
pub struct Row<'a> {
    /// The line where the row begins in the file, from 1. In a SQLite database file: its rowid.
    pub line: u64,
    /// The values.
    pub values: &'a CopyRow,
    /// The row as it is in the file, for the file with bad rows. It can be imported again.
    pub raw: &'a [u8],
}

/// A row that cannot be converted.
pub struct BadRow<'a> {
    /// The line where the value is in the file, from 1.
    pub line: u64,
    /// The column, if the fault is in one value.
    pub column: Option<&'a str>,
    /// What is wrong, with the value: `"abc" is not a number`.
    pub why: String,
    /// See [`Row::raw`].
    pub raw: &'a [u8],
}

/// A statement for the target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The statement, without a semicolon.
    pub sql: String,
    /// The line in the file that it comes from; 0 if there is none.
    pub line: u64,
    /// What happens if it fails, or if the import is continued.
    pub kind: Kind,
}

/// Kinds of statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The import stops if it fails. A definition is tried without the clauses that the server refuses.
    Needed,
    /// The import continues if it fails, and lists it at the end: an index, a constraint, a view.
    Optional,
    /// Changes the session only. An import that continues runs it again.
    Session,
    /// The same, but the import continues if it fails, and lists it.
    OptionalSession,
}

impl Kind {
    /// Whether it changes the session only.
    pub fn is_session(self) -> bool {
        matches!(self, Kind::Session | Kind::OptionalSession)
    }
}
