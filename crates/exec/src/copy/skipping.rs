//! `COPY … (ON_ERROR ignore)`: skips the lines with a value that does not fit the type of its column.

use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result};
use exec_operators::{Cx, eval_rows};
use exec_state::basics::api::Severity;
use sql::statement::CopySkipping;

use super::from::cut;
use super::reader::Reader;

/// Counts and reports the skipped lines.
pub(super) struct SkippedLines {
    options: CopySkipping,
    count: u64,
}

impl SkippedLines {
    pub fn new(options: CopySkipping) -> SkippedLines {
        SkippedLines { options, count: 0 }
    }

    /// Skips the reader's line because of an error in the column at this position, or fails.
    pub fn skip(
        &mut self,
        error: Error,
        at: usize,
        names: &[String],
        reader: &Reader,
        cx: &Cx<'_>,
    ) -> Result<()> {
        // These two are faults of the file, and not of a value.
        if !error.is_invalid_value()
            || matches!(error.code(), sqlstate::BAD_COPY_FILE_FORMAT | sqlstate::CHARACTER_NOT_IN_REPERTOIRE)
        {
            return Err(error);
        }
        self.count += 1;
        if self.options.reports_lines {
            let value = match reader.fields().nth(at).flatten() {
                Some(bytes) => format!("\"{}\"", cut(&String::from_utf8_lossy(bytes))),
                None => "null input".to_owned(),
            };
            let place =
                format!("line {} for column \"{}\"", reader.line, names.get(at).map_or("", String::as_str));
            notice(format!("skipping row due to data type incompatibility at {place}: {value}"), cx);
        }
        let limit = self.options.lines_max;
        if self.count > limit {
            let message =
                format!("skipped more than REJECT_LIMIT ({limit}) rows due to data type incompatibility");
            let mut refusal = Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, message);
            refusal.fields_mut().context.clone_from(&error.fields().context);
            return Err(refusal);
        }
        Ok(())
    }

    pub fn finish(&self, cx: &Cx<'_>) {
        if self.options.reports_count && self.count > 0 {
            let rows = if self.count == 1 { "row was" } else { "rows were" };
            notice(format!("{} {rows} skipped due to data type incompatibility", self.count), cx);
        }
    }
}

/// Checks the domains of a line before it joins a batch. After an error, `row` has the values before the invalid one.
pub(super) async fn check_domains(
    row: &mut Vec<Datum>,
    types: &[ColumnType],
    defaults: &[usize],
    cx: &mut Cx<'_>,
) -> Result<()> {
    for (at, ty) in types.iter().enumerate() {
        if !ty.has_domains() || defaults.contains(&at) {
            continue;
        }
        let value = row[at].clone();
        if let Err(error) =
            eval_rows(cx, |eval| sql_eval::domains::checked(value.clone(), *ty, false, eval)).await
        {
            row.truncate(at);
            return Err(error);
        }
    }
    Ok(())
}

fn notice(message: String, cx: &Cx<'_>) {
    cx.session().shared.notice(Severity::Notice, Error::new(sqlstate::SUCCESSFUL_COMPLETION, message));
}
