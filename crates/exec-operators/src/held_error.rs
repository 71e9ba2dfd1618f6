//! [`HeldError`]: the error of a row that the reader may never ask for.
//!
//! `SELECT (SELECT 1 / n) FROM t LIMIT 1` must not fail because the second row has a zero. So an operator that fails in
//! the middle of a batch returns the rows before that one, and reports the error at its next call.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::Cx;

#[derive(Default)]
pub(super) struct HeldError(Option<Error>);

impl HeldError {
    /// Keeps an error that follows so many good rows. Returns it if there are none, or if the statement cannot go on.
    pub fn hold(&mut self, error: Error, rows: usize, cx: &Cx<'_>) -> Result<()> {
        let is_about_data = error.code().starts_with("22") || error.code() == sqlstate::CARDINALITY_VIOLATION;
        // A routine or a recheck that has failed leaves work half done.
        let is_clean = !cx.state.calls.is_used() && cx.state.substitutes.is_none();
        if rows == 0 || !is_about_data || !is_clean {
            return Err(error);
        }
        self.0 = Some(error);
        Ok(())
    }

    /// Returns the error, if there is one.
    pub fn release(&mut self) -> Result<()> {
        self.0.take().map_or(Ok(()), Err)
    }
}
