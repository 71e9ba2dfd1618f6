//! The options of `holdfast import`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

/// Options of `holdfast import`.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Dumps, SQLite database files or CSV files; `-` is standard input. Files ending in .gz or .zst are unpacked.
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// The database to load into.
    #[arg(
        long,
        env = "HOLDFAST_URL",
        value_name = "URL",
        default_value = "postgres://root@127.0.0.1:5433/holdfast"
    )]
    pub url: String,
    /// Format of the files. Without it, the format is recognized from the content.
    #[arg(long, value_name = "FORMAT")]
    pub format: Option<Format>,
    /// Print what would be created, and load nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Write rows that cannot be loaded to this file, and load the others. With several files, the second one gets
    /// `bad-2.csv` for `bad.csv`, and so on.
    #[arg(long, value_name = "FILE")]
    pub skip_bad_rows: Option<PathBuf>,
    /// Import files again that were already imported.
    #[arg(long)]
    pub again: bool,
    /// Greatest size of a row.
    #[arg(long, value_name = "BYTES", default_value = "32MB", value_parser = byte_size::flag::<usize>)]
    pub max_row_bytes: usize,
    /// Options for CSV files.
    #[command(flatten)]
    pub csv: crate::csv::Options,
}

/// A format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Output of mysqldump or mariadb-dump.
    Mysql,
    /// A SQLite database file, or the output of its command `.dump`.
    Sqlite,
    /// A SQL Server script with data.
    Mssql,
    /// Comma-separated values, also with semicolons or tabs.
    Csv,
    /// Output of pg_dump in plain format, or another script for psql.
    Postgres,
}
