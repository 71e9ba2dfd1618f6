//! What is printed about an import: [`Plan`] before it, and notes on what was not imported.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use crate::schema::Schema;

/// What [`Source::plan`](crate::source::Source::plan) finds out.
#[derive(Debug, Default)]
pub struct Plan {
    /// What will be created.
    pub schema: Schema,
    /// The tables, as they are written in SQL, with their numbers of rows.
    pub tables: Vec<(String, u64)>,
    /// The tables that the file does not create, if the conversion of its rows depends on their types.
    pub existing: Vec<String>,
    /// What has no equivalent.
    pub notes: BTreeSet<Note>,
    /// The columns whose defaults have no equivalent: the table as it is written in SQL, and the name of the column.
    pub lost_defaults: Vec<(String, String)>,
    /// A routine, or the expression of a column, has no equivalent.
    pub lacks_code: bool,
    /// The line of the first statement that adds rows and is left out.
    pub lost_rows_line: Option<u64>,
    /// How the file is understood. Printed by `--dry-run` only.
    pub remarks: Vec<String>,
}

/// Something that was not imported, or not as it was.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Note {
    /// The line in the file; 0 if there is none.
    pub line: u64,
    /// What, and why: `trigger "ins_film" on table film: triggers are not converted`.
    pub what: String,
}

impl Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}", self.what),
            line => write!(f, "line {line}: {}", self.what),
        }
    }
}

impl Plan {
    /// Adds a note.
    pub fn note(&mut self, line: u64, what: impl Into<String>) {
        self.notes.insert(Note { line, what: what.into() });
    }

    /// The statements that the server has taken, and those that it has refused. `notes` are those of the journal.
    pub fn created_and_refused(&self, notes: &[String]) -> (Vec<String>, Vec<String>) {
        let (mut created, mut refused) = (Vec::new(), Vec::new());
        for statement in self.schema.before().into_iter().chain(self.schema.after()) {
            let start =
                Note { line: statement.line, what: format!("{}: ", beginning(&statement.sql)) }.to_string();
            let is_refused = notes.iter().any(|note| note.starts_with(&start));
            (if is_refused { &mut refused } else { &mut created }).push(statement.sql);
        }
        (created, refused)
    }

    /// Adds a remark.
    pub fn remark(&mut self, what: impl Into<String>) {
        self.remarks.push(what.into());
    }
}

/// The beginning of a statement, for messages.
pub fn beginning(sql: &str) -> String {
    let line = sql.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(80) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}
