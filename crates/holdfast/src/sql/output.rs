//! [`Printer`]: results as a table, as records or as CSV. Also errors and notices.
//!
//! Values come from any user of the database, so control characters never reach a terminal: they could change what it
//! shows. CSV and the data of COPY are exact when they go to a file or a pipe.

use std::fmt::Write as _;
use std::io::{self, BufWriter, IsTerminal as _, Stdout, Write as _};

use clap::ValueEnum;
use tokio_postgres::error::DbError;
use unicode_width::UnicodeWidthStr as _;

/// The widths of a table are those of its first rows, up to these limits. Later rows are printed as they arrive.
const MEASURED_ROWS: usize = 1_000;
const MEASURED_BYTES: usize = 1 << 20;
/// A wider value does not widen its column.
const WIDTH_MAX: usize = 200;
/// The line above a record fits any terminal.
const RULE_WIDTH_MAX: usize = 80;
const NULL: &str = "NULL";

/// How results are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Aligned columns.
    Table,
    /// Comma-separated values with a header.
    Csv,
}

/// Whether each column gets a line of its own: `\x`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Expanded {
    /// Never.
    Off,
    /// Always.
    On,
    /// If the table is wider than the terminal.
    Auto,
}

/// Prints the result of one statement.
pub struct Printer {
    out: BufWriter<Stdout>,
    format: Format,
    expanded: Expanded,
    is_terminal: bool,
    /// `None` without a result set.
    rows: Option<u64>,
    /// The header and the first rows of a table, until the columns are measured.
    held: Vec<Vec<String>>,
    held_bytes: usize,
    columns: Option<Vec<Column>>,
    /// The names of the columns, if rows are printed as records.
    labels: Option<Vec<String>>,
}

struct Column {
    width: usize,
    is_numeric: bool,
}

impl Printer {
    /// A printer for standard output.
    pub fn new(format: Format, expanded: Expanded) -> Printer {
        let (out, is_terminal) =
            (BufWriter::with_capacity(64 << 10, io::stdout()), io::stdout().is_terminal());
        Printer {
            out,
            format,
            expanded,
            is_terminal,
            rows: None,
            held: Vec::new(),
            held_bytes: 0,
            columns: None,
            labels: None,
        }
    }

    /// A result set with these columns begins.
    pub fn begin<'a>(&mut self, names: impl Iterator<Item = &'a str>) -> io::Result<()> {
        self.rows = Some(0);
        if self.expanded == Expanded::On {
            self.labels =
                Some(names.map(if self.format == Format::Csv { csv_field } else { printable }).collect());
            return Ok(());
        }
        self.line(&names.map(Some).collect::<Vec<_>>())
    }

    /// Prints a row. `None` is NULL.
    pub fn row(&mut self, values: &[Option<&str>]) -> io::Result<()> {
        self.skip_row();
        self.line(values)
    }

    /// Counts a row without printing it.
    pub fn skip_row(&mut self) {
        self.rows = self.rows.map(|rows| rows + 1);
    }

    /// Prints data of `COPY TO`.
    pub fn copy_data(&mut self, data: &[u8]) -> io::Result<()> {
        if self.is_terminal {
            return self.out.write_all(escape(&String::from_utf8_lossy(data), &['\n', '\t']).as_bytes());
        }
        self.out.write_all(data)
    }

    /// The statement has succeeded. A table ends with its number of rows; CSV has nothing but data.
    pub fn finish(&mut self, tag: Option<&str>) -> io::Result<()> {
        if self.format == Format::Table {
            self.release()?;
            match (self.rows, tag) {
                // Records have numbers.
                (Some(1..), _) if self.labels.is_some() => {}
                (Some(1), _) => writeln!(self.out, "(1 row)")?,
                (Some(rows), _) => writeln!(self.out, "({rows} rows)")?,
                (None, Some(tag)) => writeln!(self.out, "{}", printable(tag))?,
                (None, None) => {}
            }
        }
        self.out.flush()
    }

    fn line(&mut self, values: &[Option<&str>]) -> io::Result<()> {
        if self.format == Format::Csv {
            let fields: Vec<String> =
                values.iter().map(|value| value.map(csv_field).unwrap_or_default()).collect();
            let text: String = match &self.labels {
                Some(labels) => labels
                    .iter()
                    .zip(&fields)
                    .map(|(label, field)| [label.as_str(), ",", field.as_str(), "\n"].concat())
                    .collect(),
                None => fields.join(",") + "\n",
            };
            return self.copy_data(text.as_bytes());
        }
        let cells: Vec<String> = values.iter().map(|value| printable(value.unwrap_or(NULL))).collect();
        if let Some(labels) = &self.labels {
            return record(&mut self.out, self.rows.unwrap_or(0), labels, &cells);
        }
        if let Some(columns) = &self.columns {
            return writeln!(self.out, "{}", table_line(&cells, columns));
        }
        self.held_bytes += cells.iter().map(String::len).sum::<usize>();
        self.held.push(cells);
        if self.held.len() > MEASURED_ROWS || self.held_bytes > MEASURED_BYTES {
            self.release()?;
        }
        Ok(())
    }

    /// Measures the columns, and prints the rows that were held back for that.
    fn release(&mut self) -> io::Result<()> {
        let held = std::mem::take(&mut self.held);
        let Some((header, rows)) = held.split_first() else { return Ok(()) };
        let measure = |at: usize| {
            let widths = held.iter().filter_map(|row| row.get(at)).map(|cell| cell.width());
            let mut values =
                rows.iter().filter_map(|row| row.get(at)).filter(|cell| *cell != NULL).peekable();
            Column {
                width: widths.filter(|width| *width <= WIDTH_MAX).max().unwrap_or(0),
                is_numeric: values.peek().is_some() && values.all(|cell| cell.parse::<f64>().is_ok()),
            }
        };
        let columns = self.columns.insert((0..header.len()).map(measure).collect());
        let rule: Vec<String> = columns.iter().map(|column| "-".repeat(column.width + 2)).collect();
        let rule = rule.join("+");
        let is_wider =
            |limit: usize| rule.len() > limit || rows.iter().flatten().any(|cell| cell.width() > limit);
        if self.expanded == Expanded::Auto && terminal_width().is_some_and(is_wider) {
            self.labels = Some(header.clone());
            return (1..).zip(rows).try_for_each(|(number, row)| record(&mut self.out, number, header, row));
        }
        writeln!(self.out, "{}\n{rule}", table_line(header, columns))?;
        rows.iter().try_for_each(|row| writeln!(self.out, "{}", table_line(row, columns)))
    }
}

/// Prints a row with one line for each column.
fn record(out: &mut impl io::Write, number: u64, labels: &[String], cells: &[String]) -> io::Result<()> {
    let widest = |texts: &[String]| texts.iter().map(|text| text.width()).max().unwrap_or(0);
    let (label_width, title) = (widest(labels), format!("-[ RECORD {number} ]"));
    let width = (label_width + 3 + widest(cells)).min(RULE_WIDTH_MAX);
    writeln!(out, "{title:-<width$}")?;
    labels.iter().zip(cells).try_for_each(|(label, cell)| {
        writeln!(out, "{label}{} | {cell}", " ".repeat(label_width - label.width()))
    })
}

/// `None` if standard output is no terminal.
fn terminal_width() -> Option<usize> {
    let mut size = libc::winsize { ws_row: 0, ws_col: 0, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: the call only writes `size`, which outlives it. If it fails, the width stays 0.
    unsafe { libc::ioctl(libc::STDOUT_FILENO, libc::TIOCGWINSZ, &raw mut size) };
    (size.ws_col > 0).then_some(size.ws_col.into())
}

fn table_line(cells: &[String], columns: &[Column]) -> String {
    let mut line = String::new();
    for (at, (cell, column)) in cells.iter().zip(columns).enumerate() {
        let padding = " ".repeat(column.width.saturating_sub(cell.width()));
        let separator = if at == 0 { " " } else { " | " };
        line.extend(match column.is_numeric {
            true => [separator, &padding, cell],
            false if at + 1 == cells.len() => [separator, cell, ""],
            false => [separator, cell, &padding],
        });
    }
    line
}

/// As PostgreSQL writes it: an empty string has quotes, and NULL has none.
fn csv_field(value: &str) -> String {
    if value.is_empty() || value == r"\." || value.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", value.replace('"', "\"\""))
    } else {
        value.to_owned()
    }
}

/// Prints an error or a notice of the server. `place` is the file and the line of the statement.
pub fn report(place: Option<&str>, message: &DbError) {
    let mut text = place.map(|place| format!("{place}: ")).unwrap_or_default();
    let _ = write!(text, "{}: {}", message.severity(), message.message());
    if message.code().code() != "00000" {
        let _ = write!(text, "\nSQLSTATE: {}", message.code().code());
    }
    for (label, part) in
        [("DETAIL", message.detail()), ("HINT", message.hint()), ("CONTEXT", message.where_())]
    {
        if let Some(part) = part {
            let _ = write!(text, "\n{label}: {part}");
        }
    }
    complain(&text);
}

/// Prints lines on standard error. If that fails, there is no place left to say so.
pub fn complain(text: &str) {
    drop(io::stderr().write_all((escape(text, &['\n']) + "\n").as_bytes()));
}

/// The text on one line, with escapes for control characters.
pub fn printable(text: &str) -> String {
    escape(text, &[])
}

fn escape(text: &str, kept: &[char]) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        // These change the direction of the text that follows.
        let reorders = matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        match c {
            _ if kept.contains(&c) || !(c.is_control() || reorders) => escaped.push(c),
            '\n' | '\r' | '\t' => escaped.extend(c.escape_default()),
            _ if c.is_ascii() => escaped += &format!("\\x{:02X}", u32::from(c)),
            _ => escaped += &format!("\\u{:04X}", u32::from(c)),
        }
    }
    escaped
}
