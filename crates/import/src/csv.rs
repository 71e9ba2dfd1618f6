//! [`Source`] for CSV files.
//!
//! ```text
//!   encoding ─► layout: separator, header ─► all rows: how can each column be read? ─► CREATE TABLE ─► rows
//! ```
//!
//! A file says neither its types nor how it writes numbers and dates. So all values of a column are read in every way that
//! is possible ([`column`]). If two ways remain that give different values, the import stops and names the option that
//! decides.

mod charset;
mod column;
mod encoding;
mod layout;
mod moment;
mod month;
mod names;
mod notes;
mod number;
mod reading;
mod records;
mod source;
mod spaces;
mod style;
mod target;

use anyhow::{Result, bail};
use base::unicode;
use clap::{Args, ValueEnum};
use tokio_postgres::Client;

use crate::csv::moment::DateOrder;
pub use crate::csv::source::Source;
pub use crate::csv::target::ExistingTable;
use crate::input::Input;
use crate::schema::Name;

/// Options for CSV files.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
#[group(id = "csv")]
#[command(next_help_heading = "Options for CSV files")]
pub struct Options {
    /// The table. Created if it does not exist [default: the name of the file].
    #[arg(long, value_name = "NAME")]
    pub table: Option<String>,
    /// The encoding, for example windows-1252 [default: found from the content].
    #[arg(long, value_name = "NAME")]
    pub encoding: Option<String>,
    /// The separator: one character, `tab`, or `space` for any number of spaces [default: found from the content].
    #[arg(long, value_name = "CHARACTER", value_parser = delimiter)]
    pub delimiter: Option<u8>,
    /// In quoted values, a backslash stands before quotes, as Spark and MySQL write them.
    #[arg(long)]
    pub backslashes: bool,
    /// The file has no header. Values go to the columns in their order.
    #[arg(long)]
    pub no_header: bool,
    /// The line with the names of the columns [default: found from the content].
    #[arg(long, value_name = "LINE", conflicts_with = "no_header")]
    pub header_line: Option<u64>,
    /// Values that mean NULL, besides empty ones: `n/a`, for example. Can be repeated.
    #[arg(long, value_name = "TEXT")]
    pub null: Vec<String>,
    /// The order of dates such as 03/04/2026.
    #[arg(long, value_name = "ORDER")]
    pub date_order: Option<DateOrder>,
    /// The decimal separator of numbers such as 1.234.
    #[arg(long, value_name = "SEPARATOR")]
    pub decimal: Option<Decimal>,
    /// Words for true and false: `ja,nein`, for example.
    #[arg(long, value_name = "TRUE,FALSE", value_parser = booleans)]
    pub booleans: Option<(String, String)>,
    /// A column of the file that is not loaded. Can be repeated.
    #[arg(long, value_name = "NAME")]
    pub skip_column: Vec<String>,
    /// Accept rows that end before the last column. The missing values are NULL.
    #[arg(long)]
    pub short_rows: bool,
}

/// A decimal separator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Decimal {
    /// 1,234.5
    Point,
    /// 1.234,5
    Comma,
}

fn delimiter(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        _ if text == "tab" || text == "\\t" => Ok(b'\t'),
        _ if text == "space" || text == " " => Ok(b' '),
        [byte] if byte.is_ascii() && !byte.is_ascii_alphanumeric() && !b"\"\n\r ".contains(byte) => Ok(*byte),
        _ => Err("the separator must be one ASCII character, but no letter, digit or quote".to_owned()),
    }
}

fn booleans(text: &str) -> Result<(String, String), String> {
    match text.split_once(',') {
        Some((yes, no)) if !yes.is_empty() && !no.is_empty() && yes != no && !no.contains(',') => {
            Ok((unicode::to_lowercase(yes.trim()), unicode::to_lowercase(no.trim())))
        }
        _ => Err("write the words for true and false with a comma between them, as in ja,nein".to_owned()),
    }
}

/// The table for a file.
///
/// # Errors
/// If neither the options nor the name of the file give a name.
pub fn table_name(input: &Input, options: &Options) -> Result<Name> {
    match &options.table {
        Some(name) => match names::table(name) {
            Some(name) => Ok(name),
            None => bail!("--table {name} is not the name of a table"),
        },
        None if input.name() == "standard input" => {
            bail!("add --table NAME, because standard input has no name")
        }
        None => match names::identifier(input.stem()) {
            name if name.is_empty() => {
                bail!("the name of the file gives no name for a table. Add --table NAME")
            }
            name => Ok(Name::plain(name)),
        },
    }
}

/// Finds the table that a file is to be loaded into. `id` identifies the import in its journal.
///
/// # Errors
/// If the database does not answer.
pub async fn existing_table(
    client: &Client,
    input: &Input,
    id: &str,
    options: &crate::Options,
) -> Result<Option<ExistingTable>> {
    let name = table_name(input, &options.csv)?;
    let mut table = ExistingTable::find(client, &name, id, input.name()).await?;
    if let Some(table) = &mut table {
        table.is_continued &= !options.again;
    }
    Ok(table)
}

#[cfg(test)]
mod tests;
