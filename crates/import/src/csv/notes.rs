//! [`Notes`]: texts below the rows, such as `Source: …`.
//!
//! Only the end of the file shows that they are no rows. Until then they are read like rows, and what was known before
//! them is kept.

use anyhow::{Result, bail};

use crate::csv::column::Column;
use crate::csv::reading::Reader;
use crate::csv::records::Record;
use crate::csv::style::Style;

/// More notes than these are rows.
const NOTES: usize = 50;
/// Words before a row of sums.
const TOTALS: &[&str] = &[
    "total",
    "totals",
    "grand total",
    "sum",
    "summe",
    "gesamt",
    "gesamtergebnis",
    "totale",
    "totaal",
    "suma",
];

/// Lines that may be notes below the rows, and what was known before them.
pub struct Notes {
    /// The columns, the style and the number of rows above the notes.
    pub columns: Vec<Column>,
    pub style: Style,
    pub rows: u64,
    /// The notes with their lines.
    pub texts: Vec<(u64, String)>,
    /// What is wrong if they are rows.
    refusal: Option<String>,
}

impl Notes {
    /// Whether a record can be the first note: its only value is a remark, or does not fit its column.
    pub fn begin(record: &Record<'_>, columns: &[Column], reader: &Reader, is_after_gap: bool) -> bool {
        let Some((at, text)) = only_value(record) else { return false };
        let is_apart = is_after_gap || record.len() == 1;
        let is_remark = text.contains(": ")
            || text.starts_with(['*', '©', '¹', '('])
            || text.ends_with('.') && text.split(' ').count() > 3;
        // `2 rows in set` below a table that begins with a drawn line.
        let is_foreign = columns.get(at).is_some_and(|column| {
            record.len() == 1 && columns.len() > 2 && column.first.is_none()
                || column.is_foreign(reader, text)
        });
        columns.len() > 1 && is_apart && (is_remark || is_foreign)
    }

    /// Keeps what is known before the first note.
    pub fn new(record: &Record<'_>, columns: &[Column], style: Style, rows: u64) -> Notes {
        let texts = only_value(record).map(|(_, text)| (record.line, text.to_owned())).into_iter().collect();
        Notes { columns: columns.to_vec(), style, rows, texts, refusal: None }
    }

    /// Adds a record. If it is no note, none of them was one.
    ///
    /// # Errors
    /// If one of them cannot be a row.
    pub fn continued(mut self, record: &Record<'_>) -> Result<Option<Notes>> {
        let is_number = |text: &str| !text.contains(char::is_alphabetic) && text.contains(char::is_numeric);
        let note = only_value(record).filter(|(_, text)| !is_number(text) && self.texts.len() < NOTES);
        if let Some((_, text)) = note {
            self.texts.push((record.line, text.to_owned()));
            return Ok(Some(self));
        }
        match self.refusal {
            Some(refusal) => bail!("{refusal}"),
            None => Ok(None),
        }
    }

    /// Keeps the first reason why they cannot be rows.
    pub fn refuse(&mut self, why: String) {
        self.refusal.get_or_insert(why);
    }
}

/// Whether a record begins with a word that spreadsheets write before sums, and has no other text.
pub fn is_total(record: &Record<'_>) -> bool {
    let mut filled = record.values().map(|value| value.text.trim()).filter(|text| !text.is_empty());
    let Some(first) = filled.next() else { return false };
    let is_number = |text: &str| text.contains(char::is_numeric);
    TOTALS.iter().any(|word| word.eq_ignore_ascii_case(first.trim_end_matches(':'))) && filled.all(is_number)
}

/// The only value of a record that is not empty, with its place.
fn only_value<'a>(record: &Record<'a>) -> Option<(usize, &'a str)> {
    let mut values = record.values().enumerate().map(|(at, value)| (at, value.text.trim()));
    let mut filled = values.by_ref().filter(|(_, text)| !text.is_empty());
    let first = filled.next()?;
    filled.next().is_none().then_some(first)
}
