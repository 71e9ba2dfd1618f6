//! What a [`Source`] gives, as a text. For tests, which compare it with golden files.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::Result;

use crate::input::Input;
use crate::options::Format;
use crate::progress::Progress;
use crate::run::open_dump;
use crate::source::{BadRow, CopyTarget, Output, Row, Source, Statement};
use crate::start::Start;

/// Writes everything down.
#[derive(Default)]
struct Written(String);

impl Output for Written {
    fn statement(&mut self, statement: Statement) -> Result<()> {
        let Statement { sql, line, kind } = statement;
        writeln!(self.0, "{kind:?}, line {line}: {sql};")?;
        Ok(())
    }

    fn row(&mut self, row: &Row<'_>) -> Result<()> {
        writeln!(self.0, "line {}: {}", row.line, String::from_utf8_lossy(row.values.as_bytes()))?;
        Ok(())
    }

    fn copy(&mut self, target: &CopyTarget) -> Result<()> {
        writeln!(self.0, "COPY {} ({})", target.table, target.columns.join(", "))?;
        Ok(())
    }

    fn bad_row(&mut self, bad: BadRow<'_>) -> Result<()> {
        let raw = String::from_utf8_lossy(bad.raw).replace('\0', "\\0");
        writeln!(self.0, "bad row in line {}, column {:?}: {}: {raw}", bad.line, bad.column, bad.why)?;
        Ok(())
    }
}

/// What a source plans and gives, as a text.
pub(crate) fn load(source: &mut dyn Source) -> Result<String> {
    let progress = Progress::new("test");
    let plan = source.plan(&progress)?;
    let (mut first, mut second) = (Written::default(), Written::default());
    source.emit(&progress, &mut first)?;
    source.emit(&progress, &mut second)?;
    assert_eq!(first.0, second.0, "an interrupted import needs the same order");
    for (table, rows) in &plan.tables {
        writeln!(first.0, "{table}: {rows} rows")?;
    }
    for note in &plan.notes {
        writeln!(first.0, "note: {note}")?;
    }
    Ok(first.0)
}

/// What is made of a file of this format, or the error.
pub fn written(path: &Path, format: Format) -> String {
    let source = Input::open(path).and_then(|input| open_dump(input, format, Start::fixed()));
    source.and_then(|mut source| load(&mut *source)).unwrap_or_else(|error| format!("error: {error:#}\n"))
}
