//! [`Notes`]: texts below the rows, such as `Source: …` or a legend, and a second line of the header.
//!
//! Only the end of the file shows that they are no rows. Until then they are read like rows, and what was known before
//! them is kept.

use anyhow::{Result, bail};
use base::unicode;

use crate::csv::column::Column;
use crate::csv::reading::Reader;
use crate::csv::records::Record;
use crate::csv::style::{Style, is_missing};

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
    /// Whether they have several values in a line.
    is_legend: bool,
}

impl Notes {
    /// Whether a record can be the first note: its only value is a remark, or does not fit its column.
    pub fn begin(record: &Record<'_>, columns: &[Column], reader: &Reader, is_after_gap: bool) -> bool {
        let Some((at, text)) = only_value(record) else {
            return is_after_gap
                && begins_with_text(record, columns, reader)
                && is_caption(record, columns, reader);
        };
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
        let (texts, is_legend) = (vec![(record.line, text(record))], only_value(record).is_none());
        Notes { columns: columns.to_vec(), style, rows, texts, refusal: None, is_legend }
    }

    /// Adds a record. If it is no note, none of them was one.
    ///
    /// # Errors
    /// If one of them cannot be a row.
    pub fn continued(mut self, record: &Record<'_>, reader: &Reader) -> Result<Option<Notes>> {
        let is_number =
            |text: &str| !text.contains(unicode::is_alphabetic) && text.contains(unicode::is_numeric);
        let is_note = only_value(record).is_some_and(|(_, text)| !is_number(text))
            || self.is_legend && begins_with_text(record, &self.columns, reader);
        if is_note && self.texts.len() < NOTES {
            self.texts.push((record.line, text(record)));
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

/// Whether a record describes the columns, with their units for example: all of its texts are where the rows have numbers or
/// dates. A row with only `unknown` in each column is none.
pub fn is_caption(record: &Record<'_>, columns: &[Column], reader: &Reader) -> bool {
    let values = record.values().map(|value| value.text.trim()).enumerate();
    let filled: Vec<(usize, &str)> = values.filter(|(_, text)| !text.is_empty()).collect();
    let is_sign = |text: &str| matches!(text, "$" | "€" | "£" | "¥" | "%");
    filled.iter().any(|(_, text)| *text != filled[0].1 || is_sign(text))
        && filled.iter().all(|(at, text)| {
            let word = if is_sign(text) { "unit" } else { text };
            !is_missing(text) && columns.get(*at).is_some_and(|column| column.is_foreign(reader, word))
        })
}

/// Whether the first value is a text, but those of the rows are not.
fn begins_with_text(record: &Record<'_>, columns: &[Column], reader: &Reader) -> bool {
    columns.first().is_some_and(|column| column.is_foreign(reader, record.get(0).text.trim()))
}

/// The values of a record, without separators.
pub fn text(record: &Record<'_>) -> String {
    let values = record.values().map(|value| value.text.trim());
    values.filter(|text| !text.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Whether a record begins with a word that spreadsheets write before sums, and has no other text.
pub fn is_total(record: &Record<'_>) -> bool {
    let mut filled = record.values().map(|value| value.text.trim()).filter(|text| !text.is_empty());
    let Some(first) = filled.next() else { return false };
    let is_number = |text: &str| text.contains(unicode::is_numeric);
    TOTALS.iter().any(|word| word.eq_ignore_ascii_case(first.trim_end_matches(':'))) && filled.all(is_number)
}

/// The only value of a record that is not empty, with its place.
fn only_value<'a>(record: &Record<'a>) -> Option<(usize, &'a str)> {
    let mut values = record.values().enumerate().map(|(at, value)| (at, value.text.trim()));
    let mut filled = values.by_ref().filter(|(_, text)| !text.is_empty());
    let first = filled.next()?;
    filled.next().is_none().then_some(first)
}
