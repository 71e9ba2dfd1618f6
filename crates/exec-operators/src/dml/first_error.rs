//! [`FirstError`]: of several bad rows in a batch, the first one gives the error, as in PostgreSQL.
//!
//! A batch passes each stage as a whole: values, NOT NULL and CHECK, unique keys. So if a row fails, the rows before it
//! still go through the later stages, where one of them may fail too. The failure of the statement undoes their writes.

use datum::{Batch, Error, Result};
use sql_eval::Expr;

use super::RowWriter;
use crate::Cx;

/// The error of the row that follows those that are left of a batch.
#[derive(Default)]
pub(super) struct FirstError(Option<Error>);

impl FirstError {
    /// Notes how a stage has ended. Returns an error after which the statement cannot go on.
    pub fn note(&mut self, stage: Result<()>) -> Result<()> {
        match stage {
            Err(error) if is_about_row(&error) => self.0 = Some(error),
            other => other?,
        }
        Ok(())
    }

    /// Checks NOT NULL and CHECK, and cuts the batch before the first row that fails. A row may have further columns.
    pub async fn check(
        &mut self,
        rows: &mut Batch,
        checks: &[(String, Expr)],
        writer: &RowWriter,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let width = writer.table().columns.len().min(rows.width());
        for at in 0..rows.len() {
            let row = &rows.row(at)[..width];
            let checked = writer.check_carrying(row, checks, cx).await;
            if checked.is_err() {
                rows.truncate(at);
                return self.note(checked);
            }
        }
        Ok(())
    }

    /// Returns the error, if there is one.
    pub fn finish(self) -> Result<()> {
        self.0.map_or(Ok(()), Err)
    }
}

/// Whether an error is a bad value or a violated constraint. One from within a routine does not count: it has a context,
/// and the routine has left its work half done.
pub fn is_about_row(error: &Error) -> bool {
    ["22", "23"].iter().any(|class| error.code().starts_with(class)) && error.fields().context.is_none()
}
